//! A matcher: one condition on an alert, such as `team=db` or `host!~db[0-9]+`.

use std::collections::BTreeSet;
use std::fmt;

use alert::{ALERT_NAME, Level};

use super::alternatives::any_of;
use super::regex::Regex;
use super::syntax::{self, MAX_VALUE};
use super::{Subject, wildcards};

/// Values that have nothing in common. A matcher that accepts them all is taken to accept any.
const UNRELATED_VALUES: [&str; 3] = ["cpu-high", "Z", "9_.x"];

/// It means what it does in Alertmanager: a regular expression must match the whole value, and a
/// missing tag is the empty string. Its text is read back as the same matcher.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Matcher {
    pub(super) field: Field,
    pub(super) is_negated: bool,
    pub(super) value: Value,
}

/// What a matcher looks at.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    Topic,
    Task,
    /// The id of the alert.
    Alert,
    Level,
    /// One of the [`alert::AlertTags`].
    Tag(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Exact(String),
    /// A pattern with `*` or `?`. It never matches a missing tag, so `host=*` requires a host.
    Wildcards(String),
    Regex(Regex),
}

impl Matcher {
    /// Accepts this value alone, whatever characters it has.
    pub fn exact(field: Field, value: &str) -> Self {
        Self { field, is_negated: false, value: Value::Exact(value.to_owned()) }
    }

    /// Accepts these values, and no others. Returns `None` if there are none, or more than one
    /// matcher can name.
    pub fn any_of(field: Field, values: &BTreeSet<&str>) -> Option<Self> {
        let first = values.first()?;
        if values.iter().any(|value| value.len() > MAX_VALUE) {
            return None;
        }
        if values.len() == 1 {
            return Some(Self::exact(field, first));
        }
        let source = any_of(values);
        if source.len() > MAX_VALUE {
            return None;
        }
        Some(Self { field, is_negated: false, value: Value::Regex(Regex::compile(&source).ok()?) })
    }

    #[must_use]
    pub fn negated(self) -> Self {
        Self { is_negated: !self.is_negated, ..self }
    }

    pub fn field(&self) -> &Field {
        &self.field
    }

    /// The only value that it accepts, if it's written as one.
    pub fn only_value(&self) -> Option<&str> {
        match &self.value {
            Value::Exact(value) if !self.is_negated => Some(value),
            _ => None,
        }
    }

    /// True if it looks at the task, under either of its names.
    pub fn is_about_task(&self) -> bool {
        self.field == Field::Task || matches!(&self.field, Field::Tag(name) if name == ALERT_NAME)
    }

    /// True if it accepts an alert whose field has this value.
    pub fn accepts(&self, value: &str) -> bool {
        self.test(value, &mut { super::MAX_STEPS_OF_ALERT }) == Some(true)
    }

    /// False if it rules out the level.
    pub(super) fn allows_level(&self, level: Level) -> bool {
        self.field != Field::Level || self.accepts(level.name())
    }

    /// True if it keeps no usual critical alert out. One that accepts a missing tag only makes
    /// exceptions, and one that accepts any value may name a tag that all alerts have.
    pub(super) fn is_wide(&self) -> bool {
        match &self.field {
            Field::Level => self.allows_level(Level::Critical),
            Field::Tag(name) if name != ALERT_NAME && self.accepts("") => true,
            _ => UNRELATED_VALUES.iter().all(|value| self.accepts(value)),
        }
    }

    /// Returns `None` if `steps` run out.
    pub(super) fn judge(&self, alert: Subject<'_>, steps: &mut usize) -> Option<bool> {
        self.test(self.field.value(alert), steps)
    }

    /// Like [`Self::accepts`], but returns `None` if `steps` run out.
    pub(super) fn test(&self, value: &str, steps: &mut usize) -> Option<bool> {
        let mut fits = self.value.fits(value, steps)?;
        if !fits && self.field == Field::Level {
            fits = self.value.fits(&value.to_lowercase(), steps)?;
        }
        Some(fits != self.is_negated)
    }

    /// See [`super::Selector::cost`].
    pub(super) fn cost(&self) -> usize {
        match &self.value {
            Value::Exact(_) => 0,
            Value::Wildcards(pattern) => wildcards::cost(pattern),
            Value::Regex(regex) => regex.cost(),
        }
    }

    /// The memory of its regular expression, in bytes.
    pub(super) fn regex_bytes(&self) -> usize {
        if let Value::Regex(regex) = &self.value { regex.bytes() } else { 0 }
    }
}

impl Field {
    /// Empty for a missing tag.
    pub(super) fn value<'a>(&self, alert: Subject<'a>) -> &'a str {
        match self {
            Self::Topic => alert.topic,
            Self::Task => alert.task,
            Self::Alert => alert.id,
            Self::Level => alert.level.name(),
            Self::Tag(name) => (alert.tag)(name).map_or("", |value| &**value),
        }
    }

    /// The field that a name without quotes stands for.
    pub(super) fn from_name(name: &str) -> Self {
        match name {
            "topic" => Self::Topic,
            "task" => Self::Task,
            "alert" => Self::Alert,
            "level" => Self::Level,
            tag => Self::Tag(tag.to_owned()),
        }
    }
}

impl Value {
    fn fits(&self, text: &str, steps: &mut usize) -> Option<bool> {
        match self {
            Self::Exact(value) => Some(value == text),
            Self::Wildcards(_) if text.is_empty() => Some(false),
            Self::Wildcards(pattern) => wildcards::fits(pattern, text, steps),
            Self::Regex(regex) => regex.fits(text, steps),
        }
    }
}

impl fmt::Display for Matcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (operator, value, is_bare) = match (&self.value, self.is_negated) {
            (Value::Exact(value), is_negated) => {
                let is_bare = syntax::is_bare_value(value) && !value.contains(wildcards::WILDCARDS);
                (if is_negated { "!=" } else { "=" }, &**value, is_bare)
            }
            (Value::Wildcards(pattern), is_negated) => {
                (if is_negated { "!=" } else { "=" }, &**pattern, true)
            }
            (Value::Regex(regex), is_negated) => {
                let is_bare = syntax::is_bare_value(regex.source());
                (if is_negated { "!~" } else { "=~" }, regex.source(), is_bare)
            }
        };
        write!(f, "{}{operator}", self.field)?;
        if is_bare { f.write_str(value) } else { f.write_str(&syntax::quote(value)) }
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic => f.write_str("topic"),
            Self::Task => f.write_str("task"),
            Self::Alert => f.write_str("alert"),
            Self::Level => f.write_str("level"),
            Self::Tag(name) if syntax::is_simple_name(name) && Self::from_name(name) == *self => {
                f.write_str(name)
            }
            Self::Tag(name) => f.write_str(&syntax::quote(name)),
        }
    }
}
