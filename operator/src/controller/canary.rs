//! Stops a change of the InfluxDB settings at the first pod, the canary, until its member can
//! use them.
//!
//! Each reconcile derives the hold from the settings, an annotation of the pods, and the
//! fingerprints in the status. `update.rs` applies it.

use std::collections::BTreeSet;
use std::fmt;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::Reconciler;
use super::build::hash;
use super::influxdbs::{self, Reached, SETTINGS_PREFIX};
use super::snapshot::Snapshot;
use crate::reason::{Blocker, Wait};

/// Annotation of the pods with their [`SettingsVersion`].
const ANNOTATION: &str = "kapacitor.dev/influxdb-settings";

/// Identifies the settings of all InfluxDBs in a pod template.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct SettingsVersion {
    /// The number of changes so far. It makes a revert restart all pods: one whose container
    /// restarted during the hold has the old template, but has read the bad settings.
    pub(super) changes: u64,
    pub(super) hash: u64,
}

impl SettingsVersion {
    pub(super) fn from_metadata(metadata: &ObjectMeta) -> Option<Self> {
        let (changes, hash) = metadata.annotations.as_ref()?.get(ANNOTATION)?.split_once('-')?;
        Some(Self { changes: changes.parse().ok()?, hash: u64::from_str_radix(hash, 16).ok()? })
    }

    pub(super) fn mark(self, set: &mut StatefulSet) {
        let metadata = set.spec.get_or_insert_default().template.metadata.get_or_insert_default();
        let annotations = metadata.annotations.get_or_insert_default();
        annotations.insert(ANNOTATION.to_owned(), self.to_string());
    }
}

impl fmt::Display for SettingsVersion {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{:016x}", self.changes, self.hash)
    }
}

/// The InfluxDB settings that the pods should have.
pub(super) struct Rollout {
    pub(super) version: SettingsVersion,
    /// The fingerprint of each entry of `spec.influxdb`.
    fingerprints: Vec<String>,
}

impl Rollout {
    /// Compares the settings with those in use, and makes `reached` forget all others.
    pub(super) fn plan(
        snapshot: &Snapshot,
        fingerprints: Vec<String>,
        reached: &mut Reached,
    ) -> Self {
        let hash = hash(&BTreeSet::from_iter(&fingerprints));
        let changes = match snapshot.settings_version() {
            None => 0,
            Some(live) if live.hash == hash => live.changes,
            Some(live) => live.changes.saturating_add(1),
        };

        reached.retain(|known| !known.starts_with(SETTINGS_PREFIX) || fingerprints.contains(known));
        // There are no earlier settings to protect in a cluster that is new, or was created by an
        // operator without this annotation.
        if changes == 0 {
            reached.extend(fingerprints.iter().cloned());
        }
        Self { version: SettingsVersion { changes, hash }, fingerprints }
    }

    /// The highest pod that has these settings, and whose member responds.
    pub(super) fn canary(&self, snapshot: &Snapshot) -> Option<i32> {
        let mut responding = snapshot.members.keys().copied();
        responding.rfind(|ordinal| {
            snapshot.pods.get(ordinal).is_some_and(|pod| pod.settings == Some(self.version))
        })
    }

    /// The version of the settings, unless a canary has used all of them.
    pub(super) fn untested(&self, reached: &Reached) -> Option<SettingsVersion> {
        let is_tested = self.fingerprints.iter().all(|fingerprint| reached.contains(fingerprint));
        (!is_tested).then_some(self.version)
    }
}

impl Snapshot {
    /// The version in the StatefulSet. While that is recreated, the latest one in its pods.
    fn settings_version(&self) -> Option<SettingsVersion> {
        let Some(set) = &self.set else {
            return self.pods.values().filter_map(|pod| pod.settings).max();
        };
        SettingsVersion::from_metadata(set.spec.as_ref()?.template.metadata.as_ref()?)
    }
}

/// What the InfluxDB settings mean for an update.
#[derive(Default)]
pub(super) struct Hold {
    /// Settings that only the canary, and pods that are down anyway, may get.
    pub(super) untested: Option<SettingsVersion>,
    /// The members that can't alert with their present settings, and are due to get others.
    pub(super) locked_out: BTreeSet<i32>,
    /// The error of the canary, if it has tried the new settings and failed.
    pub(super) blocker: Option<Blocker>,
}

impl Hold {
    /// For a cluster without pods. `set` keeps its version, so that settings which haven't worked
    /// yet are still tested after the next start.
    pub(super) fn stopped(set: &mut StatefulSet, snapshot: &Snapshot) -> Self {
        if let Some(version) = snapshot.settings_version() {
            version.mark(set);
        }
        Self::default()
    }
}

impl Reconciler<'_> {
    /// Has the canary try each changed InfluxDB, and writes the version into `set`.
    pub(super) async fn hold_rollout(
        &self,
        set: &mut StatefulSet,
        snapshot: &Snapshot,
        reached: &mut Reached,
    ) -> Result<Hold, Blocker> {
        let mut fingerprints = Vec::new();
        for influxdb in &self.cluster.spec.influxdb {
            let hash = self.hash_influxdb_settings(influxdb).await?;
            fingerprints.push(format!("{SETTINGS_PREFIX}{hash:016x}"));
        }
        let rollout = Rollout::plan(snapshot, fingerprints, reached);

        let mut blocker = None;
        let entries = self.cluster.spec.influxdb.iter().zip(&rollout.fingerprints);
        if let Some(canary) = rollout.canary(snapshot) {
            for (influxdb, fingerprint) in entries {
                if reached.contains(fingerprint) {
                    continue;
                }
                let test = async {
                    influxdbs::test(influxdb, snapshot, canary, reached).await?;
                    snapshot.check_read_access(influxdb, canary, rollout.version).await
                };
                if let Err(error) = test.await {
                    blocker = Some(Wait::Influxdb.because(format!(
                        "{} can't use the new settings for InfluxDB {}, so the rollout is on \
                         hold; fix or revert the change: {error}",
                        self.names.pod(canary),
                        influxdb.name,
                    )));
                    break;
                }
                reached.insert(fingerprint.clone());
            }
        }

        rollout.version.mark(set);
        let locked_out = snapshot.locked_out(&self.cluster.spec.influxdb, rollout.version).await;
        Ok(Hold { untested: rollout.untested(reached), locked_out, blocker })
    }
}
