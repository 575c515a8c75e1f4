//! Puts a [`Rolling`] node before each node whose lambdas have rolling aggregates, and another one
//! before that if their arguments have some, too.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Str;
use tick::lambda::{Aggregate, input_names};
use tick::{Lambda, Value};

use super::total_input::Changes;
use super::{Link, PlanError, PlannedNode};
use crate::node::alert::Alert;
use crate::node::ensure;
use crate::node::rolling::{self, Rolling};

/// The labels of the nodes whose lambdas may have aggregates.
const READERS: [&str; 6] =
    ["alert", "eval", "k8s_autoscale", "state_count", "state_duration", "where"];

/// Maximum number of aggregates that a node computes for a group.
const MAX_AGGREGATES: usize = 100;

/// How deeply aggregates may be nested.
const MAX_NESTING: usize = 3;

/// `lambdas` has those of each node, by its id. Returns the nodes with their new ids. Their
/// names stay the same.
pub(super) fn insert(
    nodes: Vec<PlannedNode>,
    lambdas: &BTreeMap<usize, Vec<Lambda>>,
) -> Result<Vec<PlannedNode>, PlanError> {
    let define = |node: &PlannedNode| {
        definitions(node, lambdas.get(&node.id)).map_err(|error| PlanError::at(node.pos, error))
    };
    let added: Vec<Vec<Rolling>> = nodes.iter().map(define).collect::<Result<_, _>>()?;
    if added.iter().all(Vec::is_empty) {
        return Ok(nodes);
    }

    // For each old id: the new one, and that of the node which now gets its input.
    let mut own_ids: Vec<usize> = Vec::with_capacity(nodes.len());
    let mut entry_ids = Vec::with_capacity(nodes.len());
    for before in &added {
        let next = own_ids.last().map_or(0, |last| last + 1);
        entry_ids.push(next);
        own_ids.push(next + before.len());
    }

    let mut all: Vec<PlannedNode> = Vec::new();
    for (mut node, before) in nodes.into_iter().zip(added) {
        let link = |link: &Link| Link { node: entry_ids[link.node], ..*link };
        node.id = own_ids[node.id];
        node.inputs = node.inputs.iter().map(|id| own_ids[*id]).collect();
        node.children = node.children.iter().map(link).collect();
        node.watchers = node.watchers.iter().map(|id| own_ids[*id]).collect();
        for definition in before {
            let id = all.len();
            all.push(node_before(&node, id, &all[node.inputs[0]], definition));
            node.inputs = [id].into();
        }
        all.push(node);
    }
    Ok(all)
}

fn node_before(
    reader: &PlannedNode,
    id: usize,
    parent: &PlannedNode,
    rolling: Rolling,
) -> PlannedNode {
    let number = &reader.name[reader.kind.label.len()..];
    let suffix = "_inner".repeat(reader.id - id - 1);
    let name = format!("{}{number}{suffix}", rolling::KIND.label).into();
    let texts: Vec<_> = rolling.texts().map(Value::String).collect();
    let reach = rolling.reach();

    let mut node = PlannedNode::new(id, name, &rolling::KIND, Arc::new(rolling), parent.provides);
    node.pos = reader.pos;
    node.lead = parent.lead;
    node.inputs = [parent.id].into();
    node.children = [Link { node: id + 1, input: 0 }].into();
    node.quiet = reader.quiet;
    node.has_stateful_lambda = true;
    node.rate_period = Some(reach);
    node.calls.add(rolling::KIND.label, &texts);
    node
}

