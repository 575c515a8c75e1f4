//! Checks a script as a template or as a task. Only members know the options of user-defined
//! functions, so a script that calls one is only parsed.

use std::collections::BTreeMap;

use client::definition::InvalidDefinition;
use client::overrides::Override;
use model::Dbrp;
use tick::ast::{ChainOp, ExprKind, Link, LinkTarget, Pos, Program, StatementKind};
use tick::{Diagnostic, TaskType, Var};

use crate::kapacitor::compile::{self, unplaced};
use crate::kapacitor::test::Script;

/// Checks a script that is not in a folder of definitions.
pub(super) fn check_alone(script: &str) -> Result<(), Diagnostic> {
    let statements = tick::parse(script)?.statements;
    if statements
        .iter()
        .any(|statement| matches!(statement.kind, StatementKind::TypeDeclaration { .. }))
    {
        check_template(script)
    } else {
        check_task(script, &BTreeMap::new(), &[])
    }
}

pub(super) fn check_template(script: &str) -> Result<(), Diagnostic> {
    let program = tick::parse(script)?;
    if !program.udfs().is_empty() {
        return Ok(());
    }
    program.check_time_operands(&BTreeMap::new())?;
    compile::template(script)?.check_templates().map_err(|error| at_property(&program, error.0))
}

/// Compiles a task, and starts it with the configuration that it asks for.
pub(super) fn check_task(
    script: &str,
    vars: &BTreeMap<String, Var>,
    dbrps: &[Dbrp],
) -> Result<(), Diagnostic> {
    let program = tick::parse(script)?;
    if !program.udfs().is_empty() {
        return Ok(());
    }
    let plan = compile::task(script, vars)?;
    plan.check_nodes().map_err(|error| at_property(&program, error.0))?;
    program.check_time_operands(vars)?;
    plan.check_new_handlers().map_err(|error| at_property(&program, error.0))?;
    // A query starts only if its database is one of the task's.
    if plan.task_type() == TaskType::Batch && plan.dbrps().is_empty() && dbrps.is_empty() {
        return Ok(());
    }
    Script::new("task", &program, plan, dbrps).map(drop).map_err(unplaced)
}

/// Checks the overrides of a task that has passed [`check_task`].
pub(super) fn check_overrides(
    program: &Program,
    script: &str,
    vars: &BTreeMap<String, Var>,
    overrides: &[Override],
) -> Result<(), InvalidDefinition> {
    if overrides.is_empty() {
        return Ok(());
    }
    let invalid = |message: String| InvalidDefinition::key("overrides", message);
    let plain = compile::task(script, vars).map_err(|error| invalid(error.message))?;
    let plan = compile::with_overrides(program, plain, vars, overrides)?;
    plan.check_nodes().map_err(|error| invalid(error.to_string()))
}

/// Moves the error of a node to the property that its message names, as in
/// `template: message:1: …`.
fn at_property(program: &Program, error: Diagnostic) -> Diagnostic {
    let node = Pos { line: error.line, column: error.column };
    let is_named = |link: &&Link| {
        name_in_errors(link).is_some_and(|name| error.message.contains(&format!(" {name}:")))
    };
    let properties = chains(program).flat_map(|links| {
        let after_node = links.iter().skip_while(|link| link.pos != node).skip(1);
        after_node.take_while(|link| link.op == ChainOp::Property)
    });
    let named: Vec<_> = properties.filter(is_named).collect();
    let [Link { pos, .. }] = named[..] else { return error };
    Diagnostic { line: pos.line, column: pos.column, ..error }
}

fn name_in_errors(property: &Link) -> Option<&str> {
    let LinkTarget::Call(call) = &property.target else { return None };
    match &call.args.first()?.kind {
        ExprKind::String { value, .. } if &*call.name == "annotation" => Some(value),
        _ => Some(&call.name),
    }
}

fn chains(program: &Program) -> impl Iterator<Item = &Vec<Link>> {
    program.expressions().filter_map(|expr| match &expr.kind {
        ExprKind::Chain { links, .. } => Some(links),
        _ => None,
    })
}

pub(in crate::kapacitor) fn likely_mistakes(script: &str) -> Result<Vec<String>, Diagnostic> {
    Ok(compile::template(script)?.likely_mistakes(&tick::parse(script)?))
}
