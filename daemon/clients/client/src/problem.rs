//! `/problems`: everything that stops alerts from being raised or delivered, on any member.

use serde::{Deserialize, Serialize};

use crate::{Client, Error};

#[derive(Clone, Debug, Deserialize)]
pub struct Problem {
    /// `receiver`, `task-fails`, …
    pub kind: String,
    /// The affected object, such as `task cpu`.
    pub subject: String,
    pub text: String,
    pub remedy: String,
    /// RFC 3339.
    pub since: String,
    /// API addresses of the affected members.
    pub members: Vec<String>,
}

/// Says that no task is enabled, or that none has had data. This is not a problem.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Idle {
    pub text: String,
    pub remedy: String,
}

#[derive(Clone, Debug, Deserialize)]
pub struct ProblemList {
    #[serde(default)]
    pub problems: Vec<Problem>,
    pub idle: Option<Idle>,
}

impl Client {
    /// The problems of the whole cluster.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn problems(&self) -> Result<Vec<Problem>, Error> {
        Ok(self.problem_list().await?.problems)
    }

    /// The problems of the whole cluster, and whether it is idle.
    ///
    /// # Errors
    /// Only the [errors of any request](Self#errors).
    pub async fn problem_list(&self) -> Result<ProblemList, Error> {
        self.get(&["problems"], &[]).await
    }
}
