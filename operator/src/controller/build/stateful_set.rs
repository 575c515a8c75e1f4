//! The StatefulSet: a member per pod, each with its own volume.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ServiceAccount;
use serde_json::{Value, json};

use super::super::desired::Desired;
use super::pod;
use crate::name;

pub(super) fn service_account(desired: &Desired) -> ServiceAccount {
    super::typed(json!({
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": super::metadata(desired, &desired.names.headless()),
        "automountServiceAccountToken": false,
    }))
}

/// `content` is the hash of the configuration; a new one rolls the pods.
pub(super) fn stateful_set(desired: &Desired, size: i32, content: &str) -> StatefulSet {
    let names = &desired.names;
    super::typed(json!({
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": super::metadata(desired, &names.cluster),
        "spec": {
            "serviceName": names.headless(),
            "podManagementPolicy": "Parallel",
            "replicas": size,
            // The operator chooses which pod restarts.
            "updateStrategy": {"type": "OnDelete"},
            "persistentVolumeClaimRetentionPolicy": {
                // The operator deletes the claims of removed members; those of stopped members must
                // stay.
                "whenScaled": "Retain",
                "whenDeleted": desired.spec.storage.when_deleted,
            },
            "selector": {"matchLabels": names.selector()},
            "template": pod::template(desired, content),
            "volumeClaimTemplates": [claim(desired)],
        },
    }))
}

fn claim(desired: &Desired) -> Value {
    let storage = &desired.spec.storage;
    let mut spec = json!({
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": storage.size}},
    });
    let mut metadata = json!({"name": "data", "labels": desired.names.selector()});
    if let Some(class) = &storage.storage_class_name {
        metadata["annotations"][name::STORAGE_CLASS] = json!(class);
        spec["storageClassName"] = json!(class);
    }
    json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": metadata,
        "spec": spec,
    })
}
