//! The `[[influxdb]]` elements and the rules between them.

use std::time::Duration;

use connect::Guard;
use serde_json::Value as Json;

use super::draft::{Draft, Element};
use super::settings::Settings;
use super::typed::{Config, InfluxDb, Mode, Protocol};

/// The default of `subscription-protocol`: the protocol of the HTTP API.
pub(super) fn default_protocol(settings: &Settings) -> Json {
    if settings.elements("http")[0].flag("https-enabled") { "https" } else { "http" }.into()
}

/// True if an element explicitly sets `subscription-mode = "cluster"`.
pub(super) fn names_cluster_mode(draft: &Draft) -> bool {
    let is_set =
        |v: &Element<'_>| draft.origins.contains_key(&(v.path.clone() + ".subscription-mode"));
    draft.elements("influxdb").iter().any(|v| is_set(v) && v.text("subscription-mode") == "cluster")
}

/// Returns a warning if an InfluxDB sends points by UDP. See issue 2837 of influxdata/kapacitor.
pub(super) fn check_udp(config: &Config) -> Option<String> {
    let is_udp = |it: &&InfluxDb| it.enabled && it.subscription_protocol == Protocol::Udp;
    let name = &config.influxdb.iter().find(is_udp)?.name;
    Some(format!(
        "InfluxDB {name:?} sends points by UDP, and its versions 1.9 to 1.12 truncate them; \
         with those, remove subscription-protocol from [[influxdb]]"
    ))
}

/// Returns a warning for each InfluxDB that sends points by a protocol that the HTTP API does not
/// serve.
pub(crate) fn check_protocols(config: &Config) -> Vec<String> {
    let https = config.http.https.is_some();
    let wrong = if https { Protocol::Http } else { Protocol::Https };
    let is_mismatched = |it: &&InfluxDb| {
        let is_direct = it.kapacitor_hostname == config.hostname && it.http_port.is_none();
        let subscribes = !it.disable_subscriptions && it.subscription_mode != Mode::None;
        it.enabled && subscribes && is_direct && it.subscription_protocol == wrong
    };
    let warning = |it: &InfluxDb| {
        let name = &it.name;
        let protocol = wrong.as_str();
        format!(
            "points of InfluxDB {name:?} cannot arrive: subscription-protocol is {protocol:?}, but \
             [http] https-enabled is {https}; remove subscription-protocol from [[influxdb]]"
        )
    };
    config.influxdb.iter().filter(is_mismatched).map(warning).collect()
}

/// Builds all elements. If only one is enabled, it is the default.
pub(super) fn build_influxdb(draft: &Draft, hostname: &str) -> Vec<InfluxDb> {
    let elements = draft.elements("influxdb");
    let mut all: Vec<InfluxDb> = elements.iter().map(|v| build_one(v, hostname)).collect();
    for (at, InfluxDb { name, .. }) in all.iter().enumerate() {
        if all[..at].iter().any(|other| other.name == *name) {
            elements[at].report(
                "name",
                "",
                format!("duplicate name {name:?} for influxdb configs"),
            );
        }
    }
    let enabled: Vec<usize> = (0..all.len()).filter(|at| all[*at].enabled).collect();
    let defaults: Vec<usize> = enabled.iter().copied().filter(|at| all[*at].default).collect();
    match (&*enabled, &*defaults) {
        (&[only], _) => all[only].default = true,
        ([], _) | (_, [_]) => {}
        (&[first, ..], []) => {
            let text = "at least one of the enabled InfluxDB clusters must be marked as default.";
            elements[first].report("default", "[[influxdb]]", text);
        }
        (_, &[first, second, ..]) => {
            let names = format!("{} {}", all[first].name, all[second].name);
            let text = format!("More than one InfluxDB default was specified: {names}");
            elements[second].report("default", "", text);
        }
    }
    all
}

fn build_one(v: &Element<'_>, hostname: &str) -> InfluxDb {
    v.require("name", "influxdb cluster must be given a name");
    v.require("urls", "must specify at least one InfluxDB URL");
    if v.get("http-shared-secret") {
        let text = "http-shared-secret is not supported: use username and password, or token";
        v.report("http-shared-secret", "", text);
    }
    let (name, protocol) = (v.text("name"), v.text("subscription-protocol"));
    let protocols = [Protocol::Http, Protocol::Https, Protocol::Udp];
    let protocol = protocols.into_iter().find(|it| it.as_str() == protocol).unwrap_or_else(|| {
        let text = "invalid subscription protocol, must be one of 'udp', 'http' or 'https'";
        v.report("subscription-protocol", "", format!("{text}, got {protocol:?}: {name}"));
        Protocol::Http
    });
    let compression = v.text("compression");
    if !["gzip", "none"].contains(&compression) {
        let text =
            format!("Invalid compression, must be one of 'gzip' or 'none', got {compression}");
        v.report("compression", "", text);
    }
    let mode = match v.text("subscription-mode") {
        "server" => Mode::Server,
        "none" => Mode::None,
        _ => Mode::Cluster,
    };
    let host = Some(v.text("kapacitor-hostname")).filter(|host| !host.is_empty());
    let sync_interval = v.nonzero_duration("subscriptions-sync-interval");
    InfluxDb {
        enabled: v.get("enabled"),
        name: name.to_owned(),
        default: v.get("default"),
        urls: v.parse_each("urls", super::address::parse_http_url),
        username: v.get("username"),
        password: v.secret("password"),
        token: v.secret("token"),
        ssl_ca: v.path("ssl-ca"),
        ssl_cert: v.path("ssl-cert"),
        ssl_key: v.path("ssl-key"),
        insecure_skip_verify: v.get("insecure-skip-verify"),
        timeout: v.nonzero_duration("timeout"),
        disable_subscriptions: v.get("disable-subscriptions"),
        subscription_protocol: protocol,
        subscription_mode: mode,
        subscriptions: v.get("subscriptions"),
        excluded_subscriptions: v.get("excluded-subscriptions"),
        kapacitor_hostname: host.unwrap_or(hostname).to_owned(),
        http_port: Some(v.get("http-port")).filter(|port| *port != 0),
        udp_bind: v.get("udp-bind"),
        udp_buffer: v.get("udp-buffer"),
        udp_read_buffer: v.get("udp-read-buffer"),
        subscriptions_sync_interval: sync_interval.unwrap_or(Duration::from_mins(1)),
        subscription_path: v.get("subscription-path"),
        compress: compression == "gzip",
        guard: Guard::default(),
        subscription_guard: Guard::default(),
    }
}
