//! The CPU, the memory and the delay of running tasks, for the API and the status page.

use std::collections::BTreeMap;

use client::task::Usage;
use model::Str;

use super::Tasks;
use super::workers::RunningTask;
use crate::system::clock;

impl Tasks {
    /// The usage of those of the tasks that run here. Only new ones have their memory measured.
    pub(super) async fn usage(&self, ids: &[String]) -> BTreeMap<Str, Usage> {
        let bytes =
            |id: &str| self.definitions.lock().tasks.get(id).map_or(0, |(_, state)| state.bytes);
        let new: Vec<String> = ids.iter().filter(|id| bytes(id) == 0).cloned().collect();
        self.measure(&new).await;
        let look = |running: &RunningTask| {
            let now = clock::both();
            (running.account.cores(now.elapsed), running.replica.delay(now.into()).as_secs_f64())
        };
        let seen = self.runner.look_at(ids, look).await;
        let usages = seen.into_iter().map(|(id, (cpu_cores, delay_seconds))| {
            let memory_bytes = bytes(&id);
            (id, Usage { cpu_cores, memory_bytes, delay_seconds })
        });
        usages.collect()
    }
}
