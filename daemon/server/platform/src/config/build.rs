//! Builds the typed [`Config`] from a [`Draft`], and checks the rules that the schema cannot
//! express.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use client::text_file;
use ipnet::IpNet;
use receiver::{self, KINDS, KindError, Sections};
use template::{Mode, Template};

use super::Flags;
use super::address::{Advertise, Listen, parse_origin, parse_seed, parse_url};
use super::alert_link::AlertLink;
use super::draft::{Draft, Element};
use super::error::{ConfigError, Origin};
use super::influxdb::{build_influxdb, names_cluster_mode};
use super::keys::{
    AdminKey, ClusterKey, parse_write_token, read_admin_keys, read_cluster_keys, read_write_tokens,
};
use super::kubernetes::build_kubernetes;
use super::typed::{
    Agent, Alert, Auth, Cluster, Config, Deadman, Function, Http, Https, Load, Replay, Rpc, Stats,
    Storage, Tls, TlsVersion, Udp,
};
use super::user::Permission;
use super::users_file::read_users;
use crate::system::logging::{Format, Level, Logging, Secret, Target};

const DEFAULT_BCRYPT_COST: u32 = 10;

/// The result is only meaningful if `draft` has no errors afterwards.
pub(super) fn build(draft: &Draft, flags: &Flags) -> Config {
    let top = draft.table("");
    top.require("hostname", "must configure valid hostname");
    top.require("data_dir", "must configure valid data dir");
    let hostname: String = top.get("hostname");
    let data_dir: PathBuf = top.get("data_dir");
    if hostname.contains(|c: char| c.is_whitespace() || c == '/') {
        top.invalid("hostname", format!("invalid host name {hostname:?}"));
    }

    let guard = connect::Guard::parse(flags.blacklist_cidrs.as_deref().unwrap_or_default());
    let guard = guard.map_err(|e| ConfigError::new(Origin::Flag("blacklist-cidrs"), "", e));
    let auth = build_auth(&draft.table("auth"), draft.table("http").get("auth-enabled"));
    let rpc = draft.table("rpc");

    Config {
        source: draft.source.clone(),
        flags: flags.clone(),
        default_retention_policy: top.get("default-retention-policy"),
        config_override: draft.table("config-override").get("enabled"),
        skip_config_overrides: top.get("skip-config-overrides"),
        http: build_http(&draft.table("http"), &auth),
        cluster: build_cluster(&draft.table("cluster")),
        rpc: Rpc {
            bind: rpc.parse("bind-address", Listen::parse),
            advertise: rpc.parse("advertise-address", Advertise::parse),
        },
        alert: build_alert(&draft.table("alert")),
        influxdb: build_influxdb(draft, &hostname),
        names_cluster_mode: names_cluster_mode(draft),
        sections: build_sections(draft),
        kubernetes: build_kubernetes(draft),
        udp: draft
            .elements("udp")
            .iter()
            .filter(|table| table.get("enabled"))
            .map(build_udp)
            .collect(),
        logging: build_logging(&draft.table("logging")),
        load: build_load(&draft.table("load")),
        stats: build_stats(&draft.table("stats")),
        deadman: build_deadman(&draft.table("deadman")),
        storage: build_storage(&draft.table("storage"), &data_dir),
        functions: build_functions(&draft.table("udf")),
        snapshot_interval: draft.table("task").duration("snapshot-interval"),
        catch_up: draft.table("task").duration("catch-up"),
        lateness: draft.table("task").duration("lateness"),
        memory_limit: Some(draft.table("task").get::<usize>("memory-limit") << 20)
            .filter(|bytes| *bytes > 0),
        replay: Replay { dir: resolve(&data_dir, draft.table("replay").text("dir")) },
        tls: build_tls(&draft.table("tls")),
        auth,
        hostname,
        data_dir,
        disabled_handlers: build_disabled_handlers(draft, flags),
        guard: guard.map_err(|error| draft.errors.borrow_mut().push(error)).unwrap_or_default(),
        settings: draft.settings.clone(),
        warnings: draft.warnings.clone(),
    }
}

/// An unknown kind is an error, because it would leave the intended one enabled.
fn build_disabled_handlers(draft: &Draft, flags: &Flags) -> BTreeSet<String> {
    let names = flags.disable_handlers.iter().flat_map(|kinds| kinds.split(',')).map(str::trim);
    let names: BTreeSet<_> = names.filter(|name| !name.is_empty()).map(str::to_owned).collect();
    for name in names.iter().filter(|name| KINDS.iter().all(|kind| kind.name != *name)) {
        let text = KindError::Unknown(name.clone()).to_string();
        draft.errors.borrow_mut().push(ConfigError::new(
            Origin::Flag("disable-handlers"),
            "",
            text,
        ));
    }
    names
}