/// The nodes to put before this one, in their order.
fn definitions(node: &PlannedNode, own: Option<&Vec<Lambda>>) -> Result<Vec<Rolling>, String> {
    let alert = node.get::<Alert>();
    let mut lambdas = match (alert, own) {
        (Some(alert), _) => alert.lambdas_by_variant(),
        (None, Some(own)) => vec![own.clone()],
        (None, None) => return Ok(Vec::new()),
    };

    let mut levels: Vec<Rolling> = Vec::new();
    loop {
        let sets: Vec<_> = lambdas.iter().map(|lambdas| aggregates_of(lambdas)).collect();
        let Some(first) = sets.iter().flatten().next() else { break };
        check_place(node, first)?;
        check_arguments(node, sets.iter().flatten())?;
        let error = format_args!("a node may have at most {MAX_AGGREGATES} rolling aggregates");
        ensure(sets.iter().all(|set| set.len() <= MAX_AGGREGATES), error)?;
        let error = format_args!("rolling aggregates may be nested at most {MAX_NESTING} deep");
        ensure(levels.len() < MAX_NESTING, error)?;

        let is_inner = !levels.is_empty();
        let read_tags = if is_inner { None } else { read_names(node, &lambdas) };
        let arguments = |set: &Vec<Aggregate>| set.iter().map(|one| one.argument.clone()).collect();
        lambdas = sets.iter().map(arguments).collect();
        let overrides = alert.and_then(|alert| Some(Arc::clone(&alert.variants.as_ref()?.table)));
        levels.push(Rolling::new(sets, overrides, read_tags, is_inner));
    }
    levels.reverse();
    Ok(levels)
}

/// Sorted by name, and without repeats.
fn aggregates_of(lambdas: &[Lambda]) -> Vec<Aggregate> {
    let all = lambdas.iter().flat_map(|lambda| Aggregate::all_in(&lambda.expr));
    let by_name: BTreeMap<_, _> = all.map(|one| (one.name.clone(), one)).collect();
    by_name.into_values().collect()
}

/// All that the result of a node depends on, other than the time and the aggregates of a point.
/// `None` if the node passes the point itself on.
fn read_names(node: &PlannedNode, lambdas: &[Vec<Lambda>]) -> Option<Box<[Str]>> {
    let (results, mut names) = if let Some(alert) = node.get::<Alert>() {
        (Vec::new(), alert.id_tags()?.into_iter().map(Str::from).collect())
    } else {
        let Changes { each, kept, .. } = node.definition.changes()?;
        let results: Vec<Str> = each.into_iter().map(|change| change.name).collect();
        let others: Vec<Str> = kept?.into_iter().filter(|name| !results.contains(name)).collect();
        (results, others)
    };
    for (index, lambda) in lambdas.iter().flatten().enumerate() {
        let is_result = |name: &Str| results.iter().take(index).any(|result| result == name);
        let inputs = input_names(&lambda.expr).filter(|name| !is_result(name));
        names.extend(inputs.filter(|name| &**name != "time" && !Aggregate::is_name(name)));
    }
    names.sort();
    names.dedup();
    Some(names.into())
}

fn check_place(node: &PlannedNode, Aggregate { name, .. }: &Aggregate) -> Result<(), String> {
    let is_deadman = node.get().is_some_and(Alert::is_deadman);
    let (kind, advice) = match node.kind.label {
        _ if is_deadman => ("deadman", "use an |alert()"),
        "from" => ("from", "its points have no groups yet, so chain a |where() to it"),
        label if READERS.contains(&label) => return Ok(()),
        _ => (node.kind.signature.name, "compute it in an |eval() before"),
    };
    Err(format!("{name} can't be used in {kind}: {advice}"))
}

/// Aggregates are computed before their node, so they can't read its other results.
fn check_arguments<'a>(
    node: &PlannedNode,
    aggregates: impl Iterator<Item = &'a Aggregate>,
) -> Result<(), String> {
    let Some(changes) = node.definition.changes() else { return Ok(()) };
    for Aggregate { name, argument, .. } in aggregates {
        let inputs: Vec<_> = input_names(&argument.expr).collect();
        let mut earlier = changes
            .each
            .iter()
            .take_while(|change| inputs.iter().any(|input| !change.reads.contains(input)));
        if let Some(result) = earlier.find(|change| inputs.contains(&change.name)) {
            let result = &result.name;
            return Err(format!(
                "{name} can't read {result:?} from the same eval: use two of them"
            ));
        }
    }
    Ok(())
}
