//! Monitoring of the members.

#![expect(unreachable_pub, reason = "KubeSchema generates a second type inside a function")]

use std::collections::BTreeMap;

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::duration::Duration;
use super::object_refs::SecretRef;

/// Monitoring of the members.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Monitoring {
    /// A PodMonitor for Prometheus Operator.
    #[serde(default)]
    pub pod_monitor: PodMonitoring,
}

/// Lets Prometheus Operator scrape the members.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodMonitoring {
    /// Creates a PodMonitor that matches the TLS settings.
    #[serde(default)]
    pub enabled: bool,
    /// Labels by which Prometheus selects it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 50))]
    pub labels: BTreeMap<String, String>,
    /// Time between scrapes.
    #[serde(default = "half_a_minute")]
    #[x_kube(
        validation = Rule::new("duration(self) >= duration('1s') && duration(self) <= duration('24h')")
            .message("podMonitor.interval must be from 1s to 24h")
    )]
    pub interval: Duration,
    /// Secret with the keys `username` and `password`: the login of Prometheus where
    /// `http.authEnabled` is set. Its user needs the permission read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login_secret_ref: Option<SecretRef>,
}

impl Default for PodMonitoring {
    fn default() -> Self {
        Self {
            enabled: false,
            labels: BTreeMap::new(),
            interval: half_a_minute(),
            login_secret_ref: None,
        }
    }
}

fn half_a_minute() -> Duration {
    Duration::new("30s")
}
