//! Selects alerts for lists, the history, silences, acknowledgements, ending and handlers.

mod index;
mod labels;
mod matcher;
mod matchers;
mod mismatch;
mod mistakes;
mod syntax;

mod alternatives;
mod regex;
mod wildcards;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

use alert::{CurrentAlert, Level};
use model::Str;
use serde::{Deserialize, Serialize};

pub(crate) use self::index::MatcherIndex;
pub use self::labels::LabelMatcher;
pub use self::matcher::{Field, Matcher};
pub use self::matchers::Matchers;
pub use self::mismatch::Mismatch;
pub(crate) use self::mismatch::with_subject;
pub use self::mistakes::Contradiction;
pub use self::syntax::InvalidMatcher;
use self::syntax::MAX_VALUE;

/// Maximum number of character comparisons for a whole list of alerts.
const MAX_STEPS: usize = 1 << 24;

/// Maximum number of character comparisons for one alert or value that is tested by itself.
const MAX_STEPS_OF_ALERT: usize = 1 << 14;

/// The length of the values for which [`Selector::cost`] is calculated.
const TYPICAL_CHARS: usize = 64;

/// The highest [`Selector::cost`] of a silence.
const MAX_COST: usize = 1 << 15;

/// An alert must match every part that is not empty. In patterns, `*` matches any text and `?` any
/// character.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "WrittenSelector")]
pub struct Selector {
    /// Pattern of topics.
    pub topic: String,
    /// Pattern of tasks.
    pub task: String,
    /// Pattern of alert ids.
    pub alert: String,
    #[serde(rename = "match")]
    pub matchers: Matchers,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub level: Option<Level>,
}

