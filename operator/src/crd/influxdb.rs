//! The InfluxDBs of a cluster.

#![expect(unreachable_pub, reason = "KubeSchema generates a second type inside a function")]

use std::collections::BTreeMap;

use kube::KubeSchema;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::cleanup::Cleanup;
use super::duration::Duration;
use super::object_refs::SecretRef;
use super::pattern;
use super::tls::Tls;

/// One InfluxDB. Each member subscribes for itself, so that each receives every point.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Influxdb {
    /// Name used in scripts.
    #[schemars(length(max = 100), regex(pattern = pattern::KEY))]
    pub name: String,
    /// URLs; the next is used when one fails. Each starts with http:// or https://. Do not include
    /// a user or password.
    #[schemars(
        length(min = 1, max = 16),
        inner(length(max = 500), regex(pattern = pattern::INFLUXDB_URL))
    )]
    pub urls: Vec<String>,
    /// Makes this the InfluxDB of scripts that do not name one. Not needed if there is only one.
    #[serde(default)]
    pub default: bool,
    /// Secret in the same namespace with the keys `influxdb-user` and `influxdb-password`, or
    /// `influxdb-token`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<SecretRef>,
    /// Other namespaces whose tasks query and write only through this entry, so that InfluxDB
    /// decides by its login what they may do. `*` stands for all that no entry names. Members do
    /// not subscribe through such an entry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 1000), inner(length(min = 1, max = 63)))]
    pub namespaces: Vec<String>,
    /// CA and client certificate for https.
    #[serde(default)]
    pub tls: InfluxdbTls,
    /// Protocol of the subscriptions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subscription_protocol: Option<SubscriptionProtocol>,
    /// Databases to subscribe to, each with its retention policies. Empty: all.
    #[serde(default)]
    #[schemars(schema_with = "subscriptions_schema")]
    #[x_kube(
        validation = Rule::new("self.all(db, db.matches('^[^\\\\x00-\\\\x1f\\\\x7f]+$'))")
            .message("names of databases must not be empty or hold control characters")
    )]
    pub subscriptions: BTreeMap<String, Vec<String>>,
    /// Databases never to subscribe to, each with its retention policies.
    #[serde(default)]
    #[schemars(schema_with = "subscriptions_schema")]
    #[x_kube(
        validation = Rule::new("self.all(db, db.matches('^[^\\\\x00-\\\\x1f\\\\x7f]+$'))")
            .message("names of databases must not be empty or hold control characters")
    )]
    pub excluded_subscriptions: BTreeMap<String, Vec<String>>,
    /// Time between checks for new databases and missing subscriptions; 0s means 1m.
    #[serde(default = "one_minute")]
    #[x_kube(
        validation = Rule::new("duration(self) == duration('0s') || (duration(self) >= duration('1s') && duration(self) <= duration('24h'))")
            .message("subscriptionsSyncInterval must be 0s, or from 1s to 24h")
    )]
    pub subscriptions_sync_interval: Duration,
    /// Cleanup of the subscriptions of removed members.
    #[serde(default)]
    pub cleanup: Cleanup,
}

impl Influxdb {
    /// False for the entry of other namespaces: only an admin of InfluxDB may subscribe.
    pub fn subscribes(&self) -> bool {
        self.namespaces.is_empty()
    }
}

/// TLS settings for an InfluxDB.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InfluxdbTls {
    /// Secret with the only CA to trust, in `ca.crt`. By default the public CAs and `trustedCA` are
    /// trusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretRef>,
    /// Secret with a client certificate, in `tls.crt` and `tls.key`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_secret_ref: Option<SecretRef>,
    /// Skips verification of the server's certificate. Anyone on the path can then read and change
    /// the traffic.
    #[serde(default)]
    pub insecure_skip_verify: bool,
}

/// Protocol of the subscriptions: http, https or udp. The default is https if the HTTP API uses
/// TLS, else http. udp is cheapest for InfluxDB, but silently loses points while a member is busy
/// or down, and InfluxDB must reach the pods on any port.
#[derive(JsonSchema, Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SubscriptionProtocol {
    /// Plain.
    Http,
    /// With TLS.
    Https,
    /// Unencrypted packets, without a login.
    Udp,
}

impl SubscriptionProtocol {
    /// The protocol of the members' HTTP API.
    pub fn from_tls(tls: &Tls) -> Self {
        if tls.api.is_some() { Self::Https } else { Self::Http }
    }

    /// As kapacitor.conf writes it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Https => "https",
            Self::Udp => "udp",
        }
    }
}

/// Names end up quoted in InfluxQL and TOML; control characters are rejected.
fn subscriptions_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "maxProperties": 100,
        "additionalProperties": {
            "type": "array",
            "description": "Retention policies.",
            "maxItems": 100,
            "items": {"type": "string", "maxLength": 200, "pattern": "^[^\\x00-\\x1f\\x7f]+$"}
        }
    })
}

fn one_minute() -> Duration {
    Duration::new("1m")
}
