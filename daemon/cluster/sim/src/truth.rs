//! The events that follow from the data. This computes the rules of `rules.rs` without the engine,
//! from each sample once, in the order of its time. `beats.rs` has the `deadman`.

use std::collections::BTreeMap;
use std::time::Duration;

use alert::Level;
use model::Str;

use crate::fleet::Batch;
use crate::host::{COLLECT_INTERVAL, HOSTS, Sample, rack_of};
use crate::machine::true_time;
use crate::observed::EventName;
use crate::rules::{DELETED_TOPIC, EDITED_TOPIC, RACK_TOPIC};

/// The number of samples of a host in a full window. The rules for sums wait for one.
const WINDOW: usize = 3;

/// The truth about one task.
pub(crate) struct Truth {
    task: Str,
    /// The topics of the rule for processors, which may have a handler of its own.
    cpu_topics: Vec<Str>,
    hosts: [Collected; HOSTS],
    /// By topic and id.
    levels: BTreeMap<(Str, Str), Level>,
    /// The events that the caller has yet to take, and when each is due.
    pub(crate) events: Vec<(EventName, Duration)>,
}

#[derive(Default)]
struct Collected {
    /// The same index stands for the same time on all hosts.
    samples: Vec<Sample>,
    /// When each of them was first accepted.
    accepted: Vec<Duration>,
    /// The time of the last sample.
    newest: Duration,
}

impl Collected {
    /// The samples in the window that ends at the one with this index.
    fn window(&self, end: usize) -> &[Sample] {
        &self.samples[end.saturating_sub(WINDOW)..end]
    }
}

/// The alert id and the time that a rule judges, and when a member can do so.
struct Subject {
    id: Str,
    time: Duration,
    due: Duration,
}

impl Truth {
    pub(crate) fn new(task: Str, inline_topic: Option<Str>) -> Self {
        let cpu_topics = inline_topic.into_iter().chain(["cpu".into()]).collect();
        let hosts = std::array::from_fn(|_| Collected::default());
        Self { task, cpu_topics, hosts, levels: BTreeMap::new(), events: Vec::new() }
    }

    /// InfluxDB or a member has accepted a batch. It begins at or before the host's next sample.
    pub(crate) fn handle_batch(&mut self, now: Duration, batch: &Batch) {
        for collection in &batch.collections {
            let sample = collection.samples[&self.task];
            let collected = &mut self.hosts[batch.host];
            if collected.newest < collection.time {
                collected.newest = collection.time;
                collected.samples.push(sample);
                collected.accepted.push(now);
                self.judge_host(now, batch.host);
                self.judge_rack(now, batch.host);
            }
        }
    }

    /// Applies the rules for one host to its last sample.
    fn judge_host(&mut self, now: Duration, host: usize) {
        let collected = &self.hosts[host];
        let index = collected.samples.len() - 1;
        let last = collected.samples[index];
        let before = collected.window(index);
        let busy = collected.samples.iter().rev().take(3).filter(|sample| sample.cpu > 90).count();
        let step = before.last().map_or(0, |previous| last.written - previous.written);
        let requests: u64 = before.iter().map(|sample| sample.requests).sum();
        let id = format!("{}-h{host}", self.task).into();
        let subject = Subject { id, time: collected.newest, due: now };
        for topic in self.cpu_topics.clone() {
            self.set_level(&topic, &subject, busy == 3);
        }
        self.set_level("disk", &subject, step > 15);
        self.set_level(EDITED_TOPIC, &subject, index >= WINDOW && requests < 30);
        self.set_level("errors", &subject, last.errors > 0);
        self.set_level(DELETED_TOPIC, &subject, last.errors > 0);
        // These two rules also repeat a level.
        for occurrence in 0..last.errors {
            self.raise("errors", &subject, Level::Critical, occurrence);
            self.raise(DELETED_TOPIC, &subject, Level::Critical, 0);
        }
    }

    /// Judges the window of a rack that ends at the last sample of a host, once all have got there.
    fn judge_rack(&mut self, now: Duration, host: usize) {
        let rack = rack_of(host);
        let end = self.hosts[host].samples.len() - 1;
        let hosts = (0..HOSTS).filter(|other| rack_of(*other) == rack);
        let collected = hosts.map(|other| &self.hosts[other]);
        let accepted = collected.clone().map(|collected| collected.accepted.get(end));
        // `None` is the minimum while a host lacks that sample.
        let Some(&first) = accepted.min().flatten() else { return };
        let samples = collected.flat_map(|collected| collected.window(end));
        let watts: u64 = samples.map(|sample| sample.watts).sum();
        let id = format!("{}-r{rack}", self.task).into();
        let due = now.max(first + engine::DEFAULT_LATENESS.to_std());
        let subject = Subject { id, time: self.hosts[host].newest, due };
        self.set_level(RACK_TOPIC, &subject, end >= WINDOW && watts != 1500);
    }

    fn set_level(&mut self, topic: &str, subject: &Subject, is_critical: bool) {
        let level = if is_critical { Level::Critical } else { Level::Ok };
        let before = self.levels.insert((topic.into(), subject.id.clone()), level);
        if before.unwrap_or(Level::Ok) != level {
            self.raise(topic, subject, level, 0);
        }
    }

    fn raise(&mut self, topic: &str, subject: &Subject, level: Level, occurrence: u32) {
        let at = true_time(subject.time).0;
        let name = EventName { topic: topic.into(), id: subject.id.clone(), at, occurrence, level };
        self.events.push((name, subject.due));
    }

    /// See [`crate::rules::totals`].
    pub(crate) fn total(&self, host: usize, until: Duration) -> u64 {
        let collected = &self.hosts[host];
        let later = collected.newest.saturating_sub(until).as_secs() / COLLECT_INTERVAL.as_secs();
        collected.samples.iter().rev().skip(later as usize).map(|sample| sample.written).sum()
    }
}
