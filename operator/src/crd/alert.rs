//! Gossip, de-duplication of alerts, and the HTTP API.

#![expect(unreachable_pub, reason = "KubeSchema generates a second type inside a function")]

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::duration::Duration;
use super::object_refs::{SecretKeyRef, SecretRef, UsersSecretRef};

/// Task placement and gossip settings. Members use gossip for discovery and failure detection.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Cluster {
    /// Number of members that run each task. 0 means all members. With 2 or more, a task continues
    /// without interruption when a member fails. When this is set, adding replicas lets the cluster
    /// run more tasks.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1000))]
    pub task_members: i32,
    /// Number of members that each gossip message is sent to. 0 means 3. Higher values converge
    /// faster but use more bandwidth.
    #[serde(default)]
    #[schemars(range(min = 0, max = 100))]
    pub gossip_members: i32,
    /// Interval between gossip messages, from 20ms to 1m. 0s means 200ms.
    #[serde(default = "zero")]
    #[x_kube(
        validation = Rule::new("duration(self) == duration('0s') || (duration(self) >= duration('20ms') && duration(self) <= duration('1m'))")
            .message("cluster.gossipInterval must be 0s, or between 20ms and 1m")
    )]
    pub gossip_interval: Duration,
    /// Interval between full state syncs with another member, from 1s to 1h. 0s means 30s.
    #[serde(default = "zero")]
    #[x_kube(
        validation = Rule::new("duration(self) == duration('0s') || (duration(self) >= duration('1s') && duration(self) <= duration('1h'))")
            .message("cluster.gossipSyncInterval must be 0s, or between 1s and 1h")
    )]
    pub gossip_sync_interval: Duration,
    /// Secret key that holds the encryption keys for traffic between members. List one key per
    /// line, each 32 bytes and base64-encoded (see `kapacitorctl keys generate`). The first key is
    /// used to encrypt, and all keys can decrypt. Changes don't require a restart. By default, the
    /// operator generates a key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys_secret_ref: Option<SecretKeyRef>,
}

/// Alert deduplication settings.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Alert {
    /// Number of members that receive a copy of an event that they didn't raise themselves. 0 means
    /// all members.
    #[serde(default)]
    #[schemars(range(min = 0, max = 100))]
    pub redundancy: i32,
    /// How long a member has to deliver an event before the next member takes over, from 100ms to
    /// 1h.
    #[serde(default = "ten_seconds")]
    #[x_kube(
        validation = Rule::new("duration(self) >= duration('100ms') && duration(self) <= duration('1h')")
            .message("alert.delayPerMember must be between 100ms and 1h")
    )]
    pub delay_per_member: Duration,
    /// Interval between full syncs of topic state with the other members, from 1s to 24h.
    #[serde(default = "five_minutes")]
    #[x_kube(
        validation = Rule::new("duration(self) >= duration('1s') && duration(self) <= duration('24h')")
            .message("alert.fullSyncInterval must be between 1s and 24h")
    )]
    pub full_sync_interval: Duration,
}

/// HTTP API settings.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("self.authEnabled == has(self.usersSecretRef)")
        .message("http.authEnabled and http.usersSecretRef must be set together")
)]
pub struct Http {
    /// Enables the users in `usersSecretRef`, and requires authentication for `/metrics` and
    /// `kubectl port-forward` too. InfluxDB authenticates with a token in its subscription.
    #[serde(default)]
    pub auth_enabled: bool,
    /// Secret that defines the users for all members. Changes don't require a restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub users_secret_ref: Option<UsersSecretRef>,
    /// Secret with the token that writers send, in `token`, and the tokens that members accept, one
    /// per line in `accepted-tokens`. By default, the operator generates the Secret
    /// `NAME-write-token`. Changes don't require a restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_token_secret_ref: Option<SecretRef>,
    /// Secret with the Ed25519 key that signs membership changes, PEM-encoded in `private-key.pem`.
    /// By default, the operator generates one.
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
