//! Handlers with `notify`: each compares the alerts that it should report with what it has
//! reported, and sends the difference. `REPORTS.md` explains it.
//!
//! [`tracking`] keeps the alerts of a topic in their groups, [`reports`] keeps what was reported,
//! and [`timers`] schedules the checks of a group. [`waits_and_reminders`] decides when a message
//! is due, and [`message`] what it says. [`forwarding`] decides when an incident is acknowledged in
//! the pager.

mod candidate;
mod changes;
mod forwarding;
mod group;
mod message;
mod reports;
#[cfg(test)]
mod tests;
mod timers;
mod tracking;
mod waits_and_reminders;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use alert::{Event, GroupKey, HandlerName, Inhibitions, Level, split_key};
use jiff::tz::TimeZone;
use model::{Str, Time};
use rustc_hash::FxHashMap;

pub use candidate::{SavedAlert, SavedTimers, WaitReason};
pub use changes::FAREWELL_TIME;
pub use forwarding::DueAcknowledgement;
pub use message::Message;

use self::forwarding::Forwarding;
use self::group::Group;
use crate::{Acknowledgements, Handler, Handlers, Policy, Silences};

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
