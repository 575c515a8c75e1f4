//! A stand-in for InfluxDB 2 or 3, which no package has. A real InfluxDB 1 stores its points and
//! runs its queries. The differences follow the source code of those versions.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use e2e::{Influx, Influxd, Member, http};

use super::version_3;

pub(super) const TOKEN: &str = "secret";

/// The parameters of a query.
pub(super) type Form = BTreeMap<String, String>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Version {
    Two,
    /// Before 3.7, which has replaced the code behind `/query`.
    EarlyThree,
    Three,
}

/// It has the database `telegraf`.
pub(super) struct NewerInfluxdb {
    pub(super) store: Influxd,
    address: SocketAddr,
}

impl NewerInfluxdb {
    pub(super) fn start(version: Version) -> Self {
        Self::with_observer(version, |_, _| ())
    }

    /// `observe` gets the store and the body of each response, just before that is sent.
    pub(super) fn with_observer(
        version: Version,
        observe: impl Fn(Influx, &str) + Clone + Send + 'static,
    ) -> Self {
        let store = Influxd::start();
        store.query("CREATE DATABASE telegraf");
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("bound");
        let store_address = store.http();
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let observe = observe.clone();
                std::thread::spawn(move || serve(&stream, version, store_address, observe));
            }
        });
        Self { store, address }
    }

    /// Its URL, with the token as the password.
    pub(super) fn url(&self) -> String {
        format!("http://any:{TOKEN}@{}", self.address)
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
fn serve(
    mut stream: &TcpStream,
    version: Version,
    store: SocketAddr,
    observe: impl Fn(Influx, &str),
) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name));
    let mut content = String::new();
    let length = header("content-length: ").unwrap_or("0").parse().ok()?;
    reader.take(length).read_to_string(&mut content).ok()?;
    let [method, path, _] = head.first()?.split(' ').collect::<Vec<_>>()[..] else { return None };
    let form: Form = form_urlencoded::parse(content.as_bytes()).into_owned().collect();

    let needs_token = path != "/ping" || version != Version::Two;
    let has_token = header("authorization: Token ") == Some(TOKEN)
        || header("authorization: Basic ") == Some(&BASE64_STANDARD.encode(format!("any:{TOKEN}")));
    let (status, body) = match (path, version) {
        _ if needs_token && !has_token => {
            (401, r#"{"code":"unauthorized","message":"Unauthorized"}"#.to_owned())
        }
        ("/query", Version::Two) if form.get("q")?.contains("SUBSCRIPTION") => {
            (200, r#"{"results":[{"error":"not implemented"}]}"#.to_owned())
        }
        ("/query", Version::Two) => ask(store, &form)?,
        ("/query", _) => version_3::respond(version, store, form)?,
        ("/api/v3/configure/database?format=json", Version::EarlyThree | Version::Three) => {
            (200, r#"[{"iox::database":"telegraf"}]"#.to_owned())
        }
        _ => {
            let answer = http::request(store, method, path, &[], content.as_bytes()).ok()?;
            (answer.status, answer.text())
        }
    };
    observe(Influx(store), &body);

    let number = match version {
        Version::Two => "v2.9.1",
        Version::EarlyThree => "3.6.0",
        Version::Three => "3.10.1",
    };
    let response = format!(
        "HTTP/1.1 {status} Test\r\nX-Influxdb-Version: {number}\r\nConnection: close\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(response.as_bytes()).ok()
}

/// Queries the store. Returns the status and the body, or `None` if it is down.
pub(super) fn ask(store: SocketAddr, form: &Form) -> Option<(u16, String)> {
    let headers = [("Content-Type", "application/x-www-form-urlencoded")];
    let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
    let answer = http::request(store, "POST", "/query", &headers, form.as_bytes()).ok()?;
    // InfluxDB 1 cannot store unsigned fields, so its integers stand for them.
    Some((answer.status, answer.text().replace("\"integer\"", "\"unsigned\"")))
}
