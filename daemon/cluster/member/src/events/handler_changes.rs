//! Tells receivers what the edit of a handler means for the alerts that are firing.
//! [`HandlerChange`] decides that, and "Changing a handler" in `DEDUP.md` explains the design.
//!
//! Every member does this by itself. The positions follow from the alert's state, so each event is
//! still sent once, and the farewell shares a queue with the event that must come after it.

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{
    AnonymousTopic, Event, Farewell, Forced, GroupKey, HandlerName, HandlerSpec, Level, Position,
    Report,
};
use dedup::QueueId;
use model::{Duration, Str, Time};
use notify::HandlerChange;

use super::farewells::GRACE;
use super::reports::placeholder;
use super::state_index::row_key;
use super::states::States;
use super::{Effect, Events};
use crate::persist::Record;

/// An alert as one queue of a handler has it.
pub(super) struct QueuedAlert {
    /// Its state or, once it has ended, its last waiting event.
    newest: Arc<Event>,
    /// Oldest first.
    waiting: Vec<Arc<Event>>,
    /// True if this member is making an attempt, which the old receiver may still accept.
    is_running: bool,
    /// True if an earlier attempt got no response.
    is_uncertain: bool,
}

impl QueuedAlert {
    pub(super) fn id(&self) -> &Str {
        self.newest.body.key()
    }

    /// True if this is the queue of a firing alert's current state.
    pub(super) fn is_state(&self, states: &States) -> bool {
        let Event { topic, body, .. } = &*self.newest;
        body.level != Level::Ok && body.position == states.position(topic, body.key())
    }

    /// The first of the events that will go to the new receiver instead of the old one.
    fn first_redirected(&self) -> Option<&Arc<Event>> {
        self.waiting.first().filter(|_| !self.is_running)
    }

    /// True if the alert began with an event that hasn't reached the old receiver.
    fn is_unsent(&self) -> bool {
        let begins = |first: &Arc<Event>| first.previous == Level::Ok && first.changed();
        !self.is_uncertain && self.first_redirected().is_some_and(begins)
    }

    /// True if a waiting event will bring the current level to the new receiver.
    fn is_level_waiting(&self) -> bool {
        let last = self.waiting.iter().skip(self.is_running.into()).next_back();
        last.is_some_and(|last| last.body.level == self.newest.body.level)
    }
}

impl Events {
    /// Adds or replaces a topic handler. Its receivers are told of that only if this member `follows`
    /// the edit.
    pub(crate) fn edit_handler(
        &mut self,
        name: &HandlerName,
        spec: HandlerSpec,
        follows: bool,
    ) -> Result<(), String> {
        let old = self.handlers.get(name).cloned();
        let new = self.put_handler(name, spec)?;
        let has_new_receiver =
            old.as_ref().is_none_or(|old| old.destination() != new.destination());
        if follows {
            self.follow_publishers(old.as_deref(), Some(&new));
        }
        let change = HandlerChange::new(old, Some(new), Farewell::HandlerChanged);
        if let Some(change) = change.filter(|_| follows) {
            self.follow_change(name, &change, self.alerts_of(name));
        }
        self.resume_edited(name);
        if follows && has_new_receiver {
            let until = self.now.wall.plus(Duration(GRACE.as_nanos() as i64));
            self.group_messages.settle(self.now.wall, name, until);
        }
        Ok(())
    }

    /// Like [`Self::edit_handler`], for a handler that is gone.
    pub(crate) fn delete_handler(&mut self, name: &HandlerName, follows: bool) {
        let Some(old) = self.handlers.get(name).cloned() else { return };
        if follows {
            self.follow_publishers(Some(&old), None);
        }
        let is_kept = !AnonymousTopic::is(&name.topic) && !old.events_expire();
        let orphans = if is_kept && follows { self.orphans_of(name, &old) } else { Vec::new() };
        let change = HandlerChange::new(Some(old), None, Farewell::HandlerDeleted);
        let change = change.filter(|_| follows).map(|change| (change, self.alerts_of(name)));
        // The responses to its running attempts will be ignored.
        for queue in self.group_messages.attempted_queues() {
            if follows && self.delivery.is_running(name, queue.0) {
                self.note_unanswered(queue);
            }
        }
        self.remove_handler(name);
        for event in orphans {
            self.dedup.add(self.now.elapsed, &event, &name.handler, None, &self.order);
            self.save_pending(event, name.handler.clone());
        }
        if let Some((change, alerts)) = change {
            self.follow_change(name, &change, alerts);
        }
    }

