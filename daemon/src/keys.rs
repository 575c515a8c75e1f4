//! The cluster's keys while the member runs. Key files are read again when they change, so that keys are rolled
//! without a restart.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use gossip::{Key, KeyRing};
use member::{Input, NewCluster};
use model::ClusterId;

use crate::auth::admin::AdminAccess;
use crate::config::keys::{AdminKey, ClusterKey, read_admin_keys, read_cluster_keys};
use crate::config::{Cluster, Config};
use crate::member_handle::MemberHandle;
use crate::net::credentials::Credentials;
use crate::watched::{LOOK, Watched};

/// Keys and those who use them.
pub(crate) struct Keys {
    member: MemberHandle,
    credentials: Arc<Credentials>,
    permission: Arc<AdminAccess>,
    files: Mutex<Files>,
    changes: AtomicU64,
    failures: AtomicU64,
}

/// What metrics show of the keys; never a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FileSnapshot {
    /// Cluster keys in use.
    pub(crate) keys: usize,
    /// Changes that were taken since the start.
    pub(crate) changes: u64,
    /// Changes of a key file that could not be taken.
    pub(crate) failures: u64,
}

struct Files {
    cluster: Cluster,
    keys: Watched,
    admin_keys: Watched,
}

impl Keys {
    pub(crate) fn new(
        config: &Config,
        member: MemberHandle,
        credentials: Arc<Credentials>,
        permission: Arc<AdminAccess>,
    ) -> Self {
        let files = Mutex::new(Files::new(&config.cluster));
        let (changes, failures) = Default::default();
        Self { member, credentials, permission, files, changes, failures }
    }

    /// A name for each cluster key, from which nobody learns the key, to compare with those of others.
    pub(crate) fn names(&self) -> BTreeSet<String> {
        let name = |key: &Key| {
            let digest = ring::digest::digest(&ring::digest::SHA256, key.expose());
            let [a, b, c, d, ..] = digest.as_ref() else { return String::new() };
            format!("{:08x}", u32::from_be_bytes([*a, *b, *c, *d]))
        };
        self.credentials.keys().iter().map(name).collect()
    }

    /// How the keys are.
    pub(crate) fn snapshot(&self) -> FileSnapshot {
        FileSnapshot {
            keys: self.credentials.keys().len(),
            changes: self.changes.load(Ordering::Relaxed),
            failures: self.failures.load(Ordering::Relaxed),
        }
    }

    /// Takes everything about keys from a configuration that was read again.
    pub(crate) fn set(&self, config: &Config) {
        let mut files = self.files.lock();
        let (before, now) = (&files.cluster, &config.cluster);
        let same = before.keys == now.keys && before.admin_keys == now.admin_keys;
        *files = Files::new(&config.cluster);
        if !same {
            self.use_keys(&config.cluster);
            self.permission.set_admin_keys(config.cluster.admin_keys.clone());
            self.changes.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Watches the key files for ever.
    pub(crate) async fn watch(self: Arc<Self>) {
        let mut looks = tokio::time::interval(LOOK);
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            looks.tick().await;
            tokio::task::block_in_place(|| self.look());
        }
    }

    fn look(&self) {
        let mut files = self.files.lock();
        if let Some(path) = files.keys.changed() {
            match cluster_keys(&path, &files.cluster) {
                Ok(keys) if keys == files.cluster.keys => {}
                Ok(keys) => {
                    self.took("cluster", keys.len());
                    files.cluster.keys = keys;
                    self.use_keys(&files.cluster);
                }
                Err(error) => self.failed("cluster", &error),
            }
        }
        if let Some(path) = files.admin_keys.changed() {
            match admin_keys(&path, &files.cluster) {
                Ok(keys) if keys == files.cluster.admin_keys => {}
                Ok(keys) => {
                    self.took("admin", keys.len());
                    files.cluster.admin_keys.clone_from(&keys);
                    self.permission.set_admin_keys(keys);
                }
                Err(error) => self.failed("admin", &error),
            }
        }
    }

    fn took(&self, kind: &str, keys: usize) {
        self.changes.fetch_add(1, Ordering::Relaxed);
        tracing::info!(service = "cluster", keys, "the {kind} keys have changed");
    }

    fn failed(&self, kind: &str, error: &str) {
        self.failures.fetch_add(1, Ordering::Relaxed);
        tracing::error!(service = "cluster", %error, "the {kind} keys stay");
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

/// The keys of the configuration itself, then those of the file.
fn cluster_keys(path: &Path, cluster: &Cluster) -> Result<Vec<ClusterKey>, String> {
    let mut keys = cluster.keys[..cluster.own_keys].to_vec();
    keys.extend(read_cluster_keys(path)?);
    if keys.is_empty() {
        // Who empties a file by mistake must not lose the cluster.
        return Err(format!("key file {} holds no key", path.display()));
    }
    Ok(keys)
}

fn admin_keys(path: &Path, cluster: &Cluster) -> Result<Vec<AdminKey>, String> {
    let mut keys = cluster.admin_keys[..cluster.own_admin_keys].to_vec();
    keys.extend(read_admin_keys(path)?);
    Ok(keys)
}

/// A cluster id and a key that nobody has.
pub(crate) fn new_cluster() -> NewCluster {
    NewCluster { id: ClusterId::from_uuid(uuid::Uuid::new_v4()), key: new_key() }
}

/// A key that nobody has.
pub(crate) fn new_key() -> Key {
    let mut key = [0; 32];
    getrandom::fill(&mut key).expect("the system gives random bytes while it runs");
    Key::new(key)
}

/// The keys of a configuration; without any the cluster's own is used.
pub(crate) fn configured(cluster: &Cluster) -> Vec<Key> {
    cluster.keys.iter().map(|key| Key::new(*key.expose())).collect()
}
