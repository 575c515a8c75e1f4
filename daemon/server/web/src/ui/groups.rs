//! Groups alerts by a tag or by their task, and finds the grouping that explains most.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use alert::{CurrentAlert, Level};
use app::status::alerts::ListedAlert;
use model::{Str, Time};

/// Tags of one alert that are considered for grouping.
const MAX_TAGS: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Grouping<'a> {
    None,
    Task,
    /// Alerts without the tag are grouped by their task.
    Tag(&'a str),
}

/// The title of a group. It is true of all its alerts, and of no other alert in the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum GroupedBy<'a> {
    Tag(&'a str, &'a str),
    TaskAndTag(&'a str, &'a str, &'a str),
    Task(&'a str),
    /// The rest of a task, whose other alerts have the tag with this name.
    TaskWithoutTag(&'a str, &'a str),
    /// An alert by itself, with its place in the list.
    Single(usize),
}

pub(super) struct ListedGroup<'a> {
    pub(super) key: GroupedBy<'a>,
    /// Worst and newest first; never empty.
    pub(super) alerts: Vec<ListedAlert<'a>>,
}

/// The number of alerts by tag name and value.
pub(super) struct TagCounts<'a>(BTreeMap<&'a str, BTreeMap<&'a str, usize>>);

/// The tags of an alert without its task, which lists show separately.
pub(super) fn data_tags(alert: &CurrentAlert) -> impl Iterator<Item = (&Str, &Str)> {
    alert.origin.alert_tags().without_task()
}

impl<'a> TagCounts<'a> {
    pub(super) fn from_alerts(alerts: &[ListedAlert<'a>]) -> Self {
        let mut counts: BTreeMap<&str, BTreeMap<&str, usize>> = BTreeMap::new();
        let tags = alerts.iter().flat_map(|listed| data_tags(listed.alert).take(MAX_TAGS));
        // A URL names a tag as NAME=VALUE, so a name that contains `=` would be ambiguous.
        for (name, value) in tags.filter(|(name, _)| !name.contains('=')) {
            *counts.entry(name).or_default().entry(value).or_default() += 1;
        }
        Self(counts)
    }

    /// Each tag with its most frequent value and that value's count, most frequent first.
    pub(super) fn most_frequent(&self) -> Vec<(&'a str, &'a str, usize)> {
        let top = self.0.iter().filter_map(|(name, values)| {
            let (value, count) = values.iter().max_by_key(|(_, count)| **count)?;
            Some((*name, *value, *count))
        });
        let mut top: Vec<_> = top.collect();
        top.sort_by_key(|(_, _, count)| Reverse(*count));
        top
    }
}

impl<'a> Grouping<'a> {
    /// Parses the parameter `group`.
    pub(super) fn parse(text: &'a str) -> Option<Self> {
        match text {
            "none" => Some(Self::None),
            "task" => Some(Self::Task),
            _ => text.strip_prefix("tag:").map(Self::Tag),
        }
    }

