//! The pages of `docs/` are complete: every option is documented, and every link resolves. Lists that a
//! program keeps (nodes, handlers, functions, commands) are checked against the docs in that program's tests.

use std::path::{Path, PathBuf};

use serde_yaml::Value as Yaml;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("e2e is in the root").to_owned()
}

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_else(|e| panic!("{path}: {e}"))
}

#[test]
fn every_section_of_the_configuration_is_documented() {
    let sample = read("daemon/src/config/sample.conf");
    let sections: Vec<String> = sample
        .lines()
        .map(|line| line.strip_prefix("# ").unwrap_or(line))
        .filter(|line| line.starts_with('[') && line.ends_with(']'))
        .map(str::to_owned)
        .collect();
    let page = read("docs/configure.md");
    let named = |section: &String| {
        page.contains(&format!("### {section}\n")) || page.contains(&format!("`{section}`"))
    };
    let missing: Vec<_> = sections.iter().filter(|section| !named(section)).collect();
    assert!(
        sections.len() > 30 && missing.is_empty(),
        "docs/configure.md does not name {missing:?}: add a heading `### [name]` if the section is \
         supported, or an entry in the table of unsupported sections"
    );
}

#[test]
fn every_field_of_the_resource_is_documented() {
    let page = read("docs/kubernetes.md");
    let crd = read("crds/kapacitorclusters.yaml");
    let crd: Yaml = serde_yaml::from_str(&crd).expect("YAML");
    let spec = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let fields = spec["properties"].as_mapping().expect("fields").keys();
    let fields: Vec<&str> = fields.filter_map(Yaml::as_str).collect();
    let missing: Vec<_> = fields.iter().filter(|f| !page.contains(&format!("`{f}"))).collect();
    assert!(fields.len() > 10 && missing.is_empty(), "docs/kubernetes.md lacks {missing:?}");
}

#[test]
fn links_between_pages_resolve() {
    let mut pages: Vec<PathBuf> =
        ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md"]
            .iter()
            .map(|p| root().join(p))
            .collect();
    for folder in ["docs", "docs/decisions"] {
        let entries = std::fs::read_dir(root().join(folder)).expect("readable");
        let files = entries.map(|entry| entry.expect("readable").path());
        pages.extend(files.filter(|path| path.extension().is_some_and(|e| e == "md")));
    }
    for page in pages {
        let text = std::fs::read_to_string(&page).expect("readable");
        for target in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            if target.contains("://") {
                continue;
            }
            let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
            let there = if file.is_empty() {
                page.clone()
            } else {
                page.parent().expect("a folder").join(file)
            };
            let shown = page.strip_prefix(root()).unwrap_or(&page).display().to_string();
            assert!(there.exists(), "{shown} links to {target}, which does not exist");
            if !anchor.is_empty() {
                let text = std::fs::read_to_string(&there).expect("readable");
                let found = text.lines().filter(|l| l.starts_with('#')).any(|l| slug(l) == anchor);
                assert!(found, "{shown} links to {target}: no such heading");
            }
        }
    }
}

#[test]
fn paths_in_the_architecture_exist() {
    let text = read("ARCHITECTURE.md");
    let table = text.split("## Where is X decided?").nth(1).expect("the table");
    let table = table.split("\n## ").next().expect("the table");
    let mut seen = 0;
    for path in table.split('`').skip(1).step_by(2).filter(|code| code.contains('/')) {
        seen += 1;
        let fixed = path.split(['*', '<']).next().unwrap_or_default();
        let there = ["", "daemon/"].iter().any(|top| root().join(top).join(fixed).exists());
        assert!(there, "ARCHITECTURE.md: {path} does not exist; say where that is decided now");
    }
    assert!(seen > 20, "the table was found");
}

/// The anchor of a heading, as GitHub and similar sites generate it.
fn slug(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase();
    let kept = text.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}
