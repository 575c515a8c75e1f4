//! The validated configuration that the rest of the daemon reads. Each struct is a section of
//! `kapacitor.conf`. The meaning, unit and limits of each option are documented in `schema/*.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use connect::Guard;
use receiver::Sections;

use super::address::{Advertise, Listen};
use super::alert_link::AlertLink;
use super::keys::{AdminKey, ClusterKey};
use super::kubernetes::Kubernetes;
use super::settings::Settings;
use crate::config::user::User;
use crate::system::logging::{Logging, Secret};

/// The combination of flags, environment and file.
#[derive(Clone, Debug)]
pub struct Config {
    /// The file. `None` means the defaults, with all paths below `~/.kapacitor`.
    pub source: Option<PathBuf>,
    /// Kept for reloading the file.
    pub flags: super::Flags,
    pub hostname: String,
    pub data_dir: PathBuf,
    pub default_retention_policy: String,
    pub config_override: bool,
    pub skip_config_overrides: bool,
    pub http: Http,
    pub cluster: Cluster,
    pub rpc: Rpc,
    pub alert: Alert,
    /// Every `[[influxdb]]`, including disabled ones.
    pub influxdb: Vec<InfluxDb>,
    /// The sections of alert handlers, including `[[httppost]]`.
    pub sections: Arc<Sections>,
    /// True if an `[[influxdb]]` sets `subscription-mode = "cluster"`, which works like `server`
    /// when there are other members.
    pub names_cluster_mode: bool,
    /// Every enabled `[[kubernetes]]`.
    pub kubernetes: Vec<Kubernetes>,
    /// Every enabled `[[udp]]`.
    pub udp: Vec<Udp>,
    pub logging: Logging,
    pub load: Load,
    pub stats: Stats,
    pub deadman: Deadman,
    pub storage: Storage,
    pub replay: Replay,
    /// `[udf.functions]` by name.
    pub functions: BTreeMap<String, Function>,
    /// `[task] snapshot-interval`; 0 means only when the member stops.
    pub snapshot_interval: Duration,
    /// `[task] catch-up`
    pub catch_up: Duration,
    /// `[task] lateness`
    pub lateness: Duration,
    /// `[task] memory-limit` in bytes, if it is set.
    pub memory_limit: Option<usize>,
    pub tls: Tls,
    pub auth: Auth,
    /// `-disable-handlers`: kinds that scripts and topics must not use.
    pub disabled_handlers: BTreeSet<String>,
    /// Blocks what addresses from the API must not lead to, including `-blacklist-cidrs`.
    pub guard: Guard,
    /// The effective value of every option, for `GET /config`.
    pub settings: Settings,
    /// Messages to log at startup.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug)]
pub struct Http {
    pub bind: Listen,
    pub advertise: Advertise,
    pub auth_enabled: bool,
    /// Web origins that may use the API, such as `http://host:port`.
    pub allowed_origins: Vec<String>,
    pub alert_link: Option<AlertLink>,
    /// Without a final slash.
    pub external_url: Option<String>,
    /// The path of `external_url` as browsers send it, without a final slash. May be empty.
    pub external_path: String,
    pub log_enabled: bool,
    /// `Some` if `https-enabled` is set.
    pub https: Option<Https>,
    pub shutdown_timeout: Duration,
    pub shared_secret: Secret,
}

/// The certificate of the HTTP API.
#[derive(Clone, Debug)]
pub struct Https {
    /// PEM with the certificate chain, and the key unless `private_key` is set.
    pub certificate: PathBuf,
    pub private_key: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct Cluster {
    pub bind: Listen,
    pub advertise: Advertise,
    /// Always `["worker"]`.
    pub roles: Vec<String>,
    /// The default 0 is already resolved to 3.
    pub gossip_members: usize,
    /// The default 0 is already resolved to 200 ms.
    pub gossip_interval: Duration,
    /// The default 0 is already resolved to 30 s.
    pub gossip_sync_interval: Duration,
    /// The keys of `keys`, followed by those of `keys-file` at startup. The first one encrypts. If
    /// empty, the cluster generates a key.
    pub keys: Vec<ClusterKey>,
    /// The number of `keys` that are not from `keys-file`.
    pub own_keys: usize,
    /// Watched for changes; reload it with [`super::keys::read_cluster_keys`].
    pub keys_file: Option<PathBuf>,
    /// RPC addresses, `host:port`.
    pub seeds: Vec<String>,
    pub align_windows: bool,
    pub share_definitions: bool,
    /// 0 means all members.
    pub task_members: usize,
    /// `zone` and `node`.
    pub location: gossip::Location,
    pub admin_keys: Vec<AdminKey>,
    /// The number of `admin_keys` that are not from `admin-keys-file`.
    pub own_admin_keys: usize,
    /// Watched for changes; reload it with [`super::keys::read_admin_keys`].
    pub admin_keys_file: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct Rpc {
    pub bind: Listen,
    pub advertise: Advertise,
}

#[derive(Clone, Debug)]
pub struct Alert {
    pub persist_topics: bool,
    pub redundancy: usize,
    pub delay_per_member: Duration,
    pub full_sync_interval: Duration,
    pub delivery_timeout: Duration,
    pub deduplicate_inline: bool,
    pub history_time: Duration,
    /// In bytes.
    pub history_size: u64,
    pub history_influxdb: bool,
    pub heartbeat_url: Option<Secret>,
    pub allow_exec: bool,
}

/// One `[[influxdb]]`.
#[derive(Clone, Debug, PartialEq)]
pub struct InfluxDb {
    pub enabled: bool,
    pub name: String,
    /// True for exactly one enabled element, if any is enabled.
    pub default: bool,
    pub urls: Vec<String>,
    pub username: String,
    pub password: Secret,
    pub token: Secret,
    pub ssl_ca: Option<PathBuf>,
    pub ssl_cert: Option<PathBuf>,
    pub ssl_key: Option<PathBuf>,
    pub insecure_skip_verify: bool,
    /// The timeout of one request; `None` means the default.
    pub timeout: Option<Duration>,
    pub disable_subscriptions: bool,
    pub subscription_protocol: Protocol,
    pub subscription_mode: Mode,
    /// Retention policies by database. Empty means all.
    pub subscriptions: BTreeMap<String, Vec<String>>,
    pub excluded_subscriptions: BTreeMap<String, Vec<String>>,
    /// The host that InfluxDB sends to; already resolved to `hostname` if not set.
    pub kapacitor_hostname: String,
    /// The port that InfluxDB sends to; `None` means the port of `[http]`.
    pub http_port: Option<u16>,
    pub udp_bind: String,
    pub udp_buffer: usize,
    pub udp_read_buffer: usize,
    pub subscriptions_sync_interval: Duration,
    pub subscription_path: String,
    /// True if writes are compressed with gzip.
    pub compress: bool,
    /// Restricts `urls` if the API has set them.
    pub guard: Guard,
    /// Restricts the destination of subscriptions if the API has set it.
    pub subscription_guard: Guard,
}

impl InfluxDb {
    /// True if the member identifies itself to this InfluxDB, in any way.
    pub fn has_credentials(&self) -> bool {
        !self.username.is_empty()
            || !self.token.is_empty()
            || self.ssl_cert.is_some()
            || self.urls.iter().any(|url| url.contains('@'))
    }
}

/// The protocol of a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Http,
    Https,
    Udp,
}

impl Protocol {
    /// The scheme of a subscription's URL.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Https => "https",
            Self::Udp => "udp",
        }
    }
}

