//! Keeps a receiver right when an event arrives from a queue that its alert has left.
//!
//! A queue belongs to one version of a task and one handler. After an edit of either, a receiver that
//! was failing can get the rest of the former queue after the newer events of another one. So the
//! last event of a former queue is compared with what its receiver should have now, and the
//! difference is sent. So is an event whose successors are in no queue, because they've expired or
//! another handler has matched them.

use std::sync::Arc;
use std::time::Duration;

use alert::{
    AnonymousTopic, Event, Farewell, Forced, GroupKey, HandlerName, HandlerSpec, Level, Position,
};
use dedup::{PendingEvent, QueueId};
use model::Str;
use notify::{End, Handler};

use super::Events;
use super::handler_changes::placed;

/// An event that has waited for this long may have been overtaken by those of other queues.
pub(super) const DELAY: Duration = Duration::from_secs(5);

/// After this time, every member has had its turn with an event of a stopped task.
const RETIREMENT: Duration = Duration::from_secs(30);

/// What a receiver should have of an alert.
enum Truth {
    /// The alert is firing for this handler, which has the same destination.
    Held(Arc<Handler>, Arc<Event>),
    /// The alert is firing, but no longer for this receiver.
    Elsewhere,
    Ended,
    /// Another queue has yet to tell the receiver, or the task is between two versions.
    Undecided,
}

impl Events {
    /// The handler for which an alert is firing again, if this is an end from a former queue.
    pub(super) fn overtaken_by(
        &self,
        name: &HandlerName,
        sender: &Handler,
        end: &Event,
    ) -> Option<HandlerName> {
        let Truth::Held(holder, state) = self.truth_after(name, sender, end)? else { return None };
        // Only a pager takes another rule's alert for the same one. Others get both, in order.
        if !sender.keeps_incidents() && state.body.data.task != end.body.data.task {
            return None;
        }
        // A queue that begins an incident may drop it as a whole, and so can't take over an open one.
        let holder = holder.name();
        let queue = QueueId::new(&state, &holder.handler);
        let first = self.dedup.waiting_in(queue).next();
        let begins = first.is_some_and(|first| first.event.previous == Level::Ok);
        (!begins || self.delivery.is_running(&holder, queue.0)).then_some(holder)
    }

    /// True for an event of a former queue that has no end, if another rule's alert has its default
    /// ID by now. No end could be added, because that would end the other alert.
    pub(super) fn has_lost_id(&self, name: &HandlerName, event: &Event) -> bool {
        let Event { topic, body, .. } = event;
        let is_successor = |state: Arc<Event>| {
            state.body.level != Level::Ok
                && state.body.data.task != body.data.task
                && body.position < state.body.position
        };
        let has_end = || {
            let last = self.dedup.waiting_in(QueueId::new(event, &name.handler)).next_back();
            last.is_some_and(|last| {
                last.event.body.level == Level::Ok || last.event.farewell().is_some()
            })
        };
        event.group.is_none()
            && body.has_default_id()
            && !self.is_running_anywhere(event)
            && !has_end()
            && self.states.last_event(topic, body.key()).is_some_and(is_successor)
    }

    /// True unless a later event that isn't a farewell waits in the same queue.
    pub(super) fn is_last_event(&self, name: &HandlerName, event: &Event) -> bool {
        let mut waiting = self.dedup.waiting_in(QueueId::new(event, &name.handler));
        let last = waiting.rfind(|pending| pending.event.farewell().is_none());
        last.is_none_or(|last| last.event.body.position <= event.body.position)
    }

