//! What a process holds besides its member: the log of writes, and its tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use engine::Token;
use model::line_protocol::Interner;
use model::{MemberId, Point, Str};
use notify::Attempt;
use replica::{Instant, Read, Replica, Response, WriteLog};
use rpc::{LogPage, StateReply};
use sources::Sources;

use crate::fleet::Batch;
use crate::write::Write;

pub(crate) struct Runner {
    pub(crate) log: WriteLog,
    pub(crate) was_cut_off: bool,
    pub(crate) slowness: member::Slowness,
    pub(crate) needed_checks: bool,
    /// A [`Job::Check`] is scheduled.
    pub(crate) is_check_due: bool,
    /// True if the process has an open connection to the receiver.
    pub(crate) is_connected: bool,
    pub(crate) sources: Sources,
    /// The version of the InfluxDB password that the process was started with.
    pub(crate) password: u32,
    pub(crate) interner: Interner,
    pub(crate) tasks: BTreeMap<Str, SimulatedTask>,
    /// Jobs that wait while the process is paused.
    pub(crate) waiting: Vec<Job>,
}

impl Runner {
    pub(crate) fn new(log: u64) -> Self {
        Self {
            log: WriteLog::new(log),
            was_cut_off: false,
            slowness: member::Slowness::default(),
            needed_checks: false,
            is_check_due: false,
            is_connected: false,
            sources: Sources::default(),
            password: 0,
            interner: Interner::new(),
            tasks: BTreeMap::new(),
            waiting: Vec::new(),
        }
    }
}

/// Something for a process to do.
pub(crate) enum Job {
    /// See [`member::Output::CompareLevels`].
    CompareLevels(Arc<alert::TopicLevels>),
    Write(Write),
    /// A request to `/cluster`.
    Forward(Arc<Batch>),
    /// Begin to compare writes. It repeats.
    Compare,
    /// A comparison has ended.
    Page(MemberId, Option<LogPage>),
    /// A comparison was refused, because this member has been removed.
    Removal(MemberId),
    /// Call [`Sources::tick`]. It repeats.
    TickSources,
    /// A request of the [`Sources`] has ended.
    Request(Box<sources::Output>),
    /// Let the tasks act on what the comparisons have found.
    Check,
    /// Check which tasks should run here.
    Place {
        repeats: bool,
    },
    /// Stop the tasks of the cluster that this member has left.
    StopShared,
    /// Write the snapshots of all tasks. It repeats.
    Save,
    /// The timeout of a task is due.
    Wake(Str),
    /// The task with this id and [`SimulatedTask::start`] gets what it has asked for.
    Supply(Str, u64, Supply),
    /// Go on with an attempt that has been waiting since then, by the clock of its process.
    Send(Box<Attempt>, Stage, Instant),
}

#[derive(Debug)]
pub(crate) enum Supply {
    /// No member was asked, or it did not answer.
    Response(Unanswered),
    Reply(MemberId, StateReply),
    Load,
    Slice(Read),
    /// The answer to a query that the task made after this many [`SimulatedTask::copies`].
    Answer {
        copies: u64,
        token: Token,
        statement: String,
    },
}

/// The [`Response`]s that need no reply.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Unanswered {
    Unknown,
    Nobody,
    Absent(MemberId),
    Failed(MemberId),
}

impl From<Unanswered> for Response {
    fn from(unanswered: Unanswered) -> Self {
        match unanswered {
            Unanswered::Unknown => Self::Unknown,
            Unanswered::Nobody => Self::Nobody,
            Unanswered::Absent(member) => Self::Absent(member),
            Unanswered::Failed(member) => Self::Failed(member),
        }
    }
}

/// What an attempt to deliver an event waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Clearance for a retry.
    Retrying,
    /// The network, to connect.
    Connecting,
    /// Clearance for the connection that was made at this time.
    Connected(Instant),
    /// The network, for a request that is already on an open connection.
    Sending,
}

/// A task on one machine.
pub(crate) struct SimulatedTask {
    pub(crate) replica: Replica,
    /// Differs between the starts of a task.
    pub(crate) start: u64,
    /// The number of states that it has copied since then.
    pub(crate) copies: u64,
    /// The measurements that it reads. `None` stands for all.
    pub(crate) measurements: BTreeSet<Option<Str>>,
    pub(crate) wake: Option<Duration>,
    /// The ids of its inline handlers.
    pub(crate) handlers: Vec<Str>,
    /// True if the task has started with its process.
    pub(crate) is_boot: bool,
    /// The read that is under way, and the points that it has yet to bring.
    pub(crate) reading: Option<(Read, Vec<Arc<Point>>)>,
}

impl SimulatedTask {
    /// The points that this task reads, if there are any.
    pub(crate) fn share(&self, points: &[Arc<Point>]) -> Option<Arc<[Arc<Point>]>> {
        let id = &self.replica.compiled().settings.task_id;
        let is_read = |point: &&Arc<Point>| {
            point.tags.get("task") == Some(id)
                && self.measurements.contains(&Some(point.name.clone()))
        };
        let share: Arc<[_]> = points.iter().filter(is_read).cloned().collect();
        (!share.is_empty()).then_some(share)
    }
}
