//! The kinds of nodes, and the traits that each of them implements.
//!
//! **To add a node**, write `node/<kind>.rs` with a `static KIND: NodeKind`, a table of
//! [`Property`]s, a [`NodeDefinition`] and a [`RunningNode`], and add it to [`KINDS`]. A node that
//! handles one point at a time implements [`Transform`] instead of [`RunningNode`]. A node that
//! remembers something names those fields in `saves!`, and has a [`NodeDefinition::ordering`].
//!
//! A chain call creates a definition and property calls modify it. It is validated after the whole
//! script has been evaluated, and can then be started any number of times.

pub(crate) mod alert;
pub(crate) mod barrier;
pub(crate) mod batch;
mod change_detect;
pub(crate) mod clocks;
mod combine;
pub(crate) mod deadman;
mod default;
mod delete;
mod derivative;
mod dimensions;
mod eval;
mod flatten;
pub(crate) mod from;
mod group_by;
pub(crate) mod http_out;
mod http_post;
pub(crate) mod influxdb_out;
pub(crate) mod influxql;
pub(crate) mod join;
pub(crate) mod k8s_autoscale;
pub(crate) mod kapacitor_loopback;
mod log;
pub(crate) mod noop;
mod prefixes;
mod property;
pub(crate) mod query;
pub(crate) mod rolling;
mod sample;
pub(crate) mod shift;
pub(crate) mod sideload;
mod silent_results;
pub(crate) mod state_tracking;
pub(crate) mod stats;
pub(crate) mod stream;
mod transform;
mod trickle;
pub(crate) mod udf;
pub(crate) mod union;
mod unsupported;
pub(crate) mod where_;
pub(crate) mod window;

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use model::{Batch, Duration, Group, Str, Time};
use tick::Signature;

use self::alert::AlertNode;
use self::deadman::DeadmanNode;
pub(crate) use self::property::{Args, Properties, Property, QUIET};
use self::rolling::RollingNode;
use self::transform::{Step, Transform};
use crate::ClockStep;
use crate::column::{ColumnBatch, Reading};
use crate::effect::Answer;
use crate::graph::Out;
use crate::group::Grouping;
use crate::message::GroupedPoint;
use crate::plan::total_input::Changes;
use crate::plan::{Lookback, Ordering};
use crate::query_result::Series;
use crate::size::Measurement;
use crate::snapshot::codec::{Decoded, Decoder};
use crate::snapshot::{Resumption, SavedFields};
use crate::task::{Failure, LastData, Settings, StateVisitor};
use crate::udf::FromAgent;

/// All kinds of nodes, in the order of the manual.
static KINDS: &[&NodeKind] = &[
    &stream::KIND,
    &from::KIND,
    &batch::KIND,
    &query::KIND,
    &where_::KIND,
    &eval::KIND,
    &group_by::KIND,
    &window::KIND,
    &barrier::KIND,
    &trickle::KIND,
    &join::KIND,
    &union::KIND,
    &combine::KIND,
    &flatten::KIND,
    &sample::KIND,
    &derivative::KIND,
    &change_detect::KIND,
    &shift::KIND,
    &default::KIND,
    &delete::KIND,
    &sideload::KIND,
    &state_tracking::DURATION,
    &state_tracking::COUNT,
    &alert::KIND,
    &log::KIND,
    &http_out::KIND,
    &http_post::KIND,
    &influxdb_out::KIND,
    &kapacitor_loopback::KIND,
    &k8s_autoscale::KIND,
    &stats::KIND,
    &udf::KIND,
    &noop::KIND,
];

/// Every kind that a script can name, including the InfluxQL functions and unsupported nodes.
pub(crate) fn kinds() -> impl Iterator<Item = &'static NodeKind> {
    KINDS.iter().copied().chain(influxql::KINDS).chain(unsupported::KINDS)
}

/// The type of data that passes between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Edge {
    Stream,
    Batch,
}

impl Edge {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Stream => "stream",
            Self::Batch => "batch",
        }
    }
}

/// The edge that a node provides to its children.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Provides {
    /// The edge of its parent.
    Same,
    Always(Edge),
    /// The node can have no children, except for `stats` and `deadman`.
    Nothing,
}

