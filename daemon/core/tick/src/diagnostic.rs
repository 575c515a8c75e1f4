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
    /// For an error of the parser: what is wrong, without the position and the text around it.
    pub syntax_error: Option<Box<str>>,
}

impl Diagnostic {
    /// An error whose message does not mention `pos`.
    pub(crate) fn new(Pos { line, column }: Pos, message: impl Display) -> Self {
        Self { message: message.to_string(), line, column, syntax_error: None }
    }

    /// An error of the parser whose message quotes nothing.
    pub(crate) fn syntax(pos: Pos, error: impl Display) -> Self {
        let syntax_error = Some(error.to_string().into());
        Self { syntax_error, ..Self::new(pos, format!("parser: {error}")) }
    }

    /// An error whose message starts with the position: `line 1 char 7: …`.
    pub(crate) fn at(pos: Pos, message: impl Display) -> Self {
        Self::new(pos, format!("{pos}: {message}"))
    }

    /// The message for a place that shows the position by itself.
    pub fn without_position(&self) -> &str {
        let position = Pos { line: self.line, column: self.column };
        self.message.trim_start_matches(&format!("{position}: "))
    }

    /// Appends a suggested fix.
    pub(crate) fn with_hint(self, hint: impl Display) -> Self {
        Self { message: format!("{} ({hint})", self.message.trim_end()), ..self }
    }
}
