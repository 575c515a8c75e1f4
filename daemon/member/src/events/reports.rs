//! Connects the handlers with `notify` to the rest of the member. `daemon/notify/REPORTS.md`
//! explains the design.
//!
//! When a message is due, each member queues a placeholder for it, and de-duplication picks the
//! sender as for any event. The sender composes the message anew for each attempt, and then shares
//! its report.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Body, Event, GroupKey, HandlerName, Level, Report, Source, Topics};
use dedup::QueueId;
use model::{Duration, MemberId, Str, Time};
use notify::{
    Acknowledgement, DeliveryRecord, DeliveryState, End, Facts, Finished, Message, Reporter,
    ReporterOutput, SavedAlert, WaitReason,
};

use super::states::{States, ok_without_texts, row_key};
use super::{Effect, Events};
use crate::persist::Record;

/// An acknowledgement whose alert no topic has is deleted after this time.
const ORPHAN_AGE: Duration = Duration::from_secs(24 * 3600);

/// A message that the receiver has refused is sent again after this time, or when its handler is
/// edited.
const REFUSAL_PAUSE: Duration = Duration::from_secs(60);

/// Maximum number of alerts that are remembered for having matched no handler.
const MAX_UNROUTED: usize = 10_000;

#[derive(Default)]
pub(super) struct DueMessages {
    /// The groups whose placeholders are queued.
    queued: BTreeMap<QueueId, GroupKey>,
    /// The message of the last attempt.
    attempted: BTreeMap<QueueId, Message>,
    /// The groups whose last message was refused. The history has only the first refusal.
    refused: BTreeSet<QueueId>,
}

