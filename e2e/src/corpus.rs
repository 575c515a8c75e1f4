//! Replays the recorded behaviour of a real Kapacitor, with the runners of `e2e/conformance`.

use std::path::Path;
use std::process::Command;

use crate::program::{clean, need, root};

/// The lists of API cases in which we are known to differ.
pub const API_DIFFERENCES: &[&str] = &["wanted.txt", "missing.txt", "arrival-order.txt"];

/// The command that replays the stream cases against the member at this URL.
pub fn stream(url: &str) -> Command {
    let mut command = runner("stream", &["wanted.txt", "missing.txt"]);
    command.args(["--url", url]);
    command
}

/// The command that replays the API cases, each against a new member with this environment. Known
/// differences must be in one of the lists.
pub fn api(cli: &Path, environment: &[(&str, &str)], lists: &[&str]) -> Command {
    let mut words = vec!["env".to_owned()];
    words.extend(environment.iter().map(|(name, value)| format!("{name}={value}")));
    words.push(need("kapacitord").display().to_string());
    let quoted: Vec<_> = words.iter().map(|word| quoted(word)).collect();

    let mut command = runner("api", lists);
    command.args(["--kapacitord", &quoted.join(" ")]).arg("--cli").arg(cli);
    command
}

/// Runs a command of this module, and fails with its report unless all cases pass.
pub fn passes(command: &mut Command) {
    let output = command.output().expect("Python runs");
    let said = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}");
}

fn runner(corpus: &str, lists: &[&str]) -> Command {
    let folder = root().join("e2e/conformance");
    let mut command = clean(&need("python3"));
    // The cases are UTF-8 in any locale.
    command.env("PYTHONUTF8", "1");
    // `python3` may be a wrapper that looks for the interpreter in the home folder.
    command.envs(std::env::var_os("HOME").map(|home| ("HOME", home)));
    command.arg(folder.join(format!("run_{corpus}.py"))).arg(folder.join(corpus));
    for list in lists {
        command.arg("--expected").arg(folder.join(list));
    }
    command
}

/// Quotes a word as for a shell, because paths may have spaces.
fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}
