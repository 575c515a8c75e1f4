//! Worker threads. Each runs its assigned tasks, one batch of points at a time.
//!
//! A worker never blocks on I/O for a task: requests go to the async runtime, and the results come back as
//! jobs. A task with too much in flight leaves its points in its inbox while the worker runs the others. Idle
//! tasks cost nothing.

pub(crate) mod feed;
mod log;
mod recent;
mod running;
mod written;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Duration;

use alert::Event;
use connect::response::MemoryReservation;
use engine::{Answer, Destination, Effect, NodeRequest, Snapshot, TaskKey, Token, World, Write};
use model::{Point, Str, Time};
use rpc::TaskProgress;
use tokio::sync::oneshot;

pub(crate) use log::log_line;
pub(crate) use recent::RecentWrites;
pub(crate) use running::{Hold, RestoredTask, RunningTask};
pub(crate) use written::{LoopbackPoints, POINT_BYTES};

use self::feed::Feed;
use self::running::Admitted;
use crate::clock;
use crate::udf::Agent;

/// Points that one task processes before the worker moves on to the next.
const SLICE: usize = 512;

/// Reads from a worker's tasks.
type Look = Box<dyn FnOnce(&BTreeMap<TaskKey, RunningTask>) + Send>;

/// Something for a worker to do.
pub(crate) enum Job {
    /// Start a task, with any points that were held for its key.
    Start(Box<RunningTask>),
    /// Let a held task go on, with another state if there is one. See [`RunningTask::start`].
    Resume { key: TaskKey, start: u64, state: Option<Box<RestoredTask>>, hold: Hold },
    /// Points for a task; `bytes` were admitted to its feed.
    Points { key: TaskKey, points: Arc<[Arc<Point>]>, bytes: usize },
    /// The result of a request, and the memory reserved for it.
    Answer { request_id: RequestId, answer: Answer, reservation: MemoryReservation },
    /// Read from the tasks, optionally after one task has processed its queued points.
    Look { after: Option<TaskKey>, look: Look },
    /// Stop a task: flush its pending output, remove it and signal `done`.
    Stop { key: TaskKey, after_stop: AfterStop, done: oneshot::Sender<Option<Snapshot>> },
    /// Remove a stopping task immediately, even if it is still waiting for something.
    Abort { key: TaskKey },
    /// Drop the points held for a task that will not restart.
    Forget { key: TaskKey },
    /// Recheck paused tasks.
    Wake,
    /// End the thread and abandon any running tasks.
    End,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AfterStop {
    /// The task processes all its queued points and is then removed.
    Remove,
    /// Like `Remove`, but its nodes keep their buffered data, and `done` gets a snapshot.
    Suspend,
    /// The task restarts under the same key and inherits the unprocessed points.
    Restart,
}

/// Identifies a request. `run` distinguishes successive tasks with the same key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestId {
    key: TaskKey,
    run: u64,
    token: Token,
}

/// A worker's interface to the rest of the daemon.
pub(crate) trait Host: World + Send + Sync {
    /// Starts a request without blocking. The result is sent to `reply` as [`Job::Answer`].
    fn request(&self, request_id: RequestId, request: NodeRequest, reply: Sender<Job>);
    /// False while too many events of the task wait to be accepted: it gets no points meanwhile.
    fn has_room(&self, task: &RunningTask) -> bool;
    /// Accepts the events that a task raised in one slice.
    fn raise(&self, task: &RunningTask, events: Vec<Event>);
    /// Records an alert that another one inhibits.
    fn inhibited(&self, topic: &Str, body: Arc<alert::Body>);
    /// Writes points of a task back into the member, in order.
    fn loopback(&self, task: &RunningTask, written: LoopbackPoints);
    /// Writes points of a task to an InfluxDB.
    fn write(&self, task: &RunningTask, write: Write);
    /// Creates a database before any later write to it.
    fn create_database(&self, to: &Arc<Destination>);
    /// Copies an event's state from another topic.
    fn restore(&self, topic: Str, id: Str, state: alert::EventState);
    /// Reports that a task has taken over its state, or that its windows have filled.
    fn progressed(&self, task: &Str, progress: TaskProgress);
}

