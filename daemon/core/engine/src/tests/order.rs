//! What becomes of points that are late, repeated or stale, or that come from a wrong clock.
//!
//! A write is `ARRIVAL: HOST=VALUE@TIME …`, and writes are separated by `;`. Times are in seconds.
//! A result is `VALUE@TIME`, followed by `+DELAY` if it came after its own time.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ops::Range;

use model::{Duration, Time};
use serde_json::Value as Json;

use super::{Bench, ordered_settings};
use crate::{Settings, SnapshotOrigin, World};

pub(super) const START: Time = Time(1_800_000_000_000_000_000);
pub(super) const BY_HOST: &str = "stream|from().groupBy('host')";
pub(super) const ALL: &str = "stream|from()";
const THRESHOLD: &str = r#"|alert().crit(lambda: "v" > 4).stateChangesOnly()"#;
pub(super) const SUM: &str = "|window().period(20s).every(20s).align()|sum('v')";

pub(super) fn at(second: i64) -> Time {
    START.plus(Duration::from_secs(second))
}

pub(super) fn line(point: &str) -> String {
    let (host, rest) = point.split_once('=').expect(point);
    let (value, time) = rest.split_once('@').expect(point);
    let tags = host.replace('/', ",part=");
    format!("m,host={tags} v={value} {}", at(time.parse().expect(point)).0)
}

/// A write every 10 s of these points, from a clock that is so far ahead.
pub(super) fn steady(points: &str, seconds: Range<i64>, ahead: i64) -> String {
    let write = |second| {
        let timed = points.split(' ').map(|point| format!(" {point}@{}", second + ahead));
        format!("{second}:{};", timed.collect::<String>())
    };
    seconds.step_by(10).map(write).collect()
}

/// Returns the results, followed by the counts of dropped points.
pub(super) fn play_with(settings: &Settings, script: &str, writes: &str) -> (String, Bench) {
    let mut bench = Bench::start(&format!("{script}|httpPost('x/o')"), settings).expect(script);
    let writes = writes.split(';').filter_map(|write| write.trim().split_once(':'));
    let writes: Vec<(i64, &str)> =
        writes.map(|(second, points)| (second.parse().expect(second), points)).collect();
    let end = writes.iter().map(|(second, _)| second + 70).max().expect("a write");
    let mut words = Vec::new();
    bench.clock = START;
    for second in 0..end {
        for (_, points) in writes.iter().filter(|(arrival, _)| *arrival == second) {
            bench.write_at(at(second), &points.split_whitespace().map(line).collect::<Vec<_>>());
        }
        bench.pass_until(at(second));
        words.extend(bench.posts.drain(..).map(|(_, body)| describe(&body, second)));
    }
    let dropped = bench.task.dropped().counts().filter(|(_, count)| *count > 0);
    words.extend(dropped.map(|(reason, count)| format!("({count} {})", reason.name())));
    (words.join(" "), bench)
}

fn describe(body: &str, now: i64) -> String {
    let json: Json = serde_json::from_str(body).expect(body);
    let row = &json["series"][0]["values"][0];
    let time: Time = row[0].as_str().expect(body).parse().expect(body);
    let time = time.since(START).0 / 1_000_000_000;
    let delay = if now > time { format!("+{}", now - time) } else { String::new() };
    format!("{}@{time}{delay}", row[1])
}

pub(super) fn play(script: &str, writes: &str) -> String {
    play_with(&ordered_settings(), script, writes).0
}

#[test]
fn a_point_waits_only_for_a_hole_in_a_regular_series() {
    let script = format!("{BY_HOST}{THRESHOLD}");
    let regular = steady("a=1", 0..30, 0);
    for (before, then, expect) in [
        (&*regular, "30: a=9@30", "9@30"),
        (&regular, "40: a=9@40", "9@40+10"),
        (&regular, "40: a=1@40; 43: a=9@30", "9@30+13 1@40+3"),
        (&regular, "40: a=9@40; 41: b=9@41", "9@41 9@40+10"),
        ("0: a=1@0; 7: a=1@7; 20: a=1@20;", "900: a=9@900", "9@900"),
        ("0: a=1@0; 600: a=1@600; 1200: a=1@1200;", "1800: a=9@1800", "9@1800"),
    ] {
        assert_eq!(play(&script, &format!("{before}{then}")), expect, "{then}");
    }
}

