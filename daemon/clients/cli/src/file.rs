//! Reads and replaces the files that users name: scripts, variables, task files and handler files.
//! Errors are complete messages.

use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::Path;
use std::{fs, io, process};

use client::yaml::Limit;
use client::{document, text_file};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// Maximum size of a script or definition, in bytes.
const LIMIT: u64 = 16 << 20;

pub(crate) fn read(name: &str) -> Result<String, String> {
    read_at_most(Path::new(name), LIMIT)
}

pub(crate) fn read_at_most(path: &Path, limit: u64) -> Result<String, String> {
    text_file::read(path, limit).map_err(|error| describe(path, error))
}

/// See [`text_file::read_lossy`].
pub(crate) fn read_lossy(path: &Path) -> Result<String, String> {
    text_file::read_lossy(path, LIMIT).map_err(|error| describe(path, error))
}

fn describe(path: &Path, error: text_file::Error) -> String {
    match error {
        text_file::Error::Io(error) => format!("open {}: {}", path.display(), plain(&error)),
        _ => format!("{}: {error}", path.display()),
    }
}

/// Refuses a file that has another extension once links are followed. A test file may come from a
/// stranger, and errors quote the files that it names.
pub(crate) fn require_extension(path: &Path, known: &[&str]) -> Result<(), String> {
    let name = path.display();
    let target = path.canonicalize().map_err(|error| format!("open {name}: {}", plain(&error)))?;
    if document::has_extension(&target, known) {
        return Ok(());
    }
    Err(format!("{name} must be a .{} file, or a link to one", known.join(" or .")))
}

/// Reads a script from standard input.
pub(crate) fn read_input() -> Result<String, String> {
    let text = text_file::read_from(io::stdin(), LIMIT);
    text.map_err(|error| format!("failed to read standard input: {error}"))
}

/// Replaces the content of a file atomically. Its mode stays, and symbolic links are followed.
pub(crate) fn replace(path: &Path, text: &str) -> Result<(), String> {
    let fail = |error| format!("failed to write {}: {}", path.display(), plain(&error));
    let target = fs::canonicalize(path).map_err(fail)?;
    let old = fs::metadata(&target).map_err(fail)?;
    let temporary = target.with_file_name(format!(".kapacitor-{}.tmp", process::id()));
    let mut file = fs::File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&temporary)
        .map_err(fail)?;
    // Only root can give a file away.
    let _ = fchown(&file, Some(old.uid()), Some(old.gid()));
    let written = file
        .write_all(text.as_bytes())
        .and_then(|()| file.set_permissions(old.permissions()))
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(&temporary, &target));
    written.inspect_err(|_| drop(fs::remove_file(&temporary))).map_err(fail)
}

/// Reads a definition. Unknown keys are errors, because a misspelled key would otherwise be
/// ignored.
pub(crate) fn decode_definition<T: DeserializeOwned>(
    name: &str,
    keys: &[&str],
) -> Result<T, String> {
    let text = read(name)?;
    if parse::<Vec<Value>>(name, &text).is_ok() {
        return Err(format!("{name} contains a list: put each definition in a separate file"));
    }
    let definition = parse(name, &text)?;
    let found: Map<String, Value> = parse(name, &text)?;
    let unknown = model::unknown_key(found.keys().map(String::as_str), keys);
    unknown.map_or(Ok(definition), |error| Err(format!("{name}: {error}")))
}

/// Parses JSON if the file name ends in `.json`, and YAML otherwise.
pub(crate) fn parse<T: DeserializeOwned>(name: &str, text: &str) -> Result<T, String> {
    let parsed = document::parse(Path::new(name), text, Limit::File);
    parsed.map_err(|error| format!("failed to decode {name}: {error}"))
}

/// The system's message as Go prints it: `no such file or directory`.
pub(crate) fn plain(error: &io::Error) -> String {
    error.to_string().split(" (os error").next().unwrap_or("").to_lowercase()
}
