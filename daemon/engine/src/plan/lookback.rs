//! How much history the nodes of a plan need before their results are right.

use model::{Duration, Str};

use super::{Plan, PlannedNode};
use crate::node::Edge;
use crate::node::alert::Alert;

/// The time between two points of a series, if no node before sets it. Most sources write more often.
const ASSUMED_INTERVAL: Duration = Duration::from_secs(60);

/// The earlier input that the result of a node depends on.
pub(crate) enum Lookback {
    None,
    Time(Duration),
    Points(i64),
    /// A condition has to hold for this long.
    Condition(Duration),
    /// The node counts in this field for how long a condition has held, in this unit or else in points. The
    /// thresholds of alerts tell how far that matters.
    Streak {
        field: Str,
        unit: Option<Duration>,
    },
}

impl Plan {
    /// The history that each node needs to build its own state. It is huge if the script does not tell.
    pub(crate) fn lookbacks(&self) -> Vec<Duration> {
        // For each node: the history that it needs, and the time between two of its results.
        let mut all: Vec<(i64, Duration)> = Vec::with_capacity(self.nodes.len());
        let mut lookbacks = Vec::with_capacity(self.nodes.len());
        for node in &*self.nodes {
            let before = node.inputs.iter().map(|id| all[*id].0).max().unwrap_or(0);
            let interval =
                node.inputs.iter().map(|id| all[*id].1).max().unwrap_or(ASSUMED_INTERVAL);
            let own = self.own_lookback(node, interval);
            let total = before.saturating_add(own);
            lookbacks.push(Duration(if own > 0 { total } else { 0 }));
            let every = node.definition.interval().filter(|every| every.0 > 0);
            all.push((total, every.unwrap_or(interval)));
        }
        lookbacks
    }

    /// In nanoseconds.
    fn own_lookback(&self, node: &PlannedNode, interval: Duration) -> i64 {
        // Each batch is computed by itself.
        if node.parents().first().is_some_and(|id| self.nodes[*id].provides == Edge::Batch) {
            return 0;
        }
        match node.definition.lookback() {
            Lookback::None => 0,
            Lookback::Time(time) => time.0,
            Lookback::Points(count) => count.saturating_mul(interval.0),
            // One more point begins that time, and `rate` needs the one before it.
            Lookback::Condition(time) => time.0.saturating_add(interval.0.saturating_mul(2)),
            Lookback::Streak { field, unit } => {
                let thresholds = self.all::<Alert>().flat_map(|alert| alert.thresholds(&field));
                let highest = thresholds.reduce(f64::max).unwrap_or(f64::INFINITY).max(0.0);
                let time = (highest * unit.unwrap_or(interval).0 as f64) as i64;
                time.saturating_add(interval.0)
            }
        }
    }
}
