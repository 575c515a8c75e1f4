//! The history of alerts: the outcome of each alert at each handler.
//!
//! Members write records, each about one alert. Records of the same alert are merged across files
//! and members.

pub(crate) mod activity;
pub(crate) mod incident;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Annotations, Body, Level, Source, head, join_key, text_of};
use model::{Str, Time, Value};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::Selector;
use crate::selector::Subject;
use crate::silence::time;

/// Maximum size of a stored message, in bytes.
const MAX_MESSAGE: usize = 2 << 10;

/// Maximum size of the stored tags, and of the stored fields, in bytes. The first ones are kept.
const MAX_DATA: usize = 1 << 10;

/// Maximum number of steps to match one record against the patterns of a query.
const MAX_STEPS: usize = 1 << 14;

/// New information about an alert, to be recorded.
#[derive(Clone, Debug, PartialEq)]
pub struct AlertUpdate {
    pub body: Arc<Body>,
    /// True if the alert was just raised.
    pub is_raised: bool,
    /// True for a recovery that no task raised: see [`alert::Forced`].
    pub is_forced: bool,
    /// The changes at handlers; at least one.
    pub deliveries: Vec<DeliveryRecord>,
}

/// An alert and its known deliveries.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AlertRecord {
    /// When a member first recorded it, by that member's clock.
    #[serde(with = "time")]
    pub raised: Time,
    /// The time of the data that raised it.
    #[serde(with = "time")]
    pub time: Time,
    /// For a forced recovery: the time of the event that it ends, in nanoseconds. Its own time
    /// differs between members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends: Option<i64>,
    /// See [`Body::why_ended`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why_ended: Option<Str>,
    /// How long the alert had been firing, in nanoseconds.
    #[serde(default, skip_serializing_if = "is_default")]
    pub duration: i64,
    /// True if the recovery of the alert will not be recorded.
    #[serde(default, skip_serializing_if = "is_default")]
    pub no_recoveries: bool,
    pub level: Level,
    pub id: Str,
    /// The rule in the alert's key: see [`alert::join_key`].
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub rule: Str,
    pub task: Str,
    /// The name of the alert node.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub node: Str,
    pub message: Str,
    pub tags: BTreeMap<Str, Str>,
    /// Fields of the point that determined the level.
    pub fields: BTreeMap<Str, Json>,
    /// Only a received alert has them here, because it has no rule in which to look them up. The
    /// records of its later deliveries don't repeat them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<Str, Str>,
    pub deliveries: Vec<DeliveryRecord>,
}

/// The state of an alert at one handler.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeliveryRecord {
    pub topic: Str,
    /// The handler's id in the topic; empty for [`DeliveryState::Unhandled`] and
    /// [`DeliveryState::Inhibited`].
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub handler: Str,
    pub state: DeliveryState,
    /// When it reached this state.
    #[serde(with = "time")]
    pub at: Time,
    /// The member that acted. Empty: the member that wrote the record.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub member: Str,
    /// The number of attempts by the member that wrote the record.
    #[serde(default, skip_serializing_if = "is_default")]
    pub attempts: u32,
    /// Explains the state to people.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The id of the group in whose message the alert was sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<Str>,
    /// True for a filtered delivery whose alert may have been false.
    #[serde(default, rename = "withdrawn", skip_serializing_if = "is_default")]
    pub is_withdrawn: bool,
}

/// See [`AlertRecord::annotations`].
fn stored_annotations(source: &Source, annotations: &Annotations) -> BTreeMap<Str, Str> {
    annotations.all().iter().filter(|_| source.is_received()).cloned().collect()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The progress of a delivery. When records are merged, the greater state wins. The states from
/// `GivenUp` on are final, and all of them are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeliveryState {
    /// The topic has no handler that sends anything.
    Unhandled,
    /// A `publish` or `aggregate` handler has passed it on. The reason names the topics.
    Published,
    /// Waiting to be sent.
    Waiting,
    /// An attempt failed and will be retried.
    Failing,
    /// Another member has finished it and knows the outcome.
    Done,
    /// The handler's `match` rejected it.
    Filtered,
    /// A handler with `notify` has nothing new to tell.
    Unchanged,
    Silenced,
    /// Suppressed by another alert.
    Inhibited,
    /// Not sent within `delivery-timeout`, and out of date.
    GivenUp,
    Refused,
    Sent,
    /// A state that a later release has recorded.
    #[serde(other)]
    Unknown,
}

