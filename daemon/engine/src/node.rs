//! Node kinds: what a script may chain, with which properties, and the machine each becomes.
//!
//! A kind lives in one file `node/<kind>.rs`: its definition (what the script says), its checks, its
//! machine and its tests. **To add a node**: write that file with a `pub(crate) static KIND: Kind`,
//! a type that implements [`Define`] and a type that implements [`Run`]; add one `mod` line and one
//! entry in [`KINDS`] below. Nothing else names a kind.
//!
//! A definition is made by the chain call, changed by property calls, validated once the whole
//! script ran, and started (maybe many times) as a machine. Arguments are checked against the
//! signatures before a kind sees them, so [`Args`] accessors cannot fail on a promised index.

mod alert;
mod args;
mod barrier;
mod batch;
mod change_detect;
mod combine;
mod deadman;
mod default;
mod delete;
mod derivative;
mod dimensions;
mod eval;
mod flatten;
mod from;
mod group_by;
mod http_out;
mod http_post;
mod influxdb_out;
mod influxql;
mod join;
mod k8s_autoscale;
mod kapacitor_loopback;
mod log;
mod noop;
mod prefixes;
mod query;
mod sample;
mod shift;
mod sideload;
mod state;
mod stats;
mod stream;
mod trickle;
pub(crate) mod udf;
mod unbuilt;
mod union;
mod where_;
mod window;

use std::fmt;

use model::{Batch, Duration, Group, Time};
use tick::{Lambda, Signature};

pub(crate) use args::Args;
pub(crate) use deadman::DEADMAN;
pub use query::{PastQueries, UserQuery};
pub use stats::MAX_REMEMBERED;

use crate::effect::Answer;
use crate::graph::{Grouped, Out};
use crate::tag_filter::TagFilter;
use crate::task::Settings;
use crate::udf::{FromAgent, SetOption};

/// Every kind that is built, in the order of the manual.
static KINDS: &[&Kind] = &[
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
    &influxql::count::KIND,
    &influxql::sum::KIND,
    &influxql::mean::KIND,
    &influxql::min::KIND,
    &influxql::max::KIND,
    &influxql::first::KIND,
    &influxql::last::KIND,
    &influxql::spread::KIND,
    &influxql::stddev::KIND,
    &influxql::median::KIND,
    &influxql::mode::KIND,
    &influxql::percentile::KIND,
    &influxql::distinct::KIND,
    &influxql::top::KIND,
    &influxql::bottom::KIND,
    &influxql::elapsed::KIND,
    &influxql::difference::KIND,
    &influxql::moving_average::KIND,
    &influxql::cumulative_sum::KIND,
    &influxql::holt_winters::KIND,
    &influxql::holt_winters::WITH_FIT,
    &state::DURATION,
    &state::COUNT,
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

/// Every chain call that stands for several nodes.
pub(crate) static EXPANSIONS: &[&Expansion] = &[&DEADMAN];

/// `noop`, which a node without children gets when it is watched.
pub(crate) static NOOP: &Kind = &noop::KIND;

/// Every kind a script may name, built or not.
pub(crate) fn kinds() -> impl Iterator<Item = &'static Kind> {
    KINDS.iter().chain(unbuilt::KINDS).copied()
}

/// What travels between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Edge {
    /// Points one by one.
    Stream,
    /// Batches of points.
    Batch,
}

impl fmt::Display for Edge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Stream => "stream",
            Self::Batch => "batch",
        })
    }
}

/// What a kind hands to its children.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gives {
    /// The edge its parent has.
    Same,
    /// Always this edge.
    Always(Edge),
    /// No children (but `stats`, `deadman` and properties).
    Nothing,
}

/// Where a kind may be chained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// A root of the script.
    Root(Edge),
    /// Only on the nodes of these Go types (`from` on `StreamNode` and `FromNode`).
    On(&'static [&'static str]),
    /// On every node that may have children, but not on a root.
    Anywhere,
    /// On every node, roots and childless ones too (`stats`, `deadman`).
    Everywhere,
    /// Behind `@` and the name of a function, where `Anywhere` may stand.
    Dynamic,
}

/// The property every node has: errors are counted, not logged.
pub(crate) const QUIET: &[Signature] = &[Signature::method("quiet", &[])];

