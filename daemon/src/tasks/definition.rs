//! Tasks and templates as users define them and as they are stored.

use model::Time;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::{TaskError, TaskResult};

/// A database and retention policy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Dbrp {
    pub(crate) db: String,
    /// Empty for points that are written without a retention policy.
    #[serde(default)]
    pub(crate) rp: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TaskStatus {
    Disabled,
    Enabled,
}

/// The kind of data that a task processes, or a recording contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TaskKind {
    Stream,
    Batch,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskDefinition {
    pub(crate) id: String,
    /// Empty without a template.
    pub(crate) template_id: String,
    pub(crate) kind: TaskKind,
    pub(crate) dbrps: Vec<Dbrp>,
    pub(crate) script: String,
    /// The vars that the user set, in the format of `vars::to_json`.
    pub(crate) vars: Map<String, Json>,
    pub(crate) status: TaskStatus,
    pub(crate) created: Time,
    pub(crate) modified: Time,
    /// The user or address that changed it last; empty for a task from a file.
    #[serde(default)]
    pub(crate) modified_by: String,
    pub(crate) last_enabled: Option<Time>,
    /// It was enabled before, here or in another Kapacitor. See [`engine::Settings::has_run`].
    #[serde(default)]
    pub(crate) has_run: bool,
    /// The number of times that it was told to drop its state.
    #[serde(default)]
    pub(crate) reloads: u32,
    /// True if all authors of its script and vars had the permission `exec`.
    pub(crate) privileged: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) managed: Option<Management>,
    /// The set of `kapacitor apply` that it belongs to, or empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) set: String,
    /// The fields that a later release has added. They have no effect here, but an edit keeps them.
    #[serde(flatten)]
    pub(crate) later_fields: Map<String, Json>,
}

/// Marks a definition that a controller manages (`/managed`).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Management {
    pub(crate) revision: String,
    /// Put before the topics and categories in the script.
    pub(crate) prefix: String,
    /// The only `[[influxdb]]` that a task with a prefix may use. `None` if it may use none, or needs none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) influxdb: Option<String>,
}

impl Management {
    /// Records a change by hand, so that the controller sends the definition again.
    pub(super) fn edited(managed: &mut Option<Self>) {
        if let Some(managed) = managed {
            managed.revision.clear();
        }
    }
}

impl TaskDefinition {
    pub(crate) fn prefix(&self) -> &str {
        self.managed.as_ref().map_or("", |managed| &managed.prefix)
    }

    /// See [`Management::influxdb`].
    pub(super) fn influxdb(&self) -> Option<&str> {
        self.managed.as_ref()?.influxdb.as_deref()
    }

    /// Makes a new definition the successor of this `old` one.
    pub(super) fn succeed(&mut self, old: &Self) {
        self.created = old.created;
        self.reloads = old.reloads;
        self.has_run = old.has_run || old.last_enabled.is_some();
    }

    /// True if both definitions make a task do the same.
    pub(super) fn runs_like(&self, other: &Self) -> bool {
        (&self.script, &self.vars, &self.dbrps, self.prefix(), self.influxdb(), self.privileged)
            == (
                &other.script,
                &other.vars,
                &other.dbrps,
                other.prefix(),
                other.influxdb(),
                other.privileged,
            )
    }

