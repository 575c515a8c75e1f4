//! Handlers with `notify`: each compares the alerts that it should report with what it has
//! reported, and sends the difference. `REPORTS.md` explains it.
//!
//! This file keeps the alerts of a topic in their groups. [`waits_and_reminders`] decides when a
//! message is due, and [`message`] what it says. [`forwarding`] decides when an incident is
//! acknowledged in the pager.

mod candidate;
mod changes;
mod forwarding;
mod group;
mod message;
#[cfg(test)]
mod tests;
mod waits_and_reminders;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;

use alert::{
    AlertGroup, Body, Event, GroupKey, HandlerName, Inhibitions, Level, Report, split_key,
};
use jiff::tz::TimeZone;
use model::{Duration, Str, Tags, Time};
use rustc_hash::FxHashMap;

pub use candidate::{SavedAlert, SavedTimers, WaitReason};
pub use changes::FAREWELL_TIME;
pub use forwarding::DueAcknowledgement;
pub use message::Message;

use self::candidate::{Candidate, Situation, left_to_other};
use self::forwarding::Forwarding;
use self::group::Group;
use crate::{Acknowledgements, Handler, Handlers, Policy, Silences};

/// After a change, a group checks all of its alerts. That check is delayed by this much for each
/// alert beyond [`SMALL_GROUP`], so that a flood takes a bounded share of the processor.
const CHECK_DELAY_PER_ALERT: Duration = Duration(10_000);
const SMALL_GROUP: usize = 100;

/// While a handler has more alerts than this, those that end before their message are forgotten.
const MAX_REMEMBERED: usize = 200_000;

/// A state machine without I/O. Times are those of the wall clock, so that timers survive a
/// restart.
///
/// Inputs: [`Reporter::observe`] for each new state of an alert, [`Reporter::merge`] for each
/// report, and [`Reporter::handle_timeout`] at the time of [`Reporter::poll_timeout`]. After each,
/// call [`Reporter::poll_output`] until it returns `None`.
pub struct Reporter {
    /// The time zone of the times in messages.
    zone: TimeZone,
    /// The handlers with `notify`, by topic and id.
    handlers: BTreeMap<Str, BTreeMap<Str, Tracked>>,
    groups: BTreeMap<GroupKey, Group>,
    /// The groups to check when inhibitions change: they have an alert that is inhibited, or that
    /// has a category and is not reported yet.
    inhibitable: BTreeSet<GroupKey>,
    timers: BTreeSet<(Time, GroupKey)>,
    forwarding: Forwarding,
    /// XOR of the hashes of all reports.
    digest: u64,
    /// The time of the last [`Reporter::handle_timeout`], to notice a clock that was set back.
    last_timeout: Time,
    outputs: VecDeque<ReporterOutput>,
}

struct Tracked {
    handler: Arc<Handler>,
    /// The group of each alert that the handler has a candidate for.
    group_of: FxHashMap<Str, GroupKey>,
}

/// What decisions depend on, apart from the alerts that were observed.
pub struct Facts<'a> {
    pub now: Time,
    pub handlers: &'a Handlers,
    pub inhibitions: &'a Inhibitions,
    pub inhibition_rules: &'a crate::InhibitionRules,
    pub silences: &'a Silences,
    pub acknowledgements: &'a Acknowledgements,
    /// The last state of an id in a topic, as an event.
    pub state: &'a dyn Fn(&Str, &Str) -> Option<Arc<Event>>,
    /// If reminders and escalations are waiting for this task to catch up after a restart, the
    /// latest end of that wait.
    pub catch_up_deadline: &'a dyn Fn(&str) -> Option<Time>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum ReporterOutput {
    /// A message is due. Get it from [`Reporter::compose`] before each attempt, and pass its report
    /// to [`Reporter::merge`] when the receiver has accepted it.
    Due { key: GroupKey, handler: HandlerName, group: Str },
    /// Save this, for [`Reporter::restore`].
    Save(SavedAlert),
    /// An alert has ended before a message about it was due.
    NeverDue { handler: Str, event: Arc<Event> },
}

impl Facts<'_> {
    /// Names the alert that inhibits this one, by `.inhibit()` or by a rule.
    fn inhibited_by(&self, event: &Event) -> Option<Str> {
        let by_rule = || Some(self.inhibition_rules.cause_of(event)?.to_string().into());
        self.inhibitions.cause_of(event).map(Str::from).or_else(by_rule)
    }
}

