//! Applies a folder of definitions (`kapacitor apply`): parses the files, plans all changes, and
//! makes them only if no file has an error. Definitions that are unchanged are not written.

mod diff;
mod folder_plan;
mod inhibitions;
mod render;
mod silences;
mod unmatched_handlers;

use std::path::Path;

use client::apply::{Applied, ApplyRequest};
use client::folder::{SUBFOLDERS, takes};
use dataplane::definition::{TaskError, TaskResult};
use platform::access::auth::exec_permission::ExecRight;
use platform::system::{audit, clock};
use tokio::task::block_in_place;

use self::folder_plan::FolderPlan;
use super::folder::{Errors, Folder, MAX_SHOWN};
use super::notes::{self, firing_alerts, lacking_past_points};
use super::plan::{Plan, Source, current_handlers};
use super::ready;
use crate::tasks::Tasks;

/// Maximum length of the name of a set, in bytes.
const MAX_SET_BYTES: usize = 100;

/// # Errors
/// [`TaskError::Invalid`] if the set or any file is invalid, with a line for each mistake, or if the
/// cluster has no room for the changes. [`TaskError::Failed`] if they cannot be stored. Either all
/// changes are made or none.
pub async fn apply(
    tasks: &Tasks,
    request: &ApplyRequest,
    right: &ExecRight,
    dry_run: bool,
) -> TaskResult<Applied> {
    check_set(request).map_err(TaskError::Invalid)?;
    block_in_place(|| client::folder::check_total_size(&request.files))
        .map_err(TaskError::Invalid)?;
    let mut errors = Errors::default();
    check_paths(request, &mut errors);
    let secret = |name: &str| {
        request.secrets.get(name).cloned().ok_or_else(|| format!("the secret {name} is missing"))
    };
    let read = |subfolder: &str| {
        let files = request.files.iter().filter(|(path, _)| subfolder_of(path) == subfolder);
        files.map(|(path, text)| (path.clone(), Ok(text.clone()))).collect()
    };
    let files = block_in_place(|| Folder::parse(read, secret, &mut errors));

    let source = Source::Apply { set: request.set.clone(), adopt: request.adopt };
    let plan = Plan::begin(tasks, source, right).await;
    let now = clock::now();
    let silences = plan.silences_of(&request.set, now).await?;
    let inhibitions = plan.current_inhibitions().await?;
    let mut folder =
        FolderPlan { plan, request, unchanged_handlers: current_handlers(tasks).await? };
    let mut applied = Applied::default();
    block_in_place(|| {
        folder.add_tasks(&files, &mut applied, &mut errors);
        folder.add_handlers(&files, &mut applied, &mut errors);
        folder.add_silences(&files, silences, now, &mut applied, &mut errors);
        folder.add_inhibitions(&files, &inhibitions, &mut applied, &mut errors);
    });
    if !errors.0.is_empty() {
        let shown = errors.0.iter().take(MAX_SHOWN);
        let lines: Vec<_> =
            shown.map(|failed| format!("{}: {}", failed.file, failed.error)).collect();
        return Err(TaskError::Invalid(format!("nothing was changed:\n{}", lines.join("\n"))));
    }
    folder.plan.check_room().await.map_err(|error| nothing_changed(error.into()))?;

    let changed: Vec<_> = folder.plan.changed_tasks().cloned().collect();
    for task in &changed {
        let note = firing_alerts::note_for_edit(tasks, task).await;
        applied.notes.extend(note.map(|note| format!("task {}: {note}", task.id)));
    }
    block_in_place(|| {
        let unchanged = folder.unchanged_tasks();
        applied.notes.extend(unmatched_handlers::notes(&folder, &unchanged));
        applied.comparison = request.compare.then(|| folder.comparison());
    });

    if dry_run {
        drop(folder);
        // A dry run is audited, because its differences reveal the current definitions.
        let shown: Vec<&str> = applied.changes.iter().map(|change| &*change.name).collect();
        audit::record(
            "dry-run",
            if shown.is_empty() { "no change".to_owned() } else { shown.join(", ") },
        );
    } else {
        folder.plan.commit().await?;
        ready::wait_for_all(tasks, &changed).await;
        let ids: Vec<&str> = changed.iter().map(|task| &*task.id).collect();
        let notes = lacking_past_points::notes(tasks, &ids).await;
        applied.notes.extend(notes.iter().map(|(id, note)| format!("task {id}: {note}")));
    }

    applied.notes.extend(notes::for_folder(tasks, &changed).await);
    Ok(applied)
}

fn check_set(request: &ApplyRequest) -> Result<(), String> {
    match request.set.len() {
        0 if request.prune || request.adopt => Err("prune and adopt require a set".to_owned()),
        0 => Ok(()),
        1..=MAX_SET_BYTES => model::check_name("the set name", &request.set, "-._"),
        _ => Err(format!("the set name is longer than {MAX_SET_BYTES} bytes")),
    }
}

fn nothing_changed(error: TaskError) -> TaskError {
    error.map_text(|text| format!("nothing was changed: {text}"))
}

fn subfolder_of(path: &str) -> &str {
    path.split_once('/').map_or("", |(subfolder, _)| subfolder)
}

/// Rejects files that would be ignored.
fn check_paths(request: &ApplyRequest, errors: &mut Errors) {
    for path in request.files.keys() {
        if !takes(subfolder_of(path), Path::new(path)) {
            let known = SUBFOLDERS.map(|(name, kinds)| format!("{name}/*.{}", kinds.join("|")));
            errors.fail(path, format!("unexpected file: expected {}", known.join(", ")));
        }
    }
}
