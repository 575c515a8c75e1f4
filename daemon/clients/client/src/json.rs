//! Parses JSON files, within the same limits as YAML files.

use serde::de::DeserializeOwned;

use crate::SyntaxError;
use crate::yaml::{Limit, SEPARATORS, VALUE_BYTES};

pub(crate) fn parse<T: DeserializeOwned>(text: &str, limit: Limit) -> Result<T, SyntaxError> {
    limit.check(text, "JSON")?;
    serde_json::from_str(text).map_err(|error| SyntaxError::from_json(text, &error))
}

/// Checks the limits, and estimates the size of the values in bytes.
pub(crate) fn expanded_size(text: &str, limit: Limit) -> Result<usize, SyntaxError> {
    limit.check(text, "JSON")?;
    Ok(text.len() + text.matches(SEPARATORS).count() * VALUE_BYTES)
}
