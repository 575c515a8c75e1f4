//! Keeps each alert that a handler should report in its group, from its first event to its end.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use alert::{AlertGroup, Body, Event, GroupKey, HandlerName, Level};
use model::{Str, Tags, Time};

use super::candidate::{Candidate, SavedAlert, Situation, left_to_other};
use super::group::Group;
use super::timers::check_delay;
use super::{Facts, Reporter, ReporterOutput, Tracked};
use crate::{Handler, Policy};

/// While a handler has more alerts than this, those that end before their message are forgotten.
const MAX_REMEMBERED: usize = 200_000;

impl Reporter {
    /// Takes the new state of an alert.
    pub fn observe(&mut self, facts: &Facts<'_>, event: &Arc<Event>) {
        let Some(all) = self.handlers.get(&event.topic) else { return };
        for handler in all.values().map(|tracked| Arc::clone(&tracked.handler)).collect::<Vec<_>>()
        {
            let name = handler.name();
            self.count_own_duration(facts, &name, event);
            if event.body.level != Level::Ok && self.matches(&name, event) {
                self.keep(facts, &handler, event);
            } else {
                self.end(facts, &name, event.body.key());
            }
        }
    }

    /// True if it is up to this handler to report an alert in this state.
    pub fn is_for(&self, facts: &Facts<'_>, name: &HandlerName, event: &Event) -> bool {
        let is_left_to_other =
            self.policy(name).and_then(|policy| left_to_other(facts, policy, event, &[])).is_some();
        self.matches(name, event) && (!is_left_to_other || self.has_reported(name, event))
    }

    /// A receiver has refused an alert, or its handler has given up. So fallbacks no longer leave
    /// the alert to that handler.
    pub fn handle_failure(&mut self, now: Time, handler: &HandlerName, id: &Str) {
        let is_fallback =
            |tracked: &&Tracked| tracked.handler.policy().is_some_and(|policy| policy.is_fallback);
        let fallbacks = self.handlers.values().flat_map(BTreeMap::values).filter(is_fallback);
        for key in fallbacks.filter_map(|fallback| fallback.group_of.get(id)) {
            let group = self.groups.get_mut(key).expect("a candidate keeps its group");
            let candidate = group.candidates.get_mut(id).expect("the group has its candidates");
            if !candidate.failed.contains(handler) {
                candidate.note_failure(handler);
                group.wake_by(now, *key, &mut self.timers);
            }
        }
    }

    /// Drops an alert whose state was withdrawn or deleted. If it was reported, its end is sent.
    pub fn forget(&mut self, now: Time, topic: &Str, id: &Str) {
        let all = self.handlers.get(topic).into_iter().flat_map(BTreeMap::values);
        for name in all.map(|tracked| tracked.handler.name()).collect::<Vec<_>>() {
            if self.remove_candidate(now, &name, id).is_some() {
                self.outputs.push_back(ReporterOutput::Save(SavedAlert::none(&name, id.clone())));
            }
        }
    }

    /// Drops the levels that alerts of a group no longer have, and that no message has reported, if
    /// they became due within this range. Returns true if there were any.
    pub fn forget_missed(&mut self, now: Time, key: GroupKey, due: &RangeInclusive<Time>) -> bool {
        let Some(group) = self.groups.get_mut(&key) else { return false };
        let name = group.handler.clone();
        let mut missed = Vec::new();
        #[expect(clippy::iter_over_hash_type, reason = "each alert changes by itself")]
        for (id, candidate) in &mut group.candidates {
            let is_overdue = candidate.due.is_some_and(|at| due.contains(&at));
            if is_overdue && (candidate.peak.take().is_some() || candidate.has_ended) {
                missed.push((id.clone(), candidate.has_ended));
            }
        }
        for (id, has_ended) in &missed {
            if *has_ended {
                self.remove_candidate(now, &name, id);
            }
            self.outputs.push_back(ReporterOutput::Save(self.saved(&name, id)));
        }
        !missed.is_empty()
    }

