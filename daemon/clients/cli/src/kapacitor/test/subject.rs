//! The rule that a test or a backtest runs: a script, a task file, a Kubernetes resource, or a task
//! of the member.

use std::path::{Path, PathBuf};

use client::apply::Rule;
use client::folder::{self, TASKS};

use super::script::Script;
use crate::command::{Call, Failure};
use crate::file;
use crate::kapacitor::check::{error_position, read_template};
use crate::kapacitor::manifest::{self, Resource, TASK, TEMPLATE};
use crate::kapacitor::{error_excerpt, find_files};

/// What a name on the command line or in a test file stands for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Origin<'a> {
    File(&'a Path),
    Running(&'a str),
}

impl<'a> Origin<'a> {
    pub(super) fn from_name(name: &'a str) -> Self {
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
    /// The resource that holds the script, if any.
    pub(super) holder: Option<Resource>,
}

impl Subject {
    /// A task of a member. Its values for the vars of an earlier script are dropped.
    pub(super) fn from_task(id: &str, rule: Rule) -> Self {
        Self { id: id.to_owned(), rule, name: format!("task {id}"), template: None, holder: None }
            .without_unknown_vars()
    }

    pub(super) async fn fetch(call: &Call, id: &str) -> Result<Self, Failure> {
        match call.client()?.find(&["tasks", id]).await? {
            Some(rule) => Ok(Self::from_task(id, rule)),
            None => Err(format!("the member has no task {id}: see `kapacitor list tasks`").into()),
        }
    }

    /// In a file of resources, `wanted` chooses one by its name. Its template may also be in or
    /// below the folder of the file, or one of `folders`.
    pub(super) fn read(
        path: &Path,
        wanted: Option<&str>,
        folders: &[PathBuf],
    ) -> Result<Self, String> {
        let Some(mut known) = manifest::read(path)? else { return Self::read_file(path) };
        let name = find_files::shown(path);
        let resource = choose(&known, wanted).map_err(|why| format!("{name} {why}"))?.clone();
        resource.validate()?;
        if resource.script_holder(&known).is_err() {
            let beside = Path::new(".").join(path).with_file_name("");
            for dir in [&beside].into_iter().chain(folders) {
                let files = folder::walk(dir, dir, &manifest::has_rules);
                known.extend(manifest::resources_in(files.into_iter().flatten()));
            }
        }
        let holder = resource.script_holder(&known)?;
        Ok(Self {
            id: resource.name().to_owned(),
            rule: resource.rule(holder)?,
            name,
            template: Some(holder.path().to_owned()),
            holder: Some(holder.clone()),
        })
    }

    fn read_file(path: &Path) -> Result<Self, String> {
        let name = find_files::shown(path);
        let root = folder::locate(path).map(|(root, _)| root);
        match &root {
            Some(root) => {
                folder::confine(root, path)?;
            }
            None if folder::is_script(path) => file::require_extension(path, &["tick"])?,
            None => {
                return Err(format!(
                    "{name}: expected a .tick file, Kubernetes resources, or a task file in a \
                     directory named {TASKS}"
                ));
            }
        }
        let text = file::read(&name)?;
        let invalid = |error| error_excerpt::headline(&name, &error_position::locate(&text, error));
        let task = folder::parse_task(path, &text).map_err(invalid)?;
        let overrides = task.overrides.unwrap_or_default();
        let mut rule = Rule { script: task.script, vars: task.vars, overrides, dbrps: task.dbrps };
        let mut template = None;
        if !task.template_id.is_empty()
            && let Some(root) = root
        {
            let (path, script) = read_template(&root, &task.template_id).map_err(invalid)?;
            rule.script = script;
            template = Some(path);
        }
        Ok(Self { id: task.id, rule, name, template, holder: None })
    }

    pub(super) fn plan(&self) -> Result<Script, String> {
        let script = &self.rule.script;
        Script::plan(&self.id, &self.rule).map_err(|error| {
            let has_line = error.line > 0;
            if has_line && let Some(holder) = &self.holder {
                return holder.script_error(&error);
            }
            let template =
                if has_line { self.template.as_deref().map(find_files::shown) } else { None };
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

/// Chooses among the tasks of a file, or among its templates if it has no tasks. The error
/// continues a sentence that begins with the name of the file.
fn choose<'a>(resources: &'a [Resource], wanted: Option<&str>) -> Result<&'a Resource, String> {
    let has_tasks = resources.iter().any(|resource| resource.kind() == TASK);
    let kind = if has_tasks { TASK } else { TEMPLATE };
    let all: Vec<_> = resources.iter().filter(|resource| resource.kind() == kind).collect();
    let names = all.iter().map(|resource| resource.name()).collect::<Vec<_>>().join(", ");
    match (&all[..], wanted) {
        ([], _) => Err(format!("has no {TASK} or {TEMPLATE}")),
        ([only], None) => Ok(only),
        (_, None) => Err(format!("has {names}: choose one with `task: NAME` in a test file")),
        (_, Some(name)) => {
            let found = all.iter().copied().find(|resource| resource.name() == name);
            found.ok_or_else(|| format!("has no {kind} {name}, only {names}"))
        }
    }
}
