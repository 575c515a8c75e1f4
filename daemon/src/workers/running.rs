//! A task on a worker, with its queued points.

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::Arc;

use engine::{Snapshot, SnapshotTimes, Task, TaskKey};
use model::{Point, Str, Time};
use rpc::TaskProgress;
use tokio::sync::oneshot;

use super::AfterStop;
use super::feed::Feed;
use super::recent::RecentWrites;
use crate::clock;
use crate::member_handle::Backlog;
use crate::udf::Agent;

/// Points, the number already processed, and their size in the feed.
pub(super) type Admitted = (Arc<[Arc<Point>]>, usize, usize);

/// While a task takes over the state of another member, its points and its timers wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hold {
    None,
    /// It has a state, but will copy it again when points arrive.
    UntilPoints,
    /// It has no state yet.
    UntilState,
}

/// The parts of a running task that come from a snapshot.
pub(crate) struct RestoredTask {
    pub(crate) task: Task,
    pub(crate) agents: Vec<Agent>,
    pub(crate) recent: RecentWrites,
    /// See [`SnapshotTimes::gap`].
    pub(crate) gap: (Time, Time),
}

pub(crate) struct RunningTask {
    pub(crate) key: TaskKey,
    /// Distinguishes successive starts with the same key.
    pub(crate) start: u64,
    pub(crate) id: Str,
    pub(crate) task: Task,
    pub(crate) feed: Arc<Feed>,
    pub(crate) backlog: Arc<Backlog>,
    /// The agents of its user-defined functions.
    pub(crate) agents: Vec<Agent>,
    pub(crate) recent: RecentWrites,
    /// The version of its definition.
    pub(crate) version: u64,
    /// Its alerts are also written to InfluxDB, for Chronograf.
    pub(crate) writes_history: bool,
    pub(crate) hold: Hold,
    /// It has done nothing since the last snapshot for the disk.
    pub(crate) is_saved: Cell<bool>,
    gap: (Time, Time),
    /// Distinguishes the requests of successive states.
    pub(super) run: u64,
    pub(super) inbox: VecDeque<Admitted>,
    pub(super) stopping: Option<(AfterStop, oneshot::Sender<Option<Snapshot>>)>,
    /// The progress that the member knows.
    pub(super) reported: Option<TaskProgress>,
    /// The wake-up time that is registered with the worker.
    pub(super) timeout: Option<Time>,
}

impl RunningTask {
    pub(crate) fn new(key: TaskKey, id: Str, task: Task, feed: Arc<Feed>) -> Self {
        Self {
            key,
            start: 0,
            id,
            task,
            feed,
            backlog: Arc::default(),
            agents: Vec::new(),
            recent: RecentWrites::default(),
            version: 0,
            writes_history: false,
            hold: Hold::None,
            is_saved: Cell::new(true),
            gap: (Time(0), clock::now()),
            run: 0,
            inbox: VecDeque::new(),
            stopping: None,
            reported: None,
            timeout: None,
        }
    }

    pub(crate) fn replace_state(&mut self, restored: RestoredTask) {
        RestoredTask { task: self.task, agents: self.agents, recent: self.recent, gap: self.gap } =
            restored;
    }

    pub(crate) fn progress(&self) -> TaskProgress {
        TaskProgress {
            is_warm: self.hold != Hold::UntilState && !self.task.is_warming_up(),
            is_taking_over: self.hold != Hold::None,
            ..TaskProgress::READY
        }
    }

    /// Returns `None` while it has no state.
    pub(crate) fn snapshot(&self) -> Option<Snapshot> {
        let times = SnapshotTimes { gap: self.gap, taken: clock::now() };
        (self.hold != Hold::UntilState).then(|| self.task.snapshot(times))
    }

    /// Stops the task itself once it is stopping and has no more points to process.
    pub(super) fn stop_if_drained(&mut self, world: &dyn engine::World) {
        match self.stopping {
            Some((AfterStop::Restart, _)) => self.task.stop(clock::now(), world),
            _ if !self.inbox.is_empty() => {}
            Some((AfterStop::Remove, _)) => self.task.stop(clock::now(), world),
            Some((AfterStop::Suspend, _)) => self.task.suspend(clock::now(), world),
            None => {}
        }
    }
}
