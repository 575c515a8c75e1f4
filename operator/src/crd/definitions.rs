//! The resources KapacitorTask, KapacitorTemplate, KapacitorHandler and KapacitorInhibition, and
//! their common status.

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
        .message("exactly one of script and template must be set")
)]
pub struct KapacitorTaskSpec {
    /// The TICKscript.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 65536))]
    pub script: Option<String>,

    /// Name of a KapacitorTemplate. It is looked up in this namespace first, and then in the
    /// cluster's namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub template: Option<String>,

    /// Values for the script's or template's vars, such as `warn: 80`, `period: 5m` or
    /// `groups: [host]`. The script determines their types. Write lambdas and regular expressions
    /// as strings.
    #[serde(
        default,
        deserialize_with = "bounded_json::value",
        skip_serializing_if = "Value::is_null"
    )]
    #[schemars(schema_with = "any_object")]
    pub vars: Value,

    /// Other values of the vars for some groups, such as a threshold for one host. The first match
    /// wins.
    #[serde(
        default,
        deserialize_with = "bounded_json::overrides",
        skip_serializing_if = "Value::is_null"
    )]
    #[schemars(schema_with = "overrides_schema")]
    pub overrides: Value,

    /// Databases and retention policies that the task reads. Omit this if the script has `dbrp`
    /// statements.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub dbrps: Vec<DbrpSpec>,

    /// Set to false to stop the task without deleting it.
    #[serde(default = "yes")]
    pub enabled: bool,
}

/// A database and one of its retention policies.
#[derive(KubeSchema, Clone, Debug, Serialize, Deserialize)]
pub struct DbrpSpec {
    /// Database name.
    #[schemars(length(min = 1, max = 255))]
    pub db: String,
    /// Retention policy name.
    #[serde(default = "autogen")]
    #[schemars(length(max = 255))]
    pub rp: String,
}

/// A reusable TICKscript with vars that KapacitorTasks fill in.
#[derive(CustomResource, KubeSchema, Clone, Debug, Serialize, Deserialize)]
#[kube(
    group = "kapacitor.dev",
    version = "v1alpha1",
    kind = "KapacitorTemplate",
    shortname = "ktpl",
    category = "kapacitor",
    namespaced,
    status = "DefinitionStatus",
    doc = "A reusable TICKscript with vars that KapacitorTasks fill in."
)]
pub struct KapacitorTemplateSpec {
    /// The TICKscript. Changing it restarts the KapacitorTasks that use it.
    #[schemars(length(min = 1, max = 65536))]
    pub script: String,
}

/// A handler that sends a topic's alerts to a receiver.
#[derive(CustomResource, KubeSchema, Clone, Debug, Serialize, Deserialize)]
#[kube(
    group = "kapacitor.dev",
    version = "v1alpha1",
    kind = "KapacitorHandler",
    shortname = "kh",
    category = "kapacitor",
    namespaced,
    status = "DefinitionStatus",
    doc = "A handler that sends a topic's alerts to a receiver, such as Slack."
)]
pub struct KapacitorHandlerSpec {
    /// Topic name, as tasks in this namespace write it in `.topic()`.
    #[schemars(length(min = 1, max = 253))]
    pub topic: String,

    /// Handler kind, such as slack, pagerduty2, post or publish.
    #[schemars(length(min = 1, max = 64))]
    pub kind: String,

    /// Options for the handler kind. To read a string from a Secret in this namespace, replace it
    /// with `{secretKeyRef: {name: NAME, key: KEY}}`.
    #[serde(
        default,
        deserialize_with = "bounded_json::value",
        skip_serializing_if = "Value::is_null"
    )]
    #[schemars(schema_with = "any_object")]
    pub options: Value,

    /// Default Secret for any `secretKeyRef` in `options` that has no `name`. Use this with
    /// Kustomize, which can update this field when it renames the Secret, but can't update names
    /// inside `options`.
    #[serde(default, rename = "secretName", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub secret_name: Option<String>,

    /// Selects which alerts to handle, with either a list of matchers such as
    /// `[team=db, level=CRITICAL]` or a lambda expression. If empty, all alerts match.
    #[serde(
        default,
        rename = "match",
        deserialize_with = "bounded_json::value",
        skip_serializing_if = "Value::is_null"
    )]
    #[schemars(schema_with = "list_or_string")]
    pub matching: Value,

    /// Enables grouping, reminders and escalation, and sends a recovery notification for every
    /// alert that the handler has sent. Use `{}` for the defaults.
    #[serde(
        default,
        deserialize_with = "bounded_json::value",
        skip_serializing_if = "Value::is_null"
    )]
    #[schemars(schema_with = "notify_schema")]
    pub notify: Value,
}

