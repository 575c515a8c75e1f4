//! Kinds that other projects define. They may not be installed, and the operator has rights to them
//! only if its chart says so.

use std::collections::BTreeMap;

use kube::CustomResource;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A certificate for cert-manager to issue.
#[derive(CustomResource, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "cert-manager.io",
    version = "v1",
    kind = "Certificate",
    namespaced,
    schema = "disabled",
    derive = "PartialEq"
)]
pub struct CertificateSpec {
    /// Written, but never read.
    #[serde(flatten)]
    pub fields: BTreeMap<String, Value>,
}

/// Tells Prometheus Operator which pods to scrape.
#[derive(CustomResource, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "monitoring.coreos.com",
    version = "v1",
    kind = "PodMonitor",
    namespaced,
    schema = "disabled",
    derive = "PartialEq"
)]
pub struct PodMonitorSpec {
    /// Written, but never read.
    #[serde(flatten)]
    pub fields: BTreeMap<String, Value>,
}
