//! Alerts that Prometheus and similar senders post to `/api/v2/alerts`: their identity, their level
//! and their events.
//!
//! No task raises them. `daemon/cluster/member/RECEIVED.md` explains when they begin and end.

mod request;
mod shared_texts;
#[cfg(test)]
mod tests;

use std::fmt::Write as _;
use std::sync::Arc;

use model::{Duration, Fields, Str, Tags, Time};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::annotations::{GENERATOR_URL, MAX_TEXT};
use crate::event::pair_weight;
use crate::{
    ALERT_NAME, Annotations, AnonymousTopic, Body, ConditionValues, Data, Details, Event,
    Insertions, Level, Position, Series, Source, escape_html, head,
};
pub use request::{InvalidRequest, MAX_ALERTS, PostedAlert, Request};
pub use shared_texts::SharedTexts;

/// The topic of `POST /api/v2/alerts`.
pub const DEFAULT_TOPIC: &str = "alerts";

/// The topic of the cluster's own problems.
pub const PROBLEMS_TOPIC: &str = "kapacitor";

/// The name of the alert that Prometheus fires all the time, to show that it is working.
pub const WATCHDOG: &str = "Watchdog";

/// Maximum number of labels of one alert.
pub const MAX_LABELS: usize = 128;

/// Maximum size of the names and values of one alert's labels, in bytes.
pub const MAX_LABEL_BYTES: usize = 16 << 10;

/// Maximum length of a topic's name, in bytes.
const MAX_TOPIC_BYTES: usize = 200;

/// An ID spells out this many bytes of the labels. Its fingerprint covers all of them.
const SPELLED_BYTES: usize = 100;

/// The message of a recovery is this, followed by the alert's message.
pub const RESOLVED: &str = "Resolved: ";

pub(crate) const SEVERITY: &str = "severity";
const SUMMARY: &str = "summary";

/// The severity of alerts that are listed, but never sent.
const NEVER_SENT: &str = "none";

/// These severities are levels of one alert. Any other would be CRITICAL too, so a `ticket` that
/// shared its ID would swallow a later `page`.
const MERGED: [&str; 5] = ["info", "warn", "warning", "critical", "page"];

/// These labels only tell the replicas of one sender apart.
const REPLICA_LABELS: [&str; 2] = ["prometheus_replica", "__replica__"];

/// These annotations are kept if an alert has too many.
const PREFERRED: [&str; 4] = [GENERATOR_URL, "description", "runbook_url", "dashboard_url"];

/// The content of a valid alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceivedAlert {
    /// `NAME:LABEL=VALUE,…@FINGERPRINT`. It's the same for all severities that are one alert.
    pub id: Str,
    /// Never OK.
    pub level: Level,
    pub labels: Tags,
    /// The annotation `summary`, or else the ID without its fingerprint.
    pub message: Str,
    /// The other annotations, and `generatorURL`.
    pub annotations: Annotations,
}

/// The reason why an alert is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidAlert {
    #[error("it needs at least one label")]
    NoLabels,
    #[error("a label has an empty name")]
    EmptyName,
    #[error("it has {0} labels, but the limit is {MAX_LABELS}")]
    TooManyLabels(usize),
    #[error("its labels have {0} bytes, but the limit is {MAX_LABEL_BYTES}")]
    LabelsTooLong(usize),
    #[error("{0} must be an RFC 3339 time, such as 2027-01-31T12:00:00Z")]
    Time(&'static str),
    #[error("endsAt is before startsAt")]
    EndsBeforeStart,
    #[error("{0}")]
    Malformed(String),
}

/// The reason why a topic can't receive alerts.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTopic {
    #[error("{0}")]
    Name(String),
    #[error("the topic's name is longer than {MAX_TOPIC_BYTES} bytes")]
    TooLong,
    #[error("the topic {PROBLEMS_TOPIC} is reserved for the cluster's own problems")]
    Problems,
    #[error("topics that begin with main: are reserved for tasks")]
    Anonymous,
}

