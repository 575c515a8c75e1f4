//! The resource `kapacitorclusters.kapacitor.dev/v1alpha1`: spec and status.
//!
//! `crds/` and the chart's copy are generated from these types ([`files`]); a test compares them.
//! Validation rules are part of the schema (CEL). Every field has a working default, and the name
//! that the daemon's configuration uses for the same thing.

#![expect(unreachable_pub, reason = "KubeSchema generates a second type inside a function")]

mod alert;
mod bounded_json;
mod cleanup;
mod definitions;
mod duration;
#[cfg(test)]
mod example_tests;
mod influxdb;
mod monitoring;
mod network;
mod object_refs;
mod pattern;
mod pod;
#[cfg(test)]
mod reference_page;
mod service;
mod status;
#[cfg(test)]
mod tests;
mod tls;
#[cfg(test)]
mod validation_tests;

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{EnvFromSource, EnvVar, ResourceRequirements};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceColumnDefinition, CustomResourceDefinition, JSON,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::{CustomResource, CustomResourceExt as _, KubeSchema};
use schemars::{Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize};

pub use alert::{Alert, Cluster, Http};
pub(crate) use bounded_json::value as bounded_value;
pub use bounded_json::{MAX_OVERRIDE_VALUES, MAX_VALUES, TOO_LARGE};
pub use cleanup::{Cleanup, CleanupPolicy};
pub use definitions::{
    DbrpSpec, DefinitionStatus, KapacitorHandler, KapacitorHandlerSpec, KapacitorInhibition,
    KapacitorInhibitionSpec, KapacitorTask, KapacitorTaskSpec, KapacitorTemplate,
    KapacitorTemplateSpec,
};
pub use duration::Duration;
pub use influxdb::{Influxdb, InfluxdbTls, SubscriptionProtocol};
pub use monitoring::{Monitoring, PodMonitoring};
pub use network::{DisruptionBudget, External, NetworkPolicy};
pub use object_refs::{CaConfigMapRef, ConfigMapRef, SecretKeyRef, SecretRef, UsersSecretRef};
pub use pod::{
    AntiAffinity, ClaimPolicy, Image, Load, LoadKind, PodTemplate, PodTemplateMetadata, PullPolicy,
    Storage, UpdateStrategy,
};
pub use service::{Service, ServiceType, TrafficPolicy};
pub use status::{InfluxdbStatus, KapacitorClusterStatus, MemberState, MemberStatus};
pub use tls::{CertManager, IssuerRef, Tls, TlsSecrets};

/// The API group.
pub const GROUP: &str = "kapacitor.dev";

/// A quantity, such as `50m` or `64Mi`.
const QUANTITY: &str = r"^([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[mkMGTPE]|[eE][0-9]+)?$";

/// Maximum number of members.
pub const MAX_REPLICAS: i32 = 100;

/// A highly available Kapacitor cluster, whose members run the same tasks and deduplicate their
/// alerts.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "kapacitor.dev",
    version = "v1alpha1",
    kind = "KapacitorCluster",
    plural = "kapacitorclusters",
    shortname = "kc",
    category = "all",
    category = "kapacitor",
    namespaced,
    derive = "PartialEq",
    status = "KapacitorClusterStatus",
    doc = "A highly available Kapacitor cluster, whose members run the same tasks and deduplicate \
         their alerts.",
    scale(
        spec_replicas_path = ".spec.replicas",
        status_replicas_path = ".status.replicas",
        label_selector_path = ".status.selector"
    ),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.ready"),
    printcolumn(name = "Version", type_ = "string", json_path = ".status.version"),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
    ),
    printcolumn(name = "Problems", type_ = "integer", json_path = ".status.problems"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "ClusterID",
        type_ = "string",
        json_path = ".status.clusterID",
        priority = 1
    ),
    validation = Rule::new(
        "self.metadata.name.size() <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
    )
    .message("metadata.name is used in pod and Service names, so it must be at most 40 \
         characters, contain only a-z, 0-9 and '-', and start with a letter")
)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("self.replicas == 0 || self.stopped || self.alert.redundancy <= self.replicas")
        .message("alert.redundancy must not exceed replicas")
        .field_path(".alert.redundancy")
)]
pub struct KapacitorClusterSpec {
    /// Desired number of members. 0 stops all members but keeps their volumes and membership. You
    /// need at least 3 to tolerate a member failure while another member restarts.
    #[serde(default = "three")]
    #[schemars(range(min = 0, max = MAX_REPLICAS))]
    pub replicas: i32,

