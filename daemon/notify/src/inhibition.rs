//! The alerts that inhibit others, by the states of all topics.
//!
//! An alert node raises no event while it is inhibited. This module covers the other case: a
//! symptom that was raised before its cause, and whose message is not due yet.

use std::collections::{BTreeMap, BTreeSet};

use alert::{Data, Event, Inhibit};
use model::Str;

/// The topic and the id of an alert.
type Cause = (Str, Str);

/// An alert's values of the tags that a [`Rule`] compares.
type Values = Vec<Str>;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rule {
    inhibit: Inhibit,
    /// True if the cause is itself in the category. Such alerts inhibit neither themselves nor each
    /// other, or none of them would be sent.
    is_mutual: bool,
}

/// An index of the alerts that are on and have `.inhibit()`.
#[derive(Debug, Default)]
pub struct Inhibitions {
    by_cause: BTreeMap<Cause, BTreeMap<Rule, Values>>,
    /// The reverse of `by_cause`. None of its maps and sets is empty.
    by_rule: BTreeMap<Rule, BTreeMap<Values, BTreeSet<Cause>>>,
}

impl Inhibitions {
    /// Takes the new state of an alert, if it has one. Returns true if it changes what is
    /// inhibited.
    pub fn observe(&mut self, topic: &Str, id: &Str, state: Option<&Event>) -> bool {
        let cause = (topic.clone(), id.clone());
        let new = state.map(rules_of).unwrap_or_default();
        if self.by_cause.get(&cause) == Some(&new) {
            return false;
        }
        let was_cause = self.remove(&cause);
        let is_change = was_cause || !new.is_empty();
        if !new.is_empty() {
            for (rule, values) in new.clone() {
                self.by_rule
                    .entry(rule)
                    .or_default()
                    .entry(values)
                    .or_default()
                    .insert(cause.clone());
            }
            self.by_cause.insert(cause, new);
        }
        is_change
    }

    /// The id of an alert that inhibits this one.
    pub fn cause_of(&self, event: &Event) -> Option<&Str> {
        let data = &event.body.data;
        let is_mutual = data.inhibits.iter().any(|inhibit| inhibit.category == data.category);
        let applies =
            |rule: &Rule| rule.inhibit.category == data.category && !(rule.is_mutual && is_mutual);
        let rules = self.by_rule.iter().filter(|(rule, _)| applies(rule));
        let causes = rules.filter_map(|(rule, causes)| causes.get(&values(&rule.inhibit, data)));
        causes.flatten().map(|(_, id)| id).next()
    }

    fn remove(&mut self, cause: &Cause) -> bool {
        let Some(rules) = self.by_cause.remove(cause) else { return false };
        for (rule, values) in rules {
            let by_values = self.by_rule.get_mut(&rule).expect("each rule is indexed");
            let causes = by_values.get_mut(&values).expect("each cause is indexed");
            causes.remove(cause);
            if causes.is_empty() {
                by_values.remove(&values);
            }
            if by_values.is_empty() {
                self.by_rule.remove(&rule);
            }
        }
        true
    }
}

fn rules_of(event: &Event) -> BTreeMap<Rule, Values> {
    let Some(inhibits) = event.inhibits() else { return BTreeMap::new() };
    let data = &event.body.data;
    let rule = |inhibit: &Inhibit| {
        let is_mutual = inhibit.category == data.category;
        (Rule { inhibit: inhibit.clone(), is_mutual }, values(inhibit, data))
    };
    inhibits.iter().map(rule).collect()
}

fn values(inhibit: &Inhibit, data: &Data) -> Values {
    let tags = data.alert_tags();
    inhibit.tags.iter().map(|name| tags.get(name).cloned().unwrap_or_default()).collect()
}
