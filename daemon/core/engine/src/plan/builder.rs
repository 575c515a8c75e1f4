//! Creates nodes from the chain and property calls of a script.
//!
//! The script evaluator calls it through [`tick::Builder`], after checking the names, number and
//! types of arguments against the signatures in [`crate::node`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use model::{Duration, Str};
use tick::ast::{ExprKind, Pos, Program};
use tick::lambda::{outside_aggregates, rate_period};
use tick::{CallError, Description, Inputs, Lambda, NodeRef, Signature, TaskType, Value, Var};

use super::fingerprint::{hash, hash_value};
use super::{Definition, Link, PlanError, PlannedNode};
use crate::column::{Reading, Selects};
use crate::node::alert::{Alert, AlertPart};
use crate::node::noop::{self, NoOp};
use crate::node::stream::{self, Stream};
use crate::node::udf::{self, UdfCall};
use crate::node::{
    Args, Edge, NodeDefinition, NodeKind, Placement, Provides, QUIET, batch, deadman, ensure, kinds,
};
use crate::udf::Functions;

/// The most selectors for which a window holds columns. The column of a selector may hold all
/// fields, so more of them can take more memory than whole points.
const MAX_SELECTORS: usize = 2;

/// Maximum number of nodes in a script.
const MAX_NODES: usize = 1_000;

/// Maximum number of arguments of a chain call, and of a node's properties together. Each point may
/// be compared with all of them.
const MAX_ARGUMENTS: usize = 1_000;

/// Maximum number of paths on which a point can reach one node.
const MAX_PATHS: usize = 10_000;

/// The calls that each Go type accepts. Built once, because the evaluator needs `'static` tables.
static DESCRIPTIONS: LazyLock<BTreeMap<&str, Description>> = LazyLock::new(|| {
    let table = |signatures: Vec<Signature>| &*vec![&*signatures.leak()].leak();
    let describe = |parent: &'static NodeKind| {
        let children = kinds().filter(|kind| can_follow(kind, parent)).map(|kind| kind.signature);
        let chains = table(children.chain([deadman::SIGNATURE]).collect());
        let go_type = parent.go_type;
        let properties = table(parent.properties.signatures());
        (go_type, Description { go_type, chains, properties })
    };
    kinds().map(describe).collect()
});

fn can_follow(kind: &NodeKind, parent: &NodeKind) -> bool {
    match kind.placement {
        Placement::Root => false,
        Placement::On(types) => types.contains(&parent.go_type),
        Placement::Anywhere => parent.accepts_children(),
        Placement::Watching => true,
    }
}

pub(super) struct PlanBuilder<'a> {
    functions: &'a Functions,
    pub(super) nodes: Vec<PlannedNode>,
    /// The vars that the script declares, once it has been evaluated.
    pub(super) vars: BTreeMap<String, Var>,
    pub(super) has_overrides: bool,
    pub(super) calculates_with_times: bool,
    /// The lambdas of each node, by its id.
    lambdas: BTreeMap<usize, Vec<Lambda>>,
    /// All calls so far, if they are wanted.
    log: Option<Vec<LoggedCall>>,
    /// Numbers used in node names so far.
    numbers: usize,
    /// The node that each [`NodeRef`] stands for and, if it is an alert, the part.
    objects: Vec<(usize, AlertPart)>,
    /// The position of the current chain call.
    pos: Pos,
}

/// A chain or property call, for comparing two evaluations of a script.
pub(super) struct LoggedCall {
    pub(super) node: usize,
    pub(super) name: String,
    pub(super) is_property: bool,
    /// A hash of the arguments.
    pub(super) arguments: u64,
}

impl<'a> PlanBuilder<'a> {
    pub(super) fn new(functions: &'a Functions) -> Self {
        Self {
            functions,
            nodes: Vec::new(),
            vars: BTreeMap::new(),
            has_overrides: false,
            calculates_with_times: false,
            lambdas: BTreeMap::new(),
            log: None,
            numbers: 0,
            objects: Vec::new(),
            pos: Pos::default(),
        }
    }

    pub(super) fn with_log(functions: &'a Functions) -> Self {
        Self { log: Some(Vec::new()), ..Self::new(functions) }
    }

    pub(super) fn log(&self) -> &[LoggedCall] {
        self.log.as_deref().unwrap_or_default()
    }

    /// Adds the nodes of a script.
    pub(super) fn evaluate(
        mut self,
        program: &Program,
        definition: Definition<'_>,
    ) -> Result<Self, PlanError> {
        let Definition { task_type, vars, template, .. } = definition;
        let inputs = Inputs { task_type, vars, allow_missing: template };
        self.vars = tick::evaluate(program, inputs, &mut self).map_err(PlanError)?;
        Ok(self)
    }

