//! `release/kustomize-references.yaml`, with the Kustomize inside kubectl.

use serde_json::Value as Json;

use super::tool::{installed, output, root};

#[test]
fn kustomize_updates_the_names_in_our_resources() {
    let mut kubectl = installed("kubectl");
    kubectl.args(["kustomize", "--load-restrictor=LoadRestrictionsNone"]);
    let built = output(kubectl.arg(root().join("e2e/tests/charts/kustomize")));
    let built = built.unwrap_or_else(|error| panic!("{error}"));
    assert!(built.contains("secretName: new-old-secret-"), "{built}");
    let missed: Vec<&str> = built.lines().filter(|line| line.contains(": old-")).collect();
    assert!(missed.is_empty(), "{missed:?} in {built}");
}

#[test]
fn every_reference_of_a_cluster_is_listed() {
    let read = |path| std::fs::read_to_string(root().join(path)).expect("readable");
    let listed = read("release/kustomize-references.yaml");
    let crd: Json = serde_yaml::from_str(&read("crds/kapacitorclusters.yaml")).expect("YAML");
    let spec = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let mut references = paths(spec, "spec");
    references.retain(|path| path.ends_with("Ref/name") || path.ends_with("ecretName"));
    assert!(references.len() > 10, "{references:?}");
    for path in references {
        assert!(listed.contains(&path), "add {path} to release/kustomize-references.yaml");
    }
}

/// The paths of all fields below a schema, as Kustomize writes them.
fn paths(schema: &Json, parent: &str) -> Vec<String> {
    let schema = schema.get("items").unwrap_or(schema);
    let mut all = Vec::new();
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{parent}/{name}");
        all.extend(paths(field, &path));
        all.push(path);
    }
    all
}
