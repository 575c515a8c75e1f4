//! Finds the matchers that are well-formed, but match nothing.
//!
//! They are still parsed, so that stored handlers and silences load.

use std::collections::BTreeSet;

use super::wildcards::WILDCARDS;
use super::{Field, Matcher, Matchers, Selector};

/// What word processors and chat programs put in place of quotes. The closing single quote is left
/// out, because it's also an apostrophe.
const CURLY_QUOTES: [char; 4] = ['“', '”', '„', '‘'];

/// Matchers that require different values of one field. People write this to mean "or".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}: {remedy}")]
pub struct Contradiction {
    pub text: String,
    /// Has the form that accepts any of the values.
    pub remedy: String,
}

impl Matchers {
    pub fn contradiction(&self) -> Option<Contradiction> {
        self.iter().find_map(|matcher| {
            let field = matcher.field();
            let same_field = self.iter().filter(|other| other.field() == field);
            let values: BTreeSet<&str> = same_field.filter_map(Matcher::only_value).collect();
            (values.len() > 1).then(|| Contradiction::new(field, &values))
        })
    }
}

impl Selector {
    /// Like [`Matchers::contradiction`], for all of its parts.
    pub fn contradiction(&self) -> Option<Contradiction> {
        let mut all = self.matchers.clone();
        for (name, pattern) in self.patterns() {
            if !pattern.is_empty() && !pattern.contains(WILDCARDS) {
                all.push(Matcher::exact(Field::from_name(name), pattern));
            }
        }
        all.extend(self.level.map(|level| Matcher::exact(Field::Level, level.name())));
        all.contradiction()
    }
}

impl Contradiction {
    fn new(field: &Field, values: &BTreeSet<&str>) -> Self {
        let exact = |value: &&str| Matcher::exact(field.clone(), value).to_string();
        let listed = values.iter().map(exact).collect::<Vec<_>>().join(" and ");
        let any = Matcher::any_of(field.clone(), values);
        let form = any.map_or_else(|| format!("{field}=~A|B"), |matcher| matcher.to_string());
        Self {
            text: format!("no alert has {listed} at the same time"),
            remedy: format!("to match any of these values, write {form}"),
        }
    }
}

impl Matcher {
    /// Advice if it's probably mistyped. It isn't an error, because a real tag may look like this.
    pub fn advice(&self) -> Option<String> {
        if self.to_string().contains(CURLY_QUOTES) {
            return Some(format!(
                "the curly quotes in {self} count as ordinary characters: use straight double \
                 quotes, or none"
            ));
        }
        let Field::Tag(name) = self.field() else { return None };
        let meant = Field::from_name(&name.to_lowercase());
        let is_miscased = !matches!(meant, Field::Tag(_)) && meant.to_string() != *name;
        is_miscased.then(|| {
            format!(
                "{self} tests a tag named {name}: write {meant} in lower case, unless your alerts \
                 have that tag"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::InvalidSelector;

    #[test]
    fn two_values_for_one_field_are_refused_with_the_right_form() {
        for (parameters, form) in [
            (&[("match", "team=day team=night")][..], Some("write team=~(day|night)")),
            (&[("match", "level=warning"), ("level", "CRITICAL")], Some("write level=~")),
            (&[("task", "a"), ("match", "task=b")], Some("write task=~")),
            (&[("task", "a*"), ("match", "task=ab")], None),
            (&[("match", "team=day team=day host=night")], None),
            (&[("match", "team!=day team!=night host=a* host=*b")], None),
            (&[("match", "topic=a \"topic\"=b")], None),
        ] {
            let selector = Selector::parse(parameters.iter().copied()).expect("well-formed");
            match (selector.validate(), form) {
                (Ok(()), None) => {}
                (Err(InvalidSelector::Contradiction(found)), Some(form)) => {
                    assert!(found.remedy.contains(form), "{found}");
                }
                (result, _) => panic!("{parameters:?}: {result:?}"),
            }
        }
    }

    #[test]
    fn a_matcher_that_looks_mistyped_gets_advice() {
        for (text, expected) in [
            ("Level=CRITICAL", "write level in lower case"),
            ("TASK=cpu", "write task in lower case"),
            ("team=“day”", "curly quotes"),
            ("Team=day", "fine"),
            ("\"level\"=high", "fine"),
            ("site=O’Hare", "fine"),
        ] {
            let matchers = Matchers::parse([text]).expect(text);
            let advice = matchers.iter().find_map(Matcher::advice);
            assert!(advice.as_deref().unwrap_or("fine").contains(expected), "{text}: {advice:?}");
        }
    }
}