/// A handle on a worker thread; it ends with [`Job::End`].
#[derive(Clone)]
pub(crate) struct Worker {
    jobs: Sender<Job>,
}

impl Worker {
    /// Starts worker number `n`.
    pub(crate) fn start(n: usize, host: Arc<dyn Host>) -> Self {
        let (jobs, inbox) = channel();
        let own = jobs.clone();
        thread::Builder::new()
            .name(format!("tasks-{n}"))
            .spawn(move || Loop::new(host, own).run(&inbox))
            .expect("a thread can be started at start-up");
        Self { jobs }
    }

    /// A handle that sends its jobs to a custom consumer, such as a recording.
    pub(crate) fn of(jobs: Sender<Job>) -> Self {
        Self { jobs }
    }

    /// Queues a job. Jobs run in order.
    pub(crate) fn give(&self, job: Job) {
        // The thread is gone only when the member has stopped.
        let _ = self.jobs.send(job);
    }

    /// Reads from a task after its queued points. Returns `None` if the task does not run here.
    pub(crate) async fn look<T: Send + 'static>(
        &self,
        key: TaskKey,
        look: impl FnOnce(&RunningTask) -> T + Send + 'static,
    ) -> Option<T> {
        let (answer, answered) = oneshot::channel();
        let look = Box::new(move |tasks: &BTreeMap<TaskKey, RunningTask>| {
            let _ = answer.send(tasks.get(&key).map(look));
        });
        self.give(Job::Look { after: Some(key), look });
        answered.await.ok().flatten()
    }

    /// Reads from those of the tasks that run here, without waiting for their queued points.
    pub(crate) fn look_at<T: Send + 'static>(
        &self,
        keys: Vec<TaskKey>,
        look: impl Fn(&RunningTask) -> T + Send + 'static,
    ) -> oneshot::Receiver<Vec<(Str, T)>> {
        let (answer, answered) = oneshot::channel();
        let look = Box::new(move |tasks: &BTreeMap<TaskKey, RunningTask>| {
            let here = keys.iter().filter_map(|key| tasks.get(key));
            let _ = answer.send(here.map(|running| (running.id.clone(), look(running))).collect());
        });
        self.give(Job::Look { after: None, look });
        answered
    }
}

struct Loop {
    tasks: BTreeMap<TaskKey, RunningTask>,
    /// Tasks that have queued points or agents.
    busy: BTreeSet<TaskKey>,
    /// The wake-up times of tasks.
    timeouts: BTreeSet<(Time, TaskKey)>,
    steps: clock::Steps,
    /// Points held for tasks that are restarting.
    held: BTreeMap<TaskKey, (VecDeque<Admitted>, Arc<Feed>)>,
    /// The number of task starts so far.
    runs: u64,
    host: Arc<dyn Host>,
    own: Sender<Job>,
    ended: bool,
}

impl Loop {
    fn new(host: Arc<dyn Host>, own: Sender<Job>) -> Self {
        let (tasks, busy, timeouts, held) = Default::default();
        Self {
            tasks,
            busy,
            timeouts,
            steps: clock::Steps::new(),
            held,
            runs: 0,
            host,
            own,
            ended: false,
        }
    }

    fn run(mut self, inbox: &Receiver<Job>) {
        while !self.ended {
            self.follow_clock();
            let is_busy = self.run_slices();
            let wait = match self.timeouts.first() {
                _ if is_busy => Duration::ZERO,
                Some((due, _)) => due.since(clock::now()).to_std(),
                None => Duration::MAX,
            };
            // Timeouts that are due run before jobs.
            if wait.is_zero() {
                self.wake_tasks();
            } else if let Ok(job) = inbox.recv_timeout(wait) {
                self.take(job);
            }
            for job in inbox.try_iter() {
                self.take(job);
            }
        }
    }

    /// Tells the tasks if the wall clock was set. Call it after each wait, before they see the clock.
    fn follow_clock(&mut self) {
        let Some(step) = self.steps.poll() else { return };
        for key in self.tasks.keys().copied().collect::<Vec<_>>() {
            self.tasks.entry(key).and_modify(|running| running.task.handle_clock_step(step));
            self.schedule(key);
        }
    }

