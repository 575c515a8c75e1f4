//! Volume claims: deletes those of removed members, expands those that are too small, and replaces
//! those that wait for a volume of the wrong class.
//!
//! The StatefulSet's `whenScaled: Delete` is not used, since stopping the cluster would then delete
//! all volumes.

use std::collections::BTreeMap;
use std::ops::Range;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt as _;
use kube::api::{DeleteParams, ListParams, Preconditions};
use serde_json::json;

use super::Reconciler;
use super::hand_over::Marks;
use super::objects::name_taken;
use super::snapshot::Snapshot;
use crate::context::Context;
use crate::crd::{ClaimPolicy, MAX_REPLICAS};
use crate::name::{self, Names};
use crate::quantity;
use crate::reason::{Blocker, Failure, Wait, failed_to};

/// The facts about a volume claim that the controller uses.
#[derive(Clone, Debug, Default)]
pub(super) struct Claim {
    pub(super) uid: Option<String>,
    pub(super) resource_version: Option<String>,
    /// True if it has never had a volume, and refers to no data.
    pub(super) is_empty: bool,
    pub(super) marks: Marks,
    pub(super) requested_bytes: Option<u64>,
    /// `None` until the claim is bound.
    pub(super) capacity_bytes: Option<u64>,
}

/// The claims of a cluster by the ordinal of their pod, except those that are being deleted.
pub(super) async fn read_claims(
    context: &Context,
    names: &Names,
) -> Result<BTreeMap<i32, Claim>, Blocker> {
    let api = context.api::<PersistentVolumeClaim>(&names.namespace);
    let claims = api.list(&ListParams::default().labels(&names.selector_text())).await;
    let claims = claims.map_err(failed_to("list volume claims"))?;
    let present = claims.iter().filter(|claim| claim.metadata.deletion_timestamp.is_none());
    let by_ordinal = present.filter_map(|claim| {
        let ordinal = names.ordinal(claim.name_any().strip_prefix("data-")?)?;
        let facts = Claim {
            uid: claim.uid(),
            resource_version: claim.resource_version(),
            is_empty: is_empty(claim),
            marks: Marks {
                has_handed_over: name::is_set(claim, name::HANDED_OVER),
                is_given_up: name::is_set(claim, name::GIVE_UP),
            },
            requested_bytes: requested(claim),
            capacity_bytes: capacity(claim),
        };
        (ordinal < MAX_REPLICAS).then_some((ordinal, facts))
    });
    Ok(by_ordinal.collect())
}

impl Reconciler<'_> {
    /// Deletes unused claims, and expands those in use. Runs only when the members are in sync.
    pub(super) async fn reconcile_claims(&self, snapshot: &Snapshot) -> Result<(), Blocker> {
        let storage = &self.cluster.spec.storage;
        if storage.when_scaled == ClaimPolicy::Delete {
            for ordinal in snapshot.unused_claims() {
                let Claim { uid, resource_version, .. } = snapshot.claims[&ordinal].clone();
                self.delete_claim(ordinal, Preconditions { resource_version, uid }).await?;
            }
        }

        let size = quantity::bytes(&storage.size);
        let in_use = if snapshot.replicas == 0 { MAX_REPLICAS } else { snapshot.replicas };
        let mut result = Ok(());
        for (ordinal, claim) in snapshot.claims.range(..in_use) {
            if claim.capacity_bytes.is_some_and(|capacity| Some(capacity) < size) {
                let name = self.names.claim(*ordinal);
                if claim.requested_bytes < size {
                    result = result.and(self.expand(&name).await);
                }
                let message = format!("expanding volume claim {name} to {}", storage.size);
                result = result.and(Err(Wait::Updating.because(message)));
            }
        }
        result
    }

    /// Fails if the claim has changed since it was read, for example because it has been bound.
    async fn delete_claim(&self, ordinal: i32, unchanged: Preconditions) -> Result<(), Blocker> {
        let name = self.names.claim(ordinal);
        let api = self.context.api::<PersistentVolumeClaim>(&self.names.namespace);
        match api.delete(&name, &DeleteParams::default().preconditions(unchanged)).await {
            Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
            result => result.map(drop).map_err(failed_to(format!("delete volume claim {name}"))),
        }
    }

    async fn expand(&self, name: &str) -> Result<(), Blocker> {
        let size = &self.cluster.spec.storage.size;
        let patch = json!({"spec": {"resources": {"requests": {"storage": size}}}});
        match self.merge::<PersistentVolumeClaim>(name, patch).await {
            Err(kube::Error::Api(status)) if status.code == 403 => Err(Failure::InvalidSpec
                .because(format!(
                    "cannot expand to {size}; the storage class must set allowVolumeExpansion: {}",
                    status.message
                ))),
            result => result.map_err(failed_to(format!("expand volume claim {name}"))),
        }
    }

    /// Deletes claims that wait for a volume of a former class, and their pods. The StatefulSet
    /// must be up to date: it creates both again.
    pub(super) async fn replace_waiting_claims(&self, snapshot: &Snapshot) -> Result<(), Blocker> {
        let class = self.cluster.spec.storage.storage_class_name.as_deref();
        let unscheduled = snapshot.pods.iter().filter(|(_, pod)| pod.node.is_empty());
        let mut result = Ok(());
        for (ordinal, pod) in unscheduled {
            let name = self.names.claim(*ordinal);
            let claim = self.read::<PersistentVolumeClaim>(&name).await?;
            let Some(claim) = claim.filter(|claim| waits_for_other_class(claim, class)) else {
                continue;
            };
            let unchanged =
                Preconditions { uid: claim.uid(), resource_version: claim.resource_version() };
            self.delete_claim(*ordinal, unchanged).await?;
            self.delete::<Pod>(&self.names.pod(*ordinal), pod.uid.clone()).await?;
            result =
                Err(Wait::Updating.because("recreating volume claims with the new storage class"));
        }
        result
    }

    /// Refuses new pods that would mount the claim of another application.
    pub(super) async fn check_claim_names(&self, ordinals: Range<i32>) -> Result<(), Blocker> {
        let api = self.context.api::<PersistentVolumeClaim>(&self.names.namespace);
        for name in ordinals.map(|ordinal| self.names.claim(ordinal)) {
            let claim = api.get_metadata_opt(&name).await;
            let Some(claim) = claim.map_err(failed_to("read a volume claim"))? else { continue };
            if !self
                .names
                .selector()
                .iter()
                .all(|(key, value)| claim.labels().get(key) == Some(value))
            {
                return Err(name_taken(&format!("PersistentVolumeClaim {name}")));
            }
        }
        Ok(())
    }
}

