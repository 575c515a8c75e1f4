//! Volumes grow. Nothing on this Kubernetes makes a volume larger: what is seen is that all
//! claims ask for more, that the StatefulSet is recreated, and that no pod restarts.

use std::collections::BTreeSet;
use std::time::Duration;

use e2e::{holds, until};
use serde_json::json;

use super::lifecycle::THREE;
use super::maintenance::uids;
use crate::cluster::{Cluster, text};
use crate::kubectl::{kubectl_with, list};
use crate::namespace::{Namespace, must};

/// A class like the default one whose volumes may grow.
pub(super) const CLASS: &str = "e2e-growing";

pub(super) fn growing_class() {
    let default = "storageclass.kubernetes.io/is-default-class";
    let mut classes = list(&["storageclass"]).into_iter();
    let mut class = classes
        .find(|class| class["metadata"]["annotations"][default] == "true")
        .expect("there is a default class");
    class["metadata"] = json!({"name": CLASS});
    class["allowVolumeExpansion"] = json!(true);
    must(kubectl_with(&["apply", "-f", "-"], &class.to_string()));
}

/// The sizes that the claims request.
pub(super) fn requested(cluster: &Cluster<'_>) -> BTreeSet<String> {
    let claims = cluster.namespace.list("pvc");
    claims.iter().map(|claim| text(&claim["spec"]["resources"]["requests"]["storage"])).collect()
}

/// The UID of the StatefulSet, and the size that it requests for new volumes.
fn set(cluster: &Cluster<'_>) -> (String, String) {
    let set = cluster.namespace.get("sts", "demo");
    let claim = &set["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"];
    (text(&set["metadata"]["uid"]), text(&claim["storage"]))
}

#[test]
fn volumes_grow_and_no_pod_notices() {
    let namespace = Namespace::new("volumes");
    growing_class();
    let spec = format!("{{replicas: 3, storage: {{size: 64Mi, storageClassName: {CLASS}}}}}");
    let cluster = Cluster::apply(&namespace, &spec);
    cluster.await_sync(3);
    let pods = uids(&cluster);
    let ids = cluster.member_ids(3);
    let (old, _) = set(&cluster);
    cluster.patch(&json!({"storage": {"size": "96Mi"}}));
    until("all claims ask for more, and the set is another one", || {
        let asked = requested(&cluster);
        let (uid, size) = set(&cluster);
        let grown = asked == BTreeSet::from(["96Mi".to_owned()]) && size == "96Mi";
        if grown && uid != old { Ok(()) } else { Err(format!("{asked:?}, set {uid} {size}")) }
    });
    cluster.await_message("Ready", "False", "expanding volume claim");
    holds(Duration::from_secs(8), "no pod was replaced", || {
        let now = uids(&cluster);
        if now == pods { Ok(()) } else { Err(format!("{now:?}, before {pods:?}")) }
    });
    assert_eq!(cluster.member_ids(3), ids);
    let owners = namespace.list("pods");
    let owner = |pod: &serde_json::Value| text(&pod["metadata"]["ownerReferences"][0]["uid"]);
    let owners: BTreeSet<String> = owners.iter().map(owner).collect();
    assert_eq!(owners, BTreeSet::from([set(&cluster).0]), "the new set has taken the pods in");

    // A new member gets the new size, and scaling down still works.
    cluster.scale(4);
    until("a fourth member is in sync", || {
        let seen = cluster.recorded();
        if seen.values().filter(|(state, _)| state == "InSync").count() == 4 {
            Ok(())
        } else {
            Err(format!("{seen:?}"))
        }
    });
    assert_eq!(requested(&cluster), BTreeSet::from(["96Mi".to_owned()]));
    cluster.scale(3);
    cluster.await_pods(3);
}

#[test]
fn where_volumes_cannot_grow_the_status_says_so() {
    let namespace = Namespace::new("volumes-fixed");
    let cluster = Cluster::apply(&namespace, THREE);
    cluster.await_sync(3);
    let pods = uids(&cluster);
    cluster.patch(&json!({"storage": {"size": "96Mi"}}));
    cluster.await_message("Stalled", "True", "allowVolumeExpansion");
    assert_eq!(requested(&cluster), BTreeSet::from(["64Mi".to_owned()]));
    cluster.patch(&json!({"storage": {"size": "64Mi"}}));
    cluster.await_sync(3);
    assert_eq!(uids(&cluster), pods);
}

/// The UID and the class of each claim.
fn claims(cluster: &Cluster<'_>) -> BTreeSet<(String, String)> {
    let claims = cluster.namespace.list("pvc").into_iter();
    claims
        .map(|claim| (text(&claim["metadata"]["uid"]), text(&claim["spec"]["storageClassName"])))
        .collect()
}

#[test]
fn a_typo_in_the_class_can_be_corrected_and_no_volume_is_lost() {
    let namespace = Namespace::new("volumes-typo");
    growing_class();
    let cluster =
        Cluster::apply(&namespace, "{replicas: 2, storage: {size: 64Mi, storageClassName: typo}}");
    cluster.await_claims(2);
    cluster.patch(&json!({"storage": {"storageClassName": CLASS}}));
    cluster.await_sync(2);
    let bound = claims(&cluster);
    assert!(bound.iter().all(|(_, class)| class == CLASS), "{bound:?}");

    // Only the new member waits for the next typo, and then gets the default class.
    let pods = uids(&cluster);
    cluster.patch(&json!({"replicas": 3, "storage": {"storageClassName": "typo"}}));
    cluster.await_claims(3);
    cluster.patch(&json!({"storage": {"storageClassName": null}}));
    cluster.await_sync(3);
    assert!(claims(&cluster).is_superset(&bound), "bound claims stay");
    let now = uids(&cluster);
    assert!(pods.iter().all(|(name, uid)| now[name] == *uid), "{now:?}, before {pods:?}");
}
