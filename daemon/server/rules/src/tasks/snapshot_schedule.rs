//! Decides when the state of tasks is saved, and whose snapshots stay on the disk.

use std::sync::Arc;
use std::time::Duration;

use dataplane::definition::{TaskDefinition, TaskStatus};
use dataplane::runner::disabled::KEPT_FOR;
use platform::system::clock;

use super::{RunState, Tasks};

/// The snapshot of an idle task is written again after this time.
const REFRESH_INTERVAL: Duration = Duration::from_mins(10);

impl Tasks {
    /// Stops every task, and saves its state. No change is possible afterwards.
    pub async fn suspend_all(&self, deadline: tokio::time::Instant) {
        self.changing.close().await;
        self.runner.suspend_all(deadline).await;
    }

    /// Saves the state of all tasks once per interval, unless that is zero.
    pub async fn save_periodically(self: Arc<Self>, interval: Duration) {
        if interval.is_zero() {
            // The snapshots of the last stop are removed once the tasks have read them. Otherwise a
            // later crash would bring that old state back.
            tokio::time::sleep(Duration::from_mins(1)).await;
            let _changing = self.changing.lock().await;
            tokio::task::block_in_place(|| self.runner.snapshots.retain(&[]));
            return;
        }
        let mut ticks = tokio::time::interval_at(tokio::time::Instant::now() + interval, interval);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut next_refresh = tokio::time::Instant::now();
        loop {
            let now = ticks.tick().await;
            let is_refresh = next_refresh <= now;
            if is_refresh {
                next_refresh = now + REFRESH_INTERVAL;
            }
            let is_kept = |(task, state): &&(Arc<TaskDefinition>, RunState)| match task.status {
                TaskStatus::Enabled => !state.is_elsewhere,
                TaskStatus::Disabled => clock::now() < task.modified.plus(KEPT_FOR),
            };
            let kept = self
                .definitions
                .lock()
                .tasks
                .values()
                .filter(is_kept)
                .map(|(task, _)| task.id.clone())
                .collect();
            self.runner.save_all(kept, is_refresh).await;
        }
    }
}
