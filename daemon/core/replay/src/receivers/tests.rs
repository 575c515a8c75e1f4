//! Routing of events to receivers.

use alert::{Body, Level};

use super::*;

fn receivers(specs: &[&str]) -> Receivers {
    let spec = |json: &&str| HandlerSpec::from_json(json.as_bytes()).expect("a spec");
    Receivers::new(specs.iter().map(spec)).expect("valid handlers")
}

fn event(topic: &str, level: Level, quiet: bool) -> Event {
    let body = Body { level, quiet, ..Body::sample("x", Time(0)) };
    Event::new(topic.into(), Arc::new(body))
}

fn at(seconds: i64) -> Time {
    Time(seconds * 1_000_000_000)
}

fn shown(sent: &[Notification]) -> Vec<String> {
    let line = |sent: &Notification| {
        format!("{} {} {}", sent.at.0 / 1_000_000_000, sent.event.body.level, sent.receiver)
    };
    sent.iter().map(line).collect()
}

const SLACK: &str = r##"{"id":"s","topic":"cpu","kind":"slack","options":{"channel":"#ops"},"match":"changed() == TRUE"}"##;
const LOG: &str = r#"{"id":"l","topic":"all","kind":"log","options":{"path":"/tmp/a.log"}}"#;
const PUBLISH: &str =
    r#"{"id":"p","topic":"cpu","kind":"publish","options":{"topics":["all","open"]}}"#;
const AGGREGATE: &str = r#"{"id":"a","topic":"cpu","kind":"aggregate","options":{"id":"sum","interval":60000000000,"topic":"all"}}"#;

#[test]
fn an_event_goes_to_the_handlers_that_want_it_and_on_to_other_topics() {
    let mut receivers = receivers(&[SLACK, LOG, PUBLISH]);
    let first = receivers.raise(at(5), event("cpu", Level::Critical, false));
    let expect = ["5 CRITICAL slack:#ops", "5 CRITICAL log:/tmp/a.log", "5 CRITICAL topic:open"];
    assert_eq!(shown(&first), expect);
    let again = receivers.raise(at(6), event("cpu", Level::Critical, false));
    assert_eq!(shown(&again), expect[1..].iter().map(|e| e.replace('5', "6")).collect::<Vec<_>>());
    assert_eq!(receivers.state("cpu", "x", None).map(|state| state.level), Some(Level::Critical));
}

#[test]
fn a_pager_gets_the_end_of_an_incident_that_leaves_its_match() {
    let pager = r#"{"id":"p","topic":"cpu","kind":"pagerduty2","match":["level=CRITICAL"]}"#;
    let mut receivers = receivers(&[pager]);
    let levels = [Level::Critical, Level::Warning, Level::Ok, Level::Critical, Level::Ok];
    let sent =
        (1..).zip(levels).flat_map(|(n, level)| receivers.raise(at(n), event("cpu", level, false)));
    let expect =
        ["1 CRITICAL", "2 OK", "4 CRITICAL", "5 OK"].map(|line| format!("{line} pagerduty2"));
    assert_eq!(shown(&sent.collect::<Vec<_>>()), expect);
}

#[test]
fn a_quiet_event_changes_the_state_and_nobody_is_told() {
    let mut receivers = receivers(&[]);
    assert!(receivers.raise(at(5), event("cpu", Level::Critical, true)).is_empty());
    assert!(receivers.state("cpu", "x", None).is_some());
}

#[test]
fn a_silence_holds_alerts_back_until_it_ends_but_not_the_end_of_one_that_was_sent() {
    use Level::{Critical, Ok, Warning};
    for handler in
        [SLACK.to_owned(), SLACK.replace("\"match\":\"changed() == TRUE\"", "\"notify\":{}")]
    {
        for (events, expect) in [
            (&[(20, Warning), (30, Critical)][..], &["100 CRITICAL slack:#ops"][..]),
            (&[(20, Critical), (30, Ok)], &[]),
            (&[(5, Critical), (30, Ok)], &["5 CRITICAL slack:#ops", "30 OK slack:#ops"]),
        ] {
            let mut receivers = receivers(&[&handler]);
            let selector = notify::Selector::parse([("topic", "cpu")]).expect("valid");
            receivers.add_silence(Silence {
                selector,
                begin: at(10),
                end: at(100),
                ..Silence::default()
            });
            let mut sent = Vec::new();
            for &(second, level) in events {
                let body = Body { level, ..Body::sample("x", at(second)) };
                sent.extend(receivers.raise(at(second), Event::new("cpu".into(), Arc::new(body))));
            }
            sent.extend(receivers.advance(at(200)));
            assert_eq!(shown(&sent), expect, "{handler} {events:?}");
        }
    }
}

#[test]
fn summaries_come_when_they_are_due() {
    let mut receivers = receivers(&[AGGREGATE, LOG]);
    assert!(receivers.raise(at(5), event("cpu", Level::Critical, false)).is_empty());
    assert!(receivers.advance(at(59)).is_empty());
    let late = receivers.raise(at(200), event("cpu", Level::Ok, false));
    assert_eq!(shown(&late), ["60 CRITICAL log:/tmp/a.log"]);
}

#[test]
fn a_match_that_cannot_be_judged_is_told_as_a_mistake() {
    let wrong = SLACK.replace("changed() == TRUE", "\\\"gone\\\" > 5");
    let mut receivers = receivers(&[&wrong]);
    assert!(receivers.raise(at(5), event("cpu", Level::Critical, false)).is_empty());
    let mistakes = receivers.take_mistakes();
    assert!(
        mistakes[0].starts_with("match expression of handler s on topic cpu: "),
        "{mistakes:?}"
    );
}

#[test]
fn a_receiver_is_called_by_its_kind_and_where_it_sends() {
    let mut receivers = receivers(&[SLACK]);
    let sent = receivers.raise(at(5), event("cpu", Level::Critical, false));
    for (name, expect) in [
        ("slack", true),
        ("slack:#ops", true),
        ("slack:#dev", false),
        ("sla", false),
        ("log", false),
    ] {
        assert_eq!(sent[0].receiver.is_called(name), expect, "{name}");
    }
}

#[test]
fn a_kind_is_known_by_the_names_of_topic_handlers_and_of_scripts() {
    let mail = r#"{"id":"m","topic":"cpu","kind":"smtp","options":{"to":["a@b"]}}"#;
    let mut receivers = receivers(&[mail]);
    let sent = receivers.raise(at(5), event("cpu", Level::Critical, false));
    for name in ["smtp", "email", "smtp:a@b", "email:a@b"] {
        assert!(sent[0].receiver.is_called(name), "{name}");
    }
    for (name, expect) in [
        ("email:a@b", ""),
        ("pagerDuty2", ""),
        ("topic:cpu", ""),
        ("smpt:a@b", "unknown receiver `smpt`: did you mean `smtp`?"),
        ("pager", "unknown receiver `pager`: use a handler such as `slack:#ops`, or `topic:NAME`"),
        ("publish", "unknown receiver `publish`: "),
    ] {
        let wrong = Receiver::check_name(name).err().unwrap_or_default();
        assert!(
            wrong.starts_with(expect) && wrong.is_empty() == expect.is_empty(),
            "{name}: {wrong}"
        );
    }
}
