//! The load directory: templates, tasks and topic handlers as files. It is read at start, on
//! SIGHUP, and with `watch` whenever a file in it changes.
//!
//! The files are `templates/*.tick`, `tasks/*.tick`, `tasks/*.yaml|yml|json` (tasks from templates)
//! and `handlers/*.yaml|yml|json`. A definition whose file has disappeared is deleted. An invalid
//! file is reported, and its previous definition stays in effect; all other files are loaded.

mod put;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use alert::HandlerSpec;
use client::folder::{HANDLERS, TASKS, TEMPLATES, Unreadable, describe_error, list};
use client::secrets;
use dataplane::cluster::member_handle::MemberHandle;
use dataplane::definition::TaskResult;
use member::{Command, Done, SeenFile, SpecFile};
use parking_lot::Mutex;
use platform::access::auth::exec_permission::HostRight;
use platform::config::Config;
use platform::system::text_file::read_text;
use serde::Serialize;

pub use super::files::fingerprint;
use super::files::{self, Parse};
use super::{task, template};
use crate::tasks::Tasks;
use crate::tasks::loaded::{LOADED, Loaded};

/// Maximum number of errors that are logged and shown.
const MAX_SHOWN: usize = 100;

const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// A file that failed to load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LoadError {
    pub file: String,
    pub error: String,
}

/// Loads the directory, and keeps the errors of the last load.
pub struct Loader {
    config: platform::config::Load,
    tasks: Arc<Tasks>,
    member: MemberHandle,
    right: HostRight,
    errors: Mutex<Vec<LoadError>>,
    /// Serializes loads: a SIGHUP and a change of a file may coincide.
    loading: tokio::sync::Mutex<()>,
}

impl Loader {
    pub fn new(config: &Config, tasks: Arc<Tasks>, member: MemberHandle) -> Self {
        let right = HostRight::new(config).full();
        Self {
            config: config.load.clone(),
            tasks,
            member,
            right,
            errors: Mutex::default(),
            loading: tokio::sync::Mutex::default(),
        }
    }

    pub fn error_count(&self) -> usize {
        self.errors.lock().len()
    }

    /// Returns the first `MAX_SHOWN` errors.
    pub fn errors(&self) -> Vec<LoadError> {
        self.errors.lock().iter().take(MAX_SHOWN).cloned().collect()
    }
}

/// Reloads the directory whenever it changes, if `watch` is set. `seen` is its fingerprint from
/// before the first load.
pub async fn watch(loader: Arc<Loader>, mut seen: u64) {
    if !loader.config.watch {
        return;
    }
    loop {
        let now = tokio::task::block_in_place(|| fingerprint(&loader.config));
        if seen != now {
            seen = now;
            tracing::info!(service = "load", "the load directory has changed");
            reload(&loader).await;
        }
        tokio::time::sleep(WATCH_INTERVAL).await;
    }
}

/// Loads the directory again. A shared definition may then replace one whose file has disappeared.
pub async fn reload(loader: &Loader) {
    load(loader).await;
    loader.tasks.compare_with_shared(None).await;
}

/// Loads the directory, if one is configured. Errors are logged and shown, but are not fatal.
pub async fn load(loader: &Loader) {
    let Some(dir) = &loader.config.dir else { return };
    let _loading = loader.loading.lock().await;
    let mut load = Load { loader, dir, errors: Vec::new() };
    let result = load.run().await;
    load.check(dir, result);
    for LoadError { file, error } in load.errors.iter().take(MAX_SHOWN) {
        tracing::error!(
            service = "load",
            file,
            error,
            "failed to load; keeping the previous definition"
        );
    }
    *loader.errors.lock() = load.errors;
}

/// One pass over the directory.
struct Load<'a> {
    loader: &'a Loader,
    dir: &'a Path,
    errors: Vec<LoadError>,
}

/// The files of a folder, by the id that they define.
struct Folder<K, V> {
    files: BTreeMap<K, (PathBuf, V)>,
    /// True if all files were readable. Only then can a definition without a file be deleted.
    complete: bool,
}

