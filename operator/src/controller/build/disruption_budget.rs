//! The PodDisruptionBudget: a drain of nodes stops one member at a time.

use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use serde_json::json;

use super::super::desired::Desired;

/// A single member gets no budget, since that would block draining its node.
pub(super) fn budget(desired: &Desired) -> Option<PodDisruptionBudget> {
    let expected = desired.spec.pod_disruption_budget.enabled && desired.spec.replicas > 1;
    expected.then(|| {
        super::typed(json!({
            "apiVersion": "policy/v1",
            "kind": "PodDisruptionBudget",
            "metadata": super::metadata(desired, &desired.names.cluster),
            "spec": {
                "maxUnavailable": 1,
                // Members that cannot start must not block a drain.
                "unhealthyPodEvictionPolicy": "AlwaysAllow",
                "selector": {"matchLabels": desired.names.selector()},
            },
        }))
    })
}