fn resolve(base: &Path, path: &str) -> PathBuf {
    base.join(path.strip_prefix("./").unwrap_or(path))
}

fn build_http(table: &Element<'_>, auth: &Auth) -> Http {
    let https = table.get::<bool>("https-enabled").then(|| {
        let certificate =
            table.path("https-certificate").ok_or("is required when https-enabled is true".into());
        let certificate = table.or_report("https-certificate", certificate);
        Https { certificate, private_key: table.path("https-private-key") }
    });
    if table.get("auth-enabled") && !auth.enabled {
        table.invalid(
            "auth-enabled",
            "requires [auth] enabled = true; otherwise any password would be accepted",
        );
    }
    let external_url = table.parse("external-url", parse_url);
    // The external URL as browsers send it: without the default port, for example.
    let normalized = external_url.as_deref().and_then(|url| reqwest::Url::parse(url).ok());
    let own_origin = normalized.as_ref().map(|url| url.origin().ascii_serialization());
    let external_path = normalized.as_ref().map_or("", |url| url.path().trim_end_matches('/'));
    Http {
        bind: table.parse("bind-address", Listen::parse),
        advertise: table.parse("advertise-address", Advertise::parse),
        auth_enabled: table.get("auth-enabled"),
        allowed_origins: table
            .parse_each("allowed-origins", parse_origin)
            .into_iter()
            .chain(own_origin)
            .collect(),
        external_url: external_url.map(|url| url.trim_end_matches('/').to_owned()),
        external_path: external_path.to_owned(),
        alert_link: table.parse("alert-link", AlertLink::parse),
        log_enabled: table.get("log-enabled"),
        https,
        shutdown_timeout: table.duration("shutdown-timeout"),
        shared_secret: table.secret("shared-secret"),
    }
}

fn build_cluster(table: &Element<'_>) -> Cluster {
    let roles: Vec<String> = table.get("roles");
    if roles != ["worker"] {
        table.invalid("roles", format!("must be [\"worker\"], got {roles:?}"));
    }

    let mut keys = table.parse_each("keys", ClusterKey::parse);
    let mut admin_keys = table.parse_each("admin-keys", AdminKey::parse);
    let own_keys = keys.len();
    let own_admin_keys = admin_keys.len();
    let keys_file = table.path("keys-file");
    let admin_keys_file = table.path("admin-keys-file");
    if let Some(path) = &keys_file {
        match read_cluster_keys(path) {
            // An empty file must not silently fall back to a generated key.
            Ok(more) if own_keys == 0 && more.is_empty() => {
                table.invalid("keys-file", format!("key file {} contains no keys", path.display()));
            }
            more => keys.extend(table.or_report("keys-file", more)),
        }
    }
    if let Some(path) = &admin_keys_file {
        admin_keys.extend(table.or_report("admin-keys-file", read_admin_keys(path)));
    }

    let interval = Duration::from_millis(200);
    let sync_interval = Duration::from_secs(30);
    Cluster {
        bind: table.parse("bind-address", Listen::parse),
        advertise: table.parse("advertise-address", Advertise::parse),
        roles,
        gossip_members: Some(table.get("gossip-members")).filter(|n| *n > 0).unwrap_or(3),
        gossip_interval: table.nonzero_duration("gossip-interval").unwrap_or(interval),
        gossip_sync_interval: table
            .nonzero_duration("gossip-sync-interval")
            .unwrap_or(sync_interval),
        keys,
        own_keys,
        keys_file,
        seeds: table.parse_each("seeds", parse_seed),
        align_windows: table.get("align-windows"),
        share_definitions: table.get("share-definitions"),
        task_members: table.get("task-members"),
        location: gossip::Location {
            zone: location_name(table, "zone"),
            node: location_name(table, "node"),
        },
        admin_keys,
        own_admin_keys,
        admin_keys_file,
    }
}

/// Reads `zone` or `node`. Other members would refuse a roster entry whose name is too long.
fn location_name(table: &Element<'_>, key: &str) -> model::Str {
    let name: String = table.get(key);
    if name.len() > gossip::MAX_TEXT {
        table.invalid(key, format!("must be at most {} bytes long", gossip::MAX_TEXT));
    }
    name.as_str().into()
}

