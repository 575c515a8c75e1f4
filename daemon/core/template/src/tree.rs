//! The syntax tree of a template.

use std::collections::BTreeMap;

use crate::Value;
use crate::func::Function;

#[derive(Clone)]
pub(crate) struct Tree {
    pub(crate) main: Vec<Node>,
    /// The bodies of `define` and `block`, by name.
    pub(crate) defined: BTreeMap<Box<str>, Vec<Node>>,
}

#[derive(Clone)]
pub(crate) enum Node {
    Text(Box<str>),
    /// A pipeline whose value is printed unless it sets a variable.
    Action(Pipeline),
    If(Branch),
    With(Branch),
    Range(Branch),
    Call(TemplateCall),
    Break,
    Continue,
}

/// `if`, `with` or `range`. An `else if` is a branch inside `otherwise`.
#[derive(Clone)]
pub(crate) struct Branch {
    pub(crate) pipeline: Pipeline,
    pub(crate) body: Vec<Node>,
    pub(crate) otherwise: Vec<Node>,
}

/// `{{template "name" pipeline}}`
#[derive(Clone)]
pub(crate) struct TemplateCall {
    /// Byte offset of the name.
    pub(crate) at: usize,
    /// The call as errors quote it.
    pub(crate) label: Box<str>,
    pub(crate) name: Box<str>,
    pub(crate) argument: Option<Pipeline>,
}

#[derive(Clone)]
pub(crate) struct Pipeline {
    pub(crate) span: Span,
    pub(crate) variables: Vec<Box<str>>,
    /// True for `=`, false for `:=`.
    pub(crate) assigns: bool,
    /// Each command is a term followed by its arguments.
    pub(crate) commands: Vec<Vec<Term>>,
}

/// An operand and the fields that follow it: `$x.a.b`. The operand of `.a.b` is the dot.
#[derive(Clone)]
pub(crate) struct Term {
    pub(crate) span: Span,
    pub(crate) operand: Operand,
    pub(crate) fields: Vec<Box<str>>,
}

#[derive(Clone)]
pub(crate) enum Operand {
    Dot,
    /// An integer or character literal.
    Int(i64),
    /// Any other literal.
    Literal(Value),
    Function(&'static Function),
    Variable(Box<str>),
    Pipeline(Pipeline),
}

/// Byte offsets into the source: an error reports the position `at` and quotes `start..end`.
#[derive(Clone, Copy)]
pub(crate) struct Span {
    pub(crate) at: usize,
    pub(crate) start: usize,
    pub(crate) end: usize,
}
