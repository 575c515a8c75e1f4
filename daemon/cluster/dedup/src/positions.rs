//! The position up to which each queue is done: one entry per alert id and handler, regardless of
//! the number of events.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::{Event, Level, Position};

use crate::queue::QueueId;

/// Maximum number of positions, at 64 bytes each. Above it, the least recently updated half is
/// dropped. A member that returns with an event of such a queue sends it again.
pub const MAX_DONE: usize = 2_000_000;

#[derive(Debug)]
pub(crate) struct Positions {
    entries: BTreeMap<QueueId, Entry>,
    limit: usize,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    position: Position,
    /// The level of the event at `position`. It isn't saved, and not every message has it.
    level: Option<Level>,
    /// Seconds on the monotonic clock.
    updated: u32,
}

impl Positions {
    pub(crate) fn new(limit: usize) -> Self {
        Self { entries: BTreeMap::new(), limit }
    }

    pub(crate) fn position(&self, queue: QueueId) -> Position {
        self.entries.get(&queue).map_or(Position::FIRST, |entry| entry.position)
    }

    pub(crate) fn level(&self, queue: QueueId) -> Option<Level> {
        self.entries.get(&queue)?.level
    }

    /// True if the last event that is done is this change, as another member has found it.
    pub(crate) fn has_same_change(&self, queue: QueueId, event: &Event) -> bool {
        event.same_change_from.is_some_and(|from| {
            let time = self.position(queue).time;
            self.level(queue) == Some(event.body.level)
                && from <= time
                && time != event.body.position.time
        })
    }

    /// Moves a position forward. Returns false if it was already there or further.
    pub(crate) fn advance(
        &mut self,
        now: Duration,
        queue: QueueId,
        to: Position,
        level: Option<Level>,
    ) -> bool {
        if to <= self.position(queue) {
            return false;
        }
        let entry = Entry { position: to, level, updated: now.as_secs() as u32 };
        self.entries.insert(queue, entry);
        if self.entries.len() > self.limit {
            let mut updated: Vec<u32> = self.entries.values().map(|entry| entry.updated).collect();
            let half = updated.len() / 2;
            let (_, &mut median, _) = updated.select_nth_unstable(half);
            // Many entries can share the median, hence the `take`.
            self.entries
                .extract_if(.., |_, entry| entry.updated <= median)
                .take(half)
                .for_each(drop);
        }
        true
    }

    pub(crate) fn starting_at(&self, from: QueueId) -> impl Iterator<Item = (QueueId, Position)> {
        self.entries.range(from..).map(|(id, entry)| (*id, entry.position))
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(time: i64) -> Position {
        Position::at(model::Time(time))
    }

    #[test]
    fn positions_only_move_forward() {
        let mut done = Positions::new(10);
        let queue = QueueId(1);
        for (to, moves) in [(5, true), (5, false), (3, false), (6, true)] {
            assert_eq!(done.advance(Duration::ZERO, queue, at(to), None), moves, "{to}");
        }
        assert_eq!(done.position(queue), at(6));
        assert_eq!(done.position(QueueId(2)), Position::FIRST);
    }

    #[test]
    fn the_least_recently_updated_half_is_dropped() {
        let mut done = Positions::new(10);
        for n in 0..11 {
            done.advance(Duration::from_secs(n), QueueId(u128::from(n)), at(1), None);
        }
        assert_eq!(done.len(), 6);
        assert_eq!(done.position(QueueId(4)), Position::FIRST);
        assert_eq!(done.position(QueueId(10)), at(1));
        let mut same = Positions::new(10);
        for n in 0..11 {
            same.advance(Duration::ZERO, QueueId(n), at(1), None);
        }
        assert_eq!(same.len(), 6, "all in one second");
    }

    #[test]
    fn a_queue_takes_at_most_64_bytes() {
        let queues = 100_000;
        let used = allocation_counter::measure(|| {
            let mut done = Positions::new(queues);
            for n in 0..queues as u64 {
                // Ids are hashes: they arrive in random order.
                let id = u128::from(xxhash_rust::xxh3::xxh3_64(&n.to_le_bytes())) << 64;
                done.advance(Duration::ZERO, QueueId(id), at(1), None);
            }
            assert_eq!(done.len(), queues);
            std::mem::forget(done);
        });
        let each = used.bytes_current as usize / queues;
        assert!((32..=64).contains(&each), "{each}");
    }
}
