//! The simulated world: machines, network, disks, clocks and a receiver, all driven by one seed.
//!
//! Invariant: nothing here reads a clock or entropy; the same seed and commands give the same
//! trace.

mod decisions;
mod edits;
mod execute;
mod flush;
mod operate;
mod queries;
mod send;
mod takeover;
mod tasks;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use gossip::{Addresses, Key, SeededNonces};
use member::{
    CallId, Command, CommandError, Config, Done, Identity, InboundId, Input, LogLine, Member,
    NewCluster, Now, Severity, Ticket, WriteNumber, stored_boot,
};
use model::{BootGeneration, ClusterId, MemberId, Str};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::agenda::Agenda;
use crate::beliefs::receivers::Receivers;
use crate::check::Checks;
use crate::counts::Counts;
use crate::fleet::Batch;
use crate::influxdb::InfluxDb;
use crate::machine::Machine;
use crate::network::Network;
use crate::observed::{EventName, Observed};
use crate::receiver::Receiver;
use crate::runner::{Job, Runner};
use crate::write::{Destination, SPREADS, Write};
pub(crate) use operate::{COMES_AND_GOES, handler};
use takeover::DaemonCall;
use tasks::Data;
pub(crate) use tasks::{PLACEMENT_DELAY, SNAPSHOT_INTERVAL};

/// Once the journal has this many records, its older half is rewritten.
const SEGMENT: usize = 20_000;
/// Interval at which a write to a full disk is retried.
const TRY_AGAIN: Duration = Duration::from_millis(100);

/// Settings of all members.
#[derive(Clone, Debug)]
pub struct Settings {
    /// `[alert] redundancy`.
    pub redundancy: usize,
    /// `[alert] delay-per-member`.
    pub delay: Duration,
    /// `[alert] delivery-timeout`.
    pub delivery_timeout: Duration,
    /// `[cluster] task-members`.
    pub task_members: usize,
    /// The number of zones, which the machines are in by turns.
    pub zones: usize,
    pub destination: Destination,
    /// A write normally reaches each member at some moment within this time.
    pub spread: Duration,
    /// Keep a readable log of the run.
    pub narrate: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            redundancy: 0,
            delay: Duration::from_secs(10),
            delivery_timeout: Duration::from_hours(1),
            task_members: 0,
            zones: 1,
            destination: Destination::default(),
            spread: SPREADS[0],
            narrate: false,
        }
    }
}

impl Settings {
    pub(crate) fn has_influxdb(&self) -> bool {
        self.destination != Destination::Cluster
    }

    pub(crate) fn has_subscriptions(&self) -> bool {
        self.destination == Destination::Influxdb
    }

    /// The longest time that a stored point waits for the next poll.
    pub(crate) fn poll_delay(&self) -> Duration {
        let polls = self.destination == Destination::Polled;
        if polls { sources::POLL_INTERVAL.to_std() } else { Duration::ZERO }
    }

    pub(crate) fn zone_of(&self, machine: usize) -> usize {
        machine % self.zones
    }
}

/// A scheduled event. The first two numbers are the machine and its [`Machine::life`].
pub(crate) enum Happening {
    Input(usize, u64, Input),
    Commit(usize, u64, WriteNumber),
    Wake(usize, u64),
    Job(usize, u64, Job),
    /// A call that a process answers without its member arrives.
    Call(DaemonCall),
    /// The writer with this number flushes.
    Flush(usize),
    /// A request arrives that its writer has given up.
    Abandoned(Arc<Batch>),
    /// A write arrives at a machine.
    Write(usize, Write),
    /// The shutdown timeout has expired.
    Overdue(usize, u64),
    /// The deadline of a call has passed.
    Lost(u64),
    /// The receiver accepts an attempt of a machine for a handler.
    Arrival(usize, EventName, Str),
    /// The receiver finally refuses such an attempt.
    Refusal(usize, EventName, Str),
    /// The receiver takes the message of a handler with `notify`.
    Message(usize, Box<notify::Attempt>),
}

/// A request that waits for its response.
#[derive(Clone, Debug)]
struct OpenRequest {
    caller: usize,
    /// The [`Machine::life`] of the caller.
    life: u64,
    kind: RequestKind,
}

/// An event that a process has raised, and that becomes durable with `write`.
struct UnsavedEvent {
    machine: usize,
    life: u64,
    write: WriteNumber,
    name: EventName,
}

/// The kind of request that waits for a response.
#[derive(Clone, Debug)]
pub(crate) enum RequestKind {
    Call(CallId, rpc::Call),
    Sync,
}

/// A point at which a scenario can kill a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trap {
    /// Just before it sends an event.
    Attempt,
    /// When the receiver has the event, before the member can report it as done.
    Arrival,
}

