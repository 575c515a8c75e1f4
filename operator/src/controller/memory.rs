//! What the operator remembers of a cluster between reconciles. None of it is essential: a restart
//! loses it.

use std::collections::BTreeMap;
use std::sync::Arc;

use influx::Settings;
use k8s_openapi::ByteString;
use kube::ResourceExt as _;
use parking_lot::Mutex;

use crate::context::Context;
use crate::crd::KapacitorCluster;

#[derive(Default)]
pub(super) struct Memory {
    /// By kind and name: a hash of what was last applied, and of the object that resulted.
    pub(super) applied: Mutex<BTreeMap<(String, String), u64>>,
    /// The last settings that were read for each InfluxDB, by its URLs. When a namespace is
    /// deleted, its Secrets usually go before the subscriptions are dropped.
    pub(super) logins: Mutex<BTreeMap<Vec<String>, Settings>>,
    /// The data of the generated Secret with the keys of the cluster, to put it back if it is
    /// deleted.
    pub(super) cluster_keys: Mutex<Option<BTreeMap<String, ByteString>>>,
    /// Likewise for the generated Secret with the write token.
    pub(super) write_token: Mutex<Option<BTreeMap<String, ByteString>>>,
    /// The revision of the rolling update whose start was announced, and whose end was not.
    pub(super) rolling_to: Mutex<Option<String>>,
}

/// The memories of all clusters, by UID.
#[derive(Default)]
pub(super) struct Memories(Mutex<BTreeMap<Option<String>, Arc<Memory>>>);

impl Memories {
    /// The memory of a cluster. When a cluster is new, the memories of deleted ones are dropped.
    pub(super) fn for_cluster(&self, cluster: &KapacitorCluster, context: &Context) -> Arc<Memory> {
        let mut all = self.0.lock();
        if !all.contains_key(&cluster.metadata.uid) {
            let clusters = context.clusters();
            let kept = clusters.iter().filter_map(|cluster| all.remove_entry(&cluster.uid()));
            *all = kept.collect();
        }
        all.entry(cluster.uid()).or_default().clone()
    }
}