impl Default for Reporter {
    fn default() -> Self {
        Self::new(TimeZone::UTC)
    }
}

impl Reporter {
    pub fn new(zone: TimeZone) -> Self {
        Self {
            zone,
            handlers: BTreeMap::new(),
            groups: BTreeMap::new(),
            inhibitable: BTreeSet::new(),
            timers: BTreeSet::new(),
            forwarding: Forwarding::default(),
            digest: 0,
            last_timeout: Time::default(),
            outputs: VecDeque::new(),
        }
    }

    /// Follows a change of a topic's handlers. If this returns true, observe all firing alerts
    /// in the topic again.
    pub fn set_handlers(&mut self, now: Time, handlers: &Handlers, topic: &Str) -> bool {
        if handlers.iter().any(|handler| handler.action().targets().contains(&&**topic)) {
            // The fallback of another topic may rely on these handlers.
            self.reconsider(now);
        }
        let mut old = self.handlers.remove(topic).unwrap_or_default();
        let mut new = BTreeMap::new();
        for handler in handlers.for_topic(topic).filter(|handler| handler.policy().is_some()) {
            let id = handler.name().handler;
            let group_of = old.remove(&id).map_or_default(|tracked| tracked.group_of);
            new.insert(id, Tracked { handler: Arc::clone(handler), group_of });
        }
        if new.is_empty() && old.is_empty() {
            return false;
        }
        for (key, group) in
            self.groups.iter_mut().filter(|(_, group)| group.handler.topic == *topic)
        {
            if old.contains_key(&group.handler.handler) {
                let forgotten = std::mem::take(&mut group.candidates).into_keys();
                let saves = forgotten.map(|id| SavedAlert::none(&group.handler, id));
                self.outputs.extend(saves.map(ReporterOutput::Save));
            }
            group.is_due = false;
            group.not_before = Time::default();
            group.wake_by(now, *key, &mut self.timers);
        }
        if !new.is_empty() {
            self.handlers.insert(topic.clone(), new);
        }
        self.watches(topic)
    }

    /// True if a handler of the topic has `notify`.
    pub fn watches(&self, topic: &str) -> bool {
        self.handlers.contains_key(topic)
    }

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

    /// Call this when [`Inhibitions::version`] has changed.
    pub fn inhibitions_changed(&mut self, now: Time) {
        let delay = check_delay_for(self.inhibitable.len());
        for key in std::mem::take(&mut self.inhibitable) {
            let Some(group) = self.groups.get_mut(&key) else { continue };
            group.wake_by(now.plus(delay).plus(check_delay(group)), key, &mut self.timers);
        }
    }

