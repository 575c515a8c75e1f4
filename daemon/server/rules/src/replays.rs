//! Replays: runs a separate copy of a task over recorded data.
//!
//! Its effects are real: alerts are sent, and points are written. Its state is separate from that
//! of the live task, and is discarded at the end. Each replay has a thread, which runs the task in
//! virtual time (see the crate `replay`), or at the pace of the recording.

mod effects;
mod past_results;
mod play;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};

use dataplane::definition::{TaskError, TaskKind, TaskResult};
use dataplane::runner::effects::TaskBackend;
use engine::{Query, Task};
use member::Input;
use model::{Str, Time};
use parking_lot::Mutex;
use platform::store::{Store, StoreError, Table};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tokio::sync::oneshot;

use self::past_results::PastResults;
use self::play::{Command, Job, Reader};
use crate::recordings::runs::{BackgroundRun, RunResult, RunStatus, Runs};
use crate::recordings::{Recordings, TEMPORARY};
use crate::tasks::Tasks;

pub type Replay = BackgroundRun<ReplayInfo>;

const REPLAYS: Table<Replay> = Table::new("replays");

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReplayClock {
    /// As fast as the task can process the data.
    Fast,
    /// At the pace of the recording.
    Real,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReplayInfo {
    pub task: String,
    /// Empty if the data came directly from InfluxDB.
    pub recording: String,
    /// True if the data keeps its times. Otherwise it is shifted so that it begins now.
    pub recording_time: bool,
    pub clock: ReplayClock,
    /// The statistics of the task at the end.
    pub stats: Json,
}

pub enum ReplaySource {
    /// The recording that [`ReplayInfo`] names.
    Recording,
    /// The results of the task's queries over a time range.
    Past((Time, Time)),
    Query(Query),
}

#[derive(Clone)]
pub struct Replays {
    pub runs: Arc<Runs<ReplayInfo>>,
    tasks: Arc<Tasks>,
    recordings: Arc<Recordings>,
    task_backend: Arc<TaskBackend>,
    /// The threads of running replays, by id.
    commands: Arc<Mutex<BTreeMap<String, Sender<Command>>>>,
}

impl Replays {
    /// Reads the list, and removes the handlers of replays that a crash interrupted.
    ///
    /// # Errors
    /// If the stored list cannot be read or updated.
    pub fn open(
        store: Arc<Store>,
        tasks: Arc<Tasks>,
        recordings: Arc<Recordings>,
        task_backend: Arc<TaskBackend>,
    ) -> Result<Self, StoreError> {
        for (id, run) in store.list(REPLAYS)? {
            if run.status == RunStatus::Running {
                task_backend
                    .tell(Input::TaskStopped { id: name_of(&id, &run.info.task), deleted: true });
            }
        }
        let runs = Arc::new(Runs::open(store, REPLAYS)?);
        Ok(Self { runs, tasks, recordings, task_backend, commands: Arc::default() })
    }

    /// # Errors
    /// [`TaskError::NotFound`] if the task or the recording does not exist. [`TaskError::Invalid`]
    /// if the source does not fit the task, the id is still running, or too many are.
    /// [`TaskError::Failed`] if the replay cannot begin; a later failure shows only in its status.
    pub fn start(&self, id: &str, info: ReplayInfo, source: ReplaySource) -> TaskResult<Replay> {
        let missing = |text: &str| TaskError::NotFound(text.to_owned());
        let (task, _) = self.tasks.task(&info.task).ok_or(missing("task load: no task exists"))?;
        match source {
            ReplaySource::Recording => {
                let found = self.recordings.runs.get(&info.recording);
                let kind = found.ok_or(missing("recording not found: no recording exists"))?.info;
                if kind != task.kind {
                    return Err(TaskError::Invalid(format!(
                        "{} is a recording for {kind:?} tasks, but {} is a {:?} task: make a new \
                         recording for this task",
                        info.recording, task.id, task.kind
                    )));
                }
            }
            ReplaySource::Past(_) if task.kind == TaskKind::Stream => {
                let text = format!("cannot replay batch against stream task: {}", task.id);
                return Err(TaskError::Invalid(text));
            }
            ReplaySource::Past(_) | ReplaySource::Query(_) => {}
        }
        let this = self.clone();
        let replay = id.to_owned();
        self.runs.begin(id, info, move |info, control| {
            let (sender, commands) = channel();
            this.commands.lock().insert(replay.clone(), sender.clone());
            let stats =
                this.run(&Job { id: &replay, task, info, control, sender, commands }, source);
            this.commands.lock().remove(&replay);
            info.stats = stats?;
            Ok(())
        })
    }

    fn run(&self, job: &Job, source: ReplaySource) -> RunResult<Json> {
        let recordings = &self.recordings;
        let kind = job.task.kind;
        match source {
            ReplaySource::Recording => {
                self.play(job, Reader::open(&recordings.path(&job.info.recording, kind), kind)?)
            }
            ReplaySource::Past(range) => {
                let queries = recordings.past_queries(&job.task, range)?;
                let results = PastResults::new(Arc::clone(recordings), queries, range);
                self.play(job, Reader::Results(results))
            }
            // A user's query may return any amount of data in any order, so it goes to a file.
            ReplaySource::Query(query) => {
                let path = recordings.path(&format!("{TEMPORARY}{}", job.id), kind);
                let saved = recordings.save_query(&path, kind, query, job.control);
                let stats = saved.and_then(|()| self.play(job, Reader::open(&path, kind)?));
                let _ = std::fs::remove_file(&path);
                stats
            }
        }
    }

    /// Inspects the task of a running replay.
    ///
    /// # Errors
    /// [`TaskError::Invalid`] if the replay is not running, or is of another task.
    pub async fn inspect<T: Send + 'static>(
        &self,
        id: &str,
        task: &str,
        inspect: impl FnOnce(&Task, Time) -> T + Send + 'static,
    ) -> TaskResult<T> {
        let none = || TaskError::Invalid(format!("no running replay with ID: {id}"));
        let commands = self.commands.lock().get(id).cloned().ok_or_else(none)?;
        if self.runs.get(id).ok_or_else(none)?.info.task != task {
            return Err(TaskError::Invalid(format!("replay {id} is not for task: {task}")));
        }
        let (sender, result) = oneshot::channel();
        let inspect = Box::new(move |task: &Task, now| drop(sender.send(inspect(task, now))));
        let _ = commands.send(Command::Inspect(inspect));
        result.await.map_err(|_| none())
    }
}

/// Names a replayed task for the member and for writes to InfluxDB. No task id contains a slash.
fn name_of(replay: &str, task: &str) -> Str {
    format!("{replay}/{task}").into()
}
