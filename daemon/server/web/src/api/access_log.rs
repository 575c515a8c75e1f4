//! The access log: which requests it shows by default, and what it hides of them.

use std::time::Duration;

use axum::http::{Method, StatusCode, Uri};

use super::routes::needs_of_write;

/// Writes a line of the access log.
pub(super) fn write(method: &Method, uri: &Uri, status: StatusCode, duration: Duration) {
    let is_routine = is_routine(method, uri.path(), status);
    let status = status.as_u16();
    let shown = || without_login(uri);
    if is_routine {
        tracing::debug!(service = "http", %method, uri = shown(), status, ?duration, "http request");
    } else {
        tracing::info!(service = "http", %method, uri = shown(), status, ?duration, "http request");
    }
}

/// True for what a healthy member answers all day: writes, and the reads of probes, Prometheus, the
/// operator and the status page.
fn is_routine(method: &Method, path: &str, status: StatusCode) -> bool {
    status < StatusCode::BAD_REQUEST && (method.is_safe() || needs_of_write(method, path).is_some())
}

/// Returns the URI without its login. The user may be a token, by mistake.
fn without_login(uri: &Uri) -> String {
    let Some(query) = uri.query() else { return uri.path().to_owned() };
    let parts = query.split('&').map(|part| match part.split_once('=') {
        Some(("u", _)) => "u=[REDACTED]",
        // These names log no one in, but people try them.
        Some(("password", _)) => "password=[REDACTED]",
        Some(("token", _)) => "token=[REDACTED]",
        // An escaped name may be `p`, too.
        Some((name, _)) if name == "p" || name.contains('%') => "p=[REDACTED]",
        _ => part,
    });
    format!("{}?{}", uri.path(), parts.collect::<Vec<_>>().join("&"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_and_failures_are_logged_by_default() {
        for (method, path, status, is_logged) in [
            (Method::POST, "/subscription/write", 204, false),
            (Method::POST, "/api/v2/write", 204, false),
            (Method::HEAD, "/kapacitor/v1/ping", 204, false),
            (Method::GET, "/metrics", 200, false),
            (Method::GET, "/kapacitor/v1/cluster", 200, false),
            (Method::GET, "/ui/page.css", 304, false),
            (Method::POST, "/subscription/write", 400, true),
            (Method::GET, "/metrics", 401, true),
            (Method::GET, "/kapacitor/v1/ready", 503, true),
            (Method::POST, "/kapacitor/v1/tasks", 200, true),
            (Method::DELETE, "/kapacitor/v1/tasks/write", 204, true),
        ] {
            let status = StatusCode::from_u16(status).unwrap();
            assert_eq!(!is_routine(&method, path, status), is_logged, "{method} {path} {status}");
        }
    }

    #[test]
    fn logins_do_not_reach_the_log() {
        let uri = "/write?db=d&u=me&p=secret&rp=r".parse().unwrap();
        assert_eq!(without_login(&uri), "/write?db=d&u=[REDACTED]&p=[REDACTED]&rp=r");
        let uri = "/write?%70=secret&db=p%20q".parse().unwrap();
        assert_eq!(without_login(&uri), "/write?p=[REDACTED]&db=p%20q");
    }
}
