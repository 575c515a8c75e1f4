//! This member's role in its cluster, and the adding and removing of members, one at a time. See
//! `MEMBERSHIP.md`.
//!
//! | file | content |
//! |---|---|
//! | `phase.rs` | starting, becoming ready, leaving, shutting down |
//! | `join.rs`, `remove.rs` | both sides of `member add` and `member remove` |
//! | `roster.rs` | exchanging roster entries; this member's identity on disk |
//! | `direct_probe.rs` | fast detection of dead members |
//! | `duplicates.rs` | noticing that another process has this member's ID |
//! | `former_peers.rs` | noticing that this member has lost its data, and with it its cluster |

mod direct_probe;
mod duplicates;
mod former_peers;
mod join;
mod phase;
mod remove;
mod roster;

use std::collections::BTreeSet;
use std::time::Duration;

use model::{BootGeneration, MemberId, Str};
use rpc::ClusterState;

use super::Member;
use super::calls::Purpose;
use crate::config::NewCluster;
use crate::error::CommandError;
use crate::input::{Command, Ticket};
use crate::output::Done;
use crate::persist::{IdentityRow, WriteNumber};
use crate::view::Readiness;
pub use duplicates::DuplicateId;
use duplicates::Duplicates;
pub use former_peers::FormerPeers;
use former_peers::StrayTraffic;
use join::Add;
use phase::{Cutoff, Phase};

/// Maximum number of commands that wait for the roster.
const MAX_POSTPONED: usize = 16;

/// The membership state. The roster itself belongs to gossip.
pub(super) struct Membership {
    pub(super) identity: IdentityRow,
    /// The single-member cluster to use after a removal.
    pub(super) next_cluster: Option<NewCluster>,
    phase: Phase,
    /// Set once a leaving member has finished its own work.
    cutoff: Option<Cutoff>,
    /// The command in progress. Each step ends with a call's result or a phase's timeout, so it
    /// needs no timer.
    change: Option<(Ticket, Change)>,
    /// After a start, the roster may be outdated. Changes wait until a peer has sent the current
    /// one, or until this time.
    roster_wait: Option<Duration>,
    postponed: Vec<(Ticket, Command)>,
    /// When this member started in its cluster, or joined it.
    pub(super) entered: Option<Duration>,
    /// The removed members that know of their removal.
    notified: BTreeSet<MemberId>,
    /// A boot generation that gossip is waiting for, and the write that saves it.
    adopting: Option<(WriteNumber, BootGeneration)>,
    /// This member's previous RPC address, if it has changed. Another member may be there now.
    former_address: Option<Str>,
    pub(super) duplicates: Duplicates,
    pub(super) stray_traffic: StrayTraffic,
}

/// The current step of a `member add` or `member remove`.
enum Change {
    /// Adding a member.
    Add(Box<Add>),
    /// Waiting for the target to hand over its events.
    Drain,
    /// The target has its tombstone, and is being notified.
    Notify { target: MemberId, drained: bool },
    /// This member removes itself, and is handing over its events.
    DrainSelf,
    /// This member has sent its own tombstone to the others.
    AnnounceSelf,
}

impl Membership {
    pub(super) fn new(
        identity: IdentityRow,
        next: NewCluster,
        has_seeds: bool,
        former_address: Option<Str>,
    ) -> Self {
        let is_alone = !identity.has_begun && identity.state == ClusterState::Uninitialized;
        let joins = (has_seeds && is_alone) || identity.is_unconfirmed();
        Self {
            identity,
            next_cluster: Some(next),
            phase: if joins { Phase::Joining } else { Phase::Ready { synced: true } },
            cutoff: None,
            change: None,
            roster_wait: None,
            postponed: Vec::new(),
            entered: None,
            notified: BTreeSet::new(),
            adopting: None,
            former_address,
            duplicates: Duplicates::default(),
            stray_traffic: StrayTraffic::default(),
        }
    }

