//! Converts a var between the stored format, the plain value of a task file, and a field's text.

use client::vars;
use client::yaml::{self, Limit};
use serde_json::{Map, Value as Json};
use tick::{Var, VarType};

/// An empty field stands for the default, so the empty string is written like this.
const EMPTY: &str = "''";

pub(super) fn text(stored: &Json) -> String {
    match vars::plain(stored) {
        Json::String(text) if text.is_empty() => EMPTY.to_owned(),
        Json::String(text) => text,
        other => other.to_string(),
    }
}

/// `None` for a var that needs a value.
pub(super) fn default_text(declared: &Var) -> Option<String> {
    let stored = vars::to_json(&[(String::new(), declared.clone())].into(), false);
    declared.value.as_ref().map(|_| text(&stored[""]))
}

/// Returns the stored format.
pub(super) fn parse(name: &str, declared: &Var, text: &str) -> Result<Json, String> {
    let value = match declared.kind {
        _ if text == EMPTY => "".into(),
        VarType::String | VarType::Regex | VarType::Lambda => text.into(),
        VarType::List if !text.starts_with('[') => text.split(',').map(str::trim).collect(),
        _ => yaml::parse(text, Limit::Definition).unwrap_or_else(|_| Json::from(text)),
    };
    let given = Map::from_iter([(name.to_owned(), value)]);
    let typed = vars::with_types(&given, &[(name.to_owned(), declared.clone())].into());
    let stored = typed.and_then(|typed| vars::normalize(&typed));
    Ok(stored.map_err(|error| error.message)?[name].take())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_gets_the_declared_type_and_is_shown_again() {
        for (kind, typed, shown) in [
            (VarType::Float, "5", Some("5.0")),
            (VarType::Float, "high", None),
            (VarType::Bool, "TRUE", Some("true")),
            (VarType::Duration, "120s", Some("2m")),
            (VarType::Duration, "30", None),
            (VarType::String, "5", Some("5")),
            (VarType::String, "''", Some("''")),
            (VarType::Lambda, r#""up""#, Some(r#""up""#)),
            (VarType::List, "host, *", Some(r#"["host","*"]"#)),
            (VarType::List, r#"["a,b"]"#, Some(r#"["a,b"]"#)),
        ] {
            let declared = Var { kind, value: None, description: String::new() };
            let stored = parse("x", &declared, typed).ok();
            assert_eq!(stored.as_ref().map(text).as_deref(), shown, "{typed}");
        }
    }
}
