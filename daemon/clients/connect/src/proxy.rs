//! Selects the proxy for a request from `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY` (or their
//! lower-case forms), as Go programs do. Loopback addresses never use a proxy.

use std::net::IpAddr;

use ipnet::IpNet;
use reqwest::{ClientBuilder, Proxy, Url};

#[derive(Debug)]
struct Proxies {
    http: Option<Url>,
    https: Option<Url>,
    /// The value of `NO_PROXY`.
    direct: String,
}

/// Applies the proxy variables to a client.
pub(crate) fn follow_environment(client: ClientBuilder) -> ClientBuilder {
    let proxies = Proxies::read(|name| std::env::var(name).ok());
    if proxies.http.is_none() && proxies.https.is_none() {
        return client.no_proxy();
    }
    client.proxy(Proxy::custom(move |url| proxies.proxy_for(url).cloned()))
}

impl Proxies {
    fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let text = |name: &str| {
            let found = variable(name).filter(|text| !text.is_empty());
            found.or_else(|| variable(&name.to_lowercase())).unwrap_or_default()
        };
        // `proxy:3128` parses as a URL too, but without a host.
        let url = |text: String| {
            let url = Url::parse(&text).ok().filter(Url::has_host);
            url.or_else(|| Url::parse(&format!("http://{text}")).ok())
        };
        Self {
            http: url(text("HTTP_PROXY")),
            https: url(text("HTTPS_PROXY")),
            direct: text("NO_PROXY").to_lowercase(),
        }
    }

    fn proxy_for(&self, url: &Url) -> Option<&Url> {
        let proxy = if url.scheme() == "https" { &self.https } else { &self.http };
        if self.is_direct(url) { None } else { proxy.as_ref() }
    }

    fn is_direct(&self, url: &Url) -> bool {
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let port = url.port_or_known_default().unwrap_or_default().to_string();
        let ip = host.parse::<IpAddr>().ok().map(|ip| ip.to_canonical());
        host == "localhost"
            || ip.is_some_and(|ip| ip.is_loopback())
            || self.direct.split(',').any(|entry| entry_matches(entry.trim(), host, ip, &port))
    }
}

/// True if an entry of `NO_PROXY` matches the host. Entries are `*`, `10.0.0.0/8`, `10.0.0.1`,
/// `example.com` (with its subdomains), or `.example.com` and `*.example.com` (subdomains only). An
/// entry with a port matches only that port.
fn entry_matches(entry: &str, host: &str, ip: Option<IpAddr>, port: &str) -> bool {
    if entry == "*" {
        return true;
    }
    if let Ok(network) = entry.parse::<IpNet>() {
        return ip.is_some_and(|ip| network.contains(&ip));
    }
    let address = |text: &str| text.trim_matches(['[', ']']).parse::<IpAddr>().ok();
    let (name, wanted) = match entry.rsplit_once(':') {
        Some(parts) if address(entry).is_none() => parts,
        _ => (entry, port),
    };
    let is_named = match (address(name), name.trim_start_matches('*').strip_prefix('.')) {
        (Some(address), _) => ip == Some(address),
        (None, Some(parent)) => is_subdomain(host, parent),
        (None, None) => host == name || is_subdomain(host, name),
    };
    is_named && wanted == port
}

fn is_subdomain(host: &str, parent: &str) -> bool {
    !parent.is_empty() && host.strip_suffix(parent).is_some_and(|rest| rest.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The proxy for a URL when `NO_PROXY` is `direct`.
    fn proxy(url: &str, direct: &str) -> Option<String> {
        let proxies = Proxies::read(|name| match name {
            "HTTP_PROXY" => Some(String::new()),
            "http_proxy" => Some("proxy:3128".to_owned()),
            "HTTPS_PROXY" => Some("http://me:pw@proxy:3129".to_owned()),
            "NO_PROXY" => Some(direct.to_owned()),
            _ => None,
        });
        proxies.proxy_for(&url.parse().expect("a URL")).map(ToString::to_string)
    }

    #[test]
    fn the_environment_means_what_it_means_to_programs_in_go() {
        assert_eq!(proxy("http://a.example/x", ""), Some("http://proxy:3128/".to_owned()));
        assert_eq!(proxy("https://a.example", ""), Some("http://me:pw@proxy:3129/".to_owned()));
        for (url, direct, is_direct) in [
            ("http://localhost:8086", "", true),
            ("http://127.1.2.3:8086", "", true),
            ("https://[::1]:8086", "", true),
            ("http://a.example", "*", true),
            ("http://a.example", "b.example, EXAMPLE", true),
            ("http://a.example", "a.example", true),
            ("http://a.example", "a.example:8086", false),
            ("http://a.example:8086", "a.example:8086", true),
            ("http://b.a.example", "a.example", true),
            ("http://ba.example", "a.example", false),
            ("http://a.example", ".a.example", false),
            ("http://b.a.example", ".a.example", true),
            ("http://b.a.example", "*.a.example", true),
            ("http://10.1.2.3", "10.0.0.0/8", true),
            ("http://11.1.2.3", "10.0.0.0/8", false),
            ("http://10.1.2.3", "10.1.2.3", true),
            ("http://10.1.2.3", "10.1.2.3:8086", false),
            ("http://[fd00::1]:8086", "fd00::1", true),
            ("http://[fd00::1]:8086", "[fd00::1]:8086", true),
            ("http://a.example", ",", false),
        ] {
            assert_eq!(proxy(url, direct).is_none(), is_direct, "{url} with NO_PROXY={direct}");
        }
    }
}
