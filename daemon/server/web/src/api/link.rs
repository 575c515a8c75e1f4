//! The links to resources that responses of the HTTP API contain.

use std::fmt::Display;

use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Link {
    rel: &'static str,
    href: String,
}

impl Link {
    /// A `self` link to a path below `/kapacitor/v1`.
    pub(crate) fn to(path: impl Display) -> Self {
        Self::with_rel("self", path)
    }

    pub(crate) fn with_rel(rel: &'static str, path: impl Display) -> Self {
        Self { rel, href: format!("/kapacitor/v1{path}") }
    }

    /// A `self` link to a URI as it was requested.
    pub(crate) fn verbatim(uri: impl Into<String>) -> Self {
        Self { rel: "self", href: uri.into() }
    }
}
