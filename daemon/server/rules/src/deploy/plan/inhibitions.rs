//! Plans the changes of inhibition rules.

use std::collections::BTreeMap;

use dataplane::definition::{TaskError, TaskResult};
use member::registers::RegisterWrite;
use member::{Command, CommandError, HandlerFile, Member};
use notify::InhibitionRule;
use rpc::RegisterKey;

use super::{Plan, check_size};

pub(super) struct PlannedInhibition {
    rule: InhibitionRule,
    /// Set if it comes from a load directory.
    file: Option<HandlerFile>,
}

impl PlannedInhibition {
    pub(super) fn key(&self) -> RegisterKey {
        RegisterKey::inhibition(&self.rule.id)
    }

    /// `None` for a rule from a load directory: only the member knows if its file still applies.
    pub(super) fn register(&self) -> Option<RegisterWrite> {
        self.file.is_none().then(|| (self.key(), Some(self.rule.to_json().into())))
    }

    /// The command that shares a rule from a load directory.
    pub(super) fn file_command(&self) -> Option<Command> {
        let value = self.rule.to_json().into();
        Some(Command::ShareFile { key: self.key(), value, file: self.file? })
    }
}

impl Plan<'_> {
    /// The inhibition rules that the cluster has, by ID.
    pub(crate) async fn current_inhibitions(
        &self,
    ) -> Result<BTreeMap<String, InhibitionRule>, CommandError> {
        let look = |member: &Member| {
            member.inhibition_rules().rules().map(|rule| (rule.id.clone(), rule.clone())).collect()
        };
        self.look(look).await
    }

    /// Plans a rule that replaces `old`. Returns the rule as it will be, or `None` if `old` matches
    /// already.
    pub(crate) fn define_inhibition(
        &mut self,
        old: Option<&InhibitionRule>,
        rule: InhibitionRule,
        file: Option<HandlerFile>,
    ) -> TaskResult<Option<InhibitionRule>> {
        let old_owner = old.map(|old| &old.owner);
        let rule = InhibitionRule { owner: self.source.owner(old_owner), ..rule };
        if file.is_none() && old == Some(&rule) {
            return Ok(None);
        }
        self.source.check_owner(&rule.id, old_owner)?;
        rule.validate().map_err(|error| TaskError::Invalid(error.to_string()))?;
        check_size(&RegisterKey::inhibition(&rule.id), &rule.to_json())?;
        // An older member would send the alerts that the rule holds back.
        if old.is_none() {
            self.older.check("inhibition rules")?;
        }
        self.inhibitions.push(PlannedInhibition { rule: rule.clone(), file });
        Ok(Some(rule))
    }

    pub(crate) fn delete_inhibition(&mut self, old: &InhibitionRule) -> TaskResult {
        self.source.check_owner(&old.id, Some(&old.owner))?;
        self.deleted_inhibitions.push(RegisterKey::inhibition(&old.id));
        Ok(())
    }
}
