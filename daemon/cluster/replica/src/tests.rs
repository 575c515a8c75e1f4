//! A few replicas of one task, with calls that take no time. The simulator has a network with
//! faults.

mod catch_up;
mod isolation;
mod late;
mod outage_and_lag;
mod reconnect;
mod start;
mod write_log;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::{Definition, Effect, Functions, Plan, Settings};
use member::{Callee, Confirmation, Input, Now};
use model::line_protocol::{self, Interner, Precision};
use model::{BootGeneration, Dbrp, MemberId, Time};
use rpc::{Header, StateReply, WriteKind};

use crate::*;

const SECOND: Duration = Duration::from_secs(1);
const STEP: Duration = Duration::from_millis(50);

/// Alerts if a counter skips a value, or if it is silent for two seconds.
const SCRIPT: &str = "var points = stream|from()
    points|cumulativeSum('one').as('sum')|httpOut('sum')
    points|difference('n').as('step')|alert().id('skip').crit(lambda: \"step\" != 1).topic('t')
    points|deadman(0.0, 2s).id('silent').topic('t')";

struct NoWorld;

impl engine::World for NoWorld {}

struct Host {
    log: WriteLog,
    replica: Replica,
    is_paused: bool,
    is_dead: bool,
    /// It answers, but its task handles nothing.
    is_busy: bool,
    /// It answers, but the others do not know yet that it is up.
    is_returning: bool,
    /// Its calls for a state get no response.
    holds_asks: bool,
    copies: usize,
    confirmations: Vec<Confirmation>,
}

impl Host {
    /// Host number `n`, on which the task is about to start.
    fn starting(n: usize, now: Instant) -> Self {
        let log = WriteLog::new(n as u64);
        let compiled = compiled(n);
        let replica =
            Replica::starting(compiled.clone(), compiled.start().expect("valid"), at(now), &log);
        Self {
            log,
            replica,
            is_paused: false,
            is_dead: false,
            is_busy: false,
            is_returning: false,
            holds_asks: false,
            copies: 0,
            confirmations: Vec::new(),
        }
    }
}

struct Cluster {
    now: Instant,
    hosts: Vec<Host>,
    /// The pairs of hosts that cannot reach each other, the lower number first.
    cut: Vec<(usize, usize)>,
    written: u64,
    /// The host and the id of each event.
    raised: Vec<(usize, String)>,
    comparisons: usize,
    gaps: Vec<Gap>,
}

pub(crate) fn id(n: usize) -> MemberId {
    format!("00000000-0000-4000-8000-{n:012x}").parse().expect("valid")
}

pub(crate) fn callee(n: usize, is_up: bool) -> Callee {
    let cluster = "10000000-0000-4000-8000-000000000001".parse().expect("valid");
    let header = Header { from: id(0), boot: BootGeneration(1), cluster, to: Some(id(n)) };
    Callee { member: id(n), address: "peer:9091".into(), header, is_up }
}

fn dbrp() -> Dbrp {
    Dbrp::new("d", "r")
}

fn body(number: u64) -> String {
    format!("m n={number},one=1 {number}")
}

fn compiled(n: usize) -> Arc<CompiledTask> {
    let task_type = tick::TaskType::Stream;
    let vars = &BTreeMap::new();
    let functions = &Functions::new();
    let definition = Definition { task_type, vars, template: false, functions, deadman: None };
    // Without lateness, each write that is missed, repeated or out of order shows at once.
    let settings = Settings {
        align_windows: true,
        lateness: model::Duration(0),
        ..Settings::new("t".into(), vec![dbrp()])
    };
    let plan = Plan::build(SCRIPT, definition).expect("valid");
    Arc::new(CompiledTask {
        key: 1,
        peer_timeout: 10 * SECOND,
        ..CompiledTask::new(plan, settings, id(n))
    })
}

fn at(instant: Instant) -> Now {
    let elapsed = instant.since(Instant::START);
    Now { elapsed, wall: Time(1_600_000_000_000_000_000 + elapsed.as_nanos() as i64) }
}

impl Cluster {
    /// All hosts start the task together, and get three writes.
    fn start(hosts: usize) -> Self {
        let mut cluster = Self::starting(hosts, SECOND);
        cluster.run(SECOND / 2);
        cluster.hosts.iter_mut().for_each(|host| host.copies = 0);
        cluster.write(3, &(0..hosts).collect::<Vec<_>>());
        cluster
    }

    /// The task is about to start on hosts that have been up for this long.
    fn starting(hosts: usize, uptime: Duration) -> Self {
        let now = Instant::START + uptime;
        let hosts = (0..hosts).map(|n| Host::starting(n, now)).collect();
        Self {
            now,
            hosts,
            cut: Vec::new(),
            written: 0,
            raised: Vec::new(),
            comparisons: 0,
            gaps: Vec::new(),
        }
    }

    /// Makes this many writes, one per second, that reach these hosts.
    fn write(&mut self, count: u64, to: &[usize]) {
        for _ in 0..count {
            self.written += 1;
            for n in to {
                self.deliver(*n, self.written, WriteKind::Cluster);
            }
            self.run(SECOND);
        }
    }

    fn deliver(&mut self, n: usize, number: u64, kind: WriteKind) {
        let body = body(number);
        let dbrp = dbrp();
        let precision = Precision::Seconds;
        let interner = &mut Interner::new();
        let points =
            line_protocol::parse(body.as_bytes(), Time(0), precision, interner, &dbrp.db, &dbrp.rp);
        let host = &mut self.hosts[n];
        let points = points.expect("valid").into();
        let write = host.log.add(self.now, &dbrp, kind, fingerprint(&dbrp, 0, body.as_bytes()));
        host.replica.handle_points(Points { write, points, bytes: 0 });
    }

    /// The write reaches the host, but does not fit into the queue of its task.
    fn overflow(&mut self, n: usize, number: u64) {
        let Host { replica, log, .. } = &mut self.hosts[n];
        let print = fingerprint(&dbrp(), 0, body(number).as_bytes());
        log.add(self.now, &dbrp(), WriteKind::Cluster, print);
        replica.handle_dropped(self.now, log);
    }

    fn answers(&self, n: usize) -> bool {
        !self.hosts[n].is_paused && !self.hosts[n].is_dead
    }

    fn reaches(&self, from: usize, to: usize) -> bool {
        self.answers(to) && !self.cut.contains(&(from.min(to), from.max(to)))
    }

    fn is_up(&self, n: usize) -> bool {
        !self.hosts[n].is_dead && !self.hosts[n].is_returning
    }

    fn run(&mut self, time: Duration) {
        for _ in 0..time.as_millis() / STEP.as_millis() {
            for n in (0..self.hosts.len()).filter(|n| self.answers(*n)).collect::<Vec<_>>() {
                if !self.hosts[n].is_busy {
                    self.work(n);
                }
                if at(self.now).elapsed.as_millis().is_multiple_of(COMPARE_INTERVAL.as_millis()) {
                    self.compare(n);
                }
            }
            self.now = self.now + STEP;
        }
    }

    fn others(&self, n: usize) -> impl Iterator<Item = usize> + use<> {
        (0..self.hosts.len()).filter(move |other| *other != n)
    }

    fn compare(&mut self, n: usize) {
        let now = self.now;
        let peers = self.others(n).map(|other| callee(other, self.is_up(other))).collect();
        self.hosts[n].log.contact.set_peers(now, peers);
        for (Callee { member, .. }, request) in self.hosts[n].log.tick(now) {
            let other = self.others(n).find(|other| id(*other) == member).expect("a peer");
            let page = self.reaches(n, other).then(|| self.hosts[other].log.serve(now, request));
            self.hosts[n].log.handle_page(now, member, page, |_| false);
            self.comparisons += 1;
        }
    }

    fn work(&mut self, n: usize) {
        let mut is_busy = true;
        while is_busy {
            let Host { replica, log, .. } = &mut self.hosts[n];
            replica.check(self.now, log);
            is_busy = replica.step(at(self.now), 100, &NoWorld);
            while let Some(output) = self.hosts[n].replica.poll_output() {
                is_busy = true;
                match output {
                    Output::Effect(Effect::Raise { body, .. }) => {
                        self.raised.push((n, body.id.to_string()));
                    }
                    Output::Load => self.hosts[n].replica.handle_loaded(at(self.now), None),
                    Output::Gap(gap) => self.gaps.push(gap),
                    Output::Copied => self.hosts[n].copies += 1,
                    Output::Tell(Input::TaskConfirmed(_, it)) => {
                        self.hosts[n].confirmations.push(it);
                    }
                    Output::Ask(_) if self.hosts[n].holds_asks => {}
                    Output::Ask(ask) => {
                        let response = self.ask(n, &ask);
                        let Host { replica, log, .. } = &mut self.hosts[n];
                        replica.handle_response(at(self.now), response, log);
                    }
                    _ => {}
                }
            }
        }
    }

    fn ask(&mut self, n: usize, Ask { request, asked, .. }: &Ask) -> Response {
        let is_next = |other: &usize| self.is_up(*other) && !asked.contains(&id(*other));
        let Some(other) = self.others(n).find(is_next) else { return Response::Nobody };
        if !self.reaches(n, other) {
            return Response::Failed(id(other));
        }
        let now = at(self.now);
        let Host { replica, log, .. } = &mut self.hosts[other];
        let served = replica.serve(now, id(n), request, log.last(), log);
        match served.map_or_else(|reply| reply, |offer| offer.encode(Vec::new(), Vec::new())) {
            StateReply::Absent => Response::Absent(id(other)),
            StateReply::NotReady(standing) => Response::NotReady(standing),
            StateReply::Running => Response::Running,
            StateReply::State(copy) => {
                self.hosts[n].log.merge(self.now, id(other), &copy.page, |_| false);
                let state =
                    State::adopt(compiled(n).start().expect("valid"), &copy, None, now.wall);
                Response::Copied(Box::new(state.expect("readable").expect("nothing is stored")))
            }
        }
    }

    /// The number of points in the state of each host that is alive.
    fn sums(&self) -> Vec<u64> {
        let sum = |host: &Host| {
            let shown = host.replica.task().http_out("sum").expect("it has one");
            shown.trim_end_matches([']', '}']).rsplit(',').next()?.parse().ok()
        };
        self.hosts.iter().filter(|host| !host.is_dead).filter_map(sum).collect()
    }

    fn copies(&self) -> Vec<usize> {
        self.hosts.iter().map(|host| host.copies).collect()
    }
}

#[test]
fn a_member_that_misses_writes_raises_nothing_and_ends_with_the_state_of_the_others() {
    for missed in [1, 3, 10, 100] {
        let mut cluster = Cluster::start(3);
        cluster.write(missed, &[1, 2]);
        cluster.write(20, &[0, 1, 2]);
        assert_eq!(
            (cluster.sums(), &cluster.raised[..]),
            (vec![cluster.written; 3], &[][..]),
            "{missed}"
        );
        assert!(
            (1..=5 + missed as usize / 16).contains(&cluster.copies()[0]),
            "{:?}",
            cluster.copies()
        );
        assert_eq!(cluster.copies()[1..], [0, 0]);
        let lasts = cluster.hosts[0].replica.lag().lasting_cause(cluster.now);
        assert_eq!(lasts, (missed > 60).then_some(&Cause::MissedWrite("d".into())));
    }
}

#[test]
fn if_all_members_are_behind_the_one_that_missed_least_goes_on() {
    let mut cluster = Cluster::start(3);
    for (number, to) in [(4, [1, 2]), (5, [1, 2]), (6, [0, 1]), (7, [0, 2]), (8, [0, 2])] {
        for n in to {
            cluster.deliver(n, number, WriteKind::Cluster);
        }
    }
    cluster.written = 8;
    cluster.write(5, &[0, 1, 2]);
    assert_eq!((cluster.sums(), cluster.copies()), (vec![12; 3], vec![1, 1, 0]));
}

#[test]
fn a_member_that_is_behind_goes_on_when_the_complete_one_dies_or_hangs() {
    for (is_dead, within) in [(true, 2), (false, 12)] {
        let mut cluster = Cluster::start(2);
        cluster.write(45, &[1]);
        assert!(cluster.hosts[0].replica.is_behind());
        cluster.hosts[1].is_dead = is_dead;
        cluster.hosts[1].is_paused = !is_dead;
        cluster.write(within, &[0]);
        assert!(cluster.raised.contains(&(0, "skip".to_owned())), "it has seen the gap");
    }
}

#[test]
fn after_a_partition_a_task_that_has_missed_nothing_takes_no_younger_state() {
    for hosts in [2, 3] {
        let mut cluster = Cluster::start(hosts);
        let all = (0..hosts).collect::<Vec<_>>();
        cluster.cut = (1..hosts).map(|n| (0, n)).collect();
        cluster.write(5, &all);
        for n in 1..hosts {
            let task = compiled(n).start().expect("valid");
            cluster.hosts[n].replica = Replica::running(compiled(n), task, None, at(cluster.now));
        }
        cluster.write(5, &all);
        cluster.cut.clear();
        cluster.write(3, &all);
        assert_eq!((cluster.sums()[0], cluster.copies()[0]), (16, 0));
    }
}

#[test]
fn one_call_that_hangs_does_not_end_the_search_if_its_member_answers_again() {
    let mut cluster = Cluster::start(2);
    cluster.write(1, &[1]);
    cluster.hosts[0].holds_asks = true;
    cluster.write(12, &[0, 1]);
    let Host { replica, log, holds_asks, .. } = &mut cluster.hosts[0];
    *holds_asks = false;
    replica.handle_response(at(cluster.now), Response::Failed(id(1)), log);
    cluster.write(2, &[0, 1]);
    assert_eq!((cluster.sums(), cluster.raised), (vec![18; 2], vec![]));
}

#[test]
fn the_search_waits_for_a_member_that_answers_but_is_not_yet_known_to_be_up() {
    let mut cluster = Cluster::start(2);
    cluster.hosts[1].is_returning = true;
    cluster.write(1, &[1]);
    cluster.write(3, &[0, 1]);
    cluster.hosts[1].is_returning = false;
    cluster.write(1, &[0, 1]);
    assert_eq!((cluster.sums(), cluster.raised), (vec![8; 2], vec![]));
}

#[test]
fn members_end_with_the_same_state_if_only_one_got_a_write_while_the_task_was_starting() {
    for (uptime, only) in [(Duration::ZERO, 0), (Duration::ZERO, 1), (SECOND, 0), (SECOND, 1)] {
        let mut cluster = Cluster::starting(2, uptime + STEP);
        cluster.deliver(only, 1, WriteKind::Cluster);
        cluster.run(STEP);
        cluster.written = 1;
        cluster.write(4, &[0, 1]);
        assert_eq!(cluster.sums(), [5; 2], "{uptime:?}, host {only}");
    }
}

#[test]
fn a_copy_does_not_get_the_old_writes_that_its_source_has_gone_on_without() {
    let mut cluster = Cluster::start(2);
    cluster.hosts.iter_mut().for_each(|host| host.holds_asks = true);
    for to in [0, 0, 1, 1, 0] {
        cluster.write(1, &[to]);
    }
    cluster.write(3, &[0, 1]);
    for Host { replica, log, holds_asks, .. } in &mut cluster.hosts {
        *holds_asks = false;
        replica.handle_response(at(cluster.now), Response::Unknown, log);
    }
    cluster.write(3, &[0, 1]);
    assert_eq!((cluster.sums(), cluster.copies()), (vec![12; 2], vec![0, 1]));
}

#[test]
fn a_copy_waits_for_a_write_that_its_source_has_logged_but_not_yet_queued() {
    let mut cluster = Cluster::start(2);
    cluster.deliver(0, 4, WriteKind::Cluster);
    cluster.compare(1);
    let needs = Some(cluster.hosts[0].log.last());
    let request = rpc::StateRequest { task: "t".into(), key: 1, needs, read: None, since: None };
    let now = cluster.now;
    let Host { replica, log, .. } = &mut cluster.hosts[1];
    let last = log.last();
    log.add(now, &dbrp(), WriteKind::Cluster, fingerprint(&dbrp(), 0, body(4).as_bytes()));
    let served = replica.serve(at(now), id(0), &request, last, log);
    assert!(matches!(served, Err(StateReply::Running)));
    // The write has been passed on, and had no points for this task.
    assert!(replica.serve(at(now), id(0), &request, log.last(), log).is_ok());
}

#[test]
fn a_copy_includes_the_writes_that_were_dropped_during_the_search() {
    let mut cluster = Cluster::start(3);
    // Host 0 drops two writes. Host 1, which it asks first, never gets the second one.
    for (number, to) in [(4, [1, 2].as_slice()), (5, &[2])] {
        cluster.overflow(0, number);
        for n in to {
            cluster.deliver(*n, number, WriteKind::Cluster);
        }
        cluster.run(SECOND / 2);
    }
    cluster.run(3 * SECOND);
    assert_eq!(cluster.sums(), [5; 3]);
}

#[test]
fn a_copy_includes_the_writes_that_were_waiting_before_its_member_started() {
    let mut cluster = Cluster::start(2);
    cluster.hosts[1].is_dead = true;
    cluster.hosts[0].is_busy = true;
    cluster.write(1, &[0]);
    cluster.run(SECOND);
    cluster.hosts[1] = Host { log: WriteLog::new(2), ..Host::starting(1, cluster.now) };
    cluster.run(SECOND / 2);
    cluster.hosts[0].is_busy = false;
    cluster.write(5, &[0, 1]);
    assert_eq!(cluster.sums(), [9; 2]);
}

#[test]
fn a_member_that_is_paused_just_after_its_return_still_waits_for_a_copy() {
    let mut cluster = Cluster::start(2);
    cluster.cut = vec![(0, 1)];
    cluster.write(5, &[1]);
    cluster.cut.clear();
    cluster.hosts[1].is_returning = true;
    cluster.run(2 * STEP);
    assert!(cluster.hosts[0].replica.is_behind());
    cluster.hosts[0].is_paused = true;
    cluster.write(5, &[0, 1]);
    cluster.hosts[0].is_paused = false;
    cluster.write(1, &[0, 1]);
    cluster.hosts[1].is_returning = false;
    cluster.write(3, &[0, 1]);
    assert_eq!(cluster.sums(), [17; 2]);
    assert!(!cluster.raised.contains(&(0, "skip".into())), "{:?}", cluster.raised);
}

#[test]
fn a_stall_does_not_change_which_members_count_as_answering() {
    for is_reachable in [true, false] {
        let mut cluster = Cluster::start(2);
        cluster.hosts[1].is_paused = !is_reachable;
        cluster.run(SECOND / 2);
        let log = &mut cluster.hosts[0].log;
        log.contact.note_running(cluster.now + 5 * SECOND);
        assert_eq!(log.contact.is_answered(), is_reachable);
    }
}

#[test]
fn a_member_that_is_cut_off_checks_its_connections_until_it_has_reached_a_receiver() {
    use Clearance::{Abort, Send, Wait};
    let mut cluster = Cluster::start(2);
    let ask = |cluster: &mut Cluster, at| {
        let log = &mut cluster.hosts[0].log;
        (
            log.contact.clear_retry(at),
            log.contact.clear_connection(at, at),
            log.contact.may_be_offline(),
        )
    };
    let connect = |cluster: &mut Cluster| (cluster.now, ask(cluster, cluster.now));
    assert_eq!(connect(&mut cluster).1, (Send, Send, false));
    cluster.hosts[1].is_dead = true;
    cluster.run(SECOND);
    let (first, answers) = connect(&mut cluster);
    assert_eq!(answers, (Wait, Wait, true));
    cluster.run(SECOND);
    assert_eq!(ask(&mut cluster, first), (Send, Send, false), "the other one is still silent");
    let (second, answers) = connect(&mut cluster);
    assert_eq!(answers, (Wait, Send, false));
    cluster.run(STEP);
    cluster.hosts[1].is_dead = false;
    cluster.run(SECOND);
    assert_eq!(ask(&mut cluster, second), (Abort, Abort, false));
    cluster.hosts[1].is_dead = true;
    cluster.run(SECOND);
    assert_eq!(connect(&mut cluster).1, (Wait, Wait, true), "this time it may be offline");
}

#[test]
fn a_task_that_stops_while_it_is_behind_withdraws_what_it_raised_while_cut_off() {
    let mut cluster = Cluster::start(2);
    cluster.hosts[1].is_paused = true;
    cluster.hosts[0].holds_asks = true;
    cluster.run(10 * SECOND);
    cluster.hosts[1].is_paused = false;
    cluster.run(SECOND);
    let replica = &mut cluster.hosts[0].replica;
    replica.stop(Stop::Suspend);
    let told = replica.poll_output();
    assert!(
        matches!(told, Some(Output::Tell(Input::TaskConfirmed(_, Confirmation::Replaced)))),
        "{told:?}"
    );
}

#[test]
fn after_an_outage_the_member_that_got_the_writes_goes_on_however_old_they_are() {
    for (complete, seconds) in [(0, 40), (1, 40), (0, 100), (1, 100)] {
        let mut cluster = Cluster::start(2);
        cluster.cut = vec![(0, 1)];
        cluster.write(3, &[complete]);
        cluster.run(seconds * SECOND);
        cluster.cut.clear();
        cluster.run(3 * SECOND);
        assert_eq!(cluster.sums(), [6; 2], "host {complete}, {seconds} s");
    }
}

#[test]
fn a_task_that_stops_right_after_a_stall_does_not_compute_on_its_queued_writes() {
    let mut cluster = Cluster::start(2);
    cluster.hosts[0].is_paused = true;
    cluster.write(3, &[1]);
    cluster.hosts[0].is_paused = false;
    for number in [6, 4, 5] {
        cluster.deliver(0, number, WriteKind::Cluster);
    }
    cluster.hosts[0].replica.stop(Stop::Suspend);
    cluster.run(SECOND);
    assert_eq!(cluster.raised, []);
    assert!(cluster.hosts[0].replica.is_finished());
}
