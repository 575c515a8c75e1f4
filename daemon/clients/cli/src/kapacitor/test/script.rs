//! A script with its vars, planned once and started for each test.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::HandlerSpec;
use client::apply::Rule;
use client::definition::InvalidDefinition;
use engine::{Filter, Inhibitors, Plan, Settings, Sideloads};
use model::{Dbrp, Str, Time};
use receiver::{Options, Sections};
use replay::{Player, Receivers};
use tick::ast::{ExprKind, LinkTarget, Program, StatementKind};
use tick::{Diagnostic, TaskType, Value, Var};

use super::sideload::SideloadFiles;
use crate::kapacitor::compile::{self, unplaced};

/// A task that can be started many times.
pub(in crate::kapacitor) struct Script {
    pub(super) plan: Plan,
    settings: Settings,
}

impl Script {
    /// Plans a script. The error describes a problem in the script, its vars or its overrides.
    /// The rule's databases are used if the script declares none.
    pub(super) fn plan(task: &str, rule: &Rule) -> Result<Self, Diagnostic> {
        let Rule { script: text, vars, overrides, dbrps: places } = rule;
        let program = tick::parse(text)?;
        if let Some(udf) = program.udfs().first() {
            let text = format!("@{udf}() is a user-defined function, which tests cannot run");
            return Err(unplaced(text));
        }
        let invalid = |error: InvalidDefinition| unplaced(error.message);
        compile::check_var_names(&program, vars).map_err(invalid)?;
        let given =
            compile::read_vars(vars, &compile::declared_vars(text, vars)?).map_err(invalid)?;
        let plain = compile::task(text, &given)?;
        let plan = compile::with_overrides(&program, plain, &given, overrides).map_err(invalid)?;
        Self::new(task, &program, plan, places).map_err(unplaced)
    }

    /// Invents the configuration that a plan needs. Fails if the task cannot start even with that.
    pub(in crate::kapacitor) fn new(
        task: &str,
        program: &Program,
        plan: Plan,
        places: &[Dbrp],
    ) -> Result<Self, String> {
        let mut dbrps = plan.dbrps().to_vec();
        if dbrps.is_empty() {
            dbrps.extend_from_slice(places);
        }
        if dbrps.is_empty() {
            dbrps.push(default_dbrp(&plan));
        }
        let named = |property| named(program, property, plan.vars());
        let settings = Settings {
            sections: Arc::new(sections(&named("endpoint"), &named("cluster"))),
            influxdbs: named("cluster").into_iter().chain(["".into()]).collect(),
            ..Settings::new(task.into(), dbrps)
        };
        let script = Self { plan, settings };
        script.start(&[], Arc::new(SideloadFiles::default()), Time(0)).map(|_| script)
    }

    /// Starts the script at `now`. `handlers` are topic handlers, in addition to those in the
    /// script.
    pub(super) fn start(
        &self,
        handlers: &[HandlerSpec],
        sideloads: Arc<dyn Sideloads>,
        now: Time,
    ) -> Result<(Player, Receivers), String> {
        let settings =
            Settings { inhibitors: Inhibitors::default(), sideloads, ..self.settings.clone() };
        let player = Player::start(&self.plan, &settings, now)?;
        let inline = player.task().handlers().into_iter().flat_map(|(_, specs)| specs);
        let receivers = Receivers::new(handlers.iter().cloned().chain(inline));
        Ok((player, receivers.map_err(|e| e.to_string())?))
    }

    pub(super) fn task_type(&self) -> TaskType {
        self.plan.task_type()
    }

    /// The task's databases and retention policies. Never empty.
    pub(super) fn dbrps(&self) -> &[Dbrp] {
        &self.settings.dbrps
    }

    /// The database, retention policy and name of each measurement that it reads. An empty name
    /// matches any measurement.
    pub(super) fn measurements(&self) -> BTreeSet<(Str, Str, Str)> {
        let is_in = |wanted: &Str, name: &Str| wanted.is_empty() || wanted == name;
        let wanted = self.plan.measurements();
        let places =
            self.dbrps().iter().flat_map(|place| wanted.iter().map(move |filter| (place, filter)));
        let read = places.filter(|(Dbrp { db: database, rp: policy }, wanted)| {
            is_in(&wanted.database, database) && is_in(&wanted.retention_policy, policy)
        });
        read.map(|(Dbrp { db, rp }, wanted)| (db.clone(), rp.clone(), wanted.measurement.clone()))
            .collect()
    }

    /// Names of its `httpOut` nodes.
    pub(super) fn served(&self) -> Vec<Str> {
        self.plan.http_outs()
    }
}

