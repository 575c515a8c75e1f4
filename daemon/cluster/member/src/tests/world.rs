//! A small deterministic world for complete members: a network with latency, disks that commit
//! late, and receivers that count. The `sim` crate has a larger one with faults.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Event, HandlerSpec};
use gossip::{Addresses, SeededNonces};
use model::{BootGeneration, ClusterId, MemberId, Str, Time};
use notify::{AlertUpdate, Outcome};
use rpc::{RegisterKey, decode_answer, decode_request, encode_answer, encode_request};
use xxhash_rust::xxh3::Xxh3;

use crate::*;

/// The time until a write is durable.
const COMMIT: Duration = Duration::from_millis(1);
/// Wall time of the world's origin.
pub(super) const EPOCH: i64 = 1_600_000_000_000_000_000;

pub(super) struct World {
    pub(super) now: Duration,
    pub(super) nodes: Vec<Node>,
    pub(super) queue: BTreeMap<(Duration, u64), Happening>,
    /// Orders the happenings that are due at the same time.
    number: u64,
    /// (member, handler, event id, event time) of each attempt.
    pub(super) sent: Vec<(usize, String, String, i64)>,
    /// The event and the handler of each attempt.
    pub(super) attempts: Vec<(Arc<Event>, Arc<notify::Handler>)>,
    pub(super) results: BTreeMap<u64, Result<Done, CommandError>>,
    /// One-way latency between two members.
    pub(super) latency: Duration,
    pub(super) cut: BTreeSet<(usize, usize)>,
    /// Gossip addresses that refuse connections.
    pub(super) undialable: BTreeSet<String>,
    /// Members to which all calls time out. They still gossip, and make calls themselves.
    pub(super) loses_calls: BTreeSet<usize>,
    /// Members of a newer release, whose responses the others cannot decode.
    pub(super) newer: BTreeSet<usize>,
    /// The receiver's response.
    pub(super) outcome: Outcome,
    /// Replaces `outcome` for receivers that look at each attempt.
    pub(super) respond: Option<Respond>,
    /// The pager's response to an acknowledgement. `None` if it hangs.
    pub(super) pager_outcome: Option<Outcome>,
    /// The requests to acknowledge an incident, in order.
    pub(super) forwarded: Vec<Forwarded>,
    inbound: BTreeMap<u64, (usize, u64, Back)>,
    /// The calls that each member has made.
    pub(super) called: BTreeMap<(usize, CallId), rpc::Call>,
    pub(super) config: fn(&mut Config),
    /// The host that each member runs on.
    pub(super) hosts: Vec<usize>,
}

/// Gives the response to an attempt at a time.
type Respond = Box<dyn FnMut(Duration, &notify::Attempt, &notify::Handler) -> Outcome>;

/// A request to acknowledge an incident.
pub(super) struct Forwarded {
    pub(super) member: usize,
    token: notify::Token,
    pub(super) event: Arc<Event>,
    pub(super) outcome: Option<Outcome>,
    /// If the request was cancelled, the number of notifications that were attempted before that.
    pub(super) cancelled_after: Option<usize>,
}

pub(super) struct Node {
    pub(super) id: MemberId,
    pub(super) member: Option<Member>,
    /// Counts starts. Inputs for an earlier start are dropped.
    pub(super) life: u64,
    /// Counts the ids generated for this member, independently of the others.
    given: u64,
    /// Hash of all inputs of the member, for tests that compare histories.
    pub(super) inputs: Option<Xxh3>,
    rows: BTreeMap<StoreKey, Vec<u8>>,
    pub(super) journal: Vec<Vec<u8>>,
    unsynced: Vec<(WriteNumber, Write)>,
    wake: Option<Duration>,
    pub(super) log: Vec<LogLine>,
    pub(super) history: Vec<AlertUpdate>,
    pub(super) saved: Vec<(RegisterKey, Str)>,
    pub(super) stopped: bool,
    pub(super) disk_full: bool,
}

