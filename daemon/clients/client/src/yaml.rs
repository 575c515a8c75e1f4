//! The only way to parse YAML, so that a small text can't use up the memory or the CPU.
//!
//! serde_yaml loads a whole document before it checks the depth, and doesn't limit how much text
//! aliases repeat. So the text is checked first, then measured without building any values, and
//! only then parsed.

mod brackets;
mod expansion;

#[cfg(test)]
mod tests;

use model::BYTE_ORDER_MARK;
use serde::Deserialize;
use serde::de::{DeserializeOwned, DeserializeSeed as _};
use serde_yaml::Deserializer;

use crate::{SyntaxError, repeated_key};

/// Every value but the first needs one of these characters.
pub(crate) const SEPARATORS: [char; 6] = [',', ':', '-', '?', '[', '{'];

/// The characters that end a line for the parser, which reads YAML 1.1.
const LINE_BREAKS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

/// What each value counts towards the size of a text, in addition to its characters.
pub(crate) const VALUE_BYTES: usize = 8;

/// A text may have one separator for this many bytes of its size limit.
const BYTES_PER_SEPARATOR: usize = 32;

/// The most brackets that may be open at once. The parser's time for each value grows with their
/// number. This is above its own limit of 128 levels, because brackets in strings may count too.
const MAX_OPEN_BRACKETS: usize = 500;

/// The size limit of a text, before and after its aliases are expanded.
#[derive(Clone, Copy, Debug)]
pub enum Limit {
    /// For one task, handler or var, which may come from a request.
    Definition,
    /// For local files with many entries, such as tests, Kubernetes resources or `sideload` data.
    File,
}

impl Limit {
    fn bytes(self) -> usize {
        match self {
            Self::Definition => 4 << 20,
            Self::File => 64 << 20,
        }
    }

    /// Checks the length of a text and its number of values. Errors call it `format`.
    pub(crate) fn check(self, text: &str, format: &str) -> Result<(), SyntaxError> {
        let max_bytes = self.bytes();
        let max_separators = max_bytes / BYTES_PER_SEPARATOR;
        if text.len() > max_bytes {
            return Err(SyntaxError::whole(format!(
                "the {format} is larger than {max_bytes} bytes"
            )));
        }
        if text.matches(SEPARATORS).count() > max_separators {
            return Err(SyntaxError::whole(format!(
                "the {format} has too many values: the limit is about {max_separators}"
            )));
        }
        Ok(())
    }
}

/// Parses a single document.
///
/// # Errors
/// If the text is not a valid `T`, repeats a key, is too large, is nested too deeply or expands
/// too much.
pub fn parse<T: DeserializeOwned>(text: &str, limit: Limit) -> Result<T, SyntaxError> {
    check(text, limit)?;
    Ok(serde_yaml::from_str(text)?)
}

/// Parses all documents of a text.
///
/// # Errors
/// Those of [`parse`].
pub fn parse_all(text: &str, limit: Limit) -> Result<Vec<serde_yaml::Value>, SyntaxError> {
    check(text, limit)?;
    let documents = Deserializer::from_str(text).map(serde_yaml::Value::deserialize);
    Ok(documents.collect::<Result<_, _>>()?)
}

fn check(text: &str, limit: Limit) -> Result<(), SyntaxError> {
    expanded_size(text, limit)?;
    repeated_key::check(|search| {
        for document in Deserializer::from_str(text) {
            search.deserialize(document)?;
        }
        Ok(())
    })
}

/// Checks all limits, and returns the size of the values in bytes, with aliases expanded.
pub(crate) fn expanded_size(text: &str, limit: Limit) -> Result<usize, SyntaxError> {
    limit.check(text, "YAML")?;
    if brackets::max_open(text) > MAX_OPEN_BRACKETS {
        return Err(SyntaxError::whole(format!(
            "the YAML is nested too deeply: over {MAX_OPEN_BRACKETS} brackets are open at once"
        )));
    }
    // The parser copies the directive's prefix into every tag that uses it.
    let mut lines = text.split(LINE_BREAKS);
    if lines.any(|line| line.trim_start_matches(BYTE_ORDER_MARK).starts_with("%TAG")) {
        return Err(SyntaxError::whole("%TAG directives are not supported"));
    }

    Ok(expansion::measure(text, limit.bytes())?)
}
