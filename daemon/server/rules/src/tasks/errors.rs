//! The errors and problems that tasks show, and the search for tasks by id or error.

use std::collections::BTreeMap;

use super::{RunState, Tasks};

/// What the list of problems says about a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaskProblem {
    pub text: String,
    /// True if the problem keeps the task from evaluating its data.
    pub is_fatal: bool,
}

/// The result of a search for tasks.
#[derive(Default)]
pub struct FoundTasks {
    /// The first matching tasks.
    pub ids: Vec<String>,
    pub matching: usize,
    /// The number of matching tasks that are failing or stopped. They come first.
    pub matching_failing: usize,
    pub total: usize,
    /// The number of failing or stopped tasks, matching or not.
    pub failing: usize,
}

impl Tasks {
    /// Searches the ids, errors and problems of tasks. Failing and stopped tasks come first.
    pub fn find(&self, limit: usize, matches: impl Fn(&[&str]) -> bool) -> FoundTasks {
        let known = self.definitions.lock();
        let mut all: Vec<_> =
            known.tasks.iter().map(|(id, (_, state))| (id, self.failure(id, state))).collect();
        all.sort_by_key(|(_, failure)| failure.is_none());
        let failing = all.partition_point(|(_, failure)| failure.is_some());
        all.retain(|(id, failure)| {
            let text = failure.clone().or_else(|| self.problem(id));
            matches(&[id, &text.unwrap_or_default()])
        });
        let ids = all.iter().take(limit).map(|(id, _)| (*id).clone()).collect();
        let matching_failing = all.partition_point(|(_, failure)| failure.is_some());
        FoundTasks { ids, matching: all.len(), matching_failing, total: known.tasks.len(), failing }
    }

    /// Returns the reason why an enabled task can't evaluate its data, whether it runs or not.
    pub(crate) fn failure(&self, id: &str, state: &RunState) -> Option<String> {
        let fatal_problem = || {
            let problems = self.problems.lock();
            problems.get(id).filter(|problem| problem.is_fatal).map(|problem| problem.text.clone())
        };
        let query_failure = || self.query_failures.lock().get(id).cloned();
        self.run_error(id, state).or_else(fatal_problem).or_else(query_failure)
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

    /// Sets the worst problem of each task that has any, by task id.
    pub fn set_problems(&self, problems: BTreeMap<String, TaskProblem>) {
        *self.problems.lock() = problems;
    }

    /// Sets the [failure](engine::Task::query_failure) of each batch task that has one, by task id.
    /// It changes the task's status at once, whereas a problem has to last before it raises an alert.
    pub fn set_query_failures(&self, failures: BTreeMap<String, String>) {
        *self.query_failures.lock() = failures;
    }

    /// Returns what the list of problems says about a task.
    pub fn problem(&self, id: &str) -> Option<String> {
        self.problems.lock().get(id).map(|problem| problem.text.clone())
    }
}
