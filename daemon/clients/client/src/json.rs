//! Parses JSON files, within the same limits as YAML files.

use serde::de::{DeserializeOwned, DeserializeSeed as _};

use crate::yaml::{Limit, SEPARATORS, VALUE_BYTES};
use crate::{SyntaxError, repeated_key};

pub(crate) fn parse<T: DeserializeOwned>(text: &str, limit: Limit) -> Result<T, SyntaxError> {
    limit.check(text, "JSON")?;
    let locate = |error: serde_json::Error| SyntaxError::from_json(text, &error);
    repeated_key::check(|search| {
        search.deserialize(&mut serde_json::Deserializer::from_str(text)).map_err(locate)
    })?;
    serde_json::from_str(text).map_err(locate)
}

/// Checks the limits, and estimates the size of the values in bytes.
pub(crate) fn expanded_size(text: &str, limit: Limit) -> Result<usize, SyntaxError> {
    limit.check(text, "JSON")?;
    Ok(text.len() + text.matches(SEPARATORS).count() * VALUE_BYTES)
}
