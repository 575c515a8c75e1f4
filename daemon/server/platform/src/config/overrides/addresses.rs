//! Tells the addresses in `kapacitor.conf` from those that came over the API. The first are the
//! admin's, and may lead anywhere. The others are restricted by [`Config::guard`].

use receiver::{self, Options, origin};

use crate::config::kubernetes::Account;
use crate::config::{Config, InfluxDb};

/// Options that determine where the secrets and data of a section go, or who can read them in
/// transit.
pub(super) const ADDRESSES: [&str; 19] = [
    "addr",
    "api-servers",
    "brokers",
    "ca-path",
    "channel-url",
    "host",
    "http-port",
    "insecure-skip-verify",
    "kapacitor-hostname",
    "no-verify",
    "oauth-token-url",
    "port",
    "recovery_url",
    "sasl-oauth-token-url",
    "ssl-ca",
    "subscription-path",
    "url",
    "urls",
    "use-ssl",
];

/// Sets the guards of `config`, which is `file` with its overrides.
pub(super) fn restrict(config: &mut Config, file: &Config) {
    // Disabling an InfluxDB over the API must not expose it.
    let influxdbs =
        file.influxdb.iter().chain(&config.influxdb).filter(|influxdb| influxdb.enabled);
    config.guard = file.guard.clone().with_influxdbs(influxdbs.flat_map(|influxdb| &influxdb.urls));
    for influxdb in &mut config.influxdb {
        let in_file = || file.influxdb.iter().filter(|known| known.enabled);
        if !in_file().any(|known| known.urls == influxdb.urls) {
            influxdb.guard = file.guard.clone();
        }
        let is_here = influxdb.kapacitor_hostname == file.hostname && influxdb.http_port.is_none();
        if !is_here && !in_file().any(|known| destination(known) == destination(influxdb)) {
            influxdb.subscription_guard = config.guard.clone();
        }
    }
    for cluster in &mut config.kubernetes {
        if !file.kubernetes.iter().any(|known| servers(&known.account) == servers(&cluster.account))
        {
            cluster.guard = config.guard.clone();
        }
    }
}

/// Where InfluxDB sends the points of subscriptions.
fn destination(influxdb: &InfluxDb) -> (&str, Option<u16>, &str) {
    (&influxdb.kapacitor_hostname, influxdb.http_port, &influxdb.subscription_path)
}

fn servers(account: &Account) -> &[String] {
    match account {
        Account::Pod => &[],
        Account::Token { servers, .. } => servers,
    }
}

/// True if a request with this element of a handler's section goes to an address in the file.
/// `url` is that of an HTTP request, whose host may also come from an option or a template.
pub fn is_from_file(file: &Config, element: &Options, url: Option<&str>) -> bool {
    let is_same = |other: &Options| {
        ["enabled"].iter().chain(&ADDRESSES).all(|key| element.get(key) == other.get(key))
    };
    let has_origin = |url: &str| {
        let mut addresses = ADDRESSES.iter().map(|key| element.text(key));
        addresses.any(|address| !address.is_empty() && origin(address) == origin(url))
    };
    let mut elements =
        receiver::sections().flat_map(|section| file.settings.elements(section.name));
    elements.any(is_same) && url.is_none_or(has_origin)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use serde_json::{Value as Json, json};

    use super::*;

    const FILE: &str = r#"
data_dir = "/d"
[[influxdb]]
  name = "main"
  urls = ["http://198.51.100.1:8086"]
[[httppost]]
  endpoint = "fixed"
  url = "http://a/write?db={{ .Name }}"
[[httppost]]
  endpoint = "any"
  url = "http://{{ .Name }}/"
[[kubernetes]]
  enabled = true
  id = "k"
  api-servers = ["http://k"]
"#;

    /// The file, and the file with these options set at `path`.
    fn configs(path: &str, options: &Json) -> (Config, Config) {
        let file = crate::config::parse(Path::new("k.conf"), FILE).expect("a configuration");
        let stored = serde_json::from_value(json!({path: {"options": options}}));
        let (config, invalid) = file.overridden(&stored.expect("overrides"));
        assert!(invalid.is_empty(), "{invalid:?}");
        (file, config)
    }

    #[test]
    fn only_addresses_that_the_file_spells_out_are_free() {
        for (endpoint, options, url, is_free) in [
            ("fixed", json!({}), "http://a/write?db=x", true),
            ("fixed", json!({"row-template": "x"}), "http://a/write?db=x", true),
            ("fixed", json!({"url": "http://a/query"}), "http://a/query", false),
            ("fixed", json!({}), "http://a@b/write", false),
            ("any", json!({}), "http://a/", false),
        ] {
            let (file, config) = configs(&format!("httppost/{endpoint}"), &options);
            let element = config.sections.endpoint(endpoint).expect("an endpoint");
            assert_eq!(is_from_file(&file, element, Some(url)), is_free, "{options} {url}");
        }
        let (file, config) = configs("snmptrap/", &json!({"enabled": true}));
        assert!(!is_from_file(&file, &config.sections.elements("snmptrap")[0], None), "a default");
        assert!(!is_from_file(&file, Options::none(), None), "a handler without a section");
    }

    #[tokio::test]
    async fn overrides_of_addresses_are_restricted() {
        // Whether these are free: InfluxDB, its subscriptions, Kubernetes.
        for (path, options, expect) in [
            ("influxdb/main", json!({"timeout": "1s"}), [true, true, true]),
            ("influxdb/main", json!({"enabled": false}), [true, true, true]),
            ("influxdb/main", json!({"urls": ["http://b"]}), [false, true, true]),
            ("influxdb/main", json!({"kapacitor-hostname": "b"}), [true, false, true]),
            ("influxdb/main", json!({"http-port": 8086}), [true, false, true]),
            ("kubernetes/k", json!({"api-servers": ["http://b"]}), [true, true, false]),
        ] {
            let (_, config) = configs(path, &options);
            let InfluxDb { guard, subscription_guard, .. } = &config.influxdb[0];
            let guards = [guard, subscription_guard, &config.kubernetes[0].guard];
            assert_eq!(guards.map(connect::Guard::is_open), expect, "{options}");
            assert!(config.guard.check_url("http://198.51.100.1:8086").await.is_err(), "{options}");
        }
    }
}
