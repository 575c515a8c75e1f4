//! `kapacitor check PATH…`: finds the errors in scripts, the other files of `apply`, and
//! Kubernetes resources that no configuration can mend.
//!
//! A resource says what it is. For other files, the name of their folder does, as for
//! `kapacitor apply`. A script in any other folder is a template if it has a var without a value,
//! and otherwise a task.

pub(super) mod error_position;
mod resource;
pub(super) mod script;
mod strays;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::{self, Path, PathBuf};
use std::sync::Arc;

use anstyle::Style;
use client::definition::{InvalidDefinition, TaskRequest};
use client::folder::{
    self, HANDLERS, INHIBITIONS, NEEDS_SET, SILENCES, TASKS, TEMPLATES, Unreadable,
};
use model::Dbrp;
use tick::{Diagnostic, Var};

use super::import::counted;
use super::{apply, compile, error_excerpt, find_files, handler_file, manifest};
use crate::command::{Call, Command, CommandResult, Failure, Output};
use crate::terminal::{GREEN, PLAIN, RED, YELLOW};
use crate::{dates, file};

pub(crate) const COMMAND: Command = Command {
    name: "check",
    arguments: "<files or directories>",
    about: "Checks TICKscripts, the other files of apply, and Kubernetes resources without a \
            server.\n\
            Searches directories for .tick files, the other files that apply would read, and\n\
            files that contain resources such as a KapacitorTask or a KapacitorHandler.\n\
            Prints the first error in each file or resource, and exits with code 1 if there are \
            any errors.",
    flags: &[],
    run: |call| Box::pin(async move { run(&call) }),
};

/// The file of a definition, and its first error, if any.
type Checked = (PathBuf, Result<(), String>);

fn run(call: &Call) -> CommandResult {
    if call.line.arguments.is_empty() {
        return Err(Failure::usage("Must provide a file or directory."));
    }
    let is_wanted = |path: &Path| folder::is_script(path) || has_definitions(path);
    let files = find_files::find(&call.line.arguments, is_wanted, "scripts, tasks or handlers")?;
    let mut checker = Checker::new(&files);
    let mut results: Vec<_> = files.iter().flat_map(|path| checker.check(path)).collect();
    let paths = call.line.arguments.iter().map(PathBuf::from);
    let dirs: Vec<_> = paths.filter(|path| path.is_dir()).collect();
    strays::add(&dirs, &mut results);

    let valid = results.iter().filter(|(_, result)| result.is_ok()).count();
    let checked = counted(results.len(), "definition");
    let errors: Vec<String> = results.into_iter().filter_map(|(_, result)| result.err()).collect();
    let notes = Output::notes(checker.notes);
    if errors.is_empty() {
        let out = format!("Checked {checked}: no errors\n");
        return Ok(Output { out, ..notes }.styled(line_style));
    }
    let out = format!("Checked {checked}: {} invalid, {valid} valid\n", errors.len());
    let note = errors.join("\n") + "\n" + &notes.note;
    Err(Failure::InvalidFiles(Output::new(out, note).styled(line_style)))
}

fn line_style(line: &str) -> Style {
    let is_success = line.starts_with("Checked ") && line.ends_with(": no errors");
    let is_caret = line.trim_start().starts_with('|');
    let is_quoted_source = line.starts_with(' ') && !is_caret;
    if is_success {
        GREEN
    } else if line.starts_with("Note: ") {
        YELLOW
    } else if is_quoted_source {
        PLAIN
    } else {
        RED
    }
}

/// Checks the definitions in and below some folders.
pub(super) fn definitions_in(dirs: &[PathBuf]) -> Vec<Checked> {
    let entries: Vec<_> =
        dirs.iter().flat_map(|dir| folder::walk(dir, dir, &has_definitions)).collect();
    let mut checker = Checker::new(entries.iter().flatten());
    let check = |entry: Result<PathBuf, Unreadable>| match entry {
        Ok(path) => checker.check(&path),
        Err(Unreadable { path, reason }) => vec![(path, Err(reason))],
    };
    let mut results: Vec<_> = entries.into_iter().flat_map(check).collect();
    strays::add(dirs, &mut results);
    results
}

pub(super) fn has_definitions(path: &Path) -> bool {
    folder::locate(path).is_some() || manifest::has_rules(path)
}

/// A file and its content.
struct Source<'a> {
    path: &'a Path,
    name: String,
    text: String,
}

impl Source<'_> {
    fn script_error(&self, error: &Diagnostic) -> String {
        error_excerpt::describe(&self.name, &self.text, error)
    }

    fn error(&self, error: InvalidDefinition) -> String {
        self.script_error(&error_position::locate(&self.text, error))
    }
}

