//! Tasks and templates as the API shows them.

use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};

use engine::TaskStats;
use model::Time;
use serde_json::{Map, Value as Json, json};

use super::definition::{Definition, Status, Template};
use super::{RunState, Tasks, script, vars};
use crate::clock;
use crate::link::Link;
use crate::workers::Running;

/// How scripts and graphs are shown.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Look {
    /// `script-format=raw`
    pub(crate) raw: bool,
    /// `dot-view=labels`
    pub(crate) labels: bool,
}

/// Fields of a task in a list, in the order of the manual.
pub(crate) const TASK_FIELDS: [&str; 15] = [
    "link",
    "id",
    "template-id",
    "type",
    "dbrps",
    "script",
    "vars",
    "dot",
    "status",
    "executing",
    "error",
    "stats",
    "created",
    "modified",
    "last-enabled",
];

/// Fields of a template.
pub(crate) const TEMPLATE_FIELDS: [&str; 9] =
    ["link", "id", "type", "script", "vars", "dot", "error", "created", "modified"];

/// Tasks that were looked for.
#[derive(Default)]
pub(crate) struct Found {
    /// The first of them.
    pub(crate) ids: Vec<String>,
    /// How many were wanted.
    pub(crate) matching: usize,
    /// How many tasks there are at all.
    pub(crate) total: usize,
    /// How many of all have an error.
    pub(crate) failing: usize,
}

/// What the worker of a running task tells of it, as far as that is to be shown.
#[derive(Default)]
struct Live {
    stats: Option<TaskStats>,
    dot: Option<String>,
}

impl Live {
    fn of(look: Look, fields: &[&str]) -> impl Fn(&Running) -> Self + Copy + Send + 'static {
        let (stats, dot) = (fields.contains(&"stats"), fields.contains(&"dot"));
        move |Running { id, task, .. }| {
            let now = clock::now();
            Self {
                stats: stats.then(|| task.stats(now)),
                dot: dot.then(|| task.dot_running(id, look.labels, now)),
            }
        }
    }
}

impl Tasks {
    /// A task with all fields, in the order of the original, and what the index takes of its conditions.
    pub(crate) async fn show(&self, id: &str, look: Look) -> Option<Map<String, Json>> {
        let live = self.runner.look(id, Live::of(look, &TASK_FIELDS)).await.unwrap_or_default();
        let mut shown = self.view(id, live, look, &TASK_FIELDS, false)?;
        let conditions = self.runner.conditions(id);
        if !conditions.is_empty() {
            shown.insert("index".to_owned(), json!(conditions));
        }
        Some(shown)
    }

    /// Ids of the tasks that are wanted by id and error, those with an error first.
    pub(crate) fn find(&self, limit: usize, is_wanted: impl Fn(&[&str]) -> bool) -> Found {
        let known = self.known();
        let problems = self.problems();
        let none = String::new();
        let all = known.tasks.iter().map(|(id, (_, RunState { error, .. }))| {
            let error = if error.is_empty() { problems.get(id).unwrap_or(&none) } else { error };
            (error.is_empty() && self.runner.trouble(id).is_none(), id, error)
        });
        let mut all: Vec<_> = all.collect();
        all.sort();
        let failing = all.partition_point(|(works, ..)| !works);
        all.retain(|(_, id, error)| is_wanted(&[id, error]));
        let ids = all.iter().take(limit).map(|(_, id, _)| (*id).clone()).collect();
        Found { ids, matching: all.len(), total: known.tasks.len(), failing }
    }

