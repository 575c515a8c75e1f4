//! When InfluxDB is down, and which tasks that affects.

use std::time::Duration;

use engine::{Outage, TaskInput};
use member::{Instant, Now};
use model::{Str, Time};
use replica::{Dbrp, WriteLog};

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
                if server.handle_failure(now.wall, &error) {
                    self.reporters.clear();
                    self.notify(Notice::Unreachable { server: name.clone(), error });
                }
            }
            Reply::Answered => {
                if server.handle_answer(now.wall) {
                    self.survey.repeat_soon();
                    self.notify(Notice::Reachable { server: name.clone() });
                }
            }
        }
    }

    /// Tells the InfluxDBs about the writes that may have arrived without them.
    pub(super) fn note_bypasses(&mut self, now: Now, log: &WriteLog) {
        for dbrp in self.databases.keys() {
            if let Some(last) = log.last_write(dbrp)
                && !self.is_subscribed(dbrp)
            {
                for server in self.servers.values_mut() {
                    server.handle_write(dbrp, last.with_wall(now).wall);
                }
            }
        }
    }

    /// For how long all InfluxDBs have been reachable. Zero if there are none.
    pub fn up_for(&self, now: Now) -> Duration {
        if self.servers.is_empty() {
            return Duration::ZERO;
        }
        let up_for = |outage: &Outage| now.wall.since(outage.end.unwrap_or(now.wall)).to_std();
        self.server_outages().map(up_for).fold(now.elapsed, Duration::min)
    }

    /// Records the [`Sources::up_for`] of another member.
    pub fn handle_up_elsewhere(&mut self, now: Time, up_for: Duration) {
        for outage in self.servers.values_mut().filter_map(|server| server.outage.as_mut()) {
            if now.since(outage.reached_elsewhere).to_std() < up_for {
                outage.reached_elsewhere = now;
            }
        }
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

    /// See [`engine::World::outage`].
    pub fn outage(&self, now: Time, input: &TaskInput, after: Time) -> Option<Outage> {
        // An end in the future is from before the clock was set back.
        let lasts = |outage: &&Outage| outage.end.is_none_or(|end| after < end && end <= now);
        match input {
            TaskInput::Queries(names) => {
                let servers = names.iter().filter_map(|name| self.server(name));
                servers.filter_map(|server| server.outage.as_ref()).find(lasts).cloned()
            }
            // Polls fail for longer than InfluxDB is down, and also for other reasons.
            TaskInput::Writes(dbrps) => {
                let polls = dbrps.iter().filter_map(|dbrp| self.polling(dbrp)?.outage.as_ref());
                let senders = dbrps.iter().flat_map(|dbrp| self.senders_of(dbrp));
                polls
                    .chain(senders.filter_map(|server| server.outage.as_ref()))
                    .find(lasts)
                    .cloned()
            }
        }
    }

    /// Looks up an InfluxDB by the name that scripts use, which is empty for the default one.
    fn server(&self, name: &str) -> Option<&Server> {
        self.servers.get(if name.is_empty() { &*self.default } else { name })
    }

    /// The InfluxDBs that have a subscription for a database, or haven't been reached yet. If there
    /// is none, the points may come from the replication of the one that has the database. An
    /// InfluxDB is left out if the points kept arriving during its latest outage.
    fn senders_of(&self, dbrp: &Dbrp) -> impl Iterator<Item = &Server> {
        let (database, _) = dbrp;
        let sends =
            |server: &&Server| server.subscribed.as_ref().is_none_or(|all| all.contains(dbrp));
        let has_sender = self.servers.values().any(|server| sends(&server));
        let replicating = if has_sender { None } else { self.likeliest_for(database) };
        let senders = self.servers.values().filter(sends);
        let all = senders.chain(replicating.map(|name| &self.servers[name]));
        all.filter(|server| !server.bypassing.contains(dbrp))
    }

    /// True unless another alert was the first to tell this audience about the latest outage.
    pub fn claim_report(&mut self, audience: &Str, id: &Str) -> bool {
        self.reporters.entry(audience.clone()).or_insert_with(|| id.clone()) == id
    }
}
