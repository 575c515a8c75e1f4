//! Finding and running programs.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The root of the workspace.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("e2e is in the root").to_owned()
}

/// Finds a program of this project or of the system. If it is missing, the test fails.
pub fn need(name: &str) -> PathBuf {
    if name.starts_with("kapacitor") {
        let folder = std::env::var_os("KAPACITOR_PROGRAMS");
        return ours(&folder.map_or_else(built, |folder| root().join(folder)), name);
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    // Packages install daemons here, but not every PATH includes it.
    let folders = std::env::split_paths(&path).chain(["/usr/sbin".into()]);
    let found = folders.map(|folder| folder.join(name)).find(|file| file.is_file());
    found.unwrap_or_else(|| panic!("{name} is not on PATH: install it, or run `make setup`"))
}

/// Finds a program with fault points. It always comes from the tests' own build, whichever programs
/// are under test.
pub fn need_debug(name: &str) -> PathBuf {
    ours(&built(), name)
}

fn ours(folder: &Path, name: &str) -> PathBuf {
    let file = folder.join(name);
    assert!(file.is_file(), "{} is missing: run `cargo build`", file.display());
    file
}

/// The folder of the programs that were built together with the tests.
fn built() -> PathBuf {
    let test = std::env::current_exe().expect("a test is a program");
    let folder = test.ancestors().nth(5).expect("the test is in debug/build/e2e/HASH/out");
    folder.to_owned()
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
    let mut command = clean(&need(name));
    command.args(arguments).envs(environment.iter().copied());
    let output: Output = command.output().unwrap_or_else(|e| panic!("{name} runs: {e}"));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Said { code: output.status.code(), out: text(&output.stdout), err: text(&output.stderr) }
}

/// Creates `tls.crt` and `tls.key` in `dir` as the manual describes, for names such as
/// `DNS:a,IP:127.0.0.1`.
pub fn make_certificate(dir: &Path, names: &str) {
    let names = format!("subjectAltName={names}");
    let mut command = Command::new(need("openssl"));
    command
        .current_dir(dir)
        .args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "825"]);
    command.args(["-subj", "/CN=kapacitor", "-addext", &names]);
    command.args(["-addext", "basicConstraints=critical,CA:FALSE"]);
    let made =
        command.args(["-keyout", "tls.key", "-out", "tls.crt"]).output().expect("openssl runs");
    assert!(made.status.success(), "{made:?}");
}

/// Returns a command without the `KAPACITOR_*` variables and the proxies of the test's environment.
pub fn clean(path: &Path) -> Command {
    let mut command = Command::new(path);
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy().to_uppercase();
        if text.starts_with("KAPACITOR_") || text.ends_with("_PROXY") {
            command.env_remove(name);
        }
    }
    command.env("HOME", "/nonexistent");
    command
}
