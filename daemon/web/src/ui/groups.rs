//! Groups alerts by a tag or by their task, and finds the grouping that explains most.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use alert::{ALERT_NAME, CurrentAlert, Level};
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

/// The property that the alerts of a group share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum GroupedBy<'a> {
    Tag(&'a str, &'a str),
    Task(&'a str),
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

/// The tags of an alert without `alertname`, which lists show as its task.
pub(super) fn data_tags(alert: &CurrentAlert) -> impl Iterator<Item = (&Str, &Str)> {
    alert.origin.alert_tags().iter().filter(|(name, _)| ***name != *ALERT_NAME)
}

impl<'a> TagCounts<'a> {
    pub(super) fn of(alerts: &[ListedAlert<'a>]) -> Self {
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

    /// Groups sorted alerts. The worst and newest groups come first.
    pub(super) fn apply(self, alerts: &[ListedAlert<'a>]) -> Vec<ListedGroup<'a>> {
        self.apply_within(alerts, |_| "")
    }

    /// Like [`Self::apply`], but keeps tasks apart: a shared tag does not make their alerts
    /// related.
    pub(super) fn apply_to_each_task(self, alerts: &[ListedAlert<'a>]) -> Vec<ListedGroup<'a>> {
        self.apply_within(alerts, |alert| &alert.origin.task)
    }

    fn apply_within(
        self,
        alerts: &[ListedAlert<'a>],
        scope: fn(&CurrentAlert) -> &str,
    ) -> Vec<ListedGroup<'a>> {
        let mut groups: BTreeMap<_, Vec<ListedAlert<'a>>> = BTreeMap::new();
        for (place, listed) in alerts.iter().enumerate() {
            let key = (self.key(place, listed.alert), scope(listed.alert));
            groups.entry(key).or_default().push(*listed);
        }
        let groups = groups.into_iter().map(|((key, _), alerts)| ListedGroup { key, alerts });
        let mut groups: Vec<_> = groups.collect();
        groups.sort_by_cached_key(|group| (Reverse(group.level()), Reverse(group.since())));
        groups
    }

    fn key(self, place: usize, CurrentAlert { origin, .. }: &'a CurrentAlert) -> GroupedBy<'a> {
        match self {
            Self::Tag(name) if let Some(value) = origin.alert_tags().get(name) => {
                GroupedBy::Tag(name, value)
            }
            Self::Tag(_) | Self::Task if !origin.task.is_empty() => GroupedBy::Task(&origin.task),
            _ => GroupedBy::Single(place),
        }
    }
}

impl ListedGroup<'_> {
    pub(super) fn level(&self) -> Level {
        self.alerts[0].alert.level
    }

    /// The task that all of its alerts have; otherwise empty.
    pub(super) fn task(&self) -> &str {
        let task = &self.alerts[0].alert.origin.task;
        if self.alerts.iter().all(|listed| listed.alert.origin.task == *task) { task } else { "" }
    }

    /// The start of its oldest alert of the highest level.
    pub(super) fn since(&self) -> Time {
        let worst = self.alerts.iter().filter(|listed| listed.alert.level == self.level());
        worst.map(|listed| listed.alert.since).min().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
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
            let best = Grouping::best(&listed, &TagCounts::of(&listed));
            let found: Vec<_> =
                best.apply_to_each_task(&listed).iter().map(|group| group.alerts.len()).collect();
            assert_eq!((best, &*found), (expect, sizes), "{lines:?}");
        }
    }
}