#[test]
fn a_series_that_has_lost_many_points_is_sorted_again_after_ten_more() {
    let patchy = [0, 10, 20, 70, 120, 130, 180, 190, 240, 250, 300];
    let patchy: String = patchy.map(|second| format!("{second}: a=1@{second};")).concat();
    let writes = format!("{patchy}{}420: a=1@420; 423: a=9@410", steady("a=1", 310..410, 0));
    assert_eq!(play(&format!("{BY_HOST}{THRESHOLD}"), &writes), "9@410+13 1@420+3");
}

/// Its clock advances by a second with each reading, so a task yields as soon as it can.
#[derive(Default)]
struct SlowMachine(Cell<u64>);

impl World for SlowMachine {
    fn clock(&self) -> std::time::Duration {
        std::time::Duration::from_secs(self.0.replace(self.0.get() + 1))
    }
}

#[test]
fn a_slow_release_yields_and_changes_no_result() {
    let results = |interrupt: &dyn Fn(&mut Bench)| {
        let script =
            format!("{ALL}|window().periodCount(2).everyCount(1)|sum('v')|httpPost('x/o')");
        let mut bench = Bench::start(&script, &ordered_settings()).expect("it starts");
        for second in [0, 10] {
            let lines = (0..50).map(|n| line(&format!("h{n}={n}@{second}")));
            bench.write_at(at(second), &lines.collect::<Vec<_>>());
        }
        interrupt(&mut bench);
        bench.write(&[&line("late=1000@10")]);
        bench.pass_until(at(99));
        bench.posts.into_iter().map(|(_, body)| body).collect::<Vec<_>>()
    };
    let begin = |bench: &mut Bench| {
        bench.clock = at(40);
        bench.task.handle_timeout(at(40), &SlowMachine::default());
        bench.drain();
        assert!((51..100).contains(&bench.posts.len()), "{}", bench.posts.len());
        assert_eq!(bench.task.poll_timeout(), Some(at(40)));
    };
    let copy = |bench: &mut Bench| {
        begin(bench);
        bench.restore(&bench.snapshot(), SnapshotOrigin::Peer);
        bench.pass_until(at(40));
    };
    let early = |bench: &mut Bench| {
        while bench.task.holds_input() {
            bench.task.release_early(at(10), &SlowMachine::default());
        }
    };
    let expected = results(&|bench| bench.pass_until(at(40)));
    assert_eq!(expected.len(), 101);
    assert_eq!(results(&begin), expected);
    assert_eq!(results(&copy), expected);
    assert_eq!(results(&early), expected);
}

#[test]
fn only_repeats_and_stale_points_are_dropped() {
    let script = format!("{BY_HOST}|cumulativeSum('v')");
    for (writes, expect) in [
        ("0: a=1@0; 5: a=1@0 a=2@5", "1@0 3@5 (1 repeated)"),
        ("0: a=1@0; 3600: a=1@0", "1@0 (1 repeated)"),
        // Events of a log: with other fields, identical within a write, and in a retry.
        ("0: a=1@0; 0: a=2@0", "1@0 3@0"),
        ("0: a=1@0 a=1@0", "1@0 2@0"),
        ("0: a=1@0 a=1@0; 0: a=1@0 a=1@0 a=1@0", "1@0 2@0 3@0 (2 repeated)"),
        ("0: a/x=1@0; 0: a/y=1@0", "1@0 2@0"),
        ("0: a=1@0; 1: a=1@-3600 a=1@-3601", "1@0 2@-3600+3601 (1 stale)"),
        // A write is sorted, and equal times keep their order.
        ("9: a=4@9 a=2@5 a=1@5 a=8@0", "8@0+9 10@5+4 11@5+4 15@9"),
        // A point from the far future makes no other one stale.
        ("0: a=1@601; 1: a=1@1", "1@601 2@1"),
        ("0: a=1@7200; 1: a=1@7200 a=1@7201", "1@7200 2@7201 (1 repeated)"),
    ] {
        assert_eq!(play(&script, writes), expect, "{writes}");
    }
}

