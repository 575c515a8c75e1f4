//! A task on a worker: its [`Replica`], and its connections to the rest of the daemon.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use engine::{Snapshot, Task, TaskKey};
use futures::channel::mpsc;
use model::Str;
use replica::{Ask, Gap, Read, Replica, Response, Slice, State, Stop};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::account::Account;
use super::turns::Reader;
use crate::cluster::member_handle::QueuedEvents;
use crate::input::task_queue::TaskQueue;
use crate::runner::udf::Agent;

/// Something that a quiet task needs, and that takes I/O.
pub enum Need {
    Ask(Ask),
    Load,
    Read(Read),
}

/// The outcome of a [`Need`].
pub enum Supply {
    Response(Response),
    Loaded(Option<Box<State>>),
    Slice(Slice),
}

/// Starts an async task that answers each [`Need`] with a [`super::Job::Supply`].
pub type StartSupplier = Box<dyn FnMut(mpsc::UnboundedReceiver<Need>) -> JoinSet<()> + Send>;

/// A running supplier. It ends when this is dropped.
pub(super) struct Supplier {
    needs: mpsc::UnboundedSender<Need>,
    _task: JoinSet<()>,
}

/// What a task leaves when it has stopped.
pub enum Remains {
    Nothing,
    /// After [`Stop::Suspend`].
    Snapshot(Box<Snapshot>),
    /// After [`Stop::Restart`].
    State(Box<State>),
}

pub struct RunningTask {
    pub(crate) key: TaskKey,
    /// Distinguishes successive starts with the same key.
    pub(crate) start: u64,
    pub replica: Replica,
    pub queue: Arc<TaskQueue>,
    pub(crate) queued_events: Arc<QueuedEvents>,
    /// The agents of its user-defined functions.
    pub(crate) agents: Box<[Agent]>,
    /// The version of its definition.
    pub(crate) version: u64,
    /// Its alerts are also written to InfluxDB, for Chronograf.
    pub(crate) writes_history: bool,
    /// It has done nothing since the last snapshot for the disk.
    pub(crate) is_saved: Cell<bool>,
    /// The last time whose points it could not read from InfluxDB.
    pub gap: Option<Box<Gap>>,
    pub account: Account,
    pub(super) readers: Vec<Reader>,
    start_supplier: StartSupplier,
    /// It runs only while the task is quiet, to save memory.
    pub(super) supplier: Option<Box<Supplier>>,
    /// Distinguishes the requests of successive states.
    pub(super) run: u64,
    pub(super) stopping: Option<(Stop, oneshot::Sender<Remains>)>,
    /// The wake-up time that is registered with the worker.
    pub(super) timeout: Option<Duration>,
}

impl RunningTask {
    pub(crate) fn new(
        key: TaskKey,
        replica: Replica,
        queue: Arc<TaskQueue>,
        start_supplier: StartSupplier,
    ) -> Self {
        Self {
            key,
            start: 0,
            replica,
            queue,
            queued_events: Arc::default(),
            agents: Box::default(),
            version: 0,
            writes_history: false,
            is_saved: Cell::new(true),
            gap: None,
            account: Account::NEW,
            readers: Vec::new(),
            start_supplier,
            supplier: None,
            run: 0,
            stopping: None,
            timeout: None,
        }
    }

    /// The task has at most one open need.
    pub(super) fn need(&mut self, need: Need) {
        let supplier = self.supplier.get_or_insert_with(|| {
            // A channel of tokio would take 4 kB for each task.
            let (needs, receiver) = mpsc::unbounded();
            Box::new(Supplier { needs, _task: (self.start_supplier)(receiver) })
        });
        // The receiver is gone only if the member is stopping.
        let _ = supplier.needs.unbounded_send(need);
    }

    pub fn id(&self) -> &Str {
        &self.replica.spec().settings.task_id
    }

    pub fn task(&self) -> &Task {
        self.replica.task()
    }
}
