//! Network addresses in `kapacitor.conf`.

use std::fmt;

/// A listen address: `:9092`, `127.0.0.1:9092`, `[::1]:0`, `localhost:9092`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listen {
    /// `None` means all interfaces.
    pub host: Option<String>,
    /// 0 means any free port.
    pub port: u16,
}

/// An advertised address. Missing parts come from the listener or from `hostname`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Advertise {
    pub host: Option<String>,
    pub port: Option<u16>,
}

impl Listen {
    /// Parses `host:port` or `:port`.
    ///
    /// # Errors
    /// If the host or the port is malformed, or the port is missing.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (host, port) = split(text)?;
        let port =
            port.ok_or_else(|| format!("missing port in {text:?}: expected host:port or :port"))?;
        Ok(Self { host, port })
    }

    /// The addresses to try, in order. All interfaces means dual-stack if the host supports it,
    /// otherwise IPv4.
    pub fn candidates(&self) -> Vec<String> {
        match &self.host {
            None => vec![format!("[::]:{}", self.port), format!("0.0.0.0:{}", self.port)],
            Some(host) => vec![join(host, self.port)],
        }
    }

    /// The address for peers. The host is that of `advertise`, or else the bound host unless it is
    /// a wildcard, or else `hostname`. The port is that of `advertise`, or else the bound port.
    pub fn advertised(&self, advertise: &Advertise, hostname: &str, bound_port: u16) -> String {
        let own = self.host.as_deref().filter(|h| !matches!(*h, "0.0.0.0" | "::"));
        let host = advertise.host.as_deref().or(own).unwrap_or(hostname);
        let port = advertise.port.filter(|p| *p != 0).unwrap_or(bound_port);
        join(host, port)
    }
}

impl Advertise {
    /// Parses `host`, `host:port`, `:port` or the empty string.
    ///
    /// # Errors
    /// If the host or the port is malformed.
    pub fn parse(text: &str) -> Result<Self, String> {
        split(text).map(|(host, port)| Self { host, port })
    }
}

impl fmt::Display for Listen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&join(self.host.as_deref().unwrap_or_default(), self.port))
    }
}

/// Validates a web origin: `https://host` or `http://host:port`.
pub(super) fn parse_origin(text: &str) -> Result<String, String> {
    let (scheme, host) = text.split_once("://").unwrap_or_default();
    let has_host = !host.contains('@') && matches!(split(host), Ok((Some(_), _)));
    let origin = (matches!(scheme, "http" | "https") && has_host).then(|| text.to_owned());
    origin.ok_or_else(|| format!("invalid origin {text:?}: expected http(s)://HOST[:PORT]"))
}

/// Validates the RPC address of another member.
pub(super) fn parse_seed(text: &str) -> Result<String, String> {
    let seed = matches!(split(text), Ok((Some(_), Some(1..)))).then(|| text.to_owned());
    seed.ok_or_else(|| format!("invalid RPC address {text:?}: expected host:port"))
}

pub(super) fn parse_http_url(text: &str) -> Result<String, String> {
    let is_http = text.starts_with("http://") || text.starts_with("https://");
    // In a URL with `?` or `#`, the path that is appended would become part of the query, and the
    // query could carry an InfluxQL statement.
    let is_base = !text.contains(['?', '#']) && reqwest::Url::parse(text).is_ok();
    let url = (is_http && is_base).then(|| text.to_owned());
    url.ok_or_else(|| format!("invalid URL {text:?}: expected http://HOST or https://HOST"))
}

/// `host:port`, with brackets around an IPv6 address.
pub fn join(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

fn split(text: &str) -> Result<(Option<String>, Option<u16>), String> {
    let invalid = |expected| format!("invalid address {text:?}: expected {expected}");
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !text.ends_with(']') => (host, Some(port)),
        _ => (text, None),
    };
    let host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(ipv6) => ipv6,
        None if host.contains([':', '[']) => {
            return Err(invalid("host:port, or [::1]:9090 for IPv6"));
        }
        None => host,
    };
    if host.contains(|c: char| c.is_whitespace() || c == '/') {
        return Err(invalid("host:port"));
    }
    let port = port.map(str::parse).transpose().map_err(|_| invalid("a port from 0 to 65535"))?;
    Ok(((!host.is_empty()).then(|| host.to_owned()), port))
}

/// Accepts an HTTP or HTTPS URL, or nothing. The error does not quote it, because it may contain a
/// token.
pub(super) fn parse_url(text: &str) -> Result<Option<String>, String> {
    match reqwest::Url::parse(text) {
        _ if text.is_empty() => Ok(None),
        Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(Some(text.to_owned())),
        _ => Err("expected a URL such as https://example.com/path".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_the_original_reads_them() {
        for (text, host, port) in [
            (":9092", None, 9092),
            ("127.0.0.1:0", Some("127.0.0.1"), 0),
            ("[::1]:9090", Some("::1"), 9090),
            ("kapacitor-1:9091", Some("kapacitor-1"), 9091),
        ] {
            let listen = Listen::parse(text).expect(text);
            assert_eq!((listen.host.as_deref(), listen.port), (host, port));
            assert_eq!(listen.to_string(), text);
        }
        for text in ["", "host", "host:", "host:66000", "::1:9090", "http://a:1", "[::1", "a b:1"] {
            assert!(Listen::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn an_origin_has_a_scheme_and_no_path() {
        for (text, fits) in [
            ("https://panel.example", true),
            ("http://10.0.0.1:3000", true),
            ("http://[fd00::1]:3000", true),
            ("panel.example", false),
            ("https://", false),
            ("https://panel.example/", false),
            ("https://me@panel.example", false),
            ("*", false),
        ] {
            assert_eq!(parse_origin(text).is_ok(), fits, "{text}");
        }
    }

    #[test]
    fn the_advertised_address_falls_back_to_the_listener_then_to_hostname() {
        for (bind, advertise, expect) in [
            (":9090", "", "box:7"),
            ("0.0.0.0:9090", "", "box:7"),
            ("10.0.0.1:9090", "", "10.0.0.1:7"),
            (":9090", "pub.example", "pub.example:7"),
            (":9090", "pub.example:1234", "pub.example:1234"),
            (":9090", ":1234", "box:1234"),
            (":9090", "[fd00::1]", "[fd00::1]:7"),
        ] {
            let listen = Listen::parse(bind).expect(bind);
            let advertise = Advertise::parse(advertise).expect("valid");
            assert_eq!(listen.advertised(&advertise, "box", 7), expect);
        }
    }
}
