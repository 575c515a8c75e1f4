//! With `stateChangesOnly`, an ID that several groups share has the highest of their levels.

use super::levels::compare;
use super::*;
use crate::{Agreement, SnapshotOrigin};

const SCRIPT: &str = r#"stream|from().groupBy(*)|alert().id('{{ .Tags.host }}')
    .warn(lambda: "v" == 1).crit(lambda: "v" == 2).stateChangesOnly().topic('t')"#;

/// Each group has one character for each step: its value, or a space if it's silent. Returns the
/// step and the level of each event.
fn events(script: &str, step: i64, groups: &[&str], restarts: bool) -> String {
    let mut bench = Bench::start(script, &settings()).expect("valid");
    let steps = groups.iter().map(|values| values.len()).max().expect("a group");
    let mut events = Vec::new();
    for at in 0..steps {
        let time = Time((at as i64 + 1) * step * 1_000_000_000);
        for (group, values) in groups.iter().enumerate() {
            if let Some(value) = values.chars().nth(at).filter(|value| *value != ' ') {
                bench.write_at(time, &[format!("m,host=a,state={group} v={value} {}", time.0)]);
            }
            let new = &bench.topics.raised[bench.topics.stored..];
            events.extend(new.iter().map(|(_, body)| format!("{at} {}", body.level)));
            bench.topics.stored = bench.topics.raised.len();
        }
        compare(&mut bench, Agreement::Always);
        if restarts && at % 3 == 2 {
            let snapshot = bench.snapshot();
            bench.restore(&snapshot, SnapshotOrigin::Stop);
        }
    }
    let level = bench.topics.raised.last().map_or_default(|(_, body)| body.level);
    assert!(bench.topics.corrections.iter().all(|body| body.level >= level), "{groups:?}");
    events.join(", ")
}

#[test]
fn a_group_stops_counting_once_it_is_overdue_while_another_one_reports() {
    for (step, groups, expect) in [
        // A tag holds the state of a unit.
        (10, &["00   0000000000", "  222"][..], "2 CRITICAL, 10 OK"),
        (10, &["     1111111111", "22222"], "0 CRITICAL, 10 WARNING"),
        (3600, &["     0000", "22222"], "0 CRITICAL, 7 OK"),
        // Silence alone ends nothing.
        (10, &["00000", "22222                 "], "0 CRITICAL"),
        // A group that reports regularly goes on counting.
        (10, &["000000000000000000000", "2   2   2   2   2   2"], "0 CRITICAL"),
        (3600, &["000000", "222222"], "0 CRITICAL"),
    ] {
        for restarts in [false, true] {
            assert_eq!(events(SCRIPT, step, groups, restarts), expect, "{groups:?}, {restarts}");
        }
    }
}

#[test]
fn a_group_with_a_single_point_is_overdue_after_three_points_of_another_one() {
    assert_eq!(events(SCRIPT, 3600, &[" 00000", "2"], false), "0 CRITICAL, 3 OK");
    assert_eq!(events(SCRIPT, 10, &[" 000000000000000", "2"], false), "0 CRITICAL, 12 OK");
}

#[test]
fn the_id_also_drops_to_the_level_of_another_group_in_a_long_gap() {
    let mut bench = Bench::start(SCRIPT, &settings()).expect("valid");
    bench.task.set_sending(crate::Sending::Changes, bench.clock, &bench.topics);
    for (second, high) in [(1, 2), (2, 0), (3, 0)] {
        let time = Time(second * 1_000_000_000);
        let line = |state, value| format!("m,host=a,state={state} v={value} {}", time.0);
        bench.write_at(time, &[line("low", 1), line("high", high)]);
    }
    let last = bench.topics.raised.last().map(|(_, body)| body.level);
    assert_eq!(last, Some(alert::Level::Warning));
}

#[test]
fn the_id_has_the_highest_level_of_its_groups() {
    for (groups, expect) in [
        (&["22000000000", "02222222220"][..], "0 CRITICAL, 1 CRITICAL, 10 OK"),
        (&["02222222220", "22000000000"], "0 CRITICAL, 1 CRITICAL, 10 OK"),
        (&["2222000", "0111110"], "0 CRITICAL, 4 WARNING, 6 OK"),
        (&["1111110", "0222000"], "0 WARNING, 1 CRITICAL, 5 WARNING, 6 OK"),
        (&["2222220", "0110000"], "0 CRITICAL, 6 OK"),
    ] {
        for restarts in [false, true] {
            assert_eq!(events(SCRIPT, 10, groups, restarts), expect, "{groups:?}, {restarts}");
        }
    }
}

#[test]
fn groups_with_their_own_ids_do_not_affect_each_other() {
    for id in ["{{ .Tags.state }}", "{{ .Group }}"] {
        let script = SCRIPT.replace("{{ .Tags.host }}", id);
        let groups = ["1000000000000000", "222"];
        assert_eq!(events(&script, 10, &groups, false), "0 WARNING, 0 CRITICAL, 1 OK", "{id}");
    }
}
