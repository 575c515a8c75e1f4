//! A member without peers, whose tasks read the database `d`.

use std::collections::BTreeSet;
use std::sync::Arc;

use engine::{Effect, Plan, Settings};
use futures::FutureExt as _;
use member::Now;
use model::line_protocol::Selection;
use model::{Duration, Point};
use replica::{CompiledTask, Logged, Points, Replica, WriteLog};
use rpc::WriteKind;

use super::dbrp;
use super::influxdb::InfluxDb;
use crate::{Contents, Output, Poll, PollLimits, Reply, Sources};

/// A world without topic states or outages.
pub(super) struct Nowhere;

impl engine::World for Nowhere {}

pub(super) struct Member {
    pub(super) sources: Sources,
    pub(super) replicas: Vec<Replica>,
    log: WriteLog,
    settings: Settings,
}

impl Member {
    /// Takes `[task] lateness` and `[task] catch-up`. The member has no subscription.
    pub(super) fn new(lateness: Duration, catch_up: Duration) -> Self {
        let mut sources = Sources::new(Some(PollLimits::new(lateness, catch_up, usize::MAX)));
        sources.set_servers(&["main".into()], "main".into());
        sources.set_subscribed("main", BTreeSet::new());
        let settings =
            Settings { lateness, catch_up, ..Settings::new("t".into(), vec![dbrp("d")]) };
        Self { sources, replicas: Vec::new(), log: WriteLog::new(1), settings }
    }

    pub(super) fn subscribe(&mut self) {
        self.sources.set_selection("main", Some(Box::new(|_| true)));
        self.sources.set_subscribed("main", [dbrp("d")].into());
    }

    pub(super) fn start_task(&mut self, now: Now, plan: Plan) {
        let member = "00000000-0000-4000-8000-000000000001".parse().expect("valid");
        let compiled = CompiledTask::new(plan, self.settings.clone(), member);
        let catch_up = self.settings.catch_up;
        let compiled = Arc::new(CompiledTask { catch_up, enabled: now.wall, ..compiled });
        let task = compiled.start().expect("it needs no configuration");
        self.replicas.push(Replica::running(compiled, task, None, now));
    }

    pub(super) fn push(&mut self, now: Now, kind: WriteKind, write: &Selection) {
        self.sources.handle_write(now, &dbrp("d"), kind, write);
        let counts = write.measurements.iter().map(|counted| (&counted.name, counted.lines));
        self.sources.count_write(now.into(), &dbrp("d"), true, counts);
        let logged = self.log.add(now.into(), &dbrp("d"), kind, self.log.last().number);
        self.distribute(logged, &write.points);
    }

    fn distribute(&mut self, write: Logged, points: &[Arc<Point>]) {
        for replica in &mut self.replicas {
            replica.handle_points(Points { write, points: points.into(), bytes: 0 });
        }
    }

    /// Carries out the requests that are due.
    pub(super) fn tick(&mut self, now: Now, influxdb: &InfluxDb) {
        self.sources.tick(now, [(dbrp("d"), [None].into())].into(), &mut self.log);
        while let Some(output) = self.sources.poll_output() {
            match output {
                Output::Ping(server) => self.sources.handle_ping(now, &server, Reply::Answered),
                Output::Survey { server, .. } => {
                    let contents = Contents {
                        policies: ["r".into()].into(),
                        default_policy: None,
                        measurements: ["m".into()].into(),
                    };
                    self.sources.handle_survey(now, &server, Ok([("d".into(), contents)].into()));
                }
                // No test has a time in which the whole database is silent here but not there.
                Output::Probe(probe) => {
                    self.sources.handle_probe(now.into(), &probe.dbrp, None, &mut self.log);
                }
                Output::Poll(poll) => self.poll(now, *poll, influxdb),
                Output::Check(mut check) => {
                    while let Some(answer) = at_once(check.next_answer(influxdb)) {
                        self.sources.handle_counted(&mut check, answer);
                    }
                    self.sources.handle_check(now.into(), *check);
                }
                Output::Recover { dbrp, points } => {
                    let write = self.log.add_recovered(now.into(), &dbrp);
                    self.distribute(write, &points);
                }
                Output::CheckTasks | Output::TellMember | Output::Notice(_) => {}
            }
        }
    }

    fn poll(&mut self, now: Now, mut poll: Poll, influxdb: &InfluxDb) {
        poll.note_database();
        while let Some(found) = at_once(poll.next_part(influxdb)).expect("no query fails") {
            let writes = self.sources.handle_found(now.wall, &poll, found).expect("it polls");
            for (kind, points) in writes {
                let write = self.log.add_polled(now.into(), &poll.dbrp, kind);
                self.distribute(write, &points);
            }
        }
        self.sources.handle_poll(now, poll.end(Ok(())), &mut self.log);
    }

    /// Runs a task until it has nothing that it may do, and returns its effects.
    pub(super) fn run_task(&mut self, now: Now, n: usize) -> Vec<Effect> {
        let replica = &mut self.replicas[n];
        replica.handle_status(now, &self.sources.status(now, replica.input(), None));
        let mut effects = Vec::new();
        let mut is_busy = true;
        while is_busy {
            replica.check(now.into(), &self.log);
            is_busy = replica.step(now, usize::MAX, &Nowhere);
            while let Some(output) = replica.poll_output() {
                match output {
                    replica::Output::Effect(effect) => effects.push(effect),
                    replica::Output::Probe => self.log.request_probe(&[dbrp("d")]),
                    // A new task has no history.
                    replica::Output::Read(_) => {
                        replica.handle_slice(replica::Slice::End);
                        is_busy = true;
                    }
                    replica::Output::Gap(gap) => panic!("the task lacks points: {}", gap.why),
                    _ => {}
                }
            }
        }
        effects
    }
}

fn at_once<T>(query: impl Future<Output = T>) -> T {
    query.now_or_never().expect("this InfluxDB answers at once")
}
