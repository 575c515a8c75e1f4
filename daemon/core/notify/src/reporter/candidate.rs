//! An alert that a handler matches, and what holds a message about it back.

use std::fmt;
use std::sync::Arc;

use alert::{Event, HandlerName, Level, ReportedAlert};
use model::{Duration, Str, Time};
use serde::{Deserialize, Serialize};

use super::Facts;
use crate::route::responsible_for;
use crate::{Handler, Policy};

/// Interval between checks of an alert that waits for its task. Checking all groups whenever a task
/// has caught up would cost far more, because a member can start thousands of tasks.
const CATCH_UP_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// An alert that a handler with `notify` matches, with its timers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Candidate {
    /// The alert's last event that the handler matched.
    pub(super) event: Arc<Event>,
    /// The event that brought the alert to its level. The history records deliveries under this
    /// event.
    pub(super) cause: Arc<Event>,
    /// An earlier event with a higher level that was due, but has not been in any message.
    pub(super) peak: Option<Arc<Event>>,
    /// When `after` and `wait` began to run, by this member's clock.
    pub(super) since: Time,
    /// When this member found that the alert had outlasted `wait`, with nothing holding it back.
    pub(super) due: Option<Time>,
    /// True if the alert has ended while it was due. It is kept until a message has reported it.
    pub(super) has_ended: bool,
    /// True while `after` and `wait` do not run, so that `since` follows the clock.
    pub(super) is_suspended: bool,
    /// When `wait` began to run, in event time.
    began: Time,
    /// For a fallback: the handlers whose receivers have not accepted the alert.
    pub(super) failed: Vec<HandlerName>,
    /// The level that the alert's conditions give, or OK if the handler does not match that level.
    /// It is below the level of `event` while the alert is recovering.
    pub(super) true_level: Level,
    /// The alert as it was when its condition was true, and nothing but `wait`, `interval` or the
    /// receiver kept a message from being sent. That message follows even if the alert is
    /// recovering by then.
    pub(super) released: Option<Arc<Event>>,
}

/// What holds for all alerts of a handler at one moment.
pub(super) struct Situation<'a> {
    pub(super) facts: &'a Facts<'a>,
    pub(super) policy: &'a Policy,
    off_duty: Option<WaitReason>,
}

/// The timers of an alert that a handler has not reported yet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedAlert {
    pub topic: Str,
    pub handler: Str,
    pub id: Str,
    /// `None` if nothing needs to be kept any more.
    pub candidate: Option<Candidate>,
}

/// The short form of a [`SavedAlert`] that is about a single event, as that of a new alert is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedTimers {
    handler: Str,
    event: Arc<Event>,
    since: Time,
    due: Option<Time>,
    is_suspended: bool,
    began: Time,
    true_level: Level,
    is_released: bool,
}

/// What a message about an alert waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// The handler is a `fallback`, and the named handler sends the alert. That may change at the
    /// given time, if there is one.
    LeftToOther(Str, Option<Time>),
    /// The alert with this id inhibits it.
    Inhibited(Str),
    /// A silence, which ends at this time.
    Silenced(Time),
    /// `during` or `except` rules out messages. That may change at the given time, if there is one.
    OffDuty(Option<Time>),
    /// The handler has `after`, and the named person has acknowledged the alert.
    Acknowledged(Str),
    /// Only `keepFor` holds the level. A message follows if the condition is true again.
    Recovering,
    /// `after` ends at this time.
    Escalation(Time),
    /// The member has restarted, and the alert's task has yet to catch up. The next check is at
    /// this time.
    CatchingUp(Time),
    /// `wait` ends at this time.
    Wait(Time),
    /// `interval` ends at this time.
    Interval(Time),
    /// The message is due.
    Delivery,
}

impl<'a> Situation<'a> {
    pub(super) fn new(facts: &'a Facts<'a>, policy: &'a Policy) -> Self {
        let off_duty = (!policy.is_on_duty(facts.now))
            .then(|| WaitReason::OffDuty(policy.next_boundary(facts.now)));
        Self { facts, policy, off_duty }
    }

    /// Returns a reason if the event is silenced, or the handler is outside its hours.
    fn muted(&self, event: &Event) -> Option<WaitReason> {
        let silenced = self.facts.silences.active_until(event, self.facts.now);
        silenced.map(WaitReason::Silenced).or_else(|| self.off_duty.clone())
    }
}

