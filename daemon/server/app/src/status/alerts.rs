//! The current alerts with their states, for the API and the page. They are copied, so that
//! selecting and sorting them takes no time of the member's thread.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use alert::{AnonymousTopic, CurrentAlert, Level, Source};
use client::alerts::AlertState;
use dataplane::cluster::member_handle::Gone;
use engine::{HeldAlert, Hold};
use member::Member;
use model::{Duration, Str, Time};
use notify::{Acknowledgements, Selector, Silence, Silences};
use platform::system::clock;
use rules::inspect;

use crate::App;

/// Maximum number of alerts that are read, highest level first.
const MAX_ALERTS: usize = 50_000;

/// How long a recovered alert is listed.
const RECENT: Duration = Duration::from_secs(24 * 3600);

/// A selector for current alerts. Its `alert` may also be the id of a group's messages, which
/// stands for the alerts that are in that group now, or that of a received alert without its
/// fingerprint.
#[derive(Default)]
pub struct Selection {
    /// The selector. Its `alert` is empty if it was the id of a group.
    selector: Selector,
    /// The topic and the alert ids of the group.
    group: Option<(Str, BTreeSet<Str>)>,
}

#[derive(Default)]
pub struct AlertSnapshot {
    pub now: Time,
    /// One for each topic of an alert, including recovered alerts.
    alerts: Vec<CurrentAlert>,
    held: Vec<HeldAlert>,
    /// When the data of an alert stopped, by task and id.
    without_data: BTreeMap<(Str, Str), Time>,
    /// True if firing or pending alerts may be missing.
    pub is_incomplete: bool,
    pub silences: Vec<Silence>,
    /// The cause and the rule of each alert that a rule inhibits, by its topic and its key there.
    inhibited: BTreeMap<(Str, Str), Str>,
    /// The tasks that are disabled on this member.
    disabled: BTreeSet<Str>,
    acknowledgements: Acknowledgements,
}

#[derive(Clone, Copy, Debug)]
pub struct ListedAlert<'a> {
    pub alert: &'a CurrentAlert,
    /// Why the task holds the alert back, if it is in no topic yet.
    pub hold: Option<Hold>,
    /// The latest end of the active silences that match it, if it is firing.
    pub silenced_until: Option<Time>,
    /// The cause and the rule, if an inhibition rule holds it back.
    pub inhibited_by: Option<&'a Str>,
    /// True if its task is disabled.
    pub is_disabled: bool,
    pub acknowledged_by: Option<&'a Str>,
    /// The comment of its acknowledgement, or empty.
    pub comment: &'a str,
}

impl Selection {
    /// # Errors
    /// [`Gone`] if this member is shutting down.
    pub async fn resolve(app: &App, selector: &Selector) -> Result<Self, Gone> {
        let mut selector = selector.clone();
        let id = selector.alert.clone();
        let look = move |member: &Member| (member.group_alerts(&id), complete_id(member, &id));
        let (group, complete) = app.member.look(look).await?;
        if group.is_some() {
            selector.alert.clear();
        } else if let Some(id) = complete {
            selector.alert = id.to_string();
        }
        Ok(Self { selector, group })
    }

    pub fn for_task(task: &str) -> Self {
        Self { selector: Selector { task: task.to_owned(), ..Selector::default() }, group: None }
    }

    pub fn is_group(&self) -> bool {
        self.group.is_some()
    }

    /// See [`Selector::matcher`].
    pub fn matcher(&self) -> impl FnMut(&CurrentAlert) -> bool {
        let mut matches = self.selector.matcher();
        move |alert| {
            let group = self.group.as_ref();
            group.is_none_or(|(topic, ids)| *topic == alert.topic && ids.contains(&alert.id))
                && matches(alert)
        }
    }
}

/// The ID of the only firing alert that has this ID, with or without a fingerprint.
fn complete_id(member: &Member, id: &str) -> Option<Str> {
    if id.is_empty() {
        return None;
    }
    let is_named = |alert: &CurrentAlert| {
        let spelled = alert.id.rsplit_once('@').map(|(spelled, _)| spelled);
        *alert.id == *id || (alert.origin.source.is_received() && spelled == Some(id))
    };
    let mut ids = member.firing_alerts(is_named).into_iter().map(|alert| alert.id);
    ids.next().filter(|first| ids.all(|other| other == *first))
}

