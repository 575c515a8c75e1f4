//! Writes that arrive at a member, and the comparison of writes between members.
//!
//! This does what `ingest.rs` and `input/compare.rs` do in the daemon.

use member::{Callee, Input};
use replica::{COMPARE_INTERVAL, Peer, Points};
use rpc::{LogPage, Request};

use super::World;
use crate::rules::{DBRP, MEMORY};
use crate::runner::Job;
use crate::write::{Inflow, SPREAD, Write};

impl World {
    /// Logs a write and passes it to the tasks.
    pub(super) fn ingest(&mut self, n: usize, write: &Write) {
        let now = self.moment(n).elapsed;
        let fingerprint = write.batch.fingerprint;
        let node = &mut self.nodes[n];
        node.awaited.retain(|awaited| *awaited != (fingerprint, write.sent));
        if node.runner.tasks.is_empty() && !node.runner.log.is_shared(std::slice::from_ref(&DBRP)) {
            return;
        }
        let logged = node.runner.log.add(now, &DBRP, write.kind, fingerprint);
        let is_dropped = node.inflow == Inflow::Dropped;
        let is_late = self.now > write.sent + SPREAD;
        for (id, task) in &mut node.runner.tasks {
            if is_late {
                task.late_write = Some(task.late_write.unwrap_or(write.sent).min(write.sent));
                task.check_late_write(&mut self.number);
            }
            if is_late || is_dropped {
                task.provenance.complete_from = self.now + MEMORY;
            }
            if is_dropped {
                task.replica.handle_dropped(now, &node.runner.log);
            } else {
                let points = write.batch.points(id);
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
