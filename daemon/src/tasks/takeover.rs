//! Gives a starting task its state: from another member that runs it, or else from the disk.
//!
//! The task holds its points until it has the copy, and then skips those that the copy includes. A member that
//! has just started may not get points yet, because its subscription or its DNS name is new. Its tasks then
//! copy the state again when the first points arrive, so that their windows have no gap.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::{Plan, Settings, SnapshotError, SnapshotOrigin, SnapshotTimes, Task};
use member::{Callee, Member};
use model::{MemberId, Str, Time};
use parking_lot::Mutex;
use rpc::{Call, Reply, Request, StateRequest, TaskState};
use tokio::sync::Semaphore;
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, timeout};

use super::runner::{Runner, TaskHandle};
use super::snapshots::StoredSnapshot;
use crate::clock;
use crate::panics;
use crate::udf::Wake;
use crate::workers::{Hold, Job, RecentWrites, RestoredTask, RunningTask};

/// A write that reached this member just before the task started reaches the others within this time.
const WRITE_SKEW: Duration = Duration::from_millis(100);
/// How long a task waits for the first points. Cluster DNS usually caches an address for 30 s.
const FIRST_POINTS: Duration = Duration::from_secs(45);
/// How long an agent may take to deliver its snapshot for another member.
const AGENT_TIMEOUT: Duration = Duration::from_secs(2);
/// A member that fails to respond is asked again for this long, and then skipped until `FORGIVEN`.
const RETRIES: Duration = Duration::from_secs(15);
const FORGIVEN: Duration = Duration::from_mins(1);
/// Members that start within this time of each other have been down together.
const TOGETHER: model::Duration = model::Duration::from_secs(300);
/// Members that stop within this time of each other have about the same state.
const ABOUT_EQUAL: model::Duration = model::Duration::from_secs(60);
const PARALLEL_COPIES: usize = 8;

/// The copies in progress.
pub(super) struct Takeovers {
    permits: Semaphore,
    /// Members whose last call failed, and the time of their first failure.
    failing: Mutex<BTreeMap<MemberId, Instant>>,
}

impl Default for Takeovers {
    fn default() -> Self {
        Self { permits: Semaphore::new(PARALLEL_COPIES), failing: Mutex::default() }
    }
}

/// Everything that is needed to build a task again around another state.
pub(super) struct TaskStart {
    pub(super) plan: Plan,
    pub(super) settings: Settings,
    pub(super) handle: TaskHandle,
}

/// The state of a task on another member.
#[derive(Clone)]
struct CopiedState {
    state: TaskState,
    times: SnapshotTimes,
    /// The task gets points there, but this member got none before the copy.
    may_miss_points: bool,
}

impl CopiedState {
    /// True if the other member has just started without the history that a snapshot from this time has:
    /// it is a stand-in, or it had been down for longer.
    fn lacks(&self, taken: Time) -> bool {
        let (from, to) = self.times.gap;
        from.plus(ABOUT_EQUAL) < taken && taken < to && clock::now().since(to) < TOGETHER
    }
}

impl Runner {
    /// Restores a task from the disk, or starts it without state.
    pub(super) fn restore(&self, start: &TaskStart) -> Option<RestoredTask> {
        let stored = self.snapshots.read(&start.settings.task_id, start.handle.state_key);
        self.restore_from(start, stored)
    }

    fn restore_from(
        &self,
        start: &TaskStart,
        stored: Option<StoredSnapshot>,
    ) -> Option<RestoredTask> {
        let restored =
            stored.and_then(|it| Some((rebuild(start, &it.bytes, it.origin)?, it.times.taken)));
        let fresh = || Some((Task::start(&start.plan, &start.settings).ok()?, Time(0)));
        let (task, taken) = restored.or_else(fresh)?;
        Some(self.with_agents(start, task, (taken, clock::now()), RecentWrites::default()))
    }

    /// Resumes a task that is held. `has_state` is dropped once it has a state.
    pub(super) async fn take_over(self: Arc<Self>, start: TaskStart, has_state: impl Send) {
        let TaskHandle { key, start: number, ref worker, ref feed, state_key, .. } = start.handle;
        let resume = |state: Option<RestoredTask>, hold| {
            worker.give(Job::Resume { key, start: number, state: state.map(Box::new), hold });
        };
        let adopt = |copy, origin| block_in_place(|| self.adopt(&start, copy, origin));
        let copy = self.copy(&start).await;
        let stored = block_in_place(|| self.snapshots.read(&start.settings.task_id, state_key));
        let copy =
            copy.filter(|copy| !stored.as_ref().is_some_and(|own| copy.lacks(own.times.taken)));
        let Some(copied) = copy.clone().and_then(|copy| adopt(copy, SnapshotOrigin::Peer)) else {
            return resume(block_in_place(|| self.restore_from(&start, stored)), Hold::None);
        };
        let Some(first) = copy.filter(|copy| copy.may_miss_points) else {
            return resume(Some(copied), Hold::None);
        };
        resume(Some(copied), Hold::UntilPoints);
        drop((has_state, stored));
        feed.widen();
        let _ = timeout(FIRST_POINTS, self.ingest.wait_for_points(&start.settings.dbrps)).await;
        let state = match self.copy(&start).await {
            Some(second) => adopt(second, SnapshotOrigin::Peer),
            // The wait counts as downtime.
            None => adopt(first, SnapshotOrigin::Stop),
        };
        resume(state, Hold::None);
    }