    pub(super) fn readiness(&self) -> Readiness {
        match self.phase {
            Phase::Joining => Readiness::Joining,
            Phase::Syncing { .. } => Readiness::Syncing,
            Phase::Ready { synced: true } => Readiness::Ready,
            Phase::Ready { synced: false } => Readiness::Unsynced,
            _ => Readiness::Leaving,
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        matches!(self.phase, Phase::Ready { .. })
    }

    fn is_leaving(&self) -> bool {
        self.readiness() == Readiness::Leaving
    }

    fn is_stopping(&self) -> bool {
        matches!(self.phase, Phase::Stopping | Phase::Stopped)
    }

    /// True if other members should count on this one. A leaving member keeps its turn until its
    /// requests have ended.
    pub(super) fn takes_part(&self) -> bool {
        match self.phase {
            Phase::Joining | Phase::Syncing { .. } => false,
            Phase::Draining { handed_over, .. } => !handed_over,
            _ => true,
        }
    }

    /// True from its removal until it has left its cluster.
    pub(super) fn is_removed(&self) -> bool {
        matches!(self.phase, Phase::Removed { .. })
    }

    pub(super) fn is_handing_over(&self) -> bool {
        matches!(self.phase, Phase::Draining { .. } | Phase::Removed { .. })
    }

    /// Makes a leaving member also wait for the messages and writes that it has queued since the
    /// cutoff.
    pub(super) fn extend_handover(&mut self) {
        self.cutoff = None;
    }

    pub(super) fn accepts_edits(&self) -> bool {
        !matches!(self.phase, Phase::Removed { .. } | Phase::Stopped)
    }

    pub(super) fn leaving_error(&self) -> CommandError {
        CommandError::Leaving(if self.is_stopping() {
            "shutting down"
        } else {
            "leaving its cluster"
        })
    }

    /// Succeeds if this member may start a membership change, or join a cluster.
    fn check_idle(&self) -> Result<(), CommandError> {
        match self.change {
            Some(_) => Err(CommandError::ChangeUnderWay),
            None if self.is_leaving() => Err(self.leaving_error()),
            None => Ok(()),
        }
    }

    fn step(&self) -> Option<&Change> {
        self.change.as_ref().map(|(_, step)| step)
    }

    fn set_step(&mut self, next: Change) {
        if let Some((_, step)) = &mut self.change {
            *step = next;
        }
    }

    /// The time at which [`Member::membership_tick`] is due.
    pub(super) fn timeout(&self) -> Option<Duration> {
        self.roster_wait.into_iter().chain(self.phase.deadline()).min()
    }
}

impl Member {
    /// Runs or postpones an `AddMember` or `RemoveMember` command.
    pub(super) fn change_members(&mut self, ticket: Ticket, command: Command) {
        let membership = &mut self.membership;
        match (command, membership.check_idle()) {
            _ if membership.identity.is_unconfirmed() => {
                self.complete(ticket, Err(CommandError::Unconfirmed));
            }
            (command, _) if membership.roster_wait.is_some() => {
                if membership.postponed.len() < MAX_POSTPONED {
                    membership.postponed.push((ticket, command));
                    return;
                }
                self.complete(ticket, Err(CommandError::ChangeUnderWay));
            }
            (Command::AddMember { rpc_address }, Ok(())) => self.add_member(ticket, rpc_address),
            (Command::RemoveMember { id }, Ok(())) => self.remove_member(ticket, id),
            (_, idle) => self.complete(ticket, idle.map(|()| Done::Unchanged)),
        }
    }

    /// Completes the command in progress, if there is one.
    fn finish_change(&mut self, result: Result<Done, CommandError>) {
        self.calls.cancel(|_, why| {
            matches!(why, Purpose::Add | Purpose::Drain | Purpose::AnnounceRemoval)
        });
        if let Some((ticket, _)) = self.membership.change.take() {
            self.complete(ticket, result);
        }
    }

    /// A peer has sent its roster, or the wait for that is over. Runs the postponed commands.
    pub(super) fn roster_is_current(&mut self) {
        self.membership.roster_wait = None;
        for (ticket, command) in std::mem::take(&mut self.membership.postponed) {
            self.command(ticket, command);
        }
    }

    pub(super) fn membership_tick(&mut self) {
        if self.membership.roster_wait.is_some_and(|at| at <= self.now.elapsed) {
            self.roster_is_current();
        }
        if self.membership.phase.deadline().is_some_and(|at| at <= self.now.elapsed) {
            self.phase_timed_out();
        }
    }
}
