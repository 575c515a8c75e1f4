//! Inhibition between the tasks of a member, whose topics may be ahead of them or behind.

use alert::{Event, SharedTopics};

use super::*;
use crate::Inhibitors;

const CAUSE: &str = r#"stream|from('cause')|alert().crit(lambda: "v" > 0).inhibit('c').topic('t')"#;
const SYMPTOM: &str =
    r#"stream|from('symptom')|alert().crit(lambda: "v" > 0).category('c').topic('t')"#;

/// A step is a point of the cause or the symptom (`c1`, `s0`), `store` to let the topics catch up,
/// or `reload` for the task of the cause. Returns the symptom's events.
fn events(symptom: &str, steps: &str) -> Vec<Arc<alert::Body>> {
    let mut topics = SharedTopics::new(alert::Topics::new(true));
    let settings = Settings { inhibitors: Inhibitors::with_topics(topics.reader()), ..settings() };
    let start = |script| Bench::start(script, &settings).expect(script);
    let [mut cause, mut symptom] = [CAUSE, symptom].map(start);
    for (time, step) in steps.split(' ').enumerate() {
        match step.split_at(1) {
            _ if step == "reload" => cause = start(CAUSE),
            _ if step == "store" => {
                for (topic, body) in cause.topics.raised.drain(..) {
                    topics.write().collect(Event::new(topic, body));
                }
            }
            ("c", value) => cause.write(&[&format!("cause v={value} {time}000")]),
            (_, value) => symptom.write(&[&format!("symptom v={value} {time}000")]),
        }
    }
    let sent = symptom.topics.raised.iter().filter(|(_, body)| !body.quiet);
    sent.map(|(_, body)| Arc::clone(body)).collect()
}

/// The first letters of the levels of the symptom's events.
fn play(steps: &str) -> String {
    events(SYMPTOM, steps).iter().map(|body| &body.level.name()[..1]).collect()
}

#[test]
fn a_cause_inhibits_from_its_event_until_its_recovery_even_if_its_task_loses_its_state() {
    for (steps, expected) in [
        ("c1 s1", ""),
        ("c1 store s1 reload s1", ""),
        ("c1 store s1 c0 s1", "C"),
        ("c1 store c0 store c0 s1", "C"),
        ("c1 store reload s1 c1 c0 s1", "C"),
    ] {
        assert_eq!(play(steps), expected, "{steps}");
    }
}

#[test]
fn the_recovery_of_an_inhibited_symptom_is_sent_if_the_symptom_was() {
    assert_eq!(play("s1 c1 store s1 s0"), "CO");
    assert_eq!(play("c1 store s1 s0 c0 s0"), "");
}

#[test]
fn members_that_see_an_inhibition_end_at_different_points_raise_the_same_events() {
    let symptom = format!("{SYMPTOM}.stateChangesOnly(5u)");
    let positions = |steps| -> Vec<_> {
        events(&symptom, steps).iter().map(|body| (body.level, body.position)).collect()
    };
    let early = positions("c1 s1 c0 s1 s1 s1 s1 s1 s0");
    assert_eq!(early.len(), 3, "the alert, a reminder and the recovery");
    assert_eq!(early, positions("c1 s1 s1 s1 c0 s1 s1 s1 s0"));
}
