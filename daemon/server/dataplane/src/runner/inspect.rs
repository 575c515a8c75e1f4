//! Answers questions about running tasks, without changing them.

use std::collections::{BTreeMap, BTreeSet};

use engine::Plan;
use model::{Dbrp, Str};
use platform::system::clock;
use sources::Arrival;

use super::Runner;
use super::workers::RunningTask;

/// The number of tasks that are inspected in one go. Workers process points between two chunks.
pub const INSPECT_CHUNK: usize = 200;

impl Runner {
    /// Returns the error of a failing user-defined function, which blocks its task.
    pub fn trouble(&self, id: &str) -> Option<String> {
        self.handle(id)?.agents.lock().iter().find_map(|agent| agent.trouble())
    }

    /// How the points of a running stream task reach this member.
    pub fn arrivals(&self, id: &str) -> client::task::Arrivals {
        let handle = self.handle(id);
        let stream = handle
            .iter()
            .filter(|handle| handle.compiled.plan.task_type() == tick::TaskType::Stream);
        let dbrps = stream.flat_map(|handle| handle.compiled.settings.dbrps.iter());
        // The member makes its statistics itself.
        let external = dbrps.filter(|dbrp| Some(*dbrp) != self.context.statistics.as_ref());
        let sources = self.ingest.sources.read();
        let arrival = |dbrp| match sources.arrival(clock::instant(), dbrp) {
            Arrival::None => client::task::Arrival::None,
            Arrival::Subscription => client::task::Arrival::Subscription,
            Arrival::Pushed => client::task::Arrival::Pushed,
            Arrival::Polled => client::task::Arrival::Polled,
            Arrival::PolledAndPushed => client::task::Arrival::PolledAndPushed,
        };
        external.map(|dbrp @ Dbrp { db, rp }| (format!("{db}.{rp}"), arrival(dbrp))).collect()
    }

    /// Returns the conditions on tags by which the index finds a running task.
    pub fn conditions(&self, id: &str) -> BTreeSet<String> {
        self.handle(id).map_or_else(BTreeSet::new, |handle| self.ingest.conditions(handle.key))
    }

    /// Inspects a running task after `Worker::wait_for_points`.
    pub async fn look<T: Send + 'static>(
        &self,
        id: &str,
        look: impl FnOnce(&RunningTask) -> T + Send + 'static,
    ) -> Option<T> {
        let handle = self.handle(id)?;
        handle.worker.wait_for_points(handle.key).await;
        handle.worker.look(handle.key, look).await
    }

    /// Inspects those of the tasks that are running, without waiting for their queues.
    pub async fn look_at<T: Send + 'static>(
        &self,
        ids: &[impl AsRef<str>],
        look: impl Fn(&RunningTask) -> T + Clone + Send + 'static,
    ) -> BTreeMap<Str, T> {
        let mut all = BTreeMap::new();
        for ids in ids.chunks(INSPECT_CHUNK) {
            let mut keys = vec![Vec::new(); self.workers.len()];
            for handle in ids.iter().filter_map(|id| self.handle(id.as_ref())) {
                keys[self.worker_index(handle.key)].push(handle.key);
            }
            let workers = self.workers.iter().zip(keys).filter(|(_, keys)| !keys.is_empty());
            let looks = workers.map(|(worker, keys)| worker.look_at(keys, look.clone()));
            all.extend(futures::future::join_all(looks).await.into_iter().flatten().flatten());
        }
        all
    }

    /// Returns the data of an `httpOut` node, or `None` if no such node is running.
    pub async fn http_out(&self, id: &str, endpoint: &str) -> Option<String> {
        let endpoint = endpoint.to_owned();
        self.look(id, move |running| running.task().http_out(&endpoint)).await?
    }

    /// Returns the ids of the running tasks.
    pub fn running(&self) -> Vec<String> {
        self.handles.lock().keys().cloned().collect()
    }

    /// The value that `find` returns for the plan of a task, if it runs.
    pub fn find_in_plan<T>(&self, id: &str, find: impl Fn(&Plan) -> Option<T>) -> Option<T> {
        find(&self.handle(id)?.compiled.plan)
    }
}
