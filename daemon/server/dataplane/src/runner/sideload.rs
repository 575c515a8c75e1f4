//! The sources of `sideload` nodes: directories of YAML and JSON files, or HTTP endpoints. Sources
//! are read when a task starts, on SIGHUP and on request. Directories are also read when they
//! change.
//!
//! A source that becomes unreadable keeps its previous values.

mod files;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use connect::response::read;
use engine::Sideload;
use model::Value;
use parking_lot::{Mutex, MutexGuard, RwLock};
use platform::system::memory::Share;
use reqwest::Url;
use tokio::runtime::Handle;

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

/// All sources that some task uses.
pub struct Sideloads {
    services: Arc<Services>,
    runtime: Handle,
    open: Mutex<BTreeMap<String, Weak<Source>>>,
}

impl fmt::Debug for Sideloads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sideloads").field("open", &self.lock().keys()).finish_non_exhaustive()
    }
}

/// A source and its latest values.
#[derive(Debug)]
struct Source {
    name: String,
    values: RwLock<Values>,
    seen: Mutex<Fingerprints>,
}

/// The fingerprints of a source's files.
#[derive(Debug, Default)]
struct Fingerprints {
    at_last_read: u64,
    at_last_poll: u64,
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
}

impl Sideload for Source {
    fn value(&self, path: &str, key: &str) -> Option<Value> {
        let values = self.values.read();
        values.get(path)?.get(key).cloned()
    }
}

impl engine::Sideloads for Sideloads {
    fn open(&self, source: &str) -> Result<Arc<dyn Sideload>, String> {
        let known = self.lock().get(source).and_then(Weak::upgrade);
        let opened = known.unwrap_or_else(|| {
            let values = RwLock::default();
            let seen = Mutex::default();
            Arc::new(Source { name: source.to_owned(), values, seen })
        });
        self.read(&opened)?;
        let mut open = self.lock();
        open.retain(|_, source| source.strong_count() > 0);
        open.insert(source.to_owned(), Arc::downgrade(&opened));
        Ok(opened)
    }
}

/// Opens sources without reading those again that are in use, so that no running task notices.
#[derive(Debug)]
pub struct WithoutReload(pub Arc<Sideloads>);

impl engine::Sideloads for WithoutReload {
    fn open(&self, source: &str) -> Result<Arc<dyn Sideload>, String> {
        let known = self.0.lock().get(source).and_then(Weak::upgrade);
        match known {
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
        let known = self.0.lock().get(source).and_then(Weak::upgrade);
        match known {
            Some(known) => Ok(known),
            None if source.starts_with("file://") => self.0.open(source),
            None => Err("a preview cannot send requests: run it on a member where a running task \
                         uses this sideload source"
                .to_owned()),
        }
    }
}

impl Sideloads {
    pub fn new(services: Arc<Services>, runtime: Handle) -> Self {
        Self { services, runtime, open: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Weak<Source>>> {
        self.open.lock()
    }

    fn sources(&self) -> Vec<Arc<Source>> {
        self.lock().values().filter_map(Weak::upgrade).collect()
    }

    /// Reloads all sources.
    ///
    /// # Errors
    /// The error of the first source that fails; all are logged. A source that fails keeps its
    /// values.
    pub fn reload(&self) -> Result<(), String> {
        let read = |source: Arc<Source>| {
            self.read(&source)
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
                    match self.read(&source) {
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

    fn read(&self, source: &Source) -> Result<(), String> {
        let values = match source.directory() {
            Some(directory) => {
                let now = files::fingerprint(&directory);
                *source.seen.lock() = Fingerprints { at_last_read: now, at_last_poll: now };
                files::read(&directory).map_err(|error| {
                    let directory = directory.display();
                    format!(
                        "failed to update sideload cache for source file \"{directory}\": {error}"
                    )
                })?
            }
            None => tokio::task::block_in_place(|| self.runtime.block_on(self.ask(&source.name)))?,
        };
        *source.values.write() = values;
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
