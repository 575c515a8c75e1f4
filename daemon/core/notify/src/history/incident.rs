//! Incidents: the events of one alert, from the one that leaves OK to the recovery.
//!
//! Each member picks the records that tell their stories ([`IncidentQuery::collect`]). The merged
//! records of all members are then divided into incidents ([`Incident::split`]).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use alert::{AnonymousTopic, CurrentAlert, EventOrigin, Level, Source, head};
use model::{Duration, Str, Time};
use serde::{Deserialize, Serialize};

use super::{AlertRecord, DeliveryRecord, DeliveryState, History, HistoryQuery, MAX_MESSAGE};
use crate::Selector;

/// The longest time between composing a message and recording its delivery.
const MAX_ATTEMPT: Duration = Duration::from_secs(60);

/// The records of one incident.
#[derive(Clone, Debug, PartialEq)]
pub struct Incident {
    /// In order of event time, and never empty.
    records: Vec<AlertRecord>,
    /// Earlier than the first record if the history lacks the beginning.
    pub start: Time,
}

/// Selects the records of incidents.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IncidentQuery {
    pub scope: IncidentScope,
    /// Records from before this time are not needed.
    pub since: Time,
    /// If there are more records than `limit`, those that are nearest to this time are kept.
    pub around: Time,
    pub limit: usize,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum IncidentScope {
    /// The alerts with this id, in any topic.
    Alert(Str),
    /// At least the alerts that the messages of a group can have.
    Group { topic: Str, id: Str },
    /// It must accept any level, or incidents would lack records.
    Selected(Selector),
}

type RecordKey = (Time, Level, Str, Str);

/// What [`IncidentQuery::collect`] has seen of one alert.
struct Progress {
    time: Time,
    level: Level,
    /// The topics and handlers that have sent this level.
    told: BTreeSet<(Str, Str)>,
    /// A record that is kept only because it is the latest.
    repeat: Option<RecordKey>,
}

impl IncidentQuery {
    /// Texts that the JSON of every wanted record contains. Looking for them is much faster than
    /// parsing.
    pub fn words(&self) -> Vec<String> {
        let texts = match &self.scope {
            IncidentScope::Alert(id) => vec![head(id, MAX_MESSAGE).to_string()],
            IncidentScope::Group { topic, id } => {
                let handler_and_key = id.strip_prefix(&**topic).unwrap_or_default();
                let (_, key) = handler_and_key.split_once(':').unwrap_or_default();
                let values = key.split(',').filter_map(|tag| tag.rsplit('=').next());
                values.map(str::to_owned).collect()
            }
            IncidentScope::Selected(_) => Vec::new(),
        };
        let words = texts.iter().flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric()));
        words.map(str::to_owned).collect()
    }

    /// Keeps the changes of level, the first event of each level that a handler has sent, and the
    /// latest event. `records` are those of one member, in the order they were written.
    pub fn collect(&self, records: impl IntoIterator<Item = AlertRecord>) -> History {
        let mut found = BTreeMap::<RecordKey, AlertRecord>::new();
        let mut alerts = BTreeMap::new();
        let mut more = false;
        for record in records.into_iter().filter(self.matcher()) {
            let key = record.key();
            let alert = (record.task.clone(), record.key_in_topic());
            let is_new = !alerts.contains_key(&alert);
            let progress = alerts.entry(alert).or_insert_with(|| Progress::new(&record));
            let (time, level, ..) = key;
            let is_latest = time >= progress.time;
            let is_change = is_new || level != progress.level || record.restarts(progress.time);
            if is_latest && is_change {
                *progress = Progress::new(&record);
            }

            let is_wanted = progress.note_deliveries(&record) || is_change;
            if let Some(known) = found.get_mut(&key) {
                known.merge(record);
                progress.repeat.take_if(|repeat| is_wanted && *repeat == key);
            } else if is_latest {
                progress.time = time;
                if let Some(replaced) = progress.repeat.take() {
                    found.remove(&replaced);
                }
                progress.repeat = (!is_wanted).then(|| key.clone());
                found.insert(key, record);
            } else if is_wanted {
                found.insert(key, record);
            }

            if found.len() > self.limit {
                self.drop_farthest(&mut found);
                more = true;
            }
        }
        History { history: found.into_values().collect(), more, unanswered: Vec::new() }
    }

    fn matcher(&self) -> Box<dyn Fn(&AlertRecord) -> bool> {
        match self.scope.clone() {
            IncidentScope::Alert(id) => {
                let id = head(&id, MAX_MESSAGE);
                Box::new(move |record| record.id == id)
            }
            IncidentScope::Group { topic, .. } => Box::new(move |record| record.is_in(&topic)),
            IncidentScope::Selected(selector) => {
                let query = HistoryQuery { selector, ..HistoryQuery::default() };
                Box::new(move |record| query.matches(record))
            }
        }
    }

    fn drop_farthest(&self, found: &mut BTreeMap<RecordKey, AlertRecord>) {
        let distance = |(time, ..): &RecordKey| time.0.abs_diff(self.around.0);
        if found.keys().next().map(distance) >= found.keys().next_back().map(distance) {
            found.pop_first();
        } else {
            found.pop_last();
        }
    }
}

