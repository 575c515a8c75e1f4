//! The `[[kubernetes]]` elements.

use std::path::PathBuf;

use connect::Guard;

use super::address::parse_http_url;
use super::draft::{Draft, Element};
use crate::system::logging::Secret;

/// An enabled `[[kubernetes]]`: a cluster in which `k8sAutoscale` nodes scale workloads.
#[derive(Clone, Debug)]
pub struct Kubernetes {
    pub id: String,
    pub account: Account,
    /// Restricts the API server if the HTTP API has set it.
    pub guard: Guard,
}

/// The API server and the credentials for it.
#[derive(Clone, Debug)]
pub enum Account {
    /// The service account of the pod that this member runs in.
    Pod,
    /// Without `ca`, the system's CA certificates are trusted.
    Token { servers: Vec<String>, token: Secret, ca: Option<PathBuf> },
}

pub(super) fn build_kubernetes(draft: &Draft) -> Vec<Kubernetes> {
    let enabled = draft.elements("kubernetes").into_iter().filter(|element| element.get("enabled"));
    enabled
        .map(|element| Kubernetes {
            id: element.get("id"),
            account: build_account(&element),
            guard: Guard::default(),
        })
        .collect()
}

fn build_account(element: &Element<'_>) -> Account {
    if element.get("in-cluster") {
        for key in
            ["api-servers", "token", "ca-path"].into_iter().filter(|key| !element.is_empty(key))
        {
            element.report(key, "", format!("in-cluster specified, cannot also specify {key}"));
        }
        return Account::Pod;
    }
    element
        .require("api-servers", "no api-servers specified, must provide at least one server URL");
    let servers = element.parse_each("api-servers", parse_http_url);
    Account::Token { servers, token: element.secret("token"), ca: element.path("ca-path") }
}
