//! Both sides of `member remove`: drain the member, set its tombstone, and inform everyone. Any
//! member can remove any member, including itself.

use gossip::{Status, plan_remove};
use model::MemberId;
use rand::seq::IteratorRandom as _;
use rpc::{Answer, Refusal, Request};

use super::Change;
use super::phase::{Phase, RESUME_AFTER};
use super::roster::all_entries;
use crate::error::CommandError;
use crate::input::{InboundId, Ticket};
use crate::member::Member;
use crate::member::calls::{CallResult, Purpose};
use crate::output::{Done, Severity};

impl Member {
    pub(super) fn remove_member(&mut self, ticket: Ticket, target: MemberId) {
        match plan_remove(self.gossip.roster(), self.id, target) {
            Err(error) => self.complete(ticket, Err(error.into())),
            Ok(None) => self.complete(ticket, Ok(Done::Unchanged)),
            Ok(Some(_)) if target == self.id => {
                self.membership.change = Some((ticket, Change::DrainSelf));
                self.drain(None);
            }
            Ok(Some(_)) => {
                self.membership.change = Some((ticket, Change::Drain));
                if self.gossip.status(&target) == Some(Status::Failed) {
                    self.set_tombstone(target, false);
                } else {
                    self.call(target, Request::Drain, Purpose::Drain);
                }
            }
        }
    }

    /// Responds once this member has handed over its events, so it returns `None` unless it
    /// refuses.
    pub(in crate::member) fn serve_drain(&mut self, id: InboundId) -> Option<Answer> {
        if self.membership.is_leaving() && !matches!(self.membership.phase, Phase::Draining { .. })
        {
            return Some(Err(Refusal::NotNow(self.membership.leaving_error().to_string().into())));
        }
        self.drain(Some(id));
        None
    }

    /// Removes the target from the roster, and informs all members. `drained` is true if it handed
    /// over its events.
    pub(in crate::member) fn set_tombstone(&mut self, target: MemberId, drained: bool) {
        self.membership.set_step(Change::Notify { target, drained });
        if let Ok(Some(tombstone)) = plan_remove(self.gossip.roster(), self.id, target) {
            let entries = vec![(target, tombstone)];
            self.gossip.merge_roster(self.now.elapsed, entries.clone());
            self.roster_changed();
            self.push_roster(&entries, target);
        }
        self.log(
            Severity::Info,
            "removed a member",
            &[("member", &self.name_of(target)), ("id", &target), ("handed-over", &drained)],
        );
        self.notify_removed(target, false);
    }

    /// Notifies one removed member that may not know of its removal. It normally finds out from the
    /// first member that it calls, but if all members it knows have left too, only this call
    /// reaches it.
    pub(in crate::member) fn remind_removed(&mut self) {
        let removed = self.gossip.roster().entries().filter(|(_, entry)| entry.removed);
        let unaware =
            removed.map(|(id, _)| *id).filter(|id| !self.membership.notified.contains(id));
        if let Some(target) = unaware.choose(&mut self.rng) {
            self.notify_removed(target, false);
        }
    }

    /// Sends a removed member the whole roster, so that it knows where to hand over its events.
    pub(super) fn notify_removed(&mut self, member: MemberId, readd: bool) {
        let request = Request::Roster(all_entries(self.gossip.roster()));
        self.call(member, request, Purpose::NotifyRemoved { readd });
    }

    pub(in crate::member) fn removal_notified(
        &mut self,
        member: MemberId,
        readd: bool,
        result: &CallResult,
    ) {
        use Refusal::{AddedAgain, OtherCluster, OtherMember, Removed, Unauthenticated};
        match result {
            // The two members have removed each other. A user now wants them back together, so this
            // one stays in the cluster, and the other one resets and joins it.
            Ok(Err(Removed { epoch })) if readd => {
                self.add_self_again(*epoch);
                self.notify_removed(member, false);
                return;
            }
            // The removed member knows now. If it has another cluster, key or address, it has
            // already left.
            Ok(
                Ok(_)
                | Err(OtherCluster { .. } | OtherMember { .. } | Removed { .. } | Unauthenticated),
            ) if self.gossip.roster().removed(&member).is_some() => {
                self.membership.notified.insert(member);
            }
            _ => {}
        }
        if let Some(&Change::Notify { target, drained }) = self.membership.step()
            && target == member
        {
            self.finish_change(match result {
                // The target was added again while this member was away. Its newer entry is on the
                // way.
                Ok(Err(AddedAgain)) => Err(CommandError::ChangeUnderWay),
                _ => Ok(Done::Removed { handed_over: drained }),
            });
        }
    }

    /// Gives this member an entry that outranks its tombstone of `epoch`.
    fn add_self_again(&mut self, epoch: u32) {
        let me = self.id;
        let roster = self.gossip.roster();
        let Some(mut entry) = roster.live(&me).cloned() else { return };
        entry.epoch = entry.epoch.max(epoch.saturating_add(1));
        entry.stamp = roster.next_stamp(me);
        self.gossip.merge_roster(self.now.elapsed, [(me, entry.clone())]);
        self.push_roster(&vec![(me, entry)], me);
    }

    /// Sends this member's own tombstone to all others, after it has drained itself or run out of
    /// time for that.
    pub(super) fn announce_removal(&mut self) {
        let Ok(Some(tombstone)) = plan_remove(self.gossip.roster(), self.id, self.id) else {
            self.removal_announced(false);
            return;
        };
        self.membership.set_step(Change::AnnounceSelf);
        if let Phase::Draining { until, .. } = &mut self.membership.phase {
            *until = self.now.elapsed + RESUME_AFTER;
        }
        for peer in self.peer_ids() {
            let request = Request::Roster(vec![(self.id, tombstone.clone())]);
            self.call(peer, request, Purpose::AnnounceRemoval);
        }
    }

    pub(in crate::member) fn removal_announced(&mut self, accepted: bool) {
        let is_draining = matches!(self.membership.phase, Phase::Draining { .. });
        if accepted {
            // One member is enough, because gossip spreads the tombstone from there.
            self.become_removed(Vec::new());
        } else if is_draining && !self.calls.any(|_, purpose| purpose == Purpose::AnnounceRemoval) {
            self.resume();
            self.finish_change(Err(CommandError::NoSurvivor));
        }
    }
}
