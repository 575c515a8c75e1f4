//! Keeps track of the alerts that inhibition rules hold back.
//!
//! Alerts are filed by *scope*: a rule, and their values of its `equal` tags. So a new state costs
//! one look at the rules that may match it. Only the first cause of a scope, and the end of its
//! last one, touch other alerts, and then only the symptoms in that scope.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::sync::Arc;

use alert::{CurrentAlert, Event, Level, Source, split_key};
use model::{Duration, Str, Time};
use xxhash_rust::xxh3::Xxh3;

use super::InhibitionRule;
use crate::Matchers;
use crate::selector::{MatcherIndex, Subject, with_current, with_subject};

/// Handlers without `notify` send a symptom this long after its inhibition has ended, because a
/// symptom usually ends a moment after its cause.
const RELEASE_DELAY: Duration = Duration::from_secs(30);

/// How long the end of an inhibition is remembered once its alert has ended. By then, the events
/// that it held back have been dropped.
const MEMORY: Duration = Duration::from_secs(600);

/// Maximum number of character comparisons per alert, for all rules together. Beyond it, the
/// remaining rules don't match.
const MAX_STEPS: usize = 1 << 20;

/// The topic of an alert, and its [key](alert::join_key) there.
type AlertKey = (Str, Str);

/// A hash of a rule's ID, and of an alert's values of the rule's `equal` tags.
type Scope = u128;

/// The rules, and the firing alerts that they match.
///
/// Pass every change of a state to [`Self::observe`]. After a change of the rules, call
/// [`Self::reindex`]. After either, drain [`Self::poll_changed`].
#[derive(Debug, Default)]
pub struct InhibitionRules {
    rules: BTreeMap<Str, Arc<InhibitionRule>>,
    by_source: MatcherIndex<Arc<InhibitionRule>>,
    by_target: MatcherIndex<Arc<InhibitionRule>>,
    is_outdated: bool,
    /// No list is empty.
    parts: BTreeMap<AlertKey, Vec<Part>>,
    /// The reverse of `parts`.
    by_scope: BTreeSet<(Scope, Role, AlertKey)>,
    holds: BTreeMap<AlertKey, Hold>,
    /// The holds that may be obsolete, each with the time at which to look. The earliest is first.
    expiries: VecDeque<(Time, AlertKey)>,
    changed: BTreeSet<AlertKey>,
}

/// The part that an alert plays in one rule.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Part {
    rule: Arc<InhibitionRule>,
    scope: Scope,
    role: Role,
}

/// An alert that matches both sides of a rule is *mutual*.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    Cause,
    MutualCause,
    Symptom,
    MutualSymptom,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Hold {
    Inhibited,
    /// The events from before this time wait until then.
    ReleasedAt(Time),
}

/// The alert and the rule that inhibit another alert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InhibitedBy<'a> {
    pub topic: &'a Str,
    /// The [key](alert::join_key) of the cause in its topic.
    pub key: &'a Str,
    pub rule: &'a str,
}

impl InhibitionRules {
    /// Adds, replaces or removes a rule.
    pub fn set_rule(&mut self, id: &Str, rule: Option<InhibitionRule>) {
        self.is_outdated = true;
        let Some(rule) = rule.map(Arc::new) else {
            self.rules.remove(id);
            self.by_source.remove(id);
            self.by_target.remove(id);
            return;
        };
        self.by_source.insert(id, rule.source.required_values(), Arc::clone(&rule));
        self.by_target.insert(id, rule.target.required_values(), Arc::clone(&rule));
        self.rules.insert(id.clone(), rule);
    }

    /// All rules, sorted by ID.
    pub fn rules(&self) -> impl Iterator<Item = &InhibitionRule> {
        self.rules.values().map(Arc::as_ref)
    }

    /// True if the rules have changed since the last [`Self::reindex`].
    pub fn is_outdated(&self) -> bool {
        self.is_outdated
    }

    /// Starts over from all firing alerts.
    pub fn reindex(&mut self, now: Time, firing: impl Iterator<Item = CurrentAlert>) {
        self.is_outdated = false;
        let mut affected: Vec<_> = std::mem::take(&mut self.parts).into_keys().collect();
        self.by_scope.clear();
        if !self.rules.is_empty() {
            for alert in firing {
                let may_inhibit = may_inhibit(alert.origin.hops, &alert.origin.source);
                let parts = with_current(&alert, |alert| self.parts_of(alert, may_inhibit));
                self.file(&(alert.topic.clone(), alert.key_in_topic()), parts);
            }
        }
        affected.extend(self.parts.keys().cloned());
        for alert in affected {
            self.update_hold(now, alert);
        }
    }

