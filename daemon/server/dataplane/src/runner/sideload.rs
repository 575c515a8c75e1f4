//! The sources of `sideload` nodes: directories of YAML and JSON files, or HTTP endpoints. Tasks
//! with the same source share its values. All sources are read on SIGHUP and on request. An endpoint
//! is also read when a task starts, and a directory when its files have changed.
//!
//! A source that becomes unreadable keeps its previous values.

mod digest;
mod files;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use connect::response::read;
use engine::Sideload;
use model::Value;
use parking_lot::{Mutex, MutexGuard, RwLock};
use platform::system::clock;
use platform::system::memory::Share;
use reqwest::Url;
use tokio::runtime::Handle;
use xxhash_rust::xxh3::xxh3_64;

pub use self::digest::{Digest, FileHashes};
use crate::output::deliver::secrets::Secrets;
use crate::output::deliver::services::Services;

/// Values by file and key.
type Values = BTreeMap<String, BTreeMap<String, Value>>;

/// Polling interval. A change is applied once two polls in a row see the same files.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Time limit for an HTTP source.
const ANSWER_LIMIT: Duration = Duration::from_secs(10);

/// Size limit for all files of a source together.
const SOURCE_BYTES: usize = 64 << 20;

/// Memory limit for a response.
const ANSWER_MEMORY: usize = 256 << 20;

/// Looking for changes takes at most one part in this many of the time in which tasks start.
const CHECK_FACTOR: u32 = 20;

/// All sources that some task uses, or has used since the last poll.
pub struct Sideloads {
    services: Arc<Services>,
    runtime: Handle,
    open: Mutex<BTreeMap<String, Arc<Source>>>,
}

impl fmt::Debug for Sideloads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sideloads").field("open", &self.lock().keys()).finish_non_exhaustive()
    }
}

/// A source and its latest values.
#[derive(Debug, Default)]
struct Source {
    name: String,
    values: RwLock<Values>,
    /// `None` until the source has been read.
    digest: Mutex<Option<Arc<Digest>>>,
    /// Locked while the source is read, so that tasks that start together read it once.
    seen: Mutex<Fingerprints>,
}

/// The fingerprints of a source's files.
#[derive(Debug, Default)]
struct Fingerprints {
    at_last_read: u64,
    at_last_poll: u64,
    /// A task that starts before this [time](clock::elapsed) doesn't look for changes. `None` unless
    /// the last read of a directory has succeeded.
    trusted_until: Option<Duration>,
}

impl Source {
    /// The directory of a `file://` source.
    fn directory(&self) -> Option<PathBuf> {
        self.name.strip_prefix("file://").map(PathBuf::from)
    }

    /// True if the files have changed since they were read, but not since the last poll.
    fn has_changed(&self) -> bool {
        let Some(directory) = self.directory() else { return false };
        let now = files::fingerprint(&directory);
        let mut seen = self.seen.lock();
        let is_stable = now == seen.at_last_poll;
        seen.at_last_poll = now;
        is_stable && now != seen.at_last_read
    }

    /// Reads a directory. With `may_reuse`, it does so only if its files have changed.
    fn read_files(&self, directory: &Path, may_reuse: bool) -> Result<(), String> {
        let mut seen = self.seen.lock();
        let began = clock::elapsed();
        let trusted_until = seen.trusted_until.filter(|_| may_reuse);
        if trusted_until.is_some_and(|until| began < until) {
            return Ok(());
        }
        let now = files::fingerprint(directory);
        let trust = clock::elapsed().saturating_sub(began) * CHECK_FACTOR;
        if trusted_until.is_none() || now != seen.at_last_read {
            *seen = Fingerprints { at_last_read: now, at_last_poll: now, trusted_until: None };
            self.set_values(files::read(directory).map_err(|error| {
                let directory = directory.display();
                format!("failed to update sideload cache for source file \"{directory}\": {error}")
            })?);
        }
        seen.trusted_until = Some(clock::elapsed() + trust.min(POLL_INTERVAL));
        Ok(())
    }

    fn set_values(&self, values: Values) {
        let digest = Arc::new(Digest::new(shown(&self.name), &values));
        *self.values.write() = values;
        *self.digest.lock() = Some(digest);
    }
}

impl Sideload for Source {
    fn value(&self, path: &str, key: &str) -> Option<Value> {
        let values = self.values.read();
        values.get(path)?.get(key).cloned()
    }
}

impl engine::Sideloads for Sideloads {
    fn open(&self, name: &str) -> Result<Arc<dyn Sideload>, String> {
        let new = || Arc::new(Source { name: name.to_owned(), ..Source::default() });
        let source = self.lock().entry(name.to_owned()).or_insert_with(new).clone();
        self.read(&source, true)?;
        Ok(source)
    }
}

/// Opens sources without reading those again that are in use, so that no running task notices.
#[derive(Debug)]
pub struct WithoutReload(pub Arc<Sideloads>);

impl engine::Sideloads for WithoutReload {
    fn open(&self, source: &str) -> Result<Arc<dyn Sideload>, String> {
        match self.0.in_use(source) {
            Some(known) => Ok(known),
            None => self.0.open(source),
        }
    }
}

/// Like [`WithoutReload`], but fetches nothing over HTTP.
#[derive(Debug)]
pub struct WithoutRequests(pub Arc<Sideloads>);

impl engine::Sideloads for WithoutRequests {
    fn open(&self, source: &str) -> Result<Arc<dyn Sideload>, String> {
        match self.0.in_use(source) {
            Some(known) => Ok(known),
            None if source.starts_with("file://") => self.0.open(source),
            None => Err("a preview cannot send requests: run it on a member where a running task \
                         uses this sideload source"
                .to_owned()),
        }
    }
}

