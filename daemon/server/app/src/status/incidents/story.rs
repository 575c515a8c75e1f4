//! Reads one incident: its events from the history, and the present state of its alert.

use std::collections::BTreeSet;

use alert::{CurrentAlert, HandlerName, Level};
use dataplane::cluster::member_handle::Gone;
use engine::JudgedValues;
use member::Member;
use model::{Str, Time};
use notify::{
    Acknowledgement, Activity, ActivityQuery, AlertRecord, DeliveryRecord, DeliveryState, Incident,
    IncidentQuery, IncidentScope, Silence, WaitReason,
};
use platform::system::clock;

use super::closing::closings;
use super::inhibited::InhibitedAlerts;
use crate::App;

/// Records of the alert that are read from the history.
const MAX_RECORDS: usize = 1_000;

/// Characters of an alert's details that are read.
const MAX_DETAILS: usize = 4_000;

/// Says which incident is meant. Apart from `id`, an empty text stands for any value.
#[derive(Clone, Copy)]
pub struct IncidentName<'a> {
    pub id: &'a str,
    pub topic: &'a str,
    pub task: &'a str,
    /// The rule in the alert's key. If no incident has it, any will do.
    pub rule: &'a str,
    /// The last incident that has begun by this time is meant.
    pub at: Time,
}

pub struct Story {
    pub now: Time,
    pub incident: Incident,
    /// The alert as it is now while the incident lasts, and otherwise as it was at its peak.
    pub alert: CurrentAlert,
    pub is_firing: bool,
    /// True if it would be firing now, but another alert inhibits it.
    pub is_inhibited: bool,
    /// The other incidents of the alert, oldest first.
    pub others: Vec<Incident>,
    /// The tasks that have an incident that fits the name. Rules may share an alert ID.
    pub tasks: BTreeSet<Str>,
    /// The time since which the history has all of the alert's incidents.
    pub complete_since: Option<Time>,
    /// The members that did not respond.
    pub unanswered: Vec<String>,
    pub present: Present,
    /// Those of the history. The silences and the acknowledgement of the present are not among them.
    pub activities: Vec<Activity>,
    /// The last values before its recovery, for a day.
    pub kept_values: Option<JudgedValues>,
}

/// The member's own data about an alert.
pub struct Present {
    /// `None` if its topic no longer has it.
    alert: Option<CurrentAlert>,
    /// The details of its last event, as HTML for emails.
    pub details: String,
    /// When a received alert last arrived, if it is stale.
    pub stale_since: Option<Time>,
    /// Includes those that have ended in the last day.
    pub silences: Vec<Silence>,
    /// The cause and the rule, if an inhibition rule holds the alert back.
    pub inhibited_by: Option<String>,
    /// It may be that of another incident.
    pub acknowledgement: Option<Acknowledgement>,
    /// The handlers with `notify` that have not reported its level yet, and why.
    pub waiting: Vec<(Str, WaitReason)>,
    /// See [`closings`].
    pub(super) closings: BTreeSet<(HandlerName, Level)>,
}

impl Story {
    /// Returns `None` if neither the history nor a topic has such an incident.
    ///
    /// # Errors
    /// [`Gone`] if this member is shutting down.
    pub async fn read(app: &App, name: IncidentName<'_>) -> Result<Option<Self>, Gone> {
        let IncidentName { id, topic, task, rule, at } = name;
        let (own_topic, own_id) = (topic.to_owned(), Str::from(id));
        let look = move |member: &Member| current_alerts(member, &own_topic, &own_id);
        let current = app.member.look(look).await?;
        let scope = IncidentScope::Alert(id.into());
        let query = IncidentQuery { scope, since: Time(i64::MIN), around: at, limit: MAX_RECORDS };
        let (history, complete_since) = super::read(app, query).await?;

        // The history may be disabled, and has no recoveries of an alert with `noRecoveries`.
        let mut records = history.history;
        records.extend(current.iter().map(AlertRecord::from_current));
        let mut others = Incident::split(records);
        others.retain(|incident| {
            (topic.is_empty() || incident.is_in(topic))
                && (task.is_empty() || *incident.first().task == *task)
        });
        let has_begun = |incident: &Incident| incident.start <= at;
        let is_own = |incident: &Incident| has_begun(incident) && *incident.first().rule == *rule;
        let index = others.iter().rposition(is_own).or_else(|| others.iter().rposition(has_begun));
        let Some(index) = index else { return Ok(None) };
        let fitting = others.iter().filter(|other| other.start <= at);
        let tasks = fitting.map(|other| other.first().task.clone()).collect();
        let incident = others.remove(index);
        others.retain(|other| other.first().task == incident.first().task);

        let own_state = current.iter().find(|alert| alert.origin.task == incident.first().task);
        let topic = match incident.topic().or(own_state.map(|alert| &alert.topic)) {
            Some(found) if topic.is_empty() => found.clone(),
            _ => topic.into(),
        };
        let (own_topic, own_incident) = (topic.clone(), incident.clone());
        let look = move |member: &Member| Present::read(member, &own_topic, &own_incident);
        let mut present = app.member.look(look).await?;
        let firing = present.alert.clone().filter(|alert| incident.is_firing_as(alert));
        let is_firing = firing.is_some();
        let is_inhibited =
            !is_firing && InhibitedAlerts::read(app, &[&incident]).await.contains(&incident);
        let alert = firing.unwrap_or_else(|| present.annotate(incident.to_alert(&topic)));
        if others.last().is_some_and(|latest| latest.start > incident.start) {
            present.waiting.clear();
        }
        let mut story = Self {
            now: clock::now(),
            incident,
            alert,
            is_firing,
            is_inhibited,
            others,
            tasks,
            complete_since: if history.more { None } else { complete_since },
            unanswered: history.unanswered,
            present,
            activities: Vec::new(),
            kept_values: None,
        };
        (story.activities, story.kept_values) =
            super::read_details(app, story.activity_query()).await;
        Ok(Some(story))
    }

