//! The validated configuration: what the rest of the daemon reads. Every field was checked once, in
//! `build.rs`; meaning, unit and limits of each stand in `schema/*.rs` and in `kapacitord config`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use alert::handler::Sections;
use connect::Guard;

use super::address::{Advertise, Listen};
use super::keys::{AdminKey, ClusterKey};
use super::kubernetes::Kubernetes;
use super::settings::Settings;
use crate::config::user::User;
use crate::logging::{Logging, Secret};

/// Everything a member is told by flags, environment and file.
#[derive(Clone, Debug)]
pub struct Config {
    /// The file it came from; `None` means defaults below `~/.kapacitor`.
    pub source: Option<PathBuf>,
    /// What the command line said, for reading the file again.
    pub flags: super::Flags,
    pub hostname: String,
    pub data_dir: PathBuf,
    pub default_retention_policy: String,
    /// The HTTP API may change the configuration.
    pub config_override: bool,
    /// What it has changed has no effect.
    pub skip_config_overrides: bool,
    pub http: Http,
    pub cluster: Cluster,
    pub rpc: Rpc,
    pub alert: Alert,
    /// Every `[[influxdb]]`, disabled ones too; never two enabled ones without a default.
    pub influxdb: Vec<InfluxDb>,
    /// Sections of alert handlers, `[[httppost]]` among them.
    pub sections: Arc<Sections>,
    /// An `[[influxdb]]` says `subscription-mode = "cluster"`, which works like `server` once there are other members.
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
    /// `[task] snapshot-interval`; 0 = only when a task ends.
    pub snapshot_interval: Duration,
    pub tls: Tls,
    pub auth: Auth,
    /// `-disable-handlers`: kinds that scripts and topics must not use.
    pub disabled_handlers: BTreeSet<String>,
    /// `-blacklist-cidrs`: where no connection may go but those to other members.
    pub guard: Guard,
    /// Every section and key of `kapacitor.conf` with its effective value, for `GET /config`.
    pub settings: Settings,
    /// What the operator should read once at start; each is a whole sentence.
    pub warnings: Vec<String>,
}

/// `[http]`.
#[derive(Clone, Debug)]
pub struct Http {
    pub bind: Listen,
    pub advertise: Advertise,
    pub auth_enabled: bool,
    /// Whose pages may use the API, each `http://host:port`.
    pub allowed_origins: Vec<String>,
    pub log_enabled: bool,
    /// `Some` when `https-enabled`.
    pub https: Option<Https>,
    pub shutdown_timeout: Duration,
    pub shared_secret: Secret,
}

/// Certificate of the HTTP API.
#[derive(Clone, Debug)]
pub struct Https {
    /// PEM with the certificate chain, and the key unless `private_key` is set.
    pub certificate: PathBuf,
    pub private_key: Option<PathBuf>,
}

/// `[cluster]`.
#[derive(Clone, Debug)]
pub struct Cluster {
    pub bind: Listen,
    pub advertise: Advertise,
    /// Always `["worker"]`.
    pub roles: Vec<String>,
    /// Peers per gossip round; the default 0 is already resolved to 3.
    pub gossip_members: usize,
    /// Time between gossip rounds; 0 is already resolved to 200 ms.
    pub gossip_interval: Duration,
    /// Time between full syncs; 0 is already resolved to 30 s.
    pub gossip_sync_interval: Duration,
    /// Keys of the file and of `keys-file` at start, in that order; the first seals. Empty: the cluster has made its own.
    pub keys: Vec<ClusterKey>,
    /// How many of `keys` stand in the configuration itself.
    pub own_keys: usize,
    /// Watched; read it again with [`super::keys::read_cluster_keys`].
    pub keys_file: Option<PathBuf>,
    /// RPC addresses `host:port` that may be asked for the cluster.
    pub seeds: Vec<String>,
    pub align_windows: bool,
    /// Tasks and templates that the API defines are on all members.
    pub share_definitions: bool,
    pub admin_keys: Vec<AdminKey>,
    /// How many of `admin_keys` stand in the configuration itself.
    pub own_admin_keys: usize,
    /// Watched; read it again with [`super::keys::read_admin_keys`].
    pub admin_keys_file: Option<PathBuf>,
    pub allow_unauthenticated_changes: bool,
}

/// `[rpc]`.
#[derive(Clone, Debug)]
pub struct Rpc {
    pub bind: Listen,
    pub advertise: Advertise,
}

/// `[alert]`.
#[derive(Clone, Debug)]
pub struct Alert {
    pub persist_topics: bool,
    /// Members to which an event is offered; 0 = every member.
    pub redundancy: usize,
    pub delay_per_member: Duration,
    pub full_sync_interval: Duration,
    pub delivery_timeout: Duration,
    pub deduplicate_inline: bool,
    /// How long the history of alerts is kept.
    pub history_time: Duration,
    /// Most bytes of it.
    pub history_size: u64,
    /// Alerts are also written to InfluxDB, for Chronograf.
    pub history_influxdb: bool,
    /// Whoever may define handlers may define those that run programs, too.
    pub allow_exec: bool,
}