/// A rule that holds back some alerts while others are firing.
#[derive(CustomResource, KubeSchema, Clone, Debug, Serialize, Deserialize)]
#[kube(
    group = "kapacitor.dev",
    version = "v1alpha1",
    kind = "KapacitorInhibition",
    shortname = "kinh",
    category = "kapacitor",
    namespaced,
    status = "DefinitionStatus",
    doc = "A rule that holds back some alerts while others are firing. Outside the cluster's \
           namespace, it only applies to the topics of its own namespace."
)]
pub struct KapacitorInhibitionSpec {
    /// Matchers for the alerts that inhibit others, such as `[alertname=NodeDown]`.
    #[schemars(length(min = 1, max = 32))]
    pub source: Vec<String>,

    /// Matchers for the alerts that are inhibited, such as `[severity=~warning|info]`.
    #[schemars(length(min = 1, max = 32))]
    pub target: Vec<String>,

    /// Tags that must have the same value in both alerts, such as `[instance]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub equal: Vec<String>,

    /// The reason for the rule.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub comment: Option<String>,
}

/// Observed state of the resource in the clusters that select it.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DefinitionStatus {
    /// The generation of the resource that this status describes.
    #[serde(default)]
    pub observed_generation: i64,
    /// Number of members running this generation, out of the responding members that should run it,
    /// such as 3/3.
    #[serde(default)]
    pub members: String,
    /// Number of firing (not OK) alerts from the task, or in the handler's topic.
    #[serde(default)]
    pub firing: i64,
    /// Why the resource isn't ready, or a runtime error. Empty if the resource is healthy.
    #[serde(default)]
    pub last_error: String,
    /// Current conditions: Accepted, Ready, Reconciling, Stalled and DeliveryFailing.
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

fn overrides_schema(generator: &mut SchemaGenerator) -> Schema {
    let mut vars = any_object(generator);
    let description = "Values for the matching groups, such as `crit: 98`. They can set the vars \
                       that alerts use in conditions, `for`, `keepFor` and messages.";
    vars.insert("description".to_owned(), description.into());
    json_schema!({
        "type": "array",
        "x-kubernetes-list-type": "atomic",
        "items": {
            "type": "object",
            "required": ["match"],
            "properties": {
                "match": {
                    "description": "Matchers on the rule's `groupBy` tags, such as `[host=db*, path=/data]`.",
                    "type": "array",
                    "items": {"type": "string"},
                    "minItems": 1,
                    "maxItems": 32,
                },
                "vars": vars,
            },
        },
    })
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
            "Tags to group alerts by, such as `[host]`. `[]` puts all alerts in one group. By \
             default, each alert is sent separately.",
        ),
        (
            "wait",
            &duration,
            "How long a new alert waits for others in its group. Defaults to 30s with group-by, \
             and 0 otherwise.",
        ),
        (
            "interval",
            &duration,
            "Minimum time between notifications for a group, unless its level rises. Defaults to \
             5m with group-by, and 0 otherwise.",
        ),
        (
            "repeat",
            &duration,
            "How often to send a reminder for a firing, unacknowledged alert, such as 4h.",
        ),
        (
            "after",
            &duration,
            "How long an alert must stay unacknowledged before this handler sends it, such as 15m.",
        ),
        (
            "during",
            &texts,
            "Time periods when the handler sends notifications, such as `Mon-Fri 09:00-18:00 \
             Europe/Berlin`. By default, it sends at any time.",
        ),
        (
            "except",
            &texts,
            "Time periods when the handler doesn't send notifications, in the same format as \
             `during`.",
        ),
        (
            "fallback",
            &flag,
            "Only handles alerts that no other handler on the topic sends to a person.",
        ),
        (
            "message",
            &text,
            "Template for the notification text, such as `{{ len .Alerts }} hosts are down`.",
        ),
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
