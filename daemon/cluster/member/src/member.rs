//! The state machine: dispatches each input, runs the inner machines, and collects their outputs.

mod apply_registers;
mod calls;
mod commands;
mod dedup_frames;
mod durability_gate;
mod getters;
mod inbound;
mod membership;
mod peers;
mod periodic;
mod placement;
mod pump;
mod receive;
mod staging;
mod start;
mod sync;
mod tasks;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use gossip::{Gossip, Key, KeyRing};
use model::MemberId;
use rand::rngs::StdRng;
use rpc::{Digests, RegisterKey};

use crate::config::Config;
use crate::counters::Counters;
use crate::events::Events;
use crate::input::{Input, Now, Ticket};
use crate::output::{LogFields, Output, Severity};
use crate::persist::Write;
use crate::registers::Registers;
use crate::stall::StallDetector;
use calls::Calls;
use durability_gate::Gate;
use membership::Membership;
pub use membership::{DuplicateId, FormerPeers};
use peers::Peer;
use periodic::Periodic;
pub use placement::Placement;
use sync::Syncs;

/// One member of a cluster. A standalone member is a cluster of one.
///
/// The driver calls [`Member::handle`] for each pending input (packets before [`Input::Tick`]),
/// then [`Member::poll_output`] until it returns `None`, and then waits for more input or for
/// [`Member::next_timeout`]. Time must not go backwards.
///
/// Nothing is sent until the boot generation of this start is durable.
pub struct Member {
    config: Config,
    now: Now,
    stalls: StallDetector,
    id: MemberId,
    gossip: Gossip,
    /// The digests that gossip currently carries.
    gossip_digests: Digests,
    membership: Membership,
    /// True if a member has appeared, disappeared or become ready since the delivery order was last
    /// updated.
    view_changed: bool,
    registers: Registers,
    /// The registers that have been saved, but are not in effect yet.
    staged: BTreeSet<RegisterKey>,
    events: Events,
    /// Counts the changes to the local tasks.
    tasks_version: u64,
    peers: BTreeMap<MemberId, Peer>,
    calls: Calls,
    gate: Gate,
    syncs: Syncs,
    periodic: Periodic,
    /// Commands that wait for their edit to reach the other members, each with its deadline.
    edits: VecDeque<(Ticket, Duration)>,
    /// Set while disk writes are failing.
    disk_error: Option<String>,
    outputs: VecDeque<Output>,
    counters: Counters,
    rng: StdRng,
}

