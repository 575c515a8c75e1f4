//! Prints the tree in Kapacitor's style. Repeated formatting converges, and changes only line
//! breaks.

mod file;

use std::fmt;

pub use self::file::format_file;
use crate::Diagnostic;
use crate::ast::{
    Call, ChainOp, Comment, Expr, ExprKind, Lambda, Link, LinkTarget, Statement, StatementKind,
};

/// Spaces per level of indentation.
const STEP: usize = 4;

/// Approximate length of an [`excerpt`] in bytes. It is limited because the excerpts of nested
/// calls repeat each other.
const EXCERPT_BYTES: usize = 1_000;

/// Formats a script like `tickfmt`.
///
/// # Errors
/// If the script does not [`parse`](crate::parse).
pub fn format(script: &str) -> Result<String, Diagnostic> {
    let mut printer = Printer { out: String::new(), limit: usize::MAX };
    for (i, statement) in crate::parse(script)?.statements.iter().enumerate() {
        printer.push(&[if i > 0 { "\n" } else { "" }]);
        printer.statement(statement);
        printer.push(&["\n"]);
    }
    Ok(printer.out)
}

/// The start of an expression on one line, for error messages.
pub(crate) fn excerpt(expr: &Expr) -> String {
    print(expr, EXCERPT_BYTES).lines().map(str::trim).collect::<Vec<_>>().join(" ")
}

fn print(expr: &Expr, limit: usize) -> String {
    let mut printer = Printer { out: String::new(), limit };
    printer.expr(expr, 0, true);
    printer.out
}

/// The expression without `lambda:`, as the API shows lambda vars.
impl fmt::Display for Lambda {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&print(&self.expr, usize::MAX))
    }
}

/// In each method, `indent` is the indentation of new lines, and `fresh` is true if the output is
/// at the start of a line that is not yet indented.
struct Printer {
    out: String,
    /// Output beyond this many bytes may be omitted.
    limit: usize,
}

impl Printer {
    fn push(&mut self, parts: &[&str]) {
        self.out.extend(parts.iter().map(|part| &part[..part.floor_char_boundary(self.limit)]));
    }

    fn indent(&mut self, indent: usize, fresh: bool) {
        self.push(&[&" ".repeat(if fresh { indent } else { 0 })]);
    }

    /// Prints a comment on separate lines, and returns the new value of `fresh`.
    fn comment(&mut self, comment: Option<&Comment>, indent: usize, fresh: bool) -> bool {
        for (i, block) in comment.iter().flat_map(|comment| &comment.blocks).enumerate() {
            self.push(&[if i > 0 || !fresh { "\n" } else { "" }]);
            for line in block {
                self.indent(indent, true);
                self.push(&[if line.is_empty() { "//" } else { "// " }, line, "\n"]);
            }
        }
        fresh || comment.is_some()
    }

    fn statement(&mut self, statement: &Statement) {
        self.comment(statement.comment.as_deref(), 0, true);
        match &statement.kind {
            StatementKind::Declaration { name, value } => {
                self.push(&["var ", &name.name, " = "]);
                self.expr(value, 0, false);
            }
            StatementKind::TypeDeclaration { name, kind } => {
                self.push(&["var ", &name.name, " ", &kind.name]);
            }
            StatementKind::Dbrp { database, retention_policy } => {
                self.push(&["dbrp "]);
                self.quoted(database, "\"");
                self.push(&["."]);
                self.quoted(retention_policy, "\"");
            }
            StatementKind::Expression(expr) => self.expr(expr, 0, true),
            StatementKind::Trailing => {}
        }
    }

    fn expr(&mut self, expr: &Expr, indent: usize, fresh: bool) {
        if self.out.len() > self.limit {
            return;
        }
        let fresh = self.comment(expr.comment.as_deref(), indent, fresh);
        if expr.parens {
            self.indent(indent, fresh);
            self.push(&["("]);
            self.bare(&expr.kind, indent + STEP, false);
            self.push(&[")"]);
        } else {
            self.bare(&expr.kind, indent, fresh);
        }
    }

    /// Prints an expression without its comment and parentheses.
    fn bare(&mut self, kind: &ExprKind, indent: usize, fresh: bool) {
        // These start with a subexpression, which may print a comment before it indents.
        let delegates = matches!(kind, ExprKind::Binary { .. } | ExprKind::Chain { .. });
        self.indent(indent, fresh && !delegates);
        match kind {
            ExprKind::Int { value, octal: true } => self.push(&[&format!("0{value:o}")]),
            ExprKind::Int { value, .. } => self.push(&[&value.to_string()]),
            ExprKind::Float(value) => {
                self.push(&[&value.to_string(), if value.fract() == 0.0 { ".0" } else { "" }]);
            }
            ExprKind::String { value, raw: true } => self.push(&["'''", value, "'''"]),
            ExprKind::String { value, .. } => self.quoted(value, "'"),
            ExprKind::Bool(value) => self.push(&[if *value { "TRUE" } else { "FALSE" }]),
            ExprKind::Duration { literal: text, .. } | ExprKind::Identifier(text) => {
                self.push(&[text]);
            }
            ExprKind::Regex(pattern) => self.quoted(pattern.source(), "/"),
            ExprKind::Star => self.push(&["*"]),
            ExprKind::Reference(name) => self.quoted(name, "\""),
            ExprKind::Unary { op, operand } => {
                self.push(&[op.as_ref()]);
                self.expr(operand, indent, false);
            }
            ExprKind::Binary { op, left, right, multi_line } => {
                self.expr(left, indent, fresh);
                self.push(&[" ", op.symbol(), if *multi_line { "\n" } else { " " }]);
                self.expr(right, indent, *multi_line);
            }
            ExprKind::Call(call) => self.call(call, indent),
            ExprKind::List(items) => {
                self.push(&["["]);
                self.items(items, indent, false);
                self.push(&["]"]);
            }
            ExprKind::Lambda(inner) => {
                self.push(&["lambda: "]);
                self.expr(inner, indent, false);
            }
            ExprKind::Chain { head, links } => {
                self.expr(head, indent, fresh);
                for link in links {
                    self.link(link, indent);
                }
            }
        }
    }

    fn quoted(&mut self, text: &str, quote: &str) {
        let text = &text[..text.floor_char_boundary(self.limit)];
        self.push(&[quote, &text.replace(quote, &format!("\\{quote}")), quote]);
    }

    fn link(&mut self, link: &Link, indent: usize) {
        let indent = indent + if link.op == ChainOp::Property { 2 * STEP } else { STEP };
        self.push(&["\n"]);
        self.comment(link.comment.as_deref(), indent, true);
        self.indent(indent, true);
        self.push(&[link.op.as_ref()]);
        match &link.target {
            LinkTarget::Call(call) => self.call(call, indent),
            LinkTarget::Name(name) => self.push(&[name]),
        }
    }

    fn call(&mut self, call: &Call, indent: usize) {
        let newline = if call.multi_line { "\n" } else { "" };
        self.push(&[&call.name, "(", newline]);
        self.items(&call.args, indent + STEP, call.multi_line);
        self.push(&[newline]);
        self.indent(indent, call.multi_line);
        self.push(&[")"]);
    }

    fn items(&mut self, items: &[Expr], indent: usize, multi_line: bool) {
        for (i, item) in items.iter().enumerate() {
            if i > 0 {
                self.push(&[if multi_line { ",\n" } else { ", " }]);
            }
            self.expr(item, indent, multi_line);
        }
    }
}
