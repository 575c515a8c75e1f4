//! The selectors behind the links of a list: for a tag, a rule, a group or some alerts.

use std::collections::{BTreeMap, BTreeSet};

use alert::CurrentAlert;
use notify::{Field, Matcher, Selector};

use super::filter::MAX_TAGS;
use super::groups::{GroupedBy, ListedGroup};
use super::text::{PARAGRAPH, exact_tag, literal};

/// What a click adds to a selector. The texts are values, not patterns.
#[derive(Clone, Copy, Debug)]
pub(super) enum Condition<'a> {
    Task(&'a str),
    Tag(&'a str, &'a str),
    /// The alert has no tag with this name.
    Lacks(&'a str),
}

/// Adds a condition. `None` if the result would not fit into an address.
pub(super) fn with(selector: &Selector, condition: Condition<'_>) -> Option<Selector> {
    let mut selector = selector.clone();
    let matcher = match condition {
        Condition::Task(task) => return Some(Selector { task: literal(task), ..selector }),
        Condition::Tag(name, value) => exact_tag(name, value),
        // To a matcher, a missing tag is the empty string.
        Condition::Lacks(name) => exact_tag(name, ""),
    };
    if matcher.to_string().len() > PARAGRAPH || selector.matchers.iter().count() >= MAX_TAGS {
        return None;
    }
    selector.matchers.push(matcher);
    Some(selector)
}

/// Adds as many of the conditions as fit into an address.
fn with_all<'a>(selector: &Selector, conditions: impl Iterator<Item = Condition<'a>>) -> Selector {
    conditions.fold(selector.clone(), |selector, next| with(&selector, next).unwrap_or(selector))
}

/// Narrows the selector of a list to one of its groups.
pub(super) fn group_selector(list: &Selector, key: GroupedBy<'_>) -> Selector {
    let conditions = [
        key.task().map(Condition::Task),
        key.tag().map(|(name, value)| Condition::Tag(name, value)),
        key.missing_tag().map(Condition::Lacks),
    ];
    with_all(list, conditions.into_iter().flatten())
}

pub(super) fn silence_of_group(list: &Selector, group: &ListedGroup<'_>) -> Selector {
    let mut selector = group_selector(list, group.key);
    if selector.matcher()(group.alerts[0].alert) {
        return selector;
    }

    // The list is selected by the id of a group's messages, by which a silence cannot select. The
    // tags that the alerts share come closest to it.
    selector.alert.clear();
    let shared = group.shared_tags().into_iter();
    with_all(&selector, shared.map(|(name, value)| Condition::Tag(name, value)))
}

/// Selectors for exactly these alerts, in all of their topics: one for each task. `None` if a task
/// has more than one matcher can name.
pub(super) fn alert_selectors(alerts: &[&CurrentAlert]) -> Option<Vec<Selector>> {
    let mut ids_by_scope: BTreeMap<_, BTreeSet<&str>> = BTreeMap::new();
    for CurrentAlert { origin, topic, id, .. } in alerts {
        let topic = if origin.task.is_empty() { &**topic } else { "" };
        ids_by_scope.entry((&*origin.task, topic)).or_default().insert(id);
    }
    let selectors = ids_by_scope.into_iter().map(|((task, topic), ids)| {
        let mut selector =
            Selector { task: literal(task), topic: literal(topic), ..Selector::default() };
        selector.matchers.push(Matcher::any_of(Field::Alert, &ids)?);
        Some(selector)
    });
    selectors.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::request::Params;
    use crate::ui::filter::AlertFilter;
    use crate::ui::filter::tests::alert;

    /// The selector that the server reads after a click in the list with this query.
    fn click(query: &str, condition: Condition<'_>) -> Selector {
        let read = |address: &str| {
            let params = Params::from_uri(&format!("/{address}").parse().expect("a URI"));
            AlertFilter::parse(&params).expect(address)
        };
        let filter = read(&format!("?{query}"));
        let selector = with(&filter.selector, condition).expect("a link");
        read(&AlertFilter { selector, ..filter }.address()).selector
    }

    fn on_host(host: &str) -> CurrentAlert {
        let mut alert = alert("cpu", "");
        alert.origin.tags = [("host".into(), host.into())].into_iter().collect();
        alert
    }

    #[test]
    fn a_click_on_a_tag_selects_that_value_and_no_other() {
        let hosts = [
            "a", "ab", "a*", "a?", "*", "a b", " a", "a,b", "a=b", "~a", "\"a\"", "a\\", "a.",
            "a\nb",
        ];
        for query in ["", "tag=host%3D*"] {
            for host in hosts {
                let selector = click(query, Condition::Tag("host", host));
                let mut found = hosts.to_vec();
                found.retain(|other| selector.matcher()(&on_host(other)));
                assert_eq!(found, [host], "{query}");
            }
        }
    }

    #[test]
    fn a_click_keeps_the_rest_of_the_filter() {
        let alerts = [
            alert("cpu", "dc=fra team=db"),
            alert("cpu", "dc=fra"),
            alert("disk", "dc=fra"),
            alert("cpu", "dc=lon"),
        ];
        for (condition, expect) in [
            (Condition::Task("cpu"), [true, true, false, false]),
            (Condition::Tag("team", "db"), [true, false, false, false]),
            (Condition::Lacks("team"), [false, true, true, false]),
        ] {
            let selector = click("tag=dc%3Dfra", condition);
            assert_eq!(alerts.each_ref().map(selector.matcher()), expect, "{condition:?}");
        }
    }
}
