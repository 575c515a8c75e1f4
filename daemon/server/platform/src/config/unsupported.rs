//! Sections and options of the original that are not supported. They are accepted so that existing
//! files still load; using one causes an error or a warning.

/// Sections that may contain anything except `enabled = true`.
pub(super) const SECTIONS: [&str; 17] = [
    "azure",
    "collectd",
    "consul",
    "dns",
    "ec2",
    "file-discovery",
    "fluxtask",
    "gce",
    "graphite",
    "marathon",
    "nerve",
    "opentsdb",
    "scraper",
    "serverset",
    "static-discovery",
    "swarm",
    "triton",
];

/// Sections that may contain anything: licensing, usage reports, and a misnamed section in the file
/// of the original's packages.
pub(super) const IGNORED: [&str; 3] = ["enterprise", "reporting", "static"];

/// True for an option of the original that has no effect here.
pub(super) fn is_option(section: &str, name: &str) -> bool {
    let prefixes: &[&str] = match section {
        "auth" => &["meta-"],
        "http" => &["pprof-enabled", "write-tracing"],
        "kafka" => &["sasl-gssapi-", "sasl-oauth-token-expiry-margin", "sasl-version"],
        "kubernetes" => &["namespace", "resource"],
        "rpc" => &["tls-"],
        _ => &[],
    };
    prefixes.iter().any(|prefix| name.starts_with(prefix))
}