/// Returns a reason if this is a fallback, and another handler tells someone of the alert.
pub(super) fn left_to_other(
    facts: &Facts<'_>,
    policy: &Policy,
    event: &Event,
    failed: &[HandlerName],
) -> Option<WaitReason> {
    if !policy.is_fallback {
        return None;
    }
    let other = responsible_for(facts.handlers, event, failed, facts.now)?;
    let until = other.policy().and_then(|policy| policy.next_boundary(facts.now));
    Some(WaitReason::LeftToOther(other.name().handler, until))
}

impl Candidate {
    pub(super) fn new(now: Time, event: &Arc<Event>) -> Self {
        Self {
            event: Arc::clone(event),
            cause: Arc::clone(event),
            peak: None,
            since: now,
            due: None,
            has_ended: false,
            is_suspended: false,
            began: event.body.time,
            failed: Vec::new(),
            true_level: event.body.level,
            released: None,
        }
    }

    /// The level to tell a receiver that has the level `reported`. `keepFor` keeps what the receiver
    /// has or is owed, but it raises nothing.
    pub(super) fn level(&self, reported: Level) -> Level {
        if self.has_ended {
            return self.event.body.level;
        }
        let released = self.released.as_ref().map_or(Level::Ok, |event| event.body.level);
        self.event.body.level.min(self.true_level.max(released).max(reported))
    }

    /// The alert at this level, with the newest text that this member has.
    pub(super) fn current(&self, facts: &Facts<'_>, level: Level) -> Arc<Event> {
        let own = &self.event.body;
        // The reporter is not told of refreshes that only change the text.
        let state = (facts.state)(&self.event.topic, own.key());
        let same =
            state.filter(|state| (state.body.time, state.body.level) == (own.time, own.level));
        let mut event = match same.and_then(|state| state.body.reading.clone()) {
            Some(reading) => Arc::new(self.event.with_reading(reading)).with_current_text(),
            None => self.event.with_current_text(),
        };
        if level != own.level {
            Arc::make_mut(&mut Arc::make_mut(&mut event).body).level = level;
        }
        event
    }

    /// Sets [`Self::true_level`] from the alert's event.
    pub(super) fn judge(&mut self, handler: &Handler) {
        self.true_level = self.event.body.true_level();
        if self.event.body.is_recovering() {
            let mut lower = Event::clone(&self.event);
            Arc::make_mut(&mut lower.body).level = self.true_level;
            if !handler.takes(&lower) {
                self.true_level = Level::Ok;
            }
        }
    }

    /// Sets or clears [`Self::released`]. Returns true after a change.
    pub(super) fn release(&mut self, situation: &Situation<'_>, reported: Level) -> bool {
        let released = self.released.as_ref().map_or(reported, |event| event.body.level);
        if self.event.body.level <= reported || self.hold(situation, reported).is_some() {
            return self.released.take().is_some();
        }
        // A received alert that is resolved stays for minutes, but has ended as far as `wait` goes.
        let is_waiting = self.event.body.source.is_received()
            && reported == Level::Ok
            && situation.facts.now < self.eligible(situation.policy).plus(situation.policy.wait);
        if self.true_level <= released || is_waiting {
            return false;
        }
        self.released = Some(self.current(situation.facts, self.true_level));
        true
    }

    /// Notes that a handler has failed to send the alert, so that a fallback owes the message.
    pub(super) fn note_failure(&mut self, handler: &HandlerName) {
        self.failed.push(handler.clone());
        self.released.get_or_insert_with(|| Arc::clone(&self.cause));
    }

    /// True if the event changes nothing that a decision depends on.
    pub(super) fn is_repeated_by(&self, event: &Event) -> bool {
        let old = &self.event.body;
        let new = &event.body;
        !self.has_ended
            && old.level == new.level
            && old.true_level() == new.true_level()
            && old.data.tags == new.data.tags
            && old.data.gained_tags == new.data.gained_tags
            && old.data.category == new.data.category
    }

    /// The same alert in another state, or in another group. Its timers go on. `is_owed` is true if
    /// a message about it is overdue.
    pub(super) fn changed_to(self, event: &Arc<Event>, is_owed: bool) -> Self {
        let is_same_level = !self.has_ended && self.event.body.level == event.body.level;
        let peak = Some(Arc::clone(self.worst()))
            .filter(|worst| is_owed && worst.body.level > event.body.level);
        let due = if is_owed { self.due } else { None };
        let cause = if is_same_level { self.cause } else { Arc::clone(event) };
        let released = self.released.filter(|released| released.body.level <= event.body.level);
        Self { event: Arc::clone(event), cause, peak, due, released, has_ended: false, ..self }
    }

    /// Marks the alert as ended, and keeps its worst state for the next message.
    pub(super) fn remember(&mut self) {
        if let Some(peak) = self.peak.take() {
            self.event = Arc::clone(&peak);
            self.cause = peak;
        }
        self.has_ended = true;
    }

