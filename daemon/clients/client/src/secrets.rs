//! References to secrets in the options of a handler file: `routing-key: ${DB_KEY}`.
//!
//! A file gives only a name. Whoever reads the folder decides what each name stands for, through
//! variables with a prefix. So a folder cannot reach any other variable, or choose a file.

use alert::{HandlerSpec, InvalidSpec, MAX_SPEC_BYTES};
use serde_json::Value as Json;

use crate::text_file;

/// The start of the names of all variables that hold secrets.
const PREFIX: &str = "KAPACITOR_SECRET_";

/// Reads a secret from its variable, or from the file that the variable with `_FILE` names.
///
/// # Errors
/// If the secret is missing or empty, or its file cannot be read.
pub fn read(name: &str, environment: impl Fn(&str) -> Option<String>) -> Result<String, String> {
    let variable = format!("{PREFIX}{name}");
    // CI systems set a secret that they do not have to the empty string.
    let lookup = |variable: &str| environment(variable).filter(|value| !value.is_empty());
    let value = match (lookup(&variable), lookup(&format!("{variable}_FILE"))) {
        (Some(value), _) => value,
        // On Windows, `echo key > file` writes a space after the key.
        (None, Some(file)) => text_file::read(file, text_file::MAX_BYTES)
            .map(|text| text.trim_end().to_owned())
            .map_err(|error| format!("failed to read the file in {variable}_FILE: {error}"))?,
        (None, None) => String::new(),
    };
    // A variable may have been filled from a file, with its mark.
    match value.trim_start_matches(model::BYTE_ORDER_MARK).trim_end_matches(['\r', '\n']) {
        "" => Err(format!(
            "the secret {name} is missing or empty: set {variable} or {variable}_FILE, or write \
             $${{{name}}} for the literal text"
        )),
        value => Ok(value.to_owned()),
    }
}

/// Replaces the references in the options, and marks their values as secrets.
///
/// # Errors
/// If `lookup` fails, or the values together exceed the size of a spec. The error names the option.
/// Earlier references have been replaced by then.
pub fn fill(
    spec: &mut HandlerSpec,
    mut lookup: impl FnMut(&str) -> Result<String, String>,
) -> Result<(), String> {
    // Many references to a long value would multiply the size of a request.
    let mut bytes = 0;
    let mut lookup = |name: &str| {
        let value = lookup(name)?;
        bytes += value.len();
        if bytes > MAX_SPEC_BYTES { Err(InvalidSpec::TooLarge.to_string()) } else { Ok(value) }
    };
    for (option, value) in &mut spec.options {
        for text in strings(value) {
            let mut used = Vec::new();
            let expanded =
                expand(text, |name| lookup(name).inspect(|value| used.push(value.clone())));
            *text = expanded.map_err(|error| format!("option {option}: {error}"))?;
            if !used.is_empty() {
                spec.secrets.extend(used);
                spec.secrets.push(text.clone());
            }
        }
    }
    spec.secrets.dedup();
    Ok(())
}

/// Escapes all that [`fill`] would take for a reference.
pub fn escape(options: &mut Json) {
    for text in strings(options) {
        *text = text.replace("${", "$${");
    }
}

/// All strings in the value of an option.
pub fn strings(value: &mut Json) -> Vec<&mut String> {
    match value {
        Json::String(text) => vec![text],
        Json::Array(items) => items.iter_mut().flat_map(strings).collect(),
        Json::Object(fields) => fields.values_mut().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}

fn expand(
    mut text: &str,
    mut lookup: impl FnMut(&str) -> Result<String, String>,
) -> Result<String, String> {
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    };
    let mut expanded = String::new();
    while let Some((before, after)) = text.split_once("${") {
        // `${{` is a dollar sign before the action of a template.
        if before.ends_with('$') || after.starts_with('{') {
            expanded.extend([before.strip_suffix('$').unwrap_or(before), "${"]);
            text = after;
            continue;
        }
        let (name, rest) = after.split_once('}').filter(|(name, _)| is_name(name)).ok_or(
            "a secret is written as ${NAME}, using letters, digits and _; write $${ for a literal \
             ${",
        )?;
        expanded.push_str(before);
        expanded.push_str(&lookup(name)?);
        text = rest;
    }
    Ok(expanded + text)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_reference_reads_only_variables_with_the_prefix() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, "\u{feff}sesame2 \r\n \r\n").expect("written");
        let environment = |variable: &str| match variable {
            "KAPACITOR_SECRET_A" | "HOME" => Some("\u{feff}sesame".to_owned()),
            "KAPACITOR_SECRET_B_FILE" => Some(file.path().display().to_string()),
            "KAPACITOR_SECRET_EMPTY" => Some(String::new()),
            "KAPACITOR_SECRET_HUGE" => Some("x".repeat(40_000)),
            "KAPACITOR_SECRET_NESTED" => Some("${A}".to_owned()),
            _ => None,
        };
        for (text, expected) in [
            ("${A}", Ok("sesame")),
            ("Bearer ${A}:${B}!", Ok("Bearer sesame:sesame2!")),
            ("${NESTED}", Ok("${A}")),
            ("$${A} $A ${{ .ID }}", Ok("${A} $A ${{ .ID }}")),
            ("${HOME}", Err("set KAPACITOR_SECRET_HOME or")),
            ("${EMPTY}", Err("missing or empty")),
            ("${HUGE}${HUGE}", Err("too large")),
            ("${../key}", Err("is written as")),
            ("${A", Err("is written as")),
        ] {
            let mut spec = HandlerSpec::default();
            spec.options.insert("headers".into(), json!({"a": [text]}));
            match (fill(&mut spec, |name| read(name, environment)), expected) {
                (Ok(()), Ok(value)) => assert_eq!(spec.options["headers"]["a"][0], value),
                (Err(error), Err(part)) => assert!(error.contains(part), "{text}: {error}"),
                (result, _) => panic!("{text}: {result:?}"),
            }
            assert!(!spec.public_options().to_string().contains("sesame"), "{text}");

            let mut escaped = json!(text);
            escape(&mut escaped);
            let restored = expand(escaped.as_str().expect("a string"), |name| Err(name.into()));
            assert_eq!(restored.as_deref(), Ok(text));
        }
    }
}
