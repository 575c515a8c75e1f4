//! The last values with which a new or edited rule begins. See [`super::order`] for the notation.

use super::order::{BY_HOST, START, at, line};
use super::{Bench, ordered_settings, point};
use crate::{Sending, Task};

const THRESHOLD: &str = r#"|alert().crit(lambda: "v" > 4).stateChangesOnly()"#;
const FOR: &str = r#"|alert().crit(lambda: "v" > 4).for(5m)"#;

fn started(rule: &str) -> Bench {
    let script = format!("{BY_HOST}{rule}.id('{{{{ .Tags.host }}}}').topic('t')");
    let mut bench = Bench::start(&script, &ordered_settings()).expect(rule);
    bench.clock = START;
    bench
}

/// Gives the task these stored points, and returns the events of the next ten minutes.
fn begin_with(bench: &mut Bench, stored: &str) -> String {
    let mut points: Vec<_> = stored.split_whitespace().map(|text| point(&line(text))).collect();
    points.sort_by_key(|point| point.time);
    let present = bench.clock;
    let mut past = Task::start(&bench.plan, &bench.settings).expect("it started before");
    past.expect_last_values();
    past.set_sending(Sending::Nothing, present, &bench.topics);
    for point in bench.task.possible_sensors(&points, present) {
        past.handle_points(point.time, &[point], &bench.topics);
    }
    bench.task.take_last_values(past, present, &bench.topics);
    bench.task.forgo_last_values();
    bench.task.set_sending(Sending::All, present, &bench.topics);
    bench.drain();
    bench.pass_until(present.plus(model::Duration::from_secs(600)));

    let events = bench.topics.raised.iter().map(|(_, event)| {
        format!("{} {}@{}", event.id, event.level, event.time.since(START).0 / 1_000_000_000)
    });
    events.collect::<Vec<_>>().join(", ")
}

/// Ten points of a host, of which the last is at this second.
fn samples(host: &str, step: i64, last: i64) -> String {
    (0..10).map(|count| format!("{host}=9@{} ", last - count * step)).collect()
}

#[test]
fn a_rule_begins_with_the_last_value_of_each_sensor() {
    let door = "a=9@-9000 a=0@-8950 a=9@-1800 b=9@-7000 b=0@-6000";
    let with_barrier = format!("|barrier().idle(1m){FOR}");
    for (rule, stored, expect) in [
        (THRESHOLD, "a=9@-660", "a CRITICAL@-660"),
        (THRESHOLD, door, "a CRITICAL@-1800"),
        (FOR, door, "a CRITICAL@-1500"),
        (&with_barrier, door, "a CRITICAL@-1500"),
        (FOR, "a=9@-100", "a CRITICAL@200"),
        // A series that reports every 15 minutes.
        (THRESHOLD, &samples("a", 900, -660), "a CRITICAL@-8760"),
    ] {
        assert_eq!(begin_with(&mut started(rule), stored), expect, "{rule} {stored}");
    }
}

#[test]
fn no_other_series_raises_an_alert() {
    let pods = samples("a", 10, -5) + "b=9@-4000";
    let expiring = format!("{THRESHOLD}.expire(10m)");
    for (what, rule, stored) in [
        ("a log", THRESHOLD, "a=1@-900 a=1@-893 a=1@-700 a=1@-699 a=9@-650"),
        ("a host that is down", THRESHOLD, &samples("a", 10, -3_000)),
        ("an overdue series", THRESHOLD, &samples("a", 900, -3_000)),
        ("a short-lived pod", THRESHOLD, &pods),
        ("a value that has expired", &expiring, "a=9@-660"),
        ("a fast clock", THRESHOLD, "a=9@-660 a=0@900"),
    ] {
        assert_eq!(begin_with(&mut started(rule), stored), "", "{what}");
    }
}

#[test]
fn only_rules_about_a_state_need_last_values() {
    for (rule, needs) in [
        (THRESHOLD, true),
        (FOR, true),
        (r#"|alert().crit(lambda: "v" > 4)"#, false),
        ("|alert().crit(lambda: TRUE).stateChangesOnly()", false),
        (r#"|alert().crit(lambda: sigma("v") > 4).stateChangesOnly()"#, false),
        (&format!("|derivative('v'){THRESHOLD}"), false),
        (&format!("|window().period(1m).every(1m){THRESHOLD}"), false),
        ("|deadman(0.0, 10s).for(2h)", false),
    ] {
        assert_eq!(started(rule).task.lacks_last_values(), needs, "{rule}");
    }
}

#[test]
fn an_edit_of_the_condition_judges_the_last_values_again() {
    let mut old = started(&THRESHOLD.replace('4', "8"));
    old.task.forgo_last_values();
    old.write_at(at(0), &[line("a=6@0"), line("b=9@0")]);
    let edited = |rule: &str| {
        let mut new = started(rule);
        new.clock = at(1_000);
        new.task.inherit(&old.task, new.clock);
        new
    };
    assert!(
        !edited(&format!("{}.message('x')", THRESHOLD.replace('4', "8"))).task.lacks_last_values()
    );

    let mut new = edited(THRESHOLD);
    assert!(new.task.lacks_last_values());
    assert_eq!(begin_with(&mut new, "a=6@0 b=9@0"), "a CRITICAL@0");
    new.write_at(at(2_000), &[line("a=7@2000"), line("b=0@2000")]);
    assert_eq!(new.topics.raised.len(), 2, "only the recovery of b is new");
}
