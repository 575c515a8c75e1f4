//! `kapacitor apply DIR`: sends a folder of definitions to a member, and prints the changes as a
//! diff.
//!
//! The member parses and checks the files. The name of the set is in the folder, not in a flag, so
//! that a wrong path cannot prune the definitions of another folder.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use anstyle::Style;
use client::apply::{ApplyRequest, Change};
use client::folder::{self, HANDLERS, SET_FILE, SUBFOLDERS, Stray};
use client::secrets;
use similar::TextDiff;

use super::{manifest, test};
use crate::command::{Call, Command, CommandResult, Failure, Output};
use crate::environment::Environment;
use crate::file;
use crate::flags::Flag;
use crate::terminal::{BOLD, CYAN, GREEN, PLAIN, RED, YELLOW};

pub(crate) const COMMAND: Command = Command {
    name: "apply",
    arguments: "<directory>",
    about: "Deploys a directory of rules and handlers and prints the changes.\n\
            Reads the templates, tasks, handlers, inhibitions and silences subdirectories.\n\
            If any file is invalid, nothing is changed.\n\
            To use silences or -prune, name this set of definitions in a file called set-name.\n\
            A silence of this set ends when its file is gone, even without -prune.\n\
            In a handler's options, ${NAME} is replaced with the value of KAPACITOR_SECRET_NAME, \
            or with the\n\
            contents of the file named by KAPACITOR_SECRET_NAME_FILE.",
    flags: &[
        Flag::switch(
            "dry-run",
            "validate the directory and print the changes without applying them",
        ),
        Flag::value(
            "since",
            "DURATION",
            "with -dry-run: summarise what the changed tasks would have sent, as Markdown",
        ),
        Flag::switch("prune", "delete definitions in this set that are no longer in the directory"),
        Flag::switch(
            "adopt",
            "take over definitions that were created manually or belong to another set",
        ),
        Flag::switch(
            "allow-empty",
            "allow a directory with no definitions, so that you can prune the whole set",
        ),
    ],
    run: |call| Box::pin(run(call)),
};

async fn run(call: Call) -> CommandResult {
    let [dir] = call.exactly("Must provide the path to a directory.")?;
    let is_on = |flag| call.line.is_on(flag);
    let range = call.value("since").map(test::range).transpose()?;
    if range.is_some() && !is_on("dry-run") {
        return Err(Failure::usage("-since requires -dry-run."));
    }
    refuse_resources(Path::new(dir))?;
    let folder = read(Path::new(dir))?;
    let request = ApplyRequest {
        prune: is_on("prune"),
        adopt: is_on("adopt"),
        secrets: read_secrets(&folder.files, &call.environment)?,
        compare: range.is_some(),
        ..folder
    };
    if request.files.is_empty() && !is_on("allow-empty") {
        return Err(format!(
            "{dir} has no definitions in templates, tasks, handlers, inhibitions or silences: check the path, or use -allow-empty"
        )
        .into());
    }
    if request.set.is_empty() && (request.prune || request.adopt) {
        let file = Path::new(dir).join(SET_FILE);
        return Err(format!(
            "-prune and -adopt require a name for this set of definitions: add one to {}",
            file.display()
        )
        .into());
    }
    let member = call.client()?;
    let applied = member.apply(&request, is_on("dry-run")).await.map_err(advise)?;
    let diffs: String = applied.changes.iter().map(diff).collect();
    let out = diffs + &summary(&applied.changes, is_on("dry-run"));
    let mut output = Output { out, ..Output::notes(applied.notes) }.styled(line_style);
    if let Some((comparison, range)) = applied.comparison.zip(range) {
        let table = test::impact::table(member, comparison, range).await?;
        output.out = code_block(&output.out) + &table.text;
        if table.lacks_data {
            output.note +=
                "Error: some tasks weren't run, because InfluxDB didn't return their data\n";
            return Err(Failure::TestsFailed(output));
        }
    }
    Ok(output)
}

/// Resources may lie beside the definitions of a folder, but not among them or in their place.
fn refuse_resources(dir: &Path) -> Result<(), String> {
    let definitions = SUBFOLDERS.iter().flat_map(|(subfolder, _)| folder::list(dir, subfolder));
    let mut files: Vec<_> = definitions.flatten().collect();
    if files.is_empty() {
        files.extend(folder::walk(dir, dir, &|_| true).into_iter().flatten());
        files.push(dir.to_owned());
    }
    match files.iter().find(|path| manifest::has_rules(path)) {
        Some(path) => {
            let name = path.display();
            Err(format!(
                "{name} contains Kubernetes resources: deploy it with kubectl apply -f {name}"
            ))
        }
        None => Ok(()),
    }
}

fn advise(error: client::Error) -> Failure {
    match error {
        client::Error::Interrupted { .. } => {
            format!("{error}; you can safely run apply again, on any member").into()
        }
        _ => error.into(),
    }
}

