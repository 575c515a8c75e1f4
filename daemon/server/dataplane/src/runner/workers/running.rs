//! A task on a worker: its [`Replica`], and its connections to the rest of the daemon.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use engine::{Effect, Snapshot, Task, TaskKey};
use futures::channel::mpsc;
use model::Str;
use platform::system::clock;
use replica::{Ask, Cause, Gap, Output, Read, Replica, Response, Slice, State, Stop};
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::Backend;
use super::account::Account;
use super::turns::Reader;
use crate::cause_log::log_cause;
use crate::cluster::member_handle::QueuedEvents;
use crate::input::task_queue::TaskQueue;
use crate::runner::udf::Agent;

/// Gaps of a task that are closer to each other than this are reported as one.
const SAME_GAP: model::Duration = model::Duration::from_secs(300);

/// Something that a task needs in order to become live, and that takes I/O.
pub enum Need {
    Ask(Ask),
    Load,
    Read {
        read: Read,
        /// See [`Replica::needs_only_last_points`].
        only_last: bool,
    },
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
    /// It runs only while the task is not live, to save memory.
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
        &self.replica.compiled().settings.task_id
    }

    pub fn task(&self) -> &Task {
        self.replica.task()
    }

    /// Carries out an output that concerns the task as a whole. Returns it if it is the effect of a
    /// node.
    pub(super) fn carry_out(&mut self, output: Output, backend: &dyn Backend) -> Option<Effect> {
        match output {
            Output::Ask(ask) => self.need(Need::Ask(ask)),
            Output::Load => self.need(Need::Load),
            Output::Read(read) => {
                self.need(Need::Read { read, only_last: self.replica.needs_only_last_points() });
            }
            Output::Probe => {
                backend.log().write().request_probe(&self.replica.compiled().settings.dbrps);
            }
            Output::StartPolling => {
                for dbrp in self.replica.compiled().settings.dbrps.iter() {
                    backend.log().write().start_polling(dbrp);
                }
            }
            Output::RelyOnForwarding => {
                let dbrps = &self.replica.compiled().settings.dbrps;
                backend.log().write().rely_on_forwarding(clock::instant(), dbrps);
            }
            Output::Gap(gap) => {
                let from = gap.from;
                let until = gap.until;
                let why = &gap.why;
                let text = "task missed some points and is continuing without them";
                log_cause!(warn, format!("{text}: {why}"), service = "tasks", task = %self.id(), %from, %until, why, "{text}");
                let earlier =
                    self.gap.take().filter(|earlier| from.since(earlier.until) < SAME_GAP);
                let from = earlier.map_or(from, |earlier| earlier.from.min(from));
                self.gap = Some(Box::new(Gap { from, ..gap }));
            }
            Output::Tell(input) => backend.tell(input),
            Output::Copied => backend.copied(self),
            Output::CaughtUp => backend.caught_up(self),
            Output::FellBehind(cause @ Cause::Gap(_)) => {
                tracing::debug!(service = "tasks", task = %self.id(), %cause, "the task is behind");
            }
            Output::FellBehind(cause) => {
                let text = "the task is behind and is waiting for state from another member";
                log_cause!(warn, cause.to_string(), service = "tasks", task = %self.id(), %cause, "{text}");
            }
            Output::Effect(effect) => return Some(effect),
        }
        None
    }
}
