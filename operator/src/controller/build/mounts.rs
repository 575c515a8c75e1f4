//! The volumes of a member: data, kapacitor.conf, Secrets, trusted CAs and the load directory.
//!
//! Secrets share one volume, so that the configuration can name each file by a path that follows
//! from the resource alone.

use k8s_openapi::api::core::v1::{Pod, SecretProjection};
use serde_json::{Value, json};

use super::super::desired::Desired;
use super::config::{ADMIN_KEYS, FILE, key_of};
use super::write_token::ACCEPTED_TOKENS;
use crate::crd::LoadKind;

/// The data directory.
pub(super) const DATA_DIR: &str = "/var/lib/kapacitor";
/// Where kapacitor.conf is.
pub(super) const CONFIG_DIR: &str = "/etc/kapacitor";
/// Where keys and certificates are.
pub(super) const SECRETS_DIR: &str = "/etc/kapacitor-secrets";
/// The load directory.
pub(super) const LOAD_DIR: &str = "/etc/kapacitor-load";

/// Volumes that `podTemplate` must not change, besides those that begin with [`LOAD`].
pub(super) const RESERVED: [&str; 4] = ["data", "config", SECRETS, TRUSTED_CA];
/// The volume of `spec.trustedCA`.
const TRUSTED_CA: &str = "trusted-ca";
/// The volume for temporary files.
pub(super) const TMP: &str = "tmp";
/// The volume with all files from Secrets.
const SECRETS: &str = "secrets";
/// Prefix of the volumes of the load directory.
pub(super) const LOAD: &str = "load-";

/// Readable for the user and group of the image only.
const SECRET_MODE: i32 = 0o440;

/// The keys that encrypt traffic between members.
pub(super) fn keys_file() -> String {
    format!("{SECRETS_DIR}/keys")
}

/// The tokens that permit writing points.
pub(super) fn write_tokens_file() -> String {
    format!("{SECRETS_DIR}/write-tokens")
}

/// The users of the HTTP API.
pub(super) fn users_file() -> String {
    format!("{SECRETS_DIR}/users.yaml")
}

/// A file of the certificate of the HTTP API: `tls.crt`, `tls.key` or `ca.crt`.
pub(super) fn tls_file(key: &str) -> String {
    format!("{SECRETS_DIR}/api/{key}")
}

/// A file for an InfluxDB. The path has its index, since its name may not be a safe path.
pub(super) fn influxdb_file(index: usize, key: &str) -> String {
    format!("{SECRETS_DIR}/influxdb-{index}/{key}")
}

/// Volumes of the pod, beside the claim.
pub(super) fn volumes(desired: &Desired, config_version: &str) -> Vec<Value> {
    let files = json!([
        {"key": key_of(config_version), "path": FILE},
        {"key": ADMIN_KEYS, "path": ADMIN_KEYS},
    ]);
    let mut all = vec![
        json!({"name": "config", "configMap": {"name": desired.names.config(), "items": files}}),
        json!({"name": TMP, "emptyDir": {}}),
    ];
    let secrets: Vec<Value> = secrets(desired)
        .into_iter()
        .map(|(name, key, path)| {
            json!({"secret": {"name": name, "items": [{"key": key, "path": within(&path)}]}})
        })
        .collect();
    let projected = json!({"defaultMode": SECRET_MODE, "sources": secrets});
    all.push(json!({"name": SECRETS, "projected": projected}));
    if let Some(ca) = &desired.spec.trusted_ca {
        all.push(json!({"name": TRUSTED_CA, "configMap": {"name": ca.name}}));
    }
    for kind in kinds(desired) {
        let maps = desired.spec.load.iter().filter(|load| load.kind == kind);
        let maps: Vec<Value> =
            maps.map(|load| json!({"configMap": {"name": load.config_map_ref.name}})).collect();
        let name = format!("{LOAD}{}", kind.as_str());
        all.push(json!({"name": name, "projected": {"sources": maps}}));
    }
    all
}

