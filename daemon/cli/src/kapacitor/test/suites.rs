//! Finds test files and runs them. A script is planned once for all tests that give it the same vars.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use alert::HandlerSpec;
use client::folder::{HANDLERS, takes};
use client::task::DbRp;

use super::check::check;
use super::report::Outcome;
use super::script::Script;
use super::suite::{FileError, Suite, Test, Vars};
use crate::file;
use crate::kapacitor::{excerpt, search};

/// Folders are searched for files with these endings.
const ENDINGS: [&str; 2] = [".test.yaml", ".test.yml"];

/// Runs tests. Caches planned scripts, and records the files it reads.
#[derive(Default)]
pub(super) struct Suites {
    scripts: BTreeMap<(PathBuf, String), Result<Arc<Script>, String>>,
    read: BTreeSet<PathBuf>,
}

/// A parsed test file with its handlers.
struct Opened {
    text: String,
    suite: Suite,
    handlers: Vec<HandlerSpec>,
}

/// Returns the files among `paths`, and the test files inside the folders.
pub(super) fn find(paths: &[String]) -> Result<Vec<PathBuf>, String> {
    let is_test = |path: &Path| ENDINGS.iter().any(|end| path.to_string_lossy().ends_with(end));
    search::find(paths, is_test, "*.test.yaml files")
}

/// The file itself, or the handlers in a folder.
fn handler_files(path: PathBuf) -> Result<Vec<PathBuf>, String> {
    if !path.is_dir() {
        return Ok(vec![path]);
    }
    let mut files =
        search::find(&[path.display().to_string()], |file| takes(HANDLERS, file), "handlers")?;
    // `kapacitor apply` ignores subfolders, too.
    files.retain(|file| file.parent() == Some(&path));
    Ok(files)
}

impl Suites {
    /// Runs the tests of a file.
    pub(super) fn run(&mut self, path: &Path) -> Vec<Outcome> {
        let file = path.strip_prefix("./").unwrap_or(path).to_string_lossy().into_owned();
        let start = Instant::now();
        let Opened { text, suite, handlers } = match self.open(path, &file) {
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
                .and_then(|script| check(&suite, test, &script, &handlers, folder));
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
        let mut handler = |path: PathBuf| {
            self.read.insert(path.clone());
            let spec = file::decode_definition(&path.to_string_lossy(), &HandlerSpec::KEYS);
            let spec: HandlerSpec = spec?;
            spec.validate().map_err(|why| format!("{}: {why}", path.display()))?;
            Ok::<_, String>(spec)
        };
        let mut handlers = Vec::new();
        for file in &suite.handlers {
            let line = text.lines().position(|line| line.contains(&*file.to_string_lossy()));
            let mistake = |text: String| FileError { line: line.map(|at| at + 1), text };
            for path in handler_files(folder.join(file)).map_err(mistake)? {
                handlers.push(handler(path).map_err(mistake)?);
            }
        }
        Ok(Opened { text, suite, handlers })
    }

    fn script(&mut self, suite: &Suite, test: &Test, folder: &Path) -> Result<Arc<Script>, String> {
        let path = folder.join(&suite.script);
        let mut vars = suite.vars.clone();
        vars.extend(test.vars.clone());
        let Suite { task, dbrp, .. } = suite;
        let with = format!("{task:?} {dbrp:?} {vars:?}");
        let read = &mut self.read;
        let plan = || plan(&path, task.as_deref(), &vars, dbrp.as_slice(), read).map(Arc::new);
        self.scripts.entry((path.clone(), with)).or_insert_with(plan).clone()
    }

    /// All files that the tests have read.
    pub(super) fn files(&self) -> &BTreeSet<PathBuf> {
        &self.read
    }
}

fn plan(
    path: &Path,
    task: Option<&str>,
    vars: &Vars,
    places: &[DbRp],
    read: &mut BTreeSet<PathBuf>,
) -> Result<Script, String> {
    read.insert(path.to_owned());
    let name = path.to_string_lossy();
    let text = file::read(&name)?;
    let stem = path.file_stem().map(|stem| stem.to_string_lossy()).unwrap_or_default();
    let script = Script::plan(task.unwrap_or(&stem), &text, vars, places);
    script.map_err(|error| excerpt::describe(&name, &text, &error))
}

/// The line number and the first line of text of each `name:` in a file.
fn names(text: &str) -> impl Iterator<Item = (usize, String)> + Clone {
    text.lines().enumerate().filter(|(_, line)| line.contains("name:")).filter_map(|(at, line)| {
        let keys: Vars = serde_yaml::from_str(line.trim_start_matches([' ', '-'])).ok()?;
        Some((at + 1, keys.get("name")?.as_str()?.to_owned()))
    })
}