    /// Stops all members without removing them. Works like `replicas: 0`, but preserves the replica
    /// count.
    #[serde(default)]
    pub stopped: bool,

    /// Pauses reconciliation, so the operator makes no changes to the cluster. It still cleans up
    /// if the resource is deleted.
    #[serde(default)]
    pub paused: bool,

    /// Container image for the members. Defaults to the release that matches the operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<Image>,

    /// Secrets with credentials for pulling the image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub image_pull_secrets: Vec<SecretRef>,

    /// DNS domain of the Kubernetes cluster, used in member hostnames. Immutable.
    #[serde(default = "cluster_local")]
    #[x_kube(validation = Rule::new("self == oldSelf")
        .message("clusterDomain is immutable because members identify each other by hostname"))]
    #[schemars(length(max = 100), regex(pattern = pattern::NAME))]
    pub cluster_domain: String,

    /// Task placement and gossip settings. Members use gossip for discovery and failure detection.
    #[serde(default)]
    pub cluster: Cluster,

    /// Alert deduplication settings.
    #[serde(default)]
    pub alert: Alert,

    /// HTTP API settings.
    #[serde(default)]
    pub http: Http,

    /// InfluxDB instances that send points to each member, and that tasks query and write to. If
    /// empty, points only arrive through the HTTP API.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(
        merge_strategy = ListMerge::Map(vec!["name".into()]),
        validation = Rule::new("self.size() <= 1 || self.exists_one(i, i.default)")
            .message("exactly one influxdb must have default: true"),
        validation = Rule::new("self.all(i, !has(i.namespaces) || i.namespaces.size() == 0 || (self.size() > 1 && !i.default))")
            .message("the default influxdb cannot have namespaces: add a separate entry with its \
                 own credentials for them")
    )]
    pub influxdb: Vec<Influxdb>,

    /// How InfluxDB instances outside the Kubernetes cluster reach the members.
    #[serde(default)]
    pub external: External,

    /// External URL of the web UI, such as `https://kapacitor.example.com`. Notifications link to
    /// this URL, and silences and acknowledgements are accepted on its hostname.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512), regex(pattern = pattern::EXTERNAL_URL))]
    pub external_url: Option<String>,

    /// The client Service, which load-balances across the members.
    #[serde(default)]
    pub service: Service,

    /// ConfigMaps with tasks, templates, handlers and inhibition rules to load on every member.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 50))]
    pub load: Vec<Load>,

    /// Label selector for KapacitorTasks, KapacitorTemplates, KapacitorHandlers and
    /// KapacitorInhibitions. An empty selector matches all of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_selector: Option<LabelSelector>,

    /// Selects other namespaces whose tasks, templates and handlers run on this cluster. An empty
    /// selector matches all namespaces. The cluster's own namespace must be listed in the operator
    /// chart's `sharedClusterNamespaces`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace_selector: Option<LabelSelector>,

    /// Databases that stream tasks from other namespaces may read, by namespace, such as
    /// `team-a: [telegraf]`. `*` matches all namespaces or all databases. For queries and writes,
    /// see `influxdb[].namespaces`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub namespace_databases: BTreeMap<String, Vec<String>>,

    /// Maximum number of tasks, templates and handlers that each other namespace may run. If a
    /// namespace exceeds the limit, its oldest resources take priority.
    #[serde(default = "two_hundred")]
    #[schemars(schema_with = "limit_schema")]
    pub namespace_limit: u32,

    /// Additional kapacitor.conf options, in TOML. Options managed by the operator (hostname, data
    /// directory, addresses, admin keys and InfluxDB connections) are rejected. Don't put secrets
    /// here.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 65536))]
    pub extra_config: String,

    /// Environment variables for the members. For example, set KAPACITOR_SECTION_OPTION from a
    /// Secret. Variables managed by the operator are rejected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["name".into()]))]
    pub env: Vec<EnvVar>,

    /// ConfigMaps and Secrets to populate environment variables from. `env` and the operator's
    /// variables take precedence.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 50))]
    pub env_from: Vec<EnvFromSource>,

    /// Compute resources for each member. Requests default to 50m of CPU and 64Mi of memory, unless
    /// you set a different request or a lower limit.
    #[serde(default)]
    #[serde(deserialize_with = "quantities_as_text")]
    #[schemars(schema_with = "resources_schema")]
    pub resources: ResourceRequirements,

    /// Persistent storage for each member.
    #[serde(default)]
    pub storage: Storage,

    /// TLS settings for the members.
    #[serde(default)]
    pub tls: Tls,

    /// CA certificates to trust for receivers and InfluxDB, in addition to the public CAs. Changing
    /// the certificates restarts the members.
    #[serde(default, rename = "trustedCA", skip_serializing_if = "Option::is_none")]
    pub trusted_ca: Option<CaConfigMapRef>,

    /// Whether each member needs its own node: Preferred or Required. With Required, a pod stays
    /// pending if there is no free node, or if its local volume is on another member's node.
    #[serde(default)]
    pub anti_affinity: AntiAffinity,

    /// Overrides for the member pods.
    #[serde(default)]
    pub pod_template: PodTemplate,

    /// Rolling update settings.
    #[serde(default)]
    pub update_strategy: UpdateStrategy,

    /// PodDisruptionBudget settings. The budget makes node drains evict one member at a time.
    #[serde(default)]
    pub pod_disruption_budget: DisruptionBudget,

    /// NetworkPolicy settings, which restrict access to the members.
    #[serde(default)]
    pub network_policy: NetworkPolicy,

    /// Prometheus monitoring settings.
    #[serde(default)]
    pub monitoring: Monitoring,

    /// Allows `exec` handlers. Anyone who can define a handler can then run commands in the pods.
    /// The default image contains no other executables.
    #[serde(default)]
    pub allow_exec: bool,
}

