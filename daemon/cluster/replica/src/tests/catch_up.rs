//! A single member whose InfluxDB has all points. Whatever happens to it, it must send what an
//! undisturbed one sends.

mod deadman;
mod forgotten;
mod limits;
mod new_rules;
mod polling;
mod repeats;
mod writers;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Body, EventState, Position};
use engine::{Definition, Effect, Functions, Plan, Settings, SnapshotOrigin, SnapshotTimes};
use model::line_protocol::{self, Interner, Precision};
use model::{Point, Time};
use rpc::WriteKind;

use super::{at, dbrp, id};
use crate::*;

/// Each alerts if a point is missed or counted twice.
const RULES: [&str; 5] = [
    "|window().period(30s).every(10s).align().fillPeriod()|sum('v').as('x')|alert().crit(lambda: \"x\" > 14)",
    "|stateDuration(lambda: \"v\" == 1).as('x')|alert().crit(lambda: \"x\" >= 10)",
    "|difference('n').as('x')|alert().crit(lambda: \"x\" != 1 OR \"host\" == 'none')",
    "|cumulativeSum('v').as('x')|alert().crit(lambda: \"x\" % 20 < 10)",
    "|where(lambda: \"host\" == 'a' AND \"v\" == 0)|deadman(0.0, 5s)",
];

#[derive(Clone, Copy, Debug)]
enum Fault {
    Stop,
    Crash,
    /// The subscription fails, but InfluxDB answers.
    Block,
    /// InfluxDB cannot be reached at all.
    Cut,
    /// The writes arrive, but the queue of the task is full.
    Overflow,
}

/// The last event of each id.
#[derive(Default)]
struct Topic(RefCell<BTreeMap<String, Arc<Body>>>);

impl engine::World for Topic {
    fn topic_state(&self, _: &str, id: &str, _: Option<&alert::DefaultId>) -> Option<EventState> {
        self.0.borrow().get(id).map(|body| body.state())
    }

    fn last_position(&self, _: &str, id: &str, _: Option<&alert::DefaultId>) -> Option<Position> {
        self.0.borrow().get(id).map(|body| body.position)
    }
}

struct Lab {
    compiled: Arc<CompiledTask>,
    second: u64,
    /// How far the clock of host `a` is ahead.
    skew: model::Duration,
    /// Host `a` writes nothing after this second.
    retired: u64,
    way: WriteKind,
    log: WriteLog,
    /// `None` while the member is down.
    replica: Option<Replica>,
    fault: Option<Fault>,
    stored: Vec<Arc<Point>>,
    /// The number of stored points that the member knows of.
    known: usize,
    is_reading: bool,
    /// InfluxDB answers no read.
    is_slow: bool,
    has_caught_up: bool,
    probes: usize,
    topic: Topic,
    sent: Vec<String>,
    gaps: Vec<Gap>,
}

fn compiled(rule: &str, has_run: bool) -> Arc<CompiledTask> {
    let script = format!(
        "stream|from().groupBy('host'){rule}.id('{{{{ .Group }}}}').stateChangesOnly().topic('t')"
    );
    compile(&script, has_run)
}

fn compile(script: &str, has_run: bool) -> Arc<CompiledTask> {
    let task_type = tick::TaskType::Stream;
    let vars = &BTreeMap::new();
    let functions = &Functions::new();
    let definition = Definition { task_type, vars, template: false, functions, deadman: None };
    let plan = Plan::build(script, definition).expect("valid");
    let settings = Settings { has_run, ..Settings::new("t".into(), vec![dbrp()]) };
    let catch_up = model::Duration::from_secs(3600);
    Arc::new(CompiledTask { catch_up, ..CompiledTask::new(plan, settings, id(0)) })
}

impl Lab {
    fn new(rule: &str) -> Self {
        Self {
            compiled: compiled(rule, false),
            second: 0,
            skew: model::Duration(0),
            retired: u64::MAX,
            way: WriteKind::Subscription,
            log: WriteLog::new(0),
            replica: None,
            fault: None,
            stored: Vec::new(),
            known: 0,
            is_reading: false,
            is_slow: false,
            has_caught_up: false,
            probes: 0,
            topic: Topic::default(),
            sent: Vec::new(),
            gaps: Vec::new(),
        }
    }

    fn now(&self) -> member::Now {
        at(Instant::START + Duration::from_secs(self.second))
    }

    fn start(&mut self, state: Option<State>) {
        let task = self.compiled.start().expect("valid");
        self.replica = Some(Replica::running(self.compiled.clone(), task, state, self.now()));
        self.work(self.now());
    }

