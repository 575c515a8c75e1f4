//! An in-process member with a temporary directory, free ports, and shorthands for tests.
//!
//! It has the default options, apart from addresses and paths. A test that is about an option sets
//! that option itself.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use kapacitord::start::{Handle, start};
use platform::config::{Environment, Flags, load};
use platform::system::logging::{self, Level, Log};
use serde_json::{Value as Json, json};
use tempfile::TempDir;

use crate::http_client::{Answer, request};
use crate::wait::{same, until};

/// A script whose points are served at `/tasks/ID/out`.
pub(crate) const MIRROR: &str =
    "stream\n    |from()\n        .measurement('cpu')\n    |httpOut('out')\n";

/// A script that raises an event of topic `cpu` per point: CRITICAL above 90, WARNING above 50.
pub(crate) const ALERT: &str = r#"
stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |alert()
        .id('{{ index .Tags "host" }}')
        .message('{{ .ID }} is {{ .Level }}')
        .warn(lambda: "value" > 50.0)
        .crit(lambda: "value" > 90.0)
        .topic('cpu')
"#;

/// A section header, a key, and a value as TOML.
pub(crate) type Setting<'a> = (&'a str, &'a str, &'a str);

/// The cluster key of [`WITH_KEY`].
pub(crate) const KEY: [u8; 32] = [7; 32];

/// Members with this setting are added without an invitation, and a test can call their RPC port.
pub(crate) const WITH_KEY: Setting =
    ("[cluster]", "keys", "['BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc=']");

/// Gives callers without a login all permissions that they can have.
pub(crate) const OPEN: Setting = ("[auth]", "anonymous", "['all']");

/// The sections that have the addresses of a member.
pub(crate) const LISTENERS: [&str; 3] = ["[cluster]", "[rpc]", "[http]"];

/// A member that may run, stop, and run again with the same data.
pub(crate) struct Daemon {
    directory: TempDir,
    /// Section header, then key, then TOML value.
    sections: BTreeMap<String, BTreeMap<String, String>>,
    /// The command line of the next start, without `-config`.
    pub(crate) flags: Flags,
    running: Option<(Handle, Log)>,
}

impl Daemon {
    /// A running member without InfluxDB.
    pub(crate) async fn start() -> Self {
        Self::with(&[]).await
    }

    /// A running member with further settings.
    pub(crate) async fn with(settings: &[Setting<'_>]) -> Self {
        let mut daemon = Self::prepare();
        for (section, key, value) in settings {
            daemon.set(section, key, value);
        }
        daemon.run().await;
        daemon
    }

    /// A member that does not run yet.
    pub(crate) fn prepare() -> Self {
        let directory = tempfile::Builder::new().prefix("daemon-").tempdir().expect("a directory");
        let mut daemon =
            Self { directory, sections: BTreeMap::new(), flags: Flags::default(), running: None };
        daemon.set("", "hostname", "'127.0.0.1'");
        daemon.set("", "data_dir", &quoted(&daemon.path("data")));
        daemon.set("[logging]", "file", &quoted(&daemon.path("log")));
        for section in LISTENERS {
            daemon.set(section, "bind-address", &format!("'{}'", free_address()));
        }
        // Otherwise it would subscribe to any InfluxDB that runs on this machine.
        daemon.set("[[influxdb]]", "enabled", "false");
        daemon
    }

    /// Sets an option for the next start.
    pub(crate) fn set(&mut self, section: &str, key: &str, value: &str) {
        let section = self.sections.entry(section.to_owned()).or_default();
        section.insert(key.to_owned(), value.to_owned());
    }

    pub(crate) async fn run(&mut self) {
        self.try_run().await.unwrap_or_else(|e| panic!("{e:#}"));
    }

    /// Starts the member, or returns the error.
    pub(crate) async fn try_run(&mut self) -> anyhow::Result<()> {
        let text = self.text();
        let file = self.path("kapacitor.conf");
        std::fs::write(&file, &text).expect("the directory takes files");
        let flags = Flags { config: Some(file), ..self.flags.clone() };
        let config = load(&flags, &Environment::default()).unwrap_or_else(|e| panic!("{e}"));
        let (_, log) = logging::open(&config.logging).expect("a log");
        self.running = Some((Box::pin(start(config, log.clone())).await?, log));
        Ok(())
    }

    /// Its configuration, as the next start writes it.
    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        for (section, keys) in &self.sections {
            let _ = writeln!(text, "{section}");
            for (key, value) in keys {
                let _ = writeln!(text, "{key} = {value}");
            }
        }
        text
    }

