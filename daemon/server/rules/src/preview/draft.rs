//! A new task, or one with another script, other vars or other overrides. It is checked like a
//! definition, but never stored.

use std::collections::BTreeMap;

use client::vars;
use dataplane::definition::{Override, TaskDefinition, TaskKind, TaskStatus, check_id, script};
use dataplane::runner::Runner;
use engine::{Definition, Plan};
use model::Dbrp;
use platform::access::auth::exec_permission::ExecRight;
use platform::system::clock;
use serde_json::{Map, Value as Json};
use tick::ast::Program;
use tick::{Diagnostic, TaskType, Var};

pub struct Draft {
    pub task: TaskDefinition,
    pub(super) plan: Plan,
}

/// The reason why a preview has no result.
pub struct Mistake {
    pub place: Place,
    pub text: String,
}

#[derive(PartialEq, Eq)]
pub enum Place {
    /// A line of the script, counted from 1.
    Line(usize),
    Var(String),
    General,
}

impl Mistake {
    pub fn general(error: impl ToString) -> Self {
        Self { place: Place::General, text: error.to_string() }
    }

    /// Line 0 stands for none.
    pub(super) fn at(line: u32, text: String) -> Self {
        Self { place: if line == 0 { Place::General } else { Place::Line(line as usize) }, text }
    }
}

impl From<Diagnostic> for Mistake {
    fn from(error: Diagnostic) -> Self {
        Self::at(error.line, error.without_position().to_owned())
    }
}

/// The vars of a script with their defaults, in the order of their lines.
///
/// # Errors
/// The first mistake in the script.
pub fn declared_vars(runner: &Runner, script: &str) -> Result<Vec<(String, Var)>, Mistake> {
    let program = tick::parse(script)?;
    let mut vars = evaluate_draft(runner, &program, None)?.vars().clone();
    Ok(program.declared_vars().iter().filter_map(|var| vars.remove_entry(&*var.name)).collect())
}

/// `vars` are in the stored format. The draft keeps to the databases and the namespace of
/// the `current` task.
///
/// # Errors
/// If the script, the vars or the overrides are invalid, the script names another database, or it
/// reads files that `right` does not permit.
pub fn build(
    runner: &Runner,
    current: &TaskDefinition,
    script: String,
    vars: Map<String, Json>,
    overrides: &[Override],
    right: &ExecRight,
) -> Result<Draft, Mistake> {
    let program = tick::parse(&script)?;
    let values = vars::from_json(&vars).map_err(|error| Mistake::general(error.message))?;
    evaluate_draft(runner, &program, Some(&values))?;
    let declared = script::declared_dbrps(&script);
    if let Some(other) = declared.iter().find(|dbrp| !current.dbrps.contains(dbrp)) {
        return Err(foreign_database(&script, other));
    }
    let dbrps = if declared.is_empty() { current.dbrps.clone() } else { declared.into() };
    let overrides = script::normalize_overrides(&script, overrides, &runner.functions().known());
    let overrides = overrides.map_err(Mistake::general)?;
    let task = TaskDefinition { dbrps, script, vars, overrides, ..current.clone() };
    let plan = runner.plan(&task).map_err(Mistake::general)?;
    if !task.runs_like(current) {
        // The draft's handlers do nothing, but its messages could show what is in the files.
        let reads = plan.directories().map(|path| format!("reads the files in {path:?}"));
        right.check(reads).map_err(Mistake::general)?;
    }
    Ok(Draft { task, plan })
}

/// The draft of a task that does not exist yet. Its script must name its databases.
///
/// # Errors
/// If the id is invalid or the script names no database, and otherwise as [`build`].
pub fn build_new(
    runner: &Runner,
    id: &str,
    script: String,
    vars: Map<String, Json>,
    overrides: &[Override],
    right: &ExecRight,
) -> Result<Draft, Mistake> {
    check_id("task", id).map_err(Mistake::general)?;
    let is_batch = tick::parse(&script)?.task_type() == Some(TaskType::Batch);
    let dbrps = script::declared_dbrps(&script);
    if dbrps.is_empty() {
        let advice = r#"name the database first, as in dbrp "telegraf"."autogen""#;
        return Err(Mistake::at(1, advice.to_owned()));
    }

    let now = clock::now();
    // With an empty script, all of the draft counts as a change, and needs the caller's right.
    let blank = TaskDefinition {
        id: id.to_owned(),
        template_id: String::new(),
        kind: if is_batch { TaskKind::Batch } else { TaskKind::Stream },
        dbrps: dbrps.into(),
        script: String::new(),
        vars: Map::new(),
        status: TaskStatus::Enabled,
        created: now,
        modified: now,
        modified_by: right.author.clone(),
        last_enabled: None,
        has_run: false,
        reloads: 0,
        privileged: right.is_full,
        owner: alert::Owner::Api,
        later_fields: BTreeMap::new(),
        overrides: Vec::new(),
    };
    build(runner, &blank, script, vars, overrides, right)
}

/// Unlike the evaluation of a defined task, it keeps the line of an error. Without `vars`,
/// none is required.
fn evaluate_draft(
    runner: &Runner,
    program: &Program,
    vars: Option<&BTreeMap<String, Var>>,
) -> Result<Plan, Mistake> {
    let untyped = || Mistake::general("a script must use either stream or batch");
    let none = BTreeMap::new();
    let definition = Definition {
        task_type: program.task_type().ok_or_else(untyped)?,
        vars: vars.unwrap_or(&none),
        template: vars.is_none(),
        functions: &runner.functions().known(),
        deadman: None,
    };
    Plan::from_program(program, definition).map_err(|error| error.0.into())
}

fn foreign_database(script: &str, Dbrp { db, rp }: &Dbrp) -> Mistake {
    let name = format!("{db:?}.{rp:?}");
    // The parser keeps no position for a `dbrp` statement.
    let index = script.lines().position(|line| line.contains(&name));
    Mistake {
        place: index.map_or(Place::General, |index| Place::Line(index + 1)),
        text: format!(
            "a preview can only read the task's own databases: add {name} to the task first"
        ),
    }
}
