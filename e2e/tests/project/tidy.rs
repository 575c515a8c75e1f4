//! Project rules that no linter checks. Each failure says what to do.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Entries allowed in the root directory.
const TOP: &[&str] = &[
    ".DS_Store",
    ".cargo",
    ".ci",
    ".dockerignore",
    ".git",
    ".github",
    ".gitignore",
    "ARCHITECTURE.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    "Cargo.lock",
    "Cargo.toml",
    "Dockerfile",
    "LICENSE",
    "Makefile",
    "README.md",
    "SECURITY.md",
    "charts",
    "clippy.toml",
    "compose.yaml",
    "crds",
    "daemon",
    "deny.toml",
    "docs",
    "e2e",
    "examples",
    "library",
    "operator",
    "release",
    "ruff.toml",
    "rust-toolchain.toml",
    "rustfmt.toml",
    "target",
];

/// Maximum lines of a source file, including its tests.
const MAX_LINES: usize = 600;

/// Maximum width of a comment line, which no formatter wraps. For Python, ruff checks it.
const MAX_COMMENT_COLUMNS: usize = 100;

/// Names that say nothing about a file's content.
const VAGUE_NAMES: &[&str] =
    &["utils", "util", "common", "helpers", "types", "misc", "manager", "base"];

/// Crates that do no I/O.
const CORE: &[&str] =
    &["model", "tick", "template", "gossip", "dedup", "alert", "engine", "rpc", "member"];

/// Files that may read responses directly, because they stream them or limit each call.
const READERS: [&str; 4] = [
    "daemon/src/api/influxdb_query.rs",
    "daemon/connect/src/response.rs",
    "daemon/client/src/download.rs",
    "daemon/src/cluster/call.rs",
];

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("e2e is in the root").to_owned()
}

/// All files of Rust.
pub(crate) fn sources() -> Vec<PathBuf> {
    let found = files("rs");
    assert!(found.len() > 100, "the sources were found");
    found
}

/// The project's files with this extension, in order.
fn files(extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    collect(&root(), &mut found);
    found.retain(|path| path.extension().is_some_and(|actual| actual == extension));
    found.sort();
    found
}

fn collect(dir: &Path, found: &mut Vec<PathBuf>) {
    let untracked = [".git", "target", "e2e/kube/bin", "e2e/kube/state"];
    for entry in std::fs::read_dir(dir).expect("readable") {
        let path = entry.expect("readable").path();
        if !path.is_dir() {
            found.push(path);
        } else if !untracked.iter().any(|folder| path.ends_with(folder)) {
            collect(&path, found);
        }
    }
}

fn shown(path: &Path) -> String {
    path.strip_prefix(root()).unwrap_or(path).display().to_string()
}

#[test]
fn the_top_level_holds_only_what_is_listed() {
    for entry in std::fs::read_dir(root()).expect("readable") {
        let name = entry.expect("readable").file_name().to_string_lossy().into_owned();
        assert!(
            TOP.contains(&name.as_str()),
            "{name} is not allowed in the root: move it into a crate"
        );
    }
}

#[test]
fn every_source_file_says_what_it_is_for() {
    let silent: Vec<String> = sources()
        .iter()
        .filter(|path| !std::fs::read_to_string(path).expect("readable").starts_with("//!"))
        .map(|path| shown(path))
        .collect();
    assert!(
        silent.is_empty(),
        "these files need a `//!` head, one sentence of purpose: {silent:#?}"
    );
}

#[test]
fn files_stay_small_enough_to_read() {
    let large: Vec<String> = sources()
        .iter()
        .filter_map(|path| {
            let lines = std::fs::read_to_string(path).expect("readable").lines().count();
            (lines > MAX_LINES).then(|| format!("{} has {lines} lines", shown(path)))
        })
        .collect();
    assert!(large.is_empty(), "split these files by topic (at most {MAX_LINES}): {large:#?}");
}