impl Progress {
    fn new(record: &AlertRecord) -> Self {
        let (time, level, ..) = record.key();
        Self { time, level, told: BTreeSet::new(), repeat: None }
    }

    /// Returns true if a handler has sent the current level for the first time.
    fn note_deliveries(&mut self, record: &AlertRecord) -> bool {
        let before = self.told.len();
        if record.level == self.level {
            self.told.extend(record.sent().map(|sent| (sent.topic.clone(), sent.handler.clone())));
        }
        self.told.len() > before
    }
}

impl AlertRecord {
    /// Stands in for an event that the history may lack. It has no fields and no deliveries.
    pub fn from_current(alert: &CurrentAlert) -> Self {
        let origin = &alert.origin;
        Self {
            raised: alert.time,
            time: alert.time,
            ends: None,
            why_ended: alert.why_ended.clone(),
            duration: alert.time.since(alert.since).0,
            no_recoveries: origin.no_recoveries,
            level: alert.level,
            id: head(&alert.id, MAX_MESSAGE),
            rule: alert.rule.clone(),
            task: origin.task.clone(),
            node: origin.source.node().into(),
            message: alert.message.clone(),
            tags: origin.alert_tags().iter().map(|(k, v)| (k.clone(), v.clone())).collect(),
            fields: BTreeMap::new(),
            annotations: super::stored_annotations(&origin.source, &origin.annotations),
            deliveries: Vec::new(),
        }
    }

    pub fn sent(&self) -> impl Iterator<Item = &DeliveryRecord> {
        self.deliveries.iter().filter(|delivery| delivery.state == DeliveryState::Sent)
    }

    fn began(&self) -> Time {
        self.time.minus(Duration(self.duration.max(0)))
    }

    /// True if the alert has recovered since `previous`, although no event says so.
    fn restarts(&self, previous: Time) -> bool {
        self.no_recoveries && self.level != Level::Ok && self.began() > previous
    }

    fn is_in(&self, topic: &str) -> bool {
        self.deliveries.iter().any(|delivery| *delivery.topic == *topic)
    }
}

impl Incident {
    /// Divides merged records into incidents, and returns them oldest first.
    pub fn split(mut records: Vec<AlertRecord>) -> Vec<Self> {
        records.sort_by_cached_key(|record| {
            (record.task.clone(), record.key_in_topic(), record.key())
        });
        let mut incidents = Vec::<Self>::new();
        for record in records {
            let is_same_alert = |last: &&mut Self| {
                let AlertRecord { id, rule, task, .. } = last.first();
                (id, rule, task) == (&record.id, &record.rule, &record.task)
            };
            let start = match incidents.last_mut().filter(is_same_alert) {
                Some(last) if last.is_continued_by(&record) => {
                    last.records.push(record);
                    continue;
                }
                Some(last) if record.began() <= last.last().time => record.time,
                _ => record.began(),
            };
            incidents.push(Self { records: vec![record], start });
        }
        incidents.sort_by_key(|incident| incident.start);
        incidents
    }

    fn is_continued_by(&self, next: &AlertRecord) -> bool {
        let last = self.last();
        next.level == Level::Ok || (last.level != Level::Ok && !next.restarts(last.time))
    }

    /// Keeps the incidents that the message of a group has reported, if it was composed at `at`.
    /// `incidents` must be oldest first.
    pub fn reported_by_message(mut incidents: Vec<Self>, group: &str, at: Time) -> Vec<Self> {
        let times = incidents.iter().flat_map(|incident| incident.deliveries_in(group));
        let attempt = at..=at.plus(MAX_ATTEMPT);
        // A reminder has no deliveries of its own.
        let sent = times.map(|(sent, _)| sent).filter(|sent| attempt.contains(sent)).min();
        let sent = sent.unwrap_or(at);

        // An alert that recovers and fires again between two messages stays in them, without news.
        let mut reported = BTreeSet::new();
        incidents.retain(|incident| {
            let id = &incident.first().key_in_topic();
            let latest = incident.deliveries_in(group).filter(|(time, _)| *time <= sent).max();
            match latest {
                Some((_, Level::Ok)) => reported.remove(id),
                Some(_) => reported.insert(id.clone()),
                None => false,
            };
            let is_firing = incident.was_firing_at(at);
            latest.is_some_and(|(time, _)| time == sent) || (is_firing && reported.contains(id))
        });
        incidents
    }

    /// Goes by the clocks of the members, because that of its data may be ahead or behind.
    fn was_firing_at(&self, at: Time) -> bool {
        let recovery = self.records.iter().find(|record| record.level == Level::Ok);
        self.first().raised <= at && recovery.is_none_or(|recovery| recovery.raised >= at)
    }