fn build_alert(table: &Element<'_>) -> Alert {
    Alert {
        persist_topics: table.get("persist-topics"),
        redundancy: table.get("redundancy"),
        delay_per_member: table.duration("delay-per-member"),
        full_sync_interval: table.duration("full-sync-interval"),
        delivery_timeout: table.duration("delivery-timeout"),
        deduplicate_inline: table.get("deduplicate-inline"),
        history_time: table.duration("history-time"),
        history_size: table.get::<u64>("history-size") << 20,
        history_influxdb: table.get("history-influxdb"),
        heartbeat_url: table.parse("heartbeat-url", parse_url).map(Secret::new),
        allow_exec: table.get("allow-exec"),
    }
}

/// The sections of handlers, with the template files of `[[httppost]]` read in.
pub(super) fn build_sections(draft: &Draft) -> Arc<Sections> {
    let elements = |name| (name, draft.settings.elements(name).to_vec());
    let mut sections =
        Sections::new(receiver::sections().map(|section| elements(section.name)).collect());
    let mut errors = sections.errors();
    if errors.is_empty() {
        for (index, endpoint) in sections.endpoints_mut().enumerate() {
            for key in ["alert-template", "row-template"] {
                let path = std::mem::take(&mut endpoint.0[&format!("{key}-file")]);
                let Some(path) = path.as_str().filter(|path| !path.is_empty()) else { continue };
                match text_file::read(path, text_file::MAX_BYTES) {
                    Ok(text) => endpoint.0[key] = text.into(),
                    Err(e) => {
                        errors.push(("httppost", index, format!("failed to read {path}: {e}")));
                    }
                }
            }
        }
        // The templates from files are not checked yet.
        errors.extend(sections.errors());
    }
    for (section, index, text) in errors {
        draft.elements(section)[index].report("enabled", section, text);
    }
    Arc::new(sections)
}

fn build_udp(table: &Element<'_>) -> Udp {
    if table.text("database").is_empty() {
        table.invalid("database", "must not be empty");
    }
    Udp {
        bind: table.parse("bind-address", Listen::parse),
        buffer: table.get("buffer"),
        read_buffer: table.get("read-buffer"),
        database: table.get("database"),
        retention_policy: table.get("retention-policy"),
    }
}

fn build_logging(table: &Element<'_>) -> Logging {
    let level = table.text("level").parse().unwrap_or_else(|_| {
        table.invalid(
            "level",
            format!("must be DEBUG, INFO, WARN or ERROR, got {:?}", table.text("level")),
        );
        Level::Info
    });
    if table.text("file").is_empty() {
        table.invalid("file", "must be a path, STDERR or STDOUT");
    }
    let target = match table.text("file") {
        "STDERR" => Target::Stderr,
        "STDOUT" => Target::Stdout,
        path => Target::File(path.into()),
    };
    let format = if table.text("format") == "json" { Format::Json } else { Format::Logfmt };
    Logging { target, level, format }
}

fn build_load(table: &Element<'_>) -> Load {
    let dir: Option<PathBuf> = table.get::<bool>("enabled").then(|| table.get("dir"));
    if dir.as_ref().is_some_and(|dir| !dir.is_absolute()) {
        table.invalid("dir", format!("must be an absolute path, got {:?}", table.text("dir")));
    }
    Load { dir, watch: table.get("watch") }
}

fn build_deadman(table: &Element<'_>) -> Deadman {
    for key in ["id", "message"] {
        table.or_report(key, Template::parse(key, table.text(key), Mode::Text).map(drop));
    }
    let global = (table.get("threshold"), model::Duration(table.get("interval")));
    let global = table.get::<bool>("global").then_some(global);
    Deadman { id: table.text("id").into(), message: table.text("message").into(), global }
}

fn build_stats(table: &Element<'_>) -> Stats {
    Stats {
        enabled: table.get("enabled"),
        interval: table.duration("stats-interval"),
        database: table.get("database"),
        retention_policy: table.get("retention-policy"),
        timing_sample_rate: table.get("timing-sample-rate"),
        timing_movavg_size: table.get("timing-movavg-size"),
    }
}

fn build_storage(table: &Element<'_>, data_dir: &Path) -> Storage {
    table.require("boltdb", "storage: must specify storage 'boltdb' path");
    let boltdb = resolve(data_dir, table.text("boltdb"));
    Storage { database: boltdb.with_extension("redb"), boltdb }
}

