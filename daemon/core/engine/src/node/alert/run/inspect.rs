//! Answers the questions about alerts that the topics can't, such as which ones are pending.
//! Nothing here changes any state.

use alert::{CurrentAlert, EventOrigin, Level};
use model::{Fields, Group, Str, Time};
use serde::{Deserialize, Serialize};

use super::life_cycle::Phase;
use super::{AlertNode, Evaluator};
use crate::message::PointView;
use crate::node::alert::judged_values::JudgedValues;
use crate::node::alert::resets::TimerReset;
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
    /// `.for()` waits for its timer at this time, or else for a point of this time or later.
    Pending(Time),
    Inhibited,
}

impl AlertNode {
    /// The alerts that are pending or inhibited.
    pub(crate) fn held_alerts(&self, now: Time) -> Vec<HeldAlert> {
        let Self { states, evaluator, .. } = self;
        let held = |state| evaluator.inhibited_alert(state).or(evaluator.pending_alert(state, now));
        states.iter().filter_map(|(_, tracked)| tracked.slot.as_deref()).filter_map(held).collect()
    }

    /// The IDs of the alerts that are firing but get no data, and since when.
    pub(crate) fn alerts_without_data(&self, now: Time) -> Vec<(Str, Time)> {
        let states = self.states.iter().filter_map(|(_, tracked)| tracked.slot.as_deref());
        let silent =
            |state: &AlertState| state.values.id().cloned().zip(state.last.no_data_since(now));
        states.filter_map(silent).collect()
    }

    /// See [`crate::Task::timer_resets`].
    pub(crate) fn timer_resets(&self) -> impl Iterator<Item = &TimerReset> {
        self.evaluator.resets.iter()
    }

    /// The recent values of the alert with this ID, if it is firing.
    pub(crate) fn judged_values(&self, alert: &str) -> Option<JudgedValues> {
        let state = self.states.candidates(alert).find(|state| state.values.is_of(alert))?;
        Some(state.values.explain(self.evaluator.alert_for_tags(&state.last.tags)))
    }

    /// See [`crate::Task::advice`].
    pub(crate) fn advice(&self, now: Time) -> Option<String> {
        let states = self.states.iter().filter_map(|(_, tracked)| tracked.slot.as_deref());
        let waiting =
            states.filter_map(|state| self.evaluator.waits_for_point(state, now)).min()?;
        Some(format!(
            "{waiting} is pending, but no more points have arrived. If its last value still \
             holds, add |barrier().idle(1m) before the alert"
        ))
    }

    /// The alert that a group would raise if it fell silent, if [`crate::Task::watched_alerts`]
    /// selects it.
    pub(crate) fn watched_alert(
        &self,
        group: &Group,
        matches: &mut dyn FnMut(&CurrentAlert) -> bool,
    ) -> Option<CurrentAlert> {
        if self.states.is_firing_or_pending(group) {
            return None;
        }
        let evaluator = &self.evaluator;
        let name = &self.states.name.clone().unwrap_or_default();
        let fields = &Fields::empty();
        let own = PointView { name, group, tags: group.tags(), fields, time: Time(0) };
        let gained = evaluator.gained_tags(own);
        let describe = |point: PointView<'_>, topic| {
            let mut state = evaluator.new_state(point, point.time);
            state.gained = gained.clone();
            let alert = evaluator.as_if_firing(&state, &evaluator.id(point), Level::Ok, point.time);
            CurrentAlert { topic, ..alert }
        };

        let none = &Group::none();
        let anonymous = PointView { group: none, tags: none.tags(), ..own };
        evaluator.topics().find_map(|topic| {
            let alert = describe(own, topic.clone());
            let is_selected = matches(&alert) && !matches(&describe(anonymous, topic.clone()));
            is_selected.then_some(alert)
        })
    }
}

impl Evaluator {
    fn inhibited_alert(&self, state: &AlertState) -> Option<HeldAlert> {
        let AlertState { tracker, last, .. } = state;
        let is_unpublished = tracker.level() != Level::Ok && tracker.published() == Level::Ok;
        let id = state.values.id()?;
        if !is_unpublished || !self.is_inhibited(state) {
            return None;
        }
        let since = last.time.minus(tracker.duration(last.time));
        let alert = self.as_if_firing(state, id, tracker.level(), since);
        Some(HeldAlert { alert, hold: Hold::Inhibited })
    }

    /// Returns `None` unless the alert is pending, and data or barriers keep its timers running.
    fn pending_alert(&self, state: &AlertState, now: Time) -> Option<HeldAlert> {
        let pending = state.pending.as_deref()?;
        if pending.point.is_none() && state.last.no_data_since(now).is_some() {
            return None;
        }
        let (since, level) = pending.next()?;
        let end = since.plus(self.alert_for_tags(&state.last.tags).delay?);
        let hold = Hold::Pending(pending.fires_at.unwrap_or(end));
        Some(HeldAlert { alert: self.as_if_firing(state, &pending.id, level, since), hold })
    }

    /// The id of the alert, if it is pending and its data has stopped.
    fn waits_for_point<'a>(&self, state: &'a AlertState, now: Time) -> Option<&'a Str> {
        let pending = state.pending.as_deref().filter(|pending| pending.point.is_none())?;
        let (since, _) = pending.next()?;
        let delay = self.alert_for_tags(&state.last.tags).delay?;
        let remaining = since.plus(delay).since(state.last.time);
        state.last.is_older_than(remaining, now).then_some(&pending.id)
    }

    pub(super) fn group_state(
        &self,
        group: &Group,
        state: Option<&AlertState>,
        now: Time,
    ) -> GroupState {
        let Some(state) = state.filter(|state| state.phase() != Phase::Ok) else {
            return GroupState::Ok;
        };
        let AlertState { tracker, last, pending, kept, values, .. } = state;
        let fields = &Fields::empty();
        let point =
            PointView { name: &last.name, group, tags: &last.tags, fields, time: last.time };
        let id = values.id().or(pending.as_ref().map(|pending| &pending.id));
        let id = id.cloned().unwrap_or_else(|| self.id(point));
        let since = last.time.minus(tracker.duration(last.time));
        GroupState::Active(Box::new(ActiveAlert {
            alert: self.as_if_firing(state, &id, tracker.level(), since),
            name: last.name.clone(),
            pending: pending.as_ref().and_then(|pending| pending.next()),
            has_timer: pending.as_ref().is_some_and(|pending| pending.point.is_some()),
            kept_until: kept.as_ref().and_then(|kept| self.keeping_for(group)?.due(kept)),
            is_published: tracker.published() == tracker.level(),
            is_inhibited: self.is_inhibited(state),
            is_of_whole_group: self.templates.group_determines_id(point, &last.name),
            no_data_since: last.no_data_since(now),
            fires_at: pending.as_ref().and_then(|pending| pending.fires_at),
        }))
    }

    fn as_if_firing(
        &self,
        state: &AlertState,
        id: &Str,
        level: Level,
        since: Time,
    ) -> CurrentAlert {
        CurrentAlert {
            topic: self.named().unwrap_or(self.source.name()).clone(),
            id: id.clone(),
            rule: Str::default(),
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
