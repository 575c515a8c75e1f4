//! The problem `memory`: which limit is nearly reached, which task takes the most, and which tasks
//! leave out groups.

use model::{ByteSize, Duration};
use rules::tasks::memory_limit::Usage;

use super::observer::Observation;
use super::symptom::{Symptom, symptom, task_symptom};

/// Tasks begin to refuse groups a little above this percentage of a limit.
const SHORT_PERCENT: usize = 80;

/// A task that has left out groups is named for this long.
const SHED_SHOWN: Duration = Duration::from_secs(60);

const REMEDY: &str = "give the member more memory, or change the largest task to group by \
    lower-cardinality tags or use shorter windows";

pub(super) fn find(seen: &Observation<'_>) -> Vec<Symptom> {
    let tasks = &seen.app.tasks;
    let usages = [tasks.memory_usage(), Usage::for_process()];
    let short = usages.into_iter().find(|usage| usage.percent() >= SHORT_PERCENT).map(|usage| {
        let largest = tasks.sizes().into_iter().max_by_key(|(_, bytes)| *bytes);
        let largest = largest.map_or_default(|(id, bytes)| {
            format!("; task {id} uses the most ({})", ByteSize(bytes))
        });
        symptom("memory", format!("low on memory: {usage} is in use{largest}"), REMEDY)
    });
    let shed = tasks.shed_since(seen.now.minus(SHED_SHOWN)).into_iter().map(|id| {
        let text = format!("task {id} isn't monitoring all of its groups, because memory is low");
        task_symptom(&id, text, REMEDY)
    });
    short.into_iter().chain(shed).collect()
}
