//! The files of [`INHIBITIONS`](super::INHIBITIONS).

use std::path::Path;

use notify::{InhibitionRule, Matchers};
use serde_json::{Map, Value as Json};

use super::{object, stem};
use crate::definition::InvalidDefinition;
use crate::lost_value;

pub const INHIBITION_KEYS: &[&str] = &["id", "source", "target", "equal", "comment"];

/// Parses and validates an inhibition rule. By default, its ID is the name of its file.
///
/// # Errors
/// If the text is not a map, or as [`inhibition_from_fields`].
pub fn parse_inhibition(file: &Path, text: &str) -> Result<InhibitionRule, InvalidDefinition> {
    let fields = object(file, text)?;
    lost_value::check_map(text, &fields)?;
    inhibition_from_fields(&stem(file), &fields)
}

/// Reads the keys of a file, or the spec of a Kubernetes resource.
///
/// # Errors
/// Names the key that is unknown or invalid.
pub fn inhibition_from_fields(
    default_id: &str,
    fields: &Map<String, Json>,
) -> Result<InhibitionRule, InvalidDefinition> {
    for key in fields.keys() {
        if let Some(error) =
            advice_for(key).or_else(|| model::unknown_key([&**key], INHIBITION_KEYS))
        {
            return Err(InvalidDefinition::key(key, error));
        }
    }
    let given = |key: &str| fields.get(key).filter(|value| !value.is_null());
    let text = |key: &str| {
        let wrong = || InvalidDefinition::key(key, format!("`{key}` must be a string"));
        given(key).map(|value| value.as_str().ok_or_else(wrong)).transpose()
    };
    let list = |key: &str, example: &str| {
        let wrong =
            |_| InvalidDefinition::key(key, format!("`{key}` must be a list, such as {example}"));
        let value = given(key).cloned().unwrap_or(Json::Array(Vec::new()));
        serde_json::from_value::<Vec<String>>(value).map_err(wrong)
    };
    let matchers = |key: &str| {
        Matchers::parse(list(key, "[alertname=NodeDown]")?.iter().map(String::as_str))
            .map_err(|error| InvalidDefinition::key(key, format!("{key}: {error}")))
    };

    let rule = InhibitionRule {
        id: text("id")?.unwrap_or(default_id).to_owned(),
        source: matchers("source")?,
        target: matchers("target")?,
        equal: list("equal", "[cluster, host]")?,
        comment: text("comment")?.unwrap_or_default().trim_end().to_owned(),
        ..InhibitionRule::default()
    };
    rule.validate().map_err(|error| InvalidDefinition::key(error.key, error.to_string()))?;
    Ok(rule)
}

/// What to write instead of a key of `alertmanager.yml`.
fn advice_for(key: &str) -> Option<String> {
    if key == "inhibit_rules" {
        return Some(
            "put each rule in its own file, with `source`, `target` and `equal`".to_owned(),
        );
    }
    let (side @ ("source" | "target"), "matchers" | "match" | "match_re") = key.split_once('_')?
    else {
        return None;
    };
    Some(format!("replace `{key}` with `{side}`, a list such as [severity=~warning|info]"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<String, String> {
        let parsed = parse_inhibition(Path::new("inhibitions/outage.yaml"), text);
        parsed.map(|rule| rule.to_json()).map_err(|error| error.message)
    }

    #[test]
    fn the_matchers_of_alertmanager_are_read() {
        let text = "source:\n- severity = critical\ntarget:\n- severity =~ \"warning|info\"\n\
                    equal: [namespace]";
        let expected = r#"{"id":"outage","source":["severity=critical"],"target":["severity=~warning|info"],"equal":["namespace"],"comment":""}"#;
        assert_eq!(parse(text).as_deref(), Ok(expected));
    }

    #[test]
    fn a_mistake_is_refused_with_advice() {
        for (text, expected) in [
            ("source_matchers: [a=b]", "replace `source_matchers` with `source`"),
            ("inhibit_rules: []", "each rule in its own file"),
            ("source: [a=b]", "target: add a matcher"),
            ("source: {a: b}\ntarget: [c=d]", "`source` must be a list"),
            ("source: [a=b]\ntarget: [c]", "target: invalid matcher"),
            ("source: [a=b]\ntarget: [c=d]\nequal: host", "`equal` must be a list"),
            ("source: [a=b]\ntarget: [c=d]\nequals: [host]", "equal"),
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
