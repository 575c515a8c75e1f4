//! An error in a YAML or JSON text, with its position.

use crate::definition::{InvalidDefinition, Place};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SyntaxError {
    /// Includes the position, if there is one.
    pub message: String,
    pub position: Option<Position>,
    /// True if the message is a parser's own. It may then quote a value, which may be a secret.
    pub is_from_parser: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// In bytes, from 0.
    pub offset: usize,
    /// Lines and columns count from 1.
    pub line: usize,
    pub column: usize,
}

impl SyntaxError {
    /// An error about the text as a whole.
    pub(crate) fn whole(message: impl Into<String>) -> Self {
        Self { message: message.into(), position: None, is_from_parser: false }
    }

    pub(crate) fn from_json(text: &str, error: &serde_json::Error) -> Self {
        let line = error.line();
        let column = error.column();
        let position = line.checked_sub(1).map(|lines_before| {
            let start: usize = text.split_inclusive('\n').take(lines_before).map(str::len).sum();
            Position { offset: start + column.saturating_sub(1), line, column }
        });
        Self { message: error.to_string(), position, is_from_parser: true }
    }
}

impl From<serde_yaml::Error> for SyntaxError {
    fn from(error: serde_yaml::Error) -> Self {
        let position = error.location().map(|at| Position {
            offset: at.index(),
            line: at.line(),
            column: at.column(),
        });
        Self { message: error.to_string(), position, is_from_parser: true }
    }
}

impl From<SyntaxError> for InvalidDefinition {
    fn from(SyntaxError { message, position, .. }: SyntaxError) -> Self {
        Self { message, place: position.map_or(Place::Whole, |at| Place::Offset(at.offset)) }
    }
}
