//! Tasks that are short of memory keep the groups that they know, and make room for new ones.

use std::ops::Range;

use model::{Duration, Time};

use super::memory::estimate;
use super::{Bench, Nowhere, ordered_settings, point};
use crate::{Budget, DropReason, SeriesKey, Settings, Shed, SnapshotOrigin};

const LIMIT: usize = 1 << 20;
const BY_HOST: &str = "stream|from().groupBy('host')";
const ALERT: &str = r#"|alert().crit(lambda: "v" > 0).stateChangesOnly().topic('t')"#;

fn hours(count: i64) -> Duration {
    Duration::from_secs(count * 3_600)
}

fn start(nodes: &str) -> Bench {
    let settings = Settings { budget: Budget::new(LIMIT), ..ordered_settings() };
    let mut bench = Bench::start(&format!("{BY_HOST}{nodes}"), &settings).expect("starts");
    bench.clock = Time(0).plus(hours(10_000));
    bench
}

impl Bench {
    /// Writes one point for each number, which ends the series that begins with `prefix`.
    fn write_series(&mut self, prefix: &str, numbers: Range<usize>, time: Time) {
        for n in numbers {
            let point = point(&format!("m,{prefix}{n} v=0 {}", time.0));
            self.point(point.clone());
            self.task.seen.add(SeriesKey::from_point(&point), time, self.clock);
        }
    }

    /// Writes more new hosts than fit.
    fn burst(&mut self) {
        self.write_series("host=burst", 0..8_000, self.clock);
        assert!(self.refused() > 0);
    }

    fn refused(&self) -> u64 {
        let mut counts = self.task.dropped().counts();
        counts.find(|(reason, _)| *reason == DropReason::Refused).expect("a reason").1
    }

    /// Writes a critical point, and returns true if that raises an event.
    fn alerts_for(&mut self, host: &str) -> bool {
        let before = self.topics.raised.len();
        self.write(&[&format!("m,host={host} v=1 {}", self.clock.0)]);
        self.topics.raised.len() > before
    }

    /// The most groups that a node has after the task has shed those that were idle for this long.
    fn groups_after(&mut self, idle: Duration) -> u64 {
        self.clock = self.clock.plus(idle);
        self.task.shed(self.clock, Shed::Idle, &Nowhere);
        estimate(&self.task);
        let nodes = self.task.stats(self.clock).nodes;
        nodes.iter().map(|node| node.working_cardinality).max().expect("nodes")
    }
}

#[test]
fn a_burst_is_refused_and_known_hosts_are_still_watched() {
    let mut bench = start(ALERT);
    bench.write_series("host=known", 0..10, bench.clock);
    let taken = allocation_counter::measure(|| bench.burst());
    assert!(taken.bytes_max < LIMIT as u64 * 5 / 4, "{taken:?}");
    assert!(bench.alerts_for("known1") && !bench.alerts_for("new"));
    let last = bench.task.dropped().last().expect("a refusal").explain();
    assert_eq!(last, "m,host=new: not enough memory for a new series");

    bench.restore(&bench.snapshot(), SnapshotOrigin::Peer);
    bench.burst();
    assert!(bench.alerts_for("known2"), "a copy knows the same hosts");
    assert_eq!(bench.groups_after(hours(2)), 2, "only the firing alerts stay");
    assert!(bench.alerts_for("new"));
}

#[test]
fn a_task_within_its_share_refuses_nothing() {
    let mut large = start(ALERT);
    let mut small = Bench::from_plan(&large.plan, &large.settings).expect("starts");
    large.burst();
    assert!(small.alerts_for("new"));
    let budget = large.settings.budget.clone();
    drop((large, small));
    assert_eq!(budget.used(), 0);
}

#[test]
fn new_series_of_known_hosts_take_bounded_memory() {
    let mut bench = start(ALERT);
    for host in 0..100 {
        bench.write_series(&format!("host=h{host},id="), 0..1, bench.clock);
    }
    for host in 0..100 {
        bench.write_series(&format!("host=h{host},id="), 1..400, bench.clock);
    }
    assert!(bench.alerts_for("h99,id=0"));
    assert!(!bench.alerts_for("h98,id=new"));
    bench.clock = bench.clock.plus(Duration::from_secs(61));
    assert!(bench.alerts_for("h98,id=new"), "it has replaced the silent series");
    // This comes last, because an exact measurement may find room for a few more series.
    assert!(estimate(&bench.task) < LIMIT);
}

#[test]
fn points_that_wait_in_all_groups_stay_within_the_limit() {
    let mut bench = start(ALERT);
    for step in [10, 10, 10, 60] {
        bench.clock = bench.clock.plus(Duration::from_secs(step));
        bench.write_series("host=", 0..1_500, bench.clock);
    }
    assert!(bench.task.next_release().is_some());
    assert!(estimate(&bench.task) < LIMIT);
}

#[test]
fn pods_that_come_and_go_for_weeks_are_never_refused() {
    for is_import in [false, true] {
        let mut bench = start(ALERT);
        let begin = bench.clock.minus(hours(600));
        for hour in 0..500 {
            let time = begin.plus(hours(hour));
            if !is_import {
                bench.clock = time;
            }
            bench.write_series(&format!("host={hour}-"), 0..40, time);
        }
        assert_eq!(bench.refused(), 0);
        assert!(estimate(&bench.task) < LIMIT * 4 / 5, "it never becomes a problem");
        assert!(bench.alerts_for("new"));
    }
}

#[test]
fn groups_that_still_matter_are_not_forgotten() {
    let pending = r#"|alert().crit(lambda: "v" == 0).for(5m)"#;
    let day = "|window().period(24h).every(1h)|count('v')";
    for (nodes, idle, are_kept) in [
        (ALERT, 1, true),
        (ALERT, 2, false),
        (pending, 100, true),
        ("|deadman(0.0, 1m)", 100, true),
        (day, 24, true),
        (day, 30, false),
        ("|join(stream|from('n').groupBy('host')).as('a', 'b')", 2, false),
    ] {
        let mut bench = start(nodes);
        bench.burst();
        let before = bench.groups_after(Duration(0));
        assert_eq!(bench.groups_after(hours(idle)), if are_kept { before } else { 0 }, "{nodes}");
    }
}

#[test]
fn forgetting_a_group_leaves_the_one_into_which_it_was_merged() {
    let mut bench = start("|delete().tag('host')|stateCount(lambda: TRUE)");
    bench.burst();
    assert_eq!(bench.groups_after(hours(2)), 1);
}

#[test]
fn above_the_limit_the_newest_groups_go_first() {
    let mut bench = start(ALERT);
    bench.write_series("host=known", 0..7, bench.clock);
    bench.burst();
    while bench.task.shed(bench.clock, Shed::Newest, &Nowhere) {}
    // The budget is still spent, because the task has not been measured since.
    assert!(bench.alerts_for("known6") && !bench.alerts_for("burst0"));
}
