//! Limits of `spec.podTemplate`, unless the chart sets `allowUnsafePods`. A pod must pass Pod
//! Security `baseline`, use only volumes that `restricted` allows, be placed by the scheduler, and
//! run as the operator's ServiceAccount for members. So the right to create a KapacitorCluster
//! gives no access to nodes.

use serde_json::Value;

use super::super::desired::Desired;

/// The default capabilities of container runtimes.
const CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];
/// Sysctls that affect only the pod.
const SYSCTLS: [&str; 14] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_notsent_lowat",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_slow_start_after_idle",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_wmem",
];
const SELINUX_TYPES: [&str; 5] =
    ["", "container_t", "container_init_t", "container_kvm_t", "container_engine_t"];
const PROFILES: [&str; 2] = ["RuntimeDefault", "Localhost"];
/// Fields of a volume: its name, and kinds that reach nothing of the node.
const VOLUMES: [&str; 10] = [
    "name",
    "configMap",
    "csi",
    "downwardAPI",
    "emptyDir",
    "ephemeral",
    "image",
    "persistentVolumeClaim",
    "projected",
    "secret",
];
/// Annotations that choose an AppArmor profile, as before Kubernetes 1.30.
const APPARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// The first field of a pod template that is not allowed.
pub(super) fn breach(template: &Value, desired: &Desired) -> Option<String> {
    let annotations = template["metadata"]["annotations"].as_object().into_iter().flatten();
    for (name, profile) in annotations.filter(|(name, _)| name.starts_with(APPARMOR)) {
        let profile = profile.as_str().unwrap_or_default();
        if profile != "runtime/default" && !profile.starts_with("localhost/") {
            return Some(format!("metadata.annotations[{name}]"));
        }
    }
    let spec = &template["spec"];
    let account = desired.names.headless();
    // `serviceAccount` is the old name of `serviceAccountName`, and counts if that is missing.
    if spec["serviceAccountName"] != account {
        return Some("spec.serviceAccountName".to_owned());
    }
    if !spec["serviceAccount"].is_null() && spec["serviceAccount"] != account {
        return Some("spec.serviceAccount".to_owned());
    }
    unsafe_field("spec", "spec", spec)
}

/// Searches all nested fields. A field is identified by its name and that of its parent.
fn unsafe_field(path: &str, parent: &str, value: &Value) -> Option<String> {
    match value {
        Value::Object(fields) => fields.iter().find_map(|(field, value)| {
            let path = format!("{path}.{field}");
            if is_safe(parent, field, value) {
                unsafe_field(&path, field, value)
            } else {
                Some(path)
            }
        }),
        Value::Array(entries) => entries.iter().enumerate().find_map(|(index, entry)| {
            let name = entry["name"].as_str().map_or_else(|| index.to_string(), str::to_owned);
            unsafe_field(&format!("{path}[{name}]"), parent, entry)
        }),
        _ => None,
    }
}

fn is_safe(parent: &str, field: &str, value: &Value) -> bool {
    let among = |allowed: &[&str]| value.as_str().is_some_and(|text| allowed.contains(&text));
    match (parent, field) {
        ("spec", "hostNetwork" | "hostPID" | "hostIPC")
        | ("securityContext", "privileged")
        | ("windowsOptions", "hostProcess") => *value == false,
        // A probe of another host is sent by the node.
        ("spec", "nodeName") | ("httpGet" | "tcpSocket", "host") => value == "",
        ("ports", "hostPort") => *value == 0,
        ("volumes", kind) => VOLUMES.contains(&kind),
        ("capabilities", "add") => value.as_array().is_some_and(|added| {
            added.iter().all(|name| name.as_str().is_some_and(|name| CAPABILITIES.contains(&name)))
        }),
        ("sysctls", "name") => among(&SYSCTLS),
        ("securityContext", "procMount") => value == "Default",
        ("seccompProfile" | "appArmorProfile", "type") => among(&PROFILES),
        ("seLinuxOptions", "type") => among(&SELINUX_TYPES),
        ("seLinuxOptions", "user" | "role") => value == "",
        _ => true,
    }
}
