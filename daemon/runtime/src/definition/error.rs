//! The error of all operations on tasks. The API turns each kind into an HTTP status.

use client::definition::InvalidDefinition;
use host::store::StoreError;

/// A failed operation on a task, template, recording or replay.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TaskError {
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    NotFound(String),
    #[error("{0}")]
    Forbidden(String),
    /// The change could not be stored, or it was stored but the task did not start.
    #[error("{0}")]
    Failed(String),
}

pub type TaskResult<T = ()> = Result<T, TaskError>;

impl From<InvalidDefinition> for TaskError {
    fn from(error: InvalidDefinition) -> Self {
        Self::Invalid(error.message)
    }
}

impl From<StoreError> for TaskError {
    fn from(error: StoreError) -> Self {
        Self::Failed(error.to_string())
    }
}
