//! Finds the files of a folder that look like definitions, but aren't read because of their name or
//! their place. If they were skipped, their definitions would be missing, or even pruned.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_yaml::Value as Yaml;

use super::{
    HANDLERS, INHIBITIONS, SILENCES, SUBFOLDERS, TASKS, TEMPLATES, is_test, list, takes, walk,
};
use crate::yaml::{self, Limit};
use crate::{document, json, text_file};

/// A larger file isn't examined. No definition can be this large.
const MAX_BYTES: u64 = 4 << 20;

/// The extensions of all kinds of definitions.
const EXTENSIONS: [&str; 4] = ["tick", "yaml", "yml", "json"];

/// Notepad and browsers append this extension unasked.
const PLAIN_TEXT: &str = "txt";

/// The extensions that take the place of a file's own in its backup.
const BACKUPS: [&str; 5] = ["bak", "disabled", "old", "orig", "tmp"];

/// The folder in which the scripts and handlers that only tests use are kept.
const TESTS: &str = "tests";

/// A file that looks like a definition, but isn't read.
#[derive(Debug)]
pub struct Stray {
    pub path: PathBuf,
    /// The subfolder that it seems to be meant for.
    pub subfolder: &'static str,
    /// Says what to do. It doesn't quote the file.
    pub reason: String,
}

#[derive(Clone, Copy)]
enum Content {
    Script,
    Task,
    Handler,
    Silence,
    Inhibition,
}

/// Returns the stray files in and below a folder of definitions, sorted.
pub fn strays(root: &Path) -> Vec<Stray> {
    let examine = |path: PathBuf| {
        let content = Content::of(&path)?;
        let place = path.strip_prefix(root).ok()?;
        let subfolder = content.subfolder(place);
        let reason = content.advice(place, subfolder);
        Some(Stray { path, subfolder, reason })
    };
    unread_files(root).into_iter().filter_map(examine).collect()
}

/// The files whose content decides whether they are [strays]. Backups aren't among them, nor are
/// the files that belong to tests or to another folder of definitions.
pub fn unread_files(root: &Path) -> Vec<PathBuf> {
    let all: Vec<PathBuf> = walk(root, root, &|_| true).into_iter().flatten().collect();
    let tests = all.iter().filter(|path| is_test(path));
    let test_folders: BTreeSet<&Path> = tests.filter_map(|path| path.parent()).collect();
    let has_other_use = |folder: &Path| {
        folder.ends_with(TESTS)
            || test_folders.contains(folder)
            || SUBFOLDERS.iter().any(|(name, _)| folder.join(name).is_dir())
    };
    let is_candidate = |path: &Path| {
        if SUBFOLDERS.iter().any(|(name, _)| path.starts_with(root.join(name))) {
            return true;
        }
        // Elsewhere, there may be a whole repository, which would take long to read.
        let mut folders = path.ancestors().skip(1).take_while(|folder| *folder != root);
        let is_text = document::has_extension(path, &[PLAIN_TEXT]);
        (is_text || document::has_extension(path, &EXTENSIONS)) && !folders.any(has_other_use)
    };

    // A file may be read through a link.
    let definitions = SUBFOLDERS.iter().flat_map(|(name, _)| list(root, name));
    let definitions = definitions.map(|entry| entry.unwrap_or_else(|refused| refused.path));
    let read: BTreeSet<PathBuf> = definitions.filter_map(|path| path.canonicalize().ok()).collect();
    let is_unread = |path: &Path| path.canonicalize().is_ok_and(|target| !read.contains(&target));

    let found = all.iter().filter(|path| !is_test(path) && !is_backup(path) && is_candidate(path));
    found.filter(|path| is_unread(path)).cloned().collect()
}

/// True for names such as `a.tick~`, `#a.tick#`, `a.tick.dpkg-old` and `a.bak`.
fn is_backup(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let is_extended = |extension: &&str| {
        let rest = name.rsplit_once(&format!(".{extension}")).map_or("", |(_, rest)| rest);
        rest.starts_with(['.', '~', '#', '-', '_'])
    };
    let is_deliberate = !document::has_extension(path, &[PLAIN_TEXT])
        && !document::has_extension(path, &EXTENSIONS);
    document::has_extension(path, &BACKUPS) || (is_deliberate && EXTENSIONS.iter().any(is_extended))
}

impl Content {
    /// Returns `None` for any other file, such as a Kubernetes manifest or a README.
    fn of(path: &Path) -> Option<Self> {
        let text = text_file::read_lossy(path, MAX_BYTES).ok()?;
        if is_rule(&text) {
            return Some(Self::Script);
        }
        // The name can't tell the format, because it may be the mistake.
        let documents = match json::parse(&text, Limit::Definition) {
            Ok(document) => vec![document],
            Err(_) => yaml::parse_all(&text, Limit::Definition).ok()?,
        };
        documents.iter().find_map(Self::of_document)
    }

    fn of_document(document: &Yaml) -> Option<Self> {
        let text = |key: &str| document.get(key).and_then(Yaml::as_str);
        if text("template-id").is_some() || text("script").is_some_and(is_rule) {
            return Some(Self::Task);
        }
        if text("topic").is_some() && text("kind").is_some() {
            return Some(Self::Handler);
        }
        let is_list = |key: &str| document.get(key).is_some_and(Yaml::is_sequence);
        let has_matcher = |key: &str| {
            is_list(key) && document[key][0].as_str().is_some_and(notify::Matchers::are_in)
        };
        if has_matcher("source") && has_matcher("target") {
            return Some(Self::Inhibition);
        }
        let has_any = |keys: &[&str]| keys.iter().any(|key| document.get(*key).is_some());
        let selects = has_any(&["match", "topic", "task", "alert"]);
        (selects && has_any(&["during", "end"])).then_some(Self::Silence)
    }

