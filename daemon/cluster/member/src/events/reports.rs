//! Connects the handlers with `notify` to the rest of the member. `daemon/core/notify/REPORTS.md`
//! explains the design.
//!
//! When a message is due, each member queues a placeholder for it, and de-duplication picks the
//! sender as for any event. The sender composes the message anew for each attempt, and then shares
//! its report.

use std::sync::Arc;

use alert::{Body, Event, GroupKey, HandlerName, Level, Report, Source};
use dedup::QueueId;
use model::{MemberId, Str, Time};
use notify::{
    Acknowledgement, DeliveryRecord, DeliveryState, End, Finished, ReporterOutput, SavedAlert,
    WaitReason,
};

use super::group_messages::{Context, EndedMessage};
use super::state_index::row_key;
use super::{Effect, Events};
use crate::persist::Record;

impl Events {
    pub(crate) fn wait_reason(&self, handler: &HandlerName, id: &Str) -> Option<WaitReason> {
        let context = Context::new(self.now, &self.handlers, &self.states, &self.order);
        self.group_messages.wait_reason(context, handler, id)
    }

    pub(super) fn find_due_messages(&mut self) {
        if self.order.may_report() {
            for topic in std::mem::take(&mut self.unobserved) {
                self.observe_topic(&topic);
            }
            let context = Context::new(self.now, &self.handlers, &self.states, &self.order);
            self.group_messages.handle_timeout(context);
        }
    }

    /// Call this after the state of an id has changed.
    pub(super) fn state_changed(&mut self, topic: &Str, id: &Str) {
        let state = self.states.last_event(topic, id);
        self.follow_received(topic, id, state.as_deref());
        self.index_inhibitions(topic, id, state.as_deref());
        self.group_messages.follow_inhibitions(self.now.wall, &self.states);
        let is_unrouted = self.unrouted.contains(topic, id);
        if is_unrouted || self.group_messages.reporter().watches(topic) {
            let context = Context::new(self.now, &self.handlers, &self.states, &self.order);
            self.group_messages.observe(context, topic, id, state.as_ref());
        }
        if is_unrouted {
            self.unrouted.recheck(topic, id, state.as_deref(), &self.handlers);
        }
    }

    /// Call this after a handler of the topic was set or removed.
    pub(super) fn handlers_changed(&mut self, topic: &Str) {
        self.group_messages.set_handlers(self.now.wall, &self.handlers, topic);
        if self.order.may_report() {
            self.observe_topic(topic);
        } else {
            // A new handler would owe a message for each alert that has ended in this member's
            // absence.
            self.unobserved.insert(topic.clone());
        }
    }

    fn observe_topic(&mut self, topic: &Str) {
        let ids = if self.group_messages.reporter().watches(topic) {
            self.states.index().firing_ids(topic).collect()
        } else {
            self.unrouted.ids_in(topic)
        };
        for id in ids {
            self.state_changed(topic, &id);
        }
    }

    /// Restores the reports and the timers. The handlers must be loaded first. Returns the topic and
    /// the id of each alert whose timers run, for [`Self::observe_restored`].
    pub(super) fn restore_reports(
        &mut self,
        reports: Vec<Report>,
        unreported: impl Iterator<Item = SavedAlert>,
    ) -> Vec<(Str, Str)> {
        self.group_messages.restore(self.now.wall, reports);
        let mut waiting = Vec::new();
        for saved in unreported {
            if !saved.has_ended() {
                waiting.push((saved.topic.clone(), saved.id.clone()));
            }
            self.group_messages.restore_unreported(self.now.wall, saved);
        }
        waiting
    }

    /// Shows the restored states to the handlers. All timers must be restored first: a state goes
    /// to every handler of its topic, and one that has no timers for it starts and saves new ones.
    pub(super) fn observe_restored(&mut self, waiting: Vec<(Str, Str)>) {
        for (topic, id) in waiting {
            self.state_changed(&topic, &id);
        }
        for topic in
            self.states.index().topics(|topic| self.group_messages.reporter().watches(topic))
        {
            self.observe_topic(&topic);
        }
    }

