//! Silences: matching alerts are not sent to handlers for a period of time. Topics still show them.

pub(crate) mod release;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use alert::{Body, CurrentAlert, Event, Level, Topics};
use model::{Str, Tags, Time};
use serde::{Deserialize, Serialize};

use crate::{Calendar, InvalidPeriod};

/// Maximum size of each string in a silence, in bytes.
const MAX_TEXT: usize = 1_000;

/// Maximum number of character comparisons per alert, for all silences together. Beyond it, the
/// remaining silences do not match.
const MAX_STEPS: usize = 1 << 20;

/// In patterns, `*` matches any text and `?` any character. An empty pattern matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Silence {
    pub id: String,
    /// Pattern of topics.
    pub topic: String,
    /// Pattern of tasks.
    pub task: String,
    /// Pattern of alert ids.
    pub alert: String,
    /// Patterns by tag name. The alert must match all of them.
    pub tags: BTreeMap<String, String>,
    #[serde(with = "time")]
    pub begin: Time,
    #[serde(with = "time")]
    pub end: Time,
    /// If there are any, the silence holds only in these weekly periods: see [`Calendar`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub during: Vec<String>,
    pub author: String,
    pub comment: String,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSilence {
    /// Matching all alerts must be requested explicitly.
    #[error("a silence needs a topic, task, alert or tag; topic \"*\" silences everything")]
    MatchesAll,
    /// Often caused by an unset shell variable.
    #[error("tag {0:?} has no value; use * to match any value")]
    NoValue(String),
    #[error("the end of a silence must be after its beginning")]
    Times,
    #[error("{0} is longer than {MAX_TEXT} bytes")]
    TooLong(&'static str),
    #[error("during: {0}")]
    Period(#[from] InvalidPeriod),
}

impl Silence {
    pub fn validate(&self) -> Result<(), InvalidSilence> {
        let tags = || self.tags.iter().flat_map(|(name, pattern)| [name, pattern]);
        let texts = [("topic", &self.topic), ("task", &self.task), ("alert", &self.alert)];
        let others = [("id", &self.id), ("author", &self.author), ("comment", &self.comment)];
        let all = texts.into_iter().chain(others).chain(tags().map(|text| ("a tag", text)));
        if let Some((what, _)) = all.into_iter().find(|(_, text)| text.len() > MAX_TEXT) {
            return Err(InvalidSilence::TooLong(what));
        }
        if texts.iter().all(|(_, text)| text.is_empty()) && self.tags.is_empty() {
            return Err(InvalidSilence::MatchesAll);
        }
        if let Some((name, _)) = self.tags.iter().find(|(_, pattern)| pattern.is_empty()) {
            return Err(InvalidSilence::NoValue(name.clone()));
        }
        if self.end <= self.begin {
            return Err(InvalidSilence::Times);
        }
        Calendar::parse(&self.during)?;
        Ok(())
    }

    /// The number of firing alerts that it matches.
    pub fn count(&self, topics: &Topics) -> usize {
        let mut matches = self.matcher();
        topics.alerts(Level::Info).filter(|alert| matches(alert)).count()
    }

    /// Returns a test for the alerts that it matches. All calls share one limit on their work.
    pub fn matcher(&self) -> impl FnMut(&CurrentAlert) -> bool {
        let mut steps = 16 * MAX_STEPS;
        move |CurrentAlert { topic, id, origin, .. }| {
            self.matches(topic, &origin.task, id, [&origin.tags, &origin.gained_tags], &mut steps)
        }
    }

    /// True from its beginning until its end, within its periods.
    pub fn is_active(&self, now: Time) -> bool {
        self.active_until(now).is_some()
    }

    /// The end of the silence or of its current period, if it is active.
    pub fn active_until(&self, now: Time) -> Option<Time> {
        self.latest(&self.calendar(), now).map(|range| range.end).filter(|end| now < *end)
    }

    fn calendar(&self) -> Calendar {
        Calendar::parse(&self.during).unwrap_or_default()
    }

    /// The last time range in which it has held by `now`.
    fn latest(&self, calendar: &Calendar, now: Time) -> Option<Range<Time>> {
        let period = if self.during.is_empty() {
            self.begin..self.end
        } else {
            calendar.latest(now.min(self.end))?
        };
        let range = period.start.max(self.begin)..period.end.min(self.end);
        (range.start <= now && !range.is_empty()).then_some(range)
    }

    fn matches(
        &self,
        topic: &str,
        task: &str,
        id: &str,
        tags: [&Tags; 2],
        steps: &mut usize,
    ) -> bool {
        fits(&self.topic, topic, steps)
            && fits(&self.task, task, steps)
            && fits(&self.alert, id, steps)
            && self.tags.iter().all(|(name, pattern)| {
                let text = tags.iter().find_map(|tags| tags.get(name));
                text.is_some_and(|text| fits(pattern, text, steps))
            })
    }
}

/// The patterns, in one line.
impl fmt::Display for Silence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let given = [("topic", &self.topic), ("task", &self.task), ("alert", &self.alert)];
        let given = given.into_iter().filter(|(_, pattern)| !pattern.is_empty());
        let tags = self.tags.iter().map(|(name, pattern)| (name.as_str(), pattern));
        for (n, (name, pattern)) in given.chain(tags).enumerate() {
            write!(f, "{}{name}={pattern}", if n == 0 { "" } else { " " })?;
        }
        self.during.iter().try_for_each(|period| write!(f, " during '{period}'"))
    }
}

