//! Leader election: one operator holds a Lease and works; the others wait.
//!
//! Two leaders for a moment do no harm: each reconcile starts from live objects, and each step can
//! be repeated.

use std::time::Duration;

use anyhow::bail;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::{Api, Client};
use kube_lease_manager::{LeaseManager, LeaseManagerBuilder, LeaseManagerError};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Seconds until another operator takes over a lease that is not renewed.
const DURATION: u64 = 15;
/// Seconds before its expiry at which the leader renews the lease.
const GRACE: u64 = 10;

/// A lease that this process holds and renews in the background.
pub(crate) struct Leadership {
    is_leader: watch::Receiver<bool>,
    renewal: JoinHandle<Result<LeaseManager, LeaseManagerError>>,
}

impl Leadership {
    /// Waits until this process holds the lease `name` in its namespace.
    pub(crate) async fn acquire(client: &Client, name: &str) -> anyhow::Result<Self> {
        let pod = std::env::var("POD_NAME").unwrap_or_else(|_| "kapacitor-operator".to_owned());
        // The suffix distinguishes processes in the same pod.
        let identity = format!("{pod}_{:08x}", getrandom::u32()?);
        let build = || {
            LeaseManagerBuilder::new(client.clone(), name)
                .with_namespace(client.default_namespace())
                .with_identity(&identity)
                .with_duration(DURATION)
                .with_grace(GRACE)
                .build()
        };
        let manager = match build().await {
            Ok(manager) => manager,
            // Operators that start together race to create the lease.
            Err(_) => build().await?,
        };
        let (mut is_leader, renewal) = manager.watch().await;
        is_leader.wait_for(|is_leader| *is_leader).await?;
        Ok(Self { is_leader, renewal })
    }

    /// Returns when the lease is lost.
    pub(crate) async fn lost(&mut self) {
        let _ = self.is_leader.wait_for(|is_leader| !is_leader).await;
    }

    /// Frees the lease for the next operator.
    pub(crate) async fn release(self) {
        drop(self.is_leader);
        let _ = self.renewal.await;
    }
}

/// Returns the holder of the lease. Waits for one as long as a takeover can take.
pub(crate) async fn leader(client: &Client, name: &str) -> anyhow::Result<String> {
    let leases = Api::<Lease>::default_namespaced(client.clone());
    for _ in 0..DURATION {
        let spec = leases.get_opt(name).await?.and_then(|lease| lease.spec).unwrap_or_default();
        if let (Some(holder), Some(renewed)) = (spec.holder_identity, spec.renew_time)
            && Timestamp::now() < renewed.0 + SignedDuration::from_secs(DURATION as i64)
        {
            return Ok(holder);
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    bail!("no operator holds lease {name}")
}