impl Member {
    pub fn handle(&mut self, now: Now, input: Input) {
        self.advance_to(now);

        let now = self.now.elapsed;
        match input {
            Input::Raise(event) => self.events.raise(event),
            Input::Correct(correction) => self.handle_correction(correction),
            Input::Committed(number) => self.committed(number),
            Input::Attempted { token, outcome } => self.events.attempt_ended(token, outcome),
            Input::Acknowledged { token, outcome } => {
                self.events.acknowledgement_ended(token, &outcome);
            }
            Input::Datagram { from, bytes } => self.handle_datagram(from, &bytes),
            Input::GossipSync { id, from, bytes } => {
                let reply = self.gossip.handle_sync(now, from, &bytes);
                self.outputs.extend(reply.map(|bytes| Output::GossipSyncReply { id, bytes }));
            }
            Input::GossipSyncReply(Some((from, bytes))) => {
                self.gossip.handle_sync_reply(now, from, &bytes);
            }
            Input::GossipSyncReply(None) => self.gossip.handle_sync_failed(),
            Input::Request { id, header, request } => self.handle_request(id, &header, request),
            Input::Answer { id, result } => self.call_ended(id, result),
            Input::Probed { id, result } => self.probe_ended(id, result),
            Input::HungUp { member } => self.direct_probe(member),
            Input::PeerClock(member, wall) => self.note_clock(member, wall),
            Input::IdInUse { seed } => self.membership.duplicates.seed_refused(now, seed),
            Input::Command { ticket, command } => self.command(ticket, command),
            Input::NextCluster(cluster) => self.membership.next_cluster = Some(cluster),
            Input::Offers(from, offers) => {
                for offer in offers {
                    self.events.handle_offer(from, offer);
                }
            }
            Input::RestoreState { topic, id, state } => {
                self.events.restore_state(&topic, &id, state);
            }
            Input::TaskStarted(task) => self.task_started(task),
            Input::TaskEdited(edit) => {
                self.events.note_script_edit(&edit);
                self.events.edit_task(&edit);
            }
            Input::EndAlerts(ending) => self.events.end(&ending),
            Input::TaskProgressed(id, progress) => self.events.set_progress(&id, progress),
            Input::TaskCaughtUp(id) => self.events.task_caught_up(id),
            Input::TaskConfirmed(id, confirmation) => self.task_confirmed(id, confirmation),
            Input::CutOff(is_cut_off) => self.set_cut_off(is_cut_off),
            Input::Slow(slowness) => self.set_slowness(slowness),
            Input::InfluxDbFailsHere(is_failing) => self.events.set_influxdb_failing(is_failing),
            Input::TaskFailed(id) => self.events.task_failed(id),
            Input::HandOverTasks => self.events.set_leaving(true),
            Input::TaskStopped { id, deleted } => self.task_stopped(&id, deleted),
            Input::SharedTasksStopped => self.events.shared_tasks_stopped(),
            Input::Disk(error) => self.disk_changed(error),
            Input::Keys(keys) => {
                self.config.keys = keys;
                self.gossip.set_keys(key_ring(&self.config, self.key()));
            }
            Input::BeginCluster => self.begin_cluster(),
            Input::Rewrite { ticket, records } => self.compact_journal(ticket, &records),
            Input::Stop => self.stop(),
            Input::Tick => self.tick(),
        }

        self.pump();
    }

    /// Returns the next effect. Messages that several inputs produced for one peer are batched into
    /// one call.
    pub fn poll_output(&mut self) -> Option<Output> {
        if self.outputs.is_empty() {
            self.flush_peers();
        }
        self.outputs.pop_front()
    }

    /// The time at which [`Input::Tick`] is due.
    pub fn next_timeout(&self) -> Option<Duration> {
        let timeouts = [
            self.gossip.poll_timeout(),
            self.events.timeout(),
            self.membership.timeout(),
            self.syncs.retry_at,
            Some(self.periodic.timeout()),
            self.edits.front().map(|(_, deadline)| *deadline),
        ];
        timeouts.into_iter().flatten().chain(self.peers.values().filter_map(Peer::due)).min()
    }

    fn advance_to(&mut self, now: Now) {
        self.now = Now { elapsed: self.now.elapsed.max(now.elapsed), ..now };
        self.events.set_now(self.now);
        self.sync_if_stalled();
    }

    fn tick(&mut self) {
        if self.gossip.poll_timeout().is_some_and(|at| at <= self.now.elapsed) {
            self.gossip.handle_timeout(self.now.elapsed);
        }
        self.pump();
        self.follow_reach();
        self.events.tick();
        self.events.forward_acknowledgement(self.contact());
        self.start_next_sync();
        self.periodic_tick();
        self.membership_tick();
    }

    fn persist(&mut self, write: Write) {
        self.outputs.push_back(Output::Persist { number: self.gate.next_write(), write });
    }

    /// Emits an output once all writes so far are durable.
    fn after_writes(&mut self, output: Output) {
        self.gate.hold(self.gate.last_write(), output);
    }

    /// Emits a packet or call. These name the boot generation, so they wait for the first write,
    /// but for no other.
    fn send(&mut self, output: Output) {
        if self.gate.has_started() {
            self.outputs.push_back(output);
        } else {
            self.gate.hold(durability_gate::FIRST_WRITE, output);
        }
    }

    fn log(&mut self, severity: Severity, message: &'static str, fields: LogFields) {
        self.outputs.push_back(Output::log(severity, message, fields));
    }
}

/// The keys in use: the configured ones, or else the cluster's generated key.
fn key_ring(config: &Config, generated: &Key) -> KeyRing {
    if config.keys.all().is_empty() {
        KeyRing::sealed(vec![generated.clone()])
    } else {
        config.keys.clone()
    }
}
