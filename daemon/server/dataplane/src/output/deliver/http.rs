//! Sends the HTTP requests of an alert handler or an `httpPost` node.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use connect::response::{error_text, head};
use connect::{Guard, Tls, TlsError, Trust, http_client_builder};
use notify::Outcome;
use parking_lot::Mutex;
use platform::access::tls::{UNUSABLE, read_pem};
use platform::system::{clock, os};
use receiver::{Http, Method, Options};
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use tower::BoxError;
use tower::util::MapFutureLayer;

use super::secrets::Secrets;
use super::{ATTEMPT_LIMIT, permanent, retryable, within};
use crate::input::write_log::SharedLog;

/// Bytes of a response to keep for the log, or for the point of an `httpPost` node.
pub(crate) const CAPTURE_LIMIT: usize = 4096;

/// A connection is closed if the receiver's host acknowledges nothing for this long. Otherwise a
/// request that is stuck in the network would still arrive minutes later, after newer ones.
const UNACKNOWLEDGED: Duration = Duration::from_secs(5);

const USER_AGENT: &str = concat!("Kapacitor/", env!("CARGO_PKG_VERSION"));

/// Maximum number of clients that are kept. Old ones accumulate when the InfluxDBs change.
const MAX_CLIENTS: usize = 32;

/// The HTTP clients for outgoing requests. Requests share connections only if they have the same
/// guard.
pub struct Clients {
    kept: Mutex<Vec<(ClientKey, reqwest::Client)>>,
    log: Arc<SharedLog>,
}

#[derive(PartialEq)]
struct ClientKey {
    guard: Guard,
    any_certificate: bool,
    /// True if the member may have no network, so that the client keeps no connections open. See
    /// [`replica::Contact::may_be_offline`].
    may_be_offline: bool,
}

impl Clients {
    pub fn new(log: Arc<SharedLog>) -> Self {
        Self { kept: Mutex::default(), log }
    }

    /// The client for the TLS options of a section. Their files are read for each request, so a
    /// renewed certificate is used immediately. It resolves names through the guard.
    pub(super) fn client(
        &self,
        http: &Http,
        section: &Options,
        guard: Guard,
    ) -> Result<reqwest::Client, String> {
        let any_certificate = http.any_certificate || section.flag("insecure-skip-verify");
        let new = |guard: &Guard, idle| {
            let tls = tls(section, any_certificate)?;
            open(&tls, guard, &self.log, idle).map_err(|_| UNUSABLE.to_owned())
        };
        if ["ssl-ca", "ssl-cert"].iter().any(|key| !section.text(key).is_empty()) {
            return new(&guard, 0);
        }
        let may_be_offline = self.log.read().contact.may_be_offline();
        let key = ClientKey { guard, any_certificate, may_be_offline };
        let mut kept = self.kept.lock();
        if let Some((_, client)) = kept.iter().find(|(other, _)| *other == key) {
            return Ok(client.clone());
        }
        let client = new(&key.guard, if may_be_offline { 0 } else { usize::MAX })?;
        kept.truncate(MAX_CLIENTS - 1);
        kept.insert(0, (key, client.clone()));
        Ok(client)
    }
}

/// Builds a client that keeps at most `idle` connections open to each host.
fn open(
    tls: &Tls,
    guard: &Guard,
    log: &Arc<SharedLog>,
    idle: usize,
) -> Result<reqwest::Client, TlsError> {
    let log = Arc::clone(log);
    let check = MapFutureLayer::new(move |connecting| connect(connecting, Arc::clone(&log)));
    let builder = http_client_builder(tls, USER_AGENT, guard)?.pool_max_idle_per_host(idle);
    Ok(os::with_tcp_user_timeout(builder, UNACKNOWLEDGED).connector_layer(check).build()?)
}

/// A new connection may be the first sign that the network is back, so it is checked before a
/// request is sent.
async fn connect<T>(
    connecting: impl Future<Output = Result<T, BoxError>>,
    log: Arc<SharedLog>,
) -> Result<T, BoxError> {
    let began = clock::instant();
    let connection = connecting.await?;
    let connected = clock::instant();
    log.clearance(|log| log.contact.clear_connection(began, connected)).await?;
    Ok(connection)
}

/// Reads the TLS options of a section.
fn tls(section: &Options, skip: bool) -> Result<Tls, String> {
    let [authority, certificate, key] = ["ssl-ca", "ssl-cert", "ssl-key"].map(|k| section.text(k));
    let read = |path: &str| read_pem(Path::new(path)).map_err(|_| UNUSABLE.to_owned());
    let trust = match authority {
        _ if skip => Trust::All,
        "" => Trust::System,
        path => Trust::Only(read(path)?),
    };
    let identity = match certificate {
        "" => None,
        path => Some((read(path)?, read(if key.is_empty() { path } else { key })?)),
    };
    Ok(Tls { trust, identity })
}

/// The TLS configuration for protocols other than HTTP.
pub(super) fn tls_config(section: &Options) -> Result<Arc<rustls::ClientConfig>, String> {
    let tls = tls(section, section.flag("insecure-skip-verify"))?;
    connect::client_config(&tls).map(Arc::new).map_err(|_| UNUSABLE.to_owned())
}