impl KapacitorCluster {
    /// The members in the status.
    pub fn recorded_members(&self) -> &[MemberStatus] {
        self.status.as_ref().map_or(&[], |status| &status.members)
    }

    /// `status.influxdb`.
    pub fn recorded_influxdbs(&self) -> &[InfluxdbStatus] {
        self.status.as_ref().map_or(&[], |status| &status.influxdb)
    }
}

impl KapacitorClusterSpec {
    /// `replicas`, or 0 if `stopped` is set.
    pub fn desired_replicas(&self) -> i32 {
        if self.stopped { 0 } else { self.replicas }
    }

    /// The host in `externalUrl`.
    pub fn external_host(&self) -> Option<&str> {
        let (_, rest) = self.external_url.as_ref()?.split_once("://")?;
        rest.split([':', '/']).next()
    }
}

impl Default for KapacitorClusterSpec {
    fn default() -> Self {
        serde_json::from_value(serde_json::json!({})).expect("every field has a default")
    }
}

/// The file names and contents of `crds/` and of the chart's copy.
pub fn files() -> [(String, String); 5] {
    let with_columns = |mut crd: CustomResourceDefinition| {
        let columns = definitions::COLUMNS.map(|column| {
            let [name, type_, json_path] = column.map(str::to_owned);
            CustomResourceColumnDefinition { name, type_, json_path, ..Default::default() }
        });
        crd.spec.versions[0].additional_printer_columns = Some(columns.into());
        crd
    };
    let [tasks, templates, handlers] =
        [KapacitorTask::crd(), KapacitorTemplate::crd(), KapacitorHandler::crd()].map(with_columns);
    [KapacitorCluster::crd(), tasks, templates, handlers, with_columns(KapacitorInhibition::crd())]
        .map(|crd| (format!("{}.yaml", crd.spec.names.plural), yaml(crd)))
}