/// The destination of a response.
#[derive(Clone, Debug)]
enum Back {
    Call(CallId, rpc::Call),
    Sync,
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "most happenings are inputs")]
pub(super) enum Happening {
    Input(usize, u64, Input),
    Commit(usize, u64, WriteNumber),
    Wake(usize, u64),
    Lost(u64),
}

pub(crate) fn member_id(n: usize) -> MemberId {
    format!("00000000-0000-4000-8000-{:012x}", n + 1).parse().expect("valid")
}

fn cluster_id(n: u64) -> ClusterId {
    format!("10000000-0000-4000-8000-{n:012x}").parse().expect("valid")
}

pub(super) fn new_cluster(n: u64) -> NewCluster {
    let mut key = [1; 32];
    key[..8].copy_from_slice(&n.to_le_bytes());
    NewCluster { id: cluster_id(n), key: gossip::Key::new(key) }
}

fn addresses(n: usize) -> Addresses {
    Addresses {
        gossip: format!("m{n}:9090").into(),
        rpc: format!("m{n}:9091").into(),
        api: format!("m{n}:9092").into(),
    }
}

fn node_of(address: &str) -> Option<usize> {
    address.strip_prefix('m')?.split(':').next()?.parse().ok()
}

impl World {
    pub(super) fn new(members: usize) -> Self {
        Self::with(members, |_| {})
    }

    pub(super) fn with(members: usize, config: fn(&mut Config)) -> Self {
        let mut world = Self {
            now: Duration::from_secs(1),
            nodes: Vec::new(),
            queue: BTreeMap::new(),
            number: 0,
            sent: Vec::new(),
            attempts: Vec::new(),
            results: BTreeMap::new(),
            cut: BTreeSet::new(),
            undialable: BTreeSet::new(),
            loses_calls: BTreeSet::new(),
            newer: BTreeSet::new(),
            latency: Duration::from_micros(500),
            outcome: Outcome::Delivered,
            respond: None,
            pager_outcome: Some(Outcome::Delivered),
            forwarded: Vec::new(),
            inbound: BTreeMap::new(),
            called: BTreeMap::new(),
            config,
            hosts: (0..members).collect(),
        };
        for n in 0..members {
            world.nodes.push(Node {
                id: member_id(n),
                member: None,
                life: 0,
                given: 0,
                inputs: None,
                rows: BTreeMap::new(),
                journal: Vec::new(),
                unsynced: Vec::new(),
                wake: None,
                log: Vec::new(),
                history: Vec::new(),
                saved: Vec::new(),
                stopped: false,
                disk_full: false,
            });
            world.start(n);
        }
        world
    }

    /// A cluster made by adding all members to the first.
    pub(super) fn cluster(members: usize) -> Self {
        Self::cluster_with(members, |_| {})
    }

    pub(super) fn cluster_with(members: usize, config: fn(&mut Config)) -> Self {
        let mut world = Self::with(members, config);
        for n in 1..members {
            let result = world.command(0, Command::AddMember { rpc_address: addresses(n).rpc });
            assert_eq!(result, Ok(Done::Added(member_id(n))));
        }
        world.run(Duration::from_secs(5));
        world
    }

    pub(super) fn now(&self) -> Now {
        Now { elapsed: self.now, wall: Time(EPOCH + self.now.as_nanos() as i64) }
    }

    /// Starts the process from its disk.
    pub(super) fn start(&mut self, n: usize) {
        let now = self.now();
        let next_cluster = new_cluster(self.number_for(n));
        let node = &mut self.nodes[n];
        node.life += 1;
        let stored = Stored {
            rows: node.rows.iter().map(|(k, v)| (k.clone(), v.clone())).collect(),
            journal: node.journal.clone(),
        };
        let boot = BootGeneration::next(
            stored_boot(&stored).expect("readable"),
            now.wall.0 as u64 / 1_000_000,
        );
        let identity =
            Identity { member: node.id, cluster: new_cluster(n as u64), next_cluster, boot };
        let mut config = Config::new(addresses(self.hosts[n]));
        config.seed = n as u64 * 7 + node.life;
        (self.config)(&mut config);
        let nonces = Box::new(SeededNonces::new(n as u64));
        let member = Member::new(config, identity, &stored, nonces, now).expect("readable");
        self.nodes[n].member = Some(member);
        self.nodes[n].wake = None;
        self.nodes[n].stopped = false;
        self.drain(n);
    }

