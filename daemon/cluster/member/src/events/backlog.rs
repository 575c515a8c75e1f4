//! Replaces a long backlog of one-off IDs by a summary, when its receiver returns.
//!
//! A rule that gives each event its own ID, as for lines of a log, never ends its alerts. They are
//! all still firing after an outage, so expiry keeps every one of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{Event, HandlerName, Insertions, Level};
use dedup::QueueId;
use model::Duration;
use notify::{DeliveryRecord, DeliveryState};

use super::Events;

/// A group of a rule with more overdue IDs than this gets a summary.
const MAX_SINGLE: usize = 100;

impl Events {
    /// Call this when the parked queues of a handler have expired, and are about to resume.
    pub(super) fn summarise_backlog(&mut self, handler: &HandlerName) {
        let mut by_group: BTreeMap<_, Vec<(QueueId, Arc<Event>)>> = BTreeMap::new();
        for queue in self.dedup.parked(handler).filter(|queue| self.dedup.is_overdue(*queue)) {
            let newest = self.dedup.waiting_in(queue).last().map(|pending| pending.event);
            let Some(event) = newest.filter(|event| self.is_one_off(event)) else { continue };
            let group = (event.body.source.clone(), event.body.data.group.clone());
            by_group.entry(group).or_default().push((queue, event));
        }

        for mut alerts in by_group.into_values().filter(|alerts| alerts.len() > MAX_SINGLE) {
            // All members choose the same alert to carry the summary: the newest of the worst.
            alerts.sort_by_key(|(queue, event)| (event.body.level, event.body.time, *queue));
            let (queue, carrier) = alerts.pop().expect("there are many");
            let summary = with_summary(&carrier, &alerts);
            self.dedup.replace(self.now.elapsed, queue, summary, &self.order);
            self.delivery.count_given_up(handler, alerts.len());
            for (queue, event) in alerts {
                let record =
                    self.new_record(&event, handler.handler.clone(), DeliveryState::GivenUp);
                let reason = format!("it was counted in the notification for {}", carrier.body.id);
                self.record(&event, DeliveryRecord { reason, ..record });
                self.dedup.skip(self.now.elapsed, queue, &self.order);
            }
        }
    }

    /// True if an event begins its alert, and no silence holds it back.
    fn is_one_off(&self, event: &Event) -> bool {
        event.group.is_none()
            && event.previous == Level::Ok
            && event.body.level != Level::Ok
            && self.order.silenced_until(event).is_none()
    }
}

fn with_summary(carrier: &Event, others: &[(QueueId, Arc<Event>)]) -> Event {
    let times = others.iter().map(|(_, event)| event.body.time.truncate(Duration::from_secs(1)));
    let first = times.clone().min().unwrap_or_default();
    let last = times.max().unwrap_or_default();
    let mut summary = carrier.clone();
    let body = Arc::make_mut(&mut summary.body);
    if body.has_plain_message() {
        body.insertions = Insertions::whole();
    }
    body.message = format!(
        "{} (and {} more alerts of this rule from {first} to {last}, which couldn't be delivered)",
        body.message,
        others.len()
    )
    .into();
    summary
}
