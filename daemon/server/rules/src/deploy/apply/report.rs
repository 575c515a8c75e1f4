//! Collects the changes, notes and errors of a folder while it is planned.

use std::collections::BTreeMap;
use std::fmt::Display;

use client::apply::{Applied, Change};
use dataplane::definition::{TaskError, TaskResult};

/// Maximum number of errors in a response.
const MAX_ERRORS: usize = 100;

/// Definitions by their id, each with the path of its file.
pub(crate) type Files<K, V> = BTreeMap<K, (String, V)>;

#[derive(Default)]
pub(crate) struct Report {
    applied: Applied,
    errors: Vec<String>,
}

impl Report {
    pub(crate) fn change(&mut self, name: String, before: Option<String>, after: Option<String>) {
        self.applied.changes.push(Change { name, before, after });
    }

    pub(crate) fn note(&mut self, note: String) {
        self.applied.notes.push(note);
    }

    pub(crate) fn fail(&mut self, file: &str, error: impl Display) {
        self.errors.push(format!("{file}: {error:#}"));
    }

    /// Records the error of a result, if it has one.
    pub(crate) fn check<T>(&mut self, file: &str, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|error| self.fail(file, error)).ok()
    }

    /// Fails if any file has an error.
    pub(crate) fn finish(mut self) -> TaskResult<Applied> {
        if self.errors.is_empty() {
            return Ok(self.applied);
        }
        self.errors.truncate(MAX_ERRORS);
        Err(TaskError::Invalid(format!("nothing was changed:\n{}", self.errors.join("\n"))))
    }
}
