//! Runs the data of one series through a new copy of a task, and returns what its nodes did.
//!
//! The copy shares nothing with the running task. Its effects are discarded, so it sends and writes
//! nothing. Its only requests are the queries that follow from a past result.

use std::slice;
use std::sync::Arc;
use std::time::Instant;

use alert::HandlerSpec;
use dataplane::influxdb::InfluxDbs;
use dataplane::influxdb::query::query;
use dataplane::runner::sideload::WithoutReload;
use engine::{
    AlertPath, Answer, Budget, Effect, Feature, Inhibitors, NodeRequest, NodeTrace, PastResult,
    PathNode, Plan, Settings, Task, World, tags_agree,
};
use model::{Duration, Point, Str, Tags, Time};
use parking_lot::Mutex;
use platform::system::clock;
use rules::inspect::series_state::{SeriesRequest, SeriesState, read_state};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout_at;

use super::Inquiry;
use super::sample::{Data, Sample, Samples, shared_tags};
use super::words::TOO_SLOW;

/// The memory for the state of a copy.
const BUDGET_BYTES: usize = 32 << 20;

/// The least time whose points are read for a node that remembers earlier ones.
const MIN_LOOKBACK: Duration = Duration::from_secs(900);

/// Allows one replay at a time, because each holds its data and keeps a core busy.
pub(super) static REPLAYS: Semaphore = Semaphore::const_new(1);

pub(super) struct TaskCopy {
    plan: Plan,
    settings: Settings,
    influxdbs: Arc<InfluxDbs>,
    /// An instance of the task that gets no data. It keeps the sources of `sideload` open.
    unused: Mutex<Task>,
    /// No copy computes the past after this time.
    deadline: Instant,
}

/// The data that a copy plays: the points of a stream task, or the results of a batch task.
#[derive(Clone, Copy)]
pub(super) struct PastData<'a> {
    pub(super) points: &'a [Arc<Point>],
    pub(super) results: &'a [PastResult],
    /// See [`TaskCopy::shift_for`].
    pub(super) shift: Option<Duration>,
}

#[derive(Default)]
pub(super) struct Trace {
    nodes: Vec<NodeTrace>,
    /// The copy has had the earlier points, too.
    has_past: bool,
}

/// A world that can look at a copy each time that it has handled data or a timer.
pub(super) trait Watcher: World {
    fn note_step(&self, _task: &Task, _now: Time) {}
}

/// A world without topics.
struct EmptyWorld;

impl World for EmptyWorld {}

impl Watcher for EmptyWorld {}

impl Trace {
    pub(super) fn for_node(&self, node: &PathNode) -> Option<&NodeTrace> {
        self.nodes.get(node.id)
    }

    /// True if the results of this node differ from those of the running task.
    pub(super) fn lacks_past_of(&self, node: &PathNode) -> bool {
        // These nodes only wait for their other inputs. The counts of `stats` depend on when points
        // arrived, so a copy never has them.
        let only_waits = ["join", "union", "barrier"].contains(&node.kind);
        node.kind == "stats" || (node.remembers && !only_waits && !self.has_past)
    }
}

impl TaskCopy {
    pub(super) fn new(inquiry: &Inquiry<'_>) -> Result<Self, String> {
        Self::with(inquiry, None, inquiry.time_limit())
    }

    /// A copy whose `query` nodes make no requests when time passes.
    pub(super) fn for_replay(
        inquiry: &Inquiry<'_>,
        time_limit: std::time::Duration,
    ) -> Result<Self, String> {
        Self::with(inquiry, Some("explain".into()), time_limit)
    }

    fn with(
        inquiry: &Inquiry<'_>,
        replay: Option<Str>,
        time_limit: std::time::Duration,
    ) -> Result<Self, String> {
        let settings = Settings {
            has_run: false,
            replay,
            inhibitors: Inhibitors::default(),
            sideloads: Arc::new(WithoutReload(inquiry.app.sideloads.clone())),
            budget: Budget::new(BUDGET_BYTES),
            ..inquiry.settings.clone()
        };
        let unused = Task::start(&inquiry.plan, &settings)?.into();
        let deadline = Instant::now() + time_limit;
        let influxdbs = Arc::clone(&inquiry.app.influxdbs);
        Ok(Self { plan: inquiry.plan.clone(), settings, influxdbs, unused, deadline })
    }

    pub(super) fn lookback(&self) -> Duration {
        self.unused.lock().limited_lookback(MIN_LOOKBACK).max(MIN_LOOKBACK)
    }

    /// What to add to all times, so that a window of the copy ends where one of the running task
    /// does. Returns `None` if that is so anyway.
    ///
    /// An unaligned window counts from the first point that the task got, which a copy can't know.
    /// So the copy aligns its windows, and the points move by up to half an interval to fit.
    pub(super) fn shift_for(&self, path: &AlertPath, window_end: Time) -> Option<Duration> {
        let unaligned = self.plan.unaligned_windows();
        let window = path.before.iter().rfind(|node| node.kind == "window")?;
        let (_, every) = unaligned.iter().find(|(name, _)| *name == window.name)?;
        (!self.settings.align_windows).then(|| window_end.round(*every).since(window_end))
    }

    /// The handlers that the script defines for this anonymous topic.
    pub(super) fn inline_handlers(&self, topic: &str) -> Vec<HandlerSpec> {
        let all = self.unused.lock().handlers().into_iter();
        all.filter(|(own, _)| **own == *topic).flat_map(|(_, specs)| specs).collect()
    }

