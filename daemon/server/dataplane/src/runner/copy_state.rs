//! The I/O by which a task gets its state: calls to other members, and the disk.
//! [`replica::Replica`] decides.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use dedup::Offer;
use engine::SnapshotError;
use futures::StreamExt as _;
use futures::channel::mpsc;
use member::{Callee, Input, Member, NextSource};
use model::{Dbrp, MemberId, Str, wire};
use platform::system::{clock, panics};
use replica::{Ask, CompiledTask, Response, State, StateOffer};
use rpc::{Call, Reply, Request, StateReply, StateRequest, TaskState};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::{JoinSet, block_in_place};
use tokio::time::timeout;

use super::booting::Booting;
use super::compile::start_task;
use super::disabled::KEPT_FOR;
use super::udf::{Agent, Wake};
use super::workers::{Job, Need, RunningTask, StartSupplier, Supply};
use super::{Occasion, Runner, TaskHandle};
use crate::cause_log::log_cause;

/// How long an agent may take to deliver its snapshot for another member.
const AGENT_TIMEOUT: Duration = Duration::from_secs(2);
/// The deadline for a member that is not known to run the task.
const POSSIBLE_DEADLINE: Duration = Duration::from_secs(1);
/// Bounds on the waiting events that go with a copy. The rest is offered in the usual way.
const OFFERS_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_OFFER_BYTES: usize = 16 << 20;
const PARALLEL_COPIES: usize = 8;
/// A caller is told to ask again if its state cannot begin to be encoded within this time.
const ENCODER_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Takeovers {
    /// Limits the requests for states that this member makes at once.
    permits: Semaphore,
    /// Limits the states that are encoded for other members to one for each core. More states at
    /// once could all miss their deadlines, and be asked for again.
    encoders: Arc<Semaphore>,
    /// The number of states that were copied from other members.
    pub(super) copies: AtomicU64,
}

impl Default for Takeovers {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            permits: Semaphore::new(PARALLEL_COPIES),
            encoders: Arc::new(Semaphore::new(cores)),
            copies: AtomicU64::new(0),
        }
    }
}

/// The phase of a task whose needs are supplied.
pub(super) enum Supplying {
    /// The task has no state yet, and started with the member.
    Booting {
        _counted: Booting,
    },
    /// The task has no state yet, and started later.
    Starting,
    Running,
}

impl From<Occasion> for Supplying {
    fn from(occasion: Occasion) -> Self {
        match occasion {
            Occasion::Boot(booting) => Self::Booting { _counted: booting },
            Occasion::AfterCrash | Occasion::Change => Self::Starting,
        }
    }
}

impl Runner {
    /// Returns a function that starts the supplier of a task, which answers each [`Need`] while the
    /// task is starting or behind. The first supplier begins in the phase `first`.
    pub(super) fn supplier(
        self: &Arc<Self>,
        handle: Arc<TaskHandle>,
        first: Supplying,
    ) -> StartSupplier {
        let runner = self.clone();
        let runtime = tokio::runtime::Handle::current();
        let mut next = first;
        Box::new(move |needs| {
            let phase = std::mem::replace(&mut next, Supplying::Running);
            let mut task = JoinSet::new();
            task.spawn_on(runner.clone().supply(handle.clone(), needs, phase), &runtime);
            task
        })
    }

    async fn supply(
        self: Arc<Self>,
        handle: Arc<TaskHandle>,
        mut needs: mpsc::UnboundedReceiver<Need>,
        mut phase: Supplying,
    ) {
        let mut reading = None;
        while let Some(need) = needs.next().await {
            let is_starting = !matches!(phase, Supplying::Running);
            let supply = match need {
                // The futures are boxed to keep suppliers small: all tasks have one while the
                // member starts.
                Need::Ask(ask) => {
                    let left = ask.deadline.since(clock::instant());
                    let response =
                        timeout(left, Box::pin(self.ask(&handle.compiled, ask, is_starting)));
                    Supply::Response(response.await.unwrap_or(Response::Unknown))
                }
                Need::Load => {
                    let is_boot = matches!(phase, Supplying::Booting { .. });
                    Supply::Loaded(
                        block_in_place(|| self.load_or_recover(&handle.compiled, is_boot))
                            .map(Box::new),
                    )
                }
                Need::Read { read, only_last } => {
                    let slice = Box::pin(self.context.reader.next(
                        &handle.compiled,
                        read,
                        only_last,
                        &mut reading,
                    ));
                    Supply::Slice(slice.await)
                }
            };
            let is_state =
                matches!(supply, Supply::Loaded(_) | Supply::Response(Response::Copied(_)));
            let agents = is_state.then(|| block_in_place(|| self.start_agents(&handle)));
            handle.worker.give(Job::Supply {
                key: handle.key,
                start: handle.start,
                supply: supply.into(),
                agents,
            });
            if is_state {
                phase = Supplying::Running;
            }
        }
    }

