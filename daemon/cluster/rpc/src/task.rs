//! The tasks that run on a member, and their state for a member that takes one over.

use std::cmp::Reverse;

use alert::DefaultId;
use bytes::Bytes;
use model::{BootGeneration, MemberId, Str, Time};
use serde::{Deserialize, Serialize};

use crate::compare_writes::{LogPage, LogPosition};

/// All tasks that run on a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskList {
    /// [`crate::Digests::boot`] and [`crate::Digests::tasks`]. The list with the higher version
    /// wins.
    pub version: (BootGeneration, u64),
    pub tasks: Vec<AnnouncedTask>,
    /// The tasks that could not start there.
    pub failed: Vec<Str>,
    /// True if the member is about to stop or to be removed, its disk fails, or InfluxDB fails
    /// only for it. It then wants others to take its tasks over.
    pub is_leaving: bool,
    /// The newest [behaviour](TaskList::BEHAVIOUR) that the member has.
    #[serde(default)]
    pub behaviour: u32,
    /// Of the running rules that keep the default ID, two for each measurement and grouping.
    #[serde(default)]
    pub default_ids: Vec<DefaultId>,
}

impl TaskList {
    /// Counts the releases that have changed which events a task raises, or the keys that receivers
    /// see. Such a change starts once all members that are up announce it.
    ///
    /// 1. Rules that share a default ID have separate alerts.
    /// 2. Rolling aggregates, overrides, arithmetic on times and silence sets.
    /// 3. Received alerts and inhibition rules.
    pub const BEHAVIOUR: u32 = 3;
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnouncedTask {
    pub id: Str,
    /// Hash of the script and vars. Tasks with the same id but different versions are different
    /// tasks.
    pub version: u64,
    pub progress: TaskProgress,
}

/// How far a task has come since it started on a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskProgress {
    /// True if the task has no windows, or they have filled.
    pub is_warm: bool,
    /// True if the task is starting or behind, and computes nothing until it has copied the state
    /// of another member.
    pub is_taking_over: bool,
    /// True if the task has stopped, and is listed only until its pending events are done.
    pub is_stopped: bool,
}

impl TaskProgress {
    pub const READY: Self = Self { is_warm: true, is_taking_over: false, is_stopped: false };
    pub const WARMING_UP: Self = Self { is_warm: false, ..Self::READY };
    pub const TAKING_OVER: Self = Self { is_taking_over: true, ..Self::WARMING_UP };

    pub fn is_ready(self) -> bool {
        self.is_warm && !self.is_taking_over
    }

    /// Sorts the members that run a task: the lowest has the best state.
    pub fn rank(self) -> impl Ord + Copy {
        (self.is_stopped, self.is_taking_over, !self.is_warm)
    }
}

/// Asks for the state of a task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateRequest {
    pub task: Str,
    /// Hash of everything that the state depends on. The callee responds only if its task has the
    /// same.
    pub key: u64,
    /// The state must include the caller's writes up to here. `None` only asks if the task is
    /// running.
    pub needs: Option<LogPosition>,
    /// How far the caller has read the callee's log.
    pub read: Option<LogPosition>,
    /// The caller's [`Standing::since`], if it lacks no write that it knows of. It then wants no
    /// state with a shorter history.
    pub since: Option<Time>,
}

/// The response to a [`StateRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StateReply {
    /// The task does not run there, or its state is too young.
    Absent,
    /// The task is starting or behind there.
    NotReady(Standing),
    /// The task is running there, but the caller did not want its state, or has to ask again.
    Running,
    State(Box<TaskState>),
}

/// Ranks the members on which a task is not ready. If it is running nowhere, the lowest goes on, and
/// the others copy it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Standing {
    pub is_starting: bool,
    /// True if the member's process has stalled for so long that the logs cannot say what it has
    /// missed.
    pub has_stalled: bool,
    /// The number of writes that the task has not got.
    pub missed: u64,
    /// The number of writes that the task got while its member was cut off. After a minute, the
    /// logs no longer say who missed them.
    pub got_apart: Reverse<u64>,
    /// When its state was last started from a disk, or from nothing. Copies inherit this time.
    pub since: Time,
    pub member: MemberId,
}

/// The state of a running task. Members do not look inside the snapshots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskState {
    pub snapshot: Bytes,
    /// The snapshots of its user-defined functions, by node.
    pub agents: Vec<(Str, Bytes)>,
    /// The events of the task that are still waiting, each an encoded [`dedup::Offer`]. The caller
    /// will not raise them, and its next events would supersede them.
    pub offers: Vec<Bytes>,
    /// The snapshot includes the writes up to these positions, so the caller skips them.
    pub includes: Vec<LogPosition>,
    /// The rest of the callee's log.
    pub page: LogPage,
}