    /// Restarts a member with an empty disk and the ID of another one.
    pub(super) fn restart_with_id_of(&mut self, n: usize, original: usize) {
        self.kill(n);
        self.nodes[n].rows.clear();
        self.nodes[n].id = self.nodes[original].id;
        self.start(n);
    }

    /// Restarts a member with an empty disk and a new ID.
    pub(super) fn restart_empty(&mut self, n: usize) {
        self.kill(n);
        self.nodes[n].rows.clear();
        self.nodes[n].journal.clear();
        self.nodes[n].id = member_id(n + 100);
        self.start(n);
    }

    /// Ends the process at once. Uncommitted writes are lost.
    pub(super) fn kill(&mut self, n: usize) {
        self.nodes[n].member = None;
        self.nodes[n].unsynced.clear();
    }

    pub(super) fn member(&self, n: usize) -> &Member {
        self.nodes[n].member.as_ref().expect("running")
    }

    pub(super) fn input(&mut self, n: usize, input: Input) {
        let now = self.now();
        let node = &mut self.nodes[n];
        if let Some(member) = node.member.as_mut() {
            if let Some(inputs) = &mut node.inputs {
                inputs.update(format!("{now:?} {input:?}").as_bytes());
            }
            member.handle(now, input);
            self.drain(n);
        }
    }

    /// Returns a unique number.
    fn number_for(&mut self, n: usize) -> u64 {
        self.nodes[n].given += 1;
        ((n as u64 + 1) << 40) | self.nodes[n].given
    }

    /// Starts a command without waiting for its result; see [`Self::completed`].
    pub(super) fn begin(&mut self, n: usize, command: Command) -> Ticket {
        let ticket = Ticket(self.number_for(n));
        self.input(n, Input::Command { ticket, command });
        ticket
    }

    /// The result of a command, if it has completed.
    pub(super) fn completed(&mut self, ticket: Ticket) -> Option<Result<Done, CommandError>> {
        self.results.remove(&ticket.0)
    }

    /// Runs a command to completion.
    pub(super) fn command(&mut self, n: usize, command: Command) -> Result<Done, CommandError> {
        let Ticket(ticket) = self.begin(n, command);
        let until = self.now + Duration::from_mins(2);
        while !self.results.contains_key(&ticket) {
            assert!(self.now < until && self.step(until), "the command does not end");
        }
        self.results.remove(&ticket).expect("just seen")
    }

    pub(super) fn put_handler(&mut self, n: usize, topic: &str, id: &str, kind: &str) {
        assert_eq!(self.command(n, put_handler(topic, id, kind)), Ok(Done::Ok));
    }

    /// Raises an event of one task on these members.
    pub(super) fn raise(&mut self, on: &[usize], topic: &str, id: &str, at: i64) {
        for n in on {
            let event = event(topic, id, at);
            self.input(*n, Input::Raise(event));
        }
    }

    pub(super) fn run(&mut self, time: Duration) {
        let until = self.now + time;
        while self.step(until) {}
        self.now = until;
    }

    pub(super) fn run_until(&mut self, limit: Duration, mut holds: impl FnMut(&Self) -> bool) {
        let until = self.now + limit;
        while !holds(self) {
            assert!(self.step(until), "it does not come to hold");
        }
    }

    fn schedule(&mut self, after: Duration, happening: Happening) {
        self.number += 1;
        self.queue.insert((self.now + after, self.number), happening);
    }

    pub(super) fn step(&mut self, until: Duration) -> bool {
        let Some(((at, _), _)) = self.queue.first_key_value() else { return false };
        if *at > until {
            return false;
        }
        let ((at, _), happening) = self.queue.pop_first().expect("just seen");
        self.now = self.now.max(at);
        self.happen(happening);
        true
    }

