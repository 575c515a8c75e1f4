//! Protects against requests from web pages. Any page can make a browser send requests to a member,
//! and the browser names the page in `Origin`. Programs send no `Origin`, and are not affected.
//!
//! Chronograf's server passes on the `Origin` of its own page. Its requests are JSON, which a
//! browser sends to another address only with permission (a preflight request). A foreign page does
//! not get that permission. Before 1.11.1, its test button sends plain text. Then only
//! `Sec-Fetch-Site` tells it from a foreign page.
//!
//! A page from the member's own address may do everything. The address must be an IP address or a
//! name of the member: an attacker can point another name here for a while (DNS rebinding).

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, Method, header};

use crate::config::Config;

pub struct Origins {
    /// `[http] allowed-origins`
    allowed: Vec<String>,
    names: Vec<String>,
}

impl Origins {
    pub fn new(config: &Config) -> Self {
        let advertised = config.http.advertise.host.iter().cloned();
        let names = ["localhost".to_owned(), config.hostname.clone()].into_iter().chain(advertised);
        Self { allowed: config.http.allowed_origins.clone(), names: names.collect() }
    }

    /// True if the origin is in `allowed-origins`.
    pub fn allows(&self, origin: &HeaderValue) -> bool {
        self.allowed
            .iter()
            .any(|allowed| allowed.as_bytes().eq_ignore_ascii_case(origin.as_bytes()))
    }

    /// True if the page may send this request. `host` is the request's `Host` header.
    pub fn may(
        &self,
        origin: &HeaderValue,
        method: &Method,
        host: &str,
        headers: &HeaderMap,
    ) -> bool {
        let changes = !matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS);
        let parts = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
        let is_same_address = parts.is_some_and(|(_, address)| address.eq_ignore_ascii_case(host));
        let is_passed_on = needs_preflight(method, headers) || is_for_own_server(headers);
        let is_safe = if is_same_address { self.is_ours(host) } else { is_passed_on };
        !changes || self.allows(origin) || is_safe
    }

    /// True if no page from this address may change anything.
    pub fn refuses_pages_of(&self, host: &str) -> bool {
        self.allowed.is_empty() && !self.is_ours(host)
    }

    fn is_ours(&self, host: &str) -> bool {
        let Ok(host) = host.parse::<Authority>() else { return false };
        let name = host.host().trim_matches(['[', ']']);
        name.parse::<IpAddr>().is_ok()
            || self.names.iter().any(|own| own.eq_ignore_ascii_case(name))
    }
}

/// True only for requests that a browser would not send to another address without asking.
fn needs_preflight(method: &Method, headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let is_json = kind.is_some_and(|value| {
        value.split(';').next() == Some("application/json") && !value.contains(',')
    });
    method != Method::POST || is_json || headers.contains_key("x-requested-with")
}

/// True if the browser says that the page called its own server. Such a page could send JSON, too.
fn is_for_own_server(headers: &HeaderMap) -> bool {
    headers.get("sec-fetch-site").is_some_and(|site| site == "same-origin")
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
            let form = &HeaderMap::new();
            assert_eq!(origins.may(&value, &Method::POST, host, form), may, "{origin} at {host}");
            assert!(
                origins.may(&value, &Method::GET, host, form),
                "browsers hide the response from the page"
            );
        }
    }

    #[test]
    fn a_request_that_no_browser_sends_for_a_foreign_page_has_come_through_a_server() {
        let origins = Origins { allowed: Vec::new(), names: vec!["host-a".to_owned()] };
        let origin = HeaderValue::from_static("http://chronograf:8888");
        for (host, name, value, may) in [
            ("host-a:9092", "content-type", "application/json;charset=UTF-8", true),
            ("host-a:9092", "x-requested-with", "XMLHttpRequest", true),
            ("host-a:9092", "sec-fetch-site", "same-origin", true),
            ("host-a:9092", "sec-fetch-site", "same-site", false),
            ("host-a:9092", "content-type", "text/plain; application/json", false),
            ("host-a:9092", "content-type", "application/json;, text/plain", false),
            // Any proxy adds this, also to the requests of a foreign page.
            ("host-a:9092", "x-forwarded-for", "192.0.2.1", false),
            // DNS rebinding: the browser takes this member for the page's own server.
            ("chronograf:8888", "content-type", "application/json", false),
            ("chronograf:8888", "sec-fetch-site", "same-origin", false),
        ] {
            let headers = HeaderMap::from_iter([(name.parse().unwrap(), value.parse().unwrap())]);
            assert_eq!(
                origins.may(&origin, &Method::POST, host, &headers),
                may,
                "{host} {name}: {value}"
            );
        }
    }
}