/// Times in JSON: RFC 3339.
pub(crate) mod time {
    use model::Time;
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
    pub(crate) fn serialize<S: Serializer>(time: &Time, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(time)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Time, D::Error> {
        String::deserialize(from)?.parse().map_err(D::Error::custom)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Silences(BTreeMap<Str, (Silence, Calendar)>);

impl Silences {
    pub fn put(&mut self, id: &Str, silence: Silence) {
        let calendar = silence.calendar();
        self.0.insert(id.clone(), (silence, calendar));
    }

    pub fn remove(&mut self, id: &str) {
        self.0.remove(id);
    }

    /// All silences, sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = &Silence> {
        self.0.values().map(|(silence, _)| silence)
    }

    /// The latest end of the silences that hold back an event which has been waiting since `since`.
    /// That end may be in the past, even before a restart: then the event's own time shows that it
    /// was silenced.
    pub fn end_for(&self, event: &Event, since: Time, now: Time) -> Option<Time> {
        let holds = |range: &Range<Time>| range.end > since || range.contains(&event.body.time);
        self.ranges_for(event, now).filter(holds).map(|range| range.end).max()
    }

    /// The latest end of the silences that hold an event back now.
    pub fn active_until(&self, event: &Event, now: Time) -> Option<Time> {
        self.ranges_for(event, now).map(|range| range.end).filter(|end| now < *end).max()
    }

    /// For each silence that matches an event, the last time range in which it has held.
    fn ranges_for(&self, event: &Event, now: Time) -> impl Iterator<Item = Range<Time>> {
        let mut steps = MAX_STEPS;
        let Body { id, data, .. } = &*event.body;
        let matching = self.0.values().filter(move |(silence, _)| {
            silence.matches(
                &event.topic,
                &data.task,
                id,
                [&data.tags, &data.gained_tags],
                &mut steps,
            )
        });
        matching.filter_map(move |(silence, calendar)| silence.latest(calendar, now))
    }
}

/// True if the whole `text` matches the pattern, or the pattern is empty. False if `steps` run out.
pub(crate) fn fits(pattern: &str, text: &str, steps: &mut usize) -> bool {
    if pattern.is_empty() {
        return true;
    }
    let mut pattern = pattern.chars();
    let mut text = text.chars();
    // The backtracking point: the pattern after the last `*`, and the text that it has not
    // consumed.
    let mut star = None;
    while let Some(left) = steps.checked_sub(1) {
        *steps = left;
        let mut next = pattern.clone();
        let mut rest = text.clone();
        match (next.next(), rest.next()) {
            (None, None) => return true,
            (Some('*'), _) => {
                star = Some((next.clone(), text.clone()));
                pattern = next;
            }
            (Some(wanted), Some(c)) if wanted == '?' || wanted == c => {
                pattern = next;
                text = rest;
            }
            _ => {
                let Some((after, untaken)) = &mut star else { return false };
                if untaken.next().is_none() {
                    return false;
                }
                pattern = after.clone();
                text = untaken.clone();
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use alert::sample::event;

    use super::*;

    fn silence(json: &str) -> Silence {
        let times = r#""begin": "2026-01-01T00:00:00Z", "end": "2026-01-01T01:00:00Z""#;
        serde_json::from_str(&format!("{{{times}, {json}}}")).expect("a silence")
    }

    #[test]
    fn an_alert_is_silenced_when_all_patterns_match() {
        // A CRITICAL event of task `al` over `kiln,bay=a`.
        let mut event = event("cpu", "x:/dev/disk[2]", Level::Critical, 5);
        let gained_tags = [("dc".into(), "north".into())].into_iter().collect();
        std::sync::Arc::make_mut(&mut event.body).data.gained_tags = gained_tags;
        for (json, expect) in [
            (r#""topic": "cpu""#, true),
            (r#""topic": "c*", "task": "al", "alert": "?:/*[2]""#, true),
            (r#""topic": "cpu", "task": "other""#, false),
            (r#""tags": {"bay": "a", "dc": "n*"}"#, true),
            (r#""tags": {"bay": "[ab]"}"#, false),
            (r#""tags": {"bay": "a", "host": "*"}"#, false),
        ] {
            let mut silences = Silences::default();
            let silence = silence(json);
            assert_eq!(silence.validate(), Ok(()), "{json}");
            let end = silence.end;
            silences.put(&"s".into(), silence);
            let at = |text: &str| {
                let now = text.parse().expect("a time");
                silences.end_for(&event, now, now)
            };
            assert_eq!(at("2026-01-01T00:30:00Z"), expect.then_some(end), "{json}");
            assert_eq!(at("2025-12-31T23:59:59Z"), None, "it has not begun");
            assert_eq!(at("2026-01-01T01:00:00Z"), None, "it is over");
        }
    }

    #[test]
    fn only_stars_and_question_marks_stand_for_something_else() {
        for (pattern, text, expect) in [
            ("", "any", true),
            ("*", "", true),
            ("?", "", false),
            ("disk [web1]", "disk [web1]", true),
            ("D:\\", "D:\\", true),
            ("/var/*/log", "/var/lib/a/log", true),
            ("a*b*c", "a1b2bc3c", true),
            ("a*b*c", "a1b2c3", false),
            ("*?é", "éé", true),
        ] {
            assert_eq!(fits(pattern, text, &mut { MAX_STEPS }), expect, "{pattern} {text}");
        }
    }

    #[test]
    fn a_silence_counts_the_alerts_that_it_is_about_now() {
        let mut topics = Topics::new(true);
        for (topic, id, level) in [
            ("cpu", "a", Level::Critical),
            ("cpu", "b", Level::Info),
            ("cpu", "c", Level::Ok),
            ("disk", "a", Level::Critical),
        ] {
            topics.collect(event(topic, id, level, 5));
        }
        for (json, expect) in [
            (r#""topic": "cpu""#, 2),
            (r#""topic": "*", "alert": "a""#, 2),
            (r#""tags": {"bya": "a"}"#, 0),
        ] {
            assert_eq!(silence(json).count(&topics), expect, "{json}");
        }
    }

    #[test]
    fn silences_that_take_too_long_hold_nothing_back() {
        let mut silences = Silences::default();
        for n in 0..20 {
            let silence = silence(&format!(r#""alert": "*{}{n}""#, "a".repeat(990)));
            silences.put(&n.to_string().into(), silence);
        }
        let all = silence(r#""topic": "*""#);
        let (begin, end) = (all.begin, all.end);
        silences.put(&"all".into(), all);
        for (id, expect) in [("a".to_owned(), Some(end)), ("a".repeat(960_000), None)] {
            let event = event("t", &id, Level::Critical, 5);
            assert_eq!(silences.end_for(&event, begin, begin), expect, "{}", id.len());
        }
    }

    #[test]
    fn a_silence_says_what_it_silences_and_for_how_long() {
        let long = "x".repeat(MAX_TEXT + 1);
        for (json, expect) in [
            (r#""comment": "c""#.to_owned(), InvalidSilence::MatchesAll),
            (r#""tags": {"host": ""}"#.to_owned(), InvalidSilence::NoValue("host".to_owned())),
            (format!(r#""topic": "t", "comment": "{long}""#), InvalidSilence::TooLong("comment")),
        ] {
            assert_eq!(silence(&json).validate(), Err(expect), "{json}");
        }
        let mut over = silence(r#""topic": "t""#);
        over.end = over.begin;
        assert_eq!(over.validate(), Err(InvalidSilence::Times));
    }
}
