//! Sends the newest event of an id again if this member may have delivered an older one after it.
//!
//! That happens when a request that was stuck in the network goes through after all, in a partition, where both sides
//! send, and when a member starts with old events and cannot sync.

use std::collections::BTreeMap;
use std::ops::RangeBounds;
use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Data, Details, Event, EventState, Series};
use dedup::QueueId;
use model::{Fields, Str, Time};
use rpc::RowKey;

use super::Events;
use super::states::row_key;

/// Maximum number of deliveries that are remembered.
const MAX_DELIVERIES: usize = 10_000;
/// After a member has returned, it has the states of the others within this time.
const SYNC_TIME: Duration = Duration::from_mins(1);

/// The last deliveries that this member made without knowing what the others had sent.
#[derive(Debug, Default)]
pub(super) struct LateDeliveries {
    /// Each event and the time of its delivery, by its id in a topic, and handler.
    events: BTreeMap<(RowKey, Str), (Arc<Event>, Time)>,
    /// Deliveries are remembered until then, and while the member is out of touch.
    until: Duration,
    /// A sync has succeeded since the member started.
    has_synced: bool,
    /// None has succeeded since `until` was set.
    lacks_sync: bool,
}

impl LateDeliveries {
    pub(super) fn keep_until_synced(&mut self, now: Duration) {
        self.until = now + SYNC_TIME;
        self.lacks_sync = true;
    }
}

impl Events {
    /// Call this before de-duplication learns of the delivery.
    pub(super) fn note_if_late(&mut self, event: &Arc<Event>, handler: &Str) {
        let is_overtaken = self.dedup.done(QueueId::of(event, handler)) > event.body.position;
        if is_overtaken {
            self.late.keep_until_synced(self.now.elapsed);
        } else if !self.is_out_of_touch() && self.late.until <= self.now.elapsed {
            return self.late.events.clear();
        }
        if self.late.events.len() >= MAX_DELIVERIES {
            self.late.events.pop_first();
        }
        let key = row_key(&event.topic, &event.body.id);
        self.late.events.insert((key, handler.clone()), (Arc::clone(event), self.now.wall));
    }

    /// An event that is raised here after a sync is sent after this member's earlier deliveries.
    /// Its time cannot tell that, because its points may have waited.
    pub(super) fn forget_late_before(&mut self, event: &Event) {
        if self.late.events.is_empty() || self.late.lacks_sync || self.is_out_of_touch() {
            return;
        }
        let key = row_key(&event.topic, &event.body.id);
        let of_id = (key, Str::default())..(key + 1, Str::default());
        let position = event.body.position;
        let older = self.late.events.extract_if(of_id, |_, (old, _)| old.body.position < position);
        older.for_each(drop);
    }

    fn is_out_of_touch(&self) -> bool {
        let awaits_sync = !self.late.has_synced && self.alone_from.is_none();
        awaits_sync || self.order.unconfirmed.is_cut_off()
    }

    /// Call this when a delivery has ended, or another member's state has been merged.
    pub(super) fn resend_if_overtaken(&mut self, topic: &str, id: &str) {
        if !self.late.events.is_empty() {
            let key = row_key(topic, id);
            self.resend_overtaken_in((key, Str::default())..(key + 1, Str::default()));
        }
    }

    /// A sync may have shown that the newest event of an id was sent by another member.
    pub(crate) fn sync_succeeded(&mut self) {
        self.late.has_synced = true;
        self.late.lacks_sync = false;
        self.resend_overtaken_in(..);
    }

    fn resend_overtaken_in(&mut self, range: impl RangeBounds<(RowKey, Str)>) {
        let overtaken = self.late.events.extract_if(range, |(_, handler), (old, _)| {
            let Some(newest) = self.states.version(&old.topic, &old.body.id) else { return false };
            // A newer event that is still pending may yet be sent from here.
            let is_done = self.dedup.done(QueueId::of(old, handler)) >= newest.0;
            is_done && newest.1 != old.body.level && newest > (old.body.position, old.body.level)
        });
        for ((_, handler), (old, delivered)) in overtaken.collect::<Vec<_>>() {
            let Some(state) = self.topics.read().stored(&old.topic, &old.body.id) else { continue };
            if state.time <= delivered {
                let done = self.dedup.done(QueueId::of(&old, &handler));
                let body = Body { position: done.next(done.time), ..repeat(&old.body, state) };
                let previous = old.body.level;
                let body = Arc::new(body);
                self.enqueue(
                    &Arc::new(Event { previous, body, ..Event::clone(&old) }),
                    vec![handler],
                    None,
                );
            }
        }
    }
}

/// Builds the event that a state came from. A state has no fields, and those of the old event would mislead.
fn repeat(old: &Body, state: EventState) -> Body {
    let EventState { time, level, message, details, duration, .. } = state;
    let data = Data { fields: Fields::default(), series: Series::Point, ..old.data.clone() };
    Body { message, details: Details::of_text(details), time, duration, level, data, ..old.clone() }
}
