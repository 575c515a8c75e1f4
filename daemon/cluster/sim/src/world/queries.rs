//! The requests of a process to InfluxDB: those that its [`Sources`] ask for, the reads of tasks
//! that catch up, and the queries of batch tasks.
//!
//! This does what `sources` and `catch_up` of `dataplane::input` do in the daemon.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use engine::{Answer, Token};
use futures::FutureExt as _;
use member::Input;
use model::{Point, Str};
use replica::{Logged, Points, Polled, Read, Slice};
use sources::{Output, Poll, PollError, PollLimits, Reply, Sources, SurveyError, Wanted};

use super::World;
use super::tasks::CATCH_UP;
use crate::beats::Beats;
use crate::influxdb::SERVER;
use crate::machine::since_start;
use crate::rules::DBRP;
use crate::runner::{Job, Supply};
use crate::write::Inflow;

/// The daemon gathers the requests of tasks for this long before it reads.
const GATHERING: Duration = Duration::from_millis(300);
/// The time that InfluxDB needs to answer.
pub(super) const QUERY_TIME: Duration = Duration::from_millis(5);
/// A query from a machine without a network fails after this time.
const TIME_LIMIT: Duration = Duration::from_secs(5);
const SLICE_POINTS: usize = 1000;

/// The reason why a request to InfluxDB fails.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum Failure {
    #[error("InfluxDB does not answer")]
    Unreachable,
    #[error("InfluxDB returned 401")]
    Rejected,
}

fn reply_of(access: Result<(), Failure>) -> Reply {
    match access {
        Err(error @ Failure::Unreachable) => Reply::Unreachable(error.to_string().into()),
        Err(error @ Failure::Rejected) => Reply::Rejected(error.to_string().into()),
        Ok(()) => Reply::Answered,
    }
}

impl World {
    /// Tells if InfluxDB would answer a query of a machine now.
    fn access(&self, n: usize) -> Result<(), Failure> {
        if self.influxdb.is_down || self.network.offline.contains(&n) {
            Err(Failure::Unreachable)
        } else if self.machines[n].runner.password != self.influxdb.password {
            Err(Failure::Rejected)
        } else {
            Ok(())
        }
    }

    fn query_time(&self, n: usize) -> Duration {
        if self.network.offline.contains(&n) { TIME_LIMIT } else { QUERY_TIME }
    }

    /// Gives a process that starts its `[[influxdb]]`, with the current password.
    pub(super) fn start_sources(&mut self, n: usize) {
        if !self.settings.has_influxdb() {
            return;
        }
        let limits = PollLimits::new(engine::DEFAULT_LATENESS, CATCH_UP, usize::MAX);
        let mut sources = Sources::new(Some(limits));
        sources.set_servers(&[SERVER.into()], SERVER.into());
        if self.settings.has_subscriptions() {
            sources.set_selection(SERVER, Some(Box::new(|_| true)));
        } else {
            sources.set_subscribed(SERVER, BTreeSet::new());
        }
        let runner = &mut self.machines[n].runner;
        runner.sources = sources;
        runner.password = self.influxdb.password;
        self.tick_sources(n);
    }

    pub(super) fn tick_sources(&mut self, n: usize) {
        let now = self.moment(n);
        let runner = &mut self.machines[n].runner;
        let mut wanted = Wanted::new();
        for task in runner.tasks.values().filter(|task| !task.measurements.is_empty()) {
            wanted.entry(DBRP.clone()).or_default().extend(task.measurements.iter().cloned());
        }
        runner.sources.tick(now, wanted, &mut runner.log);
        let wait = runner.sources.next_tick(now.into());
        self.later(n, wait, Job::TickSources);

        while let Some(output) = self.machines[n].runner.sources.poll_output() {
            match output {
                Output::Notice(notice) => self.say(|| format!("m{n}: {notice:?}")),
                Output::CheckTasks => self.run_tasks(n),
                Output::TellMember => {
                    let fails_alone = self.machines[n].runner.sources.fails_alone();
                    self.input(n, Input::InfluxDbFailsHere(fails_alone));
                }
                Output::Recover { points, .. } => {
                    let write = self.machines[n].runner.log.add_recovered(now.into(), &DBRP);
                    self.distribute_read(n, write, &points);
                    self.decided.add("recovered", 1);
                    self.run_tasks(n);
                }
                request => self.later(n, self.query_time(n), Job::Request(request.into())),
            }
        }
    }

    /// Ends a request of the [`Sources`] of a machine.
    pub(super) fn end_request(&mut self, n: usize, request: Output) {
        let now = self.moment(n);
        let access = self.access(n);
        let runner = &mut self.machines[n].runner;
        match request {
            // A ping needs no credentials.
            Output::Ping(server) => {
                let reply = match reply_of(access) {
                    Reply::Rejected(_) => Reply::Answered,
                    reply => reply,
                };
                runner.sources.handle_ping(now, &server, reply);
            }
            Output::Survey { server, .. } => {
                let result = match access {
                    Ok(()) => Ok(self.influxdb.catalog()),
                    Err(Failure::Unreachable) => Err(SurveyError::Other),
                    Err(error) => Err(SurveyError::Credentials(error.to_string())),
                };
                // The daemon lists its subscriptions at about the same times.
                if access.is_ok() && self.settings.has_subscriptions() {
                    runner.sources.set_subscribed(&server, [DBRP.clone()].into());
                }
                runner.sources.handle_survey(now, &server, result);
            }
            Output::Probe(probe) => {
                let run = || at_once(probe.run(std::slice::from_ref(&self.influxdb))).ok();
                let findings = access.ok().and_then(|()| run());
                runner.sources.handle_probe(now.into(), &probe.dbrp, findings, &mut runner.log);
                self.decided.add("probed", 1);
            }
            Output::Poll(mut poll) => {
                let access = access.map_err(|error| PollError::Query(error.to_string()));
                let result = access.and_then(|()| self.read_poll(n, &mut poll));
                if result.is_err() {
                    self.observed.beats.note_failed_poll(self.now);
                }
                let runner = &mut self.machines[n].runner;
                runner.sources.handle_poll(now, poll.end(result), &mut runner.log);
                self.decided.add("polled", 1);
                self.run_tasks(n);
            }
            Output::Check(mut check) => {
                if let Err(error) = access {
                    check.fail(PollError::Query(error.to_string()));
                }
                while let Some(answer) = at_once(check.next_answer(&self.influxdb)) {
                    runner.sources.handle_counted(&mut check, answer);
                }
                runner.sources.handle_check(now.into(), *check);
            }
            Output::Recover { .. }
            | Output::CheckTasks
            | Output::TellMember
            | Output::Notice(_) => {
                unreachable!("these are no requests")
            }
        }
    }