#[test]
fn an_old_point_is_a_copy_only_if_its_series_has_had_it() {
    let script = format!("{BY_HOST}{THRESHOLD}");
    let even = steady("a=1", 0..3_000, 0);
    let with_hole = steady("a=1", 0..200, 0) + &steady("a=1", 210..3_000, 0);
    let jitter = |second: i64| format!("{second}: a=1@{};", second - second / 10 % 3);
    let uneven: String = (0..3_000).step_by(10).map(jitter).collect();
    for (before, old, expect) in [
        (&even, "a=1@100", "(1 repeated)"),
        // Of evenly spaced points, only the times are known.
        (&even, "a=9@100", "(1 repeated)"),
        (&even, "a=9@105", "9@105+2890"),
        (&even, "a=9@-10", "9@-10+3005"),
        (&with_hole, "a=1@190 a=1@210 a=1@220", "(3 repeated)"),
        (&with_hole, "a=9@200", "9@200+2795"),
        (&uneven, "a=1@2400", "(1 repeated)"),
        (&uneven, "a=9@2400", "9@2400+595"),
        (&uneven, "a=1@2100", "(1 stale)"),
    ] {
        assert_eq!(play(&script, &format!("{before}2995: {old}")), expect, "{old}");
    }
    let twice = format!("{even}2995: a=9@105; 2996: a=9@105");
    assert_eq!(play(&script, &twice), "9@105+2890 (1 repeated)");
}

#[test]
fn points_that_a_node_has_made_alike_are_no_repeats() {
    for (nodes, writes) in [
        (".truncate(1m)", "0: a=1@0; 0: a=1@1"),
        ("|eval(lambda: 1.0).as('v')", "0: a=1@0; 0: a=2@0"),
        ("|delete().tag('host')", "0: a=1@0; 0: b=1@0"),
    ] {
        assert_eq!(play(&format!("{ALL}{nodes}|cumulativeSum('v')"), writes), "1@0 2@0", "{nodes}");
    }
}

#[test]
fn a_late_point_can_raise_a_level_but_moves_neither_for_nor_rate() {
    let held = format!("{THRESHOLD}.for(20s)");
    let rate = r#"|eval(lambda: rate("v")).as('r')"#;
    for (nodes, writes, expect) in [
        (THRESHOLD, "10: a=1@10; 11: a=9@5; 20: a=1@20", "9@5+6 1@20"),
        (THRESHOLD, "10: a=9@10; 11: a=1@5", "9@10 (1 out-of-order)"),
        // Clocks that are ahead, and old points between two of a slow series.
        (THRESHOLD, "5: a/x=1@0 a/y=1@5; 20: a/x=9@23; 20: a/y=1@15", "9@23 (1 out-of-order)"),
        (THRESHOLD, "0: a=9@7200; 1: a=1@-86400", "9@7200 (1 out-of-order)"),
        (THRESHOLD, "0: a=9@0; 300: a=9@300; 360: a=1@-300; 420: a=1@-240", "9@0 (2 out-of-order)"),
        (&held, "20: a=1@20; 21: a=9@5; 30: a=9@30; 40: a=1@40", "(1 out-of-order)"),
        (&held, "10: a=9@10; 11: a=1@5; 30: a=9@30", "9@30 (1 out-of-order)"),
        (rate, "10: a=10@10; 11: a=0@5; 20: a=30@20", "2@20 (1 out-of-order)"),
    ] {
        assert_eq!(play(&format!("{BY_HOST}{nodes}"), writes), expect, "{nodes}: {writes}");
    }
}

#[test]
fn a_result_waits_only_for_concurrent_series_or_for_the_lateness_of_the_script() {
    let turns = "0: a/x=1@0; 10: a/y=1@10; 20: a/y=1@20";
    for (source, writes, expect, delay) in [
        (BY_HOST, &*steady("a=1", 0..30, 0), "2@20", 0),
        (BY_HOST, turns, "2@20", 0),
        (BY_HOST, &steady("a/x=1 a/y=1", 0..30, 0), "4@20+30", 30),
        (ALL, &steady("a=1 b=1", 0..30, 0), "4@20+30", 30),
        // Too few points to be sampled, so the frontier closes the last window.
        (ALL, "20: a=1@10 a=1@20; 20: b=1@10", "2@20+1 1@40+40", 0),
        ("stream.lateness(1m)|from()", &steady("a=1 b=1", 0..30, 0), "4@20+60", 60),
        ("stream.lateness(1m)|from()", &(steady("a=1", 0..30, 0) + "70: a=5@15"), "7@20+60", 60),
        // These points are that old when they arrive.
        ("stream.lateness(1m)|from()", "90: a=1@0 a=1@10 a=1@20", "2@20+71", 0),
        ("stream.lateness(0s)|from()", &steady("a=1 b=1", 0..30, 0), "4@20", 0),
    ] {
        let (said, bench) = play_with(&ordered_settings(), &format!("{source}{SUM}"), writes);
        assert_eq!((&*said, bench.task.delay()), (expect, Duration::from_secs(delay)), "{writes}");
    }
}

