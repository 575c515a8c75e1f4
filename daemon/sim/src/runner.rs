//! What a process holds besides its member: the log of writes, and its tasks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use member::Callee;
use model::{MemberId, Str};
use notify::Attempt;
use replica::{Instant, Replica, Response, WriteLog};
use rpc::{LogPage, StateReply};

use crate::fleet::Batch;
use crate::rules::MEMORY;
use crate::write::Write;

pub(crate) struct Runner {
    pub(crate) log: WriteLog,
    /// The other members, as of the last tick.
    pub(crate) others: Vec<Callee>,
    pub(crate) was_cut_off: bool,
    pub(crate) was_in_doubt: bool,
    /// A [`Job::Check`] is scheduled.
    pub(crate) is_check_due: bool,
    /// It has an open connection to the receiver.
    pub(crate) is_connected: bool,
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
            was_in_doubt: false,
            is_check_due: false,
            is_connected: false,
            tasks: BTreeMap::new(),
            waiting: Vec::new(),
        }
    }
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
    /// Let the tasks act on what the comparisons have found.
    Check,
    /// Check which tasks should run here. If true, it repeats.
    Place(bool),
    /// Stop the tasks of the cluster that this member has left.
    StopShared,
    /// Write the snapshots of all tasks. It repeats.
    Save,
    /// The timeout of a task is due.
    Wake(Str),
    /// A need of the task with this [`SimulatedTask::start`] is met.
    Supply(Str, u64, Supply),
    /// Go on with an attempt that has been waiting since then, by the clock of its process.
    Send(Box<Attempt>, Stage, Instant),
}

#[derive(Debug)]
pub(crate) enum Supply {
    /// No member was asked, or it did not answer.
    Response(Unanswered),
    Reply(MemberId, StateReply, Provenance),
    Load,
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

/// A task on one host. All but the first three fields are for the checks.
pub(crate) struct SimulatedTask {
    pub(crate) replica: Replica,
    /// Differs between the starts of a task.
    pub(crate) start: u64,
    pub(crate) wake: Option<Duration>,
    /// The ids of its inline handlers.
    pub(crate) handlers: Vec<Str>,
    /// When the oldest write was sent that has come late since the last copy.
    pub(crate) late_write: Option<Duration>,
    pub(crate) provenance: Provenance,
    /// The time since which its windows are full.
    pub(crate) warm_since: Option<Duration>,
    /// The time since which it has had points, but has handled none.
    pub(crate) waiting_since: Option<Duration>,
}

/// What the simulator knows about a state, and the members do not.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Provenance {
    /// From this time on, the task is *complete*: all writes behind its levels came promptly.
    pub(crate) complete_from: Duration,
    /// The series of the state are young or have holes until this event time, so that the engine
    /// cannot tell which point comes next.
    pub(crate) regular_from: Duration,
    /// Points of such series came out of order, so events until this event time may be wrong.
    pub(crate) ordered_from: Duration,
    /// Numbers the times that a task has started without the state of other members, because it could not reach them
    /// or read their state, or had a better one on its disk. Input on which members
    /// need not agree also begins one. It passes to copies.
    pub(crate) generation: u64,
    /// The latest start of a task that the state has passed through. Its log lacks the writes before that.
    pub(crate) logged_from: Duration,
}

impl Provenance {
    pub(crate) fn note_missed(&mut self, now: Duration) {
        self.complete_from = now + MEMORY;
        self.regular_from = now + MEMORY;
    }

    pub(crate) fn begin_generation(&mut self, generations: &mut u64) {
        *generations += 1;
        self.generation = *generations;
    }
}

impl SimulatedTask {
    /// Begins a generation if the task cannot tell whether its state includes a late write.
    pub(crate) fn check_late_write(&mut self, generations: &mut u64) {
        if self.late_write.take_if(|sent| *sent < self.provenance.logged_from).is_some() {
            self.provenance.begin_generation(generations);
        }
    }
}
