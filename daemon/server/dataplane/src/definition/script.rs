//! Validates scripts and their vars before they are stored, with the errors of the original.

use std::fmt::Display;
use std::sync::Arc;

use client::overrides::{self, CompiledOverride, Override};
use client::vars;
use engine::{Functions, OverrideError, Plan, TagMatcher};
use model::{Dbrp, Duration};
use platform::access::auth::exec_permission::ExecRight;
use receiver::Action;
use serde_json::{Map, Value as Json};
use tick::TaskType;
use tick::ast::Program;

use super::{TaskError, TaskKind, TaskResult};

pub struct CheckedScript {
    pub plan: Plan,
    pub kind: TaskKind,
    /// The databases and retention policies that the script's `dbrp` statements name.
    pub dbrps: Vec<Dbrp>,
}

impl CheckedScript {
    /// Rejects handlers and files that the author has no permission for.
    ///
    /// # Errors
    /// [`TaskError::Forbidden`], with everything in the script that needs the permission.
    pub fn permit(&self, right: &ExecRight) -> TaskResult {
        let reads = self.plan.directories().map(|dir| format!("reads the files in {dir:?}"));
        let needs = reads.chain(actions(&self.plan).filter_map(|action| right.needed_by(&action)));
        right.check(needs).map_err(|denied| TaskError::Forbidden(denied.to_string()))
    }

    /// Returns the dbrps of the script or those of the request. Exactly one of them must have some.
    /// `both` ends the error for having both, which the original words in two ways.
    ///
    /// # Errors
    /// [`TaskError::Invalid`] if both have dbrps, or neither.
    pub fn dbrps_or(&self, requested: Vec<Dbrp>, both: &str) -> TaskResult<Vec<Dbrp>> {
        match (self.dbrps.is_empty(), requested.is_empty()) {
            (true, true) => Err(TaskError::Invalid("must specify dbrp".into())),
            (true, false) => Ok(requested),
            (false, true) => Ok(self.dbrps.clone()),
            (false, false) => Err(TaskError::Invalid(format!("cannot specify dbrp {both}"))),
        }
    }
}

/// Returns the handlers of a script. Those with invalid options are skipped: they keep the task
/// from starting.
pub fn actions(plan: &Plan) -> impl Iterator<Item = Action> {
    plan.handlers().filter_map(|(kind, json)| Action::parse(kind, json.as_object()?).ok())
}

/// Parses and evaluates the script of a task.
///
/// # Errors
/// [`TaskError::Invalid`] with the first mistake in the script, the vars or the overrides.
pub fn check(
    script: &str,
    vars: &Map<String, Json>,
    overrides: &[Override],
    udfs: &Functions,
) -> TaskResult<CheckedScript> {
    evaluate(script, Some(vars), overrides, udfs, None)
}

/// Parses and evaluates the script of a template, whose vars need no values.
///
/// # Errors
/// [`TaskError::Invalid`] with the first mistake in the script.
pub fn check_template(script: &str, udfs: &Functions) -> TaskResult<CheckedScript> {
    evaluate(script, None, &[], udfs, None)
}

/// `vars` is `None` for a template. `deadman` has the threshold and the interval of the node that
/// `[deadman] global` adds.
pub(crate) fn evaluate(
    script: &str,
    vars: Option<&Map<String, Json>>,
    overrides: &[Override],
    functions: &Functions,
    deadman: Option<(f64, Duration)>,
) -> TaskResult<CheckedScript> {
    let (program, task_type) = parse(script)?;
    let template = vars.is_none();
    let vars = &vars.map(vars::from_json).transpose()?.unwrap_or_default();
    let definition = engine::Definition { task_type, vars, template, functions, deadman };
    let overrides: Vec<_> = overrides::compile(overrides)?.into_iter().map(for_engine).collect();
    let plan = Plan::with_overrides(&program, definition, &overrides);
    let plan = plan.map_err(|error| match error {
        OverrideError::Script(error) => invalid(error),
        error @ OverrideError::Override { .. } => TaskError::Invalid(error.to_string()),
    })?;
    let kind = if task_type == TaskType::Batch { TaskKind::Batch } else { TaskKind::Stream };
    Ok(CheckedScript { plan, kind, dbrps: program.dbrps() })
}

fn for_engine(CompiledOverride { label, matchers, vars }: CompiledOverride) -> engine::Override {
    let matchers = matchers.into_iter().map(|(tag, matcher)| TagMatcher {
        tag,
        only_value: matcher.only_value().map(Into::into),
        accepts: Arc::new(move |value: &str| matcher.accepts(value)),
    });
    engine::Override { label, matchers: matchers.collect(), vars }
}

/// Validates the vars of a request, and converts them to the stored format.
///
/// # Errors
/// [`TaskError::Invalid`] if the script or a value is invalid, or if the script does not declare a
/// var: after a typo, the default would silently apply.
pub fn normalize_vars(
    script: &str,
    vars: &Map<String, Json>,
    udfs: &Functions,
) -> TaskResult<Map<String, Json>> {
    parse(script)?;
    let normalized = typed_vars(script, vars, udfs)?;
    match undeclared(script, &normalized).pop() {
        Some(error) => Err(TaskError::Invalid(error)),
        None => Ok(normalized),
    }
}

/// Like [`normalize_vars`], but a var with a type need not be declared.
///
/// # Errors
/// [`TaskError::Invalid`] if a value is invalid. A plain value also needs a valid script that
/// declares it.
pub fn typed_vars(
    script: &str,
    vars: &Map<String, Json>,
    udfs: &Functions,
) -> TaskResult<Map<String, Json>> {
    if vars.values().all(Json::is_object) {
        return Ok(vars::normalize(vars)?);
    }
    let plan = check_template(script, udfs)?.plan;
    Ok(vars::normalize(&vars::with_types(vars, plan.vars())?)?)
}

/// Converts the overrides of a request to the stored format.
///
/// # Errors
/// [`TaskError::Invalid`] if the script or a value is invalid, or a var isn't declared.
pub fn normalize_overrides(
    script: &str,
    overrides: &[Override],
    udfs: &Functions,
) -> TaskResult<Vec<Override>> {
    if overrides.is_empty() {
        return Ok(Vec::new());
    }
    Ok(overrides::normalize(overrides, check_template(script, udfs)?.plan.vars())?)
}

/// Returns an error text for each var that the script does not declare.
pub fn undeclared(script: &str, vars: &Map<String, Json>) -> Vec<String> {
    let Ok(program) = tick::parse(script) else { return Vec::new() };
    let declared = program.declared_vars();
    let declared = || declared.iter().map(|var| &*var.name);
    let unknown = vars.keys().filter(|name| !declared().any(|known| known == name.as_str()));
    unknown.map(|name| tick::unknown_var(name, declared())).collect()
}

pub fn invalid(error: impl Display) -> TaskError {
    TaskError::Invalid(format!("invalid TICKscript: {error}"))
}

fn parse(script: &str) -> TaskResult<(Program, TaskType)> {
    let program = tick::parse(script).map_err(invalid)?;
    let kind =
        program.task_type().ok_or(TaskError::Invalid("invalid task type: invalid".into()))?;
    Ok((program, kind))
}

/// Returns the `dbrp` statements of a script, or none if it does not parse.
pub fn declared_dbrps(script: &str) -> Vec<Dbrp> {
    tick::parse(script).map_or_default(|program| program.dbrps())
}
