//! Allowed imports: between the groups of crates in `daemon/`, between crates (see
//! ARCHITECTURE.md), and between the modules of the server.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::tidy::{root, sources};

/// The directories of `daemon/` that hold crates, lowest first. A crate may import from its own
/// group and from those before it.
const GROUPS: [&str; 4] = ["core", "cluster", "clients", "server"];

/// The crates of the daemon with their folders, lowest first. Each may import those before it, and
/// any library of the table.
const DAEMON: &[(&str, &str)] = &[
    ("platform", "daemon/server/platform/src"),
    ("dataplane", "daemon/server/dataplane/src"),
    ("rules", "daemon/server/rules/src"),
    ("app", "daemon/server/app/src"),
    ("web", "daemon/server/web/src"),
    ("kapacitord", "daemon/src"),
];

/// Each other crate, and the crates it may import.
const TABLE: &[(&str, &[&str])] = &[
    ("model", &[]),
    ("tick", &["model"]),
    ("template", &["model"]),
    ("gossip", &["model"]),
    ("alert", &["model", "template"]),
    ("receiver", &["model", "tick", "template", "alert"]),
    ("dedup", &["model", "alert"]),
    ("notify", &["model", "tick", "template", "alert", "receiver"]),
    ("engine", &["model", "tick", "template", "alert", "receiver"]),
    ("replay", &["model", "alert", "receiver", "notify", "engine"]),
    ("rpc", &["model", "gossip", "dedup", "alert"]),
    ("member", &["model", "gossip", "dedup", "alert", "notify", "rpc"]),
    ("replica", &["model", "tick", "engine", "rpc", "member"]),
    ("sources", &["model", "engine", "rpc", "member", "replica"]),
    ("connect", &[]),
    ("client", &["model", "tick", "alert", "receiver", "notify", "connect"]),
    ("influx", &["model", "connect"]),
    ("backtest", &["model", "engine", "replay", "influx"]),
    // Rule tests run in it.
    (
        "cli",
        &[
            "model", "tick", "alert", "receiver", "notify", "engine", "replay", "client", "influx",
            "backtest",
        ],
    ),
    (
        "sim",
        &[
            "model", "tick", "gossip", "dedup", "alert", "notify", "engine", "rpc", "member",
            "replica", "sources",
        ],
    ),
    ("kapacitor-operator", &["tick", "alert", "engine", "connect", "client", "influx"]),
    ("e2e", &["client"]),
];

/// Libraries that do I/O, or read the clock or the environment.
const IO: &[&str] = &[
    "tokio",
    "axum",
    "hyper",
    "reqwest",
    "redb",
    "tracing",
    "mio",
    "socket2",
    "getrandom",
    "rustls",
    "toml",
    "serde_yaml",
    "prometheus",
    "anyhow",
];

