//! Commands from users and from the daemon.
//!
//! An edit completes once all members that are up have saved it, so an event raised afterwards on
//! any member sees it.

use std::time::Duration;

use model::MemberId;
use rpc::RegisterKey;

use super::{Member, Peer};
use crate::error::CommandError;
use crate::input::{Command, Ticket};
use crate::output::{Done, Output, Severity};
use crate::persist::Write;

/// The longest time that an edit waits for a slow member.
const EDIT_WAIT: Duration = Duration::from_millis(250);

impl Member {
    pub(super) fn command(&mut self, ticket: Ticket, command: Command) {
        // Files are loaded in bulk, and do not wait for other members.
        let is_file = matches!(
            command,
            Command::PutHandler { file: Some(_), .. } | Command::ShareFile { .. }
        );
        let result = match (command, &self.disk_error) {
            (Command::Barrier, _) => {
                self.complete(ticket, Ok(Done::Ok));
                return;
            }
            (Command::Activate(keys), _) => {
                self.activate(&keys);
                Ok(Done::Ok)
            }
            (_, Some(why)) => {
                let result = Err(CommandError::Disk(why.clone()));
                self.outputs.push_back(Output::Completed { ticket, result });
                return;
            }
            (command @ (Command::AddMember { .. } | Command::RemoveMember { .. }), _) => {
                self.change_members(ticket, command);
                return;
            }
            (Command::Stage { registers, rows }, _) => {
                let result = self.stage(&registers, rows);
                self.complete(ticket, result);
                return;
            }
            _ if !self.membership.accepts_edits() => Err(self.membership.leaving_error()),
            (Command::Confirm, _) => Ok(self.confirm()),
            (Command::PutHandler { spec, create, file }, _) => self.put_handler(spec, create, file),
            (Command::DeleteHandler { topic, id }, _) => self.delete_handler(topic, id),
            (Command::DeleteTopic { topic }, _) => {
                self.write_register(RegisterKey::Deletion { topic }, None, None)
            }
            (Command::Share(definitions), _) => self.share(definitions),
            (Command::ShareFile { key, value, file }, _) => self.share_file(key, value, file),
        };
        if result == Ok(Done::Ok) && !is_file {
            self.edits.push_back((ticket, self.now.elapsed + EDIT_WAIT));
        } else {
            self.complete(ticket, result);
        }
    }

    /// Completes the edits that have reached all members that are up, or have waited long enough.
    pub(super) fn complete_edits(&mut self) {
        while let Some(&(ticket, deadline)) = self.edits.front() {
            let is_behind = |(id, peer): (&MemberId, &Peer)| {
                peer.changes.has_registers() && self.is_active(*id) && !self.gossip.suspects(id)
            };
            if self.disk_error.is_none()
                && self.now.elapsed < deadline
                && self.peers.iter().any(is_behind)
            {
                return;
            }
            self.edits.pop_front();
            self.complete(ticket, Ok(Done::Ok));
        }
    }

    /// Completes a command once all writes so far are durable.
    pub(super) fn complete(&mut self, ticket: Ticket, result: Result<Done, CommandError>) {
        match &self.disk_error {
            Some(why) if !self.gate.is_settled() => {
                let result = result.and(Err(CommandError::Unsaved(why.clone())));
                self.outputs.push_back(Output::Completed { ticket, result });
            }
            _ => self.after_writes(Output::Completed { ticket, result }),
        }
    }

    pub(super) fn disk_changed(&mut self, error: Option<String>) {
        self.events.set_disk_failing(error.is_some());
        let previous = std::mem::replace(&mut self.disk_error, error.clone());
        match (previous, error) {
            (None, Some(why)) => {
                self.log(Severity::Error, "disk writes are failing", &[("reason", &why)]);
                // The disk may fail for a long time, so waiting commands end now.
                for (ticket, result) in self.gate.take_commands() {
                    self.complete(ticket, result);
                }
            }
            (Some(_), None) => self.log(Severity::Info, "disk writes have recovered", &[]),
            _ => {}
        }
    }

    pub(super) fn compact_journal(&mut self, ticket: Ticket, records: &[Vec<u8>]) {
        for needed in self.events.compact(records) {
            self.persist(Write::Journal(needed));
        }
        self.complete(ticket, Ok(Done::Ok));
    }
}
