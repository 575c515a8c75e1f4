//! Builds the state of a task: from another member's copy, from the disk, or from nothing.
//!
//! This takes long for a large state, so it is not part of [`crate::Replica`], and any thread can do it.

use std::time::Duration;

use engine::{Plan, Settings, SnapshotError, SnapshotOrigin, SnapshotTimes, Task};
use model::{MemberId, Time};
use rpc::{LogPosition, TaskState};

/// Members that start within this time of each other have been down together.
const TOGETHER: model::Duration = model::Duration::from_secs(300);
/// Members that stop within this time of each other have about the same state.
const ABOUT_EQUAL: model::Duration = model::Duration::from_secs(60);

/// A task as it is to run on this member.
pub struct TaskSpec {
    pub plan: Plan,
    pub settings: Settings,
    /// Hash of everything that the state depends on. Only members with the same key copy from each other.
    pub key: u64,
    pub member: MemberId,
    /// How long the task waits for a member that does not answer: `[alert] delay-per-member`.
    pub patience: Duration,
}

impl TaskSpec {
    /// Starts the task without state.
    pub fn start(&self) -> Result<Task, String> {
        Task::start(&self.plan, &self.settings)
    }
}

/// A snapshot from the disk.
pub struct StoredSnapshot {
    pub bytes: bytes::Bytes,
    pub times: SnapshotTimes,
    pub origin: SnapshotOrigin,
}

/// A task that is ready to go on.
pub struct State {
    pub(crate) task: Task,
    /// See [`SnapshotTimes::gap`].
    pub(crate) gap: (Time, Time),
    /// See [`TaskState::includes`].
    pub(crate) includes: Vec<LogPosition>,
}

impl State {
    /// The state of a task that has just started.
    pub(crate) fn empty(task: Task, now: Time) -> Self {
        Self { task, gap: (Time(0), now), includes: Vec::new() }
    }

    /// Continues a task that has just started from its snapshot on the disk.
    pub fn restore(task: Task, stored: &StoredSnapshot, now: Time) -> Result<Self, SnapshotError> {
        let task = task.restore(&stored.bytes, stored.origin, now)?;
        Ok(Self { task, gap: (stored.times.taken, now), includes: Vec::new() })
    }

    /// Continues a task that has just started from the state of another member.
    ///
    /// Returns `None` if the snapshot on the disk, which was `taken` at that time, is better. Then the other member has
    /// just started without that history: it is a stand-in, or it had been down for longer.
    pub fn adopt(
        task: Task,
        copy: &TaskState,
        taken: Option<Time>,
        now: Time,
    ) -> Result<Option<Self>, SnapshotError> {
        let gap @ (from, to) = SnapshotTimes::of(&copy.snapshot)?.gap;
        let lacks =
            |taken| from.plus(ABOUT_EQUAL) < taken && taken < to && now.since(to) < TOGETHER;
        if taken.is_some_and(lacks) {
            return Ok(None);
        }
        let task = task.restore(&copy.snapshot, SnapshotOrigin::Peer, now)?;
        Ok(Some(Self { task, gap, includes: copy.includes.clone() }))
    }
}
