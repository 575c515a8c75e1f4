//! The path of an event: it is raised here or offered by another member, stored in its topic,
//! queued for its handlers, and published to other topics.

use std::sync::Arc;

use alert::{Body, Event, HandlerName, Level, Position, Reading};
use dedup::{Message, Offer, Offerer, QueueId, Resumption};
use model::{MemberId, Str, Time};
use notify::{DeliveryRecord, DeliveryState, Route, Unpublished, Verdict};

use super::state_index::row_key;
use super::{Effect, Events};
use crate::output::{Output, Severity};
use crate::persist::Record;

impl Events {
    /// Takes an event or a refresh of a local task.
    pub(crate) fn raise(&mut self, event: Event) {
        let Some(mut event) = self.hold_undecided(event) else { return };
        self.assign_key(&mut event);
        if self.order.is_ready_only_elsewhere(&event) {
            self.counters.warming_up += u64::from(!event.is_refresh);
        } else if event.is_refresh {
            self.refresh(&event);
        } else if !self.tasks.is_left_behind(&event.body.data.task) {
            self.accept(event);
        }
    }

    /// Takes an event of a local task, `publish` or `aggregate`.
    pub(super) fn accept(&mut self, mut event: Event) {
        self.counters.raised += 1;
        let was_cut = event.cut();
        self.counters.cut += u64::from(was_cut);
        self.place(&mut event);
        self.order.provisional.note_raised(&event, &self.states);
        self.shared_ids.observe(&event, &self.states.topics(), &self.handlers);
        self.corrections.drop_if_contradicted(&event);
        let before = self.state_before(&event);
        let event = self.collect(event);
        self.drop_introductions_ended_by(&event);
        let handlers = if event.body.quiet {
            Vec::new()
        } else {
            self.match_handlers(before.as_deref(), &event)
        };
        self.enqueue(&event, handlers, None);
        // All members raise a received alert themselves, which they wouldn't once they had its state.
        if !event.body.source.is_received() || event.forced.is_some() {
            self.push_state(&event.topic, &event.body);
        }
        self.publish(&event);
    }

    /// The state that an event replaces, if a handler needs it to find the end of an incident.
    fn state_before(&self, event: &Event) -> Option<Arc<Event>> {
        self.handlers
            .external(&event.topic)
            .find(|(_, handler)| handler.may_end_incident(event))?;
        let state = self.states.last_event(&event.topic, event.body.key())?;
        (state.body.position < event.body.position).then_some(state)
    }

    /// Sends the state of an alert to the members that do not run its task. The others compute it
    /// themselves.
    pub(super) fn push_state(&mut self, topic: &str, body: &Body) {
        for peer in self.order.peers() {
            let task = self.order.task(peer, &body.data.task);
            if task.is_none_or(|task| task.progress.is_taking_over) {
                self.effects.push_back(Effect::PushState(peer, row_key(topic, body.key())));
            }
        }
    }

    pub(super) fn push_state_to_all(&mut self, topic: &str, key: &str) {
        let row = row_key(topic, key);
        self.effects.extend(self.order.peers().map(|peer| Effect::PushState(peer, row)));
    }

    /// Writes the new version of a waiting event to the journal.
    pub(super) fn save_pending(&mut self, event: Arc<Event>, handler: Str) {
        let record = Record::Event { event, handlers: vec![handler], is_state: false };
        self.effects.push_back(Effect::Write(record));
    }

    /// Queues an event for these handlers, and writes it to the journal. Returns the number of
    /// queues it was new to.
    pub(super) fn enqueue(
        &mut self,
        event: &Arc<Event>,
        mut handlers: Vec<Str>,
        from: Option<Offerer>,
    ) -> usize {
        let now = self.now.elapsed;
        handlers.retain(|handler| self.dedup.add(now, event, handler, from, &self.order));
        let event = Arc::clone(event);
        let is_state = self.states.is_persistent() && !event.is_only_for_handler();
        let count = handlers.len();
        if count > 0 || (is_state && from.is_none()) {
            self.effects.push_back(Effect::Write(Record::Event { event, handlers, is_state }));
        }
        count
    }

