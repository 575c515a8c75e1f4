//! Feeds recorded data or past query results to a task, at its original pace or as fast as possible.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender};
use std::time::Duration as Elapsed;

use dataplane::definition::{TaskDefinition, TaskKind};
use dataplane::runner::udf::{Agent, Wake};
use engine::{Inhibitors, PastResult, Settings, Task};
use member::{Input, TaskStarted};
use model::{Batch, BatchPoint, Duration, Point, Time};
use platform::system::clock;
use replay::Player;
use serde_json::Value as Json;
use xxhash_rust::xxh3::xxh3_64;

use super::effects::ReplayExecutor;
use super::past_results::PastResults;
use super::{ReplayClock, ReplayInfo, Replays, name_of};
use crate::inspect::stats;
use crate::recordings::batch_file::BatchReader;
use crate::recordings::runs::{POLL, RunControl, RunResult};
use crate::recordings::stream_file::PointReader;

/// Time that the agents of user-defined functions may be silent while the task waits for their end.
const AGENT_TIMEOUT: Elapsed = Elapsed::from_secs(10);

/// The most lines of a recording that are merged into one point.
const MAX_PARTS: usize = 100;

/// Points between two updates of the progress.
const PROGRESS_INTERVAL: u64 = 512;

/// A message to the thread of a replay.
pub(super) enum Command {
    /// An agent has sent something, or has room again.
    Wake,
    Inspect(Inspect),
}

type Inspect = Box<dyn FnOnce(&Task, Time) + Send>;

/// The inputs of one replay.
pub(super) struct Job<'a> {
    pub(super) id: &'a str,
    /// The definition at the start of the replay.
    pub(super) task: TaskDefinition,
    pub(super) info: &'a ReplayInfo,
    pub(super) control: &'a Arc<RunControl>,
    pub(super) sender: Sender<Command>,
    pub(super) commands: Receiver<Command>,
}

pub(super) enum Reader {
    Points { file: Box<PointReader>, size: u64, count: u64 },
    Batches(BatchReader),
    Results(PastResults),
}

enum Item {
    Point(Arc<Point>),
    /// A batch and the index of its query.
    Batch(usize, Batch),
    Result(PastResult),
}

impl Reader {
    pub(super) fn open(path: &Path, kind: TaskKind) -> Result<Self, String> {
        if kind == TaskKind::Batch {
            return BatchReader::open(path).map(Self::Batches).map_err(read_failed);
        }
        let file = Box::new(PointReader::open(path).map_err(read_failed)?);
        Ok(Self::Points { file, size: path.metadata().map_err(read_failed)?.len(), count: 0 })
    }

    /// Returns the next item and its time.
    fn read(&mut self, control: &RunControl) -> RunResult<Option<(Time, Item)>> {
        match self {
            Self::Points { file, size, count } => {
                *count += 1;
                if count.is_multiple_of(PROGRESS_INTERVAL) {
                    control.set_progress(file.position(), *size);
                }
                Ok(file.read().map_err(read_failed)?.map(|point| (point.time, Item::Point(point))))
            }
            Self::Batches(file) => {
                let next = file.read().map_err(read_failed)?;
                Ok(next.map(|(query, batch)| (batch.tmax, Item::Batch(query, batch))))
            }
            Self::Results(results) => {
                Ok(results.read(control)?.map(|result| (result.at, Item::Result(result))))
            }
        }
    }
}

fn read_failed(error: io::Error) -> String {
    if error.kind() == ErrorKind::UnexpectedEof {
        return "the recording is incomplete: it is still running, or was truncated".to_owned();
    }
    format!("failed to read the recording: {error}")
}

impl Replays {
    /// Plays the data to its end, and returns the statistics of the task.
    pub(super) fn play(&self, job: &Job, mut reader: Reader) -> RunResult<Json> {
        let runner = &self.tasks.runner;
        let name = name_of(job.id, &job.task.id);
        // Agents of user-defined functions are spawned on the runtime.
        let _runtime = self.recordings.runtime.enter();
        let first = reader.read(job.control)?;
        let now = clock::now();
        let recorded = first.as_ref().map_or(now, |(time, _)| *time);
        let start = if job.info.recording_time { recorded } else { now };
        // The replay and the live task must not inhibit each other.
        let replay = Some(job.id.into());
        let inhibitors = Inhibitors::default();
        let plan = runner.plan(&job.task)?;
        let settings = runner.settings(&job.task);
        // A replay must not make the live tasks refuse groups.
        let budget = engine::Budget::new(settings.budget.limit());
        let shift = start.since(recorded);
        let settings = Settings { replay, replay_shift: shift, inhibitors, budget, ..settings };
        let player = Player::start(&plan, &settings, start)?;
        // A separate version keeps de-duplication from dropping events that were sent before.
        let inline = player.task().handlers().into_iter().collect();
        let version = xxh3_64(job.id.as_bytes());
        let progress = rpc::TaskProgress::READY;
        let started =
            TaskStarted { id: name.clone(), inline, version, progress, default_ids: Vec::new() };
        self.task_backend.tell(Input::TaskStarted(started));
        let sender = job.sender.clone();
        let wake: Wake = Arc::new(move || drop(sender.send(Command::Wake)));
        let agents = runner.functions().start(&name, plan.agents(), &wake);
        let task_backend = &self.task_backend;
        let queued_events = Arc::default();
        let executor = ReplayExecutor {
            job,
            task_backend,
            name: name.clone(),
            version,
            queued_events,
            agents,
        };
        let pace = (job.info.clock == ReplayClock::Real).then(|| (clock::elapsed(), start));
        let mut playback = Playback { player, executor, shift, pace };
        let result = playback.run(&mut reader, first);
        let stats = stats::stats(&playback.player.task().stats(playback.player.now()));
        drop(playback);
        // Events that the task has raised are delivered even after it has stopped.
        task_backend.wait_until_raised();
        runner.functions().forget(&name);
        task_backend.tell(Input::TaskStopped { id: name, deleted: true });
        result.map(|()| stats)
    }
}

