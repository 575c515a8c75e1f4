//! A `kapacitord` process with its own host, data directory and configuration.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use rustix::process::Signal;
use serde_json::{Value as Json, json};
use tempfile::TempDir;

use crate::host;
use crate::http::{self, Answer};
use crate::lab::{self, Host};
use crate::process::Process;
use crate::program::{self, Said};
use crate::wait::until;

/// The key of [`Member::set_shared_key`].
const KEY: &str = "BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc=";

/// A member that can be killed and restarted with the same data.
#[derive(Debug)]
pub struct Member {
    // Dropped first, because its log is in the directory.
    process: Option<Process>,
    host: Host,
    ports: Ports,
    program: PathBuf,
    directory: TempDir,
    data_dir: PathBuf,
    pidfile: PathBuf,
    /// Section header ("" for the top, `[alert]`, `[[influxdb]]`), then key, then TOML value.
    sections: BTreeMap<String, BTreeMap<String, String>>,
    /// Environment of the next start.
    environment: BTreeMap<String, String>,
    /// True for a build that crashes at the step set by [`Member::arm`].
    faulty: bool,
    works_in_directory: bool,
}

#[derive(Debug)]
struct Ports {
    http: u16,
    rpc: u16,
    gossip: u16,
}

impl Member {
    /// Starts a member of [`Member::prepare`].
    pub fn start() -> Self {
        let mut member = Self::prepare();
        member.run();
        member
    }

    /// Prepares a member on a host of its own, without starting it. It has no InfluxDB.
    pub fn prepare() -> Self {
        Self::prepare_on(Host { address: host::fresh(), namespace: None })
    }

    /// [`Member::prepare`] on a host of a lab.
    pub fn prepare_on(host: Host) -> Self {
        Self::new(host, Ports { http: 9092, rpc: 9091, gossip: 9090 })
    }

    /// [`Member::prepare`] on free ports of 127.0.0.1, which every system has.
    pub fn prepare_on_localhost() -> Self {
        let [http, rpc, gossip] = std::array::from_fn(|_| host::free_port());
        let host = Host { address: Ipv4Addr::LOCALHOST, namespace: None };
        Self::new(host, Ports { http, rpc, gossip })
    }

    fn new(host: Host, ports: Ports) -> Self {
        let directory = tempfile::Builder::new().prefix("member-").tempdir().expect("a directory");
        let mut member = Self {
            process: None,
            host,
            ports,
            program: program::need("kapacitord"),
            data_dir: directory.path().join("data"),
            pidfile: directory.path().join("pid"),
            directory,
            sections: BTreeMap::new(),
            environment: BTreeMap::new(),
            faulty: false,
            works_in_directory: false,
        };
        for (section, key, value) in [
            ("", "hostname", member.host().to_string()),
            ("", "data_dir", member.data_dir.display().to_string()),
            ("[http]", "bind-address", member.http().to_string()),
            ("[rpc]", "bind-address", member.rpc().to_string()),
            ("[cluster]", "bind-address", member.gossip().to_string()),
        ] {
            member.set(section, key, &format!("{value:?}"));
        }
        // The default address, localhost:8086, may be that of the developer's own InfluxDB.
        member.set("[[influxdb]]", "enabled", "false");
        member
    }

    /// Gives the member the same key as all others that call this, so that they need no invitation.
    pub fn set_shared_key(&mut self) -> &mut Self {
        self.set("[cluster]", "keys", &format!("[{KEY:?}]"))
    }

    /// Sets an option for the next start: section header, key, value as TOML.
    pub fn set(&mut self, section: &str, key: &str, value: &str) -> &mut Self {
        let section = self.sections.entry(section.to_owned()).or_default();
        section.insert(key.to_owned(), value.to_owned());
        self
    }

    /// Uses a build with debug assertions, which has fault points, from the next start.
    pub fn set_faulty(&mut self) -> &mut Self {
        self.program = program::need_debug("kapacitord");
        self.faulty = true;
        self
    }

