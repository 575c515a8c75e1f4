//! Notices that a cluster expects one of its members at this address, although this member is in no
//! cluster. That happens when a member loses its data directory, and restarts with a new ID.
//!
//! If the cluster key was lost too, the former peers can't prove who they are. Anyone could send
//! their packets, so those never take a member that has tasks out of service.

use std::time::Duration;

use rpc::ClusterState;

use crate::member::Member;
use crate::registers::has_task;

/// Former peers call every few seconds. After this long without a call, they have removed the
/// member that was here.
const REMEMBERED: Duration = Duration::from_secs(30);

/// How a member knows of its former peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FormerPeers {
    /// They have this member's key, and ask for a member with another ID.
    Calling,
    /// Gossip arrives that this member can't decrypt.
    Gossiping,
}

/// The last time of each kind of [`FormerPeers`].
#[derive(Debug, Default)]
pub(in crate::member) struct StrayTraffic {
    pub(in crate::member) call: Option<Duration>,
    pub(in crate::member) gossip: Option<Duration>,
}

impl Member {
    /// Set while a cluster takes this member for one of its own, and has to add it.
    pub fn former_peers(&self) -> Option<FormerPeers> {
        // A removed member hears from its cluster until the news has spread.
        if self.state() == ClusterState::Initialized || self.was_removed() {
            return None;
        }
        let StrayTraffic { call, gossip } = self.membership.stray_traffic;
        let is_recent =
            |at: Option<Duration>| at.is_some_and(|at| self.now.elapsed < at + REMEMBERED);
        if is_recent(call) {
            Some(FormerPeers::Calling)
        } else {
            is_recent(gossip).then_some(FormerPeers::Gossiping)
        }
    }

    /// True if this member must turn writers away, so that they fail over to its former peers.
    pub fn is_emptied(&self) -> bool {
        match self.former_peers() {
            Some(FormerPeers::Calling) => true,
            Some(FormerPeers::Gossiping) => !self.has_tasks(),
            None => false,
        }
    }

    /// True if a task runs here, or a shared one is defined.
    pub fn has_tasks(&self) -> bool {
        self.events.tasks().runs_own_task() || has_task(self.registers.iter())
    }
}
