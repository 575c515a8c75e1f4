//! The pod of a member. Without `spec.podTemplate` it passes Pod Security `restricted`.

use k8s_openapi::api::core::v1::{PodTemplateSpec, ResourceRequirements};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde_json::{Value, json};

use super::super::desired::Desired;
use super::{environment, mounts, overlay, pod_security};
use crate::crd::{AntiAffinity, PodTemplate, PullPolicy};
use crate::name::{GOSSIP_PORT, HTTP_PORT, RPC_PORT};
use crate::quantity;

/// Name of the member's container.
pub(in super::super) const CONTAINER: &str = "kapacitord";
/// The annotation with the version of a pod's kapacitor.conf.
pub(in super::super) const CONFIG_VERSION: &str = "kapacitor.dev/config";
/// User and group of the image.
const USER: i64 = 65532;
/// Time from SIGTERM to SIGKILL. The daemon drains within its `[http] shutdown-timeout`.
const GRACE_SECONDS: i64 = 60;
/// What a member requests unless `spec.resources` says otherwise.
const DEFAULT_REQUESTS: [(&str, &str); 2] = [("cpu", "50m"), ("memory", "64Mi")];

/// Metadata and spec of the pods. `content` is the hash of the configuration: another one rolls the
/// pods.
pub(super) fn template(desired: &Desired, content: &str) -> Value {
    let mut template = json!({
        "metadata": {
            "labels": desired.names.labels(),
            "annotations": {
                CONFIG_VERSION: content,
                // Cluster Autoscaler would otherwise never remove a node with a member.
                "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes": mounts::TMP,
            },
        },
        "spec": pod(desired, content),
    });
    overlay::lay(&mut template, &desired.spec.pod_template);
    if desired.spec.anti_affinity == AntiAffinity::Required {
        require_own_node(&mut template, desired);
    }
    template
}

/// Adds to the terms of `spec.podTemplate`, whose list would otherwise replace ours. Fields of the
/// wrong type are left for [`problem`] to report.
fn require_own_node(template: &mut Value, desired: &Desired) {
    let path =
        ["spec", "affinity", "podAntiAffinity", "requiredDuringSchedulingIgnoredDuringExecution"];
    let terms = path.into_iter().try_fold(template, |parent, field| {
        (parent.is_object() || parent.is_null()).then(|| &mut parent[field])
    });
    let term = json!({
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchLabels": desired.names.selector()},
    });
    match terms {
        Some(Value::Array(terms)) => terms.push(term),
        Some(terms @ Value::Null) => *terms = json!([term]),
        _ => {}
    }
}

/// The mistake in `spec.podTemplate`, if there is one.
pub(in super::super) fn problem(desired: &Desired) -> Option<String> {
    if let Err(why) = overlay::refuse(&desired.spec.pod_template) {
        return Some(why);
    }
    if desired.spec.pod_template.spec.is_null() {
        // All other inputs are typed.
        return None;
    }
    let given = template(desired, "");
    match serde_json::from_value::<PodTemplateSpec>(given.clone()) {
        Err(why) => Some(why.to_string()),
        Ok(typed) => {
            let kept = serde_json::to_value(typed).expect("Kubernetes' objects are JSON");
            let field = overlay::lost(&given["spec"], &kept["spec"], "spec");
            field.map(|field| format!("{field} is not a valid pod field"))
        }
    }
}

/// The first field of `spec.podTemplate` that gives access to the node.
pub(in super::super) fn unsafe_field(desired: &Desired) -> Option<String> {
    let is_laid_over = desired.spec.pod_template != PodTemplate::default();
    is_laid_over.then(|| pod_security::breach(&template(desired, ""), desired)).flatten()
}

fn pod(desired: &Desired, config_version: &str) -> Value {
    let selector = desired.names.selector();
    let mut pod = json!({
        "serviceAccountName": desired.names.headless(),
        "automountServiceAccountToken": false,
        // Kubernetes would set KAPACITOR_PORT and the like for a Service called kapacitor.
        "enableServiceLinks": false,
        "terminationGracePeriodSeconds": GRACE_SECONDS,
        "securityContext": {
            "runAsNonRoot": true,
            "fsGroupChangePolicy": "OnRootMismatch",
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "topologySpreadConstraints": (["topology.kubernetes.io/zone", "kubernetes.io/hostname"].map(|key| json!({
            "maxSkew": 1,
            "topologyKey": key,
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": {"matchLabels": selector},
        }))),
        "containers": [container(desired)],
        "volumes": mounts::volumes(desired, config_version),
    });
    // OpenShift assigns these from a range for each namespace, and refuses others.
    if !desired.is_on_openshift {
        for id in ["runAsUser", "runAsGroup", "fsGroup"] {
            pod["securityContext"][id] = json!(USER);
        }
    }
    if !desired.spec.image_pull_secrets.is_empty() {
        pod["imagePullSecrets"] = json!(desired.spec.image_pull_secrets);
    }
    pod
}

fn container(desired: &Desired) -> Value {
    let policy =
        desired.spec.image.as_ref().map_or(PullPolicy::default(), |image| image.pull_policy);
    let scheme = desired.spec.tls.api.as_ref().map(|_| "HTTPS");
    let probe = |path: &str| {
        let mut probe = json!({"path": format!("/kapacitor/v1/{path}"), "port": "http"});
        if let Some(scheme) = scheme {
            probe["scheme"] = json!(scheme);
        }
        probe
    };
    // Unless asked for, no handler may start a program in the pod.
    let args: &[&str] =
        if desired.spec.allow_exec { &["run"] } else { &["run", "-disable-handlers", "exec"] };
    let mut container = json!({
        "name": CONTAINER,
        "image": desired.image,
        "imagePullPolicy": policy,
        "args": args,
        // Lets the status quote the error of a member that fails to start.
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "env": environment::environment(desired),
        "ports": [
            {"name": "http", "containerPort": HTTP_PORT, "protocol": "TCP"},
            {"name": "rpc", "containerPort": RPC_PORT, "protocol": "TCP"},
            {"name": "gossip", "containerPort": GOSSIP_PORT, "protocol": "TCP"},
            {"name": "gossip-udp", "containerPort": GOSSIP_PORT, "protocol": "UDP"},
        ],
        "startupProbe": {"httpGet": probe("live"), "periodSeconds": 1, "failureThreshold": 120},
        "livenessProbe": {
            "httpGet": probe("live"), "periodSeconds": 10, "timeoutSeconds": 5, "failureThreshold": 6,
        },
        "readinessProbe": {
            "httpGet": probe("ready"), "periodSeconds": 2, "timeoutSeconds": 2, "failureThreshold": 2,
        },
        "resources": with_default_requests(desired.spec.resources.clone()),
        "securityContext": {
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "capabilities": {"drop": ["ALL"]},
        },
        "volumeMounts": mounts::mounts(desired),
    });
    if !desired.spec.env_from.is_empty() {
        container["envFrom"] = json!(desired.spec.env_from);
    }
    container
}

/// Adds each default request that is missing. Kubernetes refuses a request above its limit, so a
/// lower limit stays alone, and Kubernetes takes it as the request.
fn with_default_requests(mut resources: ResourceRequirements) -> ResourceRequirements {
    for (name, default) in DEFAULT_REQUESTS {
        let limit = resources.limits.as_ref().and_then(|limits| limits.get(name));
        if limit.is_none_or(|limit| quantity::value(&limit.0) >= quantity::value(default)) {
            let requests = resources.requests.get_or_insert_default();
            requests.entry(name.to_owned()).or_insert_with(|| Quantity(default.to_owned()));
        }
    }
    resources
}
