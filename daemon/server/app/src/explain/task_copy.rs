//! Runs the data of one series through a new copy of a task, and returns what its nodes did.
//!
//! The copy shares nothing with the running task. Its effects are discarded, so it sends, writes
//! and requests nothing.

use std::slice;
use std::sync::Arc;
use std::time::Instant;

use alert::HandlerSpec;
use dataplane::runner::sideload::WithoutReload;
use engine::{
    Budget, Feature, Inhibitors, NodeTrace, PathNode, Plan, Settings, Task, World, tags_agree,
};
use model::{Duration, Point, Str, Tags, Time};
use parking_lot::Mutex;
use platform::system::clock;
use rules::inspect::series_state::{SeriesRequest, SeriesState, read_state};
use tokio::sync::Semaphore;

use super::Inquiry;
use super::sample::{Data, Rows, Sample, Samples, shared_tags};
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
    /// An instance of the task that gets no data. It keeps the sources of `sideload` open.
    unused: Mutex<Task>,
    /// No copy computes the past after this time.
    deadline: Instant,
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
        Ok(Self { plan: inquiry.plan.clone(), settings, unused, deadline })
    }

    pub(super) fn lookback(&self) -> Duration {
        self.unused.lock().limited_lookback(MIN_LOOKBACK).max(MIN_LOOKBACK)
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
        let Some(mut task) = self.start(&sample.tags, &settings) else { return Trace::default() };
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
                        task.handle_batch(now, rows.query, &rows.batch, &EmptyWorld);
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
        points: &[Arc<Point>],
        end: Time,
    ) -> Option<Trace> {
        let task = self.play(&sample.tags, points, &[], end, &EmptyWorld)?;
        Some(Trace { nodes: finish(task, end), has_past: true })
    }

    /// Like [`Self::trace_past`], but leaves held points waiting, and returns the state, too.
    pub(super) fn replay(
        &self,
        sample: &Sample,
        points: &[Arc<Point>],
        rows: &[Rows],
        end: Time,
    ) -> Result<(Trace, SeriesState), &'static str> {
        let task = self.watch(&sample.tags, points, rows, end, &EmptyWorld)?;
        let request = SeriesRequest { series: vec![sample.tags.clone()], ..<_>::default() };
        let mut state = read_state(&task, &request, end);
        for rows in rows {
            state.note_query(rows.node, rows.at);
        }
        Ok((Trace { nodes: task.into_trace(), has_past: true }, state))
    }

    /// Plays points or rows until `end`, and returns the task in its last state.
    pub(super) fn watch(
        &self,
        series: &Tags,
        points: &[Arc<Point>],
        rows: &[Rows],
        end: Time,
        watcher: &impl Watcher,
    ) -> Result<Task, &'static str> {
        let task = self.play(series, points, rows, end, watcher).ok_or(TOO_SLOW)?;
        if task.is_waiting() || !self.plan.agents().is_empty() {
            return Err(
                "the task calls an external program, and explain never makes external calls",
            );
        }
        Ok(task)
    }

    fn play(
        &self,
        series: &Tags,
        points: &[Arc<Point>],
        rows: &[Rows],
        end: Time,
        watcher: &impl Watcher,
    ) -> Option<Task> {
        let mut task = self.start(series, &self.settings)?;
        let mut now =
            points.first().map(|point| point.time).or(rows.first().map(|rows| rows.at))?;
        for point in points {
            now = self.advance(&mut task, now, point.time, watcher)?;
            task.handle_points(now, slice::from_ref(point), watcher);
            watcher.note_step(&task, now);
        }
        let shared = shared_tags(&self.plan, series);
        for rows in rows.iter().filter(|rows| tags_agree(rows.batch.group.tags(), &shared)) {
            now = self.advance(&mut task, now, rows.at, watcher)?;
            task.handle_batch(now, rows.query, &rows.batch, watcher);
            watcher.note_step(&task, now);
        }
        self.advance(&mut task, now, end, watcher)?;
        Some(task)
    }

    /// Fires the timers up to `end`, and returns that time, or `None` after the deadline.
    fn advance(
        &self,
        task: &mut Task,
        mut now: Time,
        end: Time,
        watcher: &impl Watcher,
    ) -> Option<Time> {
        while Instant::now() < self.deadline {
            while task.poll_effect().is_some() {}
            let Some(due) = task.poll_timeout().filter(|due| *due <= end) else { return Some(end) };
            now = now.max(due);
            task.handle_timeout(now, watcher);
            watcher.note_step(task, now);
        }
        None
    }

    fn start(&self, series: &Tags, settings: &Settings) -> Option<Task> {
        let mut task = Task::start(&self.plan, settings).ok()?;
        task.start_trace(series.clone());
        Some(task)
    }
}

/// Releases the points that still wait for the lateness, and returns the trace.
fn finish(mut task: Task, now: Time) -> Vec<NodeTrace> {
    while let Some(due) = task.next_release() {
        task.release_held(now.max(due), &EmptyWorld);
    }
    task.into_trace()
}