    /// Starts a second member on the same data while this one runs.
    pub(crate) async fn try_run_beside(&mut self) -> anyhow::Result<()> {
        let first = self.running.take();
        let second = self.try_run().await;
        self.running = first;
        second
    }

    /// Stops the member gracefully.
    pub(crate) async fn stop(&mut self) {
        let (handle, _) = self.running.take().expect("it runs");
        handle.stop().await;
    }

    pub(crate) async fn restart(&mut self) {
        self.stop().await;
        self.run().await;
    }

    pub(crate) fn handle(&self) -> &Handle {
        &self.running.as_ref().expect("it runs").0
    }

    pub(crate) fn log_level(&self) -> Level {
        self.running.as_ref().expect("it runs").1.level()
    }

    /// A path in its own directory.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Writes a file below its directory.
    pub(crate) fn put(&self, name: &str, content: &str) {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        std::fs::write(path, content).expect("written");
    }

    pub(crate) fn http(&self) -> SocketAddr {
        self.handle().addrs().http
    }

    pub(crate) fn rpc(&self) -> SocketAddr {
        self.handle().addrs().rpc
    }

    /// The `Authorization` of an admin, which the tools take from the data directory.
    pub(crate) fn login(&self) -> String {
        let token = std::fs::read_to_string(self.path("data/admin.token"));
        format!("Bearer {}", token.expect("made at the first start").trim())
    }

    /// An admin's request below `/kapacitor/v1`.
    pub(crate) async fn ask(&self, method: &str, path: &str, body: &str) -> Answer {
        self.ask_with(method, path, &[("Authorization", &self.login())], body.as_bytes()).await
    }

    /// A request below `/kapacitor/v1` without a login.
    pub(crate) async fn ask_anonymously(&self, method: &str, path: &str, body: &str) -> Answer {
        self.ask_with(method, path, &[], body.as_bytes()).await
    }

