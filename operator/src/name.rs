//! Names of the objects, labels and annotations of a cluster.

use std::collections::BTreeMap;

use kube::ResourceExt as _;

use crate::crd::KapacitorCluster;

/// Port of the HTTP API.
pub const HTTP_PORT: i32 = 9092;
/// Port of RPC.
pub const RPC_PORT: i32 = 9091;
/// Port of gossip, UDP and TCP.
pub const GOSSIP_PORT: i32 = 9090;

/// Prefix of the names of subscriptions.
const SUBSCRIPTION: &str = "kapacitor-";

/// Finalizer that keeps the resource until its subscriptions are dropped.
pub const FINALIZER: &str = "kapacitor.dev/cleanup";
/// Annotation of a pod, set by users: `true` replaces its member by a new one with a new volume.
pub const REPLACE: &str = "kapacitor.dev/replace";
/// Annotation of a pod, set by users: `true` updates it without waiting for the other pods.
pub const UPDATE_NOW: &str = "kapacitor.dev/update-now";
/// Annotation of a volume claim, set by the operator: `true` if its member has handed over its data
/// and left the cluster.
pub const HANDED_OVER: &str = "kapacitor.dev/handed-over";
/// Annotation of a volume claim, set by users: `true` removes its member without a handover.
pub const GIVE_UP: &str = "kapacitor.dev/give-up";
/// Annotation of a volume claim: `storageClassName` of the resource when the claim was created. The
/// claim's own field does not tell that, since Kubernetes fills in the default class.
pub const STORAGE_CLASS: &str = "kapacitor.dev/storage-class";
/// Annotation of the resource, set by users: `true` does not wait until subscriptions are dropped.
pub const SKIP_CLEANUP: &str = "kapacitor.dev/skip-subscription-cleanup";
/// Annotation of the resource, set by users: `true` removes a member even if some tasks run only
/// there.
pub const ALLOW_TASK_LOSS: &str = "kapacitor.dev/allow-task-loss";

/// Label that holds the name of the resource.
pub const INSTANCE: &str = "app.kubernetes.io/instance";
/// Label with the name of the application.
pub const APP: &str = "app.kubernetes.io/name";
/// Label with the manager.
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// Label selector for all objects that the operator creates.
pub const MANAGED: &str = "app.kubernetes.io/managed-by=kapacitor-operator";

/// Name of the subscriptions of a member, in `subscription-mode = "server"`.
pub fn subscription(member_id: &str) -> String {
    format!("{SUBSCRIPTION}{member_id}")
}

/// True if an object has this annotation with the value `true`.
pub fn is_set(object: &impl kube::Resource, annotation: &str) -> bool {
    object.annotations().get(annotation).is_some_and(|value| value == "true")
}

/// Labels of pods that users cannot set.
pub const OWN_LABELS: [&str; 3] = [APP, INSTANCE, MANAGED_BY];

/// The names of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Names {
    /// Name of the resource, the StatefulSet and the client Service.
    pub cluster: String,
    pub namespace: String,
    /// DNS domain of Kubernetes.
    pub domain: String,
}

impl Names {
    pub fn from_resource(resource: &KapacitorCluster) -> Self {
        Self {
            cluster: resource.name_any(),
            namespace: resource.namespace().unwrap_or_default(),
            domain: resource.spec.cluster_domain.clone(),
        }
    }

    /// The headless Service that gives each pod its host name.
    pub fn headless(&self) -> String {
        format!("{}-members", self.cluster)
    }

    /// The ConfigMap with kapacitor.conf.
    pub fn config(&self) -> String {
        format!("{}-config", self.cluster)
    }

    /// The Secret with the key that signs changes of membership.
    pub fn admin_key(&self) -> String {
        format!("{}-admin-key", self.cluster)
    }

    /// The Secret with the keys that encrypt traffic between members.
    pub fn cluster_keys(&self) -> String {
        format!("{}-cluster-keys", self.cluster)
    }