/// Selects the id after which subscriptions are named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// `kapacitor-<cluster id>`, as long as there are no other members.
    Cluster,
    /// `kapacitor-<server id>`, one per member.
    Server,
    /// The member neither lists, creates nor drops subscriptions.
    None,
}

/// A UDP socket for line protocol: a `[[udp]]` or a subscription.
#[derive(Clone, Debug)]
pub struct Udp {
    pub bind: Listen,
    /// The number of packets to queue.
    pub buffer: usize,
    /// Size of the socket buffer in bytes; 0 means the system default.
    pub read_buffer: usize,
    pub database: String,
    /// Empty means `default-retention-policy`.
    pub retention_policy: String,
}

/// `dir` is `None` if the section is disabled.
#[derive(Clone, Debug)]
pub struct Load {
    pub dir: Option<PathBuf>,
    pub watch: bool,
}

#[derive(Clone, Debug)]
pub struct Deadman {
    /// The default templates of id and message.
    pub id: model::Str,
    pub message: model::Str,
    /// Threshold and interval of the deadman that is added to every task, if any.
    pub global: Option<(f64, model::Duration)>,
}

#[derive(Clone, Debug)]
pub struct Stats {
    pub enabled: bool,
    pub interval: Duration,
    pub database: String,
    pub retention_policy: String,
    pub timing_sample_rate: f64,
    pub timing_movavg_size: usize,
}

#[derive(Clone, Debug)]
pub struct Storage {
    /// The path of `boltdb` with the extension `redb`.
    pub database: PathBuf,
    /// The original's database. It is never opened, but its presence is reported.
    pub boltdb: PathBuf,
}

/// One `[udf.functions.NAME]`.
#[derive(Clone, Debug)]
pub struct Function {
    /// How long the agent may be unresponsive.
    pub timeout: Duration,
    pub agent: Agent,
}

/// The process that implements a user-defined function.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Agent {
    /// It listens on this Unix socket.
    Socket(PathBuf),
    /// It is started by the daemon, and communicates over standard input and output.
    Program { program: String, args: Vec<String>, env: BTreeMap<String, String> },
}

#[derive(Clone, Debug)]
pub struct Replay {
    /// Already resolved against `data_dir`.
    pub dir: PathBuf,
}

#[derive(Clone, Debug)]
pub struct Tls {
    pub min_version: TlsVersion,
    pub max_version: TlsVersion,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    V1_2,
    V1_3,
}

#[derive(Clone, Debug)]
pub struct Auth {
    pub enabled: bool,
    /// Watched for changes; reload it with `crate::config::users_file::read_users`.
    pub users_file: Option<PathBuf>,
    /// The users of the file at startup.
    pub users: Vec<User>,
    pub cache_expiration: Duration,
    pub bcrypt_cost: u32,
    /// The permissions that `anonymous` lists.
    pub anonymous: super::user::Permissions,
    /// True if `anonymous` has `default`, and logins aren't required.
    pub has_default_access: bool,
    /// Empty if there is none.
    pub write_token: Secret,
    /// Watched for changes; reload it with `crate::config::keys::read_write_tokens`.
    pub write_tokens_file: Option<PathBuf>,
    /// The tokens of the file at startup.
    pub write_tokens: Vec<Secret>,
    /// The header in which `sign_on_proxies` name the user; `None` without single sign-on.
    pub user_header: Option<String>,
    pub sign_on_proxies: Vec<ipnet::IpNet>,
    pub trusted_proxies: Vec<ipnet::IpNet>,
}
