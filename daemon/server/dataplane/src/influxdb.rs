//! A client for each configured InfluxDB, under the name that scripts use.
//!
//! Subscriptions, task writes and batch queries share the clients. They are replaced when the
//! configuration changes.

pub mod cluster_writer;
pub mod inventory;
pub mod query;
mod saved_writes;
pub mod write;

use std::collections::BTreeMap;
use std::sync::Arc;

use connect::{Tls, Trust};
use influx::{Client, Login, Settings};
use model::Str;
use parking_lot::{Mutex, RwLock};
use platform::access::tls::read_pem;
use platform::config::InfluxDb;
use platform::system::memory::Share;
use sources::{Reply, Sources};
use tokio::sync::Semaphore;

/// Clients of all enabled `[[influxdb]]`.
#[derive(Clone, Debug, Default)]
pub struct Clients {
    by_name: BTreeMap<Str, Arc<Client>>,
    default: Str,
}

impl Clients {
    /// Builds the clients without contacting any server.
    ///
    /// # Errors
    /// If the settings of an enabled InfluxDB are unusable, such as its certificate files.
    pub fn open(configs: &[InfluxDb]) -> Result<Self, anyhow::Error> {
        let mut clients = Self::default();
        for config in configs.iter().filter(|config| config.enabled) {
            let name = Str::from(config.name.as_str());
            clients.by_name.insert(name.clone(), Arc::new(client(config)?));
            if config.default {
                clients.default = name;
            }
        }
        Ok(clients)
    }

    /// Looks up an enabled `[[influxdb]]`. An empty name means the default one.
    pub fn get(&self, name: &str) -> Option<(&Str, &Arc<Client>)> {
        self.by_name.get_key_value(if name.is_empty() { &*self.default } else { name })
    }
}

/// The member's [`Sources`]. Hold the lock only briefly, because every write needs it, and take it
/// before that of the write log.
pub type SharedSources = Arc<RwLock<Sources>>;

/// What the result of a request says about whether InfluxDB is up.
pub(crate) fn reply_of<T>(result: &Result<T, influx::Error>) -> Reply {
    match result {
        Err(error) if error.is_timeout() => Reply::TimedOut(error.to_string().into()),
        Err(error) if error.is_outage() => Reply::Unreachable(error.to_string().into()),
        Err(error) if error.is_wrong_login() => Reply::Rejected(error.to_string().into()),
        _ => Reply::Answered,
    }
}

/// The clients currently in use.
#[derive(Default)]
pub struct InfluxDbs {
    pub sources: SharedSources,
    clients: RwLock<Arc<Clients>>,
    /// Limits concurrent batch queries per InfluxDB, so that one that hangs does not delay the
    /// others.
    queries: Mutex<BTreeMap<Str, Arc<Semaphore>>>,
    /// The inventory for the last task that was defined, with its time.
    last_inventory: Mutex<Option<(std::time::Instant, Arc<inventory::Inventory>)>>,
}

impl InfluxDbs {
    pub fn new(sources: Sources) -> Self {
        Self { sources: Arc::new(RwLock::new(sources)), ..Self::default() }
    }

    pub(crate) fn set(&self, clients: Clients) {
        let names: Vec<_> = clients.by_name.keys().cloned().collect();
        let default = clients.default.clone();
        *self.clients.write() = Arc::new(clients);
        self.sources.write().set_servers(&names, default);
    }

    pub fn now(&self) -> Arc<Clients> {
        self.clients.read().clone()
    }

    /// The semaphore that limits concurrent batch queries to this InfluxDB.
    fn queries_of(&self, name: &Str) -> Arc<Semaphore> {
        let mut queries = self.queries.lock();
        let new = || Arc::new(Semaphore::new(query::MAX_QUERIES));
        Arc::clone(queries.entry(name.clone()).or_insert_with(new))
    }

    /// The names that scripts may use, including the empty name for the default.
    pub fn names(&self) -> Box<[Str]> {
        let clients = self.now();
        let default = clients.get("").map(|_| Str::from(""));
        clients.by_name.keys().cloned().chain(default).collect()
    }
}

#[cfg(test)]
impl InfluxDbs {
    /// A single InfluxDB at this URL.
    fn at(url: &str) -> Self {
        Self::from_sections(&format!("[[influxdb]]\nurls = [\"{url}\"]"))
    }

    /// The InfluxDBs of these configuration sections.
    fn from_sections(sections: &str) -> Self {
        let text = format!("data_dir = \"/d\"\n{sections}");
        let config = platform::config::parse(std::path::Path::new("k.conf"), &text).expect("valid");
        let influxdbs = Self::default();
        influxdbs.set(Clients::open(&config.influxdb).expect("a client"));
        influxdbs
    }
}

fn client(config: &InfluxDb) -> Result<Client, anyhow::Error> {
    Client::new(Settings {
        result_memory: Some(Share::State.bytes()),
        urls: config.urls.clone(),
        login: login(config),
        tls: tls(config)?,
        timeout: config.timeout,
        gzip: config.compress,
        guard: config.guard.clone(),
    })
    .map_err(|e| anyhow::anyhow!("[[influxdb]] {:?}: {e}", config.name))
}

fn login(config: &InfluxDb) -> Login {
    if !config.token.expose().trim().is_empty() {
        return Login::Token(config.token.expose().to_owned());
    }
    if !config.username.is_empty() {
        return Login::Basic {
            user: config.username.clone(),
            password: config.password.expose().to_owned(),
        };
    }
    Login::Open
}

fn tls(config: &InfluxDb) -> Result<Tls, anyhow::Error> {
    let read = |path: &std::path::PathBuf| {
        read_pem(path).map_err(|e| {
            anyhow::anyhow!(
                "[[influxdb]] {:?}: failed to read {}: {e}",
                config.name,
                path.display()
            )
        })
    };
    let identity = match (&config.ssl_cert, &config.ssl_key) {
        (Some(cert), Some(key)) => Some((read(cert)?, read(key)?)),
        _ => None,
    };
    let trust = match &config.ssl_ca {
        _ if config.insecure_skip_verify => Trust::All,
        None => Trust::System,
        Some(authority) => Trust::Only(read(authority)?),
    };
    Ok(Tls { trust, identity })
}
