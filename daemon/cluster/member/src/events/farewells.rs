//! Delivers farewells, which tell a receiver that it will hear no more of an alert.
//!
//! A handler is often changed after its receiver has gone, so most farewells are sent on a best-effort
//! basis: the first one that fails for good ends the others. A farewell that is *owed* waits for its
//! receiver like any event, for up to a day.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use alert::{AnonymousTopic, Event, Farewell, Forced, GroupKey, HandlerName, Level, Report};
use dedup::{QueueId, Resumption, Waiting};
use notify::{Attempt, Destination, End, FAREWELL_TIME, Finished, Handler, Persistence};

use super::former_queues::DELAY;
use super::group_messages::Context;
use super::{Effect, Events};

/// The events of a deleted handler wait this long, because it may be defined again, under the same
/// name or another. So do the alerts for a new receiver.
pub(super) const GRACE: Duration = Duration::from_secs(3);

/// A receiver that keeps no incidents gets farewells for only this long, so that it isn't flooded.
const MAX_TIME: Duration = Duration::from_mins(1);

/// The handlers that have farewells. For each destination that has been tried on a best-effort basis,
/// they have the time at which that effort ends.
#[derive(Default)]
pub(super) struct Farewells(BTreeMap<HandlerName, BTreeMap<Destination, Duration>>);

impl Farewells {
    /// Gives the receivers of a handler that has changed again another chance.
    pub(super) fn begin(&mut self, name: &HandlerName) {
        if let Some(deadlines) = self.0.get_mut(name) {
            deadlines.clear();
        }
    }

    /// The end of the effort for the receiver of the `old` handler. It begins with the first call.
    fn deadline(&mut self, now: Duration, name: &HandlerName, old: &Handler) -> &mut Duration {
        let deadline = if old.keeps_incidents() { Duration::MAX } else { now + MAX_TIME };
        self.0.entry(name.clone()).or_default().entry(old.destination()).or_insert(deadline)
    }
}

/// The earliest time at which a waiting event may be sent, as far as farewells are concerned.
pub(super) fn not_before(Waiting { event, since }: &Waiting) -> Duration {
    let is_deleted = event.farewell() == Some(Farewell::HandlerDeleted) || is_orphan(event);
    // Another member may still offer the event that makes this farewell unnecessary.
    let may_be_replaced = event.farewell() == Some(Farewell::Outdated);
    if is_deleted || may_be_replaced { *since + GRACE } else { Duration::ZERO }
}

/// True for an event that was waiting when its topic handler was deleted.
fn is_orphan(event: &Event) -> bool {
    let has_handler = event.forced.as_ref().is_some_and(|forced| !forced.inline.is_empty());
    has_handler && event.farewell().is_none() && !AnonymousTopic::is(&event.topic)
}

impl Events {
    /// Call this before a farewell of the `old` handler is passed to delivery.
    pub(super) fn start_farewell(
        &mut self,
        name: &HandlerName,
        old: &Handler,
        event: &Event,
        may_retry: bool,
    ) -> Persistence {
        self.farewells.0.entry(name.clone()).or_default();
        if self.handlers.active(name).is_none() {
            self.delivery.set_parallel(name, old.parallel());
        }
        let is_retried = may_retry && !self.has_moved(name, old, event);
        if is_retried { Persistence::Retried } else { Persistence::OneAttempt }
    }

    /// True if the alerts for a new receiver may be waiting behind this farewell.
    fn has_moved(&self, name: &HandlerName, old: &Handler, event: &Event) -> bool {
        // A handler that a script gains later gets the name of one that it has lost, but not its queue.
        let is_other_queue =
            AnonymousTopic::is(&name.topic) && event.farewell() != Some(Farewell::HandlerChanged);
        let new = self.handlers.active(name);
        !is_other_queue && new.is_some_and(|new| new.destination() != old.destination())
    }

    /// True if an incident would stay open without this farewell, or its receiver is still in use.
    fn is_owed(&self, name: &HandlerName, old: &Handler, event: &Event) -> bool {
        !self.has_moved(name, old, event)
            && (old.keeps_incidents() || self.handlers.sending_like(old).next().is_some())
    }

    /// Keeps the waiting events of a deleted handler, for a successor with the same destination.
    /// Returns them with the handler inside.
    pub(super) fn orphans_of(&self, name: &HandlerName, old: &Handler) -> Vec<Arc<Event>> {
        let waiting = self.dedup.waiting().filter(|pending| pending.handler == name.handler);
        let events = waiting.map(|pending| pending.event);
        let events = events.filter(|event| event.topic == name.topic && event.group.is_none());
        let forced = Forced::carrying(&name.handler, old.spec(), None);
        let carrying = |event: Arc<Event>| {
            if event.forced.as_ref().is_some_and(|forced| !forced.inline.is_empty()) {
                return event;
            }
            Arc::new(Event { forced: Some(forced.clone()), ..Event::clone(&event) })
        };
        events.map(carrying).collect()
    }

    /// True for an event of a deleted handler that has no successor.
    pub(super) fn is_abandoned(&mut self, attempt: &Attempt, old: &Handler) -> bool {
        let Attempt { handler: name, event, since, .. } = attempt;
        if !is_orphan(event) {
            return false;
        }
        self.farewells.0.entry(name.clone()).or_default();
        // No farewell replaces an end from before the handler had `notify`, as no report lists it.
        let is_owed = old.keeps_incidents()
            && old.policy().is_some()
            && event.body.level == Level::Ok
            && self.now.elapsed < *since + FAREWELL_TIME.to_std();
        !is_owed && !self.handlers.sending_like(old).any(|new| *new.spec().topic == *name.topic)
    }

