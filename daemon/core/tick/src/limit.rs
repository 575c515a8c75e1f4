//! Limits on the values that scripts, lambdas and `match` create, and on their string processing.
//!
//! If a limit is exceeded, `define` rejects the script, or the point or event fails with an error.

use std::cell::Cell;

use crate::Diagnostic;
use crate::ast::{Expr, ExprKind, Pos};
use crate::value::Value;

/// Maximum length of a string, in bytes.
pub const MAX_TEXT: usize = 1 << 20;

/// Maximum number of entries in a list, including those of nested lists.
const MAX_LIST: usize = 10_000;

const MAX_LIST_DEPTH: usize = 10;

/// Maximum total bytes of the values that a script computes, and of the strings that `eval` adds to
/// one point.
pub const MAX_TOGETHER: usize = 16 << 20;

/// Maximum number of expressions in a lambda. An inlined lambda var counts at each use, and a
/// string counts once for every [`PART`] bytes.
const MAX_LAMBDA_SIZE: usize = 20_000;

/// Maximum bytes that one evaluation of a lambda may read. A regex reads each byte once per state.
/// Without this limit, two strings of a megabyte can keep a member busy for minutes.
const MAX_WORK: usize = 16 << 20;

/// Maximum total bytes of the compiled regexes of a script, or of a task's vars.
pub const MAX_REGEXES: usize = 16 << 20;

/// The assumed size of an expression or list entry, in bytes.
const PART: usize = 64;

/// The number of bytes that an evaluation may still read.
#[derive(Debug)]
pub struct Work(Cell<usize>);

impl Default for Work {
    fn default() -> Self {
        Self::new(MAX_WORK)
    }
}

impl Work {
    pub fn new(bytes: usize) -> Self {
        Self(Cell::new(bytes))
    }

    pub(crate) fn left(&self) -> usize {
        self.0.get()
    }

    /// Counts bytes before they are read.
    pub(crate) fn spend(&self, bytes: usize) -> Result<(), String> {
        self.0.set(self.left().checked_sub(bytes).ok_or_else(Self::exhausted)?);
        Ok(())
    }

    #[cold]
    pub(crate) fn exhausted() -> String {
        "the expression processes too much text".to_owned()
    }
}

/// Rejects a string that is longer than [`MAX_TEXT`].
pub(crate) fn check_length(bytes: usize) -> Result<(), String> {
    if bytes <= MAX_TEXT {
        return Ok(());
    }
    Err(format!("the resulting string exceeds {} MiB", MAX_TEXT >> 20))
}

/// The remaining bytes of a size limit, and the error for exceeding it.
pub(crate) struct Budget {
    left: usize,
    error: String,
}

impl Budget {
    pub(crate) fn for_lambda() -> Self {
        let error = format!("lambda is larger than {MAX_LAMBDA_SIZE} expressions");
        Self { left: MAX_LAMBDA_SIZE * PART, error }
    }

    pub(crate) fn for_script() -> Self {
        let error = format!("the values in the script exceed {} MiB", MAX_TOGETHER >> 20);
        Self { left: MAX_TOGETHER, error }
    }

    fn spend(&mut self, bytes: usize, pos: Pos) -> Result<(), Diagnostic> {
        self.left = self.left.checked_sub(bytes).ok_or_else(|| Diagnostic::at(pos, &self.error))?;
        Ok(())
    }

    /// Charges the size of a value that was computed at `pos`.
    pub(crate) fn spend_value(&mut self, value: &Value, pos: Pos) -> Result<(), Diagnostic> {
        match value {
            Value::String(text) | Value::Reference(text) => self.spend(text.len(), pos),
            Value::Regex(pattern) => self.spend(pattern.source().len(), pos),
            Value::Lambda(lambda) => self.spend_expression(&lambda.expr, pos),
            Value::List(items) => {
                entries(items, 1).map_err(|text| Diagnostic::at(pos, text))?;
                self.spend(items.len() * PART, pos)?;
                items.iter().try_for_each(|item| self.spend_value(item, pos))
            }
            _ => Ok(()),
        }
    }

    /// Charges the size of an expression and its subexpressions.
    pub(crate) fn spend_expression(&mut self, expr: &Expr, pos: Pos) -> Result<(), Diagnostic> {
        expr.walk().try_for_each(|expr| match &expr.kind {
            ExprKind::String { value, .. } => self.spend(PART + value.len(), pos),
            _ => self.spend(PART, pos),
        })
    }
}

/// Counts the entries of a list, including those of nested lists.
fn entries(items: &[Value], depth: usize) -> Result<usize, String> {
    if depth > MAX_LIST_DEPTH {
        return Err(format!("lists are nested too deeply; the limit is {MAX_LIST_DEPTH}"));
    }
    let mut sum = items.len();
    for item in items {
        if let Value::List(items) = item {
            sum += entries(items, depth + 1)?;
        }
    }
    if sum > MAX_LIST {
        return Err(format!("the list has more than {MAX_LIST} entries"));
    }
    Ok(sum)
}
