//! Starts, runs and stops the tasks of a process. [`Replica`] decides what each of them does.
//!
//! This does what `workers.rs`, `tasks/runner.rs` and `tasks/spread.rs` do in the daemon.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, EventState};
use engine::{Effect, Plan};
use member::{Command, Input, Member, NextSource, TaskStarted};
use model::Str;
use rand::Rng as _;
use replica::{COMPARE_INTERVAL, Output, Replica, Stop, TaskSpec};
use rpc::SpecKey;

use super::{Happening, World};
use crate::fleet::{FLUSH_INTERVAL, Fleet};
use crate::host::{COLLECT_INTERVAL, HOSTS};
use crate::network::random_below;
use crate::node::until_multiple;
use crate::rules::{self, MEMORY};
use crate::runner::{Job, Provenance, SimulatedTask, Supply};
use crate::truth::Truth;

/// The daemon's pause before it follows a change of the placement.
pub(super) const PAUSE: Duration = Duration::from_millis(100);
/// The daemon checks the placement at least this often.
const PLACEMENT_INTERVAL: Duration = Duration::from_secs(2);
/// How long a stopping daemon waits for others to take over its tasks.
pub(super) const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(2);
/// `[task] snapshot-interval`.
const SNAPSHOT_INTERVAL: Duration = Duration::from_mins(1);
/// All tasks run within this time after they were defined. The writers begin after that.
const START_TIME: Duration = Duration::from_secs(2);
/// The version and the state key of all tasks, whose script never changes.
pub(super) const VERSION: u64 = 1;

/// The tasks of the cluster, and their input.
pub(crate) struct Data {
    pub(super) plan: Plan,
    pub(crate) tasks: Vec<Str>,
    pub(crate) fleet: Fleet,
    /// By task.
    pub(crate) truths: BTreeMap<Str, Truth>,
}

/// What a task can read from its member.
pub(super) struct Topics<'a>(pub(super) &'a Member);

impl engine::World for Topics<'_> {
    fn topic_state(&self, topic: &str, id: &str) -> Option<EventState> {
        self.0.topics().stored(topic, id)
    }
}

impl World {
    /// Defines this many tasks for the cluster, and runs until the writers begin.
    pub(crate) fn define_tasks(&mut self, count: usize) {
        let tasks: Vec<Str> = (0..count).map(|n| format!("t{n}").into()).collect();
        let specs = tasks.iter().map(|id| (SpecKey::task(id), Some("{}".into()))).collect();
        let plan = rules::plan(self.settings.task_members > 0);
        let first = self.now + START_TIME + until_multiple(self.now + START_TIME, COLLECT_INTERVAL);
        let fleet = Fleet::new(self.rng.next_u64(), &tasks, first);
        let truth = |id: &Str| {
            let inline =
                rules::start(&plan, &rules::settings(id, false)).handlers().into_iter().next();
            (id.clone(), Truth::new(id.clone(), inline.map(|(topic, _)| topic)))
        };
        let truths = tasks.iter().map(truth).collect();
        self.data = Some(Data { plan, tasks, fleet, truths });
        self.agenda.add(first, Happening::Audit);
        for host in 0..HOSTS {
            let phase = random_below(&mut self.rng, FLUSH_INTERVAL.start);
            self.agenda.add(first + phase, Happening::Flush(host));
        }
        self.command_now(0, Command::Share(specs));
        (0..self.nodes.len()).for_each(|n| self.start_runner(n));
        self.run(first.saturating_sub(self.now));
    }

    /// Sets [`Fleet::every`].
    pub(crate) fn set_pace(&mut self, every: Option<Duration>) {
        self.data_mut().fleet.every = every;
    }

    pub(super) fn data_mut(&mut self) -> &mut Data {
        self.data.as_mut().expect("tasks are defined")
    }

    /// Starts the periodic jobs of a process.
    pub(super) fn start_runner(&mut self, n: usize) {
        if self.data.is_some() {
            let phase = random_below(&mut self.rng, COMPARE_INTERVAL);
            self.later(n, phase, Job::Compare);
            self.later(n, SNAPSHOT_INTERVAL, Job::Save);
            self.work(n, Job::Place(true));
        }
    }