impl DeliveryRecord {
    /// A record of this member, without attempts or a reason.
    pub fn new(topic: &Str, handler: Str, state: DeliveryState, at: Time) -> Self {
        let topic = topic.clone();
        Self {
            topic,
            handler,
            state,
            at,
            member: "".into(),
            attempts: 0,
            reason: String::new(),
            group: None,
            is_withdrawn: false,
        }
    }

    /// Notes that the alert was sent in the message of a group.
    pub fn in_group(self, group: &str) -> Self {
        Self {
            reason: format!("included in the notification for group {group}"),
            group: Some(group.into()),
            ..self
        }
    }

    /// Notes that the alert was not sent, because it may have been false.
    pub fn withdrawn(self) -> Self {
        let reason = "withdrawn because the member missed points while it was isolated";
        Self { reason: reason.to_owned(), is_withdrawn: true, ..self }
    }

    /// True if the record comes from the sender's report, not from the sender. It stands in for the
    /// sender's own record while that is not available.
    pub fn is_second_hand(&self) -> bool {
        self.state == DeliveryState::Sent && self.attempts == 0 && !self.member.is_empty()
    }

    fn is_end(&self) -> bool {
        self.state >= DeliveryState::GivenUp
    }
}

impl AlertUpdate {
    pub fn record(&self) -> AlertRecord {
        let position = self.body.position;
        // A state from another member does not say if it is a forced recovery. But only those have
        // a time that is later than the time of their position.
        let is_forced = self.is_forced || (position.number > 0 && position.time < self.body.time);
        let ends = is_forced.then_some(position.time.0);
        let mut record = AlertRecord::new(&self.body, self.deliveries.clone());
        if !self.is_raised {
            record.annotations.clear();
        }
        AlertRecord { ends, ..record }
    }
}

impl AlertRecord {
    /// True for the OK event of an alert that has not recovered: a person or an edit has ended it, or
    /// it has expired.
    pub fn was_ended(&self) -> bool {
        self.ends.is_some() || self.why_ended.is_some()
    }

    /// True for an alert that was posted to `/api/v2/alerts`.
    pub fn is_received(&self) -> bool {
        self.task.is_empty() && Source::from(self.node.clone()).is_received()
    }

    /// The stored part of an alert.
    pub fn new(body: &Body, deliveries: Vec<DeliveryRecord>) -> Self {
        let raised = deliveries.first().map_or(body.time, |delivery| delivery.at);
        let mut room_for_tags = MAX_DATA;
        let mut room_for_fields = MAX_DATA;
        let data = &body.data;
        Self {
            raised,
            time: body.time,
            ends: None,
            why_ended: body.why_ended.as_ref().map(|why| head(why, MAX_MESSAGE)),
            duration: body.duration.0,
            no_recoveries: !data.recoverable,
            level: body.level,
            id: head(&body.id, MAX_MESSAGE),
            rule: body.rule().into(),
            task: data.task.clone(),
            node: body.source.node().into(),
            message: head(&body.message, MAX_MESSAGE),
            tags: data
                .alert_tags()
                .iter()
                .take_while(|(name, value)| fit_in(&mut room_for_tags, name, value))
                .map(|(name, value)| (name.clone(), value.clone()))
                .collect(),
            fields: data
                .fields
                .iter()
                .take_while(|(name, value)| fit_in(&mut room_for_fields, name, text_of(value)))
                .map(|(name, value)| (name.clone(), json_of(value)))
                .collect(),
            annotations: stored_annotations(&body.source, &data.annotations),
            deliveries,
        }
    }

    /// Appends the record as a line of JSON.
    pub fn write_line(&self, lines: &mut Vec<u8>) {
        serde_json::to_writer(&mut *lines, self).expect("plain data");
        lines.push(b'\n');
    }

