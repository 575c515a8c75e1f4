//! Errors in a configuration, each with its location.

use std::path::PathBuf;

/// Where a value came from.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Origin {
    /// File and line, counted from 1.
    #[error("{0}:{1}")]
    Line(PathBuf, usize),
    #[error("{0}")]
    File(PathBuf),
    #[error("{0}")]
    Environment(String),
    #[error("-{0}")]
    Flag(&'static str),
    #[error("default")]
    Default,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{origin}: {subject}{}{text}", if subject.is_empty() { "" } else { ": " })]
pub struct ConfigError {
    pub origin: Origin,
    /// `[section] key`, `[section]` or empty.
    pub subject: String,
    pub text: String,
}

impl ConfigError {
    pub(super) fn new(origin: Origin, subject: &str, text: impl Into<String>) -> Self {
        Self { origin, subject: subject.trim().to_owned(), text: text.into() }
    }
}

/// All errors, one per line, in the order of the file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
pub struct ConfigErrors(pub Vec<ConfigError>);