/// Runs cargo in the workspace, and returns what it prints.
fn cargo(arguments: &str) -> String {
    let mut command = Command::new(env!("CARGO"));
    let output = command.args(arguments.split(' ')).current_dir(root()).output().expect("cargo");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// The crates of the workspace, as `cargo metadata` describes them.
fn packages() -> Vec<Value> {
    let metadata = cargo("metadata --no-deps --format-version=1");
    let metadata: Value = serde_json::from_str(&metadata).expect("JSON");
    list(&metadata["packages"]).to_vec()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

fn name(package: &Value) -> String {
    package["name"].as_str().expect("a name").to_owned()
}

/// The dependencies of each crate, without those of its tests.
fn imports() -> BTreeMap<String, BTreeSet<String>> {
    let imported = |package: &Value| {
        list(&package["dependencies"])
            .iter()
            .filter(|dependency| dependency["kind"] != "dev")
            .map(name)
            .collect()
    };
    packages().iter().map(|package| (name(package), imported(package))).collect()
}

/// The index in [`GROUPS`] of each library below `daemon/`.
fn groups() -> BTreeMap<String, usize> {
    let mut groups = BTreeMap::new();
    for package in packages() {
        let name = name(&package);
        if ["kapacitord", "kapacitor-operator", "e2e"].contains(&name.as_str()) {
            continue;
        }
        let manifest = Path::new(package["manifest_path"].as_str().expect("a path"));
        let is_in = |group: &&str| manifest.ends_with(format!("daemon/{group}/{name}/Cargo.toml"));
        let group = GROUPS.iter().position(is_in);
        let group = group.unwrap_or_else(|| panic!("move {name} to one of daemon/{GROUPS:?}"));
        groups.insert(name, group);
    }
    groups
}

/// This includes the imports of tests.
#[test]
fn groups_import_only_from_lower_groups() {
    let groups = groups();
    for package in packages() {
        let importer = name(&package);
        let Some(&own) = groups.get(&importer) else { continue };
        for imported in list(&package["dependencies"]).iter().map(name) {
            let Some(&other) = groups.get(&imported) else { continue };
            assert!(
                other <= own,
                "{}/{importer} imports {}/{imported}, which is in a higher group: move the shared \
                 code down, or pass it in",
                GROUPS[own],
                GROUPS[other],
            );
        }
    }
}

/// The crates that do no I/O: all of `core` and `cluster` except the simulator, which is a binary.
pub(crate) fn crates_without_io() -> Vec<(&'static str, String)> {
    let all = groups().into_iter().map(|(name, group)| (GROUPS[group], name));
    all.filter(|(group, name)| matches!(*group, "core" | "cluster") && name != "sim").collect()
}

/// A library whose features differ is compiled twice, and so is every crate that uses it.
#[test]
fn tests_share_the_build_of_the_programs() {
    let libraries = |edges: &str| -> BTreeSet<String> {
        let tree = cargo(&format!("tree --offline --prefix=none --format={{p}}:{{f}} -e={edges}"));
        tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
    };
    let (program_libraries, test_libraries) = (libraries("no-dev"), libraries("normal,build,dev"));
    let changed: Vec<_> = program_libraries.difference(&test_libraries).collect();
    assert!(changed.is_empty(), "tests add features to {changed:?}: name them in e2e/Cargo.toml");
}

/// The crates that each crate may import.
fn allowed_imports() -> BTreeMap<&'static str, Vec<&'static str>> {
    let mut allowed: BTreeMap<_, _> =
        TABLE.iter().map(|(name, imports)| (*name, imports.to_vec())).collect();
    let mut lower: Vec<_> = allowed.keys().copied().collect();
    lower.retain(|name| !["cli", "sim", "kapacitor-operator", "e2e"].contains(name));
    for (name, _) in DAEMON {
        allowed.insert(name, lower.clone());
        lower.push(name);
    }
    allowed
}

#[test]
fn crates_import_only_what_the_table_allows() {
    let (allowed, imports) = (allowed_imports(), imports());
    let crates: Vec<_> = imports.keys().map(String::as_str).collect();
    let listed: Vec<_> = allowed.keys().copied().collect();
    assert_eq!(crates, listed, "list each crate in ARCHITECTURE.md, and here");
    for (name, imported) in &imports {
        for other in imported.iter().map(String::as_str).filter(|other| crates.contains(other)) {
            assert!(
                allowed[name.as_str()].contains(&other),
                "{name} imports {other}: the table in ARCHITECTURE.md does not allow it; move the code to \
                 a crate that may"
            );
        }
    }
}

#[test]
fn core_and_cluster_import_no_io() {
    let imports = imports();
    for (_, name) in crates_without_io() {
        for library in IO {
            assert!(
                !imports[&name].contains(*library),
                "{name} does no I/O and imports {library}: accept values and return effects instead"
            );
        }
    }
}

#[test]
fn only_the_operator_knows_kubernetes() {
    for (name, imported) in imports() {
        let kube = imported.iter().find(|i| i.starts_with("kube") || *i == "k8s-openapi");
        assert!(name == "kapacitor-operator" || kube.is_none(), "{name} imports {kube:?}");
    }
}

/// The modules of a crate in the order in which its `lib.rs` declares them, lowest first, each with
/// the code of all its files. Tests and comments are left out.
fn modules(folder: &str) -> Vec<(String, String)> {
    let folder = root().join(folder);
    let read = |path: &Path| std::fs::read_to_string(path).expect("readable");
    let (library, files) = (read(&folder.join("lib.rs")), sources());
    let declared =
        library.lines().filter_map(|line| line.trim_start_matches("pub ").strip_prefix("mod "));

    let mut modules = Vec::new();
    for name in declared.map(leading_name) {
        let is_part = |path: &&PathBuf| {
            path.with_extension("").starts_with(folder.join(name)) && !path.ends_with("tests.rs")
        };
        let mut code = String::new();
        for text in files.iter().filter(is_part).map(|path| read(path)) {
            let lines = text.split_inclusive('\n').take_while(|line| *line != "mod tests {\n");
            code.extend(lines.filter(|line| !line.trim_start().starts_with("//")));
        }
        assert!(!code.is_empty(), "found no code of `{name}` in {}", folder.display());
        modules.push((name.to_owned(), code));
    }
    modules
}

/// An order that all imports follow rules out import cycles.
#[test]
fn modules_of_the_daemon_import_only_those_declared_before_them() {
    for (_, folder) in DAEMON {
        let modules = modules(folder);
        let rank = |module: &str| modules.iter().position(|(name, _)| name == module);
        for (module, code) in &modules {
            for import in code.split("crate::").skip(1) {
                let path = import.split(';').next().unwrap_or_default();
                // `crate::{a, b}` names several modules.
                let names =
                    path.strip_prefix('{').map_or(vec![path], |all| all.split(',').collect());
                for other in names.into_iter().map(str::trim).map(leading_name) {
                    assert!(
                        rank(other) <= rank(module),
                        "{folder}/{module} imports `{other}`, which lib.rs declares after it: \
                         move the shared code down, or pass it in"
                    );
                }
            }
        }
    }
}

/// A method can be called without an import, so a method that a higher module adds to a type would
/// hide a cycle from the test above.
#[test]
fn modules_of_the_daemon_add_methods_only_to_their_own_types() {
    for (_, folder) in DAEMON {
        for (module, code) in modules(folder) {
            let declarations = code.split("struct ").skip(1).chain(code.split("enum ").skip(1));
            let own_types: BTreeSet<&str> = declarations.map(leading_name).collect();
            let impls = code.lines().filter_map(|line| line.strip_prefix("impl "));
            for name in impls.filter(|head| !head.contains(" for ")).map(leading_name) {
                assert!(
                    own_types.contains(name),
                    "{folder}/{module} adds methods to `{name}`, which belongs to another module: \
                     write functions that take it as an argument"
                );
            }
        }
    }
}

fn leading_name(code: &str) -> &str {
    code.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}
