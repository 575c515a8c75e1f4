//! The path of an event: it is raised here or offered by another member, stored in its topic, queued for its handlers,
//! and published to other topics.

use std::sync::Arc;

use alert::{Event, HandlerName, Position};
use dedup::{Message, Offer, Offerer, QueueId};
use model::{MemberId, Str};
use notify::{DeliveryRecord, DeliveryState};

use super::handlers::{carried_by, name_of};
use super::states::{ok_without_texts, row_key};
use super::{Effect, Events};
use crate::output::{Output, Severity};
use crate::persist::Record;

impl Events {
    /// Raises an event of a local task.
    pub(crate) fn raise(&mut self, event: Event) {
        if self.order.is_ready_only_elsewhere(&event) {
            self.counters.warming_up += 1;
        } else {
            self.accept(event);
        }
    }

    /// Takes an event of a local task, `publish` or `aggregate`.
    pub(super) fn accept(&mut self, mut event: Event) {
        self.counters.raised += 1;
        self.counters.cut += u64::from(event.cut());
        self.place(&mut event);
        self.note_if_unconfirmed(&event);
        self.note_if_outdated(&event);
        let event = self.collect(event);
        let handlers = if event.body.quiet { Vec::new() } else { self.match_handlers(&event) };
        self.enqueue(&event, handlers, None);
        // Members that run the task raise the event themselves. The others need its state.
        for id in self.order.members.keys().filter(|id| **id != self.me) {
            let task = self.order.task(*id, &event.body.data.task);
            if task.is_none_or(|task| task.progress.is_taking_over) {
                self.effects
                    .push_back(Effect::PushState(*id, row_key(&event.topic, &event.body.id)));
            }
        }
        if !event.body.quiet {
            self.run_internal(&event);
        }
    }

    /// Queues an event for these handlers, and writes it to the journal. Returns the number of queues it was new to.
    pub(super) fn enqueue(
        &mut self,
        event: &Arc<Event>,
        mut handlers: Vec<Str>,
        from: Option<Offerer>,
    ) -> usize {
        let now = self.now.elapsed;
        handlers.retain(|handler| self.dedup.add(now, event, handler, from, &self.order));
        let (event, is_state, count) = (Arc::clone(event), self.persist_topics, handlers.len());
        if count > 0 || (is_state && from.is_none()) {
            self.effects.push_back(Effect::Write(Record::Event { event, handlers, is_state }));
        }
        count
    }

    /// Puts an event into the current round of its id. Its timestamp may belong to an event that is already done, after
    /// a restart or when data is written again. Only in a cluster does that mean that another member has sent it.
    fn place(&self, event: &mut Event) {
        let handlers = self.handlers.external(&event.topic);
        let done = handlers.map(|(id, _)| self.dedup.done(QueueId::of(event, id)));
        let last = done.fold(self.states.position(&event.topic, &event.body.id), Position::max);
        let mut position = event.body.position.in_round(last, self.now.wall);
        if position <= last && self.alone_from.is_some_and(|from| from <= self.now.elapsed) {
            position = last.next(event.body.time);
        }
        if position != event.body.position {
            Arc::make_mut(&mut event.body).position = position;
        }
    }

    /// An event that is not newer than the state of its id is not sent, although its task believes so. That matters if
    /// the levels differ, as when a task goes on from an old snapshot.
    fn note_if_outdated(&mut self, event: &Event) {
        let (topic, body) = (&event.topic, &event.body);
        let Some((position, level)) = self.states.version(topic, &body.id) else { return };
        if position < body.position || level == body.level || !self.is_running(&body.data.task) {
            return;
        }
        if self.topics.stored(topic, &body.id).is_none() {
            // The task reads the topics, which keep no OK state over a restart.
            let state = ok_without_texts(position, event.origin());
            self.topics.restore(topic, body.id.clone(), state);
        }
        self.output(Output::LevelsChanged(body.data.task.clone()));
    }

    pub(crate) fn handle_message(&mut self, from: MemberId, message: Message) {
        match message {
            Message::Progress(progress) => {
                self.record_done(from, progress.queue, progress.position);
                self.dedup.handle_progress(self.now.elapsed, progress, &self.order);
            }
            Message::Offer(offer) => self.handle_offer(from, offer),
        }
    }

