//! Fingerprints of what nodes compute. They find the nodes of an edited script that can keep their
//! state.
//!
//! Comments, layout, the order of properties and the names of vars make no difference.

use std::cmp::Reverse;
use std::hash::{Hash, Hasher as _};

use model::Str;
use rustc_hash::FxHasher;
use tick::ast::{Expr, ExprKind};
use tick::{Lambda, Value};

use super::{Plan, PlannedNode};
use crate::node::alert::{Alert, AlertOutline};
use crate::node::query::QueryDefinition;

/// Hashes of the calls that have defined a node. They are short, because each node of each task
/// keeps them.
#[derive(Clone, Copy, Default)]
pub(crate) struct Calls {
    pub(super) all: u32,
    /// The hash of the calls of `info`, `warn`, `crit` and `where`.
    conditions: u32,
    /// The hash of the tags in the node's `groupBy`, if it has one.
    pub(super) grouping: Option<u32>,
    /// The hash of the measurement that the node selects or sets, if any.
    pub(super) measurement: Option<u32>,
    /// One of the calls may add a tag to the data.
    pub(super) sets_tags: bool,
}

impl Calls {
    /// Adds the chain call or a property call.
    pub(super) fn add(&mut self, name: &str, args: &[Value]) {
        let call = hash((name, args.iter().map(hash_value).collect::<Vec<_>>())) as u32;
        self.all = self.all.wrapping_add(call);
        let mut group_by = |part: u32| {
            self.grouping = Some(self.grouping.unwrap_or(0).wrapping_add(part));
        };
        match name {
            "groupBy" => {
                let tags = args.iter().filter(|arg| matches!(arg, Value::String(_) | Value::Star));
                group_by(tags.map(hash_value).fold(0, u64::wrapping_add) as u32);
            }
            "groupByMeasurement" | "byMeasurement" => group_by(1),
            "info" | "warn" | "crit" | "where" => {
                self.conditions = self.conditions.wrapping_add(call);
            }
            "tag" | "tags" | "idTag" | "levelTag" => self.sets_tags = true,
            "exclude" => group_by(call),
            "measurement" | "streamName" | "rename" => self.measurement = Some(call),
            _ => {}
        }
    }

    pub(super) fn without_conditions(&self) -> u32 {
        self.all.wrapping_sub(self.conditions)
    }
}

/// The nodes that take over their state after an edit. Each variant includes the earlier ones.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Continued {
    /// The alerts that raise the same IDs. No other node can if the plans read different databases.
    Alerts,
    /// The nodes that compute the same, as do all nodes before them.
    SameNodes,
    /// The running totals whose [input](super::total_input) is the same.
    Totals,
}

#[derive(Clone, Copy, Default)]
struct Fingerprints {
    /// Equal for nodes whose states mean the same.
    state: u64,
    /// Equal for nodes that emit the same.
    output: u64,
    /// Like `output`, but differs after any edit before a running total.
    exact: u64,
    /// Equal for nodes behind the same sources and filters.
    selection: u64,
    grouping: u32,
    measurement: u32,
}

impl Fingerprints {
    /// `total_input` is set for a running total.
    fn new(node: &PlannedNode, inputs: &[Self], total_input: Option<u64>) -> Self {
        let label = node.kind.label;
        let first = inputs.first().copied().unwrap_or_default();
        // An alert only passes data on, so its conditions and handlers do not count. Nor does the
        // lateness of the stream.
        let own = if matches!(label, "alert" | "stream") {
            0
        } else {
            hash((node.calls.all, &node.readings))
        };
        let chain = |own: u64, part: fn(&Self) -> u64| {
            hash((label, own, inputs.iter().map(part).collect::<Vec<_>>()))
        };
        let grouping = node.calls.grouping.unwrap_or(first.grouping);
        let computed = chain(own, |input| input.output);
        let exact = chain(own, |input| input.exact);
        let total = total_input.map(|input| hash((label, own, input)));
        // The counts by which a `deadman` knows its hosts depend only on which points there are.
        let counted = hash((first.selection, grouping));
        let (state, output, exact) = match label {
            "stats" => (counted, counted, counted),
            // An `httpOut` would go on serving the groups that a new filter excludes.
            "log" | "http_out" => (exact, first.output, first.exact),
            // It keeps the state of each aggregate that stays, and the next node has their texts.
            "rolling" => (chain(0, |input| input.output), first.output, exact),
            // It emits nothing but its total.
            "cumulativeSum" => (total.unwrap_or(computed), total.unwrap_or(computed), exact),
            _ => (total.unwrap_or(computed), computed, exact),
        };
        let queried = node.get::<QueryDefinition>().map(|query| hash(query.measurements()) as u32);
        Self {
            state,
            output,
            exact,
            selection: match label {
                "from" | "query" | "where" | "join" | "union" => {
                    chain(own, |input| input.selection)
                }
                _ => first.selection,
            },
            grouping,
            measurement: node.calls.measurement.or(queried).unwrap_or(first.measurement),
        }
    }
}

impl Plan {
    fn fingerprints(&self, continued: Continued) -> Vec<Fingerprints> {
        let mut all: Vec<Fingerprints> = Vec::with_capacity(self.nodes.len());
        for node in &*self.nodes {
            let inputs: Vec<_> = node.inputs.iter().map(|id| all[*id]).collect();
            let total_input = match continued {
                Continued::Totals => self.total_input(node, |id| all[id].output),
                Continued::Alerts | Continued::SameNodes => None,
            };
            all.push(Fingerprints::new(node, &inputs, total_input));
        }
        all
    }

