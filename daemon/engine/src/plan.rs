//! A plan: the graph of nodes a script defines, checked, ready to be started many times.

mod builder;
mod dot;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use model::{Duration, Str, Time};
use smallvec::SmallVec;
use tick::{Diagnostic, Inputs, TaskType, Var};

use self::builder::Builder;
use crate::graph::Link;
use crate::node::{Define, Edge, Filter, Kind, PastQueries, Start};
use crate::tag_filter::TagFilter;
use crate::task::Settings;
use crate::udf::{AgentSpec, Functions};

/// Nodes one script may define.
pub const MAX_NODES: usize = 1_000;

/// Arguments that a node may have, and its properties together: each point may be compared with them all.
const MAX_ARGUMENTS: usize = 1_000;

/// How often a node may get the same point.
const MAX_WAYS: usize = 10_000;

/// What a task or template is defined with.
#[derive(Clone, Copy, Debug)]
pub struct Definition<'a> {
    /// Which root the script sees.
    pub task_type: TaskType,
    /// Values the user sends for vars; those the script does not declare are ignored.
    pub vars: &'a BTreeMap<String, Var>,
    /// A template: declared vars may lack a value.
    pub template: bool,
    /// What may stand after `@`.
    pub functions: &'a Functions,
    /// `[deadman] global`: threshold and interval of the switch that watches every source.
    pub deadman: Option<(f64, Duration)>,
}

/// Why a script makes no plan. `Display` is the text after `invalid TICKscript: `.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanError(pub Diagnostic);

impl fmt::Display for PlanError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for PlanError {}

/// A node of a plan.
#[derive(Debug)]
pub(crate) struct Planned {
    /// `eval2`
    pub(crate) name: Str,
    /// Its kind.
    pub(crate) kind: &'static Kind,
    /// What the script says of it.
    pub(crate) define: Box<dyn Define>,
    /// The edge it must get, of nodes whose kind does not say it.
    pub(crate) wants: Option<Edge>,
    /// The edge its children get.
    pub(crate) gives: Edge,
    /// Its parents, the chained one first.
    pub(crate) parents: Vec<usize>,
    /// Its children in order of creation.
    pub(crate) children: Vec<usize>,
    /// The node it watches.
    pub(crate) watched: Option<usize>,
    /// How many arguments its properties have.
    pub(crate) arguments: usize,
    /// `.quiet()`
    pub(crate) quiet: bool,
    /// A lambda of it asks for the time, or for a random number.
    pub(crate) is_unsteady: bool,
}

/// What a script became.
#[derive(Clone, Debug)]
pub struct Plan {
    task_type: TaskType,
    vars: Arc<BTreeMap<String, Var>>,
    dbrps: Arc<[(Str, Str)]>,
    pub(crate) nodes: Arc<[Planned]>,
    pub(crate) order: Arc<[usize]>,
}

impl Plan {
    /// What a node of it is started with.
    pub(crate) fn start<'a>(&self, settings: &'a Settings, node: &'a Planned) -> Start<'a> {
        Start { settings, name: &node.name, is_batch: self.task_type == TaskType::Batch }
    }

    /// Parses and evaluates `script`, and checks every node. Whether the script is of the type that
    /// `definition` says is the caller's to check ([`tick::ast::Program::task_type`]).
    pub fn build(script: &str, definition: Definition<'_>) -> Result<Self, PlanError> {
        let program = tick::parse(script).map_err(PlanError)?;
        let Definition { task_type, vars, template, functions, deadman } = definition;
        let inputs = Inputs { task_type, vars, allow_missing: template };
        let mut builder = Builder::new(functions);
        let vars = tick::evaluate(&program, inputs, &mut builder).map_err(PlanError)?;
        let watched = deadman
            .map_or(Ok(()), |(threshold, interval)| builder.watch_sources(threshold, interval));
        let (nodes, order) = watched
            .and_then(|()| builder.finish())
            .map_err(|message| PlanError(Diagnostic { message, line: 0, column: 0 }))?;
        Ok(Self {
            task_type,
            vars: Arc::new(vars),
            dbrps: program.dbrps().into(),
            nodes: nodes.into(),
            order: order.into(),
        })
    }

    /// The type it was built for.
    pub fn task_type(&self) -> TaskType {
        self.task_type
    }

    /// The vars the script declares, with their defaults.
    pub fn vars(&self) -> &BTreeMap<String, Var> {
        &self.vars
    }

    /// What its `dbrp` statements say, in order.
    pub fn dbrps(&self) -> &[(Str, Str)] {
        &self.dbrps
    }

    /// Ids of the nodes in the order in which they are listed: each after its parents.
    pub fn order(&self) -> &[usize] {
        &self.order
    }

    /// What the `from` nodes on the root read: databases, retention policies and measurements.
    pub fn measurements(&self) -> Vec<Filter> {
        self.sources().filter_map(|at| self.nodes[at].define.filter()).collect()
    }

    /// The same with what they ask of tags, for the [`crate::Index`].
    pub fn wanted(&self) -> Vec<Filter> {
        let wanted = |at| Some(Filter { tags: self.tags(at), ..self.nodes[at].define.filter()? });
        self.sources().filter_map(wanted).collect()
    }

