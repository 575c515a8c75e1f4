//! The owner of an existing object. The operator changes and deletes only its own objects.

use kube::ResourceExt;

use crate::crd::GROUP;
use crate::name::Names;

/// Owner of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    /// The resource owns it, or it has the operator's labels and no owner, as after `kubectl delete
    /// --cascade=orphan`.
    Ours,
    /// A deleted resource of the same name owned it: Kubernetes is about to delete it, too.
    Former,
    /// Something else.
    Other,
}

impl Owner {
    /// The owner of an object, relative to the resource with these names and this UID.
    pub(super) fn from_object<K: ResourceExt>(live: &K, names: &Names, uid: &str) -> Self {
        let owners = live.owner_references();
        let is_former = || {
            owners.iter().any(|owner| {
                let group = owner.api_version.split('/').next();
                group == Some(GROUP)
                    && owner.kind == "KapacitorCluster"
                    && owner.name == names.cluster
            })
        };
        let has_our_labels =
            || names.labels().iter().all(|(key, value)| live.labels().get(key) == Some(value));
        if owners.iter().any(|owner| owner.uid == uid) || owners.is_empty() && has_our_labels() {
            Self::Ours
        } else if is_former() {
            Self::Former
        } else {
            Self::Other
        }
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Service;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn ours_is_what_the_resource_owns_or_an_operator_made() {
        let owner = |kind: &str, name: &str, uid: &str| {
            let version = if kind == "Deployment" { "apps/v1" } else { "kapacitor.dev/v1alpha1" };
            json!([{"apiVersion": version, "kind": kind, "name": name, "uid": uid}])
        };
        let labels = |by: &str| {
            json!({"app.kubernetes.io/name": "kapacitor", "app.kubernetes.io/instance": "demo",
                "app.kubernetes.io/managed-by": by})
        };
        for (owners, labels, expect) in [
            (owner("KapacitorCluster", "demo", "1"), json!({}), Owner::Ours),
            (owner("KapacitorCluster", "demo", "0"), labels("kapacitor-operator"), Owner::Former),
            (owner("KapacitorCluster", "other", "2"), json!({}), Owner::Other),
            (owner("Deployment", "demo", "3"), labels("kapacitor-operator"), Owner::Other),
            (Value::Null, labels("kapacitor-operator"), Owner::Ours),
            (Value::Null, labels("Helm"), Owner::Other),
            (Value::Null, Value::Null, Owner::Other),
        ] {
            let meta = json!({"name": "demo", "ownerReferences": owners, "labels": labels});
            let service: Service =
                serde_json::from_value(json!({"metadata": meta})).expect("it is one");
            let cluster = "demo".to_owned();
            let namespace = "ns".to_owned();
            let names = Names { cluster, namespace, domain: String::new() };
            assert_eq!(Owner::from_object(&service, &names, "1"), expect, "{meta}");
        }
    }
}
