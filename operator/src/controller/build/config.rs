//! The ConfigMap with kapacitor.conf. It is the same for all members; differences are in
//! environment variables. The operator's public key is a separate file, which members reload
//! without a restart.
//!
//! Each version of kapacitor.conf has a key of its own, which the pod template names. So a pod that
//! restarts before its update doesn't get a configuration that no member has started with yet.

use k8s_openapi::api::core::v1::ConfigMap;
use serde_json::json;
use toml::{Table, Value, toml};

use super::super::desired::Desired;
use super::mounts::{
    CONFIG_DIR, DATA_DIR, LOAD_DIR, influxdb_file, keys_file, tls_file, users_file,
};
use crate::crd::{Influxdb, KapacitorClusterSpec, SubscriptionProtocol};
use crate::name::{GOSSIP_PORT, HTTP_PORT, RPC_PORT};

/// Name of the file.
pub(super) const FILE: &str = "kapacitor.conf";
/// The file with the public half of the operator's key.
pub(super) const ADMIN_KEYS: &str = "admin-keys";
/// Number of seeds. It does not depend on `replicas`, since a changed configuration restarts all
/// pods.
const SEEDS: i32 = 3;

/// Returns the ConfigMap, and the version of its kapacitor.conf.
pub(super) fn config_map(desired: &Desired, admin_key: &str) -> (ConfigMap, String) {
    let text = render(desired);
    let version = format!("{:016x}", super::hash(&text));
    let map = super::typed(json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": super::metadata(desired, &desired.names.config()),
        "data": {FILE: text, key_of(&version): text, ADMIN_KEYS: format!("{admin_key}\n")},
    }));
    (map, version)
}

/// The key that has this version of kapacitor.conf.
pub(super) fn key_of(version: &str) -> String {
    format!("{FILE}.{version}")
}

/// Copies the earlier versions that are still needed from the `live` ConfigMap.
pub(in super::super) fn keep_versions(
    new: &mut ConfigMap,
    live: &ConfigMap,
    is_needed: impl Fn(&str) -> bool,
) {
    let prefix = key_of("");
    for (key, text) in live.data.iter().flatten() {
        if key.strip_prefix(&prefix).is_some_and(&is_needed) {
            new.data.get_or_insert_default().entry(key.clone()).or_insert_with(|| text.clone());
        }
    }
}

fn render(desired: &Desired) -> String {
    let mut all = toml! {
        [logging]
        file = "STDERR"
        level = "INFO"

        [cluster]
        share-definitions = true
    };
    merge(&mut all, desired.extra.clone());
    merge(&mut all, owned(desired));
    let text = toml::to_string(&all).expect("tables of plain values are TOML");
    format!("# Written by kapacitor-operator; spec.extraConfig of the resource adds to it.\n{text}")
}

/// The options that the operator sets.
fn owned(desired: &Desired) -> Table {
    let spec = &desired.spec;
    let influxdb = spec.influxdb.iter().enumerate();
    let influxdb: Vec<Value> =
        influxdb.map(|(index, influxdb)| influxdb_table(desired, index, influxdb).into()).collect();
    // Without an `[[influxdb]]` section, the daemon would look for an InfluxDB on localhost.
    let none = toml! {
        enabled = false
        name = "default"
    };
    let mut all = table(vec![
        ("data_dir", DATA_DIR.into()),
        ("http", http(desired).into()),
        ("rpc", table(vec![("bind-address", format!(":{RPC_PORT}").into())]).into()),
        ("cluster", cluster(desired).into()),
        ("alert", alert(spec).into()),
        ("influxdb", if influxdb.is_empty() { vec![none.into()] } else { influxdb }.into()),
    ]);
    if spec.http.auth_enabled {
        let auth = table(vec![("enabled", true.into()), ("users-file", users_file().into())]);
        all.insert("auth".to_owned(), auth.into());
    }
    if !spec.load.is_empty() {
        // A mounted ConfigMap changes all at once, so members may follow it.
        let load =
            table(vec![("enabled", true.into()), ("dir", LOAD_DIR.into()), ("watch", true.into())]);
        all.insert("load".to_owned(), load.into());
    }
    all
}

