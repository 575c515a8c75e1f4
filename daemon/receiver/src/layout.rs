//! What a message of a handler with `notify` shows to people. Each receiver writes it in its own
//! markup.

use alert::{AlertGroup, Body, GroupedAlert, Level, escape_html};
use model::{Duration, Tags, Time};

use crate::{Context, fit};

/// The number of alerts that a message of a group lists.
const LISTED: usize = 10;

/// Maximum characters of one text, and maximum numbers of tags and annotations. Together they keep
/// a message within the limits of all chats.
const MAX_TEXT: usize = 200;
const MAX_TAGS: usize = 8;
const MAX_NOTES: usize = 4;

pub(crate) struct Layout {
    /// Such as `CRITICAL: 40 alerts for switch=a`.
    pub(crate) title: String,
    /// The whole text, if the title does not say it.
    pub(crate) text: Option<String>,
    /// Names and values: since when, the tags, the annotations, who has acknowledged it.
    pub(crate) facts: Vec<(String, String)>,
    /// The first alerts of a group.
    pub(crate) alerts: Vec<Link>,
    /// The number of alerts that are not listed.
    pub(crate) more: usize,
    /// The links of the annotations, and with `[http] external-url` those to the status page.
    pub(crate) actions: Vec<Link>,
}

/// A text, and the address that it leads to, if any.
pub(crate) struct Link {
    pub(crate) text: String,
    pub(crate) url: Option<String>,
}

/// The syntax of a chat.
pub(crate) struct Markup {
    pub(crate) escape: fn(&str) -> String,
    pub(crate) bold: fn(&str) -> String,
    /// Takes the escaped text and the address.
    pub(crate) link: fn(&str, &str) -> String,
    pub(crate) bullet: &'static str,
    pub(crate) line_break: &'static str,
}

impl Markup {
    pub(crate) const PLAIN: Self = Self {
        escape: str::to_owned,
        bold: str::to_owned,
        link: |text, _| text.to_owned(),
        bullet: "- ",
        line_break: "\n",
    };

    pub(crate) const MARKDOWN: Self = Self {
        escape: escape_markdown,
        bold: |text| format!("**{text}**"),
        link: |text, url| format!("[{text}]({url})"),
        bullet: "- ",
        line_break: "\n",
    };

    pub(crate) const HTML: Self = Self {
        escape: escape_html,
        bold: |text| format!("<b>{text}</b>"),
        link: |text, url| {
            format!("<a href=\"{}\">{text}</a>", escape_html(url).replace('"', "&quot;"))
        },
        bullet: "• ",
        line_break: "\n",
    };

    pub(crate) fn write(&self, Link { text, url }: &Link) -> String {
        let text = (self.escape)(text);
        url.as_ref().map_or_else(|| text.clone(), |url| (self.link)(&text, url))
    }
}

impl Layout {
    /// Returns `None` for an event of a handler without `notify`.
    pub(crate) fn of(c: &Context<'_>) -> Option<Self> {
        let group = c.event.group.as_deref()?;
        let body = c.body();
        let page = Page::of(c);
        let has_text = group.has_own_message || group.key.is_none();
        let listed = if group.key.is_some() { &group.alerts[..] } else { &[] };
        let line = |alert: &GroupedAlert| Link {
            text: describe(alert),
            url: page.alert(&alert.event.body.id),
        };
        Some(Self {
            title: title(body, group),
            text: has_text.then(|| fit(&body.message, 5 * MAX_TEXT).into_owned()),
            facts: facts(body, group),
            alerts: listed.iter().take(LISTED).map(line).collect(),
            more: listed.len().saturating_sub(LISTED),
            actions: page.actions(body, group),
        })
    }

    /// Everything but the title, in at most `limit` characters. Alerts are left out until it fits.
    pub(crate) fn body(&self, markup: &Markup, limit: usize) -> String {
        let mut texts = (0..=self.alerts.len()).rev().map(|listed| self.body_with(markup, listed));
        let fitting = texts.find(|text| fit(text, limit).len() == text.len());
        fitting
            .unwrap_or_else(|| (markup.escape)(&fit(&self.body_with(&Markup::PLAIN, 0), limit / 5)))
    }

    fn body_with(&self, markup: &Markup, listed: usize) -> String {
        let escape = markup.escape;
        let mut lines: Vec<String> = self.text.iter().map(|text| escape(text)).collect();
        let alerts = self.alerts.iter().take(listed);
        lines.extend(alerts.map(|alert| format!("{}{}", markup.bullet, markup.write(alert))));
        let more = self.more + self.alerts.len() - listed;
        lines.extend((more > 0).then(|| format!("and {more} more")));
        let fact = |(name, value): &(String, String)| {
            format!("{} {}", (markup.bold)(&format!("{}:", escape(name))), escape(value))
        };
        lines.extend(self.facts.iter().map(fact));
        let actions: Vec<String> = self.actions.iter().map(|action| markup.write(action)).collect();
        lines.extend((!actions.is_empty()).then(|| actions.join(" · ")));
        lines.join(markup.line_break)
    }
}

