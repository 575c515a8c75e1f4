//! Snapshots: downtime, crashes, damage. `recorded.rs` restarts every recorded case.

use model::{Duration, Time};
use tick::TaskType;

use super::{Bench, Nowhere, plan_of, settings};
use crate::{SnapshotError, SnapshotOrigin, SnapshotTimes, Task};

const SECOND: i64 = 1_000_000_000;

fn start(script: &str) -> Bench {
    Bench::start(script, &settings()).expect("starts")
}

/// Moves the clock to this second, writes one point for each of the hosts, and runs the timers.
fn at(bench: &mut Bench, second: i64, hosts: &[&str]) {
    bench.clock = Time(second * SECOND);
    for host in hosts {
        bench.write(&[&format!("m,k={host} v=1 {}", bench.clock.0)]);
    }
    bench.task.handle_timeout(bench.clock, &bench.topics);
    bench.drain();
}

#[test]
fn a_snapshot_keeps_its_content_while_the_task_goes_on() {
    let mut bench = start("stream|from().groupBy('k')|cumulativeSum('v').as('n')|httpOut('o')");
    at(&mut bench, 1, &["a", "b"]);
    let expected = bench.task.http_out("o");
    let snapshot = bench.task.snapshot(SnapshotTimes::at(bench.clock));
    at(&mut bench, 2, &["a", "c"]);
    bench.restore(&snapshot.encode(), SnapshotOrigin::Peer);
    assert_eq!(bench.task.http_out("o"), expected);
}

#[test]
fn a_deadman_notices_a_host_that_died_during_a_restart_and_blames_no_other() {
    // The report at 300 s is a baseline if the downtime has distorted its count.
    for (downtime, noticed) in [(5, 300), (95, 400)] {
        let mut bench = start("stream|from().groupBy('k')|deadman(0.0, 100s).topic('x')");
        for second in [0, 100, 200] {
            at(&mut bench, second, &["a", "b"]);
        }
        bench.restart(Duration::from_secs(downtime));
        at(&mut bench, 200 + downtime, &[]);
        for second in (300..=noticed).step_by(100) {
            assert_eq!(bench.text(), "", "before {second} s");
            at(&mut bench, second, &["a"]);
        }
        assert_eq!(bench.text(), "raise x k=b:from1 CRITICAL\n");
    }
}

#[test]
fn a_deadman_skips_an_interval_in_which_any_write_was_lost() {
    let cases = [
        (SnapshotOrigin::Loss, 210, false),
        (SnapshotOrigin::Loss, 90, true),
        (SnapshotOrigin::Stall, 210, true),
    ];
    for (origin, gap_end, is_judged) in cases {
        let mut bench = start("stream|from().groupBy('k')|deadman(0.0, 100s).topic('x')");
        for second in (0..=300).step_by(10) {
            at(&mut bench, second, if second < 200 { &["a", "b"] } else { &["a"] });
            if second == gap_end {
                bench.task.skip(origin, Time((second - 1) * SECOND), bench.clock);
            }
        }
        assert_eq!(bench.text().contains("CRITICAL"), is_judged, "{origin:?} until {gap_end} s");
    }
}

#[test]
fn a_deadman_ends_its_alert_about_no_data_even_if_another_state_raised_it() {
    for is_replaced in [false, true] {
        let script = "stream|from().groupBy('k')|deadman(0.0, 100s).topic('x')";
        let mut bench = start(script);
        let mut other = start(script);
        for second in [0, 100, 200] {
            at(&mut bench, second, &[]);
            at(&mut other, second, &["a"]);
        }
        if is_replaced {
            bench.restore(&other.snapshot(), SnapshotOrigin::Peer);
        }
        for second in [300, 400, 500] {
            at(&mut bench, second, &["a"]);
        }
        let expected = "raise x nil:from1 CRITICAL\nraise x nil:from1 OK\n";
        assert_eq!(bench.text(), expected, "{is_replaced}");
    }
}