fn yaml(mut crd: CustomResourceDefinition) -> String {
    let schema =
        crd.spec.versions[0].schema.as_mut().and_then(|schema| schema.open_api_v3_schema.as_mut());
    let status = schema.and_then(|schema| schema.properties.as_mut()?.get_mut("status"));
    // Without a status, kstatus would consider a new resource ready before the operator has seen
    // it.
    status.expect("the resource has a status").default =
        Some(JSON(serde_json::json!({"observedGeneration": -1})));
    let mut crd = serde_yaml::to_value(&crd).expect("a definition is plain data");
    join_wrapped_lines(&mut crd);
    pattern::replace_by_rules(&mut crd);
    let crd = serde_yaml::to_string(&crd).expect("a definition has only string keys");
    format!("# Generated by `kapacitor-operator crds`; `make generated` rewrites it.\n{crd}")
}

/// Puts each paragraph of each description on one line. Descriptions come from doc comments, and
/// `kubectl explain` would show their line breaks in addition to its own.
fn join_wrapped_lines(value: &mut serde_yaml::Value) {
    if let Some(serde_yaml::Value::String(text)) = value.get_mut("description") {
        let paragraphs = text.split("\n\n").map(|paragraph| paragraph.replace('\n', " "));
        *text = paragraphs.collect::<Vec<_>>().join("\n\n");
    }
    match value {
        serde_yaml::Value::Mapping(fields) => fields.values_mut().for_each(join_wrapped_lines),
        serde_yaml::Value::Sequence(items) => items.iter_mut().for_each(join_wrapped_lines),
        _ => {}
    }
}

fn two_hundred() -> u32 {
    200
}

fn three() -> i32 {
    3
}

fn cluster_local() -> String {
    "cluster.local".to_owned()
}

/// Accepts `cpu: 1` like `cpu: "1"`.
fn quantities_as_text<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<ResourceRequirements, D::Error> {
    let mut value = serde_json::Value::deserialize(from)?;
    for group in ["requests", "limits"] {
        for quantity in value[group].as_object_mut().into_iter().flat_map(|all| all.values_mut()) {
            if quantity.is_number() {
                *quantity = serde_json::Value::String(quantity.to_string());
            }
        }
    }
    serde_json::from_value(value).map_err(serde::de::Error::custom)
}

/// Kubernetes does not know the format `uint32`.
fn limit_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "integer", "minimum": 0, "maximum": 100_000})
}

/// A short form of the Kubernetes schema, which has a page of text for each quantity.
///
/// Kubernetes before 1.34 assumes megabytes for an integer or string, whatever its `maxLength`, so
/// the pattern is too costly as a rule. A cheaper rule explains the usual mistake.
fn resources_schema(_: &mut SchemaGenerator) -> Schema {
    let quantities = |what: &str| {
        json_schema!({
            "type": "object",
            "description": what,
            "maxProperties": 16,
            "additionalProperties": {
                "x-kubernetes-int-or-string": true,
                "pattern": QUANTITY,
                "x-kubernetes-validations": [{
                    "rule": "!string(self).endsWith('B')",
                    "message": "must be a size such as 256Mi or 1G, without a B",
                }],
            }
        })
    };
    json_schema!({
        "type": "object",
        "properties": {
            "requests": quantities("Resource requests for each member."),
            "limits": quantities("Resource limits for each member."),
        }
    })
}
