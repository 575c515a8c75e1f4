//! The load directory: templates, tasks, topic handlers and inhibition rules as files. It is read at
//! start, on SIGHUP, and with `watch` whenever a file in it changes.
//!
//! The files are `templates/*.tick`, `tasks/*.tick`, and YAML or JSON files in `tasks`, `handlers`
//! and `inhibitions`. A definition whose file has disappeared is deleted. An invalid file is
//! reported, and its previous definition stays in effect; all other files are loaded. A stray file
//! counts as an invalid one. A directory that has become completely empty deletes nothing: its
//! volume may not be mounted.

mod inhibitions;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use alert::{HandlerName, Owner};
use client::folder::{SUBFOLDERS, Stray, Unreadable, list, strays, unread_files};
use client::{secrets, text_file};
use dataplane::definition::TaskResult;
use member::{HandlerFile, SeenFile};
use parking_lot::Mutex;
use platform::access::auth::exec_permission::ExecRight;
use platform::config::Config;
use platform::store::Table;
use tokio::task::block_in_place;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use self::inhibitions::INHIBITION_FILES;
pub use super::folder::LoadError;
use super::folder::{Errors, File, Folder, MAX_SHOWN};
use super::plan::{Plan, Source, current_handlers};
use crate::tasks::Tasks;

/// Has one row, with an empty key.
const HANDLER_FILES: Table<HandlerFiles> = Table::new("handler_files");

/// The handler files that this member has seen, by topic and id. Handlers are shared, so their
/// owner does not tell which member has the file.
type HandlerFiles = BTreeMap<String, BTreeMap<String, SeenFile>>;

const WATCH_INTERVAL: Duration = Duration::from_secs(2);

/// Loads the directory, and keeps the errors of the last load.
pub struct Loader {
    config: platform::config::Load,
    tasks: Arc<Tasks>,
    right: ExecRight,
    errors: Mutex<Vec<LoadError>>,
    /// Serializes loads: a SIGHUP and a change of a file may coincide.
    loading: tokio::sync::Mutex<()>,
}

