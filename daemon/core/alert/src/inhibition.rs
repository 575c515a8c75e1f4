//! Which alerts inhibit which. Alert nodes, handlers with `notify` and lists all ask here.
//!
//! A firing alert (the *cause*) inhibits each alert (a *symptom*) that has the category of one of
//! its `.inhibit()` calls, and the same values of that call's tags. A missing tag counts as empty.
//! An alert that inhibits its own category is *mutual*. Mutual alerts inhibit neither themselves
//! nor each other, or none of them would be sent.

use std::collections::{BTreeMap, BTreeSet};

use model::Str;

use crate::{AlertTags, Data, Event, EventOrigin, Inhibit, Level, Source, split_key};

/// What inhibition sees of an alert, as a cause or as a symptom.
#[derive(Clone, Copy, Debug)]
pub struct Participant<'a> {
    pub category: &'a Str,
    pub inhibits: &'a [Inhibit],
    pub tags: AlertTags<'a>,
}

/// One `.inhibit()` call of a cause.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rule {
    inhibit: Inhibit,
    /// True if the cause is itself in the category.
    is_mutual: bool,
}

/// An alert's values of the tags that a [`Rule`] compares.
type Values = Vec<Str>;

impl<'a> Participant<'a> {
    /// True if this alert inhibits the other one while it is firing.
    pub fn inhibits(self, symptom: Participant<'_>) -> bool {
        self.rules().any(|(rule, values)| symptom.values_under(&rule) == Some(values))
    }

    /// Returns `None` unless a state with these properties inhibits other alerts. A published copy
    /// does not, because its topic may never get the recovery.
    pub(crate) fn if_cause(self, level: Level, hops: u8, source: &Source) -> Option<Self> {
        let is_cause =
            !self.inhibits.is_empty() && level != Level::Ok && hops == 0 && !source.is_replay();
        is_cause.then_some(self)
    }

    fn rules(self) -> impl Iterator<Item = (Rule, Values)> + 'a {
        self.inhibits.iter().map(move |inhibit| {
            let is_mutual = inhibit.category == *self.category;
            (Rule { inhibit: inhibit.clone(), is_mutual }, self.values(inhibit))
        })
    }

    /// The values that a cause must have to inhibit this alert. `None` if the rule never does.
    fn values_under(self, rule: &Rule) -> Option<Values> {
        let is_mutual = self.inhibits.iter().any(|inhibit| inhibit.category == *self.category);
        let applies = rule.inhibit.category == *self.category && !(rule.is_mutual && is_mutual);
        applies.then(|| self.values(&rule.inhibit))
    }

    fn values(self, inhibit: &Inhibit) -> Values {
        inhibit.tags.iter().map(|name| self.tags.get(name).cloned().unwrap_or_default()).collect()
    }
}

impl Data {
    pub fn participant(&self) -> Participant<'_> {
        Participant { category: &self.category, inhibits: &self.inhibits, tags: self.alert_tags() }
    }
}

impl EventOrigin {
    pub fn participant(&self) -> Participant<'_> {
        Participant { category: &self.category, inhibits: &self.inhibits, tags: self.alert_tags() }
    }
}

impl Event {
    /// Returns `None` unless the event inhibits other alerts while it is the state of its id.
    pub fn as_cause(&self) -> Option<Participant<'_>> {
        self.body.data.participant().if_cause(self.body.level, self.hops, &self.body.source)
    }
}

/// An index of causes. By default, the key of a cause is its topic and its id.
#[derive(Debug, Default)]
pub struct Inhibitions<Key = (Str, Str)> {
    by_cause: BTreeMap<Key, BTreeMap<Rule, Values>>,
    /// The reverse of `by_cause`. None of its maps and sets is empty.
    by_rule: BTreeMap<Rule, BTreeMap<Values, BTreeSet<Key>>>,
    version: u64,
}

impl<Key: Clone + Ord> Inhibitions<Key> {
    /// Adds, replaces or removes a cause.
    pub fn set(&mut self, key: &Key, cause: Option<Participant<'_>>) {
        let Some(cause) = cause else {
            self.remove(key);
            return;
        };
        let rules: BTreeMap<_, _> = cause.rules().collect();
        if self.by_cause.get(key) == Some(&rules) {
            return;
        }

        self.remove(key);
        for (rule, values) in rules.clone() {
            self.by_rule.entry(rule).or_default().entry(values).or_default().insert(key.clone());
        }
        self.by_cause.insert(key.clone(), rules);
        self.version += 1;
    }