    pub(super) fn later(&mut self, n: usize, after: Duration, job: Job) {
        self.schedule(after, Happening::Job(n, self.nodes[n].life, job));
    }

    /// Gives a job to a process. A paused process does it when it resumes.
    pub(super) fn work(&mut self, n: usize, job: Job) {
        let node = &mut self.nodes[n];
        if node.paused.is_some() {
            return node.runner.waiting.push(job);
        }
        match job {
            _ if node.member.is_none() => {}
            Job::Write(write) => self.ingest(n, &write),
            Job::Forward(batch) => self.forward(n, batch),
            Job::Check => {
                node.runner.is_check_due = false;
                self.run_tasks(n);
            }
            Job::Compare => self.compare(n),
            Job::CompareLevels(levels) => self.compare_levels(n, &levels),
            Job::Page(from, page) => self.handle_page(n, from, page),
            Job::Removal(from) => self.handle_removal(n, from),
            Job::Place(repeats) => {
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
                let task = node.runner.tasks.get_mut(&id);
                if task.is_some_and(|task| task.wake.take_if(|at| *at <= self.now).is_some()) {
                    self.run_task(n, &id);
                }
            }
            Job::Supply(id, start, supply) => self.supply(n, &id, start, supply),
            Job::Send(attempt, stage, began) => self.go_on_sending(n, attempt, stage, began),
        }
    }

    fn task_ids(&self, n: usize) -> Vec<Str> {
        self.nodes[n].runner.tasks.keys().cloned().collect()
    }

    /// Starts and stops tasks as the member decides. Ends the handover of a host that stops.
    pub(super) fn place_tasks(&mut self, n: usize) {
        let node = &self.nodes[n];
        let (Some(member), Some(data)) = (&node.member, &self.data) else { return };
        if node.stopping && node.hands_over_until.is_none() {
            return;
        }
        let placement = member.placement();
        let stops =
            node.hands_over_until.is_some_and(|at| at <= self.now || !placement.is_needed());
        let is_defined = |id: &Str| member.specs().value(&SpecKey::task(id)).is_some();
        let mut wanted = data.tasks.clone();
        wanted.retain(|id| !stops && is_defined(id) && placement.runs_here(id));
        for id in self.task_ids(n).into_iter().filter(|id| !wanted.contains(id)) {
            self.stop_task(n, id, stops);
        }
        wanted.retain(|id| !self.nodes[n].runner.tasks.contains_key(id));
        for id in wanted {
            self.start_task(n, id);
        }
        if stops {
            let node = &mut self.nodes[n];
            node.hands_over_until = None;
            node.disk.is_stopped = true;
            self.input(n, Input::Stop);
        }
    }

    fn start_task(&mut self, n: usize, id: Str) {
        let (Some(member), Some(data)) = (&self.nodes[n].member, &self.data) else { return };
        let is_alone = matches!(member.next_source(&id, &[]), NextSource::Nobody)
            && !self.nodes[n].runner.log.contact.is_answered();
        let has_run = data.fleet.start <= self.now;
        let settings = rules::settings(&id, has_run);
        let task = rules::start(&data.plan, &settings);
        let spec = TaskSpec::new(data.plan.clone(), settings, member.id());
        let spec = Arc::new(TaskSpec { key: VERSION, patience: self.settings.delay, ..spec });
        let inline: BTreeMap<_, _> = task.handlers().into_iter().collect();
        let complete_from = if has_run { self.now + MEMORY } else { self.now };
        let now = self.moment(n);
        let (replica, generation) = if is_alone {
            let (stored, generation) = self.stored_state(n, &id);
            (Replica::running(spec, task, stored, now), generation)
        } else {
            (Replica::starting(spec, task, now, &self.nodes[n].runner.log), 0)
        };
        self.say(|| format!("m{n} starts task {id}{}", if is_alone { " alone" } else { "" }));
        self.number += 1;
        let progress = replica.progress();
        let running = SimulatedTask {
            replica,
            start: self.number,
            wake: None,
            handlers: inline.values().flatten().map(|spec| spec.id.as_str().into()).collect(),
            late_write: None,
            provenance: Provenance {
                complete_from,
                regular_from: complete_from,
                ordered_from: Duration::ZERO,
                generation,
                logged_from: self.now,
            },
            warm_since: None,
            waiting_since: None,
        };
        self.nodes[n].runner.tasks.insert(id.clone(), running);
        let started = TaskStarted { id: id.clone(), inline, version: VERSION, progress };
        self.input(n, Input::TaskStarted(started));
        self.run_task(n, &id);
    }