    /// The grouping that makes the largest group. Tags that come within a tenth of it count as
    /// equal, and the most specific of them wins: 300 alerts of one switch say more than 303 of its
    /// site.
    pub(super) fn best(alerts: &[ListedAlert<'a>], tags: &TagCounts<'a>) -> Self {
        let by_task = Self::Task.apply(alerts).iter().map(|group| group.alerts.len()).max();
        let top = tags.most_frequent();
        let largest = top.first().map(|(_, _, count)| *count).max(by_task).unwrap_or(0);
        let close = top.iter().filter(|(_, _, count)| *count > 1 && count * 10 >= largest * 9);
        let best = close.min_by_key(|(name, _, count)| (*count, Reverse(tags.0[name].len())));
        best.map_or(Self::Task, |(name, ..)| Self::Tag(name))
    }

    /// The reverse of [`Self::parse`].
    pub(super) fn parameter(self) -> String {
        match self {
            Self::None => "none".to_owned(),
            Self::Task => "task".to_owned(),
            Self::Tag(name) => format!("tag:{name}"),
        }
    }

    /// Groups sorted alerts. The worst and newest groups come first.
    pub(super) fn apply(self, alerts: &[ListedAlert<'a>]) -> Vec<ListedGroup<'a>> {
        self.group(alerts, false)
    }

    /// The groups of a list: by the reader's choice, or else by this grouping within each task. A
    /// shared tag does not make the alerts of two tasks related.
    pub(super) fn apply_unless_chosen(
        self,
        choice: &'a str,
        alerts: &[ListedAlert<'a>],
    ) -> Vec<ListedGroup<'a>> {
        match Self::parse(choice) {
            Some(chosen) => chosen.apply(alerts),
            None => self.group(alerts, true),
        }
    }

    fn group(self, alerts: &[ListedAlert<'a>], is_per_task: bool) -> Vec<ListedGroup<'a>> {
        let tag_of = |alert: &'a CurrentAlert| match self {
            Self::Tag(name) => alert.origin.alert_tags().get(name).map(|value| &**value),
            Self::None | Self::Task => None,
        };
        let tagged = alerts.iter().filter(|listed| tag_of(listed.alert).is_some());
        let tasks_with_tag: BTreeSet<&str> =
            tagged.map(|listed| &*listed.alert.origin.task).collect();

        let mut groups: BTreeMap<_, Vec<ListedAlert<'a>>> = BTreeMap::new();
        for (place, listed) in alerts.iter().enumerate() {
            let task = &*listed.alert.origin.task;
            let key = match (self, tag_of(listed.alert)) {
                (Self::Tag(name), Some(value)) if !is_per_task => GroupedBy::Tag(name, value),
                _ if self == Self::None || task.is_empty() => GroupedBy::Single(place),
                (Self::Tag(name), Some(value)) => GroupedBy::TaskAndTag(task, name, value),
                (Self::Tag(name), None) if tasks_with_tag.contains(task) => {
                    GroupedBy::TaskWithoutTag(task, name)
                }
                _ => GroupedBy::Task(task),
            };
            groups.entry(key).or_default().push(*listed);
        }

        let groups = groups.into_iter().map(|(key, alerts)| ListedGroup { key, alerts });
        let mut groups: Vec<_> = groups.collect();
        groups.sort_by_cached_key(|group| (Reverse(group.level()), Reverse(group.since())));
        groups
    }
}

impl<'a> GroupedBy<'a> {
    pub(super) fn task(self) -> Option<&'a str> {
        match self {
            Self::Task(task) | Self::TaskAndTag(task, ..) | Self::TaskWithoutTag(task, _) => {
                Some(task)
            }
            Self::Tag(..) | Self::Single(_) => None,
        }
    }

    /// The name and the value of the tag that the alerts have.
    pub(super) fn tag(self) -> Option<(&'a str, &'a str)> {
        match self {
            Self::Tag(name, value) | Self::TaskAndTag(_, name, value) => Some((name, value)),
            _ => None,
        }
    }

    /// The name of the tag that the alerts lack.
    pub(super) fn missing_tag(self) -> Option<&'a str> {
        if let Self::TaskWithoutTag(_, name) = self { Some(name) } else { None }
    }
}

impl<'a> ListedGroup<'a> {
    pub(super) fn level(&self) -> Level {
        self.alerts[0].alert.level
    }

    /// The tags that all of its alerts have.
    pub(super) fn shared_tags(&self) -> Vec<(&'a str, &'a str)> {
        let tags = TagCounts::from_alerts(&self.alerts).most_frequent().into_iter();
        let shared = tags.filter(|(.., count)| *count == self.alerts.len());
        shared.map(|(name, value, _)| (name, value)).collect()
    }

    /// The start of its oldest alert of the highest level.
    pub(super) fn since(&self) -> Time {
        let worst = self.alerts.iter().filter(|listed| listed.alert.level == self.level());
        worst.map(|listed| listed.alert.since).min().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::ui::filter::tests::alert;

    #[test]
    fn the_default_grouping_names_the_common_cause() {
        // Each line stands for several alerts of one task, with a host each.
        type Line = (usize, &'static str, &'static str);
        let cases: [(&[Line], _, &[usize]); 7] = [
            (
                &[(300, "ping", "dc=fra switch=7"), (3, "disk", "dc=fra switch=1")],
                Grouping::Tag("switch"),
                &[3, 300],
            ),
            (
                &[(200, "ping", "switch=7 role=web"), (100, "ping", "switch=7 role=db")],
                Grouping::Tag("switch"),
                &[300],
            ),
            (&[(50, "ping", "dc=fra"), (2, "disk", "")], Grouping::Tag("dc"), &[50, 2]),
            (&[(50, "cpu", ""), (40, "disk", "")], Grouping::Task, &[50, 40]),
            (&[(1, "cpu", ""), (1, "disk", "")], Grouping::Tag("host"), &[1, 1]),
            (&[(2, "cpu", "team=db"), (1, "disk", "team=db")], Grouping::Tag("team"), &[2, 1]),
            (&[], Grouping::Task, &[]),
        ];
        for (lines, expect, sizes) in cases {
            let hosts = lines.iter().flat_map(|(count, task, tags)| {
                (0..*count).map(move |n| alert(task, &format!("host={n} {tags}")))
            });
            let alerts: Vec<_> = hosts.collect();
            let listed: Vec<_> = alerts.iter().map(ListedAlert::plain).collect();
            let best = Grouping::best(&listed, &TagCounts::from_alerts(&listed));
            let found: Vec<_> = best
                .apply_unless_chosen("", &listed)
                .iter()
                .map(|group| group.alerts.len())
                .collect();
            assert_eq!((best, &*found), (expect, sizes), "{lines:?}");
        }
    }

    /// Judges by the three parts from which the row of a group builds its title.
    fn is_true_of(title: GroupedBy<'_>, alert: &CurrentAlert) -> bool {
        let tag = |name| alert.origin.alert_tags().get(name).map(|value| &**value);
        title.task().is_none_or(|task| *alert.origin.task == *task)
            && title.tag().is_none_or(|(name, value)| tag(name) == Some(value))
            && title.missing_tag().is_none_or(|name| tag(name).is_none())
    }

    proptest! {
        #[test]
        fn a_title_is_true_of_its_alerts_and_of_no_other(
            lines in prop::collection::vec(("(cpu|disk)?", "(team=[ab] )?(dc=[ab])?"), 0..12),
            choice in "(none|task|tag:team|tag:dc|tag:alertname)?",
        ) {
            let alerts: Vec<_> = lines.iter().map(|(task, tags)| alert(task, tags)).collect();
            let listed: Vec<_> = alerts.iter().map(ListedAlert::plain).collect();
            let best = Grouping::best(&listed, &TagCounts::from_alerts(&listed));
            let groups = best.apply_unless_chosen(&choice, &listed);
            prop_assert_eq!(groups.iter().map(|group| group.alerts.len()).sum::<usize>(), alerts.len());
            for group in groups.iter().filter(|group| group.alerts.len() > 1) {
                for alert in &alerts {
                    let is_inside = group.alerts.iter().any(|listed| std::ptr::eq(listed.alert, alert));
                    prop_assert_eq!(is_true_of(group.key, alert), is_inside, "{:?}", group.key);
                }
            }
        }
    }
}
