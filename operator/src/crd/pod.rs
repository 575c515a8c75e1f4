//! The pods of a cluster: image, load directory, volume and template.

#![expect(unreachable_pub, reason = "KubeSchema generates a second type inside a function")]

use std::collections::BTreeMap;

use kube::KubeSchema;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::bounded_json;
use super::object_refs::ConfigMapRef;
use super::pattern;

/// Container image for the members.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("!(has(self.tag) && has(self.digest))")
        .message("image.tag and image.digest are mutually exclusive")
)]
pub struct Image {
    /// Image repository, including the registry but not the tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 255), regex(pattern = pattern::REPOSITORY))]
    pub repository: Option<String>,
    /// Image tag. Defaults to the operator's version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128), regex(pattern = pattern::TAG))]
    pub tag: Option<String>,
    /// Image digest to use instead of a tag: `sha256:` followed by 64 hexadecimal digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 100), regex(pattern = pattern::DIGEST))]
    pub digest: Option<String>,
    /// Image pull policy: Always, IfNotPresent or Never.
    #[serde(default)]
    pub pull_policy: PullPolicy,
}

/// When an image is pulled.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum PullPolicy {
    Always,
    #[default]
    IfNotPresent,
    Never,
}

/// Files to add to every member's load directory.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Load {
    /// ConfigMap whose keys are file names, such as `cpu.tick` or `pager.yaml`. Changes reach all
    /// members without a restart. If several ConfigMaps of the same kind contain the same key, the
    /// last one wins.
    pub config_map_ref: ConfigMapRef,
    /// What the ConfigMap contains: tasks, templates, handlers or inhibitions.
    pub kind: LoadKind,
}

/// The content of a ConfigMap in `load`, and the name of its directory.
#[derive(
    JsonSchema, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize,
)]
#[serde(rename_all = "lowercase")]
pub enum LoadKind {
    /// Scripts, and YAML or JSON that makes tasks of templates.
    Tasks,
    /// Scripts with variables.
    Templates,
    /// Handlers of topics, YAML or JSON.
    Handlers,
    /// Inhibition rules, YAML or JSON.
    Inhibitions,
}

impl LoadKind {
    /// All, in the order in which members load them.
    pub const ALL: [Self; 4] = [Self::Inhibitions, Self::Templates, Self::Tasks, Self::Handlers];

    /// The folder.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Tasks => "tasks",
            Self::Templates => "templates",
            Self::Handlers => "handlers",
            Self::Inhibitions => "inhibitions",
        }
    }
}

/// The volume of a member: identity, definitions, pending events.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Storage {
    /// Size of each member's volume. Existing volumes are expanded if the storage class sets
    /// allowVolumeExpansion. Volumes never shrink, so a smaller size only applies to new ones.
    #[serde(default = "eight_gibibytes")]
    #[schemars(length(max = 20), regex(pattern = pattern::SIZE))]
    pub size: String,
    /// Storage class name. Defaults to the Kubernetes cluster's default class. Changes apply to new
    /// members, and to members still waiting for their first volume. Existing volumes keep their
    /// class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub storage_class_name: Option<String>,
    /// What happens to a member's volume when you scale down: Delete or Retain. Stopping the
    /// cluster with `replicas: 0` doesn't remove any members.
    #[serde(default)]
    pub when_scaled: ClaimPolicy,
    /// What happens to the volumes when the resource is deleted: Delete or Retain. With Retain, a
    /// new resource with the same name gets the same members back.
    #[serde(default = "retain")]
    pub when_deleted: ClaimPolicy,
}

/// Retention policy for volumes.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClaimPolicy {
    /// Delete it.
    #[default]
    Delete,
    /// Keep it.
    Retain,
}

/// Whether members may share a node.
#[derive(JsonSchema, Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum AntiAffinity {
    /// Members are spread over the nodes where possible.
    #[default]
    Preferred,
    /// Two members never run on the same node.
    Required,
}

/// Overrides for the pods that the operator creates.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PodTemplate {
    /// Labels and annotations to add.
    #[serde(default)]
    pub metadata: PodTemplateMetadata,
    /// A PodSpec to merge into the generated one. Lists of named entries, such as containers and
    /// volumes, are merged by name, and other lists are replaced. The member's container is named
    /// `kapacitord`. Fields that the operator depends on (command, hostname, and its own volumes
    /// and environment variables) are rejected. Settings that give access to the node (privileges,
    /// host paths, host namespaces, `nodeName` and other ServiceAccounts) are also rejected, unless
    /// the operator chart allows them.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    #[serde(deserialize_with = "bounded_json::value")]
    #[schemars(schema_with = "pod_spec_schema")]
    pub spec: Value,
}

/// Labels and annotations.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PodTemplateMetadata {
    /// Labels to add.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 100))]
    pub labels: BTreeMap<String, String>,
    /// Annotations to add.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 100))]
    pub annotations: BTreeMap<String, String>,
}

/// Pods that are down are updated at once. Working pods are updated one at a time, from the highest
/// ordinal to the lowest, and only while all other pods are ready.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UpdateStrategy {
    /// Pauses the rolling update, so no more pods are updated.
    #[serde(default)]
    pub paused: bool,
    /// Only pods with this ordinal or higher are updated. Use this to try a change on a few pods
    /// first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 100))]
    pub partition: Option<i32>,
}

impl UpdateStrategy {
    /// The lowest ordinal that is updated.
    pub fn lowest_updated(&self) -> i32 {
        if self.paused { super::MAX_REPLICAS } else { self.partition.unwrap_or(0) }
    }
}

impl Default for Storage {
    fn default() -> Self {
        Self {
            size: eight_gibibytes(),
            storage_class_name: None,
            when_scaled: ClaimPolicy::default(),
            when_deleted: retain(),
        }
    }
}

/// Avoids repeating the whole schema of a pod. Mistakes show as the reason `InvalidSpec`.
fn pod_spec_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

fn retain() -> ClaimPolicy {
    ClaimPolicy::Retain
}

fn eight_gibibytes() -> String {
    "8Gi".to_owned()
}
