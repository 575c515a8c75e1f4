//! Checks that `examples/` and the output of the chart are valid.

use std::path::{Path, PathBuf};

use serde::Deserialize as _;
use serde_json::Value;

use super::validation_tests::refusal;
use super::*;
use crate::controller::desired::Desired;
use crate::definitions::DefinitionSpec;

/// Folders with resources, from the root of the project.
const FOLDERS: [&str; 3] = ["examples", "library", "e2e/tests/charts/renders/kapacitor"];

/// The metadata of the operator's chart.
const OPERATOR_CHART: &str = "charts/kapacitor-operator/Chart.yaml";

fn documents(file: &Path) -> Vec<Value> {
    let text = std::fs::read_to_string(file).expect("readable");
    let parse = |document| {
        Value::deserialize(document).unwrap_or_else(|e| panic!("{}: {e}", file.display()))
    };
    serde_yaml::Deserializer::from_str(&text).map(parse).collect()
}

/// The list in an annotation of a chart.
fn annotation(name: &str, chart: &Path) -> Vec<Value> {
    let text = &documents(chart)[0]["annotations"][name];
    serde_yaml::from_str(text.as_str().expect(name)).expect("a list")
}

fn files() -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the project");
    let entries = FOLDERS.iter().flat_map(|folder| {
        std::fs::read_dir(root.join(folder)).unwrap_or_else(|error| panic!("{folder}: {error}"))
    });
    let paths = entries.map(|entry| entry.expect("readable").path());
    let mut files: Vec<PathBuf> = paths
        .filter(|path| path.extension().is_some_and(|ending| ending == "yaml"))
        .filter(|path| {
            let name = path.to_string_lossy();
            !name.ends_with(".values.yaml") && !name.ends_with(".refused.yaml")
        })
        .collect();
    files.sort();
    files
}

#[test]
fn examples_and_renders_of_the_chart_are_followed() {
    let crd = serde_json::to_value(KapacitorCluster::crd()).expect("JSON");
    let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let mut clusters = 0;
    let chart = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(OPERATOR_CHART);
    let on_artifact_hub = annotation("artifacthub.io/crdsExamples", &chart);
    let in_files = files().into_iter().map(|file| (documents(&file), file));
    for (documents, file) in in_files.chain([(on_artifact_hub, chart)]) {
        let shown = file.display();
        let kinds =
            ["KapacitorTask", "KapacitorTemplate", "KapacitorHandler", "KapacitorInhibition"];
        for definition in
            documents.iter().filter(|document| kinds.iter().any(|kind| document["kind"] == *kind))
        {
            let spec = DefinitionSpec::deserialize(definition).expect("a valid resource");
            assert_eq!(spec.check().err(), None, "{shown}");
        }
        for cluster in documents.iter().filter(|document| document["kind"] == "KapacitorCluster") {
            clusters += 1;
            assert_eq!(cluster["apiVersion"], format!("{GROUP}/v1alpha1"), "{shown}");
            let name = cluster["metadata"]["name"].as_str().expect("a name");
            assert_eq!(refusal(name, &cluster["spec"], None), None, "{shown}");
            assert_eq!(unknown(schema, &cluster["spec"], "spec"), None, "{shown}");
            let resource = serde_json::from_value(cluster.clone()).expect("checked before");
            if let Err(why) = Desired::from_resource(&resource, "kapacitord:1", true) {
                panic!("{shown}: {why}");
            }
        }
    }
    assert!(clusters >= 10, "{clusters} were found");
}

/// The first field that the schema does not know: the API server would prune it with a warning.
fn unknown(schema: &Value, value: &Value, path: &str) -> Option<String> {
    if schema["x-kubernetes-preserve-unknown-fields"] == true {
        return None;
    }
    match value {
        Value::Array(entries) => {
            entries.iter().find_map(|entry| unknown(&schema["items"], entry, &format!("{path}[]")))
        }
        Value::Object(fields) => fields.iter().find_map(|(name, field)| {
            let path = format!("{path}.{name}");
            let known = [&schema["properties"][name], &schema["additionalProperties"]];
            match known.into_iter().find(|schema| schema.is_object()) {
                Some(schema) => unknown(schema, field, &path),
                None => Some(path),
            }
        }),
        _ => None,
    }
}