/// Makes a definition from the arguments of a chain call and the edge of the parent.
pub(crate) type Definer = fn(&Args<'_>, Edge) -> Result<Box<dyn Define>, String>;

/// A kind of node.
#[derive(Debug)]
pub(crate) struct Kind {
    /// Name and parameters of the chain call: `httpOut(string)`.
    pub(crate) signature: Signature,
    /// First part of node names, and the kind in statistics: `http_out`.
    pub(crate) label: &'static str,
    /// Name of the original's Go type, which error texts show: `HTTPOutNode`.
    pub(crate) go_type: &'static str,
    /// Where it may stand.
    pub(crate) place: Place,
    /// The edge it wants of its parent; `None` takes both.
    pub(crate) wants: Option<Edge>,
    /// The edge its children get.
    pub(crate) gives: Gives,
    /// Its properties, [`QUIET`] among them.
    pub(crate) properties: &'static [&'static [Signature]],
    /// Makes the definition from the chain call; arguments are already checked. An error is shown
    /// as `… of …: TEXT`.
    pub(crate) define: Definer,
}

/// The nodes that a call stands for, each chained on the one before.
pub(crate) type Chain = Vec<(&'static Kind, Box<dyn Define>)>;

/// A chain call on any node that stands for several others. It gives the last of them.
#[derive(Debug)]
pub(crate) struct Expansion {
    /// Name and parameters.
    pub(crate) signature: Signature,
    /// Makes the nodes, from the arguments and the name of the node it is called on.
    pub(crate) expand: fn(&Args<'_>, &model::Str) -> Result<Chain, String>,
}

/// What a property call gives back to the script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Returned {
    /// The same object.
    Same,
    /// A part of the node (an alert's handler); its own properties are looked up first, then the
    /// node's, so a chain may go on with either.
    Part(usize),
}

/// How far a node's windows have filled since the task started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Filling {
    /// It is no window.
    NoWindow,
    /// It has not emitted a full window.
    Partial,
    /// The time of the first full window it emitted.
    Since(Time),
}

/// What a `from` wants of the stream; an empty text is "any".
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Filter {
    /// Database.
    pub database: model::Str,
    /// Retention policy.
    pub retention_policy: model::Str,
    /// Measurement.
    pub measurement: model::Str,
    /// Values of tags.
    pub tags: TagFilter,
}

impl Filter {
    /// Whether it takes points of this database and retention policy.
    pub fn matches_pair(&self, database: &str, retention_policy: &str) -> bool {
        (self.database.is_empty() || *self.database == *database)
            && (self.retention_policy.is_empty() || *self.retention_policy == *retention_policy)
    }
}