impl Loader {
    pub fn new(config: &Config, tasks: Arc<Tasks>) -> Self {
        let right = ExecRight::new(config).full();
        Self {
            config: config.load.clone(),
            tasks,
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
        let now = block_in_place(|| fingerprint(&loader.config));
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
    let mut errors = Errors::default();
    let result = load_files(loader, dir, &mut errors).await;
    errors.check(&dir.to_string_lossy(), result);
    for LoadError { file, error } in errors.0.iter().take(MAX_SHOWN) {
        tracing::error!(
            service = "load",
            file,
            error,
            "failed to load; keeping the previous definition"
        );
    }
    *loader.errors.lock() = errors.0;
}

async fn load_files(loader: &Loader, dir: &Path, errors: &mut Errors) -> anyhow::Result<()> {
    let Loader { tasks, right, .. } = loader;
    let before = tasks.store().get(HANDLER_FILES, "")?.unwrap_or_default();
    let rules_before = tasks.store().get(INHIBITION_FILES, "")?.unwrap_or_default();
    let mut shared_files = before.values().chain([&rules_before]).flat_map(BTreeMap::values);
    let held_definitions =
        !tasks.loaded().is_empty() || shared_files.any(|seen| *seen != SeenFile::Gone);
    match std::fs::read_dir(dir) {
        // The original's packages name a directory in kapacitor.conf, but do not create it.
        Err(error) if error.kind() == ErrorKind::NotFound && !held_definitions => {
            tracing::info!(service = "load", dir = %dir.display(), "load directory not found");
            return Ok(());
        }
        // A volume that is not mounted yet must not cause any deletion.
        result => drop(result?),
    }

    // The volume may also come or go while its files are read.
    let was_blank = is_blank(dir);
    let secret = |name: &str| secrets::read(name, |variable| std::env::var(variable).ok());
    let folder = block_in_place(|| {
        let strays = strays(dir);
        Folder::parse(|name| read(dir, name, &strays), secret, errors)
    });
    anyhow::ensure!(
        !(held_definitions && (was_blank || is_blank(dir))),
        "the directory is empty, so nothing was deleted: check that its volume is mounted, or \
         create a file named .keep in it to delete all of its definitions"
    );

    // Silences are shared, so members with different files would undo each other's changes.
    for (file, _) in folder.silences.by_id.values() {
        errors
            .fail(file, "a load directory can't define silences: deploy them with kapacitor apply");
    }

    // Inhibition rules come first, so that they apply to the first alerts of the tasks.
    let mut rules_seen = rules_before.clone();
    inhibitions::load(loader, &folder, &mut rules_seen, errors).await?;
    if rules_seen != rules_before {
        block_in_place(|| tasks.store().put(INHIBITION_FILES, "", &rules_seen))?;
    }

    let mut seen = before.clone();
    let mut plan = Plan::begin(tasks, Source::LoadDirectory, right).await;
    let prunes = |_: &str, owner: &Owner| *owner == Owner::LoadDirectory;
    block_in_place(|| folder.plan_tasks(&mut plan, prunes, errors));
    for (id, error) in plan.commit().await?.0 {
        errors.fail(folder.tasks.by_id.get(&id).map_or(&id, |(file, _)| file), error);
    }
    load_handlers(loader, &folder, &mut seen, errors).await;
    if seen != before {
        block_in_place(|| tasks.store().put(HANDLER_FILES, "", &seen))?;
    }
    Ok(())
}

/// Commits each handler by itself, because the cluster may have no room for it.
async fn load_handlers(
    loader: &Loader,
    folder: &Folder,
    seen: &mut HandlerFiles,
    errors: &mut Errors,
) {
    for (file, (spec, hash)) in folder.handlers.by_id.values() {
        let before = seen.get(&spec.topic).and_then(|ids| ids.get(&spec.id)).copied();
        let from = Some(HandlerFile { hash: *hash, before });
        let put = deploy(loader, |plan| plan.define_handler(None, spec.clone(), from).map(drop));
        if errors.check(file, put.await).is_some() {
            let ids = seen.entry(spec.topic.clone()).or_default();
            ids.insert(spec.id.clone(), SeenFile::Content(*hash));
        }
    }
    for (topic, ids) in seen {
        for (id, file) in ids {
            let name = HandlerName { topic: topic.as_str().into(), handler: id.as_str().into() };
            if *file != SeenFile::Gone && folder.handlers.lacks(&name) {
                let deleted = delete_handler(loader, name).await;
                if errors.check(&format!("handler {topic}/{id}"), deleted).is_some() {
                    *file = SeenFile::Gone;
                }
            }
        }
    }
}

/// Deletes a handler whose file is gone, unless a set or the operator has defined it since.
async fn delete_handler(loader: &Loader, name: HandlerName) -> TaskResult {
    let current = current_handlers(&loader.tasks).await?;
    let owner = current.get(&name).map(|spec| &spec.owner);
    if matches!(owner, Some(Owner::Set(_) | Owner::Operator(_))) {
        return Ok(());
    }
    deploy(loader, |plan| plan.delete_handler(name, owner)).await
}

async fn deploy(loader: &Loader, add: impl FnOnce(&mut Plan<'_>) -> TaskResult) -> TaskResult {
    let mut plan = Plan::begin(&loader.tasks, Source::LoadDirectory, &loader.right).await;
    add(&mut plan)?;
    plan.commit().await?.all()
}

fn read(dir: &Path, subfolder: &str, strays: &[Stray]) -> Vec<File> {
    let files = list(dir, subfolder).into_iter().map(|entry| match entry {
        Ok(file) => {
            let text = text_file::read(&file, text_file::MAX_BYTES);
            (file.display().to_string(), text.map_err(Into::into))
        }
        Err(Unreadable { path, reason }) => {
            (path.display().to_string(), Err(anyhow::Error::msg(reason)))
        }
    });
    let meant_for_it = strays.iter().filter(|stray| stray.subfolder == subfolder);
    let refused = meant_for_it.map(|Stray { path, reason, .. }| {
        (path.display().to_string(), Err(anyhow::Error::msg(reason.clone())))
    });
    files.chain(refused).collect()
}

/// True if a directory has nothing but empty directories, like a mount point without its volume.
/// Hidden entries count as content. An unreadable directory, such as `lost+found`, does not.
fn is_blank(dir: &Path) -> bool {
    std::fs::read_dir(dir).into_iter().flatten().flatten().all(|entry| {
        let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        !is_hidden && entry.file_type().is_ok_and(|kind| kind.is_dir()) && is_blank(&entry.path())
    })
}

/// Hashes the names and contents of all definitions, and the names of possible strays. An
/// unreadable file counts as empty.
pub fn fingerprint(config: &platform::config::Load) -> u64 {
    let Some(dir) = &config.dir else { return 0 };
    let files = SUBFOLDERS.iter().flat_map(|(name, _)| list(dir, name)).flatten();
    // A hidden file is not loaded, but it can allow deletions.
    let start = u64::from(is_blank(dir));
    let add_name = |hash, file: &Path| xxh3_64_with_seed(file.as_os_str().as_encoded_bytes(), hash);
    let unread = unread_files(dir).iter().fold(start, |hash, file| add_name(hash, file));
    files.fold(unread, |hash, file| {
        let hash = add_name(hash, &file);
        xxh3_64_with_seed(&std::fs::read(&file).unwrap_or_default(), hash)
    })
}
