//! The access log: which requests it shows by default, and what it hides of them.

use std::time::Duration;

use alert::REDACTED;
use axum::http::{Method, StatusCode, Uri};

use super::routes::needs_of_write;

/// Parameters with credentials. Only `u` and `p` log anyone in, but people try the others, and may
/// pass a token as the user.
const SECRET_NAMES: [&str; 7] = ["u", "p", "user", "username", "pw", "jwt", "sig"];

/// Parts of such names, as in `access_token` or `apiKey`.
const SECRET_WORDS: [&str; 8] =
    ["pass", "pwd", "token", "secret", "key", "auth", "bearer", "credential"];

/// Writes a line of the access log.
pub(super) fn write(method: &Method, uri: &Uri, status: StatusCode, duration: Duration) {
    let is_routine = is_routine(method, uri.path(), status);
    let status = status.as_u16();
    let shown = || without_secrets(uri);
    if is_routine {
        tracing::debug!(service = "http", %method, uri = shown(), status, ?duration, "http request");
    } else {
        tracing::info!(service = "http", %method, uri = shown(), status, ?duration, "http request");
    }
}

/// True for what a healthy member answers all day: writes, alerts, and the reads of probes,
/// Prometheus, the operator and the status page.
fn is_routine(method: &Method, path: &str, status: StatusCode) -> bool {
    let is_write = needs_of_write(method, path).is_some()
        || (method == Method::POST && path.ends_with("/api/v2/alerts"));
    status < StatusCode::BAD_REQUEST && (method.is_safe() || is_write)
}

/// Returns the URI without the values that may be credentials.
fn without_secrets(uri: &Uri) -> String {
    let Some(query) = uri.query() else { return uri.path().to_owned() };
    let parts = query.split('&').map(|part| match part.split_once('=') {
        // This may be a bare token, or the rest of a password with an unescaped `&`.
        None if !part.is_empty() => REDACTED.to_owned(),
        Some((name, _)) if has_secret(part) => format!("{name}={REDACTED}"),
        _ => part.to_owned(),
    });
    format!("{}?{}", uri.path(), parts.collect::<Vec<_>>().join("&"))
}

/// Also looks inside the value, which may be a URL, or several parameters that were joined with the
/// wrong character, as in `db=a?p=secret`.
fn has_secret(parameter: &str) -> bool {
    let decoded: String = form_urlencoded::parse(parameter.as_bytes())
        .map(|(name, value)| format!("{name}={value}").to_lowercase())
        .collect();
    let is_secret = |name: &str| {
        SECRET_NAMES.contains(&name) || SECRET_WORDS.iter().any(|word| name.contains(word))
    };
    let has_login = decoded.split_once("://").is_some_and(|(_, rest)| rest.contains('@'));
    let pairs = decoded.split(['&', ';', '?']).filter_map(|pair| pair.split_once('='));
    has_login || pairs.map(|(name, _)| name.trim()).any(is_secret)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_and_failures_are_logged_by_default() {
        for (method, path, status, is_logged) in [
            (Method::POST, "/subscription/write", 204, false),
            (Method::POST, "/api/v2/write", 204, false),
            (Method::POST, "/topics/t/api/v2/alerts", 200, false),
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
    fn credentials_do_not_reach_the_log() {
        for (query, expect) in [
            ("db=d&u=me&p=sesame&rp=r", "db=d&u=*&p=*&rp=r"),
            ("U=me&P=sesame", "U=*&P=*"),
            ("%70=sesame&db=p%20q", "%70=*&db=p%20q"),
            ("Password=a&access_token=b&apiKey=c", "Password=*&access_token=*&apiKey=*"),
            ("Authorization=Token%20sesame", "Authorization=*"),
            ("db=d?p=sesame", "db=*"),
            ("db=d%26p%3Dsesame", "db=*"),
            ("db=d&amp;p=sesame", "db=d&amp;p=*"),
            ("url=http://me:sesame@host", "url=*"),
            ("p=ses&ame", "p=*&*"),
            ("pattern=token*&precision=s&", "pattern=token*&precision=s&"),
        ] {
            let shown = without_secrets(&format!("/write?{query}").parse().unwrap());
            assert_eq!(shown.replace(REDACTED, "*"), format!("/write?{expect}"));
        }
    }
}
