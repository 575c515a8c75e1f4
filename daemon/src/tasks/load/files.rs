//! Parses the files of a folder of definitions. The load directory and `/apply` share this.

use std::path::Path;

use alert::HandlerSpec;
use anyhow::Context as _;
use client::folder::{SUBFOLDERS, list};
use serde_json::{Map, Value as Json, json};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::config;
use crate::tasks::definition::{TASK_KEYS, TaskRequest, check_keys};

/// Turns the path and the text of a file into an id and a definition.
pub(crate) type Parse<K, V> = fn(&Path, &str) -> anyhow::Result<(K, V)>;

/// Hashes the names and contents of all files. An unreadable file counts as empty.
pub(crate) fn fingerprint(config: &config::Load) -> u64 {
    let Some(dir) = &config.dir else { return 0 };
    SUBFOLDERS.iter().flat_map(|(name, _)| list(dir, name).unwrap_or_default()).fold(
        0,
        |hash, file| {
            let hash = xxh3_64_with_seed(file.as_os_str().as_encoded_bytes(), hash);
            xxh3_64_with_seed(&std::fs::read(&file).unwrap_or_default(), hash)
        },
    )
}

/// Returns the id and the script of a template.
#[expect(clippy::unnecessary_wraps, reason = "it is a `Parse`")]
pub(crate) fn template(file: &Path, text: &str) -> anyhow::Result<(String, String)> {
    Ok((stem(file), text.to_owned()))
}

/// Returns the id and the definition of a task.
pub(crate) fn task(file: &Path, text: &str) -> anyhow::Result<(String, TaskRequest)> {
    if file.extension().is_some_and(|extension| extension == "tick") {
        let request = TaskRequest { id: stem(file), script: text.to_owned(), ..Default::default() };
        return Ok((stem(file), request));
    }
    let mut fields = object(text)?;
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
pub(crate) fn handler(
    _: &Path,
    text: &str,
) -> anyhow::Result<((String, String), (HandlerSpec, u64))> {
    let fields = object(text)?;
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
fn object(text: &str) -> anyhow::Result<Map<String, Json>> {
    match serde_yaml::from_str(text)? {
        Json::Object(fields) => Ok(fields),
        _ => anyhow::bail!("invalid definition: expected keys with values"),
    }
}

fn stem(file: &Path) -> String {
    file.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}