    /// Like [`Self::load`], but at boot a task without a snapshot gets [`State::recover`]: its
    /// member may have crashed before the first one was written.
    pub(super) fn load_or_recover(&self, compiled: &CompiledTask, is_boot: bool) -> Option<State> {
        let recover = || State::recover(compiled.start().ok()?, compiled, clock::now());
        self.load(compiled).or_else(|| is_boot.then(recover).flatten())
    }

    /// Restores a task from the disk, unless it has been disabled for too long since then.
    pub(super) fn load(&self, compiled: &CompiledTask) -> Option<State> {
        let stored = self.snapshots.read(&compiled.settings.task_id, compiled.key)?;
        if stored.times.saved.plus(KEPT_FOR) < compiled.enabled {
            return None;
        }
        let task = start_task(&compiled.plan, &compiled.settings).ok()?;
        let restored =
            panics::catch(|| State::restore(task, compiled, &stored, clock::now())).ok()?;
        restored.map_err(|error| warn_unreadable(compiled, error)).ok()
    }

    pub(super) fn start_agents(&self, handle: &TaskHandle) -> Box<[Agent]> {
        let worker = handle.worker.clone();
        let compiled = &handle.compiled;
        let wake: Wake = Arc::new(move || worker.give(Job::Wake));
        let agents =
            self.context.functions.start(&compiled.settings.task_id, compiled.plan.agents(), &wake);
        *handle.agents.lock() = agents.iter().map(|agent| agent.status.clone()).collect();
        agents.into()
    }

    async fn ask(
        &self,
        compiled: &CompiledTask,
        Ask { request, asked, .. }: Ask,
        is_starting: bool,
    ) -> Response {
        let _permit = self.takeovers.permits.acquire().await;
        let task = request.task.clone();
        let next = self.member.look(move |member: &Member| member.next_source(&task, &asked)).await;
        let (source, deadline, unanswered): (_, _, fn(MemberId) -> Response) = match next {
            Ok(NextSource::Running(source)) => (source, Call::State.deadline(), Response::Failed),
            Ok(NextSource::Possible(source)) => (source, POSSIBLE_DEADLINE, Response::Absent),
            Ok(NextSource::Unknown) => return Response::Unknown,
            Ok(NextSource::Nobody) | Err(_) => return Response::Nobody,
        };
        let from = source.member;
        match self.call_for_state(&source, request, deadline).await {
            None => unanswered(from),
            Some(StateReply::Absent) => Response::Absent(from),
            Some(StateReply::NotReady(standing)) => Response::NotReady(standing),
            Some(StateReply::Running) => Response::Running,
            Some(StateReply::State(copy)) => {
                let state = block_in_place(|| self.adopt(compiled, &source, *copy, is_starting));
                state.map_or(Response::Absent(from), |state| Response::Copied(Box::new(state)))
            }
        }
    }

    /// Returns `None` if the member does not answer.
    pub async fn call_for_state(
        &self,
        source: &Callee,
        mut request: StateRequest,
        deadline: Duration,
    ) -> Option<StateReply> {
        if self.ingest.write_log.read().contact.is_silent(source.member) {
            return None;
        }
        request.read = self.ingest.write_log.read().contact.read(source.member);
        let task = request.task.clone();
        let call = Request::State(request);
        let error = match self.caller.call(&source.address, &source.header, &call, deadline).await {
            Ok(Ok(Reply::State(reply))) => return Some(reply),
            Ok(Ok(_)) => "unexpected response type".to_owned(),
            Ok(Err(refusal)) => refusal.to_string(),
            Err(error) => error.to_string(),
        };
        let member = &source.address;
        tracing::debug!(service = "tasks", %task, %member, error, "failed to request task state");
        self.ingest.write_log.write().contact.compare_soon(clock::instant());
        None
    }

