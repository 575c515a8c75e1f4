//! The gossip state machine of one member, which combines failure detector, roster and envelope.

mod failure_detection;
mod inbound;
mod periodic;
mod sync;
pub(crate) mod wire;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use foca::{Foca, PostcardCodec};
use model::wire::encode;
use model::{BootGeneration, ClusterId, MemberId};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::add_and_remove::Admission;
use crate::broadcast::{
    BROADCAST_LIMIT, BroadcastError, Broadcasts, Item, MAX_QUEUED_BROADCASTS, Message,
};
use crate::config::Config;
use crate::counters::Counters;
use crate::identity::Identity;
use crate::log_rate_limit::LogRateLimit;
use crate::output::{Destination, Event, Output};
use crate::packet::{Envelope, KeyRing, NonceSource, PacketKind};
use crate::presence::{MemberView, Presence, Status};
use crate::roster::{Entry, Roster};
use crate::timers::Timers;
use crate::timing_by_size::silence_limit;
use failure_detection::{FollowUp, PROBE_PERIOD, new_detector};

/// Longest push/pull body, in bytes.
pub const SYNC_LIMIT: usize = 20 << 20;
/// Longest digest blob, in bytes.
pub const DIGESTS_LIMIT: usize = 4 << 20;

type Detector = Foca<Identity, PostcardCodec, StdRng, Broadcasts>;

/// Cluster membership as one member sees it.
///
/// Time is a [`Duration`] since an arbitrary origin and must not go backwards. The driver loops:
/// 1. Pass in all inputs: [`Gossip::handle_datagram`] for each waiting datagram,
///    [`Gossip::handle_sync`], [`Gossip::handle_sync_reply`], [`Gossip::boot_persisted`], and
///    commands. Call [`Gossip::handle_timeout`] last, so that a member that was paused reads the
///    responses to its probes before it suspects others.
/// 2. Drain [`Gossip::poll_output`]: persist first, then send, then notify.
/// 3. Wait for input or until [`Gossip::poll_timeout`], whichever comes first.
///
/// Getters never change anything. After [`Gossip::stop`] nothing more is sent.
pub struct Gossip {
    config: Config,
    roster: Roster,
    envelope: Envelope,
    detector: Detector,
    broadcasts: Broadcasts,
    broadcast_number: u64,
    timers: Timers,
    /// Picks peers and varies the timers. The detector has a generator of its own.
    rng: StdRng,
    presence: BTreeMap<MemberId, Presence>,
    started: Duration,
    /// Cluster size that the detector is tuned for.
    tuned_for: usize,
    digests: Vec<u8>,
    outputs: VecDeque<Output>,
    follow_up: FollowUp,
    counters: Counters,
    phase: Phase,
    /// Time of the last notice to each member.
    noticed: BTreeMap<MemberId, Duration>,
    /// Time of the last unscheduled push/pull with each member.
    synced: BTreeMap<MemberId, Duration>,
    /// Addresses for which an unknown version was reported.
    unknown_versions: BTreeSet<IpAddr>,
    refused: LogRateLimit<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Running,
    Leaving {
        since: Duration,
    },
    /// Waits for [`Gossip::boot_persisted`] of this generation.
    Muted(BootGeneration),
    Stopped,
}

impl Gossip {
    /// Starts gossip and announces this member to the known members. `roster` is the persisted one,
    /// or empty; this member's entry is created or updated. The same seed and inputs give the
    /// same outputs.
    pub fn new(
        config: Config,
        mut roster: Roster,
        seed: u64,
        nonces: Box<dyn NonceSource>,
        now: Duration,
    ) -> Self {
        let Config { member, boot, cluster, .. } = config;
        let changed = roster.update_own(member, &config.addresses, &config.roles, &config.location);
        let mut rng = StdRng::seed_from_u64(seed);
        let (detector, broadcasts) = new_detector(&config, 0, roster.size(), &mut rng);
        let mut machine = Self {
            envelope: Envelope::new(member, boot, cluster, config.keys.clone(), nonces),
            detector,
            tuned_for: roster.size(),
            config,
            roster,
            broadcasts,
            broadcast_number: 0,
            timers: Timers::default(),
            rng,
            presence: BTreeMap::new(),
            started: now,
            digests: Vec::new(),
            outputs: VecDeque::new(),
            follow_up: FollowUp::default(),
            counters: Counters::default(),
            phase: Phase::Running,
            noticed: BTreeMap::new(),
            synced: BTreeMap::new(),
            unknown_versions: BTreeSet::new(),
            refused: LogRateLimit::new(),
        };
        if changed {
            machine.outputs.push_back(Output::RosterChanged);
        }
        if let Some(epoch) = machine.roster.removed(&member) {
            // This member was removed, but stopped before it had reset itself.
            machine.event(Event::OwnRemoval { epoch, by: None });
        }
        machine.begin(now);
        machine
    }