pub struct World {
    /// Time since the start of the simulation.
    pub(crate) now: Duration,
    pub(crate) machines: Vec<Machine>,
    pub(crate) network: Network,
    pub(crate) influxdb: InfluxDb,
    pub(crate) receiver: Receiver,
    /// If set, these get all attempts in place of `receiver`.
    pub(crate) receivers: Option<Receivers>,
    pub observed: Observed,
    pub(crate) checks: Checks,
    /// The first process that reaches this point is killed.
    pub(crate) trap: Option<Trap>,
    /// The log that [`Settings::narrate`] turns on.
    pub(crate) story: Vec<(Duration, String)>,
    /// Results of commands, by ticket.
    pub(crate) results: BTreeMap<u64, Result<Done, CommandError>>,
    /// `None` until tasks are defined. Scenarios and measurements have none, and raise events
    /// themselves.
    pub(crate) data: Option<Data>,
    pub(crate) settings: Settings,
    agenda: Agenda<Happening>,
    rng: StdRng,
    /// The last number that was used as a ticket or as an id of any kind.
    number: u64,
    inbound: BTreeMap<u64, OpenRequest>,
    /// Open connections (caller, callee): a call was made, and both processes are still running.
    links: BTreeSet<(usize, usize)>,
    unsaved: Vec<UnsavedEvent>,
    /// A hash of everything that happened. The same seed and commands give the same hash.
    pub(crate) trace: u64,
    /// Decisions of processes that have exited.
    decided: Counts,
    /// Bytes sent over the network.
    pub(crate) bytes: u64,
}

/// Prints the story of a run that panics.
impl Drop for World {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let _ = writeln!(std::io::stderr(), "{}", self.story_text());
        }
    }
}

/// The member id of a machine's first disk.
pub(crate) fn member_id(n: usize) -> MemberId {
    format!("00000000-0000-4000-8000-{:012x}", n + 1).parse().expect("valid")
}

pub(crate) fn cluster_id(n: u64) -> ClusterId {
    format!("10000000-0000-4000-8000-{n:012x}").parse().expect("valid")
}

/// The id and key for a new cluster of one member.
pub(crate) fn new_cluster(n: u64) -> NewCluster {
    let mut key = [1; 32];
    key[..8].copy_from_slice(&n.to_le_bytes());
    NewCluster { id: cluster_id(n), key: Key::new(key) }
}

pub(crate) fn addresses(n: usize) -> Addresses {
    Addresses {
        gossip: format!("m{n}:9090").into(),
        rpc: format!("m{n}:9091").into(),
        api: format!("m{n}:9092").into(),
    }
}

/// The address that a machine's packets come from.
pub(crate) fn source(n: usize) -> SocketAddr {
    let [_, b, c, d] = (n as u32).to_be_bytes();
    SocketAddr::from(([10, b, c, d], 9090))
}

/// Returns the machine and port of an address with a name or an IP.
pub(crate) fn machine_at(address: &str) -> Option<(usize, u16)> {
    let (host, port) = address.rsplit_once(':')?;
    let port = port.parse().ok()?;
    if let Some(n) = host.strip_prefix('m') {
        return Some((n.parse().ok()?, port));
    }
    let ip: std::net::Ipv4Addr = host.parse().ok()?;
    let [_, b, c, d] = ip.octets();
    Some((usize::from(b) << 16 | usize::from(c) << 8 | usize::from(d), port))
}

impl World {
    /// Starts this many machines, each as a standalone member.
    pub(crate) fn new(seed: u64, members: usize, settings: Settings) -> Self {
        let mut world = Self {
            now: Duration::from_secs(1),
            machines: (0..members).map(|n| Machine::new(member_id(n), n as u64)).collect(),
            network: Network::default(),
            influxdb: InfluxDb::default(),
            receiver: Receiver::Well,
            receivers: None,
            observed: Observed { poll_delay: settings.poll_delay(), ..Observed::default() },
            checks: Checks::default(),
            trap: None,
            story: Vec::new(),
            results: BTreeMap::new(),
            data: None,
            settings,
            agenda: Agenda::new(),
            rng: StdRng::seed_from_u64(seed),
            number: 1000,
            inbound: BTreeMap::new(),
            links: BTreeSet::new(),
            unsaved: Vec::new(),
            trace: seed,
            decided: Counts::default(),
            bytes: 0,
        };
        for n in 0..members {
            world.start(n);
        }
        world
    }

    /// Starts all machines and makes one cluster of them.
    ///
    /// # Panics
    /// If a member cannot be added.
    pub fn formed(seed: u64, members: usize, settings: Settings) -> Self {
        let mut world = Self::new(seed, members, settings);
        for n in 1..members {
            let added = world.add(0, n);
            assert!(matches!(added, Some(Ok(_))), "failed to add m{n}: {added:?}");
        }
        world
    }

