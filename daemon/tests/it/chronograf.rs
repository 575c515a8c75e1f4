//! The requests of Chronograf 1.11.4, as read in its source. No real Chronograf takes part.
//!
//! Its server manages rules with the original's client library. All other requests come from its
//! page, through a reverse proxy. The lines of its log view need a process of their own: see
//! `e2e/tests/processes/chronograf.rs`.

mod forms;
mod rules;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};

use crate::daemon::{Daemon, quoted};
use crate::http_client::{Answer, request};
use crate::influxdb::Influx;

const USERS: &str = "- {name: chronograf, password: pw, permissions: [api, config_api, exec]}";

const ORIGIN: &str = "http://chronograf.example:8888";
const JSON: (&str, &str) = ("Content-Type", "application/json");
/// What a browser sends if the page names no type.
const TEXT: (&str, &str) = ("Content-Type", "text/plain;charset=UTF-8");
/// The page adds this to all requests that change something, since 1.11.1.
const SCRIPTED: (&str, &str) = ("X-Requested-With", "XMLHttpRequest");

/// A member on which only Chronograf's user may do more than write points. Not started yet.
async fn prepare() -> Daemon {
    prepare_with(&Influx::default()).await
}

/// Each rule of the builder writes to InfluxDB, and does not start without one.
async fn prepare_with(influx: &Influx) -> Daemon {
    let urls = format!("[\"{}\"]", influx.start().await);
    let mut member = Daemon::prepare();
    member.put("users.yaml", USERS);
    let users = quoted(&member.path("users.yaml"));
    for (section, key, value) in [
        ("[auth]", "enabled", "true"),
        ("[auth]", "bcrypt-cost", "4"),
        ("[auth]", "users-file", users.as_str()),
        ("[auth]", "anonymous", "[\"write_points\"]"),
        ("[[influxdb]]", "enabled", "true"),
        ("[[influxdb]]", "disable-subscriptions", "true"),
        ("[[influxdb]]", "compression", "\"none\""),
        ("[[influxdb]]", "urls", urls.as_str()),
    ] {
        member.set(section, key, value);
    }
    member
}

/// A request with the login of the connection. `null` stands for no body.
async fn logged_in(
    member: &Daemon,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &Json,
) -> Answer {
    let login = format!("Basic {}", STANDARD.encode("chronograf:pw"));
    let mut all = vec![("Authorization", login.as_str())];
    all.extend(headers.iter().copied());
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let mut answer = request(member.http(), method, path, &all, body.as_bytes()).await;
    if answer.headers.contains_key("content-encoding") && !answer.body.is_empty() {
        let plain = std::io::read_to_string(flate2::read::GzDecoder::new(&answer.body[..]));
        answer.body = plain.expect("gzip").into_bytes();
    }
    answer
}

/// A request of Chronograf's server.
async fn from_server(member: &Daemon, method: &str, path: &str, body: &Json) -> Answer {
    let mut headers = vec![("User-Agent", "KapacitorClient"), ("Accept-Encoding", "gzip")];
    if !body.is_null() {
        headers.push(JSON);
    }
    logged_in(member, method, path, &headers, body).await
}

/// A request of Chronograf's page. The proxy passes on all headers except cookies and the browser's
/// own login.
async fn from_page(
    member: &Daemon,
    method: &str,
    path: &str,
    own: &[(&str, &str)],
    body: &Json,
) -> Answer {
    let mut headers = vec![
        ("User-Agent", "Mozilla/5.0"),
        ("Accept", "*/*"),
        ("Accept-Encoding", "gzip, deflate"),
        ("Referer", "http://chronograf.example:8888/sources/1/kapacitors/1/edit"),
        ("X-Forwarded-For", "192.0.2.1"),
    ];
    if method != "GET" {
        headers.push(("Origin", ORIGIN));
    }
    headers.extend(own.iter().copied());
    let answer = logged_in(member, method, path, &headers, body).await;
    // The page decodes JSON only if the type is not text.
    assert!(answer.headers["content-type"].starts_with("application/json"), "{path}: {answer:?}");
    answer
}

async fn page_reads(member: &Daemon, path: &str) -> Answer {
    from_page(member, "GET", path, &[], &Json::Null).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_finds_a_kapacitor_with_logs_and_without_flux_tasks() {
    let mut member = prepare().await;
    member.run().await;
    assert_eq!(page_reads(&member, "/kapacitor/v1/ping").await.status, 204);
    let ping = page_reads(&member, "/kapacitor/v1preview/ping").await.success();
    let minor = ping.headers["x-kapacitor-version"].split('.').nth(1).map(str::parse::<u32>);
    assert!(matches!(minor, Some(Ok(4..))), "the log view needs 1.4: {ping:?}");
    // After any other status, the page shows an error.
    let flux = page_reads(&member, "/kapacitor/v1/api/v2/tasks?limit=500&after=").await;
    assert_eq!((flux.status, flux.json().is_object()), (404, true));
}

/// From 1.9.4 to 1.11.0, the request of the test button looks like that of a foreign page.
#[tokio::test(flavor = "multi_thread")]
async fn the_test_button_of_older_versions_needs_https_or_an_allowed_origin() {
    let mut member = prepare().await;
    let path = "/kapacitor/v1/service-tests/talk";
    let nothing = json!({});
    member.run().await;
    // Browsers send this header only over HTTPS and to localhost.
    for (site, status) in [("same-origin", 200), ("same-site", 403), ("cross-site", 403)] {
        let headers = [TEXT, ("Sec-Fetch-Site", site)];
        let answer = from_page(&member, "POST", path, &headers, &nothing).await;
        assert_eq!(answer.status, status, "{site}");
    }
    assert_eq!(from_page(&member, "POST", path, &[TEXT], &nothing).await.status, 403);
    member.set("[http]", "allowed-origins", &format!("[{ORIGIN:?}]"));
    member.restart().await;
    assert_eq!(from_page(&member, "POST", path, &[TEXT], &nothing).await.status, 200);
}
