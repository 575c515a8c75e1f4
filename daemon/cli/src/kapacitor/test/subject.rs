//! The rule that a test or a backtest runs: a script, a task file, or a task of the member.

use std::path::{Path, PathBuf};

use client::apply::Rule;
use client::folder::{self, TASKS};

use super::script::Script;
use crate::command::{Call, Failure};
use crate::file;
use crate::kapacitor::check::{error_position, read_template};
use crate::kapacitor::{error_excerpt, find_files};

/// What a name on the command line or in a test file stands for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Origin<'a> {
    File(&'a Path),
    Running(&'a str),
}

impl<'a> Origin<'a> {
    pub(super) fn of(name: &'a str) -> Self {
        let path = Path::new(name);
        if name.contains('/') || folder::takes(TASKS, path) {
            Self::File(path)
        } else {
            Self::Running(name)
        }
    }
}

#[derive(Clone)]
pub(super) struct Subject {
    /// The id of the task, which the ids of alerts often contain.
    pub(super) id: String,
    pub(super) rule: Rule,
    /// The name of the script in error messages.
    pub(super) name: String,
    /// The file of the script, if a task file names a template.
    pub(super) template: Option<PathBuf>,
}

impl Subject {
    /// A task of a member. Its values for the vars of an earlier script are dropped.
    pub(super) fn of_task(id: &str, rule: Rule) -> Self {
        Self { id: id.to_owned(), rule, name: format!("task {id}"), template: None }
            .without_unknown_vars()
    }

    pub(super) async fn fetch(call: &Call, id: &str) -> Result<Self, Failure> {
        match call.client()?.find(&["tasks", id]).await? {
            Some(rule) => Ok(Self::of_task(id, rule)),
            None => Err(format!("the member has no task {id}: see `kapacitor list tasks`").into()),
        }
    }

    pub(super) fn read(path: &Path) -> Result<Self, String> {
        let name = find_files::shown(path);
        let root = folder::locate(path).map(|(root, _)| root);
        match &root {
            Some(root) => {
                folder::confine(root, path)?;
            }
            None if folder::is_script(path) => file::require_extension(path, &["tick"])?,
            None => {
                return Err(format!(
                    "{name}: expected a .tick file, or a task file in a folder named {TASKS}"
                ));
            }
        }
        let text = file::read(&name)?;
        let invalid = |error| error_excerpt::headline(&name, &error_position::locate(&text, error));
        let task = folder::parse_task(path, &text).map_err(invalid)?;
        let mut rule = Rule { script: task.script, vars: task.vars, dbrps: task.dbrps };
        let mut template = None;
        if let Some(root) = root.filter(|_| !task.template_id.is_empty()) {
            let (path, script) = read_template(&root, &task.template_id).map_err(invalid)?;
            rule.script = script;
            template = Some(path);
        }
        Ok(Self { id: task.id, rule, name, template })
    }

    pub(super) fn plan(&self) -> Result<Script, String> {
        let Rule { script, vars, dbrps } = &self.rule;
        Script::plan(&self.id, script, vars, dbrps).map_err(|error| {
            let template =
                self.template.as_deref().filter(|_| error.line > 0).map(find_files::shown);
            error_excerpt::describe(template.as_ref().unwrap_or(&self.name), script, &error)
        })
    }

    /// Drops the values of vars that the script does not declare.
    pub(super) fn without_unknown_vars(mut self) -> Self {
        if let Ok(program) = tick::parse(&self.rule.script) {
            let declared = program.declared_vars();
            self.rule.vars.retain(|name, _| declared.iter().any(|var| *var.name == **name));
        }
        self
    }
}
