//! A stand-in for InfluxDB 2 or 3, which no package has. A real InfluxDB 1 stores its points and
//! runs its queries. The differences follow the source code of those versions.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};

use e2e::{Influxd, Member, http};

pub(super) const TOKEN: &str = "secret";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Version {
    Two,
    Three,
}

/// It has the database `telegraf`.
pub(super) struct NewerInfluxdb {
    pub(super) store: Influxd,
    address: SocketAddr,
}

impl NewerInfluxdb {
    pub(super) fn start(version: Version) -> Self {
        let store = Influxd::start();
        store.query("CREATE DATABASE telegraf");
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("bound");
        let store_address = store.http();
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                std::thread::spawn(move || serve(&stream, version, store_address));
            }
        });
        Self { store, address }
    }

    /// Prepares a member that logs in with this token.
    pub(super) fn member(&self, token: &str) -> Member {
        let mut member = Member::prepare();
        member.set("[[influxdb]]", "enabled", "true");
        member.set("[[influxdb]]", "urls", &format!("['http://{}']", self.address));
        member.set("[[influxdb]]", "token", &format!("{token:?}"));
        member
    }
}

/// Answers one request. It closes the connection instead if the store is down.
fn serve(mut stream: &TcpStream, version: Version, store: SocketAddr) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name));
    let mut form = String::new();
    let length = header("content-length: ").unwrap_or("0").parse().ok()?;
    reader.take(length).read_to_string(&mut form).ok()?;
    let [method, path, _] = head.first()?.split(' ').collect::<Vec<_>>()[..] else { return None };

    let needs_token = path != "/ping" || version == Version::Three;
    let is_unsupported = form.contains("SUBSCRIPTION")
        || (version == Version::Three && form.contains("KEYS+FROM+%22autogen%22."));
    let (status, body) = if needs_token && header("authorization: Token ") != Some(TOKEN) {
        (401, r#"{"code":"unauthorized","message":"Unauthorized"}"#.to_owned())
    } else if is_unsupported {
        (200, r#"{"results":[{"error":"not implemented"}]}"#.to_owned())
    } else {
        let headers = [("Content-Type", "application/x-www-form-urlencoded")];
        let answer = http::request(store, method, path, &headers, form.as_bytes()).ok()?;
        // InfluxDB 1 cannot store unsigned fields, so its integers stand for them.
        (answer.status, answer.text().replace("\"integer\"", "\"unsigned\""))
    };
    let number = if version == Version::Two { "v2.9.1" } else { "3.10.0" };
    let response = format!(
        "HTTP/1.1 {status} Test\r\nX-Influxdb-Version: {number}\r\nConnection: close\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes()).ok()
}
