//! Runs commands, and records their changes in the audit trail. This happens on the member's
//! thread, so a client cannot avoid the record by hanging up.

use std::sync::Arc;

use member::{Command, CommandError, Done, Input, Member, Ticket};
use platform::system::audit::Actor;
use rpc::RegisterKey;
use tokio::sync::oneshot;

use super::now;

type CommandResult = Result<Done, CommandError>;

/// A command that the member has not completed yet.
pub(super) struct RunningCommand {
    actor: Arc<Actor>,
    /// The verb and the object of a change that only the result confirms.
    pending_audit: Option<(&'static str, String)>,
    answer: oneshot::Sender<CommandResult>,
}

impl RunningCommand {
    /// Passes a command to the member. Changes of definitions are recorded here, not on completion:
    /// they apply at once, and some apply even though the command fails.
    pub(super) fn start(
        member: &mut Member,
        ticket: Ticket,
        command: Command,
        actor: Arc<Actor>,
        answer: oneshot::Sender<CommandResult>,
    ) -> Self {
        let mut keys = Vec::new();
        let mut pending_audit = None;
        match &command {
            Command::PutHandler { spec, .. } => {
                keys.push(RegisterKey::handler(&spec.topic, &spec.id));
            }
            Command::DeleteHandler { topic, id } => keys.push(RegisterKey::handler(topic, id)),
            Command::Share(entries) | Command::Stage { registers: entries, .. } => {
                keys.extend(entries.iter().map(|(key, _)| key.clone()));
            }
            Command::ShareFile { key, .. } => keys.push(key.clone()),
            Command::DeleteTopic { topic } => {
                pending_audit = Some(("delete", format!("topic {topic}")));
            }
            Command::AddMember { rpc_address } => {
                pending_audit = Some(("add", format!("member {rpc_address}")));
            }
            Command::RemoveMember { id } => {
                pending_audit = Some(("remove", format!("member {id} ({})", member.name_of(*id))));
            }
            Command::Confirm => pending_audit = Some(("confirm", "restored member".to_owned())),
            Command::Activate(_) | Command::Barrier => {}
        }
        let before: Vec<_> =
            keys.iter().map(|key| member.registers().value(key).cloned()).collect();
        member.handle(now(), Input::Command { ticket, command });
        for (key, before) in keys.iter().zip(before) {
            let after = member.registers().value(key).map(|json| &**json);
            actor.record_change(key, before.as_deref(), after);
        }
        Self { actor, pending_audit, answer }
    }

    pub(super) fn complete(self, result: CommandResult) {
        let has_changed = match &result {
            Ok(done) => *done != Done::Unchanged,
            Err(error) => matches!(error, CommandError::Unsaved(_)),
        };
        if has_changed && let Some((verb, object)) = self.pending_audit {
            self.actor.record(verb, &object, None);
        }
        let _ = self.answer.send(result);
    }
}
