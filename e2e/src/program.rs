//! Finding and running programs.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The root of the workspace.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("e2e is in the root").to_owned()
}

/// Finds a program of this project or of the system. If it is missing, returns `None` and reports
/// that the test is skipped, or fails with `CI=true`.
pub fn need(name: &str) -> Option<PathBuf> {
    let found = find(name);
    if found.is_none() {
        skip(&format!("{name} is missing; run `make setup` and `make programs`"));
    }
    found
}

/// Finds a program with fault points. It always comes from the tests' own build, whichever programs
/// are under test.
pub fn need_debug(name: &str) -> Option<PathBuf> {
    let file = built().join(name);
    if file.is_file() {
        return Some(file);
    }
    skip(&format!("{} is missing; run `cargo build`", file.display()));
    None
}

/// The folder of the programs that were built together with the tests.
fn built() -> PathBuf {
    let test = std::env::current_exe().expect("a test is a program");
    let folder = test.ancestors().nth(2).expect("the test is in target/…/debug/deps");
    folder.to_owned()
}

/// Reports that a test is skipped and why. With `CI=true` this is a failure.
///
/// The test then returns, which cargo counts as passed. `e2e/report_skipped.sh` corrects that.
pub fn skip(why: &str) {
    assert_ne!(std::env::var("CI").as_deref(), Ok("true"), "skipped: {why}");
    let thread = std::thread::current();
    let notice = format!("SKIPPED {}: {why}\n", thread.name().unwrap_or("unnamed"));
    // The test harness would capture `eprintln!`. A single write keeps other output off the line.
    let _ = std::io::stderr().write_all(notice.as_bytes());
}

fn find(name: &str) -> Option<PathBuf> {
    let ours = std::env::var_os("KAPACITOR_PROGRAMS").map(PathBuf::from);
    let ours = ours.unwrap_or_else(built);
    let ours = if ours.is_absolute() { ours } else { root().join(ours) };
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut places = vec![ours];
    if !name.starts_with("kapacitor") {
        places.extend(std::env::split_paths(&path));
        // Packages install daemons here, but not every PATH includes it.
        places.push("/usr/sbin".into());
    }
    places.into_iter().map(|dir| dir.join(name)).find(|file| file.is_file())
}

/// The exit code and output of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Said {
    /// `None` when a signal ended it.
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

/// Runs a program of this project until it exits. `KAPACITOR_*` variables are not passed on.
pub fn run(name: &str, arguments: &[&str]) -> Said {
    run_with(name, arguments, &[])
}

/// [`run`] with environment variables.
pub fn run_with(name: &str, arguments: &[&str], environment: &[(&str, &str)]) -> Said {
    let path = find(name).unwrap_or_else(|| panic!("{name} was found before"));
    let mut command = clean(&path);
    command.args(arguments).envs(environment.iter().copied());
    let output: Output = command.output().unwrap_or_else(|e| panic!("{name} runs: {e}"));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Said { code: output.status.code(), out: text(&output.stdout), err: text(&output.stderr) }
}

/// Creates `tls.crt` and `tls.key` in `dir` as the manual describes, for names such as
/// `DNS:a,IP:127.0.0.1`.
pub fn make_certificate(dir: &Path, names: &str) {
    let names = format!("subjectAltName={names}");
    let mut command = Command::new("openssl");
    command
        .current_dir(dir)
        .args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "825"]);
    command.args(["-subj", "/CN=kapacitor", "-addext", &names]);
    command.args(["-addext", "basicConstraints=critical,CA:FALSE"]);
    let made =
        command.args(["-keyout", "tls.key", "-out", "tls.crt"]).output().expect("openssl runs");
    assert!(made.status.success(), "{made:?}");
}

/// Returns a command without the `KAPACITOR_*` variables of the test's environment.
pub fn clean(path: &Path) -> Command {
    let mut command = Command::new(path);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("KAPACITOR_") {
            command.env_remove(name);
        }
    }
    command.env("HOME", "/nonexistent");
    command
}
