//! `kapacitor test PATH…`: runs scripts on test data in virtual time, without a member, and reports differences from
//! the expected results.

mod answers;
mod backtest;
mod check;
mod data;
mod junit;
mod line;
mod past;
mod reach;
mod report;
mod run;
mod script;
mod sentence;
mod sideload;
mod suite;
mod suites;
mod verdict;
mod watch;

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::time::{Instant, SystemTime};

use self::report::Outcome;
pub(super) use self::script::Script;
use self::suites::Suites;
use crate::command::{Call, Command, CommandResult, Failure};
use crate::flags::Flag;
use crate::terminal;

pub(crate) const COMMAND: Command = Command {
    name: "test",
    arguments: "<files or folders>",
    about: "Tests TICKscripts without a server.\n\
            Runs the tests in *.test.yaml files; folders are searched for them. With a .tick file and -from,\n\
            runs the script on past data from InfluxDB and shows the alerts it would have sent.",
    flags: &[
        Flag::value("junit", "FILE", "test files: also write a JUnit report"),
        Flag::switch("watch", "test files: run the tests again when a file changes"),
        Flag::value(
            "from",
            "URL",
            "script: the InfluxDB to read, http://[USER:PASSWORD@]HOST:PORT",
        ),
        Flag::value("since", "DURATION", "script: how far back to start (default: 24h)"),
        Flag::value("against", "FILE", "script: another script to compare the alerts with"),
        Flag::value("vars", "FILE", "script: JSON file with variables"),
        Flag::value("dbrp", "DB.RP", "script: database and retention policy, if it declares none"),
    ],
    run: |call| Box::pin(run(call)),
};

async fn run(call: Call) -> CommandResult {
    let paths = &call.line.arguments;
    if paths.is_empty() {
        return Err(Failure::Usage(
            "Must provide a test file, or a folder of test files.".to_owned(),
        ));
    }
    let is_script = |path: &&String| Path::new(path).extension().is_some_and(|e| e == "tick");
    if let Some(script) = paths.iter().find(is_script) {
        if paths.len() > 1 {
            return Err(Failure::Usage(format!(
                "{script} is a script: it cannot be combined with other files."
            )));
        }
        reject_flags(&call, &["junit", "watch"], "test files, not to a script")?;
        return backtest::run(&call, script).await;
    }
    let of_scripts = ["from", "since", "against", "vars", "dbrp"];
    reject_flags(&call, &of_scripts, "a script, not to test files")?;
    let junit = call.line.flag("junit");
    let TestRun { text, has_passed, mut states } = run_all(paths, junit)?;
    if !call.line.is_on("watch") {
        return if has_passed { Ok(text.into()) } else { Err(Failure::TestsFailed(text)) };
    }
    terminal::stop_progress();
    show(&text)?;
    loop {
        let known: Vec<PathBuf> = states.keys().cloned().collect();
        let files =
            || known.iter().cloned().chain(suites::find(paths).unwrap_or_default()).collect();
        let changed = watch::changed(&states, files).await;
        show(&format!("\n{} has changed\n", changed.display()))?;
        match run_all(paths, junit) {
            Ok(run) => {
                states = run.states;
                show(&run.text)?;
            }
            Err(failure) => {
                states = watch::snapshot(known);
                show(&format!("{failure}\n"))?;
            }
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

fn run_all(paths: &[String], junit: Option<&str>) -> Result<TestRun, String> {
    let start = Instant::now();
    let began = SystemTime::now();
    let mut suites = Suites::default();
    let files = suites::find(paths)?;
    let outcomes: Vec<Outcome> = files.iter().flat_map(|file| suites.run(file)).collect();
    if let Some(file) = junit {
        let failed = |e| format!("cannot write {file}: {e}");
        std::fs::write(file, junit::render(&outcomes)).map_err(failed)?;
    }
    Ok(TestRun {
        text: report::render(&outcomes, start.elapsed()),
        has_passed: outcomes.iter().all(Outcome::has_passed),
        states: watch::snapshot_since(began, suites.files().iter().cloned()),
    })
}

/// Prints at once, because `-watch` never returns.
fn show(text: &str) -> Result<(), Failure> {
    terminal::print(text).map_err(|e| Failure::Error(format!("cannot write: {e}")))
}
