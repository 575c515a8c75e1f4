//! A folder of definitions, as the load directory and `kapacitor apply` have it: its layout, and
//! what its files mean.

mod inhibition;
mod silence;
mod stray;
mod walk;

use std::io::ErrorKind;
use std::path::{self, Path, PathBuf};

use alert::{HandlerSpec, REDACTED};
use notify::HandlerError;
use serde::Deserialize as _;
use serde_json::{Map, Value as Json, json};

pub use self::inhibition::{INHIBITION_KEYS, inhibition_from_fields, parse_inhibition};
pub use self::silence::{NEEDS_SET, SILENCE_KEYS, SilenceFile, parse_silence};
pub use self::stray::{Stray, strays, unread_files};
pub use self::walk::{Unreadable, confine, walk};
use crate::definition::{InvalidDefinition, TASK_KEYS, TaskRequest, check_keys};
use crate::yaml::Limit;
use crate::{document, handler_values, lost_value};

pub const TEMPLATES: &str = "templates";
pub const TASKS: &str = "tasks";
pub const HANDLERS: &str = "handlers";
pub const SILENCES: &str = "silences";
pub const INHIBITIONS: &str = "inhibitions";

/// The file that holds the name of the set.
pub const SET_FILE: &str = "set-name";

/// The subfolders, and the extensions of the files that are read from them, in any case.
pub const SUBFOLDERS: [(&str, &[&str]); 5] = [
    (TEMPLATES, &["tick"]),
    (TASKS, &["tick", "yaml", "yml", "json"]),
    (HANDLERS, &["yaml", "yml", "json"]),
    (SILENCES, &["yaml", "yml", "json"]),
    (INHIBITIONS, &["yaml", "yml", "json"]),
];

/// True if the subfolder takes files with the extension of `file`.
pub fn takes(subfolder: &str, file: &Path) -> bool {
    let takes_it = |known: &[&str]| document::has_extension(file, known);
    SUBFOLDERS.iter().any(|(name, known)| *name == subfolder && takes_it(known))
}

pub fn is_script(file: &Path) -> bool {
    document::has_extension(file, &["tick"])
}

/// True for a file of rule tests.
pub fn is_test(file: &Path) -> bool {
    let stem = Path::new(file.file_stem().unwrap_or_default());
    document::has_extension(file, &["yaml", "yml"]) && document::has_extension(stem, &["test"])
}

/// Returns the definition files in and below a subfolder, sorted. A missing subfolder has none.
///
/// # Errors
/// An entry is an error if [`walk()`] rejects it, or if it is inside a folder that has the name of
/// a subfolder. The other files are still listed.
pub fn list(root: &Path, subfolder: &str) -> Vec<Result<PathBuf, Unreadable>> {
    let start = root.join(subfolder);
    if start.symlink_metadata().is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        return Vec::new();
    }
    // `locate` must find the same subfolder from the path of the file alone.
    let unambiguous = |path: PathBuf| {
        let mut between = path.ancestors().take_while(|folder| *folder != start);
        match between.find_map(subfolder_named) {
            Some(name) => {
                let reason =
                    format!("a directory inside {subfolder} cannot be named {name}: rename it");
                Err(Unreadable { path, reason })
            }
            None => Ok(path),
        }
    };
    let files = walk(root, &start, &|file| takes(subfolder, file));
    files.into_iter().map(|file| file.and_then(unambiguous)).collect()
}

/// Returns the folder of definitions that a file is a definition of, and its subfolder.
pub fn locate(file: &Path) -> Option<(PathBuf, &'static str)> {
    let file = path::absolute(file).ok()?;
    // The names of the folders above a folder of definitions, or above a checkout, mean nothing.
    let is_top = |folder: &Path| {
        let names = SUBFOLDERS.into_iter().map(|(name, _)| name);
        names.chain([".git"]).any(|name| folder.join(name).exists())
    };
    let mut folders = file.ancestors().skip(1).take_while(|folder| !is_top(folder));
    let (root, name) = folders.find_map(|folder| folder.parent().zip(subfolder_named(folder)))?;
    takes(name, &file).then(|| (root.to_owned(), name))
}

fn subfolder_named(folder: &Path) -> Option<&'static str> {
    SUBFOLDERS.into_iter().map(|(name, _)| name).find(|name| folder.ends_with(name))
}

/// The id of a definition whose file names none.
pub fn stem(file: &Path) -> String {
    file.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}

