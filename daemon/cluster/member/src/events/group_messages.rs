//! The messages of the handlers with `notify`: what makes them due, and which are under way.
//!
//! Invariants: the [`Reporter`] learns of every change of an inhibition or an acknowledgement. A
//! group whose message it has called due stays queued until a report of the group arrives, or until
//! the reporter is told when to consider the group again. So no due message is forgotten.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

use alert::{Event, Farewell, GroupKey, HandlerName, Report, Topics};
use dedup::QueueId;
use model::{Duration, MemberId, Str, Time};
use notify::{
    Acknowledgement, Acknowledgements, End, Facts, Finished, Handler, Handlers, Message, Policy,
    Reporter, ReporterOutput, SavedAlert, WaitReason,
};

use super::delivery_order::DeliveryOrder;
use super::states::States;
use crate::config::Config;
use crate::input::Now;

/// An acknowledgement whose alert no topic has is deleted after this time.
const ORPHAN_AGE: Duration = Duration::from_secs(24 * 3600);
/// A message that the receiver has refused is sent again after this time, or when its handler is
/// edited.
const REFUSAL_BACK_OFF: Duration = Duration::from_secs(60);

pub(crate) struct GroupMessages {
    reporter: Reporter,
    /// The [`alert::Inhibitions::version`] that the reporter was last told of.
    inhibitions_version: u64,
    acknowledgements: Acknowledgements,
    /// The groups whose placeholders are queued.
    queued: BTreeMap<QueueId, GroupKey>,
    /// The message of the last attempt from each queue, until its delivery ends.
    attempted: BTreeMap<QueueId, Message>,
    /// What a receiver may have after an attempt that got no response, until the group's next report.
    /// Such a report counts only after a restart or a change of the handler, which end the retries.
    doubts: BTreeMap<GroupKey, Report>,
    /// The queues whose last message was refused.
    refused: BTreeSet<QueueId>,
    /// How long a group waits for the report of a message that another member has sent.
    report_wait: Duration,
}

/// The [`Facts`] that belong to other parts of the member.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    now: Now,
    handlers: &'a Handlers,
    states: &'a States,
    order: &'a DeliveryOrder,
}

impl<'a> Context<'a> {
    pub(super) fn new(
        now: Now,
        handlers: &'a Handlers,
        states: &'a States,
        order: &'a DeliveryOrder,
    ) -> Self {
        Self { now, handlers, states, order }
    }

