//! Follows redirects without changing the method, headers or body.
//!
//! `reqwest` turns a redirected POST into a GET without a body, and the response to that GET looks
//! like success. So our clients do not follow redirects themselves. [`send`] does, if the request
//! can be repeated unchanged on the same host.

use reqwest::redirect::Policy;
use reqwest::{Client, Method, Request, Response, StatusCode, Url};

use crate::Guard;

/// Maximum number of redirects per request.
const REDIRECTS: usize = 10;

/// A redirect, as an error.
#[derive(Debug, thiserror::Error)]
#[error("moved to {}", self.shown())]
struct Moved {
    status: StatusCode,
    from: Url,
    to: Url,
    /// True if the guard blocks an InfluxDB at the new port. It has only checked the old one.
    is_influxdb_port: bool,
}

/// Turns every redirect into an error that names the new address.
pub(crate) fn policy(guard: Guard) -> Policy {
    Policy::custom(move |redirect| match redirect.previous() {
        [.., from] => {
            let status = redirect.status();
            let from = from.clone();
            let to = redirect.url().clone();
            let port = to.port_or_known_default().unwrap_or_default();
            let is_influxdb_port = guard.is_influxdb_port(port);
            redirect.error(Moved { status, from, to, is_influxdb_port })
        }
        [] => redirect.stop(),
    })
}

/// Sends a request and follows redirects, but only within the same origin or to `https` on the same
/// host, because headers and credentials are meant for one host.
///
/// # Errors
/// If the request fails, or a redirect is not allowed. That includes a POST that is redirected with
/// 302 or 303, typically to a login page. An error status is a response, not an error.
pub async fn send(client: &Client, mut request: Request) -> reqwest::Result<Response> {
    for _ in 0..REDIRECTS {
        let Some(mut again) = request.try_clone() else { break };
        let error = match client.execute(request).await {
            Ok(response) => return Ok(response),
            Err(error) => error,
        };
        let source = std::error::Error::source(&error);
        match source.and_then(|source| source.downcast_ref::<Moved>()) {
            Some(moved) if moved.allows(again.method()) => *again.url_mut() = moved.to.clone(),
            _ => return Err(error),
        }
        request = again;
    }
    client.execute(request).await
}

impl Moved {
    /// True if the request may be repeated at the new address.
    fn allows(&self, method: &Method) -> bool {
        let from = &self.from;
        let to = &self.to;
        let port = |url: &Url| url.port_or_known_default();
        let same = from.scheme() == to.scheme() && port(from) == port(to);
        let upgraded = (from.scheme(), to.scheme()) == ("http", "https") && !self.is_influxdb_port;
        let stays = matches!(self.status.as_u16(), 301 | 307 | 308) || *method == Method::GET;
        stays && from.host() == to.host() && (same || upgraded)
    }

    /// The new address, without its query and without the path segments that the old address also
    /// has: either may contain a token.
    fn shown(&self) -> String {
        let old: Vec<&str> = self.from.path_segments().into_iter().flatten().collect();
        let mut shown = self.to.origin().ascii_serialization();
        for part in self.to.path_segments().into_iter().flatten() {
            if !old.contains(&part) {
                shown = format!("{shown}/{part}");
            } else if !shown.ends_with("/…") {
                shown.push_str("/…");
            }
        }
        shown
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unchanged_requests_to_the_same_host_are_redirected() {
        for (status, from, to, allows, shown) in [
            (301, "http://a/old/x1", "http://a/new/x1", "GET POST", "http://a/new/…"),
            (307, "http://a:80/x", "http://a/y?z", "GET POST", "http://a/y"),
            (308, "http://a/x/y/x1", "https://a/x/y/x1", "GET POST", "https://a/…"),
            (302, "http://a/x", "http://a/login?to=/x", "GET", "http://a/login"),
            (303, "http://a/x", "https://a/x", "GET", "https://a/…"),
            (301, "https://a/x", "http://a/x", "", "http://a/…"),
            (308, "http://a/x", "http://a:81/x", "", "http://a:81/…"),
            (308, "http://a/x", "https://a:8086/x", "", "https://a:8086/…"),
            (308, "http://a:8086/x", "http://a:8086/y", "GET POST", "http://a:8086/y"),
            (307, "http://a/x", "http://b/x", "", "http://b/…"),
        ] {
            let url = |text: &str| Url::parse(text).expect("a URL");
            let status = StatusCode::from_u16(status).expect("a status");
            let moved = Moved {
                status,
                from: url(from),
                to: url(to),
                is_influxdb_port: to.contains(":8086"),
            };
            let methods = [Method::GET, Method::POST];
            let taken: Vec<&str> =
                methods.iter().filter(|method| moved.allows(method)).map(Method::as_str).collect();
            assert_eq!(taken.join(" "), allows, "{status} from {from} to {to}");
            assert_eq!(moved.to_string(), format!("moved to {shown}"));
        }
    }
}
