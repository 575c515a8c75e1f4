//! The PodMonitor for Prometheus Operator.

use serde_json::json;

use super::super::desired::Desired;
use crate::optional_kinds::PodMonitor;

pub(super) fn pod_monitor(desired: &Desired) -> Option<PodMonitor> {
    let monitor = &desired.spec.monitoring.pod_monitor;
    if !monitor.enabled {
        return None;
    }
    let names = &desired.names;
    let mut endpoint = json!({
        "port": "http",
        "path": "/metrics",
        "interval": monitor.interval.as_str(),
    });
    if let Some(api) = &desired.spec.tls.api {
        endpoint["scheme"] = json!("https");
        // Pods are scraped by their addresses, which no certificate names.
        endpoint["tlsConfig"] = json!({
            "ca": {"secret": {"name": api.ca(), "key": "ca.crt"}},
            "serverName": names.host(&names.pod(0)),
        });
    }
    if let Some(login) = &monitor.login_secret_ref {
        endpoint["basicAuth"] = json!({
            "username": {"name": login.name, "key": "username"},
            "password": {"name": login.name, "key": "password"},
        });
    }
    let mut metadata = super::metadata(desired, &names.cluster);
    for (label, value) in &monitor.labels {
        // The operator's own labels stay.
        if metadata["labels"][label].is_null() {
            metadata["labels"][label] = json!(value);
        }
    }
    Some(super::typed(json!({
        "apiVersion": "monitoring.coreos.com/v1",
        "kind": "PodMonitor",
        "metadata": metadata,
        "spec": {
            "selector": {"matchLabels": names.selector()},
            "podMetricsEndpoints": [endpoint],
        },
    })))
}
