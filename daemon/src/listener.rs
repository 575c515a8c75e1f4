//! The listener: accepts connections within limits and gives requests to a router.
//!
//! Both the HTTP API and the RPC port are served by it. Slow clients and too many connections
//! of one client do not affect others.

pub(crate) mod bodies;
mod limiter;
pub(crate) mod refused;
mod timeouts;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::extract::ConnectInfo;
use axum::http::StatusCode;
use hyper::body::Incoming;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use rustls_pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_rustls::server::TlsStream;
use tower::ServiceExt as _;

pub(crate) use self::limiter::{ConnectionLimiter, network};
use self::refused::Refused;
use self::timeouts::TimedStream;
use crate::tls::Acceptor;

/// Bytes of a request's body, unpacked too. InfluxDB sends at most 25 MB at once.
pub(crate) const BODY_LIMIT: usize = 32 << 20;

/// Counts of HTTP responses by status code.
#[derive(Debug, Default)]
pub(crate) struct ResponseCounts(Mutex<BTreeMap<u16, u64>>);

impl ResponseCounts {
    pub(crate) fn note(&self, status: StatusCode) {
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *counts.entry(status.as_u16()).or_default() += 1;
    }

    pub(crate) fn counts(&self) -> BTreeMap<u16, u64> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// Connections that a limit has ended.
#[derive(Debug, Default)]
pub(crate) struct ClosedConnections {
    /// Their headers were too long, or too slow.
    pub(crate) headers: AtomicU64,
    /// Their client said nothing, or took nothing, for too long.
    pub(crate) timed_out: AtomicU64,
    /// Another one needed the place; or there was none for them.
    pub(crate) evicted: AtomicU64,
}

impl ClosedConnections {
    /// A connection has ended with this error, or with one behind it.
    fn note(&self, error: &(dyn std::error::Error + 'static)) {
        let mut causes = std::iter::successors(Some(error), |error| error.source());
        let headers = |error: &hyper::Error| error.is_timeout() || error.is_parse_too_large();
        // The kernel's word: who says nothing is counted where it is noticed.
        let deaf = |error: &std::io::Error| {
            error.kind() == std::io::ErrorKind::TimedOut && error.raw_os_error().is_some()
        };
        let counter = causes.find_map(|error| {
            if error.downcast_ref().is_some_and(headers) {
                Some(&self.headers)
            } else {
                error.downcast_ref().is_some_and(deaf).then_some(&self.timed_out)
            }
        });
        if let Some(counter) = counter {
            counter.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Limits of one listener.
#[derive(Clone, Debug)]
pub(crate) struct Limits {
    /// Connections at once, see [`ConnectionLimiter`].
    pub(crate) connections: usize,
    /// From the first byte to the end of the headers; until the first byte of all, too.
    pub(crate) header_time: Duration,
    /// How long a client that has asked for something may say nothing at all.
    pub(crate) idle_time: Duration,
    /// Bytes of headers.
    pub(crate) header_bytes: usize,
    /// How long a client may take nothing of what is sent to it.
    pub(crate) deaf_time: Duration,
    /// Counts whom they concerned.
    pub(crate) ended: Arc<ClosedConnections>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 4096,
            header_time: Duration::from_secs(10),
            idle_time: Duration::from_hours(1),
            header_bytes: 64 << 10,
            deaf_time: Duration::from_mins(1),
            ended: Arc::default(),
        }
    }
}

/// A connection, for those who answer its requests.
#[derive(Default)]
pub(crate) struct ConnectionInfo {
    end: OnceLock<Box<dyn FnOnce() + Send + Sync>>,
    certificates: OnceLock<Vec<CertificateDer<'static>>>,
}

impl ConnectionInfo {
    /// Has something done when the connection has ended; what was asked first counts.
    pub(crate) fn at_end<F: FnOnce() + Send + Sync + 'static>(&self, end: impl FnOnce() -> F) {
        self.end.get_or_init(|| Box::new(end()));
    }

    /// The certificates that the client has shown.
    pub(crate) fn certificates(&self) -> &[CertificateDer<'static>] {
        self.certificates.get().map_or(&[], Vec::as_slice)
    }
}

impl Drop for ConnectionInfo {
    fn drop(&mut self) {
        if let Some(end) = self.end.take() {
            end();
        }
    }
}

/// Serves until `stop` turns true, then lets requests in flight end for at most `grace`. `refused` hears of clients
/// without TLS, and of certificates that were not accepted.
pub(crate) async fn serve(
    listener: TcpListener,
    router: Router,
    limits: Limits,
    tls: Option<watch::Receiver<Acceptor>>,
    refused: Arc<Refused>,
    mut stop: watch::Receiver<bool>,
    grace: Duration,
) {
    let places = ConnectionLimiter::new(limits.connections, limits.ended.clone());
    loop {
        let stream = tokio::select! {
            accepted = listener.accept() => accepted,
            _ = stop.wait_for(|stop| *stop) => break,
        };
        let (stream, peer) = match stream {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(service = "http", %error, "failed to accept a connection");
                // Out of file descriptors: the kernel answers at once, so give others time to end.
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            }
        };
        let place = tokio::select! {
            place = places.take(peer.ip()) => place,
            _ = stop.wait_for(|stop| *stop) => break,
        };
        let Some(place) = place else { continue };
        let (visit, activity) = (Arc::new(ConnectionInfo::default()), place.activity().clone());
        let (router, visited) = (router.clone(), visit.clone());
        let service = tower::service_fn(move |mut request: hyper::Request<Incoming>| {
            request.extensions_mut().insert(ConnectInfo(peer));
            request.extensions_mut().insert(visit.clone());
            let asked = activity.request();
            let answer = router.clone().oneshot(request.map(axum::body::Body::new));
            async move {
                let answer = answer.await;
                drop(asked);
                answer
            }
        });
        let (tls, refused, stop) = (tls.clone(), refused.clone(), stop.clone());
        let limits = limits.clone();
        let serve = async move {
            let _ = stream.set_nodelay(true);
            // The kernel ends a connection whose other end is gone or reads no more.
            let deaf_time = limits.deaf_time.as_millis() as u32;
            let _ = rustix::net::sockopt::set_tcp_user_timeout(&stream, deaf_time);
            match tls {
                None => connection(stream, service, limits, stop).await,
                Some(tls) => match handshake(&tls, stream, &limits).await {
                    Ok((stream, certificates)) => {
                        let _ = visited.certificates.set(certificates);
                        connection(stream, service, limits, stop).await;
                    }
                    Err(error) => {
                        tracing::debug!(service = "http", %peer, %error, "TLS handshake failed");
                        let reason = match error.kind() {
                            _ if crate::tls::is_about_certificates(&error) => Some("certificate"),
                            std::io::ErrorKind::InvalidData => Some("no-tls"),
                            // Somebody looked whether the port is open, and went.
                            _ => None,
                        };
                        if let Some(reason) = reason {
                            let detail = match reason {
                                "no-tls" => {
                                    "it speaks plain HTTP: give it an https:// address".to_owned()
                                }
                                _ => error.to_string(),
                            };
                            refused.note(reason, &peer, &detail);
                        }
                    }
                },
            }
        };
        tokio::spawn(async move {
            tokio::select! {
                () = serve => {}
                () = place.lost() => {}
            }
        });
    }
    drop(listener);
    let _ = tokio::time::timeout(grace, places.empty()).await;
}

async fn handshake(
    tls: &watch::Receiver<Acceptor>,
    stream: TcpStream,
    limits: &Limits,
) -> std::io::Result<(TlsStream<TcpStream>, Vec<CertificateDer<'static>>)> {
    let acceptor = tls.borrow().clone();
    tokio::time::timeout(limits.header_time, acceptor.accept(stream)).await?
}

async fn connection<I, S>(stream: I, service: S, limits: Limits, mut stop: watch::Receiver<bool>)
where
    I: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    S: tower::Service<
            hyper::Request<Incoming>,
            Response = axum::response::Response,
            Error = std::convert::Infallible,
        > + Clone
        + Send
        + 'static,
    S::Future: Send,
{
    let stream = TimedStream::new(stream, &limits);
    let mut builder = auto::Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(stream.header_timer())
        .header_read_timeout(limits.header_time)
        .max_buf_size(limits.header_bytes)
        .half_close(true);
    builder
        .http2()
        .timer(TokioTimer::new())
        .max_header_list_size(limits.header_bytes as u32)
        .keep_alive_interval(Duration::from_secs(20))
        .keep_alive_timeout(Duration::from_secs(20));
    let connection =
        builder.serve_connection(TokioIo::new(stream), TowerToHyperService::new(service));
    tokio::pin!(connection);
    tokio::select! {
        ended = connection.as_mut() => {
            if let Err(error) = ended {
                limits.ended.note(&*error);
            }
            return;
        }
        _ = stop.wait_for(|stop| *stop) => {}
    }
    connection.as_mut().graceful_shutdown();
    let _ = connection.await;
}

#[cfg(test)]
mod tests;