/// The nodes that a kind can be chained to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Placement {
    Root,
    /// Only nodes of these Go types.
    On(&'static [&'static str]),
    /// Any node that can have children, except for a root.
    Anywhere,
    /// Any node at all. The new node observes its output without being its child.
    Watching,
}

/// Creates a definition from the arguments of a chain call, which already match its signature.
pub(crate) type Constructor = fn(Args<'_>) -> Result<Box<dyn NodeDefinition>, String>;

pub(crate) struct NodeKind {
    /// Name and parameters of the chain call: `httpOut(string)`.
    pub(crate) signature: Signature,
    /// Prefix of node names, and the kind in statistics: `http_out`.
    pub(crate) label: &'static str,
    /// The original's Go type, which appears in error messages: `HTTPOutNode`.
    pub(crate) go_type: &'static str,
    pub(crate) placement: Placement,
    /// The edge that its parent must provide; `None` accepts both.
    pub(crate) wants: Option<Edge>,
    pub(crate) provides: Provides,
    /// Its properties other than [`QUIET`], for the type of definition that `define` returns.
    pub(crate) properties: &'static dyn Properties,
    /// The property that an optional argument of the chain call sets: `from('cpu')`.
    pub(crate) argument: Option<&'static str>,
    pub(crate) define: Constructor,
}

impl NodeKind {
    /// The defaults of a kind: it has no properties and passes on all data.
    const fn new(signature: Signature, go_type: &'static str) -> Self {
        const NO_PROPERTIES: &[Property<()>] = &[];
        Self {
            signature,
            label: signature.name,
            go_type,
            placement: Placement::Anywhere,
            wants: None,
            provides: Provides::Same,
            properties: &NO_PROPERTIES,
            argument: None,
            define: |_| Ok(Box::new(noop::NoOp)),
        }
    }

    /// True if ordinary nodes can be chained to it.
    pub(crate) fn accepts_children(&self) -> bool {
        self.placement != Placement::Root && self.provides != Provides::Nothing
    }
}

/// A node as the script defines it. Immutable once the script has been evaluated.
pub(crate) trait NodeDefinition: Any + Send + Sync {
    /// Checks the definition as a whole, after all properties are set.
    fn validate(&self) -> Result<(), String> {
        Ok(())
    }

    fn start(&self, start: &StartContext<'_>) -> Result<Box<dyn RunningNode>, String>;

    /// True if it depends on the configuration whether the node can start.
    fn needs_configuration(&self) -> bool {
        false
    }

    /// How the node depends on the order of its points, which decides whether it gets a stage.
    fn ordering(&self) -> Ordering {
        Ordering::Ignores
    }

    /// For `groupBy`: the new groups.
    fn grouping(&self) -> Option<Grouping> {
        None
    }

    /// How far the node can move times forward.
    fn lead(&self) -> Duration {
        Duration(0)
    }

    /// The earlier points of a stream that its result depends on.
    fn lookback(&self) -> Lookback {
        Lookback::None
    }

    /// The fields and tags without which the node cannot handle a point.
    fn needed_names(&self) -> Vec<Str> {
        Vec::new()
    }

    /// If the node replaces a field with its result: the name of the field, and the name of the
    /// result. `label` is [`NodeKind::label`].
    fn renames(&self, _label: &str) -> Option<(Str, Str)> {
        None
    }

    /// What the node does to the fields and tags of each point, if it leaves all else alone.
    fn changes(&self) -> Option<Changes> {
        None
    }

    /// What the node reads of a batch, if that fits into a column. Such a node must implement
    /// [`RunningNode::columns`].
    fn reading(&self) -> Option<Reading> {
        None
    }

    /// The time that each of the node's batches covers, if the node decides that. Zero if it counts
    /// points.
    fn period(&self) -> Option<Duration> {
        None
    }

    /// The time between two of its results for a group, if the node sets that.
    fn interval(&self) -> Option<Duration> {
        None
    }

    /// The interval that a cluster aligns the node to, if the script does not align it.
    fn unaligned(&self) -> Option<Duration> {
        None
    }

    /// The reason why members with the same input can get different results, if alignment cannot
    /// fix it.
    fn disagrees(&self) -> Option<&'static str> {
        None
    }
}

/// The reason in [`NodeDefinition::disagrees`] for nodes that count points.
const COUNTS: &str = "it counts points, and each member starts counting at a different point";

/// Returns `error` unless the condition holds.
pub(crate) fn ensure(condition: bool, error: impl fmt::Display) -> Result<(), String> {
    if condition { Ok(()) } else { Err(error.to_string()) }
}

pub(crate) struct StartContext<'a> {
    pub(crate) definition: &'a Arc<dyn NodeDefinition>,
    pub(crate) settings: &'a Settings,
    /// The node's name, such as `eval2`.
    pub(crate) name: &'a Str,
    /// The label of its kind, such as `eval`.
    pub(crate) label: &'static str,
    pub(crate) plan: &'a crate::Plan,
    /// See [`crate::plan::PlannedNode::readings`].
    pub(crate) readings: &'a [Reading],
}

