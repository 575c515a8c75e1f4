//! The inputs to a member's start: settings, identity, and the contents of its disk.

use std::time::Duration;

use gossip::{Addresses, Key, KeyRing, Location};
use jiff::tz::TimeZone;
use model::{BootGeneration, ClusterId, MemberId, Str};

use crate::Limits;
use crate::persist::StoreKey;

/// Settings, already validated by the daemon.
#[derive(Clone, Debug)]
pub struct Config {
    pub release: Str,
    /// The addresses advertised to other members.
    pub addresses: Addresses,
    /// `[cluster] roles`.
    pub roles: Vec<Str>,
    /// `[cluster] zone` and `node`.
    pub location: Location,
    /// `[cluster] gossip-members`; 0 means 3.
    pub gossip_members: u32,
    /// `[cluster] gossip-interval`; zero means 200 ms.
    pub gossip_interval: Duration,
    /// `[cluster] gossip-sync-interval`; zero means 30 s.
    pub gossip_sync_interval: Duration,
    /// `[cluster] keys`. If empty, the key that the cluster generated is used.
    pub keys: KeyRing,
    /// True if `[cluster] seeds` is set. The member then stays passive until it joins their cluster
    /// or creates it ([`crate::Input::BeginCluster`]).
    pub has_seeds: bool,
    /// `[cluster] task-members`; 0 means all members.
    pub task_members: usize,
    /// `[alert] redundancy`; 0 means all members.
    pub redundancy: usize,
    /// `[alert] delay-per-member`.
    pub delay_per_member: Duration,
    /// `[alert] full-sync-interval`.
    pub full_sync_interval: Duration,
    /// `[alert] delivery-timeout`: after this time, a receiver gets only what is still current.
    pub delivery_timeout: Duration,
    /// `[alert] deduplicate-inline`: also de-duplicate handlers defined in a TICKscript.
    pub deduplicate_inline: bool,
    /// `[alert] persist-topics`: event states survive a restart.
    pub persist_topics: bool,
    /// The time zone of the times in notifications.
    pub time_zone: TimeZone,
    pub limits: Limits,
    /// Seeds all randomness. In production it comes from the operating system.
    pub seed: u64,
}

impl Config {
    /// Returns the defaults.
    pub fn new(addresses: Addresses) -> Self {
        Self {
            release: env!("CARGO_PKG_VERSION").into(),
            addresses,
            roles: vec!["worker".into()],
            location: Location::default(),
            gossip_members: 0,
            gossip_interval: Duration::ZERO,
            gossip_sync_interval: Duration::ZERO,
            keys: KeyRing::plain(),
            has_seeds: false,
            task_members: 0,
            redundancy: 0,
            delay_per_member: Duration::from_secs(10),
            full_sync_interval: Duration::from_mins(5),
            delivery_timeout: Duration::from_hours(1),
            deduplicate_inline: true,
            persist_topics: true,
            time_zone: TimeZone::UTC,
            limits: Limits::within(usize::MAX),
            seed: 0,
        }
    }
}

/// The member's ids at startup: the stored ones ([`crate::stored_member`] and similar), or new
/// ones.
#[derive(Clone, Debug)]
pub struct Identity {
    pub member: MemberId,
    /// Used if no cluster is stored on disk.
    pub cluster: NewCluster,
    /// Used after the member is removed from its cluster.
    pub next_cluster: NewCluster,
    /// `BootGeneration::next(stored, unix milliseconds)`. The member sends nothing until this is on
    /// disk.
    pub boot: BootGeneration,
}

/// The random id and key for a new single-member cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewCluster {
    pub id: ClusterId,
    /// Possession of the key proves membership.
    pub key: Key,
}

/// The contents of the disk, exactly as each [`crate::Write`] supplied them.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    /// Rows of the definitions store, in any order.
    pub rows: Vec<(StoreKey, Vec<u8>)>,
    /// Journal records, oldest first.
    pub journal: Vec<Vec<u8>>,
}
