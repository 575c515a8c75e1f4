//! Allowed imports: between crates (the table in ARCHITECTURE.md), and between the modules of the
//! daemon.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use serde_json::Value;

use crate::tidy::{root, sources};

/// Each crate, and the crates it may import.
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
    ("connect", &[]),
    ("client", &["model", "tick", "alert", "notify", "connect"]),
    ("influx", &["connect"]),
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
            "replica",
        ],
    ),
    (
        "kapacitord",
        &[
            "model", "tick", "template", "gossip", "dedup", "alert", "receiver", "notify",
            "engine", "replay", "rpc", "member", "replica", "connect", "client", "influx",
            "backtest",
        ],
    ),
    (
        "kapacitor-operator",
        &["tick", "alert", "receiver", "notify", "engine", "connect", "client", "influx"],
    ),
    ("e2e", &["client"]),
];

/// Crates that do no I/O.
const LAYERS: &[&str] = &[
    "model", "tick", "template", "gossip", "alert", "receiver", "dedup", "notify", "engine",
    "replay", "rpc", "member", "replica",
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

/// The dependencies of each crate, without those of its tests.
fn imports() -> BTreeMap<String, BTreeSet<String>> {
    let metadata = cargo("metadata --no-deps --format-version=1");
    let metadata: Value = serde_json::from_str(&metadata).expect("JSON");
    let list = |value: &Value| value.as_array().expect("a list").clone();
    let name = |value: &Value| value["name"].as_str().expect("a name").to_owned();
    let imported = |package: &Value| {
        list(&package["dependencies"]).iter().filter(|dependency| dependency["kind"] != "dev").map(name).collect()
    };
    list(&metadata["packages"]).iter().map(|package| (name(package), imported(package))).collect()
}

/// A library whose features differ is compiled twice, and so is every crate that uses it.
#[test]
fn tests_share_the_build_of_the_programs() {
    let libraries = |edges: &str| -> BTreeSet<String> {
        let tree = cargo(&format!("tree --offline --prefix=none --format={{p}}:{{f}} -e={edges}"));
        tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
    };
    let (of_programs, of_tests) = (libraries("no-dev"), libraries("normal,build,dev"));
    let changed: Vec<_> = of_programs.difference(&of_tests).collect();
    assert!(changed.is_empty(), "tests add features to {changed:?}: name them in e2e/Cargo.toml");
}

#[test]
fn crates_import_only_what_the_table_allows() {
    let crates: BTreeSet<&str> = TABLE.iter().map(|(name, _)| *name).collect();
    let imports = imports();
    for (name, imported) in &imports {
        let allowed = TABLE.iter().find(|(n, _)| n == name).map(|(_, allowed)| *allowed);
        let allowed = allowed
            .unwrap_or_else(|| panic!("add {name} to the table in ARCHITECTURE.md, and here"));
        for other in imported.iter().filter(|i| crates.contains(i.as_str())) {
            assert!(
                allowed.contains(&other.as_str()),
                "{name} imports {other}: the table in ARCHITECTURE.md does not allow it; move the code to \
                 a crate that may"
            );
        }
    }
    assert_eq!(imports.len(), TABLE.len(), "the table names a crate that does not exist");
}

#[test]
fn layers_import_no_io() {
    let imports = imports();
    for name in LAYERS {
        for library in IO {
            assert!(
                !imports[*name].contains(*library),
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

/// The modules of `daemon/src` in the order in which `lib.rs` declares them, lowest first.
fn module_order() -> Vec<String> {
    let text = std::fs::read_to_string(root().join("daemon/src/lib.rs")).expect("readable");
    let declared =
        text.lines().filter_map(|line| line.trim_start_matches("pub ").strip_prefix("mod "));
    declared.map(|name| name.trim_end_matches(';').to_owned()).collect()
}

/// An order that all imports follow rules out import cycles.
#[test]
fn modules_of_the_daemon_import_only_those_declared_before_them() {
    let order = module_order();
    let rank = |module: &str| order.iter().position(|listed| listed == module);
    let daemon = root().join("daemon/src");
    for path in sources() {
        let Ok(file) = path.strip_prefix(&daemon) else { continue };
        let file = file.to_string_lossy();
        let module = file.split(['/', '.']).next().unwrap_or_default();
        if ["lib", "main"].contains(&module) || file.contains("tests") {
            continue;
        }
        let own = rank(module);
        assert!(own.is_some(), "declare `{module}` in daemon/src/lib.rs");
        let text = std::fs::read_to_string(&path).expect("readable");
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
        for import in lines.flat_map(|line| line.split("crate::").skip(1)) {
            let path = import.split(';').next().unwrap_or_default();
            // `crate::{a, b}` names several modules.
            let names = path.strip_prefix('{').map_or(vec![path], |all| all.split(',').collect());
            for name in names {
                let other = name.trim().split(|c: char| !c.is_alphanumeric() && c != '_').next();
                let other = other.unwrap_or_default();
                assert!(
                    rank(other) <= own,
                    "daemon/src/{file} imports `{other}`, which lib.rs declares after `{module}`: \
                     move the shared code down, or pass it in"
                );
            }
        }
    }
}

/// A method can be called without an import, so a method that a higher module adds to a type would
/// hide a cycle from the test above.
#[test]
fn modules_of_the_daemon_add_methods_only_to_their_own_types() {
    let daemon = root().join("daemon/src");
    let mut code_by_module = BTreeMap::<String, String>::new();
    for path in sources() {
        let Ok(file) = path.strip_prefix(&daemon) else { continue };
        let file = file.to_string_lossy();
        let module = file.split(['/', '.']).next().unwrap_or_default();
        let text = std::fs::read_to_string(&path).expect("readable");
        code_by_module.entry(module.to_owned()).or_default().push_str(&text);
    }
    for (module, code) in &code_by_module {
        let declarations = code.split("struct ").skip(1).chain(code.split("enum ").skip(1));
        let own_types: BTreeSet<&str> = declarations.map(leading_name).collect();
        let impls = code.lines().filter_map(|line| line.strip_prefix("impl "));
        for name in impls.filter(|head| !head.contains(" for ")).map(leading_name) {
            assert!(
                own_types.contains(name),
                "daemon/src/{module} adds methods to `{name}`, which belongs to another module: \
                 write functions that take it as an argument"
            );
        }
    }
}

fn leading_name(code: &str) -> &str {
    code.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}
