//! Runs the command as users do: on the examples, on the page in the docs, and on failing tests.

mod command_line;
mod deadlines;
mod docs;
mod failures;
mod folders;
mod no_alerts;
mod split;

use std::path::{Path, PathBuf};

use expect_test::Expect;

use crate::fake_member::{self};
use crate::tool::Outcome;

/// The root of the project.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

/// Runs `kapacitor test` on files in a folder. Removes the folder and the elapsed time from the
/// output.
fn run(folder: &Path, words: &[&str]) -> Outcome {
    let path = |word: &&str| match folder.join(word) {
        path if path.exists() => path.to_string_lossy().into_owned(),
        _ => (*word).to_owned(),
    };
    let words: Vec<String> = words.iter().map(path).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let mut outcome = fake_member::run(&crate::KAPACITOR, &words, &[]);
    outcome.out = outcome.out.replace(&format!("{}/", folder.display()), "");
    if let Some((text, took)) = outcome.out.rsplit_once(" in ")
        && took.ends_with(" s\n")
    {
        outcome.out = format!("{text} in 0.00 s\n");
    }
    outcome
}

/// Runs tests against a rule that alerts when `v` is above 5.
fn check(tests: &str, expect: Expect) {
    let script = "var all = stream|from().measurement('m').groupBy('host')\
                  |eval(lambda: \"v\" * 2.0).as('double').keep()|httpOut('now')\n\
                  all|influxDBOut().measurement('out')\n\
                  all|alert().id('{{ index .Tags \"host\" }}').message('v is {{ index .Fields \"v\" }}').crit(lambda: \"v\" > 5.0)\
                  .stateChangesOnly().log('/tmp/a.log').topic('t')";
    check_script(script, tests, expect);
}

fn check_script(script: &str, tests: &str, expect: Expect) {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("m.tick"), script).expect("written");
    let text = format!("script: m.tick\ntests:\n{tests}\n");
    std::fs::write(folder.path().join("m.test.yaml"), text).expect("written");
    let outcome = run(folder.path(), &["test", "m.test.yaml"]);
    expect.assert_eq(&format!("{}{}exit {}\n", outcome.out, outcome.err, outcome.code));
}

#[test]
fn the_examples_pass() {
    let outcome = run(&root().join("examples"), &["test", "rules"]);
    assert_eq!(outcome.code, 0, "{}{}", outcome.out, outcome.err);
}