/// The sums of the windows that end in these seconds, each with its delay.
fn sums(results: &str, ends: Range<i64>) -> BTreeSet<(&str, i64)> {
    let parsed = results.split(' ').filter_map(|result| {
        let (sum, rest) = result.split_once('@')?;
        let (end, delay) = rest.split_once('+')?;
        ends.contains(&end.parse().ok()?).then_some((sum, delay.parse().ok()?))
    });
    parsed.collect()
}

#[test]
fn an_aggregate_waits_for_a_host_that_lags_steadily() {
    let script = format!("{ALL}{SUM}");
    for (ahead, expect) in
        [(0, ("6", 30)), (-50, ("6", 80)), (-290, ("6", 320)), (120, ("6", 30)), (-400, ("4", 30))]
    {
        let writes = steady("a=1 b=1", 0..1_000, 0) + &steady("c=1", 100..1_000, ahead);
        assert_eq!(sums(&play(&script, &writes), 300..600), [expect].into(), "{ahead}");
    }
}

#[test]
fn the_wait_ends_with_the_lag_and_late_points_that_are_not_steady_cause_none() {
    let script = format!("{ALL}{SUM}");
    let lagging = steady("c=1", 0..200, -50);
    for (writes, expect) in [
        (lagging.clone(), "4"),
        (lagging + &steady("c=1", 200..600, 0), "6"),
        ("280: c=1@200 c=1@210 c=1@220 c=1@230 c=1@240;".to_owned(), "4"),
        ("250: c=1@190; 300: c=1@200; 310: c=1@260; 320: c=1@265;".to_owned(), "4"),
    ] {
        let results = play(&script, &(steady("a=1 b=1", 0..600, 0) + &writes));
        assert_eq!(sums(&results, 360..560), [(expect, 30)].into(), "{writes}");
    }
}

#[test]
fn a_backlog_keeps_the_wait_for_a_lagging_host() {
    let hosts =
        |seconds: Range<i64>| steady("a=1 b=1", seconds.clone(), 0) + &steady("c=1", seconds, -50);
    let points = |second| format!(" a=1@{second} b=1@{second} c=1@{}", second - 50);
    let backlog: String = (300..400_i64).step_by(10).map(points).collect();
    let writes = format!("{}395:{backlog};{}", hosts(0..300), hosts(400..700));
    let results = play(&format!("{ALL}{SUM}"), &writes);
    let sums: BTreeSet<_> = sums(&results, 340..600).into_iter().map(|(sum, _)| sum).collect();
    assert_eq!(sums, ["6"].into(), "{results}");
}

#[test]
fn a_restart_keeps_the_wait_for_a_lagging_host() {
    let mut bench =
        Bench::start(&format!("{ALL}{SUM}|httpPost('x/o')"), &ordered_settings()).expect("starts");
    bench.clock = START;
    for second in (0..500).step_by(10) {
        let points =
            [format!("a=1@{second}"), format!("b=1@{second}"), format!("c=1@{}", second - 50)];
        bench.write_at(at(second), &points.map(|point| line(&point)));
        if second == 300 {
            bench.posts.clear();
            bench.restart(Duration(0));
        }
    }
    let results: Vec<_> = bench.posts.iter().map(|(_, body)| describe(body, 0)).collect();
    assert!(
        results.len() > 5 && results.iter().all(|result| result.starts_with("6@")),
        "{results:?}"
    );
}

