//! Decides the health of each task, for the API, `kapacitor list tasks` and the web UI. It is
//! derived from statistics on request, and raises no alert.

use std::collections::BTreeMap;

use client::task::{Health, HealthState};
use dataplane::definition::{TaskDefinition, TaskStatus};
use dataplane::runner::workers::RunningTask;
use engine::{DropReason, LastData, TaskInput};
use model::{Duration, Str, Time};
use platform::system::clock;

use super::live::{self, LiveQuestion, TASKS_PER_QUESTION};
use super::outage;
use crate::tasks::Tasks;

/// Data, matches and dropped points all count as recent for at least this long.
const RECENT: Duration = Duration::from_secs(300);

/// A slower source has stopped once it has been silent for this many of its usual intervals.
const MISSED_INTERVALS: i64 = 2;

/// What the health of a running task is derived from.
#[derive(Default)]
struct Facts {
    /// Why the task can't evaluate its data.
    failure: Option<String>,
    /// An outage of its input, or else what the list of problems says about the task.
    problem: Option<String>,
    /// A tag or field that a condition reads, but that no point has had.
    unseen_name: Option<String>,
    /// When the task last dropped a point, and why.
    loss: Option<(Time, String)>,
    /// The measurements or queries that have delivered data since the task started.
    sources: Vec<LastData>,
    /// When data last reached an alert or an output.
    last_match: Option<Time>,
}

/// Returns the health of these tasks, wherever they run. Tasks that don't exist are left out.
pub async fn read(tasks: &Tasks, ids: &[String]) -> BTreeMap<Str, Health> {
    let mut all = read_here(tasks, ids).await;
    for (other, ids) in live::members_to_ask(tasks, ids).await {
        let reason = format!("the task runs on {}, which didn't report its status", other.address);
        let unknown = Health { state: HealthState::Unknown, reason, last_data: None };
        all.extend(ids.iter().map(|id| (id.as_str().into(), unknown.clone())));
        for ids in ids.chunks(TASKS_PER_QUESTION) {
            let question = LiveQuestion::Health(ids.to_vec());
            let Ok(mut reported) = live::ask_member(tasks, &other, &question).await else { break };
            all.append(&mut reported);
        }
    }
    all
}

/// Like [`read`], but a task that doesn't run on this member counts as stopped.
pub(super) async fn read_here(tasks: &Tasks, ids: &[String]) -> BTreeMap<Str, Health> {
    let sources = tasks.runner.ingest.sources.clone();
    let look = move |running: &RunningTask| {
        let facts = Facts { problem: outage::describe(&sources, running), ..observe(running) };
        (facts, running.replica.input().clone())
    };
    let mut running = tasks.runner.look_at(ids, look).await;

    let mut all = BTreeMap::new();
    for id in ids {
        let Some((task, state)) = tasks.task(id) else { continue };
        let failure = tasks.failure(id, &state);
        let health = match (task.status, running.remove(id.as_str())) {
            (TaskStatus::Disabled, _) => {
                Health { state: HealthState::Disabled, ..Health::default() }
            }
            (TaskStatus::Enabled, None) => Health {
                state: HealthState::Stopped,
                reason: failure.unwrap_or_else(|| "the task isn't running on any member".into()),
                last_data: None,
            },
            (TaskStatus::Enabled, Some((mut facts, input))) => {
                facts.sources.extend(written_measurements(tasks, &task, &input));
                facts.problem = facts.problem.or_else(|| tasks.problem(id));
                decide(Facts { failure, ..facts }, clock::now())
            }
        };
        all.insert(id.as_str().into(), health);
    }
    all
}

/// Collects the facts that only the running task knows.
fn observe(running: &RunningTask) -> Facts {
    let task = running.task();
    let now = clock::now();

    // Stale points are most likely copies that their source sends again.
    let last_dropped = task.dropped().last().filter(|series| series.reason != DropReason::Stale);
    let dropped = last_dropped.into_iter().chain(task.dropped().lasting(now));
    let dropped = dropped.map(|series| (series.at, format!("dropped {}", series.explain())));
    let errors = task.outline().into_iter().filter_map(|node| {
        let (at, error) = node.activity?.last_error?;
        Some((at, format!("{} fails on some of its input: {error}", node.name)))
    });
    let gap = running.gap.iter().map(|gap| (gap.until, format!("missed points: {}", gap.why)));
    let lag = running.replica.lag().lasting_cause(clock::instant());
    let lag = lag.map(|cause| (now, format!("the task keeps falling behind: {cause}")));

    // The task also receives points that are never written, such as its history.
    let last_point = task.last_point().map(|at| LastData { at, interval: Duration(0) });
    Facts {
        loss: dropped.chain(errors).chain(gap).chain(lag).max_by_key(|(at, _)| *at),
        sources: task.last_results().chain(last_point).collect(),
        last_match: task.last_match(),
        unseen_name: task.unseen_name().map(|error| error.to_string()),
        ..Facts::default()
    }
}