    /// Records a call of a node, and what its lambdas need.
    fn note_call(&mut self, id: usize, name: &str, is_property: bool, args: &[Value]) {
        if let Some(log) = &mut self.log {
            let arguments = hash(args.iter().map(hash_value).collect::<Vec<_>>());
            log.push(LoggedCall { node: id, name: name.to_owned(), is_property, arguments });
        }
        // In a batch task, `now()` is the scheduled time of the query.
        let is_stream = self.nodes[0].get::<Stream>().is_some();
        let node = &mut self.nodes[id];
        node.calls.add(name, args);
        for lambda in Args(args).lambdas() {
            node.is_nondeterministic |=
                lambda.calls(&["rand"]) || (is_stream && lambda.calls(&["now"]));
            node.has_stateful_lambda |= is_stateful(&lambda);
            node.rate_period = node.rate_period.max(rate_period(&lambda.expr));
            self.calculates_with_times |= !is_stream && lambda.calculates_with_times();
            self.lambdas.entry(id).or_default().push(lambda);
        }
    }

    /// Adds a node as the child of its parents, or as a watcher of the first. Returns its id.
    fn add(
        &mut self,
        kind: &'static NodeKind,
        definition: Box<dyn NodeDefinition>,
        mut parents: Vec<usize>,
    ) -> usize {
        let id = self.nodes.len();
        let provides = match kind.provides {
            Provides::Always(edge) => edge,
            Provides::Same | Provides::Nothing => self.nodes[parents[0]].provides,
        };
        let inputs = parents.as_slice().into();
        let watched = parents.pop_if(|_| kind.placement == Placement::Watching);
        // As in the original, each input uses up a number: the join of `from1` and `from2` is
        // `join4`.
        self.numbers += parents.len().max(1);
        let inherited = parents.iter().map(|parent| self.nodes[*parent].lead.0).max().unwrap_or(0);
        for (input, parent) in parents.iter().enumerate() {
            push(&mut self.nodes[*parent].children, Link { node: id, input });
        }
        let lead = Duration(inherited.saturating_add(definition.lead().0));
        let name = name(kind.label, self.numbers - 1);
        let node = PlannedNode::new(id, name, kind, definition.into(), provides);
        self.nodes.push(PlannedNode { pos: self.pos, lead, inputs, ..node });
        if let Some(watched) = watched {
            push(&mut self.nodes[watched].watchers, id);
            if self.nodes[watched].children.is_empty() {
                self.add(&noop::KIND, Box::new(NoOp), vec![watched]);
            }
        }
        id
    }

    /// Adds the nodes of a `deadman`. Returns the id of its alert.
    fn add_deadman(&mut self, watched: usize, args: &[Value]) -> Result<usize, String> {
        let mut last = watched;
        for (kind, definition) in deadman::expand(Args(args), &self.nodes[watched].name)? {
            last = self.add(kind, definition, vec![last]);
        }
        Ok(last)
    }

    /// Adds the nodes of a chain call. Returns the id of the last.
    fn add_call(&mut self, parent: usize, name: &str, args: &[Value]) -> Result<usize, String> {
        self.check_size()?;
        check_arguments(args.len())?;
        if name == deadman::SIGNATURE.name {
            return self.add_deadman(parent, args);
        }
        let kind = kinds().find(|kind| kind.signature.name == name).ok_or("unknown node")?;
        let edge = self.nodes[parent].provides;
        let hint = if edge == Edge::Stream { " (chain it to a |window())" } else { "" };
        let (initial, rest) = name.split_at(1);
        let error = format!("cannot {}{rest} {} edge{hint}", initial.to_uppercase(), edge.name());
        ensure(kind.wants.is_none_or(|wants| wants == edge), error)?;
        let others = args.iter().filter_map(|arg| match arg {
            Value::Node(node) => Some(self.id(*node)),
            _ => None,
        });
        let parents = [parent].into_iter().chain(others).collect();
        Ok(self.add(kind, (kind.define)(Args(args))?, parents))
    }