    /// Host `a` writes each second. The points of `late` come in batches of 50 s.
    fn write(&self) -> String {
        let line = |host: &str, second: u64| {
            let skew = if host == "a" { self.skew.0 } else { 0 };
            let time = at(Instant::START + Duration::from_secs(second)).wall.0 + skew;
            format!("m,host={host} v={}i,n={second}i {time}\n", second / 23 % 2)
        };
        let is_due = self.second.is_multiple_of(50);
        let late = if is_due { self.second.saturating_sub(49)..self.second + 1 } else { 0..0 };
        let own = (self.second <= self.retired).then(|| line("a", self.second));
        late.map(|second| line("late", second)).chain(own).collect()
    }

    /// Stores the write of this second, and returns its points.
    fn store(&mut self) -> Arc<[Arc<Point>]> {
        self.store_lines(&self.write())
    }

    fn store_lines(&mut self, body: &str) -> Arc<[Arc<Point>]> {
        let dbrp = dbrp();
        let interner = &mut Interner::new();
        let points = line_protocol::parse(
            body.as_bytes(),
            Time(0),
            Precision::Nanos,
            interner,
            &dbrp.db,
            &dbrp.rp,
        );
        let points: Arc<[_]> = points.expect("valid").into();
        self.stored.extend(points.iter().cloned());
        points
    }

    fn run_until(&mut self, end: u64) {
        while self.second < end {
            self.second += 1;
            let points = self.store();
            let dbrp = dbrp();
            let now = at(Instant::from(self.now()) + Duration::from_millis(100));
            if matches!(self.fault, None | Some(Fault::Overflow))
                && let Some(replica) = &mut self.replica
            {
                let print = fingerprint(&dbrp, self.second, &[]);
                let write = self.log.add(Instant::from(now), &dbrp, self.way, print);
                match self.fault {
                    Some(_) => replica.handle_dropped(now.into(), &self.log),
                    None => replica.handle_points(Points { write, points, bytes: 0 }),
                }
                self.known = self.stored.len();
            }
            for quarter in 0..4 {
                self.probe(Instant::from(now) + quarter * COMPARE_INTERVAL);
                self.work(at(Instant::from(now) + quarter * COMPARE_INTERVAL));
            }
        }
    }

    fn probe(&mut self, now: Instant) {
        for dbrp in self.log.watch(now, &[(dbrp(), self.way)]) {
            let probe = match self.fault {
                Some(Fault::Cut) => Probe::Unreachable,
                _ if std::mem::replace(&mut self.known, self.stored.len()) < self.stored.len() => {
                    Probe::Gap
                }
                _ => Probe::Nothing,
            };
            self.probes += 1;
            self.log.handle_probe(now, &dbrp, probe);
        }
    }

    fn work(&mut self, now: member::Now) {
        let Some(mut replica) = self.replica.take() else { return };
        let mut is_busy = true;
        while is_busy {
            replica.check(Instant::from(now), &self.log);
            is_busy = replica.step(now, 7, &self.topic);
            while let Some(output) = replica.poll_output() {
                is_busy = true;
                match output {
                    Output::Effect(Effect::Raise { body, .. }) => {
                        let second = body.time.since(at(Instant::START).wall).0 / 1_000_000_000;
                        self.sent.push(format!("{} {second:03} {}", body.id, body.level));
                        self.topic.0.borrow_mut().insert(body.id.to_string(), body);
                    }
                    Output::Ask(_) => replica.handle_response(now, Response::Nobody, &self.log),
                    Output::Read(_) if !self.is_slow => replica.handle_slice(self.read()),
                    Output::Probe => self.log.request_probe(&[dbrp()]),
                    Output::StartPolling => self.log.start_polling(&dbrp()),
                    Output::CaughtUp => self.has_caught_up = true,
                    Output::Gap(gap) => self.gaps.push(gap),
                    _ => {}
                }
            }
        }
        self.replica = Some(replica);
    }

    /// Returns all points, which are more than were asked for, and then the end.
    fn read(&mut self) -> Slice {
        if matches!(self.fault, Some(Fault::Cut)) {
            return Slice::Failed("no route".into());
        }
        self.is_reading = !self.is_reading;
        let mut points = self.stored.clone();
        points.sort_by_key(|point| point.time);
        if self.is_reading { Slice::Points(points.into()) } else { Slice::End }
    }