/// A selector in JSON, where `"tags": {"host": "web*"}` may stand for `"match": ["host=web*"]`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct WrittenSelector {
    topic: String,
    task: String,
    alert: String,
    #[serde(rename = "match")]
    matchers: Matchers,
    tags: BTreeMap<String, String>,
    level: Option<Level>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSelector {
    #[error(
        "specify a topic, task, alert, tag or level; to select all alerts, use the topic \"*\""
    )]
    Missing,
    /// Often caused by an unset shell variable.
    #[error("{0} has no value; use * to match any value")]
    NoValue(String),
    #[error("{0} is specified twice; an alert has only one value, so use a pattern with *")]
    Repeated(String),
    #[error(transparent)]
    Matcher(#[from] InvalidMatcher),
    #[error(transparent)]
    Contradiction(#[from] Contradiction),
    #[error("unknown alert level '{0}': expected OK, INFO, WARNING or CRITICAL")]
    Level(String),
    #[error("{0} is longer than {MAX_VALUE} bytes")]
    TooLong(&'static str),
}

/// What a selector sees of an alert in one topic.
#[derive(Clone, Copy)]
pub(crate) struct Subject<'a> {
    pub(crate) topic: &'a str,
    pub(crate) task: &'a str,
    pub(crate) id: &'a str,
    pub(crate) level: Level,
    pub(crate) tag: &'a dyn Fn(&str) -> Option<&'a Str>,
}

/// Calls `read` with what a selector sees of the alert.
pub(crate) fn with_current<T>(alert: &CurrentAlert, read: impl FnOnce(Subject<'_>) -> T) -> T {
    let CurrentAlert { topic, id, level, origin, .. } = alert;
    let tag = &|name: &str| origin.alert_tags().get(name);
    read(Subject { topic, task: &origin.task, id, level: *level, tag })
}

impl Selector {
    /// The names of its flags, of its query parameters and of its fields in forms.
    /// `match` has any matchers, and `tag` has one for a tag.
    pub const PARAMETERS: [&str; 6] = ["match", "topic", "task", "alert", "tag", "level"];

    /// Reads the [`Self::PARAMETERS`], and skips all others.
    ///
    /// # Errors
    /// If a parameter is empty or repeated, or a level or matcher is malformed.
    pub fn parse<'a>(
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, InvalidSelector> {
        let mut selector = Self::default();
        let mut level = String::new();
        for (name, value) in parameters {
            match name {
                "topic" => set_once(&mut selector.topic, name, value)?,
                "task" => set_once(&mut selector.task, name, value)?,
                "alert" => set_once(&mut selector.alert, name, value)?,
                "level" => set_once(&mut level, name, value)?,
                "tag" => selector.matchers.add_tag(value)?,
                "match" => selector.matchers.add_text(value)?,
                _ => {}
            }
        }
        if !level.is_empty() {
            selector.level = Some(level.parse().map_err(|_| InvalidSelector::Level(level))?);
        }
        Ok(selector)
    }

    /// The reverse of [`Self::parse`].
    pub fn parameters(&self) -> Vec<(&'static str, String)> {
        let given = self.patterns().into_iter().filter(|(_, pattern)| !pattern.is_empty());
        let given = given.map(|(name, pattern)| (name, pattern.to_owned()));
        let matchers = self.matchers.iter().map(|matcher| {
            let name = if matches!(matcher.field(), Field::Tag(_)) { "tag" } else { "match" };
            (name, matcher.to_string())
        });
        let level = self.level.map(|level| ("level", level.to_string()));
        given.chain(matchers).chain(level).collect()
    }

    fn patterns(&self) -> [(&'static str, &str); 3] {
        [("topic", &self.topic), ("task", &self.task), ("alert", &self.alert)]
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Checks a selector for a change. Changing all alerts must be requested explicitly.
    ///
    /// # Errors
    /// [`InvalidSelector::Missing`] if the selector is empty, [`InvalidSelector::Contradiction`] if
    /// it can match nothing, and [`InvalidSelector::TooLong`] if a pattern exceeds the limit.
    pub fn validate(&self) -> Result<(), InvalidSelector> {
        if self.is_empty() {
            return Err(InvalidSelector::Missing);
        }
        if let Some(contradiction) = self.contradiction() {
            return Err(contradiction.into());
        }
        let long = self.patterns().into_iter().find(|(_, pattern)| pattern.len() > MAX_VALUE);
        long.map_or(Ok(()), |(name, _)| Err(InvalidSelector::TooLong(name)))
    }

    /// The number of steps that matching an alert takes in the worst case, if its ID and tags have
    /// up to 63 characters. For longer ones, the steps grow in proportion.
    pub fn cost(&self) -> usize {
        let patterns = self.patterns().into_iter().map(|(_, pattern)| wildcards::cost(pattern));
        patterns.chain(self.matchers.iter().map(Matcher::cost)).sum()
    }

    /// True if its [cost](Self::cost) is too high to match it against every alert.
    pub fn is_costly(&self) -> bool {
        self.cost() > MAX_COST
    }

    /// False if it matches no alert of this level.
    pub fn allows_level(&self, level: Level) -> bool {
        self.level.is_none_or(|own| own == level) && self.matchers.allow_level(level)
    }

    /// Selects the same alerts, whatever their level.
    pub fn at_any_level(&self) -> Self {
        let mut matchers = Matchers::default();
        for matcher in self.matchers.iter().filter(|matcher| *matcher.field() != Field::Level) {
            matchers.push(matcher.clone());
        }
        Self { matchers, level: None, ..self.clone() }
    }

    /// True if it has nothing but wildcards and exceptions such as `team!=db`, so that it matches
    /// the critical alerts of any task.
    pub fn matches_all(&self) -> bool {
        self.matches_all_in([])
    }

    /// Like [`Self::matches_all`], at a site whose alerts are all in these topics.
    pub fn matches_all_in<'a>(&self, topics: impl IntoIterator<Item = &'a str>) -> bool {
        let mut steps = MAX_STEPS;
        let (topic_matchers, others): (Vec<_>, Vec<_>) =
            self.matchers.iter().partition(|matcher| *matcher.field() == Field::Topic);
        let is_selected = |topic: &str| {
            fits(&self.topic, topic, &mut steps)
                && topic_matchers
                    .iter()
                    .all(|matcher| matcher.test(topic, &mut steps) == Some(true))
        };
        let mut topics = topics.into_iter().peekable();
        let has_all_topics = (is_wild(&self.topic)
            && topic_matchers.iter().all(|topic| topic.is_wide()))
            || (topics.peek().is_some() && topics.all(is_selected));

        has_all_topics
            && is_wild(&self.task)
            && is_wild(&self.alert)
            && others.into_iter().all(Matcher::is_wide)
            && self.level.is_none_or(|level| level == Level::Critical)
    }

    /// Returns a test for the alerts that it matches. All calls share one limit on their work.
    pub fn matcher(&self) -> impl FnMut(&CurrentAlert) -> bool {
        let mut steps = MAX_STEPS;
        move |alert| with_current(alert, |alert| self.matches(alert, &mut steps))
    }

    /// Each comparison of characters takes one of `steps`. False if they run out.
    pub(crate) fn matches(&self, alert: Subject<'_>, steps: &mut usize) -> bool {
        self.level.is_none_or(|level| level == alert.level)
            && fits(&self.topic, alert.topic, steps)
            && fits(&self.task, alert.task, steps)
            && fits(&self.alert, alert.id, steps)
            && self.matchers.judge(alert, steps) == Some(true)
    }
}

impl TryFrom<WrittenSelector> for Selector {
    type Error = InvalidMatcher;

    fn try_from(written: WrittenSelector) -> Result<Self, InvalidMatcher> {
        let WrittenSelector { topic, task, alert, mut matchers, tags, level } = written;
        matchers.add_patterns(&tags)?;
        Ok(Self { topic, task, alert, matchers, level })
    }
}

/// `task=cpu host=web*`
impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let term = |(name, value)| match name {
            "tag" | "match" => value,
            _ => format!("{name}={value}"),
        };
        let terms: Vec<String> = self.parameters().into_iter().map(term).collect();
        f.write_str(&terms.join(" "))
    }
}

fn set_once(part: &mut String, name: &str, value: &str) -> Result<(), InvalidSelector> {
    if value.is_empty() {
        return Err(InvalidSelector::NoValue(name.to_owned()));
    }
    if !part.is_empty() {
        return Err(InvalidSelector::Repeated(name.to_owned()));
    }
    part.push_str(value);
    Ok(())
}

/// True if the whole `text` matches the pattern, or the pattern is empty. False if `steps` run out.
fn fits(pattern: &str, text: &str, steps: &mut usize) -> bool {
    pattern.is_empty() || wildcards::fits(pattern, text, steps) == Some(true)
}

/// True if a pattern matches any text that is not very short.
fn is_wild(pattern: &str) -> bool {
    pattern.is_empty()
        || (pattern.contains('*') && pattern.trim_matches(wildcards::WILDCARDS).is_empty())
}