    /// Adds these bytes and the time to the hash of the run.
    pub(crate) fn note(&mut self, what: &[u8]) {
        let at = self.now.as_nanos() as u64;
        self.trace = xxh3_64_with_seed(what, self.trace ^ at);
    }

    /// Adds a line to the story.
    pub(crate) fn say(&mut self, line: impl FnOnce() -> String) {
        if self.settings.narrate {
            self.story.push((self.now, line()));
        }
    }

    pub(crate) fn story_text(&self) -> String {
        let line = |(at, line): &(Duration, String)| format!("{:>9.3}s {line}\n", at.as_secs_f64());
        self.story.iter().map(line).collect()
    }

    pub(crate) fn schedule(&mut self, after: Duration, happening: Happening) {
        self.agenda.add(self.now + after, happening);
    }

    /// Reads the clocks of a process. The monotonic clock starts with the process.
    fn moment(&self, n: usize) -> Now {
        let machine = &self.machines[n];
        Now { elapsed: self.now.saturating_sub(machine.since), wall: machine.wall(self.now) }
    }

    /// Starts the process of a machine from its disk.
    pub(crate) fn start(&mut self, n: usize) {
        if self.machines[n].member.is_some() {
            return;
        }
        self.number += 1;
        let next_cluster = new_cluster(self.number);
        let seed = self.rng.next_u64();
        let machine = &mut self.machines[n];
        machine.life += 1;
        machine.since = self.now;
        machine.wake = None;
        machine.paused = None;
        machine.stopping = false;
        machine.rewriting = None;
        machine.positions = alert::Positions::default();
        machine.runner = Runner::new(seed);
        machine.was_stopped = std::mem::take(&mut machine.disk.is_stopped);
        let member = self.process(n, next_cluster, seed);
        self.machines[n].member = Some(member);
        self.say(|| format!("m{n} starts"));
        self.note(&[b's', n as u8]);
        self.drain(n);
        self.start_runner(n);
    }

    /// Creates a process from a machine's disk.
    fn process(&self, n: usize, next_cluster: NewCluster, seed: u64) -> Member {
        let machine = &self.machines[n];
        let moment = self.moment(n);
        let stored = machine.disk.stored();
        let unix_ms = u64::try_from(moment.wall.0).unwrap_or_default() / 1_000_000;
        let boot =
            BootGeneration::next(stored_boot(&stored).expect("a member wrote this disk"), unix_ms);
        let cluster = new_cluster(machine.cluster);
        let identity = Identity { member: machine.id, cluster, next_cluster, boot };
        let mut config = Config::new(addresses(n));
        config.redundancy = self.settings.redundancy;
        config.delay_per_member = self.settings.delay;
        config.delivery_timeout = self.settings.delivery_timeout;
        config.full_sync_interval = Duration::from_mins(5);
        config.task_members = self.settings.task_members;
        config.location.zone = format!("z{}", self.settings.zone_of(n)).into();
        config.seed = seed;
        let nonces = Box::new(SeededNonces::new(seed));
        Member::new(config, identity, &stored, nonces, moment).expect("a member wrote this disk")
    }

    /// Passes an input to a process. A paused process gets it when it resumes.
    pub(crate) fn input(&mut self, n: usize, input: Input) {
        let moment = self.moment(n);
        let machine = &mut self.machines[n];
        if let Some(waiting) = &mut machine.paused {
            waiting.push_back(input);
            return;
        }
        let Some(member) = machine.member.as_mut() else { return };
        member.handle(moment, input);
        self.drain(n);
    }

    /// Runs the next event. Returns false if none is due by `until`.
    fn step(&mut self, until: Duration) -> bool {
        let Some((at, happening)) = self.agenda.pop(until) else { return false };
        self.now = self.now.max(at);

        // Whatever was scheduled for an earlier life of a machine has ended with that process.
        match happening {
            Happening::Input(n, life, input) => {
                if self.machines[n].life == life {
                    self.note(&[b'i', n as u8]);
                    self.input(n, input);
                }
            }
            Happening::Wake(n, life) => self.wake(n, life),
            Happening::Overdue(n, life) => {
                if self.machines[n].life == life {
                    self.kill(n);
                }
            }
            Happening::Job(n, life, job) => {
                if self.machines[n].life == life {
                    self.note(&[b'j', n as u8]);
                    self.work(n, job);
                }
            }
            Happening::Call(call) => self.serve_daemon(call),
            Happening::Flush(host) => self.flush(host),
            Happening::Abandoned(batch) => {
                self.post(&batch);
            }
            Happening::Write(n, write) => {
                if !self.network.offline.contains(&n) {
                    self.work(n, Job::Write(write));
                }
            }
            Happening::Commit(n, life, number) => self.commit(n, life, number),
            Happening::Lost(id) => {
                if let Some(OpenRequest { caller: n, life, kind }) = self.inbound.remove(&id) {
                    let input = match kind {
                        RequestKind::Call(id, ..) => {
                            let result = Err(member::CallError::Lost("no answer".into()));
                            Input::Answer { id, result }
                        }
                        RequestKind::Sync => Input::GossipSyncReply(None),
                    };
                    self.schedule(Duration::ZERO, Happening::Input(n, life, input));
                }
            }
            Happening::Arrival(n, name, handler) => self.arrive(n, name, handler),
            Happening::Message(n, attempt) => {
                self.message_arrives(n, attempt.handler, &attempt.event);
            }
            Happening::Refusal(n, name, handler) => self.refuse(n, &name, handler),
        }
        true
    }

