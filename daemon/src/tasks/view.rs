//! Renders tasks and templates for the API.

use std::collections::BTreeMap;

use engine::{NodeStats, TaskStats};
use model::Time;
use serde_json::{Map, Value as Json, json};

use super::definition::{TaskStatus, TaskTemplate};
use super::{RunState, Tasks, script};
use crate::clock;
use crate::link::Link;
use crate::workers::RunningTask;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ViewOptions {
    /// `script-format=raw`
    pub(crate) raw: bool,
    /// `dot-view=labels`
    pub(crate) labels: bool,
}

/// The result of a search for tasks.
#[derive(Default)]
pub(crate) struct FoundTasks {
    /// The first matching tasks.
    pub(crate) ids: Vec<String>,
    pub(crate) matching: usize,
    pub(crate) total: usize,
    /// Tasks with an error, matching or not.
    pub(crate) failing: usize,
}

/// The requested fields that only the worker of a running task knows: statistics and graph.
type LiveFields = (Option<TaskStats>, Option<String>);

fn live_fields(
    options: ViewOptions,
    fields: &[&str],
) -> impl Fn(&RunningTask) -> LiveFields + Copy + use<> {
    let (stats, dot) = (wants(fields, "stats"), wants(fields, "dot"));
    move |RunningTask { id, task, .. }| {
        let now = clock::now();
        (stats.then(|| task.stats(now)), dot.then(|| task.dot_running(id, options.labels, now)))
    }
}

fn wants(fields: &[&str], field: &str) -> bool {
    fields.is_empty() || fields.contains(&field)
}

impl Tasks {
    /// Renders a task with all fields, plus the conditions by which the index finds it.
    pub(crate) async fn show(&self, id: &str, options: ViewOptions) -> Option<Json> {
        let live = self.runner.look(id, live_fields(options, &[])).await.unwrap_or_default();
        let mut task = self.task_json(id, live, options, &[])?;
        if task["stats"].is_null() {
            task["stats"] = json!({});
        }
        let conditions = self.runner.conditions(id);
        if !conditions.is_empty() {
            task["index"] = json!(conditions);
        }
        Some(task)
    }

    /// Renders tasks. Expensive fields stay empty unless `fields` names them or is empty.
    pub(crate) async fn list(
        &self,
        ids: &[String],
        options: ViewOptions,
        fields: &[&str],
    ) -> Vec<Json> {
        let mut live = BTreeMap::new();
        if wants(fields, "stats") || wants(fields, "dot") {
            live = self.runner.look_at(ids, live_fields(options, fields)).await;
        }
        let render = |id: &String| {
            self.task_json(id, live.remove(&**id).unwrap_or_default(), options, fields)
        };
        tokio::task::block_in_place(|| ids.iter().filter_map(render).collect())
    }

    fn task_json(
        &self,
        id: &str,
        live: LiveFields,
        options: ViewOptions,
        fields: &[&str],
    ) -> Option<Json> {
        let ((task, state), trouble) = (self.task(id)?, self.runner.trouble(id));
        let (live_stats, live_dot) = if state.executing { live } else { (None, None) };
        let static_dot = || Some(self.check_script(&task).ok()?.plan.dot(id));
        let dot = live_dot.or_else(|| wants(fields, "dot").then(static_dot).flatten());
        let executing = state.executing && trouble.is_none();
        let error = if task.status == TaskStatus::Enabled {
            self.run_error(id, &state).or_else(|| self.problems.lock().get(id).cloned())
        } else {
            // Its vars may not fit its template any more.
            wants(fields, "error")
                .then(|| Some(self.check_script(&task).err()?.to_string()))
                .flatten()
        };
        Some(json!({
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
            "stats": live_stats.as_ref().map(stats),
            "created": task.created.to_string(),
            "modified": task.modified.to_string(),
            // Go's zero time.
            "last-enabled": task.last_enabled.map_or("0001-01-01T00:00:00Z".into(), |t| t.to_string()),
        }))
    }

    pub(crate) fn template_json(
        &self,
        template: &TaskTemplate,
        fields: &[&str],
        options: ViewOptions,
    ) -> Json {
        let check = || script::check_template(&template.script, &self.functions()).ok();
        let checked = wants(fields, "dot").then(check).flatten();
        json!({
            "link": Link::to(format_args!("/templates/{}", template.id)),
            "id": template.id,
            "type": template.kind,
            "script": wants(fields, "script").then(|| options.script(&template.script)),
            "vars": template.vars,
            "dot": checked.map(|checked| checked.plan.dot(&template.id)).unwrap_or_default(),
            "error": "",
            "created": template.created.to_string(),
            "modified": template.modified.to_string(),
        })
    }

    /// Searches the ids and errors of tasks. Tasks with an error come first.
    pub(crate) fn find(&self, limit: usize, matches: impl Fn(&[&str]) -> bool) -> FoundTasks {
        let (known, problems) = (self.known.lock(), self.problems.lock());
        let error = |id, state| self.run_error(id, state).or_else(|| problems.get(id).cloned());
        let mut all: Vec<_> = known.tasks.iter().map(|(id, (_, s))| (id, error(id, s))).collect();
        all.sort_by_key(|(_, error)| error.is_none());
        let failing = all.partition_point(|(_, error)| error.is_some());
        all.retain(|(id, error)| matches(&[id, error.as_deref().unwrap_or_default()]));
        let ids = all.iter().take(limit).map(|(id, _)| (*id).clone()).collect();
        FoundTasks { ids, matching: all.len(), total: known.tasks.len(), failing }
    }

    /// Returns the reason why an enabled task is not processing points.
    pub(super) fn run_error(&self, id: &str, state: &RunState) -> Option<String> {
        if state.error.is_empty() { self.runner.trouble(id) } else { Some(state.error.clone()) }
    }

    /// Returns the id and the error of each enabled task that is not processing points.
    pub(crate) fn stopped(&self) -> Vec<(String, String)> {
        let tasks = &self.known.lock().tasks;
        tasks.iter().filter_map(|(id, (_, s))| Some((id.clone(), self.run_error(id, s)?))).collect()
    }

    /// Sets the texts from the list of problems, by task id.
    pub(crate) fn set_problems(&self, problems: BTreeMap<String, String>) {
        *self.problems.lock() = problems;
    }

    /// Returns a value that changes with every change of a task.
    pub(crate) fn last_change(&self) -> (usize, Option<Time>) {
        let tasks = &self.known.lock().tasks;
        (tasks.len(), tasks.values().map(|(task, _)| task.modified).max())
    }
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

/// Renders the `stats` field of a running task.
pub(crate) fn stats(stats: &TaskStats) -> Json {
    let node = |node: &NodeStats| {
        let values = json!({
            "avg_exec_time_ns": node.avg_exec_time_ns, "collected": node.collected,
            "emitted": node.emitted,
        });
        (node.name.to_string(), with_node_counters(values, node))
    };
    let nodes: Map<String, Json> = stats.nodes.iter().map(node).collect();
    json!({"task-stats": {"throughput": stats.throughput}, "node-stats": nodes})
}

/// Adds the counters of a node that both `/tasks` and `/debug/vars` show.
pub(crate) fn with_node_counters(mut values: Json, node: &NodeStats) -> Json {
    values["errors"] = node.errors.into();
    values["working_cardinality"] = node.working_cardinality.into();
    for (name, value) in &node.extra {
        values[name] = json!(value);
    }
    values
}
