//! Carries out the effects of a replayed task. The thread blocks on each request of the task, and
//! virtual time stands still meanwhile.

use std::sync::Arc;
use std::time::Duration;

use alert::{Event, EventState};
use dataplane::cluster::member_handle::QueuedEvents;
use dataplane::input::loopback::LoopbackPoints;
use dataplane::runner::effects::TaskBackend;
use dataplane::runner::udf::Agent;
use dataplane::runner::workers::log_entry;
use engine::{Answer, Effect, World};
use member::Input;
use model::{Str, Time};
use replay::Executor;

use super::play::Job;

pub(super) struct ReplayExecutor<'a> {
    pub(super) job: &'a Job<'a>,
    pub(super) task_backend: &'a Arc<TaskBackend>,
    /// The name under which the member knows the task.
    pub(super) name: Str,
    /// The version of the task in its events.
    pub(super) version: u64,
    pub(super) queued_events: Arc<QueuedEvents>,
    pub(super) agents: Vec<Agent>,
}

impl World for ReplayExecutor<'_> {
    fn topic_state(
        &self,
        topic: &str,
        id: &str,
        rule: Option<&alert::DefaultId>,
    ) -> Option<EventState> {
        self.task_backend.topic_state(topic, id, rule)
    }

    fn clock(&self) -> Duration {
        self.task_backend.clock()
    }
}

impl Executor for ReplayExecutor<'_> {
    fn handle_effect(&mut self, _: Time, effect: Effect) -> Option<Answer> {
        match effect {
            Effect::Request { request, .. } => {
                return Some(self.task_backend.wait_for_answer(request));
            }
            Effect::Raise { topic, body } => {
                let event = Event { version: self.version, ..Event::new(topic, body) };
                self.task_backend.wait_to_raise(event, &self.queued_events);
            }
            Effect::Refresh { topic, body } => {
                let refresh = Event { version: self.version, ..Event::refresh(topic, body) };
                self.task_backend.wait_to_raise(refresh, &self.queued_events);
            }
            Effect::Restore { topic, id, state } => {
                self.task_backend.tell(Input::RestoreState { topic, id, state: *state });
            }
            Effect::Loopback { database, retention_policy, points } => {
                let written = LoopbackPoints { database, retention_policy, points };
                self.task_backend.write_back(&self.name, written);
            }
            Effect::Write(write) => {
                let is_over = || self.job.control.check().is_err();
                self.task_backend.wait_to_write(&self.name, write, is_over);
            }
            Effect::CreateDatabase(to) => self.task_backend.cluster_writer.create_database(&to),
            Effect::Agent { node, message } => {
                if let Some(agent) = self.agents.iter().find(|agent| agent.node == node) {
                    agent.give(message);
                }
            }
            Effect::Log { node, level, prefix, entry } => {
                log_entry(self.job.id, &self.job.task.id, &node, level, &prefix, &entry);
            }
            // A replay keeps no state for the next one, and no history of inhibited alerts.
            Effect::Correct(_) | Effect::Inhibited { .. } => {}
        }
        None
    }
}
