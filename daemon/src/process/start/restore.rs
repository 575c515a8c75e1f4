//! Restores the member's identity and state machine from the data directory.

use std::sync::Arc;

use anyhow::Context as _;
use dataplane::cluster::call::Caller;
use dataplane::cluster::credentials::Credentials;
use dataplane::cluster::keys::{self, new_cluster};
use dataplane::cluster::member_handle;
use gossip::{Addresses, KeyRing};
use member::{Identity, Member, NewCluster, RESET_CLONE, Readiness, StoreKey, Stored};
use model::{BootGeneration, MemberId, Str};
use platform::access::listener::rejections::Rejections;
use platform::config::Config;
use platform::store::{Change, Store, StoreError};
use platform::system::clock;
use rpc::{Call, ClusterState, Header, Reply, Request};

/// The context of an error in a row or a journal record. The error says which of them it is.
const UNREADABLE: &str = "the data directory is damaged; see docs/backups.md#corrupt-files";

/// A member that is ready to run.
pub(super) struct Restored {
    pub(super) member: Member,
    /// Identifies the member in its calls.
    pub(super) header: Header,
    pub(super) addresses: Addresses,
}

/// Opens the data directory and reads the member's rows and journal records.
pub(super) fn open_store(config: &Config) -> anyhow::Result<(Arc<Store>, Stored)> {
    let mut journal = Vec::new();
    let store = Store::open(&config.data_dir, &config.storage.database, &mut |_, kind, record| {
        if kind == member_handle::RECORD_KIND {
            journal.push(record.to_vec());
        }
    })?;
    if store.is_backup()? {
        adopt_backup(&store)?;
    }
    let stored = Stored { rows: read_rows(&store)?, journal };
    Ok((Arc::new(store), stored))
}

fn read_rows(store: &Store) -> Result<Vec<(StoreKey, Vec<u8>)>, StoreError> {
    let mut all = Vec::new();
    for table in member::TABLES {
        let rows = store.rows(table)?.into_iter();
        all.extend(rows.map(|(key, value)| (StoreKey { table, key }, value)));
    }
    Ok(all)
}

/// Gives a backup a new identity, because the member that made it may still run.
fn adopt_backup(store: &Store) -> anyhow::Result<()> {
    let backup = Stored { rows: read_rows(store)?, journal: Vec::new() };
    let rows = member::adopt_backup(&backup, new_member_id(), new_cluster())?;
    let changes = rows.map(|(StoreKey { table, key }, value)| Change::Put { table, key, value });
    Ok(store.adopt_backup(&changes)?)
}

fn new_member_id() -> MemberId {
    MemberId::from_uuid(uuid::Uuid::new_v4())
}

/// Builds the state machine and updates the identity files.
pub(super) fn restore(
    config: &Config,
    store: &Store,
    stored: &Stored,
    addresses: Addresses,
) -> anyhow::Result<Restored> {
    let identity = identify(store, stored)?;
    let from = identity.member;
    let boot = identity.boot;
    let member_config = member_config(config, addresses.clone());
    let member =
        Member::new(member_config, identity, stored, Box::new(random), member_handle::now())
            .context(UNREADABLE)?;
    let asks_seeds = member.readiness() == Readiness::Joining && !config.cluster.seeds.is_empty();
    anyhow::ensure!(
        !asks_seeds || !config.cluster.keys.is_empty(),
        "[cluster] seeds requires the same key on all members: create one with `kapacitorctl keys \
         generate`, and set keys-file on every member"
    );
    let cluster = member.cluster();
    store.identity().write(from, cluster, member.key())?;
    Ok(Restored { member, header: Header { from, boot, cluster, to: None }, addresses })
}

/// Creates the client for calls to other members.
pub(super) fn caller(config: &Config, member: &Member) -> anyhow::Result<Caller> {
    let credentials = Credentials::new(keys::configured(&config.cluster), member.key().clone())?;
    Ok(Caller { credentials: Arc::new(credentials), rejections: Arc::new(Rejections::new("rpc")) })
}

/// Fails if this member of a cluster has a new address, and still answers at its old one. The two
/// processes would take turns in the cluster, and send alerts twice.
pub(super) async fn refuse_clone(config: &Config, restored: &Restored) -> anyhow::Result<()> {
    let Restored { member, header, .. } = restored;
    let is_in_cluster = member.state() == ClusterState::Initialized;
    let Some(address) = member.former_address().filter(|_| is_in_cluster) else { return Ok(()) };

    let caller = caller(config, member)?;
    let answer = caller.call(address, header, &Request::Hello, Call::Hello.deadline()).await;
    let id = header.from;
    anyhow::ensure!(
        !matches!(answer, Ok(Ok(Reply::Hello(reply))) if reply.hello.member == id),
        "the data directory is a copy: member {id} is already running at {address}. To move that \
         member, stop it first. Otherwise, {RESET_CLONE}"
    );
    Ok(())
}

/// Takes the identity from the database, or else from the identity files, or else generates one.
fn identify(store: &Store, stored: &Stored) -> anyhow::Result<Identity> {
    let files = store.identity();
    let member = match member::stored_member(stored)? {
        Some(id) => id,
        None => files.member()?.unwrap_or_else(new_member_id),
    };
    let fresh = new_cluster();
    let cluster = NewCluster {
        id: match member::stored_cluster(stored)? {
            Some(id) => id,
            None => files.cluster()?.unwrap_or(fresh.id),
        },
        key: match member::stored_key(stored)? {
            Some(key) => key,
            None => files.key()?.unwrap_or(fresh.key),
        },
    };
    let unix_ms = u64::try_from(clock::now().0 / 1_000_000).unwrap_or(0);
    let boot = BootGeneration::next(member::stored_boot(stored)?, unix_ms);
    Ok(Identity { member, cluster, next_cluster: new_cluster(), boot })
}

fn random() -> [u8; 8] {
    let mut bytes = [0; 8];
    getrandom::fill(&mut bytes).expect("the system provides random bytes");
    bytes
}

fn member_config(config: &Config, addresses: Addresses) -> member::Config {
    member::Config {
        release: platform::VERSION.into(),
        roles: config.cluster.roles.iter().map(|r| Str::from(r.as_str())).collect(),
        gossip_members: u32::try_from(config.cluster.gossip_members).unwrap_or(u32::MAX),
        gossip_interval: config.cluster.gossip_interval,
        gossip_sync_interval: config.cluster.gossip_sync_interval,
        keys: KeyRing::sealed(keys::configured(&config.cluster)),
        has_seeds: !config.cluster.seeds.is_empty(),
        location: config.cluster.location.clone(),
        task_members: config.cluster.task_members,
        redundancy: config.alert.redundancy,
        delay_per_member: config.alert.delay_per_member,
        full_sync_interval: config.alert.full_sync_interval,
        delivery_timeout: config.alert.delivery_timeout,
        deduplicate_inline: config.alert.deduplicate_inline,
        persist_topics: config.alert.persist_topics,
        time_zone: clock::zone(),
        limits: member::Limits::within(platform::system::memory::allowed()),
        seed: u64::from_ne_bytes(random()),
        ..member::Config::new(addresses)
    }
}
