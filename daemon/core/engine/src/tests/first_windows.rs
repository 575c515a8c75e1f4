//! Which conditions wait until the window of a new task is full. See [`super::order`] for the
//! notation.

use super::order::{ALL, BY_HOST, START, at, line, play, play_with, steady};
use super::{Bench, ordered_settings, settings};
use crate::{GroupState, SnapshotOrigin};

const WINDOW: &str = "|window().period(1m).every(20s).align()";

/// A rule that fires for a host with fewer points than this in a minute.
fn fewer_than(count: u8) -> String {
    let alert = format!(r#"|alert().crit(lambda: "count" < {count}).stateChangesOnly()"#);
    format!("{BY_HOST}{WINDOW}|count('v'){alert}")
}

#[test]
fn a_window_that_is_not_full_holds_only_the_conditions_that_zero_would_meet() {
    for (function, conditions, expect) in [
        ("count('v')", r#"crit(lambda: "count" < 5)"#, ""),
        ("count('v')", r#"crit(lambda: "count" != 6)"#, ""),
        ("count('v')", r#"crit(lambda: "count" < 7)"#, "6@60"),
        ("count('v')", r#"crit(lambda: "count" < 7).for(20s)"#, "6@80"),
        ("count('v')", r#"crit(lambda: "count" > 1)"#, "2@20"),
        ("count('v')", r#"crit(lambda: "count" < 5 AND "host" == 'a')"#, ""),
        ("count('v')", r#"crit(lambda: "count" > 1 AND "count" < 5)"#, "2@20 6@60"),
        ("count('v')", r#"crit(lambda: "count" < 5).warn(lambda: "count" > 1)"#, "2@20"),
        ("sum('v')", r#"crit(lambda: "sum" / 60.0 < 0.07)"#, ""),
        ("mean('v')", r#"crit(lambda: "mean" < 5)"#, "1@20"),
    ] {
        let script =
            format!("{BY_HOST}{WINDOW}|{function}|alert().{conditions}.stateChangesOnly()");
        assert_eq!(play(&script, &steady("a=1", 0..100, 0)), expect, "{conditions}");
    }
}

#[test]
fn so_does_a_window_that_counts_points() {
    let script = format!(
        r#"{BY_HOST}|window().periodCount(3).everyCount(1)|sum('v')
           |alert().crit(lambda: "sum" < 4).stateChangesOnly()"#
    );
    assert_eq!(play(&script, &steady("a=1", 0..50, 0)), "3@20");
}

#[test]
fn the_order_in_which_hosts_report_makes_no_difference() {
    // Host a has had a whole window at 60, and host b at 80.
    for [delay_a, delay_b] in [[0, 0], [0, 25], [25, 0]] {
        let writes = steady("a=1", delay_a..delay_a + 120, -delay_a)
            + &steady("b=2", delay_b + 20..delay_b + 120, -delay_b);
        assert_eq!(play(&fewer_than(6), &writes), "");

        let results = play(&fewer_than(7), &writes);
        let mut times: Vec<_> = results.split(' ').map(|result| &result[..4]).collect();
        times.sort_unstable();
        assert_eq!(times, ["6@60", "6@80"], "{results}");
    }
}

#[test]
fn a_host_with_a_wrong_clock_waits_for_its_own_window() {
    for ahead in [-7_200, 300, 7_200] {
        let writes = steady("a=1", 0..200, ahead) + &steady("b=1", 10..200, 0);
        assert!(!play(&fewer_than(6), &writes).contains('@'), "{ahead}");
    }
}

#[test]
fn a_group_that_appears_after_the_first_period_waits_too() {
    let hosts = steady("a=1", 0..130, 0) + &steady("b=1", 100..130, 0);
    assert_eq!(play(&fewer_than(6), &hosts), "");

    let lines = [100, 101, 109, 110, 119, 120].map(|second| format!("{second}: b=1@{second};"));
    let with_log = steady("a=1", 0..100, 0) + &lines.concat();
    assert_eq!(play(&fewer_than(6), &with_log), "");
    assert_eq!(play(&fewer_than(6), &(with_log + "170: b=1@170;")), "2@180+30");
}

#[test]
fn a_member_that_copies_the_state_waits_too() {
    let script = format!("{}.topic('t')", fewer_than(6));
    let mut bench = Bench::start(&script, &ordered_settings()).expect("starts");
    bench.clock = START;
    for second in (0..100).step_by(10) {
        bench.write_at(at(second), &[line(&format!("a=1@{second}"))]);
        bench.restore(&bench.snapshot(), SnapshotOrigin::Peer);
    }
    assert_eq!(bench.topics.raised.len(), 0);
}

#[test]
fn nothing_waits_with_older_members_or_a_lateness_of_zero() {
    let upgrading = ordered_settings();
    upgrading.rollout.set_complete(false);
    for settings in [upgrading, settings()] {
        let (results, _) = play_with(&settings, &fewer_than(6), &steady("a=1", 0..100, 0));
        assert_eq!(results, "2@20 6@60");
    }
}

#[test]
fn a_total_is_held_behind_a_join() {
    let total = |function| format!("{BY_HOST}{WINDOW}|{function}('v').as('x')");
    for (other, condition, expect) in [
        ("sum", r#""a.x" + int("b.x") < 12"#, ""),
        ("sum", r#""a.x" < 7"#, "6@60"),
        ("sum", r#""a.x" > 1"#, "2@20"),
        ("mean", r#""a.x" < 6 AND "b.x" > 0.5"#, ""),
        ("mean", r#""b.x" < 5"#, "2@20"),
    ] {
        let script = format!(
            "{}|join({}).as('a', 'b')|alert().crit(lambda: {condition}).stateChangesOnly()",
            total("count"),
            total(other)
        );
        assert_eq!(play(&script, &steady("a=1", 0..100, 0)), expect, "{condition}");
    }
}

#[test]
fn a_joined_total_is_held_even_if_a_full_window_completes_its_set() {
    let count = |host| format!(r#"{ALL}.where(lambda: "host" == '{host}'){WINDOW}|count('v')"#);
    let script = format!(
        r#"{}|join({}).as('a', 'b')|alert().crit(lambda: "b.count" < 6).stateChangesOnly()"#,
        count("a"),
        count("b")
    );
    let writes = steady("a=1", 5..145, -5) + &steady("b=1", 40..140, 0);
    assert_eq!(play(&script, &writes), "");
}

#[test]
fn a_window_tells_that_it_holds_a_level() {
    for (seconds, expect) in [(50, Some(at(60))), (70, None)] {
        let writes = steady("a=1", 0..seconds, 0);
        let (_, bench) = play_with(&ordered_settings(), &fewer_than(6), &writes);
        let mut held_until = None;
        bench.task.visit_states(at(seconds), |_, _, state| {
            if let GroupState::TimeWindow { full_at, is_doubtful: true, .. } = state {
                held_until = full_at;
            }
        });
        assert_eq!(held_until, expect);
    }
}