    /// Call this for each result of [`crate::InhibitionRules::poll_changed`].
    pub fn inhibition_changed(&mut self, now: Time, topic: &str, id: &str) {
        let all = self.handlers.get(topic).into_iter().flat_map(BTreeMap::values);
        for key in all.filter_map(|tracked| tracked.group_of.get(id)) {
            let group = self.groups.get_mut(key).expect("a candidate keeps its group");
            group.wake_by(now.plus(check_delay(group)), *key, &mut self.timers);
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

    /// Call this when the states of a topic were deleted, so that its groups stop waiting for the
    /// states that their reports mention.
    pub fn topic_deleted(&mut self, now: Time, topic: &Str) {
        for (key, group) in
            self.groups.iter_mut().filter(|(_, group)| group.handler.topic == *topic)
        {
            group.trust_states();
            group.wake_by(now, *key, &mut self.timers);
        }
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

    /// Takes the report of a message that any member has sent. Returns false if it is outdated.
    /// Otherwise, a message that was due for its group no longer is.
    pub fn merge(&mut self, now: Time, report: Report) -> bool {
        let key = report.group_key();
        let report = self.report(key).map(|known| known.merged_with(&report)).unwrap_or(report);
        let is_expired = group::expiry(&report) <= now && report.level() == Level::Ok;
        if is_expired || self.report(key) == Some(&report) {
            return false;
        }
        let name = report.handler_name();
        let new = || Group::new(name.clone(), report.group.clone(), report.key.clone());
        let group = self.groups.entry(key).or_insert_with(new);
        self.digest ^= report.hash() ^ group.report.as_ref().map_or(0, Report::hash);
        let has_grown = group.grows_with(&report);
        let settled = group.set_report(now, report);
        group.wake_by(now, key, &mut self.timers);
        if has_grown {
            self.skip_acknowledgements(key, now);
        }
        for id in settled {
            self.remove_candidate(now, &name, &id);
            self.outputs.push_back(ReporterOutput::Save(SavedAlert::none(&name, id)));
        }
        true
    }

    /// The message that was due has not led to a report. It is due again at `at`, unless a report
    /// arrives first.
    pub fn postpone(&mut self, key: GroupKey, at: Time) {
        let Some(group) = self.groups.get_mut(&key) else { return };
        group.is_due = false;
        group.not_before = at;
        group.wake_by(at, key, &mut self.timers);
    }

    /// Looks at all groups again, after silences or acknowledgements have changed.
    pub fn reconsider(&mut self, now: Time) {
        for (key, group) in &mut self.groups {
            group.wake_by(now, *key, &mut self.timers);
        }
    }

    pub fn handle_timeout(&mut self, facts: &Facts<'_>) {
        let now = facts.now;
        let was_clock_set_back = now < self.last_timeout;
        self.last_timeout = now;
        if was_clock_set_back {
            // Without this, the timers would run longer by the size of the step.
            self.groups.values_mut().for_each(|group| group.rewind(now));
            self.reconsider(now);
        }
        while let Some(&(_, key)) = self.timers.first().filter(|(at, _)| *at <= now) {
            self.timers.pop_first();
            self.check(facts, key);
        }
    }

    pub fn poll_timeout(&self, now: Time) -> Option<Time> {
        let next = self.timers.first().map(|(at, _)| *at)?;
        Some(if now < self.last_timeout { now } else { next })
    }

    pub fn poll_output(&mut self) -> Option<ReporterOutput> {
        self.outputs.pop_front()
    }

    /// The message of a group as it is now. Returns `None` if there is nothing to say any more.
    pub fn compose(&self, facts: &Facts<'_>, key: GroupKey) -> Option<Message> {
        let group = self.groups.get(&key)?;
        message::compose(facts, self.policy(&group.handler)?, group, &self.zone)
    }

    /// Why a handler has not reported the current level of an alert. Returns `None` if it has, or
    /// need not.
    pub fn wait_reason(
        &self,
        facts: &Facts<'_>,
        name: &HandlerName,
        id: &Str,
    ) -> Option<WaitReason> {
        let reason = self.group_of(name, id)?.wait_reason(facts, self.policy(name)?, id);
        reason.filter(|reason| !matches!(reason, WaitReason::LeftToOther(..)))
    }

    /// True if this is the event that brought its alert to the level that the handler has to
    /// report.
    pub fn is_cause(&self, name: &HandlerName, event: &Event) -> bool {
        let id = event.body.key();
        let candidate = self.group_of(name, id).and_then(|group| group.candidates.get(id));
        candidate.is_some_and(|candidate| candidate.cause.body.position == event.body.position)
    }

    /// True if the handler has last reported an alert as firing. The alert must be firing, or have
    /// just been observed to end.
    pub fn has_reported(&self, name: &HandlerName, event: &Event) -> bool {
        let Some(policy) = self.policy(name) else { return false };
        let (group, _) = group_for(name, policy, event);
        let report = self.report(GroupKey::new(&name.topic, &name.handler, &group));
        let reported = report.and_then(|report| report.alert(event.body.key()));
        reported.is_some_and(|alert| alert.level != Level::Ok)
    }

    /// The ids of the alerts in a group whose current level is not in its report.
    pub fn differences(&self, key: GroupKey) -> Vec<Str> {
        self.groups.get(&key).map_or_default(Group::differences)
    }

    /// The topic and the id of each alert whose end a handler has yet to send.
    pub fn unsent_recoveries(&self) -> impl Iterator<Item = (&Str, &Str)> {
        self.groups.values().flat_map(|group| {
            let missed = group.candidates.iter().filter(|(_, candidate)| candidate.has_ended);
            let ids = group.gone().map(|alert| &alert.id).chain(missed.map(|(id, _)| id));
            ids.map(|id| (&group.handler.topic, id))
        })
    }

    /// The topic and the alerts of the `group-by` group whose messages have this id.
    pub fn group_alerts(&self, id: &str) -> Option<(Str, BTreeSet<Str>)> {
        let group = self.groups.values().find(|group| group.key.is_some() && *group.id == *id)?;
        // A fallback also watches the alerts that it leaves to other handlers.
        let is_fallback = self.policy(&group.handler).is_some_and(|policy| policy.is_fallback);
        let is_own = |id: &&Str| !is_fallback || group.reported_level(id) != Level::Ok;
        let ids = group.candidates.keys().filter(is_own).chain(group.gone().map(|alert| &alert.id));
        Some((group.handler.topic.clone(), ids.map(|key| split_key(key).0.into()).collect()))
    }

    pub fn report(&self, key: GroupKey) -> Option<&Report> {
        self.groups.get(&key)?.report.as_ref()
    }

    /// All reports in the order of their keys, starting at `from`.
    pub fn reports_from(&self, from: GroupKey) -> impl Iterator<Item = (GroupKey, &Report)> {
        self.groups.range(from..).filter_map(|(key, group)| Some((*key, group.report.as_ref()?)))
    }

    /// A hash of all reports. It is equal on members that have the same reports.
    pub fn digest(&self) -> u64 {
        self.digest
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
    fn keep_worsened(&mut self, facts: &Facts<'_>, key: GroupKey) {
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

    fn remove_candidate(&mut self, now: Time, name: &HandlerName, id: &Str) -> Option<Candidate> {
        let key = self.tracked_mut(name)?.group_of.remove(id)?;
        let group = self.groups.get_mut(&key)?;
        let removed = group.candidates.remove(id);
        group.wake_by(now.plus(check_delay(group)), key, &mut self.timers);
        removed
    }

    /// Finds out whether a message is due for a group, and when to look again.
    fn check(&mut self, facts: &Facts<'_>, key: GroupKey) {
        self.keep_worsened(facts, key);
        let group = self.groups.get_mut(&key).expect("a timer belongs to a group");
        group.timer = None;
        let is_inhibitable = |(id, Candidate { event, .. }): (&Str, &Candidate)| {
            facts.inhibitions.cause_of(event).is_some()
                || (!event.body.data.category.is_empty() && group.reported_level(id) == Level::Ok)
        };
        if group.candidates.iter().any(is_inhibitable) {
            self.inhibitable.insert(key);
        } else {
            self.inhibitable.remove(&key);
        }
        let tracked = self
            .handlers
            .get(&group.handler.topic)
            .and_then(|by_id| by_id.get(&group.handler.handler));
        let policy = tracked.and_then(|tracked| tracked.handler.policy());
        let is_finished =
            group.candidates.is_empty() && (group.level == Level::Ok || policy.is_none());
        let next = match policy {
            _ if is_finished => {
                let expiry = group.report.as_ref().map(group::expiry);
                expiry.map(|at| at.max(group.kept_until)).filter(|at| *at > facts.now)
            }
            Some(policy) => group.check(facts, policy, key, &mut self.outputs),
            None => None,
        };
        match next {
            Some(at) => group.wake_by(at, key, &mut self.timers),
            None if is_finished => {
                self.digest ^= group.report.as_ref().map_or(0, Report::hash);
                self.groups.remove(&key);
            }
            None => {}
        }
        self.check_forwarding(facts, key);
    }

    fn tracked(&self, name: &HandlerName) -> Option<&Tracked> {
        self.handlers.get(&name.topic)?.get(&name.handler)
    }

    fn tracked_mut(&mut self, name: &HandlerName) -> Option<&mut Tracked> {
        self.handlers.get_mut(&name.topic)?.get_mut(&name.handler)
    }

    fn policy(&self, name: &HandlerName) -> Option<&Policy> {
        self.tracked(name)?.handler.policy()
    }

    fn group_of(&self, name: &HandlerName, id: &Str) -> Option<&Group> {
        self.groups.get(self.tracked(name)?.group_of.get(id)?)
    }
}

fn check_delay(group: &Group) -> Duration {
    check_delay_for(group.candidates.len())
}

fn check_delay_for(alerts: usize) -> Duration {
    Duration(CHECK_DELAY_PER_ALERT.0 * alerts.saturating_sub(SMALL_GROUP) as i64)
}

/// The id of an alert's group, such as `alerts/pager:switch=a`, and its values of the `group-by`
/// tags. A missing tag counts as empty.
fn group_for(name: &HandlerName, policy: &Policy, event: &Event) -> (Str, Option<Tags>) {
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
