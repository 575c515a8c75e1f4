//! Inhibition rules: while an alert that matches `source` is firing, the alerts that match `target`
//! and have the same values of the `equal` tags aren't sent.
//!
//! They mean what they do in Alertmanager, and what `.inhibit()` does in [`alert::Inhibitions`]. A
//! missing tag counts as empty, and alerts that match both sides don't inhibit each other.

mod index;
#[cfg(test)]
mod tests;

use alert::{AnonymousTopic, Level, Owner};
use serde::{Deserialize, Serialize};

pub use self::index::{InhibitedBy, InhibitionRules};
use crate::selector::Subject;
use crate::{Field, Matcher, Matchers, Selector};

/// Maximum number of tags in `equal`.
const MAX_EQUAL: usize = 32;

/// Maximum length of the ID, of a tag's name and of the comment, in characters.
const MAX_TEXT: usize = 1_000;

/// A member ignores a rule with an unknown field, which might narrow it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct InhibitionRule {
    pub id: String,
    pub source: Matchers,
    pub target: Matchers,
    /// Names of tags.
    pub equal: Vec<String>,
    pub comment: String,
    #[serde(skip_serializing_if = "Owner::is_api")]
    pub owner: Owner,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {reason}")]
pub struct InvalidInhibition {
    /// The field of the rule.
    pub key: &'static str,
    pub reason: String,
}

impl InhibitionRule {
    /// # Errors
    /// If the rule could never inhibit an alert, names a topic, or exceeds a limit.
    pub fn validate(&self) -> Result<(), InvalidInhibition> {
        let in_key = |key| move |reason| InvalidInhibition { key, reason };
        model::check_name("the ID of an inhibition rule", &self.id, "-._").map_err(in_key("id"))?;
        check_side(&self.source).map_err(in_key("source"))?;
        check_side(&self.target).map_err(in_key("target"))?;
        check_equal(&self.equal).map_err(in_key("equal"))?;

        let tags = self.equal.iter().map(|name| ("equal", name));
        let mut texts = [("id", &self.id), ("comment", &self.comment)].into_iter().chain(tags);
        if let Some((key, _)) = texts.find(|(_, text)| text.chars().count() > MAX_TEXT) {
            return Err(in_key(key)(format!("it's longer than {MAX_TEXT} characters")));
        }
        let has_all = |side: &Matchers, other: &Matchers| {
            other.iter().all(|matcher| side.iter().any(|own| own == matcher))
        };
        if has_all(&self.source, &self.target) && has_all(&self.target, &self.source) {
            let reason = "it's the same as source, and alerts that match both sides don't inhibit \
                          each other";
            return Err(in_key("target")(reason.to_owned()));
        }
        Ok(())
    }

    /// Warnings about matchers that are probably mistyped.
    pub fn advice(&self) -> impl Iterator<Item = String> {
        self.source.iter().chain(self.target.iter()).filter_map(Matcher::advice)
    }

    /// The value of its register.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a rule is plain JSON")
    }

    /// The rule of a Kubernetes namespace sees only that namespace's alerts.
    fn sees(&self, alert: Subject<'_>) -> bool {
        let name = AnonymousTopic::task_of(alert.topic).unwrap_or(alert.topic);
        self.owner.management().is_none_or(|management| name.starts_with(&management.prefix))
    }
}

fn check_side(matchers: &Matchers) -> Result<(), String> {
    if matchers.is_empty() {
        return Err("add a matcher, such as [alertname=NodeDown], or [alertname=*] for all alerts"
            .to_owned());
    }
    // An alert in one topic could otherwise inhibit its own copy in another.
    if matchers.iter().any(|matcher| *matcher.field() == Field::Topic) {
        return Err("a rule applies in all topics; for a tag of that name, write \"topic\" in \
                    quotes"
            .to_owned());
    }
    if let Some(contradiction) = matchers.contradiction() {
        return Err(contradiction.to_string());
    }
    let firing = [Level::Info, Level::Warning, Level::Critical];
    if !firing.into_iter().any(|level| matchers.allow_level(level)) {
        return Err("only firing alerts take part: use the level INFO, WARNING or CRITICAL".into());
    }
    if (Selector { matchers: matchers.clone(), ..Selector::default() }).is_costly() {
        return Err("the patterns would take too long to match: use fewer wildcards, repetitions \
                    and alternatives"
            .to_owned());
    }
    Ok(())
}

fn check_equal(names: &[String]) -> Result<(), String> {
    if names.len() > MAX_EQUAL {
        return Err(format!("at most {MAX_EQUAL} tags are allowed"));
    }
    // No alert has such a tag, so all alerts would count as equal.
    match names.iter().find(|name| name.is_empty() || name.contains(['=', ',', '*'])) {
        Some(name) => Err(format!("{name:?} isn't the name of a tag: write [cluster, host]")),
        None => Ok(()),
    }
}
