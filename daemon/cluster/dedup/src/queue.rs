//! A queue holds the events of one alert id that wait for one handler, oldest first.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, Position};
use model::{MemberId, Str};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_128;

use crate::message::{Message, Offer};
use crate::turns::{Cluster, Failures};

/// Identifies a queue on all members: a hash of topic, alert key, source, task version and handler.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueueId(pub u128);

impl QueueId {
    pub fn new(event: &Event, handler: &str) -> Self {
        let mut bytes = Vec::with_capacity(160);
        for text in [&*event.topic, &**event.body.key(), &**event.body.source.name(), handler] {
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
    /// The members that were offered events, and the position up to which each should still have
    /// them.
    pub(crate) offered: BTreeMap<MemberId, Position>,
    /// Events up to here were handed over, because this member is leaving.
    pub(crate) handed_over: Position,
    pub(crate) timer: Option<Duration>,
    pub(crate) failures: Failures,
    /// True if the receiver may have an open incident although the oldest event doesn't show that:
    /// an attempt got no response, or earlier events were dropped.
    pub(crate) may_be_open: bool,
}

/// An event in a queue.
#[derive(Clone, Debug)]
pub struct Waiting {
    pub event: Arc<Event>,
    pub since: Duration,
}

/// The event of a queue that is due next. When it is done, so are all earlier ones.
#[derive(Debug)]
pub struct Next {
    /// One of the waiting events, or an edited copy of one with the same position.
    pub event: Arc<Event>,
    /// The wait for this member's turn starts no earlier than this.
    pub not_before: Duration,
    /// True if the event counts as done at `not_before`, without being sent.
    pub is_skipped: bool,
    /// Other events that need not be kept.
    pub superseded: Vec<Position>,
}

/// The delivery that this member has in progress.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sending {
    pub(crate) position: Position,
    pub(crate) since: Duration,
    /// The earliest time at which any member could have sent the event.
    pub(crate) due_since: Duration,
    /// The time of the next progress message.
    pub(crate) progress_at: Duration,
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
            offered: BTreeMap::new(),
            handed_over: Position::FIRST,
            timer: None,
            failures: Failures::default(),
            may_be_open: false,
        }
    }

    /// The core rule: a member's turn comes after the queue has been quiet for one delay per member
    /// ahead of it. Returns `None` if `me` is not in the delivery order.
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
        self.events.values().next().map_or_default(|first| cluster.order(&first.event))
    }

    pub(crate) fn last_offered(&self, to: MemberId) -> Position {
        self.offered.get(&to).copied().unwrap_or(Position::FIRST)
    }

    /// Lets the events be offered again to the members that may lack them.
    pub(crate) fn forget_offers(&mut self, may_lack: impl Fn(MemberId) -> bool) {
        for (_, position) in self.offered.iter_mut().filter(|(member, _)| may_lack(**member)) {
            *position = Position::FIRST;
        }
    }

    pub(crate) fn offer(&self, waiting: &Waiting, is_sending: bool) -> Message {
        let event = Arc::clone(&waiting.event);
        Message::Offer(Offer { event, handler: self.handler.clone(), is_sending })
    }
}
