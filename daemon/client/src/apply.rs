//! `/apply`: makes the definitions of a cluster match a [folder](crate::folder). If any file is invalid, nothing changes.

use std::collections::BTreeMap;

use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{Client, Error};

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ApplyRequest {
    /// The content of each file, by a path such as `tasks/cpu.tick`.
    pub files: BTreeMap<String, String>,
    /// The name that the definitions are marked with. If it is empty, they keep the name that they have.
    pub set: String,
    /// Deletes the definitions of the set that have no file.
    pub prune: bool,
    /// Takes over definitions that exist outside the set.
    pub adopt: bool,
}

/// What a request has changed, or would change.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Applied {
    pub changes: Vec<Change>,
    /// Warnings about the definitions, which were accepted.
    pub notes: Vec<String>,
}

/// A definition before and after, as text for a diff. The values of a handler's options are hidden.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Change {
    /// Such as `task cpu`.
    pub name: String,
    /// `None` if it is created.
    pub before: Option<String>,
    /// `None` if it is deleted. Equal to `before` for a task that changes only through its template.
    pub after: Option<String>,
}

impl Client {
    /// The error has one line for each invalid file.
    pub async fn apply(&self, request: &ApplyRequest, dry_run: bool) -> Result<Applied, Error> {
        let query = [("dry-run", if dry_run { "true" } else { "false" })];
        self.call(Method::POST, &["apply"], &query, Some(json!(request))).await?.decode()
    }
}
