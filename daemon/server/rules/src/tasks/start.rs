//! Starts and stops a task as its status and its placement require, and records the outcome.

use std::sync::Arc;

use dataplane::definition::{TaskResult, TaskStatus};
use dataplane::runner::{Occasion, StopReason};
use member::Input;
use platform::store::Change;

use super::{REPLACED, RunState, Tasks};

impl Tasks {
    pub(super) async fn stop_if_disabled(&self, id: &str) {
        let disabled = self.task(id).filter(|(task, _)| task.status == TaskStatus::Disabled);
        let Some((_, state)) = disabled else { return };
        if state.is_started() || !state.error.is_empty() {
            self.runner.disable(id).await;
        }
        self.update_run_state(id, |state| *state = RunState::default());
    }

    /// Starts or restarts a task with its current definition, or leaves it to other members.
    pub(crate) async fn start(&self, id: &str) -> TaskResult {
        self.start_on(id, Occasion::Change).await
    }

    pub(crate) async fn start_or_log(&self, id: &str) {
        log_failure(id, &self.start(id).await);
    }

    pub(super) async fn start_on(&self, id: &str, occasion: Occasion) -> TaskResult {
        let Some((task, _)) = self.task(id) else { return Ok(()) };
        if self.is_held() {
            return Ok(());
        }
        let runs_here = self.runs_here(&task).await;
        self.place(id, runs_here, occasion).await
    }

    /// Starts a task here if `runs_here`. Otherwise stops it here, and only checks its definition.
    pub(super) async fn place(&self, id: &str, runs_here: bool, occasion: Occasion) -> TaskResult {
        let Some((task, state)) = self.task(id) else { return Ok(()) };
        let replaced = self.definitions.lock().replaced.get(id).cloned();
        let started = if runs_here {
            self.runner.run(&task, replaced.as_ref(), occasion).await
        } else {
            if state.executing || !state.error.is_empty() {
                self.runner.stop(id, StopReason::Moved).await;
            }
            if let Some(old) = &replaced {
                self.runner.carry_alerts_over(old, &task);
            }
            self.runner.check(&task)
        };
        if started.is_ok() && replaced.is_some() {
            self.definitions.lock().replaced.remove(id);
            // If this fails, the next start repeats the hand-over, which then finds nothing to do.
            let _ =
                tokio::task::block_in_place(|| self.store.write(&[Change::delete(REPLACED, id)]));
        }
        if started.is_err() {
            self.runner.member.tell(Input::TaskFailed(id.into()));
        }
        self.problems.lock().remove(id);
        self.query_failures.lock().remove(id);
        self.update_run_state(id, |state| {
            state.bytes = 0;
            state.executing = started.is_ok() && runs_here;
            state.is_elsewhere = started.is_ok() && !runs_here;
            state.error = started.as_ref().err().map_or_default(ToString::to_string);
        });
        started
    }

    /// Restarts every running task, so that it sees the current [`dataplane::runner::ClusterInfo`].
    pub async fn restart_running(&self) {
        let _changing = self.changing.lock().await;
        for id in self.runner.running() {
            self.start_or_log(&id).await;
        }
    }

    /// Retries enabled tasks that call user-defined functions, whenever a function becomes
    /// available.
    pub async fn start_when_functions_answer(self: Arc<Self>) {
        let mut functions = self.runner.functions().follow();
        // A function may have responded since its tasks failed to start.
        functions.mark_changed();
        while functions.changed().await.is_ok() {
            let _changing = self.changing.lock().await;
            for (task, state) in self.tasks() {
                let is_waiting = task.status == TaskStatus::Enabled && !state.is_started();
                let calls = || tick::parse(&task.script).is_ok_and(|p| !p.udfs().is_empty());
                if is_waiting && calls() && self.start(&task.id).await.is_ok() {
                    tracing::info!(
                        service = "task_store", task = %task.id,
                        "started the task now that its UDF is available"
                    );
                }
            }
        }
    }
}

pub(super) fn log_failure(task: &str, started: &TaskResult) {
    if let Err(error) = started {
        tracing::error!(service = "task_store", %task, %error, "failed to start the task");
    }
}
