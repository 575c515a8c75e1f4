//! Links to resources of the HTTP API, as its responses contain them.

use serde::Serialize;

/// The `link` member of answers.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Link {
    rel: &'static str,
    href: String,
}

impl Link {
    /// A link of relation `self` to a path below `/kapacitor/v1`.
    pub(crate) fn to(path: impl std::fmt::Display) -> Self {
        Self { rel: "self", href: format!("/kapacitor/v1{path}") }
    }

    /// A link with another relation.
    pub(crate) fn with_rel(rel: &'static str, path: impl std::fmt::Display) -> Self {
        Self { rel, href: format!("/kapacitor/v1{path}") }
    }

    /// A link of relation `self` to a URI as it was requested.
    pub(crate) fn verbatim(uri: impl Into<String>) -> Self {
        Self { rel: "self", href: uri.into() }
    }
}
