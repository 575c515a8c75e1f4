//! The cert-manager Certificate, one for all members.

use std::net::IpAddr;

use serde_json::json;

use super::super::desired::Desired;
use crate::optional_kinds::Certificate;

pub(super) fn certificate(desired: &Desired) -> Option<Certificate> {
    let issuer = &desired.spec.tls.cert_manager.as_ref()?.issuer_ref;
    let names = &desired.names;
    let service = format!("{}.{}.svc", names.cluster, names.namespace);
    let domain = &names.domain;
    let mut hosts = vec![
        names.host("*"),
        format!("{service}.{domain}"),
        service,
        format!("{}.{}", names.cluster, names.namespace),
        names.cluster.clone(),
    ];
    let external = (0..desired.spec.replicas).filter_map(|ordinal| {
        desired.spec.external.address(&ordinal.to_string(), &names.pod(ordinal))
    });
    let external =
        external.map(|(host, _)| host).chain(desired.spec.external_host().map(str::to_owned));
    let (addresses, external): (Vec<String>, Vec<String>) =
        external.partition(|host| host.parse::<IpAddr>().is_ok());
    hosts.extend(external);
    let mut spec = json!({
        "secretName": names.certificate(),
        "issuerRef": issuer,
        "dnsNames": hosts,
        "usages": ["digital signature", "key encipherment", "server auth"],
        "privateKey": {"algorithm": "ECDSA", "encoding": "PKCS8", "rotationPolicy": "Always"},
    });
    if !addresses.is_empty() {
        spec["ipAddresses"] = json!(addresses);
    }
    Some(super::typed(json!({
        "apiVersion": "cert-manager.io/v1",
        "kind": "Certificate",
        "metadata": super::metadata(desired, &names.cluster),
        "spec": spec,
    })))
}