/// The path of a file from a Secret within the volume of all of them.
fn within(path: &str) -> &str {
    path.trim_start_matches(SECRETS_DIR).trim_start_matches('/')
}

/// Name and key of each file from a Secret.
pub(crate) fn secret_keys(desired: &Desired) -> impl Iterator<Item = (&str, &str)> {
    secrets(desired).into_iter().map(|(name, key, _)| (name, key))
}

/// The Secret with the CA of this pod's API; `None` without TLS.
pub(crate) fn authority(pod: &Pod) -> Option<String> {
    Some(source(pod, &tls_file("ca.crt"))?.name.clone())
}

/// The Secret that a file in this pod is from.
fn source<'a>(pod: &'a Pod, path: &str) -> Option<&'a SecretProjection> {
    let volumes = pod.spec.as_ref()?.volumes.as_ref()?;
    let secrets = volumes.iter().find(|volume| volume.name == SECRETS)?.projected.as_ref()?;
    let mut sources = secrets.sources.iter().flatten().filter_map(|source| source.secret.as_ref());
    sources.find(|secret| secret.items.iter().flatten().any(|item| item.path == within(path)))
}

/// The mounts of the member's container.
pub(super) fn mounts(desired: &Desired) -> Vec<Value> {
    let read_only =
        |name: &str, path: &str| json!({"name": name, "mountPath": path, "readOnly": true});
    let mut all = vec![
        json!({"name": "data", "mountPath": DATA_DIR}),
        read_only("config", CONFIG_DIR),
        json!({"name": TMP, "mountPath": "/tmp"}),
        read_only(SECRETS, SECRETS_DIR),
    ];
    if let Some(ca) = &desired.spec.trusted_ca {
        // A single file leaves the other certificates of an image visible.
        let mut file = read_only(TRUSTED_CA, "/etc/ssl/certs/trusted-ca.crt");
        file["subPath"] = json!(ca.key);
        all.push(file);
    }
    for kind in kinds(desired) {
        let kind = kind.as_str();
        all.push(read_only(&format!("{LOAD}{kind}"), &format!("{LOAD_DIR}/{kind}")));
    }
    all
}

/// Each file from a Secret: name of the Secret, key in it, path.
fn secrets(desired: &Desired) -> Vec<(&str, &str, String)> {
    let mut all = Vec::new();
    if let Some(keys) = &desired.spec.cluster.keys_secret_ref {
        all.push((keys.name.as_str(), keys.key.as_str(), keys_file()));
    }
    if let Some(token) = &desired.spec.http.write_token_secret_ref {
        all.push((token.name.as_str(), ACCEPTED_TOKENS, write_tokens_file()));
    }
    if let Some(users) = &desired.spec.http.users_secret_ref {
        all.push((users.name.as_str(), users.key.as_str(), users_file()));
    }
    if let Some(secrets) = &desired.spec.tls.api {
        for key in ["tls.crt", "tls.key"] {
            all.push((secrets.secret_name.as_str(), key, tls_file(key)));
        }
        all.push((secrets.ca(), "ca.crt", tls_file("ca.crt")));
    }
    for (index, influxdb) in desired.spec.influxdb.iter().enumerate() {
        if let Some(ca) = &influxdb.tls.ca_secret_ref {
            all.push((ca.name.as_str(), "ca.crt", influxdb_file(index, "ca.crt")));
        }
        if let Some(client) = &influxdb.tls.client_secret_ref {
            for key in ["tls.crt", "tls.key"] {
                all.push((client.name.as_str(), key, influxdb_file(index, key)));
            }
        }
    }
    all
}

/// The kinds of files that are loaded.
fn kinds(desired: &Desired) -> impl Iterator<Item = LoadKind> {
    LoadKind::ALL.into_iter().filter(|kind| desired.spec.load.iter().any(|load| load.kind == *kind))
}