    /// Takes the new state of an alert. It's `None` if the topic no longer has the alert.
    pub fn observe(&mut self, now: Time, topic: &Str, key: &Str, state: Option<&Event>) {
        self.forget_old_holds(now);
        if self.rules.is_empty() && self.parts.is_empty() {
            return;
        }
        let alert = (topic.clone(), key.clone());
        let new = state.map_or_default(|event| self.parts_of_event(event));
        let old = self.parts.get(&alert).map_or(&[][..], Vec::as_slice);
        if old == new {
            return;
        }

        let scopes: BTreeSet<_> = old.iter().chain(&new).map(|part| part.scope).collect();
        let before: Vec<_> = scopes.iter().map(|scope| self.strongest_cause(*scope)).collect();
        self.file(&alert, new);
        let mut affected = vec![alert];
        for (scope, before) in scopes.into_iter().zip(before) {
            if self.strongest_cause(scope) != before {
                let symptoms = self.filed_from(scope, Role::Symptom);
                affected.extend(symptoms.map(|(_, symptom)| symptom.clone()));
            }
        }
        for alert in affected {
            self.update_hold(now, alert);
        }
    }

    /// Drops the alerts of a topic that has lost its states.
    pub fn forget_topic(&mut self, now: Time, topic: &Str) {
        let from_topic = self.parts.range((topic.clone(), Str::default())..).map(|(key, _)| key);
        let alerts: Vec<_> = from_topic.take_while(|(own, _)| own == topic).cloned().collect();
        for (topic, key) in alerts {
            self.observe(now, &topic, &key, None);
        }
    }

    /// The topic and the key of an alert whose inhibition has begun or ended.
    pub fn poll_changed(&mut self) -> Option<(Str, Str)> {
        self.changed.pop_first()
    }

    /// True if the state that this event sets may inhibit other alerts.
    pub fn is_cause(&self, event: &Event) -> bool {
        self.parts_of_event(event).iter().any(|part| part.role <= Role::MutualCause)
    }