impl Events {
    /// Gives an input to the reporter.
    pub(super) fn report<T>(&mut self, input: impl FnOnce(&mut Reporter, &Facts<'_>) -> T) -> T {
        let topics = self.topics.read();
        let facts = Facts {
            handlers: &self.handlers,
            inhibitions: &self.inhibitions,
            now: self.now.wall,
            silences: &self.order.silences,
            acknowledgements: &self.acknowledgements,
            state: &|topic, id| last_event(&topics, &self.states, topic, id),
        };
        input(&mut self.reporter, &facts)
    }

    pub(crate) fn wait_reason(&self, handler: &HandlerName, id: &Str) -> Option<WaitReason> {
        self.with_facts(|facts| self.reporter.wait_reason(facts, handler, id))
    }

    fn with_facts<T>(&self, read: impl FnOnce(&Facts<'_>) -> T) -> T {
        let topics = self.topics.read();
        let facts = Facts {
            handlers: &self.handlers,
            inhibitions: &self.inhibitions,
            now: self.now.wall,
            silences: &self.order.silences,
            acknowledgements: &self.acknowledgements,
            state: &|topic, id| last_event(&topics, &self.states, topic, id),
        };
        read(&facts)
    }

    /// Call this after the state of an id has changed.
    pub(super) fn state_changed(&mut self, topic: &Str, id: &Str) {
        let event = last_event(&self.topics.read(), &self.states, topic, id);
        if self.inhibitions.observe(topic, id, event.as_deref()) {
            self.reporter.inhibitions_changed(self.now.wall);
        }
        let is_unrouted =
            !self.unrouted.is_empty() && self.unrouted.contains(&(topic.clone(), id.clone()));
        if !self.reporter.watches(topic) && !is_unrouted {
            return;
        }
        match &event {
            Some(event) => {
                self.report(|reporter, facts| reporter.observe(facts, event));
            }
            None => self.reporter.forget(self.now.wall, topic, id),
        }
        if is_unrouted && !event.is_some_and(|event| notify::is_unrouted(&self.handlers, &event)) {
            self.unrouted.remove(&(topic.clone(), id.clone()));
        }
    }

    pub(super) fn note_if_unrouted(&mut self, event: &Event) {
        if event.changed()
            && self.unrouted.len() < MAX_UNROUTED
            && notify::is_unrouted(&self.handlers, event)
        {
            self.unrouted.insert((event.topic.clone(), event.body.id.clone()));
        }
    }

    /// Call this after a handler of the topic was set or removed.
    pub(super) fn handlers_changed(&mut self, topic: &Str) {
        let is_watched = self.reporter.set_handlers(self.now.wall, &self.handlers, topic);
        let unrouted = self.unrouted.iter().filter(|(of, _)| of == topic).map(|(_, id)| id.clone());
        let ids: Vec<Str> =
            if is_watched { self.states.ids_on(topic).collect() } else { unrouted.collect() };
        for id in ids {
            self.state_changed(topic, &id);
        }
    }

    /// Restores the reports and the timers. The handlers and the states must be loaded first.
    pub(super) fn restore_reports(
        &mut self,
        reports: Vec<Report>,
        unreported: impl Iterator<Item = SavedAlert>,
    ) {
        for cause in self.alerts_on(|alert| !alert.origin.inhibits.is_empty()) {
            let state = last_event(&self.topics.read(), &self.states, &cause.topic, &cause.id);
            self.inhibitions.observe(&cause.topic, &cause.id, state.as_deref());
        }
        for report in reports {
            self.reporter.merge(self.now.wall, report);
        }
        for saved in unreported {
            let (topic, id) = (saved.topic.clone(), saved.id.clone());
            let has_ended = saved.has_ended();
            self.reporter.restore(self.now.wall, saved);
            if !has_ended {
                self.state_changed(&topic, &id);
            }
        }
        for topic in self.states.topics(|topic| self.reporter.watches(topic)) {
            self.handlers_changed(&topic);
        }
    }

    pub(crate) fn set_acknowledgement(
        &mut self,
        alert: &Str,
        acknowledgement: Option<Acknowledgement>,
    ) {
        self.acknowledgements.set(alert, acknowledgement);
        self.reporter.reconsider(self.now.wall);
    }

    /// The ids of the acknowledged alerts that have ended or got worse.
    pub(crate) fn void_acknowledgements(&self) -> Vec<Str> {
        let topics = self.topics.read();
        let is_void = |it: &&Acknowledgement| {
            let states: Vec<_> =
                topics.names().filter_map(|topic| topics.alert(topic, &it.alert)).collect();
            let has_moved_on = states.iter().any(|state| state.time > it.event_time.min(it.at));
            let is_covered = states.iter().any(|state| it.covers(state));
            !is_covered && (has_moved_on || self.now.wall.since(it.at) > ORPHAN_AGE)
        };
        self.acknowledgements.iter().filter(is_void).map(|it| it.alert.clone()).collect()
    }

    pub(super) fn handle_reporter_output(&mut self, output: ReporterOutput) {
        match output {
            ReporterOutput::Save(saved) => {
                self.effects.push_back(Effect::Write(Record::Unreported(saved)));
            }
            ReporterOutput::NeverDue { handler, event } => {
                let record = self.new_record(&event, handler, DeliveryState::Unchanged);
                let reason = "it ended before a message was due".to_owned();
                self.record(&event, DeliveryRecord { reason, ..record });
            }
            ReporterOutput::Due { key, handler, group } => {
                let mut event = placeholder(&handler.topic, &group, self.now.wall);
                let queue = QueueId::of(&event, &handler.handler);
                // All members count the messages of a group alike.
                Arc::make_mut(&mut event.body).position = self.dedup.done(queue).next(Time(0));
                self.dedup.add(
                    self.now.elapsed,
                    &Arc::new(event),
                    &handler.handler,
                    None,
                    &self.order,
                );
                self.due_messages.queued.insert(queue, key);
                if self.dedup.waiting_in(queue).next().is_none() {
                    // Too many events are waiting.
                    self.queue_is_done(queue);
                }
            }
        }
    }

    /// The first state of an event at a handler with `notify`, for the history.
    pub(super) fn reported_record(&self, event: &Event, handler: Str) -> DeliveryRecord {
        let name = HandlerName { topic: event.topic.clone(), handler };
        let is_matched = self.with_facts(|facts| self.reporter.is_for(facts, &name, event));
        let is_on = is_matched && event.body.level != Level::Ok;
        // An event whose state came from another member first looks like a repeat of itself.
        let is_repeat = is_on && !event.changed() && !self.reporter.is_cause(&name, event);
        let (state, reason) = match self.wait_reason(&name, &event.body.id) {
            _ if is_repeat => (DeliveryState::Unchanged, String::new()),
            Some(WaitReason::Silenced(end)) => (DeliveryState::Silenced, format!("until {end}")),
            Some(WaitReason::Delivery) => (DeliveryState::Waiting, String::new()),
            Some(reason) => (DeliveryState::Waiting, reason.to_string()),
            None if !is_on && self.reporter.has_reported(&name, event) => {
                (DeliveryState::Waiting, String::new())
            }
            None if is_matched => (DeliveryState::Unchanged, String::new()),
            None => (DeliveryState::Filtered, String::new()),
        };
        DeliveryRecord { reason, ..self.new_record(event, name.handler, state) }
    }

    /// Replaces a placeholder by its message. Returns `None` if there is nothing to say any more.
    pub(super) fn compose(&mut self, queue: QueueId) -> Option<Arc<Event>> {
        let Some(&key) = self.due_messages.queued.get(&queue) else {
            // It was queued while the previous message was under way, and the report of that one
            // has settled it.
            self.dedup.withdraw_queue(self.now.elapsed, queue, &self.order);
            return None;
        };
        let Some(message) = self.report(|reporter, facts| reporter.compose(facts, key)) else {
            self.withdraw_message(queue);
            self.reporter.postpone(key, self.now.wall);
            return None;
        };
        let event = Arc::new(message.event.clone());
        self.due_messages.attempted.insert(queue, message);
        Some(event)
    }

    /// Call this before de-duplication learns that the delivery of a placeholder has ended.
    pub(super) fn message_finished(&mut self, finished: &Finished) {
        let queue = QueueId(finished.key);
        let Some(message) = self.due_messages.attempted.remove(&queue) else { return };
        let group = &message.event.body.id;
        let is_refused = matches!(finished.end, End::Refused(_));
        let was_refused = is_refused && !self.due_messages.refused.insert(queue);
        for event in message.news.iter().filter(|_| !was_refused) {
            let Some(mut record) = self.finished_record(event, finished) else { continue };
            if event.body.id != *group && record.reason.is_empty() {
                record.reason = format!("in the message {group}");
            }
            self.record(event, record);
        }
        if matches!(finished.end, End::Refused(_) | End::GivenUp(_)) {
            for event in &message.news {
                self.reporter.handle_failure(self.now.wall, &finished.handler, &event.body.id);
            }
        }
        let key = GroupKey::of(&finished.handler.topic, &finished.handler.handler, group);
        // Someone may repair the key or the address, so the message stays due.
        if is_refused && self.due_messages.queued.remove(&queue).is_some() {
            self.reporter.postpone(key, self.now.wall.plus(REFUSAL_PAUSE));
        }
        if finished.end != End::Delivered {
            return;
        }
        let after_last = self.reporter.report(key).map(|last| last.at.plus(Duration(1)));
        let mut report = message.report(after_last.unwrap_or_default().max(self.now.wall));
        report.add_sender(self.me, report.at);
        self.due_messages.queued.remove(&queue);
        self.merge_report(report);
        self.effects.push_back(Effect::PushReport(key));
        // A member that lacks these states would end the alerts.
        for member in self.order.members.keys().filter(|id| **id != self.me) {
            let keys = message.news.iter().map(|event| row_key(&event.topic, &event.body.id));
            self.effects.extend(keys.map(|key| Effect::PushState(*member, key)));
        }
    }

    /// Takes the report of any member, and drops the message that was due for its group.
    pub(crate) fn merge_report(&mut self, report: Report) {
        let queue =
            QueueId::of(&placeholder(&report.topic, &report.group, report.at), &report.handler);
        let key = report.group_key();
        if self.reporter.merge(self.now.wall, report) {
            let merged = self.reporter.report(key).expect("it was just merged").clone();
            self.effects.push_back(Effect::Write(Record::Report(merged)));
            self.due_messages.refused.remove(&queue);
            // The sender's progress may come later. It must not be taken for that of the next
            // message.
            let sent = self.dedup.waiting_in(queue).last().map(|it| it.event.body.position);
            if let Some(sent) = sent.filter(|_| self.due_messages.queued.contains_key(&queue)) {
                self.dedup.merge(self.now.elapsed, queue, sent, &self.order);
            }
            self.withdraw_message(queue);
        }
    }

    /// The placeholder in this queue is gone. If another member has sent the message, its report is
    /// on the way.
    pub(super) fn queue_is_done(&mut self, queue: QueueId) {
        if self.dedup.waiting_in(queue).next().is_none()
            && let Some(key) = self.due_messages.queued.remove(&queue)
        {
            let delay = Duration(self.delay_per_member.as_nanos() as i64);
            self.reporter.postpone(key, self.now.wall.plus(delay));
        }
    }

    /// No member is sending a message that is due here. In place of an offer, `to` gets the states
    /// that make it due.
    pub(super) fn offer_states(&mut self, to: MemberId, event: &Event, handler: &str) {
        let key = GroupKey::of(&event.topic, handler, &event.body.id);
        let keys = self.reporter.differences(key).into_iter().map(|id| row_key(&event.topic, &id));
        self.effects.extend(keys.map(|key| Effect::PushState(to, key)));
    }

    /// Gives up the last messages of handlers that were deleted a while ago.
    pub(crate) fn drop_deleted_handlers(&mut self) {
        for name in self.reporter.expire_deleted(self.now.wall) {
            self.remove_handler(&name);
        }
    }

    /// Call this when all queues have been dropped.
    pub(super) fn forget_due_messages(&mut self) {
        for key in std::mem::take(&mut self.due_messages).queued.into_values() {
            self.reporter.postpone(key, self.now.wall);
        }
    }

    fn withdraw_message(&mut self, queue: QueueId) {
        if self.due_messages.queued.remove(&queue).is_some() {
            self.dedup.withdraw_queue(self.now.elapsed, queue, &self.order);
        }
    }
}

/// Stands for the next message of a group in its queue.
fn placeholder(topic: &Str, group: &str, now: Time) -> Event {
    let body = Body {
        source: Source::Other("notify".into()),
        ..Body::of_rows(group, "", now, Vec::new())
    };
    Event { group: Some(Arc::default()), ..Event::new(topic.clone(), Arc::new(body)) }
}

/// The state of an id as an event. The texts of an OK state may have been forgotten.
fn last_event(topics: &Topics, states: &States, topic: &Str, id: &Str) -> Option<Arc<Event>> {
    let (position, level) = states.version(topic, id)?;
    let without_texts = || {
        let state = ok_without_texts(position, alert::EventOrigin::default());
        Arc::new(Event::of_state(topic.clone(), id.clone(), position, state))
    };
    topics.last_event(topic, id, position).or_else(|| (level == Level::Ok).then(without_texts))
}