    fn take(&mut self, job: Job) {
        self.follow_clock();
        match job {
            Job::Start(mut running) => {
                self.runs += 1;
                (running.run, running.reported) = (self.runs, Some(running.progress()));
                if let Some((inbox, _)) = self.held.remove(&running.key) {
                    running.inbox = inbox;
                }
                let key = running.key;
                self.tasks.insert(key, *running);
                self.schedule(key);
            }
            Job::Resume { key, start, state, hold } => {
                let is_it = |it: &&mut RunningTask| it.start == start && it.stopping.is_none();
                let Some(running) = self.tasks.get_mut(&key).filter(is_it) else { return };
                if let Some(state) = state {
                    self.runs += 1;
                    running.run = self.runs;
                    running.replace_state(*state);
                }
                running.hold = hold;
                self.settle(key);
            }
            Job::Points { key, points, bytes } => {
                if let Some(running) = self.tasks.get_mut(&key) {
                    running.inbox.push_back((points, 0, bytes));
                    self.busy.insert(key);
                } else if let Some((inbox, _)) = self.held.get_mut(&key) {
                    inbox.push_back((points, 0, bytes));
                }
            }
            Job::Answer {
                request_id: RequestId { key, run, token },
                answer,
                reservation: _reservation,
            } => {
                if let Some(running) = self.tasks.get_mut(&key).filter(|r| r.run == run) {
                    running.task.handle_answer(clock::now(), token, answer, &*self.host);
                    self.settle(key);
                }
            }
            Job::Look { after, look } => {
                while after.is_some_and(|key| self.run_slice(key)) {}
                look(&self.tasks);
            }
            Job::Stop { key, after_stop, done } => {
                if let Some(running) = self.tasks.get_mut(&key) {
                    running.stopping = Some((after_stop, done));
                    if running.hold == Hold::UntilState {
                        return self.end(key);
                    }
                    running.hold = Hold::None;
                    self.settle(key);
                }
            }
            Job::Abort { key } => self.end(key),
            Job::Forget { key } => {
                if let Some((inbox, feed)) = self.held.remove(&key) {
                    release(&inbox, &feed);
                }
            }
            Job::Wake => {}
            Job::End => self.ended = true,
        }
    }

    fn wake_tasks(&mut self) {
        self.follow_clock();
        let now = clock::now();
        let due = self.timeouts.iter().take_while(|(time, _)| *time <= now);
        let keys: Vec<TaskKey> = due.map(|(_, key)| *key).collect();
        for key in keys {
            if let Some(running) = self.tasks.get_mut(&key) {
                running.task.handle_timeout(now, &*self.host);
                self.settle(key);
            }
        }
    }

    /// Runs one slice of every runnable task. Returns true if any made progress.
    fn run_slices(&mut self) -> bool {
        let keys: Vec<TaskKey> = self.busy.iter().copied().collect();
        let mut busy = false;
        for key in keys {
            busy |= self.run_slice(key);
            busy |= self.poll_agents(key);
        }
        busy
    }

    /// Passes the output of a task's agents to the task. Returns true if there was any.
    fn poll_agents(&mut self, key: TaskKey) -> bool {
        let Some(running) = self.tasks.get_mut(&key) else { return false };
        if running.agents.is_empty() || !running.task.has_room() || !self.host.has_room(running) {
            return false;
        }
        let mut heard = false;
        for agent in &mut running.agents {
            let said = agent.take();
            if !said.is_empty() {
                heard = true;
                running.task.handle_agent(clock::now(), &agent.node, said, &*self.host);
            }
        }
        if heard {
            self.settle(key);
        }
        heard
    }