impl StartContext<'_> {
    /// See [`crate::Plan::lateness`].
    pub(crate) fn lateness(&self) -> Duration {
        self.plan.lateness(self.settings)
    }

    /// The definition of the node that starts. It is shared with the plan, which takes less memory
    /// than a clone.
    pub(crate) fn shared<T: NodeDefinition>(&self) -> Arc<T> {
        let definition: Arc<dyn Any + Send + Sync> = self.definition.clone();
        definition.downcast().expect("a node asks for its own definition")
    }
}

/// What a `from` or `query` node tells the alerts after it that have `.expire()`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SourceActivity {
    /// The node has passed a point, or its query has returned rows.
    Data,
    /// The query has succeeded without rows.
    EmptyAnswer,
}

/// A node in a running task: a state machine that receives messages in order and emits through
/// [`Out`]. By default, it passes on every message.
///
/// To wait for the outside world, a node calls [`Out::request`] and returns. The graph queues later
/// messages until [`RunningNode::answer`] returns without making another request.
pub(crate) trait RunningNode: Send {
    fn point(&mut self, point: &GroupedPoint, out: &mut Out<'_>) {
        out.point(point);
    }

    fn batch(&mut self, batch: &Batch, out: &mut Out<'_>) {
        out.batch(batch);
    }

    /// Receives a batch of a window that holds what [`NodeDefinition::reading`] asked for.
    fn columns(&mut self, _batch: &ColumnBatch<'_>, _out: &mut Out<'_>) {}

