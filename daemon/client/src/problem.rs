//! `/problems`: everything that stops alerts from being raised or delivered, on any member.

use serde::Deserialize;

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

impl Client {
    /// The problems of the whole cluster.
    pub async fn problems(&self) -> Result<Vec<Problem>, Error> {
        self.get_list(&["problems"], &[]).await
    }
}
