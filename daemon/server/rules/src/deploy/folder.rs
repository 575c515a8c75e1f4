//! A folder of definitions, as the load directory and `kapacitor apply` have it: parses its files,
//! and plans its templates and tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::path::Path;

use alert::{HandlerName, HandlerSpec, Owner};
use client::folder::{self, HANDLERS, INHIBITIONS, SILENCES, SilenceFile, TASKS, TEMPLATES};
use client::secrets;
use dataplane::definition::TaskRequest;
use notify::InhibitionRule;
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use super::plan::Plan;

/// Maximum number of errors that are logged and shown.
pub(super) const MAX_SHOWN: usize = 100;

/// A file that was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LoadError {
    pub file: String,
    pub error: String,
}

#[derive(Default)]
pub(super) struct Errors(pub(super) Vec<LoadError>);

impl Errors {
    pub(super) fn fail(&mut self, file: &str, error: impl Display) {
        self.0.push(LoadError { file: file.to_owned(), error: format!("{error:#}") });
    }

    /// Records the error of a result, if it has one.
    pub(super) fn check<T>(&mut self, file: &str, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|error| self.fail(file, error)).ok()
    }
}

/// The path of a file, and its text.
pub(super) type File = (String, anyhow::Result<String>);

/// The definitions of a subfolder.
pub(super) struct Files<K, V> {
    /// Each has the path of its file.
    pub(super) by_id: BTreeMap<K, (String, V)>,
    /// True if all files could be parsed, so that their ids are known.
    is_complete: bool,
}

impl<K: Ord, V> Files<K, V> {
    /// If two files define the same id, the first one wins.
    fn parse(
        files: Vec<File>,
        parse: impl Fn(&Path, &str) -> anyhow::Result<(K, V)>,
        errors: &mut Errors,
    ) -> Self {
        let mut all = Self { by_id: BTreeMap::new(), is_complete: true };
        for (file, text) in files {
            let parsed = text.and_then(|text| parse(Path::new(&file), &text));
            let Some((id, definition)) = errors.check(&file, parsed) else {
                all.is_complete = false;
                continue;
            };
            if let Some((first, _)) = all.by_id.get(&id) {
                errors.fail(&file, format!("{first} defines the same ID: remove one of them"));
            } else {
                all.by_id.insert(id, (file, definition));
            }
        }
        all
    }

    /// True if it is certain that no file defines this id.
    pub(super) fn lacks(&self, id: &K) -> bool {
        self.is_complete && !self.by_id.contains_key(id)
    }
}

pub(super) struct Folder {
    templates: Files<String, String>,
    pub(super) tasks: Files<String, TaskRequest>,
    /// Each has the hash of its file and its secrets.
    pub(super) handlers: Files<HandlerName, (HandlerSpec, u64)>,
    pub(super) silences: Files<String, SilenceFile>,
    pub(super) inhibitions: Files<String, InhibitionRule>,
}

impl Folder {
    /// `read` returns the files of a subfolder, and `secret` the value of a `${NAME}`.
    pub(super) fn parse(
        read: impl Fn(&str) -> Vec<File>,
        secret: impl Fn(&str) -> Result<String, String>,
        errors: &mut Errors,
    ) -> Self {
        let template = |file: &Path, text: &str| Ok((folder::stem(file), text.to_owned()));
        let task = |file: &Path, text: &str| {
            let request = folder::parse_task(file, text)?;
            Ok((request.id.clone(), request))
        };
        let handler = |file: &Path, text: &str| {
            let (mut spec, json) = folder::parse_handler(file, text)?;
            secrets::fill(&mut spec, &secret).map_err(anyhow::Error::msg)?;
            // The hash is stored, so it must not change between releases, as that of `std` may.
            let hash = xxh3_64((json + &spec.secrets.concat()).as_bytes());
            Ok((spec.name(), (spec, hash)))
        };
        let silence = |file: &Path, text: &str| {
            let parsed = folder::parse_silence(file, text)?;
            Ok((parsed.name.clone(), parsed))
        };
        let inhibition = |file: &Path, text: &str| {
            let rule = folder::parse_inhibition(file, text)?;
            Ok((rule.id.clone(), rule))
        };
        Self {
            templates: Files::parse(read(TEMPLATES), template, errors),
            tasks: Files::parse(read(TASKS), task, errors),
            handlers: Files::parse(read(HANDLERS), handler, errors),
            silences: Files::parse(read(SILENCES), silence, errors),
            inhibitions: Files::parse(read(INHIBITIONS), inhibition, errors),
        }
    }

    /// Plans the valid templates and tasks. `prunes` gets the name and the owner of each definition
    /// without a file, and decides whether it is deleted. Other tasks follow their templates.
    pub(super) fn plan_tasks(
        &self,
        plan: &mut Plan<'_>,
        mut prunes: impl FnMut(&str, &Owner) -> bool,
        errors: &mut Errors,
    ) {
        let is_apply = plan.source.is_apply();
        let mut invalid = BTreeSet::new();
        for (id, (file, script)) in &self.templates.by_id {
            if errors.check(file, plan.define_template(id, script)).is_none() {
                invalid.insert(id);
            }
        }
        for old in plan.tasks.templates() {
            let name = format!("template {}", old.id);
            if self.templates.lacks(&old.id) && prunes(&name, &old.owner) {
                errors.check(&name, plan.delete_template(&old.id));
            }
        }

        for (file, request) in self.tasks.by_id.values() {
            // With `apply`, the tasks of an invalid template would only repeat its error.
            if !(is_apply && invalid.contains(&request.template_id)) {
                errors.check(file, plan.define_task(request.clone()));
            }
        }
        for old in plan.tasks.select(|old, _| !self.tasks.by_id.contains_key(&old.id)) {
            let name = format!("task {}", old.id);
            if self.tasks.lacks(&old.id) && prunes(&name, &old.owner) {
                errors.check(&name, plan.delete_task(&old.id));
            } else if let Some((file, _)) = self.templates.by_id.get(&old.template_id)
                // A loaded task whose file cannot be parsed stays as it is.
                && (is_apply || old.owner != Owner::LoadDirectory)
                && let Some(template) = plan.template(&old.template_id)
                && template.script != old.script
                && let Err(error) = plan.follow_template(&old, &template)
            {
                let outcome =
                    if is_apply { "uses this template, and would fail" } else { "is unchanged" };
                errors.fail(file, format!("{name} {outcome}: {error}"));
            }
        }
    }
}