/// A node as the script defines it. Immutable once the script ran.
pub(crate) trait Define: fmt::Debug + Send + Sync {
    /// Applies property `name` to the node, or to its part number `part`. The arguments were
    /// checked against [`Kind::properties`] or [`Define::part`].
    fn set(&mut self, part: Option<usize>, name: &str, args: &Args<'_>)
    -> Result<Returned, String>;

    /// Go type (`SlackHandler`) and properties of part number `part`; the tables should end with the
    /// node's own.
    fn part(&self, _part: usize) -> (&'static str, &'static [&'static [Signature]]) {
        ("", &[QUIET])
    }

    /// Checks the definition as a whole, after the script ran; texts without prefix.
    fn validate(&self) -> Result<(), String> {
        Ok(())
    }

    /// Makes the machine; texts are those of a failing task start, without prefix.
    fn start(&self, start: &Start<'_>) -> Result<Box<dyn Run>, String>;

    /// Why no task with this node can be started by this version, if so.
    fn not_built(&self) -> Option<String> {
        None
    }

    /// For `stats`: it is a root of its own, and gets what the node emits that it is called on.
    fn watches(&self) -> bool {
        false
    }

    /// How far its data may be ahead of what it is given, for nodes that move times.
    fn leads(&self) -> Duration {
        Duration(0)
    }

    /// For `from`: what it wants of the stream.
    fn filter(&self) -> Option<Filter> {
        None
    }

    /// For `from` and `where`: what must be true of a point that they hand on.
    fn condition(&self) -> Option<&Lambda> {
        None
    }

    /// For `httpOut`: the name it serves under.
    fn serves(&self) -> Option<&model::Str> {
        None
    }

    /// For `@name()`: whether the function has this option.
    fn has_option(&self, _name: &str) -> bool {
        false
    }

    /// For `@name()`: the function and the options of the script.
    fn agent(&self) -> Option<(&model::Str, &[SetOption])> {
        None
    }

    /// For `k8sAutoscale`: the `[[kubernetes]]` it scales.
    fn kubernetes(&self) -> Option<&model::Str> {
        None
    }

    /// For `influxDBOut`: the database that the script names.
    fn database(&self) -> Option<&str> {
        None
    }

    /// For `alert`: kind and options of each handler that the script gives it.
    fn handlers(&self) -> Vec<(&'static str, serde_json::Value)> {
        Vec::new()
    }

    /// For `sideload`: the directory of this host that it reads.
    fn directory(&self) -> Option<&str> {
        None
    }

    /// For windows by time, and `stats`, without alignment of their own: the length that a cluster aligns to.
    fn unaligned(&self) -> Option<Duration> {
        None
    }

    /// For `query`: what it would have asked in a range of time.
    fn past(
        &self,
        _start: &Start<'_>,
        _from: Time,
        _to: Time,
    ) -> Option<Result<PastQueries, String>> {
        None
    }

    /// Why members that get the same points may come to other results, where no cluster can align that.
    fn disagrees(&self) -> Option<&'static str> {
        None
    }
}

/// What comes out depends on which point was the first.
pub(crate) const COUNTS: &str = "it counts points, from the first one that each member has seen";

/// What a definition is started with.
pub(crate) struct Start<'a> {
    /// Of the task.
    pub(crate) settings: &'a Settings,
    /// The node's name, `eval2`.
    pub(crate) name: &'a model::Str,
    /// Whether the task asks InfluxDB for its data.
    pub(crate) is_batch: bool,
}

/// A node at work: a plain state machine. Messages come in order; what it makes leaves through
/// [`Out`], at once and in order.
///
/// A node that must wait for the world calls [`Out::request`] and returns: the graph keeps later
/// messages in order until [`Run::answer`] was called and asked for nothing more.
pub(crate) trait Run: Send {
    /// A point on a stream edge.
    fn point(&mut self, point: &Grouped, out: &mut Out<'_, '_>);

    /// A batch on a batch edge.
    fn batch(&mut self, batch: &Batch, out: &mut Out<'_, '_>);

    /// No data of `group` older than `time` follows.
    fn barrier(&mut self, group: &Group, time: Time, out: &mut Out<'_, '_>) {
        out.barrier(group, time);
    }

    /// Forget `group`. Nodes with state per group drop it, and forward only what they knew.
    fn delete_group(&mut self, group: &Group, out: &mut Out<'_, '_>) {
        out.delete_group(group);
    }

    /// The answer to the request the node waits for.
    fn answer(&mut self, _answer: Answer, _out: &mut Out<'_, '_>) {}

    /// Something from the agent of a user-defined function.
    fn hear(&mut self, _message: FromAgent, _out: &mut Out<'_, '_>) {}

    /// Whether an agent may still give something, also after [`Run::finish`]: the children wait for it.
    fn is_open(&self) -> bool {
        false
    }

    /// Wall-clock time at which [`Run::wake`] wants to be called.
    fn wakes_at(&self) -> Option<Time> {
        None
    }

    /// `wakes_at` has come.
    fn wake(&mut self, _out: &mut Out<'_, '_>) {}

    /// The task ends: emit what is held back, where the original does.
    fn finish(&mut self, _out: &mut Out<'_, '_>) {}

    /// Whether it makes data by itself, in a replay out of recorded batches. What such a node waits for when the task
    /// ends is forgotten.
    fn is_source(&self) -> bool {
        false
    }

    /// Groups with state (`working_cardinality`).
    fn cardinality(&self) -> usize {
        0
    }

    /// Statistics of this kind beside the common ones, by name.
    fn counters(&self) -> Vec<(&'static str, i64)> {
        Vec::new()
    }

    /// How far its window has filled since the task started.
    fn filling(&self) -> Filling {
        Filling::NoWindow
    }

    /// For `alert`: its anonymous topic and inline handlers.
    fn handlers(&self) -> Option<(model::Str, Vec<::alert::HandlerSpec>)> {
        None
    }

    /// For `httpOut`: what `GET …/tasks/ID/NAME` answers when `name` is its name, compact JSON.
    fn served(&self, _name: &str) -> Option<String> {
        None
    }
}