    fn wake(&mut self, n: usize, life: u64) {
        let machine = &mut self.machines[n];
        if machine.life != life || machine.wake.is_none_or(|wake| wake > self.now) {
            return;
        }
        machine.wake = None;
        if machine.paused.is_none() {
            self.note(&[b'w', n as u8]);
            self.input(n, Input::Tick);
        }
    }

    fn commit(&mut self, n: usize, life: u64, number: WriteNumber) {
        let machine = &mut self.machines[n];
        if machine.life != life || machine.member.is_none() {
            return;
        }
        if machine.disk.full {
            self.schedule(TRY_AGAIN, Happening::Commit(n, life, number));
            return;
        }
        machine.disk.sync(number);
        let is_saved = |event: &mut UnsavedEvent| {
            event.machine == n && event.life == life && event.write <= number
        };
        for event in self.unsaved.extract_if(.., is_saved) {
            self.observed.event(&event.name).accepted.get_or_insert((self.now, n));
        }
        self.note(&[b'c', n as u8]);
        self.input(n, Input::Committed(number));
        self.rewrite(n);
    }

    /// Rewrites the journal's oldest half once it is long.
    fn rewrite(&mut self, n: usize) {
        let machine = &mut self.machines[n];
        if machine.rewriting.is_none() && machine.disk.journal.len() > SEGMENT {
            let records = machine.disk.journal[..SEGMENT / 2].to_vec();
            machine.rewriting = Some(records.len());
            self.input(n, Input::Rewrite { ticket: Ticket(0), records });
        }
    }

    pub fn run(&mut self, time: Duration) {
        let until = self.now + time;
        while self.step(until) {}
        self.now = self.now.max(until);
    }

    /// Runs until a condition holds, for at most `limit`. Tests it after every event.
    pub(crate) fn run_until(&mut self, limit: Duration, holds: impl Fn(&Self) -> bool) {
        let until = self.now + limit;
        while !holds(self) {
            if !self.step(until) {
                self.now = self.now.max(until);
                return;
            }
        }
    }

    /// Like [`Self::run_until`], but tests an expensive condition only at an interval. Returns the
    /// elapsed time.
    pub(crate) fn poll(
        &mut self,
        interval: Duration,
        limit: Duration,
        holds: impl Fn(&Self) -> bool,
    ) -> Duration {
        let mut elapsed = Duration::ZERO;
        while elapsed < limit && !holds(self) {
            self.run(interval);
            elapsed += interval;
        }
        elapsed
    }

    fn logged(&mut self, n: usize, line: &LogLine) {
        if self.settings.narrate && line.severity >= Severity::Info {
            let machine = |id: &str| id.parse().ok().and_then(|id| self.machine_of(id));
            let named =
                |value: &String| machine(value).map_or_else(|| value.clone(), |n| format!("m{n}"));
            let fields =
                line.fields.iter().map(|(name, value)| format!(" {name}={}", named(value)));
            let fields: String = fields.collect();
            self.say(|| format!("m{n}: {}{fields}", line.message));
        }
    }

    /// Starts a command and returns its ticket.
    pub(crate) fn command(&mut self, n: usize, command: Command) -> u64 {
        self.number += 1;
        let ticket = self.number;
        self.input(n, Input::Command { ticket: Ticket(ticket), command });
        ticket
    }

    /// Runs a command to its end. Returns `None` if it takes more than two minutes.
    pub(crate) fn command_now(
        &mut self,
        n: usize,
        command: Command,
    ) -> Option<Result<Done, CommandError>> {
        let ticket = self.command(n, command);
        self.wait_for(ticket);
        self.results.remove(&ticket)
    }

    /// Runs until a command has ended, for at most two minutes.
    pub(crate) fn wait_for(&mut self, ticket: u64) {
        self.run_until(Duration::from_mins(2), |world| world.results.contains_key(&ticket));
    }

    pub(crate) fn inbound_id(&mut self, n: usize, life: u64, kind: RequestKind) -> InboundId {
        self.number += 1;
        self.inbound.insert(self.number, OpenRequest { caller: n, life, kind });
        InboundId(self.number)
    }
}
