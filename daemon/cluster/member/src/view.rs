//! Snapshots of a member and its cluster, for the API, metrics and the status page.

use std::time::Duration;

use gossip::{Addresses, Location, Status};
use model::{BootGeneration, ClusterId, MemberId, Str, Time};
use rpc::{ClusterState, Header};

use crate::registers::Conflict;

/// A firing alert that was posted to `/api/v2/alerts`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceivedView {
    pub alert: alert::CurrentAlert,
    /// As they were posted: with `summary`, and without `generatorURL`.
    pub annotations: model::Tags,
    pub generator_url: Str,
    /// When its last copy arrived at any member.
    pub updated_at: Time,
    /// When it ends unless another copy arrives. Always in the future.
    pub ends_at: Time,
    /// When its last copy arrived, if that has expired without a resolve.
    pub stale_since: Option<Time>,
}

/// Two tasks have an alert with the same id, and send it to the same topic or the same kind of
/// receiver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedId {
    /// Sorted.
    pub tasks: [Str; 2],
    /// One such id.
    pub id: Str,
}

/// The data behind `GET /kapacitor/v1/cluster`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterView {
    pub state: ClusterState,
    pub cluster: ClusterId,
    /// The member that made this snapshot.
    pub member: MemberId,
    pub release: Str,
    pub ready: bool,
    /// The time of the snapshot. All ages in it count back from here.
    pub now: Time,
    /// The current members, in the order in which they joined.
    pub members: Vec<MemberView>,
    /// The first 100 unresolved edit conflicts, ordered by key.
    pub conflicts: Vec<Conflict>,
}

/// A member as this one sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberView {
    pub id: MemberId,
    pub addresses: Addresses,
    pub roles: Vec<Str>,
    pub location: Location,
    pub status: Status,
    /// The age of that status.
    pub since: Duration,
    pub release: Option<Str>,
    /// True if it has synced since its start.
    pub ready: bool,
    pub boot: Option<BootGeneration>,
    /// True if others report it alive, but no gossip packet has come directly from it for a long
    /// time.
    pub unheard: bool,
    /// The last sync with it; `None` for this member.
    pub sync: Option<PeerSync>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerSync {
    /// The time since the last successful sync.
    pub ago: Duration,
    /// False if the members differ and syncing has not fixed that.
    pub equal: bool,
}

/// A member that may lack the [behaviour](rpc::TaskList::BEHAVIOUR) of this release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OlderMember {
    /// The address of its API.
    pub api: Str,
    /// False if it has announced nothing since this member started.
    pub is_certain: bool,
}

/// Another member, with everything needed to call it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Callee {
    pub member: MemberId,
    /// Its RPC address.
    pub address: Str,
    pub header: Header,
    pub is_up: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicView {
    pub topic: Str,
    /// The members that deliver its events, in delivery order.
    pub owners: Vec<MemberId>,
    /// The number of events pending on this member.
    pub pending: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaskView {
    pub id: Str,
    /// The members that run the task, ordered by id.
    pub runs: Vec<TaskRun>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TaskRun {
    pub member: MemberId,
    /// True once the task's windows have filled on that member.
    pub ready: bool,
}

/// A truncated list, with its full length.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut<T> {
    pub shown: Vec<T>,
    pub total: usize,
}

/// The sizes of the shared tables, and counters of syncs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicationView {
    /// Includes tombstones.
    pub registers: usize,
    pub states: usize,
    /// The number of queues with a known position.
    pub done: usize,
    pub pending: usize,
    pub syncs: u64,
    pub syncs_failed: u64,
    pub conflicts: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// Alone, or synced with a peer since its start.
    Ready,
    /// No sync finished in time, so it works with the data it has.
    Unsynced,
    /// Waiting to join or create the cluster of its seeds, or for a confirmation after a restore.
    Joining,
    /// Waiting for its first sync.
    Syncing,
    /// Leaving its cluster or shutting down.
    Leaving,
}

/// The member that a task should ask for its state next.
#[derive(Clone, Debug)]
pub enum NextSource {
    /// It is too soon after the start to know which members are up.
    Unknown,
    /// All members that are up have been asked.
    Nobody,
    /// This one is known to run the task.
    Running(Callee),
    /// This one may have just started the task.
    Possible(Callee),
}