/// True if both StatefulSets request the same size and class for new pods.
pub(super) fn have_same_template(a: &StatefulSet, b: &StatefulSet) -> bool {
    let [a, b] = [a, b].map(|set| {
        let claim = set.spec.as_ref()?.volume_claim_templates.as_ref()?.first()?;
        Some((requested(claim), class_of(claim), specified_class(claim)))
    });
    a == b
}

/// True if a claim is empty, and was made for another class than `class`. `None` is the default
/// class.
fn waits_for_other_class(claim: &PersistentVolumeClaim, class: Option<&str>) -> bool {
    let fits = specified_class(claim) == class || class.is_some() && class_of(claim) == class;
    is_empty(claim) && !fits
}

/// See [`Claim::is_empty`].
fn is_empty(claim: &PersistentVolumeClaim) -> bool {
    let phase = claim.status.as_ref().and_then(|status| status.phase.as_deref());
    // A claim keeps the name of its volume for ever, even if the volume is lost.
    phase == Some("Pending")
        && claim.spec.as_ref().is_some_and(|spec| {
            spec.volume_name.as_deref().is_none_or(str::is_empty)
                && spec.data_source.is_none()
                && spec.data_source_ref.is_none()
                && spec.selector.is_none()
        })
}

fn class_of(claim: &PersistentVolumeClaim) -> Option<&str> {
    claim.spec.as_ref()?.storage_class_name.as_deref()
}

/// See [`name::STORAGE_CLASS`].
fn specified_class(claim: &PersistentVolumeClaim) -> Option<&str> {
    claim.annotations().get(name::STORAGE_CLASS).map(String::as_str)
}

fn requested(claim: &PersistentVolumeClaim) -> Option<u64> {
    let requests = claim.spec.as_ref()?.resources.as_ref()?.requests.as_ref()?;
    quantity::bytes(&requests.get("storage")?.0)
}

/// Bytes of the volume; `None` until the claim is bound.
fn capacity(claim: &PersistentVolumeClaim) -> Option<u64> {
    quantity::bytes(&claim.status.as_ref()?.capacity.as_ref()?.get("storage")?.0)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn only_a_claim_that_never_had_data_is_replaced_for_its_class() {
        let typo = "{storageClassName: fsat}";
        let standard = "{storageClassName: standard}";
        let bound = "{storageClassName: fsat, volumeName: pv}";
        let restored = "{storageClassName: fsat, dataSource: {kind: VolumeSnapshot, name: a}}";
        for (specified, spec, phase, class, expect) in [
            (Some("fsat"), typo, "Pending", Some("fast"), true),
            (Some("fsat"), typo, "Pending", None, true),
            (Some("fsat"), typo, "Pending", Some("fsat"), false),
            (None, "{}", "Pending", Some("fast"), true),
            (None, standard, "Pending", None, false),
            (None, standard, "Pending", Some("standard"), false),
            (Some("fsat"), bound, "Pending", Some("fast"), false),
            (Some("fsat"), bound, "Bound", Some("fast"), false),
            (Some("fsat"), bound, "Lost", Some("fast"), false),
            (Some("fsat"), restored, "Pending", Some("fast"), false),
        ] {
            let claim = json!({
                "metadata": {"annotations": specified.map(|class| json!({name::STORAGE_CLASS: class}))},
                "spec": serde_yaml::from_str::<Value>(spec).expect("YAML"),
                "status": {"phase": phase},
            });
            let got = waits_for_other_class(
                &serde_json::from_value(claim.clone()).expect("a claim"),
                class,
            );
            assert_eq!(got, expect, "{claim} for {class:?}");
        }
    }
}
