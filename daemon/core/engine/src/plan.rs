//! A plan: the validated graph of nodes that a script defines. It can be started any number of
//! times.

mod alert_paths;
mod builder;
mod default_ids;
mod defects;
mod expiry;
mod features;
pub(crate) mod fingerprint;
mod first_window;
mod lookback;
mod mistakes;
pub(crate) mod needed_names;
mod order_stages;
mod overrides;
mod rolling;
mod series_of_id;
mod silence;
mod tags;
pub(crate) mod total_input;

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::sync::Arc;

use model::{Dbrp, Duration, Str, Time};
use tick::ast::{Pos, Program};
use tick::{Diagnostic, TaskType, Var};

pub use self::alert_paths::{AlertOptions, AlertPath, Condition, PathNode};
use self::builder::PlanBuilder;
pub use self::defects::Defect;
pub use self::features::Feature;
use self::fingerprint::Calls;
pub(crate) use self::lookback::Lookback;
pub(crate) use self::order_stages::Ordering;
pub use self::overrides::OverrideError;
pub use self::series_of_id::SeriesOfId;
pub(crate) use self::silence::{AlertSilence, JoinInput, SilenceReaders, WindowSilence};
pub use self::tags::is_never_true;
pub(crate) use self::tags::{is_always_true, lineage};
use crate::column::Reading;
use crate::node::alert::Alert;
use crate::node::barrier::Barrier;
use crate::node::from::FromDefinition;
use crate::node::http_out::HttpOut;
use crate::node::influxdb_out::InfluxDbOut;
use crate::node::k8s_autoscale::K8sAutoscale;
use crate::node::kapacitor_loopback::Loopback;
use crate::node::query::{PastQueries, QueryDefinition};
use crate::node::sideload::SideloadDefinition;
use crate::node::udf::UdfCall;
use crate::node::{Edge, NodeDefinition, NodeKind, Placement, RunningNode, StartContext};
use crate::tag_filter::TagFilter;
use crate::task::{Settings, TaskInput};
use crate::task_index::Filter;
use crate::udf::{AgentSetup, Functions};

/// The inputs of [`Plan::build`] other than the script.
#[derive(Clone, Copy, Debug)]
pub struct Definition<'a> {
    /// Selects the root that the script sees.
    pub task_type: TaskType,
    /// Values for the script's vars. Undeclared ones are ignored.
    pub vars: &'a BTreeMap<String, Var>,
    /// True for a template, in which declared vars may have no value.
    pub template: bool,
    /// The functions that can follow `@`.
    pub functions: &'a Functions,
    /// `[deadman] global`: threshold and interval of the `deadman` added to every source.
    pub deadman: Option<(f64, Duration)>,
}

/// An invalid script. Displays as the text after `invalid TICKscript: `.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PlanError(pub Diagnostic);

impl PlanError {
    fn at(Pos { line, column }: Pos, message: String) -> Self {
        Self(Diagnostic { message, line, column, syntax_error: None })
    }
}

/// An edge to a child.
#[derive(Clone, Copy)]
pub(crate) struct Link {
    pub(crate) node: usize,
    /// The child's input: 0 for the node before the `|`, then the arguments of `join` or `union`.
    pub(crate) input: usize,
}

pub(crate) struct PlannedNode {
    /// Its index in the plan.
    pub(crate) id: usize,
    /// `eval2`
    pub(crate) name: Str,
    pub(crate) kind: &'static NodeKind,
    /// The position of its chain call; line 0 if the script has none.
    pub(crate) pos: Pos,
    pub(crate) definition: Arc<dyn NodeDefinition>,
    /// The edge that its children get.
    pub(crate) provides: Edge,
    /// The nodes whose output it gets or observes. The node before the `|` comes first.
    inputs: Box<[usize]>,
    /// In order of creation.
    pub(crate) children: Arc<[Link]>,
    /// The `stats` nodes that observe its output.
    pub(crate) watchers: Arc<[usize]>,
    /// The alert nodes that observe its output, because the next node on the way drops tags.
    pub(crate) observers: Arc<[usize]>,
    /// For a window: the columns that it holds, sorted. Empty if a node needs its whole points.
    pub(crate) readings: Box<[Reading]>,
    /// How far this node and its ancestors can move times forward.
    pub(crate) lead: Duration,
    /// Total number of arguments in its property calls.
    arguments: u32,
    calls: Calls,
    pub(crate) quiet: bool,
    /// One of its lambdas calls `rand()`, or `now()` in a stream task.
    is_nondeterministic: bool,
    /// One of its lambdas remembers earlier points.
    pub(crate) has_stateful_lambda: bool,
    /// The longest period of `rate` in its lambdas, or of the rolling aggregates that it computes.
    pub(crate) rate_period: Option<Duration>,
}

