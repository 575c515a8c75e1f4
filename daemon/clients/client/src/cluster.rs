//! `/cluster`: the member list, health checks, and adding and removing members.

use std::collections::BTreeSet;
use std::fmt;

use model::{ClusterId, MemberId};
use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{Client, Error};

/// The cluster as one member sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Cluster {
    pub state: ClusterState,
    /// A standalone member has a cluster id, too.
    pub cluster_id: ClusterId,
    /// The member that responded.
    pub member_id: MemberId,
    #[serde(default)]
    pub version: String,
    #[serde(default)]
    pub ready: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub load_errors: Vec<LoadError>,
    /// All members, including this one. The order is the same on every member.
    pub members: Vec<Member>,
    /// The most recent conflicts, oldest first. Normally empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<Conflict>,
    #[serde(default)]
    pub replication: Replication,
    /// Topics with pending events come first. The list may be truncated: see `topics_total`.
    #[serde(default)]
    pub topics: Vec<TopicOwners>,
    #[serde(default)]
    pub topics_total: usize,
    /// Tasks that run on any member. The list may be truncated: see `tasks_total`.
    #[serde(default)]
    pub tasks: Vec<TaskPlacement>,
    #[serde(default)]
    pub tasks_total: usize,
}

/// Counts of the replicated data on one member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub struct Replication {
    /// Topic handlers and topic deletions.
    pub specs: u64,
    /// Event ids whose state is known.
    pub states: u64,
    /// Markers of delivered events.
    pub done: u64,
    /// Events that await delivery.
    pub pending: u64,
    /// Full syncs completed since the member started.
    pub syncs: u64,
    pub syncs_failed: u64,
    pub conflicts: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicOwners {
    pub topic: String,
    /// The members that deliver the topic's events, in delivery order.
    pub owners: Vec<MemberId>,
    /// Events that await delivery on the member that responded.
    pub pending: u64,
}

/// The members that run a task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskPlacement {
    pub id: String,
    pub runs: Vec<TaskInstance>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskInstance {
    pub member: MemberId,
    /// True once the task's windows have filled on this member.
    pub warm: bool,
}

/// Lets another cluster add the member that issued it.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Invitation {
    pub rpc_address: String,
    /// Proves that an admin of the new member approved the join.
    pub code: String,
}

/// The result of one member's health check: `GET /cluster/check`.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct MemberCheck {
    pub member_id: MemberId,
    /// The member's clock, RFC 3339.
    pub time: String,
    /// Names of its cluster keys.
    #[serde(default)]
    pub key_names: BTreeSet<String>,
    /// True if it uses the key that the cluster generated, because none is configured.
    #[serde(default)]
    pub generated_key: bool,
    #[serde(default)]
    pub ports: Vec<PortCheck>,
    /// `[cluster] share-definitions`
    #[serde(default)]
    pub share_definitions: bool,
}

/// The result of connecting to one port of another member.
#[derive(Clone, Debug, Deserialize)]
pub struct PortCheck {
    pub member: MemberId,
    /// That member's status according to gossip.
    pub status: Status,
    /// `gossip`, `rpc` or `api`.
    pub service: String,
    pub address: String,
    /// `name`: the host does not resolve. `port`: the port is closed, or belongs to something else.
    /// `key`: the member has another cluster key.
    /// `replaced`: a member with another ID, which is in no cluster, has the address.
    /// `udp`: TCP works, but the member's UDP packets do not arrive.
    pub problem: Option<String>,
    pub error: Option<String>,
}

/// A file of the load directory that was rejected. Its previous definition stays in effect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LoadError {
    pub file: String,
    pub error: String,
}

/// An edit that was overridden by a concurrent one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conflict {
    /// `handler`, `topic-deletion`, `template`, `task`, `silence` or `settings`.
    pub kind: String,
    /// Empty if the edit is not about a topic.
    pub topic: String,
    /// The id of the handler, template, task, silence or configuration element.
    pub id: Option<String>,
    pub winner: MemberId,
    pub loser: MemberId,
    /// The overridden content, if known. Never set for settings, which may contain secrets.
    pub lost: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ClusterState {
    /// The member is standalone: it has not joined a cluster, or it was removed.
    Uninitialized,
    Initialized,
}

/// One member as another member sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Member {
    pub id: MemberId,
    /// `host:port`, like the other addresses.
    pub gossip_address: String,
    pub rpc_address: String,
    pub api_address: String,
    /// Always `worker` so far.
    #[serde(default)]
    pub roles: Vec<String>,
    /// `[cluster] zone`; may be empty.
    #[serde(default)]
    pub zone: String,
    /// `[cluster] node`; may be empty.
    #[serde(default)]
    pub node: String,
    pub status: Status,
    /// Time of the last status change, RFC 3339.
    #[serde(default)]
    pub since: String,
    pub version: Option<String>,
    /// `None` while the member is down.
    pub ready: Option<bool>,
    /// Boot generation.
    pub boot: Option<u64>,
    /// Time of the last full sync between the two members, RFC 3339.
    pub last_sync: Option<String>,
    /// True if both had the same data at that time.
    pub digest_equal: Option<bool>,
}

/// The status of a member, in Serf's terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// Responding, or only suspected of having failed.
    Alive,
    /// Shutting down.
    Leaving,
    /// Shut down cleanly.
    Left,
    /// Not responding.
    Failed,
}

impl fmt::Display for ClusterState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl Client {
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn cluster(&self) -> Result<Cluster, Error> {
        self.get(&["cluster"], &[]).await
    }

    /// Makes any member of the cluster connect to every port of every other member.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn check(&self, member: MemberId) -> Result<MemberCheck, Error> {
        self.get(&["cluster", "check"], &[("member", &member.to_string())]).await
    }

    /// Adds the member at `rpc_address` (`host:port`) to this member's cluster. `code` is from the
    /// new member's invitation, if one is needed. Safe to repeat. For admins.
    ///
    /// # Errors
    /// Status 502 if the new member cannot be reached or does not join, 400 if it cannot be added,
    /// and 409 if this member cannot add one now. See also the
    /// [errors of any request](Self#errors).
    pub async fn add_member(&self, rpc_address: &str, code: Option<&str>) -> Result<(), Error> {
        let mut body = json!({"rpc-address": rpc_address});
        if let Some(code) = code {
            body["code"] = code.into();
        }
        self.post(&["cluster", "members"], body).await.map(drop)
    }

    /// For admins.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn invite(&self) -> Result<Invitation, Error> {
        self.call(Method::POST, &["cluster", "invitation"], &[], None).await?.decode()
    }

    /// Puts a member that has started from a backup to work. For admins.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn confirm(&self) -> Result<(), Error> {
        self.call(Method::POST, &["cluster", "confirmation"], &[], None).await.map(drop)
    }

    /// Removes any member, including this one. For admins.
    ///
    /// # Errors
    /// Status 404 if no member has the id. Status 409 if it is the last member, or cannot be
    /// removed now. See also the [errors of any request](Self#errors).
    pub async fn remove_member(&self, id: MemberId) -> Result<(), Error> {
        self.delete(&["cluster", "members", &id.to_string()]).await
    }
}