    fn problems(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.problems.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes what the list of problems says of tasks, by id.
    pub(crate) fn set_problems(&self, problems: BTreeMap<String, String>) {
        *self.problems() = problems;
    }

    /// Enabled tasks that do not run, and why.
    pub(crate) fn stopped(&self) -> Vec<(String, String)> {
        let known = self.known();
        let stopped = known.tasks.iter().filter_map(|(id, (_, state))| {
            let error = Some(state.error.clone()).filter(|error| !error.is_empty());
            Some((id.clone(), error.or_else(|| self.runner.trouble(id))?))
        });
        stopped.collect()
    }

    /// Something else after each change of a task.
    pub(crate) fn last_change(&self) -> (usize, Option<Time>) {
        let known = self.known();
        (known.tasks.len(), known.tasks.values().map(|(task, _)| task.modified).max())
    }

    /// Tasks with the given fields. In lists a task that does not run has stats `null`, and no `template-id` unless it
    /// has one.
    pub(crate) async fn list(
        &self,
        ids: &[String],
        look: Look,
        fields: &[&str],
    ) -> Vec<Map<String, Json>> {
        let mut live = BTreeMap::new();
        if fields.contains(&"stats") || fields.contains(&"dot") {
            live = self.runner.look_at(ids, Live::of(look, fields)).await;
        }
        let view = |id: &String| {
            self.view(id, live.remove(id.as_str()).unwrap_or_default(), look, fields, true)
        };
        tokio::task::block_in_place(|| ids.iter().filter_map(view).collect())
    }

    fn view(
        &self,
        id: &str,
        mut live: Live,
        look: Look,
        fields: &[&str],
        in_list: bool,
    ) -> Option<Map<String, Json>> {
        let (task, run_state) = self.task(id)?;
        if !run_state.executing {
            live = Live::default();
        }
        let trouble = self.runner.trouble(id);
        let mut value = |field: &str| match field {
            "link" => json!(Link::to(format_args!("/tasks/{id}"))),
            "id" => json!(id),
            "template-id" => json!(task.template_id),
            "type" => json!(task.kind),
            "dbrps" => json!(task.dbrps),
            "script" => shown_script(&task.script, look).into(),
            "vars" => json!(task.vars),
            "dot" => {
                live.dot.take().unwrap_or_else(|| self.graph(&task).unwrap_or_default()).into()
            }
            "status" => json!(task.status),
            "executing" => json!(run_state.executing && trouble.is_none()),
            "error" => match &trouble {
                Some(trouble) if run_state.error.is_empty() => json!(trouble),
                // Its template may have changed.
                _ if task.status == Status::Disabled => {
                    json!(self.graph(&task).err().unwrap_or_default())
                }
                _ if run_state.error.is_empty() => {
                    json!(self.problems().get(id).cloned().unwrap_or_default())
                }
                _ => json!(run_state.error),
            },
            "stats" => match &live.stats {
                Some(of_task) => stats(of_task),
                None if in_list => Json::Null,
                None => json!({}),
            },
            "created" => json!(task.created.to_string()),
            "modified" => json!(task.modified.to_string()),
            "last-enabled" => json!(time_or_never(task.last_enabled)),
            _ => Json::Null,
        };
        let is_shown =
            |field: &&&str| !(in_list && **field == "template-id" && task.template_id.is_empty());
        let fields = fields.iter().filter(is_shown);
        Some(fields.map(|field| ((*field).to_owned(), value(field))).collect())
    }

    /// The graph of a task that does not run, or why it could not.
    fn graph(&self, task: &Definition) -> Result<String, String> {
        let vars = vars::from_json(&task.vars).unwrap_or_default();
        let checked = script::check(&task.script, &vars, &self.functions());
        checked.map(|c| c.plan.dot(&task.id)).map_err(|refused| refused.text().to_owned())
    }
}

/// A template with the given fields.
pub(crate) fn template(
    template: &Template,
    functions: &engine::Functions,
    look: Look,
    fields: &[&str],
) -> Map<String, Json> {
    let value = |field: &str| match field {
        "link" => json!(Link::to(format_args!("/templates/{}", template.id))),
        "id" => json!(template.id),
        "type" => json!(template.kind),
        "script" => json!(shown_script(&template.script, look)),
        "vars" => json!(template.vars),
        "dot" => {
            let checked = script::check_template(&template.script, functions);
            json!(checked.map(|c| c.plan.dot(&template.id)).unwrap_or_default())
        }
        "error" => json!(""),
        "created" => json!(template.created.to_string()),
        "modified" => json!(template.modified.to_string()),
        _ => Json::Null,
    };
    fields.iter().map(|field| ((*field).to_owned(), value(field))).collect()
}

/// The `stats` member of a running task.
pub(crate) fn stats(stats: &TaskStats) -> Json {
    let nodes: Map<String, Json> = stats
        .nodes
        .iter()
        .map(|node| {
            let mut shown = Map::new();
            shown.insert("avg_exec_time_ns".to_owned(), json!(node.avg_exec_time_ns));
            shown.insert("collected".to_owned(), json!(node.collected));
            shown.insert("emitted".to_owned(), json!(node.emitted));
            shown.insert("errors".to_owned(), json!(node.errors));
            shown.insert("working_cardinality".to_owned(), json!(node.working_cardinality));
            for (name, value) in &node.extra {
                shown.insert((*name).to_owned(), json!(value));
            }
            (node.name.to_string(), Json::Object(shown))
        })
        .collect();
    json!({"task-stats": {"throughput": stats.throughput}, "node-stats": nodes})
}

/// The script as it was sent, or formatted; one that no longer parses is shown as it was sent.
fn shown_script(stored: &str, look: Look) -> String {
    if look.raw {
        return stored.to_owned();
    }
    tick::format(stored).unwrap_or_else(|_| stored.to_owned())
}

/// A time as Go prints it; one that never was is the year 1.
pub(crate) fn time_or_never(time: Option<Time>) -> String {
    time.map_or_else(|| "0001-01-01T00:00:00Z".to_owned(), |t| t.to_string())
}
