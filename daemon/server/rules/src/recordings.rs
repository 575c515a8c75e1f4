//! Recordings: data that is saved to disk so that it can be replayed to tasks.
//!
//! Each is one compressed file in `[replay] dir`, written and read as a stream, so it needs little
//! memory. A recording belongs to the member that made it. Files copied from another member or from
//! the original are listed after the next start.

pub(crate) mod batch_file;
mod disk_reserve;
mod query;
pub mod runs;
mod sort;
mod stream;
pub(crate) mod stream_file;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::UNIX_EPOCH;
use std::{fs, io};

use dataplane::definition::{TaskDefinition, TaskError, TaskKind, TaskResult, check_id};
use dataplane::input::ingest::Target;
use dataplane::input::task_queue::TaskQueue;
use engine::Query;
use model::Time;
use platform::store::{Store, StoreError, Table};
use tokio::runtime::Handle;

use self::runs::{BackgroundRun, RunControl, RunResult, RunStatus, Runs};
use crate::tasks::Tasks;

pub type Recording = BackgroundRun<TaskKind>;

const RECORDINGS: Table<Recording> = Table::new("recordings");

/// The first character in the names of temporary files. No recording id contains it.
pub(crate) const TEMPORARY: char = '~';

pub struct Recordings {
    pub runs: Arc<Runs<TaskKind>>,
    dir: PathBuf,
    pub(crate) tasks: Arc<Tasks>,
    pub(crate) runtime: Handle,
}

impl Recordings {
    /// Reads the list, and reconciles it with the files in the directory.
    ///
    /// # Errors
    /// If the stored list cannot be read or updated.
    ///
    /// # Panics
    /// Outside a Tokio runtime.
    pub fn open(dir: &Path, store: Arc<Store>, tasks: Arc<Tasks>) -> Result<Self, StoreError> {
        let runs = Arc::new(Runs::open(store, RECORDINGS)?);
        let this = Self { runs, dir: dir.to_owned(), tasks, runtime: Handle::current() };
        // A crash may have left temporary files behind.
        let files = this.files().filter(|f| f.file_name().to_string_lossy().starts_with(TEMPORARY));
        files.for_each(|file| remove(&file.path()));
        // A backup contains the list, but not the files.
        for run in this.runs.list() {
            if run.status == RunStatus::Finished && !this.path(&run.id, run.info).exists() {
                this.runs.delete(&run.id)?;
            }
        }
        this.scan()?;
        Ok(this)
    }

    fn files(&self) -> impl Iterator<Item = fs::DirEntry> {
        let files = fs::read_dir(&self.dir);
        if let Some(error) = files.as_ref().err().filter(|e| e.kind() != io::ErrorKind::NotFound) {
            tracing::error!(service = "replay", dir = %self.dir.display(), %error, "failed to list recordings");
        }
        files.into_iter().flatten().flatten()
    }

    /// Adds unknown files in the directory to the list.
    ///
    /// # Errors
    /// If the stored list cannot be updated. A directory that cannot be read is no error.
    pub fn scan(&self) -> Result<(), StoreError> {
        for path in self.files().map(|file| file.path()) {
            let id = path.file_stem().unwrap_or_default().to_string_lossy();
            let mut kinds = [TaskKind::Stream, TaskKind::Batch].into_iter();
            if let Some(kind) = kinds.find(|kind| self.path(&id, *kind) == path)
                && (self.runs.get(&id).is_none() && check_id("recording", &id).is_ok())
                && let Ok(modified) = path.metadata().and_then(|file| file.modified())
            {
                let date =
                    Time(modified.duration_since(UNIX_EPOCH).map_or(0, |d| d.as_nanos() as i64));
                self.runs.put(Recording::new(&id, date, RunStatus::Finished, kind))?;
            }
        }
        Ok(())
    }

    pub(crate) fn path(&self, id: &str, kind: TaskKind) -> PathBuf {
        self.dir.join(format!("{id}.{}", if kind == TaskKind::Stream { "srpl" } else { "brpl" }))
    }

    /// Returns the current size of the file in bytes.
    pub fn size(&self, recording: &Recording) -> u64 {
        self.path(&recording.id, recording.info).metadata().map_or(0, |file| file.len())
    }

