//! Foreign code stays away from the right to publish and sign, and users install only signed files.

use e2e::program::root;
use serde_yaml::Value as Yaml;

use crate::files;

/// The jobs of the GitHub workflows that may write or sign.
fn privileged_jobs() -> Vec<Yaml> {
    let mut jobs = Vec::new();
    let workflows = ["yaml", "yml"].map(|end| files::directly_in(".github/workflows", end));
    for file in workflows.concat() {
        let text = std::fs::read_to_string(&file).expect("text");
        let workflow: Yaml = serde_yaml::from_str(&text).expect("YAML");
        assert!(only_read(&workflow["permissions"]), "{}: let only jobs write", file.display());
        jobs.extend(workflow["jobs"].as_mapping().expect("jobs").values().cloned());
    }
    jobs.retain(|job| job.get("permissions").is_some_and(|permissions| !only_read(permissions)));
    assert!(!jobs.is_empty(), "the job that signs was found");
    jobs
}

fn only_read(permissions: &Yaml) -> bool {
    permissions.as_mapping().is_some_and(|all| all.values().all(|level| level != "write"))
}

/// One field of each step that has it.
fn steps<'a>(job: &'a Yaml, field: &'a str) -> impl Iterator<Item = &'a str> {
    job["steps"].as_sequence().into_iter().flatten().filter_map(move |step| step[field].as_str())
}

#[test]
fn a_job_that_may_write_or_sign_uses_pinned_actions() {
    for action in privileged_jobs().iter().flat_map(|job| steps(job, "uses")) {
        let (_, version) = action.split_once('@').unwrap_or_default();
        let is_commit = version.len() == 40 && version.chars().all(|c| c.is_ascii_hexdigit());
        assert!(is_commit, "{action}: name a commit, since a tag can move");
    }
}

#[test]
fn a_job_that_may_write_or_sign_builds_nothing() {
    for job in &privileged_jobs() {
        for line in steps(job, "run").flat_map(str::lines) {
            let makes = line.contains("make ") && !line.contains("make --silent publish ");
            assert!(
                !makes && !line.contains("cargo "),
                "{line}: move this to a job without permissions"
            );
        }
    }
}

#[test]
fn a_job_that_may_write_or_sign_has_an_environment_and_no_image() {
    for job in &privileged_jobs() {
        assert_eq!(job["environment"], "release", "only this environment needs an approval");
        let runs_image =
            |script: &str| script.contains("debian.sh") || script.contains("docker run");
        let has_image = !job["container"].is_null() || steps(job, "run").any(runs_image);
        assert!(!has_image, "run it on the runner itself: an image would get the right to sign");
    }
}

#[test]
fn the_printed_commands_install_nothing_unless_all_signatures_are_valid() {
    let script = r#"
        cosign() { [ "$3" != "registry/$FORGED:1.0.0" ]; }
        helm() { echo installed; }
        kubectl() { :; }
        eval "$(release/install_commands.sh registry 1.0.0 --options)""#;
    for (forged, installed) in [
        ("nothing", 2),
        ("kapacitord", 0),
        ("kapacitor-operator", 0),
        ("charts/kapacitor-operator", 0),
        ("charts/kapacitor", 0),
    ] {
        let mut bash = std::process::Command::new("bash");
        bash.args(["-c", script]).env("FORGED", forged).current_dir(root());
        let output = bash.output().expect("bash runs");
        let count = String::from_utf8_lossy(&output.stdout).lines().count();
        assert_eq!((count, output.status.success()), (installed, installed > 0), "{forged}");
    }
}