    fn with_facts<T>(
        self,
        acknowledgements: &Acknowledgements,
        read: impl FnOnce(&Facts<'_>) -> T,
    ) -> T {
        let topics = self.states.topics();
        read(&Facts {
            handlers: self.handlers,
            inhibitions: topics.inhibitions(),
            inhibition_rules: &self.order.inhibition_rules,
            now: self.now.wall,
            silences: &self.order.silences,
            acknowledgements,
            state: &|topic, id| self.states.last_event(topic, id),
            catch_up_deadline: &|task| self.order.catch_up_wait.deadline(self.now, task),
        })
    }
}

/// A message whose delivery by this member has ended.
pub(super) struct EndedMessage {
    pub(super) message: Message,
    /// True if the receiver has refused both this message and an earlier one since the last report.
    pub(super) is_refused_again: bool,
    /// Set if the message was delivered, or rejected for good. The caller must merge it.
    pub(super) report: Option<Report>,
}

impl GroupMessages {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            reporter: Reporter::new(config.time_zone.clone()),
            inhibitions_version: 0,
            acknowledgements: Acknowledgements::default(),
            queued: BTreeMap::new(),
            attempted: BTreeMap::new(),
            doubts: BTreeMap::new(),
            refused: BTreeSet::new(),
            report_wait: Duration(config.delay_per_member.as_nanos() as i64),
        }
    }

    pub(crate) fn reporter(&self) -> &Reporter {
        &self.reporter
    }

    pub(crate) fn acknowledgements(&self) -> &Acknowledgements {
        &self.acknowledgements
    }

    pub(super) fn wait_reason(
        &self,
        context: Context<'_>,
        handler: &HandlerName,
        id: &Str,
    ) -> Option<WaitReason> {
        context.with_facts(&self.acknowledgements, |facts| {
            self.reporter.wait_reason(facts, handler, id)
        })
    }

    /// See [`Reporter::is_for`].
    pub(super) fn is_for(
        &self,
        context: Context<'_>,
        handler: &HandlerName,
        event: &Event,
    ) -> bool {
        context
            .with_facts(&self.acknowledgements, |facts| self.reporter.is_for(facts, handler, event))
    }

    /// The ids of the acknowledged alerts that have ended or got worse.
    pub(super) fn void_acknowledgements(&self, now: Time, topics: &Topics) -> Vec<Str> {
        let is_void = |ack: &&Acknowledgement| {
            let states: Vec<_> =
                topics.names().flat_map(|topic| topics.alerts_with_id(topic, &ack.alert)).collect();
            let has_moved_on = states.iter().any(|state| state.time > ack.event_time.min(ack.at));
            let is_covered = states.iter().any(|state| ack.covers(state));
            !is_covered && (has_moved_on || now.since(ack.at) > ORPHAN_AGE)
        };
        self.acknowledgements.iter().filter(is_void).map(|ack| ack.alert.clone()).collect()
    }

    // Changes that can make a message due.

    /// Tells the reporter if the states have changed which alerts are inhibited.
    pub(super) fn follow_inhibitions(&mut self, now: Time, states: &States) {
        let version = states.topics().inhibitions().version();
        if version != self.inhibitions_version {
            self.inhibitions_version = version;
            self.reporter.inhibitions_changed(now);
        }
    }

    /// See [`Reporter::inhibition_changed`].
    pub(super) fn inhibition_changed(&mut self, now: Time, topic: &str, id: &str) {
        self.reporter.inhibition_changed(now, topic, id);
    }

    /// Passes the new `state` of an id to the handlers of its topic.
    pub(super) fn observe(
        &mut self,
        context: Context<'_>,
        topic: &Str,
        id: &Str,
        state: Option<&Arc<Event>>,
    ) {
        match state {
            Some(event) => context.with_facts(&self.acknowledgements, |facts| {
                self.reporter.observe(facts, event);
            }),
            None => self.reporter.forget(context.now.wall, topic, id),
        }
    }

    pub(super) fn set_acknowledgement(
        &mut self,
        now: Time,
        alert: &Str,
        acknowledgement: Option<Acknowledgement>,
    ) {
        self.acknowledgements.set(alert, acknowledgement);
        self.reporter.reconsider(now);
    }

    pub(super) fn silences_changed(&mut self, now: Time) {
        self.reporter.reconsider(now);
    }

    pub(super) fn topic_deleted(&mut self, now: Time, topic: &Str) {
        self.reporter.topic_deleted(now, topic);
    }

    /// See [`Reporter::set_handlers`].
    pub(super) fn set_handlers(&mut self, now: Time, handlers: &Handlers, topic: &Str) {
        self.reporter.set_handlers(now, handlers, topic);
    }

    /// See [`Reporter::await_farewell`]. The farewell takes the place of a message that is queued.
    pub(super) fn await_farewell(&mut self, now: Time, queue: QueueId, key: GroupKey) {
        self.await_report(now, queue);
        self.reporter.await_farewell(now, key);
    }

    /// Lets the next message of a group follow its farewell at once.
    pub(super) fn farewell_ended(&mut self, now: Time, key: GroupKey) {
        self.reporter.postpone(key, now);
    }

    /// See [`Reporter::compose_farewell`].
    pub(super) fn compose_farewell(
        &self,
        context: Context<'_>,
        key: GroupKey,
        policy: &Policy,
        farewell: Farewell,
    ) -> Option<Event> {
        context.with_facts(&self.acknowledgements, |facts| {
            self.reporter.compose_farewell(facts, key, policy, farewell)
        })
    }

    /// See [`notify::kept_open_by`].
    pub(super) fn kept_open_by(
        &self,
        context: Context<'_>,
        sender: &Handler,
        end: &Event,
        has_left: bool,
    ) -> Option<HandlerName> {
        context.with_facts(&self.acknowledgements, |facts| {
            let other = notify::kept_open_by(facts, &self.reporter, sender, end, has_left)?;
            Some(other.name())
        })
    }

    /// Notes that a handler could not deliver an alert, so that a fallback can take it.
    pub(super) fn handle_failure(&mut self, now: Time, handler: &HandlerName, id: &Str) {
        self.reporter.handle_failure(now, handler, id);
    }

    /// See [`Reporter::forget_missed`].
    pub(super) fn forget_missed(
        &mut self,
        now: Time,
        key: GroupKey,
        due: &RangeInclusive<Time>,
    ) -> bool {
        self.reporter.forget_missed(now, key, due)
    }

    pub(super) fn restore(&mut self, now: Time, reports: Vec<Report>) {
        for report in reports {
            self.reporter.merge(now, report);
        }
    }

    pub(super) fn restore_unreported(&mut self, now: Time, saved: SavedAlert) {
        self.reporter.restore(now, saved);
    }

    pub(super) fn handle_timeout(&mut self, context: Context<'_>) {
        context.with_facts(&self.acknowledgements, |facts| {
            self.reporter.handle_timeout(facts);
        });
    }

    /// Answer each [`ReporterOutput::Due`] with [`GroupMessages::note_queued`].
    pub(super) fn poll_output(&mut self) -> Option<ReporterOutput> {
        self.reporter.poll_output()
    }

    // The way of a message that is due.

    pub(super) fn note_queued(&mut self, queue: QueueId, key: GroupKey) {
        self.queued.insert(queue, key);
    }

    pub(super) fn is_queued(&self, queue: QueueId) -> bool {
        self.queued.contains_key(&queue)
    }

    /// Composes the message for an attempt. Returns `None` if there is nothing to say any more.
    pub(super) fn compose(&mut self, context: Context<'_>, queue: QueueId) -> Option<Arc<Event>> {
        // A placeholder that was queued while the previous message was under way has no group
        // here, because the report of that message has settled it.
        let key = *self.queued.get(&queue)?;
        let message =
            context.with_facts(&self.acknowledgements, |facts| self.reporter.compose(facts, key));
        let Some(message) = message else {
            self.attempted.remove(&queue);
            self.postpone(queue, context.now.wall);
            return None;
        };
        let event = Arc::new(message.event.clone());
        self.attempted.insert(queue, message);
        Some(event)
    }

    /// Call this when the last attempt from a queue got no response. Returns a report to save, if
    /// that is news.
    pub(super) fn note_unanswered(&mut self, now: Time, queue: QueueId) -> Option<Report> {
        let mut doubt = self.reporter.doubtful_report(now, self.attempted.get(&queue)?);
        let key = doubt.group_key();
        if let Some(earlier) = self.doubts.get(&key) {
            if doubt.alerts.iter().all(|alert| earlier.alert(&alert.id).is_some()) {
                return None;
            }
            doubt.at = earlier.at.plus(Duration(1));
        }
        self.doubts.insert(key, doubt.clone());
        Some(doubt)
    }

    pub(super) fn doubt(&self, key: GroupKey) -> Option<&Report> {
        self.doubts.get(&key)
    }

    /// The doubt about the group whose message is in this queue.
    pub(super) fn doubt_of(&self, queue: QueueId) -> Option<&Report> {
        self.doubt(*self.queued.get(&queue)?)
    }

    pub(super) fn take_doubts(&mut self, name: &HandlerName) -> Vec<Report> {
        let taken = self.doubts.extract_if(.., |_, doubt| doubt.handler_name() == *name);
        taken.map(|(_, doubt)| doubt).collect()
    }

    /// See [`Reporter::settle`].
    pub(super) fn settle(&mut self, now: Time, name: &HandlerName, until: Time) {
        self.reporter.settle(now, name, until);
    }

    /// The queues whose messages this member has tried to send, and not yet finished.
    pub(super) fn attempted_queues(&self) -> Vec<QueueId> {
        self.attempted.keys().copied().collect()
    }

    /// The news in the last attempt from a queue.
    pub(super) fn attempted_news(&self, queue: QueueId) -> &[Arc<Event>] {
        self.attempted.get(&queue).map_or(&[], |message| &message.news)
    }

    /// Ends the delivery of a placeholder by `me`. Returns `None` if no attempt was made.
    pub(super) fn finish(
        &mut self,
        now: Time,
        me: MemberId,
        finished: &Finished,
        is_rejection_final: bool,
    ) -> Option<EndedMessage> {
        let Finished { handler, end, .. } = finished;
        let queue = QueueId(finished.key);
        let message = self.attempted.remove(&queue)?;
        if matches!(end, End::Refused(_) | End::GivenUp(_) | End::Postponed { .. }) {
            for event in &message.news {
                self.handle_failure(now, handler, event.body.key());
            }
        }
        let mut ended = EndedMessage { message, is_refused_again: false, report: None };
        match end {
            End::Refused(_) if !is_rejection_final => {
                ended.is_refused_again = self.refused.contains(&queue);
                self.refused.insert(queue);
                // The next message may have other content, or someone may repair the template.
                self.postpone(queue, now.plus(REFUSAL_BACK_OFF));
            }
            End::Delivered | End::Refused(_) | End::Skipped(_) => {
                let key =
                    GroupKey::new(&handler.topic, &handler.handler, ended.message.event.body.key());
                let after_last = self.reporter.report(key).map(|last| last.at.plus(Duration(1)));
                let mut report = ended.message.report(after_last.unwrap_or_default().max(now));
                report.add_sender(me, report.at);
                ended.report = Some(report);
                self.queued.remove(&queue);
            }
            End::GivenUp(_) | End::Postponed { .. } | End::Cancelled => {}
        }
        Some(ended)
    }

    /// Merges a report of the group with this queue. If the report is news, it settles the queued
    /// message, and the result of the merge is returned.
    pub(super) fn merge_report(
        &mut self,
        now: Time,
        queue: QueueId,
        report: Report,
    ) -> Option<Report> {
        let key = report.group_key();
        let is_news = self.reporter.merge(now, report);
        if !is_news {
            return None;
        }
        self.doubts.remove(&key);
        self.refused.remove(&queue);
        self.queued.remove(&queue);
        Some(self.reporter.report(key).expect("it was just merged").clone())
    }

    /// Call this when the placeholder in a queue is gone. If another member has sent the message,
    /// its report is on the way.
    pub(super) fn await_report(&mut self, now: Time, queue: QueueId) {
        self.postpone(queue, now.plus(self.report_wait));
    }

    /// Call this when all queues have been dropped.
    pub(super) fn forget_queues(&mut self, now: Time) {
        self.attempted.clear();
        self.doubts.clear();
        self.refused.clear();
        for key in std::mem::take(&mut self.queued).into_values() {
            self.reporter.postpone(key, now);
        }
    }

    /// See [`Reporter::attempt_acknowledgement`].
    pub(super) fn attempt_acknowledgement(
        &mut self,
        context: Context<'_>,
        key: GroupKey,
    ) -> Option<Arc<Event>> {
        context.with_facts(&self.acknowledgements, |facts| {
            self.reporter.attempt_acknowledgement(facts, key)
        })
    }

    /// See [`Reporter::finish_acknowledgement`].
    pub(super) fn finish_acknowledgement(&mut self, key: GroupKey) {
        self.reporter.finish_acknowledgement(key);
    }

    /// Gives a queued group back to the reporter, which considers it again at that time.
    fn postpone(&mut self, queue: QueueId, until: Time) {
        if let Some(key) = self.queued.remove(&queue) {
            self.reporter.postpone(key, until);
        }
    }
}
