//! Plans a task with overrides. The script is evaluated again with the vars of each one, and may
//! then differ only in what an alert can choose for each group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::Str;
use tick::ast::{Expr, ExprKind, Program};
use tick::{Lambda, Var};

use super::builder::{LoggedCall, PlanBuilder};
use super::fingerprint::hash_value;
use super::{Definition, Plan, PlanError, PlannedNode};
use crate::node::alert::Alert;
use crate::node::query::QueryDefinition;
use crate::overrides::{Override, OverrideTable, VariantIndex, Variants};

/// Maximum number of overrides in a task.
const MAX_OVERRIDES: usize = 10_000;

/// The properties of an alert that an override may change.
const OVERRIDABLE: [&str; 11] = [
    "annotation",
    "crit",
    "critReset",
    "details",
    "for",
    "info",
    "infoReset",
    "keepFor",
    "message",
    "warn",
    "warnReset",
];

/// The reason why a task with overrides can't be planned.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OverrideError {
    /// The task is invalid with its own vars.
    #[error(transparent)]
    Script(#[from] PlanError),
    /// `index` counts from 0.
    #[error("override {} ({label}): {why}", .index + 1)]
    Override { index: usize, label: Str, why: String },
}

/// What the alert nodes become with some other vars, by node id. Only those that differ are listed.
type Changes = BTreeMap<usize, ChangedAlert>;

struct ChangedAlert {
    alert: Alert,
    has_stateful_lambda: bool,
    rate_period: Option<model::Duration>,
}

/// A script, and what it gives with the task's own vars.
struct Original<'a> {
    program: &'a Program,
    definition: Definition<'a>,
    builder: PlanBuilder<'a>,
    plan: Plan,
}

impl Plan {
    /// Like [`Plan::from_program`], for a task in which each group gets the vars of the first
    /// override that matches it.
    ///
    /// # Errors
    /// The first mistake in the script, or else the first override that is refused.
    pub fn with_overrides(
        program: &Program,
        definition: Definition<'_>,
        overrides: &[Override],
    ) -> Result<Self, OverrideError> {
        let plan = Self::from_program(program, definition)?;
        if overrides.is_empty() {
            return Ok(plan);
        }
        let builder = PlanBuilder::with_log(definition.functions).evaluate(program, definition)?;
        let original = Original { program, definition, builder, plan };

        let mut variants: Vec<Changes> = Vec::new();
        let mut by_vars = BTreeMap::new();
        let mut indexes = Vec::with_capacity(overrides.len());
        for (index, one) in overrides.iter().enumerate() {
            let refuse = |why| OverrideError::Override { index, label: one.label.clone(), why };
            if index == MAX_OVERRIDES {
                return Err(refuse(format!("a task may have at most {MAX_OVERRIDES} overrides")));
            }
            let values =
                one.vars.iter().map(|(name, var)| (name, var.value.as_ref().map(hash_value)));
            let variant = *by_vars.entry(values.collect::<Vec<_>>()).or_insert(variants.len());
            if variant == variants.len() {
                variants.push(original.vary(&one.vars).map_err(refuse)?);
            }
            original.check_matchers(one, &variants[variant]).map_err(refuse)?;
            indexes.push(variant as VariantIndex);
        }

        let Original { mut builder, plan, .. } = original;
        for id in variants.iter().flat_map(BTreeMap::keys).collect::<BTreeSet<_>>() {
            let node = &mut builder.nodes[*id];
            let mut table = OverrideTable::default();
            for (one, variant) in overrides.iter().zip(&indexes) {
                // An override for another alert of the task may name a tag that this one lacks.
                if one.matchers.iter().all(|matcher| plan.is_grouped_by(&node.name, &matcher.tag)) {
                    table.push(one, *variant);
                }
            }
            add_variants(node, table, variants.iter().map(|changes| changes.get(id)));
        }
        builder.has_overrides = true;
        Ok(Self::from_builder(builder, program, definition)?)
    }

    /// True if the groups of the node with this name may differ in this tag.
    fn is_grouped_by(&self, name: &str, tag: &Str) -> bool {
        let Some(node) = self.node_named(name) else { return false };
        let mut since_grouping =
            self.chain_before(node).take_while(|node| node.definition.grouping().is_none());
        let queried = since_grouping.find_map(|node| node.get::<QueryDefinition>()?.tag_names());
        self.grouped_by(tag)[node.id]
            && queried.is_none_or(|mut names| names.any(|name| name == *tag))
    }
}

