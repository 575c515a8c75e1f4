//! The resources KapacitorTask, KapacitorTemplate and KapacitorHandler, and their common status.

#![expect(unreachable_pub, reason = "KubeSchema generates a second type inside a function")]

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::{Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{bounded_json, pattern};

/// A task that runs on all members of the clusters that select it.
#[derive(CustomResource, KubeSchema, Clone, Debug, Serialize, Deserialize)]
#[kube(
    group = "kapacitor.dev",
    version = "v1alpha1",
    kind = "KapacitorTask",
    shortname = "kt",
    category = "kapacitor",
    namespaced,
    status = "DefinitionStatus",
    doc = "A task that runs on all members of the KapacitorClusters that select it."
)]
#[x_kube(
    validation = Rule::new("has(self.script) != has(self.template)")
        .message("set either script or template")
)]
pub struct KapacitorTaskSpec {
    /// The TICKscript.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 65536))]
    pub script: Option<String>,

    /// Name of a KapacitorTemplate in this namespace, or else in the namespace of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub template: Option<String>,

    /// Values for the vars of the script or template, such as `warn: 80`, `period: 5m` or
    /// `groups: [host]`. The script determines their types. Write lambdas and regular expressions
    /// as strings.
    #[serde(
        default,
        deserialize_with = "bounded_json::value",
        skip_serializing_if = "Value::is_null"
    )]
    #[schemars(schema_with = "any_object")]
    pub vars: Value,

    /// The databases and retention policies that the task reads. Omit them if the script has `dbrp`
    /// statements.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub dbrps: Vec<Dbrp>,

    /// False stops the task, and keeps its definition.
    #[serde(default = "yes")]
    pub enabled: bool,
}

/// A database and one of its retention policies.
#[derive(KubeSchema, Clone, Debug, Serialize, Deserialize)]
pub struct Dbrp {
    /// The database.
    #[schemars(length(min = 1, max = 255))]
    pub db: String,
    /// The retention policy.
    #[serde(default = "autogen")]
    #[schemars(length(max = 255))]
    pub rp: String,
}

/// A TICKscript with vars, for KapacitorTasks to fill in.
#[derive(CustomResource, KubeSchema, Clone, Debug, Serialize, Deserialize)]
#[kube(
    group = "kapacitor.dev",
    version = "v1alpha1",
    kind = "KapacitorTemplate",
    shortname = "ktpl",
    category = "kapacitor",
    namespaced,
    status = "DefinitionStatus",
    doc = "A TICKscript with vars, for KapacitorTasks to fill in."
)]
pub struct KapacitorTemplateSpec {
    /// The TICKscript. A change restarts the KapacitorTasks that use it.
    #[schemars(length(min = 1, max = 65536))]
    pub script: String,
}

/// A handler that sends the alerts of a topic to a receiver.
#[derive(CustomResource, KubeSchema, Clone, Debug, Serialize, Deserialize)]
#[kube(
    group = "kapacitor.dev",
    version = "v1alpha1",
    kind = "KapacitorHandler",
    shortname = "kh",
    category = "kapacitor",
    namespaced,
    status = "DefinitionStatus",
    doc = "A handler that sends the alerts of a topic to a receiver, such as Slack."
)]
pub struct KapacitorHandlerSpec {
    /// The topic, as the tasks of this namespace name it in `.topic()`.
    #[schemars(length(min = 1, max = 253))]
    pub topic: String,

    /// The kind of handler, such as slack, pagerduty2, post or publish.
    #[schemars(length(min = 1, max = 64))]
    pub kind: String,

    /// The options of this kind. Any string can be replaced by
    /// `{secretKeyRef: {name: NAME, key: KEY}}`, which reads it from a Secret in this namespace.
    #[serde(
        default,
        deserialize_with = "bounded_json::value",
        skip_serializing_if = "Value::is_null"
    )]
    #[schemars(schema_with = "any_object")]
    pub options: Value,

    /// The Secret of each `secretKeyRef` in `options` that has no `name`. Kustomize can update this
    /// field when it renames the Secret, but no name inside `options`.
    #[serde(default, rename = "secretName", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub secret_name: Option<String>,

    /// Selects alerts: a list of matchers such as `[team=db, level=CRITICAL]`, or a lambda
    /// expression. Empty selects all.
    #[serde(
        default,
        rename = "match",
        deserialize_with = "bounded_json::value",
        skip_serializing_if = "Value::is_null"
    )]
    #[schemars(schema_with = "list_or_string")]
    pub matching: Value,

    /// Makes the handler group, remind and escalate, and send the end of each alert that it has
    /// sent. `{}` gives the defaults.
    #[serde(
        default,
        deserialize_with = "bounded_json::value",
        skip_serializing_if = "Value::is_null"
    )]
    #[schemars(schema_with = "notify_schema")]
    pub notify: Value,
}