/// Reads the secrets that the handlers refer to. The error has a line for each file that lacks one.
fn read_secrets(
    files: &BTreeMap<String, String>,
    environment: &Environment,
) -> Result<BTreeMap<String, String>, String> {
    let mut values = BTreeMap::new();
    let mut errors = Vec::new();
    for (path, text) in files.iter().filter(|(path, _)| Path::new(path).starts_with(HANDLERS)) {
        // The member reports invalid files.
        let Ok((mut spec, _)) = folder::parse_handler(Path::new(path), text) else { continue };
        let filled = secrets::fill(&mut spec, |name| {
            let value = secrets::read(name, |variable| environment.vars.get(variable).cloned())?;
            values.insert(name.to_owned(), value.clone());
            Ok(value)
        });
        errors.extend(filled.err().map(|error| format!("{path}: {error}")));
    }
    if errors.is_empty() {
        Ok(values)
    } else {
        Err(format!("nothing was changed:\n{}", errors.join("\n")))
    }
}

/// Wraps a diff in a block of Markdown that none of its lines can end.
fn code_block(diff: &str) -> String {
    let longest = diff.split(|character| character != '`').map(str::len).fold(2, usize::max);
    let fence = "`".repeat(longest + 1);
    format!("{fence}diff\n{diff}{fence}\n\n")
}

fn read(dir: &Path) -> Result<ApplyRequest, String> {
    let failed = |path: &Path, error| format!("open {}: {}", path.display(), file::plain(&error));
    let mut request = ApplyRequest::default();
    for entry in std::fs::read_dir(dir).map_err(|error| failed(dir, error))? {
        check_name(&entry.map_err(|error| failed(dir, error))?.path())?;
    }
    refuse_strays(dir)?;
    for (subfolder, _) in SUBFOLDERS {
        for path in folder::list(dir, subfolder) {
            let path = path?;
            let name = path.strip_prefix(dir).unwrap_or(&path).to_string_lossy().into_owned();
            request.files.insert(name, file::read(&path.to_string_lossy())?);
        }
    }
    request.set = read_set_name(dir)?;
    Ok(request)
}

/// Returns an empty name if the folder has none.
pub(super) fn read_set_name(dir: &Path) -> Result<String, String> {
    let path = dir.join(SET_FILE);
    if path.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        return Ok(String::new());
    }
    folder::confine(dir, &path)?;
    Ok(file::read(&path.to_string_lossy())?.trim().to_owned())
}

/// The error has a line for each file that looks like a definition, but would not be sent.
fn refuse_strays(dir: &Path) -> Result<(), String> {
    let describe = |Stray { path, reason, .. }| {
        format!("{}: {reason}", path.strip_prefix(dir).unwrap_or(&path).display())
    };
    let errors: Vec<String> = folder::strays(dir).into_iter().map(describe).collect();
    if errors.is_empty() {
        Ok(())
    } else {
        Err(format!("nothing was changed:\n{}", errors.join("\n")))
    }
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
    if before.is_none() {
        return format!("+ {name}\n");
    }
    if before == after {
        return format!("{name} changes with its template\n");
    }
    let label = |text: &Option<String>| if text.is_some() { name } else { "/dev/null" };
    let [old, new] = [before, after].map(|text| text.as_deref().unwrap_or_default());
    let lines = TextDiff::from_lines(old, new);
    let mut unified = lines.unified_diff();
    format!("{}\n", unified.missing_newline_hint(false).header(label(before), label(after)))
}

fn line_style(line: &str) -> Style {
    const STYLES: [(&str, Style); 6] = [
        ("--- ", BOLD),
        ("+++ ", BOLD),
        ("@@", CYAN),
        ("-", RED),
        ("+", GREEN),
        ("Note: ", YELLOW),
    ];
    let found = STYLES.into_iter().find(|(start, _)| line.starts_with(start));
    found.map_or(PLAIN, |(_, style)| style)
}

fn summary(changes: &[Change], dry_run: bool) -> String {
    let created = changes.iter().filter(|change| change.before.is_none()).count();
    let deleted = changes.iter().filter(|change| change.after.is_none()).count();
    let changed = changes.len() - created - deleted;
    match (changes, dry_run) {
        ([], _) => "No changes.\n".to_owned(),
        (_, true) => format!("Would create {created}, change {changed} and delete {deleted}.\n"),
        (_, false) => format!("Created {created}, changed {changed} and deleted {deleted}.\n"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_diff_has_the_colours_of_git() {
        for (line, expect) in [
            ("--- task cpu", BOLD),
            ("@@ -1,4 +1,4 @@", CYAN),
            (" status: enabled", PLAIN),
            ("-var crit: 90.0", RED),
            ("+var crit: 95.0", GREEN),
            ("+ task disk", GREEN),
            ("No changes.", PLAIN),
        ] {
            assert_eq!(line_style(line), expect, "{line}");
        }
    }
}
