//! The inputs of a member.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use alert::HandlerSpec;
use gossip::KeyRing;
use model::{MemberId, Str, Time};
use notify::Outcome;
use rpc::{Answer, Header, RegisterKey, Request, TaskProgress};
use serde::{Deserialize, Serialize};

use crate::config::NewCluster;
use crate::persist::{Write, WriteNumber};
use crate::registers::RegisterWrite;

/// The time of an input, on both of the daemon's clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// Monotonic time since an arbitrary origin. All timeouts use it.
    pub elapsed: Duration,
    /// Wall time, for display, silences and `aggregate` windows.
    pub wall: Time,
}

impl Now {
    /// Converts a wall time to monotonic time.
    pub fn at(&self, wall: Time) -> Duration {
        let nanos = wall.since(self.wall).0;
        let distance = Duration::from_nanos(nanos.unsigned_abs());
        if nanos < 0 { self.elapsed.saturating_sub(distance) } else { self.elapsed + distance }
    }
}

/// Identifies a command. The sender chooses it, and gets it back in [`crate::Output::Completed`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// Identifies an outgoing call or probe. The member chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallId(pub u64);

/// Identifies an incoming request. The daemon chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct InboundId(pub u64);

#[derive(Clone, Debug)]
pub enum Input {
    /// A UDP packet on the gossip port.
    Datagram { from: SocketAddr, bytes: Vec<u8> },
    /// A gossip push/pull over TCP. If no [`crate::Output::GossipSyncReply`] follows, close the
    /// stream.
    GossipSync { id: InboundId, from: SocketAddr, bytes: Vec<u8> },
    /// The result of [`crate::Output::GossipSync`]: the peer's address and response, or `None` on
    /// failure.
    GossipSyncReply(Option<(SocketAddr, Vec<u8>)>),
    /// A call on the RPC port. The response is an [`crate::Output::Answer`].
    Request { id: InboundId, header: Header, request: Request },
    /// The result of [`crate::Output::Call`]. Every call must get one, by its deadline at the
    /// latest.
    Answer { id: CallId, result: Result<Answer, CallError> },
    /// The result of [`crate::Output::Probe`]. Every probe must get one, too.
    Probed { id: CallId, result: Result<(), Unanswered> },
    /// That member's connection to the RPC port was closed or broke.
    HungUp { member: MemberId },
    /// That member's wall clock has just shown this time.
    PeerClock(MemberId, Time),
    /// The seed at this address refused this member, because another one has the same ID.
    IdInUse { seed: Str },
    /// A command from a user or from the daemon.
    Command { ticket: Ticket, command: Command },
    /// A local task raised an event. The member fills in `previous`.
    Raise(alert::Event),
    /// A local task has found that a topic has the wrong level.
    Correct(alert::Correction),
    /// A local task has copied its state from the given member. These events of the task were
    /// waiting there.
    Offers(MemberId, Vec<dedup::Offer>),
    /// Sets an event state, so that the topics of an alert node agree with each other.
    RestoreState { topic: Str, id: Str, state: alert::EventState },
    /// A local task started, or its handlers changed.
    TaskStarted(TaskStarted),
    /// A task has a new definition. This input comes after the old version has stopped, if it ran
    /// here at all, and before the new version starts.
    TaskEdited(TaskEdit),
    /// Ends alerts with a recovery. However many members do this, it is sent once.
    EndAlerts(Ending),
    /// A local task has fallen behind, has taken over its state, or its windows have filled.
    TaskProgressed(Str, TaskProgress),
    /// A local task is live for the first time since it started. This input comes after the events
    /// that the task raised while it caught up.
    TaskCaughtUp(Str),
    /// A local task goes on while this member is cut off, or has since learned whether its events
    /// of that time were true.
    TaskConfirmed(Str, Confirmation),
    /// No other member answers (true), or one does again (false).
    CutOff(bool),
    /// This member or another one has become short of CPU, or has recovered.
    Slow(Slowness),
    /// This member can't use an InfluxDB that another member can (true), or that is over (false).
    InfluxDbFailsHere(bool),
    /// A task could not start here.
    TaskFailed(Str),
    /// This member is about to stop, so others should take over the tasks that run nowhere else.
    HandOverTasks,
    /// A local task stopped. If it was `deleted`, the states of its topics are deleted, too.
    TaskStopped { id: Str, deleted: bool },
    /// The result of [`crate::Output::Attempt`].
    Attempted { token: notify::Token, outcome: Outcome },
    /// The result of [`crate::Output::Acknowledge`].
    Acknowledged { token: notify::Token, outcome: Outcome },
    /// All writes up to this one are durable.
    Committed(WriteNumber),
    /// Disk writes are failing for this reason, or work again (`None`). Meanwhile, commands fail
    /// with [`crate::CommandError::Disk`] and the daemon keeps retrying the pending writes.
    Disk(Option<String>),
    /// Compacts the oldest journal segment: rewrites the records that are still needed, and
    /// completes once they are durable.
    Rewrite { ticket: Ticket, records: Vec<Vec<u8>> },
    /// The response to [`crate::Output::NeedCluster`].
    NextCluster(NewCluster),
    /// The response to [`crate::Output::SaveRegisters`].
    SharedTasksStopped,
    /// `[cluster] keys` changed.
    Keys(KeyRing),
    /// None of the seeds has a cluster, so this member creates it.
    BeginCluster,
    /// The daemon is shutting down. [`crate::Output::Stopped`] follows once nothing is in flight.
    /// The daemon limits how long it waits for that.
    Stop,
    /// Due at [`crate::Member::next_timeout`].
    Tick,
}