    /// Call this before a topic is deleted. A handler with `notify` notices by itself that its alerts
    /// are gone.
    pub(crate) fn end_incidents_of(&mut self, topic: &Str) {
        let handlers = self.handlers.for_topic(topic).filter(|handler| handler.policy().is_none());
        for handler in handlers.cloned().collect::<Vec<_>>() {
            let name = handler.name();
            if let Some(change) = HandlerChange::new(Some(handler), None, Farewell::TopicDeleted) {
                // The waiting events are still sent, so the farewells go after them.
                let firing = self.firing_states(topic).map(|newest| QueuedAlert {
                    newest,
                    waiting: Vec::new(),
                    is_running: false,
                    is_uncertain: false,
                });
                self.follow_change(&name, &change, firing.collect());
            }
        }
    }

    pub(super) fn firing_states(&self, topic: &Str) -> impl Iterator<Item = Arc<Event>> {
        self.states.index().firing_ids(topic).filter_map(|id| self.states.last_event(topic, &id))
    }

    /// The alerts that are firing in a handler's topic, or have events waiting for it.
    pub(super) fn alerts_of(&self, name: &HandlerName) -> Vec<QueuedAlert> {
        let is_alert = |event: &Arc<Event>| event.group.is_none() && event.farewell().is_none();
        let waiting = self.dedup.waiting().filter(|pending| pending.handler == name.handler);
        let waiting =
            waiting.map(|pending| pending.event).filter(|event| event.topic == name.topic);
        let events = waiting.filter(is_alert).chain(self.firing_states(&name.topic));
        let newest: BTreeMap<_, _> =
            events.map(|event| (QueueId::new(&event, &name.handler), event)).collect();
        let describe = |(queue, newest): (QueueId, Arc<Event>)| QueuedAlert {
            newest,
            waiting: self.dedup.waiting_in(queue).map(|one| one.event).filter(is_alert).collect(),
            is_running: self.delivery.is_running(name, queue.0),
            is_uncertain: self.dedup.is_uncertain(queue),
        };
        newest.into_iter().map(describe).collect()
    }

    /// Queues what the old and the new receiver must get, for the handler with this name.
    pub(super) fn follow_change(
        &mut self,
        name: &HandlerName,
        change: &HandlerChange,
        alerts: Vec<QueuedAlert>,
    ) {
        let farewell = farewell_of(name, change);
        self.farewells.begin(name);
        let had_notify = change.old.as_ref().is_some_and(|old| old.policy().is_some());
        for doubt in self.group_messages.take_doubts(name) {
            let key = doubt.group_key();
            self.merge_report(doubt);
            self.effects.push_back(Effect::PushReport(key));
        }
        let continued =
            if had_notify { self.end_groups(name, change, &farewell) } else { Vec::new() };
        // No report lists an alert whose end has waited since before the handler had `notify`.
        let earlier = change.move_without_notify().map(|plain| (farewell_of(name, &plain), plain));
        for alert in alerts {
            match earlier.as_ref().filter(|_| !alert.is_state(&self.states)) {
                Some((farewell, change)) => self.follow_alert(name, change, farewell, &alert),
                None => self.follow_alert(name, change, &farewell, &alert),
            }
        }
        // The handler has lost `notify`, so nothing would keep these reports true.
        for key in continued {
            if let Some(report) = self.group_messages.reporter().emptied_report(self.now.wall, key)
            {
                self.merge_report(report);
            }
        }
    }

