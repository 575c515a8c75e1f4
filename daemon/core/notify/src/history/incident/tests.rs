//! Records are written as `ID:LEVEL@SECOND`, followed by `>HANDLER@SECOND` for each message.

use alert::Body;
use alert::sample::body;

use super::*;

const GROUP: &str = "t/pager:dc=north";

fn second(text: &str) -> Time {
    Time(Duration::from_secs(text.parse().expect("a number")).0)
}

fn record(text: &str) -> AlertRecord {
    let mut parts = text.split('>').map(|part| part.split_once('@').expect("a time"));
    let (event, time) = parts.next().expect("an event");
    let (id, level) = event.split_once(':').expect("a level");
    let level = Level::ALL.into_iter().find(|known| known.name().starts_with(level));
    let time = second(time);
    let level = level.expect("a level");
    let mut body = Body { id: id.into(), time, level, duration: Duration(0), ..body() };
    body.data.recoverable = id != "log";
    let delivery =
        |handler: &str, state, at| DeliveryRecord::new(&"t".into(), handler.into(), state, at);
    let mut deliveries = vec![delivery("other", DeliveryState::Filtered, time)];
    deliveries.extend(
        parts.map(|(handler, at)| {
            delivery(handler, DeliveryState::Sent, second(at)).in_group(GROUP)
        }),
    );
    AlertRecord::new(&body, deliveries)
}

fn records(text: &str) -> Vec<AlertRecord> {
    text.split_whitespace().map(record).collect()
}

fn seconds(records: &[AlertRecord]) -> String {
    let seconds = records.iter().map(|record| (record.time.0 / 1_000_000_000).to_string());
    seconds.collect::<Vec<_>>().join(" ")
}

fn describe(incidents: &[Incident]) -> String {
    let one =
        |incident: &Incident| format!("{} {}", incident.first().id, seconds(incident.records()));
    incidents.iter().map(one).collect::<Vec<_>>().join(", ")
}

fn query(around: &str, limit: usize) -> IncidentQuery {
    let scope = IncidentScope::Alert("a".into());
    IncidentQuery { scope, since: Time(0), around: second(around), limit }
}

#[test]
fn a_repeated_level_is_kept_only_if_it_is_the_latest_or_the_first_that_a_handler_sends() {
    for (written, expect) in [
        ("a:C@1 a:C@2 a:C@3 ab:C@4", "1 3"),
        ("a:C@1>x@1 a:C@2>x@2 a:C@3>x@3 a:C@4>x@4", "1 4"),
        // A silence ends, and later the level changes.
        ("a:C@1 a:C@2 a:C@2>x@3 a:C@4>x@4 a:C@5>x@5", "1 2 5"),
        ("a:C@1>x@1 a:W@2 a:W@3>x@3 a:W@4 a:W@5", "1 2 3 5"),
        // The delivery is recorded after later events.
        ("a:C@1 a:C@2 a:C@3 a:C@4 a:C@2>x@5 a:C@3>x@5", "1 2 4"),
    ] {
        assert_eq!(seconds(&query("0", 10).collect(records(written)).history), expect, "{written}");
    }
}

#[test]
fn a_flapping_alert_keeps_the_records_around_the_time_that_is_asked_for() {
    let all = records("a:C@1 a:O@2 a:C@3 a:O@4 a:C@5 a:O@6 a:C@7 a:O@8");
    for (around, expect) in [("0", "1 2 3"), ("4", "3 4 5"), ("99", "6 7 8")] {
        let history = query(around, 3).collect(all.clone());
        assert_eq!((&*seconds(&history.history), history.more), (expect, true));
    }
}