impl PlannedNode {
    /// A node without edges and properties.
    fn new(
        id: usize,
        name: Str,
        kind: &'static NodeKind,
        definition: Arc<dyn NodeDefinition>,
        provides: Edge,
    ) -> Self {
        Self {
            id,
            name,
            kind,
            pos: Pos::default(),
            lead: Duration(0),
            definition,
            provides,
            inputs: Box::default(),
            children: Arc::default(),
            watchers: Arc::default(),
            observers: Arc::default(),
            readings: Box::default(),
            arguments: 0,
            calls: Calls::default(),
            quiet: false,
            is_nondeterministic: false,
            has_stateful_lambda: false,
            rate_period: None,
        }
    }

    /// The nodes that send it their output. `stats` has none, because it only observes a node.
    fn parents(&self) -> &[usize] {
        if self.kind.placement == Placement::Watching { &[] } else { &self.inputs }
    }

    pub(crate) fn start(
        &self,
        settings: &Settings,
        plan: &Plan,
    ) -> Result<Box<dyn RunningNode>, String> {
        let Self { name, kind, readings, definition, .. } = self;
        definition.start(&StartContext {
            definition,
            settings,
            name,
            label: kind.label,
            plan,
            readings,
        })
    }

    /// Returns the definition if it has this type.
    pub(crate) fn get<T: NodeDefinition>(&self) -> Option<&T> {
        (&*self.definition as &dyn Any).downcast_ref()
    }

    fn get_mut<T: NodeDefinition>(&mut self) -> Option<&mut T> {
        (self.definition_mut() as &mut dyn Any).downcast_mut()
    }

    fn definition_mut(&mut self) -> &mut dyn NodeDefinition {
        Arc::get_mut(&mut self.definition).expect("the node has not started yet")
    }
}

impl fmt::Debug for PlannedNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)
    }
}

#[derive(Clone, Debug)]
pub struct Plan {
    pub(crate) nodes: Arc<[PlannedNode]>,
    script: Arc<ScriptFacts>,
}

#[derive(Debug)]
struct ScriptFacts {
    task_type: TaskType,
    vars: BTreeMap<String, Var>,
    dbrps: Box<[Dbrp]>,
    /// Node ids in the order in which the original lists them. Each node follows its parents.
    order: Box<[usize]>,
    has_overrides: bool,
    calculates_with_times: bool,
}

impl Plan {
    /// Parses and evaluates `script`, and validates every node. The caller must check that the
    /// script has the task type of `definition` ([`tick::ast::Program::task_type`]).
    ///
    /// # Errors
    /// The first mistake in the syntax, the vars or the nodes of the script.
    pub fn build(script: &str, definition: Definition<'_>) -> Result<Self, PlanError> {
        Self::from_program(&tick::parse(script).map_err(PlanError)?, definition)
    }

    /// Like [`Plan::build`], for a script that is already parsed.
    ///
    /// # Errors
    /// The first mistake in the vars or the nodes of the script.
    pub fn from_program(program: &Program, definition: Definition<'_>) -> Result<Self, PlanError> {
        let builder = PlanBuilder::new(definition.functions).evaluate(program, definition)?;
        Self::from_builder(builder, program, definition)
    }

