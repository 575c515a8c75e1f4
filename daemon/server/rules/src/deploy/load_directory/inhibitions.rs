//! The inhibition rules of a load directory. Like its handlers, they are shared with all members.

use std::collections::BTreeMap;

use alert::Owner;
use dataplane::definition::TaskResult;
use member::{HandlerFile, SeenFile};
use notify::InhibitionRule;
use platform::store::Table;
use xxhash_rust::xxh3::xxh3_64;

use super::{Loader, deploy};
use crate::deploy::folder::{Errors, Folder};
use crate::deploy::plan::{Plan, Source};

/// Has one row, with an empty key.
pub(super) const INHIBITION_FILES: Table<InhibitionFiles> = Table::new("inhibition_files");

/// The files that this member has seen, by the ID of their rule.
type InhibitionFiles = BTreeMap<String, SeenFile>;

/// Commits each rule by itself, because the cluster may refuse it.
pub(super) async fn load(
    loader: &Loader,
    folder: &Folder,
    seen: &mut InhibitionFiles,
    errors: &mut Errors,
) -> TaskResult {
    let plan = Plan::begin(&loader.tasks, Source::LoadDirectory, &loader.right).await;
    let current = plan.current_inhibitions().await?;
    drop(plan);

    for (id, (path, rule)) in &folder.inhibitions.by_id {
        // The hash is stored, so it must not change between releases.
        let hash = xxh3_64(rule.to_json().as_bytes());
        let file = Some(HandlerFile { hash, before: seen.get(id).copied() });
        let define = |plan: &mut Plan<'_>| {
            plan.define_inhibition(current.get(id), rule.clone(), file).map(drop)
        };
        if errors.check(path, deploy(loader, define).await).is_some() {
            seen.insert(id.clone(), SeenFile::Content(hash));
        }
    }

    for (id, file) in seen {
        if *file == SeenFile::Gone || !folder.inhibitions.lacks(id) {
            continue;
        }
        // A set or the operator may have defined the rule since.
        let is_loaded = |rule: &&InhibitionRule| rule.owner == Owner::LoadDirectory;
        let old = current.get(id).filter(is_loaded);
        let delete = |plan: &mut Plan<'_>| old.map_or(Ok(()), |old| plan.delete_inhibition(old));
        if errors.check(&format!("inhibition {id}"), deploy(loader, delete).await).is_some() {
            *file = SeenFile::Gone;
        }
    }
    Ok(())
}