    /// Returns `None` if the copy cannot be read, or the snapshot on the disk is better.
    fn adopt(
        &self,
        compiled: &CompiledTask,
        source: &Callee,
        copy: TaskState,
        is_starting: bool,
    ) -> Option<State> {
        let id = &compiled.settings.task_id;
        let from = source.member;
        let sources = self.ingest.sources.read();
        let subscribes = |dbrp: &Dbrp| sources.selects(dbrp);
        self.ingest.write_log.write().merge(clock::instant(), from, &copy.page, subscribes);
        drop(sources);
        let stored = is_starting.then(|| self.snapshots.read(id, compiled.key)).flatten();
        let task = compiled.start().ok()?;
        let stored = stored.map(|snapshot| snapshot.times.taken);
        let state = panics::catch(|| State::adopt(task, &copy, stored, clock::now())).ok()?;
        let state = state.map_err(|error| warn_unreadable(compiled, error)).ok()??;
        for (node, snapshot) in copy.agents {
            self.context.functions.put_snapshot(id, &node, snapshot.into());
        }
        let offers = copy
            .offers
            .iter()
            .filter_map(|bytes| wire::decode_within(alert::MEMORY_FACTOR, bytes).ok());
        self.member.tell(Input::Offers(from, offers.collect()));
        self.takeovers.copies.fetch_add(1, Ordering::Relaxed);
        if !is_starting {
            let text = "copied task state";
            log_cause!(info, text.to_owned(), service = "tasks", task = %id, member = %source.address, "{text}");
            // The copy skips points, so the tasks that read this one's loopback output miss some.
            for dbrp in compiled.plan.loopback_targets() {
                self.ingest.write_log.write().add_missed(clock::instant(), &dbrp);
            }
        }
        Some(state)
    }

    /// Serves another member's request for the state of a task.
    pub async fn state(&self, from: MemberId, request: StateRequest) -> StateReply {
        let Some(handle) = self.handle(&request.task) else { return StateReply::Absent };
        let id = request.task.clone();
        let (answer, answered) = oneshot::channel();
        let served = Box::new(move |served: Result<(StateOffer, &RunningTask), StateReply>| {
            let _ = answer.send(served.map(|(offer, running)| {
                let agents =
                    running.agents.iter().map(|agent| (agent.node.clone(), agent.snapshot()));
                (offer, agents.collect::<Vec<(Str, _)>>())
            }));
        });
        let last = self.ingest.distributed();
        handle.worker.give(Job::Serve {
            key: handle.key,
            from,
            request: request.into(),
            last,
            served,
        });
        let (offer, pending) = match answered.await.unwrap_or(Err(StateReply::Absent)) {
            Ok(served) => served,
            Err(reply) => return reply,
        };
        self.context.cluster_writer.write_buffered(&id);
        let mut agents = Vec::new();
        for (node, snapshot) in pending {
            if let Ok(Ok(snapshot)) = timeout(AGENT_TIMEOUT, snapshot).await {
                agents.push((node, snapshot.into()));
            }
        }
        let waiting = timeout(OFFERS_TIMEOUT, self.waiting_events(id)).await.unwrap_or_default();
        let encoder = timeout(ENCODER_TIMEOUT, self.takeovers.encoders.clone().acquire_owned());
        let Ok(encoder) = encoder.await else { return StateReply::Running };
        let encode = move || {
            let _encoder = encoder;
            offer.encode(agents, waiting.iter().map(|event| wire::encode(event).into()).collect())
        };
        let encoded = tokio::task::spawn_blocking(|| panics::catch(encode)).await;
        encoded.ok().and_then(Result::ok).unwrap_or(StateReply::Absent)
    }

    /// The events of a task that no receiver has accepted yet. Those of each queue are in order.
    async fn waiting_events(&self, task: Str) -> Vec<Offer> {
        self.member.raised().await;
        let look = move |member: &Member| {
            let mut bytes = 0;
            let fitting = member.waiting_offers(&task).take_while(|offer| {
                bytes += offer.event.weight();
                bytes <= MAX_OFFER_BYTES
            });
            fitting.collect()
        };
        self.member.look(look).await.unwrap_or_default()
    }
}

fn warn_unreadable(compiled: &CompiledTask, error: SnapshotError) {
    let task = &compiled.settings.task_id;
    log_cause!(warn, error.to_string(), service = "tasks", %task, %error, "ignoring saved task state");
}
