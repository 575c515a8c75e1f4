//! The pages of `docs/` are listed, and every link resolves. Lists that a program keeps
//! (options, nodes, handlers, functions, commands) are checked against the docs in that program's
//! tests.

use e2e::program::root;
use serde_yaml::Value as Yaml;

use crate::files;

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_else(|e| panic!("{path}: {e}"))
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
fn the_readme_shows_the_main_path() {
    let readme = read("README.md");
    for step in [
        "helm install kapacitor-operator charts/kapacitor-operator",
        "kind: KapacitorCluster",
        "kubectl scale kc/demo",
        "kubectl exec demo-0 -- kapacitorctl member list\nState: initialized",
    ] {
        assert!(readme.contains(step), "README.md must show: {step}");
    }
}

/// `cargo install --git` doesn't read the repository's `.cargo/config.toml`.
#[test]
fn the_install_command_configures_the_allocator_like_other_builds() {
    let config = read(".cargo/config.toml");
    let flags = config.lines().find_map(|line| line.strip_prefix("HOST_CFLAGS = "));
    let setting = format!("HOST_CFLAGS='{}'", flags.expect("the flags").trim_matches('"'));
    assert!(read("docs/install.md").contains(&setting), "docs/install.md must set {setting}");
}

#[test]
fn every_page_is_in_the_table_of_contents() {
    let contents = read("docs/SUMMARY.md");
    for page in files::directly_in("docs", "md") {
        let name = page.file_name().expect("a name").to_string_lossy();
        let is_listed = name == "SUMMARY.md" || contents.contains(&format!("]({name})"));
        assert!(is_listed, "add {name} to docs/SUMMARY.md");
    }
}

#[test]
fn links_between_pages_resolve() {
    let folders = [
        "",
        "docs",
        "docs/decisions",
        "library",
        "release",
        "charts/kapacitor",
        "charts/kapacitor-operator",
    ];
    let pages = folders.into_iter().flat_map(|folder| files::directly_in(folder, "md"));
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
    for page in ["ARCHITECTURE.md", "docs/code-map.md"] {
        let text = read(page);
        let prose = text.split("```").step_by(2);
        let code_spans = prose.flat_map(|part| part.split('`').skip(1).step_by(2));
        let paths: Vec<&str> = code_spans.filter(|code| code.contains('/')).collect();
        assert!(paths.len() > 10, "{page} names hardly any paths; has its format changed?");

        for path in paths {
            let before_wildcard = path.split('*').next().unwrap_or_default();
            let exists = root().join(before_wildcard).exists();
            assert!(exists, "{page}: {path} does not exist; name the file that replaced it");
        }
    }
}

/// The anchor of a heading, as GitHub and similar sites generate it.
fn slug(heading: &str) -> String {
    let text = heading.trim_start_matches('#').trim().to_lowercase();
    let kept = text.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    kept.map(|c| if c == ' ' { '-' } else { c }).collect()
}
