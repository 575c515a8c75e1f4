//! The load directory: templates, tasks and topic handlers as files, read at start, on SIGHUP, and with
//! `watch` whenever a file in it has changed.
//!
//! `templates/*.tick`, `tasks/*.tick`, `tasks/*.yaml|yml|json` (made from templates),
//! `handlers/*.yaml|yml|json`. What an earlier load made and has no file any more is deleted. A file
//! with a mistake is named, and what it defined before goes on; all others are taken.

mod files;

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use alert::HandlerSpec;
use member::{Command, Done, SeenFile, SpecFile};
use serde::Serialize;

use crate::auth::host::HostRight;
use crate::member_handle::MemberHandle;
use crate::tasks::loaded::{LOADED, Loaded};
use crate::tasks::{Refused, Tasks};

pub(crate) use files::fingerprint;

/// Mistakes that are shown at most.
const SHOWN: usize = 100;

/// A file that was not taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Mistake {
    /// Its path.
    pub(crate) file: String,
    /// What is wrong with it.
    pub(crate) error: String,
}

/// Loads the directory, and keeps the mistakes that the last load found.
pub(crate) struct Loader {
    config: crate::config::Load,
    tasks: Arc<Tasks>,
    member: MemberHandle,
    host: HostRight,
    mistakes: Mutex<Vec<Mistake>>,
    /// Held by the one load that runs: SIGHUP and a change may come together.
    turn: tokio::sync::Mutex<()>,
}

impl Loader {
    pub(crate) fn new(
        config: &crate::config::Config,
        tasks: Arc<Tasks>,
        member: MemberHandle,
    ) -> Self {
        let (mistakes, turn) = Default::default();
        Self {
            config: config.load.clone(),
            tasks,
            member,
            host: HostRight::new(config),
            mistakes,
            turn,
        }
    }

    /// How many files were not taken.
    pub(crate) fn count(&self) -> usize {
        self.mistakes.lock().unwrap_or_else(PoisonError::into_inner).len()
    }

    /// The first of them.
    pub(crate) fn mistakes(&self) -> Vec<Mistake> {
        let all = self.mistakes.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().take(SHOWN).cloned().collect()
    }
}

/// Between two looks at the files of a watched directory.
const LOOK: Duration = Duration::from_secs(2);

/// Watches the directory for ever, if that is configured. `seen` is its fingerprint from before the
/// first load.
pub(crate) async fn watch(loader: Arc<Loader>, mut seen: u64) {
    if !loader.config.watch || loader.config.dir.is_none() {
        return;
    }
    let mut looks = tokio::time::interval(LOOK);
    looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        looks.tick().await;
        let now = tokio::task::block_in_place(|| fingerprint(&loader.config));
        if now != seen {
            seen = now;
            tracing::info!(service = "load", "the load directory has changed");
            reload(&loader).await;
        }
    }
}

/// Reads the directory again. Tasks and templates that have a file no more may be shared ones.
pub(crate) async fn reload(loader: &Loader) {
    load(loader).await;
    loader.tasks.compare_with_shared(None).await;
}

/// Reads the directory, if one is configured. What is wrong is logged, shown, and stops nothing.
pub(crate) async fn load(loader: &Loader) {
    let Some(dir) = &loader.config.dir else { return };
    let _turn = loader.turn.lock().await;
    let mut load = Load { loader, dir, mistakes: Vec::new() };
    if let Err(error) = load.run().await {
        load.wrong(dir, &format!("{error:#}"));
    }
    for Mistake { file, error } in load.mistakes.iter().take(SHOWN) {
        tracing::error!(service = "load", file, error, "failed to load; what was known stays");
    }
    *loader.mistakes.lock().unwrap_or_else(PoisonError::into_inner) = load.mistakes;
}

/// One load.
struct Load<'a> {
    loader: &'a Loader,
    dir: &'a Path,
    mistakes: Vec<Mistake>,
}

/// The files of a folder by what they define.
struct Folder<K, V> {
    files: BTreeMap<K, (PathBuf, V)>,
    /// Of each file it is known what it defines: what has none may be deleted.
    complete: bool,
}