fn add_variants<'a>(
    node: &mut PlannedNode,
    table: OverrideTable,
    variants: impl Iterator<Item = Option<&'a ChangedAlert>> + Clone,
) {
    for changed in variants.clone().flatten() {
        node.has_stateful_lambda |= changed.has_stateful_lambda;
        node.rate_period = node.rate_period.max(changed.rate_period);
    }
    let own = node.get_mut::<Alert>().expect("only alerts have variants");
    let all = variants.map(|changed| changed.map_or(&*own, |changed| &changed.alert).clone());
    own.variants = Some(Arc::new(Variants { table: table.into(), all: all.collect() }));
}

impl Original<'_> {
    /// Returns what some vars change. The error names the var that can't be overridden.
    fn vary(&self, vars: &BTreeMap<String, Var>) -> Result<Changes, String> {
        let declared = self.plan.vars();
        if let Some(name) = vars.keys().find(|name| !declared.contains_key(*name)) {
            return Err(tick::unknown_var(name, declared.keys().map(String::as_str)));
        }
        if let Some(name) = vars.keys().find(|name| !self.uses_var(name)) {
            return Err(format!("var {name}: the script declares it, but never uses it"));
        }
        self.changes(vars).map_err(|error| {
            let alone = |(name, var): (&String, &Var)| {
                let why = self.changes(&[(name.clone(), var.clone())].into()).err()?;
                Some(format!("var {name}: {why}"))
            };
            vars.iter().find_map(alone).unwrap_or(error)
        })
    }

    fn uses_var(&self, name: &str) -> bool {
        let mut all = self.program.expressions().flat_map(Expr::walk);
        all.any(|expr| matches!(&expr.kind, ExprKind::Identifier(used) if **used == *name))
    }

    fn changes(&self, vars: &BTreeMap<String, Var>) -> Result<Changes, String> {
        let mut all = self.definition.vars.clone();
        all.extend(vars.clone());
        let definition = Definition { vars: &all, ..self.definition };
        let builder =
            PlanBuilder::with_log(definition.functions).evaluate(self.program, definition);
        let builder = builder.map_err(|error| error.to_string())?;

        // A script has no branches, so it makes the same calls whatever its vars are.
        let mut changes = Changes::new();
        for (call, own) in builder.log().iter().zip(self.builder.log()) {
            if call.arguments == own.arguments {
                continue;
            }
            let node = &builder.nodes[call.node];
            let alerts = node.get::<Alert>().zip(self.builder.nodes[call.node].get::<Alert>());
            let Some((alert, _)) = alerts.filter(|(alert, own)| {
                OVERRIDABLE.contains(&&*call.name) && alert.has_same_handlers(own)
            }) else {
                return Err(refusal(call, node));
            };
            alert.check_variant()?;
            let PlannedNode { has_stateful_lambda, rate_period, .. } = *node;
            let changed = ChangedAlert { alert: alert.clone(), has_stateful_lambda, rate_period };
            changes.insert(call.node, changed);
        }
        Ok(changes)
    }

    /// Each alert that an override changes must be grouped by all of its tags.
    fn check_matchers(&self, one: &Override, changes: &Changes) -> Result<(), String> {
        if one.matchers.is_empty() {
            return Err("it has no matchers (to change all series, set the task's own vars)".into());
        }
        let nodes = &self.builder.nodes;
        for tag in one.matchers.iter().map(|matcher| &matcher.tag) {
            let has_tag = |node: &&PlannedNode| self.plan.is_grouped_by(&node.name, tag);
            let mut alerts = nodes.iter().filter(|node| node.get::<Alert>().is_some());
            let subject = match changes.keys().map(|id| &nodes[*id]).find(|node| !has_tag(node)) {
                Some(node) => format!("the alert on line {} isn't", node.pos.line),
                None if alerts.any(|node| has_tag(&node)) => continue,
                None => "no alert of the task is".to_owned(),
            };
            return Err(format!(
                "{subject} grouped by {tag:?}, and an override can only match the tags in groupBy"
            ));
        }
        Ok(())
    }
}

fn refusal(call: &LoggedCall, node: &PlannedNode) -> String {
    let kind = node.kind.signature.name;
    let place = if call.is_property {
        format!(".{}() of the {kind}", call.name)
    } else {
        format!("{}()", call.name)
    };
    format!(
        "it changes {place} on line {}, which all groups share; an override can only change an \
         alert's conditions, for, keepFor, message, details and annotations",
        node.pos.line
    )
}

impl Alert {
    /// The lambdas of the node itself, and then those of each variant.
    pub(super) fn lambdas_by_variant(&self) -> Vec<Vec<Lambda>> {
        self.with_variants().map(|alert| alert.lambdas().cloned().collect()).collect()
    }
}
