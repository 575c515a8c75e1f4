//! Selects alerts for lists, the history, silences, acknowledgements and ending.

use std::collections::BTreeMap;
use std::fmt;

use alert::{ALERT_NAME, CurrentAlert, Level};
use model::Str;
use serde::{Deserialize, Serialize};

/// Maximum size of a pattern, in bytes.
const MAX_PATTERN: usize = 4_000;

/// Maximum number of character comparisons for a whole list of alerts.
const MAX_STEPS: usize = 1 << 24;

/// An alert must match every part that is not empty. In patterns, `*` matches any text and `?` any
/// character.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Selector {
    /// Pattern of topics.
    pub topic: String,
    /// Pattern of tasks.
    pub task: String,
    /// Pattern of alert ids.
    pub alert: String,
    /// Patterns by name, for the [`alert::AlertTags`].
    pub tags: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub level: Option<Level>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSelector {
    #[error("select alerts by topic, task, alert, tag or level; the topic \"*\" selects all")]
    Missing,
    /// Often caused by an unset shell variable.
    #[error("{0} has no value; use * to match any value")]
    NoValue(String),
    #[error("{0} is given twice; an alert has only one, so use a pattern with *")]
    Repeated(String),
    #[error("invalid tag {0:?}: expected NAME=PATTERN")]
    Tag(String),
    #[error("invalid tag {0:?}: there is no !=; write NAME=PATTERN, with * and ?")]
    Negated(String),
    #[error("unknown alert level '{0}': expected OK, INFO, WARNING or CRITICAL")]
    Level(String),
    #[error("{0} is longer than {MAX_PATTERN} bytes")]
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

impl Selector {
    /// The names of its flags, of its query parameters and of its fields in forms.
    pub const PARAMETERS: [&str; 5] = ["topic", "task", "alert", "tag", "level"];

    /// Reads the [`Self::PARAMETERS`], and skips all others.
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
                "tag" => {
                    let invalid = || InvalidSelector::Tag(value.to_owned());
                    let (tag, pattern) = value.split_once('=').ok_or_else(invalid)?;
                    if tag.ends_with('!') {
                        return Err(InvalidSelector::Negated(value.to_owned()));
                    }
                    let part = selector.tags.entry(tag.to_owned()).or_default();
                    set_once(part, &format!("tag {tag:?}"), pattern)?;
                }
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
        let named = [("topic", &self.topic), ("task", &self.task), ("alert", &self.alert)];
        let given = named.into_iter().filter(|(_, pattern)| !pattern.is_empty());
        let tags = self.tags.iter().map(|(name, pattern)| ("tag", format!("{name}={pattern}")));
        let level = self.level.map(|level| ("level", level.to_string()));
        given.map(|(name, pattern)| (name, pattern.clone())).chain(tags).chain(level).collect()
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Checks a selector for a change. Changing all alerts must be requested explicitly.
    pub fn validate(&self) -> Result<(), InvalidSelector> {
        if self.is_empty() {
            return Err(InvalidSelector::Missing);
        }
        if let Some((name, _)) = self.tags.iter().find(|(_, pattern)| pattern.is_empty()) {
            return Err(InvalidSelector::NoValue(format!("tag {name:?}")));
        }
        let long = self.parameters().into_iter().find(|(_, value)| value.len() > MAX_PATTERN);
        long.map_or(Ok(()), |(name, _)| Err(InvalidSelector::TooLong(name)))
    }

    /// True if it has nothing but wildcards, so that it matches every critical alert of every task.
    pub fn matches_all(&self) -> bool {
        let is_wild = |pattern: &String| {
            pattern.is_empty()
                || (pattern.contains('*') && pattern.trim_matches(['*', '?']).is_empty())
        };
        [&self.topic, &self.task, &self.alert].into_iter().all(is_wild)
            && self.tags.iter().all(|(name, pattern)| name == ALERT_NAME && is_wild(pattern))
            && self.level.is_none_or(|level| level == Level::Critical)
    }

    /// Like [`Self::matches_all`], at a site whose alerts are all in these topics.
    pub fn matches_all_in<'a>(&self, topics: impl IntoIterator<Item = &'a str>) -> bool {
        let mut steps = MAX_STEPS;
        let mut topics = topics.into_iter().peekable();
        if topics.peek().is_some() && topics.all(|topic| fits(&self.topic, topic, &mut steps)) {
            Self { topic: String::new(), ..self.clone() }.matches_all()
        } else {
            self.matches_all()
        }
    }

    /// Returns a test for the alerts that it matches. All calls share one limit on their work.
    pub fn matcher(&self) -> impl FnMut(&CurrentAlert) -> bool {
        let mut steps = MAX_STEPS;
        move |CurrentAlert { topic, id, level, origin, .. }| {
            let tag = &|name: &str| origin.alert_tags().get(name);
            self.matches(Subject { topic, task: &origin.task, id, level: *level, tag }, &mut steps)
        }
    }

    /// Each comparison of characters takes one of `steps`. False if they run out.
    pub(crate) fn matches(&self, alert: Subject<'_>, steps: &mut usize) -> bool {
        self.level.is_none_or(|level| level == alert.level)
            && fits(&self.topic, alert.topic, steps)
            && fits(&self.task, alert.task, steps)
            && fits(&self.alert, alert.id, steps)
            && self.tags.iter().all(|(name, pattern)| {
                (alert.tag)(name).is_some_and(|value| fits(pattern, value, steps))
            })
    }
}

/// `task=cpu host=web*`
impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let term = |(name, value)| if name == "tag" { value } else { format!("{name}={value}") };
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
            (Some('*'), _) if next.as_str().is_empty() => return true,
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
    use super::*;

    fn parse(query: &str) -> Result<Selector, InvalidSelector> {
        Selector::parse(query.split('&').filter_map(|pair| pair.split_once('=')))
    }

    #[test]
    fn parameters_are_read_or_refused_with_advice() {
        for (query, expect) in [
            ("level=warning&tag=a=b=c&since=1h&task=t", "task=t a=b=c level=WARNING"),
            ("alert=", "alert has no value; use * to match any value"),
            ("tag=host=", "tag \"host\" has no value"),
            ("tag=host", "invalid tag \"host\": expected NAME=PATTERN"),
            ("tag=host!=a", "invalid tag \"host!=a\": there is no !="),
            ("task=a&task=b", "task is given twice"),
            ("tag=host=a&tag=host=b", "tag \"host\" is given twice"),
            ("level=bad", "unknown alert level 'bad': expected OK,"),
        ] {
            let text = parse(query).map_or_else(|error| error.to_string(), |read| read.to_string());
            assert!(text.starts_with(expect), "{query}: {text}");
        }
    }

    #[test]
    fn wildcards_alone_match_all_alerts() {
        for (query, expect) in [
            ("topic=*", true),
            ("alert=?*&task=**", true),
            ("tag=alertname=*", true),
            ("level=critical", true),
            ("topic=*&level=warning", false),
            ("topic=*&tag=container=*", false),
            ("alert=*a*", false),
            ("alert=??", false),
        ] {
            assert_eq!(parse(query).expect(query).matches_all(), expect, "{query}");
        }
    }

    #[test]
    fn the_only_topic_has_all_alerts() {
        for (query, topics, expect) in [
            ("topic=alerts", &["alerts"][..], true),
            ("topic=alerts", &["alerts", "db"], false),
            ("topic=alerts", &[], false),
            ("topic=alerts&task=cpu", &["alerts"], false),
        ] {
            let selector = parse(query).expect(query);
            assert_eq!(selector.matches_all_in(topics.iter().copied()), expect, "{query}");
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
}