/// The default database and retention policy: those of the first `from` that has them, or
/// `telegraf.autogen`.
fn default_dbrp(plan: &Plan) -> Dbrp {
    let wanted = plan.measurements();
    let first = |names: fn(&Filter) -> &Str, usual: &str| {
        let named = wanted.iter().map(names).find(|name| !name.is_empty());
        named.cloned().unwrap_or_else(|| usual.into())
    };
    Dbrp::new(
        first(|filter| &filter.database, "telegraf"),
        first(|filter| &filter.retention_policy, "autogen"),
    )
}

/// Makes up the sections of `kapacitor.conf` that the script needs: endpoints for `httpPost` and
/// `post`, clusters for `kafka`.
fn sections(endpoints: &[Str], clusters: &[Str]) -> Sections {
    let elements = |key: &'static str, names: &[Str]| {
        let element = |name: &Str| Options::for_section([(key, (&**name).into())].into());
        names.iter().map(element).collect::<Vec<_>>()
    };
    let all = [("httppost", elements("endpoint", endpoints)), ("kafka", elements("id", clusters))];
    Sections::new(all.into_iter().filter(|(_, elements)| !elements.is_empty()).collect())
}

/// The string arguments that the script passes to a property, as literals or through vars.
fn named(program: &Program, property: &str, vars: &BTreeMap<String, Var>) -> Vec<Str> {
    let mut names = Vec::new();
    for statement in &program.statements {
        let (StatementKind::Declaration { value: expr, .. } | StatementKind::Expression(expr)) =
            &statement.kind
        else {
            continue;
        };
        let ExprKind::Chain { links, .. } = &expr.kind else { continue };
        for link in links {
            let LinkTarget::Call(call) = &link.target else { continue };
            let text = match call.args.first().map(|arg| &arg.kind) {
                Some(ExprKind::String { value, .. }) => value.clone(),
                Some(ExprKind::Identifier(name)) => {
                    match vars.get(&**name).and_then(|var| var.value.as_ref()) {
                        Some(Value::String(text)) => text.clone(),
                        _ => continue,
                    }
                }
                _ => continue,
            };
            if *call.name == *property && !names.contains(&text) {
                names.push(text);
            }
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(script: &str, vars: &str) -> Result<Script, String> {
        let vars = serde_yaml::from_str(vars).expect(vars);
        Script::plan("t", &Rule { script: script.to_owned(), vars, ..Rule::default() })
            .map_err(|e| e.message)
    }

    #[test]
    fn vars_have_the_types_that_the_script_declares() {
        let script = "var crit lambda\nvar every = 5m\nvar host = /a/\nvar by = [*]\nvar n = 1.5\nvar s string\n\
                      stream|from().measurement(s).groupBy(by)|alert().crit(crit)";
        let vars = "{crit: '\"v\" > 5', every: 10s, host: ^b, by: [host, dc], n: 2, s: {type: string, value: cpu}}";
        let script = plan(script, vars).expect("valid");
        let expect = ("telegraf".into(), "autogen".into(), "cpu".into());
        assert_eq!(script.measurements(), BTreeSet::from([expect]));
        // As in a file for `kapacitor define -vars`.
        let vars = "{by: {type: list, value: [{type: star, value: ''}]}}";
        assert_eq!(plan("var by list\nstream|from().groupBy(by)|log()", vars).err(), None);
    }

    #[test]
    fn errors_in_a_script_are_explained() {
        let alert = "var limit = 1.5\nstream|from()|alert().crit(lambda: \"v\" > limit)";
        for (script, vars, expect) in [
            (alert, "{limt: 2.0}", "the script has no var limt: did you mean limit?"),
            (alert, "{limit: high}", "invalid var limit: expected type float, got \"high\""),
            ("var a int\nstream|from()|log()", "{}", "missing value for var \"a\"."),
            ("stream|from()@scale()", "{}", "@scale() is a user-defined function"),
            ("stream|fromm()", "{}", "fromm"),
            ("var a = 5", "{}", "uses neither or both"),
            ("stream|log()\nbatch|query('SELECT v FROM d.r.m')|log()", "{}", "or both"),
        ] {
            let error = plan(script, vars).err().expect(script);
            assert!(error.contains(expect), "{script}: {error}");
        }
    }

    #[test]
    fn sections_of_kapacitor_conf_are_assumed_to_exist() {
        for script in [
            "var e = 'pager'\nstream|from()|httpPost().endpoint(e)",
            "stream|from()|alert().crit(lambda: TRUE).post().endpoint('pager')",
            "stream|from()|alert().crit(lambda: TRUE).kafka().cluster('k').kafkaTopic('t')",
            "stream|from()|influxDBOut().cluster('far').database('d')",
        ] {
            assert_eq!(plan(script, "{}").err(), None, "{script}");
        }
    }
}
