//! Definitions as users write them, in requests and in files. Members and `kapacitor check` parse
//! them alike.

use model::Dbrp;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use crate::overrides::{self, OVERRIDES, Override};

/// An error in a definition. Displays as the text that the API returns.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct InvalidDefinition {
    pub message: String,
    pub place: Place,
}

/// The part of a definition that is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    Whole,
    /// A key of the definition, or its value.
    Key(String),
    /// One of its vars.
    Var(String),
    /// One of the options of a handler.
    HandlerOption(String),
    /// An offset in its text, in bytes.
    Offset(usize),
}

impl InvalidDefinition {
    pub fn whole(message: impl Into<String>) -> Self {
        Self { message: message.into(), place: Place::Whole }
    }

    pub fn key(key: &str, message: impl Into<String>) -> Self {
        Self { message: message.into(), place: Place::Key(key.to_owned()) }
    }

    pub fn var(name: &str, message: impl Into<String>) -> Self {
        Self { message: message.into(), place: Place::Var(name.to_owned()) }
    }

    pub fn option(name: &str, message: impl Into<String>) -> Self {
        Self { message: message.into(), place: Place::HandlerOption(name.to_owned()) }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TaskStatus {
    Disabled,
    Enabled,
}

/// The kind of data that a task processes, or a recording contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TaskKind {
    Stream,
    Batch,
}

pub const TASK_KEYS: &[&str] =
    &["id", "type", "dbrps", "script", "status", "vars", OVERRIDES, "template-id"];

/// `vars` is ignored, but responses contain it.
pub const TEMPLATE_KEYS: &[&str] = &["id", "type", "script", "vars"];

/// Keys that only responses use. They are ignored, so that a response can be sent back as a
/// request.
pub const READ_ONLY_KEYS: [&str; 11] = [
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
///
/// # Errors
/// Names the first key that is neither in `known` nor read-only.
pub fn check_keys(fields: &Map<String, Json>, known: &[&str]) -> Result<(), InvalidDefinition> {
    let mut keys = fields.keys().map(String::as_str).filter(|key| !READ_ONLY_KEYS.contains(key));
    let unknown = |key| Some(InvalidDefinition::key(key, model::unknown_key([key], known)?));
    keys.find_map(unknown).map_or(Ok(()), Err)
}

/// A request to create or change a task or template. Absent, empty and null fields are the same,
/// except for `overrides`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct TaskRequest {
    pub id: String,
    /// Validated, then ignored: the script determines the kind.
    #[serde(rename = "type")]
    pub kind: Option<TaskKind>,
    pub dbrps: Vec<Dbrp>,
    pub script: String,
    pub status: Option<TaskStatus>,
    pub vars: Map<String, Json>,
    /// An empty list removes the task's overrides.
    #[serde(skip)]
    pub overrides: Option<Vec<Override>>,
    pub template_id: String,
}

impl TaskRequest {
    /// `keys` is [`TASK_KEYS`] or [`TEMPLATE_KEYS`].
    ///
    /// # Errors
    /// Names the key that is unknown, or whose value has the wrong type.
    pub fn from_json(
        mut fields: Map<String, Json>,
        keys: &[&str],
    ) -> Result<Self, InvalidDefinition> {
        check_keys(&fields, keys)?;
        fields.retain(|_, value| !value.is_null());
        let overrides = fields.get(OVERRIDES).map(overrides::from_json).transpose()?;
        let request = Self::deserialize(&fields).map_err(|error| {
            // serde does not name the key, so look for the first one that fails alone.
            let fails = |key: &&String| Self::deserialize(json!({*key: fields[*key]})).is_err();
            let key = fields.keys().find(fails).map_or("", String::as_str);
            InvalidDefinition::key(key, format!("invalid request: {key}: {error}"))
        })?;
        Ok(Self { overrides, ..request })
    }

    /// True if it changes more than the status or the id.
    pub fn defines(&self) -> bool {
        let Self { dbrps, script, vars, overrides, template_id, .. } = self;
        overrides.is_some()
            || !(dbrps.is_empty() && script.is_empty() && vars.is_empty() && template_id.is_empty())
    }
}
