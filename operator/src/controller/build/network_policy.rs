//! The NetworkPolicy. Only members reach ports 9090 and 9091. If the resource lists peers, only
//! they, the members and the operator reach port 9092.

use k8s_openapi::api::networking::v1::NetworkPolicy;
use serde_json::json;

use super::super::desired::Desired;
use crate::crd::SubscriptionProtocol;
use crate::name::{GOSSIP_PORT, HTTP_PORT, RPC_PORT};

/// The ephemeral ports of Linux, which subscriptions over UDP use.
const ANY_PORT: (i32, i32) = (32_768, 60_999);

pub(super) fn network_policy(desired: &Desired, operator_namespace: &str) -> Option<NetworkPolicy> {
    let policy = &desired.spec.network_policy;
    policy.enabled.then(|| {
        let selector = json!({"matchLabels": desired.names.selector()});
        let port = |port: i32, protocol: &str| json!({"port": port, "protocol": protocol});
        let members = json!({
            "from": [{"podSelector": selector}],
            "ports": [
                port(GOSSIP_PORT, "TCP"),
                port(GOSSIP_PORT, "UDP"),
                port(RPC_PORT, "TCP"),
                port(HTTP_PORT, "TCP"),
            ],
        });
        let mut others = json!({"ports": [port(HTTP_PORT, "TCP")]});
        let protocols = desired.spec.influxdb.iter().map(|influxdb| influxdb.subscription_protocol);
        if protocols.into_iter().any(|protocol| protocol == Some(SubscriptionProtocol::Udp)) {
            let (first, last) = ANY_PORT;
            let any = json!({"port": first, "endPort": last, "protocol": "UDP"});
            others["ports"].as_array_mut().expect("a list").push(any);
        }
        if !policy.peers.is_empty() {
            // Any pod can give itself the operator's label, but Kubernetes sets that of the
            // namespace.
            let mut from = vec![json!({
                "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": operator_namespace}},
                "podSelector": {"matchLabels": {"app.kubernetes.io/name": "kapacitor-operator"}},
            })];
            from.extend(policy.peers.iter().map(|peer| json!(peer)));
            others["from"] = json!(from);
        }
        super::typed(json!({
            "apiVersion": "networking.k8s.io/v1",
            "kind": "NetworkPolicy",
            "metadata": super::metadata(desired, &desired.names.cluster),
            "spec": {
                "podSelector": selector,
                "policyTypes": ["Ingress"],
                "ingress": [members, others],
            },
        }))
    })
}