    /// Runs one slice of a task. Returns false if it could not run.
    fn run_slice(&mut self, key: TaskKey) -> bool {
        let Some(running) = self.tasks.get_mut(&key) else { return false };
        if running.hold != Hold::None
            || !running.task.wants_points()
            || !self.host.has_room(running)
            || !running.agents.iter().all(Agent::has_room)
        {
            return false;
        }
        let Some((points, from, bytes)) = running.inbox.front_mut() else { return false };
        let to = points.len().min(*from + SLICE);
        let is_skipped = *from == 0 && running.recent.skips(points, clock::elapsed());
        if !is_skipped {
            *from += running.task.handle_points(clock::now(), &points[*from..to], &*self.host);
        }
        if *from == points.len() {
            running.recent.add(points, clock::elapsed());
        }
        if is_skipped || *from == points.len() {
            let bytes = *bytes;
            running.inbox.pop_front();
            running.feed.release(bytes);
        }
        self.settle(key);
        true
    }

    /// Carries out a task's effects, and removes the task if it has finished.
    fn settle(&mut self, key: TaskKey) {
        let Some(running) = self.tasks.get_mut(&key) else { return };
        running.is_saved.set(false);
        running.stop_if_drained(&*self.host);
        // The member must know of the progress before it gets the events.
        if !running.reported.is_some_and(TaskProgress::is_ready)
            && running.reported.replace(running.progress()) != running.reported
        {
            self.host.progressed(&running.id, running.progress());
        }
        let mut raised = Vec::new();
        let mut written = Vec::new();
        while let Some(effect) = running.task.poll_effect() {
            match effect {
                Effect::Request { token, request } => {
                    let request_id = RequestId { key, run: running.run, token };
                    self.host.request(request_id, request, self.own.clone());
                }
                Effect::Raise { topic, body } => {
                    raised.push(Event { version: running.version, ..Event::new(topic, body) });
                }
                Effect::Inhibited { topic, body } => self.host.inhibited(&topic, body),
                Effect::Loopback { database, retention_policy, points } => {
                    LoopbackPoints { database, retention_policy, points }.add_to(&mut written);
                }
                Effect::Write(write) => self.host.write(running, write),
                Effect::CreateDatabase(to) => self.host.create_database(&to),
                Effect::Restore { topic, id, state } => self.host.restore(topic, id, state),
                Effect::Agent { node, message } => {
                    if let Some(agent) = running.agents.iter().find(|agent| agent.node == node) {
                        agent.give(message);
                    }
                }
                Effect::Log { node, level, prefix, text } => {
                    log_line("main", &running.id, &node, level, &prefix, &text);
                }
            }
        }
        if !raised.is_empty() {
            self.host.raise(running, raised);
        }
        for written in written {
            self.host.loopback(running, written);
        }
        if running.stopping.is_some() && running.task.is_finished() {
            self.end(key);
        } else {
            self.schedule(key);
        }
    }

    /// Updates a task's entries in `busy` and `timeouts`. Call it whenever they may have changed.
    fn schedule(&mut self, key: TaskKey) {
        let Some(running) = self.tasks.get_mut(&key) else { return };
        if running.inbox.is_empty() && running.agents.is_empty() {
            self.busy.remove(&key);
        } else {
            self.busy.insert(key);
        }
        let timeout = running.task.poll_timeout().filter(|_| running.hold == Hold::None);
        if timeout != running.timeout {
            if let Some(before) = std::mem::replace(&mut running.timeout, timeout) {
                self.timeouts.remove(&(before, key));
            }
            self.timeouts.extend(timeout.map(|time| (time, key)));
        }
    }

    fn end(&mut self, key: TaskKey) {
        let Some(running) = self.tasks.remove(&key) else { return };
        self.busy.remove(&key);
        if let Some(timeout) = running.timeout {
            self.timeouts.remove(&(timeout, key));
        }
        let is_suspended = matches!(running.stopping, Some((AfterStop::Suspend, _)));
        let snapshot = is_suspended.then(|| running.snapshot()).flatten();
        let (after_stop, done) = running.stopping.unzip();
        if after_stop == Some(AfterStop::Restart) {
            self.held.insert(key, (running.inbox, running.feed));
        } else {
            release(&running.inbox, &running.feed);
        }
        if let Some(done) = done {
            let _ = done.send(snapshot);
        }
    }
}

/// Releases the queue space of points that will not be processed.
fn release(inbox: &VecDeque<Admitted>, feed: &Feed) {
    for (_, _, bytes) in inbox {
        feed.release(*bytes);
    }
}

#[cfg(test)]
mod tests;
