//! Checks a Kubernetes resource as the API server, the operator and the members do in turn.

use std::sync::Arc;

use client::apply::Rule;
use client::definition::InvalidDefinition;
use notify::Handler;
use tick::Diagnostic;

use super::{Checker, script};
use crate::kapacitor::compile;
use crate::kapacitor::manifest::{HANDLER, Resource, TASK};

impl Checker {
    pub(super) fn check_resource(&mut self, resource: &Resource) -> Result<(), String> {
        resource.validate()?;
        resource.check_unique(&self.resources)?;

        let location = resource.location();
        if resource.kind() == HANDLER {
            let handler = Handler::compile(Arc::new(resource.handler()?));
            let advice = handler.ok().and_then(|handler| handler.advice());
            self.notes.extend(advice.map(|advice| format!("{location}: {advice}")));
            return Ok(());
        }
        if let Some(text) = resource.script() {
            self.note_functions(&location, text);
            self.note_mistakes(&location, text);
            script::check_template(text).map_err(|error| resource.script_error(&error))?;
        }
        if resource.kind() == TASK { self.check_task_resource(resource) } else { Ok(()) }
    }

    fn check_task_resource(&mut self, task: &Resource) -> Result<(), String> {
        let known = self.resources.clone();
        let holder = task.script_holder(&known)?;
        let Rule { script, vars, dbrps } = task.rule(holder);
        let invalid = |error| task.spec_error(error);
        let in_script = |error: Diagnostic| match task.script() {
            Some(_) => task.script_error(&error),
            None => invalid(InvalidDefinition::key("template", holder.script_headline(&error))),
        };

        let program = tick::parse(&script).map_err(in_script)?;
        compile::check_var_names(&program, &vars).map_err(invalid)?;
        if program.dbrps().is_empty() == dbrps.is_empty() {
            let text = "set either spec.dbrps, or dbrp statements in the script";
            return Err(invalid(InvalidDefinition::key("dbrps", text)));
        }
        if !program.udfs().is_empty() {
            return Ok(());
        }
        let declared = compile::declared_vars(&script, &vars).map_err(in_script)?;
        let vars = compile::read_vars(&vars, &declared).map_err(invalid)?;
        script::check_task(&script, &vars, &dbrps).map_err(in_script)?;

        if task.spec()["enabled"] != false {
            // Each namespace has its own topics.
            let scope = task.path().with_file_name(format!("namespace {}", task.namespace()));
            self.note_shared_id(&task.location(), &scope, task.name(), &script, &vars);
        }
        Ok(())
    }
}