impl AlertSnapshot {
    /// Copies the alerts of all topics. It leaves out the held alerts, for which it would have to
    /// wait for tasks and other members.
    ///
    /// # Errors
    /// [`Gone`] if this member is shutting down.
    pub async fn take(app: &App) -> Result<Self, Gone> {
        let disabled = app.tasks.disabled();
        let look = |member: &Member| {
            // The anonymous topics of a disabled task are closed.
            let topics = member.topics();
            let is_closed = |alert: &CurrentAlert| {
                disabled.contains(&alert.origin.task) && topics.topic(&alert.topic).is_none()
            };
            let closed =
                if disabled.is_empty() { Vec::new() } else { member.firing_alerts(is_closed) };
            let mut alerts = closed.into_iter().chain(topics.alerts(Level::Ok));
            let copied: Vec<_> = alerts.by_ref().take(MAX_ALERTS).collect();
            let received = copied.iter().filter(|alert| alert.origin.source.is_received());
            let stale = received.filter_map(|alert| {
                let since = topics.reading(&alert.topic, &alert.id)?.stale_since?;
                Some(((Str::default(), alert.id.clone()), since))
            });
            let inhibited = copied.iter().filter_map(|alert| {
                let cause = member.inhibition_rules().cause_of_alert(alert)?;
                Some(((alert.topic.clone(), alert.key_in_topic()), cause.to_string().into()))
            });
            Self {
                now: clock::now(),
                inhibited: inhibited.collect(),
                without_data: stale.collect(),
                alerts: copied,
                held: Vec::new(),
                is_incomplete: alerts.next().is_some_and(|alert| alert.level > Level::Ok),
                disabled,
                silences: member.silences().cloned().collect(),
                acknowledgements: member.acknowledgements().clone(),
            }
        };
        app.member.look(look).await
    }

    /// Adds the held alerts that match a selector, and finds the alerts without data.
    pub async fn ask_tasks(&mut self, app: &App, selector: &Selector) {
        let tasks = app.tasks.find(usize::MAX, |_| true).ids;
        let list = inspect::alerts::read(&app.tasks, &tasks, selector).await;
        self.held = list.held;
        self.is_incomplete |= list.is_incomplete;
        self.without_data.extend(list.without_data);
    }

    /// When the data of an alert stopped. For a task's alert, this is known only after
    /// [`Self::ask_tasks`].
    pub fn no_data_since(&self, alert: &CurrentAlert) -> Option<Time> {
        self.without_data.get(&(alert.origin.task.clone(), alert.id.clone())).copied()
    }

    /// The selected alerts, worst and newest first, and then the held ones.
    pub fn listed(&self, selection: &Selection) -> Vec<ListedAlert<'_>> {
        let unexpired = self.silences.iter().filter(|silence| self.now < silence.end);
        let silences: Silences = unexpired.cloned().collect();
        let mut is_selected = selection.matcher();
        // Summaries of `aggregate` never recover, and their alerts are listed anyway.
        let alerts = self.alerts.iter().filter(|alert| {
            !matches!(alert.origin.source, Source::Aggregate(_)) && is_selected(alert)
        });
        let mut listed = once_each(alerts.map(|alert| {
            let firing = Some(alert).filter(|alert| alert.level > Level::Ok);
            self.list(alert, firing.and_then(|alert| silences.end_for_alert(alert, self.now)))
        }));
        listed.retain(|ListedAlert { alert, .. }| {
            alert.level > Level::Ok || self.now.since(alert.since) <= RECENT
        });
        let held = self.held.iter().filter(|held| is_selected(&held.alert));
        listed.extend(held.map(ListedAlert::held));
        listed
    }

    /// The firing alerts that pass a test, worst and newest first. Summaries of `aggregate` are
    /// included.
    pub fn matching(&self, mut matches: impl FnMut(&CurrentAlert) -> bool) -> Vec<ListedAlert<'_>> {
        let found = self.alerts.iter().filter(|alert| matches(alert));
        let mut found = once_each(found.map(|alert| self.list(alert, None)));
        found.retain(|listed| listed.alert.level > Level::Ok);
        found
    }

    fn list<'a>(
        &'a self,
        alert: &'a CurrentAlert,
        silenced_until: Option<Time>,
    ) -> ListedAlert<'a> {
        let acknowledgement = self
            .acknowledgements
            .get(&alert.id)
            .filter(|acknowledgement| acknowledgement.covers(alert));
        ListedAlert {
            silenced_until,
            inhibited_by: self.inhibited.get(&(alert.topic.clone(), alert.key_in_topic())),
            is_disabled: self.disabled.contains(&alert.origin.task),
            acknowledged_by: acknowledgement.map(|acknowledgement| &acknowledgement.author),
            comment: acknowledgement.map_or("", |acknowledgement| &acknowledgement.comment),
            ..ListedAlert::plain(alert)
        }
    }
}