fn alert(spec: &KapacitorClusterSpec) -> Table {
    let mut alert = table(vec![
        ("redundancy", i64::from(spec.alert.redundancy).into()),
        ("delay-per-member", spec.alert.delay_per_member.as_str().into()),
        ("full-sync-interval", spec.alert.full_sync_interval.as_str().into()),
    ]);
    if spec.allow_exec {
        alert.insert("allow-exec".to_owned(), true.into());
    }
    alert
}

fn http(desired: &Desired) -> Table {
    let mut http = table(vec![("bind-address", format!(":{HTTP_PORT}").into())]);
    if desired.spec.tls.api.is_some() {
        http.extend(table(vec![
            ("https-enabled", true.into()),
            ("https-certificate", tls_file("tls.crt").into()),
            ("https-private-key", tls_file("tls.key").into()),
        ]));
    }
    if desired.spec.http.auth_enabled {
        http.insert("auth-enabled".to_owned(), true.into());
    }
    if let Some(url) = &desired.spec.external_url {
        http.insert("external-url".to_owned(), url.as_str().into());
    }
    http
}

/// Options at their default are omitted, so that `extraConfig` can set them.
fn cluster(desired: &Desired) -> Table {
    let spec = &desired.spec.cluster;
    let seeds: Vec<String> = (0..SEEDS).map(|ordinal| desired.names.rpc_address(ordinal)).collect();
    let mut cluster = table(vec![
        ("bind-address", format!(":{GOSSIP_PORT}").into()),
        ("seeds", seeds.into()),
        ("admin-keys-file", format!("{CONFIG_DIR}/{ADMIN_KEYS}").into()),
    ]);
    for (option, count) in
        [("task-members", spec.task_members), ("gossip-members", spec.gossip_members)]
    {
        if count != 0 {
            cluster.insert(option.to_owned(), i64::from(count).into());
        }
    }
    for (option, interval) in [
        ("gossip-interval", &spec.gossip_interval),
        ("gossip-sync-interval", &spec.gossip_sync_interval),
    ] {
        if interval.time().is_some_and(|time| !time.is_zero()) {
            cluster.insert(option.to_owned(), interval.as_str().into());
        }
    }
    if spec.keys_secret_ref.is_some() {
        cluster.insert("keys-file".to_owned(), keys_file().into());
    }
    cluster
}

fn influxdb_table(desired: &Desired, index: usize, influxdb: &Influxdb) -> Table {
    let protocol =
        influxdb.subscription_protocol.unwrap_or(SubscriptionProtocol::from_tls(&desired.spec.tls));
    // One subscription per member, so that each receives every point.
    let mode = if influxdb.subscribes() { "server" } else { "none" };
    let texts = |all: &[String]| Value::from(all.to_vec());
    let mut all = table(vec![
        ("enabled", true.into()),
        ("name", influxdb.name.as_str().into()),
        ("default", influxdb.default.into()),
        ("urls", texts(&influxdb.urls)),
        ("subscription-mode", mode.into()),
        ("subscription-protocol", protocol.as_str().into()),
        ("subscriptions-sync-interval", influxdb.subscriptions_sync_interval.as_str().into()),
        ("insecure-skip-verify", influxdb.tls.insecure_skip_verify.into()),
    ]);
    for (option, map) in [
        ("subscriptions", &influxdb.subscriptions),
        ("excluded-subscriptions", &influxdb.excluded_subscriptions),
    ] {
        if !map.is_empty() {
            let map: Table = map.iter().map(|(db, rps)| (db.clone(), texts(rps))).collect();
            all.insert(option.to_owned(), map.into());
        }
    }
    let mut file = |option: &str, key: &str| {
        all.insert(option.to_owned(), influxdb_file(index, key).into());
    };
    if influxdb.tls.ca_secret_ref.is_some() {
        file("ssl-ca", "ca.crt");
    }
    if influxdb.tls.client_secret_ref.is_some() {
        file("ssl-cert", "tls.crt");
        file("ssl-key", "tls.key");
    }
    all
}

fn table(pairs: Vec<(&str, Value)>) -> Table {
    pairs.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

/// Puts `over` on top of `base`, table by table.
fn merge(base: &mut Table, over: Table) {
    for (key, value) in over {
        match (base.get_mut(&key), value) {
            (Some(Value::Table(base)), Value::Table(over)) => merge(base, over),
            (_, value) => {
                base.insert(key, value);
            }
        }
    }
}
