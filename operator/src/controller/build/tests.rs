//! All children of one resource, as they are applied.

mod fields;
mod overlay;
mod pod_security;

use expect_test::expect_file;
use k8s_openapi::api::core::v1::Pod;

use super::*;
use crate::crd::KapacitorCluster;

const RESOURCE: &str = r#"
apiVersion: kapacitor.dev/v1alpha1
kind: KapacitorCluster
metadata: {name: demo, namespace: ns, uid: 11111111-2222-3333-4444-555555555555}
spec:
  image: {tag: "9"}
  influxdb:
  - {name: main, urls: ["http://influxdb.ns:8086"], default: true, credentialsSecretRef: {name: influx}}
  - {name: "b", urls: ["https://b:8086", "https://c:8086"]}
  alert: {redundancy: 2, delayPerMember: 5s}
  storage: {size: 1Gi, storageClassName: fast}
  extraConfig: |
    [logging]
    level = "DEBUG"
    [http]
    shutdown-timeout = "20s"
"#;

fn desired() -> Desired {
    let resource: KapacitorCluster = serde_yaml::from_str(RESOURCE).expect("a resource");
    Desired::from_resource(&resource, "localhost/kapacitord:1", true).expect("valid")
}

#[test]
fn children_are_built_as_recorded() {
    let children = children(&desired(), "cHVibGlj", 3, "system");
    let yaml = |child: Value| serde_yaml::to_string(&child).expect("YAML");
    let all = [
        serde_json::to_value(&children.account),
        serde_json::to_value(&children.config),
        serde_json::to_value(&children.headless),
        serde_json::to_value(&children.service),
        serde_json::to_value(&children.budget),
        serde_json::to_value(&children.network_policy),
        serde_json::to_value(&children.set),
    ];
    let all: Vec<String> = all.into_iter().map(|child| yaml(child.expect("JSON"))).collect();
    expect_file!["testdata/children.yaml"].assert_eq(&all.join("---\n"));
}

#[test]
fn another_key_of_the_operator_reaches_the_members_without_a_restart() {
    let [a, b] = ["a", "b"].map(|key| children(&desired(), key, 3, "system"));
    assert_eq!(a.set, b.set);
    assert_ne!(a.config, b.config);
}

#[test]
fn members_accept_the_token_that_writers_get() {
    let data = write_token(&desired(), [7; 32]).data.expect("a token");
    let [token, accepted] = ["token", "accepted-tokens"].map(|key| str::from_utf8(&data[key].0));
    assert_eq!(accepted.expect("text").lines().collect::<Vec<_>>(), [token.expect("text")]);
    assert!(secret_keys(&desired()).any(|file| file == ("demo-write-token", "accepted-tokens")));
}

/// The operator asks each pod as that pod speaks, which is not as the resource says while it rolls.
#[test]
fn a_pod_says_by_its_volumes_whose_certificate_it_shows() {
    for (tls, expect) in [
        ("{}", None),
        ("{api: {secretName: api}}", Some("api")),
        ("{api: {secretName: api, caSecretName: ca}}", Some("ca")),
    ] {
        let mut desired = desired();
        desired.spec.tls = serde_yaml::from_str(tls).expect("TLS");
        let set = children(&desired, "a", 3, "system").set.spec.expect("a spec");
        let pod = Pod { spec: set.template.spec, ..Pod::default() };
        assert_eq!(authority(&pod).as_deref(), expect, "{tls}");
    }
}

#[test]
fn a_cluster_without_influxdb_looks_for_none() {
    let mut desired = desired();
    desired.spec.influxdb.clear();
    let config = children(&desired, "a", 3, "system").config.data.expect("a file");
    assert!(config["kapacitor.conf"].contains("[[influxdb]]\nenabled = false"));
}

#[test]
fn openshift_chooses_the_user_and_the_groups() {
    for (is_on_openshift, id) in [(false, Some(65532)), (true, None)] {
        let desired = Desired { is_on_openshift, ..desired() };
        let template = pod::template(&desired, "");
        let context = &template["spec"]["securityContext"];
        let ids = ["runAsUser", "runAsGroup", "fsGroup"].map(|name| context[name].as_i64());
        assert_eq!(ids, [id; 3]);
        assert_eq!(context["runAsNonRoot"], true);
    }
}

#[test]
fn default_requests_stay_unless_they_are_set_or_above_the_limit() {
    for (resources, requests) in [
        ("{}", "{cpu: 50m, memory: 64Mi}"),
        ("{limits: {memory: 256Mi}}", "{cpu: 50m, memory: 64Mi}"),
        ("{limits: {cpu: '0.1', memory: 64Mi}}", "{cpu: 50m, memory: 64Mi}"),
        ("{requests: {memory: 1Gi}}", "{cpu: 50m, memory: 1Gi}"),
        ("{requests: {cpu: '0'}}", "{cpu: '0', memory: 64Mi}"),
        ("{limits: {memory: 64M}}", "{cpu: 50m}"),
        ("{limits: {cpu: 20m}}", "{memory: 64Mi}"),
    ] {
        let mut desired = desired();
        desired.spec.resources = serde_yaml::from_str(resources).expect("resources");
        let mut expect: Value = serde_yaml::from_str(resources).expect("YAML");
        expect["requests"] = serde_yaml::from_str(requests).expect("YAML");
        let template = pod::template(&desired, "");
        assert_eq!(template["spec"]["containers"][0]["resources"], expect, "{resources}");
    }
}
