//! The spec of a KapacitorHandler, as JSON. The operator and `kapacitor check` read and check it
//! alike. Each error names its field, as in `spec.options`.

use std::sync::Arc;

use alert::{HandlerSpec, Placeholder, refuse_placeholders};
use notify::{Handler, HandlerError};
use receiver::KindError;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::definition::InvalidDefinition;
use crate::handler_values;

/// Maximum number of values from Secrets in one handler.
const MAX_SECRETS: usize = 16;

/// A key of a Secret that holds the value of an option.
#[derive(Debug, Deserialize)]
pub struct SecretKey {
    pub name: String,
    pub key: String,
}

/// Converts a spec to the form of the API. `read` returns the value for each `secretKeyRef`.
///
/// # Errors
/// If a `secretKeyRef` or the `match` has the wrong shape.
pub fn convert(
    spec: &Json,
    id: &str,
    read: &mut dyn FnMut(SecretKey) -> String,
) -> Result<HandlerSpec, InvalidDefinition> {
    let mut options = spec["options"].as_object().cloned().unwrap_or_default();
    for (name, value) in &mut options {
        insert_secrets(value, &spec["secretName"], read).ok_or_else(|| {
            let text = "invalid secretKeyRef: expected {name: NAME, key: KEY}";
            InvalidDefinition::key("options", format!("spec.options.{name}: {text}"))
        })?;
    }
    let matching = Option::deserialize(&spec["match"])
        .map_err(|error| InvalidDefinition::key("match", format!("spec.{error}")))?;
    let mut handler = HandlerSpec {
        id: id.to_owned(),
        topic: spec["topic"].as_str().unwrap_or_default().to_owned(),
        kind: spec["kind"].as_str().unwrap_or_default().to_owned(),
        options,
        matching: matching.unwrap_or_default(),
        notify: spec["notify"].as_object().cloned(),
        ..HandlerSpec::default()
    };
    handler_values::convert(&mut handler);
    Ok(handler)
}

/// Returns the Secrets that a spec needs.
///
/// # Errors
/// The first mistake in the spec, with the key that it is in, if that is known. Values from Secrets
/// are not checked.
pub fn check(spec: &Json) -> Result<Vec<SecretKey>, InvalidDefinition> {
    let invalid = |key, text: String| Err(InvalidDefinition::key(key, text));
    let mut secrets = Vec::new();
    let spec = convert(spec, "handler", &mut |reference| {
        secrets.push(reference);
        "secret".to_owned()
    })?;
    let kind = &*spec.kind;
    if !secrets.is_empty() && matches!(kind, "publish" | "aggregate") {
        let text = format!(
            "spec.options of {kind} cannot come from Secrets, because topic names are not kept \
             secret"
        );
        return invalid("options", text);
    }
    if secrets.len() > MAX_SECRETS {
        let text = format!("spec.options has more than {MAX_SECRETS} values from Secrets");
        return invalid("options", text);
    }
    spec.validate().map_err(|error| InvalidDefinition::whole(format!("spec: {error}")))?;
    if let Err(Placeholder::Reference(option)) = refuse_placeholders(kind, &spec.options) {
        let text = "contains ${NAME}, which is not expanded in resources: use secretKeyRef";
        return invalid("options", format!("spec.options.{option} {text}"));
    }

    match Handler::compile(Arc::new(spec)) {
        Ok(_) => Ok(secrets),
        // The cause may be the placeholder for a Secret. Members check the real value.
        Err(HandlerError::Kind(KindError::Value(_))) if !secrets.is_empty() => Ok(secrets),
        Err(error @ HandlerError::Kind(KindError::Unknown(_))) => {
            invalid("kind", format!("spec.kind: {error}"))
        }
        Err(HandlerError::Kind(ref error @ KindError::Options { ref option, .. })) => {
            Err(InvalidDefinition::option(option, format!("spec.options: {error}")))
        }
        Err(error @ (HandlerError::Match(_) | HandlerError::Matcher(_))) => {
            invalid("match", format!("spec.match: {error}"))
        }
        // Its text begins with the name of its field.
        Err(error @ HandlerError::Policy(_)) => invalid("notify", format!("spec.{error}")),
        Err(error) => invalid("options", format!("spec.options: {error}")),
    }
}

/// `secret` is the name for references that have none. Returns `None` if a reference is invalid.
fn insert_secrets(
    value: &mut Json,
    secret: &Json,
    read: &mut dyn FnMut(SecretKey) -> String,
) -> Option<()> {
    if let Some(reference) = value.get_mut("secretKeyRef") {
        reference.as_object_mut()?.entry("name").or_insert_with(|| secret.clone());
        let reference = SecretKey::deserialize(&*reference).ok()?;
        // The name becomes part of a URL, and no schema has checked it.
        let is_plain = |c: char| c.is_ascii_alphanumeric();
        let is_valid = reference.name.starts_with(is_plain)
            && reference.name.chars().all(|c| is_plain(c) || c == '-' || c == '.');
        *value = is_valid.then(|| read(reference))?.into();
    }
    match value {
        Json::Object(fields) => {
            fields.values_mut().try_for_each(|value| insert_secrets(value, secret, read))
        }
        Json::Array(items) => {
            items.iter_mut().try_for_each(|item| insert_secrets(item, secret, read))
        }
        _ => Some(()),
    }
}