    /// For each node, the node of the `old` plan whose state it takes over.
    pub(crate) fn predecessors(&self, old: &Self, continued: Continued) -> Vec<Option<usize>> {
        let new_keys = self.keys(continued);
        let old_keys = old.keys(continued);
        let mut pairs = Vec::new();
        for (id, new) in new_keys.iter().enumerate() {
            let fitting = old_keys.iter().enumerate().filter_map(|(old_id, old)| {
                Some((Reverse(new.as_ref()?.likeness(old.as_ref()?)?), id, old_id))
            });
            pairs.extend(fitting);
        }
        pairs.sort_unstable();
        let mut found = vec![None; new_keys.len()];
        let mut is_taken = vec![false; old_keys.len()];
        for (_, id, old_id) in pairs {
            if found[id].is_none() && !is_taken[old_id] {
                found[id] = Some(old_id);
                is_taken[old_id] = true;
            }
        }
        found
    }

    fn keys(&self, continued: Continued) -> Vec<Option<Key>> {
        let key = |(node, fingerprints): (&PlannedNode, Fingerprints)| {
            let Some(alert) = node.get::<Alert>() else {
                let key = Key { identity: fingerprints.state, traits: [fingerprints.exact; 5] };
                return (continued != Continued::Alerts).then_some(key);
            };
            let measurement = alert.id_has_measurement().then_some(fingerprints.measurement);
            let handlers =
                alert.handlers.iter().map(|handler| (handler.kind.name, &handler.options));
            let receivers = hash((&alert.topic, handlers.collect::<Vec<_>>()));
            let Calls { conditions, all, .. } = node.calls;
            Some(Key {
                identity: hash((alert.id_template(), fingerprints.grouping, measurement)),
                traits: [
                    conditions.into(),
                    receivers,
                    hash((
                        alert.judged_fields(),
                        alert.is_deadman().then_some(fingerprints.measurement),
                    )),
                    fingerprints.exact,
                    all.into(),
                ],
            })
        };
        self.nodes.iter().zip(self.fingerprints(continued)).map(key).collect()
    }

    /// Each alert node of the `old` plan, with the node that raises its alerts from now on.
    pub fn alert_successors(&self, old: &Self) -> Vec<(AlertOutline, Option<AlertOutline>)> {
        let predecessors = self.predecessors(old, Continued::Alerts);
        let outline =
            |node: &PlannedNode| Some(node.get::<Alert>()?.outline(Str::clone(&node.name)));
        let pair = |node: &PlannedNode| {
            let successor = predecessors.iter().position(|id| *id == Some(node.id));
            Some((outline(node)?, successor.and_then(|id| outline(&self.nodes[id]))))
        };
        old.nodes.iter().filter_map(pair).collect()
    }
}

/// What a node is matched by.
struct Key {
    /// A node can only continue one with the same identity.
    identity: u64,
    /// Hashes that decide between several nodes of a script that have the same identity. The most
    /// telling one comes first.
    traits: [u64; 5],
}

impl Key {
    /// Higher for more similar nodes; `None` if one cannot continue the other.
    fn likeness(&self, other: &Self) -> Option<usize> {
        let weighted = self.traits.iter().zip(other.traits).zip([5, 4, 3, 2, 1]);
        let equal = weighted.filter(|((one, other), _)| *one == other);
        (self.identity == other.identity).then(|| equal.map(|(_, weight)| weight).sum())
    }
}

pub(crate) fn hash(value: impl Hash) -> u64 {
    let mut hasher = FxHasher::default();
    value.hash(&mut hasher);
    // Fingerprints are added up, so they have to be mixed well.
    xxhash_rust::xxh3::xxh3_64(&hasher.finish().to_le_bytes())
}

pub(crate) fn hash_value(value: &Value) -> u64 {
    match value {
        Value::Lambda(lambda) => hash_expression(&lambda.expr),
        Value::Regex(pattern) => hash(pattern.source()),
        Value::List(items) => hash(items.iter().map(hash_value).collect::<Vec<_>>()),
        // A node is an input, and inputs are fingerprinted separately.
        Value::Node(_) => 0,
        plain => hash(format!("{plain:?}")),
    }
}

pub(crate) fn hash_expression(expr: &Expr) -> u64 {
    let part = |expr: &Expr| {
        let content = match &expr.kind {
            ExprKind::Lambda(_) => return None,
            ExprKind::Int { value, .. } => hash(value),
            ExprKind::Float(value) => value.to_bits(),
            ExprKind::Bool(value) => hash(value),
            ExprKind::Duration { value, .. } => hash(value.0),
            ExprKind::String { value, .. } => hash(value),
            ExprKind::Reference(name) | ExprKind::Identifier(name) => hash(name),
            ExprKind::Regex(pattern) => hash(pattern.source()),
            ExprKind::Unary { op, .. } => hash(op.as_ref()),
            ExprKind::Binary { op, .. } => hash(op.symbol()),
            ExprKind::Call(call) => hash((&call.name, call.args.len())),
            ExprKind::Star | ExprKind::List(_) | ExprKind::Chain { .. } => 0,
        };
        Some((std::mem::discriminant(&expr.kind), content))
    };
    hash(expr.walk().filter_map(part).collect::<Vec<_>>())
}

/// Equal for lambdas that call the same functions with the same arguments, so that their states
/// mean the same.
pub(crate) fn hash_calls(lambda: &Lambda) -> u64 {
    let calls = lambda.expr.walk().filter(|expr| matches!(expr.kind, ExprKind::Call(_)));
    hash(calls.map(hash_expression).collect::<Vec<_>>())
}