    /// Identifies the alert by time, level, task and key in its topics. The result is equal in all of its records.
    pub fn key(&self) -> (Time, Level, Str, Str) {
        let time = self.ends.map_or(self.time, |ends| Time(ends.saturating_add(1)));
        (time, self.level, self.task.clone(), self.key_in_topic())
    }

    /// See [`Body::key`].
    pub fn key_in_topic(&self) -> Str {
        join_key(&self.id, &self.rule)
    }

    /// Merges another record of the same alert into this one.
    pub fn merge(&mut self, other: Self) {
        self.raised = self.raised.min(other.raised);
        self.annotations.extend(other.annotations);
        self.update(other.deliveries);
    }

    /// Adds news of deliveries, which replaces the states that it makes obsolete.
    pub fn update(&mut self, deliveries: Vec<DeliveryRecord>) {
        for new in deliveries {
            let is_same =
                |old: &DeliveryRecord| old.topic == new.topic && old.handler == new.handler;
            if new.is_second_hand() && self.sent().any(is_same) {
                continue;
            }
            if new.is_end() {
                let is_obsolete = |old: &DeliveryRecord| {
                    !old.is_end() || (old.is_second_hand() && new.state == DeliveryState::Sent)
                };
                self.deliveries.retain(|old| !(is_same(old) && is_obsolete(old)));
                self.deliveries.push(new);
                continue;
            }
            match self.deliveries.iter_mut().find(|old| is_same(old)) {
                Some(old) if (old.state, old.at) < (new.state, new.at) => *old = new,
                Some(_) => {}
                None => self.deliveries.push(new),
            }
        }
    }
}

/// Deducts the size of name and value from `room`. Returns false if they do not fit.
fn fit_in(room: &mut usize, name: &str, value: &str) -> bool {
    let rest = room.checked_sub(name.len() + value.len());
    *room = rest.unwrap_or(0);
    rest.is_some()
}

fn json_of(value: &Value) -> Json {
    match value {
        Value::Float(x) => (*x).into(),
        Value::Int(n) => (*n).into(),
        Value::Str(text) => (&**text).into(),
        Value::Bool(is) => (*is).into(),
        Value::Nil => Json::Null,
        Value::Duration(duration) => duration.0.into(),
    }
}

/// Selects alerts of a time range.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HistoryQuery {
    /// Raised at or after this time.
    #[serde(with = "time")]
    pub since: Time,
    /// Raised at or before this time.
    #[serde(with = "time")]
    pub until: Time,
    pub selector: Selector,
    /// Leaves out alerts that repeat the previous level of their id.
    pub changes_only: bool,
    /// The maximum number of alerts; the newest are kept.
    pub limit: usize,
}

impl HistoryQuery {
    /// True if the record matches, ignoring the time range.
    pub fn matches(&self, record: &AlertRecord) -> bool {
        let mut steps = MAX_STEPS;
        let AlertRecord { task, id, level, tags, deliveries, .. } = record;
        let tag = &|name: &str| tags.get(name);
        deliveries.iter().any(|DeliveryRecord { topic, .. }| {
            self.selector.matches(Subject { topic, task, id, level: *level, tag }, &mut steps)
        })
    }
}

/// The result of a query.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct History {
    /// Oldest first.
    pub history: Vec<AlertRecord>,
    /// True if older alerts were omitted because of the limit.
    pub more: bool,
    /// Members that did not respond. The outcomes of their deliveries may be missing.
    pub unanswered: Vec<String>,
}

