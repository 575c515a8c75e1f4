//! Starts the enabled tasks when the member starts. The member is not ready before they have their
//! state.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;

use dataplane::definition::TaskDefinition;
use dataplane::runner::Occasion;
use futures::{StreamExt as _, stream};
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::Tasks;
use super::start::log_failure;

/// The number of tasks that a thread starts at once. A start spends about half of its time waiting
/// for the member's thread.
const PARALLEL_STARTS: usize = 64;

/// Fewer tasks start too quickly to be worth another thread.
const MIN_TASKS_PER_THREAD: usize = 500;

impl Tasks {
    /// Keeps all tasks from starting until [`Self::release`]. They can still be read and changed.
    pub fn hold(&self) {
        self.is_held.store(true, Ordering::Relaxed);
    }

    pub fn is_held(&self) -> bool {
        self.is_held.load(Ordering::Relaxed)
    }

    /// Starts the tasks that were held, except those that the cluster has deleted. They start as
    /// new ones, and so send no alert about the time before.
    pub async fn release(&self) {
        let _changing = self.begin_change().await;
        self.is_held.store(false, Ordering::Relaxed);
        for task in self.enabled().collect::<Vec<_>>() {
            self.start_or_log(&task.id).await;
        }
    }

    /// Starts every enabled task. A task that fails to start shows its error.
    pub async fn start_enabled(&self) {
        let _changing = self.changing.lock().await;
        // The count of booting tasks must not reach zero between two tasks.
        let _starting_all = self.booting.add();
        self.finish_deletions().await;
        for task in self.enabled().filter(|task| task.script.contains("influxDBOut")) {
            let outputs = self.runner.plan(&task).map_or_default(|plan| plan.outputs());
            self.runner
                .outputs
                .lock()
                .extend(outputs.into_iter().map(|output| (task.id.clone(), output)));
        }
        let tasks: Vec<_> = self.enabled().collect();
        let per_thread = tasks.len().div_ceil(self.runner.workers.len()).max(MIN_TASKS_PER_THREAD);
        let runtime = Handle::current();
        block_in_place(|| {
            thread::scope(|scope| {
                for tasks in tasks.chunks(per_thread) {
                    scope.spawn(|| runtime.block_on(self.boot(tasks)));
                }
            });
        });
    }

    async fn boot(&self, tasks: &[Arc<TaskDefinition>]) {
        let start = async |task: &Arc<TaskDefinition>| {
            let started = self.start_on(&task.id, Occasion::Boot(self.booting.add())).await;
            log_failure(&task.id, &started);
        };
        stream::iter(tasks).for_each_concurrent(PARALLEL_STARTS, start).await;
    }

    /// True while tasks that started with the member are still waiting for their state.
    pub fn is_taking_over(&self) -> bool {
        !self.booting.is_empty()
    }
}
