//! What a process holds besides its member: the log of writes, and its tasks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use member::Callee;
use model::{MemberId, Point, Str};
use notify::Attempt;
use replica::{Instant, Read, Replica, Response, WriteLog};
use rpc::{LogPage, StateReply};

use crate::fleet::Batch;
use crate::pings::Pings;
use crate::write::Write;

pub(crate) struct Runner {
    pub(crate) log: WriteLog,
    /// The other members, as of the last tick.
    pub(crate) others: Vec<Callee>,
    pub(crate) was_cut_off: bool,
    pub(crate) slowness: member::Slowness,
    pub(crate) needed_checks: bool,
    /// A [`Job::Check`] is scheduled.
    pub(crate) is_check_due: bool,
    /// True if the process has an open connection to the receiver.
    pub(crate) is_connected: bool,
    /// Points in InfluxDB up to this time are no sign of a gap.
    pub(crate) newest: Duration,
    /// A [`Job::Probed`] is scheduled.
    pub(crate) is_probing: bool,
    /// No probe begins before this time.
    pub(crate) next_probe: Duration,
    pub(crate) backlog: Option<Backlog>,
    pub(crate) pings: Pings,
    pub(crate) tasks: BTreeMap<Str, SimulatedTask>,
    /// Jobs that wait while the process is paused.
    pub(crate) waiting: Vec<Job>,
}

impl Runner {
    pub(crate) fn new(log: u64) -> Self {
        Self {
            log: WriteLog::new(log),
            others: Vec::new(),
            was_cut_off: false,
            slowness: member::Slowness::default(),
            needed_checks: false,
            is_check_due: false,
            is_connected: false,
            newest: Duration::ZERO,
            is_probing: false,
            next_probe: Duration::ZERO,
            backlog: None,
            pings: Pings::default(),
            tasks: BTreeMap::new(),
            waiting: Vec::new(),
        }
    }

    /// Notes the time of the newest point in a write.
    pub(crate) fn note_newest(&mut self, time: Duration) {
        self.newest = self.newest.max(time);
        self.backlog.take_if(|backlog| backlog.end <= time);
        if let Some(backlog) = &mut self.backlog {
            backlog.is_arriving = true;
        }
    }
}

/// Old points that InfluxDB has, and that their writers have yet to send to `/cluster`.
pub(crate) struct Backlog {
    /// The time of the newest of them.
    pub(crate) end: Duration,
    /// Some have come since the last probe began.
    pub(crate) is_arriving: bool,
}

/// Something for a process to do.
#[derive(Debug)]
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
    /// The query of a probe has ended.
    Probed {
        /// The time of the newest point, if InfluxDB has answered.
        found: Option<Duration>,
        /// The probe waits for that point until then.
        deadline: Duration,
    },
    /// Ping InfluxDB. It repeats.
    Ping,
    /// A ping has ended.
    Pinged,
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

/// A task on one host.
pub(crate) struct SimulatedTask {
    pub(crate) replica: Replica,
    /// Differs between the starts of a task.
    pub(crate) start: u64,
    pub(crate) wake: Option<Duration>,
    /// The ids of its inline handlers.
    pub(crate) handlers: Vec<Str>,
    /// True if the task has started with its process.
    pub(crate) is_boot: bool,
    /// The read that is under way, and the points that it has yet to bring.
    pub(crate) reading: Option<(Read, Vec<Arc<Point>>)>,
}