    /// Makes relative paths lead into the member's own directory, from the next start.
    pub fn work_in_directory(&mut self) -> &mut Self {
        self.works_in_directory = true;
        self
    }

    /// Sets the `kapacitord` for the next start.
    pub fn set_program(&mut self, program: &Path) -> &mut Self {
        program.clone_into(&mut self.program);
        self
    }

    /// Makes the member crash, panic or hang at this step (see [`Member::set_faulty`]; the steps
    /// are in the daemon's `fault_injection.rs`).
    pub fn arm(&self, step: &str) {
        // Rename the file into place, so that the member never reads a partial step name.
        let file = self.fault_file();
        let new = self.directory.path().join("fault.new");
        std::fs::write(&new, step).and_then(|()| std::fs::rename(&new, file)).expect("written");
    }

    /// Undoes [`Member::arm`].
    pub fn disarm(&self) {
        if let Err(e) = std::fs::remove_file(self.fault_file()) {
            assert_eq!(e.kind(), io::ErrorKind::NotFound, "the fault file can be removed");
        }
    }

    fn fault_file(&self) -> PathBuf {
        self.directory.path().join("fault")
    }

    /// Sets an environment variable for the next start only.
    pub fn set_variable(&mut self, name: &str, value: &str) -> &mut Self {
        self.environment.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Moves the data directory.
    pub fn set_data_dir(&mut self, dir: &Path) -> &mut Self {
        dir.clone_into(&mut self.data_dir);
        self.set("", "data_dir", &format!("{:?}", dir.display().to_string()))
    }

    /// The file of `-pidfile`.
    pub fn pidfile(&self) -> &Path {
        &self.pidfile
    }

    /// Moves the file of `-pidfile`.
    pub fn set_pidfile(&mut self, file: &Path) {
        file.clone_into(&mut self.pidfile);
    }

    /// Starts the process and waits until its API responds.
    pub fn run(&mut self) {
        self.spawn();
        self.wait_until_it_serves();
    }

    /// Starts the process.
    pub fn spawn(&mut self) {
        self.spawn_with(&self.write_config());
    }

    /// Starts the process with this file instead of the options that were set.
    pub fn spawn_with(&mut self, config: &Path) {
        let mut command = program::clean(&self.program);
        command.arg("-config").arg(config).arg("-pidfile").arg(&self.pidfile);
        if self.faulty {
            command.env("KAPACITOR_FAULT_POINT", self.fault_file());
        }
        command.envs(std::mem::take(&mut self.environment));
        if self.works_in_directory {
            command.current_dir(self.directory.path());
        }
        let name = format!("kapacitord {}", self.host());
        let log = self.log_file();
        let process = lab::within(&self.host, || Process::start(command, &name, &log));
        self.process = Some(process.expect("kapacitord can be started"));
    }

    /// Waits until the API responds. Panics if the process exits instead.
    pub fn wait_until_it_serves(&mut self) {
        until("the API responds", || {
            if let Some(status) = self.process().ended() {
                panic!("kapacitord exited during its start: {status}");
            }
            self.get("/kapacitor/v1/live").map(|_| ())
        });
    }

    /// Runs a member that is expected to exit by itself. Returns its status and log.
    pub fn run_to_its_end(&mut self) -> (ExitStatus, String) {
        self.spawn();
        let status = self.process().wait();
        self.process = None;
        (status, self.log())
    }

    /// Sends SIGKILL, if the member is running.
    pub fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill();
        }
    }

    /// Sends SIGTERM and waits for the exit.
    pub fn stop(&mut self) -> ExitStatus {
        self.process().signal(Signal::TERM);
        let status = self.process().wait();
        self.process = None;
        status
    }

    pub fn signal(&mut self, signal: Signal) {
        self.process().signal(signal);
    }

    pub fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("the member was started")
    }

    /// Its loopback address.
    pub fn host(&self) -> Ipv4Addr {
        self.host.address
    }

    pub fn http(&self) -> SocketAddr {
        (self.host(), self.ports.http).into()
    }

    pub fn rpc(&self) -> SocketAddr {
        (self.host(), self.ports.rpc).into()
    }

    pub fn gossip(&self) -> SocketAddr {
        (self.host(), self.ports.gossip).into()
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.http())
    }

    /// The directory that holds all files of this member.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub fn data_dir(&self) -> PathBuf {
        self.data_dir.clone()
    }

    pub fn config(&self) -> PathBuf {
        self.directory.path().join("kapacitor.conf")
    }

    /// The log of all its runs.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(self.log_file()).unwrap_or_default()).into_owned()
    }

    /// Waits until the log has this text. A thread writes the log, so it lags a little.
    pub fn wait_for_log(&self, text: &str) {
        until(&format!("the log has {text:?}"), || {
            self.log().contains(text).then_some(()).ok_or("no such line")
        });
    }

    fn log_file(&self) -> PathBuf {
        self.directory.path().join("log")
    }

    /// Writes the configuration and returns its path.
    pub fn write_config(&self) -> PathBuf {
        let mut text = String::new();
        for (section, keys) in &self.sections {
            let _ = writeln!(text, "{section}");
            for (key, value) in keys {
                let _ = writeln!(text, "{key} = {value}");
            }
        }
        std::fs::write(self.config(), text).expect("the directory is writable");
        self.config()
    }

    /// Sends a request with the member's admin token. Returns the response, whatever its status.
    pub fn ask(&self, method: &str, path: &str, body: &[u8]) -> io::Result<Answer> {
        ask_as_admin(self.http(), &self.data_dir(), method, path, body)
    }

    /// Sends a request that must succeed.
    pub fn get(&self, path: &str) -> Result<Answer, String> {
        self.ask("GET", path, b"").map_err(|e| e.to_string())?.success()
    }

    /// Gets JSON from a path below `/kapacitor/v1`.
    pub fn json(&self, path: &str) -> Result<Json, String> {
        Ok(self.get(&format!("/kapacitor/v1{path}"))?.json())
    }

    /// Sends JSON to a path below `/kapacitor/v1`.
    pub fn send(&self, method: &str, path: &str, body: &Json) -> Result<Answer, String> {
        let path = format!("/kapacitor/v1{path}");
        let answer = self.ask(method, &path, body.to_string().as_bytes());
        answer.map_err(|e| e.to_string())?.success()
    }

    /// Defines an enabled stream task on `telegraf.autogen`.
    pub fn define(&self, id: &str, script: &str) {
        self.define_of("stream", id, script);
    }

    /// Defines an enabled task of this type on `telegraf.autogen`.
    pub fn define_of(&self, kind: &str, id: &str, script: &str) {
        let task = json!({
            "id": id, "type": kind, "status": "enabled", "script": script,
            "dbrps": [{"db": "telegraf", "rp": "autogen"}],
        });
        let answer = self.send("POST", "/tasks", &task).expect("the task is accepted");
        // A task with an error is accepted, too, so check that it runs.
        let task = answer.json();
        assert!(task["error"] == "" || task["executing"] == true, "the task does not run: {task}");
    }

    /// Defines a topic handler of kind `post`.
    pub fn define_post_handler(&self, topic: &str, id: &str, url: &str) -> Result<Answer, String> {
        let handler = json!({"id": id, "kind": "post", "options": {"url": url}});
        self.send("POST", &format!("/alerts/topics/{topic}/handlers"), &handler)
    }

    /// Ids of the handlers of a topic.
    pub fn handlers(&self, topic: &str) -> Result<Vec<String>, String> {
        let list = self.json(&format!("/alerts/topics/{topic}/handlers"))?;
        let ids = list["handlers"].as_array().into_iter().flatten();
        Ok(ids.map(|h| h["id"].as_str().unwrap_or("?").to_owned()).collect())
    }

    /// Events of a topic: (id, level), by id.
    pub fn events(&self, topic: &str) -> Result<BTreeMap<String, String>, String> {
        let list = self.json(&format!("/alerts/topics/{topic}/events"))?;
        let text = |json: &Json| json.as_str().unwrap_or("?").to_owned();
        let events = list["events"].as_array().into_iter().flatten();
        Ok(events.map(|e| (text(&e["id"]), text(&e["state"]["level"]))).collect())
    }

    /// Writes line protocol to `telegraf.autogen`.
    pub fn write(&self, lines: &str) -> Result<Answer, String> {
        let path = "/kapacitor/v1/write?db=telegraf&rp=autogen";
        self.ask("POST", path, lines.as_bytes()).map_err(|e| e.to_string())?.success()
    }

    /// Writes points as a subscription of InfluxDB does, so that members compare them. Apart from
    /// InfluxDB, only an admin may do that.
    pub fn write_as_subscription(&self, lines: &str) -> Result<Answer, String> {
        let path = "/subscription/write?db=telegraf&rp=autogen";
        self.ask("POST", path, lines.as_bytes()).map_err(|e| e.to_string())?.success()
    }

    /// The content of `admin.token`.
    pub fn token(&self) -> String {
        let token = std::fs::read_to_string(self.data_dir.join("admin.token"));
        token.expect("admin.token is written").trim().to_owned()
    }

    /// Its Member ID.
    pub fn id(&self) -> String {
        std::fs::read_to_string(self.data_dir().join("server.id")).expect("server.id is written")
    }

    /// `/cluster` as this member sees it.
    pub fn cluster(&self) -> Result<Json, String> {
        self.json("/cluster")
    }

    /// RPC address and status of all members, as this one sees them.
    pub fn roster(&self) -> Result<BTreeMap<String, String>, String> {
        let cluster = self.cluster()?;
        let text = |json: &Json| json.as_str().unwrap_or("?").to_owned();
        let members = cluster["members"].as_array().into_iter().flatten();
        Ok(members.map(|m| (text(&m["rpc-address"]), text(&m["status"]))).collect())
    }

    /// Runs `kapacitorctl WORDS…` against this member, with its configuration if the command reads
    /// one.
    pub fn ctl(&self, words: &[&str]) -> Said {
        let url = self.url();
        let config = self.config().display().to_string();
        let mut all = vec!["-url", url.as_str()];
        all.extend(words);
        let mut environment = vec![("KAPACITOR_CONFIG_PATH", config.as_str())];
        // kapacitorctl does not look up the token of another host, so pass it as an administrator
        // would.
        let token = std::fs::read_to_string(self.data_dir().join("admin.token"));
        if self.host.namespace.is_some()
            && let Ok(token) = &token
        {
            environment.push(("KAPACITOR_ADMIN_TOKEN", token.trim()));
        }
        program::run_with("kapacitorctl", &all, &environment)
    }

    /// Runs `kapacitor WORDS…` against this member, with its configuration if the command reads
    /// one.
    pub fn cli(&self, words: &[&str]) -> Said {
        let url = self.url();
        let config = self.config().display().to_string();
        let environment = [("KAPACITOR_URL", &*url), ("KAPACITOR_CONFIG_PATH", &*config)];
        program::run_with("kapacitor", words, &environment)
    }

    /// Value of a metric without labels, or of the series whose text starts with `name`.
    pub fn metric(&self, name: &str) -> Result<f64, String> {
        let text = self.get("/metrics")?.text();
        let line = text.lines().find(|l| l.starts_with(name) && !l.starts_with('#'));
        let value = line.and_then(|l| l.rsplit(' ').next()).and_then(|v| v.parse().ok());
        value.ok_or_else(|| format!("no metric {name}"))
    }
}

/// Sends a request with the token in a member's data directory.
pub(crate) fn ask_as_admin(
    to: SocketAddr,
    data_dir: &Path,
    method: &str,
    path: &str,
    body: &[u8],
) -> io::Result<Answer> {
    let token = std::fs::read_to_string(data_dir.join("admin.token"))?;
    let login = format!("Bearer {}", token.trim());
    http::request(to, method, path, &[("Authorization", &login)], body)
}