fn build_functions(udf: &Element<'_>) -> BTreeMap<String, Function> {
    let tables = udf.values["functions"].as_object().into_iter().flatten();
    let functions = tables.filter_map(|(name, table)| {
        let path = format!("udf.0.functions.{name}");
        let header = format!("[udf.functions.{name}]");
        let table = Element { draft: udf.draft, values: table.as_object()?, path, header };
        if table.text("prog").is_empty() == table.text("socket").is_empty() {
            table.invalid("prog", "exactly one of prog and socket must be set");
        }
        let timeout = table.nonzero_duration("timeout").ok_or("must be between 2ms and 24h".into());
        let program = Agent::Program {
            program: table.get("prog"),
            args: table.get("args"),
            env: table.get("env"),
        };
        let agent = table.path("socket").map_or(program, Agent::Socket);
        Some((name.clone(), Function { timeout: table.or_report("timeout", timeout), agent }))
    });
    functions.collect()
}

fn build_tls(table: &Element<'_>) -> Tls {
    let parse = |text: &str| match &*text.to_lowercase() {
        "" => Ok(None),
        "tls1.2" | "1.2" => Ok(Some(TlsVersion::V1_2)),
        "tls1.3" | "1.3" => Ok(Some(TlsVersion::V1_3)),
        _ => Err(format!("unsupported TLS version {text:?}: expected tls1.2 or tls1.3")),
    };
    let min_version = table.parse("min-version", parse).unwrap_or(TlsVersion::V1_2);
    let max_version = table.parse("max-version", parse).unwrap_or(TlsVersion::V1_3);
    if min_version > max_version {
        table.invalid("min-version", "is newer than max-version");
    }
    Tls { min_version, max_version }
}

fn build_auth(table: &Element<'_>, requires_login: bool) -> Auth {
    let enabled: bool = table.get("enabled");
    let cost: i64 = table.get("bcrypt-cost");
    let is_valid_cost = (4..=31).contains(&cost);
    // The original writes a cost of 0 into files where the section is disabled.
    if enabled && !is_valid_cost {
        table.invalid("bcrypt-cost", format!("must be between 4 and 31, got {cost}"));
    }
    let users_file = if enabled { table.path("users-file") } else { None };
    let users =
        table.or_report("users-file", users_file.as_deref().map_or(Ok(Vec::new()), read_users));
    let cache_expiration = table.duration("cache-expiration");
    let anonymous = table.parse_each("anonymous", parse_anonymous);
    let write_token = table.parse("write-token", |text| match text.trim() {
        "" => Ok(Secret::default()),
        text => parse_write_token(text),
    });
    let write_tokens_file = table.path("write-tokens-file");
    let write_tokens = write_tokens_file.as_deref().map_or(Ok(Vec::new()), read_write_tokens);
    let user_header = Some(table.text("user-header").to_owned()).filter(|name| !name.is_empty());
    let trusted_proxies = table.parse_each("trusted-proxies", parse_network);
    let sign_on_proxies = table.parse_each("sign-on-proxies", parse_network);
    match &user_header {
        Some(name) if name.parse::<axum::http::HeaderName>().is_err() => {
            table.invalid("user-header", format!("{name:?} is not a valid HTTP header name"));
        }
        Some(_) if table.is_empty("sign-on-proxies") => {
            table.invalid(
                "user-header",
                "requires sign-on-proxies, which lists the addresses allowed to send this header",
            );
        }
        _ => {}
    }
    Auth {
        enabled,
        users_file,
        users,
        cache_expiration,
        bcrypt_cost: if is_valid_cost { cost as u32 } else { DEFAULT_BCRYPT_COST },
        has_default_access: anonymous.contains(&None) && !requires_login,
        anonymous: anonymous.into_iter().flatten().collect::<Vec<_>>().into(),
        write_token,
        write_tokens_file,
        write_tokens: table.or_report("write-tokens-file", write_tokens),
        user_header,
        sign_on_proxies,
        trusted_proxies,
    }
}

/// Returns `None` for `default`.
fn parse_anonymous(text: &str) -> Result<Option<Permission>, String> {
    match serde_json::from_value(text.into()) {
        _ if text == "default" => Ok(None),
        Ok(Permission::Exec) | Err(_) => Err(format!(
            "invalid permission {text:?}: expected default, none, read, silence, write_points, api, config_api or all"
        )),
        Ok(permission) => Ok(Some(permission)),
    }
}

fn parse_network(text: &str) -> Result<IpNet, String> {
    let network = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
    network.map_err(|_| {
        format!(
            "invalid address {text:?}: expected an IP address, or a network such as 10.0.0.0/24"
        )
    })
}
