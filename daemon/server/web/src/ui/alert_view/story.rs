//! Reads one incident: its events from the history, and the present state of its alert.

use alert::{CurrentAlert, Level};
use app::App;
use app::status::incidents;
use engine::JudgedValues;
use member::Member;
use model::{Str, Time};
use notify::{
    Acknowledgement, Activity, ActivityQuery, AlertRecord, DeliveryRecord, DeliveryState, Incident,
    IncidentQuery, IncidentScope, Silence, WaitReason,
};
use platform::system::clock;

use crate::api::response::ApiError;
use crate::ui::PageResult;
use crate::ui::incidents_view::InhibitedAlerts;
use crate::ui::text::{PARAGRAPH, cut};

/// Records of the alert that are read from the history.
const MAX_RECORDS: usize = 1_000;

pub(super) struct Story {
    pub(super) now: Time,
    pub(super) incident: Incident,
    /// The alert as it is now while the incident lasts, and otherwise as it was at its peak.
    pub(super) alert: CurrentAlert,
    pub(super) is_firing: bool,
    /// True if it would be firing now, but another alert inhibits it.
    pub(super) is_inhibited: bool,
    /// The other incidents of the alert, oldest first.
    pub(super) others: Vec<Incident>,
    /// The time since which the history has all of the alert's incidents.
    pub(super) complete_since: Option<Time>,
    /// The members that did not respond.
    pub(super) unanswered: Vec<String>,
    pub(super) present: Present,
    /// Those of the history. The silences and the acknowledgement of the present are not among them.
    pub(super) activities: Vec<Activity>,
    /// The last values before its recovery, for a day.
    pub(super) kept_values: Option<JudgedValues>,
}

/// The member's own data about an alert.
pub(super) struct Present {
    /// `None` if its topic no longer has it.
    alert: Option<CurrentAlert>,
    /// The details of its last event, as HTML for emails.
    pub(super) details: String,
    /// Includes those that have ended in the last day.
    pub(super) silences: Vec<Silence>,
    /// It may be that of another incident.
    pub(super) acknowledgement: Option<Acknowledgement>,
    /// The handlers with `notify` that have not reported its level yet, and why.
    pub(super) waiting: Vec<(Str, WaitReason)>,
}

impl Story {
    /// Reads the last incident that has begun by `at`. If none has `rule` in its key, any will do.
    pub(super) async fn read(
        app: &App,
        topic: &str,
        id: &str,
        rule: &str,
        at: Time,
    ) -> PageResult<Self> {
        let (own_topic, own_id) = (topic.to_owned(), Str::from(id));
        let look = move |member: &Member| member.topics().alerts_with_id(&own_topic, &own_id);
        let current = app.member.look(look).await?;
        let scope = IncidentScope::Alert(id.into());
        let query = IncidentQuery { scope, since: Time(i64::MIN), around: at, limit: MAX_RECORDS };
        let (history, complete_since) = incidents::read(app, query).await?;

        // The history may be disabled, and has no recoveries of an alert with `noRecoveries`.
        let mut records = history.history;
        records.extend(current.iter().map(AlertRecord::from_current));
        let mut others = Incident::split(records);
        others.retain(|incident| incident.is_in(topic));
        let unknown = "incident not found: it may have expired from the alert history";
        let has_begun = |incident: &Incident| incident.start <= at;
        let is_own = |incident: &Incident| has_begun(incident) && *incident.first().rule == *rule;
        let index = others.iter().rposition(is_own).or_else(|| others.iter().rposition(has_begun));
        let incident = others.remove(index.ok_or_else(|| ApiError::missing(unknown))?);
        others.retain(|other| other.first().task == incident.first().task);

        let (own_topic, key) = (topic.to_owned(), incident.first().key_in_topic());
        let mut present =
            app.member.look(move |member| Present::read(member, &own_topic, &key)).await?;
        let firing = present.alert.clone().filter(|alert| incident.is_firing_as(alert));
        let is_firing = firing.is_some();
        let is_inhibited =
            !is_firing && InhibitedAlerts::read(app, &[&incident]).await.contains(&incident);
        let alert = firing.unwrap_or_else(|| present.annotate(incident.to_alert(topic)));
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
            complete_since: if history.more { None } else { complete_since },
            unanswered: history.unanswered,
            present,
            activities: Vec::new(),
            kept_values: None,
        };
        (story.activities, story.kept_values) =
            incidents::read_details(app, story.activity_query()).await;
        Ok(story)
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
    pub(super) fn is_ongoing(&self) -> bool {
        self.is_firing || self.is_inhibited
    }

    /// The event time of its end, as far as that is known.
    pub(super) fn end(&self) -> Option<Time> {
        (!self.is_ongoing()).then(|| self.incident.end().unwrap_or(self.incident.last().time))
    }

    fn last_event(&self) -> Time {
        self.end().unwrap_or(Time(i64::MAX))
    }

    /// The time by which the members knew of its end, or else the present.
    pub(super) fn until(&self) -> Time {
        let Some(end) = self.end() else { return self.now.max(self.incident.start) };
        self.incident.changes().map(|record| record.raised).fold(end, Time::max)
    }

    /// The acknowledgement that applies now.
    pub(super) fn acknowledgement(&self) -> Option<&Acknowledgement> {
        let acknowledgement = self.present.acknowledgement.as_ref()?;
        (self.is_firing && acknowledgement.covers(&self.alert)).then_some(acknowledgement)
    }

    /// The times at which it has reached each level, up to its end.
    pub(super) fn levels(&self) -> Vec<(Time, Level)> {
        let mut levels = self.incident.levels();
        levels.extend(self.end().map(|end| (end, Level::Ok)));
        levels
    }

    /// Like [`Self::levels`], with the alert's other incidents that overlap a time range.
    pub(super) fn levels_within(&self, (from, to): (Time, Time)) -> Vec<(Time, Level)> {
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
    pub(super) fn is_outdated(&self, record: &AlertRecord, delivery: &DeliveryRecord) -> bool {
        delivery.state == DeliveryState::Waiting
            && (self.is_listed(delivery) || record.level != self.incident.last().level)
    }

    /// False if nothing confirms that a delivery still waits. Its sender may be gone, and the
    /// record of its outcome with it.
    pub(super) fn may_wait(&self, delivery: &DeliveryRecord) -> bool {
        self.is_listed(delivery) || (self.is_firing && delivery.topic != self.alert.topic)
    }

    fn is_listed(&self, delivery: &DeliveryRecord) -> bool {
        delivery.topic == self.alert.topic
            && self.present.waiting.iter().any(|(handler, _)| *handler == delivery.handler)
    }
}

impl Present {
    fn read(member: &Member, topic: &str, key: &Str) -> Self {
        let names = member.handlers_of(topic).map(|handler| handler.name());
        let waiting =
            names.filter_map(|name| Some((name.handler.clone(), member.wait_reason(&name, key)?)));
        let waiting = waiting.collect();
        let topics = member.topics();
        Self {
            alert: topics.alert(topic, key),
            details: topics
                .stored(topic, key)
                .map_or_default(|state| cut(&state.details, PARAGRAPH)),
            silences: member.silences().cloned().collect(),
            acknowledgement: member.acknowledgements().get(alert::split_key(key).0).cloned(),
            waiting,
        }
    }

    /// Gives a past alert the annotations of the present one, for the link to its runbook.
    fn annotate(&self, mut past: CurrentAlert) -> CurrentAlert {
        if let Some(alert) = &self.alert {
            past.origin.annotations = alert.origin.annotations.clone();
        }
        past
    }
}
