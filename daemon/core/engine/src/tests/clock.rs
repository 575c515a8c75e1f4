//! Tasks go on when the wall clock is set, or when the times of points are off.

use std::collections::BTreeMap;

use model::{Duration, Time};
use tick::TaskType;

use super::{Bench, Nowhere, plan_of, settings};
use crate::{Answer, ClockStep, SnapshotOrigin};

const HOUR: i64 = 3_600;

/// The true time of the start. It is a multiple of all intervals.
const START: i64 = 240 * HOUR;

const fn at(second: i64) -> Time {
    Time(second * 1_000_000_000)
}

fn start(script: &str) -> Bench {
    let task_type = if script.starts_with("batch") { TaskType::Batch } else { TaskType::Stream };
    let plan = plan_of(task_type, script, &BTreeMap::new()).expect("a plan");
    let mut bench = Bench::from_plan(&plan, &settings()).expect("starts");
    bench.clock = at(START);
    bench
}

/// Lets a second pass for each entry, which says how far the clock is off then, and whether a point
/// arrives with the clock's time. Returns the seconds in which the output contains `text`.
fn play(bench: &mut Bench, seconds: impl IntoIterator<Item = (i64, bool)>, text: &str) -> Vec<i64> {
    let mut found = Vec::new();
    for (second, (off, has_point)) in (1..).zip(seconds) {
        let expected = bench.clock.plus(Duration::from_secs(1));
        bench.clock = at(START + second + off);
        if let Some(step) = ClockStep::between(expected, bench.clock) {
            bench.task.handle_clock_step(step);
        }
        if has_point {
            bench.write(&[&format!("m,host=a v=1 {}", bench.clock.0)]);
        }
        bench.task.handle_timeout(bench.clock, &Nowhere);
        bench.drain();
        for token in std::mem::take(&mut bench.open) {
            bench.task.handle_answer(bench.clock, token, Answer::Series(Vec::new()), &Nowhere);
        }
        if bench.text().contains(text) {
            found.push(second);
        }
        bench.posts.clear();
        bench.log.clear();
    }
    found
}

/// 40 seconds, in which the clock is off from the 11th to the 20th, and points arrive until
/// `last_point`.
fn jump(off: i64, last_point: i64) -> impl Iterator<Item = (i64, bool)> {
    (1..=40).map(move |s| (if (11..=20).contains(&s) { off } else { 0 }, s <= last_point))
}

#[test]
fn a_deadman_reports_the_silence_after_a_step_and_none_before() {
    for off in [HOUR, -HOUR, HOUR + 1, HOUR + 3, 60, -2, 2] {
        let mut bench = start("stream|from()|deadman(3.0, 4s).stateChangesOnly().topic('t')");
        let raised = play(&mut bench, jump(off, 32), "raise");
        assert_eq!(raised, [36], "{off}");
    }
}

#[test]
fn a_step_does_not_shorten_the_interval_of_a_deadman() {
    for off in [1, 2, 19, HOUR + 1, -1, -19] {
        let mut bench = start("stream|from()|deadman(0.0, 20s).stateChangesOnly().topic('t')");
        let seconds = (1..=100).map(|s| (if s < 30 { 0 } else { off }, s % 20 == 0));
        assert_eq!(play(&mut bench, seconds, "raise"), [0; 0], "{off}");
    }
}

#[test]
fn a_count_that_spans_a_step_does_not_end_the_alert_of_a_deadman() {
    // The step makes the count after second 40 last for 18 seconds, of which 17 are silent.
    let mut bench = start("stream|from()|deadman(0.0, 10s).stateChangesOnly().topic('t')");
    let seconds = (1..=80).map(|s| (if s < 43 { 0 } else { HOUR + 2 }, s < 20 || s == 41));
    assert_eq!(play(&mut bench, seconds, "raise"), [30]);
}

#[test]
fn a_deadman_waits_for_the_next_poll_after_the_clock_is_set_back() {
    // The point that is due in the 31st second was already counted in the 21st.
    let has_point = |second: i64| second % 10 == 1 && second != 31;
    for off in [60, 63, HOUR] {
        let mut bench = start("stream|from()|deadman(0.0, 10s).stateChangesOnly().topic('t')");
        let seconds = (1..=80).map(|s| (if s < 33 { off } else { 0 }, has_point(s)));
        assert_eq!(play(&mut bench, seconds, "raise"), [0; 0], "{off}");
    }
}

