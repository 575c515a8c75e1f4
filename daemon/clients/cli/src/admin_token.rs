//! Finds the admin token, and decides which members may receive it.
//!
//! `KAPACITOR_ADMIN_TOKEN` is sent to any member. If it is not set, the token of the local daemon
//! is read from the data directory in its configuration, and is sent only to this host. The
//! configuration also has the daemon's address.

use std::fs;
use std::net::{ToSocketAddrs as _, UdpSocket};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use client::{Address, Client};

use crate::command::{Call, Failure};
use crate::environment::Environment;
use crate::file;

const DEFAULT_DATA_DIR: &str = "/var/lib/kapacitor";
const TOKEN_FILE: &str = "admin.token";
/// How long [`wait_for_first_start`] waits for the token.
const FIRST_START: Duration = Duration::from_secs(2);

/// Maximum size of a configuration or token file, in bytes.
const FILE_LIMIT: u64 = 4 << 20;

/// Adds a token to the client. The local token is not sent if the URL has credentials.
pub(crate) fn log_in(call: &Call, client: Client) -> Result<Client, Failure> {
    let token = from_variable(&call.environment)?;
    if token.is_some() || client.has_login() {
        return Ok(client.with_token(token));
    }
    Ok(match local_token(call.value("config"), &call.environment, client.address()) {
        Ok(token) => client.with_token(Some(token)),
        Err(why) => client.with_login_hint(format!("No token was sent: {why}")),
    })
}

pub(crate) fn from_variable(environment: &Environment) -> Result<Option<String>, Failure> {
    let Some(text) = environment.var("KAPACITOR_ADMIN_TOKEN") else { return Ok(None) };
    parse(text)
        .map(Some)
        .ok_or_else(|| Failure::usage("KAPACITOR_ADMIN_TOKEN is not a valid token"))
}

/// Returns the local daemon's token if it is safe to send to `to`, and otherwise the reason.
fn local_token(
    config: Option<&str>,
    environment: &Environment,
    to: &Address,
) -> Result<String, String> {
    if !is_this_host(to) {
        return Err(format!(
            "{to} is not this host. Set KAPACITOR_ADMIN_TOKEN, or use -url http://USER:PASSWORD@HOST:PORT"
        ));
    }
    let path = data_dir(config, environment)?.join(TOKEN_FILE);
    if config.or_else(|| environment.var("KAPACITOR_CONFIG_PATH")).is_some() {
        wait_for_first_start(&path);
    }
    let name = path.display();
    if let Ok(metadata) = fs::metadata(&path)
        && let Some(uid) = other_listener(to.port(), metadata.uid(), &tcp_sockets())
    {
        return Err(format!(
            "{to} belongs to another user (uid {uid}), not to the owner of {name}"
        ));
    }
    let hint = "run as the same user as kapacitord, pass its configuration file with -config, or \
                set KAPACITOR_ADMIN_TOKEN";
    let text = file::read_lossy(&path).map_err(|why| format!("{why} ({hint})"))?;
    parse(&text).ok_or_else(|| {
        format!(
            "{name} does not contain a valid token: remove the file, and restart the member to \
             generate a new one"
        )
    })
}

