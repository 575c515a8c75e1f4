//! The daemon's part in running tasks: starting and stopping them, copying their state, and passing them data.

use std::collections::BTreeMap;
use std::time::Duration;

use member::{Command, Input, TaskStarted};
use model::Str;
use rand::RngExt as _;
use rpc::{SpecKey, TaskProgress};

use super::operate::handler_spec;
use super::{Happening, World};
use crate::history::EventName;

/// The only task unless tasks are spread, as in [`alert::Body::sample`].
const TASK: &str = "t";
/// The daemon's pause before it copies state or follows a change of the placement.
pub(super) const PAUSE: Duration = Duration::from_millis(100);
/// The daemon checks the placement at least this often.
pub(super) const PLACEMENT_INTERVAL: Duration = Duration::from_secs(2);
/// How long a stopping daemon waits for others to take over its tasks.
pub(super) const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(2);
/// A snapshot names the writes of this much time.
const RECENT: Duration = Duration::from_secs(10);
/// The share of starts at which no snapshot can be read, as after an upgrade that changes their format.
const UNREADABLE: f64 = 0.25;

/// A task on one host.
#[derive(Clone, Debug, Default)]
pub(crate) struct SimulatedTask {
    /// The time from which its windows are full; `None` until it has its state.
    pub(crate) warm_from: Option<Duration>,
    /// Data that waits until it has its state.
    held: Vec<EventName>,
    /// The latest data in its state, with the time of arrival.
    seen: Vec<(Duration, EventName)>,
}

impl World {
    /// The task that raises an event. Spread tasks are named after the ids that they raise.
    pub(crate) fn task_of(&self, name: &EventName) -> Str {
        match self.settings.task_members {
            0 => TASK.into(),
            _ => name.id.trim_end_matches("-false").into(),
        }
    }

    /// The topic of the handler `h` in the script of a spread task.
    pub(crate) fn inline_topic(task: &str) -> Str {
        format!("main:{task}:alert2").into()
    }

    /// Defines tasks for all members.
    pub(crate) fn share_tasks(&mut self, ids: impl Iterator<Item = String>) {
        let tasks = ids.map(|id| (SpecKey::task(&id), Some("{}".into())));
        self.command_now(0, Command::Share(tasks.collect()));
    }

    /// Starts the tasks of a process.
    pub(super) fn start_tasks(&mut self, n: usize) {
        if self.settings.task_members > 0 {
            self.schedule(PLACEMENT_INTERVAL, Happening::Place(n, self.nodes[n].life, true));
            self.place_tasks(n);
        } else if self.settings.windows.is_some() {
            self.start_task(n, TASK.into());
        }
    }

    /// Starts and stops shared tasks as the member decides. Ends the handover of a host that stops.
    pub(super) fn place_tasks(&mut self, n: usize) {
        let node = &self.nodes[n];
        let Some(member) = node.member.as_ref().filter(|_| node.is_up()) else { return };
        let placement = member.placement();
        let id =
            |key: &SpecKey| if let SpecKey::Task { id } = key { Some(id.clone()) } else { None };
        let mut wanted: Vec<Str> = member.specs().iter().filter_map(|(key, _)| id(key)).collect();
        let stops =
            node.hands_over_until.is_some_and(|at| at <= self.now || !placement.is_needed());
        wanted.retain(|task| !stops && placement.runs_here(task));
        let stopped: Vec<_> =
            self.nodes[n].tasks.extract_if(.., |id, _| !wanted.contains(id)).collect();
        for (id, _) in stopped {
            self.say(|| format!("m{n} stops task {id}"));
            self.input(n, Input::TaskStopped { id, deleted: false });
        }
        wanted.retain(|id| !self.nodes[n].tasks.contains_key(id));
        for id in wanted {
            self.start_task(n, id);
        }
        if stops {
            self.nodes[n].hands_over_until = None;
            self.input(n, Input::Stop);
        }
    }