    /// No data of `group` older than `time` will follow.
    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_>) {
        out.barrier(group, time);
    }

    /// Drops the state of `group`. Most nodes with such state forward this only for groups they
    /// know.
    fn delete_group(&mut self, group: &Group, out: &mut Out<'_>) {
        out.delete_group(group);
    }

    /// Receives the response to the node's open request.
    fn answer(&mut self, _answer: Answer, _out: &mut Out<'_>) {}

    /// See [`crate::Task::handle_result`].
    fn past_result(&mut self, _at: Time, _series: Vec<Series>, _out: &mut Out<'_>) {}

    /// Receives a message from the agent of a user-defined function.
    fn agent_message(&mut self, _message: FromAgent, _out: &mut Out<'_>) {}

    /// True while an agent may still send data, even after [`RunningNode::finish`].
    fn is_open(&self) -> bool {
        false
    }

    /// Wall-clock time at which to call [`RunningNode::wake`].
    fn wakes_at(&self) -> Option<Time> {
        None
    }

    fn wake(&mut self, _out: &mut Out<'_>) {}

    /// True if [`RunningNode::wake`] acts on a lack of points, and so waits during an outage.
    fn follows_frontier(&self) -> bool {
        false
    }

    /// The event time up to which data concerns the timer of a group. `None` if all data does.
    fn awaited_time(&self, _group: &Group) -> Option<Time> {
        None
    }

    /// The frontier has reached the timer that was [set](Out::set_timer) for a group. `due` is that
    /// of the timer.
    fn pass_silence(&mut self, _group: &Group, _due: Time, _out: &mut Out<'_>) {}

    /// The query behind an input has emitted a whole result. Its later ones have at least the time
    /// `next`, in all groups.
    fn query_answered(&mut self, _input: usize, _next: Time, _out: &mut Out<'_>) {}

    /// Sets the timers of all groups, which aren't part of the node's state.
    fn set_timers(&mut self, _out: &mut Out<'_>) {}

    /// The wall clock was set. A node that keeps times of that clock moves them.
    fn clock_stepped(&mut self, _step: ClockStep) {}

    /// The clock of a group's writer was set back. A node that keeps times of that group moves
    /// them.
    fn rewind(&mut self, _group: &Group, _by: Duration) {}

    /// The task stops for good. Emits buffered data, where the original does.
    fn finish(&mut self, _out: &mut Out<'_>) {}

    /// The task stops, and will continue from a snapshot.
    fn suspend(&mut self, _out: &mut Out<'_>) {}

    /// Copies the node's state for a snapshot. It must be fast, because points are waiting.
    fn save(&self) -> SavedFields {
        Vec::new()
    }

    /// Reads the fields that [`RunningNode::save`] returned, before the first message.
    fn restore(&mut self, _from: &mut Decoder<'_>) -> Decoded<()> {
        Ok(())
    }

    /// Adds the memory of the node's state.
    fn measure(&self, _measurement: &mut Measurement) {}

    /// The bytes that the node's groups are about to take, beyond those that are measured.
    fn reserved(&self) -> usize {
        0
    }

    /// True if the task must not forget this group, even when memory is short.
    fn needs_group(&self, _group: &Group) -> bool {
        false
    }

    /// Memory is short: drops what the node can find out again.
    fn drop_caches(&mut self) {}

    /// Adapts the restored state to the time that has passed.
    fn resume(&mut self, _resumption: &Resumption<'_>) {}

    /// See [`crate::Task::forget_group`]. Returns the time of the group's newest data, if the node
    /// has dropped it.
    fn forget_group(&mut self, _id: &str, _out: &mut Out<'_>) -> Option<Time> {
        None
    }

    /// The groups for which the node emits something even if they have no data.
    fn watched_groups(&self) -> Vec<Group> {
        Vec::new()
    }

    /// True if the node fetches its own data. Its open request is abandoned when the task stops.
    fn is_source(&self) -> bool {
        false
    }

    /// For a node that fetches its own data: when it last found any.
    fn last_data(&self) -> Option<LastData> {
        None
    }

    /// See [`crate::Task::query_failure`]. `outage` is the ongoing one.
    fn query_failure(&self, _outage: Option<&crate::Outage>) -> Option<String> {
        None
    }

    /// See [`crate::Task::stalled_inputs`].
    fn stalled_inputs(&self) -> Vec<join::StalledInput> {
        Vec::new()
    }

    /// Number of groups with state (`working_cardinality`).
    fn cardinality(&self) -> usize {
        0
    }

    /// Statistics specific to this kind of node.
    fn counters(&self) -> Vec<(&'static str, i64)> {
        Vec::new()
    }

    /// A failure that does not show as an error for every message. `node` is the name of this node.
    fn failure(&self, _node: &Str) -> Option<Failure> {
        None
    }

    /// See [`crate::Task::suspects_silence`].
    fn suspects_silence(&self) -> bool {
        false
    }

    /// See [`crate::Task::judges_arrivals`].
    fn judges_arrivals(&self) -> bool {
        self.suspects_silence()
    }

    /// See [`crate::Task::note_whole_history`].
    fn note_whole_history(&mut self) {}

    /// True for a window that has not emitted a full period yet.
    fn is_filling(&self) -> bool {
        false
    }

    /// See [`crate::Task::visit_states`].
    fn visit_states(&self, _now: Time, _visit: StateVisitor<'_>) {}

    /// For `httpOut` with this name: the JSON body of `GET …/tasks/ID/NAME`.
    fn served(&self, _name: &str) -> Option<String> {
        None
    }

    /// Gives access to the methods that only alerts have. A `deadman` returns the alert that judges
    /// its counts.
    fn as_alert(&self) -> Option<&AlertNode> {
        None
    }

    fn as_alert_mut(&mut self) -> Option<&mut AlertNode> {
        None
    }

    fn as_rolling_mut(&mut self) -> Option<&mut RollingNode> {
        None
    }

    fn as_deadman_mut(&mut self) -> Option<&mut DeadmanNode> {
        None
    }
}