    pub(super) fn activity_query(&self) -> ActivityQuery {
        let AlertRecord { task, id, .. } = self.incident.first();
        let groups =
            self.incident.sent().map(|(_, sent)| sent.group.as_deref().unwrap_or(id).into());
        ActivityQuery {
            task: task.clone(),
            id: id.clone(),
            messages: groups.collect(),
            events: self.incident.start..=self.last_event(),
            span: self.incident.start..=self.until(),
        }
    }

    /// True if it is firing or inhibited.
    pub fn is_ongoing(&self) -> bool {
        self.is_firing || self.is_inhibited
    }

    /// The event time of its end, as far as that is known.
    pub fn end(&self) -> Option<Time> {
        (!self.is_ongoing()).then(|| self.incident.end().unwrap_or(self.incident.last().time))
    }

    fn last_event(&self) -> Time {
        self.end().unwrap_or(Time(i64::MAX))
    }

    /// The time by which the members knew of its end, or else the present.
    pub fn until(&self) -> Time {
        let Some(end) = self.end() else { return self.now.max(self.incident.start) };
        self.incident.changes().map(|record| record.raised).fold(end, Time::max)
    }

    /// The acknowledgement that applies now.
    pub fn acknowledgement(&self) -> Option<&Acknowledgement> {
        let acknowledgement = self.present.acknowledgement.as_ref()?;
        (self.is_firing && acknowledgement.covers(&self.alert)).then_some(acknowledgement)
    }

    /// The times at which it has reached each level, up to its end.
    pub fn levels(&self) -> Vec<(Time, Level)> {
        let mut levels = self.incident.levels();
        levels.extend(self.end().map(|end| (end, Level::Ok)));
        levels
    }

    /// Like [`Self::levels`], with the alert's other incidents that overlap a time range.
    pub fn levels_within(&self, (from, to): (Time, Time)) -> Vec<(Time, Level)> {
        let mut levels = self.levels();
        for other in &self.others {
            let end = other.end().unwrap_or(other.last().time);
            if other.start <= to && end >= from {
                levels.extend(other.levels());
                levels.push((end, Level::Ok));
            }
        }
        levels.sort_by_key(|(time, _)| *time);
        levels
    }

    /// True if a delivery is recorded as waiting, but the record is out of date: the alert has
    /// changed its level since, or [`Present::waiting`] has the current reason.
    pub fn is_outdated(&self, record: &AlertRecord, delivery: &DeliveryRecord) -> bool {
        delivery.state == DeliveryState::Waiting
            && (self.is_listed(delivery) || record.level != self.incident.last().level)
    }

    /// False if nothing confirms that a delivery still waits. Its sender may be gone, and the
    /// record of its outcome with it.
    pub fn may_wait(&self, delivery: &DeliveryRecord) -> bool {
        self.is_listed(delivery) || (self.is_firing && delivery.topic != self.alert.topic)
    }

    fn is_listed(&self, delivery: &DeliveryRecord) -> bool {
        delivery.topic == self.alert.topic
            && self.present.waiting.iter().any(|(handler, _)| *handler == delivery.handler)
    }
}

/// The states of an id in a topic or, if `topic` is empty, in all topics.
fn current_alerts(member: &Member, topic: &str, id: &Str) -> Vec<CurrentAlert> {
    let topics = member.topics();
    if !topic.is_empty() {
        return topics.alerts_with_id(topic, id);
    }
    topics.names().flat_map(|topic| topics.alerts_with_id(topic, id)).collect()
}

impl Present {
    fn read(member: &Member, topic: &str, incident: &Incident) -> Self {
        let key = &incident.first().key_in_topic();
        let names = member.handlers_of(topic).map(|handler| handler.name());
        let waiting =
            names.filter_map(|name| Some((name.handler.clone(), member.wait_reason(&name, key)?)));
        let waiting = waiting.collect();
        let topics = member.topics();
        let alert = topics.alert(topic, key);
        let cause =
            alert.as_ref().and_then(|alert| member.inhibition_rules().cause_of_alert(alert));
        Self {
            inhibited_by: cause.map(|cause| cause.to_string()),
            stale_since: topics.reading(topic, key).and_then(|reading| reading.stale_since),
            alert,
            details: topics
                .stored(topic, key)
                .map_or_default(|state| state.details.chars().take(MAX_DETAILS).collect()),
            silences: member.silences().cloned().collect(),
            acknowledgement: member.acknowledgements().get(alert::split_key(key).0).cloned(),
            waiting,
            closings: closings(member, incident),
        }
    }

    /// Gives a past alert the annotations of the present one, for the link to its runbook.
    fn annotate(&self, mut past: CurrentAlert) -> CurrentAlert {
        if let Some(alert) = self.alert.as_ref().filter(|_| past.origin.annotations.is_empty()) {
            past.origin.annotations = alert.origin.annotations.clone();
        }
        past
    }
}
