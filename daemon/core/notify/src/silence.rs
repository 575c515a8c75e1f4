//! Silences: matching alerts are not sent to handlers for a period of time. Topics still show them.

pub(crate) mod edit;
pub(crate) mod release;
pub(crate) mod set;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use alert::{Body, CurrentAlert, Event, Level};
use model::{Duration, Str, Time};
use serde::{Deserialize, Serialize};

use crate::selector::{MatcherIndex, Subject, with_current, with_subject};
use crate::{Calendar, InvalidPeriod, InvalidSelector, Selector};

/// Maximum length of the id, the author and the comment, in characters.
const MAX_TEXT: usize = 1_000;

/// Maximum number of character comparisons per alert, for all silences together. Beyond it, the
/// remaining silences do not match.
const MAX_STEPS: usize = 1 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Silence {
    pub id: String,
    #[serde(flatten)]
    pub selector: Selector,
    #[serde(with = "time")]
    pub begin: Time,
    #[serde(with = "time")]
    pub end: Time,
    /// If there are any, the silence holds only in these weekly periods: see [`Calendar`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub during: Vec<String>,
    pub author: String,
    pub comment: String,
    /// If someone has ended it early: how long it was meant to last, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub planned_seconds: Option<i64>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSilence {
    #[error(transparent)]
    Selector(#[from] InvalidSelector),
    #[error("recoveries cannot be silenced on their own: use the level INFO, WARNING or CRITICAL")]
    Recoveries,
    #[error(
        "the patterns would take too long to match: use fewer wildcards, repetitions and alternatives"
    )]
    Costly,
    #[error("a silence must end after it starts")]
    Times,
    #[error("the silence has ended: create a new one")]
    Ended,
    #[error("the silence would end in the past")]
    EndInPast,
    #[error("{0} is longer than {MAX_TEXT} characters")]
    TooLong(&'static str),
    #[error("during: {0}")]
    Period(#[from] InvalidPeriod),
}

impl Silence {
    /// The longest comment, in characters.
    pub const MAX_COMMENT: usize = MAX_TEXT;

    /// How long a recurring silence lasts, unless its author chooses a length.
    pub const RECURRING_LENGTH: Duration = Duration::from_secs(52 * 7 * 24 * 3600);

    /// The end of a silence that recurs until someone ends it.
    pub const NEVER: Time = Time(i64::MAX);

    /// The largest silence, in bytes of JSON.
    pub const MAX_BYTES: usize = 8 << 10;

    /// # Errors
    /// If the selector is invalid or costly, a period is invalid, only recoveries are selected, a
    /// text is too long, or the silence does not end after it begins.
    pub fn validate(&self) -> Result<(), InvalidSilence> {
        self.selector.validate()?;
        if self.selector.is_costly() {
            return Err(InvalidSilence::Costly);
        }
        let levels = [Level::Info, Level::Warning, Level::Critical];
        if !levels.into_iter().any(|level| self.selector.allows_level(level)) {
            return Err(InvalidSilence::Recoveries);
        }
        let texts = [("id", &self.id), ("author", &self.author), ("comment", &self.comment)];
        let too_long = texts.into_iter().find(|(_, text)| text.chars().count() > MAX_TEXT);
        if let Some((what, _)) = too_long {
            return Err(InvalidSilence::TooLong(what));
        }
        if self.end <= self.begin {
            return Err(InvalidSilence::Times);
        }
        Calendar::parse(&self.during)?;
        Ok(())
    }

    /// True from its beginning until its end, within its periods.
    pub fn is_active(&self, now: Time) -> bool {
        self.active_until(now).is_some()
    }

    /// The end of the silence or of its current period, if it is active.
    pub fn active_until(&self, now: Time) -> Option<Time> {
        self.latest(&self.calendar(), now).map(|range| range.end).filter(|end| now < *end)
    }

    /// The first time from `now` on at which it is active. `None` if there is none.
    pub fn next_active(&self, now: Time) -> Option<Time> {
        let from = now.max(self.begin);
        let calendar = self.calendar();
        let is_inside = self.during.is_empty() || calendar.contains(from);
        let next = if is_inside { Some(from) } else { calendar.next_boundary(from) };
        next.filter(|next| *next < self.end)
    }

    /// How long it lasts, or would have lasted if nobody had ended it.
    pub fn planned_length(&self) -> Duration {
        self.planned_seconds.map_or(self.end.since(self.begin), Duration::from_secs)
    }

    fn calendar(&self) -> Calendar {
        Calendar::parse(&self.during).unwrap_or_default()
    }

    /// The latest period of the silence that has begun by `now`.
    fn latest(&self, calendar: &Calendar, now: Time) -> Option<Range<Time>> {
        let period = if self.during.is_empty() {
            self.begin..self.end
        } else {
            calendar.latest(now.min(self.end))?
        };
        let range = period.start.max(self.begin)..period.end.min(self.end);
        (range.start <= now && !range.is_empty()).then_some(range)
    }
}

/// The patterns, in one line.
impl fmt::Display for Silence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.selector)?;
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
pub struct Silences {
    by_id: BTreeMap<Str, Arc<(Silence, Calendar)>>,
    index: MatcherIndex<Arc<(Silence, Calendar)>>,
}