    /// Records the points for a task until one is later than `stop`. It records the task's whole
    /// measurements, because its conditions may change before the replay.
    ///
    /// # Errors
    /// [`TaskError::NotFound`] if the task does not exist, and [`TaskError::Invalid`] unless it is
    /// a valid stream task. Otherwise as [`Self::record_query`].
    pub fn record_stream(
        self: &Arc<Self>,
        id: &str,
        task: &str,
        stop: Time,
    ) -> TaskResult<Recording> {
        let task = self.task(task, TaskKind::Stream)?;
        let runner = &self.tasks.runner;
        let settings = runner.settings(&task);
        let plan = runner.plan(&task)?;
        let (sender, points) = channel();
        let queue = Arc::<TaskQueue>::default();
        // Connect now, so that points wait in the channel until the thread has started.
        let channel = stream::Channel { sender, sorts_writes: plan.lateness(&settings).0 > 0 };
        let target = Target { inbox: Arc::new(channel), queue: queue.clone() };
        let tap =
            runner.ingest.tap(runner.new_key(), &settings.dbrps, &plan.measurements(), target);
        self.begin(id, TaskKind::Stream, move |_, path, control| {
            let _tap = tap;
            stream::record(path, stop, stream::GRACE, &points, &queue, control)
        })
    }

    /// Records the results of a batch task's queries over a time range.
    ///
    /// # Errors
    /// [`TaskError::NotFound`] if the task does not exist, and [`TaskError::Invalid`] unless it is
    /// a valid batch task. Otherwise as [`Self::record_query`].
    pub fn record_batch(
        self: &Arc<Self>,
        id: &str,
        task: &str,
        range: (Time, Time),
    ) -> TaskResult<Recording> {
        let past = self.past_queries(&self.task(task, TaskKind::Batch)?, range)?;
        self.begin(id, TaskKind::Batch, move |this, to, control| {
            this.save_past(to, past, range, control)
        })
    }

    /// # Errors
    /// [`TaskError::Failed`] if the id is in use or the recording cannot begin, and
    /// [`TaskError::Invalid`] if too many are running. A later failure shows only in the status of
    /// the recording.
    pub fn record_query(
        self: &Arc<Self>,
        id: &str,
        query: Query,
        kind: TaskKind,
    ) -> TaskResult<Recording> {
        self.begin(id, kind, move |this, to, control| this.save_query(to, kind, query, control))
    }

    fn task(&self, id: &str, kind: TaskKind) -> TaskResult<TaskDefinition> {
        let (task, _) = self.tasks.task(id).ok_or(TaskError::NotFound("no task exists".into()))?;
        let text = match task.kind {
            _ if task.kind == kind => return Ok(task),
            TaskKind::Batch => {
                format!("cannot record a stream for batch task {id}: use record batch")
            }
            TaskKind::Stream => {
                format!("cannot record batch for stream task {id}: use record stream")
            }
        };
        Err(TaskError::Invalid(text))
    }

    fn begin(
        self: &Arc<Self>,
        id: &str,
        kind: TaskKind,
        work: impl FnOnce(&Self, &Path, &RunControl) -> RunResult + Send + 'static,
    ) -> TaskResult<Recording> {
        let this = self.clone();
        let own_id = id.to_owned();
        let path = self.path(id, kind);
        if self.runs.get(id).is_some() || path.exists() {
            // The original responds with 500.
            return Err(TaskError::Failed("recording already exists".into()));
        }
        self.runs.begin(id, kind, move |_, control| {
            let result = work(&this, &path, control);
            // The recording may have been deleted before the file was created.
            if this.runs.get(&own_id).is_none() {
                remove(&path);
            }
            result
        })
    }

    /// Deletes a recording and its file. Succeeds even if it does not exist.
    ///
    /// # Errors
    /// If the stored list cannot be updated. The file is then kept.
    pub fn delete(&self, id: &str) -> Result<(), StoreError> {
        if let Some(run) = self.runs.delete(id)? {
            remove(&self.path(id, run.info));
        }
        Ok(())
    }
}

fn remove(path: &Path) {
    if let Some(error) = fs::remove_file(path).err().filter(|e| e.kind() != io::ErrorKind::NotFound)
    {
        tracing::error!(service = "replay", path = %path.display(), %error, "failed to delete a recording");
    }
}
