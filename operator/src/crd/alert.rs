//! Gossip, de-duplication of alerts, and the HTTP API.

#![expect(unreachable_pub, reason = "KubeSchema generates a second type inside a function")]

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::duration::Duration;
use super::object_refs::{SecretKeyRef, SecretRef, UsersSecretRef};

/// How members share the tasks, and gossip, by which they find and watch each other.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Cluster {
    /// Number of members that run each task; 0 means all. With 2 or more, a task goes on without
    /// interruption when a member fails. If it is set, more replicas carry more tasks.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1000))]
    pub task_members: i32,
    /// Number of members that receive each gossip message; 0 means 3. More converge faster and use
    /// more bandwidth.
    #[serde(default)]
    #[schemars(range(min = 0, max = 100))]
    pub gossip_members: i32,
    /// Time between gossip messages; 0s means 200ms. From 20ms to 1m.
    #[serde(default = "zero")]
    #[x_kube(
        validation = Rule::new("duration(self) == duration('0s') || (duration(self) >= duration('20ms') && duration(self) <= duration('1m'))")
            .message("cluster.gossipInterval must be 0s, or from 20ms to 1m")
    )]
    pub gossip_interval: Duration,
    /// Time between full exchanges of state with one other member; 0s means 30s. From 1s to 1h.
    #[serde(default = "zero")]
    #[x_kube(
        validation = Rule::new("duration(self) == duration('0s') || (duration(self) >= duration('1s') && duration(self) <= duration('1h'))")
            .message("cluster.gossipSyncInterval must be 0s, or from 1s to 1h")
    )]
    pub gossip_sync_interval: Duration,
    /// Key of a Secret with the keys that encrypt traffic between members: one per line, each 32
    /// bytes in base64 (`kapacitorctl keys generate`). The first encrypts, all decrypt. Changes
    /// need no restart. By default the operator generates one key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys_secret_ref: Option<SecretKeyRef>,
}

/// De-duplication of alerts that several members raise.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Alert {
    /// Number of members that receive an event which they have not raised themselves; 0 means all.
    #[serde(default)]
    #[schemars(range(min = 0, max = 100))]
    pub redundancy: i32,
    /// Time a member gets to deliver an event before the next in line does. From 100ms to 1h.
    #[serde(default = "ten_seconds")]
    #[x_kube(
        validation = Rule::new("duration(self) >= duration('100ms') && duration(self) <= duration('1h')")
            .message("alert.delayPerMember must be from 100ms to 1h")
    )]
    pub delay_per_member: Duration,
    /// Time between full comparisons of the state of topics with the other members. From 1s to 24h.
    #[serde(default = "five_minutes")]
    #[x_kube(
        validation = Rule::new("duration(self) >= duration('1s') && duration(self) <= duration('24h')")
            .message("alert.fullSyncInterval must be from 1s to 24h")
    )]
    pub full_sync_interval: Duration,
}

/// The HTTP API of the members.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("self.authEnabled == has(self.usersSecretRef)")
        .message("http.authEnabled and http.usersSecretRef need each other")
)]
pub struct Http {
    /// Requires a login from `usersSecretRef`. InfluxDB logs in with a token in its subscription.
    #[serde(default)]
    pub auth_enabled: bool,
    /// Secret with the users of all members. Changes need no restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users_secret_ref: Option<UsersSecretRef>,
    /// Secret with the Ed25519 key that signs changes of membership, as PEM in `private-key.pem`.
    /// By default the operator generates one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admin_key_secret_ref: Option<SecretRef>,
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            task_members: 0,
            gossip_members: 0,
            gossip_interval: zero(),
            gossip_sync_interval: zero(),
            keys_secret_ref: None,
        }
    }
}

impl Default for Alert {
    fn default() -> Self {
        Self { redundancy: 0, delay_per_member: ten_seconds(), full_sync_interval: five_minutes() }
    }
}

fn zero() -> Duration {
    Duration::new("0s")
}

fn ten_seconds() -> Duration {
    Duration::new("10s")
}

fn five_minutes() -> Duration {
    Duration::new("5m0s")
}