    fn follow_alert(
        &mut self,
        name: &HandlerName,
        change: &HandlerChange,
        farewell: &Forced,
        alert: &QueuedAlert,
    ) {
        let state = &alert.newest;
        let id = state.body.key();
        let queue = QueueId::new(state, &name.handler);
        let stored = self.states.position(&name.topic, id);
        let mut last = stored.max(state.body.position).max(self.dedup.done(queue));

        let is_held = change.old.as_ref().is_some_and(|old| old.holds(state));
        let is_told = (is_held || !alert.waiting.is_empty()) && !alert.is_unsent();
        let mut redirected = alert.first_redirected().filter(|_| change.is_move());
        if is_told && change.ends_alert(state) {
            let position = match redirected {
                Some(first) => just_before(first.body.position),
                None => last.next(last.time),
            };
            last = last.max(position);
            // No position is free before an ending that directly follows a delivered event. The new
            // receiver doesn't need that ending, so it becomes the farewell.
            let is_taken = position <= self.dedup.done(queue);
            let is_plain_end = |first: &Event| {
                first.body.level == Level::Ok
                    && first.forced.as_ref().is_none_or(|forced| forced.inline.is_empty())
            };
            let forced = Some(farewell.clone());
            if let Some(end) = redirected.take_if(|first| is_taken && is_plain_end(first)) {
                let end = Event { forced, ..Event::clone(end) };
                self.dedup.replace(self.now.elapsed, queue, end.clone(), &self.order);
                self.save_pending(Arc::new(end), name.handler.clone());
            } else {
                let event = Event { forced, ..placed(state, position) };
                self.enqueue(&Arc::new(event), vec![name.handler.clone()], None);
            }
        }
        if let Some(first) = redirected {
            // A silence would otherwise drop a level that only the old receiver has.
            let first = Event { previous: change.assumed_level(first), ..Event::clone(first) };
            self.dedup.replace(self.now.elapsed, queue, first, &self.order);
        }

        if !alert.is_state(&self.states) {
            return;
        }
        let reporter = self.group_messages.reporter();
        let report = reporter.report(GroupKey::new(&name.topic, &name.handler, id));
        let may_be_open = report.is_some_and(|report| report.level() != Level::Ok);
        let certain = report.filter(|report| !report.is_uncertain);
        let reported = certain.map_or(Level::Ok, Report::level);
        if change.resends(state, reported) && !alert.is_level_waiting() {
            last = last.next(last.time);
            let event = Event { previous: change.assumed_level(state), ..placed(state, last) };
            // The edit of a script has already ended what it ends.
            if change.has_new_receiver() && !AnonymousTopic::is(&name.topic) {
                self.order.introductions.add(self.now.elapsed, &event, &name.handler);
            }
            self.enqueue(&Arc::new(event), vec![name.handler.clone()], None);
            if may_be_open && !change.has_new_receiver() {
                self.dedup.note_uncertain(queue);
            }
        } else if change.adopts(state) && is_told {
            // A waiting event that doesn't begin its alert follows one that the receiver has.
            // Otherwise, the alert is older than the handler or than the task's last edit. Only a
            // pager is then certain to have it.
            let has_sent = self.dedup.done(queue) != Position::FIRST || !alert.waiting.is_empty();
            let is_pager = change.old.as_ref().is_some_and(|old| old.keeps_incidents());
            let report = reporter.adopted_report(self.now.wall, name, state);
            self.merge_report(Report { is_uncertain: !has_sent && !is_pager, ..report });
        }
        if stored < last {
            self.advance_state(state, last);
        }
    }

    /// Moves a state past the events that were queued for it, because a forced recovery or another
    /// edit takes the position after the state.
    pub(super) fn advance_state(&mut self, state: &Event, position: Position) {
        self.collect(placed(state, position));
        let row = self.states.row(row_key(&state.topic, state.body.key()));
        if let Some(row) = row.filter(|_| self.states.is_persistent()) {
            self.effects.push_back(Effect::Write(Record::EventState(row)));
        }
    }

    /// Queues the farewells of a handler with `notify`, in place of the messages that are due.
    /// Returns the groups whose incidents go on without one.
    fn end_groups(
        &mut self,
        name: &HandlerName,
        change: &HandlerChange,
        farewell: &Forced,
    ) -> Vec<GroupKey> {
        let mut continued = Vec::new();
        let groups = self.group_messages.reporter().groups_of(name);
        for (id, level) in groups.map(|(id, level)| (id.clone(), level)).collect::<Vec<_>>() {
            let message = placeholder(&name.topic, &id, self.now.wall);
            let queue = QueueId::new(&message, &name.handler);
            let key = GroupKey::new(&name.topic, &name.handler, &id);
            if level == Level::Ok && !self.delivery.is_running(name, queue.0) {
                continue;
            }
            if !change.ends_group(self.states.last_event(&name.topic, &id).as_deref()) {
                continued.push(key);
                continue;
            }

            let waiting = self.dedup.waiting_in(queue).last().map(|pending| pending.event);
            let last = waiting.as_ref().map_or(self.dedup.done(queue), |last| last.body.position);
            if waiting.is_some_and(|waiting| waiting.group.is_some()) {
                self.dedup.withdraw_queue(self.now.elapsed, queue, &self.order);
            }
            self.group_messages.await_farewell(self.now.wall, queue, key);
            let mut event = placed(&message, last.next(Time(0)));
            let body = Arc::make_mut(&mut event.body);
            body.level = Level::Ok;
            // A member of the previous release sends this text instead of composing a message.
            body.message = format!("{id} is no longer sent here").into();
            let event = Event { forced: Some(farewell.clone()), group: None, ..event };
            self.enqueue(&Arc::new(event), vec![name.handler.clone()], None);
        }
        continued
    }
}

fn farewell_of(name: &HandlerName, change: &HandlerChange) -> Forced {
    let carried = change.old.iter().map(|old| (name.handler.clone(), old.spec().to_json().into()));
    Forced { inline: carried.collect(), farewell: Some(change.cause), is_outdated: false }
}

pub(super) fn placed(event: &Event, position: Position) -> Event {
    let mut event = Event { forced: None, same_change_from: None, ..event.clone() };
    Arc::make_mut(&mut event.body).position = position;
    event
}

fn just_before(position: Position) -> Position {
    match position.number.checked_sub(1) {
        Some(number) => Position { number, ..position },
        None => Position { time: position.time.minus(Duration(1)), ..position },
    }
}
