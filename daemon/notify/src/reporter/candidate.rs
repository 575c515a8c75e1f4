//! An alert that a handler matches, and what holds a message about it back.

use std::fmt;
use std::sync::Arc;

use alert::{Event, HandlerName, ReportedAlert};
use model::{Str, Time};
use serde::{Deserialize, Serialize};

use super::Facts;
use crate::Policy;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Candidate {
    /// Its last event that the handler matched.
    pub(super) event: Arc<Event>,
    /// The event that brought it to its level. The history says what became of that one.
    pub(super) cause: Arc<Event>,
    /// An earlier event with a higher level that was due, and that no message has had.
    pub(super) peak: Option<Arc<Event>>,
    /// When it began to match, by this member's clock.
    pub(super) since: Time,
    /// When this member found that it had outlasted `wait`, with nothing holding it back.
    pub(super) due: Option<Time>,
    /// True if it has ended while it was due. It is kept until a message has reported it.
    pub(super) has_ended: bool,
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

/// What a message about an alert waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// A silence, which ends at this time.
    Silenced(Time),
    /// `during` or `except`, until this time at least.
    OffDuty(Time),
    /// `after`, and this person has acknowledged the alert.
    Acknowledged(Str),
    /// `after`, until this time.
    Escalation(Time),
    /// `wait`, until this time.
    Wait(Time),
    /// `interval`, until this time.
    Interval(Time),
    /// The message is due.
    Delivery,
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
        }
    }

    /// True if the event changes nothing that a decision depends on.
    pub(super) fn is_repeated_by(&self, event: &Event) -> bool {
        let (old, new) = (&self.event.body, &event.body);
        !self.has_ended && old.level == new.level && old.data.tags == new.data.tags
    }

    /// The same alert in another state, or in another group. Its timers go on. `is_owed` is true if a message about it is
    /// overdue.
    pub(super) fn changed_to(self, event: &Arc<Event>, is_owed: bool) -> Self {
        let is_same_level = !self.has_ended && self.event.body.level == event.body.level;
        let peak =
            Some(Arc::clone(self.worst())).filter(|it| is_owed && it.body.level > event.body.level);
        let due = self.due.filter(|_| is_owed);
        let cause = if is_same_level { self.cause } else { Arc::clone(event) };
        Self { event: Arc::clone(event), cause, peak, due, has_ended: false, ..self }
    }

    /// Keeps it in its worst state until a message has had that.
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

    /// True if a report with this entry for its id has told the receiver of it, and of its worst level.
    pub(super) fn is_listed_as(&self, reported: Option<&ReportedAlert>) -> bool {
        let worst = &self.worst().body;
        reported.is_some_and(|it| it.level >= worst.level || it.position >= worst.position)
    }

    /// The time from which it may be in a message.
    pub(super) fn eligible(&self, policy: &Policy) -> Time {
        self.since.plus(policy.after.unwrap_or_default())
    }

    /// What holds back a first message about its level, apart from the timers of its group.
    pub(super) fn hold(
        &self,
        facts: &Facts<'_>,
        policy: &Policy,
        off_duty: Option<Time>,
    ) -> Option<WaitReason> {
        if self.has_ended {
            return None;
        }
        let acknowledgement = facts.acknowledgements.covering(&self.event);
        if let Some(acknowledgement) = acknowledgement.filter(|_| policy.after.is_some()) {
            return Some(WaitReason::Acknowledged(acknowledgement.author.clone()));
        }
        let silenced =
            facts.silences.active_until(&self.event, facts.now).map(WaitReason::Silenced);
        let escalation =
            Some(self.eligible(policy)).filter(|at| *at > facts.now).map(WaitReason::Escalation);
        silenced.or(off_duty.map(WaitReason::OffDuty)).or(escalation)
    }

    /// Sets or clears [`Self::due`]. Returns true if that is a change.
    pub(super) fn note_if_due(
        &mut self,
        facts: &Facts<'_>,
        policy: &Policy,
        off_duty: Option<Time>,
    ) -> bool {
        let has_waited = self.has_ended || self.eligible(policy).plus(policy.wait) <= facts.now;
        let is_due = has_waited && self.hold(facts, policy, off_duty).is_none();
        let is_change = is_due != self.due.is_some();
        if is_change {
            self.due = is_due.then_some(facts.now);
        }
        is_change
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
}

impl WaitReason {
    /// When it may be over, unless only a person can end it.
    pub fn until(&self) -> Option<Time> {
        match self {
            Self::Silenced(at)
            | Self::OffDuty(at)
            | Self::Escalation(at)
            | Self::Wait(at)
            | Self::Interval(at) => Some(*at),
            Self::Acknowledged(_) | Self::Delivery => None,
        }
    }
}

impl fmt::Display for WaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let until = self.until().unwrap_or_default().truncate(model::Duration::from_secs(1));
        match self {
            Self::Silenced(_) => write!(f, "silenced until {until}"),
            Self::OffDuty(_) => write!(f, "outside the handler's hours until {until}"),
            Self::Acknowledged(author) => {
                write!(f, "acknowledged by {author}, so it does not escalate")
            }
            Self::Escalation(_) => write!(f, "escalates at {until} unless it is acknowledged"),
            Self::Wait(_) => write!(f, "until {until}, in case it ends or others join it"),
            Self::Interval(_) => write!(f, "for the group's next message at {until}"),
            Self::Delivery => f.write_str("for its delivery"),
        }
    }
}