    fn snapshot(&self, origin: SnapshotOrigin) -> StoredSnapshot {
        let now = self.now().wall.plus(model::Duration(900_000_000));
        let snapshot = self.replica.as_ref().and_then(|replica| replica.snapshot(now));
        let bytes = snapshot.expect("it has a state").encode();
        let times = SnapshotTimes::from_snapshot(&bytes).expect("valid");
        StoredSnapshot { bytes: bytes.into(), times, origin }
    }

    fn restart(&mut self, stored: &StoredSnapshot) {
        let task = self.compiled.start().expect("valid");
        let state = State::restore(task, &self.compiled, stored, self.now().wall);
        self.log = WriteLog::new(1);
        self.known = self.stored.len();
        self.start(Some(state.expect("valid")));
    }

    /// The fault lasts from second 130 to 190.
    fn suffer(&mut self, fault: Fault) {
        self.run_until(90);
        let periodic = self.snapshot(SnapshotOrigin::Crash);
        self.run_until(130);
        let stored = match fault {
            Fault::Stop => Some(self.snapshot(SnapshotOrigin::Stop)),
            Fault::Crash => Some(periodic),
            Fault::Block | Fault::Cut | Fault::Overflow => None,
        };
        self.replica.take_if(|_| stored.is_some());
        self.fault = Some(fault);
        self.run_until(190);
        self.fault = None;
        stored.inspect(|stored| self.restart(stored));
    }

    /// The events by id and time.
    fn finish(mut self) -> Vec<String> {
        self.run_until(300);
        assert_eq!(self.gaps, []);
        self.sent.sort();
        self.sent
    }
}

fn undisturbed(rule: &str) -> Vec<String> {
    let mut lab = Lab::new(rule);
    lab.start(None);
    lab.finish()
}

#[test]
fn a_gap_changes_no_alert() {
    for rule in RULES {
        for fault in [Fault::Stop, Fault::Crash, Fault::Block, Fault::Cut, Fault::Overflow] {
            // While InfluxDB is unreachable, a `deadman` relies on `World::outage`.
            if rule.contains("deadman") && matches!(fault, Fault::Cut) {
                continue;
            }
            let mut lab = Lab::new(rule);
            lab.start(None);
            lab.suffer(fault);
            assert_eq!(lab.finish(), undisturbed(rule), "{fault:?} {rule}");
        }
    }
}

#[test]
fn nor_does_it_without_a_subscription() {
    for rule in RULES {
        for fault in [Fault::Stop, Fault::Crash, Fault::Block, Fault::Overflow] {
            let mut lab = Lab { way: WriteKind::Cluster, ..Lab::new(rule) };
            lab.start(None);
            lab.suffer(fault);
            assert_eq!(lab.finish(), undisturbed(rule), "{fault:?} {rule}");
        }
    }
}

#[test]
fn a_gap_is_read_even_if_influxdb_listed_the_last_write_only_afterwards() {
    let mut lab = Lab { way: WriteKind::Cluster, ..Lab::new(RULES[2]) };
    lab.start(None);
    lab.run_until(129);

    // The database seems not to be stored until the next survey.
    lab.log.watch(lab.now().into(), &[]);
    lab.run_until(130);
    let stored = lab.snapshot(SnapshotOrigin::Stop);
    lab.replica = None;
    lab.run_until(190);
    lab.restart(&stored);
    assert_eq!(lab.finish(), undisturbed(RULES[2]));
}

#[test]
fn nor_does_it_for_a_host_whose_clock_is_wrong() {
    for rule in RULES {
        for skew in [120, -120].map(model::Duration::from_secs) {
            let [mut disturbed, undisturbed] = [(); 2].map(|()| {
                let mut lab = Lab { skew, ..Lab::new(rule) };
                lab.start(None);
                lab
            });
            disturbed.suffer(Fault::Stop);
            assert_eq!(disturbed.finish(), undisturbed.finish(), "{skew} {rule}");
        }
    }
}

#[test]
fn a_state_is_not_served_while_it_lacks_the_points_of_a_gap() {
    let mut lab = Lab::new(RULES[3]);
    lab.start(None);
    lab.run_until(10);
    let now = at(Instant::START + Duration::from_secs(11));
    let needs = Some(rpc::LogPosition::default());
    let request = rpc::StateRequest { task: "t".into(), key: 0, needs, read: None, since: None };
    let mut replica = lab.replica.expect("it runs");
    for (probe, is_served) in [(Probe::Nothing, true), (Probe::Gap, false)] {
        lab.log.handle_probe(now.into(), &dbrp(), probe);
        let served = replica.serve(now, id(1), &request, lab.log.last(), &lab.log);
        assert_eq!(served.is_ok(), is_served, "{probe:?}");
    }
}

