//! A test that skips itself is reported as skipped, and fails in CI.

use std::process::Command;

use crate::tidy::root;

/// Set in the copy of this test binary that the test below starts.
const IS_CHILD: &str = "E2E_SKIP_NOW";

/// Runs the test below in a new process, where it skips itself. Returns the report.
fn report(ci: &str) -> String {
    let mut shell = Command::new("bash");
    shell.args(["-c", r#""$0" skipped:: 2>&1 | e2e/report_skipped.sh"#]);
    shell.arg(std::env::current_exe().expect("a test is a program"));
    shell.current_dir(root()).env(IS_CHILD, "1").env("CI", ci);
    String::from_utf8_lossy(&shell.output().expect("bash runs").stdout).into_owned()
}

#[test]
fn a_skipped_test_never_counts_as_passed() {
    if std::env::var_os(IS_CHILD).is_some() {
        e2e::program::skip("one reason");
        e2e::program::skip("another reason");
        return;
    }
    for (ci, counts) in [("", " 0 passed; 0 failed; 1 skipped;"), ("true", " 0 passed; 1 failed;")]
    {
        let report = report(ci);
        assert!(report.contains(counts), "CI={ci}: {report}");
    }
}