impl Silences {
    pub fn put(&mut self, id: &Str, silence: Silence) {
        let calendar = silence.calendar();
        let entry = Arc::new((silence, calendar));
        self.index.insert(id, entry.0.selector.required_values(), Arc::clone(&entry));
        self.by_id.insert(id.clone(), entry);
    }

    pub fn remove(&mut self, id: &str) {
        self.by_id.remove(id);
        self.index.remove(id);
    }

    /// All silences, sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = &Silence> {
        self.by_id.values().map(|entry| &entry.0)
    }

    /// The latest end of the silences that match a firing alert now.
    pub fn end_for_alert(&self, alert: &CurrentAlert, now: Time) -> Option<Time> {
        let is_active = |range: &Range<Time>| now < range.end;
        with_current(alert, |alert| self.holding(alert, now, &is_active).map(|(_, end)| end).max())
    }

    /// The IDs of the silences that match the state of a firing alert now.
    pub fn ids_for(&self, state: &Event, now: Time) -> Vec<String> {
        let is_active = |range: &Range<Time>| now < range.end;
        with_subject(state, |alert| {
            self.holding(alert, now, &is_active).map(|(silence, _)| silence.id.clone()).collect()
        })
    }

    /// The latest end of the silences that hold back an event which has been waiting since `since`.
    /// That end may be in the past, even before a restart: then the event's own time shows that it
    /// was silenced.
    pub fn end_for(&self, event: &Event, since: Time, now: Time) -> Option<Time> {
        let holds = |range: &Range<Time>| range.end > since || range.contains(&event.body.time);
        self.latest_end(event, now, holds)
    }

    /// The latest end of the silences that hold an event back now.
    pub fn active_until(&self, event: &Event, now: Time) -> Option<Time> {
        self.latest_end(event, now, |range| now < range.end)
    }

    fn latest_end(
        &self,
        event: &Event,
        now: Time,
        holds: impl Fn(&Range<Time>) -> bool,
    ) -> Option<Time> {
        let Body { id, level, data, .. } = &*event.body;
        // Otherwise a receiver would get the recovery of an alert that it never had.
        let level = if *level == Level::Ok { event.previous } else { *level };
        let tag = &|name: &str| data.alert_tags().get(name);
        let alert = Subject { topic: &event.topic, task: &data.task, id, level, tag };
        self.holding(alert, now, &holds).map(|(_, end)| end).max()
    }

    /// The silences that match an alert, and whose last time range `holds` accepts. Each comes with
    /// the end of that range.
    fn holding(
        &self,
        alert: Subject<'_>,
        now: Time,
        holds: &impl Fn(&Range<Time>) -> bool,
    ) -> impl Iterator<Item = (&Silence, Time)> {
        let mut steps = MAX_STEPS;
        self.index
            .candidates(alert)
            .map(Arc::as_ref)
            // Times come first, so that expired and future silences take no steps.
            .filter(move |(silence, _)| {
                silence.begin <= now && holds(&(silence.begin..silence.end))
            })
            .filter(move |(silence, _)| silence.selector.matches(alert, &mut steps))
            .filter_map(move |(silence, calendar)| {
                Some((silence, silence.latest(calendar, now).filter(holds)?.end))
            })
    }
}

