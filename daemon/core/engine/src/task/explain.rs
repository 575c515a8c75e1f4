//! What `kapacitor explain` reads: the state of some groups in a running task, and the trace of a
//! copy.

use alert::{CurrentAlert, Level};
use model::{Str, Tags, Time};
use serde::{Deserialize, Serialize};

use super::Task;
use crate::node::alert::{AlertNode, TimerReset};
use crate::node::join::StalledInput;
use crate::trace::{NodeTrace, Trace};

/// What a node knows about one group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum GroupState {
    TimeWindow {
        points: usize,
        /// A point of this time or later triggers its next batch.
        next: Time,
        /// When the window will be full. `None` once it has emitted a whole period.
        full_at: Option<Time>,
        /// Its batches change no level, or raise none for a low total, because it is not full.
        is_doubtful: bool,
    },
    CountWindow {
        points: usize,
        period: usize,
        /// The number of points until its next batch.
        remaining: i64,
        is_doubtful: bool,
    },
    /// `stats` or `deadman`: the time of the newest point, and of the next count.
    Counted {
        newest: Time,
        next: Option<Time>,
    },
    /// The times of the last and the next query. They apply to all groups.
    Query {
        last: Option<Time>,
        next: Option<Time>,
    },
    /// An alert node has had data, and the alert is neither on nor pending.
    Ok,
    Active(Box<ActiveAlert>),
    /// The rolling aggregates of the next node, sorted by name.
    Rolling(Vec<RollingValue>),
}

/// The last result of a rolling aggregate.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RollingValue {
    /// `sumOver("failed", 1h)`
    pub name: Str,
    /// `None` if it's unknown.
    pub value: Option<f64>,
    /// Set while it lacks history: the time from which it will have enough.
    pub known_from: Option<Time>,
}

/// An alert that is firing or pending.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ActiveAlert {
    /// Its level is OK if it is only pending. It has no message.
    pub alert: CurrentAlert,
    /// The measurement of its data.
    pub name: Str,
    /// The level that it waits for, and since when.
    pub pending: Option<(Time, Level)>,
    /// True if it will enter that level without another point.
    #[serde(default)]
    pub has_timer: bool,
    /// When `.keepFor()` lets its level fall.
    pub kept_until: Option<Time>,
    /// False while flapping or an inhibitor keeps its level from its topics.
    pub is_published: bool,
    pub is_inhibited: bool,
    /// False if the series of its group have different alert ids.
    pub is_of_whole_group: bool,
    pub no_data_since: Option<Time>,
    /// When it enters the pending level unless a point comes first. This includes the lateness.
    #[serde(default)]
    pub fires_at: Option<Time>,
}

/// Takes the tags of a group, and its state.
pub(crate) type StateVisitor<'a> = &'a mut dyn FnMut(&Tags, GroupState);

impl Task {
    /// Visits the groups of all nodes that have a [`GroupState`], with the id of the node.
    pub fn visit_states(&self, now: Time, mut visit: impl FnMut(usize, &Tags, GroupState)) {
        for slot in &self.graph.slots {
            slot.node.visit_states(now, &mut |tags, state| visit(slot.info.id, tags, state));
        }
    }

    /// The last reset of `.for()` for the alerts that haven't fired since, each with the id of its
    /// node. A node remembers only the latest few hundred.
    pub fn timer_resets(&self) -> impl Iterator<Item = (usize, &TimerReset)> {
        self.graph.slots.iter().flat_map(|slot| {
            let resets = slot.node.as_alert().into_iter().flat_map(AlertNode::timer_resets);
            resets.map(|reset| (slot.info.id, reset))
        })
    }

    /// The inputs that keep a join from producing results, each with the id of that node.
    pub fn stalled_inputs(&self) -> impl Iterator<Item = (usize, StalledInput)> {
        self.graph.slots.iter().flat_map(|slot| {
            slot.node.stalled_inputs().into_iter().map(|input| (slot.info.id, input))
        })
    }

    /// Begins to record what the nodes do with the series that has these tags.
    pub fn start_trace(&mut self, series: Tags) {
        self.graph.context.trace = Some(Box::new(Trace::new(series, self.plan.combined())));
    }

    /// The records of all nodes, in order of id. It is empty without [`Task::start_trace`].
    pub fn into_trace(self) -> Vec<NodeTrace> {
        self.graph.context.trace.map_or_default(|trace| trace.nodes)
    }
}
