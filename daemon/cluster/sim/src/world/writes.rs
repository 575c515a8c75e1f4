//! Writes that arrive at a member, and the comparison of writes between members.
//!
//! This does what `ingest` and `compare_writes` of `dataplane::input` do in the daemon.

use std::time::Duration;

use member::{Input, Now};
use model::line_protocol::{self, Precision};
use model::{Dbrp, Str};
use replica::{COMPARE_INTERVAL, Instant, Points};
use rpc::{LogPage, Request};

use super::World;
use crate::rules::DBRP;
use crate::runner::{Job, Runner};
use crate::write::{Inflow, Write};

/// Workers wake up within this time, once for all comparisons that have ended meanwhile.
const WAKE_TIME: Duration = Duration::from_millis(2);

impl World {
    /// Logs a write and passes it to the tasks.
    pub(super) fn ingest(&mut self, n: usize, write: &Write) {
        self.observed.beats.note_batch(self.now, &write.batch);
        let clocks = self.moment(n);
        let now = Instant::from(clocks);
        let machine = &mut self.machines[n];
        if self.settings.has_influxdb() {
            note_write(&mut machine.runner, clocks, write);
        }

        if machine.runner.tasks.is_empty() && !machine.runner.log.is_logged(&DBRP) {
            return;
        }
        let logged = machine.runner.log.add(now, &DBRP, write.kind, write.batch.fingerprint);
        let is_dropped = machine.inflow == Inflow::Dropped;
        for (id, task) in &mut machine.runner.tasks {
            let Some(points) = task.share(&write.batch.points(id)) else { continue };
            if is_dropped {
                task.replica.handle_dropped(now, &machine.runner.log);
            } else {
                task.replica.handle_points(Points { write: logged, points, bytes: 0 });
            }
        }
        self.run_tasks(n);
    }

    /// Tells the write log about the other members. A world without tasks compares no writes.
    pub(super) fn publish_peers(&mut self, n: usize) {
        let now = Instant::from(self.moment(n));
        let machine = &mut self.machines[n];
        if let Some(member) = machine.member.as_ref().filter(|_| self.data.is_some()) {
            machine.runner.log.contact.set_peers(now, member.others());
        }
    }

    /// Starts the comparisons that are due.
    pub(super) fn compare(&mut self, n: usize) {
        let now = Instant::from(self.moment(n));
        let machine = &mut self.machines[n];
        for task in machine.runner.tasks.keys() {
            self.observed.beats.note_running(self.now, task);
        }
        for (other, request) in machine.runner.log.tick(now) {
            let request = Request::Compare(request);
            let deadline = self.machines[n].runner.log.contact.deadline();
            self.call_daemon(n, &other, request, deadline, Job::Page(other.member, None));
        }
        self.later(n, COMPARE_INTERVAL, Job::Compare);
        self.compared(n);
    }

    pub(super) fn handle_page(&mut self, n: usize, from: model::MemberId, page: Option<LogPage>) {
        let now = self.moment(n);
        let runner = &mut self.machines[n].runner;
        if let Some(page) = &page {
            runner.sources.handle_up_elsewhere(now, page.influxdb_up_for);
        }
        runner.log.handle_page(now.into(), from, page, |dbrp| runner.sources.selects(dbrp));
        if runner.log.contact.is_outnumbered() {
            runner.log.poll_forwarded();
        }
        self.compared(n);
    }

    pub(super) fn handle_removal(&mut self, n: usize, from: model::MemberId) {
        let now = Instant::from(self.moment(n));
        self.machines[n].runner.log.contact.handle_removal(now, from);
        self.compared(n);
    }

    fn compared(&mut self, n: usize) {
        let now = Instant::from(self.moment(n));
        let runner = &mut self.machines[n].runner;
        let slowness = runner.log.contact.slowness();
        if slowness != runner.slowness {
            runner.slowness.clone_from(&slowness);
            self.input(n, Input::Slow(slowness));
        }
        let runner = &mut self.machines[n].runner;
        let is_cut_off = runner.log.contact.is_cut_off();
        let needs_checks = runner.log.needs_checks(now);
        let needed_checks = std::mem::replace(&mut runner.needed_checks, needs_checks);
        if runner.was_cut_off != is_cut_off {
            runner.was_cut_off = is_cut_off;
            self.say(|| format!("m{n} is {}cut off", if is_cut_off { "" } else { "no longer " }));
            self.decided.add("cut-off", u64::from(is_cut_off));
            self.input(n, Input::CutOff(is_cut_off));
        }
        let runner = &mut self.machines[n].runner;
        if (needed_checks || needs_checks) && !runner.is_check_due && !runner.tasks.is_empty() {
            runner.is_check_due = true;
            self.later(n, WAKE_TIME, Job::Check);
        }
    }
}

/// Tells the sources of a process about a write.
fn note_write(runner: &mut Runner, now: Now, write: &Write) {
    let Dbrp { db: database, rp: policy } = &*DBRP;
    let selection = line_protocol::select(
        write.batch.body().as_bytes(),
        now.wall,
        Precision::default(),
        &mut runner.interner,
        database,
        policy,
        &|_: &Str| true,
    );
    runner.sources.handle_write(now, &DBRP, write.kind, &selection);
    let counts =
        selection.measurements.iter().map(|measurement| (&measurement.name, measurement.lines));
    runner.sources.count_write(now.into(), &DBRP, !runner.tasks.is_empty(), counts);
}