/// Puts a backslash before each of the `special` characters.
pub(crate) fn backslash(text: &str, special: &str) -> String {
    let escape = |c| special.contains(c).then_some('\\').into_iter().chain([c]);
    text.chars().flat_map(escape).collect()
}

pub(crate) fn escape_markdown(text: &str) -> String {
    backslash(text, "\\`*_~[]()<>|@")
}

fn title(body: &Body, group: &AlertGroup) -> String {
    let subject = group.subject().unwrap_or_else(|| body.id.to_string());
    let still = if group.is_reminder { "Still " } else { "" };
    format!("{still}{}: {}", body.level, fit(&subject, MAX_TEXT))
}

fn describe(alert: &GroupedAlert) -> String {
    let body = &alert.event.body;
    let text = fit(&body.message, MAX_TEXT).replace('\n', " ");
    let mut text =
        if text.contains(body.level.name()) { text } else { format!("{}: {text}", body.level) };
    if alert.was_missed {
        text.push_str(" (came and went)");
    }
    text.extend(
        alert.acknowledged_by.as_ref().map(|name| format!(" (taken by {})", fit(name, 50))),
    );
    text
}

fn facts(body: &Body, group: &AlertGroup) -> Vec<(String, String)> {
    let mut facts = Vec::new();
    let began = |alert: &GroupedAlert| alert.event.body.time.minus(alert.event.body.duration);
    match group.firing().map(began).min() {
        Some(since) => facts.push(("Since".to_owned(), utc(since))),
        None if body.duration.0 > 0 => {
            let lasted = Time(body.duration.0).round(Duration::from_secs(1));
            facts.push(("Lasted".to_owned(), Duration(lasted.0).to_go_string()));
        }
        None => {}
    }
    let tags = body.data.tags.iter().take(MAX_TAGS);
    facts.extend(
        tags.map(|(name, value)| (fit(name, 50).into_owned(), fit(value, 50).into_owned())),
    );
    let notes = body.data.annotations.notes().take(MAX_NOTES);
    facts.extend(
        notes.map(|(name, text)| (fit(name, 50).into_owned(), fit(text, MAX_TEXT).into_owned())),
    );
    if let (None, [alert]) = (&group.key, &group.alerts[..]) {
        let taken = alert.acknowledged_by.as_ref();
        facts.extend(taken.map(|name| ("Taken by".to_owned(), fit(name, 50).into_owned())));
        let missed = "it has ended since, before it could be sent";
        facts.extend(alert.was_missed.then(|| ("Note".to_owned(), missed.to_owned())));
    }
    facts
}

fn utc(time: Time) -> String {
    time.to_timestamp().strftime("%a %-d %b %H:%M UTC").to_string()
}

/// The link that creates a silence has the `group-by` tags, and at most this many other tags that
/// the alerts share.
const MAX_LINKED_TAGS: usize = 5;
/// A shared tag that is longer than this, in bytes, is left out of that link.
const MAX_LINKED_TAG: usize = 64;

/// Makes the addresses of the status page.
pub(crate) struct Page<'a> {
    base: &'a str,
    topic: &'a str,
}

impl<'a> Page<'a> {
    pub(crate) fn of(c: &Context<'a>) -> Self {
        Self { base: c.external_url, topic: &c.event.topic }
    }

    fn url(&self, view: &str, query: &[(&str, &str)]) -> Option<String> {
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(query).finish();
        (!self.base.is_empty()).then(|| format!("{}/ui/{view}?{query}", self.base))
    }

    pub(crate) fn alert(&self, id: &str) -> Option<String> {
        self.url("alert", &[("topic", self.topic), ("id", id)])
    }

    fn actions(&self, body: &Body, group: &AlertGroup) -> Vec<Link> {
        let tags: Vec<String> = group.key.iter().flat_map(given_tags).collect();
        let mut selection = vec![("topic", self.topic)];
        selection.extend(tags.iter().map(|tag| ("tag", tag.as_str())));
        let is_on = body.level != Level::Ok;
        let shared = given_tags(&body.data.tags)
            .filter(|tag| tag.len() <= MAX_LINKED_TAG && !tags.contains(tag));
        let shared: Vec<String> = shared.take(MAX_LINKED_TAGS).collect();
        let open = match group.key {
            Some(_) => {
                let open = if is_on {
                    ("Open or acknowledge", self.url("alerts", &[("alert", &body.id)]))
                } else {
                    ("Show all", self.url("alerts", &selection))
                };
                // The `group-by` tags alone would also silence the alerts of other handlers.
                selection.extend(shared.iter().map(|tag| ("tag", tag.as_str())));
                open
            }
            None => {
                selection.push(("alert", &body.id));
                (if is_on { "Open or acknowledge" } else { "Open" }, self.alert(&body.id))
            }
        };
        let silence = ("Silence", self.url("new-silence", &selection).filter(|_| is_on));
        let annotated = body.data.annotations.links().map(|(title, url)| (title, Some(url)));
        let all =
            [open].into_iter().chain(annotated).chain([silence]).filter(|(_, url)| url.is_some());
        all.map(|(text, url)| Link { text: text.to_owned(), url }).collect()
    }
}