/// # Errors
/// If alerts can't be posted to a topic with this name.
pub fn check_topic(topic: &str) -> Result<(), InvalidTopic> {
    match topic {
        PROBLEMS_TOPIC => Err(InvalidTopic::Problems),
        _ if topic.len() > MAX_TOPIC_BYTES => Err(InvalidTopic::TooLong),
        _ if AnonymousTopic::is(topic) => Err(InvalidTopic::Anonymous),
        _ => model::check_name("topic ID", topic, "-.:_").map_err(InvalidTopic::Name),
    }
}

/// The 16 hexadecimal digits at the end of a received alert's ID.
pub fn fingerprint(id: &str) -> &str {
    id.rsplit_once('@').map_or("", |(_, digits)| digits)
}

/// A received alert's ID without its fingerprint.
fn spelled_part(id: &str) -> &str {
    id.rsplit_once('@').map_or(id, |(spelled, _)| spelled)
}

impl ReceivedAlert {
    /// Drops empty labels and those of replicas, and truncates the annotations.
    ///
    /// # Errors
    /// If there are no labels, too many, or one without a name.
    pub fn new(
        labels: impl IntoIterator<Item = (Str, Str)>,
        annotations: impl IntoIterator<Item = (Str, Str)>,
        generator_url: &str,
    ) -> Result<Self, InvalidAlert> {
        let is_kept =
            |(name, value): &(Str, Str)| !value.is_empty() && !REPLICA_LABELS.contains(&&**name);
        let labels: Tags = labels.into_iter().filter(is_kept).collect();
        check_labels(&labels)?;

        let level = match labels.get(SEVERITY).map(|severity| &**severity) {
            Some("info" | NEVER_SENT) => Level::Info,
            Some("warn" | "warning") => Level::Warning,
            _ => Level::Critical,
        };
        let id = build_id(&labels);

        let mut annotations: Vec<(Str, Str)> = annotations.into_iter().collect();
        let summaries = annotations.extract_if(.., |(name, _)| **name == *SUMMARY);
        let message = match summaries.last() {
            Some((_, summary)) if !summary.is_empty() => head(&summary, MAX_TEXT),
            _ => spelled_part(&id).into(),
        };
        if !generator_url.is_empty() {
            annotations.push((GENERATOR_URL.into(), usable_address(generator_url).into()));
        }
        // Senders may list the annotations in any order, which must not decide which are kept.
        let is_minor = |name: &str| !PREFERRED.contains(&name);
        annotations.sort_by(|(a, _), (b, _)| (is_minor(a), a).cmp(&(is_minor(b), b)));
        Ok(Self { id, level, labels, message, annotations: annotations.into_iter().collect() })
    }

    /// The alert that an event is about, with its newest texts.
    pub fn from_body(body: &Body) -> Self {
        let (message, annotations) = body.newest_texts();
        Self {
            id: body.id.clone(),
            level: body.level,
            labels: body.data.tags.clone(),
            message: message.clone(),
            annotations: annotations.clone(),
        }
    }

    /// The same alert with the severity of another level.
    #[must_use]
    pub fn at(self, level: Level) -> Self {
        let labels = self.labels.with(SEVERITY.into(), level.name().to_lowercase().into());
        Self { level, labels, ..self }
    }

    /// The annotations as they were posted: with `summary`, and without `generatorURL`.
    pub fn posted_annotations(&self) -> Tags {
        let others = self.annotations.all().without(GENERATOR_URL);
        if *self.message == *spelled_part(&self.id) {
            others
        } else {
            others.with(SUMMARY.into(), self.message.clone())
        }
    }

    /// Empty if it has none.
    pub fn generator_url(&self) -> Str {
        self.annotations.all().get(GENERATOR_URL).cloned().unwrap_or_default()
    }

    /// Approximate size of its texts in bytes.
    pub fn weight(&self) -> usize {
        let labels = self.labels.iter().map(|(name, value)| pair_weight(name, value));
        self.id.len() + self.message.len() + labels.sum::<usize>() + self.annotations.weight()
    }

    /// The event with which the alert begins to fire.
    pub fn event(&self, topic: Str, time: Time) -> Event {
        Event::new(topic, Arc::new(self.body(time)))
    }