    fn worst(&self) -> &Arc<Event> {
        self.peak.as_ref().unwrap_or(&self.cause)
    }

    /// True if `reported`, the alert's entry in a report, shows that the receiver has been told of
    /// the alert's worst level.
    pub(super) fn is_listed_as(&self, reported: Option<&ReportedAlert>) -> bool {
        let worst = &self.worst().body;
        reported.is_some_and(|entry| entry.level >= worst.level || entry.position >= worst.position)
    }

    /// The earliest time at which the alert may be in a message.
    pub(super) fn eligible(&self, policy: &Policy) -> Time {
        self.since.plus(policy.after.unwrap_or_default())
    }

    /// What holds back a reminder or a first message about its level, apart from the timers of its
    /// group. The receiver has the level `reported`.
    pub(super) fn hold(&self, situation: &Situation<'_>, reported: Level) -> Option<WaitReason> {
        let Situation { facts, policy, .. } = situation;
        if self.has_ended {
            return None;
        }
        // A fallback keeps what it has reported.
        if reported == Level::Ok
            && let Some(reason) = left_to_other(facts, policy, &self.event, &self.failed)
        {
            return Some(reason);
        }
        if let Some(cause) = facts.inhibited_by(&self.event) {
            return Some(WaitReason::Inhibited(cause));
        }
        if policy.after.is_some()
            && let Some(acknowledgement) = facts.acknowledgements.covering(&self.event)
        {
            return Some(WaitReason::Acknowledged(acknowledgement.author.clone()));
        }
        let since = if self.is_suspended { facts.now } else { self.since };
        let escalation = policy.after.map(|after| since.plus(after));
        let escalation = escalation.filter(|at| reported == Level::Ok && *at > facts.now);
        // An escalation that was released before a restart is owed, whatever the task finds.
        let would_escalate =
            policy.after.is_some() && reported == Level::Ok && self.released.is_none();
        let catch_up = self.catch_up_check(facts).filter(|_| would_escalate);
        situation
            .muted(&self.event)
            .or(escalation.map(WaitReason::Escalation))
            .or(catch_up.map(WaitReason::CatchingUp))
    }

    /// The end of the silence that holds back the alert's drop below `reported`. An alert that has
    /// dropped out of its handler's `match` is no candidate, so its end isn't held back.
    pub(super) fn silenced_drop(&self, facts: &Facts<'_>, reported: Level) -> Option<Time> {
        if self.has_ended || self.event.body.level >= reported {
            return None;
        }
        facts.silences.active_until(&self.event, facts.now)
    }

    /// When to check again, if the alert's task has yet to catch up after a restart.
    pub(super) fn catch_up_check(&self, facts: &Facts<'_>) -> Option<Time> {
        let deadline = (facts.catch_up_deadline)(&self.event.body.data.task)?;
        Some(deadline.min(facts.now.plus(CATCH_UP_CHECK_INTERVAL)))
    }

    /// Starts or suspends the alert's timers, and sets or clears [`Self::due`]. Returns true after
    /// a change.
    ///
    /// Escalation begins when the alert can first be sent. The end of an inhibition starts all
    /// timers anew, because a symptom usually ends a moment after its cause.
    pub(super) fn advance(&mut self, situation: &Situation<'_>, reported: Level) -> bool {
        let Situation { facts, policy, .. } = situation;
        if self.has_ended {
            return false;
        }
        let was_suspended = self.is_suspended;
        let old_due = self.due;
        let has_not_begun = self.is_suspended || self.since == facts.now;
        if self.is_suspended {
            self.since = facts.now;
            self.began = facts.now;
        }
        let is_inhibited = facts.inhibited_by(&self.event).is_some();
        let delays_escalation =
            has_not_begun && policy.after.is_some() && situation.muted(&self.event).is_some();
        self.is_suspended = reported == Level::Ok && (is_inhibited || delays_escalation);

        let release_has_changed = self.release(situation, reported);
        let has_waited =
            reported != Level::Ok || self.eligible(policy).plus(policy.wait) <= facts.now;
        if self.is_withheld(situation, reported) {
            self.due = None;
        } else if has_waited {
            self.due.get_or_insert(facts.now);
        }
        self.is_suspended != was_suspended || self.due != old_due || release_has_changed
    }

