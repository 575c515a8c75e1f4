//! What a request may do without a login: `[auth] anonymous`, and the rights of local clients.
//!
//! A proxy on the member's host connects from a loopback address, too. So a request is local only
//! if nothing in it, or in the configuration, suggests a proxy.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderName, Version, header};

use super::permissions::Needs;
use crate::config::Config;
use crate::config::user::{Permission, Permissions};

/// What `default` gives to local clients.
const LOCAL: [Permission; 3] = [Permission::Read, Permission::WritePoints, Permission::Silence];

/// The beginnings of the names of the headers that proxies add.
const FORWARDING_HEADERS: [&str; 9] = [
    "forwarded",
    "via",
    "x-forwarded",
    "x-original-",
    "x-real-ip",
    "x-client-ip",
    "x-envoy-",
    "true-client-ip",
    "cf-connecting-ip",
];

/// The rights that a request has without a login.
#[derive(Debug, Default)]
pub struct AnonymousRights {
    pub(super) permissions: Permissions,
    /// True if `/ping` and `/metrics` need no permission.
    pub(super) may_monitor: bool,
}

impl AnonymousRights {
    pub(super) fn meet(&self, needs: Needs) -> bool {
        needs.is_met_by(&self.permissions)
            || (self.may_monitor && matches!(needs, Needs::Ping | Needs::Metrics))
    }
}

/// Chooses the [`AnonymousRights`] of each request.
pub struct Anonymous {
    everyone: Arc<AnonymousRights>,
    /// `None` if local clients have no other rights than everyone.
    local: Option<Arc<AnonymousRights>>,
}

impl Anonymous {
    pub(super) fn new(config: &Config) -> Self {
        let auth = &config.auth;
        let rights = |more: &[Permission]| {
            let all: Vec<_> = auth.anonymous.iter().chain(more.iter().copied()).collect();
            Arc::new(AnonymousRights {
                permissions: all.into(),
                may_monitor: auth.has_default_access,
            })
        };
        let has_local = auth.has_default_access && !may_have_proxy(config);
        Self { everyone: rights(&[]), local: has_local.then(|| rights(&LOCAL)) }
    }

    /// `peer` is the other end of the connection.
    pub fn rights(&self, peer: IpAddr, head: &Parts) -> Arc<AnonymousRights> {
        self.local.as_ref().filter(|_| is_local(peer, head)).unwrap_or(&self.everyone).clone()
    }
}

fn may_have_proxy(config: &Config) -> bool {
    let is_here = |url: &str| {
        reqwest::Url::parse(url).is_ok_and(|url| url.host_str().is_some_and(is_loopback_name))
    };
    config.http.external_url.as_deref().is_some_and(|url| !is_here(url))
        || !config.auth.trusted_proxies.is_empty()
        || !config.auth.sign_on_proxies.is_empty()
}

fn is_local(peer: IpAddr, head: &Parts) -> bool {
    // Sidecar proxies connect from other loopback addresses, such as Istio's 127.0.0.6.
    let is_from_here = peer == Ipv4Addr::LOCALHOST || peer == Ipv6Addr::LOCALHOST;
    let is_forwarding =
        |name: &HeaderName| FORWARDING_HEADERS.iter().any(|start| name.as_str().starts_with(start));
    // A bare `proxy_pass` of nginx adds no header, but it uses HTTP/1.0.
    is_from_here
        && head.version >= Version::HTTP_11
        && host(head).is_some_and(|host| is_loopback_name(host.host()))
        && !head.headers.keys().any(is_forwarding)
}

/// HTTP/2 has the host in the URI.
fn host(head: &Parts) -> Option<Authority> {
    match head.headers.get(header::HOST) {
        Some(host) => Authority::try_from(host.as_bytes()).ok(),
        None => head.uri.authority().cloned(),
    }
}

fn is_loopback_name(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use axum::http::Request;

    use super::*;

    fn head(version: Version, host: &str, header: &str) -> Parts {
        let request = Request::builder().version(version).header("host", host);
        request.header(header, "x").body(()).expect("a request").into_parts().0
    }

    #[test]
    fn a_request_is_local_unless_anything_suggests_a_proxy() {
        for (peer, version, host, header, expect) in [
            ("127.0.0.1", Version::HTTP_11, "localhost:9092", "accept", true),
            ("127.0.0.1", Version::HTTP_11, "LOCALHOST", "accept", true),
            ("127.0.0.1", Version::HTTP_11, "127.3.0.1:9092", "accept", true),
            ("::1", Version::HTTP_2, "[::1]:9092", "accept", true),
            ("192.0.2.1", Version::HTTP_11, "localhost:9092", "accept", false),
            ("127.0.0.6", Version::HTTP_11, "localhost:9092", "accept", false),
            ("127.0.0.1", Version::HTTP_10, "127.0.0.1:9092", "accept", false),
            ("127.0.0.1", Version::HTTP_11, "kapacitor.example.com", "accept", false),
            ("127.0.0.1", Version::HTTP_11, "localhost.example.com", "accept", false),
            ("127.0.0.1", Version::HTTP_11, "", "accept", false),
            ("127.0.0.1", Version::HTTP_11, "localhost", "X-Forwarded-Proto", false),
            ("127.0.0.1", Version::HTTP_11, "localhost", "Forwarded", false),
            ("127.0.0.1", Version::HTTP_11, "localhost", "X-Real-IP", false),
            ("127.0.0.1", Version::HTTP_11, "localhost", "Via", false),
        ] {
            let found = is_local(peer.parse().expect("an address"), &head(version, host, header));
            assert_eq!(found, expect, "{peer} {version:?} {host} {header}");
        }
    }

    #[test]
    fn the_configuration_decides_what_local_and_remote_clients_may_do() {
        const MONITOR: &str = "Ping Metrics";
        const OPEN: &str = "Ping Metrics Read Silence WritePoints";
        for (text, local, remote) in [
            ("", OPEN, MONITOR),
            ("http.external-url = 'http://localhost:9092'", OPEN, MONITOR),
            ("http.external-url = 'http://[::1]:9092/a'", OPEN, MONITOR),
            ("http.external-url = 'https://kapacitor.example.com'", MONITOR, MONITOR),
            ("auth.trusted-proxies = ['10.0.0.1']", MONITOR, MONITOR),
            ("auth.sign-on-proxies = ['10.0.0.1']", MONITOR, MONITOR),
            ("auth.anonymous = ['read', 'write_points', 'silence']", OPEN, OPEN),
            ("auth.anonymous = ['default', 'write_points']", OPEN, "Ping Metrics WritePoints"),
            ("auth.anonymous = ['write_points']", "Ping WritePoints", "Ping WritePoints"),
            ("auth.anonymous = []", "", ""),
            ("auth.enabled = true\nhttp.auth-enabled = true", "", ""),
        ] {
            let config = crate::config::parse(Path::new("k.conf"), text).expect(text);
            let anonymous = Anonymous::new(&config);
            let allowed = |peer: [u8; 4]| {
                let head = head(Version::HTTP_11, "localhost", "accept");
                let rights = anonymous.rights(peer.into(), &head);
                let all =
                    [Needs::Ping, Needs::Metrics, Needs::Read, Needs::Silence, Needs::WritePoints];
                let met = all.into_iter().filter(|needs| rights.meet(*needs));
                met.map(|needs| format!("{needs:?}")).collect::<Vec<_>>().join(" ")
            };
            assert_eq!([[127, 0, 0, 1], [192, 0, 2, 1]].map(allowed), [local, remote], "{text}");
        }
    }
}
