//! Measures the state of tasks, and stops the largest while all together exceed `[task] memory-limit`.
//!
//! Measuring visits every group, so it is rare. In between, only the memory of the process is watched.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::Measurement;
use member::Input;
use model::{ByteSize, Str};
use tokio::time::{Instant, sleep};

use super::Tasks;
use super::runner::{INSPECT_CHUNK, StopReason};
use super::workers::RunningTask;
use crate::system::memory;

const WATCH_INTERVAL: Duration = Duration::from_millis(100);

/// The longest time between two measurements.
const MEASURE_INTERVAL: Duration = Duration::from_mins(1);

/// A process above the limit measures its tasks whenever it has grown by the limit divided by this.
const GROWTH_DIVISOR: usize = 16;

/// The time for which workers may measure before they process points again.
const TIME_SLICE: Duration = Duration::from_millis(10);

impl Tasks {
    /// Runs until the member stops.
    pub(crate) async fn enforce_memory_limit(self: Arc<Self>) {
        let limit = self.runner.context.memory_limit;
        loop {
            while self.stop_largest_above(limit).await {}
            wait_for_growth(limit).await;
        }
    }

    /// Returns true if it has stopped a task.
    async fn stop_largest_above(&self, limit: usize) -> bool {
        let _changing = self.changing.lock().await;
        let sizes = self.measure(&self.runner.running()).await;
        let total: usize = sizes.values().sum();
        let largest = sizes.into_iter().max_by_key(|(_, bytes)| *bytes);
        // A snapshot that is being written shares the state, which can halve the estimate.
        let factor = if memory::is_running_out() { 2 } else { 1 };
        let Some((id, bytes)) = largest.filter(|_| factor * total > limit) else { return false };
        let error = format!(
            "it was stopped because its state took {}, and all tasks together exceeded [task] memory-limit ({}): \
             group by tags with fewer values, shorten its windows, delete idle groups with barrier(), or raise the limit",
            ByteSize(bytes),
            ByteSize(limit)
        );
        tracing::error!(service = "tasks", task = %id, error, "stopping the largest task");
        self.runner.stop(&id, StopReason::TooLarge).await;
        self.runner.member.tell(Input::TaskFailed(id.clone()));
        self.update_run_state(&id, |state| (state.executing, state.error) = (false, error));
        true
    }

    /// Estimates the bytes that the state of each of these tasks takes, if it runs here.
    pub(super) async fn measure(&self, ids: &[String]) -> BTreeMap<Str, usize> {
        let mut sizes = BTreeMap::new();
        for ids in ids.chunks(INSPECT_CHUNK) {
            sizes.extend(self.measure_together(ids).await);
        }
        for (id, bytes) in &sizes {
            self.update_run_state(id, |state| state.bytes = *bytes);
        }
        sizes
    }

    async fn measure_together(&self, ids: &[String]) -> Vec<(Str, usize)> {
        let mut sizes = Vec::new();
        let mut open: BTreeMap<Str, Measurement> =
            ids.iter().map(|id| (id.as_str().into(), Measurement::default())).collect();
        while !open.is_empty() {
            let ids: Vec<Str> = open.keys().cloned().collect();
            // Each worker gets its own copy of the deadline, which is set at its first task.
            let before = Arc::new(open);
            let deadline = std::cell::OnceCell::new();
            let look = move |running: &RunningTask| {
                let deadline = *deadline.get_or_init(|| Instant::now() + TIME_SLICE);
                let mut measurement = before[running.id()];
                while !measurement.is_complete() && Instant::now() < deadline {
                    running.replica.growing_task().measure(&mut measurement);
                }
                measurement
            };
            open = self.runner.look_at(&ids, look).await;
            let complete = open.extract_if(.., |_, it| it.is_complete());
            sizes.extend(complete.map(|(id, it)| (id, it.bytes)));
        }
        sizes
    }

    /// The size of each running task when it was last measured.
    pub(crate) fn sizes(&self) -> Vec<(String, usize)> {
        let tasks = &self.definitions.lock().tasks;
        let running = tasks.iter().filter(|(_, (_, state))| state.executing);
        running.map(|(id, (_, state))| (id.clone(), state.bytes)).collect()
    }
}

/// Waits until the tasks may have outgrown the limit, or until the next measurement is due.
async fn wait_for_growth(limit: usize) {
    let began = Instant::now();
    let mut lowest = memory::resident();
    while began.elapsed() < MEASURE_INTERVAL {
        sleep(WATCH_INTERVAL).await;
        let resident = memory::resident();
        if resident > limit.max(lowest + limit / GROWTH_DIVISOR) {
            return;
        }
        lowest = lowest.min(resident);
    }
}