    /// What inhibits an alert in the state that this event sets.
    pub fn cause_of(&self, event: &Event) -> Option<InhibitedBy<'_>> {
        let part = self.parts_of_event(event).into_iter().find(|part| self.is_inhibited(part))?;
        self.cause_in(&part)
    }

    /// What inhibits a firing alert that has been observed.
    pub fn cause_of_alert(&self, alert: &CurrentAlert) -> Option<InhibitedBy<'_>> {
        if self.holds.is_empty() {
            return None;
        }
        let parts = self.parts.get(&(alert.topic.clone(), alert.key_in_topic()))?;
        self.cause_in(parts.iter().find(|part| self.is_inhibited(part))?)
    }

    /// Like [`crate::Silences::end_for`]. Nobody knows when an inhibition will end, so until it has,
    /// this is the earliest possible release. Whoever waits for that time asks again, and so needs
    /// no signal.
    pub(crate) fn end_for(&self, event: &Event, since: Time, now: Time) -> Option<Time> {
        if self.holds.is_empty() {
            return None;
        }
        match *self.holds.get(&(event.topic.clone(), event.body.key().clone()))? {
            Hold::Inhibited => Some(now.plus(RELEASE_DELAY)),
            Hold::ReleasedAt(end) => (since < end).then_some(end),
        }
    }

    fn parts_of_event(&self, event: &Event) -> Vec<Part> {
        let may_inhibit = may_inhibit(event.hops, &event.body.source);
        with_subject(event, |alert| self.parts_of(alert, may_inhibit))
    }

    fn parts_of(&self, alert: Subject<'_>, may_inhibit: bool) -> Vec<Part> {
        let mut parts = Vec::new();
        if alert.level == Level::Ok {
            return parts;
        }
        let mut steps = MAX_STEPS;
        let mut matches = |side: &Matchers| side.judge(alert, &mut steps);
        let part = |rule: &Arc<InhibitionRule>, role| Part {
            rule: Arc::clone(rule),
            scope: scope_of(rule, alert),
            role,
        };
        // If the other side takes too long, the alert counts as mutual, which inhibits the least.
        for rule in self.by_source.candidates(alert).filter(|rule| may_inhibit && rule.sees(alert))
        {
            if matches(&rule.source) == Some(true) {
                let is_mutual = matches(&rule.target) != Some(false);
                parts.push(part(rule, if is_mutual { Role::MutualCause } else { Role::Cause }));
            }
        }
        for rule in self.by_target.candidates(alert).filter(|rule| rule.sees(alert)) {
            if matches(&rule.target) == Some(true) {
                let is_mutual = matches(&rule.source) != Some(false);
                parts.push(part(rule, if is_mutual { Role::MutualSymptom } else { Role::Symptom }));
            }
        }
        parts.shrink_to_fit();
        parts
    }

    /// Replaces the parts of an alert.
    fn file(&mut self, alert: &AlertKey, parts: Vec<Part>) {
        let entry = |part: &Part| (part.scope, part.role, alert.clone());
        for old in self.parts.remove(alert).unwrap_or_default() {
            self.by_scope.remove(&entry(&old));
        }
        self.by_scope.extend(parts.iter().map(entry));
        if !parts.is_empty() {
            self.parts.insert(alert.clone(), parts);
        }
    }

    /// The alerts of a scope that have this role or a later one, in the order of the roles.
    fn filed_from(&self, scope: Scope, role: Role) -> impl Iterator<Item = (Role, &AlertKey)> {
        let entries = self.by_scope.range((scope, role, AlertKey::default())..);
        entries.take_while(move |(own, ..)| *own == scope).map(|(_, role, alert)| (*role, alert))
    }

    fn strongest_cause(&self, scope: Scope) -> Option<Role> {
        let (role, _) = self.filed_from(scope, Role::Cause).next()?;
        (role <= Role::MutualCause).then_some(role)
    }

    fn is_inhibited(&self, part: &Part) -> bool {
        match part.role {
            Role::Cause | Role::MutualCause => false,
            Role::Symptom => self.strongest_cause(part.scope).is_some(),
            Role::MutualSymptom => self.strongest_cause(part.scope) == Some(Role::Cause),
        }
    }

    /// The strongest cause in the scope of a part that is inhibited.
    fn cause_in(&self, part: &Part) -> Option<InhibitedBy<'_>> {
        let (_, (topic, key)) = self.filed_from(part.scope, Role::Cause).next()?;
        Some(InhibitedBy { topic, key, rule: &self.rules.get(&*part.rule.id)?.id })
    }

    fn update_hold(&mut self, now: Time, alert: AlertKey) {
        let parts = self.parts.get(&alert);
        let is_inhibited = parts.into_iter().flatten().any(|part| self.is_inhibited(part));
        let hold = self.holds.get(&alert).copied();
        if parts.is_none() && hold.is_some() {
            self.expiries.push_back((now.plus(MEMORY), alert.clone()));
        }
        if is_inhibited != (hold == Some(Hold::Inhibited)) {
            let released = Hold::ReleasedAt(now.plus(RELEASE_DELAY));
            self.holds.insert(alert.clone(), if is_inhibited { Hold::Inhibited } else { released });
            self.changed.insert(alert);
        }
    }

    fn forget_old_holds(&mut self, now: Time) {
        while let Some((_, alert)) = self.expiries.pop_front_if(|(due, _)| *due <= now) {
            // An alert that has ended again in the meantime has a later entry.
            let is_old = |hold: &Hold| matches!(hold, Hold::ReleasedAt(end) if *end < now);
            if !self.parts.contains_key(&alert) && self.holds.get(&alert).is_some_and(is_old) {
                self.holds.remove(&alert);
            }
        }
    }
}

/// A published copy is no cause, because its topic may never get the recovery. Nor does the summary
/// of an `aggregate` handler ever recover.
fn may_inhibit(hops: u8, source: &Source) -> bool {
    hops == 0 && !source.is_replay() && !matches!(source, Source::Aggregate(_))
}

fn scope_of(rule: &InhibitionRule, alert: Subject<'_>) -> Scope {
    let values = rule.equal.iter().map(|name| (alert.tag)(name).map_or("", |value| &**value));
    let mut hasher = Xxh3::new();
    for text in [&*rule.id].into_iter().chain(values) {
        hasher.update(&text.len().to_le_bytes());
        hasher.update(text.as_bytes());
    }
    hasher.digest128()
}

/// `host-down/db1 (rule outage)`
impl fmt::Display for InhibitedBy<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (rule {})", split_key(self.key).0, self.rule)
    }
}