    pub(crate) fn set_acknowledgement(
        &mut self,
        alert: &Str,
        acknowledgement: Option<Acknowledgement>,
    ) {
        self.group_messages.set_acknowledgement(self.now.wall, alert, acknowledgement);
    }

    /// The ids of the acknowledged alerts that have ended or got worse.
    pub(crate) fn void_acknowledgements(&self, now: Time) -> Vec<Str> {
        self.group_messages.void_acknowledgements(now, &self.states.topics())
    }

    pub(super) fn handle_reporter_output(&mut self, output: ReporterOutput) {
        match output {
            ReporterOutput::Save(saved) => {
                self.effects.push_back(Effect::Write(Record::unreported(saved)));
            }
            ReporterOutput::NeverDue { handler, event } => {
                let record = self.new_record(&event, handler, DeliveryState::Unchanged);
                let reason = "it ended before a message was due".to_owned();
                self.record(&event, DeliveryRecord { reason, ..record });
            }
            ReporterOutput::Due { key, handler, group } => {
                let mut event = placeholder(&handler.topic, &group, self.now.wall);
                let queue = QueueId::new(&event, &handler.handler);
                if self.dedup.waiting_in(queue).any(|pending| pending.event.farewell().is_some()) {
                    // The farewell's report decides what the message has to say.
                    self.group_messages.note_queued(queue, key);
                    self.group_messages.await_report(self.now.wall, queue);
                    return;
                }
                // All members count the messages of a group alike.
                Arc::make_mut(&mut event.body).position = self.dedup.done(queue).next(Time(0));
                self.dedup.add(
                    self.now.elapsed,
                    &Arc::new(event),
                    &handler.handler,
                    None,
                    &self.order,
                );
                self.group_messages.note_queued(queue, key);
            }
        }
    }

    /// The first state of an event at a handler with `notify`, for the history.
    pub(super) fn reported_record(&self, event: &Event, handler: Str) -> DeliveryRecord {
        let name = HandlerName { topic: event.topic.clone(), handler };
        let context = Context::new(self.now, &self.handlers, &self.states, &self.order);
        let is_matched = self.group_messages.is_for(context, &name, event);
        let is_firing = is_matched && event.body.level != Level::Ok;
        // An event whose state came from another member first looks like a repeat of itself.
        let is_repeat =
            is_firing && !event.changed() && !self.group_messages.reporter().is_cause(&name, event);
        let (state, reason) = match self.wait_reason(&name, event.body.key()) {
            _ if is_repeat => (DeliveryState::Unchanged, String::new()),
            Some(WaitReason::Silenced(end)) => (DeliveryState::Silenced, format!("until {end}")),
            Some(WaitReason::Delivery) => (DeliveryState::Waiting, String::new()),
            Some(reason) => (DeliveryState::Waiting, reason.to_string()),
            None if !is_firing && self.group_messages.reporter().has_reported(&name, event) => {
                (DeliveryState::Waiting, String::new())
            }
            None if is_matched => (DeliveryState::Unchanged, String::new()),
            None => (DeliveryState::Filtered, String::new()),
        };
        DeliveryRecord { reason, ..self.new_record(event, name.handler, state) }
    }

    /// Replaces a placeholder by its message. Returns `None` if there is nothing to say any more.
    pub(super) fn compose(&mut self, queue: QueueId) -> Option<Arc<Event>> {
        let context = Context::new(self.now, &self.handlers, &self.states, &self.order);
        let doubt = self.group_messages.doubt_of(queue).cloned();
        let message = self.group_messages.compose(context, queue);
        self.record_dropped_news(queue);
        if message.is_none() {
            self.dedup.withdraw_queue(self.now.elapsed, queue, &self.order);
            // An attempt that got no response may have opened incidents, which must then end.
            if let Some(doubt) = doubt {
                self.effects.push_back(Effect::PushReport(doubt.group_key()));
                self.merge_report(doubt);
            }
        }
        message
    }

