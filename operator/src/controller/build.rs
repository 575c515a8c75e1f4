//! Builds the objects of a cluster from [`Desired`], without I/O. Each kind of object has a file.

mod admin_key;
mod certificate;
mod cluster_keys;
mod config;
mod disruption_budget;
mod environment;
mod mounts;
mod network_policy;
mod overlay;
mod pod;
mod pod_monitor;
mod pod_security;
mod services;
mod stateful_set;
#[cfg(test)]
mod tests;
mod write_token;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use super::desired::Desired;
use crate::optional_kinds::{Certificate, PodMonitor};

pub use admin_key::admin_key;
pub(super) use cluster_keys::KEYS;
pub use cluster_keys::cluster_keys;
pub(super) use config::keep_versions;
pub(super) use environment::{CREDENTIALS, WRITE_TOKENS_FILE};
pub(crate) use mounts::{authority, secret_keys};
pub(super) use pod::{CONFIG_VERSION, CONTAINER, problem as pod_problem, unsafe_field};
pub use write_token::write_token;

/// The objects of a cluster. `None` means that the object must not exist.
#[derive(Clone, Debug, PartialEq)]
pub struct Children {
    /// The members' account, without any right.
    pub account: ServiceAccount,
    /// kapacitor.conf.
    pub config: ConfigMap,
    /// Gives each pod its host name.
    pub headless: Service,
    /// One address for all members.
    pub service: Service,
    pub budget: Option<PodDisruptionBudget>,
    pub network_policy: Option<NetworkPolicy>,
    pub certificate: Option<Certificate>,
    pub pod_monitor: Option<PodMonitor>,
    pub set: StatefulSet,
}

/// Builds all objects. `admin_key` is the public half of the operator's key; `size` is the number
/// of pods.
pub fn children(
    desired: &Desired,
    admin_key: &str,
    size: i32,
    operator_namespace: &str,
) -> Children {
    let (config, version) = config::config_map(desired, admin_key);
    Children {
        account: stateful_set::service_account(desired),
        config,
        headless: services::headless(desired),
        service: services::service(desired),
        budget: disruption_budget::budget(desired),
        network_policy: network_policy::network_policy(desired, operator_namespace),
        certificate: certificate::certificate(desired),
        pod_monitor: pod_monitor::pod_monitor(desired),
        set: stateful_set::stateful_set(desired, size, &version),
    }
}

pub(super) fn hash(content: &impl Serialize) -> u64 {
    let bytes = serde_json::to_vec(content).expect("Kubernetes' objects are JSON");
    xxh3_64(&bytes)
}

/// Metadata of a child.
fn metadata(desired: &Desired, name: &str) -> Value {
    json!({
        "name": name,
        "namespace": desired.names.namespace,
        "labels": desired.names.labels(),
        "ownerReferences": [desired.owner],
    })
}

/// Converts JSON to a typed object. In tests, a field that the type would silently drop is an
/// error.
fn typed<K: DeserializeOwned + Serialize>(value: Value) -> K {
    let typed: K = serde_json::from_value(value.clone()).expect("the object is well formed");
    debug_assert_eq!(
        serde_json::to_value(&typed).expect("Kubernetes' objects are JSON"),
        value,
        "a field is misspelt"
    );
    typed
}