    /// Lets a task handle its points, and removes it. Its snapshot stays only if the process stops.
    fn stop_task(&mut self, n: usize, id: Str, keeps_snapshot: bool) {
        self.say(|| format!("m{n} stops task {id}"));
        if let Some(task) = self.nodes[n].runner.tasks.get_mut(&id) {
            task.replica.stop(Stop::Suspend);
        }
        self.run_task(n, &id);
        if keeps_snapshot {
            self.save(n, &id);
        } else {
            self.nodes[n].disk.snapshots.remove(&id);
        }
        self.nodes[n].runner.tasks.remove(&id);
        self.input(n, Input::TaskStopped { id, deleted: false });
    }

    fn save(&mut self, n: usize, id: &Str) {
        let node = &mut self.nodes[n];
        if let Some(task) = node.runner.tasks.get(id).filter(|_| !node.disk.full)
            && let Some(snapshot) = task.replica.snapshot(node.wall(self.now))
        {
            node.disk.snapshots.insert(id.clone(), (snapshot.encode(), task.provenance.generation));
        }
    }

    fn compare_levels(&mut self, n: usize, levels: &alert::TopicLevels) {
        let now = self.moment(n);
        let node = &mut self.nodes[n];
        let Some(member) = &node.member else { return };
        for task in node.runner.tasks.values_mut() {
            task.replica.check(now.into(), &node.runner.log);
            task.replica.compare_levels(now, levels, &Topics(member));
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
            let node = &mut self.nodes[n];
            let (Some(member), Some(task)) = (&node.member, node.runner.tasks.get_mut(id)) else {
                return;
            };
            task.replica.check(now.into(), &node.runner.log);
            let has_stepped = task.replica.step(now, usize::MAX, &Topics(member));
            let is_waiting = !has_stepped && task.replica.has_input();
            task.waiting_since = is_waiting.then(|| task.waiting_since.unwrap_or(self.now));
            let is_warm = task.replica.progress().is_ready();
            task.warm_since = is_warm.then(|| task.warm_since.unwrap_or(self.now));
            let outputs: Vec<_> = std::iter::from_fn(|| task.replica.poll_output()).collect();
            let start = task.start;
            let wake = task
                .replica
                .poll_timeout(now)
                .map(|at| (node.since + at.since(replica::Instant::START)).max(self.now));
            if let Some(at) = wake.filter(|at| task.wake.is_none_or(|wake| *at < wake)) {
                task.wake = Some(at);
                self.agenda.add(at, Happening::Job(n, node.life, Job::Wake(id.clone())));
            }
            for output in outputs {
                self.carry_out(n, (id, start), output);
            }
            if !has_stepped {
                return;
            }
        }
    }

    fn carry_out(&mut self, n: usize, (task, start): (&Str, u64), output: Output) {
        match output {
            Output::Effect(Effect::Raise { topic, body }) => {
                self.raise_event(n, Event { version: VERSION, ..Event::new(topic, body) });
            }
            Output::Effect(Effect::Correct(correction)) => self.propose_correction(n, correction),
            Output::Effect(Effect::Restore { topic, id, state }) => {
                self.input(n, Input::RestoreState { topic, id, state });
            }
            Output::Effect(Effect::Log { node, entry, .. }) => {
                self.say(|| format!("m{n}: {task}/{node}: {entry}"));
            }
            Output::Effect(other) => unreachable!("the script has no effect like {other:?}"),
            Output::Tell(input) => self.input(n, input),
            Output::Ask(ask) => self.ask(n, start, ask),
            Output::Load => {
                self.later(n, Duration::ZERO, Job::Supply(task.clone(), start, Supply::Load));
            }
            Output::Gap(_) => {}
            Output::Read(_) | Output::Probe => {
                unreachable!("the simulator has no InfluxDB to read")
            }
            Output::FellBehind(cause) => {
                self.say(|| format!("task {task} is behind on m{n}: {cause}"));
                self.decided.add("behind", 1);
            }
            Output::Copied => self.decided.add("copied", 1),
        }
    }
}