#[derive(Default)]
struct Checker {
    /// The file of each definition so far, by its folder, subfolder and id.
    defined: BTreeMap<(PathBuf, &'static str, String), PathBuf>,
    /// The resources in all files, among which tasks find their templates.
    resources: Arc<[manifest::Resource]>,
    notes: Vec<String>,
}

impl Checker {
    fn new<'a>(files: impl IntoIterator<Item = &'a PathBuf>) -> Self {
        Self { resources: manifest::resources_in(files).into(), ..Self::default() }
    }

    /// Returns the first error of each definition in a file, ready to be shown.
    fn check(&mut self, path: &Path) -> Vec<Checked> {
        let results = match manifest::read(path) {
            Ok(Some(all)) => all.iter().map(|resource| self.check_resource(resource)).collect(),
            Ok(None) => vec![self.check_file(path)],
            Err(error) => vec![Err(error)],
        };
        results.into_iter().map(|result| (path.to_owned(), result)).collect()
    }

    fn check_file(&mut self, path: &Path) -> Result<(), String> {
        let name = find_files::shown(path);
        let location = folder::locate(path);
        if let Some((root, _)) = &location {
            folder::confine(root, path)?;
        }
        let source = &Source { path, text: file::read(&name)?, name };
        match location {
            Some((root, TEMPLATES)) => {
                let invalid = |error| source.error(error);
                check_id("template", &folder::stem(path)).map_err(invalid)?;
                self.define(source, &root, TEMPLATES, folder::stem(path)).map_err(invalid)?;
                self.note_functions(&source.name, &source.text);
                self.note_mistakes(&source.name, &source.text);
                script::check_template(&source.text).map_err(|error| source.script_error(&error))
            }
            Some((root, TASKS)) => self.check_task(source, &root),
            Some((root, SILENCES)) => self.check_silence(source, &root),
            Some((root, INHIBITIONS)) => {
                self.check_inhibition(source, &root).map_err(|error| source.error(error))
            }
            // No line is shown, because it may contain a secret.
            Some((root, _)) => self.check_handler(source, &root).map_err(|error| {
                error_excerpt::headline(&source.name, &error_position::locate(&source.text, error))
            }),
            None if folder::is_script(path) => {
                self.note_functions(&source.name, &source.text);
                self.note_mistakes(&source.name, &source.text);
                script::check_alone(&source.text).map_err(|error| source.script_error(&error))?;
                self.note_defects(&source.name, &source.text, &BTreeMap::new(), &[]);
                Ok(())
            }
            None => Err(format!(
                "{}: expected a .tick file, Kubernetes resources, or a YAML or JSON file in a \
                 directory named {TASKS}, {HANDLERS}, {INHIBITIONS} or {SILENCES}",
                source.name
            )),
        }
    }

    fn check_task(&mut self, source: &Source<'_>, root: &Path) -> Result<(), String> {
        let invalid = |error| source.error(error);
        let mut task = folder::parse_task(source.path, &source.text).map_err(invalid)?;
        check_id("task", &task.id).map_err(invalid)?;
        self.define(source, root, TASKS, task.id.clone()).map_err(invalid)?;
        let mut template = String::new();
        if !task.template_id.is_empty() {
            let (path, script) = read_template(root, &task.template_id).map_err(invalid)?;
            template = find_files::shown(path.strip_prefix(root).unwrap_or(&path));
            task.script = script;
        } else if task.script.is_empty() {
            return Err(invalid(InvalidDefinition::whole(
                "a task needs a script or a template-id",
            )));
        }
        self.note_functions(&source.name, &task.script);
        if task.template_id.is_empty() {
            self.note_mistakes(&source.name, &task.script);
        }
        let in_script = |error: Diagnostic| match &*task.template_id {
            _ if folder::is_script(source.path) => source.script_error(&error),
            "" => invalid(InvalidDefinition::key("script", error.message)),
            _ => invalid(InvalidDefinition::key(
                "template-id",
                error_excerpt::headline(&template, &error),
            )),
        };
        let program = tick::parse(&task.script).map_err(in_script)?;
        compile::check_var_names(&program, &task.vars).map_err(invalid)?;
        if program.udfs().is_empty() {
            let declared = compile::declared_vars(&task.script, &task.vars).map_err(in_script)?;
            let vars = compile::read_vars(&task.vars, &declared).map_err(invalid)?;
            script::check_task(&task.script, &vars, &task.dbrps).map_err(in_script)?;
            let overrides = task.overrides.as_deref().unwrap_or_default();
            script::check_overrides(&program, &task.script, &vars, overrides).map_err(invalid)?;
            self.note_defects(&source.name, &task.script, &vars, &task.dbrps);
        }
        check_dbrps(&task, !program.dbrps().is_empty()).map_err(invalid)
    }

    fn check_handler(&mut self, source: &Source<'_>, root: &Path) -> Result<(), InvalidDefinition> {
        let spec = Arc::new(handler_file::parse(source.path, &source.text)?);
        self.define(source, root, HANDLERS, format!("{}/{}", spec.topic, spec.id))?;
        let handler = handler_file::compile_new(&spec).map_err(|error| {
            let message = folder::hide_options(&spec, error.to_string());
            InvalidDefinition { message, place: error_position::in_handler(&source.text, &error) }
        })?;
        self.notes.extend(handler.advice().map(|advice| format!("{}: {advice}", source.name)));
        Ok(())
    }

