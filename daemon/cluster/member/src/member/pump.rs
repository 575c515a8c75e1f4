//! Turns the effects of the inner state machines into outputs, until all of them are idle.

use gossip::Event as GossipEvent;
use model::MemberId;
use model::wire::encode;
use rpc::SharedTable;

use super::Member;
use super::peers::READY;
use crate::events::Effect;
use crate::output::Output;
use crate::output::Severity::{self, Debug, Info, Warn};
use crate::persist::{Write, peer_digests};

impl Member {
    pub(super) fn pump(&mut self) {
        let mut busy = true;
        while busy {
            busy = false;
            while let Some(output) = self.gossip.poll_output() {
                busy = true;
                self.handle_gossip_output(output);
            }
            if self.view_changed {
                self.view_changed = false;
                self.update_delivery_order();
            }
            busy |= self.events.pump();
            while let Some(effect) = self.events.poll() {
                busy = true;
                self.handle_effect(effect);
            }
            self.complete_edits();
            self.outputs.extend(std::iter::from_fn(|| self.gate.release()));
            if !busy {
                busy = self.advance_leaving();
            }
        }
        let digests = self.digests();
        if self.gossip_digests != digests {
            self.gossip_digests = digests;
            self.gossip.set_digests(encode(&digests));
        }
    }

    fn handle_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Write(record) => self.persist(Write::Journal(encode(&record))),
            Effect::Send(to, message) => self.queue_message(to, message),
            Effect::PushState(to, key) => self.push_row(to, SharedTable::States, key),
            Effect::PushReport(key) => self.push_to_all(SharedTable::Reports, key.0),
            Effect::PushLeases(to, keys) => {
                for key in keys {
                    self.push_row(to, SharedTable::Leases, key.into());
                }
            }
            Effect::TasksChanged => {
                self.tasks_version += 1;
                self.push_to_all(SharedTable::Tasks, 0);
            }
            Effect::Output(output) => self.outputs.push_back(output),
        }
    }

    fn handle_gossip_output(&mut self, output: gossip::Output) {
        match output {
            gossip::Output::Datagram { to, bytes } => self.send(Output::Datagram { to, bytes }),
            gossip::Output::Sync { to, bytes } => self.send(Output::GossipSync { to, bytes }),
            gossip::Output::PersistBoot(boot) => self.adopt_boot(boot),
            gossip::Output::RosterChanged => self.roster_changed(),
            gossip::Output::Digests { from, bytes } => match peer_digests(&bytes) {
                Ok(digests) => {
                    self.roster_is_current();
                    self.sync_if_different(from, digests);
                }
                Err(_) => self.counters.unread_digests += 1,
            },
            gossip::Output::Broadcast { from, boot, bytes } if bytes == READY => {
                self.note_ready(from, boot);
            }
            gossip::Output::Broadcast { .. } => {}
            gossip::Output::Event(event) => self.handle_gossip_event(event),
        }
    }

    fn handle_gossip_event(&mut self, event: GossipEvent) {
        // A flood of refused packets must not cause a new delivery order for each.
        self.view_changed |= !matches!(event, GossipEvent::Refused { .. });

        match event {
            GossipEvent::Up(id, _) => {
                self.log_member(Info, "member is up", id);
                self.peer_up(id);
            }
            GossipEvent::Down(id) => {
                self.log_member(Warn, "member is down", id);
                self.peer_down(id);
            }
            GossipEvent::Suspect(id) => {
                self.log_member(Debug, "member is suspect", id);
                self.ping(id);
                self.direct_probe(id);
            }
            GossipEvent::Rejoined(id, _) => {
                self.log_member(Info, "member was restarted", id);
                self.peer_restarted(id);
            }
            GossipEvent::Refuted(id) => self.log_member(Debug, "member refuted a suspicion", id),
            GossipEvent::Leaving(id) => self.log_member(Info, "member is leaving", id),
            GossipEvent::Added(id) => self.log_member(Info, "member was added", id),
            GossipEvent::Removed(id, _) => self.log_member(Info, "member was removed", id),
            GossipEvent::OwnRemoval { by: None, .. } => self.become_removed(Vec::new()),
            // A gossip notice does not prove the removal. The response to a call does.
            GossipEvent::OwnRemoval { by: Some(peer), .. } => self.ping(peer),
            GossipEvent::Renewed => {
                self.log(Info, "refuted a report that this member is down", &[]);
            }
            GossipEvent::BootAdopted(boot) => self.boot_raised(boot),
            GossipEvent::OtherAddress(api) => self.membership.duplicates.other_address_seen(api),
            GossipEvent::Refused { reason, from, count } => {
                self.log(
                    Warn,
                    "rejected packets",
                    &[("reason", &reason), ("from", &from), ("count", &count)],
                );
            }
            GossipEvent::UnknownVersion { from, version } => {
                self.log(
                    Warn,
                    "received packets with an unknown protocol version; upgrade one release at a \
                     time",
                    &[("from", &from), ("version", &version)],
                );
            }
        }
    }

    pub(super) fn log_member(&mut self, severity: Severity, message: &'static str, id: MemberId) {
        self.log(severity, message, &[("member", &self.name_of(id)), ("id", &id)]);
    }

    /// The API address of a member, by which people know it. A removed member keeps it. Falls back
    /// to the id.
    pub fn name_of(&self, id: MemberId) -> String {
        let entry = self.gossip.roster().get(&id);
        entry.map_or_else(|| id.to_string(), |entry| entry.addresses.api.to_string())
    }
}
