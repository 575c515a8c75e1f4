//! Waits until a task that was just enabled is ready for points.

use std::time::Duration;

use futures::future::join_all;
use member::{Callee, Member};
use rpc::{SpecKey, StateReply, StateRequest};
use tokio::time::{sleep, timeout};

use super::Tasks;
use super::definition::{TaskDefinition, TaskStatus};
use super::workers::RunningTask;

/// A member that hangs, or on which the task cannot start, is not waited for any longer.
const MAX_WAIT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

impl Tasks {
    /// Returns once the task has its state here and, if it is shared, on the other members that
    /// should run it.
    pub(crate) async fn wait_until_ready(&self, id: &str) {
        let task = self
            .task(id)
            .filter(|(it, state)| it.status == TaskStatus::Enabled && state.is_started());
        let Some((task, _)) = task else { return };
        // Tasks that start together share their history, so none must wait for it here. Its points
        // are queued meanwhile.
        let reads_history = self.runner.reads_history(&task);
        let wait = async {
            let has_state = |running: &RunningTask| running.replica.has_state();
            while !reads_history
                && self.runner.look_at(&[id], has_state).await.get(id) == Some(&false)
            {
                sleep(POLL_INTERVAL).await;
            }
            let others = self.others_to_run(id).await;
            join_all(others.iter().map(|other| self.wait_for_member(&task, other, reads_history)))
                .await;
        };
        let _ = timeout(MAX_WAIT, wait).await;
    }

    async fn others_to_run(&self, id: &str) -> Vec<Callee> {
        let id = id.to_owned();
        let look = move |member: &Member| {
            let placement = member.placement();
            let mut others = member.others();
            let is_shared = member.specs().value(&SpecKey::task(&id)).is_some();
            others.retain(|it| is_shared && it.is_up && placement.is_assigned(&id, it.member));
            others
        };
        self.runner.member.look(look).await.unwrap_or_default()
    }

    async fn wait_for_member(&self, task: &TaskDefinition, other: &Callee, reads_history: bool) {
        let key = self.runner.state_key(task);
        let (needs, read, since) = Default::default();
        let request = StateRequest { task: task.id.as_str().into(), key, needs, read, since };
        let is_starting = |reply| match reply {
            StateReply::Absent => true,
            StateReply::Quiet(standing) => standing.is_starting && !reads_history,
            StateReply::Running | StateReply::State(_) => false,
        };
        while self
            .runner
            .call_for_state(other, request.clone(), MAX_WAIT)
            .await
            .is_some_and(is_starting)
        {
            sleep(POLL_INTERVAL).await;
        }
    }
}
