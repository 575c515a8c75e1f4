//! `kapacitor test PATH…`: runs scripts on test data in virtual time, without a member, and reports
//! differences from the expected results.

mod backtest;
mod compare;
mod data_reached;
pub(super) mod impact;
mod influxdb_data;
mod input_points;
mod junit;
mod point_line;
mod query_answers;
mod received;
mod results;
mod run_one;
mod script;
mod sideload;
mod subject;
mod suite;
mod suites;
mod timing;
mod watch;

#[cfg(test)]
mod schema;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::time::{Instant, SystemTime};

use client::folder;

pub(super) use self::backtest::range;
use self::results::Outcome;
pub(super) use self::script::Script;
use self::suites::Suites;
use super::check::has_definitions;
use crate::command::{Call, Command, CommandResult, Failure};
use crate::flags::Flag;
use crate::terminal;

pub(crate) const COMMAND: Command = Command {
    name: "test",
    arguments: "<test files or directories, or one rule>",
    about: "Runs rule tests, or previews a rule against past data.\n\
            Validates each directory and runs the *.test.yaml files in it. Tests can also cover \
            Kubernetes\n\
            resources.\n\
            With -since, shows what a single rule would have sent. Pass a script, a task file or \
            a task ID.\n\
            To compare two thresholds: kapacitor test cpu-high -since 7d -var idle=5",
    flags: &[
        Flag::value("junit", "FILE", "test files: also write a JUnit report"),
        Flag::switch("watch", "test files: rerun the tests when a file changes"),
        Flag::value("since", "DURATION", "rule: how far back to start (default: 24h)"),
        Flag::value(
            "var",
            "NAME=VALUE",
            "rule: override a var and compare the results; may be repeated",
        ),
        Flag::value("against", "RULE", "rule: a second rule to compare against"),
        Flag::value(
            "from",
            "URL",
            "rule: query http://[USER:PASSWORD@]HOST:PORT instead of the member's InfluxDB",
        ),
        Flag::value("vars", "FILE", "rule: YAML or JSON file with vars for both rules"),
        Flag::value(
            "dbrp",
            "DB.RP",
            "rule: database and retention policy, if the rule doesn't declare one",
        ),
    ],
    run: |call| Box::pin(run(call)),
};

async fn run(call: Call) -> CommandResult {
    let paths = &call.line.arguments;
    if paths.is_empty() {
        return Err(Failure::Usage(
            "Must provide a test file or a directory of test files.".to_owned(),
        ));
    }

    let backtest_flags = ["from", "since", "against", "var", "vars", "dbrp"];
    let is_backtest = backtest_flags.iter().any(|flag| call.line.flag(flag).is_some());
    let is_rule = |name: &&String| {
        let path = Path::new(name);
        let is_definition = folder::is_script(path) || has_definitions(path);
        // With the flags of a rule, any other name but a folder is the ID of a task.
        !folder::is_test(path) && (is_definition || (is_backtest && !path.is_dir()))
    };
    if let Some(rule) = paths.iter().find(is_rule) {
        let refuse = |why| Err(Failure::Usage(format!("{rule} is a rule: {why}")));
        if paths.len() > 1 {
            return refuse("it cannot be combined with other files.");
        }
        if !is_backtest {
            return refuse(
                "write tests for it in a *.test.yaml file, or add -since 24h to run it against \
                 past data.",
            );
        }
        reject_flags(&call, &["junit", "watch"], "test files, not to a rule")?;
        return backtest::run(&call, rule).await;
    }

    reject_flags(&call, &backtest_flags, "one rule, not to test files or directories")?;
    let TestRun { text, has_passed, mut states } = run_all(&call).await?;
    if !call.line.is_on("watch") {
        return if has_passed { Ok(text.into()) } else { Err(Failure::TestsFailed(text.into())) };
    }

    terminal::stop_progress();
    show(&text)?;
    loop {
        // The folders are searched again, so that a new test file counts as a change.
        let known: Vec<PathBuf> = states.keys().cloned().collect();
        let files =
            || known.iter().cloned().chain(suites::find(paths).unwrap_or_default()).collect();
        let changed = watch::changed(&states, files).await;
        show(&format!("\n{} has changed\n", changed.display()))?;

        match run_all(&call).await {
            Ok(run) => {
                states = run.states;
                show(&run.text)?;
            }
            // A file may be missing while an editor saves it, so the watch goes on.
            Err(Failure::Error(failure)) => {
                states = watch::snapshot(known);
                show(&format!("{failure}\n"))?;
            }
            Err(failure) => return Err(failure),
        }
    }
}

/// Rejects flags that would have no effect.
fn reject_flags(call: &Call, flags: &[&'static str], applies_to: &str) -> Result<(), Failure> {
    match flags.iter().find(|flag| call.line.flag(flag).is_some()) {
        Some(flag) => Err(Failure::Usage(format!("-{flag} applies to {applies_to}."))),
        None => Ok(()),
    }
}

/// The result of running all tests once.
struct TestRun {
    text: String,
    has_passed: bool,
    /// The state of the files when they were read.
    states: watch::FileStates,
}

async fn run_all(call: &Call) -> Result<TestRun, Failure> {
    let paths = &call.line.arguments;
    let start = Instant::now();
    let began = SystemTime::now();
    let mut suites = Suites::default();
    let files = suites::find(paths)?;
    let folders: Vec<_> = paths.iter().map(PathBuf::from).filter(|path| path.is_dir()).collect();
    let mut outcomes = suites::misnamed(&folders, &files);
    outcomes.extend(suites.check_definitions(folders));
    for file in &files {
        suites.fetch_task(call, file).await?;
        outcomes.extend(suites.run(file));
    }
    if let Some(file) = call.line.flag("junit") {
        let failed = |e| format!("cannot write {file}: {e}");
        std::fs::write(file, junit::render(&outcomes)).map_err(failed)?;
    }
    Ok(TestRun {
        text: results::render(&outcomes, start.elapsed()),
        has_passed: outcomes.iter().all(Outcome::has_passed),
        states: watch::snapshot_since(began, suites.files().iter().cloned()),
    })
}

/// Prints at once, because `-watch` never returns.
fn show(text: &str) -> Result<(), Failure> {
    terminal::print(text).map_err(|e| Failure::Error(format!("cannot write: {e}")))
}
