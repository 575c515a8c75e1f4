//! Lists and parses the files of the load directory.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use alert::HandlerSpec;
use anyhow::Context as _;
use serde_json::{Map, Value as Json, json};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::config;
use crate::tasks::definition::{TASK_KEYS, TaskRequest, check_keys};
use crate::text_file::read_text;

/// The folders, and the extensions of the files that are loaded from them.
const FOLDERS: [(&str, &[&str]); 3] = [
    ("templates", &["tick"]),
    ("tasks", &["tick", "yaml", "yml", "json"]),
    ("handlers", &["yaml", "yml", "json"]),
];

/// Hashes the names and contents of all files. An unreadable file counts as empty.
pub(crate) fn fingerprint(config: &config::Load) -> u64 {
    let Some(dir) = &config.dir else { return 0 };
    FOLDERS.iter().flat_map(|(name, _)| list(dir, name).unwrap_or_default()).fold(
        0,
        |hash, file| {
            let hash = xxh3_64_with_seed(file.as_os_str().as_encoded_bytes(), hash);
            xxh3_64_with_seed(&std::fs::read(&file).unwrap_or_default(), hash)
        },
    )
}

/// Returns the files to load from a folder, sorted by name. A missing folder has none.
pub(super) fn list(dir: &Path, folder: &str) -> io::Result<Vec<PathBuf>> {
    let extensions = FOLDERS.iter().find(|(name, _)| *name == folder).map_or(&[][..], |(_, e)| *e);
    let mut files: Vec<PathBuf> = match std::fs::read_dir(dir.join(folder)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        entries => entries?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?,
    };
    files.retain(|file| {
        file.extension().is_some_and(|e| extensions.iter().any(|known| e == *known))
    });
    files.sort();
    Ok(files)
}

/// Returns the id and the script of a template.
pub(super) fn template(file: &Path) -> anyhow::Result<(String, String)> {
    Ok((stem(file), read_text(file)?))
}

/// Returns the id and the definition of a task.
pub(super) fn task(file: &Path) -> anyhow::Result<(String, TaskRequest)> {
    if file.extension().is_some_and(|extension| extension == "tick") {
        let request =
            TaskRequest { id: stem(file), script: read_text(file)?, ..Default::default() };
        return Ok((stem(file), request));
    }
    let mut fields = object(file)?;
    fields.entry("id").or_insert_with(|| stem(file).into());
    // `dbrps` may be written as "db"."rp".
    for dbrp in fields.get_mut("dbrps").and_then(Json::as_array_mut).into_iter().flatten() {
        if let Some((db, rp)) = dbrp.as_str().and_then(|text| text.split_once('.')) {
            *dbrp = json!({"db": db.trim().trim_matches('"'), "rp": rp.trim().trim_matches('"')});
        }
    }
    let request = TaskRequest::from_json(fields, TASK_KEYS)?;
    Ok((request.id.clone(), request))
}

/// Returns the topic and id of a handler, the handler, and the hash of its file.
pub(super) fn handler(file: &Path) -> anyhow::Result<((String, String), (HandlerSpec, u64))> {
    let fields = object(file)?;
    check_keys(&fields, &HandlerSpec::KEYS)?;
    let content = serde_json::to_vec(&fields)?;
    // The parser's error may quote a value, and options contain secrets.
    let spec = HandlerSpec::from_json(&content).ok().context(
        "invalid handler: expected strings for `topic`, `id`, `kind` and `match`, and a map for `options`",
    )?;
    // The hash is stored, so it must not change between releases, as that of `std` may.
    Ok(((spec.topic.clone(), spec.id.clone()), (spec, xxh3_64(&content))))
}

/// Parses YAML, which includes JSON.
fn object(file: &Path) -> anyhow::Result<Map<String, Json>> {
    match serde_yaml::from_str(&read_text(file)?)? {
        Json::Object(fields) => Ok(fields),
        _ => anyhow::bail!("invalid definition: expected keys with values"),
    }
}

fn stem(file: &Path) -> String {
    file.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}