    /// Passes the new points to the tasks.
    fn read_poll(&mut self, n: usize, poll: &mut Poll) -> Result<(), PollError> {
        let now = self.moment(n);
        poll.note_database();
        while let Some(found) = at_once(poll.next_part(&self.influxdb))? {
            let sources = &mut self.machines[n].runner.sources;
            let Some(writes) = sources.handle_found(now.wall, poll, found) else { break };
            for (kind, points) in writes {
                if kind != Polled::Earlier {
                    note_late_beats(&mut self.observed.beats, self.now, &points);
                }
                let write = self.machines[n].runner.log.add_polled(now.into(), &DBRP, kind);
                self.distribute_read(n, write, &points);
            }
        }
        Ok(())
    }

    /// Passes points that were polled or recovered to the tasks.
    fn distribute_read(&mut self, n: usize, write: Logged, points: &[Arc<Point>]) {
        let now = self.moment(n);
        let machine = &mut self.machines[n];
        for task in machine.runner.tasks.values_mut() {
            let Some(points) = task.share(points) else { continue };
            if machine.inflow == Inflow::Dropped {
                task.replica.handle_dropped(now.into(), &machine.runner.log);
            } else {
                task.replica.handle_points(Points { write, points, bytes: 0 });
            }
        }
    }

    /// Sends the query of a batch task.
    pub(super) fn send_query(&mut self, n: usize, id: &Str, token: Token, statement: String) {
        let task = self.task_mut(n, id);
        let supply = Supply::Answer { copies: task.copies, token, statement };
        let job = Job::Supply(id.clone(), task.start, supply);
        self.later(n, self.query_time(n), job);
    }

    pub(super) fn answer_query(&mut self, n: usize, id: &Str, token: Token, statement: &str) {
        let now = self.moment(n);
        let access = self.access(n);
        let answer = match access {
            Ok(()) => Answer::Series(self.influxdb.sum_watts(id, statement)),
            Err(error) => Answer::Failed(error.to_string()),
        };
        self.machines[n].runner.sources.handle_reply(now, &SERVER.into(), reply_of(access));
        self.task_mut(n, id).replica.handle_answer(now.into(), token, answer);
        self.run_task(n, id);
    }

    /// Requests the next slice of a read.
    pub(super) fn request_slice(&mut self, n: usize, id: &Str, read: Read) {
        let Some(task) = self.machines[n].runner.tasks.get_mut(id) else { return };
        task.reading.take_if(|(open, _)| *open != read);
        let wait = if task.reading.is_some() { Duration::ZERO } else { GATHERING };
        let job = Job::Supply(id.clone(), task.start, Supply::Slice(read));
        self.later(n, wait + self.query_time(n), job);
    }

    pub(super) fn supply_slice(&mut self, n: usize, id: &Str, read: Read) {
        let open = self.task_mut(n, id).reading.take().map(|(_, rest)| rest);
        if open.is_none() {
            let from = since_start(read.from.0);
            let until = since_start(read.until.0);
            self.say(|| format!("m{n} reads for task {id} from {from:.3?} to {until:.3?}"));
            self.decided.add("read", 1);
        }
        let rest = self.access(n).map(|()| open.unwrap_or_else(|| self.influxdb.read(id, read)));
        let task = self.task_mut(n, id);
        let slice = match rest {
            Err(error) => Slice::Failed(error.to_string()),
            Ok(rest) if rest.is_empty() => Slice::End,
            Ok(mut rest) => {
                let points: Vec<_> = rest.drain(..SLICE_POINTS.min(rest.len())).collect();
                task.reading = Some((read, rest));
                Slice::Points(task.share(&points).unwrap_or_default())
            }
        };
        task.replica.handle_slice(slice);
        self.run_task(n, id);
    }
}

/// Records the arrival of the polled beats that are too old to count at their own times.
fn note_late_beats(beats: &mut Beats, now: Duration, points: &[Arc<Point>]) {
    for point in points.iter().filter(|point| &*point.name == "beat") {
        let time = since_start(point.time.0);
        let host = point.tags.get("host").and_then(|host| host[1..].parse().ok());
        if let Some((task, host)) = point.tags.get("task").zip(host)
            && time + engine::USUAL_AGE.to_std() < now
        {
            beats.note_beat(now, task, host, time);
        }
    }
}

fn at_once<T>(query: impl Future<Output = T>) -> T {
    query.now_or_never().expect("the simulated InfluxDB answers at once")
}
