//! The queries of a process to InfluxDB: pings, reads for tasks that catch up, and probes for gaps.
//!
//! This does what `dataplane::input::catch_up` does in the daemon.

use std::time::Duration;

use model::Str;
use replica::{Probe, Read, Slice};
use rpc::WriteKind;

use super::World;
use crate::influxdb::InfluxDb;
use crate::node::since_start;
use crate::rules::DBRP;
use crate::runner::{Backlog, Job, Supply};

/// The daemon gathers the requests of tasks for this long before it reads.
const GATHERING: Duration = Duration::from_millis(300);
/// The time that InfluxDB needs to answer.
pub(super) const QUERY_TIME: Duration = Duration::from_millis(5);
/// A query from a host without a network fails after this time.
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// A probe waits at least this long for the points that it has found.
const IN_TRANSIT: Duration = Duration::from_millis(300);
/// Without a subscription, it waits for up to this long, because writers may not have flushed.
const IN_BUFFER: Duration = Duration::from_secs(12);
/// The time between probes while writers have a backlog.
const DELAY_IN_BACKLOG: Duration = Duration::from_secs(3);
const SLICE_POINTS: usize = 1000;

impl World {
    /// Returns InfluxDB if it answers a host.
    fn reach_influxdb(&self, n: usize) -> Option<&InfluxDb> {
        (!self.influxdb.is_down && !self.network.offline.contains(&n)).then_some(&self.influxdb)
    }

    fn query_time(&self, n: usize) -> Duration {
        if self.network.offline.contains(&n) { TIME_LIMIT } else { QUERY_TIME }
    }

    pub(super) fn ping(&mut self, n: usize) {
        if self.settings.has_influxdb() {
            self.later(n, self.query_time(n), Job::Pinged);
        }
    }

    pub(super) fn handle_pinged(&mut self, n: usize) {
        self.note_result(n);
        self.later(n, self.nodes[n].runner.pings.interval(), Job::Ping);
    }

    /// Each request that ends tells its process whether InfluxDB is reachable.
    fn note_result(&mut self, n: usize) {
        let is_answered = self.reach_influxdb(n).is_some();
        let now = self.moment(n).wall;
        self.nodes[n].runner.pings.note_result(now, is_answered);
    }

    /// Requests the next slice of a read.
    pub(super) fn request_slice(&mut self, n: usize, id: &Str, read: Read) {
        let Some(task) = self.nodes[n].runner.tasks.get_mut(id) else { return };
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
        self.note_result(n);
        let influxdb = self.reach_influxdb(n);
        let rest = influxdb.map(|influxdb| open.unwrap_or_else(|| influxdb.read(id, read)));
        let task = self.task_mut(n, id);
        let slice = match rest {
            None => Slice::Failed("InfluxDB does not answer".to_owned()),
            Some(rest) if rest.is_empty() => Slice::End,
            Some(mut rest) => {
                let points = rest.drain(..SLICE_POINTS.min(rest.len())).collect();
                task.reading = Some((read, rest));
                Slice::Points(points)
            }
        };
        task.replica.handle_slice(slice);
        self.run_task(n, id);
    }

    /// Starts a probe if one is due.
    pub(super) fn probe(&mut self, n: usize) {
        let now = self.moment(n);
        let wall = since_start(now.wall.0);
        let runner = &mut self.nodes[n].runner;
        if runner.tasks.is_empty() || !self.settings.has_influxdb() {
            runner.newest = wall;
            runner.log.watch(now.into(), &[]);
            return;
        }

        let (way, grace_period) = if self.settings.has_subscriptions() {
            (WriteKind::Subscription, Duration::ZERO)
        } else {
            (WriteKind::Cluster, IN_BUFFER)
        };
        let due = runner.log.watch(now.into(), &[(DBRP.clone(), way)]);
        if runner.is_probing || self.now < runner.next_probe {
            return;
        }
        // A backlog ends the silence, but the newest points are still only in InfluxDB.
        let is_backlog_arriving =
            runner.backlog.as_mut().is_some_and(|backlog| std::mem::take(&mut backlog.is_arriving));
        if due.is_empty() && !is_backlog_arriving {
            return;
        }

        runner.is_probing = true;
        let known = runner.newest;
        let found = self.reach_influxdb(n).map(|influxdb| influxdb.newest(wall).unwrap_or(known));
        // Newer points may only be on their way.
        let wait =
            if found > Some(known) { IN_TRANSIT.max(self.settings.spread) } else { Duration::ZERO };
        let deadline = self.now + grace_period;
        self.later(n, self.query_time(n) + wait, Job::Probed { found, deadline });
    }

    pub(super) fn handle_probed(&mut self, n: usize, found: Option<Duration>, deadline: Duration) {
        self.note_result(n);
        let now = self.moment(n).into();
        let runner = &mut self.nodes[n].runner;
        let is_gap_known = runner.backlog.is_some() || runner.log.is_broken(&DBRP);
        let probe = match found {
            None => Probe::Unreachable,
            Some(time) if time <= runner.newest => Probe::Nothing,
            Some(_) if self.now < deadline && !is_gap_known => {
                self.later(n, IN_TRANSIT, Job::Probed { found, deadline });
                return;
            }
            Some(time) => {
                runner.newest = time;
                if !self.settings.has_subscriptions() {
                    runner.backlog = Some(Backlog { end: time, is_arriving: false });
                }
                Probe::Gap
            }
        };

        if runner.backlog.is_some() {
            runner.next_probe = self.now + DELAY_IN_BACKLOG;
        }
        runner.is_probing = false;
        runner.log.handle_probe(now, &DBRP, probe);
        self.decided.add("probed", 1);
        if probe != Probe::Nothing {
            self.say(|| format!("m{n} probes InfluxDB: {probe:?}"));
        }
    }
}
