//! The effect of each field on the objects. `testdata/fields.txt` has a spec and, below `----`, its
//! differences from [`BASE`]. `UPDATE_EXPECT=1` rewrites the differences.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use expect_test::expect_file;
use kube::CustomResourceExt as _;

use super::*;
use crate::crd::KapacitorClusterSpec;

const BASE: &str = "influxdb: [{name: main, urls: ['http://i:8086']}]";
const DATA: &str = include_str!("../testdata/fields.txt");
/// Fields that change no object.
const ELSEWHERE: [&str; 12] = [
    "taskSelector",
    "namespaceSelector",
    "namespaceDatabases",
    "namespaceLimit",
    "stopped",
    "paused",
    "updateStrategy.paused",
    "updateStrategy.partition",
    "http.adminKeySecretRef.name",
    "storage.whenScaled",
    "influxdb.cleanup.policy",
    "influxdb.cleanup.deadline",
];

/// The specs of the file.
fn specs() -> Vec<String> {
    let blocks = DATA.split("\n\n").map(|block| block.split("\n----").next().unwrap_or_default());
    blocks.map(|spec| spec.trim().to_owned()).filter(|spec| !spec.is_empty()).collect()
}

/// All children of a spec as `path: value`, without hashes.
fn lines(spec: &str) -> BTreeSet<String> {
    let spec: KapacitorClusterSpec =
        serde_yaml::from_str(spec).unwrap_or_else(|error| panic!("{spec}: {error}"));
    let mut resource = KapacitorCluster::new("demo", spec);
    resource.metadata.namespace = Some("ns".to_owned());
    let desired = Desired::from_resource(&resource, "kapacitord:1", true)
        .unwrap_or_else(|error| panic!("{error}"));
    let all = children(&desired, "key", 3, "system");
    let mut lines = BTreeSet::new();
    let mut put = |kind: &str, child: Value| flatten(kind, &child, &mut lines);
    let json = |child| serde_json::to_value(child).expect("JSON");
    let config = all.config.data.as_ref().expect("a file")["kapacitor.conf"].clone();
    put("kapacitor.conf", json(config.parse::<toml::Table>().expect("TOML")));
    put("StatefulSet", serde_json::to_value(&all.set).expect("JSON"));
    put("Service", serde_json::to_value(&all.service).expect("JSON"));
    put("headless", serde_json::to_value(&all.headless).expect("JSON"));
    put("Budget", serde_json::to_value(&all.budget).expect("JSON"));
    put("Certificate", serde_json::to_value(&all.certificate).expect("JSON"));
    put("PodMonitor", serde_json::to_value(&all.pod_monitor).expect("JSON"));
    put("NetworkPolicy", serde_json::to_value(&all.network_policy).expect("JSON"));
    lines.retain(|line| !line.contains("kapacitor.dev/") && !line.contains("\"kapacitor.conf."));
    lines
}

fn flatten(path: &str, value: &Value, lines: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            fields
                .iter()
                .for_each(|(name, field)| flatten(&format!("{path}.{name}"), field, lines));
        }
        Value::Array(entries) => entries.iter().enumerate().for_each(|(index, entry)| {
            let name = entry["name"].as_str().map_or_else(|| index.to_string(), str::to_owned);
            flatten(&format!("{path}[{name}]"), entry, lines);
        }),
        Value::Null => {}
        value => drop(lines.insert(format!("{path}: {value}"))),
    }
}

#[test]
fn fields_change_the_children_as_recorded() {
    let base = lines(BASE);
    let mut all = String::new();
    for spec in specs() {
        let merged =
            if spec.contains("influxdb:") { spec.clone() } else { format!("{BASE}\n{spec}") };
        let got = lines(&merged);
        writeln!(all, "{spec}\n----").expect("memory");
        assert!(got != base, "no effect: {spec}");
        for line in base.difference(&got) {
            writeln!(
                all,
                "- {}",
                line.replace("template.spec.containers[kapacitord]", "container")
            )
            .expect("memory");
        }
        for line in got.difference(&base) {
            writeln!(
                all,
                "+ {}",
                line.replace("template.spec.containers[kapacitord]", "container")
            )
            .expect("memory");
        }
        all.push('\n');
    }
    expect_file!["../testdata/fields.txt"].assert_eq(&all);
}

/// A field that changes nothing would be a lie.
#[test]
fn every_field_of_the_resource_is_recorded() {
    let crd = serde_json::to_value(KapacitorCluster::crd()).expect("JSON");
    let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let mut known = BTreeSet::new();
    leaves(schema, "", &mut known);
    let mut set = BTreeSet::new();
    for spec in specs() {
        let spec: Value = serde_yaml::from_str(&spec).expect("YAML");
        leaves_of(&spec, "", &mut set);
    }
    let missing: Vec<_> = known
        .iter()
        .filter(|path| !ELSEWHERE.contains(&path.as_str()))
        .filter(|path| !set.iter().any(|set| set == *path || set.starts_with(&format!("{path}."))))
        .collect();
    assert!(missing.is_empty(), "add to testdata/fields.txt what these do: {missing:?}");
}

/// Paths of a schema's own leaves; Kubernetes' types below `env` and `peers` are one each.
fn leaves(schema: &Value, path: &str, all: &mut BTreeSet<String>) {
    const KUBERNETES: [&str; 6] =
        ["taskSelector", "namespaceSelector", "env", "envFrom", "networkPolicy.peers", "resources"];
    let schema = if schema["items"].is_object() { &schema["items"] } else { schema };
    if let Some(fields) = schema["properties"].as_object()
        && !KUBERNETES.contains(&path)
    {
        for (name, field) in fields {
            leaves(field, &join(path, name), all);
        }
    } else {
        all.insert(path.to_owned());
    }
}

fn leaves_of(value: &Value, path: &str, all: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, field)| leaves_of(field, &join(path, name), all));
        }
        Value::Array(entries) => entries.iter().for_each(|entry| leaves_of(entry, path, all)),
        _ => drop(all.insert(path.to_owned())),
    }
}

fn join(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}