/// Checks the size of a folder's YAML and JSON files together, given each one's path and text.
///
/// # Errors
/// If their values would take too much memory. Invalid files are left to their parser.
pub fn check_total_size<'a>(
    files: impl IntoIterator<Item = (&'a String, &'a String)>,
) -> Result<(), String> {
    const MAX_BYTES: usize = 16 << 20;
    let mut total = 0;
    for (path, text) in files.into_iter().filter(|(path, _)| !is_script(Path::new(path))) {
        total += document::expanded_size(Path::new(path), text);
        if total > MAX_BYTES {
            return Err(format!(
                "the YAML and JSON files are larger than {MAX_BYTES} bytes in total after \
                 expanding aliases: apply fewer files at a time"
            ));
        }
    }
    Ok(())
}

/// Parses a file of [`TASKS`].
///
/// # Errors
/// If the text is not a map, has an unknown key or a value of the wrong type, or is a test file. A
/// script never fails, because it is not parsed here.
pub fn parse_task(file: &Path, text: &str) -> Result<TaskRequest, InvalidDefinition> {
    if is_script(file) {
        return Ok(TaskRequest { id: stem(file), script: text.to_owned(), ..Default::default() });
    }
    let mut fields = object(file, text)?;
    if fields.contains_key("tests") {
        let text = "this is a test file: move it to a directory next to tasks, such as tests";
        return Err(InvalidDefinition::key("tests", text));
    }
    if let Some(vars) = fields.get("vars").and_then(Json::as_object) {
        lost_value::check_map(text, vars)?;
    }
    fields.entry("id").or_insert_with(|| stem(file).into());
    // `dbrps` may be written as "db"."rp".
    for dbrp in fields.get_mut("dbrps").and_then(Json::as_array_mut).into_iter().flatten() {
        if let Some((db, rp)) = dbrp.as_str().and_then(|text| text.split_once('.')) {
            *dbrp = json!({"db": db.trim().trim_matches('"'), "rp": rp.trim().trim_matches('"')});
        }
    }
    TaskRequest::from_json(fields, TASK_KEYS)
}

/// Parses a file of [`HANDLERS`]. Also returns its content as JSON, which does not depend on its
/// layout.
///
/// # Errors
/// If the text is not a map, lacks a required key, or has an unknown key or a value of the wrong
/// type. Options are not checked.
pub fn parse_handler(file: &Path, text: &str) -> Result<(HandlerSpec, String), InvalidDefinition> {
    let fields = object(file, text)?;
    check_keys(&fields, &HandlerSpec::KEYS)?;
    let json = Json::Object(fields.clone()).to_string();
    // The parser's error may quote a value, and options contain secrets.
    let mut spec = HandlerSpec::from_json(json.as_bytes()).map_err(|_| wrong_type(&fields))?;
    if let Some(key) = ["id", "topic", "kind"].into_iter().find(|key| !fields.contains_key(*key)) {
        return Err(InvalidDefinition::whole(format!("`{key}` is missing")));
    }
    lost_value::check_handler(text, &spec)?;
    handler_values::convert(&mut spec);
    Ok((spec, json))
}

/// Names the key of a handler whose value has the wrong type, without showing the value.
fn wrong_type(fields: &Map<String, Json>) -> InvalidDefinition {
    // serde does not name the key, so look for the first one that fails alone.
    let fails = |key: &&String| HandlerSpec::deserialize(json!({*key: fields[*key]})).is_err();
    let key = fields.keys().find(fails).map_or("", String::as_str);
    let expected = match key {
        "match" => {
            "a list of strings such as [team=db], or a lambda: remove it to match all alerts"
        }
        "notify" => "a map: write `notify: {}` for the defaults",
        "options" => "a map",
        _ => "a string",
    };
    InvalidDefinition::key(key, format!("`{key}` must be {expected}"))
}

/// Hides the strings of a handler's options wherever an error quotes them. They may be secrets.
pub fn hide_options(spec: &HandlerSpec, error: String) -> String {
    spec.redact(&spec.options.values().fold(error, hide))
}

/// Describes why a handler is invalid, without its secrets.
pub fn describe_error(spec: &HandlerSpec, error: &HandlerError) -> String {
    if spec.has_secrets() && matches!(error, HandlerError::Kind(_)) {
        // An error may quote only a part of a value, which could not be recognized.
        return "the kind or an option is invalid. The details are hidden because they may contain \
                a secret: run kapacitor check, and verify the secret values"
            .to_owned();
    }
    hide_options(spec, error.to_string())
}

fn hide(error: String, option: &Json) -> String {
    match option {
        Json::String(text) => error.replace(&format!("{text:?}"), REDACTED),
        Json::Array(items) => items.iter().fold(error, hide),
        Json::Object(fields) => fields.values().fold(error, hide),
        _ => error,
    }
}

fn object(file: &Path, text: &str) -> Result<Map<String, Json>, InvalidDefinition> {
    match document::parse(file, text, Limit::Definition)? {
        Json::Object(fields) => Ok(fields),
        _ => Err(InvalidDefinition::whole("invalid definition: expected a map of keys and values")),
    }
}
