//! The definitions that a controller manages (`/managed`). Invalid changes are rejected one by one,
//! and the others are committed together.

use std::collections::BTreeMap;

use alert::{HandlerName, HandlerSpec, Management};
use client::managed::{
    DefinitionKey, DefinitionKind, Fault, ManagedChange, ManagedState, ManagedTask, Rejection,
    RejectionKind,
};
use dataplane::definition::{TaskError, TaskKind, TaskRequest, TaskResult, TaskStatus, script};
use notify::InhibitionRule;
use platform::access::auth::exec_permission::ExecRight;
use rpc::RegisterKey;

use super::DeployError;
use super::plan::{Plan, Source, current_handlers};
use crate::inspect::findings::missing_section;
use crate::tasks::Tasks;

/// Returns the managed tasks and templates, without their alerts and problems.
pub fn states(tasks: &Tasks) -> Vec<ManagedState> {
    let state = |kind, id: &str, management: &Management| {
        let key = DefinitionKey { kind, id: id.to_owned(), topic: String::new() };
        let influxdb = management.influxdb.clone();
        ManagedState { influxdb, ..ManagedState::new(key, management.revision.clone()) }
    };
    let sections = tasks.runner.services().sections();
    let lacks_section = |plan: &engine::Plan| {
        script::actions(plan).find_map(|action| missing_section(&sections, &action))
    };
    let templates = tasks.templates().into_iter().filter_map(|template| {
        Some(state(DefinitionKind::Template, &template.id, template.owner.management()?))
    });
    let task_states = tasks.tasks().into_iter().filter_map(|(task, run)| {
        let state = state(DefinitionKind::Task, &task.id, task.owner.management()?);
        let stopped = tasks.run_error(&task.id, &run).map(|error| (Fault::NotRunning, error));
        let is_running = run.is_started() && stopped.is_none();
        let unconfigured = || {
            let finding = tasks.runner.find_in_plan(&task.id, lacks_section)?;
            Some((Fault::NotConfigured, finding.to_string()))
        };
        let (fault, error) = stopped.or_else(unconfigured).unzip();
        let databases = if task.kind == TaskKind::Stream {
            task.dbrps.iter().map(|dbrp| dbrp.db.to_string()).collect()
        } else {
            Vec::new()
        };
        Some(ManagedState {
            is_ready: task.status == TaskStatus::Disabled || is_running,
            is_elsewhere: run.is_elsewhere,
            databases,
            fault,
            error: error.unwrap_or_default(),
            ..state
        })
    });
    templates.chain(task_states).collect()
}

/// Makes the valid changes, and returns a rejection for each one that is invalid or doesn't fit.
///
/// # Errors
/// If the valid changes cannot be shared or stored. A task that does not start is only logged.
pub async fn apply_changes(
    tasks: &Tasks,
    changes: Vec<ManagedChange>,
    right: &ExecRight,
) -> Result<Vec<Rejection>, DeployError> {
    let mut plan = Plan::begin(tasks, Source::Operator(Management::default()), right).await;
    let handlers = current_handlers(tasks).await?;
    let inhibitions = plan.current_inhibitions().await?;
    let keys: Vec<_> = changes.iter().map(ManagedChange::key).collect();
    let rejections = changes.into_iter().filter_map(|change| {
        let key = change.key();
        let error = add(&mut plan, &handlers, &inhibitions, change).err()?;
        let kind = match error {
            TaskError::Forbidden(_) => RejectionKind::Forbidden,
            TaskError::Conflict(_) => RejectionKind::Conflict,
            _ => RejectionKind::Invalid,
        };
        Some(Rejection { key, kind, error: error.to_string() })
    });
    let mut rejections: Vec<_> = tokio::task::block_in_place(|| rejections.collect());
    let refused = plan.drop_refused().await?;
    rejections.extend(keys.into_iter().filter_map(|key| {
        let error = refused.get(&register_key(&key))?.to_string();
        Some(Rejection { key, kind: RejectionKind::Invalid, error })
    }));
    plan.commit().await?;
    Ok(rejections)
}

fn register_key(key: &DefinitionKey) -> RegisterKey {
    match key.kind {
        DefinitionKind::Task => RegisterKey::task(&key.id),
        DefinitionKind::Template => RegisterKey::template(&key.id),
        DefinitionKind::Handler => RegisterKey::handler(&key.topic, &key.id),
        DefinitionKind::Inhibition => RegisterKey::inhibition(&key.id),
    }
}

fn add(
    plan: &mut Plan<'_>,
    handlers: &BTreeMap<HandlerName, HandlerSpec>,
    inhibitions: &BTreeMap<String, InhibitionRule>,
    change: ManagedChange,
) -> TaskResult {
    match change {
        ManagedChange::Template { id, revision, script } => {
            plan.source = Source::Operator(Management { revision, ..Management::default() });
            plan.define_template(&id, &script)
        }
        ManagedChange::Task(task) => {
            let ManagedTask {
                id,
                revision,
                prefix,
                influxdb,
                template_id,
                script,
                vars,
                overrides,
                dbrps,
                enabled,
            } = task;
            let status = Some(if enabled { TaskStatus::Enabled } else { TaskStatus::Disabled });
            plan.source = Source::Operator(Management { revision, prefix, influxdb });
            plan.define_task(TaskRequest {
                id,
                kind: None,
                template_id,
                script,
                vars,
                overrides: Some(overrides),
                dbrps,
                status,
            })
        }
        ManagedChange::Handler(spec) => {
            plan.source = Source::Operator(spec.owner.management().cloned().unwrap_or_default());
            plan.define_handler(handlers.get(&spec.name()), spec, None).map(drop)
        }
        ManagedChange::Inhibition { id, revision, prefix, fields } => {
            plan.source = Source::Operator(Management { revision, prefix, influxdb: None });
            let rule = client::folder::inhibition_from_fields(&id, &fields);
            let rule = rule.map_err(|error| TaskError::Invalid(error.message))?;
            plan.define_inhibition(inhibitions.get(&rule.id), rule, None).map(drop)
        }
        ManagedChange::Delete(DefinitionKey { kind, id, topic }) => match kind {
            DefinitionKind::Task => plan.delete_task(&id),
            DefinitionKind::Template => plan.delete_template(&id),
            DefinitionKind::Inhibition => {
                inhibitions.get(&id).map_or(Ok(()), |old| plan.delete_inhibition(old))
            }
            DefinitionKind::Handler => {
                let name = HandlerName { topic: topic.into(), handler: id.into() };
                let owner = handlers.get(&name).map(|old| &old.owner);
                plan.delete_handler(name, owner)
            }
        },
    }
}
