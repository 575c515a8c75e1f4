//! Starts, runs and stops the tasks of a process. [`Replica`] decides what each of them does.
//!
//! This does what `dataplane::runner` and `rules::tasks::placement` do in the daemon.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, EventState};
use engine::{Effect, Index, NodeRequest, Plan, TaskKey};
use member::{Command, Input, Member, NextSource, TaskStarted};
use model::Str;
use rand::Rng as _;
use replica::{COMPARE_INTERVAL, CompiledTask, Output, Replica, State, Stop};
use rpc::RegisterKey;
use sources::Sources;

use super::{Happening, World};
use crate::fleet::{FLUSH_INTERVAL, Fleet, Script};
use crate::host::{COLLECT_INTERVAL, HOSTS};
use crate::machine::{since_start, true_time, until_multiple};
use crate::network::random_below;
use crate::rules;
use crate::runner::{Job, SimulatedTask, Supply};
use crate::truth::Truth;
use crate::write::Destination;

/// The daemon waits this long before it follows a change of the placement.
pub(crate) const PLACEMENT_DELAY: Duration = Duration::from_millis(100);
/// The daemon checks the placement at least this often.
const PLACEMENT_INTERVAL: Duration = Duration::from_secs(2);
/// How long a stopping daemon waits for others to take over its tasks.
pub(super) const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(2);
/// `[task] snapshot-interval`.
pub(crate) const SNAPSHOT_INTERVAL: Duration = Duration::from_mins(1);
/// All tasks run within this time after they were defined. The writers begin after that.
const START_TIME: Duration = Duration::from_secs(2);
/// `[task] catch-up`.
pub(super) const CATCH_UP: model::Duration = model::Duration::from_secs(3600);
/// The version of a task is also the key of its state.
pub(super) const FIRST_VERSION: u64 = 1;

/// The tasks of the cluster, and their input.
pub(crate) struct Data {
    /// The plans of each version by task, and when they were defined.
    pub(super) plans: BTreeMap<u64, (BTreeMap<Str, Plan>, Duration)>,
    pub(crate) tasks: Vec<Str>,
    pub(crate) fleet: Fleet,
    /// By task.
    pub(crate) truths: BTreeMap<Str, Truth>,
}

/// What a task can read from its process.
struct TaskWorld<'a> {
    member: &'a Member,
    sources: RefCell<&'a mut Sources>,
}

