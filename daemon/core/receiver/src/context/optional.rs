//! Leaves the empty parts out of a request. Services tell a missing part from an empty one: Discord
//! uses its default for the first, and rejects the whole message for the second.

use serde_json::Value;

/// Removes the members of an object, or the elements of a list, that are null, blank, `[]` or `{}`.
/// It doesn't descend, so an alert's own data stays as it is.
pub(crate) fn without_empty(mut parts: Value) -> Value {
    match &mut parts {
        Value::Object(members) => members.retain(|_, member| !is_empty(member)),
        Value::Array(elements) => elements.retain(|element| !is_empty(element)),
        _ => {}
    }
    parts
}

pub(crate) fn is_empty(part: &Value) -> bool {
    match part {
        Value::Null => true,
        Value::String(text) => is_blank(text),
        Value::Array(elements) => elements.is_empty(),
        Value::Object(members) => members.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

/// A template that prints nothing often leaves a space or a line break.
pub(crate) fn is_blank(text: &str) -> bool {
    text.trim().is_empty()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn zero_false_and_nested_data_are_kept() {
        let parts = json!({"a": 0, "b": false, "c": [""], "d": " \n", "e": null, "f": [], "g": {}});
        assert_eq!(super::without_empty(parts), json!({"a": 0, "b": false, "c": [""]}));
    }
}