/// Which members are short of CPU.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Slowness {
    /// The peers that answer this member while it is slow. Empty if it is not slow.
    pub heard_late: BTreeSet<MemberId>,
    /// The peers that have said that they are slow.
    pub slow_peers: BTreeSet<MemberId>,
}

/// What is known about the events that a task raises while its member is cut off from the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confirmation {
    /// From now on the task's events are provisional: they may be due to points that only this
    /// member missed.
    Pending,
    /// No member has a better state, so the task's events stand.
    Confirmed,
    /// The task has copied a better state. Its provisional events are withdrawn, unless they were
    /// delivered.
    Replaced,
}

/// The file that a topic handler or an inhibition rule is loaded from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HandlerFile {
    /// Hash of its content.
    pub hash: u64,
    /// The file as this member found it in the previous load.
    pub before: Option<SeenFile>,
}

/// The state of a file at the time of a load. It is saved to disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SeenFile {
    /// Hash of its content.
    Content(u64),
    /// The file was missing, and its definition was deleted.
    Gone,
}

#[derive(Clone, Debug)]
pub struct TaskStarted {
    pub id: Str,
    /// The handlers defined in its script, by anonymous topic.
    pub inline: BTreeMap<Str, Vec<HandlerSpec>>,
    /// Hash of the script and vars. Two members run the same task only if the versions are equal.
    pub version: u64,
    pub progress: TaskProgress,
    /// Its alert nodes that keep the default ID.
    pub default_ids: Vec<Arc<alert::DefaultId>>,
}

/// What becomes of the alerts of a task whose definition has changed.
#[derive(Clone, Debug)]
pub struct TaskEdit {
    pub id: Str,
    /// The version of the new definition, as in [`alert::Event::version`].
    pub version: u64,
    /// The inline handlers of the old definition, as in [`TaskStarted`].
    pub inline: BTreeMap<Str, Vec<HandlerSpec>>,
    /// Each alert node of the old definition, and its successor in the new one.
    pub alerts: Vec<(AlertTopics, Option<AlertTopics>)>,
    pub out_of_reach: OutOfReach,
}

/// Tells whether the filters of a new definition exclude an alert, given the alert's old node and
/// its tags.
#[derive(Clone)]
pub struct OutOfReach(Arc<dyn Fn(&alert::EventOrigin) -> bool + Send + Sync>);

