//! Stores each write in an InfluxDB, from which one member polls it for its tasks.

use std::collections::BTreeMap;

use engine::DEFAULT_LATENESS;
use member::Now;
use model::Duration;

use super::rules::{Run, Script};
use super::samples::{HOUR, MINUTE, SECOND, Source, wall};
use crate::POLL_INTERVAL;
use crate::tests::influxdb::InfluxDb;
use crate::tests::standalone::Member;

/// The member starts before the first sample, at a time when polls are due.
const MEMBER_START: i64 = -55 * SECOND;
const POLL_STEP: i64 = POLL_INTERVAL.0 / 1_000_000;
/// Polling needs up to this long to find a series that is behind the others.
const SWEEP_WAIT: i64 = MINUTE;

/// `[task] lateness` and `[task] catch-up`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Options {
    pub(super) lateness: i64,
    pub(super) catch_up: i64,
}

impl Options {
    pub(super) const DEFAULT: Self =
        Self { lateness: DEFAULT_LATENESS.0 / 1_000_000, catch_up: HOUR };
}

/// Runs one task for each script.
pub(super) fn run<'a>(source: &'a Source, scripts: &[Script], options: Options) -> Vec<Run<'a>> {
    let is_behind = source.samples.iter().any(|at| at.arrival - at.stamp > options.lateness);
    let poll_delay = POLL_STEP + if is_behind { SWEEP_WAIT } else { 0 };
    let mut runs: Vec<_> =
        scripts.iter().map(|script| Run::new(source, *script, poll_delay)).collect();
    let extra_wait = scripts.iter().map(|script| script.extra_wait()).fold(0, i64::max);
    let mut writes = source.points(extra_wait + poll_delay).into_iter().peekable();

    let Options { lateness, catch_up } = options;
    let mut member = Member::new(Duration(lateness * 1_000_000), Duration(catch_up * 1_000_000));
    for script in scripts {
        member.start_task(moment(MEMBER_START), script.plan(source));
    }
    let mut influxdb = InfluxDb::default();
    let mut time = MEMBER_START;
    while writes.peek().is_some() {
        let mut has_written = false;
        while let Some((_, points)) = writes.next_if(|(arrival, _)| *arrival <= time) {
            influxdb.write(points);
            has_written = true;
        }
        let now = moment(time);
        member.tick(now, &influxdb);
        for (n, run) in runs.iter_mut().enumerate() {
            if has_written {
                run.ask(member.replicas[n].task(), now.wall);
            }
            for effect in member.run_task(now, n) {
                run.note_effect(now.wall, effect);
            }
        }
        time += POLL_STEP;
    }
    assert_eq!(member.sources.polled_count(), 1, "{}", source.name);
    assert_eq!(member.sources.poll_errors(), BTreeMap::new(), "{}", source.name);
    runs
}

fn moment(time: i64) -> Now {
    Now { elapsed: wall(time).since(wall(MEMBER_START)).to_std(), wall: wall(time) }
}
