//! The cluster keys and admin keys of a running member. Key files are reloaded when they change, so
//! that keys can be rotated without a restart.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use gossip::{Key, KeyRing};
use member::{Input, NewCluster};
use model::ClusterId;
use parking_lot::Mutex;
use platform::access::auth::admin::AdminAccess;
use platform::config::keys::{AdminKey, ClusterKey, read_admin_keys, read_cluster_keys};
use platform::config::{Cluster, Config};
use platform::system::watched_file::{POLL_INTERVAL, Watched};

use super::credentials::Credentials;
use super::member_handle::MemberHandle;

/// Passes key changes on to the parts that use the keys.
pub struct Keys {
    member: MemberHandle,
    credentials: Arc<Credentials>,
    admin_access: Arc<AdminAccess>,
    files: Mutex<Files>,
    changes: AtomicU64,
    failures: AtomicU64,
}

/// Statistics for metrics. Contains no key material.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileSnapshot {
    /// Cluster keys in use.
    pub keys: usize,
    /// Changes applied since start-up.
    pub changes: u64,
    /// Key file changes that could not be applied.
    pub failures: u64,
}

struct Files {
    cluster: Cluster,
    keys: Watched,
    admin_keys: Watched,
}

impl Keys {
    pub fn new(
        config: &Config,
        member: MemberHandle,
        credentials: Arc<Credentials>,
        admin_access: Arc<AdminAccess>,
    ) -> Self {
        let files = Mutex::new(Files::new(&config.cluster));
        let changes = AtomicU64::new(0);
        let failures = AtomicU64::new(0);
        Self { member, credentials, admin_access, files, changes, failures }
    }

    /// A fingerprint of each cluster key, safe to compare with other members.
    pub fn names(&self) -> BTreeSet<String> {
        let name = |key: &Key| {
            let digest = ring::digest::digest(&ring::digest::SHA256, key.expose());
            let [a, b, c, d, ..] = digest.as_ref() else { return String::new() };
            format!("{:08x}", u32::from_be_bytes([*a, *b, *c, *d]))
        };
        self.credentials.keys().iter().map(name).collect()
    }

    pub fn snapshot(&self) -> FileSnapshot {
        FileSnapshot {
            keys: self.credentials.keys().len(),
            changes: self.changes.load(Ordering::Relaxed),
            failures: self.failures.load(Ordering::Relaxed),
        }
    }

    /// Applies the keys of a reloaded configuration.
    pub fn set(&self, config: &Config) {
        let mut files = self.files.lock();
        let before = &files.cluster;
        let now = &config.cluster;
        let same = before.keys == now.keys && before.admin_keys == now.admin_keys;
        *files = Files::new(&config.cluster);
        if !same {
            self.use_keys(&config.cluster);
            self.admin_access.set_admin_keys(config.cluster.admin_keys.clone());
            self.changes.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Watches the key files forever.
    pub async fn watch(self: Arc<Self>) {
        let mut polls = tokio::time::interval(POLL_INTERVAL);
        polls.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            polls.tick().await;
            tokio::task::block_in_place(|| self.reload_changed_files());
        }
    }

    fn reload_changed_files(&self) {
        let mut files = self.files.lock();
        if let Some(path) = files.keys.changed() {
            match cluster_keys(&path, &files.cluster) {
                Ok(keys) if keys == files.cluster.keys => {}
                Ok(keys) => {
                    self.note_change("cluster", keys.len());
                    files.cluster.keys = keys;
                    self.use_keys(&files.cluster);
                }
                Err(error) => self.note_failure("cluster", &error),
            }
        }
        if let Some(path) = files.admin_keys.changed() {
            match admin_keys(&path, &files.cluster) {
                Ok(keys) if keys == files.cluster.admin_keys => {}
                Ok(keys) => {
                    self.note_change("admin", keys.len());
                    files.cluster.admin_keys.clone_from(&keys);
                    self.admin_access.set_admin_keys(keys);
                }
                Err(error) => self.note_failure("admin", &error),
            }
        }
    }

    fn note_change(&self, kind: &str, keys: usize) {
        self.changes.fetch_add(1, Ordering::Relaxed);
        tracing::info!(service = "cluster", keys, "the {kind} keys have changed");
    }

    fn note_failure(&self, kind: &str, error: &str) {
        self.failures.fetch_add(1, Ordering::Relaxed);
        tracing::error!(service = "cluster", %error, "keeping the previous {kind} keys");
    }

    fn use_keys(&self, cluster: &Cluster) {
        self.credentials.set_configured(configured(cluster));
        self.member.tell(Input::Keys(KeyRing::sealed(configured(cluster))));
    }
}

impl Files {
    fn new(cluster: &Cluster) -> Self {
        Self {
            keys: Watched::new(cluster.keys_file.as_ref()),
            admin_keys: Watched::new(cluster.admin_keys_file.as_ref()),
            cluster: cluster.clone(),
        }
    }
}

/// The inline keys of the configuration, followed by those in the file.
fn cluster_keys(path: &Path, cluster: &Cluster) -> Result<Vec<ClusterKey>, String> {
    let mut keys = cluster.keys[..cluster.own_keys].to_vec();
    keys.extend(read_cluster_keys(path)?);
    if keys.is_empty() {
        // Emptying the file by mistake must not cut the member off from the cluster.
        return Err(format!("key file {} contains no key", path.display()));
    }
    Ok(keys)
}

fn admin_keys(path: &Path, cluster: &Cluster) -> Result<Vec<AdminKey>, String> {
    let mut keys = cluster.admin_keys[..cluster.own_admin_keys].to_vec();
    keys.extend(read_admin_keys(path)?);
    Ok(keys)
}

/// Generates a random cluster id and key.
pub fn new_cluster() -> NewCluster {
    NewCluster { id: ClusterId::from_uuid(uuid::Uuid::new_v4()), key: new_key() }
}

/// Generates a random key.
pub fn new_key() -> Key {
    let mut key = [0; 32];
    getrandom::fill(&mut key).expect("the system gives random bytes while it runs");
    Key::new(key)
}

/// The configured keys. If there are none, the cluster uses its generated key.
pub fn configured(cluster: &Cluster) -> Vec<Key> {
    cluster.keys.iter().map(|key| Key::new(*key.expose())).collect()
}