#[test]
fn downtime_does_not_make_a_group_idle() {
    let mut bench = start("stream|from()|barrier().idle(10s).delete(TRUE)|httpOut('o')");
    at(&mut bench, 1, &["a"]);
    bench.restart(Duration::from_secs(60));
    for (second, is_deleted) in [(70, false), (71, true)] {
        at(&mut bench, second, &[]);
        assert_eq!(bench.task.http_out("o").unwrap() == r#"{"series":null}"#, is_deleted);
    }
}

#[test]
fn after_a_crash_a_window_that_may_have_been_emitted_is_skipped() {
    for (restart, counts) in [(8, vec![2, 1]), (12, vec![1])] {
        let mut bench = start(
            "stream|from()|window().period(10s).every(10s).align()|count('v')|httpPost('x/o')",
        );
        for second in [1, 2] {
            at(&mut bench, second, &["a"]);
        }
        let snapshot = bench.snapshot();
        bench.clock = Time(restart * SECOND);
        bench.restore(&snapshot, SnapshotOrigin::Crash);
        for second in [15, 25] {
            at(&mut bench, second, &["a"]);
        }
        let count = |(_, body): &(String, String)| {
            serde_json::from_str::<serde_json::Value>(body).unwrap()["series"][0]["values"][0][1]
                .clone()
        };
        assert_eq!(bench.posts.iter().map(count).collect::<Vec<_>>(), counts);
    }
}

#[test]
fn a_window_has_to_fill_again_after_a_downtime_as_long_as_its_period() {
    for (downtime, is_warming_up) in [(9, false), (10, true)] {
        let mut bench = start("stream|from()|window().period(10s).every(10s)|httpOut('o')");
        at(&mut bench, 0, &["a"]);
        at(&mut bench, 10, &["a"]);
        bench.restart(Duration::from_secs(downtime));
        assert_eq!(bench.task.is_warming_up(), is_warming_up);
    }
}

#[test]
fn after_a_crash_the_level_in_the_topic_wins() {
    let script = "stream|from()|alert().crit(lambda: \"v\" > 5).stateChangesOnly().topic('x')";
    for (before, after) in [(1, 9), (9, 1)] {
        let mut bench = start(script);
        bench.write(&[&format!("m v={before} 1")]);
        let snapshot = bench.snapshot();
        bench.write(&[&format!("m v={after} 2")]);
        let sent = bench.text();
        bench.restore(&snapshot, SnapshotOrigin::Crash);
        bench.write(&[&format!("m v={after} 3")]);
        assert_eq!(bench.text(), sent);
    }
}

#[test]
fn a_restored_alert_inhibits_before_its_next_point() {
    let mut bench = start("stream|from()|alert().crit(lambda: \"v\" > 5).inhibit('c').topic('x')");
    let inhibitors = bench.settings.inhibitors.clone();
    let symptom = alert::EventOrigin { category: "c".into(), ..Default::default() };
    let is_inhibited = || inhibitors.is_inhibited(symptom.participant());
    bench.write(&["m v=9 1"]);
    bench.restart(Duration(0));
    assert!(is_inhibited());
    let _snapshot = bench.task.snapshot(SnapshotTimes::at(Time(0)));
    bench.write(&["m v=1 2"]);
    assert!(!is_inhibited(), "a snapshot that is still being written does not count");
}

#[test]
fn the_queries_that_a_short_planned_restart_missed_are_made_up() {
    let script = "batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()|log()";
    let plan = plan_of(TaskType::Batch, script, &[].into()).expect("a script");
    for (origin, restart, next) in [
        (SnapshotOrigin::Stop, 5, 10),
        (SnapshotOrigin::Stop, 12, 10),
        (SnapshotOrigin::Stop, 35, 10),
        (SnapshotOrigin::Stop, 95, 90),
        (SnapshotOrigin::Peer, 12, 10),
        (SnapshotOrigin::Crash, 12, 20),
    ] {
        let mut bench = Bench::from_plan(&plan, &settings()).expect("starts");
        at(&mut bench, 1, &[]);
        bench.task.suspend(bench.clock, &Nowhere);
        let snapshot = bench.snapshot();
        bench.clock = Time(restart * SECOND);
        bench.restore(&snapshot, origin);
        if origin == SnapshotOrigin::Crash {
            at(&mut bench, restart, &[]);
        }
        assert_eq!(bench.task.poll_timeout(), Some(Time(next * SECOND)), "{origin:?} {restart}");
    }
}

/// Uses every node that saves something.
const ALL_NODES: &str = "
    var a = stream|from().measurement('m').where(lambda: count() > 0).groupBy('k')
    var w = a|barrier().idle(1h)|window().period(10s).every(2s)
    w|groupBy('k')|httpOut('o')
    a|window().periodCount(3).everyCount(1)|httpPost('x/o')
    a|window().period(10s).every(2s)|max('v')
    a|distinct('v')
    a|movingAverage('v', 2)|derivative('movingAverage')|changeDetect('movingAverage')|sample(2)
    a|stateCount(lambda: sigma(\"v\") < 1.0)|delete().tag('k')|influxDBOut().database('d')
    a|flatten().on('k')|combine(lambda: TRUE).as('c')
    a|join(stream|from().measurement('n')).as('l', 'r').on('x')
    a|union(stream|from().measurement('n'))
    a|alert().crit(lambda: TRUE).flapping(0.9, 1.0).inhibit('c', 'k').topic('x')
    a|deadman(0.0, 1s)";

fn snapshot_of_all_nodes() -> (Bench, Vec<u8>) {
    let mut bench = start(ALL_NODES);
    (1..5).for_each(|second| at(&mut bench, second, &["a", "b"]));
    let snapshot = bench.snapshot();
    (bench, snapshot)
}

#[test]
fn the_encoding_changes_only_with_a_migration() {
    let (mut bench, snapshot) = snapshot_of_all_nodes();
    let digest = (snapshot[0], xxhash_rust::xxh3::xxh3_64(&snapshot));
    // If a saved type has changed, give it a new version in `snapshot/migrations.rs`.
    expect_test::expect!["(15, 6c8e242efbf2d18)"].assert_eq(&format!("{digest:x?}"));
    bench.restore(&snapshot, SnapshotOrigin::Peer);
    assert_eq!(bench.snapshot(), snapshot);
}

#[test]
fn a_snapshot_that_does_not_fit_is_refused() {
    let (bench, snapshot) = snapshot_of_all_nodes();
    let restore = |bench: &Bench, bytes: &[u8]| {
        let task = Task::start(&bench.plan, &bench.settings).expect("starts");
        task.restore(bytes, SnapshotOrigin::Stop, Time(0)).err()
    };
    let with_checksum =
        |body: &[u8]| [body, &xxhash_rust::xxh3::xxh3_64(body).to_le_bytes()].concat();
    let body = &snapshot[..snapshot.len() - 8];
    let list_length = u16::from_le_bytes(*body.last_chunk().expect("has versions"));
    let (content, versions) = body.split_at(body.len() - 2 - usize::from(list_length));
    for length in (1..content.len()).step_by(7) {
        let truncated = &content[..length];
        assert_eq!(restore(&bench, truncated), Some(SnapshotError::Damaged));
        assert!(restore(&bench, &with_checksum(truncated)).is_some());
        let with_versions = with_checksum(&[truncated, versions].concat());
        assert_eq!(restore(&bench, &with_versions), Some(SnapshotError::Damaged));
    }
    assert_eq!(restore(&bench, &with_checksum(&[200])), Some(SnapshotError::Format(200)));
    assert_eq!(restore(&start("stream|from()|log()"), &snapshot), Some(SnapshotError::OtherNodes));
}