/// A member creates its token at its first start, which a script may have begun just before this
/// command.
fn wait_for_first_start(token: &Path) {
    let deadline = Instant::now() + FIRST_START;
    while matches!(token.try_exists(), Ok(false)) && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// The URL of the local daemon's API, if its configuration has an `[http]` section.
pub(crate) fn local_url(config: Option<&str>, environment: &Environment) -> Option<String> {
    let table = read_config(config, environment).ok()??;
    let http = table.get("http")?.as_table()?;
    let bind = http.get("bind-address").map_or(Some(":9092"), toml::Value::as_str)?;
    let (host, port) = bind.rsplit_once(':')?;
    let host = if ["", "0.0.0.0", "[::]"].contains(&host) { "localhost" } else { host };
    let is_https = http.get("https-enabled").and_then(toml::Value::as_bool) == Some(true);
    Some(format!("{}://{host}:{port}", if is_https { "https" } else { "http" }))
}

fn data_dir(config: Option<&str>, environment: &Environment) -> Result<PathBuf, String> {
    if let Some(dir) = environment.var("KAPACITOR_DATA_DIR") {
        return Ok(dir.into());
    }
    let Some(table) = read_config(config, environment)? else {
        return Ok(environment.home().unwrap_or_else(|| DEFAULT_DATA_DIR.into()));
    };
    let dir = table.get("data_dir").map_or(Some(DEFAULT_DATA_DIR), toml::Value::as_str);
    Ok(dir.ok_or("data_dir in the configuration is not a string")?.into())
}

/// The local daemon's configuration. `None` if it runs without a file.
fn read_config(
    flag: Option<&str>,
    environment: &Environment,
) -> Result<Option<toml::Table>, String> {
    let has_content = |path: &&PathBuf| {
        fs::metadata(path).is_ok_and(|metadata| metadata.is_file() && metadata.len() > 0)
    };
    let path = match flag.or_else(|| environment.var("KAPACITOR_CONFIG_PATH")) {
        Some("/dev/null") => None,
        Some(named) => Some(PathBuf::from(named)),
        None => environment.config_places.iter().find(has_content).cloned(),
    };
    let Some(path) = path else { return Ok(None) };
    let invalid =
        |e: toml::de::Error| format!("{} is not valid TOML: {}", path.display(), e.message());
    file::read_at_most(&path, FILE_LIMIT)?.parse().map(Some).map_err(invalid)
}

/// A token must be valid in an HTTP header.
fn parse(text: &str) -> Option<String> {
    let token = text.trim();
    (!token.is_empty() && token.bytes().all(|b| b.is_ascii_graphic())).then(|| token.to_owned())
}

/// Linux's table of TCP sockets. Empty on other systems.
fn tcp_sockets() -> String {
    ["/proc/net/tcp", "/proc/net/tcp6"]
        .map(|file| fs::read_to_string(file).unwrap_or_default())
        .concat()
}

/// Returns the uid of a user other than `owner` and root who listens on the port. While the daemon
/// is down, any local user can take its port.
fn other_listener(port: u16, owner: u32, sockets: &str) -> Option<u32> {
    const LISTEN: &str = "0A";
    sockets.lines().find_map(|line| {
        // Columns: number, local address, remote address, state, queues, timer, retransmits, uid.
        let mut fields = line.split_whitespace().skip(1);
        let (_, at) = fields.next()?.rsplit_once(':')?;
        let listens = fields.nth(1)? == LISTEN && u16::from_str_radix(at, 16) == Ok(port);
        let user = fields.nth(3)?.parse().ok()?;
        (listens && user != owner && user != 0).then_some(user)
    })
}

/// True if the name resolves only to addresses of this host. Only those can be bound.
fn is_this_host(address: &Address) -> bool {
    let Ok(mut all) = (address.host(), address.port()).to_socket_addrs() else { return false };
    all.len() > 0 && all.all(|resolved| UdpSocket::bind((resolved.ip(), 0)).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::tz::TimeZone;

    fn environment(vars: &[(&str, &str)], places: &[PathBuf]) -> Environment {
        let vars = vars.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        Environment { vars, zone: TimeZone::UTC, config_places: places.to_vec(), commit: None }
    }

    #[test]
    fn the_data_directory_is_found_as_the_daemon_finds_it() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = |name: &str, text: &str| {
            let path = dir.path().join(name);
            fs::write(&path, text).expect("written");
            path
        };
        let first = file("first.conf", "data_dir = \"/first\"\n[http]\nbind-address = \":1\"\n");
        let second = file("second.conf", "hostname = \"h\"\n[cluster]\ndata_dir = \"/no\"\n");
        let first_name = first.to_string_lossy().into_owned();
        let empty = file("empty.conf", "");
        let places = [empty.clone(), second.clone()];
        for (config, vars, places, expect) in [
            (Some(&*first_name), &[("KAPACITOR_DATA_DIR", "/env")][..], &places[..], "/env"),
            (Some(&*first_name), &[("KAPACITOR_CONFIG_PATH", "/none")], &places, "/first"),
            (None, &[("KAPACITOR_CONFIG_PATH", &*first_name)], &places, "/first"),
            (None, &[("HOME", "/home/ann")], &places, "/var/lib/kapacitor"),
            (None, &[("HOME", "/home/ann")], &[empty], "/home/ann/.kapacitor"),
            (Some("/dev/null"), &[("HOME", "/home/ann")], &places, "/home/ann/.kapacitor"),
            (None, &[("HOME", "")], &[], "/var/lib/kapacitor"),
        ] {
            assert_eq!(data_dir(config, &environment(vars, places)), Ok(expect.into()));
        }
        let broken = file("broken.conf", "data_dir = [");
        let error = data_dir(broken.to_str(), &environment(&[], &[])).expect_err("broken");
        assert!(error.contains("broken.conf is not valid TOML"), "{error}");
    }

    #[test]
    fn the_url_comes_from_the_daemons_configuration() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        for (text, expect) in [
            ("hostname = \"h\"", None),
            ("[http]\nbind-address = \":9093\"", Some("http://localhost:9093")),
            ("[http]\nbind-address = \"[::]:9092\"", Some("http://localhost:9092")),
            ("[http]\nbind-address = \"10.0.0.1:1\"", Some("http://10.0.0.1:1")),
            ("[http]\nhttps-enabled = true", Some("https://localhost:9092")),
            ("[http", None),
        ] {
            fs::write(file.path(), text).expect("written");
            assert_eq!(local_url(file.path().to_str(), &environment(&[], &[])).as_deref(), expect);
        }
    }

    #[test]
    fn the_token_of_this_host_is_sent_to_this_host_only() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().to_string_lossy().into_owned();
        let environment = environment(&[("KAPACITOR_DATA_DIR", &path)], &[]);
        let token_for = |url: &str| {
            let (address, _) = Address::parse(url).expect("valid");
            local_token(None, &environment, &address)
        };
        let missing = token_for("http://127.0.0.1:9092").expect_err("no file");
        assert!(missing.contains("admin.token") && missing.contains("-config"), "{missing}");
        fs::write(dir.path().join(TOKEN_FILE), "sesame\n").expect("written");
        assert_eq!(token_for("http://127.0.0.1:9092"), Ok("sesame".to_owned()));
        let foreign = token_for("http://192.0.2.1:9092").expect_err("another host");
        assert!(foreign.contains("not this host"), "{foreign}");
        for content in [&b" \n"[..], b"ses\xffame", &[0; 44]] {
            fs::write(dir.path().join(TOKEN_FILE), content).expect("written");
            let damaged = token_for("http://127.0.0.1:9092").expect_err("damaged");
            assert!(
                damaged.contains("admin.token does not contain a valid token: remove"),
                "{damaged}"
            );
        }
    }

    #[test]
    fn a_program_of_another_user_at_the_daemons_port_is_noticed() {
        let sockets = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n   \
             0: 0100007F:2384 00000000:0000 0A 00000000:00000000 00:00000000 00000000  1000        0 1 1 0 100 0 0 10 0\n   \
             1: 0100007F:2385 0100007F:2384 01 00000000:00000000 00:00000000 00000000  1000        0 1 1 0 100 0 0 10 0\n";
        for (port, owner, stranger) in
            [(0x2384, 999, Some(1000)), (0x2384, 1000, None), (0x2385, 999, None), (1, 999, None)]
        {
            assert_eq!(other_listener(port, owner, sockets), stranger, "{port:x} {owner}");
        }
    }

    /// Only Linux lists the owners of sockets.
    #[test]
    #[cfg(target_os = "linux")]
    fn the_owner_of_a_real_port_is_found() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        let port = listener.local_addr().expect("bound").port();
        let dir = tempfile::tempdir().expect("a directory");
        let me = fs::metadata(dir.path()).expect("there").uid();
        assert_eq!(other_listener(port, me, &tcp_sockets()), None);
        assert!(me == 0 || other_listener(port, me + 1, &tcp_sockets()) == Some(me));
    }
}
