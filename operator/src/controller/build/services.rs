//! The two Services.

use k8s_openapi::api::core::v1::Service;
use serde_json::{Value, json};

use super::super::desired::Desired;
use crate::name::{GOSSIP_PORT, HTTP_PORT, RPC_PORT};

/// The headless Service. It gives each pod its host name even before the pod is ready, since a
/// member becomes ready by talking to the others.
pub(super) fn headless(desired: &Desired) -> Service {
    super::typed(json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": super::metadata(desired, &desired.names.headless()),
        "spec": {
            "clusterIP": "None",
            "publishNotReadyAddresses": true,
            "selector": desired.names.selector(),
            "ports": [
                port("http", HTTP_PORT, "TCP"),
                port("rpc", RPC_PORT, "TCP"),
                port("gossip", GOSSIP_PORT, "TCP"),
                port("gossip-udp", GOSSIP_PORT, "UDP"),
            ],
        },
    }))
}

/// The Service for clients. Subscriptions use the pods' host names instead, since each member must
/// receive every point.
pub(super) fn service(desired: &Desired) -> Service {
    let options = &desired.spec.service;
    let mut metadata = super::metadata(desired, &desired.names.cluster);
    for (name, value) in &options.labels {
        if metadata["labels"][name].is_null() {
            metadata["labels"][name] = json!(value);
        }
    }
    for (name, value) in &options.annotations {
        metadata["annotations"][name] = json!(value);
    }
    let mut spec = json!({
        "type": options.kind,
        "selector": desired.names.selector(),
        "ports": [port("http", HTTP_PORT, "TCP")],
    });
    if let Some(port) = options.node_port {
        spec["ports"][0]["nodePort"] = json!(port);
    }
    if let Some(policy) = options.external_traffic_policy {
        spec["externalTrafficPolicy"] = json!(policy);
    }
    if let Some(class) = &options.load_balancer_class {
        spec["loadBalancerClass"] = json!(class);
    }
    if !options.load_balancer_source_ranges.is_empty() {
        spec["loadBalancerSourceRanges"] = json!(options.load_balancer_source_ranges);
    }
    super::typed(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}))
}

fn port(name: &str, port: i32, protocol: &str) -> Value {
    json!({"name": name, "port": port, "targetPort": name, "protocol": protocol})
}