    /// Queues what a receiver needs after an event of a former queue. Call it when the delivery has
    /// ended, and before de-duplication learns of that.
    pub(super) fn repair_after(&mut self, name: &HandlerName, event: &Arc<Event>, end: &End) {
        let Some(sender) = self.handlers.for_event(name, event) else { return };
        let told = match end {
            End::Delivered => sender.outgoing(event).body.level,
            End::Skipped(_) => event.previous,
            _ => return,
        };
        // A pager shows the last event for a key, even if that is about another rule's alert.
        let is_told = |state: &Event| {
            state.body.level == told
                && (state.body.data.task == event.body.data.task || !sender.keeps_incidents())
        };
        match self.truth_after(name, &sender, event) {
            Some(Truth::Held(holder, state)) if !is_told(&state) => {
                self.resend(&holder, &state, told);
            }
            Some(Truth::Elsewhere | Truth::Ended) if told != Level::Ok => {
                self.take_back(name, &sender, event, told);
            }
            _ => {}
        }
    }

    /// Returns `None` unless this is the last event of a former queue.
    fn truth_after(&self, name: &HandlerName, sender: &Handler, event: &Event) -> Option<Truth> {
        if !self.has_left_queue(name, sender, event) {
            return None;
        }
        let own_queue = QueueId::new(event, &name.handler);
        // The queue is empty if another member has finished it during this one's attempt.
        // A farewell may follow, but is skipped if another handler has the incident.
        let is_for_receiver = |PendingEvent { event, .. }: &PendingEvent| {
            let handler = || self.handlers.for_event(name, event);
            event.farewell().is_none()
                && handler().is_none_or(|other| other.destination() == sender.destination())
        };
        let last = self.dedup.waiting_in(own_queue).rfind(is_for_receiver);
        if last.as_ref().is_some_and(|last| last.event.body.position != event.body.position) {
            return None;
        }
        // A member that was offered an event doesn't know how long it has waited.
        let is_old = event.forced.is_some() && DELAY <= self.age_of(event);
        let has_waited = last.is_none_or(|last| last.since + DELAY <= self.now.elapsed);
        let was_delayed = is_old || has_waited || self.dedup.is_uncertain(own_queue);

        // A handler that holds an alert need not match its current level.
        let mut idle_holder = None;
        for other in self.handlers.sending_like(sender).filter(|other| !other.has_groups()) {
            let name = other.name();
            let Some(state) = self.same_alert_in(&name.topic, sender, event) else { continue };
            if other.policy().is_some() {
                let key = state.body.key();
                let reporter = self.group_messages.reporter();
                let report = reporter.report(GroupKey::new(&name.topic, &name.handler, key));
                if report.is_some_and(|report| report.level() != Level::Ok) {
                    return Some(Truth::Held(Arc::clone(other), state));
                }
                continue;
            }
            let is_own_task = state.body.data.task == event.body.data.task;
            if !is_own_task && !other.holds(&state) {
                continue;
            }
            let queue = QueueId::new(&state, &name.handler);
            let is_sent = state.body.position <= self.dedup.done(queue)
                || self.delivery.is_running(&name, queue.0);
            if queue != own_queue && !is_sent && !was_delayed {
                return Some(Truth::Undecided);
            }
            if other.holds(&state) {
                if other.takes(&state) {
                    return Some(Truth::Held(Arc::clone(other), state));
                }
                idle_holder.get_or_insert(Truth::Held(Arc::clone(other), state));
            }
        }
        if idle_holder.is_some() {
            return idle_holder;
        }

        let firing_in = self.firing_topics(event);
        let lacks_handlers = |topic: &Str| {
            AnonymousTopic::is(topic) && self.handlers.for_topic(topic).next().is_none()
        };
        Some(match &firing_in[..] {
            [] => Truth::Ended,
            topics if topics.iter().any(lacks_handlers) => Truth::Undecided,
            _ => Truth::Elsewhere,
        })
    }

    /// The state in a topic that the receiver of `sender` takes for the same alert as this event.
    /// Only receivers that keep incidents see keys, and a new version of a rule may use another one.
    pub(super) fn same_alert_in(
        &self,
        topic: &Str,
        sender: &Handler,
        event: &Event,
    ) -> Option<Arc<Event>> {
        let state = self.states.last_event(topic, event.body.key());
        let is_firing = state.as_ref().is_some_and(|state| state.body.level != Level::Ok);
        if is_firing || sender.keeps_incidents() {
            return state;
        }
        let mut alerts = self.states.topics().alerts_with_id(topic, &event.body.id).into_iter();
        let own = alerts
            .find(|alert| alert.level != Level::Ok && alert.origin.task == event.body.data.task);
        own.and_then(|alert| self.states.last_event(topic, &alert.key_in_topic())).or(state)
    }

