//! TICKscript: lex, parse, format, evaluate scripts into nodes, type-check and evaluate lambdas.
//!
//! Layer 1. Imports `model`. This crate does not know what nodes do: the engine describes them as
//! data ([`Description`]) and creates them behind [`Builder`]. No input causes a panic or a stack
//! overflow: [`ast::MAX_DEPTH`] bounds every tree.
//!
//! The stages of a script:
//! - [`parse`] returns the tree ([`ast`]) or a [`Diagnostic`]; [`format()`] prints it in
//!   Kapacitor's style;
//! - [`ast::Program`] reports `dbrps`, `task_type`, `declared_vars` and `udfs` without evaluating;
//! - [`evaluate()`] runs it once against a [`Builder`], with the user's [`Var`]s;
//! - [`lambda`] compiles the lambdas of the nodes, and evaluates them for each point.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod ast;
mod builder;
mod diagnostic;
mod evaluate;
mod format;
pub mod lambda;
mod lexer;
pub mod limit;
mod parser;
mod pattern;
mod promql_advice;
mod script_facts;
mod time_operands;
mod value;

#[cfg(test)]
mod tests;

pub use ast::Lambda;
pub use builder::{ArgType, Builder, CallError, Description, Shape, Signature};
pub use diagnostic::Diagnostic;
pub use evaluate::{Inputs, evaluate};
pub use format::{format, format_file};
pub use parser::{parse, parse_lambda, parse_lambda_within};
pub use pattern::{Pattern, regex_in_rust};
pub use script_facts::{TaskType, unknown_var};
pub use value::{NodeRef, Value, Var, VarType};
