//! Parses a file of structured data: as JSON if its name ends in `.json`, and otherwise as YAML.
//!
//! The YAML parser can't stand in for a JSON parser. For example, it rejects the pair of escapes
//! that JSON uses for an emoji.

use std::path::Path;

use model::BYTE_ORDER_MARK;
use serde::de::DeserializeOwned;

use crate::definition::InvalidDefinition;
use crate::yaml::{self, Limit};
use crate::{json, lost_value};

/// The extensions of such files.
pub const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// True if a file has one of these extensions, in any case.
pub fn has_extension(file: &Path, known: &[&str]) -> bool {
    let extension = file.extension().unwrap_or_default();
    known.iter().any(|known| extension.eq_ignore_ascii_case(known))
}

pub fn is_json(file: &Path) -> bool {
    has_extension(file, &["json"])
}

/// Parses the `text` of a file.
///
/// # Errors
/// If the text is malformed, exceeds a limit, or is not a valid `T`.
pub fn parse<T: DeserializeOwned>(
    file: &Path,
    text: &str,
    limit: Limit,
) -> Result<T, InvalidDefinition> {
    // A text that has come with a request may still have its mark.
    let text = text.trim_start_matches(BYTE_ORDER_MARK);
    if is_json(file) {
        return Ok(json::parse(text, limit)?);
    }
    yaml::parse(text, limit).map_err(|error| lost_value::explain_syntax_error(text, error))
}

/// The size of a definition's values, in bytes. It's zero if [`parse`] wouldn't build them.
pub(crate) fn expanded_size(file: &Path, text: &str) -> usize {
    let text = text.trim_start_matches(BYTE_ORDER_MARK);
    let measure = if is_json(file) { json::expanded_size } else { yaml::expanded_size };
    measure(text, Limit::Definition).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::definition::Place;

    fn read(name: &str, text: &str) -> Result<Json, InvalidDefinition> {
        parse(Path::new(name), text, Limit::Definition)
    }

    #[test]
    fn the_name_selects_the_parser() {
        for (name, text) in [
            ("a.json", r#"{"name": "\ud83d\udd25"}"#),
            ("a.JSON", "\u{feff}{\r\n\t\"name\": \"\\ud83d\\udd25\"\r\n}"),
            ("a.yaml", "\u{feff}name: 🔥\r\n"),
            ("vars", "name: 🔥"),
        ] {
            assert_eq!(read(name, text), Ok(json!({"name": "🔥"})), "{text}");
        }
    }

    #[test]
    fn an_error_in_json_has_its_place() {
        let text = "{\n  name: 1\n}";
        let error = read("a.json", text).expect_err("no quotes");
        assert_eq!(error.place, Place::Offset(text.find('n').expect("the key")));
    }

    #[test]
    fn json_has_the_limits_of_yaml() {
        let error = read("a.json", &format!("[{}1]", "1,".repeat(200_000))).expect_err("too many");
        assert!(error.message.contains("too many values"), "{error}");
    }
}