    fn from_builder(
        mut builder: PlanBuilder<'_>,
        program: &Program,
        definition: Definition<'_>,
    ) -> Result<Self, PlanError> {
        let Definition { task_type, deadman, .. } = definition;
        let vars = std::mem::take(&mut builder.vars);
        let PlanBuilder { has_overrides, calculates_with_times, .. } = builder;
        let (nodes, order) = builder.finish(deadman)?;
        let script = ScriptFacts {
            task_type,
            vars,
            dbrps: program.dbrps().into(),
            order: order.into(),
            has_overrides,
            calculates_with_times,
        };
        Ok(Self { nodes: nodes.into(), script: script.into() })
    }

    /// Puts `prefix` before all topics and categories. Call it before the plan is cloned or
    /// started.
    ///
    /// # Panics
    /// If the plan has a clone.
    pub fn with_prefix(mut self, prefix: &str) -> Self {
        let nodes = Arc::get_mut(&mut self.nodes).expect("the plan is not shared yet");
        for alert in nodes.iter_mut().filter_map(PlannedNode::get_mut::<Alert>) {
            alert.add_prefix(prefix);
        }
        self
    }

    pub fn input(&self, settings: &Settings) -> TaskInput {
        let queried = self.all::<QueryDefinition>().map(|node| node.cluster.clone());
        let with_measurements = |dbrp: &Dbrp| {
            let Dbrp { db: database, rp: policy } = dbrp;
            let filters = self.sources().map(|(_, from)| &from.filter);
            let names = filters
                .filter(|filter| filter.matches_pair(database, policy))
                .map(|filter| Some(filter.measurement.clone()).filter(|name| !name.is_empty()));
            (dbrp.clone(), names.collect())
        };
        match self.task_type() {
            TaskType::Batch => TaskInput::Queries(queried.collect()),
            TaskType::Stream => {
                TaskInput::Writes(settings.dbrps.iter().map(with_measurements).collect())
            }
        }
    }

    /// True if a result could be wrong while some writers have delivered their buffers and others
    /// haven't: the task judges silence, combines several series, or makes queries.
    pub fn needs_all_writers(&self) -> bool {
        self.task_type() == TaskType::Batch
            || self.combines_series()
            || self.all::<Alert>().any(Alert::is_deadman)
    }

    /// True if some node's result depends on several series.
    pub(crate) fn combines_series(&self) -> bool {
        self.stages().iter().flatten().flatten().any(|role| role.combines)
    }

    /// The time within which writers are expected to deliver their buffers after an outage.
    pub fn writer_delay(&self, settings: &Settings) -> Duration {
        self.lateness(settings).max(settings.lateness)
    }

    /// The InfluxDB that each `query` and `influxDBOut` node names; empty for the default one.
    pub fn influxdbs(&self) -> impl Iterator<Item = &Str> {
        let queried = self.all::<QueryDefinition>().map(|node| &node.cluster);
        queried.chain(self.all::<InfluxDbOut>().map(|node| &node.cluster))
    }

    /// Sends all queries and writes to this InfluxDB. Call it before the plan is cloned or started.
    ///
    /// # Panics
    /// If the plan has a clone.
    pub fn with_influxdb(mut self, name: &str) -> Self {
        for node in Arc::get_mut(&mut self.nodes).expect("the plan is not shared yet") {
            if let Some(query) = node.get_mut::<QueryDefinition>() {
                query.cluster = name.into();
            } else if let Some(out) = node.get_mut::<InfluxDbOut>() {
                out.cluster = name.into();
            }
        }
        self
    }

    /// True if the task has a `kapacitorLoopback` node.
    pub fn loops_back(&self) -> bool {
        self.all::<Loopback>().next().is_some()
    }

    /// The databases and retention policies that its `kapacitorLoopback` nodes write to.
    pub fn loopback_targets(&self) -> impl Iterator<Item = Dbrp> {
        self.all::<Loopback>()
            .map(|node| Dbrp::new(node.database.clone(), node.retention_policy.clone()))
    }

    /// True if the task inhibits alerts, or has alerts that others can inhibit.
    pub fn uses_inhibition(&self) -> bool {
        self.all::<Alert>().any(Alert::uses_inhibition)
    }

