//! Says why a handler or a silence doesn't match an alert.

use std::fmt;

use alert::{Event, head};
use model::Str;

use super::matcher::Value;
use super::{Field, MAX_STEPS_OF_ALERT, Matcher, Matchers, Selector, Subject};

/// Maximum size of a value that is shown, in bytes.
const MAX_SHOWN: usize = 200;

/// A condition that an alert fails. Displays as `requires team=web, but the alert has team=db`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mismatch {
    condition: String,
    /// The alert's values that the condition tests. May be empty for a lambda.
    values: Vec<String>,
}

impl Mismatch {
    pub(crate) fn new(condition: String, tested: &[Field], event: &Event) -> Self {
        let describe = |field: &Field| {
            let value: Str = with_subject(event, |alert| field.value(alert).into());
            if value.is_empty() {
                format!("no {field} tag")
            } else {
                Matcher::exact(field.clone(), &head(&value, MAX_SHOWN)).to_string()
            }
        };
        Self { condition, values: tested.iter().map(describe).collect() }
    }

    fn from_matcher(matcher: &Matcher, event: &Event) -> Self {
        Self::new(matcher.to_string(), std::slice::from_ref(&matcher.field), event)
    }
}

impl Matchers {
    /// The first matcher that rejects the event.
    pub(crate) fn mismatch(&self, event: &Event) -> Option<Mismatch> {
        let failed = self.iter().find(|matcher| !accepts(matcher, event))?;
        Some(Mismatch::from_matcher(failed, event))
    }
}

impl Selector {
    /// Returns the only condition that an alert fails, if it meets another one that is more
    /// specific than a topic or a level. `events` has the alert once for each of its topics.
    pub fn near_miss(&self, events: &[Event]) -> Option<Mismatch> {
        let conditions = self.conditions();
        let mut near_miss = None;
        for event in events {
            let (met, failed): (Vec<_>, Vec<_>) =
                conditions.iter().partition(|matcher| accepts(matcher, event));
            let is_specific = |matcher: &&Matcher| {
                !matches!(matcher.field, Field::Topic | Field::Level) && !matcher.is_wide()
            };
            match failed[..] {
                [] => return None,
                [only] if met.iter().any(is_specific) => {
                    near_miss = Some(Mismatch::from_matcher(only, event));
                }
                _ => {}
            }
        }
        near_miss
    }

    /// All parts of the selector as matchers.
    fn conditions(&self) -> Vec<Matcher> {
        let patterns = self.patterns().into_iter().filter(|(_, pattern)| !pattern.is_empty());
        let patterns = patterns.map(|(name, pattern)| Matcher {
            field: Field::from_name(name),
            is_negated: false,
            value: Value::Wildcards(pattern.to_owned()),
        });
        let level = self.level.map(|level| Matcher::exact(Field::Level, level.name()));
        patterns.chain(self.matchers.iter().cloned()).chain(level).collect()
    }
}

fn accepts(matcher: &Matcher, event: &Event) -> bool {
    with_subject(event, |alert| matcher.judge(alert, &mut { MAX_STEPS_OF_ALERT })) == Some(true)
}

pub(crate) fn with_subject<T>(event: &Event, read: impl FnOnce(Subject<'_>) -> T) -> T {
    let body = &*event.body;
    let tag = &|name: &str| body.data.alert_tags().get(name);
    read(Subject {
        topic: &event.topic,
        task: &body.data.task,
        id: &body.id,
        level: body.level,
        tag,
    })
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "requires {}", self.condition)?;
        if !self.values.is_empty() {
            write!(f, ", but the alert has {}", self.values.join(" and "))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use alert::Level;
    use alert::sample::event;

    use super::*;

    #[test]
    fn a_near_miss_fails_one_condition_and_meets_a_specific_one() {
        // A CRITICAL alert of task `al` over `kiln,bay=a`, in two topics.
        let events = ["t", "u"].map(|topic| event(topic, "x", Level::Critical, 5));
        for (json, expected) in [
            (r#"{"task": "al", "match": ["bay=b"]}"#, "bay=b, but the alert has bay=a"),
            (r#"{"match": ["bay=a", "code=502"]}"#, "code=502, but the alert has no code tag"),
            (
                r#"{"topic": "t", "alert": "y*", "task": "al"}"#,
                "alert=y*, but the alert has alert=x",
            ),
            (
                r#"{"alert": "x", "level": "WARNING"}"#,
                "level=WARNING, but the alert has level=CRITICAL",
            ),
            (r#"{"topic": "t", "task": "al"}"#, ""),
            (r#"{"topic": "u", "task": "al"}"#, ""),
            (r#"{"topic": "t", "alert": "y"}"#, ""),
            (r#"{"task": "*", "match": ["bay=b", "team!=db"]}"#, ""),
            (r#"{"task": "al", "match": ["bay=b", "code=502"]}"#, ""),
        ] {
            let selector: Selector = serde_json::from_str(json).expect(json);
            let found = selector.near_miss(&events).map(|mismatch| mismatch.to_string());
            let expected = (!expected.is_empty()).then(|| format!("requires {expected}"));
            assert_eq!(found, expected, "{json}");
        }
    }
}
