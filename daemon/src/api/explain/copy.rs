//! Runs the data of one series through a new copy of a task, and returns what its nodes did.
//!
//! The copy shares nothing with the running task. Its effects are discarded, so it sends, writes
//! and requests nothing.

use std::slice;
use std::sync::Arc;
use std::time::Instant;

use alert::HandlerSpec;
use engine::{Budget, Inhibitors, NodeTrace, PathNode, Plan, Settings, Task, World, tags_agree};
use model::{Duration, Point, Tags, Time};
use parking_lot::Mutex;

use super::Inquiry;
use super::sample::{Data, Sample, Samples};
use crate::system::clock;
use crate::tasks::sideload::WithoutReload;

/// The memory for the state of a copy.
const BUDGET_BYTES: usize = 32 << 20;

/// The least time whose points are read for a node that remembers earlier ones.
const MIN_LOOKBACK: Duration = Duration::from_secs(900);

pub(super) struct TaskCopy {
    plan: Plan,
    settings: Settings,
    /// It gets no data, and keeps the sources of `sideload` open.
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

/// A world without topics.
struct Nowhere;

impl World for Nowhere {}

impl Trace {
    pub(super) fn of(&self, node: &PathNode) -> Option<&NodeTrace> {
        self.nodes.get(node.id)
    }

    /// True if the results of this node differ from those of the running task.
    pub(super) fn lacks_past_of(&self, node: &PathNode) -> bool {
        // These only wait for their other inputs. Counts depend on when points arrived.
        let only_waits = ["join", "union", "barrier"].contains(&node.kind);
        node.kind == "stats" || (node.remembers && !only_waits && !self.has_past)
    }
}

impl TaskCopy {
    pub(super) fn new(inquiry: &Inquiry<'_>) -> Result<Self, String> {
        let settings = Settings {
            // Its points are in order.
            lateness: Duration(0),
            has_run: false,
            inhibitors: Inhibitors::default(),
            sideloads: Arc::new(WithoutReload(inquiry.app.tasks.runner.context.sideloads.clone())),
            budget: Budget::new(BUDGET_BYTES),
            ..inquiry.settings.clone()
        };
        let unused = Task::start(&inquiry.plan, &settings)?.into();
        let deadline = Instant::now() + inquiry.patience();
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
        let Some(mut task) = self.start(sample) else { return Trace::default() };
        let now = clock::now();
        match &sample.data {
            Data::Unknown(_) => {}
            Data::Points(points) => _ = task.handle_points(now, points, &Nowhere),
            Data::Rows(_) => {
                let shared = sample.tags.iter().filter(|(name, _)| self.plan.separates_by(name));
                let shared: Tags = shared.cloned().collect();
                for rows in &samples.rows {
                    if tags_agree(rows.batch.group.tags(), &shared)
                        && Instant::now() < self.deadline
                    {
                        task.handle_batch(now, rows.query, &rows.batch, &Nowhere);
                    }
                }
            }
        }
        Trace { nodes: finish(task, now), has_past: false }
    }

    /// Plays each point at its own time. Returns `None` if that takes too long.
    pub(super) fn trace_past(&self, sample: &Sample, points: &[Arc<Point>]) -> Option<Trace> {
        let mut task = self.start(sample)?;
        let mut now = points.first()?.time;
        let mut points = points.iter().peekable();
        while let Some(point) = points.peek() {
            if Instant::now() > self.deadline {
                return None;
            }
            if let Some(due) = task.poll_timeout().filter(|due| *due <= point.time) {
                now = now.max(due);
                task.handle_timeout(now, &Nowhere);
            } else {
                now = point.time;
                task.handle_points(now, slice::from_ref(point), &Nowhere);
                points.next();
            }
            while task.poll_effect().is_some() {}
        }
        Some(Trace { nodes: finish(task, now), has_past: true })
    }

    fn start(&self, sample: &Sample) -> Option<Task> {
        let mut task = Task::start(&self.plan, &self.settings).ok()?;
        task.start_trace(sample.tags.clone());
        Some(task)
    }
}

/// A script with a lateness of its own may still hold points.
fn finish(mut task: Task, now: Time) -> Vec<NodeTrace> {
    while let Some(due) = task.next_release() {
        task.release_held(now.max(due), &Nowhere);
    }
    task.into_trace()
}
