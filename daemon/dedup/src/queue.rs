//! A queue holds the events of one alert id that wait for one handler, oldest first.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, Position};
use model::{MemberId, Str};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use crate::message::{Message, Offer};
use crate::turns::Cluster;

/// Identifies a queue on all members: a hash of topic, event id, source, task version and handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueueId(pub u128);

impl QueueId {
    pub fn of(event: &Event, handler: &str) -> Self {
        let mut bytes = Vec::with_capacity(160);
        for text in [&*event.topic, &*event.body.id, &*event.body.source.0, handler] {
            bytes.extend_from_slice(&(text.len() as u32).to_le_bytes());
            bytes.extend_from_slice(text.as_bytes());
        }
        bytes.extend_from_slice(&event.version.to_le_bytes());
        Self(xxh3_128(&bytes))
    }
}

/// A queue exists only while it has events or a delivery is in progress.
#[derive(Debug)]
pub(crate) struct Queue {
    pub(crate) topic: Str,
    pub(crate) handler: Str,
    pub(crate) events: BTreeMap<Position, Waiting>,
    /// The last activity on this queue. The wait for this member's turn starts there.
    pub(crate) last_activity: Duration,
    /// The member that is sending the events, as far as this one knows.
    pub(crate) worker: Option<MemberId>,
    /// Set while this member is sending an event.
    pub(crate) sending: Option<Sending>,
    /// Events up to here were offered to other members.
    pub(crate) offered: Position,
    /// Events up to here were handed over, because this member is leaving.
    pub(crate) handed_over: Position,
    pub(crate) timer: Option<Duration>,
}

#[derive(Clone, Debug)]
pub(crate) struct Waiting {
    pub(crate) event: Arc<Event>,
    pub(crate) since: Duration,
}

/// The event to send next.
#[derive(Debug)]
pub(crate) struct Next {
    pub(crate) waiting: Waiting,
    /// The wait for this member's turn starts no earlier than this.
    pub(crate) not_before: Duration,
    /// True if a silence held the event back, and the receiver already has its level.
    pub(crate) is_redundant: bool,
}

/// The delivery that this member has in progress.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sending {
    pub(crate) position: Position,
    pub(crate) since: Duration,
    /// The time of the next progress report.
    pub(crate) report_at: Duration,
    /// True once the handler was asked not to retry.
    pub(crate) is_stopping: bool,
    /// True if this member remains the worker when the delivery has stopped.
    pub(crate) keeps_turn: bool,
}

impl Queue {
    pub(crate) fn new(topic: Str, handler: Str, now: Duration) -> Self {
        Self {
            topic,
            handler,
            events: BTreeMap::new(),
            last_activity: now,
            worker: None,
            sending: None,
            offered: Position::FIRST,
            handed_over: Position::FIRST,
            timer: None,
        }
    }

    /// The leading events that are or were silenced, each with the end of its silence.
    fn silenced(&self, cluster: &impl Cluster) -> Vec<(&Waiting, Duration)> {
        let end = |waiting: &Waiting| cluster.silence_end(&waiting.event, waiting.since);
        self.events.values().map_while(|waiting| Some((waiting, end(waiting)?))).collect()
    }

    /// Returns the oldest event. Silenced events collapse into the newest of them, which then changes the level that the
    /// receiver saw last. An event that is not silenced overtakes those that still are.
    pub(crate) fn next(&self, now: Duration, cluster: &impl Cluster) -> Option<Next> {
        let silenced = self.silenced(cluster);
        let unsilenced = self.events.values().nth(silenced.len());
        let newest = silenced.last().filter(|(_, end)| *end <= now || unsilenced.is_none());
        let Some(&(newest, end)) = newest else {
            let waiting = unsilenced?.clone();
            let not_before = cluster.not_before(&waiting.event);
            return Some(Next { waiting, not_before, is_redundant: false });
        };
        let (mut waiting, last_sent) = (newest.clone(), silenced[0].0.event.previous);
        if waiting.event.previous != last_sent {
            Arc::make_mut(&mut waiting.event).previous = last_sent;
        }
        let not_before = cluster.not_before(&waiting.event).max(end);
        Some(Next { is_redundant: waiting.event.body.level == last_sent, waiting, not_before })
    }

    /// Removes and returns the currently silenced events, except for the first and the last.
    pub(crate) fn drop_silenced(&mut self, now: Duration, cluster: &impl Cluster) -> Vec<Waiting> {
        if self.sending.is_some() {
            return Vec::new();
        }
        let held = self.silenced(cluster).into_iter().take_while(|(_, end)| *end > now);
        let held: Vec<Position> = held.map(|(held, _)| held.event.body.position).collect();
        let [_, between @ .., _] = &*held else { return Vec::new() };
        between.iter().filter_map(|at| self.events.remove(at)).collect()
    }

    /// The core rule: a member's turn comes after the queue has been quiet for one delay per member ahead of it.
    /// Returns `None` if `me` is not in the delivery order.
    pub(crate) fn turn(
        &self,
        me: MemberId,
        order: &[MemberId],
        delay: Duration,
        not_before: Duration,
    ) -> Option<Duration> {
        let ahead = self.members_ahead(me, order)?;
        Some(self.last_activity.max(not_before).saturating_add(delay * ahead as u32))
    }

    /// Counts the members before `me` in the order, plus the current worker.
    pub(crate) fn members_ahead(&self, me: MemberId, order: &[MemberId]) -> Option<usize> {
        let rank = order.iter().position(|id| *id == me)?;
        if self.worker == Some(me) {
            return Some(0);
        }
        Some(rank + usize::from(self.worker.is_some_and(|id| order[rank..].contains(&id))))
    }

    /// The worker, if it is another member and still in the order.
    pub(crate) fn other_worker(&self, me: MemberId, order: &[MemberId]) -> Option<MemberId> {
        self.worker.filter(|worker| *worker != me && order.contains(worker))
    }

    /// The delivery order of the oldest event.
    pub(crate) fn order(&self, cluster: &impl Cluster) -> Vec<MemberId> {
        self.events.values().next().map(|first| cluster.order(&first.event)).unwrap_or_default()
    }

    pub(crate) fn offer(&self, waiting: &Waiting) -> Message {
        let (event, handler) = (Arc::clone(&waiting.event), self.handler.clone());
        Message::Offer(Offer {
            event,
            handler,
            is_sending: self.sending.is_some_and(|it| !it.is_stopping),
        })
    }
}