    /// What the receiver of the `old` handler gets, or else how the delivery ends.
    pub(super) fn compose_farewell(
        &mut self,
        attempt: &Attempt,
        old: &Handler,
        farewell: Farewell,
    ) -> Result<Arc<Event>, End> {
        let Attempt { handler: name, event, since, .. } = attempt;
        let skipped = |why: &str| End::Skipped(why.to_owned());
        if farewell == Farewell::Outdated && !self.is_last_event(name, event) {
            return Err(skipped("a later event follows"));
        }
        let now = self.now.elapsed;
        let is_given_up =
            !self.is_owed(name, old, event) && *self.farewells.deadline(now, name, old) <= now;
        if *since + FAREWELL_TIME.to_std() <= now || is_given_up {
            return Err(skipped("the receiver didn't accept it in time"));
        }
        let Some(policy) = old.policy() else { return Ok(old.outgoing(event)) };
        let key = GroupKey::new(&name.topic, &name.handler, event.body.key());
        let context = Context::new(self.now, &self.handlers, &self.states, &self.order);
        let message = self.group_messages.compose_farewell(context, key, policy, farewell);
        message.map(Arc::new).ok_or_else(|| skipped("the receiver has no incident"))
    }

    /// Lets a handler with `notify` continue an incident that the `old` one is about to end, as after
    /// a rename. Its timers or a silence may hold its own first message back for a long time.
    pub(super) fn pass_incident_on(&mut self, attempt: &Attempt, old: &Handler, end: &Event) {
        let name = &attempt.handler;
        let id = end.body.key();
        let reporter = self.group_messages.reporter();
        let own = reporter.report(GroupKey::new(&name.topic, &name.handler, id));
        let is_uncertain =
            own.is_some_and(|own| own.is_uncertain) || self.may_have_arrived(QueueId(attempt.key));
        let successors = self
            .handlers
            .sending_like(old)
            .filter(|new| new.policy().is_some() && !new.has_groups());
        let report = successors.filter(|new| new.name() != *name).find_map(|new| {
            let name = new.name();
            let state = self.states.last_event(&name.topic, id).filter(|state| new.holds(state))?;
            let known = reporter.report(GroupKey::new(&name.topic, &name.handler, id));
            let is_new =
                end.previous != Level::Ok && known.is_none_or(|known| known.level() == Level::Ok);
            is_new.then(|| reporter.adopted_report(self.now.wall, &name, &state.at(end.previous)))
        });
        if let Some(report) = report {
            let key = report.group_key();
            self.merge_report(Report { is_uncertain, ..report });
            self.effects.push_back(Effect::PushReport(key));
        }
    }

    /// True if the farewell in this queue has waited for so long that some member has tried it.
    fn may_have_arrived(&self, queue: QueueId) -> bool {
        let mut waiting = self.dedup.waiting_in(queue);
        waiting.any(|pending| pending.since + GRACE + DELAY <= self.now.elapsed)
    }

    pub(super) fn farewell_finished(&mut self, finished: &Finished) {
        let Finished { handler: name, event, key, end, .. } = finished;
        let old = self.handlers.for_event(name, event);
        if old.as_ref().is_some_and(|old| self.is_owed(name, old, event)) {
            if matches!(end, End::Postponed { .. }) {
                self.end_turn(finished);
                return;
            }
            if matches!(end, End::Delivered | End::Skipped(_)) {
                self.resume(name, Resumption::Delivered(QueueId(*key)));
            }
        }
        let is_final = *end != End::Cancelled;
        if let Some(old) = old.filter(|_| is_final) {
            if matches!(end, End::Postponed { .. } | End::GivenUp(_)) {
                *self.farewells.deadline(self.now.elapsed, name, &old) = Duration::ZERO;
            }
            let new = self.handlers.active(name).cloned();
            let is_same_receiver = |new: &Arc<Handler>| new.destination() == old.destination();
            if !new.as_ref().is_some_and(is_same_receiver) {
                self.delivery.forget_error(name);
            }
            if old.policy().is_some() {
                let is_back =
                    new.is_some_and(|new| is_same_receiver(&new) && new.policy().is_some());
                let group = GroupKey::new(&name.topic, &name.handler, event.body.key());
                if is_back && self.may_have_arrived(QueueId(*key)) {
                    self.doubt_report(group);
                }
                self.end_report(group, is_back);
            }
        }
        self.dedup.ended(self.now.elapsed, QueueId(*key), is_final, &self.order);
    }

    /// Records that a group's receiver has no alerts, so that a new one is sent all of them. That
    /// doesn't apply if the old handler `is_back`.
    fn end_report(&mut self, key: GroupKey, is_back: bool) {
        let report = self.group_messages.reporter().emptied_report(self.now.wall, key);
        if let Some(mut report) = report.filter(|_| !is_back) {
            report.add_sender(self.me, report.at);
            self.merge_report(report);
            self.effects.push_back(Effect::PushReport(key));
        }
        self.group_messages.farewell_ended(self.now.wall, key);
    }

    /// Forgets the handlers whose farewells are all done.
    pub(crate) fn forget_farewells(&mut self) {
        self.order.introductions.forget_old(self.now.elapsed);
        if self.farewells.0.is_empty() {
            return;
        }
        let busy = self.dedup.waiting().filter(|pending| pending.event.forced.is_some());
        let busy = busy.map(|pending| (pending.event.topic.clone(), pending.handler));
        let busy: BTreeSet<_> =
            busy.map(|(topic, handler)| HandlerName { topic, handler }).collect();
        for (name, _) in self.farewells.0.extract_if(.., |name, _| !busy.contains(name)) {
            if self.handlers.get(&name).is_none() {
                self.delivery.remove_handler(&name);
            }
        }
    }
}
