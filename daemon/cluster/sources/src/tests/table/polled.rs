//! Stores each write in an InfluxDB, from which one member polls it for its tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use engine::{DEFAULT_LATENESS, Settings};
use futures::FutureExt as _;
use member::Now;
use model::{Duration, Extent, Point, Str, Time};
use replica::{CompiledTask, Points, Polled, Replica, WriteLog};

use super::rules::{Nowhere, Run, Script};
use super::samples::{HOUR, MINUTE, SECOND, Source, wall};
use crate::tests::dbrp;
use crate::{Contents, Output, POLL_INTERVAL, Poll, PollError, PollLimits, Reply, Sources, Store};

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

    let mut member = Member::start(source, scripts, options);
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
            member.run_task(now, n, run);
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

struct Member {
    sources: Sources,
    log: WriteLog,
    replicas: Vec<Replica>,
}

impl Member {
    fn start(source: &Source, scripts: &[Script], options: Options) -> Self {
        let lateness = Duration(options.lateness * 1_000_000);
        let catch_up = Duration(options.catch_up * 1_000_000);
        let mut sources = Sources::new(Some(PollLimits::new(lateness, catch_up, usize::MAX)));
        sources.set_servers(&["main".into()], "main".into());
        sources.set_subscribed("main", BTreeSet::new());

        let now = moment(MEMBER_START);
        let start = |script: &Script| {
            let settings =
                Settings { lateness, catch_up, ..Settings::new("t".into(), vec![dbrp("d")]) };
            let member = "00000000-0000-4000-8000-000000000001".parse().expect("valid");
            let compiled = CompiledTask::new(script.plan(source), settings, member);
            let compiled = Arc::new(CompiledTask { catch_up, enabled: now.wall, ..compiled });
            let task = compiled.start().expect("it needs no configuration");
            Replica::running(compiled, task, None, now)
        };
        Self { sources, log: WriteLog::new(1), replicas: scripts.iter().map(start).collect() }
    }

    /// Carries out the requests that are due. InfluxDB answers at once.
    fn tick(&mut self, now: Now, influxdb: &InfluxDb) {
        self.sources.tick(now, [(dbrp("d"), [None].into())].into(), &mut self.log);
        while let Some(output) = self.sources.poll_output() {
            match output {
                Output::Ping(server) => self.sources.handle_ping(now, &server, Reply::Answered),
                Output::Survey { server, .. } => {
                    let contents = Contents {
                        policies: ["r".into()].into(),
                        default_policy: None,
                        measurements: ["m".into()].into(),
                    };
                    self.sources.handle_survey(now, &server, Ok([("d".into(), contents)].into()));
                }
                // Probes end when polling begins, which is before the first write.
                Output::Probe(probe) => {
                    self.sources.handle_probe(now.into(), &probe.dbrp, None, &mut self.log);
                }
                Output::Poll(poll) => self.poll(now, *poll, influxdb),
                Output::CheckTasks | Output::TellMember | Output::Notice(_) => {}
            }
        }
    }

    fn poll(&mut self, now: Now, mut poll: Poll, influxdb: &InfluxDb) {
        poll.note_database();
        while let Some(found) = at_once(poll.next_part(influxdb)).expect("no query fails") {
            let found = self.sources.handle_found(now.wall, &mut poll, found).expect("it polls");
            let parts = [(Polled::Earlier, found.earlier), (Polled::Current, found.current)];
            for (kind, points) in parts.into_iter().filter(|(_, points)| !points.is_empty()) {
                let write = self.log.add_polled(now.into(), &poll.dbrp, kind);
                for replica in &mut self.replicas {
                    replica.handle_points(Points {
                        write,
                        points: points.clone().into(),
                        bytes: 0,
                    });
                }
            }
        }
        self.sources.handle_poll(now, poll.end(Ok(()), |_, _| true), &mut self.log);
    }

    /// Runs a task until it has nothing that it may do.
    fn run_task(&mut self, now: Now, n: usize, run: &mut Run) {
        let replica = &mut self.replicas[n];
        replica.handle_status(now, &self.sources.status(now, replica.input(), None));
        let mut is_busy = true;
        while is_busy {
            replica.check(now.into(), &self.log);
            is_busy = replica.step(now, usize::MAX, &Nowhere);
            while let Some(output) = replica.poll_output() {
                match output {
                    replica::Output::Effect(effect) => run.note_effect(now.wall, effect),
                    // A new task has no history.
                    replica::Output::Read(_) => {
                        replica.handle_slice(replica::Slice::End);
                        is_busy = true;
                    }
                    replica::Output::Gap(gap) => panic!("the task lacks points: {}", gap.why),
                    _ => {}
                }
            }
        }
    }
}

fn at_once<T>(query: impl Future<Output = T>) -> T {
    query.now_or_never().expect("this InfluxDB answers at once")
}

/// The points of one measurement, by host and time.
#[derive(Default)]
struct InfluxDb(BTreeMap<String, BTreeMap<Time, Arc<Point>>>);

impl InfluxDb {
    /// Points with the same series and time are merged, and later values replace earlier ones.
    fn write(&mut self, points: Vec<Arc<Point>>) {
        for mut point in points {
            let host = point.tags.get("host").expect("each point has one");
            let series = self.0.entry(host.to_string()).or_default();
            if let Some(old) = series.get(&point.time) {
                let all = old.fields.iter().chain(point.fields.iter());
                let merged: BTreeMap<_, _> =
                    all.map(|(name, value)| (name.clone(), value.clone())).collect();
                Arc::make_mut(&mut point).fields = merged.into_iter().collect();
            }
            series.insert(point.time, point);
        }
    }
}

impl Store for InfluxDb {
    fn measurements(&self) -> BTreeSet<Str> {
        ["m".into()].into()
    }

    async fn read(
        &self,
        _: &[Str],
        extent: Extent<'_>,
        _: usize,
    ) -> Result<Vec<Arc<Point>>, PollError> {
        let is_selected =
            |point: &&Arc<Point>| extent.series.is_empty() || extent.series.contains(&point.tags);
        let mut found = Vec::new();
        for series in self.0.values() {
            let within = series.range(extent.times.clone()).map(|(_, point)| point);
            let mut points = within.filter(is_selected).cloned();
            if extent.only_latest {
                found.extend(points.next_back());
            } else {
                found.extend(points);
            }
        }
        Ok(found)
    }
}
