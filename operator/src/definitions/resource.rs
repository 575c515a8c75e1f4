//! A task, template, handler or inhibition resource, and the checks that need no cluster. The
//! webhook runs the same checks.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use alert::HandlerSpec;
use client::definition::InvalidDefinition;
use client::handler_resource::{self, SecretKey};
use client::overrides::{self, Override};
use engine::Plan;
use k8s_openapi::jiff::Timestamp;
use kube::api::ApiResource;
use kube::{Resource as _, ResourceExt as _};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tick::{Diagnostic, TaskType};

use super::Labels;
use crate::context::Object;
use crate::crd::{
    DefinitionStatus, KapacitorHandlerSpec, KapacitorInhibitionSpec, KapacitorTaskSpec,
    KapacitorTemplateSpec, MAX_OVERRIDE_VALUES, MAX_VALUES, SecretKeyRef, TOO_LARGE,
};
use crate::decoded::Decoded;

/// Maximum size of a spec as JSON.
const MAX_BYTES: usize = 128 << 10;

/// Deserializes from a whole resource.
#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "kind", content = "spec")]
pub(crate) enum DefinitionSpec {
    #[serde(rename = "KapacitorTemplate")]
    Template(KapacitorTemplateSpec),
    #[serde(rename = "KapacitorTask")]
    Task(KapacitorTaskSpec),
    #[serde(rename = "KapacitorHandler")]
    Handler(KapacitorHandlerSpec),
    #[serde(rename = "KapacitorInhibition")]
    Inhibition(KapacitorInhibitionSpec),
}

/// The things that a valid spec uses.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Needs {
    /// True if it has a script that reads a stream.
    pub(super) is_stream: bool,
    pub(super) databases: Vec<String>,
    pub(super) secrets: Vec<SecretKeyRef>,
}

/// One generation of a resource.
pub(super) struct Definition {
    pub(super) api: ApiResource,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) generation: i64,
    pub(super) created: Option<Timestamp>,
    pub(super) labels: Labels,
    pub(super) spec: DefinitionSpec,
    pub(super) bytes: usize,
    /// The result of [`super::check`]; empty until the resource has had its turn there.
    pub(super) checked: OnceLock<Result<Needs, String>>,
    /// The status that was written last. All generations share it, since the watch lags behind the
    /// writes.
    pub(super) status: Arc<Mutex<DefinitionStatus>>,
}

impl Definition {
    /// Returns `None` if nothing but the status or annotations changed since `old`.
    #[expect(clippy::ref_option, reason = "callers pass the field of a resource")]
    pub(super) fn new<K: Object>(
        object: &Decoded<K>,
        spec: DefinitionSpec,
        status: &Option<DefinitionStatus>,
        old: Option<&Self>,
    ) -> Option<Self> {
        let uid = object.uid().unwrap_or_default();
        let generation = object.meta().generation.unwrap_or(0);
        let labels = object.labels();
        let old = old.filter(|old| old.uid == uid);
        if old.is_some_and(|old| old.generation == generation && old.labels == *labels) {
            return None;
        }
        let stored = || Arc::new(Mutex::new(status.clone().unwrap_or_default()));
        Some(Self {
            api: ApiResource::erase::<K>(&()),
            namespace: object.namespace().unwrap_or_default(),
            name: object.name_any(),
            uid,
            generation,
            created: object.creation_timestamp().map(|time| time.0),
            labels: labels.clone(),
            bytes: spec.bytes(),
            checked: object.error.clone().map_or_default(|error| OnceLock::from(Err(error))),
            spec,
            status: old.map_or_else(stored, |old| old.status.clone()),
        })
    }

    /// Changes whenever the spec changes.
    pub(super) fn revision(&self) -> String {
        format!("{}/{}", self.uid, self.generation)
    }
}

impl DefinitionSpec {
    fn bytes(&self) -> usize {
        serde_json::to_vec(self).map_or(0, |json| json.len())
    }

    pub(super) fn script(&self) -> Option<&str> {
        match self {
            Self::Template(template) => Some(&template.script),
            Self::Task(task) => task.script.as_deref(),
            Self::Handler(_) | Self::Inhibition(_) => None,
        }
    }