    /// True if it was firing at some time in this range, or a handler has sent it then, as happens
    /// with late data. Unless it `is_ongoing`, it has lasted until its last record at most.
    pub fn is_in_range(&self, range: &RangeInclusive<Time>, is_ongoing: bool) -> bool {
        let has_lasted = is_ongoing || self.end().unwrap_or(self.last().time) >= *range.start();
        (has_lasted && self.start <= *range.end())
            || self.sent().any(|(_, delivery)| range.contains(&delivery.at))
    }

    /// A topic that has had its events, with a name if possible. `None` without deliveries.
    pub fn topic(&self) -> Option<&Str> {
        let deliveries = self.records.iter().flat_map(|record| &record.deliveries);
        deliveries.map(|delivery| &delivery.topic).min_by_key(|topic| AnonymousTopic::is(topic))
    }

    /// When the messages of a group have reported which level.
    fn deliveries_in(&self, group: &str) -> impl Iterator<Item = (Time, Level)> {
        let sent =
            self.sent().filter(move |(_, delivery)| delivery.group.as_deref() == Some(group));
        sent.map(|(record, delivery)| (delivery.at, record.level))
    }

    pub fn records(&self) -> &[AlertRecord] {
        &self.records
    }

    pub fn first(&self) -> &AlertRecord {
        &self.records[0]
    }

    pub fn last(&self) -> &AlertRecord {
        &self.records[self.records.len() - 1]
    }

    /// The first record with the highest level.
    pub fn peak(&self) -> &AlertRecord {
        self.records.iter().rev().max_by_key(|record| record.level).expect("it has a record")
    }

    /// The first record of each run of one level.
    pub fn changes(&self) -> impl Iterator<Item = &AlertRecord> {
        self.records.chunk_by(|one, next| one.level == next.level).map(|run| &run[0])
    }

    /// The times at which it has reached each level.
    pub fn levels(&self) -> Vec<(Time, Level)> {
        let mut levels: Vec<_> = self.changes().map(|record| (record.time, record.level)).collect();
        if self.first().level != Level::Ok {
            levels[0].0 = self.start;
        }
        levels
    }

    /// The time of its recovery. `None` while it fires, or if no recovery was recorded.
    pub fn end(&self) -> Option<Time> {
        self.records.iter().find(|record| record.level == Level::Ok).map(|record| record.time)
    }

    /// Each delivery that a receiver has taken, with its event.
    pub fn sent(&self) -> impl Iterator<Item = (&AlertRecord, &DeliveryRecord)> {
        self.records.iter().flat_map(|record| record.sent().map(move |sent| (record, sent)))
    }

    /// The deliveries of the trouble whose outcome the history lacks, one at most for each handler.
    /// They may still be waiting, or the member that knows more is gone.
    pub fn open_deliveries(&self) -> impl Iterator<Item = &DeliveryRecord> {
        use DeliveryState::{Done, Filtered, Unchanged, Waiting};
        let mut last = BTreeMap::new();
        let firing = self.records.iter().filter(|record| record.level != Level::Ok);
        for delivery in firing.flat_map(|record| &record.deliveries) {
            let says_nothing =
                matches!(delivery.state, Filtered | Unchanged) && delivery.reason.is_empty();
            let known = last.entry((&delivery.topic, &delivery.handler)).or_insert(delivery);
            // A level that another one has replaced before its message stays `Waiting`.
            if !says_nothing && known.state != Done {
                *known = delivery;
            }
        }
        last.into_values().filter(|delivery| matches!(delivery.state, Waiting | Done))
    }

    /// False if its events are known to have gone only to other topics.
    pub fn is_in(&self, topic: &str) -> bool {
        let mut recorded = self.records.iter().filter(|record| !record.deliveries.is_empty());
        recorded.clone().next().is_none() || recorded.any(|record| record.is_in(topic))
    }

    /// True if the incident is the one that this alert is firing for.
    pub fn is_firing_as(&self, alert: &CurrentAlert) -> bool {
        alert.level != Level::Ok
            && self.last().level != Level::Ok
            && alert.origin.task == self.first().task
            && alert.since <= self.last().time
    }

    /// The alert as it was at its peak. The history has only the annotations of received alerts.
    pub fn to_alert(&self, topic: &str) -> CurrentAlert {
        let AlertRecord { id, rule, level, message, time, task, node, tags, annotations, .. } =
            self.peak();
        let is_received = self.peak().is_received();
        let origin = EventOrigin {
            source: if is_received {
                Source::received()
            } else {
                Source::for_node(None, task, node)
            },
            annotations: annotations.clone().into_iter().collect(),
            task: task.clone(),
            tags: tags.clone().into_iter().collect(),
            ..EventOrigin::default()
        };
        CurrentAlert {
            topic: topic.into(),
            id: id.clone(),
            rule: rule.clone(),
            level: *level,
            is_recovering: false,
            why_ended: None,
            message: message.clone(),
            since: self.start,
            level_since: *time,
            time: *time,
            origin,
        }
    }
}

#[cfg(test)]
mod tests;