#[test]
fn a_point_that_comes_after_its_result_counts_only_in_open_windows() {
    let writes = steady("a=1 b=1", 0..70, 0) + "61: c=100@15";
    let sliding = "|window().period(40s).every(20s).align()";
    for (nodes, expect) in [
        (SUM, "4@20+30 4@40+30 4@60+30 (1 late)"),
        (&format!("{sliding}|sum('v')"), "4@20+30 108@40+30 8@60+30 (1 late)"),
        (&format!("{sliding}|max('v')"), "1@20+30 100@40+30 1@60+30 (1 late)"),
        (&format!("{sliding}|log()|sum('v')"), "4@20+30 108@40+30 8@60+30 (1 late)"),
        (".truncate(20s)|sum('v')", "4@0+50 4@20+50 4@40+50 (1 late)"),
    ] {
        assert_eq!(play(&format!("{ALL}{nodes}"), &writes), expect, "{nodes}");
    }
}

#[test]
fn a_fast_clock_makes_no_other_host_late() {
    let writes = steady("a=1 b=1", 0..70, 0) + &steady("c=1", 0..10, 300);
    assert_eq!(play(&format!("{ALL}{SUM}"), &writes), "4@20+30 4@40+30 4@60+30");
    let writes = "0: a=9@0 c=9@300; 10: a=1@10";
    assert_eq!(play(&format!("{ALL}{THRESHOLD}"), writes), "9@0 1@10");
}

#[test]
fn a_host_whose_clock_is_set_back_goes_on_where_it_was() {
    let held = format!("{THRESHOLD}.for(2m)");
    let minutes = "|window().period(1m).every(1m).align()|sum('v')";
    let each = r#"|alert().crit(lambda: "v" > 4)"#;
    for (nodes, before, after, expect) in [
        (THRESHOLD, "a=9", "a=9", "9@300"),
        (THRESHOLD, "a=9", "a=1", "9@300 1@120 (6 out-of-order)"),
        (&held, "a=9", "a=9", "9@120 (6 out-of-order)"),
        (minutes, "a=1", "a=1", "6@60+60 6@120 6@180 (6 late)"),
        (&held, "a/x=9 a/y=9", "a/x=9 a/y=9", "9@120 (18 out-of-order)"),
    ] {
        let writes = steady(before, 0..60, 300) + &steady(after, 60..190, 0);
        assert_eq!(play(&format!("{BY_HOST}{nodes}"), &writes), expect, "{nodes}: {after}");
    }
    let writes = steady("a=1", 0..60, 300) + &steady("a=9", 60..140, 0);
    let (_, bench) =
        play_with(&ordered_settings(), &format!("{BY_HOST}{each}.topic('t')"), &writes);
    assert_eq!(bench.topics.raised.len(), 8, "each bad point is sent once");
    let writes = steady("a/x=1 a/y=1", 0..60, 0) + &steady("a/x=1 a/y=1", 60..190, -7_200);
    let expect = "12@-7140+7290 12@-7080+7230 12@-7020+7230 (12 stale)";
    assert_eq!(play(&format!("{BY_HOST}{minutes}"), &writes), expect);
}

#[test]
fn going_back_over_the_points_after_such_a_step_sends_no_recovery() {
    let writes = steady("a=1", 0..60, 183) + &steady("a=1", 60..80, 0) + &steady("a=9", 80..190, 0);
    assert_eq!(play(&format!("{BY_HOST}{THRESHOLD}"), &writes), "9@80");
}

#[test]
fn so_does_a_host_that_flushes_once_a_minute() {
    let flush = |end: i64| {
        let points = (end - 60..end).step_by(10).map(|second| format!(" a=9@{}", second - 6_000));
        format!("{end}:{};", points.collect::<String>())
    };
    let writes: String = (60..=300).step_by(60).map(flush).collect();
    let script = format!("stream.lateness(2m)|from(){THRESHOLD}");
    assert_eq!(play(&script, &format!("0: a=1@0; {writes}")), "9@-6000+6300 (24 stale)");
}

#[test]
fn retries_of_a_series_that_has_had_its_turn_are_not_taken_for_such_a_clock() {
    let turns = steady("a/x=9", 0..120, 0) + &steady("a/y=1", 120..240, 0);
    let writes = format!("{turns} 135: a/x=9@10; 205: a/x=9@70; 215: a/x=9@80");
    assert_eq!(play(&format!("{BY_HOST}{THRESHOLD}"), &writes), "9@0 1@120 (3 repeated)");
}