    /// Restores the timers of an alert. Call it after the handlers are set, and before any state is
    /// observed.
    pub fn restore(&mut self, now: Time, saved: SavedAlert) {
        let name = HandlerName { topic: saved.topic.clone(), handler: saved.handler.clone() };
        let Some(handler) = self.tracked(&name).map(|tracked| Arc::clone(&tracked.handler)) else {
            return;
        };
        if let Some(candidate) = saved.candidate {
            let key = self.insert_candidate(now, &handler, candidate);
            self.skip_acknowledgements(key, now);
        }
    }

    /// The record of an alert that must survive a restart. It is empty once the alert is reported.
    pub fn saved(&self, name: &HandlerName, id: &Str) -> SavedAlert {
        let candidate = self.group_of(name, id).and_then(|group| group.unreported(id));
        SavedAlert { candidate: candidate.cloned(), ..SavedAlert::none(name, id.clone()) }
    }

    /// True if a handler's `match` selects the alert. An alert that the handler has reported, or is
    /// about to, also stays with it when it gets worse: its end there would look like a recovery.
    fn matches(&self, name: &HandlerName, event: &Event) -> bool {
        let Some(Tracked { handler, .. }) = self.tracked(name) else { return false };
        let is_known = || self.is_owed(name, event.body.key()) || self.has_reported(name, event);
        handler.takes(event) || (is_known() && handler.takes_lower_level(event))
    }

    /// True if a message about the alert is overdue.
    fn is_owed(&self, name: &HandlerName, id: &Str) -> bool {
        let unreported = self.group_of(name, id).and_then(|group| group.unreported(id));
        unreported.is_some_and(|candidate| candidate.due.is_some())
    }

    /// See [`Candidate::count_own_duration`].
    fn count_own_duration(&mut self, facts: &Facts<'_>, name: &HandlerName, event: &Event) {
        let Body { level, time, .. } = &*event.body;
        let id = event.body.key();
        let Tracked { handler, group_of } = &self.handlers[&name.topic][&name.handler];
        let policy = handler.policy().expect("only handlers with notify are tracked");
        let Some(group) = group_of.get(id).and_then(|key| self.groups.get_mut(key)) else { return };
        let reported = group.reported_level(id);
        if let Some(candidate) = group.candidates.get_mut(id)
            && *level < candidate.event.body.level
        {
            candidate.count_own_duration(&Situation::new(facts, policy), reported, *time);
        }
    }

    /// Makes reported alerts candidates again if the handler still has them, by [`Self::matches`].
    /// This member drops an alert that rises above the handler's `match` before the report about it
    /// arrives.
    pub(super) fn keep_worsened(&mut self, facts: &Facts<'_>, key: GroupKey) {
        let group = &self.groups[&key];
        let Some(Tracked { handler, group_of }) = self.tracked(&group.handler) else { return };
        let gone = group.gone().filter(|alert| !group_of.contains_key(&alert.id));
        let states = gone.filter_map(|alert| (facts.state)(&group.handler.topic, &alert.id));
        let firing = states.filter(|state| state.body.level != Level::Ok);
        let worsened: Vec<_> = firing.filter(|state| self.matches(&group.handler, state)).collect();
        let handler = Arc::clone(handler);
        for state in worsened {
            self.keep(facts, &handler, &state);
        }
    }

    /// Adds or updates an alert that a handler should report.
    fn keep(&mut self, facts: &Facts<'_>, handler: &Arc<Handler>, event: &Arc<Event>) {
        let name = handler.name();
        let policy = handler.policy().expect("only handlers with notify are tracked");
        let (group_id, _) = group_for(&name, policy, event);
        let key = GroupKey::new(&name.topic, &name.handler, &group_id);
        let known =
            self.groups.get_mut(&key).and_then(|group| group.candidates.get_mut(event.body.key()));
        let has_grown = known
            .as_ref()
            .is_none_or(|known| known.has_ended || known.event.body.level < event.body.level);
        if let Some(known) = known
            && known.is_repeated_by(event)
            && left_to_other(facts, policy, &known.event, &known.failed)
                == left_to_other(facts, policy, event, &known.failed)
        {
            known.event = Arc::clone(event);
            return;
        }
        let is_owed = self.is_owed(&name, event.body.key());
        let mut candidate = match self.remove_candidate(facts.now, &name, event.body.key()) {
            Some(known) => known.changed_to(event, is_owed),
            None => Candidate::new(facts.now, event),
        };
        let reported =
            self.groups.get(&key).map_or(Level::Ok, |group| group.reported_level(event.body.key()));
        candidate.judge(handler);
        // Without a wait, an alert that ends before the next timeout must not be lost.
        candidate.advance(&Situation::new(facts, policy), reported);
        self.insert_candidate(facts.now, handler, candidate);
        if has_grown {
            self.skip_acknowledgements(key, facts.now);
        }
        let saved = self.saved(&name, event.body.key());
        if saved.candidate.is_some() {
            self.outputs.push_back(ReporterOutput::Save(saved));
        }
    }

