//! Compiles scripts without a member, and so without user-defined functions.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::definition::InvalidDefinition;
use client::overrides::{self, CompiledOverride, OVERRIDES, Override};
use engine::{Definition, Functions, Plan, TagMatcher};
use serde_json::{Map, Value as Json};
use tick::ast::Program;
use tick::{Diagnostic, Var};

pub(super) fn task(script: &str, vars: &BTreeMap<String, Var>) -> Result<Plan, Diagnostic> {
    build(script, vars, false)
}

/// Adds overrides, as people write them, to the `plain` plan that [`task`] has made of a script.
pub(super) fn with_overrides(
    program: &Program,
    plain: Plan,
    vars: &BTreeMap<String, Var>,
    overrides: &[Override],
) -> Result<Plan, InvalidDefinition> {
    if overrides.is_empty() {
        return Ok(plain);
    }
    let compiled = overrides::compile(&overrides::normalize(overrides, plain.vars())?)?;
    let compiled: Vec<_> = compiled.into_iter().map(for_engine).collect();
    let functions = &Functions::new();
    let task_type = plain.task_type();
    let definition = Definition { task_type, vars, template: false, functions, deadman: None };
    Plan::with_overrides(program, definition, &compiled)
        .map_err(|error| InvalidDefinition::key(OVERRIDES, error.to_string()))
}

fn for_engine(CompiledOverride { label, matchers, vars }: CompiledOverride) -> engine::Override {
    let matchers = matchers.into_iter().map(|(tag, matcher)| TagMatcher {
        tag,
        only_value: matcher.only_value().map(Into::into),
        accepts: Arc::new(move |value: &str| matcher.accepts(value)),
    });
    engine::Override { label, matchers: matchers.collect(), vars }
}

/// The vars of a template need no values.
pub(crate) fn template(script: &str) -> Result<Plan, Diagnostic> {
    build(script, &BTreeMap::new(), true)
}

/// Fails if a var is given that the script does not declare.
pub(super) fn check_var_names(
    program: &Program,
    given: &Map<String, Json>,
) -> Result<(), InvalidDefinition> {
    let declared = program.declared_vars();
    let names = || declared.iter().map(|var| &*var.name);
    match given.keys().find(|name| !names().any(|known| known == name.as_str())) {
        Some(name) => Err(InvalidDefinition::var(name, tick::unknown_var(name, names()))),
        None => Ok(()),
    }
}

/// The vars of a script with their types, if any of the given values is plain and so needs them.
pub(super) fn declared_vars(
    script: &str,
    given: &Map<String, Json>,
) -> Result<BTreeMap<String, Var>, Diagnostic> {
    if given.values().all(Json::is_object) {
        return Ok(BTreeMap::new());
    }
    Ok(template(script)?.vars().clone())
}

/// Parses vars as people write them, with or without a type.
pub(super) fn read_vars(
    given: &Map<String, Json>,
    declared: &BTreeMap<String, Var>,
) -> Result<BTreeMap<String, Var>, InvalidDefinition> {
    client::vars::from_json(&client::vars::with_types(given, declared)?)
}

/// An error in a script as a whole.
pub(super) fn unplaced(message: impl Into<String>) -> Diagnostic {
    Diagnostic { message: message.into(), line: 0, column: 0, syntax_error: None }
}

fn build(script: &str, vars: &BTreeMap<String, Var>, template: bool) -> Result<Plan, Diagnostic> {
    let task_type = tick::parse(script)?.task_type().ok_or_else(|| {
        unplaced("a script must use either `stream` or `batch`, but this one uses neither or both")
    })?;
    let functions = &Functions::new();
    let definition = Definition { task_type, vars, template, functions, deadman: None };
    Plan::build(script, definition).map_err(|error| error.0)
}