    fn add_udf(&mut self, parent: usize, name: &str, args: &[Value]) -> Result<usize, String> {
        self.check_size()?;
        ensure(args.is_empty(), "expected no arguments: set options with .option(value)")?;
        let function = self.functions.get(name).ok_or(format!("no such UDF {name}"))?.clone();
        let function =
            function.map_err(|e| format!("failed to load process info for {name:?}: {e}"))?;
        let provides = function.provides;
        let call = UdfCall { name: name.into(), function, options: Vec::new() };
        let id = self.add(&udf::KIND, Box::new(call), vec![parent]);
        self.nodes[id].name = format!("{name}{}", self.numbers - 1).into();
        self.nodes[id].provides = provides;
        self.nodes[id].calls.add(name, args);
        Ok(id)
    }

    fn check_size(&self) -> Result<(), String> {
        ensure(self.nodes.len() < MAX_NODES, format!("a task may have at most {MAX_NODES} nodes"))
    }

    fn refer(&mut self, id: usize, part: AlertPart) -> NodeRef {
        self.objects.push((id, part));
        NodeRef(self.objects.len() as u32 - 1)
    }

    fn id(&self, node: NodeRef) -> usize {
        let (id, _) = self.objects[node.0 as usize];
        id
    }

    /// Adds the global `deadman` to the stream root or to each query, and validates every node.
    /// Returns the nodes by id, and their listing order.
    pub(super) fn finish(
        mut self,
        deadman: Option<(f64, Duration)>,
    ) -> Result<(Vec<PlannedNode>, Vec<usize>), PlanError> {
        self.pos = Pos::default();
        if let Some(((threshold, interval), root)) = deadman.zip(self.nodes.first()) {
            let queries = root.children.iter().map(|child| child.node).collect();
            for source in if root.provides == Edge::Stream { vec![0] } else { queries } {
                self.add_deadman(source, &[Value::Float(threshold), Value::Duration(interval)])
                    .map_err(|error| PlanError::at(Pos::default(), error))?;
            }
        }
        self.nodes = super::rolling::insert(self.nodes, &self.lambdas)?;
        let order = order(&self.nodes);
        // A few `union` nodes are enough to multiply the paths exponentially.
        let mut paths = vec![1; self.nodes.len()];
        for node in order.iter().map(|id| &self.nodes[*id]) {
            let PlannedNode { id, name, definition, pos, .. } = node;
            let invalid = |error| PlanError::at(*pos, error);
            definition.validate().map_err(invalid)?;
            paths[*id] = node.parents().iter().map(|parent| paths[*parent]).sum::<usize>().max(1);
            let error = format_args!("{name} would receive each point more than {MAX_PATHS} times");
            ensure(paths[*id] <= MAX_PATHS, error).map_err(invalid)?;
        }
        for id in 0..self.nodes.len() {
            self.nodes[id].readings = readings(&self.nodes[id], &self.nodes).unwrap_or_default();
        }
        super::tags::add_observers(&mut self.nodes);
        Ok((self.nodes, order))
    }
}

/// The name of a node, such as `eval2`. To save memory, tasks share the names of their first nodes.
fn name(label: &'static str, number: usize) -> Str {
    static NAMES: LazyLock<BTreeMap<&str, [Str; 8]>> = LazyLock::new(|| {
        let names = |label| std::array::from_fn(|number| format!("{label}{number}").into());
        kinds().map(|kind| (kind.label, names(kind.label))).collect()
    });
    let shared = NAMES.get(label).and_then(|names| names.get(number));
    shared.cloned().unwrap_or_else(|| format!("{label}{number}").into())
}

fn push<T: Copy>(list: &mut Arc<[T]>, item: T) {
    *list = list.iter().copied().chain([item]).collect();
}

/// See [`PlannedNode::readings`].
fn readings(node: &PlannedNode, nodes: &[PlannedNode]) -> Option<Box<[Reading]>> {
    if node.kind.label != "window" || !node.watchers.is_empty() {
        return None;
    }
    let readings = node.children.iter().map(|child| nodes[child.node].definition.reading());
    let readings: BTreeSet<_> = readings.collect::<Option<_>>()?;
    let selectors = readings.iter().filter(|reading| reading.selects != Selects::Nothing).count();
    (selectors <= MAX_SELECTORS).then(|| readings.into_iter().collect())
}

fn check_arguments(count: usize) -> Result<(), String> {
    let error =
        format_args!("a node and its properties may have at most {MAX_ARGUMENTS} arguments");
    ensure(count <= MAX_ARGUMENTS, error)
}

/// True if the lambda remembers earlier points, other than in its rolling aggregates.
fn is_stateful(lambda: &Lambda) -> bool {
    const STATEFUL: [&str; 4] = ["count", "rate", "sigma", "spread"];
    outside_aggregates(&lambda.expr)
        .any(|expr| matches!(&expr.kind, ExprKind::Call(call) if STATEFUL.contains(&&*call.name)))
}

