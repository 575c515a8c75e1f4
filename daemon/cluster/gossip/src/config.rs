//! Gossip settings, which the daemon has already validated.

use std::time::Duration;

use model::{BootGeneration, ClusterId, MemberId, Str};

use crate::packet::KeyRing;
use crate::roster::{Addresses, Location};

/// Gossip settings of one member. Its roster entry is created or updated from them.
#[derive(Clone, Debug)]
pub struct Config {
    pub member: MemberId,
    /// The boot generation of this start, which must already be saved.
    pub boot: BootGeneration,
    pub cluster: ClusterId,
    /// Addresses advertised to peers.
    pub addresses: Addresses,
    /// Roles advertised to peers; only `worker` has a meaning.
    pub roles: Vec<Str>,
    /// The zone and the node advertised to peers.
    pub location: Location,
    /// `[cluster] gossip-members`: neighbours per gossip round; 0 means 3.
    pub gossip_members: u32,
    /// `[cluster] gossip-interval`: time between rounds; zero means 200 ms.
    pub gossip_interval: Duration,
    /// `[cluster] gossip-sync-interval`: time between push/pulls over TCP; zero means 30 s.
    pub gossip_sync_interval: Duration,
    /// Encryption keys. Without any, packets are sent unencrypted.
    pub keys: KeyRing,
}

impl Config {
    /// Uses defaults for all other settings.
    pub fn new(
        member: MemberId,
        boot: BootGeneration,
        cluster: ClusterId,
        addresses: Addresses,
    ) -> Self {
        Self {
            member,
            boot,
            cluster,
            addresses,
            roles: vec!["worker".into()],
            location: Location::default(),
            gossip_members: 0,
            gossip_interval: Duration::ZERO,
            gossip_sync_interval: Duration::ZERO,
            keys: KeyRing::plain(),
        }
    }

    pub(crate) fn fan_out(&self) -> usize {
        if self.gossip_members == 0 { 3 } else { self.gossip_members as usize }
    }

    pub(crate) fn interval(&self) -> Duration {
        non_zero(self.gossip_interval, Duration::from_millis(200))
    }

    pub(crate) fn sync_interval(&self) -> Duration {
        non_zero(self.gossip_sync_interval, Duration::from_secs(30))
    }
}

fn non_zero(given: Duration, default: Duration) -> Duration {
    if given.is_zero() { default } else { given }
}