/// One `[[influxdb]]`.
#[derive(Clone, Debug, PartialEq)]
pub struct InfluxDb {
    pub enabled: bool,
    pub name: String,
    /// Exactly one enabled element has it, when any is enabled.
    pub default: bool,
    pub urls: Vec<String>,
    pub username: String,
    pub password: Secret,
    pub token: Secret,
    pub ssl_ca: Option<PathBuf>,
    pub ssl_cert: Option<PathBuf>,
    pub ssl_key: Option<PathBuf>,
    pub insecure_skip_verify: bool,
    /// Of one request; `None` = none.
    pub timeout: Option<Duration>,
    pub disable_subscriptions: bool,
    pub subscription_protocol: Protocol,
    pub subscription_mode: Mode,
    /// Database to retention policies; empty = all.
    pub subscriptions: BTreeMap<String, Vec<String>>,
    pub excluded_subscriptions: BTreeMap<String, Vec<String>>,
    /// Host InfluxDB should send to; already `hostname` if not set.
    pub kapacitor_hostname: String,
    /// Port InfluxDB should send to; `None` = the port of `[http]`.
    pub http_port: Option<u16>,
    pub udp_bind: String,
    pub udp_buffer: usize,
    pub udp_read_buffer: usize,
    pub subscriptions_sync_interval: Duration,
    pub subscription_path: String,
    /// gzip the bodies of writes.
    pub compress: bool,
}

/// How InfluxDB sends points.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Http,
    Https,
    Udp,
}

impl Protocol {
    /// As in a subscription's URL.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Http => "http",
            Self::Https => "https",
            Self::Udp => "udp",
        }
    }
}

/// Whose ID names the subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// `kapacitor-<cluster id>`, as long as there are no other members.
    Cluster,
    /// `kapacitor-<server id>`, one per member.
    Server,
}

/// A socket for line protocol: one `[[udp]]`, or that of one subscription.
#[derive(Clone, Debug)]
pub struct Udp {
    pub bind: Listen,
    /// Packets that may wait.
    pub buffer: usize,
    /// Bytes of the socket's own buffer; 0 = as the system has it.
    pub read_buffer: usize,
    pub database: String,
    /// Empty = `default-retention-policy`.
    pub retention_policy: String,
}

/// `[load]`: `Some` directory when enabled.
#[derive(Clone, Debug)]
pub struct Load {
    pub dir: Option<PathBuf>,
    pub watch: bool,
}

/// `[deadman]`.
#[derive(Clone, Debug)]
pub struct Deadman {
    /// Templates of every switch that has none of its own.
    pub id: String,
    pub message: String,
    /// Threshold and interval of the switch that every task gets, if it gets one.
    pub global: Option<(f64, model::Duration)>,
}

/// `[stats]`.
#[derive(Clone, Debug)]
pub struct Stats {
    pub enabled: bool,
    pub interval: Duration,
    pub database: String,
    pub retention_policy: String,
    /// Share of the points whose way is timed, 0 to 1.
    pub timing_sample_rate: f64,
    pub timing_movavg_size: usize,
}

/// `[storage]`.
#[derive(Clone, Debug)]
pub struct Storage {
    /// Our database: `boltdb` with the ending `redb`, below `data_dir` if relative.
    pub database: PathBuf,
    /// The file of that name in the original; ours never opens it, but says so if it is there.
    pub boltdb: PathBuf,
}

/// One `[udf.functions.NAME]`.
#[derive(Clone, Debug)]
pub struct Function {
    /// How long the agent may be silent.
    pub timeout: Duration,
    pub agent: Agent,
}

/// Where the agent of a user-defined function is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Agent {
    /// Listens at this Unix socket.
    Socket(PathBuf),
    /// Is started here and speaks over its standard input and output.
    Program { program: String, args: Vec<String>, env: BTreeMap<String, String> },
}

/// `[replay]`.
#[derive(Clone, Debug)]
pub struct Replay {
    /// Below `data_dir` if relative.
    pub dir: PathBuf,
}

/// `[tls]`.
#[derive(Clone, Debug)]
pub struct Tls {
    /// Least version: 1.2 or 1.3.
    pub min_version: TlsVersion,
    pub max_version: TlsVersion,
}

/// Versions of TLS that are spoken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    V1_2,
    V1_3,
}

/// `[auth]`.
#[derive(Clone, Debug)]
pub struct Auth {
    pub enabled: bool,
    /// Watched; read it again with [`crate::config::users_file::read_users`].
    pub users_file: Option<PathBuf>,
    /// Those of the file at start.
    pub users: Vec<User>,
    pub cache_expiration: Duration,
    pub bcrypt_cost: u32,
}