/// The state of the definition in the clusters that select it.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DefinitionStatus {
    /// The generation of the resource that this status describes.
    #[serde(default)]
    pub observed_generation: i64,
    /// Members that run this generation, and responding members that should, such as 3/3.
    #[serde(default)]
    pub members: String,
    /// Number of alerts that are not OK: those of the task, or those in the topic of the handler.
    #[serde(default)]
    pub firing: i64,
    /// The reason why the resource is not ready, or an error while it runs. Empty if all is well.
    #[serde(default)]
    pub last_error: String,
    /// Accepted, Ready, Reconciling, Stalled and DeliveryFailing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}

/// The columns of `kubectl get`, as name, type and JSON path.
pub(super) const COLUMNS: [[&str; 3]; 6] = [
    ["Ready", "string", ".status.conditions[?(@.type==\"Ready\")].status"],
    ["Status", "string", ".status.conditions[?(@.type==\"Ready\")].reason"],
    ["Members", "string", ".status.members"],
    ["Firing", "integer", ".status.firing"],
    ["Age", "date", ".metadata.creationTimestamp"],
    ["Error", "string", ".status.lastError"],
];

fn yes() -> bool {
    true
}

fn autogen() -> String {
    "autogen".to_owned()
}

/// Atomic, so that its nesting is not repeated in `metadata.managedFields`, which is parsed without
/// a limit.
fn any_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true, "x-kubernetes-map-type": "atomic"})
}

/// A structural schema cannot have two types, so this one has none, and the operator checks the
/// type. Without a type it cannot be atomic like [`any_object`], so it refuses maps with entries.
fn list_or_string(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"x-kubernetes-preserve-unknown-fields": true, "maxLength": 4096, "maxItems": 32, "maxProperties": 0})
}

/// Keeps unknown options, so that the operator can answer them with the nearest known one.
fn notify_schema(generator: &mut SchemaGenerator) -> Schema {
    let texts = list_or_string(generator);
    let duration = json_schema!({"x-kubernetes-int-or-string": true});
    let flag = json_schema!({"type": "boolean"});
    let text = json_schema!({"type": "string"});

    let options = [
        (
            "group-by",
            &texts,
            "Tags whose values form a group, such as `[host]`. `[]` makes one group of all alerts. \
             By default each alert is sent by itself.",
        ),
        (
            "wait",
            &duration,
            "Time for which a new alert waits for others of its group; by default 30s with \
             group-by, else 0.",
        ),
        (
            "interval",
            &duration,
            "Least time between two messages of a group, unless its level rises; by default 5m \
             with group-by, else 0.",
        ),
        (
            "repeat",
            &duration,
            "Time after which an alert that is firing and not acknowledged is sent again, such as 4h.",
        ),
        (
            "after",
            &duration,
            "Time for which an alert must stay unacknowledged before this handler sends it, such \
             as 15m.",
        ),
        (
            "during",
            &texts,
            "Periods in which the handler sends, such as `Mon-Fri 09:00-18:00 Europe/Berlin`; by \
             default always.",
        ),
        ("except", &texts, "Periods in which the handler does not send, written as in during."),
        (
            "fallback",
            &flag,
            "Takes only the alerts that no other handler of the topic sends to a person.",
        ),
        ("message", &text, "Template of the message, such as `{{ len .Alerts }} hosts are down`."),
    ];

    let properties = options.map(|(name, schema, description)| {
        let mut schema = schema.clone();
        schema.insert("description".to_owned(), description.into());
        (name, schema)
    });
    let mut schema = any_object(generator);
    schema.insert("properties".to_owned(), properties.into_iter().collect());
    schema
}
