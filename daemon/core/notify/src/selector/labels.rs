//! Matchers as Alertmanager's API has them. Every name is a tag, and `*` is an ordinary character.
//!
//! That API has no other fields than tags. So the names `__topic__`, `__task__`, `__alert__` and
//! `__level__`, which Prometheus reserves, stand for ours.

use serde::{Deserialize, Serialize};

use super::matcher::Value;
use super::syntax::{Parser, pattern_as_regex, quote};
use super::wildcards::WILDCARDS;
use super::{Field, InvalidMatcher, Matcher, Matchers, Selector};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LabelMatcher {
    pub name: String,
    pub value: String,
    pub is_regex: bool,
    /// False for `!=` and `!~`.
    #[serde(default = "yes")]
    pub is_equal: bool,
}

fn yes() -> bool {
    true
}

impl LabelMatcher {
    /// Reads one `filter` of a query, such as `job="node"` or `summary=~disk is .*`.
    ///
    /// # Errors
    /// If it has no name or no operator, or a quote is out of place.
    pub fn parse(text: &str) -> Result<Self, InvalidMatcher> {
        Parser::new(text.trim_end()).label_matcher()
    }

    /// Our own text for the same condition.
    fn to_text(&self) -> String {
        let reserved = self.name.strip_prefix("__").and_then(|name| name.strip_suffix("__"));
        let field = reserved.map(Field::from_name).filter(|field| !matches!(field, Field::Tag(_)));
        let field = field.unwrap_or_else(|| Field::Tag(self.name.clone()));
        let operator = match (self.is_equal, self.is_regex) {
            (true, false) => "=",
            (false, false) => "!=",
            (true, true) => "=~",
            (false, true) => "!~",
        };
        format!("{field}{operator}{}", quote(&self.value))
    }

    fn from_matcher(matcher: &Matcher) -> Self {
        let (value, is_regex) = match &matcher.value {
            Value::Exact(value) => (value.clone(), false),
            // A pattern never matches a missing tag.
            Value::Wildcards(pattern) if pattern.trim_matches('*').is_empty() => {
                (".+".into(), true)
            }
            Value::Wildcards(pattern) => (pattern_as_regex(pattern), true),
            Value::Regex(regex) => (regex.source().to_owned(), true),
        };
        let name = match &matcher.field {
            Field::Tag(name) => name.clone(),
            field => format!("__{field}__"),
        };
        Self { name, value, is_regex, is_equal: !matcher.is_negated }
    }
}

impl Matchers {
    /// # Errors
    /// If a name is empty, a regular expression is invalid, or the matchers exceed a limit.
    pub fn from_labels(labels: &[LabelMatcher]) -> Result<Self, InvalidMatcher> {
        let mut all = Self::default();
        labels.iter().try_for_each(|label| all.add_text(&label.to_text()))?;
        Ok(all)
    }
}

impl Selector {
    /// Matchers that select the same alerts.
    pub fn to_labels(&self) -> Vec<LabelMatcher> {
        let given = self.patterns().into_iter().filter(|(_, pattern)| !pattern.is_empty());
        let patterns = given.map(|(name, pattern)| {
            let is_regex = pattern.contains(WILDCARDS);
            let value = if is_regex { pattern_as_regex(pattern) } else { pattern.to_owned() };
            LabelMatcher { name: format!("__{name}__"), value, is_regex, is_equal: true }
        });
        let level = self.level.map(|level| Matcher::exact(Field::Level, level.name()));
        patterns.chain(self.matchers.iter().chain(&level).map(LabelMatcher::from_matcher)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ours(filter: &str) -> Result<String, InvalidMatcher> {
        let matchers = Matchers::from_labels(&[LabelMatcher::parse(filter)?])?;
        Ok(matchers.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn a_filter_means_what_it_does_in_alertmanager() {
        for (filter, expected) in [
            (r#"job="node""#, "job=node"),
            (" job != node exporter ", r#"job!="node exporter""#),
            ("path=/var/*", r#"path="/var/*""#),
            ("level=error", r#""level"=error"#),
            (r#"topic=~"orders|\d+""#, r#""topic"=~orders|\d+"#),
            ("job!~a,b", r#"job!~"a,b""#),
            ("job=", r#"job="""#),
            (r#""my label"="a \"b\"""#, r#""my label"="a \"b\"""#),
            ("__level__=critical", "level=CRITICAL"),
            ("__name__=up", "__name__=up"),
        ] {
            assert_eq!(ours(filter).as_deref(), Ok(expected), "{filter}");
        }
        for filter in ["", "job", "=a", r#"job="a"#, r#"job="a"b"#, r#"job=a"b"#, "{a=b}", "a=~("] {
            assert!(ours(filter).is_err(), "{filter}");
        }
    }

    #[test]
    fn our_selectors_become_matchers_that_select_the_same() {
        let parameters =
            [("task", "cpu*"), ("match", "host=* dc!=eu-? team=db"), ("level", "warning")];
        let labels = Selector::parse(parameters).expect("valid").to_labels();
        let matchers = Matchers::from_labels(&labels).expect("valid");
        let selector = Selector { matchers, ..Selector::default() };
        assert_eq!(selector.to_string(), "task=~cpu.* host=~.+ dc!~eu-. team=db level=WARNING");
        assert_eq!(selector.to_labels(), labels);
    }
}