impl tick::Builder for PlanBuilder<'_> {
    fn root(&mut self, task_type: TaskType) -> NodeRef {
        let id = match task_type {
            TaskType::Stream => self.add(&stream::KIND, Box::<Stream>::default(), Vec::new()),
            TaskType::Batch => self.add(&batch::KIND, Box::new(NoOp), Vec::new()),
        };
        self.refer(id, AlertPart::Node)
    }

    fn describe(&self, node: NodeRef) -> Description {
        let (id, part) = self.objects[node.0 as usize];
        let description = DESCRIPTIONS[self.nodes[id].kind.go_type];
        let Some(alert) = self.nodes[id].get::<Alert>() else { return description };
        let (go_type, properties) = alert.describe(part);
        Description { go_type, properties, ..description }
    }

    fn has_dynamic(&self, name: &str) -> bool {
        self.functions.contains_key(name)
    }

    fn chain(
        &mut self,
        parent: NodeRef,
        name: &'static str,
        args: Vec<Value>,
        pos: Pos,
    ) -> Result<NodeRef, CallError> {
        self.pos = pos;
        let id = self.add_call(self.id(parent), name, &args).map_err(CallError::Calling)?;
        let node = self.refer(id, AlertPart::Node);
        if let Some(property) = self.nodes[id].kind.argument
            && !args.is_empty()
        {
            let error = format_args!("expected one {property}, got {}", args.len());
            ensure(args.len() == 1, error).map_err(CallError::Calling)?;
            self.nodes[id].calls.add(name, &[]);
            return self.property(node, property, args);
        }
        self.note_call(id, name, false, &args);
        Ok(node)
    }

    fn property(
        &mut self,
        node: NodeRef,
        name: &'static str,
        args: Vec<Value>,
    ) -> Result<NodeRef, CallError> {
        let (id, mut part) = self.objects[node.0 as usize];
        let node = &mut self.nodes[id];
        check_arguments(node.arguments as usize + args.len()).map_err(CallError::Calling)?;
        node.arguments += args.len() as u32;
        if name == QUIET.name {
            node.quiet = true;
            return Ok(self.refer(id, part));
        }
        self.note_call(id, name, true, &args);
        let node = &mut self.nodes[id];
        if let Some(alert) = node.get_mut::<Alert>() {
            part = alert.call(part, name, Args(&args)).map_err(CallError::Calling)?;
        } else {
            node.kind.properties.set(node.definition_mut(), name, Args(&args));
        }
        Ok(self.refer(id, part))
    }

    fn dynamic(
        &mut self,
        parent: NodeRef,
        name: &str,
        args: Vec<Value>,
        pos: Pos,
    ) -> Result<NodeRef, CallError> {
        self.pos = pos;
        let PlannedNode { id, kind, .. } = self.nodes[self.id(parent)];
        let error = format!("no method or property {name:?} on {}", kind.go_type);
        ensure(kind.accepts_children(), error).map_err(CallError::Plain)?;
        let id = self.add_udf(id, name, &args).map_err(CallError::Calling)?;
        Ok(self.refer(id, AlertPart::Node))
    }

    fn has_option(&self, node: NodeRef, name: &str) -> bool {
        let call = self.nodes[self.id(node)].get::<UdfCall>();
        call.is_some_and(|call| call.function.options.contains_key(name))
    }

    fn option(&mut self, node: NodeRef, name: &str, args: Vec<Value>) -> Result<(), CallError> {
        let id = self.id(node);
        self.note_call(id, name, true, &args);
        let call = self.nodes[id].get_mut::<UdfCall>();
        call.map_or(Ok(()), |call| call.set_option(name, &args)).map_err(CallError::Plain)
    }
}

/// Node ids in the original's topological order: the reverse postorder of a depth-first walk that
/// starts with the last root.
fn order(nodes: &[PlannedNode]) -> Vec<usize> {
    /// Recurses at most [`MAX_NODES`] deep.
    fn visit(id: usize, nodes: &[PlannedNode], seen: &mut [bool], done: &mut Vec<usize>) {
        if !seen[id] {
            seen[id] = true;
            nodes[id].children.iter().for_each(|child| visit(child.node, nodes, seen, done));
            done.push(id);
        }
    }
    let mut seen = vec![false; nodes.len()];
    let mut done = Vec::new();
    for root in nodes.iter().rev().filter(|node| node.parents().is_empty()) {
        visit(root.id, nodes, &mut seen, &mut done);
    }
    done.reverse();
    done
}
