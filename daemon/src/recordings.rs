//! Recordings: data kept on disk, to be given to tasks again.
//!
//! Each is one packed file in `[replay] dir`, written and read as a stream: it costs disk, not memory. Files that the
//! original has made, or another member, are listed after the next start. A recording belongs to the member that made it.

mod batches;
mod disk;
pub(crate) mod points;
pub(crate) mod query;
pub(crate) mod runs;
mod sort;
mod stream;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::channel;
use std::time::UNIX_EPOCH;

use engine::{Query, TaskKey};
use model::{Str, Time};
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;

pub(crate) use batches::BatchReader;
use query::Asker;
use runs::{Progress, Run, Runs, Status};

use crate::ingest::{Ingest, Target};
use crate::store::{Store, StoreError, Table};
use crate::tasks::definition::{Definition, check_id};
use crate::tasks::{Refused, Tasks};
use crate::workers::feed::Feed;
use crate::workers::{Job, Worker};

const RECORDINGS: Table<Run<Recorded>> = Table::new("recordings");

/// What is recorded, and what a task takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Stream,
    Batch,
}

impl Kind {
    /// What a task takes.
    pub(crate) fn of(task: &Definition) -> Self {
        if task.kind == "batch" { Self::Batch } else { Self::Stream }
    }

    fn ending(self) -> &'static str {
        match self {
            Self::Stream => "srpl",
            Self::Batch => "brpl",
        }
    }

    /// The kind of a recording's file; `None`: it is none.
    fn of_file(path: &Path) -> Option<Self> {
        let ending = path.extension()?;
        [Self::Stream, Self::Batch].into_iter().find(|kind| kind.ending() == ending)
    }
}

/// What is particular to a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Recorded {
    pub(crate) kind: Kind,
    /// Bytes of its file, once it has ended.
    pub(crate) size: u64,
}

/// All recordings of this member.
pub(crate) struct Recordings {
    pub(crate) runs: Arc<Runs<Recorded>>,
    dir: PathBuf,
    tasks: Arc<Tasks>,
    runtime: Handle,
}

impl Recordings {
    /// Reads the list, and takes in files that are new.
    pub(crate) fn open(
        dir: &Path,
        store: Arc<Store>,
        tasks: Arc<Tasks>,
    ) -> Result<Self, StoreError> {
        let runs = Arc::new(Runs::open(store, RECORDINGS)?);
        let recordings = Self { runs, dir: dir.to_owned(), tasks, runtime: Handle::current() };
        recordings.remove_leftovers();
        recordings.forget_lost()?;
        recordings.look_for_files()?;
        Ok(recordings)
    }

