//! References to other objects of the same namespace, by name.

#![expect(unreachable_pub, reason = "KubeSchema generates a second type inside a function")]

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::pattern;

/// A Secret of the same namespace, by name.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SecretRef {
    /// Its name.
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub name: String,
}

/// A key of a Secret of the same namespace.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SecretKeyRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub name: String,
    /// Key in it.
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::KEY))]
    pub key: String,
}

/// Users of the HTTP API: a key of a Secret of the same namespace.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UsersSecretRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub name: String,
    /// Key in it: a YAML list of users, each with `name`, `password` or `password-hash` (bcrypt),
    /// `type` (normal or admin) and `permissions` (none, read, silence, api, config_api,
    /// write_points, all).
    #[serde(default = "users_yaml")]
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::KEY))]
    pub key: String,
}

fn users_yaml() -> String {
    "users.yaml".to_owned()
}

/// A ConfigMap of the same namespace, by name.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConfigMapRef {
    /// Its name.
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub name: String,
}

/// Certificates of authorities: a key of a ConfigMap of the same namespace.
#[derive(KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CaConfigMapRef {
    /// Name of the ConfigMap.
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::NAME))]
    pub name: String,
    /// Key in it: one or more certificates in PEM format.
    #[serde(default = "ca_crt")]
    #[schemars(length(min = 1, max = 253), regex(pattern = pattern::KEY))]
    pub key: String,
}

fn ca_crt() -> String {
    "ca.crt".to_owned()
}