    /// A number that changes whenever the causes do.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The keys of the causes that inhibit an alert.
    pub fn causes_of<'a>(&'a self, symptom: Participant<'_>) -> impl Iterator<Item = &'a Key> {
        let inhibit = Inhibit { category: symptom.category.clone(), tags: Vec::new() };
        let rules = self.by_rule.range(Rule { inhibit, is_mutual: false }..);
        rules
            .take_while(move |(rule, _)| rule.inhibit.category == *symptom.category)
            .filter_map(move |(rule, causes)| causes.get(&symptom.values_under(rule)?))
            .flatten()
    }

    pub(crate) fn remove_where(&mut self, matches: impl Fn(&Key) -> bool) {
        let keys: Vec<_> = self.by_cause.keys().filter(|key| matches(key)).cloned().collect();
        for key in &keys {
            self.remove(key);
        }
    }

    fn remove(&mut self, key: &Key) {
        let Some(rules) = self.by_cause.remove(key) else { return };
        self.version += 1;
        for (rule, values) in rules {
            let by_values = self.by_rule.get_mut(&rule).expect("each rule is indexed");
            let causes = by_values.get_mut(&values).expect("each cause is indexed");
            causes.remove(key);
            if causes.is_empty() {
                by_values.remove(&values);
            }
            if by_values.is_empty() {
                self.by_rule.remove(&rule);
            }
        }
    }
}

impl Inhibitions {
    /// The id of an alert that inhibits this one.
    pub fn cause_of(&self, event: &Event) -> Option<&str> {
        self.causes_of(event.body.data.participant()).map(|(_, key)| split_key(key).0).next()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{Topics, sample};

    /// The category, the tags, and then each `.inhibit()` call as `CATEGORY:TAG:TAG`.
    fn origin(text: &str) -> EventOrigin {
        let words: Vec<&str> = text.split(' ').collect();
        let tags = words[1].split(',').filter_map(|pair| pair.split_once('='));
        let inhibit = |call: &&str| {
            let mut names = call.split(':').map(Str::from);
            Inhibit { category: names.next().expect("a category"), tags: names.collect() }
        };
        EventOrigin {
            task: "rule".into(),
            category: words[0].into(),
            gained_tags: tags.map(|(name, value)| (name.into(), value.into())).collect(),
            inhibits: words[2..].iter().map(inhibit).collect(),
            ..EventOrigin::default()
        }
    }

    #[test]
    fn a_cause_inhibits_by_category_and_tags_unless_both_are_mutual() {
        for (cause, symptom, expected) in [
            ("host k=a db:k", "db k=a,other=x", true),
            ("host k=a db:k", "db k=b", false),
            ("host k=a db:k", "web k=a", false),
            ("host k=a db", "db k=b", true),
            ("host k=a web:k db:k", "db k=a", true),
            ("host - db:k", "db k=", true),
            ("host - db:k", "db k=a", false),
            ("host - db:alertname", "db -", true),
            ("db - db", "db - db", false),
            ("db - db", "db -", true),
            ("host - db", "db - db", true),
        ] {
            let [cause, symptom] = [cause, symptom].map(origin);
            let mut index = Inhibitions::<u8>::default();
            index.set(&1, Some(cause.participant()));
            let is_found = index.causes_of(symptom.participant()).next().is_some();
            assert_eq!(is_found, expected, "{cause:?} {symptom:?}");
            assert_eq!(cause.participant().inhibits(symptom.participant()), expected);
            index.set(&1, None);
            assert!(index.by_rule.is_empty());
        }
    }

    #[test]
    fn a_topic_inhibits_for_as_long_as_it_has_the_cause_as_firing() {
        type Change = fn(&mut Topics);
        let changes: [(Change, bool, bool); 6] = [
            (|_| {}, true, true),
            (|topics| drop(topics.collect(sample::event("t", "a", Level::Ok, 2))), true, false),
            (|topics| topics.remove("t", "a"), true, false),
            (|topics| assert!(topics.delete("t")), true, false),
            (|topics| assert!(topics.close("t")), true, true),
            (|topics| assert!(topics.close("t")), false, false),
        ];
        for (number, (change, persist, expected)) in changes.into_iter().enumerate() {
            let mut event = sample::event("t", "a", Level::Critical, 1);
            Arc::make_mut(&mut event.body).data.inhibits = origin("host - db").inhibits;
            let mut topics = Topics::new(persist);
            topics.restore(&event.topic, "a".into(), event.state());
            topics.collect(event.published_to("copy".into()).expect("one hop"));
            change(&mut topics);
            let symptom = origin("db -");
            let is_found = topics.inhibitions().causes_of(symptom.participant()).next().is_some();
            assert_eq!(is_found, expected, "change {number}");
        }
    }
}