impl History {
    /// Merges records of the same alert. The records of each member must be in the order they were
    /// written.
    pub fn collect(query: &HistoryQuery, records: impl IntoIterator<Item = AlertRecord>) -> Self {
        let mut found = BTreeMap::new();
        let mut more = false;
        let asked = query.since..=query.until;
        let mut latest = BTreeMap::new();
        let mut is_change = |record: &AlertRecord| {
            let (time, level, task, id) = record.key();
            let alert = (task, id);
            // An older record only reports a delivery of an alert that was left out.
            if latest.get(&alert).is_some_and(|(latest_time, _)| *latest_time > time) {
                return false;
            }
            let previous = latest.insert(alert, (time, level));
            previous.is_none_or(|(_, previous_level)| previous_level != level)
        };
        for record in records.into_iter().filter(|record| query.matches(record)) {
            match found.entry(record.key()) {
                Entry::Occupied(mut known) => AlertRecord::merge(known.get_mut(), record),
                Entry::Vacant(new) => {
                    if asked.contains(&record.raised) && (!query.changes_only || is_change(&record))
                    {
                        new.insert(record);
                    }
                }
            }
            if found.len() > query.limit {
                found.pop_first();
                more = true;
            }
        }
        let mut history: Vec<AlertRecord> = found.into_values().collect();
        history.sort_by_key(|record| record.raised);
        count_messages_once(&mut history);
        Self { history, more, unanswered: Vec::new() }
    }
}

