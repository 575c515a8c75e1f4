//! The errors and problems that tasks show, and the search for tasks by id or error.

use std::collections::BTreeMap;

use super::{RunState, Tasks};

/// The result of a search for tasks.
#[derive(Default)]
pub struct FoundTasks {
    /// The first matching tasks.
    pub ids: Vec<String>,
    pub matching: usize,
    /// The number of matching tasks with an error. They come first.
    pub matching_failing: usize,
    pub total: usize,
    /// Tasks with an error, matching or not.
    pub failing: usize,
}

impl Tasks {
    /// Searches the ids and errors of tasks. Tasks with an error come first.
    pub fn find(&self, limit: usize, matches: impl Fn(&[&str]) -> bool) -> FoundTasks {
        let known = self.definitions.lock();
        let problems = self.problems.lock();
        let error = |id, state| self.run_error(id, state).or_else(|| problems.get(id).cloned());
        let mut all: Vec<_> =
            known.tasks.iter().map(|(id, (_, state))| (id, error(id, state))).collect();
        all.sort_by_key(|(_, error)| error.is_none());
        let failing = all.partition_point(|(_, error)| error.is_some());
        all.retain(|(id, error)| matches(&[id, error.as_deref().unwrap_or_default()]));
        let ids = all.iter().take(limit).map(|(id, _)| (*id).clone()).collect();
        let matching_failing = all.partition_point(|(_, error)| error.is_some());
        FoundTasks { ids, matching: all.len(), matching_failing, total: known.tasks.len(), failing }
    }

    /// Returns the reason why an enabled task is not processing points.
    pub fn run_error(&self, id: &str, state: &RunState) -> Option<String> {
        if state.error.is_empty() { self.runner.trouble(id) } else { Some(state.error.clone()) }
    }

    /// Returns the id and the error of each enabled task that is not processing points.
    pub fn stopped(&self) -> Vec<(String, String)> {
        let tasks = &self.definitions.lock().tasks;
        tasks
            .iter()
            .filter_map(|(id, (_, state))| Some((id.clone(), self.run_error(id, state)?)))
            .collect()
    }

    /// Sets the texts from the list of problems, by task id.
    pub fn set_problems(&self, problems: BTreeMap<String, String>) {
        *self.problems.lock() = problems;
    }

    /// Returns what the list of problems says about a task.
    pub fn problem(&self, id: &str) -> Option<String> {
        self.problems.lock().get(id).cloned()
    }
}