    /// Removes what a crash has left of replays without a recording, and of sorting.
    fn remove_leftovers(&self) {
        for path in fs::read_dir(&self.dir).into_iter().flatten().flatten().map(|file| file.path())
        {
            let starts =
                path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(LIVE));
            let ending = path.extension().map(|ending| ending.to_string_lossy().into_owned());
            if starts || ending.is_some_and(|ending| ending.starts_with(sort::ENDING)) {
                remove(&path);
            }
        }
    }

    /// Forgets those without a file: a backup has the list only.
    fn forget_lost(&self) -> Result<(), StoreError> {
        let is_lost = |run: &Run<Recorded>| {
            run.status == Status::Finished && !self.path(&run.id, run.of.kind).exists()
        };
        let mut lost = self.runs.list().into_iter().filter(is_lost);
        lost.try_for_each(|run| self.runs.set(&run.id, None))
    }

    /// Takes in files that are new.
    pub(crate) fn look_for_files(&self) -> Result<(), StoreError> {
        match fs::read_dir(&self.dir) {
            Ok(files) => files.flatten().try_for_each(|file| self.take_in(&file.path())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => {
                let dir = self.dir.display();
                tracing::error!(service = "replay", %dir, %error, "failed to look for recordings");
                Ok(())
            }
        }
    }

    /// Lists a file that is not known.
    fn take_in(&self, path: &Path) -> Result<(), StoreError> {
        let name = path.file_stem().and_then(|name| name.to_str()).unwrap_or_default();
        let (Some(kind), None) = (Kind::of_file(path), self.runs.get(name)) else { return Ok(()) };
        if check_id("recording", name).is_err() {
            return Ok(());
        }
        let Ok(file) = path.metadata() else { return Ok(()) };
        let since = file.modified().ok().and_then(|at| at.duration_since(UNIX_EPOCH).ok());
        let date =
            since.and_then(|since| i64::try_from(since.as_nanos()).ok()).map_or(Time(0), Time);
        let run = Run {
            id: name.to_owned(),
            date,
            status: Status::Finished,
            error: String::new(),
            of: Recorded { kind, size: file.len() },
        };
        self.runs.set(name, Some(run))
    }

    /// The file of a recording.
    pub(crate) fn path(&self, id: &str, kind: Kind) -> PathBuf {
        self.dir.join(format!("{id}.{}", kind.ending()))
    }

    /// The file for what a replay without a recording asks for; it goes when the replay has ended.
    pub(crate) fn live_path(&self, replay: &str, kind: Kind) -> PathBuf {
        self.path(&format!("{LIVE}{replay}"), kind)
    }

    /// Bytes of its file now.
    pub(crate) fn size(&self, run: &Run<Recorded>) -> u64 {
        match run.status {
            Status::Finished => run.of.size,
            // After a crash nobody has noted it.
            Status::Running | Status::Failed => size_of(&self.path(&run.id, run.of.kind)),
        }
    }

    /// Records the points that a task gets, until one is later than `stop`.
    pub(crate) fn record_stream(
        &self,
        id: &str,
        task: &str,
        stop: Time,
    ) -> Result<Run<Recorded>, Refused> {
        let task = self.task(task)?;
        if Kind::of(&task) != Kind::Stream {
            let text =
                format!("cannot record a stream for batch task {}: record batch does it", task.id);
            return Err(Refused::Request(text));
        }
        let runner = &self.tasks.runner;
        let (dbrps, wanted) = runner.wants(&task).map_err(Refused::Failed)?;
        let (jobs, inbox) = channel();
        let (worker, feed) = (Worker::of(jobs), Arc::<Feed>::default());
        let tap = Tap { ingest: Arc::clone(&runner.ingest), key: runner.new_key() };
        // Points that come before the thread has begun wait for it.
        let target = Target { worker: worker.clone(), feed: Arc::clone(&feed) };
        tap.ingest.connect(tap.key, &dbrps, &wanted, target);
        let stops = Box::new(move || worker.give(Job::End));
        self.begin(id, Kind::Stream, stops, move |path, _| {
            let _tap = tap;
            stream::record(path, stop, stream::LATE, &inbox, &feed)
        })
    }

    /// Records what the queries of a batch task find in a range of time.
    pub(crate) fn record_batch(
        &self,
        id: &str,
        task: &str,
        (start, stop): (Time, Time),
    ) -> Result<Run<Recorded>, Refused> {
        let task = self.task(task)?;
        if Kind::of(&task) != Kind::Batch {
            let text =
                format!("cannot record batch for stream task {}: record stream does it", task.id);
            return Err(Refused::Request(text));
        }
        let past = self.tasks.runner.past_queries(&task, start, stop).map_err(Refused::Request)?;
        let asker = self.asker();
        self.begin(id, Kind::Batch, asker.stops(), move |path, progress| {
            asker.record_past(path, past, (start, stop), progress)
        })
    }

    /// Records what a query finds.
    pub(crate) fn record_query(
        &self,
        id: &str,
        kind: Kind,
        query: String,
        influxdb: &str,
    ) -> Result<Run<Recorded>, Refused> {
        let query = Query { influxdb: Str::from(influxdb), statement: query };
        let asker = self.asker();
        let stops = asker.stops();
        self.begin(id, kind, stops, move |path, _| asker.record_query(path, kind, query))
    }

    /// Who asks InfluxDB for a recording, or for a replay without one.
    pub(crate) fn asker(&self) -> Asker {
        Asker {
            influxdbs: Arc::clone(&self.tasks.runner.common.influxdbs),
            runtime: self.runtime.clone(),
            is_stopped: Arc::new(AtomicBool::new(false)),
        }
    }

    fn task(&self, id: &str) -> Result<Definition, Refused> {
        let none = || Refused::Missing("no task exists".to_owned());
        self.tasks.task(id).map(|(task, _)| task).ok_or_else(none)
    }

    fn begin(
        &self,
        id: &str,
        kind: Kind,
        stops: runs::Stop,
        work: impl FnOnce(&Path, &Progress) -> Result<u64, String> + Send + 'static,
    ) -> Result<Run<Recorded>, Refused> {
        let path = self.path(id, kind);
        if self.runs.get(id).is_some() || path.exists() {
            return Err(Refused::Failed("recording already exists".to_owned()));
        }
        let runs = Arc::clone(&self.runs);
        let own = id.to_owned();
        self.runs.begin(id, Recorded { kind, size: 0 }, stops, move |progress| {
            let result = work(&path, progress);
            if runs.get(&own).is_none() {
                // It was deleted while it ran.
                remove(&path);
            }
            (Recorded { kind, size: size_of(&path) }, result.map(drop))
        })
    }

    /// Deletes a recording and its file; success when there is none.
    pub(crate) fn delete(&self, id: &str) -> Result<(), Refused> {
        if let Some(run) = self.runs.delete(id)? {
            remove(&self.path(id, run.of.kind));
        }
        Ok(())
    }
}

/// Where points are taken from; no more come once it is dropped.
struct Tap {
    ingest: Arc<Ingest>,
    key: TaskKey,
}

impl Drop for Tap {
    fn drop(&mut self) {
        self.ingest.disconnect(self.key);
    }
}

/// How the names of files begin that belong to a running replay; no id of a recording has this character.
const LIVE: &str = "~";

fn size_of(path: &Path) -> u64 {
    path.metadata().map_or(0, |file| file.len())
}

fn remove(path: &Path) {
    if let Err(error) = fs::remove_file(path)
        && error.kind() != io::ErrorKind::NotFound
    {
        let path = path.display();
        tracing::error!(service = "replay", %path, %error, "failed to delete a recording");
    }
}

impl Asker {
    /// What ends it.
    pub(crate) fn stops(&self) -> runs::Stop {
        let is_stopped = Arc::clone(&self.is_stopped);
        Box::new(move || is_stopped.store(true, Ordering::Relaxed))
    }
}