    /// Ids of the nodes on the root.
    fn sources(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|at| self.nodes[*at].parents == [0])
    }

    /// What number `at`, a `from` on the root, asks of tags together with the `where` behind it. Points that lack it
    /// are dropped by one of the two, and no node counts them.
    fn tags(&self, at: usize) -> TagFilter {
        let asked = |at: usize| match self.nodes[at].define.condition() {
            Some(condition) => TagFilter::of(condition),
            None => Some(TagFilter::default()),
        };
        let is_watched = |at| !self.watchers(at).is_empty();
        let Some(own) = asked(at).filter(|_| !is_watched(0)) else { return TagFilter::default() };
        match self.nodes[at].children[..] {
            [child] if !is_watched(at) => own.and(asked(child).unwrap_or_default()),
            _ => own,
        }
    }

    /// Names under which `httpOut` nodes serve, in order of node id; the same name may stand twice,
    /// which is an error when the task starts.
    pub fn http_outs(&self) -> Vec<Str> {
        self.nodes.iter().filter_map(|n| n.define.serves().cloned()).collect()
    }

    /// The agents that its `@name()` nodes need, in order of node id.
    pub fn agents(&self) -> Vec<AgentSpec> {
        let spec = |node: &Planned| {
            let (function, options) = node.define.agent()?;
            let (node, function) = (node.name.clone(), function.clone());
            Some(AgentSpec { node, function, options: options.to_vec() })
        };
        self.nodes.iter().filter_map(spec).collect()
    }

    /// The `id` of each `[[kubernetes]]` that the task scales; empty for the only one.
    pub fn kubernetes(&self) -> impl Iterator<Item = &Str> {
        self.nodes.iter().filter_map(|node| node.define.kubernetes())
    }

    /// Kind and options of every handler that the script gives its alerts.
    pub fn handlers(&self) -> impl Iterator<Item = (&'static str, serde_json::Value)> {
        self.nodes.iter().flat_map(|n| n.define.handlers())
    }

    /// True if an `influxDBOut` node names this database.
    pub fn writes_to(&self, database: &str) -> bool {
        self.nodes.iter().any(|node| node.define.database() == Some(database))
    }

    /// Directories of this host that the script reads.
    pub fn directories(&self) -> impl Iterator<Item = &str> {
        self.nodes.iter().filter_map(|node| node.define.directory())
    }

    /// What each `query` node would have asked from one time to another, in order of node id: for a recording. The
    /// error is that of a failing start.
    pub fn past_queries(
        &self,
        settings: &Settings,
        from: Time,
        to: Time,
    ) -> Result<Vec<PastQueries>, String> {
        let past = |node: &Planned| node.define.past(&self.start(settings, node), from, to);
        self.nodes.iter().filter_map(past).collect()
    }

    /// Windows without alignment of their own, which a cluster anchors to multiples of this length:
    /// node name and length. For the note of `define`.
    pub fn unaligned_windows(&self) -> Vec<(Str, Duration)> {
        let windows = self.nodes.iter();
        windows.filter_map(|n| Some((n.name.clone(), n.define.unaligned()?))).collect()
    }

    /// Nodes whose results may differ between members that get the same points, and why.
    pub fn disagreeing(&self) -> Vec<(Str, &'static str)> {
        let why = |node: &Planned| {
            let clock = "now() and rand() give each member another value";
            node.define.disagrees().or_else(|| node.is_unsteady.then_some(clock))
        };
        self.nodes.iter().filter_map(|node| Some((node.name.clone(), why(node)?))).collect()
    }

    /// Edges of node number `at` to its children, in order of creation.
    pub(crate) fn links(&self, at: usize) -> SmallVec<[Link; 2]> {
        let children = &self.nodes[at].children;
        let link = |(i, node): (usize, &usize)| {
            // A node may be several inputs of one child.
            let before = children[..i].iter().filter(|c| *c == node).count();
            let inputs = self.nodes[*node].parents.iter().enumerate();
            let input = inputs.filter(|(_, parent)| **parent == at).nth(before);
            Link { node: *node, input: input.map_or(0, |(input, _)| input) }
        };
        children.iter().enumerate().map(link).collect()
    }

    /// By node: how far ahead of the clock the times of its data may be, when those of the task's are not further
    /// than `lead`.
    pub(crate) fn leads(&self, lead: Duration) -> Vec<Duration> {
        let mut leads: Vec<Duration> = Vec::with_capacity(self.nodes.len());
        for node in &*self.nodes {
            let before = node.parents.iter().map(|parent| leads[*parent]).max().unwrap_or(lead);
            leads.push(Duration(before.0.saturating_add(node.define.leads().0)));
        }
        leads
    }

    /// The nodes that watch node number `at`.
    pub(crate) fn watchers(&self, at: usize) -> SmallVec<[usize; 1]> {
        let nodes = self.nodes.iter().enumerate();
        nodes.filter(|(_, node)| node.watched == Some(at)).map(|(watcher, _)| watcher).collect()
    }

    /// Checks that all inputs of a node are of the type it wants, or of one type; the error is that of a
    /// failing start.
    pub(crate) fn check_edges(&self) -> Result<(), String> {
        for node in &*self.nodes {
            let Some(first) = node.parents.first() else { continue };
            let filter = node.wants.unwrap_or(self.nodes[*first].gives);
            if let Some(other) = node.parents.iter().find(|p| self.nodes[**p].gives != filter) {
                let (parent, gives) = (&self.nodes[*other].name, self.nodes[*other].gives);
                return Err(format!(
                    "cannot add child mismatched edges: {parent}:{gives} -> {}:{filter}",
                    node.name
                ));
            }
        }
        Ok(())
    }

    /// Names and kinds of the nodes, in order of id.
    pub fn nodes(&self) -> impl Iterator<Item = (&Str, &'static str)> {
        self.nodes.iter().map(|n| (&n.name, n.kind.label))
    }
}
