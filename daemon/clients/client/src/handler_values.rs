//! Gives the values in a handler's file the types that its options expect.
//!
//! Kapacitor 1.8 reads YAML 1.1, in which `yes` is a boolean and `0640` is a number. Our parser
//! leaves both as strings, which is right for an option such as `channel: no`. An ID that has
//! only digits is a number in any version of YAML.
//!
//! Values are converted before a handler is stored, so that members of any release can read it.

use alert::HandlerSpec;
use receiver::{Form, KINDS, Parameter};
use serde_json::Value as Json;

/// Leaves all other values as they are, even invalid ones.
pub fn convert(spec: &mut HandlerSpec) {
    let kind = KINDS.iter().find(|kind| kind.name == spec.kind);
    let parameters = kind.map_or(&[][..], |kind| kind.options);
    for (name, value) in &mut spec.options {
        let parameter = parameters.iter().find(|known| known.name.eq_ignore_ascii_case(name));
        if let Some(converted) = parameter.and_then(|parameter| for_option(parameter, value)) {
            *value = converted;
        }
    }

    if let Some(value) = spec.notify.as_mut().and_then(|block| block.get_mut("fallback"))
        && let Some(converted) = boolean(value)
    {
        *value = converted;
    }
}

fn for_option(parameter: &Parameter, value: &Json) -> Option<Json> {
    match parameter.form {
        Form::Bool => boolean(value),
        Form::Int => octal(value),
        // Other options need quotes, because a number forgets how it was written, as in `+4930`.
        Form::Text | Form::Template if parameter.is_destination => {
            value.as_i64().map(|id| id.to_string().into())
        }
        _ => None,
    }
}

fn boolean(value: &Json) -> Option<Json> {
    model::yaml_boolean(value.as_str()?).map(Json::from)
}

fn octal(value: &Json) -> Option<Json> {
    let digits = value.as_str()?.strip_prefix('0')?;
    u32::from_str_radix(digits, 8).ok().map(Json::from)
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;

    use notify::Handler;
    use serde_json::json;

    use super::*;
    use crate::folder::parse_handler;

    /// Parses a handler, and checks that it's valid.
    fn parse(kind: &str, rest: &str) -> HandlerSpec {
        let text = format!("id: h\ntopic: t\nkind: {kind}\n{rest}");
        let (spec, _) = parse_handler(Path::new("h.yaml"), &text).expect(rest);
        Handler::compile(Arc::new(spec.clone())).expect(rest);
        spec
    }

    #[test]
    fn the_booleans_and_modes_of_yaml_1_1_work_where_they_are_expected() {
        let log = parse("log", "options: {path: /a.log, mode: 0640}");
        assert_eq!(log.options["mode"], json!(0o640));

        let chat = parse("telegram", "options: {disable-notification: yes, chat-id: no}");
        assert_eq!(chat.options["disable-notification"], json!(true));
        assert_eq!(chat.options["chat-id"], json!("no"));

        let fallback = parse("slack", "notify: {fallback: On}");
        assert_eq!(fallback.notify.expect("a block")["fallback"], json!(true));
    }

    #[test]
    fn a_numeric_id_needs_no_quotes() {
        let chat = parse("telegram", "options: {chat-id: -1001234567890}");
        assert_eq!(chat.options["chat-id"], json!("-1001234567890"));
    }
}