    /// The body of [`Self::event`].
    pub fn body(&self, time: Time) -> Body {
        Body {
            id: self.id.clone(),
            message: self.message.clone(),
            details: Details::from_html(Str::default()),
            time,
            duration: Duration(0),
            level: self.level,
            data: Data {
                name: self.labels.get(ALERT_NAME).cloned().unwrap_or_default(),
                task: Str::default(),
                category: Str::default(),
                group: Str::default(),
                tags: self.labels.clone(),
                fields: Fields::empty(),
                recoverable: true,
                series: Series::Point,
                annotations: self.annotations.clone(),
                gained_tags: Tags::empty(),
                inhibits: Arc::default(),
                condition_values: ConditionValues::default(),
            },
            quiet: false,
            source: Source::received(),
            position: Position::at(time),
            reading: None,
            why_ended: None,
            insertions: Insertions::default(),
            key_with_rule: None,
            default_id: None,
            count_interval: None,
        }
    }
}

impl Body {
    /// True for a received alert with `severity=none`.
    pub fn is_never_sent(&self) -> bool {
        self.source.is_received()
            && self.data.tags.get(SEVERITY).is_some_and(|severity| **severity == *NEVER_SENT)
    }

    /// True for a received alert that is named [`WATCHDOG`].
    pub fn is_watchdog(&self) -> bool {
        self.source.is_received() && *self.data.name == *WATCHDOG
    }

    /// The message and the annotations of its reading, or else its own.
    pub fn newest_texts(&self) -> (&Str, &Annotations) {
        match &self.reading {
            Some(reading) => (&reading.message, &reading.annotations),
            None => (&self.message, &self.data.annotations),
        }
    }

    /// The details of a received alert, as HTML. They repeat its other texts, so they aren't stored.
    pub(crate) fn received_details(&self) -> Str {
        let mut html = String::with_capacity(1024);
        html.extend(["<p>", &escape_html(&self.message), "</p>"]);
        for (name, text) in self.data.annotations.notes().chain(&self.data.tags) {
            html.extend(["\n<div>", &escape_html(name), ": ", &escape_html(text), "</div>"]);
        }
        for (title, url) in self.data.annotations.links() {
            let _ = write!(html, "\n<div><a href=\"{}\">{title}</a></div>", escape_html(&url));
        }
        html.into()
    }
}

fn check_labels(labels: &Tags) -> Result<(), InvalidAlert> {
    let bytes = labels.iter().map(|(name, value)| name.len() + value.len()).sum();
    match labels.len() {
        0 => Err(InvalidAlert::NoLabels),
        count if count > MAX_LABELS => Err(InvalidAlert::TooManyLabels(count)),
        _ if bytes > MAX_LABEL_BYTES => Err(InvalidAlert::LabelsTooLong(bytes)),
        _ if labels.get("").is_some() => Err(InvalidAlert::EmptyName),
        _ => Ok(()),
    }
}

/// The fingerprint keeps different labels apart without escaping them, and keeps the ID apart from
/// those of tasks. Receivers store it, so it must never change.
fn build_id(labels: &Tags) -> Str {
    let identifying =
        labels.iter().filter(|(name, value)| **name != *SEVERITY || !MERGED.contains(&&**value));
    let mut id = String::with_capacity(2 * SPELLED_BYTES);
    id.push_str(labels.get(ALERT_NAME).map_or("alert", |name| name));
    let mut separator = ":";
    let mut hash = 0;
    for (name, value) in identifying {
        hash = xxh3_64_with_seed(value.as_bytes(), xxh3_64_with_seed(name.as_bytes(), hash));
        if **name != *ALERT_NAME && **name != *SEVERITY && id.len() < SPELLED_BYTES {
            id.extend([separator, name, "=", value]);
            separator = ",";
        }
    }
    id.truncate(id.floor_char_boundary(SPELLED_BYTES));
    if id.contains(char::is_control) {
        id = id.replace(char::is_control, " ");
    }
    let _ = write!(id, "@{hash:016x}");
    id.into()
}

/// A truncated query would lead to an error, so a long address leads to the sender's start page.
fn usable_address(url: &str) -> &str {
    if url.len() <= MAX_TEXT { url } else { url.split_once('?').map_or(url, |(page, _)| page) }
}
