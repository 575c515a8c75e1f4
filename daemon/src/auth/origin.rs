//! Protects against requests from web pages. Any page can make a browser send requests to a member, and
//! the browser names the page in `Origin`. Programs send no `Origin`, and are not affected.
//!
//! A page from the member's own address may do everything. The address must be an IP address or a name
//! of the member: an attacker can point another name here for a while (DNS rebinding).

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderValue, Method};

use crate::config::Config;

pub(crate) struct Origins {
    /// `[http] allowed-origins`
    allowed: Vec<String>,
    names: Vec<String>,
}

impl Origins {
    pub(crate) fn new(config: &Config) -> Self {
        let advertised = config.http.advertise.host.iter().cloned();
        let names = ["localhost".to_owned(), config.hostname.clone()].into_iter().chain(advertised);
        Self { allowed: config.http.allowed_origins.clone(), names: names.collect() }
    }

    /// True if the origin is in `allowed-origins`.
    pub(crate) fn allows(&self, origin: &HeaderValue) -> bool {
        self.allowed
            .iter()
            .any(|allowed| allowed.as_bytes().eq_ignore_ascii_case(origin.as_bytes()))
    }

    /// True if the page may send this request. `host` is the request's `Host` header.
    pub(crate) fn may(&self, origin: &HeaderValue, method: &Method, host: &str) -> bool {
        let changes = !matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS);
        let of = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
        let is_own =
            || of.is_some_and(|(_, of)| of.eq_ignore_ascii_case(host)) && self.is_ours(host);
        !changes || self.allows(origin) || is_own()
    }

    /// True if no page from this address may change anything.
    pub(crate) fn refuses_pages_of(&self, host: &str) -> bool {
        self.allowed.is_empty() && !self.is_ours(host)
    }

    fn is_ours(&self, host: &str) -> bool {
        let Ok(host) = host.parse::<Authority>() else { return false };
        let name = host.host().trim_matches(['[', ']']);
        name.parse::<IpAddr>().is_ok()
            || self.names.iter().any(|own| own.eq_ignore_ascii_case(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_of_strangers_may_change_nothing() {
        let origins = Origins {
            allowed: vec!["https://panel.example".to_owned()],
            names: vec!["localhost".to_owned(), "host-a".to_owned()],
        };
        for (origin, host, may) in [
            ("http://evil.example", "127.0.0.1:9092", false),
            ("http://evil.example:9092", "evil.example:9092", false),
            ("http://127.0.0.1:9092", "127.0.0.1:9092", true),
            ("http://127.0.0.1:8080", "127.0.0.1:9092", false),
            ("http://[::1]:9092", "[::1]:9092", true),
            ("http://localhost:9092", "localhost:9092", true),
            ("https://Host-A", "host-a", true),
            ("https://panel.example", "host-a:9092", true),
            ("http://panel.example", "host-a:9092", false),
            ("null", "host-a:9092", false),
            ("", "", false),
        ] {
            let value = HeaderValue::from_str(origin).expect("a header");
            assert_eq!(origins.may(&value, &Method::POST, host), may, "{origin} at {host}");
            assert!(
                origins.may(&value, &Method::GET, host),
                "browsers hide the response from the page"
            );
        }
    }
}
