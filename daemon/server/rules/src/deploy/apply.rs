//! Applies a folder of definitions (`kapacitor apply`): parses the files, plans all changes, and
//! makes them only if no file has an error. Definitions that are unchanged are not written.

mod handlers;
mod render;
mod report;
mod scope;
mod tasks;
mod unmatched_handlers;

use std::collections::BTreeMap;
use std::path::Path;

use client::apply::{Applied, ApplyRequest, Comparison};
use client::folder::{self, HANDLERS, SUBFOLDERS, TASKS, TEMPLATES};
use dataplane::definition::{TaskError, TaskResult};
use platform::access::auth::exec_permission::HostRight;
use platform::system::audit;
use tokio::task::block_in_place;

use self::handlers::HandlerPlan;
use self::report::{Files, Report};
use self::scope::Scope;
use super::files::{self, Parse};
use super::notes::{self, firing_alerts, lacking_history};
use super::ready;
use crate::tasks::Tasks;

/// # Errors
/// [`TaskError::Invalid`] if the set or any file is invalid, with a line for each mistake; then
/// nothing has changed. If storing fails, some changes may have been made, and the error says so.
pub async fn apply(
    tasks: &Tasks,
    request: &ApplyRequest,
    right: &HostRight,
    dry_run: bool,
) -> TaskResult<Applied> {
    let scope = Scope::from_request(request, right)?;
    let mut report = Report::default();

    let secret = |name: &str| {
        request.secrets.get(name).cloned().ok_or_else(|| format!("the secret {name} is missing"))
    };
    block_in_place(|| check_paths(request, &mut report));
    let template_files =
        block_in_place(|| parse(request, TEMPLATES, &files::template, &mut report));
    let task_files = block_in_place(|| parse(request, TASKS, &files::task, &mut report));
    let parse_handler = |_: &Path, text: &str| files::handler(text, secret);
    let handler_files = block_in_place(|| parse(request, HANDLERS, &parse_handler, &mut report));

    let mut task_plan = tasks::begin_apply(tasks, scope).await?;
    block_in_place(|| task_plan.plan(&template_files, &task_files, &mut report));
    let handler_plan = HandlerPlan::new(&tasks.runner, &handler_files, scope, &mut report).await?;
    let mut applied = report.finish()?;

    let changed = task_plan.changed_tasks();
    for task in &changed {
        let note = firing_alerts::note_for_edit(tasks, task).await;
        applied.notes.extend(note.map(|note| format!("task {}: {note}", task.id)));
    }
    applied
        .notes
        .extend(block_in_place(|| unmatched_handlers::notes(tasks, &task_plan, &handler_plan)));
    let unchanged = || task_plan.unchanged_tasks();
    applied.notes.extend(block_in_place(|| notes::shared_ids(tasks, &changed, unchanged)));
    applied.comparison = request.compare.then(|| Comparison {
        tasks: block_in_place(|| task_plan.affected_rules(&handler_plan.affected_topics())),
        handlers: handler_plan.public_handlers(),
    });

    if dry_run {
        drop(task_plan);
        // A dry run is audited, because its differences reveal the current definitions.
        let shown: Vec<&str> = applied.changes.iter().map(|change| &*change.name).collect();
        audit::record(
            "dry-run",
            if shown.is_empty() { "no change".to_owned() } else { shown.join(", ") },
        );
    } else {
        // Handlers are added before tasks and deleted after them, so that no alert misses one.
        handler_plan.put(&tasks.runner).await.map_err(interrupted)?;
        task_plan.commit().await.map_err(interrupted)?;
        handler_plan.delete(&tasks.runner).await.map_err(interrupted)?;
        ready::wait_for_all(tasks, &changed).await;
        let ids: Vec<&str> = changed.iter().map(|task| &*task.id).collect();
        let notes = lacking_history::notes(tasks, &ids).await;
        applied.notes.extend(notes.iter().map(|(id, note)| format!("task {id}: {note}")));
    }

    applied.notes.extend(notes::for_folder(tasks, &changed).await);
    Ok(applied)
}

fn interrupted(error: TaskError) -> TaskError {
    error.map_text(|text| {
        format!("{text}; some changes may have been made, so apply the folder again")
    })
}

fn subfolder_of(path: &str) -> &str {
    path.split_once('/').map_or("", |(subfolder, _)| subfolder)
}

/// Rejects files that would be ignored.
fn check_paths(request: &ApplyRequest, report: &mut Report) {
    for path in request.files.keys() {
        if !folder::takes(subfolder_of(path), Path::new(path)) {
            let known = SUBFOLDERS.map(|(name, kinds)| format!("{name}/*.{}", kinds.join("|")));
            report.fail(path, format!("unexpected file: expected {}", known.join(", ")));
        }
    }
}

/// Parses the files of a subfolder.
fn parse<K: Ord, V>(
    request: &ApplyRequest,
    subfolder: &str,
    parse: Parse<'_, K, V>,
    report: &mut Report,
) -> Files<K, V> {
    let mut parsed: Files<K, V> = BTreeMap::new();
    for (path, text) in request.files.iter().filter(|(path, _)| subfolder_of(path) == subfolder) {
        let Some((id, definition)) = report.check(path, parse(Path::new(path), text)) else {
            continue;
        };
        match parsed.get(&id) {
            Some((first, _)) => {
                report.fail(path, format!("{first} defines the same ID: remove one of them"));
            }
            None => {
                parsed.insert(id, (path.clone(), definition));
            }
        }
    }
    parsed
}
