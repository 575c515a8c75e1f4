//! The shared tables, as the sync procedure sees them. A table provides four things: a test for a
//! difference, the keys and hashes of its rows, a way to read a row, and a way to merge one.
//!
//! Merging must be commutative, associative and idempotent, because rows arrive in any order and
//! more than once.

use alert::{GroupKey, Level};
use dedup::QueueId;
use model::MemberId;
use model::wire::encode;
use rpc::SharedTable::{self, Leases, OkStates, Positions, Registers, Reports, States, Tasks};
use rpc::{Digests, RowKey, SharedRows, TaskList, TopicState};
use xxhash_rust::xxh3::xxh3_64;

use crate::events::state_index::{position_hash, row_key};
use crate::member::Member;

/// Positions come first, because alerts wait for them. Registers come before states, which a topic
/// deletion invalidates. Reports come before states, too, or an alert that was reported would seem
/// to need a message.
pub(super) const TABLES: &[SharedTable] = &[Positions, Registers, Reports, Tasks, States, OkStates];

/// XOR of the digests of registers, states, OK states and reports: all zero if two members agree.
pub(super) fn difference(a: &Digests, b: &Digests) -> [u64; 4] {
    // OK states are compared only if neither member has dropped any.
    let ok_states = a.ok.zip(b.ok).map_or(0, |(a, b)| a ^ b);
    [a.registers ^ b.registers, a.events ^ b.events, ok_states, a.reports ^ b.reports]
}

impl Member {
    pub(in crate::member) fn digests(&self) -> Digests {
        Digests {
            boot: self.boot(),
            registers: self.registers.digest(),
            events: self.events.states().index().digest(),
            ok: self.events.states().index().ok_digest(),
            tasks: self.tasks_version,
            ready: self.membership.takes_part(),
            reports: self.events.group_messages().reporter().digest(),
        }
    }

    /// True if a peer with these digests may have rows that this member lacks.
    pub(super) fn needs_pull(&self, table: SharedTable, peer: MemberId, theirs: &Digests) -> bool {
        let Some(peer) = self.peers.get(&peer) else { return false };
        let [registers, states, ok_states, reports] = difference(&self.digests(), theirs);
        match table {
            // Positions have no digest. It would differ whenever a report is under way.
            Positions => !peer.positions_synced,
            Registers => registers != 0,
            Tasks => peer.tasks_version < Some((theirs.boot, theirs.tasks)),
            States => states != 0,
            OkStates => ok_states != 0,
            Reports => reports != 0,
            // Senders repeat their alerts, which repairs whatever a push has missed.
            Leases => false,
        }
    }

    /// The keys and hashes of a table's rows in key order, starting at `from`. For tasks, `source`
    /// selects the list.
    pub(super) fn row_hashes(
        &self,
        table: SharedTable,
        source: MemberId,
        from: RowKey,
    ) -> Box<dyn Iterator<Item = (RowKey, u64)> + '_> {
        match table {
            Positions => {
                let positions = self.events.dedup().done_from(QueueId(from));
                Box::new(positions.map(|(QueueId(key), at)| (key, position_hash(key as u64, at))))
            }
            Registers => Box::new(self.registers.hashes_from(from)),
            Tasks => {
                let own = Some((self.boot(), self.tasks_version));
                let version = self.peers.get(&source).map_or(own, |peer| peer.tasks_version);
                Box::new((from == 0).then(|| (0, xxh3_64(&encode(&version)))).into_iter())
            }
            States | OkStates => {
                Box::new(self.events.states().index().hashes_from(from, table == OkStates))
            }
            Reports => {
                let reports = self.events.group_messages().reporter().reports_from(GroupKey(from));
                Box::new(reports.map(|(GroupKey(key), report)| (key, report.hash())))
            }
            Leases => Box::new(std::iter::empty()),
        }
    }

    /// Adds a row to `rows`, if it still exists. Returns its approximate size on the wire.
    pub(super) fn read_row(&self, table: SharedTable, key: RowKey, rows: &mut SharedRows) -> usize {
        match table {
            Positions => {
                rows.positions.push((QueueId(key), self.events.dedup().done(QueueId(key))));
                32
            }
            Registers => self
                .registers
                .row(key)
                .map_or(0, |register| encode(rows.registers.push_mut(register)).len()),
            Tasks => {
                let version = (self.boot(), self.tasks_version);
                encode(rows.tasks.insert(TaskList { version, ..self.events.task_list() })).len()
            }
            States | OkStates => self.events.state_row(key).map_or(0, |state| {
                let after_deletion = self.registers.deletion(&state.topic);
                encode(rows.states.push_mut(TopicState { after_deletion, ..state })).len()
            }),
            Reports => {
                let report = self.events.group_messages().reporter().report(GroupKey(key));
                report.map_or(0, |report| encode(rows.reports.push_mut(report.clone())).len())
            }
            Leases => {
                let leases = self.events.lease_rows(key as u64).into_iter();
                let copy_bytes = |copy: &rpc::FiringCopy| copy.topic.len() + copy.alert.weight();
                let bytes = |row: &rpc::LeaseRow| 64 + row.copy.as_deref().map_or(0, copy_bytes);
                leases.map(|row| bytes(rows.leases.push_mut(row))).sum()
            }
        }
    }

    pub(in crate::member) fn merge_rows(&mut self, from: MemberId, mut rows: SharedRows) {
        for (queue, position) in rows.positions {
            self.events.merge_position(from, queue, position);
        }
        // Registers take effect in the order in which they were written. An edit of a silence
        // relies on that: the new one must hold before the old one ends.
        rows.registers.sort_by_key(|(_, state)| state.stamp);
        for (key, state) in rows.registers {
            self.merge_register(&key, state);
        }
        if let Some(list) = rows.tasks
            && let Some(peer) = self.peers.get_mut(&from)
            && peer.tasks_version < Some(list.version)
        {
            peer.tasks_version = Some(list.version);
            self.events.set_tasks_of(from, list);
        }
        if !rows.leases.is_empty() {
            self.follow_reach();
            self.events.merge_leases(from, rows.leases);
        }
        for report in rows.reports {
            self.events.merge_report(report);
        }
        let is_current =
            |state: &TopicState| state.after_deletion >= self.registers.deletion(&state.topic);
        for state in rows.states.into_iter().filter(is_current) {
            self.events.merge_peer_state(state);
        }
    }

    /// Merges the response to a pull.
    pub(super) fn merge_page(
        &mut self,
        from: MemberId,
        table: SharedTable,
        rows: SharedRows,
        is_last: bool,
    ) {
        for state in &rows.states {
            // The peer cannot always pull an OK state (see `events::state_index`), so it is pushed
            // if the peer's is outdated.
            let own = self.events.states().version(&state.topic, &state.id);
            if own.is_some_and(|own| own > state.version() && own.level == Level::Ok) {
                self.push_row(from, OkStates, row_key(&state.topic, &state.id));
            }
        }
        self.merge_rows(from, rows);
        if table == Positions
            && is_last
            && let Some(peer) = self.peers.get_mut(&from)
        {
            peer.positions_synced = true;
            self.events.positions_synced(from);
        }
    }
}
