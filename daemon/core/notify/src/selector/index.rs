//! Finds the few silences or inhibition rules that may match an alert, without trying them all.
//!
//! Each item is filed under one value that it requires, such as `host=db1`. An item that requires
//! none, because it has only patterns and exceptions, is a candidate for every alert.

use std::collections::BTreeMap;

use model::Str;

use super::wildcards::WILDCARDS;
use super::{Field, Matchers, Selector, Subject};

type Items<T> = BTreeMap<Str, T>;

#[derive(Clone, Debug)]
pub(crate) struct MatcherIndex<T> {
    /// None of the inner maps is empty.
    by_value: BTreeMap<Field, BTreeMap<String, Items<T>>>,
    unfiled: Items<T>,
    /// Where each item of `by_value` is.
    places: BTreeMap<Str, (Field, String)>,
}

impl<T> Default for MatcherIndex<T> {
    fn default() -> Self {
        Self { by_value: BTreeMap::new(), unfiled: Items::new(), places: BTreeMap::new() }
    }
}

impl<T> MatcherIndex<T> {
    /// Adds or replaces an item that matches only alerts with all of the `required` values.
    pub(crate) fn insert<'a>(
        &mut self,
        id: &Str,
        required: impl Iterator<Item = (Field, &'a str)>,
        item: T,
    ) {
        self.remove(id);
        // A thousand silences of one rule, each for another host, are filed by host.
        let crowd = |(field, value): &(Field, &str)| {
            self.by_value.get(field).and_then(|values| values.get(*value)).map_or(0, Items::len)
        };
        let Some((field, value)) = required.min_by_key(crowd) else {
            self.unfiled.insert(id.clone(), item);
            return;
        };
        let values = self.by_value.entry(field.clone()).or_default();
        values.entry(value.to_owned()).or_default().insert(id.clone(), item);
        self.places.insert(id.clone(), (field, value.to_owned()));
    }

    pub(crate) fn remove(&mut self, id: &str) {
        let Some((field, value)) = self.places.remove(id) else {
            self.unfiled.remove(id);
            return;
        };
        let values = self.by_value.get_mut(&field).expect("each place has its field");
        let items = values.get_mut(&value).expect("each place has its value");
        items.remove(id);
        if items.is_empty() {
            values.remove(&value);
        }
        if values.is_empty() {
            self.by_value.remove(&field);
        }
    }

    /// Every item that matches the alert, and some that don't. Each comes once.
    pub(crate) fn candidates(&self, alert: Subject<'_>) -> impl Iterator<Item = &T> {
        let filed =
            self.by_value.iter().filter_map(move |(field, values)| values.get(field.value(alert)));
        filed.chain([&self.unfiled]).flat_map(Items::values)
    }
}

impl Matchers {
    /// The values that every matching alert has. Levels are left out, because they narrow little.
    pub(crate) fn required_values(&self) -> impl Iterator<Item = (Field, &str)> {
        let others = self.iter().filter(|matcher| *matcher.field() != Field::Level);
        others.filter_map(|matcher| Some((matcher.field().clone(), matcher.only_value()?)))
    }
}

impl Selector {
    /// See [`Matchers::required_values`].
    pub(crate) fn required_values(&self) -> impl Iterator<Item = (Field, &str)> {
        let is_exact = |pattern: &str| !pattern.is_empty() && !pattern.contains(WILDCARDS);
        let exact = self.patterns().into_iter().filter(move |(_, pattern)| is_exact(pattern));
        let exact = exact.map(|(name, value)| (Field::from_name(name), value));
        self.matchers.required_values().chain(exact)
    }
}

#[cfg(test)]
mod tests {
    use alert::{Level, sample};

    use super::*;
    use crate::selector::with_subject;

    fn insert(index: &mut MatcherIndex<String>, id: &str, text: &str) {
        let matchers = Matchers::parse([text]).expect(text);
        index.insert(&id.into(), matchers.required_values(), text.to_owned());
    }

    /// The candidates for an alert of the task `al` with the tag `bay=a`.
    fn candidates(index: &MatcherIndex<String>) -> Vec<String> {
        let event = sample::event("t", "id", Level::Critical, 1);
        with_subject(&event, |alert| index.candidates(alert).cloned().collect())
    }

    #[test]
    fn whatever_matches_is_a_candidate() {
        for text in
            ["bay=a", "bay=a*", "bay!=b", "bay=~a|b", r#"rack="""#, "task=al level=critical"]
        {
            let mut index = MatcherIndex::default();
            insert(&mut index, "x", "bay=other");
            insert(&mut index, "x", text);
            assert_eq!(candidates(&index), [text]);
            index.remove("x");
            assert!(candidates(&index).is_empty() && index.by_value.is_empty(), "{text}");
        }
    }

    #[test]
    fn items_for_other_hosts_are_not_tried() {
        let mut index = MatcherIndex::default();
        for number in 0..1_000 {
            insert(&mut index, &number.to_string(), &format!("alertname=al bay=b{number}"));
        }
        assert_eq!(candidates(&index), ["alertname=al bay=b0"]);
    }
}
