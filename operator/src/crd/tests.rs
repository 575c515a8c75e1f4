//! Checks that the committed CRDs match the types.

use std::path::Path;

use super::*;

/// Folders that hold the definitions, from the root of the project.
const COPIES: [&str; 2] = ["crds", "charts/kapacitor-operator/files"];

#[test]
fn generated_definitions_are_fresh() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the project");
    for (name, yaml) in files() {
        for copy in COPIES {
            let path = root.join(copy).join(&name);
            if std::env::var_os("UPDATE").is_some() {
                std::fs::write(&path, &yaml).expect("the folder is there");
            }
            let committed = std::fs::read_to_string(&path).unwrap_or_default();
            assert!(committed == yaml, "{copy}/{name} is out of date: run `make generated`");
        }
    }
}

#[test]
fn descriptions_lose_their_line_breaks_and_keep_their_paragraphs() {
    let parse = |text| serde_yaml::from_str::<serde_yaml::Value>(text).expect("YAML");
    let mut crd = parse(r#"versions: [{description: "a\nb\n\nc\nd", default: "e\nf"}]"#);
    join_wrapped_lines(&mut crd);
    assert_eq!(crd, parse(r#"versions: [{description: "a b\n\nc d", default: "e\nf"}]"#));
}

#[test]
fn an_empty_spec_has_working_defaults() {
    let spec: KapacitorClusterSpec = serde_json::from_str("{}").expect("all have defaults");
    assert_eq!(spec, KapacitorClusterSpec::default());
    assert_eq!(spec.replicas, 3);
}

#[test]
fn every_field_of_the_spec_is_described() {
    let mut bare = Vec::new();
    for (name, yaml) in files() {
        let crd: serde_json::Value = serde_yaml::from_str(&yaml).expect("YAML");
        let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
        undescribed(&schema["properties"]["spec"], &name, &mut bare);
    }
    assert!(bare.is_empty(), "write `///` for {bare:?}");
}

fn undescribed(schema: &serde_json::Value, path: &str, bare: &mut Vec<String>) {
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}.{name}");
        if field["description"].as_str().is_none_or(str::is_empty) {
            bare.push(path.clone());
        }
        undescribed(field, &path, bare);
        undescribed(&field["items"], &path, bare);
        undescribed(&field["additionalProperties"], &path, bare);
    }
}