#[test]
fn an_incident_lasts_until_its_recovery() {
    for (written, expect) in [
        ("a:W@1 b:C@2 a:C@3 a:O@4 a:C@5", "a 1 3 4, b 2, a 5"),
        // The history has lost the beginning, and two members have ended the alert.
        ("a:O@1 a:C@2 a:O@3 a:O@4", "a 1, a 2 3 4"),
        // Without recoveries, only the duration shows that the alert has begun anew.
        ("log:C@1 log:C@2 a:C@3 a:C@4", "log 1, log 2, a 3 4"),
    ] {
        assert_eq!(describe(&Incident::split(records(written))), expect, "{written}");
    }
}

#[test]
fn a_message_has_its_news_and_the_alerts_that_earlier_messages_have_reported() {
    let incidents = Incident::split(records(
        "a:C@100>pager@131 b:C@110>pager@131 silenced:C@110 a:O@200>pager@431 b:O@500 b:C@510
         b:O@1000>pager@1001 a:C@2000>pager@2031",
    ));
    for (composed, expect) in [
        ("130", "a 100 200, b 110 500"),
        ("430", "a 100 200, b 110 500"),
        // A reminder.
        ("800", "b 510 1000"),
        ("1000", "b 510 1000"),
        ("2030", "a 2000"),
        ("50", ""),
    ] {
        let found = Incident::reported_by_message(incidents.clone(), GROUP, second(composed));
        assert_eq!(describe(&found), expect, "{composed}");
    }
    assert_eq!(Incident::reported_by_message(incidents, "t/pager:dc=south", second("130")), []);
}

#[test]
fn a_message_has_its_alerts_whatever_the_clocks_of_their_hosts_say() {
    let raised = |at, text| AlertRecord { raised: second(at), ..record(text) };
    let incidents = Incident::split(vec![
        raised("300", "ahead:C@540>pager@301"),
        raised("300", "behind:C@60>pager@301"),
        raised("400", "behind:O@160>pager@401"),
        raised("330", "new:C@330>pager@331"),
        raised("340", "later:C@100>pager@341"),
    ]);
    let found = Incident::reported_by_message(incidents, GROUP, second("330"));
    assert_eq!(describe(&found), "behind 60 160, new 330, ahead 540");
}

#[test]
fn a_range_has_the_incidents_that_were_firing_or_paged_in_it() {
    for (written, is_ongoing, expect) in [
        ("a:C@150", false, true),
        ("a:C@50 a:O@150", false, true),
        ("a:C@50 a:O@250", false, true),
        ("a:C@50", true, true),
        ("a:C@50 a:O@60>chat@150", false, true),
        ("a:C@50", false, false),
        ("a:C@50>chat@51 a:O@60", false, false),
        ("a:C@250", true, false),
    ] {
        let incidents = Incident::split(records(written));
        let range = second("100")..=second("200");
        assert_eq!(incidents[0].is_in_range(&range, is_ongoing), expect, "{written}");
    }
}

#[test]
fn a_delivery_is_open_unless_its_last_record_has_an_outcome() {
    use DeliveryState::{Done, Filtered, Sent, Silenced, Waiting};
    for (states, is_open) in [
        ([Waiting, Filtered, Filtered], true),
        ([Silenced, Waiting, Filtered], true),
        ([Done, Silenced, Silenced], true),
        ([Waiting, Silenced, Filtered], false),
        ([Waiting, Sent, Waiting], false),
    ] {
        let mut records = records("a:W@1 a:C@2 a:O@3");
        for (record, state) in records.iter_mut().zip(states) {
            record.deliveries[0].state = state;
        }
        let open = Incident::split(records)[0].open_deliveries().count();
        assert_eq!(open, usize::from(is_open), "{states:?}");
    }
}

#[test]
fn the_words_of_a_group_are_those_of_its_values() {
    for (id, expect) in [("a:b/pager", ""), ("a:b/pager:dc=north-1,rack=", "north 1")] {
        let scope = IncidentScope::Group { topic: "a:b".into(), id: id.into() };
        assert_eq!(IncidentQuery { scope, ..query("0", 1) }.words().join(" ").trim(), expect);
    }
}
