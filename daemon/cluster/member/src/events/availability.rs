//! Which members cannot run a task, or want others to take over all of theirs.
//!
//! This matters only with `[cluster] task-members`. Without it, this member announces neither.
//! Each method that changes what this member announces returns true if it did.

use std::collections::{BTreeMap, BTreeSet};

use model::{MemberId, Str};

#[derive(Debug)]
pub(crate) struct Availability {
    me: MemberId,
    /// True with `[cluster] task-members`.
    spreads_tasks: bool,
    /// The tasks that could not start, by member.
    failed: BTreeMap<MemberId, BTreeSet<Str>>,
    /// The other members that want their tasks to be taken over.
    leaving_peers: BTreeSet<MemberId>,
    /// True while this member is about to stop or to be removed.
    is_handing_over: bool,
    /// True while this member cannot write to its disk.
    is_disk_failing: bool,
}

impl Availability {
    pub(super) fn new(me: MemberId, spreads_tasks: bool) -> Self {
        Self {
            me,
            spreads_tasks,
            failed: BTreeMap::new(),
            leaving_peers: BTreeSet::new(),
            is_handing_over: false,
            is_disk_failing: false,
        }
    }

    pub(super) fn spreads_tasks(&self) -> bool {
        self.spreads_tasks
    }

    pub(crate) fn has_failed(&self, member: MemberId, task: &str) -> bool {
        self.failed.get(&member).is_some_and(|tasks| tasks.contains(task))
    }

    pub(super) fn failed_here(&self) -> impl Iterator<Item = &Str> {
        self.failed.get(&self.me).into_iter().flatten()
    }

    /// True if a member wants its tasks to be taken over.
    pub(crate) fn is_leaving(&self, member: MemberId) -> bool {
        if member == self.me {
            self.spreads_tasks && (self.is_handing_over || self.is_disk_failing)
        } else {
            self.leaving_peers.contains(&member)
        }
    }

    /// Notes that a task could not start here.
    pub(super) fn add_failure(&mut self, task: Str) -> bool {
        if !self.spreads_tasks {
            return false;
        }
        self.failed.entry(self.me).or_default().insert(task)
    }

    pub(super) fn remove_failure(&mut self, task: &str) -> bool {
        self.failed.entry(self.me).or_default().remove(task)
    }

    pub(super) fn set_handing_over(&mut self, is_handing_over: bool) -> bool {
        let was_leaving = self.is_leaving(self.me);
        self.is_handing_over = is_handing_over;
        was_leaving != self.is_leaving(self.me)
    }

    pub(super) fn set_disk_failing(&mut self, is_failing: bool) -> bool {
        let was_leaving = self.is_leaving(self.me);
        self.is_disk_failing = is_failing;
        was_leaving != self.is_leaving(self.me)
    }

    /// Stores what another member has announced.
    pub(super) fn set_peer(&mut self, peer: MemberId, failed: Vec<Str>, is_leaving: bool) {
        self.failed.insert(peer, failed.into_iter().collect());
        if is_leaving {
            self.leaving_peers.insert(peer);
        } else {
            self.leaving_peers.remove(&peer);
        }
    }
}
