//! The files of a folder of definitions, by the id that they define. The load directory and
//! `/apply` share this.

use std::path::Path;

use alert::HandlerSpec;
use client::folder::{self, SUBFOLDERS, list};
use client::secrets;
use dataplane::definition::TaskRequest;
use platform::config;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Turns the path and the text of a file into an id and a definition.
pub(crate) type Parse<'a, K, V> = &'a dyn Fn(&Path, &str) -> anyhow::Result<(K, V)>;

/// Hashes the names and contents of all files. An unreadable file counts as empty.
pub fn fingerprint(config: &config::Load) -> u64 {
    let Some(dir) = &config.dir else { return 0 };
    SUBFOLDERS.iter().flat_map(|(name, _)| list(dir, name)).flatten().fold(0, |hash, file| {
        let hash = xxh3_64_with_seed(file.as_os_str().as_encoded_bytes(), hash);
        xxh3_64_with_seed(&std::fs::read(&file).unwrap_or_default(), hash)
    })
}

/// Returns the id and the script of a template.
#[expect(clippy::unnecessary_wraps, reason = "it is a `Parse`")]
pub(crate) fn template(file: &Path, text: &str) -> anyhow::Result<(String, String)> {
    Ok((folder::stem(file), text.to_owned()))
}

/// Returns the id and the definition of a task.
pub(crate) fn task(file: &Path, text: &str) -> anyhow::Result<(String, TaskRequest)> {
    let request = folder::parse_task(file, text)?;
    Ok((request.id.clone(), request))
}

/// Returns the topic and id of a handler, the handler, and the hash of its file and secrets.
pub(crate) fn handler(
    text: &str,
    secret: impl Fn(&str) -> Result<String, String>,
) -> anyhow::Result<((String, String), (HandlerSpec, u64))> {
    let (mut spec, json) = folder::parse_handler(text)?;
    secrets::fill(&mut spec, secret).map_err(anyhow::Error::msg)?;
    // The hash is stored, so it must not change between releases, as that of `std` may.
    let hash = xxh3_64((json + &spec.secrets.concat()).as_bytes());
    Ok(((spec.topic.clone(), spec.id.clone()), (spec, hash)))
}
