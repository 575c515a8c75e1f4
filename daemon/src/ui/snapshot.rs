//! A copy of the member's alerts and silences, so that views do their work outside the member's thread.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use alert::{AnonymousTopic, CurrentAlert, Level, Source};
use maud::{Markup, html};
use member::Member;
use model::{Str, Time};
use notify::{Acknowledgements, Silence};

use super::PageResult;
use super::text::count;
use crate::app::App;
use crate::system::clock;

/// Maximum number of alerts that the page reads, highest level first.
const MAX_ALERTS: usize = 50_000;

#[derive(Default)]
pub(super) struct AlertSnapshot {
    pub(super) now: Time,
    /// One for each topic of an alert, including recovered alerts.
    pub(super) alerts: Vec<CurrentAlert>,
    pub(super) silences: Vec<Silence>,
    /// The tasks that are disabled on this member.
    disabled: BTreeSet<Str>,
    pub(super) acknowledgements: Acknowledgements,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ListedAlert<'a> {
    pub(super) alert: &'a CurrentAlert,
    /// The latest end of the active silences that match it.
    pub(super) silenced_until: Option<Time>,
    /// True if its task is disabled.
    pub(super) is_disabled: bool,
    pub(super) acknowledged_by: Option<&'a Str>,
}

impl AlertSnapshot {
    pub(super) async fn take(app: &App) -> PageResult<Self> {
        let disabled = app.tasks.disabled();
        let look = |member: &Member| {
            // The anonymous topics of a disabled task are closed.
            let topics = member.topics();
            let is_closed = |it: &CurrentAlert| {
                disabled.contains(&it.origin.task) && topics.topic(&it.topic).is_none()
            };
            let closed = if disabled.is_empty() { Vec::new() } else { member.alerts_on(is_closed) };
            let alerts = closed.into_iter().chain(topics.alerts(Level::Ok));
            Self {
                now: clock::now(),
                alerts: alerts.take(MAX_ALERTS).collect(),
                disabled,
                silences: member.silences().cloned().collect(),
                acknowledgements: member.acknowledgements().clone(),
            }
        };
        Ok(app.member.look(look).await?)
    }

    /// A notice if firing alerts may be missing.
    pub(super) fn warning(&self) -> Markup {
        html! {
            @if self.alerts.get(MAX_ALERTS - 1).is_some_and(|last| last.level > Level::Ok) {
                p #cut .notice .warning {
                    "Only the worst " (count(MAX_ALERTS, "alert")) " are counted and shown."
                }
            }
        }
    }

    /// All alerts, worst and newest first.
    pub(super) fn listed(&self) -> Vec<ListedAlert<'_>> {
        let active =
            self.silences.iter().filter_map(|it| Some((it.active_until(self.now)?, it.matcher())));
        let mut tests: Vec<_> = active.collect();
        // Summaries of `aggregate` never recover, and their alerts are listed anyway.
        let alerts =
            self.alerts.iter().filter(|alert| !matches!(alert.origin.source, Source::Aggregate(_)));
        once_each(alerts.map(|alert| {
            let ends = tests.iter_mut().filter_map(|(end, matches)| matches(alert).then_some(*end));
            self.list(alert, ends.max())
        }))
    }

    fn list<'a>(
        &'a self,
        alert: &'a CurrentAlert,
        silenced_until: Option<Time>,
    ) -> ListedAlert<'a> {
        let is_disabled = self.disabled.contains(&alert.origin.task);
        let acknowledgement = self.acknowledgements.get(&alert.id).filter(|it| it.covers(alert));
        ListedAlert {
            alert,
            silenced_until,
            is_disabled,
            acknowledged_by: acknowledgement.map(|it| &it.author),
        }
    }

    /// The firing alerts that a silence matches, worst and newest first.
    pub(super) fn matching(&self, silence: &Silence) -> Vec<ListedAlert<'_>> {
        let mut matches = silence.matcher();
        let found = self.alerts.iter().filter(|alert| matches(alert));
        let mut found = once_each(found.map(|alert| self.list(alert, None)));
        found.retain(|it| it.alert.level > Level::Ok);
        found
    }
}

/// Sorts alerts, and keeps one of those that are in several topics: the one with the latest event.
/// It counts as silenced only if it is silenced in all of them.
fn once_each<'a>(alerts: impl Iterator<Item = ListedAlert<'a>>) -> Vec<ListedAlert<'a>> {
    let mut alerts: Vec<_> = alerts.collect();
    alerts.sort_by_key(|ListedAlert { alert, silenced_until, .. }| {
        (Reverse(alert.time), silenced_until.is_some(), AnonymousTopic::is(&alert.topic))
    });
    let mut seen = BTreeSet::new();
    alerts.retain(|it| seen.insert(it.alert.key()));
    alerts.sort_by_key(|it| (Reverse(it.alert.level), Reverse(it.alert.since), &it.alert.id));
    alerts
}

#[cfg(test)]
pub(super) mod tests {
    use alert::EventOrigin;

    use super::*;

    /// A critical alert with tags such as `host=a dc=fra`, which are also its id.
    pub(in crate::ui) fn alert(task: &str, tags: &str) -> CurrentAlert {
        let pairs = tags.split(' ').filter_map(|tag| tag.split_once('='));
        CurrentAlert {
            topic: "t".into(),
            id: tags.into(),
            level: Level::Critical,
            message: "Disk is full".into(),
            since: Time(1),
            level_since: Time(0),
            time: Time(1),
            origin: EventOrigin {
                source: Source::of_node(None, task, "alert2"),
                task: task.into(),
                tags: pairs.map(|(name, value)| (name.into(), value.into())).collect(),
                ..EventOrigin::default()
            },
        }
    }

    #[test]
    fn an_alert_in_several_topics_is_listed_once() {
        let in_topic = |topic: &str| CurrentAlert { topic: topic.into(), ..alert("cpu", "host=a") };
        let recovered = CurrentAlert { level: Level::Ok, time: Time(2), ..in_topic("b") };
        for (alerts, silenced, expect) in [
            (vec![in_topic("main:cpu:alert2"), in_topic("a")], "none", ("a", false)),
            (vec![in_topic("a"), in_topic("b")], "a", ("b", false)),
            (vec![in_topic("a"), in_topic("b")], "*", ("a", true)),
            (vec![in_topic("a"), recovered], "none", ("b", false)),
        ] {
            let silence = Silence { topic: silenced.into(), end: Time(9), ..Silence::default() };
            let snapshot =
                AlertSnapshot { now: Time(5), alerts, silences: vec![silence], ..<_>::default() };
            let [one] = snapshot.listed()[..] else { panic!("listed twice") };
            assert_eq!((&*one.alert.topic, one.silenced_until.is_some()), expect);
        }
    }

    #[test]
    fn a_silence_shows_the_summaries_that_it_matches() {
        let origin =
            EventOrigin { source: Source::Aggregate("aggregate:t:sum".into()), ..<_>::default() };
        let summary = CurrentAlert { topic: "pager".into(), origin, ..alert("", "hosts-down") };
        let snapshot =
            AlertSnapshot { alerts: vec![alert("ping", "host=a"), summary], ..<_>::default() };
        assert_eq!(snapshot.listed().len(), 1);
        for (topic, id) in [("t", "host=a"), ("pager", "hosts-down")] {
            let silence = Silence { topic: topic.into(), ..Silence::default() };
            let ids: Vec<_> = snapshot.matching(&silence).iter().map(|it| &*it.alert.id).collect();
            assert_eq!(ids, [id]);
        }
    }
}
