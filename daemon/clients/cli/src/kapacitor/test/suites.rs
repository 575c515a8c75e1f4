//! Finds test files and runs them. A script is planned once for all tests that give it the same
//! vars and overrides.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::apply::Rule;
use client::definition::InvalidDefinition;
use client::folder::{
    HANDLERS, INHIBITIONS, SILENCES, is_test, parse_inhibition, parse_silence, takes, walk,
};
use client::overrides::Override;
use client::yaml::{self, Limit};
use client::{document, text_file};
use notify::Silence;

use super::results::Outcome;
use super::run_one::{Routing, check};
use super::script::Script;
use super::subject::{Origin, Subject};
use super::suite::{FileError, Suite, Test, Vars};
use crate::command::{Call, Failure};
use crate::file;
use crate::kapacitor::check::{definitions_in, error_position};
use crate::kapacitor::{error_excerpt, find_files, handler_file};

/// Runs tests. Caches planned scripts, and records the files it reads.
#[derive(Default)]
pub(super) struct Suites {
    scripts: BTreeMap<(PathBuf, String), Result<Arc<Script>, String>>,
    read: BTreeSet<PathBuf>,
    /// The tasks of the member that test files name.
    running: BTreeMap<String, Subject>,
    /// The folders on the command line, in which resources find their templates.
    folders: Vec<PathBuf>,
}

/// The script of a test file that has only received alerts.
const IDLE_SCRIPT: &str = "stream|from()";

/// A parsed test file with the definitions that it names.
struct Opened {
    text: String,
    suite: Suite,
    routing: Routing,
}

/// Returns the files among `paths`, and the test files inside the folders.
pub(super) fn find(paths: &[String]) -> Result<Vec<PathBuf>, String> {
    find_files::find(paths, is_test, "*.test.yaml files")
}

/// Returns a failure for each file in the folders that has tests, but not the name of a test file.
pub(super) fn misnamed(folders: &[PathBuf], found: &[PathBuf]) -> Vec<Outcome> {
    let is_candidate = |path: &Path| {
        document::has_extension(path, &["yaml", "yml", "json", "txt", "test"]) && !is_test(path)
    };
    let files = folders.iter().flat_map(|folder| walk(folder, folder, &is_candidate)).flatten();
    let failure = |path: PathBuf| Outcome {
        file: find_files::shown(&path),
        line: None,
        name: String::new(),
        took: Duration::ZERO,
        result: Err("this file looks like a test file, but isn't run: rename it to end in \
                     .test.yaml, or in .disabled"
            .to_owned()),
    };
    files.filter(|path| !found.contains(path) && has_tests(path)).map(failure).collect()
}

/// True if a file has the keys that every test file needs, even if its tests are invalid.
fn has_tests(path: &Path) -> bool {
    let text = text_file::read_lossy(path, text_file::MAX_BYTES).unwrap_or_default();
    let keys: Vars = yaml::parse(&text, Limit::File).unwrap_or_default();
    let has_subject = ["script", "task", "handlers"].iter().any(|key| keys.contains_key(*key));
    keys.contains_key("tests") && has_subject
}

/// The file itself, or the files in a folder that `subfolder` would take.
fn files_at(path: PathBuf, subfolder: &str) -> Result<Vec<PathBuf>, String> {
    if !path.is_dir() {
        return Ok(vec![path]);
    }
    let root = path.parent().filter(|parent| parent.is_dir()).unwrap_or(&path);
    let files = walk(root, &path, &|file| takes(subfolder, file) && !is_test(file));
    if files.is_empty() {
        return Err(format!("{} contains no {subfolder}", path.display()));
    }
    Ok(files.into_iter().collect::<Result<_, _>>()?)
}

fn read_definition<T>(
    path: &Path,
    parse: fn(&Path, &str) -> Result<T, InvalidDefinition>,
) -> Result<T, String> {
    let name = find_files::shown(path);
    let text = file::read(&name)?;
    parse(path, &text)
        .map_err(|error| error_excerpt::headline(&name, &error_position::locate(&text, error)))
}

impl Suites {
    /// Fetches the running task that a test file names, if it names one. [`Self::run`] reports
    /// what is wrong with the file itself.
    pub(super) async fn fetch_task(&mut self, call: &Call, path: &Path) -> Result<(), Failure> {
        let text = file::read(&path.to_string_lossy()).unwrap_or_default();
        if let Ok(suite) = Suite::read(&text)
            && let Some(Origin::Running(id)) = suite.origin()
        {
            self.running.insert(id.to_owned(), Subject::fetch(call, id).await?);
        }
        Ok(())
    }

    /// Returns a failure for each definition in the folders that `kapacitor check` would refuse.
    pub(super) fn check_definitions(&mut self, folders: Vec<PathBuf>) -> Vec<Outcome> {
        let checked = definitions_in(&folders);
        self.folders = folders;
        self.read.extend(checked.iter().map(|(path, _)| path.clone()));
        let failure = |(path, result): (PathBuf, Result<(), String>)| {
            let file = find_files::shown(&path);
            let result = Err(result.err()?);
            Some(Outcome { file, line: None, name: String::new(), took: Duration::ZERO, result })
        };
        checked.into_iter().filter_map(failure).collect()
    }

