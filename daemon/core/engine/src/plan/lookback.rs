//! How much history the nodes of a plan need before their results are right.

use model::{Duration, Str, Time};

use super::{Plan, PlannedNode};
use crate::node::Edge;
use crate::node::alert::Alert;
use crate::node::query::QueryDefinition;

/// The time between two points of a series, if no node before sets it. Most sources write more
/// often.
const ASSUMED_INTERVAL: Duration = Duration::from_secs(60);

/// No history is longer, because timers run through all of it even if it has no points.
const MAX_LOOKBACK: Duration = Duration::from_secs(32 * 24 * 3600);

/// The most queries that a `query` node makes for a history that is longer than `[task] catch-up`.
const MAX_QUERIES: i64 = 360;

/// The earlier input that the result of a node depends on.
pub(crate) enum Lookback {
    None,
    Time(Duration),
    Points(i64),
    /// A condition has to hold for this long.
    Condition(Duration),
    /// The node counts in this field for how long a condition has held, in this unit or else in
    /// points. The thresholds of alerts tell how far that matters.
    Streak {
        field: Str,
        unit: Option<Duration>,
    },
}

impl Plan {
    /// The history that each node needs to build its own state. It is huge if the script does not
    /// tell.
    pub(crate) fn lookbacks(&self) -> Vec<Duration> {
        // For each node: the nanoseconds of history that it and the nodes before it need.
        let mut totals: Vec<i64> = Vec::with_capacity(self.nodes.len());
        // For each node: the time between two of its results.
        let mut intervals: Vec<Duration> = Vec::with_capacity(self.nodes.len());
        let mut lookbacks = Vec::with_capacity(self.nodes.len());
        for node in &*self.nodes {
            let before = node.inputs.iter().map(|id| totals[*id]).max().unwrap_or(0);
            let interval =
                node.inputs.iter().map(|id| intervals[*id]).max().unwrap_or(ASSUMED_INTERVAL);
            // `rate` keeps a reading for each tenth of its period, so it may reach back a tenth
            // further.
            let rate = |period: Duration| {
                period.0.saturating_add(period.0 / 10).saturating_add(interval.0)
            };
            let own =
                self.own_lookback(node, interval).saturating_add(node.rate_period.map_or(0, rate));
            let total = before.saturating_add(own);
            lookbacks.push(Duration(if own > 0 { total } else { 0 }));
            let every = node.definition.interval().filter(|every| every.0 > 0);
            totals.push(total);
            intervals.push(every.unwrap_or(interval));
        }
        lookbacks
    }

    /// The interval of the `stats` node that a node gets its data from.
    pub(crate) fn count_interval(&self, name: &str) -> Option<Duration> {
        let mut ancestors = self.ancestors(self.node_named(name)?);
        ancestors.find(|node| node.kind.label == "stats")?.definition.interval()
    }

    /// The longest time in the script for which data matters, or that lies between two results.
    pub fn longest_span(&self) -> Duration {
        let lookbacks = self.lookbacks().into_iter().filter(|lookback| lookback.0 < i64::MAX);
        let own = self.nodes.iter().flat_map(|node| {
            [node.definition.period(), node.definition.interval(), node.rate_period]
        });
        lookbacks.chain(own.flatten()).max().unwrap_or_default()
    }

    /// The part of a node's lookback that is read. `usual` is always allowed, and applies if the
    /// script does not tell how much the node needs.
    pub(crate) fn limit_lookback(&self, lookback: Duration, usual: Duration) -> Duration {
        if lookback.0 == i64::MAX {
            return usual;
        }
        let queries = self.nodes.iter().filter(|node| node.get::<QueryDefinition>().is_some());
        let intervals = queries.filter_map(|node| node.definition.interval());
        let limits = intervals.map(|every| Duration(every.0.saturating_mul(MAX_QUERIES)));
        lookback.min(limits.fold(MAX_LOOKBACK, Duration::min).max(usual))
    }

    /// The time from which all alerts have the input that they need. `input_since` tells for the id
    /// of a node when its input began, if it lacks what came before.
    pub(crate) fn alerts_ready(&self, input_since: impl Fn(usize) -> Option<Time>) -> Option<Time> {
        let mut ready: Vec<Option<Time>> = Vec::with_capacity(self.nodes.len());
        for node in &*self.nodes {
            let wait = self.wait(node);
            let own = if wait.0 > 0 { input_since(node.id) } else { None };
            let since = node.parents().iter().map(|id| ready[*id]).fold(own, Option::max);
            ready.push(since.map(|since| since.plus(wait)));
        }
        let alerts = self.nodes.iter().filter(|node| node.get::<Alert>().is_some());
        alerts.filter_map(|alert| ready[alert.id]).max()
    }

    /// The time that a node without state takes to fill. Unlike its lookback, this has no margin.
    fn wait(&self, node: &PlannedNode) -> Duration {
        let own = match node.definition.lookback() {
            Lookback::Time(_) => node.definition.period().unwrap_or_default().0,
            _ => self.own_lookback(node, Duration(0)),
        };
        let known = if own == i64::MAX { 0 } else { own };
        Duration(known.saturating_add(node.rate_period.unwrap_or_default().0))
    }

    /// The history that a node needs in addition to that of its inputs, in nanoseconds. `interval`
    /// is the time between two of its points.
    fn own_lookback(&self, node: &PlannedNode, interval: Duration) -> i64 {
        let gets_batches =
            node.parents().first().is_some_and(|id| self.nodes[*id].provides == Edge::Batch);
        match node.definition.lookback() {
            // Add two intervals: for the point that starts the timer, and because the newest point
            // may not be stored yet.
            Lookback::Condition(time) => time.0.saturating_add(interval.0.saturating_mul(2)),
            // The other nodes compute each batch by itself.
            _ if gets_batches => 0,
            Lookback::None => 0,
            Lookback::Time(time) => time.0,
            Lookback::Points(count) => count.saturating_mul(interval.0),
            Lookback::Streak { field, unit } => {
                let thresholds = self.all::<Alert>().flat_map(|alert| alert.thresholds(&field));
                let highest = thresholds.reduce(f64::max).unwrap_or(f64::INFINITY).max(0.0);
                let time = (highest * unit.unwrap_or(interval).0 as f64) as i64;
                time.saturating_add(interval.0)
            }
        }
    }
}