impl engine::World for TaskWorld<'_> {
    fn topic_state(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<EventState> {
        self.member.topics().state_of_rule(topic, id, rule)
    }

    fn last_position(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<alert::Position> {
        self.member.last_position(topic, id, rule)
    }

    fn claim_outage_alert(&self, audience: &Str, id: &Str) -> bool {
        self.sources.borrow_mut().claim_outage_alert(audience, id)
    }
}

impl World {
    /// Defines this many tasks for the cluster, and runs until the writers begin.
    pub(crate) fn define_tasks(&mut self, count: usize) {
        let tasks: Vec<Str> = (0..count).map(|n| format!("t{n}").into()).collect();
        self.create_fleet(tasks.clone());
        let define = self.next_version();
        for id in tasks {
            let task = rules::start(&self.compile_task(0, &id, FIRST_VERSION));
            let inline = task.handlers().into_iter().next().map(|(topic, _)| topic);
            self.data_mut().truths.insert(id.clone(), Truth::new(id, inline));
        }
        self.start_tasks(define);
    }

    /// Like [`Self::define_tasks`], with other rules and data. The caller has to judge the alerts.
    pub(crate) fn define_scripted_tasks(&mut self, plans: BTreeMap<Str, Plan>, script: Script) {
        self.create_fleet(plans.keys().cloned().collect());
        self.data_mut().fleet.script = Some(script);
        let define = self.add_version(plans);
        self.start_tasks(define);
    }

    /// The time of the first collection, for tasks that are defined now.
    fn first_collection(&self) -> Duration {
        self.now + START_TIME + until_multiple(self.now + START_TIME, COLLECT_INTERVAL)
    }

    fn create_fleet(&mut self, tasks: Vec<Str>) {
        let outputs = self.settings.destination.outputs();
        let mut fleet = Fleet::new(self.rng.next_u64(), &tasks, outputs, self.first_collection());
        if self.settings.destination == Destination::Polled {
            fleet.max_errors = 1;
        }
        self.data = Some(Data { plans: BTreeMap::new(), tasks, fleet, truths: BTreeMap::new() });
    }

    fn start_tasks(&mut self, define: Command) {
        let first = self.first_collection();
        for host in 0..HOSTS {
            let phase = random_below(&mut self.rng, FLUSH_INTERVAL.start);
            self.agenda.add(first + phase, Happening::Flush(host));
        }
        self.command_now(0, define);
        (0..self.machines.len()).for_each(|n| self.start_runner(n));
        self.run(first.saturating_sub(self.now));
    }

    /// Sets [`Fleet::every`].
    pub(crate) fn set_pace(&mut self, every: Option<Duration>) {
        self.data_mut().fleet.every = every;
    }

    pub(crate) fn data_mut(&mut self) -> &mut Data {
        self.data.as_mut().expect("tasks are defined")
    }

    /// Starts the periodic jobs of a process.
    pub(super) fn start_runner(&mut self, n: usize) {
        if self.data.is_some() {
            self.publish_peers(n);
            let phase = random_below(&mut self.rng, COMPARE_INTERVAL);
            self.later(n, phase, Job::Compare);
            self.later(n, SNAPSHOT_INTERVAL, Job::Save);
            self.start_sources(n);
            self.work(n, Job::Place { repeats: true });
        }
    }

    pub(super) fn later(&mut self, n: usize, after: Duration, job: Job) {
        self.schedule(after, Happening::Job(n, self.machines[n].life, job));
    }

    /// Gives a job to a process. A paused process does it when it resumes.
    pub(super) fn work(&mut self, n: usize, job: Job) {
        let machine = &mut self.machines[n];
        if machine.paused.is_some() {
            machine.runner.waiting.push(job);
            return;
        }
        match job {
            _ if machine.member.is_none() => {}
            Job::Write(write) => self.ingest(n, &write),
            Job::Forward(batch) => self.forward(n, batch),
            Job::Check => {
                machine.runner.is_check_due = false;
                self.run_tasks(n);
            }
            Job::Compare => self.compare(n),
            Job::CompareLevels(levels) => self.compare_levels(n, &levels),
            Job::Page(from, page) => self.handle_page(n, from, page),
            Job::Removal(from) => self.handle_removal(n, from),
            Job::TickSources => self.tick_sources(n),
            Job::Request(request) => self.end_request(n, *request),
            Job::Place { repeats } => {
                if repeats {
                    self.later(n, PLACEMENT_INTERVAL, job);
                }
                self.place_tasks(n);
            }
            Job::StopShared => {
                self.place_tasks(n);
                self.input(n, Input::SharedTasksStopped);
            }
            Job::Save => {
                self.later(n, SNAPSHOT_INTERVAL, job);
                self.task_ids(n).iter().for_each(|id| self.save(n, id));
            }
            Job::Wake(id) => {
                if let Some(task) = machine.runner.tasks.get_mut(&id)
                    && task.wake.is_some_and(|at| at <= self.now)
                {
                    task.wake = None;
                    self.run_task(n, &id);
                }
            }
            Job::Supply(id, start, supply) => self.supply(n, &id, start, supply),
            Job::Send(attempt, stage, began) => self.go_on_sending(n, attempt, stage, began),
        }
    }

    pub(super) fn task_mut(&mut self, n: usize, id: &Str) -> &mut SimulatedTask {
        self.machines[n].runner.tasks.get_mut(id).expect("the task runs on this host")
    }

    fn task_ids(&self, n: usize) -> Vec<Str> {
        self.machines[n].runner.tasks.keys().cloned().collect()
    }

    /// Starts and stops tasks as the member decides. Ends the handover of a machine that stops.
    pub(super) fn place_tasks(&mut self, n: usize) {
        let machine = &self.machines[n];
        let Some(member) = &machine.member else { return };
        let Some(data) = &self.data else { return };
        if machine.stopping && machine.hands_over_until.is_none() {
            return;
        }
        let placement = member.placement();
        let stops =
            machine.hands_over_until.is_some_and(|at| at <= self.now || !placement.is_needed());
        let with_version = |id: &Str| {
            Some((id.clone(), member.registers().value(&RegisterKey::task(id))?.parse().ok()?))
        };
        let placed = data.tasks.iter().filter(|id| !stops && placement.runs_here(id));
        let wanted: BTreeMap<Str, u64> = placed.filter_map(with_version).collect();
        for id in self.task_ids(n).into_iter().filter(|id| !wanted.contains_key(id)) {
            if let Some(stopped) = self.stop_task(n, &id, Stop::Suspend) {
                self.end_alerts_if_deleted(n, &id, stopped.task());
            }
            if !stops {
                self.machines[n].disk.snapshots.remove(&id);
            }
        }
        for (id, version) in wanted {
            match self.machines[n].runner.tasks.get(&id) {
                Some(task) if task.replica.compiled().key == version => continue,
                Some(_) => self.edit_task(n, &id, version),
                None => self.start_task(n, self.compile_task(n, &id, version), None),
            }
            self.run_task(n, &id);
        }
        if stops {
            let machine = &mut self.machines[n];
            machine.hands_over_until = None;
            machine.disk.is_stopped = true;
            self.input(n, Input::Stop);
        }
    }

    pub(super) fn compile_task(&self, n: usize, id: &Str, version: u64) -> Arc<CompiledTask> {
        let data = self.data.as_ref().expect("tasks are defined");
        let (plans, defined) = &data.plans[&version];
        let (plan, defined) = (plans[id].clone(), *defined);
        let has_run = version > FIRST_VERSION || defined + START_TIME < self.now;
        let catch_up = if self.settings.has_influxdb() { CATCH_UP } else { model::Duration(0) };
        let settings = rules::settings(id, has_run, catch_up);
        Arc::new(CompiledTask {
            key: version,
            peer_timeout: self.settings.delay,
            catch_up,
            enabled: true_time(defined),
            ..CompiledTask::new(plan, settings, self.machines[n].id)
        })
    }

    /// Starts a task, with the state of its previous version if there is one.
    pub(super) fn start_task(
        &mut self,
        n: usize,
        compiled: Arc<CompiledTask>,
        inherited: Option<State>,
    ) {
        let machine = &self.machines[n];
        let Some(member) = &machine.member else { return };
        let id = compiled.settings.task_id.clone();
        let version = compiled.key;
        let log = &machine.runner.log;
        let is_alone = matches!(member.next_source(&id, &[]), NextSource::Nobody)
            && !log.contact.is_answered();
        let is_boot = machine.since == self.now;
        let mut index = Index::default();
        index.insert(TaskKey(0), &compiled.settings.dbrps, &compiled.plan.wanted());
        let task = rules::start(&compiled);
        let inline: BTreeMap<_, _> = task.handlers().into_iter().collect();
        let default_ids = task.default_ids();
        let now = self.moment(n);
        if is_alone && inherited.is_none() {
            self.observed.loaded = self.now;
        }
        let is_edited = inherited.is_some();
        let replica = match inherited {
            _ if is_alone => {
                let state = inherited.or_else(|| self.restore_or_recover(n, &compiled, is_boot));
                Replica::running(compiled, task, state, now)
            }
            Some(state) => Replica::succeeding(compiled, state, now, log),
            None => Replica::starting(compiled, task, now, log),
        };
        let alone = if is_alone { " alone" } else { "" };
        self.say(|| format!("m{n} starts version {version} of task {id}{alone}"));
        self.number += 1;
        let progress = replica.progress();
        let running = SimulatedTask {
            replica,
            start: self.number,
            copies: 0,
            measurements: index.wanted(&rules::DBRP),
            wake: None,
            handlers: inline
                .values()
                .flatten()
                .map(|compiled| compiled.id.as_str().into())
                .collect(),
            is_boot,
            reading: None,
        };
        self.machines[n].runner.tasks.insert(id.clone(), running);
        if is_edited {
            self.save(n, &id);
        }
        self.input(
            n,
            Input::TaskStarted(TaskStarted { id, inline, version, progress, default_ids }),
        );
    }

    /// Lets a task finish, and removes it from its process.
    pub(super) fn stop_task(&mut self, n: usize, id: &Str, how: Stop) -> Option<Replica> {
        self.say(|| format!("m{n} stops task {id}"));
        self.machines[n].runner.tasks.get_mut(id)?.replica.stop(how);
        self.run_task(n, id);
        if how == Stop::Suspend {
            self.save(n, id);
        }
        let task = self.machines[n].runner.tasks.remove(id)?;
        self.input(n, Input::TaskStopped { id: id.clone(), deleted: false });
        Some(task.replica)
    }

    fn save(&mut self, n: usize, id: &Str) {
        let machine = &mut self.machines[n];
        if !machine.disk.full
            && let Some(task) = machine.runner.tasks.get(id)
            && let Some(snapshot) = task.replica.snapshot(machine.wall(self.now))
        {
            self.observed.saved.push(self.now);
            machine
                .disk
                .snapshots
                .insert(id.clone(), (snapshot.encode(), task.replica.compiled().key));
        }
    }

    fn compare_levels(&mut self, n: usize, levels: &alert::TopicLevels) {
        let now = self.moment(n);
        let machine = &mut self.machines[n];
        let Some(member) = &machine.member else { return };
        let world = TaskWorld { member, sources: RefCell::new(&mut machine.runner.sources) };
        for task in machine.runner.tasks.values_mut() {
            task.replica.check(now.into(), &machine.runner.log);
            task.replica.compare_levels(now, levels, &world);
        }
        self.run_tasks(n);
    }

    pub(super) fn run_tasks(&mut self, n: usize) {
        self.task_ids(n).iter().for_each(|id| self.run_task(n, id));
    }

    /// Runs a task until it has nothing that it may do, and schedules its timeout.
    pub(super) fn run_task(&mut self, n: usize, id: &Str) {
        let now = self.moment(n);
        loop {
            let machine = &mut self.machines[n];
            let Some(member) = &machine.member else { return };
            let Some(task) = machine.runner.tasks.get_mut(id) else { return };
            let status =
                machine.runner.sources.status(now, task.replica.input(), task.replica.copied_at());
            task.replica.handle_status(now, &status);
            task.replica.check(now.into(), &machine.runner.log);
            let world = TaskWorld { member, sources: RefCell::new(&mut machine.runner.sources) };
            let has_stepped = task.replica.step(now, usize::MAX, &world);
            let outputs: Vec<_> = std::iter::from_fn(|| task.replica.poll_output()).collect();
            let wake = task
                .replica
                .poll_timeout(now)
                .map(|at| (machine.since + at.since(replica::Instant::START)).max(self.now));
            if let Some(at) = wake.filter(|at| task.wake.is_none_or(|wake| *at < wake)) {
                task.wake = Some(at);
                self.agenda.add(at, Happening::Job(n, machine.life, Job::Wake(id.clone())));
            }
            for output in outputs {
                self.carry_out(n, id, output);
            }
            if !has_stepped {
                return;
            }
        }
    }

    fn carry_out(&mut self, n: usize, task: &Str, output: Output) {
        let Some(running) = self.machines[n].runner.tasks.get(task) else { return };
        let start = running.start;
        let version = running.replica.compiled().key;
        match output {
            Output::Effect(Effect::Raise { topic, body }) => {
                self.raise_event(n, Event { version, ..Event::new(topic, body) });
            }
            Output::Effect(Effect::Refresh { topic, body }) => {
                self.input(n, Input::Raise(Event { version, ..Event::refresh(topic, body) }));
            }
            Output::Effect(Effect::Correct(correction)) => self.propose_correction(n, correction),
            Output::Effect(Effect::Restore { topic, id, state }) => {
                self.input(n, Input::RestoreState { topic, id, state: *state });
            }
            Output::Effect(Effect::Log { node, entry, .. }) => {
                self.say(|| format!("m{n}: {task}/{node}: {entry}"));
            }
            Output::Effect(Effect::Request { token, request: NodeRequest::Query(query) }) => {
                self.send_query(n, task, token, query.statement);
            }
            Output::Effect(other) => unreachable!("the script has no effect like {other:?}"),
            Output::Tell(input) => self.input(n, input),
            Output::Ask(ask) => self.ask(n, start, ask),
            Output::Load => {
                self.later(n, Duration::ZERO, Job::Supply(task.clone(), start, Supply::Load));
            }
            Output::Read(read) => self.request_slice(n, task, read),
            Output::StartPolling => self.machines[n].runner.log.start_polling(&rules::DBRP),
            Output::RelyOnForwarding => {
                let now = self.moment(n).into();
                let dbrps = std::slice::from_ref(&*rules::DBRP);
                self.machines[n].runner.log.rely_on_forwarding(now, dbrps);
            }
            Output::Probe => {
                self.machines[n].runner.log.request_probe(std::slice::from_ref(&rules::DBRP));
            }
            Output::Gap(gap) => {
                let from = since_start(gap.from.0);
                let until = since_start(gap.until.0);
                let line =
                    format!("task {task} on m{n} lacks {from:.3?} to {until:.3?}: {}", gap.why);
                self.say(|| line.clone());
                self.observed.gaps.push(line);
            }
            Output::FellBehind(cause) => {
                self.say(|| format!("task {task} is behind on m{n}: {cause}"));
                self.decided.add("behind", 1);
            }
            Output::Copied => {
                self.task_mut(n, task).copies += 1;
                self.decided.add("copied", 1);
            }
            Output::CaughtUp => self.input(n, Input::TaskCaughtUp(task.clone())),
        }
    }
}
