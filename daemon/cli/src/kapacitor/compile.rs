//! Compiles scripts without a member, and so without user-defined functions.

use std::collections::BTreeMap;

use engine::{Definition, Functions, Plan};
use tick::{Diagnostic, Var};

pub(super) fn task(script: &str, vars: &BTreeMap<String, Var>) -> Result<Plan, Diagnostic> {
    build(script, vars, false)
}

/// The vars of a template need no values.
pub(crate) fn template(script: &str) -> Result<Plan, Diagnostic> {
    build(script, &BTreeMap::new(), true)
}

/// An error in a script as a whole.
pub(super) fn unplaced(message: impl Into<String>) -> Diagnostic {
    Diagnostic { message: message.into(), line: 0, column: 0 }
}

fn build(script: &str, vars: &BTreeMap<String, Var>, template: bool) -> Result<Plan, Diagnostic> {
    let task_type = tick::parse(script)?.task_type().ok_or_else(|| {
        unplaced("a script must use either `stream` or `batch`, but this one has neither, or both")
    })?;
    let functions = &Functions::new();
    let definition = Definition { task_type, vars, template, functions, deadman: None };
    Plan::build(script, definition).map_err(|error| error.0)
}