    /// Returns when to call [`Gossip::handle_timeout`] next, or `None` once stopped.
    pub fn poll_timeout(&self) -> Option<Duration> {
        if self.phase == Phase::Stopped { None } else { self.timers.next_due() }
    }

    /// Returns the next effect. Call it until it returns `None`.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    // Getters.

    pub fn roster(&self) -> &Roster {
        &self.roster
    }

    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// All members that are not removed, including this one, in join order.
    pub fn members(&self) -> Vec<MemberView> {
        self.roster.in_join_order().into_iter().map(|(id, entry)| self.view(*id, entry)).collect()
    }

    /// Returns `None` if the member is not in the roster.
    pub fn status(&self, id: &MemberId) -> Option<Status> {
        let entry = self.roster.get(id)?;
        Some(if entry.removed { Status::Left } else { self.live_status(id) })
    }

    /// True if a member is active, but has long been heard only indirectly, through other members.
    pub fn is_unheard(&self, now: Duration, id: &MemberId) -> bool {
        let limit = silence_limit(self.roster.size(), PROBE_PERIOD);
        self.presence.get(id).is_some_and(|seen| {
            seen.status().is_active() && now > seen.heard.max(seen.since) + limit
        })
    }

    /// True if a member will soon be declared down unless it refutes the suspicion.
    pub fn suspects(&self, id: &MemberId) -> bool {
        self.presence.get(id).is_some_and(|seen| seen.suspect)
    }

    /// Returns a member's boot generation, or `None` if it was not heard from since the start.
    pub fn boot_of(&self, id: &MemberId) -> Option<BootGeneration> {
        if *id == self.config.member {
            return Some(self.config.boot);
        }
        self.presence.get(id)?.boot
    }

    /// Returns the gossip address of a member that is not removed.
    pub fn destination(&self, id: &MemberId) -> Option<Destination> {
        let entry = self.roster.live(id)?;
        Some(Destination { member: *id, address: entry.addresses.gossip.clone() })
    }

    fn live_status(&self, id: &MemberId) -> Status {
        if *id == self.config.member {
            let leaving = matches!(self.phase, Phase::Leaving { .. });
            return if leaving { Status::Leaving } else { Status::Alive };
        }
        self.presence.get(id).map_or(Status::Failed, Presence::status)
    }

    fn view(&self, id: MemberId, entry: &Entry) -> MemberView {
        let seen = self.presence.get(&id);
        let since = match self.phase {
            Phase::Leaving { since } if id == self.config.member => since,
            _ => seen.map_or(self.started, |seen| seen.since),
        };
        MemberView {
            id,
            entry: entry.clone(),
            status: self.live_status(&id),
            suspect: seen.is_some_and(|seen| seen.suspect),
            since,
            boot: self.boot_of(&id),
        }
    }

    // Commands.

    /// Replaces the digest blob that push/pulls carry. If it exceeds [`DIGESTS_LIMIT`], keeps
    /// the old one and returns false.
    pub fn set_digests(&mut self, bytes: Vec<u8>) -> bool {
        let fits = bytes.len() <= DIGESTS_LIMIT;
        if fits {
            self.digests = bytes;
        }
        fits
    }

    /// Sends a small payload to all members. Delivery is likely but not guaranteed, so the caller
    /// must be able to repair a loss by push/pull.
    ///
    /// # Errors
    /// [`BroadcastError::TooLong`] if the payload exceeds [`BROADCAST_LIMIT`], and
    /// [`BroadcastError::Full`] if too many are waiting. Nothing is sent then.
    pub fn broadcast(&mut self, bytes: &[u8]) -> Result<(), BroadcastError> {
        if bytes.len() > BROADCAST_LIMIT {
            return Err(BroadcastError::TooLong);
        }
        self.spread(Message::Data(bytes.to_vec()))
    }

    fn spread(&mut self, message: Message) -> Result<(), BroadcastError> {
        if self.detector.custom_broadcast_backlog() >= MAX_QUEUED_BROADCASTS {
            self.counters.dropped_broadcast += 1;
            return Err(BroadcastError::Full);
        }
        self.broadcast_number += 1;
        let Config { member: origin, boot, .. } = self.config;
        let item = Item { origin, boot, number: self.broadcast_number, message };
        if self.detector.add_broadcast(&encode(&item)).is_err() {
            self.counters.detector_errors += 1;
        }
        Ok(())
    }