#[test]
fn an_unread_gap_survives_an_edit_and_another_restart() {
    let events_from_gap = |lab: Lab| -> Vec<_> {
        let is_in_gap = |event: &String| ("host=a 135".."host=a 190").contains(&event.as_str());
        lab.finish().into_iter().filter(is_in_gap).collect()
    };
    let rule = RULES[1];
    let mut undisturbed = Lab::new(rule);
    undisturbed.start(None);
    let expected = events_from_gap(undisturbed);
    assert!(!expected.is_empty());

    // After the second rule, the edited task also lacks its history.
    for previous_rule in [rule, "|alert().crit(lambda: \"v\" > 1)"] {
        let mut lab = Lab::new(previous_rule);
        lab.start(None);
        lab.run_until(130);
        let stored = lab.snapshot(SnapshotOrigin::Stop);
        lab.replica = None;
        lab.run_until(190);

        let now = lab.now().wall;
        let old = State::restore(lab.compiled.start().expect("valid"), &lab.compiled, &stored, now);
        let edited = Arc::into_inner(compiled(rule, true)).expect("not shared");
        lab.compiled = Arc::new(CompiledTask { enabled: now, ..edited });
        let task = lab.compiled.start().expect("valid");
        lab.is_slow = true;
        lab.start(Some(State::inherit(task, &old.expect("valid"), now)));
        let stored = lab.snapshot(SnapshotOrigin::Stop);

        lab.is_slow = false;
        lab.run_until(191);
        lab.restart(&stored);
        assert_eq!(events_from_gap(lab), expected, "{previous_rule}");
    }
}

#[test]
fn a_gap_that_cannot_be_read_is_reported_and_the_task_goes_on() {
    let mut lab = Lab::new(RULES[1]);
    lab.start(None);
    lab.run_until(10);
    let stored = lab.snapshot(SnapshotOrigin::Stop);
    lab.replica = None;
    lab.fault = Some(Fault::Cut);
    lab.run_until(20);
    lab.restart(&stored);
    let expected = Gap { from: stored.times.taken, until: lab.now().wall, why: "no route".into() };
    assert_eq!(lab.gaps, [expected]);
    assert!(lab.replica.is_some_and(|replica| replica.is_live()));
}

#[test]
fn a_new_task_sends_the_firing_alerts_and_then_goes_on_like_an_old_one() {
    for (rule, start, on) in [
        (RULES[0], 132, ["host=a 130 CRITICAL"].as_slice()),
        (RULES[1], 132, &["host=a 125 CRITICAL"]),
        (RULES[4], 123, &["host=a 120 CRITICAL"]),
    ] {
        let mut lab = Lab::new(rule);
        lab.run_until(start);
        lab.start(None);
        let is_of_a = |event: &String| event.starts_with("host=a");
        assert_eq!(lab.sent.drain(..).filter(is_of_a).collect::<Vec<_>>(), on, "{rule}");
        let later = |events: Vec<String>| -> Vec<_> {
            events
                .into_iter()
                .filter(|event| is_of_a(event) && event.as_str() > "host=a 133")
                .collect()
        };
        assert_eq!(later(lab.finish()), later(undisturbed(rule)), "{rule}");
    }
}

#[test]
fn a_task_that_gets_too_few_past_points_knows_when_it_can_alert() {
    for (has_run, fault, hours) in
        [(false, None, None), (true, None, Some(2)), (false, Some(Fault::Cut), Some(2))]
    {
        let mut lab = Lab::new(RULES[0]);
        lab.compiled = compiled("|alert().crit(lambda: TRUE).for(150m)", has_run);
        lab.run_until(10);
        lab.fault = fault;
        lab.start(None);
        let now = lab.now().wall;
        let until = lab.replica.expect("it runs").task().cannot_alert_until(now);
        assert_eq!(until.map(|until| until.since(now).to_std().as_secs() / 3600), hours);
    }
}