    /// True if a point can make the task inhibit other alerts. A `deadman` does so on a timer.
    pub fn inhibits_on_points(&self) -> bool {
        self.all::<Alert>().any(Alert::inhibits_on_points)
    }

    /// True if the task has alerts that others can inhibit by their category.
    pub fn has_category(&self) -> bool {
        self.all::<Alert>().any(|alert| !alert.category.is_empty())
    }

    /// The named topics of its alerts.
    pub fn topics(&self) -> impl Iterator<Item = &Str> {
        self.all::<Alert>().map(|alert| &alert.topic).filter(|topic| !topic.is_empty())
    }

    pub fn task_type(&self) -> TaskType {
        self.script.task_type
    }

    /// The vars that the script declares, with their defaults.
    pub fn vars(&self) -> &BTreeMap<String, Var> {
        &self.script.vars
    }

    /// The script's `dbrp` statements, in order.
    pub fn dbrps(&self) -> &[Dbrp] {
        &self.script.dbrps
    }

    /// The nodes in listing order, each after its parents.
    pub(crate) fn ordered(&self) -> impl Iterator<Item = &PlannedNode> {
        self.script.order.iter().map(|id| &self.nodes[*id])
    }

    /// The definitions of one type, in order of node id.
    fn all<T: NodeDefinition>(&self) -> impl Iterator<Item = &T> {
        self.nodes.iter().filter_map(PlannedNode::get)
    }

    /// The nodes before this one in its chain, the nearest first.
    pub(crate) fn chain_before(&self, node: &PlannedNode) -> impl Iterator<Item = &PlannedNode> {
        let parent = |node: &PlannedNode| Some(&self.nodes[*node.parents().first()?]);
        std::iter::successors(parent(node), move |node| parent(node))
    }

    /// The period of the batches that the node with this name gets.
    pub(crate) fn batch_period(&self, name: &str) -> Option<Duration> {
        let node = self.nodes.iter().find(|node| *node.name == *name)?;
        self.chain_before(node).find_map(|node| node.definition.period())
    }

    /// The `from` nodes on the root.
    fn sources(&self) -> impl Iterator<Item = (&PlannedNode, &FromDefinition)> {
        self.nodes
            .iter()
            .filter(|node| node.parents() == [0])
            .filter_map(|node| Some((node, node.get()?)))
    }

    /// The databases, retention policies and measurements that the task reads.
    pub fn measurements(&self) -> Vec<Filter> {
        self.sources().map(|(_, from)| from.filter.clone()).collect()
    }

    /// Like [`Plan::measurements`], with the required tag values, for the [`crate::Index`].
    pub fn wanted(&self) -> Vec<Filter> {
        let groupings = self.counted_groupings();
        // Other series of a counted group show that its host is alive.
        let is_grouped = |tag: &Str| groupings.iter().all(|tags| tags.contains(tag));
        let tags = |node| self.required_tags(node).unwrap_or_default().only(is_grouped);
        self.sources()
            .map(|(node, from)| Filter { tags: tags(node), ..from.filter.clone() })
            .collect()
    }

    /// The tag values that a `from` and its only child require. Other points can be skipped only if
    /// one of the two would drop them before any node counts them. `.expire()` counts all that pass
    /// the `from`.
    fn required_tags(&self, from: &PlannedNode) -> Option<TagFilter> {
        let required = |node: &PlannedNode| {
            tags::condition_of(node).map_or(Some(TagFilter::default()), TagFilter::from_condition)
        };
        if !self.nodes[0].watchers.is_empty() {
            return None;
        }
        let own = required(from)?;
        let is_counted = !from.watchers.is_empty() || !self.expiring_after(&from.name).is_empty();
        Some(match from.children[..] {
            [child] if !is_counted => {
                own.and(required(&self.nodes[child.node]).unwrap_or_default())
            }
            _ => own,
        })
    }

    /// The names of the `httpOut` nodes, in order of node id. Duplicates fail when the task starts.
    pub fn http_outs(&self) -> Vec<Str> {
        self.all::<HttpOut>().map(|node| node.name.clone()).collect()
    }

