//! When InfluxDB is down, and which tasks that affects.
//!
//! InfluxDB is down if it doesn't answer, or a proxy answers for it with 502 to 504. Any other
//! error affects only the tasks whose polls or queries fail.

use std::time::Duration;

use engine::{Outage, TaskInput};
use member::{Instant, Now};
use model::{Dbrp, Str, Time};
use replica::{SourceStatus, WriteLog};

use super::{Notice, Output, Sources};
use crate::Reply;
use crate::server::Server;

impl Sources {
    pub(super) fn start_pings(&mut self, now: Now) {
        for (name, server) in &mut self.servers {
            if server.next_ping <= now.into() {
                server.next_ping = Instant::NEVER;
                self.outputs.push_back(Output::Ping(name.clone()));
            }
        }
    }

    /// Handles the result of an [`Output::Ping`].
    pub fn handle_ping(&mut self, now: Now, name: &Str, reply: Reply) {
        self.handle_reply(now, name, reply);
        if let Some(server) = self.servers.get_mut(name) {
            server.schedule_ping(now);
        }
    }

    /// Records what any other request, such as the query of a batch task, says about an InfluxDB.
    pub fn handle_reply(&mut self, now: Now, name: &Str, reply: Reply) {
        let Some(server) = self.servers.get_mut(name) else { return };
        match reply {
            Reply::TimedOut(_) if self.is_member_slow => {}
            Reply::TimedOut(error) | Reply::Unreachable(error) => {
                self.up_elsewhere = None;
                if server.handle_failure(now.wall, &error) {
                    self.outage_alerts.clear();
                    self.notify(Notice::Unreachable { server: name.clone(), error });
                }
            }
            Reply::Answered => self.handle_answer(now, name),
            Reply::Rejected(error) => {
                server.begin_lockout(now.wall, error);
                self.survey.repeat_soon();
                self.handle_answer(now, name);
            }
        }
    }

    fn handle_answer(&mut self, now: Now, name: &Str) {
        if self.servers.get_mut(name).is_some_and(|server| server.handle_answer(now)) {
            self.survey.repeat_soon();
            self.notify(Notice::Reachable { server: name.clone() });
        }
    }

    /// Tells the InfluxDBs about the writes that may have arrived without them.
    pub(super) fn note_writes(&mut self, now: Now, log: &WriteLog) {
        for dbrp in self.databases.keys() {
            let Some(last) = log.last_write(dbrp) else { continue };
            for server in self.servers.values_mut() {
                server.handle_write(dbrp, last.with_wall(now).wall);
            }
        }
    }

    /// Makes all tasks look at their status if an outage has begun or ended. An idle task would
    /// otherwise be saved without it.
    pub(super) fn announce_outages(&mut self) {
        let outages = self.databases.keys().flat_map(|dbrp| self.outages_of(dbrp, &[None], None));
        let times: Vec<_> =
            outages.map(|outage| (outage.since, [outage.resumed, outage.end])).collect();
        if self.announced != times {
            self.announced = times;
            self.outputs.push_back(Output::CheckTasks);
        }
    }

    /// For how long all InfluxDBs have been reachable. Zero if there are none, and while one rejects
    /// the credentials.
    pub fn up_for(&self, now: Now) -> Duration {
        if self.servers.is_empty() || self.servers.values().any(|server| server.failure().is_some())
        {
            return Duration::ZERO;
        }
        let up_for = |outage: &Outage| now.wall.since(outage.end.unwrap_or(now.wall)).to_std();
        self.server_outages().map(up_for).fold(now.elapsed, Duration::min)
    }

    /// Records the [`Sources::up_for`] of another member.
    pub fn handle_up_elsewhere(&mut self, now: Now, up_for: Duration) {
        if self.up_elsewhere_for(now.into()) < up_for {
            self.up_elsewhere = Some((now.into(), up_for));
        }
        let now = now.wall;
        for outage in self.servers.values_mut().filter_map(|server| server.outage.as_mut()) {
            if now.since(outage.reached_elsewhere).to_std() < up_for {
                outage.reached_elsewhere = now;
            }
        }
    }

    /// For how long InfluxDB has been answering another member, unless it has failed here since.
    fn up_elsewhere_for(&self, now: Instant) -> Duration {
        self.up_elsewhere.map_or(Duration::ZERO, |(at, up_for)| up_for + now.since(at))
    }

    /// The name and error of each InfluxDB that is currently unreachable.
    pub fn unreachable(&self) -> Vec<(Str, Str)> {
        let error = |server: &Server| Some(server.ongoing_outage()?.why.clone());
        self.servers
            .iter()
            .filter_map(|(name, server)| Some((name.clone(), error(server)?)))
            .collect()
    }

    /// True if any InfluxDB has been unreachable at some point after this time.
    pub fn was_unreachable_after(&self, time: Time) -> bool {
        self.server_outages().any(|outage| outage.end.is_none_or(|end| time < end))
    }

    fn server_outages(&self) -> impl Iterator<Item = &Outage> {
        self.servers.values().filter_map(|server| server.outage.as_ref())
    }