impl Load<'_> {
    async fn run(&mut self) -> anyhow::Result<()> {
        let Loader { tasks, right, .. } = self.loader;
        let before = tasks.store().get(LOADED, "")?.unwrap_or_default();
        match std::fs::read_dir(self.dir) {
            // The original's packages name a directory in kapacitor.conf, but do not create it.
            Err(error) if error.kind() == ErrorKind::NotFound && before == Loaded::default() => {
                tracing::info!(service = "load", dir = %self.dir.display(), "there is no load directory");
                return Ok(());
            }
            // A volume that is not mounted yet must not cause any deletion.
            result => drop(result?),
        }
        let mut loaded = before.clone();
        let folder = self.read(TEMPLATES, &files::template);
        for (id, (file, script)) in &folder.files {
            self.check(file, put::template(tasks, id, script, right).await);
        }
        self.prune(&mut loaded.templates, folder, template::delete).await;
        let folder = self.read(TASKS, &files::task);
        for (file, request) in folder.files.values() {
            self.check(file, put::task(tasks, request.clone(), right).await);
        }
        self.prune(&mut loaded.tasks, folder, task::delete).await;
        self.update_api_tasks(&loaded).await;
        self.handlers(&mut loaded).await;
        if before != loaded {
            tokio::task::block_in_place(|| tasks.store().put(LOADED, "", &loaded))?;
        }
        Ok(())
    }

    /// Records the error of a result, if it has one.
    fn check<T>(&mut self, file: &Path, result: Result<T, impl Display>) -> Option<T> {
        let error =
            |error| LoadError { file: file.display().to_string(), error: format!("{error:#}") };
        result.map_err(|e| self.errors.push(error(e))).ok()
    }

    /// Reads a folder. If two files define the same id, the first one wins.
    fn read<K: Ord, V>(&mut self, name: &str, parse: Parse<'_, K, V>) -> Folder<K, V> {
        let mut folder: Folder<K, V> = Folder { files: BTreeMap::new(), complete: true };
        for entry in list(self.dir, name) {
            let (text, file) = match entry {
                Ok(file) => (read_text(&file).map_err(Into::into), file),
                Err(Unreadable { path, reason }) => (Err(anyhow::Error::msg(reason)), path),
            };
            let parsed = text.and_then(|text| parse(&file, &text));
            let Some((key, value)) = self.check(&file, parsed) else {
                folder.complete = false;
                continue;
            };
            if let Some((first, _)) = folder.files.get(&key) {
                let text = format!("{} defines the same ID: remove one of them", first.display());
                self.check::<()>(&file, Err(text));
            } else {
                folder.files.insert(key, (file, value));
            }
        }
        folder
    }

    /// Deletes the `loaded` definitions that have no file any more, and adds those of the folder.
    async fn prune<V>(
        &mut self,
        loaded: &mut BTreeSet<String>,
        folder: Folder<String, V>,
        delete: impl AsyncFn(&Tasks, &str) -> TaskResult,
    ) {
        for id in loaded.clone() {
            if folder.complete && !folder.files.contains_key(&id) {
                let result = delete(&self.loader.tasks, &id).await;
                let result = result.map_err(|error| format!("failed to delete {id}: {error}"));
                if result.is_ok() {
                    loaded.remove(&id);
                }
                self.check(self.dir, result);
            }
        }
        loaded.extend(folder.files.into_keys());
    }

    /// Updates tasks that were created over the API from a template of the directory.
    async fn update_api_tasks(&mut self, loaded: &Loaded) {
        let Loader { tasks, right, .. } = self.loader;
        for (task, _) in tasks.tasks() {
            if loaded.templates.contains(&task.template_id)
                && !loaded.tasks.contains(&task.id)
                && let Some(template) = tasks.template(&task.template_id)
                && template.script != task.script
            {
                let result = put::follow_template(tasks, &task, &template, right).await;
                let file = self.dir.join(TEMPLATES).join(template.id + ".tick");
                self.check(
                    &file,
                    result.map_err(|e| format!("task {} is unchanged: {e}", task.id)),
                );
            }
        }
    }

    async fn handlers(&mut self, loaded: &mut Loaded) {
        let secret = |name: &str| secrets::read(name, |variable| std::env::var(variable).ok());
        let folder = self.read(HANDLERS, &|_, text| files::handler(text, secret));
        for ((topic, id), (file, (spec, hash))) in &folder.files {
            let before = loaded.handlers.get(topic).and_then(|ids| ids.get(id)).copied();
            let put = self.put_handler(spec, SpecFile { hash: *hash, before }, file).await;
            if self.check(file, put).is_some() {
                let ids = loaded.handlers.entry(topic.clone()).or_default();
                ids.insert(id.clone(), SeenFile::Content(*hash));
            }
        }
        for (topic, ids) in &mut loaded.handlers {
            for (id, seen) in ids {
                let has_file = folder.files.contains_key(&(topic.clone(), id.clone()));
                if folder.complete && !has_file && *seen != SeenFile::Gone {
                    let topic = topic.as_str().into();
                    let id = id.as_str().into();
                    let deleted =
                        self.loader.member.command(Command::DeleteHandler { topic, id }).await;
                    if deleted.is_ok() {
                        *seen = SeenFile::Gone;
                    }
                    self.check(self.dir, deleted);
                }
            }
        }
    }

    async fn put_handler(
        &self,
        spec: &HandlerSpec,
        from: SpecFile,
        file: &Path,
    ) -> anyhow::Result<()> {
        let spec =
            Arc::new(HandlerSpec { privileged: true, modified_by: String::new(), ..spec.clone() });
        spec.validate()?;
        notify::Handler::compile(spec.clone())
            .map_err(|error| anyhow::Error::msg(describe_error(&spec, &error)))?;
        let put = Command::PutHandler { spec: spec.clone(), create: false, file: Some(from) };
        if self.loader.member.command(put).await? == Done::FileReplaced {
            let topic = &spec.topic;
            let handler = &spec.id;
            tracing::info!(service = "load", topic, handler, file = %file.display(), "a later edit overrides the file");
        }
        Ok(())
    }
}