#[test]
fn an_edit_keeps_the_old_nodes_and_gives_the_new_ones_their_past_points() {
    let rule = |period: u32| {
        format!(
            "|eval(lambda: count(), lambda: \"v\").as('seen', 'v')|window().period({period}s).every(10s).align()
             |eval(lambda: \"seen\" % 2 * 0 + \"v\").as('v')|sum('v')|alert().crit(lambda: \"sum\" > 24)"
        )
    };
    let mut lab = Lab::new(&rule(10));
    lab.start(None);
    lab.run_until(95);
    let (old, _) = lab.replica.take().expect("it runs").into_parts();
    lab.compiled = compiled(&rule(50), true);
    let task = lab.compiled.start().expect("valid");
    lab.start(Some(State::inherit(task, &old.expect("it has a state"), lab.now().wall)));
    let later = |events: Vec<String>| -> Vec<_> {
        events.into_iter().filter(|event| event.split(' ').nth(1) > Some("110")).collect()
    };
    let expected = later(undisturbed(&rule(50)));
    assert!(expected.len() > 4);
    assert_eq!(later(lab.finish()), expected);
}

#[test]
fn a_task_that_reads_the_results_of_another_one_catches_up_after_it() {
    let mut lab = Lab::new(RULES[1]);
    let compiled = Arc::into_inner(compiled(RULES[1], false)).expect("not shared");
    lab.compiled = Arc::new(CompiledTask { reads_results: true, ..compiled });
    lab.start(None);
    lab.suffer(Fault::Stop);
    let is_waiting = |lab: &Lab| lab.replica.as_ref().is_some_and(Replica::is_catching_up);
    lab.run_until(199);
    assert!(is_waiting(&lab));
    lab.run_until(201);
    assert!(!is_waiting(&lab));
    assert_eq!(lab.finish(), undisturbed(RULES[1]));
}

#[test]
fn a_task_that_is_restarted_while_it_is_behind_reads_what_it_lacks() {
    let mut lab = Lab::new(RULES[2]);
    lab.start(None);
    lab.run_until(60);
    lab.fault = Some(Fault::Cut);
    lab.run_until(70);
    lab.fault = None;
    // This write ends the gap, so the task falls behind a second later.
    lab.run_until(71);
    let mut old = lab.replica.take().expect("it runs");
    old.check(Instant::from(lab.now()) + Duration::from_millis(1900), &lab.log);
    assert!(old.is_behind());
    old.stop(Stop::Restart);
    let (state, _) = old.into_parts();
    let task = lab.compiled.start().expect("valid");
    lab.log = WriteLog::new(1);
    lab.start(Some(State::inherit(task, &state.expect("it has one"), lab.now().wall)));
    assert_eq!(lab.finish(), undisturbed(RULES[2]));
}

#[test]
fn a_write_that_overtakes_a_requested_probe_ends_no_gap() {
    let mut log = WriteLog::new(0);
    let ways = [(dbrp(), WriteKind::Subscription)];
    log.watch(Instant::START, &ways);
    for minute in 0..10 {
        let start = Instant::START + Duration::from_mins(minute);
        for now in (0..60).map(|second| start + Duration::from_secs(second)) {
            if !log.watch(now, &ways).is_empty() {
                log.handle_probe(now, &dbrp(), Probe::Nothing);
            }
        }
        log.request_probe(&[dbrp()]);
        log.add(start + Duration::from_millis(59_500), &dbrp(), WriteKind::Subscription, minute);
    }
    assert_eq!(log.gap_began(&[dbrp()]), None);
}

#[test]
fn the_write_that_ends_a_gap_waits_for_it_even_if_another_member_got_it_first() {
    let compiled = compiled("|alert().crit(lambda: TRUE)", false);
    let [start, there, here] = [1, 2, 3].map(|n| Instant::START + n * COMPARE_INTERVAL);
    let mut replica =
        Replica::running(compiled.clone(), compiled.start().expect("valid"), None, at(start));
    let mut log = WriteLog::new(0);
    log.watch(start, &[(dbrp(), WriteKind::Subscription)]);
    log.handle_probe(start, &dbrp(), Probe::Unreachable);
    let mut other = WriteLog::new(1);
    other.add(there, &dbrp(), WriteKind::Subscription, 7);
    log.merge(there, id(1), &other.page(there, None, 1), |_| true);
    let write = log.add(here, &dbrp(), WriteKind::Subscription, 7);
    replica.handle_points(Points { write, points: Arc::new([]), bytes: 1 });
    replica.check(here, &log);
    assert!(replica.is_live());
    while replica.step(at(here), 1, &Topic::default()) {}
    assert_eq!(replica.take_freed(), 0);
}

#[test]
fn an_unreachable_influxdb_loses_only_the_writes_of_a_subscription() {
    for (way, is_broken) in [(WriteKind::Subscription, true), (WriteKind::Cluster, false)] {
        let mut log = WriteLog::new(0);
        log.watch(Instant::START, &[(dbrp(), way)]);
        log.handle_probe(Instant::START, &dbrp(), Probe::Unreachable);
        assert_eq!(log.is_broken(&dbrp()), is_broken, "{way:?}");
    }
}