    pub(super) fn happen(&mut self, happening: Happening) {
        match happening {
            Happening::Input(n, life, input) => {
                if self.nodes[n].life == life {
                    self.input(n, input);
                }
            }
            Happening::Wake(n, life) => {
                let due = self.nodes[n].wake.is_some_and(|wake| wake <= self.now);
                if self.nodes[n].life == life && due {
                    self.nodes[n].wake = None;
                    self.input(n, Input::Tick);
                }
            }
            Happening::Commit(n, life, number) => {
                if self.nodes[n].disk_full {
                    self.schedule(COMMIT, Happening::Commit(n, life, number));
                } else if self.nodes[n].life == life && self.nodes[n].member.is_some() {
                    self.nodes[n].commit(number);
                    self.input(n, Input::Committed(number));
                }
            }
            Happening::Lost(id) => {
                if let Some((n, life, Back::Call(call, _))) = self.inbound.remove(&id) {
                    let result = Err(CallError::Lost("no answer".into()));
                    let answer = Input::Answer { id: call, result };
                    self.schedule(Duration::ZERO, Happening::Input(n, life, answer));
                }
            }
        }
    }

    /// The member at an address, or an unused number.
    fn node_of(&self, address: &str) -> Option<usize> {
        let host = node_of(address)?;
        Some(self.hosts.iter().position(|at| *at == host).unwrap_or(usize::MAX))
    }

    /// Configured keys are the same on all members, and replace the generated ones.
    fn have_same_key(&self, one: usize, other: usize) -> bool {
        self.member(one).key() == self.member(other).key() || {
            let mut config = Config::new(addresses(one));
            (self.config)(&mut config);
            !config.keys.all().is_empty()
        }
    }

    fn reaches(&self, from: usize, to: usize) -> bool {
        self.nodes.get(to).is_some_and(|node| node.member.is_some())
            && !self.cut.contains(&(from, to))
    }

    fn drain(&mut self, n: usize) {
        let mut last = None;
        while let Some(output) = self.nodes[n].member.as_mut().and_then(Member::poll_output) {
            if let Output::Persist { number, write } = output {
                self.nodes[n].unsynced.push((number, write));
                last = Some(number);
            } else {
                self.execute(n, output);
            }
        }
        let life = self.nodes[n].life;
        if let Some(number) = last {
            self.schedule(COMMIT, Happening::Commit(n, life, number));
        }
        let next = self.nodes[n].member.as_ref().and_then(Member::next_timeout);
        if let Some(at) = next
            && self.nodes[n].wake.is_none_or(|wake| at < wake)
        {
            self.nodes[n].wake = Some(at);
            self.schedule(at.saturating_sub(self.now), Happening::Wake(n, life));
        }
    }

