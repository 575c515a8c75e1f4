//! Checks a Kubernetes resource as the API server, the operator and the members do in turn.

use std::path::Path;

use client::apply::Rule;
use client::definition::InvalidDefinition;
use engine::Plan;
use serde_json::Value as Json;
use tick::Diagnostic;

use super::{Checker, script};
use crate::kapacitor::compile;
use crate::kapacitor::manifest::{HANDLER, INHIBITION, Resource, TASK};

impl Checker {
    pub(super) fn check_resource(&mut self, resource: &Resource) -> Result<(), String> {
        resource.validate()?;
        resource.check_unique(&self.resources)?;

        let location = resource.location();
        if resource.kind() == HANDLER {
            let spec = resource.handler()?;
            let path = spec.options.get("path");
            self.note_refused(&location, refused_action(&spec.kind, path));
            let advice = resource.check_new_handler(spec)?.and_then(|handler| handler.advice());
            self.notes.extend(advice.map(|advice| format!("{location}: {advice}")));
            return Ok(());
        }
        if resource.kind() == INHIBITION {
            self.notes
                .extend(resource.inhibition()?.advice().map(|note| format!("{location}: {note}")));
            return Ok(());
        }
        if let Some(text) = resource.script() {
            self.note_functions(&location, text);
            self.note_mistakes(&location, text);
            script::check_template(text).map_err(|error| resource.script_error(&error))?;
            let plan = compile::template(text).ok();
            self.note_refused(&location, plan.as_ref().and_then(refused_in_script));
        }
        if resource.kind() == TASK { self.check_task_resource(resource) } else { Ok(()) }
    }

    /// Resources never have the permission `exec`.
    fn note_refused(&mut self, location: &str, action: Option<&str>) {
        self.notes.extend(action.map(|action| {
            format!(
                "{location}: a cluster will reject this resource, even with allowExec, because it \
                 {action}"
            )
        }));
    }

    fn check_task_resource(&mut self, task: &Resource) -> Result<(), String> {
        let known = self.resources.clone();
        let holder = task.script_holder(&known)?;
        let Rule { script, vars, overrides, dbrps } = task.rule(holder)?;
        let invalid = |error| task.spec_error(error);
        let in_script = |error: Diagnostic| match task.script() {
            Some(_) => task.script_error(&error),
            None => invalid(InvalidDefinition::key("template", holder.script_headline(&error))),
        };

        let program = tick::parse(&script).map_err(in_script)?;
        compile::check_var_names(&program, &vars).map_err(invalid)?;
        if program.dbrps().is_empty() == dbrps.is_empty() {
            let text = "use either spec.dbrps or dbrp statements in the script";
            return Err(invalid(InvalidDefinition::key("dbrps", text)));
        }
        if !program.udfs().is_empty() {
            return Ok(());
        }
        let declared = compile::declared_vars(&script, &vars).map_err(in_script)?;
        let vars = compile::read_vars(&vars, &declared).map_err(invalid)?;
        script::check_task(&script, &vars, &dbrps).map_err(in_script)?;
        script::check_overrides(&program, &script, &vars, &overrides).map_err(invalid)?;
        self.note_defects(&task.location(), &script, &vars, &dbrps);
        Ok(())
    }
}

/// Describes the first action of a script that needs the permission `exec`.
fn refused_in_script(plan: &Plan) -> Option<&'static str> {
    let mut handlers = plan.handlers();
    let action = handlers.find_map(|(kind, options)| refused_action(kind, options.get("path")));
    action.or(plan.directories().next().map(|_| "reads files with sideload"))
}

/// Describes the action of a handler, if it needs the permission `exec`. In a template, the `path`
/// is empty if it comes from a var.
fn refused_action(kind: &str, path: Option<&Json>) -> Option<&'static str> {
    let path = Path::new(path.and_then(Json::as_str).unwrap_or_default());
    let is_other_file = path.is_absolute() && path.extension().is_none_or(|ending| ending != "log");
    match kind {
        "exec" => Some("runs a program with exec"),
        "log" if is_other_file => Some("logs to a file that doesn't end in .log"),
        _ => None,
    }
}