/// The arrivals of the measurements that a stream task reads. The task can't tell these itself,
/// because the index keeps back the points whose tags it would filter out.
fn written_measurements(tasks: &Tasks, task: &TaskDefinition, input: &TaskInput) -> Vec<LastData> {
    let TaskInput::Writes(databases) = input else { return Vec::new() };
    let sources = tasks.runner.ingest.sources.read();
    let now = clock::both();
    let mut found = Vec::new();
    for (dbrp, measurements) in databases {
        for measurement in measurements {
            found.extend(sources.last_data(now, dbrp, measurement.as_ref()));
        }
    }

    // Earlier points had no chance to match, unless the task has read them as its history.
    let started = task.modified.max(task.last_enabled.unwrap_or_default());
    found.retain(|source| source.at >= started);
    found
}

/// Returns the first state that applies: failing, no data, degraded, no matches, or OK.
fn decide(facts: Facts, now: Time) -> Health {
    let Facts { failure, problem, unseen_name, loss, sources, last_match } = facts;
    let last_data = sources.iter().map(|source| source.at).max();

    // Each source is judged by its own interval.
    let recent_since = |source: &LastData| {
        let allowance = RECENT.max(Duration(source.interval.0.saturating_mul(MISSED_INTERVALS)));
        Some(now.minus(allowance)).filter(|since| source.at >= *since)
    };
    let recent_since = sources.iter().filter_map(recent_since).min();
    let loss = loss.filter(|(at, _)| Some(*at) >= recent_since).map(|(_, reason)| reason);

    let (state, reason) = if let Some(failure) = failure {
        (HealthState::Failing, failure)
    } else if recent_since.is_none() {
        let silence = match last_data {
            Some(_) => "the task has stopped receiving data from its source",
            None => "the task has received no data since it started",
        };
        (HealthState::NoData, problem.unwrap_or_else(|| silence.to_owned()))
    } else if let Some(reason) = problem.or(loss).or(unseen_name) {
        (HealthState::Degraded, reason)
    } else if last_match < recent_since {
        let reason = "data is arriving, but none of it has reached an alert or output recently";
        (HealthState::NoMatches, reason.to_owned())
    } else {
        (HealthState::Ok, String::new())
    };
    Health { state, reason, last_data: last_data.map(|at| at.to_string()) }
}

#[cfg(test)]
mod tests {
    use HealthState::{Degraded, Failing, NoData, NoMatches, Ok};

    use super::*;

    const NOW: Time = Time(1_000_000_000_000_000_000);

    fn ago(minutes: i64) -> Time {
        NOW.minus(Duration::from_secs(60 * minutes))
    }

    /// Takes the age and the interval of each source, and the age of the last match, in minutes.
    fn facts(sources: &[(i64, i64)], last_match: Option<i64>) -> Facts {
        let source = |(age, interval): &(i64, i64)| LastData {
            at: ago(*age),
            interval: Duration::from_secs(60 * interval),
        };
        let sources = sources.iter().map(source).collect();
        Facts { sources, last_match: last_match.map(ago), ..Facts::default() }
    }

    #[test]
    fn the_first_state_that_applies_wins() {
        let working = || facts(&[(0, 1)], Some(0));
        let why = || Some("why".to_owned());
        let loss = |age| Some((ago(age), "why".to_owned()));
        for (case, facts, expected) in [
            ("working", working(), Ok),
            ("never any data", facts(&[], None), NoData),
            ("a short pause", facts(&[(5, 1)], Some(5)), Ok),
            ("a fast source has stopped", facts(&[(6, 1)], Some(6)), NoData),
            ("an hourly source", facts(&[(119, 60)], Some(119)), Ok),
            ("an hourly source has stopped", facts(&[(121, 60)], Some(121)), NoData),
            ("one of two sources has stopped", facts(&[(30, 1), (0, 1)], Some(0)), Ok),
            ("never a match", facts(&[(0, 1)], None), NoMatches),
            ("matches have stopped", facts(&[(0, 1)], Some(6)), NoMatches),
            ("drops points", Facts { loss: loss(1), ..working() }, Degraded),
            ("dropped a point long ago", Facts { loss: loss(6), ..working() }, Ok),
            ("drops all points", Facts { loss: loss(0), ..facts(&[(0, 1)], None) }, Degraded),
            ("has a problem", Facts { problem: why(), ..working() }, Degraded),
            ("reads an unseen name", Facts { unseen_name: why(), ..working() }, Degraded),
            ("a problem and no data", Facts { problem: why(), ..facts(&[], None) }, NoData),
            ("fails", Facts { failure: why(), loss: loss(0), ..working() }, Failing),
            ("fails without data", Facts { failure: why(), ..facts(&[], None) }, Failing),
        ] {
            let health = decide(facts, NOW);
            assert_eq!(health.state, expected, "{case}");
            assert_eq!(health.reason.is_empty(), expected == Ok, "{case}");
        }
    }
}