    fn execute(&mut self, n: usize, output: Output) {
        let from: std::net::SocketAddr = format!("10.0.0.{}:9090", n + 1).parse().expect("valid");
        let life = self.nodes[n].life;
        match output {
            Output::Persist { .. } => unreachable!("handled by the caller"),
            Output::Datagram { to, bytes } => {
                let to = self.node_of(&to.address).filter(|to| self.reaches(n, *to));
                if let Some(to) = to {
                    let life = self.nodes[to].life;
                    let input = Input::Datagram { from, bytes };
                    self.schedule(self.latency, Happening::Input(to, life, input));
                }
            }
            Output::GossipSync { to, bytes } => {
                let target = self.node_of(&to.address).filter(|to| self.reaches(n, *to));
                if let Some(target) = target {
                    let id = self.number_for(n);
                    self.inbound.insert(id, (n, life, Back::Sync));
                    let life = self.nodes[target].life;
                    let input = Input::GossipSync { id: InboundId(id), from, bytes };
                    self.schedule(self.latency, Happening::Input(target, life, input));
                } else {
                    let input = Input::GossipSyncReply(None);
                    self.schedule(self.latency, Happening::Input(n, life, input));
                }
            }
            Output::GossipSyncReply { id, bytes } => {
                if let Some((back, life, Back::Sync)) = self.inbound.remove(&id.0)
                    && self.reaches(n, back)
                {
                    let input = Input::GossipSyncReply(Some((from, bytes)));
                    self.schedule(self.latency, Happening::Input(back, life, input));
                }
            }
            Output::Call { id, to, header, request, deadline } => {
                let call = request.call();
                self.called.insert((n, id), call);
                let body = encode_request(&header, &request);
                assert!(
                    body.len() <= call.request_limit(),
                    "{} of {} bytes",
                    call.name(),
                    body.len()
                );
                let (header, request) = decode_request(call.path(), &body).expect("our own");
                let reached = self.node_of(&to).filter(|to| self.reaches(n, *to));
                let target = if to.ends_with(":9091") { reached } else { None };
                let Some(target) = target else {
                    let error = if reached.is_some() {
                        CallError::NotRpc("HTTP 404".into())
                    } else {
                        CallError::Unreachable("connection refused".into())
                    };
                    let input = Input::Answer { id, result: Err(error) };
                    self.schedule(self.latency, Happening::Input(n, life, input));
                    return;
                };
                // A joining member already has the key from its invitation.
                let open = matches!(call, rpc::Call::Hello | rpc::Call::Join);
                if !open && !self.have_same_key(n, target) {
                    let result = Ok(Err(rpc::Refusal::Unauthenticated));
                    let input = Input::Answer { id, result };
                    self.schedule(self.latency, Happening::Input(n, life, input));
                    return;
                }
                let number = self.number_for(n);
                self.inbound.insert(number, (n, life, Back::Call(id, call)));
                self.schedule(deadline, Happening::Lost(number));
                if self.loses_calls.contains(&target) {
                    return;
                }
                let life = self.nodes[target].life;
                let input = Input::Request { id: InboundId(number), header, request };
                self.schedule(self.latency, Happening::Input(target, life, input));
            }
            Output::Answer { id, answer } => {
                if let Some((back, life, Back::Call(call, kind))) = self.inbound.get(&id.0).cloned()
                    && self.reaches(n, back)
                {
                    self.inbound.remove(&id.0);
                    let mut body = encode_answer(&answer);
                    body[0] += u8::from(self.newer.contains(&n));
                    assert!(body.len() <= kind.answer_limit(), "{} answers too much", kind.name());
                    let answer = decode_answer(kind, &body).expect("our own");
                    let input = Input::Answer { id: call, result: Ok(answer) };
                    self.schedule(self.latency, Happening::Input(back, life, input));
                }
            }
            Output::Probe { id, address, deadline, .. } => {
                let to = self.node_of(&address);
                let why = "no answer".to_owned();
                let (after, result) = if to.is_some_and(|to| self.cut.contains(&(n, to))) {
                    (deadline, Err(Unanswered::Silent(why)))
                } else if to.is_some_and(|to| self.reaches(n, to))
                    && !self.undialable.contains(&*address)
                {
                    (self.latency, Ok(()))
                } else {
                    (self.latency, Err(Unanswered::Refused(why)))
                };
                self.schedule(after, Happening::Input(n, life, Input::Probed { id, result }));
            }
            Output::Attempt { attempt, handler } => {
                self.attempts.push((Arc::clone(&attempt.event), Arc::clone(&handler)));
                self.sent.push((
                    n,
                    attempt.handler.to_string(),
                    attempt.event.body.id.to_string(),
                    attempt.event.body.time.0,
                ));
                let outcome = match &mut self.respond {
                    Some(respond) => respond(self.now, &attempt, &handler),
                    None => self.outcome.clone(),
                };
                let input = Input::Attempted { token: attempt.token, outcome };
                self.schedule(Duration::from_millis(5), Happening::Input(n, life, input));
            }
            Output::Acknowledge { token, event, .. } => {
                let outcome = self.pager_outcome.clone();
                if let Some(outcome) = outcome.clone() {
                    let input = Input::Acknowledged { token, outcome };
                    self.schedule(Duration::from_millis(5), Happening::Input(n, life, input));
                }
                self.forwarded.push(Forwarded {
                    member: n,
                    token,
                    event,
                    outcome,
                    cancelled_after: None,
                });
            }
            Output::CancelAcknowledge(token) => {
                let request = self
                    .forwarded
                    .iter_mut()
                    .rfind(|request| (request.member, request.token) == (n, token));
                request.expect("it was started").cancelled_after = Some(self.attempts.len());
            }
            Output::Completed { ticket, result } => {
                self.results.insert(ticket.0, result);
            }
            Output::NeedCluster => {
                let input = Input::NextCluster(new_cluster(self.number_for(n)));
                self.schedule(Duration::ZERO, Happening::Input(n, life, input));
            }
            Output::SaveRegisters(registers) => self.nodes[n].saved = registers,
            Output::Stopped => self.nodes[n].stopped = true,
            Output::Log(line) => self.nodes[n].log.push(line),
            Output::Record(update) => self.nodes[n].history.push(update),
            Output::Activity(_)
            | Output::Ended(_)
            | Output::ClusterChanged { .. }
            | Output::CompareLevels(_)
            | Output::ClusterKey(_)
            | Output::DefinitionChanged(_)
            | Output::PlacementChanged => {}
        }
    }