/// `NAME=VALUE` for each tag that has a value.
fn given_tags(tags: &Tags) -> impl Iterator<Item = String> {
    tags.iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| format!("{name}={value}"))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use alert::{Event, sample};
    use serde_json::json;

    use super::*;
    use crate::tests::sent_event;

    /// The message of a group with this many alerts, each with this text.
    fn flood(count: usize, text: &str) -> Event {
        let alert = |n| {
            let body =
                Body { id: format!("ping/{n}").into(), message: text.into(), ..sample::body() };
            let event = Arc::new(Event::new("t".into(), Arc::new(body)));
            GroupedAlert { event, was_missed: false, has_left: false, acknowledged_by: None }
        };
        let key = Some(sample::body().data.tags);
        let group =
            AlertGroup { key, alerts: (0..count).map(alert).collect(), ..AlertGroup::default() };
        let mut body = sample::body();
        let annotations = [("runbook", "https://wiki/ping"), ("owner", "the network team")];
        body.data.annotations =
            annotations.map(|(name, text)| (name.into(), text.into())).into_iter().collect();
        Event { group: Some(Arc::new(group)), ..Event::new("t".into(), Arc::new(body)) }
    }

    fn sent(kind: &str, event: Event) -> String {
        let section = json!({"enabled": true, "default": true, "url": "http://r/", "channel-url": "http://r/", "to": ["a@b"]});
        sent_event(kind, json!({}), &section, event)
    }

    #[test]
    fn the_silence_for_a_group_has_the_tags_that_its_alerts_share() {
        let page = Page { base: "http://k", topic: "t" };
        let group = AlertGroup { key: Some(Tags::empty()), ..AlertGroup::default() };
        let urls: Vec<_> =
            page.actions(&sample::body(), &group).into_iter().filter_map(|link| link.url).collect();
        assert_eq!(
            urls,
            [
                "http://k/ui/alerts?alert=kiln%3Abay%3Da",
                "http://k/ui/new-silence?topic=t&tag=bay%3Da"
            ]
        );
    }

    #[test]
    fn each_receiver_gets_the_first_alerts_and_links_in_its_own_markup() {
        let link = "https://k.example.com/ui/alert?topic=t";
        let markdown = format!(r"[CRITICAL: \\<b\\> a\\_b]({link}&id=ping%2F9)");
        for (kind, alert) in [
            ("slack", format!("• <{link}&amp;id=ping%2F9|CRITICAL: &lt;b&gt; a_b>")),
            ("discord", markdown.clone()),
            ("teams", markdown),
            (
                "telegram",
                format!(r#"<a href=\"{link}&amp;id=ping%2F9\">CRITICAL: &lt;b&gt; a_b</a>"#),
            ),
            ("smtp", "CRITICAL: &lt;b&gt; a_b</a></li>".to_owned()),
            ("pagerduty2", r#""CRITICAL: <b> a_b","and 290 more"]"#.to_owned()),
        ] {
            let request = sent(kind, flood(300, "<b> a_b"))
                .replace(r"\u003c", "<")
                .replace(r"\u003e", ">")
                .replace(r"\u0026", "&");
            for part in [
                &alert,
                "and 290 more",
                "Thu 1 Jan 00:00 UTC",
                "/ui/new-silence?topic=t",
                "tag=bay%3Da",
                "https://wiki/ping",
                "the network team",
            ] {
                assert!(request.contains(part), "{kind} lacks {part}: {request}");
            }
            assert!(
                kind == "pagerduty2" || request.contains("CRITICAL: 300 alerts for bay=a"),
                "{request}"
            );
        }
    }

    #[test]
    fn long_texts_cost_alerts_but_no_link() {
        let request = sent("discord", flood(300, &"_".repeat(5_000)));
        let body: serde_json::Value =
            serde_json::from_str(request.lines().last().expect("a body")).expect("JSON");
        let text = body["embeds"][0]["description"].as_str().expect("a text");
        assert!(text.chars().count() <= 4096 && text.ends_with("tag=bay%3Da)"), "{text}");
        assert!(text.contains("and 292 more"), "{text}");
    }
}