    /// The agents that the `@name()` nodes need, in order of node id.
    pub fn agents(&self) -> Vec<AgentSetup> {
        let setup = |node: &PlannedNode| {
            let UdfCall { name, options, .. } = node.get()?;
            Some(AgentSetup {
                node: node.name.clone(),
                function: name.clone(),
                options: options.clone(),
            })
        };
        self.nodes.iter().filter_map(setup).collect()
    }

    /// The `id` of each `[[kubernetes]]` that the task scales; empty for the only one.
    pub fn kubernetes(&self) -> impl Iterator<Item = &Str> {
        self.all::<K8sAutoscale>().map(|node| &node.cluster)
    }

    /// Kind and options of every inline handler.
    pub fn handlers(&self) -> impl Iterator<Item = (&'static str, serde_json::Value)> {
        let handlers = self.all::<Alert>().flat_map(|node| &node.handlers);
        handlers.map(|handler| (handler.kind.name, handler.options.clone().into()))
    }

    /// True if an `influxDBOut` node names this database.
    pub fn writes_to(&self, database: &str) -> bool {
        self.all::<InfluxDbOut>().any(|node| *node.database == *database)
    }

    /// Where its `influxDBOut` nodes write to. An empty name depends on the data, or is the
    /// default.
    pub fn outputs(&self) -> Vec<Filter> {
        self.all::<InfluxDbOut>().map(InfluxDbOut::output).collect()
    }

    /// True if the task, with these databases, may read points that are written to `output`.
    pub fn may_read(&self, dbrps: &[Dbrp], output: &Filter) -> bool {
        let name = &*output.measurement;
        let is_selected =
            |filter: &Filter| filter.measurement.is_empty() || *filter.measurement == *name;
        let is_queried =
            |query: &QueryDefinition| query.measurements().is_none_or(|names| names.contains(name));
        dbrps.iter().any(|Dbrp { db: database, rp: policy }| output.matches_pair(database, policy))
            && (name.is_empty()
                || self.measurements().iter().any(is_selected)
                || self.all::<QueryDefinition>().any(is_queried))
    }

    pub fn has_sideload(&self) -> bool {
        self.all::<SideloadDefinition>().next().is_some()
    }

    /// The local directories that the script reads.
    pub fn directories(&self) -> impl Iterator<Item = &str> {
        self.all::<SideloadDefinition>().filter_map(|node| node.source.strip_prefix("file://"))
    }

    /// The queries that each `query` node would have made between two times, in order of node id.
    /// For recordings.
    ///
    /// # Errors
    /// If a `query` node could not start with `settings`. The text is that of
    /// [`crate::Task::start`].
    pub fn past_queries(
        &self,
        settings: &Settings,
        from: Time,
        to: Time,
    ) -> Result<Vec<PastQueries>, String> {
        self.all::<QueryDefinition>().map(|node| node.past(settings, from, to)).collect()
    }

    /// Name and interval of each node that a cluster aligns although the script does not.
    pub fn unaligned_windows(&self) -> Vec<(Str, Duration)> {
        self.nodes
            .iter()
            .filter_map(|node| Some((node.name.clone(), node.definition.unaligned()?)))
            .collect()
    }

    /// Nodes whose results can differ between members that get the same points, with the reason.
    pub fn disagreeing(&self) -> Vec<(Str, &'static str)> {
        let why = |node: &PlannedNode| {
            let functions = "now() and rand() return different values on each member";
            let disagrees = node.definition.disagrees();
            disagrees.or(node.is_nondeterministic.then_some(functions))
        };
        self.nodes.iter().filter_map(|node| Some((node.name.clone(), why(node)?))).collect()
    }

    /// True if the node with this name comes after a `barrier` that does not delete its groups.
    pub(crate) fn gets_lasting_barriers(&self, name: &str) -> bool {
        let mut gets: Vec<bool> = Vec::with_capacity(self.nodes.len());
        for node in &*self.nodes {
            let makes = node.get::<Barrier>().is_some_and(|barrier| !barrier.delete);
            gets.push(makes || node.parents().iter().any(|parent| gets[*parent]));
        }
        self.nodes.iter().any(|node| *node.name == *name && gets[node.id])
    }

