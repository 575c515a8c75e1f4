//! Tests of parsing, identity and limits.

use serde_json::{Value as Json, json};

use super::*;
use crate::MAX_ANNOTATIONS;

fn parse(alerts: &Json) -> Request {
    Request::parse(alerts.to_string().as_bytes()).expect("a list")
}

fn one(alert: Json) -> PostedAlert {
    let mut request = parse(&json!([alert]));
    assert_eq!(request.error(), None);
    request.valid.remove(0)
}

fn with_labels(labels: Json) -> ReceivedAlert {
    one(json!({"labels": labels})).alert
}

#[test]
fn a_usual_severity_sets_the_level_but_not_the_identity() {
    let plain = with_labels(json!({"alertname": "Full", "host": "a"}));
    assert_eq!((plain.level, spelled_part(&plain.id)), (Level::Critical, "Full:host=a"));
    for (severity, level) in [
        ("info", Level::Info),
        ("warn", Level::Warning),
        ("warning", Level::Warning),
        ("critical", Level::Critical),
        ("page", Level::Critical),
        ("", Level::Critical),
    ] {
        let alert = with_labels(json!({
            "host": "a", "severity": severity, "alertname": "Full",
            "prometheus_replica": severity, "__replica__": "b", "unset": "",
        }));
        assert_eq!((alert.level, &alert.id), (level, &plain.id), "{severity}");
        assert_eq!(alert.labels.without(SEVERITY), plain.labels);
        assert!(!alert.body(Time(0)).is_never_sent());
    }

    let unsent = with_labels(json!({"alertname": "Full", "host": "a", "severity": "none"}));
    assert!(unsent.body(Time(0)).is_never_sent());
    assert_ne!(unsent.id, plain.id, "it must not hide an alert that is sent");

    let ticket = with_labels(json!({"alertname": "Full", "host": "a", "severity": "ticket"}));
    assert!(ticket.level == Level::Critical && ticket.id != plain.id);
}

#[test]
fn labels_that_are_spelled_alike_have_different_ids() {
    let long = "x".repeat(SPELLED_BYTES);
    for (a, b) in [
        (json!({"a": "1,b=2"}), json!({"a": "1", "b": "2"})),
        (json!({"a": long, "b": "1"}), json!({"a": long, "b": "2"})),
        (json!({"a": "\0@task"}), json!({"a": " @task"})),
    ] {
        let (a, b) = (with_labels(a).id, with_labels(b).id);
        assert_eq!(spelled_part(&a), spelled_part(&b));
        assert_ne!(a, b);
        assert_eq!((fingerprint(&a).len(), crate::split_key(&a).1), (16, ""));
    }
}

#[test]
fn the_summary_is_the_message_and_addresses_become_links() {
    let annotations =
        json!({"summary": "<b>full", "description": "99%", "runbook_url": "https://w"});
    let url = "http://prometheus/graph?g0.expr=up";
    let labels = json!({"alertname": "Full"});
    let alert =
        one(json!({"labels": labels, "annotations": annotations, "generatorURL": url})).alert;
    let body = alert.body(Time(0));
    assert_eq!(&*body.message, "<b>full");
    let links = [("Runbook", "https://w".to_owned()), ("Source", url.to_owned())];
    assert!(body.data.annotations.links().eq(links));
    assert!(body.details().starts_with("<p>&lt;b&gt;full</p>\n<div>description: 99%</div>"));
    assert_eq!((alert.posted_annotations().len(), &*alert.generator_url()), (3, url));

    let bare = with_labels(labels);
    assert_eq!((&*bare.message, bare.posted_annotations().len()), ("Full", 0));
}

#[test]
fn the_internal_annotations_of_grafana_are_not_shown() {
    let annotations = json!({"__orgId__": "1", "__values__": "{}", "description": "99%"});
    let alert = one(json!({"labels": {"a": "b"}, "annotations": annotations})).alert;
    assert!(alert.annotations.notes().map(|(name, _)| &**name).eq(["description"]));
    assert_eq!(alert.posted_annotations().len(), 3);
}

#[test]
fn a_title_has_the_labels_that_tell_equal_summaries_apart() {
    for (second, expect) in [
        ("Disk is full", "CRITICAL: Disk is full [host=a]; 1 more is firing"),
        ("b is full", "CRITICAL: Disk is full; 1 more is firing"),
    ] {
        let alerts = [("a", "Disk is full"), ("b", second)].map(|(host, summary)| {
            let labels = json!({"alertname": "Full", "host": host});
            let alert = one(json!({"labels": labels, "annotations": {"summary": summary}})).alert;
            crate::GroupedAlert::new(Arc::new(alert.event("t".into(), Time(0))))
        });
        let group = crate::AlertGroup { alerts: alerts.into(), ..Default::default() };
        assert_eq!(group.title(&jiff::tz::TimeZone::UTC).line, expect);
    }
}