#[test]
fn comments_are_wrapped() {
    let mut wide = Vec::new();
    for (extension, marker) in [("rs", "//"), ("tick", "//"), ("sh", "#"), ("toml", "#")] {
        let paths = files(extension);
        assert!(!paths.is_empty(), "no .{extension} file was found");
        for path in paths {
            let text = std::fs::read_to_string(&path).expect("readable");
            for (index, line) in text.lines().enumerate() {
                let is_comment = line.trim_start().starts_with(marker);
                if is_comment && line.chars().count() > MAX_COMMENT_COLUMNS {
                    wide.push(format!("{}:{}", shown(&path), index + 1));
                }
            }
        }
    }
    assert!(wide.is_empty(), "wrap these comments at {MAX_COMMENT_COLUMNS} columns: {wide:#?}");
}

#[test]
fn files_are_named_after_their_content() {
    for path in sources() {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        assert!(
            !VAGUE_NAMES.contains(&stem.as_str()),
            "{}: name it after its content",
            shown(&path)
        );
        assert_ne!(stem, "mod", "{}: write foo.rs beside foo/", shown(&path));
    }
}

#[test]
fn every_source_file_is_part_of_a_crate() {
    for path in sources() {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let folder = path.parent().expect("in a folder");
        let is_root = ["lib", "main", "build"].contains(&stem.as_str())
            || folder.ends_with("bin")
            || folder.ends_with("benches")
            || folder.ends_with("examples")
            || folder.ends_with("targets")
            || folder.ends_with("tests");
        if is_root {
            continue;
        }
        // Declared in `folder.rs`, or in a root beside it.
        let mut parents =
            vec![folder.with_extension("rs"), folder.join("lib.rs"), folder.join("main.rs")];
        parents.push(folder.join("mod.rs"));
        let declared = parents.iter().any(|parent| {
            let text = std::fs::read_to_string(parent).unwrap_or_default();
            text.contains(&format!("mod {stem};")) || text.contains(&format!("{stem}.rs\""))
        });
        assert!(declared, "{} is never compiled: declare it or delete it", shown(&path));
    }
}

#[test]
fn responses_are_read_within_limits() {
    for path in sources() {
        let name = shown(&path);
        let text = std::fs::read_to_string(&path).expect("readable");
        let text: String = text.split_whitespace().collect();
        if name.contains("/tests/") || name.starts_with("e2e") || READERS.contains(&&*name) {
            continue;
        }
        for read in [
            ".chunk()",
            ".bytes().await",
            ".text().await",
            ".json().await",
            ".json::<",
            "Body::from(response",
        ] {
            assert!(
                !text.contains(read),
                "{name} has {read}: read responses with connect::response, which limits their memory"
            );
        }
    }
}

#[test]
fn core_crates_refuse_clocks_files_and_sockets() {
    let header = "#![deny(clippy::disallowed_methods, clippy::disallowed_types";
    for name in CORE {
        let lib = root().join(format!("daemon/{name}/src/lib.rs"));
        let text = std::fs::read_to_string(&lib).expect("readable");
        assert!(text.contains(header), "{}: a core crate starts with {header}", shown(&lib));
    }
}

#[test]
fn commands_print_nothing_that_controls_a_terminal() {
    let commands = root().join("daemon/cli/src");
    for path in sources().into_iter().filter(|path| path.starts_with(&commands)) {
        let text = std::fs::read_to_string(&path).expect("readable");
        let prints = text.contains("io::stdout") || text.contains("io::stderr");
        let may = path.ends_with("terminal.rs");
        assert!(may || !prints, "{} prints by itself: use terminal.rs", shown(&path));
    }
}

#[test]
fn programs_are_small() {
    let mains: BTreeSet<PathBuf> = sources()
        .into_iter()
        .filter(|p| {
            p.ends_with("src/main.rs") || p.parent().is_some_and(|d| d.ends_with("src/bin"))
        })
        .collect();
    assert!(mains.len() >= 4, "the programs were found");
    for main in mains {
        let lines = std::fs::read_to_string(&main).expect("readable").lines().count();
        assert!(
            lines <= 40,
            "{} has {lines} lines; at most 40, the rest belongs in a library",
            shown(&main)
        );
    }
}