    /// The coarsest unit to which a `from` truncates or rounds the times that reach the node with
    /// this name.
    pub(crate) fn time_precision(&self, name: &str) -> Duration {
        let before =
            self.node_named(name).into_iter().flat_map(|node| lineage(&self.nodes, node.id));
        let units =
            before.filter_map(|id| self.nodes[id].get().map(FromDefinition::time_precision));
        units.max().unwrap_or_default()
    }

    /// For each input of the node with this name: the interval of the nearest `barrier` before it.
    pub(crate) fn barrier_intervals(&self, name: &str) -> Vec<Option<Duration>> {
        let interval = |input: &usize| {
            let mut before = lineage(&self.nodes, *input).into_iter().rev();
            before.find_map(|id| self.nodes[id].get().map(Barrier::spacing))
        };
        self.node_named(name).into_iter().flat_map(PlannedNode::parents).map(interval).collect()
    }

    /// Finds the errors of [`crate::Task::start`] that no configuration can mend, except those in
    /// the options of outputs.
    ///
    /// # Errors
    /// The first such error, at the position of its node.
    pub fn check_nodes(&self) -> Result<(), PlanError> {
        self.check_templates()?;
        let settings = &Settings::new(Str::default(), Vec::new());
        for node in self.ordered().filter(|node| !node.definition.needs_configuration()) {
            node.start(settings, self).map_err(|error| PlanError::at(node.pos, error))?;
        }
        Ok(())
    }

    /// Checks the handlers of a script that is being added or changed: see
    /// [`receiver::Action::check_new`].
    ///
    /// # Errors
    /// The first handler that can't deliver, at the position of its node.
    pub fn check_new_handlers(&self) -> Result<(), PlanError> {
        for node in &*self.nodes {
            for handler in node.get::<Alert>().into_iter().flat_map(|alert| &alert.handlers) {
                handler.check_new().map_err(|error| PlanError::at(node.pos, error))?;
            }
        }
        Ok(())
    }

    /// The line of the first node that cannot start with these settings.
    pub fn failing_line(&self, settings: &Settings) -> Option<u32> {
        self.ordered().find(|node| node.start(settings, self).is_err()).map(|node| node.pos.line)
    }

    /// Checks the templates of its alerts.
    ///
    /// # Errors
    /// The first template that has a syntax error or an unknown field, at the position of its node.
    pub fn check_templates(&self) -> Result<(), PlanError> {
        self.nodes.iter().try_for_each(|node| {
            let checked = node.get().map_or(Ok(()), Alert::check_templates);
            checked.map_err(|error| PlanError::at(node.pos, error))
        })
    }

    /// Checks that all inputs of a node have the same edge, and that a UDF gets the edge it wants.
    pub(crate) fn check_edges(&self) -> Result<(), String> {
        for node in &*self.nodes {
            let mut wants = node.get::<UdfCall>().map(|call| call.function.wants);
            for PlannedNode { name, provides, .. } in
                node.parents().iter().map(|id| &self.nodes[*id])
            {
                let child = &node.name;
                let wanted = wants.get_or_insert(*provides).name();
                let got = provides.name();
                if wanted != got {
                    return Err(format!(
                        "cannot add child mismatched edges: {name}:{got} -> {child}:{wanted}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// The nodes that DOT graphs show. As in the original, the root of a batch task is omitted.
    pub(crate) fn drawn(&self) -> impl Iterator<Item = &PlannedNode> {
        self.ordered().filter(|node| node.id != 0 || self.script.task_type == TaskType::Stream)
    }

    /// The DOT graph that the API shows for a task that is not running.
    pub fn dot(&self, id: &str) -> String {
        let mut dot = format!("digraph {id} {{\n");
        for node in self.drawn() {
            for child in &*node.children {
                let _ = writeln!(dot, "{} -> {};", node.name, self.nodes[child.node].name);
            }
        }
        dot + "}"
    }
}
