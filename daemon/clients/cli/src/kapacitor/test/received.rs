//! The alerts that a test receives, as if Prometheus had sent them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::received::{DEFAULT_TOPIC, ReceivedAlert, check_topic, fingerprint};
use alert::{Event, Level};
use model::{Duration, Str, Time};
use serde::Deserialize;

use super::suite::read_duration;

/// Its times count from the start of the test.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, expecting = "keys such as `labels:` and `for:`")]
pub(super) struct Received {
    labels: BTreeMap<String, String>,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
    topic: Option<String>,
    #[serde(default, deserialize_with = "read_duration")]
    from: Option<Duration>,
    /// Without it, the alert fires until the test ends.
    #[serde(default, rename = "for", deserialize_with = "read_duration")]
    length: Option<Duration>,
}

/// The events that received alerts raise.
#[derive(Default)]
pub(super) struct Schedule {
    /// In order of time. At the same time, they are in the order of the file.
    pub(super) events: Vec<(Duration, Event)>,
    /// Each ID, by its part before the fingerprint.
    ids: BTreeMap<String, Str>,
}

/// One entry of the list.
struct Entry {
    topic: Str,
    alert: ReceivedAlert,
    begin: Duration,
    end: Option<Duration>,
}

impl Received {
    fn validate(&self) -> Result<Entry, String> {
        let pairs = |map: &BTreeMap<String, String>| -> Vec<(Str, Str)> {
            map.iter().map(|(name, value)| (name.as_str().into(), value.as_str().into())).collect()
        };
        let topic = self.topic.as_deref().unwrap_or(DEFAULT_TOPIC);
        check_topic(topic).map_err(|error| error.to_string())?;
        let alert = ReceivedAlert::new(pairs(&self.labels), pairs(&self.annotations), "");
        let begin = self.from.unwrap_or_default();
        Ok(Entry {
            topic: topic.into(),
            alert: alert.map_err(|error| error.to_string())?,
            begin,
            end: self.length.map(|length| Duration(begin.0.saturating_add(length.0))),
        })
    }
}

impl Schedule {
    /// Entries that differ only in severity are one alert, at the highest level that is firing.
    pub(super) fn new(received: &[Received], start: Time) -> Result<Self, String> {
        let mut entries = Vec::new();
        for (number, one) in (1..).zip(received) {
            entries.push(one.validate().map_err(|why| format!("received alert {number}: {why}"))?);
        }
        let ends = entries.iter().filter_map(|entry| entry.end);
        let times: BTreeSet<_> = entries.iter().map(|entry| entry.begin).chain(ends).collect();

        let mut schedule = Self::default();
        // The entry that sets the level of each firing alert, and when the alert began.
        let mut firing = BTreeMap::<_, (&Entry, Duration)>::new();
        for at in times {
            for changed in entries.iter().filter(|entry| entry.begin == at || entry.end == Some(at))
            {
                let key = changed.key();
                let active =
                    entries.iter().filter(|entry| entry.key() == key && entry.fires_at(at));
                let worst = active.max_by_key(|entry| entry.alert.level);
                let before = firing.remove(&key);
                let began = before.map_or(at, |(_, began)| began);
                firing.extend(worst.map(|entry| (key, (entry, began))));

                let level = worst.map_or(Level::Ok, |entry| entry.alert.level);
                let last = before.map(|(entry, _)| entry);
                if last.map_or(Level::Ok, |entry| entry.alert.level) != level {
                    let Entry { topic, alert, .. } = worst.or(last).expect("one of them fires");
                    let mut event = alert.event(topic.clone(), start.plus(at)).at(level);
                    let body = Arc::make_mut(&mut event.body);
                    body.duration = Duration(at.0 - began.0);
                    if level == Level::Ok {
                        body.message = format!("Resolved: {}", alert.message).into();
                    }
                    schedule.events.push((at, event));
                }
            }
        }
        for Entry { alert: ReceivedAlert { id, .. }, .. } in &entries {
            let short = id.strip_suffix(&format!("@{}", fingerprint(id))).unwrap_or(id);
            schedule.ids.insert(short.to_owned(), id.clone());
        }
        Ok(schedule)
    }

    /// A test may leave the fingerprint out of an ID.
    pub(super) fn full_id<'a>(&'a self, id: &'a str) -> &'a str {
        self.ids.get(id).map_or(id, |full| full)
    }
}

impl Entry {
    fn key(&self) -> (&Str, &Str) {
        (&self.topic, &self.alert.id)
    }

    fn fires_at(&self, at: Duration) -> bool {
        self.begin <= at && self.end.is_none_or(|end| at < end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn severities_of_one_alert_become_changes_of_its_level() {
        let text = "
            - {labels: {alertname: Disk, severity: warning}, for: 1h}
            - {labels: {alertname: Disk, severity: critical}, from: 10m, for: 5m}
            - {labels: {alertname: Disk, severity: info}, from: 20m, for: 5m}";
        let received: Vec<Received> = serde_yaml::from_str(text).expect("valid");
        let events = Schedule::new(&received, Time(0)).expect("valid").events;
        let shown =
            events.iter().map(|(at, event)| (at.as_secs_f64() as u32 / 60, event.body.level));
        let expected =
            [(0, Level::Warning), (10, Level::Critical), (15, Level::Warning), (60, Level::Ok)];
        assert_eq!(shown.collect::<Vec<_>>(), expected);
    }
}
