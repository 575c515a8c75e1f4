//! Adds the definitions of a backup to the running cluster.
//!
//! Nothing that exists is changed, so a restore can be repeated. Definitions from files and from a
//! controller are left out: they come back from there, and may have been deleted there since.

use std::collections::BTreeSet;

use alert::{HandlerSpec, Owner};
use client::backup::Restored;
use dataplane::definition::{TaskError, TaskResult};
use member::{Member, StoreKey, Stored};
use model::Str;
use notify::InhibitionRule;
use platform::store::backup::Backup;
use rpc::{RegisterKey, RegisterState};
use tokio::task::block_in_place;

use super::older_members::OlderMembers;
use crate::tasks::commit::{Edit, Transaction};
use crate::tasks::{TASKS, TEMPLATES, Tasks};

/// Adds all of the missing definitions, or none.
///
/// # Errors
/// If the backup cannot be decoded, or the definitions don't fit, need a newer release on some
/// member, or cannot be stored. A task that does not start is only logged.
pub async fn restore(tasks: &Tasks, backup: &Backup) -> TaskResult<Restored> {
    let registers = block_in_place(|| registers(backup))?;
    let edits = block_in_place(|| edits(backup))?;
    let _changing = tasks.begin_change().await;
    let member = &tasks.runner.member;
    let split = move |member: &Member| {
        let (mut kept, mut missing) = (Vec::new(), Vec::new());
        for (key, value) in registers.iter().cloned() {
            match member.registers().state(&key) {
                Some(state) if state.value.is_some() => kept.push(key.to_string()),
                // A login that has been revoked must not come back.
                Some(_) if key.is_login() => kept.push(format!("deletion of {key}")),
                _ => missing.push((key, value)),
            }
        }
        (kept, missing)
    };
    let stopping = |_| TaskError::Failed("this member is shutting down".into());
    let (mut kept, mut registers) = member.look(split).await.map_err(stopping)?;
    let (kept_edits, edits): (Vec<_>, Vec<_>) = edits.into_iter().partition(|edit| match edit {
        Edit::PutTask(task) => tasks.task(&task.id).is_some(),
        Edit::PutTemplate(template) => tasks.template(&template.id).is_some(),
        Edit::DeleteTask(_) | Edit::DeleteTemplate(_) => false,
    });
    let older = OlderMembers::find(tasks).await;
    if registers.iter().any(|(key, _)| matches!(key, RegisterKey::Inhibition { .. })) {
        older.check("inhibition rules")?;
    }
    for edit in &edits {
        let supported = match edit {
            Edit::PutTask(task) => older.check_task(tasks, None, task),
            Edit::PutTemplate(template) => older.check_template(tasks, template),
            Edit::DeleteTask(_) | Edit::DeleteTemplate(_) => Ok(()),
        };
        supported.map_err(|error| error.map_text(|text| format!("{}: {text}", edit.key())))?;
    }
    kept.extend(names(&[], &kept_edits));
    let restored = Restored { added: names(&registers, &edits), kept };
    registers.extend(tasks.shared_entries(&edits));
    let starts = tasks.starts_of(&edits);
    tasks.commit(Transaction { edits, starts, registers, removals: BTreeSet::new() })?;
    Ok(restored)
}

/// The handlers, silences, inhibition rules, logins and settings of receivers.
fn registers(backup: &Backup) -> TaskResult<Vec<(RegisterKey, Option<Str>)>> {
    let mut stored = Stored { rows: Vec::new(), journal: Vec::new() };
    for table in member::TABLES {
        let rows = backup.rows(table)?.into_iter();
        stored.rows.extend(rows.map(|(key, value)| (StoreKey { table, key }, value)));
    }
    let all: Result<Vec<_>, _> = member::stored_registers(&stored).collect();
    let all = all.map_err(|e| TaskError::Invalid(e.to_string()))?;
    let wanted = all.into_iter().filter(|(key, state)| is_restored(key, state));
    Ok(wanted.map(|(key, state)| (key, state.value)).collect())
}

fn is_restored(key: &RegisterKey, state: &RegisterState) -> bool {
    let Some(json) = &state.value else { return false };
    match key {
        RegisterKey::Handler { .. } => {
            HandlerSpec::from_json(json.as_bytes()).is_ok_and(|spec| has_no_other_copy(&spec.owner))
        }
        RegisterKey::Inhibition { .. } => serde_json::from_str::<InhibitionRule>(json)
            .is_ok_and(|rule| has_no_other_copy(&rule.owner)),
        RegisterKey::Silence { .. }
        | RegisterKey::Override { .. }
        | RegisterKey::User { .. }
        | RegisterKey::WriteToken { .. }
        | RegisterKey::Unknown { .. } => true,
        // Tasks and templates are read from their tables, which also have those that are not
        // shared. The other two belong to the states of alerts, which are not restored.
        RegisterKey::Task { .. }
        | RegisterKey::Template { .. }
        | RegisterKey::Deletion { .. }
        | RegisterKey::Acknowledgement { .. } => false,
    }
}

/// False if the owner defines it again by itself.
fn has_no_other_copy(owner: &Owner) -> bool {
    matches!(owner, Owner::Api | Owner::Set(_))
}

/// The templates and tasks.
fn edits(backup: &Backup) -> TaskResult<Vec<Edit>> {
    let mut templates = backup.list(TEMPLATES)?;
    templates.retain(|template| has_no_other_copy(&template.owner));
    let mut tasks = backup.list(TASKS)?;
    tasks.retain(|task| has_no_other_copy(&task.owner));
    let templates = templates.into_iter().map(Edit::PutTemplate);
    Ok(templates.chain(tasks.into_iter().map(Edit::PutTask)).collect())
}

fn names(registers: &[(RegisterKey, Option<Str>)], edits: &[Edit]) -> Vec<String> {
    let registers = registers.iter().map(|(key, _)| key.to_string());
    registers.chain(edits.iter().map(|edit| edit.key().to_string())).collect()
}