    fn check_silence(&mut self, source: &Source<'_>, root: &Path) -> Result<(), String> {
        let invalid = |error| source.error(error);
        let file = folder::parse_silence(source.path, &source.text).map_err(invalid)?;
        self.define(source, root, SILENCES, file.name).map_err(invalid)?;
        if apply::read_set_name(root)?.is_empty() {
            return Err(invalid(InvalidDefinition::whole(NEEDS_SET)));
        }
        let is_over = file.silence.next_active(dates::now()).is_none();
        let over = is_over.then(|| "this silence is over: you can delete its file".to_owned());
        let advice = file.silence.selector.matchers.iter().filter_map(notify::Matcher::advice);
        self.notes.extend(advice.chain(over).map(|note| format!("{}: {note}", source.name)));
        Ok(())
    }

    fn check_inhibition(
        &mut self,
        source: &Source<'_>,
        root: &Path,
    ) -> Result<(), InvalidDefinition> {
        let rule = folder::parse_inhibition(source.path, &source.text)?;
        self.notes.extend(rule.advice().map(|note| format!("{}: {note}", source.name)));
        self.define(source, root, INHIBITIONS, rule.id)
    }

    /// Fails if another file of the folder has the same id.
    fn define(
        &mut self,
        source: &Source<'_>,
        root: &Path,
        subfolder: &'static str,
        id: String,
    ) -> Result<(), InvalidDefinition> {
        let first = self.defined.entry((root.to_owned(), subfolder, id));
        let first = first.or_insert_with(|| source.path.to_owned());
        if path::absolute(&*first).ok() == path::absolute(source.path).ok() {
            return Ok(());
        }
        let text = format!("{} defines the same ID: remove one of them", find_files::shown(first));
        Err(InvalidDefinition::key("id", text))
    }

    fn note_mistakes(&mut self, name: &str, script: &str) {
        let mistakes = script::likely_mistakes(script).unwrap_or_default();
        self.notes.extend(mistakes.iter().map(|text| format!("{name}: {text}")));
    }

    /// Notes what keeps a task from alerting. A template whose vars lack values gets no notes.
    fn note_defects(
        &mut self,
        name: &str,
        script: &str,
        vars: &BTreeMap<String, Var>,
        dbrps: &[Dbrp],
    ) {
        let Ok(plan) = compile::task(script, vars) else { return };
        self.notes.extend(plan.defects().iter().map(|defect| format!("{name}: {defect}")));

        let given = dbrps.iter().cloned();
        let dbrps: Vec<_> = given.chain(plan.dbrps().iter().cloned()).collect();
        // A script without a task file may get its databases from `define -dbrp`.
        if !dbrps.is_empty() {
            let excluded =
                plan.measurements().into_iter().filter_map(|from| from.excluded_by(&dbrps));
            self.notes.extend(excluded.map(|text| format!("{name}: {text}")));
        }
    }

    fn note_functions(&mut self, name: &str, script: &str) {
        if let Some(udf) = tick::parse(script).ok().and_then(|program| program.udfs().pop_first()) {
            self.notes.push(format!(
                "{name}: only the syntax was checked, because @{udf}() is a user-defined function"
            ));
        }
    }
}

fn check_id(noun: &str, id: &str) -> Result<(), InvalidDefinition> {
    let checked = model::check_name(&format!("{noun} ID"), id, "-._");
    checked.map_err(|error| InvalidDefinition::key("id", error))
}

/// Returns the path and the script of a template in a folder of definitions.
pub(super) fn read_template(root: &Path, id: &str) -> Result<(PathBuf, String), InvalidDefinition> {
    let invalid = |error: String| InvalidDefinition::key("template-id", error);
    let found =
        folder::list(root, TEMPLATES).into_iter().flatten().find(|path| folder::stem(path) == id);
    let path = found
        .ok_or_else(|| invalid(format!("unknown template {id}: add {TEMPLATES}/{id}.tick")))?;
    let script = file::read(&path.to_string_lossy()).map_err(invalid)?;
    Ok((path, script))
}

/// Either the script or the task file must name the databases.
fn check_dbrps(task: &TaskRequest, script_has_some: bool) -> Result<(), InvalidDefinition> {
    match (script_has_some, task.dbrps.is_empty()) {
        (false, true) => Err(InvalidDefinition::whole(
            "the task has no database: start the script with a line such as dbrp \
             \"telegraf\".\"autogen\", or set dbrps in a task file",
        )),
        (true, false) => {
            Err(InvalidDefinition::key("dbrps", "the script has a dbrp statement: remove dbrps"))
        }
        _ => Ok(()),
    }
}
