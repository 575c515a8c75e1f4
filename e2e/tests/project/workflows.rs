//! Rules for the GitHub workflows, which keep foreign code away from the right to publish and sign.

use serde_yaml::Value as Yaml;

use crate::tidy::root;

/// The jobs of all workflows.
fn jobs() -> Vec<Yaml> {
    let files = std::fs::read_dir(root().join(".github/workflows")).expect("a folder");
    let mut jobs = Vec::new();
    for file in files {
        let text = std::fs::read_to_string(file.expect("a file").path()).expect("text");
        let workflow: Yaml = serde_yaml::from_str(&text).expect("YAML");
        let defaults =
            workflow["permissions"].as_mapping().expect("a workflow names its permissions");
        assert!(
            defaults.values().all(|permission| permission == "read"),
            "let only single jobs write"
        );
        jobs.extend(workflow["jobs"].as_mapping().expect("jobs").values().cloned());
    }
    jobs
}

/// One field of each step that has it.
fn steps<'a>(job: &'a Yaml, field: &'a str) -> impl Iterator<Item = &'a str> {
    job["steps"].as_sequence().into_iter().flatten().filter_map(move |step| step[field].as_str())
}

#[test]
fn actions_are_pinned() {
    for action in jobs().iter().flat_map(|job| steps(job, "uses")) {
        let (_, version) = action.split_once('@').unwrap_or_default();
        let is_commit = version.len() == 40 && version.chars().all(|c| c.is_ascii_hexdigit());
        assert!(is_commit, "{action}: name a commit, since a tag can move");
    }
}

#[test]
fn a_job_that_may_write_or_sign_builds_nothing() {
    for job in jobs().iter().filter(|job| !job["permissions"].is_null()) {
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
    for job in jobs().iter().filter(|job| !job["permissions"].is_null()) {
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

#[test]
fn a_workflow_checks_the_dependencies() {
    assert!(
        jobs()
            .iter()
            .flat_map(|job| steps(job, "run"))
            .any(|command| command.ends_with("make deny"))
    );
}

#[test]
fn a_scheduled_workflow_runs_new_seeds_and_checks_the_dependencies() {
    let text = std::fs::read_to_string(root().join(".github/workflows/weekly.yaml")).expect("text");
    let workflow: Yaml = serde_yaml::from_str(&text).expect("YAML");
    assert!(workflow["on"]["schedule"][0]["cron"].is_string());
    for (job, command) in [("seeds", "make soak PART=seeds"), ("dependencies", "make deny")] {
        let mut scripts = steps(&workflow["jobs"][job], "run");
        assert!(scripts.any(|script| script.contains(command)), "{job} must run `{command}`");
    }
}