    /// Runs the tests of a file.
    pub(super) fn run(&mut self, path: &Path) -> Vec<Outcome> {
        let file = path.strip_prefix("./").unwrap_or(path).to_string_lossy().into_owned();
        let start = Instant::now();
        let Opened { text, suite, routing } = match self.open(path, &file) {
            Ok(opened) => opened,
            Err(FileError { line, text }) => {
                let name = String::new();
                let took = start.elapsed();
                return vec![Outcome { file, line, name, took, result: Err(text) }];
            }
        };
        let folder = path.parent().unwrap_or(Path::new(""));
        let mut names = names(&text);
        let run = |test: &Test| {
            let start = Instant::now();
            let result = self
                .script(&suite, test, folder)
                .and_then(|script| check(&suite, test, &script, &routing, folder));
            // If this name is not found, the search for the next one starts from the same line.
            let mut rest = names.clone();
            let line = rest.find(|(_, name)| test.name.starts_with(name)).map(|(line, _)| line);
            if line.is_some() {
                names = rest;
            }
            let took = start.elapsed();
            Outcome { file: file.clone(), line, name: test.name.clone(), took, result }
        };
        suite.tests.iter().map(run).collect()
    }

    fn open(&mut self, path: &Path, name: &str) -> Result<Opened, FileError> {
        self.read.insert(path.to_owned());
        let text = file::read(name).map_err(|text| FileError { line: None, text })?;
        let suite = Suite::read(&text)?;
        let folder = path.parent().unwrap_or(Path::new(""));
        self.read.extend(suite.tests.iter().flat_map(Test::files).map(|file| folder.join(file)));
        let mut paths = Vec::new();
        let mut handlers = Vec::new();
        let mistake_in = |file: &Path| {
            let line = text.lines().position(|line| line.contains(&*file.to_string_lossy()));
            move |text: String| FileError { line: line.map(|at| at + 1), text }
        };
        for file in &suite.handlers {
            let mistake = mistake_in(file);
            paths.extend(files_at(folder.join(file), HANDLERS).map_err(mistake)?);
            self.read.extend(paths.iter().cloned());
            handlers = handler_file::read_all(&paths).map_err(mistake)?;
        }
        let mut silences = Vec::new();
        for file in &suite.silences {
            let mistake = mistake_in(file);
            for path in files_at(folder.join(file), SILENCES).map_err(mistake)? {
                self.read.insert(path.clone());
                let silence = read_definition(&path, parse_silence).map_err(mistake)?.silence;
                silences.push(Silence { id: find_files::shown(&path), ..silence });
            }
        }
        let mut inhibitions = Vec::new();
        for file in &suite.inhibitions {
            let mistake = mistake_in(file);
            for path in files_at(folder.join(file), INHIBITIONS).map_err(mistake)? {
                self.read.insert(path.clone());
                inhibitions.push(read_definition(&path, parse_inhibition).map_err(mistake)?);
            }
        }
        Ok(Opened { text, suite, routing: Routing { handlers, silences, inhibitions } })
    }

    fn script(&mut self, suite: &Suite, test: &Test, folder: &Path) -> Result<Arc<Script>, String> {
        let mut vars = suite.vars.clone();
        vars.extend(test.vars.clone());
        let Suite { script, task, dbrp, .. } = suite;
        let overrides = test.overrides.as_deref().or(suite.overrides.as_deref());
        let key =
            (folder.to_owned(), format!("{script:?} {task:?} {dbrp:?} {vars:?} {overrides:?}"));
        if let Some(known) = self.scripts.get(&key) {
            return known.clone();
        }
        let planned = self.plan(suite, vars, overrides, folder).map(Arc::new);
        self.scripts.insert(key, planned.clone());
        planned
    }

    fn plan(
        &mut self,
        suite: &Suite,
        vars: Vars,
        overrides: Option<&[Override]>,
        folder: &Path,
    ) -> Result<Script, String> {
        let mut subject = match suite.origin() {
            None => Subject::from_task("", Rule { script: IDLE_SCRIPT.into(), ..Rule::default() }),
            Some(Origin::File(path)) => {
                self.read.insert(folder.join(path));
                let wanted = if suite.script.is_some() { suite.task.as_deref() } else { None };
                Subject::read(&folder.join(path), wanted, &self.folders)?
            }
            Some(Origin::Running(id)) => {
                self.running.get(id).cloned().ok_or("the file has changed: run the tests again")?
            }
        };
        self.read.extend(subject.template.clone());
        if let (Some(_), Some(id)) = (&suite.script, &suite.task) {
            subject.id.clone_from(id);
        }
        if let Some(dbrp) = &suite.dbrp {
            subject.rule.dbrps = vec![dbrp.clone()];
        }
        subject.rule.vars.extend(vars);
        if let Some(overrides) = overrides {
            subject.rule.overrides = overrides.to_vec();
        }
        subject.plan()
    }

    /// All files that the tests have read.
    pub(super) fn files(&self) -> &BTreeSet<PathBuf> {
        &self.read
    }
}

/// The line number and the first line of text of each `name:` in a file.
fn names(text: &str) -> impl Iterator<Item = (usize, String)> + Clone {
    text.lines().enumerate().filter(|(_, line)| line.contains("name:")).filter_map(|(at, line)| {
        let keys: Vars =
            yaml::parse(line.trim_start_matches([' ', '-']), Limit::Definition).ok()?;
        Some((at + 1, keys.get("name")?.as_str()?.to_owned()))
    })
}
