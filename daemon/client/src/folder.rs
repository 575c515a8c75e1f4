//! A folder of definitions, as the load directory and `kapacitor apply` have it: its layout, and what its files mean.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use alert::{HandlerSpec, REDACTED};
use serde_json::{Map, Value as Json, json};

use crate::definition::{InvalidDefinition, Place, TASK_KEYS, TaskRequest, check_keys};

pub const TEMPLATES: &str = "templates";
pub const TASKS: &str = "tasks";
pub const HANDLERS: &str = "handlers";

/// The subfolders, and the extensions of the files that are read from them.
pub const SUBFOLDERS: [(&str, &[&str]); 3] = [
    (TEMPLATES, &["tick"]),
    (TASKS, &["tick", "yaml", "yml", "json"]),
    (HANDLERS, &["yaml", "yml", "json"]),
];

/// True if the subfolder takes files with the extension of `file`.
pub fn takes(subfolder: &str, file: &Path) -> bool {
    let extension = file.extension().and_then(|it| it.to_str()).unwrap_or_default();
    SUBFOLDERS.iter().any(|(name, known)| *name == subfolder && known.contains(&extension))
}

/// Returns the definition files of a subfolder, sorted by name. A missing subfolder has none.
pub fn list(dir: &Path, subfolder: &str) -> io::Result<Vec<PathBuf>> {
    let mut files: Vec<PathBuf> = match std::fs::read_dir(dir.join(subfolder)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        entries => entries?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?,
    };
    files.retain(|file| takes(subfolder, file));
    files.sort();
    Ok(files)
}

/// The id of a definition whose file names none.
pub fn stem(file: &Path) -> String {
    file.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}

/// Parses a file of [`TASKS`].
pub fn parse_task(file: &Path, text: &str) -> Result<TaskRequest, InvalidDefinition> {
    if file.extension().is_some_and(|extension| extension == "tick") {
        return Ok(TaskRequest { id: stem(file), script: text.to_owned(), ..Default::default() });
    }
    let mut fields = object(text)?;
    fields.entry("id").or_insert_with(|| stem(file).into());
    // `dbrps` may be written as "db"."rp".
    for dbrp in fields.get_mut("dbrps").and_then(Json::as_array_mut).into_iter().flatten() {
        if let Some((db, rp)) = dbrp.as_str().and_then(|text| text.split_once('.')) {
            *dbrp = json!({"db": db.trim().trim_matches('"'), "rp": rp.trim().trim_matches('"')});
        }
    }
    TaskRequest::from_json(fields, TASK_KEYS)
}

/// Parses a file of [`HANDLERS`]. Also returns its content as JSON, which does not depend on its layout.
pub fn parse_handler(text: &str) -> Result<(HandlerSpec, String), InvalidDefinition> {
    let fields = object(text)?;
    check_keys(&fields, &HandlerSpec::KEYS)?;
    let json = Json::Object(fields).to_string();
    // The parser's error may quote a value, and options contain secrets.
    let spec = HandlerSpec::from_json(json.as_bytes()).map_err(|_| {
        InvalidDefinition::whole(
            "invalid handler: expected strings for `topic`, `id`, `kind` and `match`, and a map for `options`",
        )
    })?;
    Ok((spec, json))
}

/// Hides the strings of a handler's options wherever an error quotes them. They may be secrets.
pub fn hide_options(spec: &HandlerSpec, error: String) -> String {
    spec.options.values().fold(error, hide)
}

fn hide(error: String, option: &Json) -> String {
    match option {
        Json::String(text) => error.replace(&format!("{text:?}"), REDACTED),
        Json::Array(items) => items.iter().fold(error, hide),
        Json::Object(fields) => fields.values().fold(error, hide),
        _ => error,
    }
}

/// Parses YAML, which includes JSON.
fn object(text: &str) -> Result<Map<String, Json>, InvalidDefinition> {
    let malformed = |error: serde_yaml::Error| InvalidDefinition {
        message: error.to_string(),
        place: error.location().map_or(Place::Whole, |at| Place::Offset(at.index())),
    };
    match serde_yaml::from_str(text).map_err(malformed)? {
        Json::Object(fields) => Ok(fields),
        _ => Err(InvalidDefinition::whole("invalid definition: expected keys with values")),
    }
}