#[test]
fn nor_are_requests_that_time_out_while_no_others_succeed() {
    let script = format!("{BY_HOST}|window().period(10m).every(10m).align()|count('v')");
    let even: Vec<i64> = (0..400).collect();
    let erratic: Vec<i64> = (0..400).filter(|second| [0, 9, 10].contains(&(second % 20))).collect();
    for (quick, timeouts) in [(even, 20), (erratic, 1)] {
        let requests: String =
            quick.iter().map(|second| format!("{second}: a=1@{second};")).collect();
        let slow = (400..500).step_by(timeouts);
        let slow: String = slow.map(|second| format!("{second}: a=9@{};", second - 500)).collect();
        let expected = format!("{}@600", quick.len());
        let said = play(&script, &format!("{requests}{slow}600: a=1@600"));
        assert!(said.starts_with(&expected), "{said}");
    }
}

#[test]
fn an_import_is_not_taken_for_a_clock_that_was_set_back() {
    let import: String = (1..200).map(|n| format!("{n}: a=1@{};", 10 * n - 86_400)).collect();
    let script = format!("{BY_HOST}{THRESHOLD}");
    let (said, bench) = play_with(&ordered_settings(), &script, &format!("0: a=9@0; {import}"));
    assert_eq!(said, "9@0 (199 stale)");
    assert_eq!(bench.task.dropped().lasting(bench.clock).count(), 0);
    assert_eq!(bench.log.matches("dropped data from m,host=a").count(), 1, "{}", bench.log);
}

#[test]
fn slow_retries_during_an_outage_are_not_taken_for_a_clock_that_was_set_back() {
    // They keep pace with the clock for a minute, but there is a hole between them.
    let retries = "148: a=1@50; 158: a=1@50 a=1@60; 200: a=1@90; 210: a=1@90 a=1@100; ";
    let writes = steady("a=1", 0..140, 0) + retries + "220: a=1@140";
    let said = play(&format!("{BY_HOST}|cumulativeSum('v')"), &writes);
    assert!(said.ends_with("14@130 15@140+80 (6 repeated)"), "{said}");
}

#[test]
fn a_series_that_keeps_being_left_out_is_named() {
    for (lagging, expect) in [(60..120, vec![]), (60..240, vec!["m,host=c"])] {
        let writes = steady("a=1 b=1", 0..240, 0) + &steady("c=1", lagging, -400);
        let (_, bench) = play_with(&ordered_settings(), &format!("{ALL}{SUM}"), &writes);
        let named = bench.task.dropped().lasting(bench.clock).map(ToString::to_string);
        assert_eq!(named.collect::<Vec<_>>(), expect);
    }
}

#[test]
fn a_branch_that_only_writes_keeps_a_backfill() {
    let writes = "0: a=1@0; 0: a=2@-600 a=2@-590 a=3@-540 a=4@-480";
    let sums = format!("var sums = {BY_HOST}.truncate(1m)|sum('v')\n");
    let writer = "sums|influxDBOut().database('d')\n";
    assert_eq!(play(&format!("{sums}{writer}sums"), writes), "1@0 4@-600+600 3@-540+540");
    assert_eq!(play(&format!("{sums}{writer}sums|alert()\nsums"), writes), "(4 late)");
}

#[test]
fn a_total_that_is_only_written_does_not_count_a_late_retry() {
    let script =
        format!("var sum = {BY_HOST}|cumulativeSum('v')\nsum|influxDBOut().database('d')\nsum");
    let writes = steady("a=1", 0..50, 0) + "45: a=1@0; 50: a=1@50";
    assert_eq!(play(&script, &writes), "1@0 2@10 3@20 4@30 5@40 6@50 (1 repeated)");
}

#[test]
fn a_deadman_counts_stale_points() {
    let script = format!("var m = {BY_HOST}\nm{THRESHOLD}\nm|deadman(0.0, 20s).stateChangesOnly()");
    let writes = steady("a=1", 0..40, 0) + &steady("a=1", 40..80, -7_200);
    assert_eq!(play(&script, &writes), "0@100 (4 stale)");
}

