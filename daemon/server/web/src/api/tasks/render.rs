//! Renders tasks and templates for the API.

use std::collections::{BTreeMap, BTreeSet};

use dataplane::definition::{TaskStatus, TaskTemplate, script};
use member::Member;
use model::Str;
use rpc::ClusterState;
use rules::inspect;
use rules::inspect::live::{LiveFields, WantedFields};
use rules::tasks::Tasks;
use serde_json::{Value as Json, json};

use crate::api::link::Link;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ViewOptions {
    /// `script-format=raw`
    pub(super) raw: bool,
    /// `dot-view=labels`
    pub(super) labels: bool,
    /// `memory=true`
    pub(super) memory: bool,
    /// `usage=true`
    pub(super) usage: bool,
    /// `arrivals=true`
    pub(super) arrivals: bool,
    /// `health=true`
    pub(super) health: bool,
}

fn wants(fields: &[&str], field: &str) -> bool {
    fields.is_empty() || fields.contains(&field)
}

/// Renders a task with all fields, plus the conditions by which the index finds it.
pub(super) async fn show(tasks: &Tasks, id: &str, options: ViewOptions) -> Option<Json> {
    let mut task = render(tasks, &[id.to_owned()], options, &[], true).await.pop()?;
    if task["stats"].is_null() {
        task["stats"] = json!({});
    }
    Some(task)
}

/// Renders tasks. Expensive fields stay empty unless `fields` names them or is empty.
pub(super) async fn list(
    tasks: &Tasks,
    ids: &[String],
    options: ViewOptions,
    fields: &[&str],
) -> Vec<Json> {
    render(tasks, ids, options, fields, false).await
}

async fn render(
    tasks: &Tasks,
    ids: &[String],
    options: ViewOptions,
    fields: &[&str],
    with_index: bool,
) -> Vec<Json> {
    let stats = wants(fields, "stats");
    let dot = wants(fields, "dot");
    let mut live = BTreeMap::new();
    let ViewOptions { labels, memory, usage, .. } = options;
    if stats || dot || memory || usage || options.arrivals {
        live =
            inspect::live::fields(tasks, ids, WantedFields { stats, dot, labels, memory, usage })
                .await;
    }
    let mut health = BTreeMap::new();
    if options.health {
        health = inspect::health::read(tasks, ids).await;
    }

    let names = ids.to_vec();
    let look = move |member: &Member| {
        let is_alone = member.state() == ClusterState::Uninitialized;
        names.iter().map(|id| (!is_alone).then(|| member.addresses_running(id))).collect()
    };
    let members: Vec<_> = tasks.runner.member.look(look).await.unwrap_or_default();

    let render_one = |(id, members): (&String, Option<BTreeSet<Str>>)| {
        let mut live = live.remove(&**id).unwrap_or_default();
        let index = std::mem::take(&mut live.index);
        let memory = live.memory;
        let usage = live.usage;
        let event_time = live.event_time.take();
        let arrivals = std::mem::take(&mut live.arrivals);

        let mut task = task_json(tasks, id, live, options, fields)?;
        if with_index && !index.is_empty() {
            task["index"] = json!(index);
        }
        if let Some(bytes) = memory {
            task["memory"] = bytes.into();
        }
        if let Some(usage) = usage {
            task["usage"] = json!(usage);
        }
        if let Some(health) = health.remove(&**id) {
            task["health"] = json!(health);
        }
        if options.arrivals && !arrivals.is_empty() {
            task["arrivals"] = json!(arrivals);
        }
        if let Some(event_time) = event_time {
            task["event-time"] = json!(event_time);
        }

        // A task that this member leaves to others is executing if any of them runs it.
        if tasks.is_elsewhere(id) {
            task["executing"] = members.as_ref().is_some_and(|members| !members.is_empty()).into();
        }
        // Clients of the original take any `error` for a failure.
        if let Some(problem) = tasks.problem(id)
            && task["error"] == ""
            && task["status"] == "enabled"
        {
            task["problem"] = problem.into();
        }
        if members.is_some() || fields.contains(&"members") {
            task["members"] = json!(members.unwrap_or_default());
        }
        Some(task)
    };

    // `members` is empty if the member is shutting down, and the tasks are still listed then.
    let members = members.into_iter().chain(std::iter::repeat(None));
    tokio::task::block_in_place(|| ids.iter().zip(members).filter_map(render_one).collect())
}

fn task_json(
    tasks: &Tasks,
    id: &str,
    live: LiveFields,
    options: ViewOptions,
    fields: &[&str],
) -> Option<Json> {
    let (task, state) = tasks.task(id)?;
    let trouble = tasks.runner.trouble(id);
    let static_dot = || Some(tasks.check_script(&task).ok()?.plan.dot(id));
    let dot = live.dot.or_else(|| wants(fields, "dot").then(static_dot).flatten());
    let executing = state.executing && trouble.is_none();
    let error = if task.status == TaskStatus::Enabled {
        tasks.run_error(id, &state)
    } else {
        // Its vars may not fit its template any more.
        wants(fields, "error").then(|| Some(tasks.check_script(&task).err()?.to_string())).flatten()
    };
    let mut json = json!({
        "link": Link::to(format_args!("/tasks/{id}")),
        "id": id,
        "template-id": task.template_id,
        "type": task.kind,
        "dbrps": task.dbrps,
        "script": if wants(fields, "script") { options.script(&task.script) } else { String::new() },
        "vars": task.vars,
        "dot": dot.unwrap_or_default(),
        "status": task.status,
        "executing": executing,
        "error": error.unwrap_or_default(),
        "stats": live.stats,
        "created": task.created.to_string(),
        "modified": task.modified.to_string(),
        "modified-by": task.modified_by,
        // Go's zero time.
        "last-enabled": task.last_enabled.map_or("0001-01-01T00:00:00Z".into(), |time| time.to_string()),
    });
    if fields.contains(&"overrides") || (fields.is_empty() && !task.overrides.is_empty()) {
        json["overrides"] = json!(task.overrides);
    }
    Some(json)
}

pub(super) fn template_json(
    tasks: &Tasks,
    template: &TaskTemplate,
    fields: &[&str],
    options: ViewOptions,
) -> Json {
    let check = || script::check_template(&template.script, &tasks.functions()).ok();
    let checked = wants(fields, "dot").then(check).flatten();
    json!({
        "link": Link::to(format_args!("/templates/{}", template.id)),
        "id": template.id,
        "type": template.kind,
        "script": wants(fields, "script").then(|| options.script(&template.script)),
        "vars": template.vars,
        "dot": checked.map_or_default(|checked| checked.plan.dot(&template.id)),
        "error": "",
        "created": template.created.to_string(),
        "modified": template.modified.to_string(),
    })
}

impl ViewOptions {
    /// Formats a script, unless the raw text is requested or it no longer parses.
    fn script(self, stored: &str) -> String {
        (!self.raw)
            .then(|| tick::format(stored).ok())
            .flatten()
            .unwrap_or_else(|| stored.to_owned())
    }
}