/// A member that has missed the first event of a level records its message under a later event
/// than the sender does. That must not look like a second message.
fn count_messages_once(history: &mut [AlertRecord]) {
    let message = |id: &Str, sent: &DeliveryRecord| {
        (sent.at, id.clone(), sent.topic.clone(), sent.handler.clone())
    };
    let mut known = BTreeSet::new();
    for record in &*history {
        let first_hand = record.sent().filter(|sent| !sent.is_second_hand());
        known.extend(first_hand.map(|sent| message(&record.key_in_topic(), sent)));
    }
    for record in history {
        let key = record.key_in_topic();
        for sent in record.deliveries.iter_mut().filter(|delivery| delivery.is_second_hand()) {
            if !known.insert(message(&key, sent)) {
                sent.state = DeliveryState::Unchanged;
                sent.reason.clear();
                sent.group = None;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use alert::sample::body;

    use super::DeliveryState::{Done, Failing, Filtered, Sent, Silenced, Unhandled, Waiting};
    use super::*;

    /// An alert raised at second `time`. Deliveries are given as handler, state and second.
    fn record(time: i64, deliveries: &[(&str, DeliveryState, i64)]) -> AlertRecord {
        let delivery = |(handler, state, at): &(&str, DeliveryState, i64)| {
            DeliveryRecord::new(&"cpu".into(), (*handler).into(), *state, Time(*at * 1_000_000_000))
        };
        let body = Body { time: Time(time * 1_000_000_000), ..body() };
        AlertRecord::new(&body, deliveries.iter().map(delivery).collect())
    }

    fn query() -> HistoryQuery {
        HistoryQuery { until: Time(100_000_000_000), limit: 10, ..HistoryQuery::default() }
    }

    /// The matching alerts: their time in seconds, and the state of each delivery.
    fn found(query: &HistoryQuery, records: &[AlertRecord]) -> Vec<(i64, Vec<DeliveryState>)> {
        let history = History::collect(query, records.iter().cloned()).history.into_iter();
        let states = |r: AlertRecord| r.deliveries.iter().map(|d| d.state).collect();
        history.map(|r| (r.time.0 / 1_000_000_000, states(r))).collect()
    }

    #[test]
    fn records_of_an_alert_are_merged_and_the_last_word_on_each_delivery_stays() {
        for (first_deliveries, second_deliveries, expect) in [
            // Raised on two members, sent by one of them.
            (
                vec![("a", Waiting, 1), ("a", Sent, 2)],
                vec![("a", Waiting, 1), ("a", Done, 3)],
                vec![Sent],
            ),
            // The sender is gone.
            (vec![], vec![("a", Waiting, 1), ("a", Done, 3)], vec![Done]),
            // Both sent it.
            (vec![("a", Sent, 2)], vec![("a", Sent, 3)], vec![Sent, Sent]),
            (
                vec![("a", Failing, 1)],
                vec![("a", Waiting, 2), ("b", Filtered, 1)],
                vec![Failing, Filtered],
            ),
            (vec![("a", Silenced, 1)], vec![("a", Silenced, 2), ("a", Sent, 9)], vec![Sent]),
            (vec![("", Unhandled, 1)], vec![("", Unhandled, 1)], vec![Unhandled]),
        ] {
            let each = |all: &[(&'static str, DeliveryState, i64)]| -> Vec<AlertRecord> {
                all.iter().map(|delivery| record(1, &[*delivery])).collect()
            };
            let one = each(&first_deliveries);
            let another = each(&second_deliveries);
            for all in [[&*one, &another].concat(), [&*another, &one].concat()] {
                assert_eq!(
                    found(&query(), &all),
                    [(1, expect.clone())],
                    "{first_deliveries:?} {second_deliveries:?}"
                );
            }
        }
    }

    #[test]
    fn a_second_hand_record_only_stands_in_for_that_of_the_sender() {
        use DeliveryState::{Refused, Unchanged};
        let own = |state| record(1, &[("a", state, 3)]);
        let heard = |time| {
            let mut record = record(time, &[("a", Sent, 3)]);
            record.deliveries[0].member = "sender".into();
            record
        };
        for (records, expect) in [
            (vec![own(Waiting), heard(1), heard(1)], vec![(1, vec![Sent])]),
            (vec![heard(1), own(Sent), heard(1)], vec![(1, vec![Sent])]),
            (vec![heard(1), own(Refused)], vec![(1, vec![Sent, Refused])]),
            (vec![own(Sent), heard(2)], vec![(1, vec![Sent]), (2, vec![Unchanged])]),
        ] {
            assert_eq!(found(&query(), &records), expect, "{records:?}");
        }
    }

    #[test]
    fn a_query_selects_by_what_it_names_and_keeps_the_newest() {
        let with = |parameters: &[(&str, &str)]| {
            let selector = Selector::parse(parameters.iter().copied()).expect("valid");
            HistoryQuery { selector, ..query() }
        };
        let at = |second: i64| Time(second * 1_000_000_000);
        for (query, expect) in [
            (query(), vec![1, 2, 3]),
            (HistoryQuery { since: at(2), ..query() }, vec![2, 3]),
            (HistoryQuery { until: at(2), ..query() }, vec![1, 2]),
            (HistoryQuery { limit: 1, ..query() }, vec![3]),
            (with(&[("topic", "c*"), ("task", "al")]), vec![1, 2, 3]),
            (with(&[("topic", "mem")]), vec![]),
            (with(&[("alert", "kiln:*")]), vec![1, 2, 3]),
            (with(&[("tag", "bay=?"), ("tag", "alertname=al")]), vec![1, 2, 3]),
            (with(&[("tag", "host=*")]), vec![]),
            (with(&[("level", "warning")]), vec![]),
        ] {
            let records: Vec<_> = (1..=3).map(|n| record(n, &[("a", Waiting, n)])).collect();
            let times: Vec<i64> = found(&query, &records).into_iter().map(|(at, _)| at).collect();
            assert_eq!(times, expect, "{query:?}");
            assert_eq!(History::collect(&query, records).more, query.limit == 1);
        }
    }

    #[test]
    fn repeated_levels_can_be_left_out() {
        let alert =
            |time, level, state| AlertRecord { level, ..record(time, &[("a", state, time)]) };
        let records = [
            alert(1, Level::Critical, Waiting),
            alert(2, Level::Critical, Waiting),
            alert(3, Level::Ok, Waiting),
            alert(1, Level::Critical, Sent),
            alert(2, Level::Critical, Sent),
            alert(4, Level::Critical, Waiting),
        ];
        let changes = found(&HistoryQuery { changes_only: true, ..query() }, &records);
        assert_eq!(changes, [(1, vec![Sent]), (3, vec![Waiting]), (4, vec![Waiting])]);
    }

    #[test]
    fn a_record_survives_json_and_long_texts_are_cut() {
        let long = "ü".repeat(MAX_DATA);
        let mut body = Body { message: long.as_str().into(), ..body() };
        body.data.tags =
            [("a".into(), "b".into()), ("long".into(), long.into())].into_iter().collect();
        let deliveries = record(1, &[("a", Sent, 2)]).deliveries;
        let record = AlertRecord::new(&body, deliveries);
        assert_eq!((record.message.len(), record.tags.len()), (MAX_MESSAGE, 2));
        let json = serde_json::to_string(&record).expect("plain data");
        assert_eq!(serde_json::from_str::<AlertRecord>(&json).expect("read"), record);
    }
}