/// True if a source of the map has been read, and a task holds it.
fn is_in_use(source: &Arc<Source>) -> bool {
    Arc::strong_count(source) > 1 && source.digest.lock().is_some()
}

impl Sideloads {
    pub fn new(services: Arc<Services>, runtime: Handle) -> Self {
        Self { services, runtime, open: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Source>>> {
        self.open.lock()
    }

    fn in_use(&self, name: &str) -> Option<Arc<Source>> {
        self.lock().get(name).filter(|source| is_in_use(source)).cloned()
    }

    /// Forgets the sources that no task holds, and returns the others.
    fn sources(&self) -> Vec<Arc<Source>> {
        let mut open = self.lock();
        open.retain(|_, source| Arc::strong_count(source) > 1);
        open.values().cloned().collect()
    }

    /// What this member has loaded from each source in use, by a hash of the source's name. The name
    /// itself may contain a secret.
    pub fn digests(&self) -> BTreeMap<u64, Arc<Digest>> {
        let open = self.lock();
        let used = open.values().filter(|source| is_in_use(source));
        let entry = |source: &Arc<Source>| {
            Some((xxh3_64(source.name.as_bytes()), source.digest.lock().clone()?))
        };
        used.filter_map(entry).collect()
    }

    /// Reloads all sources.
    ///
    /// # Errors
    /// The error of the first source that fails; all are logged. A source that fails keeps its
    /// values.
    pub fn reload(&self) -> Result<(), String> {
        let read = |source: Arc<Source>| {
            self.read(&source, false)
                .map_err(|e| format!("failed to update source {:?}: {e}", shown(&source.name)))
        };
        let results: Vec<_> = self.sources().into_iter().map(read).collect();
        for error in results.iter().filter_map(|result| result.as_ref().err()) {
            tracing::error!(service = "sideload", "{error}");
        }
        results.into_iter().collect()
    }

    /// Polls the files forever.
    pub async fn watch(self: Arc<Self>) {
        let mut polls = tokio::time::interval(POLL_INTERVAL);
        polls.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            polls.tick().await;
            tokio::task::block_in_place(|| {
                for source in self.sources().into_iter().filter(|source| source.has_changed()) {
                    match self.read(&source, false) {
                        Ok(()) => {
                            tracing::info!(service = "sideload", source = %source.name, "reloaded");
                        }
                        Err(error) => {
                            tracing::error!(service = "sideload", source = %source.name, %error, "failed to reload, keeping the previous values");
                        }
                    }
                }
            });
        }
    }

    fn read(&self, source: &Source, may_reuse: bool) -> Result<(), String> {
        if let Some(directory) = source.directory() {
            return source.read_files(&directory, may_reuse);
        }
        let values = tokio::task::block_in_place(|| self.runtime.block_on(self.ask(&source.name)))?;
        source.set_values(values);
        Ok(())
    }

    /// Fetches `{"path": {"key": value}}` from a URL or an `[[httppost]]` endpoint.
    async fn ask(&self, source: &str) -> Result<Values, String> {
        let name = shown(source);
        let exchange = async {
            let (http, request) = self.services.get(source).await?;
            let secrets = Secrets::default().with_request(&request);
            let response = connect::send(&http, request).await.map_err(|e| secrets.describe(e))?;
            if !response.status().is_success() {
                return Err(format!("{name} returned {}", response.status()));
            }
            let body = read(response, ANSWER_MEMORY.min(Share::State.bytes())).await;
            let body = body.map_err(|e| format!("{name}: {}", connect::causes(&e)))?;
            let json = model::without_byte_order_mark(&body.text);
            let answer: BTreeMap<String, serde_yaml::Value> = serde_json::from_slice(json)
                .map_err(|e| format!("{name} did not return a JSON object: {e}"))?;
            Ok(answer.into_iter().map(|(path, keys)| (path, files::scalars(keys))).collect())
        };
        let late = |_| Err(format!("{name} did not respond within {ANSWER_LIMIT:?}"));
        tokio::time::timeout(ANSWER_LIMIT, exchange).await.unwrap_or_else(late)
    }
}

/// A source as errors name it. Of a URL, they leave out the credentials, the path and the query.
fn shown(source: &str) -> String {
    match Url::parse(source) {
        Ok(url) if url.origin().is_tuple() => url.origin().ascii_serialization(),
        _ => source.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_parsed_again_only_if_it_has_changed() {
        let dir = tempfile::tempdir().expect("a directory");
        let write = |text| std::fs::write(dir.path().join("a.yml"), text).expect("written");
        let source = Source::default();
        let open = || {
            if let Some(until) = &mut source.seen.lock().trusted_until {
                *until = Duration::ZERO;
            }
            source.read_files(dir.path(), true)?;
            Ok::<_, String>(source.digest.lock().clone().expect("read"))
        };
        write("n: 1");
        let first = open().expect("valid");
        assert!(Arc::ptr_eq(&first, &open().expect("valid")));
        write("n: 22");
        assert_ne!(first.hash, open().expect("valid").hash);
        write("n: [[[");
        assert!(open().is_err() && open().is_err(), "every task gets the error");
        assert_eq!(source.value("a.yml", "n"), Some(Value::Int(22)));
    }

    #[test]
    fn errors_do_not_show_the_secrets_of_a_url() {
        for (source, expect) in [
            ("https://me:sesame@host:8443/key?token=key", "https://host:8443"),
            ("file:///etc/limits", "file:///etc/limits"),
            ("inventory", "inventory"),
        ] {
            assert_eq!(shown(source), expect);
        }
    }
}
