//! What stands around a task that is replayed. Its thread waits for whatever the task asks for: virtual time stands still
//! meanwhile.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use alert::{Event, EventState};
use engine::{Answer, Effect, World};
use member::{Input, Raise};
use model::{Str, Time};
use replay::Host;

use crate::member_handle::Backlog;
use crate::task_host::TaskHost;
use crate::udf::Agent;
use crate::workers::{Written, log_line};

/// The member, as a replayed task sees it.
pub(super) struct ReplayHost {
    pub(super) task_host: Arc<TaskHost>,
    /// What the member knows the task by.
    pub(super) name: Str,
    pub(super) replay: Str,
    /// Of its events.
    pub(super) version: u64,
    pub(super) task: Str,
    /// Set when the replay is to end soon.
    pub(super) is_over: Arc<AtomicBool>,
    pub(super) backlog: Arc<Backlog>,
    pub(super) agents: Vec<Agent>,
}

impl World for ReplayHost {
    fn topic_state(&self, topic: &str, id: &str) -> Option<EventState> {
        self.task_host.topic_state(topic, id)
    }

    fn clock(&self) -> Duration {
        self.task_host.clock()
    }
}

impl Host for ReplayHost {
    fn handle_effect(&mut self, _: Time, effect: Effect) -> Option<Answer> {
        match effect {
            Effect::Request { request, .. } => {
                return Some(self.task_host.wait_for_answer(request));
            }
            Effect::Raise { topic, body, .. } => {
                let event = Event { version: self.version, ..Event::new(topic, body) };
                self.task_host.wait_to_raise(Raise { event, partial: false }, &self.backlog);
            }
            Effect::Restore { topic, id, state } => {
                self.task_host.tell(Input::RestoreState { topic, id, state });
            }
            Effect::Loopback { database, retention_policy, points } => {
                self.task_host
                    .write_back(&self.name, Written { database, retention_policy, points });
            }
            Effect::Write(write) => {
                let is_over = || self.is_over.load(Ordering::Relaxed);
                self.task_host.wait_to_write(&self.name, write, is_over);
            }
            Effect::CreateDatabase(to) => self.task_host.create_database_for(&to),
            Effect::Agent { node, message } => {
                if let Some(agent) = self.agents.iter().find(|agent| agent.node == node) {
                    agent.give(message);
                }
            }
            Effect::Log { node, level, prefix, text } => {
                log_line(&self.replay, &self.task, &node, level, &prefix, &text);
            }
            // A replay does not go on where the last one ended, and nobody misses its alerts.
            Effect::Remember { .. } | Effect::Inhibited { .. } => {}
        }
        None
    }
}