#[test]
fn an_import_revives_no_dead_host_but_a_clock_that_is_weeks_behind_does() {
    const MONTH: i64 = 30 * 86_400;
    let script = format!("{BY_HOST}|deadman(0.0, 20s).stateChangesOnly()");
    let import: String = (70..200).map(|n| format!("{n}: a=1@{};", 10 * n - MONTH)).collect();
    let set_back = steady("a=1", 80..200, -MONTH);
    for (then, expect) in [(import, "0@60 (130 stale)"), (set_back, "0@60 2@160 0@220 (6 stale)")] {
        assert_eq!(play(&script, &(steady("a=1", 0..40, 0) + &then)), expect);
    }
}

#[test]
fn barriers_let_time_pass_and_queue_behind_held_points() {
    let door = format!("{BY_HOST}|barrier().idle(10s){THRESHOLD}.for(25s)");
    let pod = format!("{BY_HOST}|barrier().idle(30s).delete(TRUE){THRESHOLD}.for(25s)");
    let nonzero = r#"|where(lambda: "sum" > 0)"#;
    let idle = format!("{ALL}|barrier().idle(15s){SUM}{nonzero}");
    let period = format!("{BY_HOST}|barrier().period(20s){SUM}{nonzero}");
    let periodic_door = door.replace("idle", "period");
    let set_back = steady("a=1", 0..30, 0)
        + &steady("a=1", 30..120, -7_200)
        + "120: a=9@-7080; 135: a=1@-7065";
    let aligned = Settings { align_windows: true, ..ordered_settings() };
    for (script, writes, expect) in [
        (&door, "0: a=9@0; 600: a=1@600", "9@25+5 1@600"),
        (&door, "0: a=9@0; 24: a=1@24", ""),
        // The point was under way while a barrier passed its time.
        (&door, "0: a=9@0; 62: a=1@58", "9@25+5 1@58+4"),
        (&door, &set_back, "(6 stale)"),
        (&periodic_door, "0: a=9@-360; 20: a=1@-340", ""),
        (&pod, "0: a=9@0", ""),
        (&idle, "0: a=1@0 b=1@0; 10: a=1@10; 35: b=1@10", "4@20+35"),
        // Members see the first point at different moments.
        (&period, "1: a=1@0; 27: a=1@10", "2@20+30"),
        (&period, "8: a=1@0; 12: a=1@10", "2@20+30"),
    ] {
        assert_eq!(play_with(&aligned, script, writes).0, expect, "{script}: {writes}");
    }
}

#[test]
fn a_barrier_ends_an_aggregate_on_a_stream_once_no_point_can_have_its_time() {
    let script = format!("{BY_HOST}.truncate(1m)|barrier().idle(25s)|sum('v')");
    for (writes, expect) in [
        ("0: a=1@0; 40: a=2@40; 200: a=4@200", "3@0+115"),
        ("0: a=1@0; 100: a=2@50; 101: a=4@101", "1@0+75 (1 late)"),
    ] {
        assert_eq!(play(&script, writes), expect, "{writes}");
    }
}

#[test]
fn if_memory_is_short_the_oldest_points_go_on_early() {
    let settings = Settings { budget: crate::Budget::new(4_800), ..ordered_settings() };
    let (said, _) = play_with(&settings, &format!("{ALL}{SUM}"), &steady("a=1 b=1", 0..60, 0));
    assert_eq!(said, "4@20+10 4@40+10");
}

#[test]
fn ever_new_series_in_one_group_take_bounded_memory() {
    let settings = Settings { budget: crate::Budget::new(400_000), ..ordered_settings() };
    let points: String = (0..5_000).map(|host| format!(" h{host}=1@0")).collect();
    let script = format!("{ALL}{SUM}");
    let (said, bench) = play_with(&settings, &script, &format!("0: {points}; 20: a=1@20"));
    assert_eq!(said, "5000@20+30");
    assert!(bench.snapshot().len() < 20_000, "{}", bench.snapshot().len());
}

#[test]
fn a_late_first_point_does_not_make_the_windows_of_other_hosts_count_as_full() {
    let script = format!(r#"{BY_HOST}{SUM}|alert().crit(lambda: "sum" < 2)"#);
    // Host b sent its first point before the task began.
    let writes = format!("8: a=1@0; {}", steady("a=1 b=1", 10..50, 0));
    let settings = Settings { has_run: true, ..ordered_settings() };
    assert_eq!(play_with(&settings, &script, &writes).0, "");
}
