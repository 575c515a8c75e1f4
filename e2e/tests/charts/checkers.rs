//! Renders as Kubernetes' schemas and checkov's rules of security see them.
//! `e2e/install/python_tools.sh checkers` installs both.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::Value as Json;

use super::renders::render_all;
use super::tool::{output, root};

/// Versions of Kubernetes that the charts are for.
const VERSIONS: [&str; 8] = ["1.30", "1.31", "1.32", "1.33", "1.34", "1.35", "1.36", "1.37"];

/// Accepted findings of checkov: check, kind, reason. All workloads of Telegraf count as one kind.
const EXPLAINED: [(&str, &str, &str); 22] = [
    ("CKV_K8S_8", "Pod", "a test that ends is not probed"),
    ("CKV_K8S_9", "Pod", "a test that ends is not probed"),
    (
        "CKV_K8S_11",
        "Deployment",
        "a limit would throttle it when there is something to do; it has a request",
    ),
    ("CKV_K8S_11", "Pod", "a test that ends; it has a request"),
    ("CKV_K8S_15", "Deployment", "tags of releases do not move; image.pullPolicy is a value"),
    ("CKV_K8S_15", "Pod", "tags of releases do not move; image.pullPolicy is a value"),
    ("CKV_K8S_38", "Deployment", "the operator talks to Kubernetes: that is what it is for"),
    ("CKV_K8S_38", "Pod", "helm test asks Kubernetes whether an operator leads"),
    ("CKV_K8S_40", "Deployment", "the image names user 65532, and OpenShift refuses a fixed one"),
    ("CKV_K8S_40", "Pod", "the image names user 65532, and OpenShift refuses a fixed one"),
    ("CKV_K8S_43", "Deployment", "image.digest is a value; a release's chart names its tag"),
    ("CKV_K8S_43", "Pod", "image.digest is a value; a release's chart names its tag"),
    ("CKV_K8S_155", "ClusterRole", "the operator writes its certificate into its own webhook only"),
    ("CKV2_K8S_6", "Pod", "a test that ends; nothing connects to it"),
    ("CKV_K8S_8", "Telegraf", "a rule of the library pages if it stops reporting"),
    ("CKV_K8S_9", "Telegraf", "it listens on no port"),
    ("CKV_K8S_11", "Telegraf", "a limit would throttle each reading; it has a request"),
    ("CKV_K8S_15", "Telegraf", "it must be able to restart while its registry is down"),
    ("CKV_K8S_35", "Telegraf", "its configuration takes logins from the environment"),
    ("CKV_K8S_38", "Telegraf", "it reads from Kubernetes: that is what it is for"),
    ("CKV_K8S_43", "Telegraf", "telegraf.image is a value, and may have a digest"),
    ("CKV2_K8S_6", "Telegraf", "it listens on no port"),
];

/// A program of the checkers.
pub(crate) fn checker(name: &str) -> Command {
    let program = root().join("target/checkers/bin").join(name);
    assert!(program.is_file(), "{name} is missing: run e2e/install/python_tools.sh checkers");
    Command::new(program)
}

#[test]
fn renders_are_valid_for_each_version_of_kubernetes() {
    let mut python = checker("python");
    let renders = render_all();
    let script = root().join("e2e/tests/charts/validate.py");
    let said = output(python.arg(script).arg(renders.path()).args(VERSIONS));
    let checks = said.unwrap_or_else(|wrong| panic!("{wrong}"));
    let checks: usize = checks.trim().parse().expect("a number of checks");
    assert!(checks >= 100, "{checks} checks");
}

#[test]
fn checkov_finds_nothing_that_is_not_explained() {
    let mut checkov = checker("checkov");
    let renders = render_all();
    let options = [
        "--framework",
        "kubernetes",
        "--output",
        "json",
        "--quiet",
        "--skip-download",
        "--soft-fail",
    ];
    let said = output(checkov.args(options).arg("--directory").arg(renders.path()));
    let scan: Json = serde_json::from_str(&said.unwrap_or_else(|e| panic!("{e}"))).expect("JSON");
    assert!(scan["summary"]["resource_count"].as_u64() >= Some(20), "{}", scan["summary"]);
    assert_eq!(scan["summary"]["parsing_errors"], 0, "{}", scan["results"]["parsing_errors"]);
    let failed = scan["results"]["failed_checks"].as_array().expect("a list of findings");
    let text = |json: &Json| json.as_str().unwrap_or("?").to_owned();
    let mut found = BTreeSet::new();
    for finding in failed {
        let check = text(&finding["check_id"]);
        let resource = text(&finding["resource"]);
        let kind = resource.split('.').next().unwrap_or_default();
        let kind = if resource.contains("-telegraf") { "Telegraf" } else { kind }.to_owned();
        let explained = EXPLAINED.iter().any(|(c, k, _)| (*c, *k) == (&check, &kind));
        let file = text(&finding["file_path"]);
        let name = text(&finding["check_name"]);
        assert!(explained, "{file}: {resource}: {check} {name}");
        found.insert((check, kind));
    }
    for (check, kind, why) in EXPLAINED {
        let needed = found.contains(&(check.to_owned(), kind.to_owned()));
        assert!(
            needed,
            "{check} is not found for any {kind} any more, so need not be explained: {why}"
        );
    }
}