    /// The Secret with the token that permits writing points.
    pub fn write_token(&self) -> String {
        format!("{}-write-token", self.cluster)
    }

    /// The Secret that cert-manager writes.
    pub fn certificate(&self) -> String {
        format!("{}-tls", self.cluster)
    }

    pub fn pod(&self, ordinal: i32) -> String {
        format!("{}-{ordinal}", self.cluster)
    }

    pub fn claim(&self, ordinal: i32) -> String {
        format!("data-{}", self.pod(ordinal))
    }

    /// The ordinal in the name of a pod.
    pub fn ordinal(&self, pod: &str) -> Option<i32> {
        let rest = pod.strip_prefix(&self.cluster)?.strip_prefix('-')?;
        rest.parse::<u16>().ok().filter(|ordinal| rest == ordinal.to_string()).map(i32::from)
    }

    /// The host name of the pod called `pod`.
    pub fn host(&self, pod: &str) -> String {
        format!("{pod}.{}.{}.svc.{}", self.headless(), self.namespace, self.domain)
    }

    /// The RPC address of a member, `host:port`.
    pub fn rpc_address(&self, ordinal: i32) -> String {
        format!("{}:{RPC_PORT}", self.host(&self.pod(ordinal)))
    }

    /// The ordinal of the pod with this address, `host:port`; `None` for a host outside the
    /// StatefulSet.
    pub fn ordinal_at(&self, address: &str) -> Option<i32> {
        let (pod, rest) = address.split_once('.')?;
        let service = format!("{}.{}.svc.", self.headless(), self.namespace);
        if rest.starts_with(&service) { self.ordinal(pod) } else { None }
    }

    /// Labels that select the pods.
    pub fn selector(&self) -> BTreeMap<String, String> {
        let pairs = [(APP, "kapacitor"), (INSTANCE, self.cluster.as_str())];
        pairs.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    /// The selector as text, for list requests and the scale subresource.
    pub fn selector_text(&self) -> String {
        let pairs: Vec<String> =
            self.selector().iter().map(|(key, value)| format!("{key}={value}")).collect();
        pairs.join(",")
    }

    /// Labels of all objects.
    pub fn labels(&self) -> BTreeMap<String, String> {
        let mut labels = self.selector();
        labels.insert(MANAGED_BY.to_owned(), "kapacitor-operator".to_owned());
        labels
    }

    /// Makes a URL from the spec usable in the operator's namespace: a host without a dot is a
    /// Service in the cluster's namespace.
    pub fn qualify_url(&self, url: &str) -> String {
        let Some((scheme, rest)) = url.split_once("://") else { return url.to_owned() };
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let (login, place) = authority.split_at(authority.rfind('@').map_or(0, |at| at + 1));
        let (host, port) = place.split_at(place.find(':').unwrap_or(place.len()));
        if host.is_empty() || host.contains(['.', '[']) || host == "localhost" {
            return url.to_owned();
        }
        let namespace = &self.namespace;
        let domain = &self.domain;
        format!("{scheme}://{login}{host}.{namespace}.svc.{domain}{port}{path}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_without_a_dot_is_a_service_beside_the_members() {
        let names = Names {
            cluster: "demo".into(),
            namespace: "ns".into(),
            domain: "cluster.local".into(),
        };
        for (url, expect) in [
            ("http://influxdb:8086", "http://influxdb.ns.svc.cluster.local:8086"),
            ("https://influxdb", "https://influxdb.ns.svc.cluster.local"),
            ("http://influxdb:8086/path", "http://influxdb.ns.svc.cluster.local:8086/path"),
            ("http://influxdb.other:8086", "http://influxdb.other:8086"),
            ("http://10.0.0.1:8086", "http://10.0.0.1:8086"),
            ("http://[::1]:8086", "http://[::1]:8086"),
            ("http://localhost:8086", "http://localhost:8086"),
        ] {
            assert_eq!(names.qualify_url(url), expect);
        }
    }
}
