//! Runs TICKscript tasks. A [`Plan`] is built from a script, and a [`Task`] is started from a plan.
//! The task receives points and responses, and produces [`Effect`]s.
//!
//! Layer 4. Imports `model`, `tick`, `template` and `alert`. Sans-IO: no clock, socket, thread or
//! file. The time and all responses come in as values, and all output is returned as values.
//!
//! Invariants: a point runs through the task, or up to a stage of `order.rs` that holds it, before
//! the next point begins. Nodes are called in graph order, so a task's output depends only on its
//! input. A point that no task wants costs a few lookups in the shared [`Index`], regardless of the
//! number of tasks.
//!
//! Start with [`Plan::build`] and [`Task`]. The kinds of nodes are listed in `node.rs`.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod column;
mod effect;
mod error_hints;
mod forgotten;
mod frontier;
mod graph;
mod group;
mod inbox;
mod inhibit;
mod lambda;
mod last_seen;
mod memory_budget;
mod message;
mod node;
mod order;
mod overrides;
mod plan;
mod query_result;
mod recent_times;
mod selector;
mod size;
mod snapshot;
mod source;
mod split_points;
mod tag_filter;
mod task;
mod task_index;
mod timers;
mod trace;
mod udf;

#[cfg(test)]
mod tests;

pub use effect::{
    Answer, Destination, Effect, HttpPost, LogEntry, LogLevel, NodeRequest, Query, Resource, Scale,
    Token, Write, WriteCounters,
};
pub use forgotten::{Forgotten, ForgottenGroup};
pub use frontier::Rollout;
pub use graph::Sending;
pub use inhibit::Inhibitors;
pub use last_seen::{READ_OVERLAP, Seen, SeriesKey, USUAL_AGE};
pub use memory_budget::Budget;
pub use node::Edge;
pub use node::alert::{AlertOutline, HeldAlert, Hold, JudgedField, JudgedValues, TimerReset};
pub use node::deadman::{DeadmanTexts, Isolation};
pub use node::join::StalledInput;
pub use node::query::{Absence, PastQueries, PastResult, UserQuery};
pub use order::DEFAULT_LATENESS;
pub use overrides::{Override, TagMatcher};
pub use plan::{
    AlertOptions, AlertPath, Condition, Defect, Definition, Feature, OverrideError, PathNode, Plan,
    PlanError, SeriesOfId, is_never_true,
};
pub use query_result::{Series, SeriesList};
pub use recent_times::RecentTimes;
pub use size::Measurement;
pub use snapshot::{Snapshot, SnapshotError, SnapshotOrigin, SnapshotTimes};
pub use source::Source;
pub use tag_filter::TagFilter;
pub use task::{
    ActiveAlert, Agreement, ClockStep, DropReason, Dropped, DroppedSeries, EdgeStats, Failure,
    GroupState, LAST_POINTS, LastData, MAX_AHEAD, MAX_VALUE_AGE, NoSideloads, NodeActivity,
    NodeError, NodeOutline, NodeStats, Outage, RollingValue, Settings, Shed, Sideload, Sideloads,
    Task, TaskInput, TaskStats, World,
};
pub use task_index::{Filter, Index, Matches, TaskKey};
pub use trace::{NodeTrace, Test, tags_agree};
pub use udf::{
    AgentSetup, Data, FromAgent, Function, Functions, OptionType, OptionValue, SetOption, ToAgent,
};
