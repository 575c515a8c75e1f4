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
use serde::de::{DeserializeOwned, DeserializeSeed as _, IgnoredAny};
use serde_yaml::Deserializer;

use crate::{Position, SyntaxError, repeated_key};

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

/// Parses a single document. Empty ones don't count, such as the one after a final `---`.
///
/// # Errors
/// If the text is not a valid `T`, repeats a key, is too large, is nested too deeply or expands
/// too much.
pub fn parse<T: DeserializeOwned>(text: &str, limit: Limit) -> Result<T, SyntaxError> {
    check(text, limit)?;
    let mut filled = Vec::new();
    for (index, document) in Deserializer::from_str(text).enumerate() {
        if Option::<IgnoredAny>::deserialize(document)?.is_some() {
            filled.push(index);
        }
    }
    if filled.len() > 1 {
        return Err(SyntaxError::whole(
            "the file has several YAML documents, separated by ---: use a file for each one",
        ));
    }

    let document = Deserializer::from_str(text).nth(filled.pop().unwrap_or(0));
    let document = document.ok_or_else(|| SyntaxError::whole("the YAML has no document"))?;
    Ok(T::deserialize(document)?)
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

    let explain = |error| explain_no_break_space(text, explain_tab(text, error));
    expansion::measure(text, limit.bytes()).map_err(|error| explain(error.into()))
}

/// Rewords a syntax error in a text that has a no-break space where YAML needs a space. Text that
/// is copied from a web page has them, and the parser only fails on a later line.
fn explain_no_break_space(text: &str, error: SyntaxError) -> SyntaxError {
    let is_misplaced = |&(offset, _): &(usize, &str)| {
        let before = text[..offset].rsplit('\n').next().unwrap_or_default();
        before.ends_with(':') || matches!(before.trim(), "" | "-")
    };
    let found = text.match_indices('\u{a0}').find(is_misplaced);
    let Some((offset, _)) = found.filter(|_| error.is_from_parser) else { return error };
    let line = text[..offset].split('\n').count();
    let column = text[..offset].chars().rev().take_while(|c| *c != '\n').count() + 1;
    let message =
        format!("found a no-break space at line {line} column {column}: use an ordinary space");
    let position = Some(Position { offset, line, column });
    SyntaxError { message, position, is_from_parser: false }
}

/// Rewords an error that a tab has caused. The parser only calls it a character that can't start
/// any token, and an editor doesn't show it.
fn explain_tab(text: &str, error: SyntaxError) -> SyntaxError {
    let is_tab = |at: &Position| text.as_bytes().get(at.offset) == Some(&b'\t');
    let Some(Position { line, column, .. }) = error.position.filter(is_tab) else { return error };
    let message = format!("found a tab at line {line} column {column}: indent YAML with spaces");
    SyntaxError { message, is_from_parser: false, ..error }
}