    /// Compacts the whole journal.
    pub(super) fn rewrite_journal(&mut self, n: usize) {
        let records = std::mem::take(&mut self.nodes[n].journal);
        let ticket = self.number_for(n);
        self.input(n, Input::Rewrite { ticket: Ticket(ticket), records });
        self.run_until(Duration::from_secs(1), |w| w.results.contains_key(&ticket));
    }

    pub(super) fn journal_len(&self, n: usize) -> usize {
        self.nodes[n].journal.len()
    }

    /// Copies of each (handler, event id, event time) that were sent.
    pub(super) fn copies(&self) -> BTreeMap<(String, String, i64), usize> {
        let mut copies = BTreeMap::new();
        for (_, handler, id, at) in &self.sent {
            *copies.entry((handler.clone(), id.clone(), *at)).or_default() += 1;
        }
        copies
    }

    pub(super) fn assert_agreement(&self) {
        let running: Vec<_> = self.nodes.iter().filter_map(|n| n.member.as_ref()).collect();
        for pair in running.windows(2) {
            let (roster_a, a) = pair[0].agreement();
            let (roster_b, b) = pair[1].agreement();
            assert_eq!(roster_a, roster_b, "rosters differ");
            assert_eq!((a.registers, a.events, a.ok), (b.registers, b.events, b.ok));
        }
    }
}

impl Node {
    fn commit(&mut self, upto: WriteNumber) {
        let rest = self.unsynced.partition_point(|(number, _)| *number <= upto);
        for (_, write) in self.unsynced.drain(..rest) {
            match write {
                Write::Put(row, value) => {
                    self.rows.insert(row, value);
                }
                Write::Delete(row) => {
                    self.rows.remove(&row);
                }
                Write::Journal(record) => self.journal.push(record),
            }
        }
    }
}

pub(crate) fn event(topic: &str, id: &str, at: i64) -> Event {
    Event { version: 1, ..Event::new(topic.into(), Arc::new(Body::sample(id, Time(at)))) }
}

/// The command that creates a handler.
pub(super) fn put_handler(topic: &str, id: &str, kind: &str) -> Command {
    let options = match kind {
        "post" => serde_json::json!({"url": "http://receiver"}),
        "publish" => serde_json::json!({"topics": ["out"]}),
        other => panic!("{other}"),
    };
    let spec = HandlerSpec {
        id: id.into(),
        topic: topic.into(),
        kind: kind.into(),
        options: options.as_object().expect("object").clone(),
        ..HandlerSpec::default()
    };
    Command::PutHandler { spec: Arc::new(spec), create: true, file: None }
}
