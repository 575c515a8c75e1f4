//! Starts the enabled tasks when the member starts. The member is not ready before they have their
//! state.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use futures::{StreamExt as _, stream};
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::definition::TaskDefinition;
use super::runner::Occasion;
use super::{Tasks, log_failure};

/// Each start waits for an answer of the member's thread, which takes about as long as the rest of
/// it.
const PARALLEL_STARTS: usize = 64;

/// Fewer tasks start too quickly to be worth another thread.
const MIN_TASKS_PER_THREAD: usize = 500;

impl Tasks {
    /// Starts every enabled task. A task that fails to start shows its error.
    pub(crate) async fn start_enabled(&self) {
        let _changing = self.changing.lock().await;
        // The count must not reach zero between two tasks.
        let _starting_all = self.booting.add();
        for task in self.enabled().filter(|task| task.script.contains("influxDBOut")) {
            let outputs = self.runner.plan(&task).map(|plan| plan.outputs()).unwrap_or_default();
            self.runner.outputs.lock().extend(outputs.into_iter().map(|it| (task.id.clone(), it)));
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
            log_failure(&task.id, started);
        };
        stream::iter(tasks).for_each_concurrent(PARALLEL_STARTS, start).await;
    }

    /// True while tasks that started with the member are still waiting for their state.
    pub(crate) fn is_taking_over(&self) -> bool {
        !self.booting.is_empty()
    }
}

/// Counts the tasks that started with the member and do not have their state yet.
#[derive(Default)]
pub(super) struct BootingTasks(Arc<AtomicUsize>);

/// Counts as one of the [`BootingTasks`] until it is dropped.
pub(super) struct Booting(Arc<AtomicUsize>);

impl BootingTasks {
    fn add(&self) -> Booting {
        self.0.fetch_add(1, Ordering::SeqCst);
        Booting(Arc::clone(&self.0))
    }

    fn is_empty(&self) -> bool {
        self.0.load(Ordering::SeqCst) == 0
    }
}

impl Drop for Booting {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}
