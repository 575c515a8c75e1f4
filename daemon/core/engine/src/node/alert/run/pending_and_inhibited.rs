//! Describes the alerts that only the node knows, because they are pending or inhibited.

use alert::{CurrentAlert, EventOrigin, Level};
use model::{Fields, Group, Str, Time};
use serde::{Deserialize, Serialize};

use super::Evaluator;
use crate::message::PointView;
use crate::node::alert::states::AlertState;
use crate::task::{ActiveAlert, GroupState};

/// An alert whose condition holds, and whose node has raised no event for that yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldAlert {
    /// The alert as if it were firing. It has no message.
    pub alert: CurrentAlert,
    pub hold: Hold,
}

/// The reason why an alert is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Hold {
    /// `.for()` waits for a point of this time or later.
    Pending(Time),
    Inhibited,
}

impl Evaluator {
    pub(super) fn inhibited_alert(&self, state: &AlertState) -> Option<HeldAlert> {
        let AlertState { history, last, .. } = state;
        let is_unpublished = history.level() != Level::Ok && history.published() == Level::Ok;
        let id = state.values.id()?;
        if !is_unpublished || !self.is_inhibited(state) {
            return None;
        }
        let since = last.time.minus(history.duration(last.time));
        let alert = self.as_if_firing(state, id, history.level(), since);
        Some(HeldAlert { alert, hold: Hold::Inhibited })
    }

    /// Returns `None` unless the alert is pending, and data or barriers keep its timers running.
    pub(super) fn pending_alert(&self, state: &AlertState, now: Time) -> Option<HeldAlert> {
        let pending = state.pending.as_deref()?;
        if pending.point.is_none() && state.last.no_data_since(now).is_some() {
            return None;
        }
        let (since, level) = pending.next()?;
        let hold = Hold::Pending(since.plus(self.alert.delay?));
        Some(HeldAlert { alert: self.as_if_firing(state, &pending.id, level, since), hold })
    }

    /// The id of the alert, if it is pending and its data has stopped.
    pub(super) fn waits_for_point<'a>(&self, state: &'a AlertState, now: Time) -> Option<&'a Str> {
        let pending = state.pending.as_deref().filter(|pending| pending.point.is_none())?;
        let (since, _) = pending.next()?;
        let remaining = since.plus(self.alert.delay?).since(state.last.time);
        state.last.is_older_than(remaining, now).then_some(&pending.id)
    }

    pub(super) fn group_state(
        &self,
        group: &Group,
        state: Option<&AlertState>,
        now: Time,
    ) -> GroupState {
        let is_active =
            |state: &&AlertState| state.history.level() != Level::Ok || state.pending.is_some();
        let Some(state) = state.filter(is_active) else { return GroupState::Ok };
        let AlertState { history, last, pending, kept, values, .. } = state;
        let fields = &Fields::empty();
        let point =
            PointView { name: &last.name, group, tags: &last.tags, fields, time: last.time };
        let id = values.id().or(pending.as_ref().map(|pending| &pending.id));
        let id = id.cloned().unwrap_or_else(|| self.id(point));
        let since = last.time.minus(history.duration(last.time));
        GroupState::Active(Box::new(ActiveAlert {
            alert: self.as_if_firing(state, &id, history.level(), since),
            name: last.name.clone(),
            pending: pending.as_ref().and_then(|pending| pending.next()),
            kept_until: kept.as_ref().and_then(|kept| self.keeping.as_ref()?.due(kept)),
            is_published: history.published() == history.level(),
            is_inhibited: self.is_inhibited(state),
            is_of_whole_group: self.templates.group_determines_id(point, &last.name),
            no_data_since: last.no_data_since(now),
        }))
    }

    pub(super) fn as_if_firing(
        &self,
        state: &AlertState,
        id: &Str,
        level: Level,
        since: Time,
    ) -> CurrentAlert {
        CurrentAlert {
            topic: self.named().unwrap_or(self.source.name()).clone(),
            id: id.clone(),
            level,
            message: Str::default(),
            since,
            level_since: since,
            is_recovering: false,
            why_ended: None,
            time: since,
            origin: EventOrigin {
                source: self.source.clone(),
                task: self.task.clone(),
                group: state.texts.group.clone(),
                tags: state.alert_tags(),
                category: self.alert.category.clone(),
                inhibits: self.alert.inhibits.clone(),
                ..EventOrigin::default()
            },
        }
    }
}