    /// Returns a hash of the script and the vars.
    pub(crate) fn version(&self) -> u64 {
        let vars = Json::Object(self.vars.clone()).to_string();
        xxh3_64_with_seed(vars.as_bytes(), xxh3_64(self.script.as_bytes()))
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskTemplate {
    pub(crate) id: String,
    pub(crate) kind: TaskKind,
    pub(crate) script: String,
    /// The declared vars with their defaults.
    pub(crate) vars: Map<String, Json>,
    pub(crate) created: Time,
    pub(crate) modified: Time,
    /// True if its author had the permission `exec`. Otherwise its tasks do not have it either.
    pub(crate) privileged: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) managed: Option<Management>,
    /// The set of `kapacitor apply` that it belongs to, or empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) set: String,
    /// The fields that a later release has added. They have no effect here, but an edit keeps them.
    #[serde(flatten)]
    pub(crate) later_fields: Map<String, Json>,
}

pub(crate) const TASK_KEYS: &[&str] =
    &["id", "type", "dbrps", "script", "status", "vars", "template-id"];

/// `vars` is ignored, but responses contain it.
pub(crate) const TEMPLATE_KEYS: &[&str] = &["id", "type", "script", "vars"];

/// Keys that only responses use. They are ignored, so that a response can be sent back as a request.
const READ_ONLY_KEYS: [&str; 11] = [
    "link",
    "dot",
    "executing",
    "error",
    "stats",
    "created",
    "modified",
    "modified-by",
    "last-enabled",
    "index",
    "members",
];

/// Rejects unknown keys in a definition: a typo would silently drop a setting.
pub(crate) fn check_keys(fields: &Map<String, Json>, known: &[&str]) -> TaskResult {
    let keys = fields.keys().map(String::as_str).filter(|key| !READ_ONLY_KEYS.contains(key));
    model::unknown_key(keys, known).map_or(Ok(()), |error| Err(TaskError::Invalid(error)))
}

/// A request to create or change a task or template. Absent, empty and null fields are the same.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub(crate) struct TaskRequest {
    pub(crate) id: String,
    /// Validated, then ignored: the script determines the kind.
    #[serde(rename = "type")]
    pub(crate) kind: Option<TaskKind>,
    pub(crate) dbrps: Vec<Dbrp>,
    pub(crate) script: String,
    pub(crate) status: Option<TaskStatus>,
    pub(crate) vars: Map<String, Json>,
    pub(crate) template_id: String,
}

impl TaskRequest {
    /// `keys` is [`TASK_KEYS`] or [`TEMPLATE_KEYS`].
    pub(crate) fn from_json(mut fields: Map<String, Json>, keys: &[&str]) -> TaskResult<Self> {
        check_keys(&fields, keys)?;
        fields.retain(|_, value| !value.is_null());
        Self::deserialize(&fields).map_err(|error| {
            // serde does not name the key, so look for the first one that fails alone.
            let fails = |key: &&String| Self::deserialize(json!({*key: fields[*key]})).is_err();
            let key = fields.keys().find(fails).map_or("", String::as_str);
            TaskError::Invalid(format!("invalid request: {key}: {error}"))
        })
    }

    /// True if it changes more than the status or the id.
    pub(crate) fn defines(&self) -> bool {
        let Self { dbrps, script, vars, template_id, .. } = self;
        !(dbrps.is_empty() && script.is_empty() && vars.is_empty() && template_id.is_empty())
    }
}

/// Validates the id of a new task, template, recording or replay. Generates one if it is empty.
pub(crate) fn id_or_new(noun: &str, id: &str) -> TaskResult<String> {
    if id.is_empty() {
        return Ok(uuid::Uuid::new_v4().to_string());
    }
    check_id(noun, id).map(|()| id.to_owned())
}

pub(crate) fn check_id(noun: &str, id: &str) -> TaskResult {
    model::check_name(&format!("{noun} ID"), id, "-._").map_err(TaskError::Invalid)
}

#[cfg(test)]
mod tests {
    use model::wire::Recording;

    use super::*;

    /// A task as release 0.1.0 stores and shares it.
    const STORED: &str = r#"{"id":"cpu","template_id":"","kind":"stream","dbrps":[{"db":"d","rp":"r"}],
        "script":"stream|from()","vars":{"n":{"type":"int","value":1}},"status":"enabled",
        "created":1,"modified":2,"last_enabled":3,"privileged":false}"#;

    #[test]
    fn the_task_of_an_earlier_release_is_read_and_has_the_same_version() {
        let task: TaskDefinition =
            serde_json::from_str(STORED).expect("new fields have a default: see docs/formats.md");
        assert!(task.later_fields.is_empty(), "a field was renamed: see docs/formats.md");
        Recording::new("version: 1837c4b356c4aa9a").check_hash("version", task.version());
    }
}