    fn age_of(&self, event: &Event) -> Duration {
        self.now.wall.since(event.body.time).to_std()
    }

    /// True if an event has waited and is alone in its queue, although its alert has another level
    /// now, or one that `sender` doesn't match.
    fn is_outdated(&self, name: &HandlerName, sender: &Handler, event: &Event) -> bool {
        let Event { topic, body, .. } = event;
        let queue = QueueId::new(event, &name.handler);
        let mut waiting = self.dedup.waiting_in(queue);
        let Some(only) = waiting.next().filter(|_| waiting.next().is_none()) else { return false };
        // A member that returns can have an event that has expired on the others, along with its end.
        let has_waited = only.since + DELAY <= self.now.elapsed || self.dedup.is_uncertain(queue);
        let is_outdated = |state: Arc<Event>| {
            (body.position < state.body.position && state.body.level != body.level)
                || (state.body.level != Level::Ok && !sender.takes(&state))
        };
        has_waited && self.states.last_event(topic, body.key()).is_some_and(is_outdated)
    }

    /// True for a recovery whose alert has begun again under another key, and so in another queue.
    fn has_left_key(&self, sender: &Handler, event: &Event) -> bool {
        let Event { topic, body, .. } = event;
        body.level == Level::Ok
            && body.has_default_id()
            && self.same_alert_in(topic, sender, event).is_some_and(|state| {
                state.body.key() != body.key() && state.body.source == body.source
            })
    }

    /// True if the next event of an alert would go to another queue than this one of `sender`.
    fn has_left_queue(&self, name: &HandlerName, sender: &Handler, event: &Event) -> bool {
        let body = &event.body;
        if event.group.is_some() || event.farewell().is_some() || body.source.is_replay() {
            return false;
        }
        if event.forced.is_some() {
            let is_active = self.handlers.active(name).is_some_and(|active| {
                active.destination() == sender.destination() && active.policy().is_none()
            });
            let is_stopped =
                AnonymousTopic::is(&name.topic) && !self.tasks.is_running(&body.data.task);
            if event.is_forced_recovery() || !(is_active || is_stopped) {
                return true;
            }
        }
        // A handler that has gained `notify` sends its messages from another queue.
        if sender.policy().is_some()
            || self.is_outdated(name, sender, event)
            || self.has_left_key(sender, event)
        {
            return true;
        }
        let is_other_version = |state: &Event| {
            state.version != event.version && state.body.data.task == body.data.task
        };
        if self.is_running_anywhere(event) {
            // Members switch to a new version at different moments.
            let state = self.states.version(&event.topic, body.key());
            let is_overtaken = state
                .is_some_and(|state| body.position < state.position && state.level != body.level);
            let state = is_overtaken.then(|| self.states.last_event(&event.topic, body.key()));
            return state.flatten().is_some_and(|state| is_other_version(&state));
        }
        match self.states.last_event(&event.topic, body.key()) {
            // An edit leaves an OK state without texts where it has taken the alert away.
            Some(state) if state.body.message.is_empty() && state.body.level == Level::Ok => true,
            Some(state) => {
                is_other_version(&state)
                    || (state.body.why_ended.is_some() && body.position < state.body.position)
            }
            // Deleting a task drops its anonymous topics.
            None => {
                AnonymousTopic::is(&event.topic)
                    && self.states.version(&event.topic, body.key()).is_none()
            }
        }
    }

    /// True if the version of the task that has raised an event runs on a member that is up.
    fn is_running_anywhere(&self, event: &Event) -> bool {
        let mut members = self.order.peers().chain([self.me]);
        members.any(|member| {
            let task = self.order.task(member, &event.body.data.task);
            task.is_some_and(|task| task.version == event.version && !task.progress.is_stopped)
        })
    }