#[test]
fn timers_and_windows_go_on_after_a_step() {
    let post = "|httpPost('x/o')";
    let two = "var m = stream|from()\nm|where(lambda: FALSE)|stats(1s)|union(m|stats(3s))";
    for (script, last_point, text) in [
        (format!("stream|from()|stats(2s){post}"), 0, "emitted"),
        (format!("{two}{post}"), 0, "emitted"),
        (format!("stream|from()|barrier().period(2s){post}"), 40, "columns"),
        (format!("stream|from()|barrier().idle(2s)|window().period(2s).every(2s)|count('v'){post}"), 22, "count"),
        (format!("stream|from()|window().period(2s).every(2s)|count('v'){post}"), 40, "count"),
        ("stream|from()|stateDuration(lambda: TRUE)|alert().crit(lambda: \"state_duration\" > 3.0).topic('t')".into(), 40, "CRITICAL"),
        ("stream|from()|influxDBOut().database('d').flushInterval(3s)".into(), 40, "write"),
        ("stream|from()|alert().crit(lambda: TRUE).stateChangesOnly(3s).topic('t')".into(), 40, "raise"),
        ("batch|query('SELECT v FROM d.r.m').period(2s).every(2s)".into(), 0, "query"),
        ("batch|query('SELECT v FROM d.r.m').period(2s).cron('*/2 * * * * * *')".into(), 0, "query"),
    ] {
        for off in [HOUR, -HOUR] {
            let found = play(&mut start(&script), jump(off, last_point), text);
            assert!(found.iter().any(|second| (26..=30).contains(second)), "{script} {off}: {found:?}");
        }
    }
}

#[test]
fn a_snapshot_from_a_clock_that_was_ahead_holds_up_no_timer() {
    for origin in [SnapshotOrigin::Peer, SnapshotOrigin::Stop] {
        let mut bench = start("stream|from()|deadman(0.0, 4s).stateChangesOnly().topic('t')");
        play(&mut bench, [(HOUR, true); 12], "");
        let snapshot = bench.snapshot();
        bench.clock = at(START);
        bench.restore(&snapshot, origin);
        assert_eq!(play(&mut bench, [(0, false); 8], "CRITICAL"), [4]);
    }
}

#[test]
fn a_start_with_a_clock_that_is_ahead_silences_nothing_once_the_clock_is_right() {
    let post = "|httpPost('x/o')";
    for (script, text) in [
        (format!("stream|from()|window().period(2s).every(2s)|count('v'){post}"), "count"),
        (format!("stream|from()|stats(2s){post}"), "emitted"),
        (format!("stream|from()|barrier().period(2s){post}"), "columns"),
        ("batch|query('SELECT v FROM d.r.m').period(2s).every(2s)".into(), "query"),
    ] {
        for origin in [SnapshotOrigin::Peer, SnapshotOrigin::Stop, SnapshotOrigin::Crash] {
            let mut bench = start(&script);
            play(&mut bench, [(-10, true); 8], "");
            let snapshot = bench.snapshot();
            bench.clock = at(START + HOUR);
            bench.restore(&snapshot, origin);
            let found = play(&mut bench, [(0, true); 8], text);
            assert!(found.len() >= 2, "{script} {origin:?}: {found:?}");
        }
    }
}

#[test]
fn a_point_from_the_future_holds_up_no_reminder() {
    for ahead in [60, 540, HOUR] {
        let mut bench =
            start("stream|from()|alert().crit(lambda: TRUE).stateChangesOnly(4s).topic('t')");
        bench.write(&[&format!("m v=1 {}", at(START + ahead).0)]);
        bench.log.clear();
        assert_eq!(play(&mut bench, [(0, true); 10], "raise").len(), 2, "{ahead}");
    }
}

#[test]
fn series_that_are_dropped_for_their_times_are_named() {
    let window = "window().period(2s).every(2s)";
    // The node, the seconds by which each host is ahead, and the hosts that are named.
    for (node, hosts, expect) in [
        (window, &[0, HOUR, 600, -HOUR][..], &[1][..]),
        (window, &[HOUR; 7], &[0, 1, 2, 3, 4]),
        (&format!("{window}.quiet()"), &[HOUR], &[]),
    ] {
        let mut bench = start(&format!("stream|from().groupBy('host')|{node}"));
        for second in START..START + 3 {
            bench.clock = at(second);
            for (n, ahead) in hosts.iter().enumerate() {
                bench.write(&[&format!("m,host={n} v=1 {}", at(second + ahead).0)]);
            }
            bench.task.handle_timeout(bench.clock, &Nowhere);
        }
        let named = bench
            .task
            .dropped()
            .lasting(bench.clock)
            .map(|series| (series.to_string(), series.ahead()));
        let series = |n: &usize| (format!("m,host={n}"), Duration::from_secs(hosts[*n]));
        assert_eq!(
            named.collect::<Vec<_>>(),
            expect.iter().map(series).collect::<Vec<_>>(),
            "{node}"
        );
    }
}

#[test]
fn a_deadman_suspects_one_silent_host_although_the_others_send_more() {
    let mut bench = start("stream|from().groupBy('host')|deadman(0.0, 10s).topic('t')");
    let mut interval = |number: i64, hosts: &[&str]| {
        bench.clock = at(START + 10 * number);
        bench.task.handle_timeout(bench.clock, &Nowhere);
        for (index, host) in (0..).zip(hosts) {
            bench.write(&[&format!("m,host={host} v=1 {}", bench.clock.0 + index)]);
        }
        bench.task.suspects_silence(bench.clock.plus(Duration::from_secs(10)))
    };
    interval(0, &["a", "b"]);
    assert!(!interval(1, &["a", "b"]));
    assert!(interval(2, &["a", "a", "a"]));
    assert!(!interval(3, &["a", "a", "a"]));
}