impl Load<'_> {
    async fn run(&mut self) -> anyhow::Result<()> {
        let store = self.loader.tasks.store();
        let before = store.get(LOADED, "")?.unwrap_or_default();
        match std::fs::read_dir(self.dir) {
            // The original's packages name a directory in kapacitor.conf, and do not make it.
            Err(error) if error.kind() == ErrorKind::NotFound && before == Loaded::default() => {
                let dir = self.dir.display();
                tracing::info!(service = "load", %dir, "there is no load directory");
                return Ok(());
            }
            // A volume that is not there yet says nothing of what was in it.
            looked => drop(looked?),
        }
        let mut loaded = Loaded {
            templates: self.templates(&before).await,
            tasks: self.tasks(&before).await,
            handlers: BTreeMap::new(),
        };
        self.followers(&loaded).await;
        self.handlers(&before, &mut loaded).await;
        if before != loaded {
            tokio::task::block_in_place(|| store.put(LOADED, "", &loaded))?;
        }
        Ok(())
    }

    fn wrong(&mut self, file: &Path, error: &str) {
        let (file, error) = (file.display().to_string(), error.to_owned());
        self.mistakes.push(Mistake { file, error });
    }

    /// Reads a folder. Of two files that define the same the first one holds.
    fn read<K: Ord, V>(
        &mut self,
        folder: &str,
        read: fn(&Path) -> anyhow::Result<(K, V)>,
    ) -> Folder<K, V> {
        let mut found = Folder { files: BTreeMap::new(), complete: true };
        let files = files::files(self.dir, folder).unwrap_or_else(|error| {
            self.wrong(&self.dir.join(folder), &error.to_string());
            found.complete = false;
            Vec::new()
        });
        for file in files {
            match read(&file) {
                Err(error) => {
                    self.wrong(&file, &format!("{error:#}"));
                    found.complete = false;
                }
                Ok((key, _)) if found.files.contains_key(&key) => {
                    let first = found.files[&key].0.display();
                    self.wrong(&file, &format!("{first} defines the same: remove one of them"));
                }
                Ok((key, value)) => drop(found.files.insert(key, (file, value))),
            }
        }
        found
    }

    async fn templates(&mut self, before: &Loaded) -> BTreeSet<String> {
        let (loader, folder) = (self.loader, self.read("templates", files::template));
        for (id, (file, script)) in &folder.files {
            if let Err(refused) = loader.tasks.put_template(id, script).await {
                self.wrong(file, refused.text());
            }
        }
        let delete = async |tasks: &Tasks, id: &str| tasks.delete_template(id).await;
        self.forget(&before.templates, folder, delete).await
    }

    async fn tasks(&mut self, before: &Loaded) -> BTreeSet<String> {
        let (loader, folder) = (self.loader, self.read("tasks", files::task));
        for (file, request) in folder.files.values() {
            if let Err(refused) = loader.tasks.put(request.clone(), &loader.host.full()).await {
                self.wrong(file, refused.text());
            }
        }
        let delete = async |tasks: &Tasks, id: &str| tasks.delete(id).await;
        self.forget(&before.tasks, folder, delete).await
    }

    /// Deletes what the load before made and has no file any more; what is left has one, or had.
    async fn forget<V>(
        &mut self,
        before: &BTreeSet<String>,
        folder: Folder<String, V>,
        delete: impl AsyncFn(&Tasks, &str) -> Result<(), Refused>,
    ) -> BTreeSet<String> {
        let mut left: BTreeSet<String> = folder.files.into_keys().collect();
        for id in before {
            if left.contains(id) {
                continue;
            }
            if !folder.complete {
                left.insert(id.clone());
            } else if let Err(refused) = delete(&self.loader.tasks, id).await {
                self.wrong(self.dir, &format!("failed to delete {id}: {}", refused.text()));
                left.insert(id.clone());
            }
        }
        left
    }

    /// Tasks that were made over the API from a template of the directory go with it.
    async fn followers(&mut self, loaded: &Loaded) {
        let loader = self.loader;
        for (task, _) in loader.tasks.tasks() {
            let by_hand =
                loaded.templates.contains(&task.template_id) && !loaded.tasks.contains(&task.id);
            let template = loader.tasks.template(&task.template_id).filter(|_| by_hand);
            let Some(template) = template.filter(|template| template.script != task.script) else {
                continue;
            };
            let right = loader.host.full();
            if let Err(refused) = loader.tasks.follow(&task, &template, &right).await {
                let file = self.dir.join("templates").join(template.id + ".tick");
                let text = format!("task {} stays as it was: {}", task.id, refused.text());
                self.wrong(&file, &text);
            }
        }
    }

    async fn handlers(&mut self, before: &Loaded, loaded: &mut Loaded) {
        let folder = self.read("handlers", files::handler);
        for ((topic, id), (file, (spec, hash))) in folder.files {
            let known = before.handler(&topic, &id);
            let put = self.put_handler(spec, SpecFile { hash, before: known }, &file).await;
            if let Err(error) = &put {
                self.wrong(&file, &format!("{error:#}"));
            }
            if let Some(seen) = put.ok().map_or(known, |()| Some(SeenFile::Content(hash))) {
                loaded.set_handler(&topic, &id, seen);
            }
        }
        for (topic, ids) in &before.handlers {
            for (id, file) in ids {
                if loaded.handler(topic, id).is_some() {
                    continue;
                }
                let mut seen = *file;
                if folder.complete && seen != SeenFile::Gone {
                    let (topic, id) = (topic.as_str().into(), id.as_str().into());
                    match self.loader.member.command(Command::DeleteHandler { topic, id }).await {
                        Ok(_) => seen = SeenFile::Gone,
                        Err(error) => self.wrong(self.dir, &error.to_string()),
                    }
                }
                loaded.set_handler(topic, id, seen);
            }
        }
    }

    async fn put_handler(
        &self,
        mut spec: HandlerSpec,
        from: SpecFile,
        file: &Path,
    ) -> anyhow::Result<()> {
        spec.privileged = true;
        spec.validate()?;
        let spec = Arc::new(spec);
        alert::Handler::compile(spec.clone())?;
        let put = Command::PutHandler { spec: spec.clone(), create: false, file: Some(from) };
        if self.loader.member.command(put).await? == Done::FileReplaced {
            let (topic, handler) = (&spec.topic, &spec.id);
            tracing::info!(service = "load", topic, handler, file = %file.display(), "a later edit holds");
        }
        Ok(())
    }
}
