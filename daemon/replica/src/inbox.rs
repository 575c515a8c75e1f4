//! The writes that wait for a task.
//!
//! Invariant: each write is queued once, and each of its points leaves the queue once.

use std::collections::VecDeque;
use std::sync::Arc;

use model::Point;

use crate::Logged;

/// The part of a write that a task reads.
#[derive(Clone, Debug)]
pub struct Points {
    pub write: Logged,
    pub points: Arc<[Arc<Point>]>,
    /// Their size, which [`crate::Replica::take_freed`] reports when they are done.
    pub bytes: usize,
}

#[derive(Default)]
pub(crate) struct Inbox {
    queue: VecDeque<Points>,
    /// The number of points of the first write that are done.
    done: usize,
    /// The number of the last write that was queued.
    pub(crate) last_write: u64,
    /// The writes up to this number are no longer queued in the order of the log.
    sorted_until: u64,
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
        self.is_local = Some(!write.is_shared() && self.is_local != Some(false));
        // Most tasks never have more than one write waiting.
        if self.queue.capacity() == 0 {
            self.queue.reserve_exact(1);
        }
        self.queue.push_back(points);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// True if it has had writes, and all of them were meant for this member only.
    pub(crate) fn is_fed_locally(&self) -> bool {
        self.is_local == Some(true)
    }

    /// True if a part of the first write is done.
    pub(crate) fn has_begun(&self) -> bool {
        self.done > 0
    }

    /// True if the writes that are done are exactly those up to some position of the log.
    pub(crate) fn is_in_order(&self) -> bool {
        !self.has_begun() && self.first().is_none_or(|write| write.number > self.sorted_until)
    }

    pub(crate) fn first(&self) -> Option<Logged> {
        self.writes().next()
    }

    pub(crate) fn writes(&self) -> impl Iterator<Item = Logged> {
        self.queue.iter().map(|points| points.write)
    }

    /// The points of the first write that are not done.
    pub(crate) fn rest(&self) -> &[Arc<Point>] {
        self.queue.front().map_or(&[], |first| &first.points[self.done..])
    }

    /// All points that are not done.
    pub(crate) fn points(&self) -> impl Iterator<Item = &Arc<Point>> {
        self.queue.iter().flat_map(|write| write.points.iter()).skip(self.done)
    }

    /// Marks so many points of the first write as done.
    pub(crate) fn advance(&mut self, count: usize) {
        self.done += count;
        if self.rest().is_empty() {
            self.pop();
        }
    }

    /// Removes the first write.
    pub(crate) fn pop(&mut self) {
        self.freed += self.queue.pop_front().map_or(0, |points| points.bytes);
        self.done = 0;
    }

    /// Removes the writes that another state does not need. The others count as untouched.
    pub(crate) fn reset(&mut self, is_needed: impl Fn(Logged) -> bool) {
        self.done = 0;
        self.queue.retain(|points| {
            let is_needed = is_needed(points.write);
            if !is_needed {
                self.freed += points.bytes;
            }
            is_needed
        });
    }

    /// Writes that were held up arrive in any order.
    pub(crate) fn sort(&mut self) {
        let untouched = &mut self.queue.make_contiguous()[usize::from(self.done > 0)..];
        untouched.sort_by_key(|write| write.points.first().map(|point| point.time));
        self.sorted_until = self.last_write;
    }

    /// Returns what is not done, in the order of the log.
    pub(crate) fn into_writes(mut self) -> VecDeque<Points> {
        if let Some(first) = self.queue.front_mut() {
            first.points = first.points[self.done..].into();
        }
        self.queue.make_contiguous().sort_by_key(|points| points.write.number);
        self.queue
    }
}