    /// Merges an admission from [`crate::plan_add`]. The caller pushes its records to all members.
    pub fn admit(&mut self, now: Duration, admission: &Admission) {
        self.merge_roster(now, admission.records());
    }

    /// Announces that this member is about to stop, so others show it as `leaving`. Gossip
    /// continues until [`Gossip::stop`].
    pub fn leave(&mut self, now: Duration) {
        if self.phase != Phase::Running {
            return;
        }
        self.phase = Phase::Leaving { since: now };
        // If too many broadcasts are waiting, others notice the stop later.
        let _ = self.spread(Message::Leaving);
        self.detect(now, |detector, effects| detector.gossip(effects));
    }

    /// Notifies a few members that this one is down, then sends nothing more. The member stays in
    /// the roster and shows as `failed` until its next start.
    pub fn stop(&mut self, now: Duration) {
        if self.phase == Phase::Stopped {
            return;
        }
        self.detect(now, |detector, effects| detector.leave_cluster(effects));
        self.phase = Phase::Stopped;
    }

    /// Declares a member down whose process is known to be gone, and notifies others at once. This
    /// skips the seconds that a suspect has to refute.
    pub fn declare_down(&mut self, now: Duration, id: &MemberId) {
        let boot = self.boot_of(id);
        self.forget_members(now, |_, identity| identity.id == *id && Some(identity.boot) == boot);
    }

    pub fn set_keys(&mut self, keys: KeyRing) {
        self.envelope.keys = keys;
    }

    /// Switches to another cluster: with that cluster's roster after being added, or with an empty
    /// roster and a new cluster id after a removal. The boot generation stays.
    pub fn change_cluster(&mut self, now: Duration, cluster: ClusterId, roster: Roster) {
        let renewals = self.detector.identity().renewals.saturating_add(1);
        self.config.cluster = cluster;
        self.envelope.change_cluster(cluster);
        self.roster = roster;
        self.correct_own_entry();
        self.tuned_for = self.roster.size();
        let (detector, broadcasts) =
            new_detector(&self.config, renewals, self.tuned_for, &mut self.rng);
        self.detector = detector;
        self.broadcasts = broadcasts;
        self.timers = Timers::default();
        self.presence.clear();
        self.noticed.clear();
        self.synced.clear();
        self.started = now;
        self.outputs.push_back(Output::RosterChanged);
        self.begin(now);
    }

    /// Reports that the generation from [`Output::PersistBoot`] is durable, and resumes with it.
    pub fn boot_persisted(&mut self, now: Duration, generation: BootGeneration) {
        if self.phase != Phase::Muted(generation) {
            return;
        }
        self.phase = Phase::Running;
        self.config.boot = generation;
        self.envelope.boot = generation;
        self.event(Event::BootAdopted(generation));
        let own = Identity { id: self.config.member, boot: generation, renewals: 0 };
        self.detect(now, |detector, effects| detector.change_identity(own, effects));
        self.reconnect(now, periodic::RECONNECTS);
    }

    /// Requests a higher boot generation if a peer knows a later one than this member's disk does.
    fn adopt_boot_above(&mut self, known: BootGeneration) {
        if known <= self.config.boot || !matches!(self.phase, Phase::Running) {
            return;
        }
        let generation = BootGeneration(known.0.saturating_add(1));
        self.phase = Phase::Muted(generation);
        self.outputs.push_back(Output::PersistBoot(generation));
    }

    fn event(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }

    /// Makes this member's roster entry match its configuration.
    fn correct_own_entry(&mut self) {
        let Config { member, addresses, roles, location, .. } = &self.config;
        self.roster.update_own(*member, addresses, roles, location);
    }

    /// True if the detector considers another member active.
    fn is_active(&self, id: &MemberId) -> bool {
        self.presence.get(id).is_some_and(|seen| seen.active)
    }

    fn is_silent(&self) -> bool {
        matches!(self.phase, Phase::Muted(_) | Phase::Stopped)
    }

    fn send(&mut self, to: Destination, kind: PacketKind, body: &[u8]) {
        if self.is_silent() {
            return;
        }
        let bytes = self.envelope.wrap(kind, body);
        if kind == PacketKind::SyncRequest {
            self.outputs.push_back(Output::Sync { to, bytes });
        } else {
            self.counters.bytes_out += bytes.len() as u64;
            self.outputs.push_back(Output::Datagram { to, bytes });
        }
    }
}