    /// Returns the first mistake, with the field that contains it. This can take much memory and
    /// time, so the operator calls it only through [`super::check_in_child`].
    pub(crate) fn check(&self) -> Result<Needs, String> {
        if self.bytes() > MAX_BYTES {
            return Err(format!("spec is larger than {} KiB", MAX_BYTES >> 10));
        }
        let declared = self.script().map(check_script).transpose();
        let mut needs = declared.map_err(|e| format!("spec.script: {e}"))?.unwrap_or_default();
        match self {
            Self::Template(_) => {}
            Self::Handler(handler) => return check_handler(handler),
            Self::Inhibition(rule) => {
                let checked = client::folder::inhibition_from_fields("rule", &rule_fields(rule));
                checked.map_err(|error| format!("spec.{}", error.message))?;
            }
            Self::Task(task) if task.vars == TOO_LARGE => {
                return Err(format!(
                    "spec.vars is nested too deeply or has more than {MAX_VALUES} values"
                ));
            }
            Self::Task(task) => {
                check_overrides(task).map_err(|why| format!("spec.overrides: {why}"))?;
                if task.script.is_some() && needs.databases.is_empty() == task.dbrps.is_empty() {
                    return Err(
                        "set either spec.dbrps or dbrp statements in the script, but not both"
                            .into(),
                    );
                }
                needs.databases.extend(task.dbrps.iter().map(|dbrp| dbrp.db.clone()));
            }
        }
        Ok(needs)
    }
}

/// Members check the vars, and which tags the matchers may use.
fn check_overrides(task: &KapacitorTaskSpec) -> Result<(), String> {
    let without_vars = |entry| Override { vars: Map::new(), ..entry };
    let matchers: Vec<_> = task_overrides(task)?.into_iter().map(without_vars).collect();
    overrides::compile(&matchers).map(drop).map_err(|error| error.message)
}

pub(super) fn task_overrides(task: &KapacitorTaskSpec) -> Result<Vec<Override>, String> {
    match &task.overrides {
        Value::Null => Ok(Vec::new()),
        list if *list == TOO_LARGE => {
            Err(format!("the list has more than {MAX_OVERRIDE_VALUES} values"))
        }
        list => overrides::from_json(list).map_err(|error| error.message),
    }
}

/// Members check the values of vars.
fn check_script(script: &str) -> Result<Needs, String> {
    let program = tick::parse(script).map_err(describe)?;
    let task_type = program.task_type().ok_or("expected either stream or batch as the source")?;
    let databases = program.dbrps().into_iter().map(|dbrp| dbrp.db.to_string()).collect();
    // Only members know the options of user-defined functions.
    if program.udfs().is_empty() {
        // The plan parses the script again.
        drop(program);
        let vars = &BTreeMap::new();
        let functions = &BTreeMap::new();
        let inputs =
            engine::Definition { task_type, vars, template: true, functions, deadman: None };
        Plan::build(script, inputs).map_err(|error| describe(error.0))?;
    }
    Ok(Needs { is_stream: task_type == TaskType::Stream, databases, secrets: Vec::new() })
}

fn describe(error: Diagnostic) -> String {
    match error.line {
        0 => error.message,
        line => format!("line {line}, column {}: {}", error.column, error.without_position()),
    }
}

fn check_handler(handler: &KapacitorHandlerSpec) -> Result<Needs, String> {
    for (field, value) in [("options", &handler.options), ("notify", &handler.notify)] {
        if *value == TOO_LARGE {
            return Err(format!(
                "spec.{field} is nested too deeply or has more than {MAX_VALUES} values"
            ));
        }
    }
    let secrets = handler_resource::check(&json!(handler)).map_err(|error| error.message)?;
    Ok(Needs { secrets: secrets.into_iter().map(key_ref).collect(), ..Needs::default() })
}

/// Converts a handler to the form of the API. `read` returns the value for each `secretKeyRef`.
pub(super) fn handler_spec(
    handler: &KapacitorHandlerSpec,
    id: &str,
    read: &mut dyn FnMut(SecretKeyRef) -> String,
) -> Result<HandlerSpec, InvalidDefinition> {
    handler_resource::convert(&json!(handler), id, &mut |secret| read(key_ref(secret)))
}

/// The keys that the rule would have in a file.
pub(super) fn rule_fields(rule: &KapacitorInhibitionSpec) -> Map<String, Value> {
    json!(rule).as_object().cloned().expect("a spec is an object")
}

fn key_ref(SecretKey { name, key }: SecretKey) -> SecretKeyRef {
    SecretKeyRef { name, key }
}
