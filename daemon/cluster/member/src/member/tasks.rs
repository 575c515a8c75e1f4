//! Starts, stops and corrections of local tasks, which also affect shared handlers and topics.

use alert::Correction;
use model::Str;
use rpc::RegisterKey;

use super::Member;
use crate::input::{Confirmation, TaskStarted};

impl Member {
    pub(super) fn task_started(&mut self, task: TaskStarted) {
        self.retire_task(&task.id);
        self.events.start_task(task);
    }

    /// The task's pending events are still delivered.
    pub(super) fn task_stopped(&mut self, id: &Str, deleted: bool) {
        self.retire_task(id);
        if deleted {
            self.delete_topics_of(id);
        }
        self.events.drop_retired();
    }

    pub(super) fn task_confirmed(&mut self, id: Str, confirmation: Confirmation) {
        match confirmation {
            Confirmation::Pending => self.events.begin_provisional(id),
            Confirmation::Confirmed => self.events.confirm(&id),
            Confirmation::Replaced => {
                let had_events = self.events.withdraw(&id);
                if had_events {
                    // The other members have the states that the withdrawn events had overridden.
                    self.sync_with_all();
                }
            }
        }
    }

    /// A sync comes first: this member's topic may be out of date, and the member that has to send
    /// the correction may not know of the wrong level.
    pub(super) fn handle_correction(&mut self, correction: Correction) {
        let deleted = self.registers.deleted_at(&correction.topic);
        let needs_sync = self.events.hold_correction(correction, deleted);
        if needs_sync {
            for peer in self.peer_ids() {
                if self.is_up(peer) {
                    self.queue_sync(peer, true);
                }
            }
        }
    }

    fn retire_task(&mut self, id: &Str) {
        self.events.confirm(id);
        for topic in self.events.stop_task(id) {
            // Users may have added topic handlers to the anonymous topic. Those stay active.
            for key in self.registers.handlers_of(&topic) {
                self.apply_register(&key);
            }
        }
    }

    /// Deletes the states of a task's anonymous topics. While the task runs elsewhere, the next
    /// sync brings them back. The last member to delete the task deletes them everywhere.
    fn delete_topics_of(&mut self, id: &str) {
        let peers = self.peer_ids();
        let runs_elsewhere =
            peers.iter().any(|peer| self.is_active(*peer) && self.runs_on(id, *peer));
        for topic in self.events.topics_of(id) {
            if peers.is_empty() {
                self.events.drop_topic(&topic);
                continue;
            }
            if runs_elsewhere {
                self.events.drop_all_but_recoveries(&topic);
                continue;
            }
            let shared =
                self.write_register(RegisterKey::Deletion { topic: topic.clone() }, None, None);
            if shared.is_err() {
                // The table of registers is full, so the states are only deleted here.
                self.events.drop_topic(&topic);
            }
        }
    }
}
