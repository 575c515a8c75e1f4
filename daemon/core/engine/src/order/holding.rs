//! The messages that a stage holds back, and their deadlines.
//!
//! Messages wait in *lanes*. When one is due, all older ones of its lane go on before it.
//! Invariant: each held message is covered by a deadline of its lane.

use std::collections::{BTreeMap, VecDeque};

use model::{Duration, Fields, Group, Str, Tags, Time, Value};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

use super::Stamp;
use crate::graph::Marks;
use crate::group::Groups;
use crate::last_seen::SeriesKey;
use crate::message::Message;
use crate::snapshot::codec::{codec, plain_codec};

/// The approximate memory of a held message, and of each of its fields.
const MESSAGE_BYTES: usize = 256;
const FIELD_BYTES: usize = 40;

/// The approximate memory of the empty queues of a group.
const GROUP_BYTES: usize = 1_200;

/// The messages of a group that are ordered together.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Lane {
    Group,
    Series(SeriesKey),
}

plain_codec!(Lane);

#[derive(Clone)]
pub(crate) struct Held {
    pub(super) message: Message,
    pub(crate) stamp: Stamp,
    pub(super) marks: Marks,
}

codec!(Held { message, stamp, marks });

impl Held {
    /// True for a barrier, or the deletion of a group.
    pub(super) fn is_signal(&self) -> bool {
        self.series().is_none()
    }

    fn series(&self) -> Option<(&Tags, &Str)> {
        match &self.message {
            Message::Point(grouped) => Some((&grouped.point.tags, &grouped.point.name)),
            Message::Batch(batch) => Some((batch.group.tags(), &batch.name)),
            Message::Barrier(..) | Message::DeleteGroup(_) => None,
        }
    }

    /// Orders messages by time, and then by series, so that the order of their arrival does not
    /// matter.
    fn sort_key(&self) -> impl Ord {
        (self.stamp.time, self.is_signal(), self.series())
    }

    /// A rough estimate of the message's memory. Unlike a measurement, it does not change while the
    /// message is held.
    pub(super) fn bytes(&self) -> usize {
        let text = |value: &Value| if let Value::Str(text) = value { text.len() } else { 0 };
        let field_bytes = |fields: &Fields| -> usize {
            fields.iter().map(|(_, value)| FIELD_BYTES + text(value)).sum()
        };
        let fields = match &self.message {
            Message::Point(grouped) => field_bytes(&grouped.point.fields),
            Message::Batch(batch) => {
                batch.points.iter().map(|point| field_bytes(&point.fields)).sum()
            }
            Message::Barrier(..) | Message::DeleteGroup(_) => 0,
        };
        let tags = self.series().into_iter().flat_map(|(tags, _)| tags);
        MESSAGE_BYTES + fields + tags.map(|(_, value)| value.len()).sum::<usize>()
    }
}

/// The messages of one lane. It is never empty.
#[derive(Clone, Default)]
struct Queue {
    /// The messages that were the newest of the lane when they came.
    in_order: VecDeque<Held>,
    others: BTreeMap<Time, Vec<Held>>,
    /// By wall-clock time: the newest event time that is due then.
    deadlines: BTreeMap<Time, Time>,
}

codec!(Queue { in_order, others, deadlines });

/// The newest time and the last deadline among the held messages of a group or a lane.
#[derive(Clone, Copy)]
pub(super) struct Last {
    pub(super) time: Time,
    pub(super) due: Time,
}

#[derive(Clone, Default)]
pub(super) struct Holding {
    queues: Groups<FxHashMap<Lane, Queue>>,
    /// The lanes that have a deadline at each wall-clock time, unless they were emptied since.
    timers: BTreeMap<Time, VecDeque<(Group, Lane)>>,
    bytes: usize,
}

codec!(Holding { queues, timers, bytes });

impl Holding {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Like [`Holding::bytes`], with the queues themselves.
    pub(super) fn total_bytes(&self) -> usize {
        if self.bytes == 0 { 0 } else { self.bytes + self.queues.len() * GROUP_BYTES }
    }

    pub(super) fn push(&mut self, group: &Group, lane: Lane, held: Held, due: Time) {
        let time = held.stamp.time;
        let queue = self.queues.entry(group, FxHashMap::default).entry(lane).or_default();
        let up_to = queue.deadlines.entry(due).or_insert_with(|| {
            self.timers.entry(due).or_default().push_back((group.clone(), lane));
            time
        });
        *up_to = time.max(*up_to);
        self.bytes += held.bytes();
        if queue.in_order.back().is_none_or(|newest| newest.stamp.time <= time) {
            queue.in_order.push_back(held);
        } else {
            queue.others.entry(time).or_insert_with(|| Vec::with_capacity(1)).push(held);
        }
    }

