//! The CPU, the memory and the delay of running tasks, for the API and the status page.

use std::collections::BTreeMap;

use client::task::Usage;
use dataplane::runner::workers::RunningTask;
use model::Str;
use platform::system::clock;

use crate::tasks::Tasks;

/// The usage of those of the tasks that run here. Only new ones have their memory measured.
pub(super) async fn read_here(tasks: &Tasks, ids: &[String]) -> BTreeMap<Str, Usage> {
    let new: Vec<String> = ids.iter().filter(|id| tasks.size(id) == 0).cloned().collect();
    tasks.measure(&new).await;
    let look = |running: &RunningTask| {
        let now = clock::both();
        (running.account.cores(now.elapsed), running.replica.delay(now.into()).as_secs_f64())
    };
    let seen = tasks.runner.look_at(ids, look).await;
    let usages = seen.into_iter().map(|(id, (cpu_cores, delay_seconds))| {
        let memory_bytes = tasks.size(&id);
        (id, Usage { cpu_cores, memory_bytes, delay_seconds })
    });
    usages.collect()
}
