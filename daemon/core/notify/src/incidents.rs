//! Which alerts a receiver has, and how they end there while they go on elsewhere.
//!
//! A handler with `notify` records what it has sent in reports. Any other handler sends each event
//! that it matches, so the state of an alert tells whether its receiver has it.

use std::sync::Arc;

use alert::{Details, Event, Farewell, GroupKey, Insertions, Level};
use model::Str;

use crate::{Facts, Handler, Reporter};

impl Handler {
    /// For a handler without `notify`: true if its receiver may have an alert in this state. An
    /// alert that gets worse stays with it, and so does one whose recovery it will match.
    pub fn holds(&self, state: &Event) -> bool {
        let current = state.body.level;
        let may_take = |level: Level| self.may_take(&state.at(level));
        let opens_at = |level: Level| level != Level::Ok && may_take(level);
        current != Level::Ok
            && (self.may_take(state)
                || Level::ALL
                    .into_iter()
                    .any(|level| opens_at(level) && (level < current || may_take(Level::Ok))))
    }

    /// True if the handler sends the ends of its incidents although its `match` rejects them.
    pub fn overrides_match(&self) -> bool {
        self.has_match() && self.policy().is_none() && self.keeps_incidents()
    }

    /// True if the handler may send this event although it doesn't match it.
    pub fn may_end_incident(&self, event: &Event) -> bool {
        self.overrides_match()
            || (event.is_unpublished && self.policy().is_none() && self.keeps_incidents())
    }

    /// True if an event that the handler doesn't match ends its incident. `before` is the state
    /// that the event replaces.
    pub fn ends_incident(&self, before: &Event, event: &Event) -> bool {
        self.may_end_incident(event)
            && event.body.data.recoverable
            && self.holds(before)
            && !self.holds(event)
    }

    /// What the receiver gets for an event in the handler's queue.
    pub fn outgoing(&self, event: &Arc<Event>) -> Arc<Event> {
        let why = match event.farewell() {
            _ if event.body.level == Level::Ok || event.group.is_some() => None,
            Some(farewell) => Some(farewell_text(farewell)),
            None if self.overrides_match() && !self.holds(event) => {
                Some("its handler no longer matches it")
            }
            None => None,
        };
        why.map_or_else(|| Arc::clone(event), |why| Arc::new(left(event, why)))
    }
}

/// Completes the sentence "It's no longer sent here: …".
fn farewell_text(farewell: Farewell) -> &'static str {
    match farewell {
        Farewell::HandlerChanged => "its handler was changed",
        Farewell::HandlerDeleted => "its handler was deleted",
        Farewell::TopicDeleted => "its topic was deleted",
        Farewell::Outdated => "the last notification was out of date",
    }
}

/// Why a published copy ends while its alert is still firing.
const UNPUBLISHED: &str = "it's no longer published to this topic";

/// The end of this copy of a firing alert.
pub(crate) fn unpublished(copy: &Event) -> Event {
    let mut end = Event { is_unpublished: true, ..left(copy, UNPUBLISHED) };
    Arc::make_mut(&mut end.body).quiet = !copy.body.data.recoverable;
    end
}

/// The end of an incident whose alert is still firing.
fn left(event: &Event, why: &str) -> Event {
    let mut end = event.at(Level::Ok);
    if event.farewell().is_some() || end.previous == Level::Ok {
        end.previous = event.body.level;
    }
    let body = Arc::make_mut(&mut end.body);
    let level = event.body.level;
    let id = &body.id;
    body.message = match event.farewell() {
        Some(Farewell::Outdated) => format!("{id} is no longer sent here: {why}"),
        _ => format!("{id} is still {level}, but is no longer sent here: {why}"),
    }
    .into();
    body.details = Details::from_plain_text(&body.message);
    body.insertions = Insertions::default();
    body.reading = None;
    body.why_ended = Some(why.into());
    end
}

/// The handler whose incident would be closed by mistake if `sender` sent this end. That can be
/// `sender`'s successor, or `sender` itself if the alert has returned to it. `has_left` is true if
/// the alert has ended only for `sender`.
///
/// A true recovery is held back only for another rule's alert that has the same default ID as its
/// key, because both began before any member knew of the other rule.
pub fn kept_open_by<'a>(
    facts: &Facts<'a>,
    reporter: &Reporter,
    sender: &Handler,
    end: &Event,
    has_left: bool,
) -> Option<&'a Arc<Handler>> {
    let is_unpublished = end.body.why_ended.as_deref() == Some(UNPUBLISHED);
    let has_left = has_left || is_unpublished;
    let may_share_id = sender.keeps_incidents() && end.body.has_default_id();
    if !has_left && !may_share_id {
        return None;
    }
    let id = end.body.key();
    let is_other_rule = |state: &Event| {
        state.body.level != Level::Ok
            && state.body.source != end.body.source
            && state.body.has_default_id()
            && state.body.data.recoverable
    };
    let has_incident = |other: &&Arc<Handler>| {
        let topic: Str = other.spec().topic.as_str().into();
        let state = (facts.state)(&topic, id);
        let is_open = match other.policy() {
            Some(_) => reporter
                .report(GroupKey::new(&topic, &other.spec().id, id))
                .is_some_and(|report| report.level() != Level::Ok),
            None => state.as_ref().is_some_and(|state| other.holds(state)),
        };
        is_open && (has_left || state.is_some_and(|state| is_other_rule(&state)))
    };
    // The sender's own report still has the copy that this message ends.
    let is_own_report = |other: &Handler| {
        is_unpublished && other.policy().is_some() && other.name() == sender.name()
    };
    facts.handlers.sending_like(sender).filter(|other| !is_own_report(other)).find(has_incident)
}