impl<'a> ListedAlert<'a> {
    /// An alert that is neither held, silenced nor acknowledged.
    pub fn plain(alert: &'a CurrentAlert) -> Self {
        Self {
            alert,
            hold: None,
            silenced_until: None,
            inhibited_by: None,
            is_disabled: false,
            acknowledged_by: None,
            comment: "",
        }
    }

    pub fn held(held: &'a HeldAlert) -> Self {
        Self { hold: Some(held.hold), ..Self::plain(&held.alert) }
    }

    /// When it fires, if it is pending. The time has passed if the alert waits for data.
    pub fn due(&self) -> Option<Time> {
        match self.hold? {
            Hold::Pending(due) => Some(due),
            Hold::Inhibited => None,
        }
    }

    pub fn state(&self) -> AlertState {
        match self {
            _ if self.alert.level == Level::Ok => AlertState::Recovered,
            Self { hold: Some(Hold::Pending(_)), .. } => AlertState::Pending,
            Self { hold: Some(Hold::Inhibited), .. } => AlertState::Inhibited,
            Self { silenced_until: Some(_), .. } => AlertState::Silenced,
            Self { inhibited_by: Some(_), .. } => AlertState::Inhibited,
            Self { acknowledged_by: Some(_), .. } => AlertState::Acknowledged,
            _ => AlertState::Firing,
        }
    }

    /// True if it is firing, and neither silenced nor inhibited.
    pub fn is_active(&self) -> bool {
        matches!(self.state(), AlertState::Firing | AlertState::Acknowledged)
    }
}

/// True if a selector matches every alert that can be sent. So does the name of the only topic
/// that has handlers, as at a site with the library.
pub fn selects_all(member: &Member, selector: &Selector) -> bool {
    let topics = member.topics();
    let has_handlers =
        |name: &&str| AnonymousTopic::is(name) || member.handlers_of(name).next().is_some();
    let names = topics.names().map(|name| &**name).filter(has_handlers);
    selector.matches_all_in(names.filter(|name| *name != super::problems::alerts::TOPIC))
}

/// Sorts alerts, and keeps one of those that are in several topics: the one with the latest event.
/// It counts as silenced only if it is silenced in all of them.
fn once_each<'a>(alerts: impl Iterator<Item = ListedAlert<'a>>) -> Vec<ListedAlert<'a>> {
    let mut alerts: Vec<_> = alerts.collect();
    alerts.sort_by_key(|ListedAlert { alert, silenced_until, .. }| {
        (Reverse(alert.time), silenced_until.is_some(), AnonymousTopic::is(&alert.topic))
    });
    let mut seen = BTreeSet::new();
    alerts.retain(|listed| seen.insert(listed.alert.key()));
    alerts.sort_by_key(|listed| {
        (Reverse(listed.alert.level), Reverse(listed.alert.since), &listed.alert.id)
    });
    alerts
}

#[cfg(test)]
mod tests {
    use alert::EventOrigin;

    use super::*;

    /// A critical alert with tags such as `host=a dc=fra`, which are also its id.
    fn alert(task: &str, tags: &str) -> CurrentAlert {
        let pairs = tags.split(' ').filter_map(|tag| tag.split_once('='));
        CurrentAlert {
            topic: "t".into(),
            id: tags.into(),
            rule: Str::default(),
            level: Level::Critical,
            message: "Disk is full".into(),
            since: Time(1),
            level_since: Time(0),
            is_recovering: false,
            why_ended: None,
            time: Time(1),
            origin: EventOrigin {
                source: Source::for_node(None, task, "alert2"),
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
            let selector = Selector { topic: silenced.into(), ..Selector::default() };
            let silence = Silence { selector, end: Time(9), ..Silence::default() };
            let snapshot =
                AlertSnapshot { now: Time(5), alerts, silences: vec![silence], ..<_>::default() };
            let [one] = snapshot.listed(&Selection::default())[..] else { panic!("listed twice") };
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
        assert_eq!(snapshot.listed(&Selection::default()).len(), 1);
        for (topic, id) in [("t", "host=a"), ("pager", "hosts-down")] {
            let selector = Selector { topic: topic.into(), ..Selector::default() };
            let ids: Vec<_> = snapshot
                .matching(selector.matcher())
                .iter()
                .map(|listed| &*listed.alert.id)
                .collect();
            assert_eq!(ids, [id]);
        }
    }
}
