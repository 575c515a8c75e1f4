//! Builds a member from its settings and the contents of its disk.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use gossip::{Gossip, NonceSource, Roster};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rpc::{Digests, RegisterKey};

use super::{Calls, Gate, Member, Membership, Periodic, Syncs, key_ring};
use crate::config::{Config, Identity, Stored};
use crate::counters::Counters;
use crate::events::Events;
use crate::input::Now;
use crate::persist::{Damaged, IdentityRow, ROSTER, stored_registers};
use crate::registers::Registers;
use crate::view::Readiness;

impl Member {
    /// Starts a member. Its first output saves the boot generation. `nonces` are for encrypting
    /// packets, and must come from the system's entropy in production.
    ///
    /// # Errors
    /// [`Damaged`] if a stored row or a record of the journal cannot be decoded.
    pub fn new(
        config: Config,
        identity: Identity,
        stored: &Stored,
        nonces: Box<dyn NonceSource>,
        now: Now,
    ) -> Result<Self, Damaged> {
        let Identity { member: id, cluster, next_cluster, boot } = identity;
        let fresh = IdentityRow::new(id, cluster, boot);
        let identity = IdentityRow { member: id, boot, ..stored.identity()?.unwrap_or(fresh) };
        let roster = stored.rows_of(ROSTER).next().map_or(Ok(Roster::new()), Roster::from_bytes);
        let roster = roster.map_err(|e| Damaged { what: "the roster", why: e.to_string() })?;

        let mut registers = Registers::new(id, identity.highest);
        for register in stored_registers(stored) {
            let (key, state) = register?;
            registers.restore(key, state);
        }
        registers.expire(now.wall);

        let gossip_config = gossip::Config {
            roles: config.roles.clone(),
            location: config.location.clone(),
            gossip_members: config.gossip_members,
            gossip_interval: config.gossip_interval,
            gossip_sync_interval: config.gossip_sync_interval,
            keys: key_ring(&config, &identity.key),
            ..gossip::Config::new(id, boot, identity.cluster, config.addresses.clone())
        };

        let stored_entry = roster.records([id]);
        let former_address = roster.live(&id).map(|entry| entry.addresses.rpc.clone());
        let former_address = former_address.filter(|address| *address != config.addresses.rpc);

        let mut member = Self {
            now,
            id,
            gossip: Gossip::new(gossip_config, roster, config.seed, nonces, now.elapsed),
            gossip_digests: Digests::default(),
            membership: Membership::new(identity, next_cluster, config.has_seeds, former_address),
            stalls: crate::StallDetector::default(),
            view_changed: true,
            registers,
            staged: BTreeSet::new(),
            events: Events::new(id, &config, now),
            tasks_version: 0,
            peers: BTreeMap::new(),
            calls: Calls::default(),
            gate: Gate::default(),
            syncs: Syncs::default(),
            periodic: Periodic::default(),
            edits: VecDeque::new(),
            disk_error: None,
            outputs: VecDeque::new(),
            counters: Counters::default(),
            rng: StdRng::seed_from_u64(config.seed ^ 0x6d65_6d62_6572),
            config,
        };

        member.begin(&stored.journal)?;
        let entry = member.gossip.roster().records([id]);
        if entry != stored_entry {
            // Its addresses, roles or location have changed.
            member.push_roster(&entry, id);
        }
        Ok(member)
    }

    fn begin(&mut self, journal: &[Vec<u8>]) -> Result<(), Damaged> {
        self.persist_identity();
        let is_applied_here = |key: &&RegisterKey| {
            matches!(
                key,
                RegisterKey::Handler { .. }
                    | RegisterKey::Silence { .. }
                    | RegisterKey::Inhibition { .. }
                    | RegisterKey::Acknowledgement { .. }
            )
        };
        let keys = self.registers.iter().map(|(key, _)| key).filter(is_applied_here);
        for key in keys.cloned().collect::<Vec<_>>() {
            self.apply_register(&key);
        }
        self.update_peers();
        if !self.peers.is_empty() {
            self.start_in_cluster();
        } else if self.readiness() == Readiness::Joining {
            self.events.send_not_before(Duration::MAX);
        }
        self.events.restore(journal)?;
        self.periodic_tick();
        self.pump();
        Ok(())
    }
}
