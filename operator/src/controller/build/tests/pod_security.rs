//! The right to create a KapacitorCluster gives pods, not nodes.

use super::*;
use crate::crd::KapacitorClusterSpec;

/// Each thing that `podTemplate` may ask for, and the field that is refused unless the operator
/// allows it.
#[test]
fn what_reaches_out_of_the_pod_is_refused_by_name() {
    let spec = |text: &str| format!("{{spec: {{{text}}}}}");
    let member = |text: &str| spec(&format!("containers: [{{name: kapacitord, {text}}}]"));
    let init = |text: &str| spec(&format!("initContainers: [{{name: a, image: b, {text}}}]"));
    let context = |text: &str| init(&format!("securityContext: {{{text}}}"));
    for (template, refused) in [
        (spec(""), None),
        (spec("hostNetwork: true"), Some("spec.hostNetwork")),
        (spec("hostPID: true"), Some("spec.hostPID")),
        (spec("hostIPC: true"), Some("spec.hostIPC")),
        (spec("hostNetwork: false"), None),
        (spec("nodeName: control-plane-1"), Some("spec.nodeName")),
        (spec("nodeSelector: {nodeName: a, privileged: b}, tolerations: [{operator: Exists}]"), None),
        (spec("serviceAccountName: team-admin"), Some("spec.serviceAccountName")),
        (spec("serviceAccountName: null"), Some("spec.serviceAccountName")),
        (spec("serviceAccount: team-admin"), Some("spec.serviceAccount")),
        (spec("serviceAccountName: demo-members"), None),
        (spec("volumes: [{name: v, hostPath: {path: /}}]"), Some("spec.volumes[v].hostPath")),
        (spec("volumes: [{name: v, nfs: {server: a, path: /}}]"), Some("spec.volumes[v].nfs")),
        (spec("volumes: [{name: v, emptyDir: {}}, {name: w, secret: {secretName: s}}]"), None),
        (spec("securityContext: {sysctls: [{name: kernel.msgmax, value: '1'}]}"), Some("sysctls[kernel.msgmax]")),
        (spec("securityContext: {sysctls: [{name: net.ipv4.tcp_syncookies, value: '1'}]}"), None),
        (spec("securityContext: {seccompProfile: {type: Unconfined}}"), Some("seccompProfile.type")),
        (spec("securityContext: {windowsOptions: {hostProcess: true}}"), Some("hostProcess")),
        (spec("shareProcessNamespace: true"), None),
        (member("securityContext: {privileged: true}"), Some("spec.containers[kapacitord].securityContext.privileged")),
        (member("securityContext: {capabilities: {add: [SYS_ADMIN]}}"), Some("capabilities.add")),
        (member("securityContext: {capabilities: {add: [NET_BIND_SERVICE]}}"), None),
        (member("livenessProbe: {httpGet: {host: 169.254.169.254}}"), Some("livenessProbe.httpGet.host")),
        (member("lifecycle: {preStop: {tcpSocket: {host: a, port: 1}}}"), Some("preStop.tcpSocket.host")),
        (init("ports: [{containerPort: 1, hostPort: 1}]"), Some("spec.initContainers[a].ports[0].hostPort")),
        (context("privileged: true"), Some("spec.initContainers[a].securityContext.privileged")),
        (context("procMount: Unmasked"), Some("procMount")),
        (context("appArmorProfile: {type: Unconfined}"), Some("appArmorProfile.type")),
        (context("seLinuxOptions: {type: spc_t}"), Some("seLinuxOptions.type")),
        (context("seLinuxOptions: {level: 's0:c1,c2'}"), None),
        (
            spec("ephemeralContainers: [{name: a, image: b, securityContext: {privileged: true}}]"),
            Some("spec.ephemeralContainers[a].securityContext.privileged"),
        ),
        (
            "{metadata: {annotations: {container.apparmor.security.beta.kubernetes.io/a: unconfined}}}".to_owned(),
            Some("metadata.annotations[container.apparmor"),
        ),
    ] {
        let spec: KapacitorClusterSpec =
            serde_yaml::from_str(&format!("podTemplate: {template}")).expect("a spec");
        let resource = KapacitorCluster::new("demo", spec);
        Desired::from_resource(&resource, "k:1", true).unwrap_or_else(|why| panic!("{template}: {why}"));
        match (Desired::from_resource(&resource, "k:1", false), refused) {
            (Ok(_), None) => {}
            (Err(why), Some(field)) => {
                let why = why.to_string();
                assert!(why.starts_with("spec.podTemplate: ") && why.contains(field), "{why}");
                assert!(why.contains("allowUnsafePods"), "{why}");
            }
            (got, _) => panic!("{template}: expected {refused:?}, got {:?}", got.err()),
        }
    }
}