    /// Asks the other members that run a task for its state, until one has it or all have none.
    async fn copy(&self, start: &TaskStart) -> Option<CopiedState> {
        let request =
            StateRequest { task: start.settings.task_id.clone(), key: start.handle.state_key };
        let mut is_open = true;
        while is_open {
            sleep(WRITE_SKEW).await;
            let _permit = self.takeovers.permits.acquire().await;
            let sources = self.sources(&request.task).await?;
            let gets_points = self.ingest.has_received(&start.settings.dbrps);
            is_open = false;
            for source in sources {
                match self.ask_for_state(&source, &request).await {
                    Ok(None) => {}
                    Ok(Some(state)) => {
                        let times = SnapshotTimes::of(&state.snapshot);
                        let times =
                            times.inspect_err(|error| warn_unreadable(start, *error)).ok()?;
                        let may_miss_points = !gets_points && !state.writes.is_empty();
                        return Some(CopiedState { state, times, may_miss_points });
                    }
                    Err(()) => is_open = true,
                }
            }
        }
        None
    }

    /// The other members that run a task, as soon as they are known.
    async fn sources(&self, task: &Str) -> Option<Vec<Callee>> {
        loop {
            let task = task.clone();
            let look =
                move |it: &Member| it.knows_tasks_of_others().then(|| it.others_running(&task));
            match self.member.look(look).await.ok()? {
                Some(sources) => return Some(sources),
                None => sleep(WRITE_SKEW).await,
            }
        }
    }

    /// An error means that the member should be asked again.
    async fn ask_for_state(
        &self,
        source: &Callee,
        request: &StateRequest,
    ) -> Result<Option<TaskState>, ()> {
        let failing = &self.takeovers.failing;
        failing.lock().retain(|_, since| since.elapsed() < FORGIVEN);
        if failing.lock().get(&source.member).is_some_and(|since| since.elapsed() > RETRIES) {
            return Ok(None);
        }
        let (call, began) = (Request::State(request.clone()), Instant::now());
        let error = match self
            .caller
            .call(&source.address, &source.header, &call, Call::State.deadline())
            .await
        {
            Ok(Ok(Reply::State(state))) => {
                failing.lock().remove(&source.member);
                return Ok(state);
            }
            Ok(Ok(_)) => "unexpected type of response".to_owned(),
            Ok(Err(refusal)) => refusal.to_string(),
            Err(error) => error.to_string(),
        };
        failing.lock().entry(source.member).or_insert_with(|| {
            let (task, member) = (&request.task, &source.address);
            tracing::warn!(service = "tasks", %task, %member, error, "failed to copy the state of the task");
            began
        });
        Err(())
    }

    fn adopt(
        &self,
        start: &TaskStart,
        copy: CopiedState,
        origin: SnapshotOrigin,
    ) -> Option<RestoredTask> {
        let task = rebuild(start, &copy.state.snapshot, origin)?;
        for (node, snapshot) in copy.state.agents {
            self.common.functions.put_snapshot(&start.settings.task_id, &node, snapshot.into());
        }
        let recent = RecentWrites::copied(&copy.state.writes, clock::elapsed());
        Some(self.with_agents(start, task, copy.times.gap, recent))
    }

    fn with_agents(
        &self,
        start: &TaskStart,
        task: Task,
        gap: (Time, Time),
        recent: RecentWrites,
    ) -> RestoredTask {
        let worker = start.handle.worker.clone();
        let wake: Wake = Arc::new(move || worker.give(Job::Wake));
        let agents =
            self.common.functions.start(&start.settings.task_id, start.plan.agents(), &wake);
        *start.handle.agents.lock() = agents.iter().map(|agent| agent.status.clone()).collect();
        RestoredTask { task, agents, recent, gap }
    }

    /// Serves another member's [`Self::copy`].
    pub(crate) async fn state(
        &self,
        StateRequest { task, key }: StateRequest,
    ) -> Option<TaskState> {
        self.handle(&task).filter(|handle| handle.state_key == key)?;
        let look = |running: &RunningTask| {
            let agents = running.agents.iter().map(|agent| (agent.node.clone(), agent.snapshot()));
            let agents: Vec<(Str, _)> = agents.collect();
            Some((running.snapshot()?, running.recent.fingerprints(clock::elapsed()), agents))
        };
        let (snapshot, writes, pending) = self.look(&task, look).await??;
        let snapshot = tokio::task::spawn_blocking(|| snapshot.encode()).await.ok()?.into();
        let mut agents = Vec::new();
        for (node, snapshot) in pending {
            if let Ok(Ok(snapshot)) = timeout(AGENT_TIMEOUT, snapshot).await {
                agents.push((node, snapshot.into()));
            }
        }
        Some(TaskState { snapshot, agents, writes })
    }
}

fn rebuild(start: &TaskStart, snapshot: &[u8], origin: SnapshotOrigin) -> Option<Task> {
    let task = Task::start(&start.plan, &start.settings).ok()?;
    let restored = panics::catch(|| task.restore(snapshot, origin, clock::now())).ok()?;
    restored.map_err(|error| warn_unreadable(start, error)).ok()
}

fn warn_unreadable(start: &TaskStart, error: SnapshotError) {
    let task = &start.settings.task_id;
    tracing::warn!(service = "tasks", %task, %error, "ignoring the saved state of the task");
}