    pub(super) fn trace_latest(&self, sample: &Sample, samples: &Samples) -> Trace {
        // The latest points may be old, and must not be dropped for that. But without lateness, a
        // rolling aggregate would have a result before all series of its group have reported.
        let mut settings = self.settings.clone();
        if !self.plan.features().contains(&Feature::RollingAggregates) {
            settings.lateness = Duration(0);
        }
        let Ok(mut task) = self.start(&sample.tags, &settings) else { return Trace::default() };
        let now = clock::now();
        match &sample.data {
            Data::Unknown(_) => {}
            Data::Points(points) => {
                let _ = task.handle_points(now, points, &EmptyWorld);
            }
            Data::Rows(_) => {
                let shared = shared_tags(&self.plan, &sample.tags);
                for rows in &samples.rows {
                    if tags_agree(rows.batch.group.tags(), &shared)
                        && Instant::now() < self.deadline
                    {
                        task.handle_batch(now, rows.run.query, &rows.batch, &EmptyWorld);
                    }
                }
            }
        }
        Trace { nodes: finish(task, now), has_past: false }
    }

    /// Plays each point at its own time, and the timers until `end`. Returns `None` if that takes
    /// too long.
    pub(super) fn trace_past(
        &self,
        sample: &Sample,
        data: PastData<'_>,
        end: Time,
    ) -> Option<Trace> {
        let task = self.play(&sample.tags, data, end, &EmptyWorld).ok()?;
        let end = end.plus(data.shift.unwrap_or_default());
        Some(Trace { nodes: finish(task, end), has_past: true })
    }

    /// Like [`Self::trace_past`], but leaves held points waiting, and returns the state, too.
    pub(super) fn replay(
        &self,
        sample: &Sample,
        data: PastData<'_>,
        end: Time,
    ) -> Result<(Trace, SeriesState), String> {
        let task = self.watch(&sample.tags, data, end, &EmptyWorld)?;
        let request = SeriesRequest { series: vec![sample.tags.clone()], ..<_>::default() };
        let state = read_state(&task, &request, end);
        Ok((Trace { nodes: task.into_trace(), has_past: true }, state))
    }

    /// Plays the data until `end`, and returns the task in its last state.
    pub(super) fn watch(
        &self,
        series: &Tags,
        data: PastData<'_>,
        end: Time,
        watcher: &impl Watcher,
    ) -> Result<Task, String> {
        let task = self.play(series, data, end, watcher)?;
        if task.is_waiting() || !self.plan.agents().is_empty() {
            let why = "the task calls an external program, and explain never makes external calls";
            return Err(why.to_owned());
        }
        Ok(task)
    }

    fn play(
        &self,
        series: &Tags,
        PastData { points, results, shift }: PastData<'_>,
        end: Time,
        watcher: &impl Watcher,
    ) -> Result<Task, String> {
        let align_windows = self.settings.align_windows || shift.is_some();
        let mut task = self.start(series, &Settings { align_windows, ..self.settings.clone() })?;
        let shift = shift.unwrap_or_default();
        let first = points.first().map(|point| point.time).or(results.first().map(|one| one.at));
        let mut now = first.ok_or("InfluxDB has no data from that time")?.plus(shift);

        for point in points {
            let mut point = Arc::clone(point);
            if shift.0 != 0 {
                let time = point.time.plus(shift);
                Arc::make_mut(&mut point).time = time;
            }
            now = self.advance(&mut task, now, point.time, watcher)?;
            task.handle_points(now, slice::from_ref(&point), watcher);
            watcher.note_step(&task, now);
        }

        let shared = shared_tags(&self.plan, series);
        for &PastResult { query, at, ref series } in results {
            now = self.advance(&mut task, now, at, watcher)?;
            let own = series.iter().filter(|series| tags_agree(&series.tags, &shared));
            task.handle_result(
                now,
                PastResult { query, at, series: own.cloned().collect() },
                watcher,
            );
            self.answer_queries(&mut task, now, watcher)?;
            watcher.note_step(&task, now);
        }

        self.advance(&mut task, now, end.plus(shift), watcher)?;
        Ok(task)
    }

    /// Blocks while it makes the queries with which the task checks whether a host has stopped.
    fn answer_queries(
        &self,
        task: &mut Task,
        now: Time,
        watcher: &impl Watcher,
    ) -> Result<(), String> {
        while let Some(effect) = task.poll_effect() {
            if let Effect::Request { token, request: NodeRequest::Query(request) } = effect {
                let answer = timeout_at(self.deadline.into(), query(&self.influxdbs, *request));
                let answer = Handle::current().block_on(answer).map_err(|_| TOO_SLOW)?;
                let (series, _memory) = answer.map_err(|why| format!("the query failed: {why}"))?;
                task.handle_answer(now, token, Answer::Series(series), watcher);
            }
        }
        Ok(())
    }

    /// Fires the timers up to `end`, and returns that time. Fails after the deadline.
    fn advance(
        &self,
        task: &mut Task,
        mut now: Time,
        end: Time,
        watcher: &impl Watcher,
    ) -> Result<Time, &'static str> {
        while Instant::now() < self.deadline {
            while task.poll_effect().is_some() {}
            let Some(due) = task.poll_timeout().filter(|due| *due <= end) else { return Ok(end) };
            now = now.max(due);
            task.handle_timeout(now, watcher);
            watcher.note_step(task, now);
        }
        Err(TOO_SLOW)
    }

    fn start(&self, series: &Tags, settings: &Settings) -> Result<Task, String> {
        let mut task = Task::start(&self.plan, settings)?;
        task.start_trace(series.clone());
        Ok(task)
    }
}

/// Releases the points that still wait for the lateness, and returns the trace.
fn finish(mut task: Task, now: Time) -> Vec<NodeTrace> {
    while let Some(due) = task.next_release() {
        task.release_held(now.max(due), &EmptyWorld);
    }
    task.into_trace()
}
