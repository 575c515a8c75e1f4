//! Tasks and templates as users define them and as they are stored.

mod error;
pub mod namespace;
pub mod script;

use std::collections::BTreeMap;

use alert::Owner;
use model::{Dbrp, Time};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

pub use client::definition::{
    TASK_KEYS, TEMPLATE_KEYS, TaskKind, TaskRequest, TaskStatus, check_keys,
};

pub use client::overrides::Override;

pub use self::error::{TaskError, TaskResult};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TaskDefinition {
    pub id: String,
    /// The template that the script comes from, or empty.
    pub template_id: String,
    pub kind: TaskKind,
    pub dbrps: Box<[Dbrp]>,
    pub script: String,
    /// The vars that the user set, in the format of `vars::to_json`.
    pub vars: Map<String, Json>,
    pub status: TaskStatus,
    pub created: Time,
    pub modified: Time,
    /// The user or address that changed it last; empty for a task from a file.
    pub modified_by: String,
    /// When the task was last enabled. A new value restarts it on all members.
    pub last_enabled: Option<Time>,
    /// True if the task was enabled before, here or in another Kapacitor. See
    /// [`engine::Settings::has_run`].
    pub has_run: bool,
    /// The number of times that the task was told to drop its state.
    pub reloads: u32,
    /// True if all authors of its script and vars had the permission `exec`.
    pub privileged: bool,
    #[serde(default, skip_serializing_if = "Owner::is_api")]
    pub owner: Owner,
    /// The fields that a later release has added. They have no effect here, but an edit keeps them.
    #[serde(flatten)]
    pub later_fields: BTreeMap<String, Json>,
    /// Other vars for some groups, in the same format. The first match wins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<Override>,
}

impl TaskDefinition {
    pub fn prefix(&self) -> &str {
        self.owner.management().map_or("", |managed| &managed.prefix)
    }

    /// See [`alert::Management::influxdb`].
    pub fn influxdb(&self) -> Option<&str> {
        self.owner.management()?.influxdb.as_deref()
    }

    /// Makes a new definition the successor of this `old` one.
    pub fn succeed(&mut self, old: &Self) {
        self.created = old.created;
        self.last_enabled = old.last_enabled;
        self.reloads = old.reloads;
        self.has_run = old.has_run || old.last_enabled.is_some();
    }

    /// True if both definitions make a task do the same.
    pub fn runs_like(&self, other: &Self) -> bool {
        self.script == other.script
            && self.vars == other.vars
            && self.overrides == other.overrides
            && self.dbrps == other.dbrps
            && self.prefix() == other.prefix()
            && self.influxdb() == other.influxdb()
            && self.privileged == other.privileged
    }

    /// Returns a hash of the script, the vars and the overrides.
    pub(crate) fn version(&self) -> u64 {
        let vars = Json::Object(self.vars.clone()).to_string();
        let hash = xxh3_64_with_seed(vars.as_bytes(), xxh3_64(self.script.as_bytes()));
        self.overrides.iter().fold(hash, |hash, Override { matchers, vars }| {
            xxh3_64_with_seed(serde_json::json!((matchers, vars)).to_string().as_bytes(), hash)
        })
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TaskTemplate {
    pub id: String,
    pub kind: TaskKind,
    pub script: String,
    /// The declared vars with their defaults.
    pub vars: Map<String, Json>,
    pub created: Time,
    pub modified: Time,
    /// True if its author had the permission `exec`. Otherwise its tasks do not have it either.
    pub privileged: bool,
    #[serde(default, skip_serializing_if = "Owner::is_api")]
    pub owner: Owner,
    /// The fields that a later release has added. They have no effect here, but an edit keeps them.
    #[serde(flatten)]
    pub later_fields: BTreeMap<String, Json>,
}

/// Validates the id of a new task, template, recording or replay. Generates one if it is empty.
///
/// # Errors
/// Those of [`check_id`].
pub fn id_or_new(noun: &str, id: &str) -> TaskResult<String> {
    if id.is_empty() {
        return Ok(uuid::Uuid::new_v4().to_string());
    }
    check_id(noun, id).map(|()| id.to_owned())
}

/// # Errors
/// [`TaskError::Invalid`] if the id is empty, `.` or `..`, or has anything but letters, digits and
/// `-._`.
pub fn check_id(noun: &str, id: &str) -> TaskResult {
    model::check_name(&format!("{noun} ID"), id, "-._").map_err(TaskError::Invalid)
}

#[cfg(test)]
mod tests {
    use model::wire::Recording;

    use super::*;

    /// A task as release 0.1.0 stores and shares it.
    const STORED: &str = r#"{"id":"cpu","template_id":"","kind":"stream","dbrps":[{"db":"d","rp":"r"}],
        "script":"stream|from()","vars":{"n":{"type":"int","value":1}},"status":"enabled",
        "created":1,"modified":2,"modified_by":"","last_enabled":3,"has_run":false,"reloads":0,
        "privileged":false}"#;

    #[test]
    fn the_task_of_an_earlier_release_is_read_and_has_the_same_version() {
        let task: TaskDefinition =
            serde_json::from_str(STORED).expect("new fields have a default: see docs/formats.md");
        assert!(task.later_fields.is_empty(), "a field was renamed: see docs/formats.md");
        Recording::new("version: 1837c4b356c4aa9a").check_hash("version", task.version());

        let overrides = vec![Override { matchers: vec!["host=a".into()], vars: task.vars.clone() }];
        assert_ne!(TaskDefinition { overrides, ..task.clone() }.version(), task.version());
    }
}