/// A 2xx status is success, unless the body reports a failure. See [`failure`] for the others.
pub(super) async fn attempt(client: &reqwest::Client, mut http: Http, secrets: Secrets) -> Outcome {
    let then = std::mem::take(&mut http.then);
    let outcome = attempt_one(client, http, secrets.clone()).await;
    if outcome != Outcome::Delivered {
        return outcome;
    }
    for request in then {
        match attempt_one(client, request, secrets.clone()).await {
            // The service has the alert, even if it lacks the route for an update.
            Outcome::Delivered
            | Outcome::Failed { retryable: false, .. }
            | Outcome::Unavailable { .. } => {}
            temporary => return temporary,
        }
    }
    Outcome::Delivered
}

async fn attempt_one(client: &reqwest::Client, mut http: Http, secrets: Secrets) -> Outcome {
    let instead = http.instead.take();
    let outcome = within(limit(&http), send(client, http, secrets.clone())).await;
    match (instead, &outcome) {
        (Some((words, other)), Outcome::Failed { text, .. } | Outcome::Unavailable { text })
            if text.contains(words) =>
        {
            within(limit(&other), send(client, *other, secrets)).await
        }
        _ => outcome,
    }
}

/// The timeout of a request.
pub(crate) fn limit(http: &Http) -> Duration {
    if http.timeout.0 > 0 { http.timeout.to_std() } else { ATTEMPT_LIMIT }
}

async fn send(client: &reqwest::Client, http: Http, secrets: Secrets) -> Result<(), Outcome> {
    let service = http.service;
    let refusal = http.refusal;
    let check = http.check;
    let rate_limited = http.rate_limited;
    let unavailable = http.unavailable;
    let already_closed = http.already_closed;
    let request = build(client, http).map_err(|e| permanent(format!("failed to POST: {e}")))?;
    let secrets = secrets.with_request(&request);
    // Errors contain only the host, because path and query may contain a token.
    let host = request.url().host_str().unwrap_or_default().to_owned();
    let failed = |error: reqwest::Error| {
        let was_sent = !error.is_connect() && !error.is_redirect();
        let text = format!("failed to POST to {host}: {}", secrets.describe(error));
        if was_sent { Outcome::Unanswered { text } } else { retryable(text) }
    };
    let mut response = connect::send(client, request).await.map_err(failed)?;
    let status = response.status();
    if status.is_success() {
        let Some(check) = check else { return Ok(()) };
        let body = head(&mut response, CAPTURE_LIMIT).await;
        let body = String::from_utf8_lossy(&body);
        let Some(rejection) = check(&body) else { return Ok(()) };
        // Screen the body first. The rejection's text also has our own words, such as the name of
        // the service, which would look like a quotation of the URL.
        let is_safe = secrets.screen(&body) == body;
        let text = if is_safe { rejection.text } else { secrets.screen(&rejection.text) };
        if unavailable.iter().any(|words| body.contains(words)) {
            return Err(Outcome::Unavailable { text });
        }
        return Err(Outcome::Failed { retryable: rejection.is_temporary, text });
    }
    let after =
        response.headers().get("Retry-After").and_then(|after| after.to_str().ok()?.parse().ok());
    let body = head(&mut response, CAPTURE_LIMIT).await;
    if status == 404
        && already_closed.is_some_and(|says_so| says_so(&String::from_utf8_lossy(&body)))
    {
        return Ok(());
    }
    let text = refusal(service, status.as_u16(), &secrets.screen(&error_text(status, &body)));
    Err(match after {
        Some(seconds) if matches!(status.as_u16(), 429 | 503) => {
            Outcome::Busy { after: Duration::from_secs(seconds), text }
        }
        _ if status == rate_limited => retryable(text),
        _ => failure(status.as_u16(), text),
    })
}

/// Only a rejection of the request's content is final. Any other 4xx status may come from a proxy
/// in the middle of a deployment, or from credentials that someone is about to renew.
fn failure(status: u16, text: String) -> Outcome {
    match status {
        400 | 409 | 413 | 414 | 415 | 422 | 431 => permanent(text),
        400..500 if !matches!(status, 408 | 425 | 429) => Outcome::Unavailable { text },
        // A gateway has passed the request on.
        504 => Outcome::Unanswered { text },
        _ => retryable(text),
    }
}

pub(crate) fn build(client: &reqwest::Client, http: Http) -> Result<reqwest::Request, String> {
    let mut request = match http.method {
        Method::Post => client.post(&http.url),
        Method::Put => client.put(&http.url),
    };
    if let Some((user, password)) = &http.login {
        request = request.basic_auth(user, Some(password));
    }
    let mut headers = HeaderMap::new();
    for (name, value) in &http.headers {
        let name = HeaderName::try_from(name).map_err(|e| format!("header {name:?}: {e}"))?;
        let value =
            HeaderValue::from_bytes(value.as_bytes()).map_err(|e| format!("header {name}: {e}"))?;
        headers.insert(name, value);
    }
    request.headers(headers).body(http.body).build().map_err(causes)
}

/// The error and its causes in one line, without the URL, which may contain a token.
pub(crate) fn causes(error: reqwest::Error) -> String {
    connect::causes(&error.without_url())
}