impl OutOfReach {
    pub fn new(test: impl Fn(&str, &model::Tags) -> bool + Send + Sync + 'static) -> Self {
        Self(Arc::new(move |origin| test(origin.source.node(), &origin.alert_tags().to_tags())))
    }

    pub fn contains(&self, origin: &alert::EventOrigin) -> bool {
        (self.0)(origin)
    }
}

impl std::fmt::Debug for OutOfReach {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OutOfReach")
    }
}

/// Alerts that end although no task has found them OK.
#[derive(Clone, Debug)]
pub struct Ending {
    /// The topic, the ID and the source of each. Without a source, all alerts with the ID end. Those
    /// that are not firing are skipped.
    pub alerts: BTreeSet<(Str, Str, Option<alert::Source>)>,
    /// The inline handlers of their tasks, as in [`TaskStarted`].
    pub inline: BTreeMap<Str, Vec<HandlerSpec>>,
    /// Completes the message "ID has ended: …".
    pub reason: String,
}

/// The topics of an alert node, and its part in inhibition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlertTopics {
    pub source: alert::Source,
    /// True if it has inline handlers, so that `source` is also a topic.
    pub is_anonymous: bool,
    pub named: Option<Str>,
    pub category: Str,
    pub inhibits: Arc<[alert::Inhibit]>,
}

/// The reason that a call got no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The name does not resolve, or the connection failed.
    #[error("it is unreachable: {0}")]
    Unreachable(String),
    /// The deadline passed, or the connection broke.
    #[error("the response was lost: {0}")]
    Lost(String),
    /// Another service responded, such as the HTTP API.
    #[error("it is not an RPC port: {0}")]
    NotRpc(String),
}

/// The reason that a probe failed, with a short description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unanswered {
    /// The host refused the connection.
    Refused(String),
    /// The deadline passed.
    Silent(String),
    /// The RPC port belongs to a member with another cluster key.
    WrongKey(String),
    /// The RPC port belongs to another member, which is in no cluster.
    Replaced(String),
    Failed(String),
}

impl Unanswered {
    pub fn why(self) -> String {
        let (Self::Refused(why)
        | Self::Silent(why)
        | Self::WrongKey(why)
        | Self::Replaced(why)
        | Self::Failed(why)) = self;
        why
    }
}

#[derive(Clone, Debug)]
pub enum Command {
    /// Adds the member at this `host:port` to the cluster.
    AddMember { rpc_address: Str },
    /// Removes a member, possibly this one.
    RemoveMember { id: MemberId },
    /// Puts a member that has started from a backup to work. Changes nothing on any other.
    Confirm,
    /// Creates or replaces a topic handler. With `create`, it fails if the handler exists. With
    /// `file`, it is skipped if that file is already loaded, or if a later edit replaced it and the
    /// file has not changed since.
    PutHandler { spec: Arc<HandlerSpec>, create: bool, file: Option<HandlerFile> },
    /// Deletes a topic handler. Succeeds if it does not exist.
    DeleteHandler { topic: Str, id: Str },
    /// Deletes a topic's event states on all members, and keeps its handlers.
    DeleteTopic { topic: Str },
    /// Shares tasks, templates, silences or settings with all members. Values are JSON; `None`
    /// deletes.
    Share(Vec<(RegisterKey, Option<Str>)>),
    /// Shares a definition from a load directory. It's skipped in the same cases as a handler.
    ShareFile { key: RegisterKey, value: Str, file: HandlerFile },
    /// Saves registers and the daemon's own `rows` in one transaction, or nothing if a register is
    /// refused. The registers have no effect until they are activated, which must also follow
    /// [`crate::CommandError::Unsaved`].
    Stage { registers: Vec<RegisterWrite>, rows: Vec<Write> },
    /// Puts staged registers into effect on all members. Other keys are ignored.
    Activate(Vec<RegisterKey>),
    /// Completes once all earlier writes are durable.
    Barrier,
}
