//! Decides what becomes of the firing alerts when their handler is added, edited or deleted.
//!
//! Another destination is a *move*: the old receiver gets a [`Farewell`], and the new one gets what
//! is firing. Receivers that keep incidents also follow every other change. For the rest, a handler
//! without `notify` only filters events.

use std::sync::Arc;

use alert::{Event, Farewell, HandlerSpec, Level};

use crate::Handler;

/// A handler before and after a change. Either may be missing.
#[derive(Clone, Debug)]
pub struct HandlerChange {
    pub old: Option<Arc<Handler>>,
    pub new: Option<Arc<Handler>>,
    pub cause: Farewell,
}

impl HandlerChange {
    /// Returns `None` if the change doesn't concern the alerts that are firing.
    pub fn new(
        old: Option<Arc<Handler>>,
        new: Option<Arc<Handler>>,
        cause: Farewell,
    ) -> Option<Self> {
        // A program without `notify` acts on events, and has no alerts that could move.
        let has_alerts = |handler: &Arc<Handler>| {
            !handler.action().is_internal()
                && (handler.policy().is_some() || !handler.events_expire())
        };
        let change = Self { old: old.filter(has_alerts), new: new.filter(has_alerts), cause };
        let matters = match (&change.old, &change.new) {
            (Some(old), Some(new)) => {
                change.is_move()
                    || old.policy().is_some() != new.policy().is_some()
                    || (new.policy().is_none()
                        && new.keeps_incidents()
                        && old.spec().matching != new.spec().matching)
            }
            (Some(old), None) => old.keeps_incidents() || old.policy().is_some(),
            (None, Some(new)) => new.keeps_incidents() && new.policy().is_none(),
            (None, None) => false,
        };
        matters.then_some(change)
    }

    pub fn is_move(&self) -> bool {
        let both = self.old.as_ref().zip(self.new.as_ref());
        both.is_some_and(|(old, new)| old.destination() != new.destination())
    }

    /// For the move of a handler with `notify`: the same move, as if it had sent plain events.
    pub fn move_without_notify(&self) -> Option<Self> {
        let old = self.old.as_ref().filter(|old| old.policy().is_some() && self.is_move())?;
        let spec = HandlerSpec { notify: None, ..HandlerSpec::clone(old.spec()) };
        let old = Handler::compile(Arc::new(spec)).ok()?;
        Self::new(Some(Arc::new(old)), self.new.clone(), self.cause)
    }

    /// True if the new handler's receiver hasn't got alerts from this handler before.
    pub fn has_new_receiver(&self) -> bool {
        self.old.is_none() || self.is_move()
    }

    /// For an old handler without `notify`: true if its receiver gets a farewell for an alert that
    /// it has. It doesn't if it wouldn't have got the alert's recovery either.
    pub fn ends_alert(&self, state: &Event) -> bool {
        let Some(old) = without_notify(self.old.as_ref()) else { return false };
        let ends = if self.is_move() {
            old.keeps_incidents() || old.takes(&state.at(Level::Ok))
        } else {
            old.keeps_incidents() && self.new.as_ref().is_none_or(|new| new.has_groups())
        };
        ends && state.body.data.recoverable
    }

    /// For an old handler with `notify`: true if its receiver gets a farewell for a group. `state` is
    /// that of the alert with the group's ID, if there is one.
    pub fn ends_group(&self, state: Option<&Event>) -> bool {
        let goes_on = |new: &Arc<Handler>| state.is_some_and(|state| new.holds(state));
        self.is_move() || !self.new.as_ref().is_some_and(goes_on)
    }

    /// True if the state of a firing alert is queued for a new handler without `notify`. That can also
    /// [end its incident](Handler::outgoing). `reported` is the level that the old handler's
    /// receiver is known to have.
    pub fn resends(&self, state: &Event, reported: Level) -> bool {
        let Some(new) = without_notify(self.new.as_ref()) else { return false };
        match &self.old {
            None => new.takes(state),
            Some(_) if self.is_move() => new.takes(state),
            Some(old) if old.policy().is_some() => new.takes(state) && reported != state.body.level,
            Some(old) if new.holds(state) => new.takes(state) && !old.takes(state),
            Some(old) => old.holds(state) && state.body.data.recoverable,
        }
    }

    /// The level that the new receiver is taken to have before an event. A pager may have the
    /// incident from another handler, or may not. A firing level other than the event's is safe in
    /// both cases: after a silence, it still gets either the alert or its recovery.
    pub fn assumed_level(&self, event: &Event) -> Level {
        match event.body.level {
            _ if !self.new.as_ref().is_some_and(|new| new.keeps_incidents()) => Level::Ok,
            Level::Info => Level::Warning,
            _ => Level::Info,
        }
    }

    /// True if the handler has gained `notify`, and continues the incident of a firing alert.
    pub fn adopts(&self, state: &Event) -> bool {
        let continues = |new: &Arc<Handler>| new.policy().is_some() && !new.has_groups();
        !self.is_move()
            && self.new.as_ref().is_some_and(continues)
            && without_notify(self.old.as_ref()).is_some_and(|old| old.holds(state))
    }
}

fn without_notify(handler: Option<&Arc<Handler>>) -> Option<&Arc<Handler>> {
    handler.filter(|handler| handler.policy().is_none())
}