struct Playback<'a> {
    player: Player,
    executor: ReplayExecutor<'a>,
    /// Added to all recorded times.
    shift: Duration,
    /// With the real clock: the start of the replay by the host's clock, and in the task's time.
    pace: Option<(Elapsed, Time)>,
}

impl Playback<'_> {
    /// Feeds `next` and the rest of the recording to the task, and then lets it finish.
    fn run(&mut self, reader: &mut Reader, mut next: Option<(Time, Item)>) -> RunResult {
        let queries = self.player.task().queries();
        if let Reader::Batches(file) = reader
            && file.queries() != queries
        {
            let recorded = file.queries();
            return Err(format!(
                "the task has {queries} queries, but the recording has {recorded}"
            )
            .into());
        }
        let mut parts = Vec::new();
        while let Some((time, item)) = next {
            self.feed(time.plus(self.shift), item, &mut parts)?;
            while self.handle_command(Elapsed::ZERO)? {}
            while !self.executor.agents.iter().all(Agent::has_room) {
                self.handle_command(POLL)?;
            }
            let read = reader.read(self.executor.job.control);
            // The last point counts even if the recording is truncated after it.
            if !matches!(read, Ok(Some(_))) {
                self.player.points(&parts, &mut self.executor);
            }
            next = read?;
        }
        let mut deadline = clock::elapsed() + AGENT_TIMEOUT;
        while !self.player.finish(&mut self.executor) {
            if self.handle_command(POLL)? {
                deadline = clock::elapsed() + AGENT_TIMEOUT;
            } else if clock::elapsed() > deadline {
                return Err("the UDF agent did not finish".into());
            }
        }
        Ok(())
    }

    /// `time` is the shifted time of the item. A point waits in `parts` until the next item shows
    /// that it has no further part.
    fn feed(&mut self, time: Time, item: Item, parts: &mut Vec<Arc<Point>>) -> RunResult {
        let may_continue = parts.last().is_some_and(|last| {
            matches!(&item, Item::Point(point) if point.series_hash() == last.series_hash())
                && last.time == time
        });
        if !may_continue || parts.len() == MAX_PARTS {
            self.player.points(&std::mem::take(parts), &mut self.executor);
        }
        self.wait_until(time)?;
        match item {
            Item::Point(mut point) => {
                Arc::make_mut(&mut point).time = time;
                parts.push(point);
            }
            Item::Batch(query, batch) => {
                let shifted = |point: &BatchPoint| BatchPoint {
                    time: point.time.plus(self.shift),
                    ..point.clone()
                };
                let batch = Batch {
                    tmax: time,
                    points: batch.points.iter().map(shifted).collect(),
                    ..batch
                };
                self.player.at(time, &mut self.executor, |task, now, world| {
                    task.handle_batch(now, query, &batch, world);
                });
            }
            Item::Result(result) => {
                self.player.at(time, &mut self.executor, |task, now, world| {
                    task.handle_result(now, result, world);
                });
            }
        }
        Ok(())
    }

    /// With the real clock: waits until `time`, and fires the task's timeouts on the way.
    fn wait_until(&mut self, time: Time) -> RunResult {
        let Some((began, start)) = self.pace else { return Ok(()) };
        loop {
            let due = self.player.task().poll_timeout().map_or(time, |due| due.min(time));
            let wait = (began + due.since(start).to_std()).saturating_sub(clock::elapsed());
            if !wait.is_zero() {
                self.handle_command(wait.min(POLL))?;
            } else if due < time {
                self.player.advance(due, &mut self.executor);
            } else {
                return Ok(());
            }
        }
    }

    /// Waits for one command, and returns true if there was one. Fails if the replay should stop.
    fn handle_command(&mut self, timeout: Elapsed) -> RunResult<bool> {
        self.executor.job.control.check()?;
        match self.executor.job.commands.recv_timeout(timeout) {
            Ok(Command::Wake) => self.read_agents(),
            Ok(Command::Inspect(inspect)) => inspect(self.player.task(), self.player.now()),
            Err(_) => return Ok(false),
        }
        Ok(true)
    }

    fn read_agents(&mut self) {
        let all: Vec<_> = self
            .executor
            .agents
            .iter_mut()
            .map(|agent| (agent.node.clone(), agent.take()))
            .collect();
        for (node, messages) in all.into_iter().filter(|(_, messages)| !messages.is_empty()) {
            self.player.at(self.player.now(), &mut self.executor, |task, now, world| {
                task.handle_agent(now, &node, messages, world);
            });
        }
    }
}
