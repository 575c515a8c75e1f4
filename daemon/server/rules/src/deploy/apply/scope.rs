//! Decides which definitions a folder may change and delete.
//!
//! Each definition stores the name of the set that it belongs to, so every member knows it. A
//! change by hand keeps it.

use client::apply::ApplyRequest;
use dataplane::definition::{TaskError, TaskResult};
use member::specs::{MAX_NAME_BYTES, MAX_VALUE_BYTES, SpecError};
use platform::access::auth::exec_permission::HostRight;
use rpc::SpecKey;

use super::report::Report;

/// Maximum length of the name of a set, in bytes.
const MAX_SET_BYTES: usize = 100;

/// Where an existing definition comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin<'a> {
    Hand,
    Set(&'a str),
    LoadDirectory,
    Operator,
}

impl<'a> Origin<'a> {
    pub(crate) fn new(is_loaded: bool, is_managed: bool, set: &'a str) -> Self {
        match set {
            _ if is_loaded => Self::LoadDirectory,
            _ if is_managed => Self::Operator,
            "" => Self::Hand,
            set => Self::Set(set),
        }
    }
}

/// The options of a request, and the right of its author.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    request: &'a ApplyRequest,
    pub(crate) right: &'a HostRight,
}

impl<'a> Scope<'a> {
    pub(crate) fn from_request(
        request: &'a ApplyRequest,
        right: &'a HostRight,
    ) -> TaskResult<Self> {
        let checked = match request.set.len() {
            0 if request.prune || request.adopt => Err("prune and adopt need a set".to_owned()),
            0 => Ok(()),
            1..=MAX_SET_BYTES => model::check_name("the name of a set", &request.set, "-._"),
            _ => Err(format!("the name of the set is longer than {MAX_SET_BYTES} bytes")),
        };
        checked.map(|()| Self { request, right }).map_err(TaskError::Invalid)
    }

    /// Returns the set for a definition of the folder. `old` is the one that it has, if it exists.
    pub(crate) fn set_for(self, old: Option<&str>) -> String {
        match old {
            Some(old) if self.request.set.is_empty() => old.to_owned(),
            _ => self.request.set.clone(),
        }
    }

    /// Checks that the folder may change an existing definition. A folder without a set acts like
    /// `kapacitor define`.
    pub(crate) fn check_origin(self, origin: Origin<'_>) -> TaskResult {
        let ApplyRequest { set, adopt, .. } = self.request;
        let why = match origin {
            Origin::LoadDirectory => "it comes from a load directory: change it there".to_owned(),
            Origin::Operator => "the operator manages it: change its resource".to_owned(),
            _ if set.is_empty() || *adopt || origin == Origin::Set(set) => return Ok(()),
            Origin::Hand => {
                "it exists, and belongs to no set: choose another ID, or take it over with -adopt"
                    .to_owned()
            }
            Origin::Set(other) => format!(
                "it belongs to the set {other}: choose another ID, or take it over with -adopt"
            ),
        };
        Err(TaskError::Invalid(why))
    }

    /// True if a definition without a file is to be deleted. Without `-prune`, a definition of this
    /// set gets a note instead.
    pub(crate) fn prunes(self, name: &str, origin: Origin<'_>, report: &mut Report) -> bool {
        let is_own = origin == Origin::Set(&self.request.set);
        if is_own && !self.request.prune {
            report.note(format!("{name} is no longer in the folder: -prune deletes it"));
        }
        is_own && self.request.prune
    }
}

/// Rejects a definition that members cannot share, before any other is stored.
pub(crate) fn check_size(key: &SpecKey, value: &str) -> TaskResult {
    let error = match (key.to_string().len(), value.len()) {
        (bytes, _) if bytes > MAX_NAME_BYTES => SpecError::LongName(bytes),
        (_, bytes) if bytes > MAX_VALUE_BYTES => SpecError::TooLarge(bytes),
        _ => return Ok(()),
    };
    Err(TaskError::Invalid(error.to_string()))
}
