//! The firing alerts that are about to be sent to a handler's new receiver.
//!
//! One `apply` can give a handler a new receiver and end an alert. Handlers change first, so these
//! alerts wait for a moment, and are dropped if they end in the meantime.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::{Event, Level, Position};
use dedup::QueueId;
use model::Str;
use rpc::RowKey;

use super::Events;
use super::farewells::GRACE;
use super::state_index::row_key;

/// By alert and position, the queue of each handler and the end of its wait.
#[derive(Debug, Default)]
pub(crate) struct Introductions(BTreeMap<RowKey, Vec<Introduction>>);

#[derive(Debug)]
struct Introduction {
    queue: QueueId,
    position: Position,
    until: Duration,
}

impl Introductions {
    /// Call this before the event is queued.
    pub(super) fn add(&mut self, now: Duration, event: &Event, handler: &Str) {
        let queue = QueueId::new(event, handler);
        let new = Introduction { queue, position: event.body.position, until: now + GRACE };
        self.0.entry(row_key(&event.topic, event.body.key())).or_default().push(new);
    }

    /// The earliest time at which an event may be sent, as far as introductions are concerned.
    pub(super) fn not_before(&self, event: &Event) -> Duration {
        if self.0.is_empty() || event.forced.is_some() {
            return Duration::ZERO;
        }
        let all = self.0.get(&row_key(&event.topic, event.body.key())).into_iter().flatten();
        let own = all.filter(|one| one.position == event.body.position);
        own.map(|one| one.until).max().unwrap_or_default()
    }

    /// An entry outlasts its wait, because the turns of the members count from its end.
    pub(super) fn forget_old(&mut self, now: Duration) {
        self.0.retain(|_, all| {
            all.retain(|one| now < one.until + Duration::from_mins(5));
            !all.is_empty()
        });
    }
}

impl Events {
    /// Call this when an event has become the state of its alert.
    pub(super) fn drop_introductions_ended_by(&mut self, event: &Event) {
        let introductions = &mut self.order.introductions.0;
        if introductions.is_empty() || event.body.level != Level::Ok {
            return;
        }
        let now = self.now.elapsed;
        let all = introductions.remove(&row_key(&event.topic, event.body.key()));
        for one in all.into_iter().flatten().filter(|one| now < one.until) {
            self.dedup.skip_event(now, one.queue, one.position, &self.order);
        }
    }
}