    pub(crate) fn handle_offer(
        &mut self,
        member: MemberId,
        Offer { event, handler, is_sending }: Offer,
    ) {
        let from = Offerer { member, is_sending };
        let name = HandlerName { topic: event.topic.clone(), handler };
        if self.handlers.for_event(&name, &event).is_none() {
            // The handler was deleted, or belongs to a script that does not run here.
            return;
        }
        let is_new = self.states.position(&event.topic, &event.body.id) < event.body.position;
        let event = if is_new { self.collect(Event::clone(&event)) } else { event };
        self.counters.offered += self.enqueue(&event, vec![name.handler], Some(from)) as u64;
        if is_new {
            self.run_internal(&event);
        }
    }

    /// Stores an event as the state of its id, unless a later state, or another one of the same time, is already there.
    fn collect(&mut self, mut event: Event) -> Arc<Event> {
        let version = (event.body.position, event.body.level);
        let (topic, id) = (&event.topic, &event.body.id);
        let is_later = |(at, level)| at > version.0 || (at == version.0 && level != version.1);
        if self.states.version(topic, id).is_some_and(is_later) {
            event.previous =
                self.topics.level_of(topic, id).map(|(level, _)| level).unwrap_or_default();
            return Arc::new(event);
        }
        let collected = self.topics.collect(event);
        if collected.remembered {
            self.states.put(&collected.event.topic, &collected.event.body.id, version);
        }
        self.hide_unless_running(&collected.event.topic);
        collected.event
    }

    /// Runs the `publish` and `aggregate` handlers.
    fn run_internal(&mut self, event: &Arc<Event>) {
        let visit = |event: &Event| (QueueId::of(event, ""), event.body.time, event.body.level);
        let internal = self.handlers.of_topic(&event.topic).filter(|h| h.action().is_internal());
        for handler in internal.cloned().collect::<Vec<_>>() {
            self.published.insert(visit(event));
            let wants = handler.wants(event);
            self.counters.match_errors += u64::from(wants.is_err());
            if wants != Ok(true) {
                continue;
            }
            if let Some(aggregate) = self.handlers.aggregates.get_mut(&name_of(&handler)) {
                let before = aggregate.omitted();
                self.derived.extend(aggregate.collect(self.now.wall, event));
                self.counters.omitted += aggregate.omitted() - before;
                continue;
            }
            for target in handler.action().targets() {
                let event = event.published_to(target.into());
                match event.filter(|event| self.published.insert(visit(event))) {
                    Some(event) => self.derived.push_back(event),
                    None => self.counters.too_many_hops += 1,
                }
            }
        }
    }

    /// Returns the ids of the handlers that match an event, and records the event in the history.
    fn match_handlers(&mut self, event: &Event) -> Vec<Str> {
        let (mut matching, mut records) = (Vec::new(), Vec::new());
        let carried = carried_by(event);
        let carried = carried.iter().map(|(id, handler)| (id, handler));
        // The inline handlers that are loaded may belong to another node than the one whose alert ends.
        let external = self.handlers.external(&event.topic);
        let external = external
            .filter(|(id, _)| event.forced.is_none() || !self.handlers.is_inline(&event.topic, id));
        for (id, handler) in external.chain(carried) {
            let wants = handler.wants(event);
            if wants == Ok(true) {
                records.push(self.matched_record(event, id.clone()));
                matching.push(id.clone());
                continue;
            }
            if let Err(why) = &wants {
                self.counters.match_errors += 1;
                self.effects.push_back(Effect::Output(Output::log(
                    Severity::Error,
                    "failed to evaluate the match of a handler",
                    &[
                        ("topic", &event.topic),
                        ("handler", id),
                        ("event", &event.body.id),
                        ("reason", why),
                    ],
                )));
            }
            let filtered = self.new_record(event, id.clone(), DeliveryState::Filtered);
            records.push(DeliveryRecord { reason: wants.err().unwrap_or_default(), ..filtered });
        }
        self.record_raised(event, records);
        matching
    }
}