    #[inline]
    pub(super) fn has(&self, group: &Group) -> bool {
        self.bytes > 0 && self.queues.get(group).is_some()
    }

    /// The time of the oldest message in a lane.
    pub(super) fn oldest(&self, group: &Group, lane: Lane) -> Option<Time> {
        let queue = self.queues.get(group)?.get(&lane)?;
        let in_order = queue.in_order.front()?.stamp.time;
        Some(queue.others.keys().next().map_or(in_order, |other| in_order.min(*other)))
    }

    /// True if a group has a message with this time or an earlier one.
    pub(super) fn has_until(&self, group: &Group, time: Time) -> bool {
        let mut lanes = self.queues.get(group).into_iter().flat_map(|queues| queues.keys());
        lanes.any(|lane| self.oldest(group, *lane).is_some_and(|oldest| oldest <= time))
    }

    pub(super) fn last_in_lane(&self, group: &Group, lane: Lane) -> Option<Last> {
        let queue = self.queues.get(group)?.get(&lane)?;
        let time = queue.in_order.back()?.stamp.time;
        Some(Last { time, due: *queue.deadlines.keys().next_back()? })
    }

    pub(super) fn last(&self, group: &Group) -> Option<Last> {
        let queues = self.queues.get(group)?.values();
        let time = queues.clone().filter_map(|queue| Some(queue.in_order.back()?.stamp.time)).max();
        let due = queues.filter_map(|queue| queue.deadlines.keys().next_back()).max();
        Some(Last { time: time?, due: *due? })
    }

    pub(super) fn next_due(&self) -> Option<Time> {
        self.timers.keys().next().copied()
    }

    /// Removes the first timer. Returns its lane and the event time that is due, if any.
    pub(super) fn pop_deadline(&mut self) -> Option<(Group, Lane, Time)> {
        let mut first = self.timers.first_entry()?;
        let due = *first.key();
        let (group, lane) = first.get_mut().pop_front().expect("a timer has a lane");
        if first.get().is_empty() {
            first.remove();
        }
        let up_to = self.queues.get_mut(&group)?.get_mut(&lane)?.deadlines.remove(&due)?;
        Some((group, lane, up_to))
    }

    /// Removes the messages of a lane up to a time, and returns them in order.
    pub(super) fn take(&mut self, group: &Group, lane: Lane, up_to: Time) -> Vec<Held> {
        let Some(lanes) = self.queues.get_mut(group) else { return Vec::new() };
        let Some(queue) = lanes.get_mut(&lane) else { return Vec::new() };
        let count = queue.in_order.partition_point(|held| held.stamp.time <= up_to);
        let mut taken: Vec<Held> = queue.in_order.drain(..count).collect();
        while let Some(others) = queue.others.first_entry().filter(|first| *first.key() <= up_to) {
            taken.extend(others.remove());
        }

        // The newest message of a lane is in `in_order`, so `others` is empty, too.
        if queue.in_order.is_empty() {
            lanes.remove(&lane);
        }
        if lanes.is_empty() {
            self.queues.remove(group);
        }
        self.bytes -= taken.iter().map(Held::bytes).sum::<usize>();
        if self.bytes == 0 {
            self.timers.clear();
        }

        taken.sort_by(|a, b| a.sort_key().cmp(&b.sort_key()));
        taken
    }

    /// Moves the deadlines before this time to it, and leaves the later ones as they are.
    pub(super) fn hold_until(&mut self, until: Time) {
        let early: Vec<_> = self.timers.extract_if(..until, |_, _| true).collect();
        for (due, lanes) in early {
            for (group, lane) in lanes {
                let queue = self.queues.get_mut(&group).and_then(|lanes| lanes.get_mut(&lane));
                let Some(deadlines) = queue.map(|queue| &mut queue.deadlines) else { continue };
                let Some(time) = deadlines.remove(&due) else { continue };
                let up_to = deadlines.entry(until).or_insert_with(|| {
                    self.timers.entry(until).or_default().push_back((group, lane));
                    time
                });
                *up_to = time.max(*up_to);
            }
        }
    }

    pub(super) fn postpone(&mut self, by: Duration) {
        fn shift<T>(by_time: &mut BTreeMap<Time, T>, by: Duration) {
            let entries = std::mem::take(by_time).into_iter();
            *by_time = entries.map(|(due, value)| (due.plus(by), value)).collect();
        }
        shift(&mut self.timers, by);
        for queue in self.queues.iter_mut().flat_map(|(_, lanes)| lanes.values_mut()) {
            shift(&mut queue.deadlines, by);
        }
    }
}
