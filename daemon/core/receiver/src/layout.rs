//! What a message of a handler with `notify` shows to people. Each receiver writes it in its own
//! markup.
//!
//! One alert takes four lines: the title, the rule and its start, the tags, and the links. Nothing
//! is said twice: a line leaves out what the title has said.

use alert::{
    ALERT_NAME, AlertGroup, Body, GroupedAlert, Level, Occasion, Title, escape_html, mentions,
};
use jiff::tz::TimeZone;
use model::{Duration, Time};

use crate::{Context, fit, silence_link};

/// The number of alerts that a message of a group lists below its title.
const LISTED: usize = 5;

/// Maximum characters of one text and of one name, and maximum numbers of tags and annotations.
/// Together they keep a message within the limits of all chats.
const MAX_TEXT: usize = 200;
const MAX_NAME: usize = 50;
const MAX_TAGS: usize = 8;
const MAX_ANNOTATIONS: usize = 4;

/// Stands between the parts of one line.
const SEPARATOR: &str = " · ";

pub(crate) struct Layout {
    /// Such as `CRITICAL: db1 is down; 39 more are firing`.
    pub(crate) title: String,
    /// The rest of a text that is too long for the title.
    pub(crate) text: Option<String>,
    /// The first alerts of a group that the title does not name.
    pub(crate) alerts: Vec<Link>,
    /// The number of alerts that are not listed.
    pub(crate) more: usize,
    /// Since when it is firing or how long it has lasted, and why it has escalated.
    pub(crate) times: Vec<(&'static str, String)>,
    /// The rule, if all alerts have the same one, and the title does not name it.
    rule: Option<String>,
    /// The tags that the title does not name, and the annotations that are not links.
    tags: Vec<String>,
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
    pub(crate) fn from_context(c: &Context<'_>) -> Option<Self> {
        let group = c.event.group.as_deref()?;
        let body = c.body();
        let page = Page::from_context(c);
        let (Title { line: title, rest }, others): (_, Vec<_>) = if group.has_own_message {
            // A handler's template may or may not list the alerts of a group.
            let is_left_out = |alert: &&GroupedAlert| !body.message.contains(alert.text());
            let listed = if group.key.is_some() { &group.alerts[..] } else { &[] };
            (group.title_of_own(&body.message, c.zone), listed.iter().filter(is_left_out).collect())
        } else {
            (group.title(c.zone), group.alerts.iter().skip(1).collect())
        };
        let line = |alert: &&GroupedAlert| Link {
            text: describe(alert, group, c.zone),
            url: page.alert(&alert.event.body),
        };
        let rule = &body.data.task;
        let has_rule = !rule.is_empty() && !mentions(&title, rule);
        Some(Self {
            text: (!rest.is_empty()).then(|| fit(&rest, 5 * MAX_TEXT).into_owned()),
            alerts: others.iter().take(LISTED).map(line).collect(),
            more: others.len().saturating_sub(LISTED),
            times: times(body, group, c.zone),
            rule: has_rule.then(|| fit(rule, MAX_TEXT).into_owned()),
            tags: tags(body, &title),
            actions: page.actions(body, group),
            title,
        })
    }

    /// The line with the rule and the start, and the line of tags. Empty ones are left out.
    pub(crate) fn context(&self) -> impl Iterator<Item = String> {
        let times = self.times.iter().map(|(name, time)| format!("{} {time}", name.to_lowercase()));
        let origin: Vec<String> = self.rule.iter().cloned().chain(times).collect();
        let lines = [origin.join(SEPARATOR), self.tags.join(SEPARATOR)];
        lines.into_iter().filter(|line| !line.is_empty())
    }

    /// The title in bold, and the body below it.
    pub(crate) fn whole(&self, markup: &Markup, limit: usize) -> String {
        let title = (markup.bold)(&(markup.escape)(&self.title));
        let body = self.body(markup, limit.saturating_sub(title.len() + markup.line_break.len()));
        [title, body].join(markup.line_break)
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
        lines.extend(self.context().map(|line| escape(&line)));
        let actions: Vec<String> = self.actions.iter().map(|action| markup.write(action)).collect();
        lines.extend((!actions.is_empty()).then(|| actions.join(SEPARATOR)));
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

/// An alert in a list. Its level and the time of its text are named if they differ from those of the
/// title.
fn describe(alert: &GroupedAlert, group: &AlertGroup, zone: &TimeZone) -> String {
    let first = &group.alerts[0];
    let shown = |time| local_time(time, zone);
    let in_title = if group.has_own_message { None } else { first.text_from.map(shown) };
    let text_from = alert.text_from.filter(|time| Some(shown(*time)) != in_title);
    let alert = GroupedAlert { text_from, ..alert.clone() };
    let level = alert.trouble();
    let text = fit(alert.text(), MAX_TEXT).replace('\n', " ");
    let text = text + &group.labels_suffix(&alert) + &alert.notes_suffix(zone);
    if alert.is_repaired() {
        return format!("Recovering: {text}");
    }
    if level == first.trouble() || mentions(&text, level.name()) {
        return text;
    }
    format!("{level}: {text}")
}

fn times(body: &Body, group: &AlertGroup, zone: &TimeZone) -> Vec<(&'static str, String)> {
    let mut times = Vec::new();
    let began = |alert: &GroupedAlert| alert.event.body.time.minus(alert.event.body.duration);
    match group.firing().map(began).min() {
        Some(since) => times.push(("Since", local_time(since, zone))),
        None if body.duration.0 > 0 => times.push(("Lasted", length(body.duration))),
        None => {}
    }
    if let Occasion::Escalation(after) = group.occasion {
        times.push(("Not acknowledged within", length(after)));
    }
    times
}

fn tags(body: &Body, title: &str) -> Vec<String> {
    let is_said = |name: &str, value: &str| {
        // A number or a single letter in the title may well mean something else.
        let is_ambiguous = value.parse::<f64>().is_ok()
            || (value.len() == 1 && value.starts_with(char::is_alphabetic));
        mentions(title, &format!("{name}={value}")) || (!is_ambiguous && mentions(title, value))
    };
    let tags = body.data.tags.iter().filter(|(name, value)| {
        let is_task = &**name == ALERT_NAME && *value == body.data.task;
        !is_task && !value.is_empty() && !is_said(name, value)
    });
    let tags =
        tags.map(|(name, value)| format!("{}={}", fit(name, MAX_NAME), fit(value, MAX_NAME)));
    let annotations = annotations(body).map(|(name, text)| format!("{name}: {text}"));
    tags.take(MAX_TAGS).chain(annotations).collect()
}

/// The names and texts of the first annotations that are not links.
pub(crate) fn annotations(body: &Body) -> impl Iterator<Item = (String, String)> {
    let notes = body.data.annotations.notes().take(MAX_ANNOTATIONS);
    notes.map(|(name, text)| (fit(name, MAX_NAME).into(), fit(text, MAX_TEXT).into()))
}

/// `4s`, `15m` or `2h5m`: whole seconds, without the units that are zero.
fn length(duration: Duration) -> String {
    let seconds = duration.to_std().as_secs_f64().round().max(1.0) as u64;
    let parts = [(seconds / 3600, "h"), (seconds / 60 % 60, "m"), (seconds % 60, "s")];
    let parts = parts.iter().filter(|(count, _)| *count > 0);
    parts.map(|(count, unit)| count.to_string() + unit).collect()
}

fn local_time(time: Time, zone: &TimeZone) -> String {
    time.to_timestamp().to_zoned_datetime(zone.clone()).strftime("%a %-d %b %H:%M %Z").to_string()
}

/// Makes the addresses of the status page.
pub(crate) struct Page<'a> {
    base: &'a str,
    topic: &'a str,
}

impl<'a> Page<'a> {
    pub(crate) fn from_context(c: &Context<'a>) -> Self {
        Self { base: c.external_url, topic: &c.event.topic }
    }

    fn url(&self, view: &str, query: &[(&str, &str)]) -> Option<String> {
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(query).finish();
        (!self.base.is_empty()).then(|| format!("{}/ui/{view}?{query}", self.base))
    }

    /// The incident that an event belongs to. The time tells it from later ones with the same id.
    pub(crate) fn alert(&self, body: &Body) -> Option<String> {
        self.at_time("alert", body)
    }

    /// The incident of a message, or the list of them if it has several alerts.
    fn message(&self, body: &Body, group: &AlertGroup) -> Option<String> {
        match &group.alerts[..] {
            [alert] => self.alert(&alert.event.body),
            _ => self.at_time("message", body),
        }
    }

    fn at_time(&self, view: &str, body: &Body) -> Option<String> {
        let at = body.time.to_string();
        let mut query = vec![("topic", self.topic), ("id", &body.id), ("at", &at)];
        query.extend(Some(("rule", body.rule())).filter(|(_, rule)| !rule.is_empty()));
        self.url(view, &query)
    }

    /// The link back from PagerDuty. Without `notify` or `external-url`, it is the address of the
    /// API, as in the original.
    pub(crate) fn client_url(c: &Context<'_>) -> String {
        let page =
            c.event.group.as_ref().and_then(|group| Page::from_context(c).message(c.body(), group));
        page.unwrap_or_else(|| c.api.to_owned())
    }

    fn silence(&self, body: &Body, group: &AlertGroup) -> Option<String> {
        let alerts = silence_link::parameters(body, group);
        let mut query = vec![("topic", self.topic)];
        query.extend(alerts.iter().map(|(name, value)| (*name, value.as_str())));
        self.url("new-silence", &query)
    }

    fn actions(&self, body: &Body, group: &AlertGroup) -> Vec<Link> {
        let is_firing = body.level != Level::Ok;
        let open =
            (if is_firing { "Open or acknowledge" } else { "Open" }, self.message(body, group));
        let silence = ("Silence", if is_firing { self.silence(body, group) } else { None });
        let annotated = body.data.annotations.links().map(|(title, url)| (title, Some(url)));
        let all =
            [open].into_iter().chain(annotated).chain([silence]).filter(|(_, url)| url.is_some());
        all.map(|(text, url)| Link { text: text.to_owned(), url }).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use alert::{Event, sample};
    use serde_json::json;

    use super::*;
    use crate::tests::{sent_event, sent_in_zone};

    /// The message of a group with this many alerts, each with this text.
    fn flood(count: usize, text: &str) -> Event {
        let alert = |n| {
            let body =
                Body { id: format!("ping/{n}").into(), message: text.into(), ..sample::body() };
            let event = Arc::new(Event::new("t".into(), Arc::new(body)));
            GroupedAlert::new(event)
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
    fn a_list_does_not_repeat_the_time_that_its_title_has() {
        let mut group = Arc::unwrap_or_clone(flood(3, "down").group.expect("a group"));
        for (alert, second) in group.alerts.iter_mut().zip([0, 30, 60]) {
            alert.text_from = Some(Time(second * 1_000_000_000));
        }
        let listed = [1, 2].map(|n| describe(&group.alerts[n], &group, &TimeZone::UTC));
        assert_eq!(listed, ["down", "down (as of Thu 00:01 UTC)"]);
    }

    #[test]
    fn times_are_in_the_time_zone_of_the_member() {
        let mut event = flood(1, "down");
        Arc::make_mut(event.group.as_mut().expect("a group")).alerts[0].text_from = Some(Time(0));
        let options = json!({"links": [{"href": "at {{ .Time.Local.Format \"15:04\" }}"}]});
        let section = json!({"enabled": true, "url": "http://r/"});
        for (zone, expect) in [
            ("UTC", ["Thu 1 Jan 00:00 UTC", "as of Thu 00:00 UTC", "at 00:00"]),
            ("Europe/Berlin", ["Thu 1 Jan 01:00 CET", "as of Thu 01:00 CET", "at 01:00"]),
            ("America/Sao_Paulo", ["Wed 31 Dec 21:00 -03", "as of Wed 21:00 -03", "at 21:00"]),
        ] {
            let zone = TimeZone::get(zone).expect("a time zone");
            let request =
                sent_in_zone("pagerduty2", options.clone(), &section, event.clone(), &zone);
            for part in expect {
                assert!(request.contains(part), "{part} is missing: {request}");
            }
        }
    }

    #[test]
    fn each_receiver_gets_the_first_alerts_and_links_in_its_own_markup() {
        let link = "https://k.example.com/ui/alert?topic=t";
        let at = "at=1970-01-01T00%3A00%3A01Z";
        let markdown = format!(r"[\\<b\\> a\\_b]({link}&id=ping%2F5&{at})");
        for (kind, alert) in [
            ("slack", format!("• <{link}&amp;id=ping%2F5&amp;{at}|&lt;b&gt; a_b>")),
            ("discord", markdown.clone()),
            ("teams", markdown),
            (
                "telegram",
                format!(r#"<a href=\"{link}&amp;id=ping%2F5&amp;{at}\">&lt;b&gt; a_b</a>"#),
            ),
            ("smtp", ">&lt;b&gt; a_b</a></li>".to_owned()),
            ("pagerduty2", r#""<b> a_b","and 294 more"]"#.to_owned()),
        ] {
            let request = sent(kind, flood(300, "<b> a_b"))
                .replace(r"\u003c", "<")
                .replace(r"\u003e", ">")
                .replace(r"\u0026", "&");
            for part in [
                &alert,
                "and 294 more",
                "; 299 more are firing",
                "Thu 1 Jan 00:00 UTC",
                "/ui/new-silence?topic=t",
                "tag=bay%3Da",
                "https://wiki/ping",
                "the network team",
            ] {
                assert!(request.contains(part), "{kind} lacks {part}: {request}");
            }
        }
    }

    #[test]
    fn pagerduty_links_back_to_the_incidents_of_a_message() {
        let at = "at=1970-01-01T00%3A00%3A01Z";
        let page = "https://k.example.com/ui";
        for (event, expect) in [
            (flood(1, "down"), format!("{page}/alert?topic=t&id=ping%2F0&{at}")),
            (flood(2, "down"), format!("{page}/message?topic=t&id=kiln%3Abay%3Da&{at}")),
            (Event { group: None, ..flood(1, "down") }, "http://me:9092/kapacitor/v1".to_owned()),
        ] {
            for kind in ["pagerduty", "pagerduty2"] {
                let request = sent(kind, event.clone());
                let body: serde_json::Value =
                    serde_json::from_str(request.lines().last().expect("a body")).expect("JSON");
                assert_eq!(body["client_url"], *expect, "{kind}");
            }
        }
    }

    #[test]
    fn long_texts_cost_alerts_but_no_link() {
        let request = sent("discord", flood(300, &"_".repeat(5_000)));
        let body: serde_json::Value =
            serde_json::from_str(request.lines().last().expect("a body")).expect("JSON");
        let text = body["embeds"][0]["description"].as_str().expect("a text");
        assert!(text.chars().count() <= 4096 && text.contains("[Silence]("), "{text}");
        assert!(text.contains("and 296 more"), "{text}");
    }

    /// The message about one full disk.
    fn full_disk(level: Level, occasion: Occasion) -> Event {
        let message = "/var on db1 is 99 % full".into();
        let duration = Duration::from_secs(3900);
        let mut body = Body { message, level, duration, time: Time(duration.0), ..sample::body() };
        body.data.task = "disk-full".into();
        let tags = "alertname=disk-full host=db1 path=/var rack=99 team=db zone=";
        let tags = tags.split(' ').filter_map(|tag| tag.split_once('='));
        body.data.tags = tags.map(|(name, value)| (name.into(), value.into())).collect();
        let event = Event::new("t".into(), Arc::new(body));
        let alert = GroupedAlert {
            event: Arc::new(event.clone()),
            was_missed: false,
            has_left: false,
            is_recovering: false,
            text_from: None,
            acknowledged_by: None,
        };
        let group = AlertGroup { occasion, alerts: vec![alert], ..AlertGroup::default() };
        Event { group: Some(Arc::new(group)), ..event }
    }

    #[test]
    fn one_alert_takes_four_lines_in_every_chat_and_says_nothing_twice() {
        let escalation = Occasion::Escalation(Duration::from_secs(900));
        for (level, occasion, label, times) in [
            (Level::Critical, Occasion::Change, "CRITICAL", "since Thu 1 Jan 00:00 UTC"),
            (Level::Warning, Occasion::Reminder, "WARNING (reminder)", "since Thu 1 Jan 00:00 UTC"),
            (
                Level::Critical,
                escalation,
                "CRITICAL (escalated)",
                "since Thu 1 Jan 00:00 UTC · not acknowledged within 15m",
            ),
            (Level::Ok, Occasion::Change, "OK", "lasted 1h5m"),
        ] {
            for (kind, texts) in [
                ("slack", &["/text", "/attachments/0/fallback", "/attachments/0/text"][..]),
                ("discord", &["/embeds/0/title", "/embeds/0/description"]),
                ("teams", &["/title", "/text"]),
                ("telegram", &["/text"]),
            ] {
                let request = sent(kind, full_disk(level, occasion));
                let parse = |line| serde_json::from_str::<serde_json::Value>(line).ok();
                let body = request.lines().find_map(parse).expect("JSON");
                let texts = texts.iter().filter_map(|path| body.pointer(path)?.as_str());
                let lines = texts.flat_map(str::lines).filter(|line| !line.is_empty());
                let lines: Vec<String> = lines.map(|line| line.replace('\\', "")).collect();
                let [title, origin, tags, links] = &lines[..] else { panic!("{kind}: {lines:?}") };
                assert!(title.contains(&format!("{label}: /var on db1 is 99 % full")), "{title}");
                assert_eq!(*origin, format!("disk-full · {times}"), "{kind}");
                assert_eq!(tags, "rack=99 · team=db", "{kind}");
                assert!(links.contains("https://k.example.com/ui/"), "{kind}: {links}");
            }
        }
    }

    #[test]
    fn a_mail_has_the_same_lines_in_plain_text() {
        let mail = sent("smtp", full_disk(Level::Ok, Occasion::Change));
        let title = "OK: /var on db1 is 99 % full";
        let text = "disk-full · lasted 1h5m\nrack=99 · team=db\n\nOpen: https://k.example.com/ui/";
        assert_eq!(mail.lines().nth(2), Some(title), "the subject");
        assert!(mail.contains(&format!("\n{title}\n{text}")), "{mail}");
    }
}