    /// Makes the alert due if it has outlasted `wait` in event time. `end` is the time of the event
    /// that lowers its level. This matters when a task catches up, because a whole incident then
    /// passes in an instant. It does not apply with `after`: no one could have acknowledged the
    /// alert.
    pub(super) fn count_own_duration(
        &mut self,
        situation: &Situation<'_>,
        reported: Level,
        end: Time,
    ) {
        let Situation { facts, policy, .. } = situation;
        let silence_end = facts.silences.end_for(&self.cause, facts.now, facts.now);
        let began = silence_end.map_or(self.began, |silence_end| silence_end.max(self.began));
        let has_waited =
            policy.after.is_none() && !self.is_suspended && began.plus(policy.wait) <= end;
        if has_waited && !self.is_withheld(situation, reported) {
            self.due.get_or_insert(self.since.plus(policy.wait).min(facts.now));
        }
    }

    /// True if the alert has risen above `reported`, but only `keepFor` still holds it there.
    pub(super) fn waits_for_condition(&self, reported: Level) -> bool {
        reported < self.event.body.level && self.level(reported) == reported
    }

    fn is_withheld(&self, situation: &Situation<'_>, reported: Level) -> bool {
        let has_nothing_to_say = self.peak.is_none() && self.waits_for_condition(reported);
        has_nothing_to_say || self.hold(situation, reported).is_some()
    }
}

impl SavedAlert {
    pub(super) fn none(name: &HandlerName, id: Str) -> Self {
        Self { topic: name.topic.clone(), handler: name.handler.clone(), id, candidate: None }
    }

    pub fn handler_name(&self) -> HandlerName {
        HandlerName { topic: self.topic.clone(), handler: self.handler.clone() }
    }

    /// True if the alert has ended, so that its topic no longer has it.
    pub fn has_ended(&self) -> bool {
        self.candidate.as_ref().is_some_and(|candidate| candidate.has_ended)
    }

    /// Its short form, if that loses nothing.
    pub fn to_timers(&self) -> Option<SavedTimers> {
        let Candidate {
            event,
            cause,
            peak: None,
            since,
            due,
            has_ended: false,
            is_suspended,
            began,
            failed,
            true_level,
            released,
        } = self.candidate.clone()?
        else {
            return None;
        };
        let is_single = released.iter().chain([&cause]).all(|other| Arc::ptr_eq(other, &event));
        (is_single && failed.is_empty()).then(|| SavedTimers {
            handler: self.handler.clone(),
            event,
            since,
            due,
            is_suspended,
            began,
            true_level,
            is_released: released.is_some(),
        })
    }
}

impl From<SavedTimers> for SavedAlert {
    fn from(timers: SavedTimers) -> Self {
        let SavedTimers {
            handler,
            event,
            since,
            due,
            is_suspended,
            began,
            true_level,
            is_released,
        } = timers;
        let released = is_released.then(|| Arc::clone(&event));
        let new = Candidate::new(since, &event);
        let candidate = Some(Candidate { due, is_suspended, began, true_level, released, ..new });
        Self { topic: event.topic.clone(), handler, id: event.body.key().clone(), candidate }
    }
}

impl WaitReason {
    /// When it may be over, if time alone can end it.
    pub fn until(&self) -> Option<Time> {
        match self {
            Self::Silenced(at)
            | Self::Escalation(at)
            | Self::CatchingUp(at)
            | Self::Wait(at)
            | Self::Interval(at) => Some(*at),
            Self::LeftToOther(_, until) | Self::OffDuty(until) => *until,
            Self::Inhibited(_) | Self::Acknowledged(_) | Self::Recovering | Self::Delivery => None,
        }
    }
}

impl fmt::Display for WaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let until = self.until().unwrap_or_default().truncate(Duration::from_secs(1));
        match self {
            Self::LeftToOther(handler, _) => write!(f, "covered by handler {handler}"),
            Self::Inhibited(cause) => write!(f, "inhibited by {cause}"),
            Self::OffDuty(None) => f.write_str("the handler's schedule has ended"),
            Self::Silenced(_) => write!(f, "silenced until {until}"),
            Self::OffDuty(_) => write!(f, "outside the handler's hours until {until}"),
            Self::Acknowledged(author) => {
                write!(f, "acknowledged by {author}, so it does not escalate")
            }
            Self::Recovering => {
                f.write_str("recovering, so it is sent only if the problem returns")
            }
            Self::Escalation(_) => write!(f, "escalates at {until} unless it is acknowledged"),
            Self::CatchingUp(_) => f.write_str("escalates once its task has caught up"),
            Self::Wait(_) => {
                write!(f, "until {until}, in case it ends or more alerts join its group")
            }
            Self::Interval(_) => write!(f, "for the group's next notification at {until}"),
            Self::Delivery => f.write_str("for delivery"),
        }
    }
}
