//! Environment variables of the members: per-member values, secrets, and the user's variables.

use serde_json::{Value, json};

use super::super::desired::Desired;
use super::config::FILE;
use super::mounts::{CONFIG_DIR, tls_file, write_tokens_file};
use crate::crd::Influxdb;
use crate::name::HTTP_PORT;

/// Label that Kubernetes gives each pod of a set.
const INDEX_LABEL: &str = "metadata.labels['apps.kubernetes.io/pod-index']";
/// Label that Kubernetes 1.35 and later copy from the node. Without it, the variable is empty.
const ZONE_LABEL: &str = "metadata.labels['topology.kubernetes.io/zone']";
/// The options of an InfluxDB that come from its Secret, each with its key there.
pub(in super::super) const CREDENTIALS: [(&str, &str); 3] =
    [("USERNAME", "influxdb-user"), ("PASSWORD", "influxdb-password"), ("TOKEN", "influxdb-token")];
/// Sets `[auth] write-tokens-file`. Older images ignore an unknown variable, but not an unknown option.
pub(in super::super) const WRITE_TOKENS_FILE: &str = "KAPACITOR_AUTH_WRITE_TOKENS_FILE";

/// The variables of the member's container. Later ones can refer to earlier ones.
pub(super) fn environment(desired: &Desired) -> Vec<Value> {
    let host = desired.names.host("$(POD_NAME)");
    let mut all = vec![
        json!({"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}),
        json!({"name": "KAPACITOR_HOSTNAME", "value": host}),
        json!({"name": "KAPACITOR_CONFIG_PATH", "value": format!("{CONFIG_DIR}/{FILE}")}),
        json!({"name": "KAPACITOR_CLUSTER_ZONE", "valueFrom": {"fieldRef": {"fieldPath": ZONE_LABEL}}}),
        json!({"name": "KAPACITOR_CLUSTER_NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}),
        json!({"name": WRITE_TOKENS_FILE, "value": write_tokens_file()}),
    ];
    if desired.spec.tls.api.is_some() {
        // For `kapacitorctl` and `kapacitor` in the pod.
        let url = format!("https://$(KAPACITOR_HOSTNAME):{HTTP_PORT}");
        all.push(json!({"name": "KAPACITOR_URL", "value": url}));
        all.push(json!({"name": "KAPACITOR_CA_CERT", "value": tls_file("ca.crt")}));
    }
    if let Some((host, port)) = desired.spec.external.address("$(POD_INDEX)", "$(POD_NAME)") {
        all.push(json!({
            "name": "POD_INDEX",
            "valueFrom": {"fieldRef": {"fieldPath": INDEX_LABEL}},
        }));
        for index in 0..desired.spec.influxdb.len() {
            all.extend(external_address(index, &host, port.as_deref()));
        }
    }
    for (index, influxdb) in desired.spec.influxdb.iter().enumerate() {
        all.extend(credentials(index, influxdb));
    }
    all.extend(desired.spec.env.iter().map(|variable| json!(variable)));
    all
}

/// The external address for subscriptions.
fn external_address(index: usize, host: &str, port: Option<&str>) -> Vec<Value> {
    let variable = |option: &str, value: &str| json!({"name": format!("KAPACITOR_INFLUXDB_{index}_{option}"), "value": value});
    let port = port.map(|port| variable("HTTP_PORT", port));
    std::iter::once(variable("KAPACITOR_HOSTNAME", host)).chain(port).collect()
}

/// The login for an InfluxDB. Each key of the Secret is optional.
fn credentials(index: usize, influxdb: &Influxdb) -> Vec<Value> {
    let Some(secret) = &influxdb.credentials_secret_ref else { return Vec::new() };
    CREDENTIALS
        .into_iter()
        .map(|(option, key)| {
            json!({
                "name": format!("KAPACITOR_INFLUXDB_{index}_{option}"),
                "valueFrom": {"secretKeyRef": {"name": secret.name, "key": key, "optional": true}},
            })
        })
        .collect()
}