    /// Call this before de-duplication learns that the delivery of a placeholder has ended.
    pub(super) fn message_finished(&mut self, finished: &Finished) {
        let handler = self.handlers.for_event(&finished.handler, &finished.event);
        let is_final = handler.is_some_and(|handler| handler.is_rejection_final());
        let Some(ended) = self.group_messages.finish(self.now.wall, self.me, finished, is_final)
        else {
            return;
        };
        let EndedMessage { message, is_refused_again, report } = ended;
        let group = message.event.body.key();
        if !matches!(finished.end, End::Cancelled | End::Postponed { .. }) {
            self.failing.remove(QueueId(finished.key));
        }
        // The history gets only the first refusal.
        if !is_refused_again {
            for event in &message.news {
                let Some(mut record) = self.finished_record(event, finished) else { continue };
                if event.body.key() != group && record.reason.is_empty() {
                    record = record.in_group(group);
                }
                self.record(event, record);
            }
        }
        if message.news.is_empty() {
            self.record_reminder(finished, &message.event.body.id);
        }
        let Some(report) = report else { return };
        let key = GroupKey::new(&finished.handler.topic, &finished.handler.handler, group);
        self.merge_report(report);
        self.effects.push_back(Effect::PushReport(key));
        // A member that lacks these states would end the alerts.
        for member in self.order.peers() {
            let keys = message.news.iter().map(|event| row_key(&event.topic, event.body.key()));
            self.effects.extend(keys.map(|key| Effect::PushState(member, key)));
        }
    }

    /// Takes the report of any member, and drops the message that was due for its group.
    pub(crate) fn merge_report(&mut self, report: Report) {
        let queue =
            QueueId::new(&placeholder(&report.topic, &report.group, report.at), &report.handler);
        let was_queued = self.group_messages.is_queued(queue);
        let Some(merged) = self.group_messages.merge_report(self.now.wall, queue, report) else {
            return;
        };
        self.record_sent_by_other(&merged);
        self.record_reported_news(queue, &merged);
        self.effects.push_back(Effect::Write(Record::Report(merged)));
        if !was_queued {
            return;
        }
        // The sender's progress may come later. It must not be taken for that of the next message.
        let sent = self.dedup.waiting_in(queue).last().map(|pending| pending.event.body.position);
        if let Some(sent) = sent {
            self.dedup.merge(self.now.elapsed, queue, sent, &self.order);
        }
        self.dedup.withdraw_queue(self.now.elapsed, queue, &self.order);
    }

    /// Notes that the receiver may not have what a group's report says, so that it's sent again.
    pub(super) fn doubt_report(&mut self, key: GroupKey) {
        let Some(known) = self.group_messages.reporter().report(key) else { return };
        let next = known.followed_by(self.now.wall, known.alerts.iter().cloned());
        self.merge_report(Report { is_uncertain: true, ..next });
        self.effects.push_back(Effect::PushReport(key));
    }

    /// Call this when a queue may have lost its placeholder.
    pub(super) fn queue_is_done(&mut self, queue: QueueId) {
        if self.dedup.waiting_in(queue).next().is_none() {
            self.group_messages.await_report(self.now.wall, queue);
        }
    }

    /// Replaces the offer of a placeholder: `to` gets the states that make the message due.
    pub(super) fn offer_states(&mut self, to: MemberId, event: &Event, handler: &str) {
        let key = GroupKey::new(&event.topic, handler, event.body.key());
        let keys = self
            .group_messages
            .reporter()
            .differences(key)
            .into_iter()
            .map(|id| row_key(&event.topic, &id));
        self.effects.extend(keys.map(|key| Effect::PushState(to, key)));
    }
}

/// Stands for the next message of a group in its queue.
pub(super) fn placeholder(topic: &Str, group: &str, now: Time) -> Event {
    let body = Body {
        source: Source::Other("notify".into()),
        ..Body::from_rows(group, "", now, Vec::new())
    };
    Event { group: Some(Arc::default()), ..Event::new(topic.clone(), Arc::new(body)) }
}