    /// A request below `/kapacitor/v1` with only these headers.
    pub(crate) async fn ask_with(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> Answer {
        request(self.http(), method, &format!("/kapacitor/v1{path}"), headers, body).await
    }

    /// The text at a path below `/`, as an admin sees it.
    pub(crate) async fn page(&self, path: &str) -> String {
        request(self.http(), "GET", path, &[("Authorization", &self.login())], b"").await.text()
    }

    /// Waits until the page at `path` contains `text`, and returns the page.
    pub(crate) async fn shows(&self, path: &str, text: &str) -> String {
        until(&format!("{path} shows {text}"), async || {
            let page = self.page(path).await;
            if page.contains(text) { Ok(page) } else { Err(page) }
        })
        .await
    }

    /// Gets JSON from a path below `/kapacitor/v1`, expecting status 200.
    #[track_caller]
    pub(crate) fn get(&self, path: &str) -> impl Future<Output = Json> {
        let at = std::panic::Location::caller();
        async move {
            let answer = self.ask("GET", path, "").await;
            assert_eq!(answer.status, 200, "{at}: {path}: {}", answer.text());
            answer.json()
        }
    }

    /// Sends JSON; the answer must be a success.
    pub(crate) async fn send(&self, method: &str, path: &str, body: &Json) -> Answer {
        self.ask(method, path, &body.to_string()).await.success()
    }

    /// Defines a task on `telegraf.autogen` that runs.
    pub(crate) async fn define(&self, id: &str, script: &str) -> Json {
        let task = task(id, script);
        let shown = self.send("POST", "/tasks", &task).await.json();
        assert_eq!(shown["executing"], true, "{shown}");
        shown
    }

    /// Defines a handler of a topic that appends to a file in its directory.
    pub(crate) async fn define_log_handler(&self, topic: &str, id: &str, file: &Path) {
        let spec = json!({"id": id, "kind": "log", "options": {"path": file}});
        self.send("POST", &format!("/alerts/topics/{topic}/handlers"), &spec).await;
    }

    /// Writes line protocol to `telegraf.autogen`.
    pub(crate) async fn write(&self, lines: &str) {
        let answer = self.ask_anonymously("POST", "/write?db=telegraf&rp=autogen", lines).await;
        assert_eq!(answer.status, 204, "{}", answer.text());
    }

    /// Events of a topic: (id, level), by id.
    pub(crate) async fn events(&self, topic: &str) -> BTreeMap<String, String> {
        let answer = self.ask("GET", &format!("/alerts/topics/{topic}/events"), "").await;
        let json = answer.json();
        let text = |json: &Json| json.as_str().unwrap_or("?").to_owned();
        let events = json["events"].as_array().into_iter().flatten();
        events.map(|e| (text(&e["id"]), text(&e["state"]["level"]))).collect()
    }

    /// Ids of the handlers of a topic.
    pub(crate) async fn handlers(&self, topic: &str) -> Vec<String> {
        let json = self.get(&format!("/alerts/topics/{topic}/handlers")).await;
        let handlers = json["handlers"].as_array().into_iter().flatten();
        handlers.map(|h| h["id"].as_str().unwrap_or("?").to_owned()).collect()
    }

    /// Ids of the tasks.
    pub(crate) async fn tasks(&self) -> Vec<String> {
        let json = self.get("/tasks?fields=id").await;
        let tasks = json["tasks"].as_array().into_iter().flatten();
        tasks.map(|t| t["id"].as_str().unwrap_or("?").to_owned()).collect()
    }
}

/// An address that is free for TCP and UDP, and that no other test of this process gets.
///
/// The port is below those that systems assign themselves, so it stays free while its member is
/// stopped. Each process begins at another port.
pub(crate) fn free_address() -> SocketAddr {
    const FIRST_PORT: u32 = 10_000;
    const PORTS: u32 = 22_000;
    const PORTS_PER_PROCESS: u32 = 2_000;
    static TRIED: AtomicU32 = AtomicU32::new(0);

    let start = std::process::id() % (PORTS / PORTS_PER_PROCESS) * PORTS_PER_PROCESS;
    loop {
        let tried = TRIED.fetch_add(1, Ordering::Relaxed);
        assert!(tried < PORTS, "no port is free");
        let port = FIRST_PORT + (start + tried) % PORTS;
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port as u16));
        if TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok() {
            return address;
        }
    }
}

/// A path as a value of the configuration.
pub(crate) fn quoted(path: &Path) -> String {
    format!("\"{}\"", path.display())
}

/// An enabled task on `telegraf.autogen`, as a request.
pub(crate) fn task(id: &str, script: &str) -> Json {
    json!({
        "id": id, "type": "stream", "status": "enabled", "script": script,
        "dbrps": [{"db": "telegraf", "rp": "autogen"}],
    })
}

/// The alerts in a file that a `log` handler writes: (id, level), in order.
pub(crate) fn alerts_in(file: &Path) -> Vec<(String, String)> {
    let text = std::fs::read_to_string(file).unwrap_or_default();
    // The last line may be incomplete.
    let written = text.rfind('\n').map_or("", |end| &text[..end]);
    written
        .lines()
        .map(|line| {
            let alert: Json = serde_json::from_str(line).expect("a line of JSON");
            let text = |name: &str| alert[name].as_str().unwrap_or("?").to_owned();
            (text("id"), text("level"))
        })
        .collect()
}

/// The value of a series.
pub(crate) async fn metric(member: &Daemon, series: &str) -> u64 {
    let text = member.page("/metrics").await;
    let line = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    line.unwrap_or_else(|| panic!("no {series}")).parse().expect("a whole number")
}

/// Waits until a member has no pending events.
pub(crate) async fn holds_nothing(member: &Daemon) {
    until("no event is pending", async || {
        same(&metric(member, "kapacitor_alert_pending").await, &0)
    })
    .await;
}
