//! Renders tasks and templates for the API.

use std::collections::{BTreeMap, BTreeSet};

use client::task::EventTime;
use engine::{DroppedSeries, NodeStats, Task, TaskStats};
use member::Member;
use model::{Str, Time};
use rpc::ClusterState;
use serde_json::{Map, Value as Json, json};

use super::definition::{TaskStatus, TaskTemplate};
use super::link::Link;
use super::live::{LiveFields, WantedFields};
use super::{RunState, Tasks, script};

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ViewOptions {
    /// `script-format=raw`
    pub(crate) raw: bool,
    /// `dot-view=labels`
    pub(crate) labels: bool,
    /// `memory=true`
    pub(crate) memory: bool,
    /// `usage=true`
    pub(crate) usage: bool,
}

/// The result of a search for tasks.
#[derive(Default)]
pub(crate) struct FoundTasks {
    /// The first matching tasks.
    pub(crate) ids: Vec<String>,
    pub(crate) matching: usize,
    /// The number of matching tasks with an error. They come first.
    pub(crate) matching_failing: usize,
    pub(crate) total: usize,
    /// Tasks with an error, matching or not.
    pub(crate) failing: usize,
}

fn wants(fields: &[&str], field: &str) -> bool {
    fields.is_empty() || fields.contains(&field)
}

impl Tasks {
    /// Renders a task with all fields, plus the conditions by which the index finds it.
    pub(crate) async fn show(&self, id: &str, options: ViewOptions) -> Option<Json> {
        let mut task = self.render(&[id.to_owned()], options, &[], true).await.pop()?;
        if task["stats"].is_null() {
            task["stats"] = json!({});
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
        self.render(ids, options, fields, false).await
    }

    async fn render(
        &self,
        ids: &[String],
        options: ViewOptions,
        fields: &[&str],
        with_index: bool,
    ) -> Vec<Json> {
        let (stats, dot) = (wants(fields, "stats"), wants(fields, "dot"));
        let mut live = BTreeMap::new();
        let ViewOptions { labels, memory, usage, .. } = options;
        if stats || dot || memory || usage {
            live = self.live_fields(ids, WantedFields { stats, dot, labels, memory, usage }).await;
        }
        let names = ids.to_vec();
        let look = move |member: &Member| {
            let is_alone = member.state() == ClusterState::Uninitialized;
            names.iter().map(|id| (!is_alone).then(|| member.addresses_running(id))).collect()
        };
        let members: Vec<_> = self.runner.member.look(look).await.unwrap_or_default();
        let render = |(id, members): (&String, Option<BTreeSet<Str>>)| {
            let mut live = live.remove(&**id).unwrap_or_default();
            let index = std::mem::take(&mut live.index);
            let memory = live.memory;
            let usage = live.usage;
            let event_time = live.event_time.take();
            let mut task = self.task_json(id, live, options, fields)?;
            if with_index && !index.is_empty() {
                task["index"] = json!(index);
            }
            if let Some(bytes) = memory {
                task["memory"] = bytes.into();
            }
            if let Some(usage) = usage {
                task["usage"] = json!(usage);
            }
            if let Some(event_time) = event_time {
                task["event-time"] = json!(event_time);
            }
            if self.is_elsewhere(id) {
                task["executing"] = members.as_ref().is_some_and(|it| !it.is_empty()).into();
            }
            // Clients of the original take any `error` for a failure.
            if let Some(problem) = self
                .problems
                .lock()
                .get(id)
                .filter(|_| task["error"] == "" && task["status"] == "enabled")
            {
                task["problem"] = problem.as_str().into();
            }
            if members.is_some() || fields.contains(&"members") {
                task["members"] = json!(members.unwrap_or_default());
            }
            Some(task)
        };
        let members = members.into_iter().chain(std::iter::repeat(None));
        tokio::task::block_in_place(|| ids.iter().zip(members).filter_map(render).collect())
    }

    fn task_json(
        &self,
        id: &str,
        live: LiveFields,
        options: ViewOptions,
        fields: &[&str],
    ) -> Option<Json> {
        let (task, state) = self.task(id)?;
        let trouble = self.runner.trouble(id);
        let static_dot = || Some(self.check_script(&task).ok()?.plan.dot(id));
        let dot = live.dot.or_else(|| wants(fields, "dot").then(static_dot).flatten());
        let executing = state.executing && trouble.is_none();
        let error = if task.status == TaskStatus::Enabled {
            self.run_error(id, &state)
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
            "stats": live.stats,
            "created": task.created.to_string(),
            "modified": task.modified.to_string(),
            "modified-by": task.modified_by,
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
        let known = self.definitions.lock();
        let problems = self.problems.lock();
        let error = |id, state| self.run_error(id, state).or_else(|| problems.get(id).cloned());
        let mut all: Vec<_> = known.tasks.iter().map(|(id, (_, s))| (id, error(id, s))).collect();
        all.sort_by_key(|(_, error)| error.is_none());
        let failing = all.partition_point(|(_, error)| error.is_some());
        all.retain(|(id, error)| matches(&[id, error.as_deref().unwrap_or_default()]));
        let ids = all.iter().take(limit).map(|(id, _)| (*id).clone()).collect();
        let matching_failing = all.partition_point(|(_, error)| error.is_some());
        FoundTasks { ids, matching: all.len(), matching_failing, total: known.tasks.len(), failing }
    }

    /// Returns the reason why an enabled task is not processing points.
    pub(super) fn run_error(&self, id: &str, state: &RunState) -> Option<String> {
        if state.error.is_empty() { self.runner.trouble(id) } else { Some(state.error.clone()) }
    }

    /// Returns the id and the error of each enabled task that is not processing points.
    pub(crate) fn stopped(&self) -> Vec<(String, String)> {
        let tasks = &self.definitions.lock().tasks;
        tasks.iter().filter_map(|(id, (_, s))| Some((id.clone(), self.run_error(id, s)?))).collect()
    }

    /// Sets the texts from the list of problems, by task id.
    pub(crate) fn set_problems(&self, problems: BTreeMap<String, String>) {
        *self.problems.lock() = problems;
    }

    /// Returns a value that changes with every change of a task.
    pub(crate) fn last_change(&self) -> (usize, Option<Time>) {
        let tasks = &self.definitions.lock().tasks;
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

/// Renders the `event-time` field of a running task, unless there is nothing to say.
pub(super) fn event_time(task: &Task) -> Option<EventTime> {
    let counts = task.dropped().counts().filter(|(_, count)| *count > 0);
    let event_time = EventTime {
        delay: Some(task.delay()).filter(|delay| delay.0 > 0).map(|delay| delay.to_string()),
        dropped: counts.map(|(reason, count)| (reason.name().to_owned(), count)).collect(),
        last_dropped: task.dropped().last().map(DroppedSeries::explain),
    };
    (event_time != EventTime::default()).then_some(event_time)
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