    /// Puts an event into the current round of its id. Its timestamp may belong to an event that is
    /// already done, after a restart or when data is written again. Only in a cluster does that
    /// mean that another member has sent it.
    fn place(&self, event: &mut Event) {
        // A published event keeps the time from its first topic, which has seen all its levels.
        event.same_change_from = event.same_change_from.or_else(|| self.same_change_from(event));
        if let Some(position) = self.position_of_same_change(event) {
            Arc::make_mut(&mut event.body).position = position;
            return;
        }
        let last = self.last_position(event);
        let mut position = event.body.position.in_round(last, self.now.wall);
        if position <= last {
            if self.order.is_only_sender() {
                position = last.next(event.body.time);
            } else if event.body.level != Level::Ok
                && let Some(ended) = self.states.ended_by_task(&event.topic, event.body.key())
            {
                position = position.max(ended.next(ended.time));
            }
        }
        if position != event.body.position {
            Arc::make_mut(&mut event.body).position = position;
        }
    }

    /// The earliest time at which another member may have found this change of a count. Its clock
    /// may differ, or this member may have missed any number of counts.
    fn same_change_from(&self, event: &Event) -> Option<Time> {
        let Body { level, position, count_interval, .. } = *event.body;
        let interval = count_interval.filter(|_| !self.order.is_only_sender())?;
        let state = self.states.last_event(&event.topic, event.body.key());
        let stored = self.states.position(&event.topic, event.body.key());
        let last_change = state.as_ref().and_then(|state| state.level_since).unwrap_or(stored.time);

        // If another member has sent this level for the same count as a change to another level,
        // the receiver may have either.
        let has_other_level = state.is_some_and(|state| state.body.level != level);
        let from = last_change.plus(model::Duration(has_other_level.into()));
        // With `noRecoveries`, the state doesn't show a recovery between two such changes.
        let is_recoverable = event.body.data.recoverable;
        Some(if is_recoverable { from } else { from.max(position.time.minus(interval)) })
    }

    /// The position at which another member has raised this change of level, one count earlier.
    /// Members disagree about that if a write, or the start of the task, falls on both sides of
    /// the end of an interval.
    fn position_of_same_change(&self, event: &Event) -> Option<Position> {
        let Body { level, position, count_interval, .. } = *event.body;
        let interval = count_interval.filter(|_| !self.order.is_only_sender())?;
        let last = self.last_position(event);
        if !(position.time.minus(interval)..position.time).contains(&last.time) {
            return None;
        }
        let state = self.states.version(&event.topic, event.body.key());
        let has_level = match state.filter(|state| state.position == last) {
            // A state of a former version of the task isn't in this event's queues.
            Some(state) => state.level == level && !self.is_from_former_version(event),
            None => self.queues_of(event).any(|queue| {
                self.dedup.done(queue) == last && self.dedup.done_level(queue) == Some(level)
            }),
        };
        has_level.then_some(last)
    }

    /// The latest position of an event's id that is stored or done.
    pub(super) fn last_position(&self, event: &Event) -> Position {
        let done = self.queues_of(event).map(|queue| self.dedup.done(queue));
        done.fold(self.states.position(&event.topic, event.body.key()), Position::max)
    }

    /// Like [`Self::last_position`], and at least the position of the waiting events.
    pub(super) fn last_queued_position(&self, event: &Event) -> Position {
        let waiting = self.queues_of(event).flat_map(|queue| self.dedup.waiting_in(queue));
        let waiting = waiting.map(|pending| pending.event.body.position);
        waiting.fold(self.last_position(event), Position::max)
    }

    pub(super) fn queues_of(&self, event: &Event) -> impl Iterator<Item = QueueId> {
        self.handlers.external(&event.topic).map(|(handler, _)| QueueId::new(event, handler))
    }

    pub(crate) fn handle_message(&mut self, from: MemberId, message: Message) {
        match message {
            Message::Progress(progress) => {
                self.record_done(from, progress.queue, progress.position);
                let parked = self.dedup.parked_for(progress.queue);
                let resumed =
                    parked.filter(|_| self.dedup.done(progress.queue) < progress.position);
                self.dedup.handle_progress(self.now.elapsed, progress, &self.order);
                if let Some(handler) = resumed {
                    self.resume(&handler, Resumption::DoneElsewhere);
                }
            }
            Message::Probe(probe) => {
                self.dedup.handle_probe(self.now.elapsed, from, &probe, &self.order);
                self.expire_parked(&probe.handler_name());
            }
            Message::Offer(offer) => self.handle_offer(from, offer),
            Message::Unknown => {}
        }
    }