    /// What a task with this input needs to know, for [`replica::Replica::handle_status`].
    /// `copied_at` is [`replica::Replica::copied_at`].
    pub fn status(&self, now: Now, input: &TaskInput, copied_at: Option<Instant>) -> SourceStatus {
        let instant = Instant::from(now);
        let copied = copied_at.map(|at| at.with_wall(now).wall);
        let now = now.wall;
        let (outage, answering_since) = match input {
            TaskInput::Queries(names) => {
                let servers = || names.iter().filter_map(|name| self.server(name));
                let outages =
                    servers().flat_map(|server| server.outage.iter().chain(&server.lockout));
                let answering = servers().map(|server| server.answering_since);
                (latest(now, outages.cloned()), all_since(answering))
            }
            TaskInput::Writes(dbrps) => {
                let outages =
                    dbrps.iter().flat_map(|(dbrp, names)| self.outages_of(dbrp, names, copied_at));
                let answering = dbrps.iter().map(|(dbrp, _)| self.answering_since(dbrp));
                let outages = outages.filter_map(|outage| after_copy(outage, copied));
                (latest(now, outages), all_since(answering))
            }
        };
        let is_ongoing = outage.as_ref().is_some_and(|outage| outage.end.is_none());
        let up_for = |since| instant.since(since).max(self.up_elsewhere_for(instant));
        SourceStatus { outage, readable_for: answering_since.filter(|_| !is_ongoing).map(up_for) }
    }

    /// The latest outage of each kind that affects a task that reads these measurements. Polls fail
    /// for longer than InfluxDB is down, and also for other reasons.
    fn outages_of<'a>(
        &'a self,
        dbrp: &'a Dbrp,
        measurements: &'a [Option<Str>],
        copied_at: Option<Instant>,
    ) -> impl Iterator<Item = Outage> + 'a {
        let senders = self.senders_of(dbrp).filter(|server| server.outage.is_some());
        let pings = senders.filter_map(|server| server.outage_of(dbrp, self.is_subscribed(dbrp)));
        let polling = self.polling(dbrp).into_iter();
        let polls = polling.flat_map(move |polling| polling.outages(measurements, copied_at));
        pings.chain(self.outage_before_polling(dbrp)).chain(polls)
    }

    /// The failure that keeps this member from finding out that a database needs polling. Without
    /// it, a `deadman` that has no polled state would take the lack of polls for silence.
    fn outage_before_polling(&self, dbrp: &Dbrp) -> Option<Outage> {
        let database = &dbrp.db;
        let server = &self.servers[self.likeliest_for(database)?];
        let failure = server.failure().filter(|_| server.catalog.is_none())?;
        let has_source = self.has_subscription(dbrp)
            || self.polling(dbrp).is_some()
            || self.last_push(dbrp).is_some();
        // It doesn't help that others reach InfluxDB, because members don't share polled points.
        (!has_source).then(|| Outage { reached_elsewhere: failure.since, ..failure.clone() })
    }

    /// Since when all InfluxDBs that have a database have been answering.
    fn answering_since(&self, dbrp: &Dbrp) -> Option<Instant> {
        let since = |names: &[Str]| {
            let servers = names.iter().filter_map(|name| self.servers.get(name));
            all_since(servers.map(|server| server.answering_since))
        };
        // This runs before each step of a task, so it uses the list of the last tick if there is
        // one.
        match self.databases.get(dbrp) {
            Some(database) => since(&database.servers),
            None => since(&self.servers_of(dbrp)),
        }
    }

    /// Looks up an InfluxDB by the name that scripts use, which is empty for the default one.
    fn server(&self, name: &str) -> Option<&Server> {
        self.servers.get(if name.is_empty() { &*self.default } else { name })
    }

    /// The InfluxDBs that have a subscription for a database, or haven't been reached yet. If there
    /// is none, the points may come from the replication of the one that has the database.
    fn senders_of(&self, dbrp: &Dbrp) -> impl Iterator<Item = &Server> {
        let database = &dbrp.db;
        let sends =
            |server: &&Server| server.subscribed.as_ref().is_none_or(|all| all.contains(dbrp));
        let has_sender = self.servers.values().any(|server| sends(&server));
        let replicating = if has_sender { None } else { self.likeliest_for(database) };
        let senders = self.servers.values().filter(sends);
        senders.chain(replicating.map(|name| &self.servers[name]))
    }

    /// True unless another alert was the first to tell this audience about the latest outage, or
    /// InfluxDB works for another member.
    pub fn claim_outage_alert(&mut self, audience: &Str, id: &Str) -> bool {
        self.local_failure.is_none()
            && self.outage_alerts.entry(audience.clone()).or_insert_with(|| id.clone()) == id
    }
}

/// The part of an outage that follows a task's copy of a complete state. If the outage began
/// earlier, a `deadman` would take the copied points for proof that points arrive without InfluxDB.
fn after_copy(outage: Outage, copied: Option<Time>) -> Option<Outage> {
    let Some(copied) = copied else { return Some(outage) };
    outage.lasts_beyond(copied).then(|| Outage {
        since: outage.since.max(copied),
        reached_elsewhere: outage.reached_elsewhere.max(copied),
        ..outage
    })
}

/// The outage that is still going on, or else the one that ended last. Among equals, the last one.
fn latest(now: Time, outages: impl Iterator<Item = Outage>) -> Option<Outage> {
    // An end in the future is from before the clock was set back.
    let valid = outages.filter(|outage| outage.end.is_none_or(|end| end <= now));
    valid.max_by_key(|outage| outage.end.unwrap_or(Time(i64::MAX)))
}

/// The latest of several times, or `None` if any is missing.
fn all_since(mut times: impl Iterator<Item = Option<Instant>>) -> Option<Instant> {
    times.try_fold(Instant::START, |latest, time| Some(latest.max(time?)))
}
