//! The writes that wait for a task, in the order in which the cluster got them.
//!
//! Invariant: each write is queued once, and each of its points leaves the queue once.

use std::collections::VecDeque;
use std::sync::Arc;

use model::Point;

use crate::{Instant, Logged, Polled, WriteLog};

/// The part of a write that a task reads.
#[derive(Clone, Debug)]
pub struct Points {
    pub write: Logged,
    pub points: Arc<[Arc<Point>]>,
    /// The size of the points, which [`crate::Replica::take_freed`] reports when they are done.
    pub bytes: usize,
}

/// The place of writes that did not fit into the queue.
#[derive(Clone, Copy)]
pub(crate) struct Overflow {
    /// The number of the last write that was queued before the first dropped one.
    after: u64,
    /// The number of the last write that was dropped.
    pub(crate) last: u64,
    /// When that write was dropped.
    pub(crate) until: Instant,
}

struct Queued {
    /// When the first member got the write, as far as this one knows.
    first_seen: Instant,
    points: Points,
}

impl Queued {
    /// Polled points come first, because the pushed ones and the timers may be waiting for them.
    fn rank(&self) -> (bool, Instant) {
        (self.points.write.polled.is_none(), self.first_seen)
    }
}

#[derive(Default)]
pub(crate) struct Inbox {
    queue: VecDeque<Queued>,
    /// The number of writes at the front of the queue that are sorted.
    sorted: usize,
    /// The revision of the log by whose times they were sorted.
    revision: u64,
    pub(crate) overflow: Option<Overflow>,
    /// The number of points of the first write that are done.
    done: usize,
    /// The number of the last write that was queued.
    pub(crate) last_write: u64,
    /// The highest number of a write that is done.
    last_done: u64,
    /// All writes so far were meant for this member only; `None` before the first.
    is_local: Option<bool>,
    /// The size of the writes that have left the queue since this was last reset.
    pub(crate) freed: usize,
}

impl Inbox {
    pub(crate) fn push(&mut self, points: Points) {
        let write = points.write;
        assert!(self.last_write == 0 || write.number > self.last_write, "a write came twice");
        self.last_write = write.number;
        let is_local = !write.is_shared() && !write.was_read();
        self.is_local = Some(is_local && self.is_local != Some(false));
        // Most tasks never have more than one write waiting.
        if self.queue.capacity() == 0 {
            self.queue.reserve_exact(1);
        }
        self.queue.push_back(Queued { first_seen: write.arrived, points });
    }

    /// Moves late writes to their places. A write that has begun stays first.
    pub(crate) fn sort(&mut self, log: &WriteLog) {
        let fixed = usize::from(self.has_begun());
        if self.revision != log.known.revision {
            self.revision = log.known.revision;
            self.sorted = fixed;
        }
        for mut place in self.sorted..self.queue.len() {
            let Queued { first_seen, points } = &mut self.queue[place];
            *first_seen = log.known.first_seen(points.write).min(*first_seen);
            while place > fixed && self.queue[place].rank() < self.queue[place - 1].rank() {
                self.queue.swap(place, place - 1);
                place -= 1;
            }
        }
        self.sorted = self.queue.len();
    }

    /// Notes that the writes up to number `last` did not fit.
    pub(crate) fn note_overflow(&mut self, now: Instant, last: u64) {
        let after = self.overflow.map_or(self.last_write, |overflow| overflow.after);
        self.overflow = Some(Overflow { after, last, until: now });
    }

    /// Drops the writes that came until that time.
    pub(crate) fn drop_until(&mut self, end: Instant) {
        while self.first_time().is_some_and(|time| time <= end) {
            self.pop();
        }
    }

    /// The writes that did not fit, if all before them are done.
    pub(crate) fn reached_overflow(&self) -> Option<Overflow> {
        self.overflow
            .filter(|overflow| self.first().is_none_or(|write| write.number > overflow.after))
    }

    /// When the first member got the first write.
    pub(crate) fn first_time(&self) -> Option<Instant> {
        self.queue.front().map(|queued| queued.first_seen)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// True if the task has had writes, and all of them were meant for this member only.
    pub(crate) fn is_fed_locally(&self) -> bool {
        self.is_local == Some(true)
    }

    /// True if the task has had a write that was meant for all members.
    pub(crate) fn has_had_shared(&self) -> bool {
        self.is_local == Some(false)
    }

    /// True if any write is done.
    pub(crate) fn has_finished_any(&self) -> bool {
        self.last_done > 0
    }

    /// True if a part of the first write is done.
    pub(crate) fn has_begun(&self) -> bool {
        self.done > 0
    }

    /// True if the writes that are done are exactly those up to some position of the log.
    pub(crate) fn is_in_order(&self) -> bool {
        !self.has_begun() && self.writes().all(|write| write.number > self.last_done)
    }

    pub(crate) fn first(&self) -> Option<Logged> {
        self.writes().next()
    }

    pub(crate) fn writes(&self) -> impl Iterator<Item = Logged> {
        self.queue.iter().map(|queued| queued.points.write)
    }

    /// The points of the first write that are not done.
    pub(crate) fn rest(&self) -> &[Arc<Point>] {
        self.queue.front().map_or(&[], |Queued { points: first, .. }| &first.points[self.done..])
    }

    /// All points that are not done, except for those that were read from InfluxDB.
    pub(crate) fn live_points(&self) -> impl Iterator<Item = &Arc<Point>> {
        let later = self.queue.iter().skip(1).map(|queued| &*queued.points.points);
        let rests = self.writes().zip(std::iter::once(self.rest()).chain(later));
        rests.filter(|(write, _)| !write.was_read()).flat_map(|(_, points)| points)
    }

    /// The kind of the first write, if it was polled.
    pub(crate) fn first_polled(&self) -> Option<Polled> {
        self.first()?.polled
    }

    /// Marks this many points of the first write as done.
    pub(crate) fn advance(&mut self, count: usize) {
        self.done += count;
        if self.rest().is_empty() {
            self.pop();
        }
    }

    /// Removes the first write.
    pub(crate) fn pop(&mut self) {
        let Queued { points, .. } =
            self.queue.pop_front().expect("only a queued write can be done");
        self.freed += points.bytes;
        self.last_done = self.last_done.max(points.write.number);
        self.sorted = self.sorted.saturating_sub(1);
        self.done = 0;
    }

    /// Prepares for a new state of the task: removes the writes that it does not need, and begins
    /// the first remaining write anew.
    pub(crate) fn reset(&mut self, is_needed: impl Fn(Logged) -> bool) {
        self.done = 0;
        self.sorted = 0;
        self.queue.retain(|Queued { points, .. }| {
            let is_needed = is_needed(points.write);
            if !is_needed {
                self.freed += points.bytes;
            }
            is_needed
        });
    }

    /// Returns what is not done, in the order of the log.
    pub(crate) fn into_writes(mut self) -> VecDeque<Points> {
        if let Some(Queued { points: first, .. }) = self.queue.front_mut() {
            first.points = first.points[self.done..].into();
        }
        self.queue.make_contiguous().sort_by_key(|queued| queued.points.write.number);
        self.queue.into_iter().map(|queued| queued.points).collect()
    }
}