    fn start_task(&mut self, n: usize, id: Str) {
        let Some(member) = &self.nodes[n].member else { return };
        let is_alone = member.knows_tasks_of_others() && member.others_running(&id).is_empty();
        let mut inline = BTreeMap::new();
        if self.settings.task_members > 0 {
            self.say(|| format!("m{n} starts task {id}"));
            let topic = Self::inline_topic(&id);
            inline.insert(topic.clone(), vec![handler_spec(&topic, "h", None)]);
        }
        self.nodes[n].tasks.insert(id.clone(), SimulatedTask::default());
        let progress = TaskProgress::TAKING_OVER;
        self.input(
            n,
            Input::TaskStarted(TaskStarted { id: id.clone(), inline, version: 1, progress }),
        );
        if is_alone {
            self.take_over(n, &id);
        } else {
            self.schedule(PAUSE, Happening::TakeOver(n, self.nodes[n].life, id));
        }
    }

    /// Gives a task the state of another member, or else that on its disk, and then the data that it held.
    pub(super) fn take_over(&mut self, n: usize, id: &Str) {
        let (node, life) = (&self.nodes[n], self.nodes[n].life);
        let Some(member) = node.member.as_ref().filter(|_| node.tasks.contains_key(id)) else {
            return;
        };
        if !node.is_up() || !member.knows_tasks_of_others() {
            return self.schedule(PAUSE, Happening::TakeOver(n, life, id.clone()));
        }
        let hosts = member.others_running(id).into_iter().filter_map(|it| self.host_of(it.member));
        let responds =
            |other: &usize| self.nodes[*other].is_up() && self.network.connects(n, *other);
        let copy = hosts.filter(responds).find_map(|other| {
            let task = self.nodes[other].tasks.get(id).filter(|task| task.warm_from.is_some())?;
            Some((task.clone(), self.nodes[other].positions.get(id).cloned().unwrap_or_default()))
        });
        // Before the first event, no data can have been missed.
        let is_new = self.history.events.is_empty();
        let is_readable = !self.rng.random_bool(UNREADABLE);
        let (warm_from, seen) = match copy.filter(|_| is_readable) {
            _ if is_new => (None, Vec::new()),
            Some((SimulatedTask { warm_from, seen, .. }, positions)) => {
                self.nodes[n].positions.insert(id.clone(), positions);
                (warm_from, seen)
            }
            None if is_readable && self.nodes[n].saved.contains(id) => (None, Vec::new()),
            None => (self.settings.windows.map(|windows| self.now + windows), Vec::new()),
        };
        let warm_from = warm_from.unwrap_or_default().max(self.now);
        let task = SimulatedTask { warm_from: Some(warm_from), held: Vec::new(), seen };
        let held = self.nodes[n].tasks.insert(id.clone(), task).unwrap_or_default().held;
        self.report_progress(n, id);
        self.agenda.add(warm_from, Happening::Warm(n, life, id.clone()));
        for name in held {
            self.feed(n, &name);
        }
    }

    pub(super) fn report_progress(&mut self, n: usize, id: &Str) {
        let Some(from) = self.nodes[n].tasks.get(id).and_then(|task| task.warm_from) else {
            return;
        };
        let progress = TaskProgress { is_warm: from <= self.now, ..TaskProgress::READY };
        if progress.is_warm {
            self.nodes[n].saved.insert(id.clone());
        }
        self.input(n, Input::TaskProgressed(id.clone(), progress));
    }

    /// Gives a host the data for an event. It raises the event if it runs the task.
    pub(crate) fn feed(&mut self, n: usize, name: &EventName) {
        let (id, now) = (self.task_of(name), self.now);
        let node = &mut self.nodes[n];
        let gets_data = node.gets_data();
        let Some(task) = node.tasks.get_mut(&id).filter(|_| gets_data) else { return };
        task.seen.retain(|(at, _)| now < *at + RECENT);
        if task.warm_from.is_none() {
            task.held.push(name.clone());
        } else if task.seen.iter().all(|(_, seen)| seen != name) {
            task.seen.push((now, name.clone()));
            self.raise_on(n, name);
        }
    }

    /// The time since which the task of an event has had full windows on a host.
    pub(crate) fn warm_since(&self, n: usize, name: &EventName) -> Option<Duration> {
        self.nodes[n].tasks.get(&self.task_of(name))?.warm_from.filter(|from| *from <= self.now)
    }

    /// True while the windows of the event's task are filling on a host.
    pub(crate) fn is_filling(&self, n: usize, name: &EventName) -> bool {
        let task = self.nodes[n].tasks.get(&self.task_of(name)).filter(|_| self.nodes[n].is_up());
        task.is_some_and(|task| task.warm_from > Some(self.now))
    }
}