    /// Notes that an alert is OK for a handler. If a message about it is overdue, it is remembered.
    fn end(&mut self, facts: &Facts<'_>, name: &HandlerName, id: &Str) {
        let Some(key) = self.tracked(name).and_then(|tracked| tracked.group_of.get(id)).copied()
        else {
            return;
        };
        let has_room =
            self.tracked(name).is_some_and(|tracked| tracked.group_of.len() <= MAX_REMEMBERED);
        let group = self.groups.get_mut(&key).expect("a candidate keeps its group");
        let unreported = group.unreported(id);
        let is_settling = |due: Time| group.settling.start <= due && facts.now < group.settling.end;
        let due = unreported.and_then(|candidate| candidate.due);
        let is_overdue = due.is_some_and(|due| !is_settling(due));
        if is_overdue && has_room {
            group.candidates.get_mut(id).expect("it was just found").remember();
        } else {
            let never_sent = unreported.map(|candidate| Arc::clone(&candidate.cause));
            self.remove_candidate(facts.now, name, id);
            if let Some(event) = never_sent
                && self.is_for(facts, name, &event)
            {
                let handler = name.handler.clone();
                self.outputs.push_back(ReporterOutput::NeverDue { handler, event });
            }
        }
        self.outputs.push_back(ReporterOutput::Save(self.saved(name, id)));
    }

    fn insert_candidate(&mut self, now: Time, handler: &Handler, candidate: Candidate) -> GroupKey {
        let name = handler.name();
        let policy = handler.policy().expect("only handlers with notify are tracked");
        let (group_id, tags) = group_for(&name, policy, &candidate.event);
        let key = GroupKey::new(&name.topic, &name.handler, &group_id);
        let id = candidate.event.body.key().clone();
        self.tracked_mut(&name).expect("the handler is tracked").group_of.insert(id.clone(), key);
        let group = self.groups.entry(key).or_insert_with(|| Group::new(name, group_id, tags));
        group.candidates.insert(id, candidate);
        group.wake_by(now.plus(check_delay(group)), key, &mut self.timers);
        key
    }

    pub(super) fn remove_candidate(
        &mut self,
        now: Time,
        name: &HandlerName,
        id: &Str,
    ) -> Option<Candidate> {
        let key = self.tracked_mut(name)?.group_of.remove(id)?;
        let group = self.groups.get_mut(&key)?;
        let removed = group.candidates.remove(id);
        group.wake_by(now.plus(check_delay(group)), key, &mut self.timers);
        removed
    }
}

/// The id of an alert's group, such as `alerts/pager:switch=a`, and its values of the `group-by`
/// tags. A missing tag counts as empty.
pub(super) fn group_for(name: &HandlerName, policy: &Policy, event: &Event) -> (Str, Option<Tags>) {
    let Some(names) = &policy.group_by else { return (event.body.key().clone(), None) };
    let value = |name: &Str| event.body.data.alert_tags().get(name).cloned().unwrap_or_default();
    let tags: Tags = names.iter().map(|name| (name.clone(), value(name))).collect();
    let id = if tags.is_empty() {
        name.to_string()
    } else {
        format!("{name}:{}", AlertGroup::describe_key(&tags))
    };
    (id.into(), Some(tags))
}
