//! The recorded behaviour of a real Kapacitor, replayed against the built daemon.

use std::path::PathBuf;
use std::process::Command;

use e2e::Member;
use e2e::program::{need, root};

/// The engine's tests run these cases with the default lateness, too, where waiting takes no time.
#[test]
fn the_stream_corpus_passes_except_for_the_listed_cases() {
    let Some(python) = need("python3") else { return };
    let Some(mut member) = Member::prepare() else { return };
    member.set("[logging]", "level", "\"WARN\"");
    member.set("[http]", "log-enabled", "false");
    member.set("[task]", "lateness", "\"0s\"");
    member.run();
    let here = root().join("e2e/conformance");
    let output = Command::new(python)
        .arg(here.join("run_stream.py"))
        .args(["--url", &member.url()])
        .arg("--expected")
        .arg(here.join("wanted.txt"))
        .arg("--expected")
        .arg(here.join("missing.txt"))
        .arg(here.join("stream"))
        .output()
        .expect("python runs");
    let said = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}");
}

#[test]
fn logins_are_required_as_recorded_when_the_users_exist() {
    let Some(program) = need("kapacitord") else { return };
    let dir = tempfile::tempdir().expect("a directory");
    let users = dir.path().join("users.yaml");
    let text = "- {name: adm, password: pw, type: admin}\n- {name: a, password: b, type: admin}\n";
    std::fs::write(&users, text).expect("written");
    // The case requires logins but configures no users, so environment variables supply them.
    let member = format!(
        "env KAPACITOR_AUTH_ENABLED=true KAPACITOR_AUTH_USERS_FILE={} {}",
        users.display(),
        program.display()
    );
    replay(&member, "^auth__", need("kapacitor"), &[]);
}

#[test]
fn the_api_corpus_passes_except_for_the_listed_cases() {
    let Some(program) = need("kapacitord") else { return };
    let lists = ["wanted.txt", "missing.txt", "arrival-order.txt"];
    replay(&program.display().to_string(), "", need("kapacitor"), &lists);
}

#[test]
fn without_lateness_barriers_work_as_recorded() {
    let Some(program) = need("kapacitord") else { return };
    let member = format!("env KAPACITOR_TASK_LATENESS=0s {}", program.display());
    replay(&member, "^barrier__", need("kapacitor"), &["wanted.txt"]);
}

#[test]
#[ignore = "builds the original's command line with Go, a minute"]
fn the_original_command_line_works_against_us() {
    let Some(program) = need("kapacitord") else { return };
    let build =
        Command::new(root().join("e2e/install/original_cli.sh")).output().expect("bash runs");
    assert!(build.status.success(), "{}", String::from_utf8_lossy(&build.stderr));
    let cli = String::from_utf8_lossy(&build.stdout).trim().into();
    // A recording of the wrong kind is refused at once, so the original CLI prints no replay id.
    let cases = "^cli__(?!record_query_to_stream)|by_cli$";
    replay(&program.display().to_string(), cases, Some(cli), &[]);
}

/// Replays API cases against members started by this command. Known differences must be in one of
/// the lists.
fn replay(member: &str, cases_named: &str, cli: Option<PathBuf>, lists: &[&str]) {
    let Some(python) = need("python3") else { return };
    let Some(cli) = cli else { return };
    let Some(influxd) = need("influxd") else { return };
    let here = root().join("e2e/conformance");
    let mut command = Command::new(python);
    command.arg(here.join("run_api.py")).args(["--kapacitord", member]);
    command.args(["--filter", cases_named]).arg("--cli").arg(cli).arg("--influxd").arg(influxd);
    for list in lists {
        command.arg("--expected").arg(here.join(list));
    }
    let output = command.arg(here.join("api")).output().expect("python runs");
    let said = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}");
}
