//! Windows and joins for hosts whose clocks are far ahead. See [`super::order`] for the notation.

use std::collections::BTreeSet;

use model::Duration;

use super::order::{ALL, BY_HOST, START, SUM, at, line, play, play_with, steady};
use super::{Bench, ordered_settings};
use crate::{Sending, Settings, SnapshotOrigin};

const HOUR: i64 = 3_600;

/// Fires for a window that lacks a point.
const INCOMPLETE: &str = r#"|window().period(1m).every(20s).align()|count('v')
    |alert().crit(lambda: "count" != 6).stateChangesOnly()"#;

/// The different values among the results.
fn values(results: &str) -> BTreeSet<&str> {
    results.split(' ').filter_map(|result| Some(result.split_once('@')?.0)).collect()
}

#[test]
fn a_rule_for_each_host_follows_its_clock() {
    let script = format!(r#"{BY_HOST}{SUM}|alert().crit(lambda: "sum" > 9).stateChangesOnly()"#);
    for (points, sum, dropped) in [("b=9", 18, 6), ("b/x=9 b/y=9", 36, 12)] {
        for ahead in [HOUR, 10_000 * HOUR] {
            let writes = steady("a=1", 0..200, 0) + &steady(points, 0..200, ahead);
            assert_eq!(play(&script, &writes), format!("{sum}@{} ({dropped} ahead)", ahead + 80));
        }
    }
}

#[test]
fn stray_points_from_the_future_move_no_time() {
    let script = format!("{BY_HOST}{SUM}");
    let forecast: String = (0..20).map(|n| format!(" a=100@{}", 2 * HOUR + 10 * n)).collect();
    for ahead in [0, HOUR] {
        for stray in ["a=100@7200", &forecast] {
            for arrival in [0, 100] {
                let writes = format!("{arrival}: {stray}; {}", steady("a=1", 10..300, ahead));
                let results = play(&script, &writes);
                assert!(results.contains(&format!("2@{}", ahead + 280)), "{results}");
                assert!(values(&results).is_subset(&["1", "2"].into()), "{results}");
            }
        }
    }
}

#[test]
fn an_aggregate_keeps_the_time_of_the_other_hosts() {
    // The host that is ahead is also the first to report.
    let writes = steady("c=100", 0..900, HOUR) + &steady("a=1 b=1", 20..900, 0);
    for script in [format!("{ALL}{SUM}"), format!("{BY_HOST}{SUM}|groupBy()|sum('sum')")] {
        let results = play(&script, &writes);
        assert!(results.ends_with("(90 ahead)") && !results.contains("200@"), "{results}");
    }
}

#[test]
fn hosts_that_overtake_each_other_in_the_future_give_no_incomplete_result() {
    let writes = steady("a=1", 0..300, HOUR) + &steady("b=1", 5..300, HOUR - 20);
    assert_eq!(play(&format!("{ALL}{SUM}"), &writes), "(60 ahead)");
}

#[test]
fn a_change_of_the_clock_changes_no_level_and_the_windows_go_on() {
    let script = format!("{BY_HOST}{INCOMPLETE}");
    for (before, after) in [(0, HOUR), (HOUR, 0), (2 * HOUR, HOUR)] {
        let writes = steady("a=1", 0..300, before)
            + &steady("a=1", 300..1_200, after)
            + &steady("a=1", 1_210..1_230, after);
        let settings = Settings { has_run: true, ..ordered_settings() };
        let (results, bench) = play_with(&settings, &script, &writes);
        assert_eq!(bench.task.is_warming_up(), before.min(after) > 0);
        assert!(results.starts_with(&format!("5@{}", after + 1_220)), "{before}: {results}");
    }
}

#[test]
fn such_a_host_neither_fills_the_windows_of_others_nor_keeps_them_from_filling() {
    let settings = Settings { has_run: true, ..ordered_settings() };
    let writes = steady("b=1", 0..400, HOUR) + &steady("a=1", 200..300, 0) + "320: a=1@320";
    let (results, bench) = play_with(&settings, &format!("{BY_HOST}{INCOMPLETE}"), &writes);
    assert_eq!(results, "(6 ahead)");
    assert!(!bench.task.is_warming_up());
}

#[test]
fn a_restart_keeps_the_clock_and_its_gap_changes_no_level() {
    let script = format!("{BY_HOST}{INCOMPLETE}.topic('t')");
    let mut bench = Bench::start(&script, &ordered_settings()).expect("starts");
    bench.clock = START;
    let write = |bench: &mut Bench, second: i64, ahead: i64| {
        bench.write_at(at(second), &[line(&format!("a=1@{}", second + ahead))]);
        bench.restore(&bench.snapshot(), SnapshotOrigin::Peer);
    };
    (0..200).step_by(10).for_each(|second| write(&mut bench, second, HOUR));

    bench.restart(Duration::from_secs(30));
    bench.task.set_sending(Sending::Unsent, bench.clock, &bench.topics);
    write(&mut bench, 220, 0);
    (220..400).step_by(10).for_each(|second| write(&mut bench, second, HOUR));
    assert_eq!(bench.topics.raised.len(), 0);

    write(&mut bench, 410, HOUR);
    write(&mut bench, 420, HOUR);
    assert_eq!(bench.topics.raised.len(), 1);
}

#[test]
fn older_members_and_a_lateness_of_zero_drop_all_such_points() {
    let upgrading = ordered_settings();
    upgrading.rollout.set_complete(false);
    for settings in [upgrading, super::settings()] {
        let writes = steady("a=1", 0..200, HOUR);
        assert_eq!(play_with(&settings, &format!("{BY_HOST}{SUM}"), &writes).0, "(20 ahead)");
    }
}

#[test]
fn a_join_for_each_host_follows_its_clock() {
    let alert = r#"|alert().crit(lambda: "x.v" > 8).stateChangesOnly()"#;
    let by_part = "stream|from().groupBy('host', 'part')";
    for (first, on) in [(BY_HOST, ""), (by_part, ".on('host')")] {
        let script = format!("{first}|join({BY_HOST}).as('x', 'y'){on}{alert}");
        let writes = steady("a/p=1", 0..200, 0) + &steady("b/p=9", 0..200, HOUR);
        assert_eq!(play(&script, &writes), format!("9@{} (12 ahead)", HOUR + 60), "{on}");
    }
}

#[test]
fn a_join_of_several_hosts_keeps_the_time_of_the_others() {
    let script = format!("{ALL}|join({ALL}).as('x', 'y')");
    let writes = steady("c=100", 0..900, HOUR) + &steady("a=1", 20..900, 0);
    let results = play(&script, &writes);
    assert!(results.ends_with("(180 ahead)") && !results.contains("100@"), "{results}");
}

#[test]
fn a_host_is_no_problem_once_its_clock_is_followed() {
    for (seconds, problems) in [(50, 1), (100, 0)] {
        let writes = steady("a=1", 0..seconds, HOUR);
        let (_, bench) = play_with(&ordered_settings(), &format!("{BY_HOST}{SUM}"), &writes);
        assert_eq!(bench.task.dropped().lasting(bench.clock).count(), problems);
    }
}
