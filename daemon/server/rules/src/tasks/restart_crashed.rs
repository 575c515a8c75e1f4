//! Starts a task again after a panic, with back-off and without the state that may have caused it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use dataplane::definition::TaskStatus;
use dataplane::runner::workers::{CrashedTask, Job};
use dataplane::runner::{Occasion, StopReason};
use member::Input;
use model::Time;
use platform::store::crashes::Crashes;
use platform::system::clock;
use platform::system::panics::Panic;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, sleep_until};

use super::Tasks;
use super::start::log_failure;

/// The back-off after the first crash. It doubles with each further one.
const MIN_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_mins(1);

/// The crashes of a task since it was enabled, and the cause of the last one.
#[derive(Clone, Debug)]
pub struct TaskCrashes {
    pub crashes: Crashes,
    pub panic: Panic,
}

impl Tasks {
    /// Restarts each task that a worker reports as crashed. Runs for as long as the workers do.
    pub async fn restart_crashed(self: Arc<Self>, mut crashed: UnboundedReceiver<CrashedTask>) {
        let mut restarts = BTreeMap::<String, Instant>::new();
        loop {
            let next = restarts.values().min().copied();
            tokio::select! {
                task = crashed.recv() => {
                    let Some(task) = task else { return };
                    let id = task.id.to_string();
                    let backoff = self.stop_crashed(task).await;
                    restarts.insert(id, Instant::now() + backoff);
                }
                () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {
                    for (id, _) in restarts.extract_if(.., |_, at| Some(*at) == next) {
                        self.start_if_stopped(&id).await;
                    }
                }
            }
        }
    }

    /// Records a crash, and removes what is left of the task. Returns the back-off before its next
    /// start.
    async fn stop_crashed(&self, task: CrashedTask) -> Duration {
        let CrashedTask { id, key, start, worker, panic } = task;
        let _changing = self.changing.lock().await;
        // A change may have stopped or restarted it in the meantime.
        let is_current = self.runner.handle(&id).is_some_and(|handle| handle.start == start);
        let now = clock::now();
        let error = panic.to_string();
        let known = self.task(&id).and_then(|(_, state)| state.crashes);
        let mut crashes = known.map_or_default(|known| known.crashes);
        crashes.add(now);
        let backoff = backoff_after(crashes.count(now));
        tracing::error!(service = "tasks", task = %id, error, ?backoff, "the task crashed");
        self.update_run_state(&id, |state| {
            state.crashes = Some(Box::new(TaskCrashes { crashes, panic }));
            if is_current {
                state.executing = false;
                state.error = format!("it crashed and will restart within {backoff:?}: {error}");
            }
        });
        if is_current {
            self.runner.stop(&id, StopReason::Crashed).await;
            self.runner.functions().forget(&id);
            self.runner.member.tell(Input::TaskFailed(id));
        }
        worker.give(Job::Forget { key });
        backoff
    }

    pub(super) async fn start_if_stopped(&self, id: &str) {
        let _changing = self.changing.lock().await;
        let Some((task, state)) = self.task(id) else { return };
        if task.status == TaskStatus::Enabled && !state.is_started() {
            log_failure(id, &self.start_on(id, Occasion::AfterCrash).await);
        }
    }

    /// The tasks that have crashed recently, by id.
    pub fn crashed(&self, now: Time) -> Vec<(String, TaskCrashes)> {
        let tasks = &self.definitions.lock().tasks;
        let all = tasks.iter().filter_map(|(id, (_, state))| Some((id, state.crashes.as_ref()?)));
        all.filter(|(_, crashed)| crashed.crashes.count(now) > 0)
            .map(|(id, crashed)| (id.clone(), TaskCrashes::clone(crashed)))
            .collect()
    }
}

pub(super) fn backoff_after(crashes: u64) -> Duration {
    let doublings = u32::try_from(crashes.saturating_sub(1)).unwrap_or(u32::MAX);
    MIN_BACKOFF.saturating_mul(2_u32.saturating_pow(doublings)).min(MAX_BACKOFF)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backoff_doubles_up_to_a_minute() {
        let seconds = [1, 2, 3, 6, 7, u64::MAX].map(|crashes| backoff_after(crashes).as_secs());
        assert_eq!(seconds, [1, 2, 4, 32, 60, 60]);
    }
}
