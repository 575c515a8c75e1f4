//! Writes on their way to the members, and the comparison of writes between members.
//!
//! This does what `ingest.rs` and `input/compare.rs` do in the daemon.

use std::sync::Arc;
use std::time::Duration;

use member::{Callee, Input};
use rand::RngExt as _;
use replica::{COMPARE_INTERVAL, Peer, Points};
use rpc::{LogPage, Request, WriteKind};

use super::{Happening, World};
use crate::network::random_below;
use crate::node::true_time;
use crate::rules::{DBRP, MEMORY};
use crate::runner::Job;
use crate::source::{Inflow, SPREAD, WRITE_INTERVAL, Write};

/// Reordered writes are late by up to this time. Members do not notice less than a second.
const REORDER_TIME: Duration = Duration::from_millis(950);
/// A write is repeated within this time.
const REPEAT_TIME: Duration = Duration::from_secs(10);

impl World {
    /// Makes the next write, and sends it to the undisturbed run and to all hosts.
    pub(super) fn produce(&mut self) {
        let Some(data) = &mut self.data else { return };
        let now = self.now;
        let time = true_time(self.now);
        let write = Arc::new(data.source.write(now, time));
        for (task, name) in data.undisturbed.handle(time, &write) {
            self.check_watched(&task);
            self.observed.expected.insert(name, task);
        }
        (0..self.nodes.len()).for_each(|n| self.send_write(n, &write));
        self.schedule(WRITE_INTERVAL, Happening::Produce);
    }

    fn send_write(&mut self, n: usize, write: &Arc<Write>) {
        let mut delay = random_below(&mut self.rng, SPREAD);
        let mut count = |name| self.network.counts.add(name, 1);
        match self.nodes[n].inflow {
            Inflow::Lost(percent) if self.rng.random_ratio(percent, 100) => {
                return count("data-missing");
            }
            Inflow::Repeated if self.rng.random() => {
                count("data-twice");
                let again = SPREAD + random_below(&mut self.rng, REPEAT_TIME);
                self.schedule(again, Happening::Write(n, write.clone()));
            }
            Inflow::Late(lag) => {
                count("data-late");
                delay += lag;
            }
            Inflow::Reordered => {
                count("data-reordered");
                let delay = random_below(&mut self.rng, REORDER_TIME);
                return self.schedule(delay, Happening::Write(n, write.clone()));
            }
            _ => {}
        }
        // A write waits for those that are late.
        let node = &mut self.nodes[n];
        node.last_write = node.last_write.max(self.now + delay);
        self.agenda.add(node.last_write, Happening::Write(n, write.clone()));
    }

    /// Logs a write and passes it to the tasks.
    pub(super) fn ingest(&mut self, n: usize, write: &Write) {
        let now = self.moment(n).elapsed;
        let is_clustered = self.nodes.len() == 1 || self.is_in_cluster(n);
        let node = &mut self.nodes[n];
        if node.runner.tasks.is_empty() && !node.runner.log.is_shared(std::slice::from_ref(&DBRP)) {
            return;
        }
        let logged = node.runner.log.add(now, &DBRP, WriteKind::Subscription, write.fingerprint);
        let is_dropped = node.inflow == Inflow::Dropped;
        let is_late = self.now > write.sent + SPREAD;
        let is_well = !is_late && !is_dropped && node.skew == 0;
        for (id, task) in &mut node.runner.tasks {
            if is_late {
                task.late_write = Some(task.late_write.unwrap_or(write.sent).min(write.sent));
                task.check_late_write(&mut self.number);
            }
            let is_next = match task.last_write.replace(write.number) {
                Some(last) => last + 1 == write.number,
                None => {
                    write.number == 1 || write.sent <= task.provenance.logged_from + WRITE_INTERVAL
                }
            };
            if !is_well || !is_next {
                task.provenance.complete_from = self.now + MEMORY;
            }
            // A member needs its disk and the handlers of the cluster to send anything.
            if task.provenance.complete_from <= self.now && is_clustered && !node.disk.full {
                self.observed.complete.entry(id.clone()).or_default().insert(write.sent);
            }
            if is_dropped {
                task.replica.handle_dropped(now, &node.runner.log);
            } else {
                let points = write.points[id].clone();
                task.replica.handle_points(Points { write: logged, points, bytes: 0 });
            }
        }
        self.run_tasks(n);
    }

    /// Starts the comparisons that are due.
    pub(super) fn compare(&mut self, n: usize) {
        let now = self.moment(n).elapsed;
        let node = &mut self.nodes[n];
        let Some(member) = &node.member else { return };
        let requests = node.runner.log.tick(now);
        let found = member.others();
        let peer = |other: &Callee| Peer { id: other.member, is_up: other.is_up };
        node.runner.log.set_peers(now, &found.iter().map(peer).collect::<Vec<_>>());
        let others = std::mem::replace(&mut node.runner.others, found);
        for (id, request) in requests {
            let other = others.iter().find(|other| other.member == id);
            let other = other.expect("the log knows only these members");
            let request = Request::Compare(request);
            let deadline = rpc::Call::Compare.deadline();
            self.call_daemon(n, other, request, deadline, Job::Page(id, None));
        }
        self.later(n, COMPARE_INTERVAL, Job::Compare);
        self.compared(n);
    }

    pub(super) fn handle_page(&mut self, n: usize, from: model::MemberId, page: Option<LogPage>) {
        let now = self.moment(n).elapsed;
        self.nodes[n].runner.log.handle_page(now, from, page, |_| true);
        self.compared(n);
    }

    pub(super) fn handle_removal(&mut self, n: usize, from: model::MemberId) {
        let now = self.moment(n).elapsed;
        self.nodes[n].runner.log.handle_removal(now, from);
        self.compared(n);
    }

    fn compared(&mut self, n: usize) {
        let now = self.moment(n).elapsed;
        let runner = &mut self.nodes[n].runner;
        let is_cut_off = runner.log.is_cut_off();
        let is_in_doubt = runner.log.is_in_doubt(now);
        let was_in_doubt = std::mem::replace(&mut runner.was_in_doubt, is_in_doubt);
        if std::mem::replace(&mut runner.was_cut_off, is_cut_off) != is_cut_off {
            self.say(|| format!("m{n} is {}cut off", if is_cut_off { "" } else { "no longer " }));
            self.decided.add("cut-off", u64::from(is_cut_off));
            self.input(n, Input::CutOff(is_cut_off));
        }
        if was_in_doubt || is_in_doubt {
            self.run_tasks(n);
        }
    }
}
