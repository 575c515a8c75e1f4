//! Text from points is never markup in a message or title.

use std::collections::BTreeSet;
use std::sync::Arc;

use alert::{AlertGroup, Body, Details, Event, GroupedAlert, Source, sample};
use jiff::tz::TimeZone;
use serde_json::{Value, json};

use super::sent_event;
use crate::KINDS;

/// A mention for Slack, a tag for HTML and a link for Markdown.
const TAG: &str = "<!here>[a](b)";

const IN_HTML: &str = "&lt;!here&gt;[a](b)";
const IN_MARKDOWN: &str = r"\<!here\>\[a\]\(b\)";

/// Each receiver that reads markup: its kind, its options, and how it must get [`TAG`].
const WITH_MARKUP: [(&str, &str, &str); 9] = [
    ("discord", "{}", IN_MARKDOWN),
    ("hipchat", "{}", IN_HTML),
    ("slack", "{}", IN_HTML),
    ("smtp", "{}", IN_HTML),
    ("teams", "{}", IN_MARKDOWN),
    ("teams", r#"{"channel-url": "http://r/workflows/1"}"#, IN_MARKDOWN),
    ("telegram", r#"{"parse-mode": "HTML"}"#, IN_HTML),
    ("telegram", r#"{"parse-mode": "Markdown"}"#, r"<!here>\[a](b)"),
    ("telegram", r#"{"parse-mode": "MarkdownV2"}"#, r"<\!here\>\[a\]\(b\)"),
];

/// The kinds that pass the message on as data or as plain text.
const WITHOUT_MARKUP: &str = "aggregate alerta alertmanager bigpanda exec kafka log mqtt opsgenie \
    opsgenie2 pagerduty pagerduty2 post publish pushover sensu servicenow snmptrap talk tcp \
    victorops zenoss";

fn event(message: &str) -> Event {
    let details = Details::from_plain_text(message);
    let mut body = Body { id: TAG.into(), message: message.into(), details, ..sample::body() };
    body.data.tags = [("host".into(), TAG.into())].into_iter().collect();
    Event::new("t".into(), Arc::new(body))
}

/// An event whose message is this template, rendered with `tag` as the tag `host`.
pub(crate) fn custom(template: &str, tag: &str) -> Event {
    let mut body = sample::body();
    body.data.tags = [("host".into(), tag.into())].into_iter().collect();
    let template = crate::parse_message(template).expect(template);
    let event = Arc::new(Event::new("t".into(), Arc::new(body.clone())));
    let (text, insertions) = crate::render(&template, &event, &TimeZone::UTC).expect("rendered");
    Event::new("t".into(), Arc::new(Body { message: text.into(), insertions, ..body }))
}

/// Like [`event`], for a handler with `notify`.
fn notification(message: &str, is_grouped: bool) -> Event {
    let event = Arc::new(event(message));
    let key = is_grouped.then(|| event.body.data.tags.clone());
    let whole = Event::clone(&event);
    let alert = GroupedAlert {
        event,
        was_missed: false,
        has_left: false,
        is_recovering: false,
        text_from: None,
        acknowledged_by: None,
    };
    let group = AlertGroup { key, alerts: vec![alert], ..AlertGroup::default() };
    Event { group: Some(Arc::new(group)), ..whole }
}

/// The body of the first request, without the escapes of JSON, or the HTML of the mail.
fn markup(kind: &str, options: &str, event: Event) -> String {
    let url = "http://r/";
    let section =
        json!({"enabled": true, "default": true, "url": url, "channel-url": url, "to": ["a@b"]});
    let request = sent_event(kind, serde_json::from_str(options).expect("JSON"), &section, event);
    match request.lines().find_map(|line| serde_json::from_str::<Value>(line).ok()) {
        Some(body) => body.to_string().replace(r"\\", r"\"),
        None => request.lines().skip(3).take_while(|line| *line != "plain:").collect(),
    }
}

#[test]
fn every_receiver_with_markup_gets_a_tag_escaped() {
    let listed = WITH_MARKUP.iter().map(|(kind, ..)| *kind).chain(WITHOUT_MARKUP.split(' '));
    let all: BTreeSet<_> = KINDS.iter().map(|kind| kind.name).collect();
    assert_eq!(all, listed.collect(), "add each kind to one of the two lists");

    let mut problem = event(&format!("the points of {TAG} are stale"));
    Arc::make_mut(&mut problem.body).source = Source::Other("problems".into());
    let ended = Body::clone(&event("").body).ended("its task was deleted");
    for event in [
        event(&format!("{TAG} is CRITICAL")),
        event(&format!("{TAG} is CRITICAL (template: message:1: wrong type)")),
        Event::new("t".into(), Arc::new(ended)),
        event(&format!("{TAG} is dead: 0.000 points/10s.")),
        problem,
        notification(&format!("{TAG} is hot"), false),
        notification(&format!("{TAG} is hot"), true),
    ] {
        for (kind, options, escaped) in WITH_MARKUP {
            // The layout of `notify` is HTML in Telegram, whatever the mode.
            let has_layout = kind == "telegram" && event.group.is_some();
            let escaped = if has_layout { IN_HTML } else { escaped };
            let sent = markup(kind, options, event.clone());
            assert!(sent.contains(escaped) && !sent.contains(TAG), "{kind} {options}: {sent}");
        }
    }
}

#[test]
fn a_custom_message_keeps_its_markup_and_its_values_are_escaped_once() {
    let own = "<!channel> *see* [this](http://wiki)";
    for value in [".Tags.host", ".Tags.host | html", r#"printf "%s" (html .Tags.host)"#] {
        let event = custom(&format!("{own} {{{{ {value} }}}}"), TAG);
        for (kind, options, escaped) in WITH_MARKUP.into_iter().filter(|(kind, ..)| *kind != "smtp")
        {
            let sent = markup(kind, options, event.clone());
            assert!(sent.contains(&format!("{own} {escaped}")), "{kind} {options} {value}: {sent}");
        }
    }
}

#[test]
fn values_are_escaped_in_the_message_of_a_telegram_handler_with_notify() {
    let mut group = AlertGroup::clone(&notification("", false).group.expect("a group"));
    group.has_own_message = true;
    let event = Event { group: Some(group.into()), ..custom("<b>{{ .Tags.host }}</b>", TAG) };
    let sent = markup("telegram", r#"{"parse-mode": "HTML"}"#, event);
    assert!(sent.contains(&format!("<b>{IN_HTML}</b>")), "{sent}");
}

/// An earlier release doesn't mark the values.
#[test]
fn a_custom_message_without_marks_is_sent_as_it_is() {
    let own = "<!channel> *see* [this](http://wiki)";
    // The body of a mail is the details.
    for (kind, options, _) in WITH_MARKUP.into_iter().filter(|(kind, ..)| *kind != "smtp") {
        let sent = markup(kind, options, event(&format!("{TAG} is CRITICAL {own}")));
        assert!(sent.contains(own), "{kind} {options}: {sent}");
    }
}