    pub(crate) fn handle_offer(&mut self, member: MemberId, offer: Offer) {
        self.order.provisional.note_offer(member, &offer);
        let Offer { event, handler, is_sending } = offer;
        let from = Offerer { member, is_sending };
        let name = HandlerName { topic: event.topic.clone(), handler };
        if self.handlers.for_event(&name, &event).is_none() {
            // The handler was deleted, or belongs to a script that does not run here.
            return;
        }
        // An event that is done may be from a topic that has been deleted since.
        let is_new = !event.is_only_for_handler()
            && !self.dedup.is_done(&event, &name.handler)
            && self.states.position(&event.topic, event.body.key()) < event.body.position;
        let event = if is_new { self.collect(Event::clone(&event)) } else { event };
        let queue = QueueId::new(&event, &name.handler);
        // The state has passed the handlers here, so its event has expired if this queue lacks it.
        let may_have_expired = !is_new
            && self.dedup.waiting_in(queue).next().is_none()
            && self.states.topics().was_collected(&event.topic, event.body.key());
        let added = self.enqueue(&event, vec![name.handler], Some(from));
        if may_have_expired {
            self.dedup.note_uncertain(queue);
        }
        self.counters.offered += added as u64;
        if is_new {
            self.publish(&event);
        }
    }

    /// Stores an event as the state of its id, unless a later state, or another one of the same
    /// time, is already there.
    pub(super) fn collect(&mut self, mut event: Event) -> Arc<Event> {
        if self.states.supersedes(&event) {
            let known = self.states.topics().level_of(&event.topic, event.body.key());
            event.previous = known.map_or_default(|(level, _)| level);
            return Arc::new(event);
        }
        let collected = self.states.collect(event);
        if collected.remembered {
            self.state_changed(&collected.event.topic, collected.event.body.key());
        }
        if collected.event.is_forced_recovery() && collected.event.changed() {
            self.announce_ending(&collected.event.body);
        }
        self.hide_unless_running(&collected.event.topic);
        collected.event
    }

    /// Runs the `publish` and `aggregate` handlers.
    fn publish(&mut self, event: &Event) {
        self.publisher.end_copies(&self.handlers, &self.states.topics(), event);
        if event.body.quiet {
            return;
        }
        let is_silenced =
            self.handlers.has_aggregates() && self.order.muting().holds(event, self.now.wall);
        for reason in self.publisher.publish(&mut self.handlers, self.now.wall, event, is_silenced)
        {
            match reason {
                Unpublished::MatchFailed(..) => self.counters.match_errors += 1,
                Unpublished::Loop => self.counters.too_many_hops += 1,
                Unpublished::SummaryFull => self.counters.omitted += 1,
            }
        }
        while let Some(collected) = self.publisher.poll_collected() {
            if self.states.is_persistent() {
                self.effects.push_back(Effect::Write(Record::Collected(collected)));
            }
        }
    }

    /// Returns the ids of the handlers that match an event, and records the event in the history.
    fn match_handlers(&mut self, before: Option<&Event>, event: &Event) -> Vec<Str> {
        let mut matching = Vec::new();
        let mut records = Vec::new();
        for Route { id, handler, verdict } in notify::route(&self.handlers, event) {
            // A silence or a failure may hold back an earlier end, which the recovery then replaces.
            let is_owed = || {
                event.body.level == Level::Ok
                    && handler.may_end_incident(event)
                    && self.dedup.waiting_in(QueueId::new(event, &id)).next().is_some()
            };
            let ends = verdict == Verdict::Filtered
                && before.is_some_and(|before| handler.ends_incident(before, event) || is_owed());
            records.push(match if ends { Verdict::Matched } else { verdict } {
                Verdict::Matched | Verdict::Filtered if handler.policy().is_some() => {
                    self.reported_record(event, id)
                }
                Verdict::Matched => {
                    matching.push(id.clone());
                    self.matched_record(event, id)
                }
                Verdict::Filtered => {
                    // An earlier event under a silence must not be sent as if it were still true.
                    self.refresh_held(event, &id, || Arc::new(Reading::from_body(&event.body)));
                    self.new_record(event, id, DeliveryState::Filtered)
                }
                Verdict::MatchFailed(reason) => {
                    self.note_match_error(event, &id, &reason);
                    DeliveryRecord { reason, ..self.new_record(event, id, DeliveryState::Filtered) }
                }
            });
        }
        self.unrouted.observe(event, &self.handlers);
        self.record_raised(event, records);
        matching
    }

    fn note_match_error(&mut self, event: &Event, handler: &str, reason: &str) {
        self.counters.match_errors += 1;
        self.output(Output::log(
            Severity::Error,
            "failed to evaluate a handler's match expression",
            &[
                ("topic", &event.topic),
                ("handler", &handler),
                ("event", &event.body.id),
                ("reason", &reason),
            ],
        ));
    }
}