    /// The topics in which the alert of an event is firing: its own one, and those of its task.
    pub(super) fn firing_topics(&self, event: &Event) -> Vec<Str> {
        let topics = self.states.topics();
        let task = &event.body.data.task;
        let of_task = topics.anonymous_of(task).filter(|_| AnonymousTopic::is(&event.topic));
        let is_firing = |topic: &&Str| {
            let state = self.states.version(topic, event.body.key());
            state.is_some_and(|state| state.level != Level::Ok)
        };
        of_task.chain([&event.topic]).filter(is_firing).cloned().collect()
    }

    /// Sends a firing alert again, to a receiver that was last `told` another level.
    fn resend(&mut self, holder: &Handler, state: &Event, told: Level) {
        let HandlerName { topic, handler } = holder.name();
        if holder.policy().is_some() {
            let key = GroupKey::new(&topic, &handler, state.body.key());
            self.doubt_report(key);
        } else if holder.takes(state) {
            let last = self.last_queued_position(state);
            let position = last.next(last.time);
            let event = Event { previous: told, ..placed(state, position) };
            self.enqueue(&Arc::new(event), vec![handler], None);
            self.advance_state(state, position);
            self.push_state_to_all(&topic, state.body.key());
        }
    }

    /// Ends the incident that the last event of a queue has left open, unless `sender` sends no ends.
    pub(super) fn take_back(
        &mut self,
        name: &HandlerName,
        sender: &Handler,
        event: &Event,
        told: Level,
    ) {
        let gets_ends = event.body.data.recoverable
            && !sender.events_expire()
            && (sender.keeps_incidents() || sender.takes(&event.at(Level::Ok)));
        if !gets_ends {
            return;
        }
        let queue = QueueId::new(event, &name.handler);
        let waiting = self.dedup.waiting_in(queue).map(|pending| pending.event.body.position);
        let last = waiting.fold(event.body.position.max(self.dedup.done(queue)), Position::max);
        let mut end = placed(event, last.next(last.time));
        end.previous = told;
        // The event was sent as it is, even if its handler has `notify` by now.
        let spec = HandlerSpec { notify: None, ..HandlerSpec::clone(sender.spec()) };
        end.forced = Some(Forced::carrying(&name.handler, &spec, Some(Farewell::Outdated)));
        self.enqueue(&Arc::new(end), vec![name.handler.clone()], None);
    }

    /// Lets the events of stopped tasks carry their inline handlers, once they're clearly stuck. The
    /// handlers may never return, and a restart would lose them.
    pub(super) fn carry_retired_handlers(&mut self) {
        if !self.handlers.has_any_retired() || self.availability.is_leaving(self.me) {
            return;
        }
        let carrying = self.dedup.waiting().filter_map(|pending| {
            let PendingEvent { event, handler: id, .. } = pending;
            // A queue's later events must reach the same receiver as its first.
            let since = self.dedup.waiting_in(QueueId::new(&event, &id)).next()?.since;
            let is_plain = event.forced.is_none() && event.group.is_none();
            // Without other members, no turns are left, and a crash would lose the only copy.
            let wait = match self.order.is_alone() {
                true if self.tasks.is_running(&event.body.data.task) => Duration::ZERO,
                true => DELAY,
                false => RETIREMENT,
            };
            let is_stuck = since + wait <= self.now.elapsed && !event.body.source.is_replay();
            let is_stuck = is_stuck && !self.is_running_anywhere(&event);
            let name = HandlerName { topic: event.topic.clone(), handler: id.clone() };
            let retired = self.handlers.retired(&name).filter(|_| is_plain && is_stuck)?;
            let forced = Some(Forced::carrying(&id, retired.spec(), None));
            Some((Event { forced, ..Event::clone(&event) }, id))
        });
        for (event, id) in carrying.collect::<Vec<_>>() {
            let queue = QueueId::new(&event, &id);
            self.dedup.replace(self.now.elapsed, queue, event.clone(), &self.order);
            self.save_pending(Arc::new(event), id);
        }
    }
}
