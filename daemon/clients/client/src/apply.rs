//! `/apply`: makes the definitions of a cluster match a [folder](crate::folder). If any file is
//! invalid, nothing changes.

use std::collections::BTreeMap;

use model::Dbrp;
use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use crate::overrides::Override;
use crate::{Client, Error, HandlerSpec};

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ApplyRequest {
    /// The content of each file, by a path such as `tasks/cpu.tick`.
    pub files: BTreeMap<String, String>,
    /// The name that the definitions are marked with. If it is empty, they keep the name that they
    /// have.
    pub set: String,
    /// Deletes the definitions of the set that have no file.
    pub prune: bool,
    /// Takes over definitions that exist outside the set.
    pub adopt: bool,
    /// The values of the [secrets](crate::secrets) that the files refer to, by name.
    pub secrets: BTreeMap<String, String>,
    /// Asks for [`Applied::comparison`].
    pub compare: bool,
}

/// What a request has changed, or would change.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Applied {
    pub changes: Vec<Change>,
    /// Warnings about the definitions, which were accepted.
    pub notes: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub comparison: Option<Comparison>,
}

/// What it takes to run the changed tasks on past data, as they are and as they will be.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Comparison {
    /// Each task that will run differently or have other handlers, before and after.
    /// `None` if it is absent or disabled.
    pub tasks: BTreeMap<String, [Option<Rule>; 2]>,
    /// All topic handlers as they will be, with their secrets hidden.
    pub handlers: Vec<HandlerSpec>,
}

/// The parts of a task that decide what it does.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Rule {
    pub script: String,
    pub vars: Map<String, Json>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<Override>,
    pub dbrps: Vec<Dbrp>,
}

/// A definition before and after, as text for a diff. The secrets of a handler are hidden.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Change {
    /// Such as `task cpu`.
    pub name: String,
    /// `None` if it is created.
    pub before: Option<String>,
    /// `None` if it is deleted. Equal to `before` for a task that changes only through its
    /// template.
    pub after: Option<String>,
}

impl Client {
    /// Applies a folder of definitions. A dry run only reports the differences.
    ///
    /// # Errors
    /// Status 400, with one line for each invalid file; then nothing has changed. After any error,
    /// either all changes were made or none. See also the [errors of any request](Self#errors).
    pub async fn apply(&self, request: &ApplyRequest, dry_run: bool) -> Result<Applied, Error> {
        let query = [("dry-run", if dry_run { "true" } else { "false" })];
        self.call(Method::POST, &["apply"], &query, Some(json!(request))).await?.decode()
    }
}
