//! The two programs as processes, without a member: their exit codes and output streams.

use std::process::Command;

const KAPACITOR: &str = env!("CARGO_BIN_EXE_kapacitor");
const KAPACITORCTL: &str = env!("CARGO_BIN_EXE_kapacitorctl");

/// Nothing listens there.
const NOWHERE: &str = "http://127.0.0.1:1";

/// Returns the exit code, standard output and standard error.
fn run(program: &str, words: &[&str]) -> (Option<i32>, String, String) {
    let output = Command::new(program).args(words).env_clear().output().expect("it starts");
    let text = |bytes| String::from_utf8(bytes).expect("text");
    (output.status.code(), text(output.stdout), text(output.stderr))
}

#[test]
fn help_and_version_go_to_standard_output() {
    for (program, word, expect) in [
        (KAPACITOR, "help", "Usage: kapacitor ["),
        (KAPACITOR, "version", env!("CARGO_PKG_VERSION")),
        (KAPACITOR, "--version", env!("CARGO_PKG_VERSION")),
        (KAPACITORCTL, "help", "Usage: kapacitorctl ["),
        (KAPACITORCTL, "version", env!("CARGO_PKG_VERSION")),
        (KAPACITORCTL, "--version", env!("CARGO_PKG_VERSION")),
    ] {
        let (code, out, err) = run(program, &[word]);
        assert_eq!((code, err.as_str()), (Some(0), ""), "{program} {word}");
        assert!(out.contains(expect), "{program} {word}: {out}");
    }
}

#[test]
fn failures_go_to_standard_error_with_the_exit_codes_of_the_original() {
    for (program, words, expect_code, expect) in [
        (KAPACITOR, &["nonsense"][..], 1, "Unknown command nonsense"),
        (KAPACITOR, &["list", "tasks", "-url", NOWHERE], 3, "127.0.0.1:1"),
        (KAPACITOR, &["list", "-nonsense"], 2, "not defined: -nonsense"),
        (KAPACITOR, &["check", "/nonsense"], 3, "/nonsense"),
        (KAPACITOR, &["list", "tasks", "-url", "ftp://a"], 4, "Unsupported protocol"),
        (KAPACITORCTL, &["member", "list", "-url", "ftp://a"], 2, "Unsupported protocol"),
        (KAPACITORCTL, &["nonsense"], 2, "Unknown command nonsense"),
        (KAPACITORCTL, &["member", "list", "-url", NOWHERE], 1, "127.0.0.1:1"),
    ] {
        let (code, out, err) = run(program, words);
        assert_eq!((code, out.as_str()), (Some(expect_code), ""), "{program} {words:?}: {err}");
        assert!(err.contains(expect), "{program} {words:?}: {err}");
    }
}
