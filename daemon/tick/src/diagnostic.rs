//! Errors in scripts, with their positions.

use std::fmt::Display;

use crate::ast::Pos;

/// An error in a script.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Diagnostic {
    /// The complete message. It includes the position if Kapacitor's message does.
    pub message: String,
    /// Counted from 1; 0 if the error has no position.
    pub line: u32,
    /// In bytes, counted from 1; 0 if the error has no position.
    pub column: u32,
}

impl Diagnostic {
    /// An error whose message does not mention `pos`.
    pub(crate) fn new(pos: Pos, message: impl Display) -> Self {
        Self { message: message.to_string(), line: pos.line, column: pos.column }
    }

    /// An error whose message starts with the position: `line 1 char 7: …`.
    pub(crate) fn at(pos: Pos, message: impl Display) -> Self {
        Self::new(pos, format!("{pos}: {message}"))
    }

    /// Appends a suggested fix.
    pub(crate) fn with_hint(self, hint: impl Display) -> Self {
        Self { message: format!("{} ({hint})", self.message.trim_end()), ..self }
    }
}
