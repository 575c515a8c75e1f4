//! Volume claims: deletes those of removed members, and expands those that are too small.
//!
//! The StatefulSet's `whenScaled: Delete` is not used, since stopping the cluster would then delete
//! all volumes.

use std::ops::Range;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt as _;
use kube::api::ListParams;
use serde_json::json;

use super::Reconciler;
use super::objects::name_taken;
use super::snapshot::Snapshot;
use crate::crd::ClaimPolicy;
use crate::quantity;
use crate::reason::{Outcome, Reason, failed_to};

impl Reconciler<'_> {
    /// Runs only when exactly the desired members are in sync, so claims with higher ordinals are
    /// unused.
    pub(super) async fn reconcile_claims(&self, snapshot: &Snapshot) -> Result<(), Outcome> {
        let storage = &self.cluster.spec.storage;
        let size = quantity::bytes(&storage.size);
        let api = self.context.api::<PersistentVolumeClaim>(&self.names.namespace);
        let claims = api.list(&ListParams::default().labels(&self.names.selector_text())).await;
        let mut result = Ok(());
        for claim in claims.map_err(failed_to("list volume claims"))? {
            let name = claim.name_any();
            let ordinal = name.strip_prefix("data-").and_then(|pod| self.names.ordinal(pod));
            let Some(ordinal) = ordinal.filter(|_| claim.metadata.deletion_timestamp.is_none())
            else {
                continue;
            };
            if snapshot.replicas > 0 && ordinal >= snapshot.replicas {
                if storage.when_scaled == ClaimPolicy::Delete {
                    self.delete::<PersistentVolumeClaim>(&name, claim.uid()).await?;
                }
            } else if capacity(&claim).is_some_and(|capacity| Some(capacity) < size) {
                if requested(&claim) < size {
                    result = result.and(self.expand(&name).await);
                }
                let message = format!("expanding volume claim {name} to {}", storage.size);
                result = result.and(Err(Reason::Updating.because(message)));
            }
        }
        result
    }

    async fn expand(&self, name: &str) -> Result<(), Outcome> {
        let size = &self.cluster.spec.storage.size;
        let patch = json!({"spec": {"resources": {"requests": {"storage": size}}}});
        match self.merge::<PersistentVolumeClaim>(name, patch).await {
            Err(kube::Error::Api(status)) if status.code == 403 => Err(Reason::InvalidSpec
                .because(format!(
                    "cannot expand to {size}; the storage class needs allowVolumeExpansion: {}",
                    status.message
                ))),
            result => result.map_err(failed_to(format!("expand volume claim {name}"))),
        }
    }

    /// Refuses new pods that would mount the claim of another application.
    pub(super) async fn check_claim_names(&self, ordinals: Range<i32>) -> Result<(), Outcome> {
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

/// Bytes that a StatefulSet requests for new pods.
pub(super) fn template_size(set: &StatefulSet) -> Option<u64> {
    requested(set.spec.as_ref()?.volume_claim_templates.as_ref()?.first()?)
}

fn requested(claim: &PersistentVolumeClaim) -> Option<u64> {
    let requests = claim.spec.as_ref()?.resources.as_ref()?.requests.as_ref()?;
    quantity::bytes(&requests.get("storage")?.0)
}

/// Bytes of the volume; `None` until the claim is bound.
fn capacity(claim: &PersistentVolumeClaim) -> Option<u64> {
    quantity::bytes(&claim.status.as_ref()?.capacity.as_ref()?.get("storage")?.0)
}
