//! The result of each InfluxDB's passes, for `/ready`, the metrics and the list of problems.

use std::collections::{BTreeMap, BTreeSet};

use model::Dbrp;

use super::{Subscriptions, SyncError};

/// The state of one InfluxDB's subscriptions.
#[derive(Clone, Debug, Default)]
pub struct SubscriptionHealth {
    /// The error of the last pass.
    pub trouble: Option<String>,
    /// The number of our subscriptions after the last successful pass.
    pub linked: usize,
    /// True if the last successful pass found that this InfluxDB, login or configuration has no
    /// subscriptions.
    pub is_query_only: bool,
    pub passes: u64,
    pub failures: u64,
    /// Databases and retention policies whose points InfluxDB fails to send here.
    pub(super) unheard: Vec<String>,
}

impl Subscriptions {
    /// The state of each InfluxDB, by name.
    pub fn health(&self) -> BTreeMap<String, SubscriptionHealth> {
        self.health_mut().clone()
    }

    /// Databases and retention policies whose points InfluxDB fails to send here.
    pub fn unheard(&self) -> Vec<String> {
        self.health_mut().values().flat_map(|health| health.unheard.clone()).collect()
    }

    pub(super) fn note(&self, name: &str, result: &Result<BTreeSet<Dbrp>, SyncError>) {
        let mut all = self.health_mut();
        // A sync that is ending has no entry.
        let Some(health) = all.get_mut(name) else { return };
        match result {
            Ok(linked) => {
                if health.trouble.take().is_some() {
                    tracing::info!(service = "influxdb", cluster = name, "relinked subscriptions");
                }
                health.passes += 1;
                health.linked = linked.len();
            }
            Err(error) => {
                health.failures += 1;
                let text = error.to_string();
                if health.trouble.as_ref() != Some(&text) {
                    tracing::warn!(
                        service = "influxdb",
                        cluster = name,
                        error = %text,
                        "failed to link subscriptions, retrying"
                    );
                }
                health.trouble = Some(text);
            }
        }
    }
}