    /// `place` is the file's path within the folder.
    fn subfolder(self, place: &Path) -> &'static str {
        let is_among_templates = place.to_string_lossy().to_lowercase().starts_with("template");
        match self {
            Self::Script if is_among_templates => TEMPLATES,
            Self::Script | Self::Task => TASKS,
            Self::Handler => HANDLERS,
            Self::Silence => SILENCES,
            Self::Inhibition => INHIBITIONS,
        }
    }

    fn advice(self, place: &Path, subfolder: &str) -> String {
        let (noun, extensions) = match self {
            Self::Script => ("a script", ".tick"),
            Self::Task => ("a task", ".yaml or .json"),
            Self::Handler => ("a handler", ".yaml or .json"),
            Self::Silence => ("a silence", ".yaml or .json"),
            Self::Inhibition => ("an inhibition rule", ".yaml or .json"),
        };
        let remedy = if place.starts_with(subfolder) {
            format!("rename it to end in {extensions}")
        } else if takes(subfolder, place) {
            format!("move it to {subfolder}/")
        } else {
            format!("move it to {subfolder}/ and rename it to end in {extensions}")
        };
        format!(
            "this file looks like {noun}, but isn't read: {remedy}, or rename it to end in \
             .disabled"
        )
    }
}

/// True for a TICKscript with at least one node. The word `stream` alone is a valid script, too.
fn is_rule(text: &str) -> bool {
    text.contains('|') && tick::parse(text).is_ok_and(|program| program.task_type().is_some())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    const SCRIPT: &str = "stream|from()|log()";
    const TASK: &str = "template-id: t";
    const HANDLER: &str = "id: h\ntopic: t\nkind: slack";
    const SILENCE: &str = "match: [host=a]\nduring: Sun UTC";

    /// A text that begins with `>` makes a link.
    fn strays_among(files: &[(&str, &str)]) -> Vec<Stray> {
        let root = tempfile::tempdir().expect("a folder");
        for (name, text) in files {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("created");
            match text.strip_prefix('>') {
                Some(target) => symlink(target, path).expect("linked"),
                None => fs::write(path, text).expect("written"),
            }
        }
        strays(root.path())
    }

    #[test]
    fn a_definition_with_the_wrong_name_or_place_is_a_stray() {
        for (name, text, subfolder, remedy) in [
            ("tasks/a.tick.txt", SCRIPT, TASKS, "rename it to end in .tick"),
            ("tasks/a.tickscript", SCRIPT, TASKS, "rename it to end in .tick"),
            ("templates/a", SCRIPT, TEMPLATES, "rename it to end in .tick"),
            ("handlers/a.ymal", HANDLER, HANDLERS, "rename it to end in .yaml"),
            ("a.yaml", HANDLER, HANDLERS, "move it to handlers/,"),
            ("handler/a.json", r#"{"topic": "t", "kind": "log"}"#, HANDLERS, "move it"),
            ("handlers/a.tick", SCRIPT, TASKS, "move it to tasks/,"),
            ("templates/a.yaml", TASK, TASKS, "move it to tasks/,"),
            ("a.tick.txt", SCRIPT, TASKS, "move it to tasks/ and rename it"),
            ("silences/a.yaml.txt", SILENCE, SILENCES, "rename it to end in .yaml"),
            ("maintenance/a.yaml", SILENCE, SILENCES, "move it to silences/,"),
        ] {
            let found = strays_among(&[(name, text)]);
            let [stray] = &found[..] else { panic!("{name}: {found:?}") };
            assert!(stray.subfolder == subfolder && stray.reason.contains(remedy), "{stray:?}");
        }
    }

    #[test]
    fn other_files_are_not_strays() {
        let found = strays_among(&[
            ("set-name", "stream"),
            ("tasks/README.md", "Each file is a task."),
            ("tasks/a.TICK", SCRIPT),
            ("tasks/a.tick~", SCRIPT),
            ("tasks/#a.tick#", SCRIPT),
            ("tasks/a.tick.dpkg-old", SCRIPT),
            ("tasks/a.bak", SCRIPT),
            ("handlers/b.YAML", HANDLER),
            ("handlers/b.yaml.disabled", HANDLER),
            ("common/c.tick", SCRIPT),
            ("tasks/c.tick", ">../common/c.tick"),
            ("kubernetes.yaml", "apiVersion: v1\nkind: KapacitorHandler\nspec: {topic: t}"),
            ("a.test.yaml", "script: tasks/a.TICK\ntests: []"),
            ("tests/pager.yaml", HANDLER),
            ("checks/a.test.YAML", ""),
            ("checks/a.tick", SCRIPT),
            ("staging/tasks/a.tick", SCRIPT),
        ]);
        assert!(found.is_empty(), "{found:?}");
    }

    #[test]
    fn the_volume_of_a_config_map_has_no_strays() {
        let found = strays_among(&[
            ("tasks/..1/a.tick", SCRIPT),
            ("tasks/..data", ">..1"),
            ("tasks/a.tick", ">..data/a.tick"),
            ("..1/handlers/a.yaml", HANDLER),
            ("..data", ">..1"),
            ("handlers", ">..data/handlers"),
        ]);
        assert!(found.is_empty(), "{found:?}");
    }

    #[test]
    fn the_folders_of_the_project_have_no_strays() {
        let project = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
        for folder in ["library", "examples/company", "examples/recipes"] {
            let found = strays(&project.join(folder));
            assert!(found.is_empty(), "{found:?}");
        }
    }
}
