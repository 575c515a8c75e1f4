//! `kapacitor apply DIR`: sends a folder of definitions to a member, and prints the changes as a diff.
//!
//! The member parses and checks the files. The name of the set is in the folder, not in a flag, so that a wrong path
//! cannot prune the definitions of another folder.

use std::io::ErrorKind;
use std::path::Path;

use client::apply::{ApplyRequest, Change};
use client::folder::{self, SUBFOLDERS};
use similar::TextDiff;

use crate::command::{Call, Command, CommandResult, Output};
use crate::file;
use crate::flags::Flag;

pub(crate) const COMMAND: Command = Command {
    name: "apply",
    arguments: "<folder>",
    about: "Applies a folder of templates, tasks and topic handlers, and prints the changes.\n\
            The folder has the subfolders templates, tasks and handlers, like the load directory. If any file is\n\
            invalid, nothing changes. To use -prune, put a name for the folder's definitions in its file set-name.",
    flags: &[
        Flag::switch("dry-run", "change nothing; only check the folder and print the changes"),
        Flag::switch(
            "prune",
            "delete the definitions of this set that are no longer in the folder",
        ),
        Flag::switch("adopt", "take over definitions that were made by hand or by another set"),
        Flag::switch("allow-empty", "accept a folder without definitions, to prune the whole set"),
    ],
    run: |call| Box::pin(run(call)),
};

/// The file that holds the name of the set.
const SET_FILE: &str = "set-name";

async fn run(call: Call) -> CommandResult {
    let [dir] = call.exactly("Must provide the path to a folder.")?;
    let is_on = |flag| call.line.is_on(flag);
    let request =
        ApplyRequest { prune: is_on("prune"), adopt: is_on("adopt"), ..read(Path::new(dir))? };
    if request.files.is_empty() && !is_on("allow-empty") {
        return Err(format!(
            "{dir} has no definitions in templates, tasks or handlers: check the path, or use -allow-empty"
        )
        .into());
    }
    if request.set.is_empty() && (request.prune || request.adopt) {
        let file = Path::new(dir).join(SET_FILE);
        return Err(format!(
            "-prune and -adopt need a name for the folder's definitions: write one into {}",
            file.display()
        )
        .into());
    }
    let applied = call.client()?.apply(&request, is_on("dry-run")).await?;
    let diffs: String = applied.changes.iter().map(diff).collect();
    let out = diffs + &summary(&applied.changes, is_on("dry-run"));
    Ok(Output { out, ..Output::notes(applied.notes) })
}

fn read(dir: &Path) -> Result<ApplyRequest, String> {
    let failed = |path: &Path, error| format!("open {}: {}", path.display(), file::plain(&error));
    let mut request = ApplyRequest::default();
    for entry in std::fs::read_dir(dir).map_err(|error| failed(dir, error))? {
        check_name(&entry.map_err(|error| failed(dir, error))?.path())?;
    }
    for (subfolder, _) in SUBFOLDERS {
        let paths = folder::list(dir, subfolder).map_err(|e| failed(&dir.join(subfolder), e))?;
        for path in paths {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            request
                .files
                .insert(format!("{subfolder}/{name}"), file::read(&path.to_string_lossy())?);
        }
    }
    let set_file = dir.join(SET_FILE);
    if !set_file.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        request.set = file::read(&set_file.to_string_lossy())?.trim().into();
    }
    Ok(request)
}

/// Rejects a subfolder such as `task` or `Tasks`: its definitions would be ignored, or even pruned.
fn check_name(path: &Path) -> Result<(), String> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let plural = format!("{}s", name.to_lowercase().trim_end_matches('s'));
    if path.is_dir() && plural != name && SUBFOLDERS.iter().any(|(known, _)| *known == plural) {
        return Err(format!("{} would be ignored: rename it to {plural}", path.display()));
    }
    Ok(())
}

fn diff(Change { name, before, after }: &Change) -> String {
    if before == after {
        return format!("{name} follows its template\n\n");
    }
    let label = |text: &Option<String>| if text.is_some() { name } else { "/dev/null" };
    let [old, new] = [before, after].map(|text| text.as_deref().unwrap_or_default());
    let lines = TextDiff::from_lines(old, new);
    let mut unified = lines.unified_diff();
    format!("{}\n", unified.missing_newline_hint(false).header(label(before), label(after)))
}

fn summary(changes: &[Change], dry_run: bool) -> String {
    let created = changes.iter().filter(|change| change.before.is_none()).count();
    let deleted = changes.iter().filter(|change| change.after.is_none()).count();
    let changed = changes.len() - created - deleted;
    match (changes, dry_run) {
        ([], _) => "Nothing changes.\n".to_owned(),
        (_, true) => format!("Would create {created}, change {changed} and delete {deleted}.\n"),
        (_, false) => format!("Created {created}, changed {changed} and deleted {deleted}.\n"),
    }
}
