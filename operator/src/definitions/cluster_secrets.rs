//! Keeps handlers from sending away the keys and logins of a cluster in their namespace.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt as _;
use serde_json::{Value, json};

use super::selection::Entry;
use super::status::DefinitionReason;
use crate::crd::KapacitorCluster;
use crate::name::Names;

/// Gives an obstacle to each handler that needs a Secret of any of the clusters.
pub(super) fn protect(clusters: &[Arc<KapacitorCluster>], entries: &mut [Entry]) {
    let handlers = entries.iter().filter(|entry| !entry.secrets().is_empty());
    let namespaces: BTreeSet<_> =
        handlers.map(|entry| entry.definition.namespace.clone()).collect();
    for cluster in clusters {
        let namespace = cluster.namespace().unwrap_or_default();
        if !namespaces.contains(&namespace) {
            continue;
        }
        let secrets = secrets_of(cluster);
        for entry in entries.iter_mut().filter(|entry| entry.definition.namespace == namespace) {
            if let Some(secret) =
                entry.secrets().iter().find(|secret| secrets.contains(&secret.name))
            {
                entry.obstacle = Some(DefinitionReason::Forbidden.because(format!(
                    "Secret {} belongs to KapacitorCluster {}: give the handler a separate Secret",
                    secret.name,
                    cluster.name_any()
                )));
            }
        }
    }
}

/// The Secrets that the operator creates for a cluster, and those that its spec names.
fn secrets_of(cluster: &KapacitorCluster) -> BTreeSet<String> {
    let names = Names::from_resource(cluster);
    let mut secrets = BTreeSet::from([
        names.admin_key(),
        names.cluster_keys(),
        names.write_token(),
        names.certificate(),
    ]);
    collect("spec", &json!(cluster.spec), &mut secrets);
    secrets
}

/// Collects the Secrets that a value names. It goes by the names of fields, such as `secretName`
/// and `usersSecretRef`, to cover `podTemplate` and future fields.
fn collect(field: &str, value: &Value, secrets: &mut BTreeSet<String>) {
    if field.to_lowercase().contains("secret") {
        secrets.extend(value.as_str().or(value["name"].as_str()).map(str::to_owned));
    }
    match value {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, value)| collect(name, value, secrets));
        }
        Value::Array(items) => items.iter().for_each(|item| collect(field, item, secrets)),
        _ => {}
    }
}
