//! Records in the history that a delivery fails, and takes that back when no retry will follow.
//!
//! The history has a row for each event, but a message of a handler with `notify` is composed anew
//! for each attempt. So an event that was news in one attempt may be missing from the next.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Event, HandlerName, Position, Report};
use dedup::QueueId;
use model::Str;
use notify::{DeliveryRecord, DeliveryState, Retry};

use super::Events;

const NO_LONGER_DUE: &str = "it was no longer due when the delivery was retried";

/// The messages whose news this member has recorded as failing.
#[derive(Default)]
pub(super) struct FailingMessages(BTreeMap<QueueId, FailingMessage>);

struct FailingMessage {
    handler: HandlerName,
    news: BTreeMap<EventKey, Arc<Event>>,
}

type EventKey = (Str, Position);

fn key_of(event: &Event) -> EventKey {
    (event.body.key().clone(), event.body.position)
}

impl FailingMessages {
    /// Call this when the history has the outcome of a message.
    pub(super) fn remove(&mut self, queue: QueueId) {
        self.0.remove(&queue);
    }

    pub(super) fn remove_handler(&mut self, name: &HandlerName) {
        self.0.retain(|_, message| message.handler != *name);
    }

    /// Returns the events among `news` that were not failing yet.
    fn add(
        &mut self,
        queue: QueueId,
        handler: &HandlerName,
        news: &[Arc<Event>],
    ) -> Vec<Arc<Event>> {
        let empty = || FailingMessage { handler: handler.clone(), news: BTreeMap::new() };
        let known = &mut self.0.entry(queue).or_insert_with(empty).news;
        let mut added = Vec::new();
        for event in news {
            if known.insert(key_of(event), Arc::clone(event)).is_none() {
                added.push(Arc::clone(event));
            }
        }
        added
    }

    /// Removes the events that match, and returns each with the id of its handler.
    fn extract(
        &mut self,
        queue: QueueId,
        matches: impl Fn(&EventKey) -> bool,
    ) -> Vec<(Str, Arc<Event>)> {
        let Some(FailingMessage { handler, news }) = self.0.get_mut(&queue) else {
            return Vec::new();
        };
        let extracted = news.extract_if(.., |key, _| matches(key));
        let extracted = extracted.map(|(_, event)| (handler.handler.clone(), event)).collect();
        if news.is_empty() {
            self.0.remove(&queue);
        }
        extracted
    }
}

impl Events {
    /// Records the first failure of each event in an attempt.
    pub(super) fn record_retry(&mut self, retry: Retry) {
        let Retry { handler, key, event, attempts, error } = retry;
        let queue = QueueId(key);
        let events = if event.group.is_some() {
            self.failing.add(queue, &handler, self.group_messages.attempted_news(queue))
        } else {
            Vec::from_iter((attempts == 1).then_some(event))
        };
        for event in events {
            let record = self.new_record(&event, handler.handler.clone(), DeliveryState::Failing);
            self.record(&event, DeliveryRecord { attempts, reason: error.clone(), ..record });
        }
    }

    /// Call this after a message was composed, or was found to have nothing to say.
    pub(super) fn record_dropped_news(&mut self, queue: QueueId) {
        if !self.failing.0.contains_key(&queue) {
            return;
        }
        let news = self.group_messages.attempted_news(queue);
        let news: BTreeSet<_> = news.iter().map(|event| key_of(event)).collect();
        for (handler, event) in self.failing.extract(queue, |key| !news.contains(key)) {
            self.record_no_longer_due(&event, handler);
        }
    }

    /// Call this for a new report, whose message another member may have sent.
    pub(super) fn record_reported_news(&mut self, queue: QueueId, report: &Report) {
        let is_covered = |(id, position): &EventKey| {
            report.alert(id).is_some_and(|alert| alert.position >= *position)
        };
        for (handler, event) in self.failing.extract(queue, is_covered) {
            let was_sent =
                report.alert(event.body.key()).is_some_and(|alert| alert.level == event.body.level);
            match report.senders.iter().max_by_key(|(_, at)| *at) {
                Some((sender, _)) if was_sent => {
                    let record = self.new_record(&event, handler, DeliveryState::Done);
                    let member = sender.to_string().into();
                    self.record(&event, DeliveryRecord { member, ..record });
                }
                _ => self.record_no_longer_due(&event, handler),
            }
        }
    }

    fn record_no_longer_due(&mut self, event: &Event, handler: Str) {
        let record = self.new_record(event, handler, DeliveryState::Unchanged);
        self.record(event, DeliveryRecord { reason: NO_LONGER_DUE.to_owned(), ..record });
    }
}
