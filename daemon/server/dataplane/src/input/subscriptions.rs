//! Maintains this member's subscriptions in every configured InfluxDB.
//!
//! Each `[[influxdb]]` has one task (`syncs`). It runs a pass at start-up, every
//! `subscriptions-sync-interval`, on request, and when the cluster id changes. An unreachable
//! InfluxDB blocks nothing: the pass is retried with backoff, and `/ready` and the metrics report
//! the error.
//!
//! With `disable-subscriptions`, and for InfluxDB 2 and 3, which have no subscriptions, a pass only
//! pings. A login that is no admin cannot subscribe either, which is no error.
//!
//! With UDP, each source has a separate port (`udp_sockets`).
//!
//! Over HTTP, each subscription gets a separate token, so that no one else can write as InfluxDB.
//! Its destination URL is therefore a secret, and is never logged.

mod failed_sends;
mod health;
mod sync_task;
mod syncs;
mod udp_sockets;

use std::collections::BTreeMap;

pub use health::SubscriptionHealth;
use influx::Error;
use model::{ClusterId, MemberId};
use parking_lot::{Mutex, MutexGuard, RwLock};
use platform::config::Config;
use rpc::ClusterState;
pub use syncs::{FirstPasses, SubscriptionSyncs};
use tokio::sync::{mpsc, oneshot};

/// Maximum number of queued requests per InfluxDB. Further callers wait.
const MAX_REQUESTS: usize = 16;

/// The identity that subscriptions are named after.
#[derive(Clone, Copy, Debug)]
pub struct SubscriberIdentity {
    pub cluster: ClusterId,
    pub member: MemberId,
    /// There are other members.
    pub in_cluster: bool,
    /// The member is waiting to join a cluster, and creates no subscriptions until it has.
    pub joining: bool,
}

/// Warns if the configuration asks for a single subscription for the whole cluster.
pub fn warn_of_mode(config: &Config, state: ClusterState) {
    if config.names_cluster_mode && state == ClusterState::Initialized {
        tracing::warn!(
            service = "influxdb",
            "subscription-mode = \"cluster\" is treated as \"server\" in a cluster, because every member needs every point"
        );
    }
}

#[derive(Debug, thiserror::Error)]
enum SyncError {
    #[error(transparent)]
    Influx(#[from] Error),
    #[error("failed to listen on UDP: {0}")]
    Socket(#[from] std::io::Error),
    #[error("the subscription destination is not allowed: {0}")]
    Refused(String),
    #[error("InfluxDB is still sending points to a subscription's previous destination")]
    Stale,
    #[error("another member has subscribed with this address, and may have replaced this one")]
    AddressTaken,
}

/// Receives the result of a pass.
type Answer = oneshot::Sender<Result<(), String>>;

enum SyncRequest {
    /// Run a pass now.
    Pass(Answer),
    /// Drop the subscriptions and end.
    Leave,
}

/// All subscriptions of this member.
pub struct Subscriptions {
    identity: RwLock<SubscriberIdentity>,
    health: Mutex<BTreeMap<String, SubscriptionHealth>>,
    requests: Mutex<BTreeMap<String, mpsc::Sender<SyncRequest>>>,
}

impl Subscriptions {
    pub fn new(identity: SubscriberIdentity) -> Self {
        Self {
            identity: RwLock::new(identity),
            health: Mutex::default(),
            requests: Mutex::default(),
        }
    }

    /// Updates the identity after a cluster change, and triggers a pass.
    pub fn set_cluster(&self, cluster: ClusterId, state: ClusterState, joining: bool) {
        let in_cluster = state == ClusterState::Initialized;
        let member = self.identity().member;
        *self.identity.write() = SubscriberIdentity { cluster, member, in_cluster, joining };
        for ask in self.requests().values() {
            // If the queue is full, a pass will run anyway.
            let _ = ask.try_send(SyncRequest::Pass(oneshot::channel().0));
        }
    }

    /// Runs a pass on every InfluxDB and waits for the results.
    ///
    /// # Errors
    /// The error of the first pass that fails. The remaining InfluxDBs are then not asked for a
    /// pass.
    pub async fn sync_now(&self) -> Result<(), String> {
        let names: Vec<String> = self.requests().keys().cloned().collect();
        for name in names {
            let (answer, answered) = oneshot::channel();
            let Some(ask) = self.requests().get(&name).cloned() else { continue };
            // A sync that is ending will not respond, but its replacement starts with a pass.
            let asked = ask.send(SyncRequest::Pass(answer)).await;
            drop(ask);
            if asked.is_ok()
                && let Ok(result) = answered.await
            {
                result?;
            }
        }
        Ok(())
    }

    fn requests(&self) -> MutexGuard<'_, BTreeMap<String, mpsc::Sender<SyncRequest>>> {
        self.requests.lock()
    }

    fn add(&self, name: &str, ask: mpsc::Sender<SyncRequest>) {
        self.health_mut().insert(name.to_owned(), SubscriptionHealth::default());
        self.requests().insert(name.to_owned(), ask);
    }

    fn remove(&self, name: &str) -> Option<mpsc::Sender<SyncRequest>> {
        self.health_mut().remove(name);
        self.requests().remove(name)
    }

    fn health_mut(&self) -> MutexGuard<'_, BTreeMap<String, SubscriptionHealth>> {
        self.health.lock()
    }

    fn identity(&self) -> SubscriberIdentity {
        *self.identity.read()
    }
}

#[cfg(test)]
mod tests;