impl FromIterator<Silence> for Silences {
    fn from_iter<I: IntoIterator<Item = Silence>>(all: I) -> Self {
        let mut silences = Self::default();
        for silence in all {
            silences.put(&silence.id.as_str().into(), silence);
        }
        silences
    }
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
        Arc::make_mut(&mut event.body).data.gained_tags = gained_tags;
        for (json, expect) in [
            (r#""topic": "cpu""#, true),
            (r#""topic": "c*", "task": "al", "alert": "?:/*[2]""#, true),
            (r#""topic": "cpu", "task": "other""#, false),
            (r#""tags": {"bay": "a", "dc": "n*", "alertname": "al"}"#, true),
            (r#""tags": {"bay": "[ab]"}"#, false),
            (r#""tags": {"bay": "a", "host": "*"}"#, false),
            (r#""match": ["bay=~[ab]", "host!=a", "level=CRITICAL"]"#, true),
            (r#""match": ["bay=a"], "tags": {"dc": "south"}"#, false),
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
    fn a_silence_of_a_level_also_covers_the_recovery_from_it() {
        let mut silences = Silences::default();
        let silence = silence(r#""level": "WARNING""#);
        let now = silence.begin;
        silences.put(&"s".into(), silence);
        for (previous, level, expect) in [
            (Level::Ok, Level::Warning, true),
            (Level::Warning, Level::Ok, true),
            (Level::Warning, Level::Critical, false),
            (Level::Critical, Level::Ok, false),
        ] {
            let event = Event { previous, ..event("t", "a", level, 5) };
            assert_eq!(silences.active_until(&event, now).is_some(), expect, "{previous} {level}");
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
        let begin = all.begin;
        let end = all.end;
        silences.put(&"all".into(), all);
        for (id, expect) in [("a".to_owned(), Some(end)), ("a".repeat(960_000), None)] {
            let event = event("t", &id, Level::Critical, 5);
            assert_eq!(silences.end_for(&event, begin, begin), expect, "{}", id.len());
        }
    }

    #[test]
    fn expired_and_future_silences_take_no_steps() {
        let all = silence(r#""topic": "*""#);
        let now = all.begin;
        let hours = |count: i64| Time(now.0 + count * 3_600_000_000_000);
        let costly = silence(&format!(r#""alert": "*{}b""#, "a".repeat(990)));
        let event = event("t", &"a".repeat(10_000), Level::Critical, 5);
        for (begin, end) in [(hours(-1), now), (hours(1), hours(2))] {
            let mut silences = Silences::default();
            silences.put(&"1".into(), Silence { begin, end, ..costly.clone() });
            silences.put(&"2".into(), all.clone());
            assert_eq!(silences.active_until(&event, now), Some(all.end), "{begin}");
            assert_eq!(silences.end_for(&event, now, now), Some(all.end), "{begin}");
        }
    }

    #[test]
    fn costly_patterns_are_refused_and_usual_ones_are_not() {
        let hosts = |form: &str| {
            let hosts = (0..40).map(|n| form.replace('N', &format!("{:x}", n * 7_919)));
            format!("host=~{}", hosts.collect::<Vec<_>>().join("|"))
        };
        for (matcher, is_costly) in [
            ("alert=~([!-~]*){1000}([!-~]*){1000}é".to_owned(), true),
            ("alert=~.{70}(.*){300}".to_owned(), true),
            ("alert=~.*é(é?){999}".to_owned(), true),
            (format!("alert=*{}b", "?".repeat(900)), true),
            (format!("alert=*{}b", "a".repeat(900)), true),
            ("alert=~(.*){100} host=~(.*){100}".to_owned(), true),
            ("alert=*disk*.eu-west-1.example.com*".to_owned(), false),
            (r"host=~(?i).*(db|web)-\d{1,3}\..{1,63}".to_owned(), false),
            (hosts("N.example.com"), false),
            (hosts("N-.*"), false),
            (hosts(".*N.*"), false),
        ] {
            let selector = Selector::parse([("match", &*matcher)]).expect(&matcher);
            let silence = Silence { selector, ..silence(r#""author": "ann""#) };
            let expect = if is_costly { Err(InvalidSilence::Costly) } else { Ok(()) };
            assert_eq!(silence.validate(), expect, "{matcher}: {}", silence.selector.cost());
        }
    }

    #[test]
    fn a_silence_says_what_it_silences_and_for_how_long() {
        let longest = "ж".repeat(MAX_TEXT);
        assert_eq!(silence(&format!(r#""topic": "t", "comment": "{longest}""#)).validate(), Ok(()));
        let long = "x".repeat(MAX_TEXT + 1);
        for (json, expect) in [
            (r#""comment": "c""#.to_owned(), InvalidSelector::Missing.into()),
            (r#""level": "OK""#.to_owned(), InvalidSilence::Recoveries),
            (r#""match": ["level!~INFO|WARNING|CRITICAL"]"#.to_owned(), InvalidSilence::Recoveries),
            (format!(r#""topic": "t", "comment": "{long}""#), InvalidSilence::TooLong("comment")),
        ] {
            assert_eq!(silence(&json).validate(), Err(expect), "{json}");
        }
        let mut over = silence(r#""topic": "t""#);
        over.end = over.begin;
        assert_eq!(over.validate(), Err(InvalidSilence::Times));
    }
}