#[test]
fn long_and_numerous_annotations_are_truncated() {
    let long = "ü".repeat(MAX_TEXT);
    let mut annotations = json!({"summary": long, "description": long});
    for n in 0..100 {
        annotations[format!("a{n}")] = "text".into();
    }
    let url = format!("http://prometheus/graph?g0.expr={long}");
    let alert =
        one(json!({"labels": {"a": "b"}, "annotations": annotations, "generatorURL": url})).alert;
    let kept = alert.annotations.all();
    assert_eq!((alert.message.len(), kept.len()), (MAX_TEXT, MAX_ANNOTATIONS));
    assert_eq!(kept.get("description").map(|text| text.len()), Some(MAX_TEXT));
    assert_eq!(&*alert.generator_url(), "http://prometheus/graph");
}

#[test]
fn times_may_be_missing_in_the_ways_that_clients_have() {
    for (time, expect) in [
        (json!(null), None),
        (json!(""), None),
        (json!("0001-01-01T00:00:00.000Z"), None),
        (json!("1970-01-01T01:00:01.500+01:00"), Some(Time(1_500_000_000))),
        (json!("2999-01-01T00:00:00Z"), Some(Time(i64::MAX))),
    ] {
        let posted = one(json!({"labels": {"a": "b"}, "startsAt": time, "endsAt": time}));
        assert_eq!((posted.starts_at, posted.ends_at), (expect, expect), "{time}");
    }
}

#[test]
fn an_invalid_alert_is_named_and_the_others_are_kept() {
    let many: Json = (0..=MAX_LABELS).map(|n| (format!("l{n}"), "v")).collect();
    let name = json!({"alertname": "A"});
    let times = ["2027-01-01T00:00:00Z", "2026-01-01T00:00:00Z"];
    for (invalid, expect) in [
        (json!({}), ": it needs at least one label"),
        (json!({"labels": {"a": ""}}), ": it needs at least one label"),
        (json!({"labels": {"": "b"}}), ": a label has an empty name"),
        (json!({"labels": many}), ": it has 129 labels, but the limit is 128"),
        (
            json!({"labels": {"a": "x".repeat(MAX_LABEL_BYTES)}}),
            ": its labels have 16385 bytes, but the limit is 16384",
        ),
        (
            json!({"labels": {"alertname": "A", "port": 80}}),
            " (A): invalid type: integer `80`, expected a string",
        ),
        (
            json!({"labels": name, "endsAt": "soon"}),
            " (A): endsAt must be an RFC 3339 time, such as 2027-01-31T12:00:00Z",
        ),
        (
            json!({"labels": name, "startsAt": times[0], "endsAt": times[1]}),
            " (A): endsAt is before startsAt",
        ),
        (json!(null), ": invalid type: null, expected an object with labels"),
    ] {
        let request = parse(&json!([{"labels": name}, invalid, {"labels": {"a": "b"}}]));
        assert_eq!(request.valid.len(), 2);
        assert_eq!(request.error(), Some(format!("rejected 1 of 3 alerts: alert 2{expect}")));
    }
}

#[test]
fn a_request_and_its_error_are_bounded() {
    let empty = |count| json!(vec![json!({}); count]).to_string();
    let error = Request::parse(empty(100).as_bytes()).expect("a list").error().expect("invalid");
    assert!(error.ends_with("alert 20: it needs at least one label; and 80 more"), "{error}");
    let too_many = Request::parse(empty(MAX_ALERTS + 1).as_bytes());
    assert_eq!(too_many.err(), Some(InvalidRequest::TooManyAlerts(MAX_ALERTS + 1)));
    assert!(matches!(Request::parse(b"{}"), Err(InvalidRequest::NotAList(_))));
}

#[test]
fn reserved_topics_receive_nothing() {
    for (topic, is_valid) in
        [("alerts", true), ("kapacitor", false), ("main:cpu:alert2", false), ("a b", false)]
    {
        assert_eq!(check_topic(topic).is_ok(), is_valid, "{topic}");
    }
}

#[test]
fn equal_texts_are_stored_once() {
    let mut texts = SharedTexts::default();
    let posted = ["a", "b"].map(|host| with_labels(json!({"alertname": "Full", "host": host})));
    let shared = posted.each_ref().map(|alert| texts.share(alert));
    assert_eq!(shared, posted);
    let [a, b] = shared.each_ref().map(|alert| alert.labels.get(ALERT_NAME).expect("kept"));
    assert!(Arc::ptr_eq(a, b));
}
