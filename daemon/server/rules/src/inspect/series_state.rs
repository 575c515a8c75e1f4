//! What a running task knows about some series, for `kapacitor explain`. Reading it changes
//! nothing.

use std::collections::{BTreeMap, BTreeSet};

use dataplane::definition::TaskResult;
use dataplane::runner::workers::RunningTask;
use engine::{DroppedSeries, GroupState, SeriesKey, StalledInput, Task, TimerReset};
use model::{Duration, Str, Tags, Time};
use platform::system::clock;
use serde::{Deserialize, Serialize};

use super::live::{self, LiveQuestion};
use super::outage;
use crate::tasks::Tasks;

/// Maximum number of groups of one node. As many again may have an alert that is firing or pending.
const MAX_GROUPS: usize = 1_000;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct SeriesRequest {
    pub task: String,
    /// The tags that the user has given.
    pub selected: Tags,
    /// The tags of the series whose data is known.
    pub series: Vec<Tags>,
    pub keys: Vec<SeriesKey>,
    /// The task first handles the points in its queue.
    pub drains_queue: bool,
}

#[derive(Default, Serialize, Deserialize)]
pub struct SeriesState {
    /// The tags and the state of each group, by the id of its node.
    groups: BTreeMap<usize, Vec<(Tags, GroupState)>>,
    /// The time of the last point that a subscription has brought, if that is recent.
    pub received: Vec<(SeriesKey, Time)>,
    pub dropped: Vec<DroppedSeries>,
    /// The name and the error of a node that fails on every message.
    pub failure: Option<(Str, String)>,
    /// How long results wait for the points of other series.
    pub delay: Duration,
    pub is_fed_directly: bool,
    /// The task is starting, or reading points that it has missed.
    pub is_catching_up: bool,
    /// What the list of problems says about the task.
    pub problem: Option<String>,
    /// An outage that keeps the task from getting data, as a clause.
    #[serde(default)]
    pub outage: Option<String>,
    /// See [`Task::stalled_inputs`].
    #[serde(default)]
    pub stalled_inputs: Vec<(usize, StalledInput)>,
    /// See [`Task::timer_resets`].
    #[serde(default)]
    pub timer_resets: Vec<(usize, TimerReset)>,
    /// See [`Task::unseen_name`].
    #[serde(default)]
    pub unseen_name: Option<String>,
}

impl SeriesState {
    pub fn groups_of(&self, node: usize) -> &[(Tags, GroupState)] {
        self.groups.get(&node).map_or(&[], Vec::as_slice)
    }

    /// The groups of all nodes, each with the id of its node.
    pub fn groups(&self) -> impl Iterator<Item = (usize, &Tags, &GroupState)> {
        self.groups
            .iter()
            .flat_map(|(node, groups)| groups.iter().map(|(tags, state)| (*node, tags, state)))
    }

    pub fn add(&mut self, node: usize, tags: Tags, state: GroupState) {
        self.groups.entry(node).or_default().push((tags, state));
    }
}

/// True if `tags` has each of the `wanted` ones. A missing tag counts as empty.
pub fn has_tags(tags: &Tags, wanted: &Tags) -> bool {
    wanted.iter().all(|(name, value)| tags.get(name).map_or("", |own| own) == &**value)
}

/// All tags that are known of a group. Its alert may have more than those it is grouped by.
pub fn known_tags<'a>(group: &'a Tags, state: &'a GroupState) -> &'a Tags {
    if let GroupState::Active(active) = state { &active.alert.origin.tags } else { group }
}

/// Asks a member that runs the task. The inner error says why it does not run.
///
/// # Errors
/// If the task runs elsewhere, and no member that runs it answers.
pub async fn read(
    tasks: &Tasks,
    request: SeriesRequest,
) -> TaskResult<Result<SeriesState, String>> {
    let id = request.task.clone();
    if tasks.is_elsewhere(&id) {
        return live::ask_about(tasks, &id, &LiveQuestion::Series(request)).await;
    }
    Ok(read_here(tasks, request).await)
}

pub(super) async fn read_here(
    tasks: &Tasks,
    request: SeriesRequest,
) -> Result<SeriesState, String> {
    let id = request.task.clone();
    if let Some(error) = tasks.task(&id).and_then(|(_, state)| tasks.run_error(&id, &state)) {
        return Err(error);
    }
    let drains_queue = request.drains_queue;
    let sources = tasks.runner.ingest.sources.clone();
    let look = move |running: &RunningTask| SeriesState {
        outage: outage::describe(&sources, running),
        is_catching_up: !running.replica.is_live(),
        ..read_state(running.task(), &request, clock::now())
    };
    let state = if drains_queue {
        tasks.runner.look(&id, look).await
    } else {
        tasks.runner.look_at(&[&id], look).await.into_values().next()
    };
    let state = state.ok_or("it has not started yet")?;
    Ok(SeriesState { problem: tasks.problem(&id), ..state })
}

pub fn read_state(task: &Task, request: &SeriesRequest, now: Time) -> SeriesState {
    let received = request.keys.iter().filter_map(|key| Some((*key, task.seen.last(*key)?)));
    let mut found = SeriesState {
        received: received.collect(),
        dropped: task.dropped().recent(now).cloned().collect(),
        failure: task.failure().map(|failure| (failure.node, failure.error.text)),
        delay: task.delay(),
        is_fed_directly: task.seen.is_fed_directly,
        unseen_name: task.unseen_name().map(|error| error.to_string()),
        ..SeriesState::default()
    };
    let mut values = BTreeMap::<&Str, BTreeSet<&Str>>::new();
    for (name, value) in request.series.iter().flatten().chain(&request.selected) {
        values.entry(name).or_default().insert(value);
    }
    let is_possible = |(name, value): &(Str, Str)| {
        value.is_empty() || values.get(name).is_none_or(|known| known.contains(value))
    };
    let stalled = task.stalled_inputs().filter(|(_, input)| input.group.iter().all(is_possible));
    found.stalled_inputs = stalled.take(MAX_GROUPS).collect();
    let resets = task.timer_resets().filter(|(_, reset)| reset.tags.iter().all(is_possible));
    found.timer_resets = resets.map(|(node, reset)| (node, reset.clone())).collect();

    let mut counts = BTreeMap::<(usize, bool), usize>::new();
    task.visit_states(now, |node, group, state| {
        let is_active = matches!(state, GroupState::Active(_));
        let tags = known_tags(group, &state);
        if group.iter().all(is_possible) || (is_active && has_tags(tags, &request.selected)) {
            let count = counts.entry((node, is_active)).or_default();
            *count += 1;
            if *count <= MAX_GROUPS {
                found.add(node, group.clone(), state);
            }
        }
    });
    found
}
