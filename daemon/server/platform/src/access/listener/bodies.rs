//! Limits the memory that all request bodies use together, and the time that a body may take.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use axum::BoxError;
use axum::body::{Body, HttpBody as _};
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{StatusCode, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use connect::response::json_memory;
use futures::{TryStreamExt as _, stream};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{BODY_LIMIT, network};
use crate::system::memory::Share;

/// The bodies of all requests in flight take at most half of [`Share::Requests`], and at most this.
/// The points that are being parsed may take as much again.
const MAX_BYTES: usize = 256 << 20;

/// The memory of a parsed line, and of each of its tags and fields.
const LINE_BYTES: usize = 160;
const PAIR_BYTES: usize = 40;

/// Maximum lines of a write. InfluxDB sends fewer: at most 25 MB, with a time in each line.
pub const MAX_LINES: usize = 1_000_000;

/// The error for a request that exceeds the shared limit.
pub const OVERLOADED: &str = "too many concurrent writes; try again later";

/// Time in which a client must send a whole body.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// The memory budget of request bodies.
#[derive(Debug)]
pub struct Bodies {
    max_bytes: usize,
    timeout: Duration,
    held: AtomicUsize,
    /// The part of each address, which may be at most half.
    by_address: Mutex<BTreeMap<IpAddr, usize>>,
    refused: AtomicU64,
    /// The bytes that are free for parsed points.
    parsed: Semaphore,
}

impl Default for Bodies {
    fn default() -> Self {
        Self::new(MAX_BYTES.min(Share::Requests.bytes() / 2))
    }
}

impl Bodies {
    fn new(max_bytes: usize) -> Self {
        Self {
            max_bytes,
            timeout: BODY_TIMEOUT,
            held: 0.into(),
            by_address: Mutex::default(),
            refused: 0.into(),
            parsed: Semaphore::new(max_bytes),
        }
    }

    /// The maximum size of one body, also after decompression.
    pub fn largest(&self) -> usize {
        BODY_LIMIT.min(self.max_bytes / 2)
    }

    /// Counts the requests that were refused because of `MAX_BYTES` or [`MAX_LINES`].
    pub fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// Reserves memory for data derived from a body. Returns `None` if too little is free.
    pub fn reserve(self: &Arc<Self>, bytes: usize) -> Option<Reservation> {
        Some(Reservation::new(self.clone(), None)).filter(|reservation| reservation.grow(bytes))
    }

    /// Waits until the lines of a write may be parsed. Returns `None` if it has too many.
    pub async fn admit_lines(&self, body: &[u8]) -> Option<SemaphorePermit<'_>> {
        let lines = model::line_protocol::most_lines(body);
        let bytes = lines * LINE_BYTES + memchr::memchr_iter(b'=', body).count() * PAIR_BYTES;
        if lines > MAX_LINES || bytes > self.max_bytes {
            self.refused.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        self.parsed.acquire_many(u32::try_from(bytes).ok()?).await.ok()
    }
}

/// The part of the budget that one request holds.
pub struct Reservation {
    bodies: Arc<Bodies>,
    address: Option<IpAddr>,
    bytes: AtomicUsize,
    exceeded: AtomicBool,
    is_late: AtomicBool,
}

impl Reservation {
    fn new(bodies: Arc<Bodies>, address: Option<IpAddr>) -> Self {
        Self { bodies, address, bytes: 0.into(), exceeded: false.into(), is_late: false.into() }
    }

    /// Adds bytes. Returns false if that exceeds the budget.
    fn grow(&self, bytes: usize) -> bool {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        let held = self.bodies.held.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let address_bytes = self.address.map_or(0, |address| {
            let mut by_address = self.bodies.by_address.lock();
            let address_bytes = by_address.entry(address).or_default();
            *address_bytes += bytes;
            *address_bytes
        });
        let fits = held <= self.bodies.max_bytes && address_bytes <= self.bodies.max_bytes / 2;
        if !fits && !self.exceeded.swap(true, Ordering::Relaxed) {
            self.bodies.refused.fetch_add(1, Ordering::Relaxed);
        }
        fits
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let bytes = *self.bytes.get_mut();
        self.bodies.held.fetch_sub(bytes, Ordering::Relaxed);
        if let Some(address) = self.address
            && let Entry::Occupied(mut held) = self.bodies.by_address.lock().entry(address)
        {
            *held.get_mut() -= bytes;
            if *held.get() == 0 {
                held.remove();
            }
        }
    }
}

/// True for the upload of a backup, which takes no memory and has its own limits.
pub fn goes_to_disk(uri: &Uri) -> bool {
    uri.path() == "/kapacitor/v1/storage/restore"
}

/// [`charge`] as middleware for a router.
pub async fn measure(bodies: State<Arc<Bodies>>, request: Request, next: Next) -> Response {
    charge(&bodies, request, |request| next.run(request)).await
}

/// Charges a body to the budget while `next` reads it.
pub async fn charge<F: Future<Output = Response>>(
    bodies: &Arc<Bodies>,
    request: Request,
    next: impl FnOnce(Request) -> F,
) -> Response {
    if request.body().is_end_stream() || goes_to_disk(request.uri()) {
        return next(request).await;
    }
    let address =
        request.extensions().get::<ConnectInfo<SocketAddr>>().map(|peer| network(peer.ip()));
    let held = Arc::new(Reservation::new(bodies.clone(), address));
    let deadline = tokio::time::Instant::now() + bodies.timeout;
    // JSON counts by its parsed size. Parsed points are limited by `admit_lines`.
    let is_json = !["/write", "/write_lp"].iter().any(|end| request.uri().path().ends_with(end));
    let request = request.map(|body| {
        let state = (body.into_data_stream(), held.clone());
        Body::from_stream(stream::try_unfold(state, move |(mut chunks, held)| async move {
            let chunk = tokio::time::timeout_at(deadline, chunks.try_next()).await;
            held.is_late.store(chunk.is_err(), Ordering::Relaxed);
            let Some(chunk) = chunk?? else {
                return Ok(None);
            };
            let fits = held.grow(if is_json { json_memory(&chunk) } else { chunk.len() });
            if fits { Ok(Some((chunk, (chunks, held)))) } else { Err(BoxError::from(OVERLOADED)) }
        }))
    });
    let response = next(request).await;
    if held.bytes.load(Ordering::Relaxed) > bodies.max_bytes / 2
        && held.exceeded.load(Ordering::Relaxed)
    {
        let text = "the request body has too many values; split it into smaller requests";
        (StatusCode::PAYLOAD_TOO_LARGE, text).into_response()
    } else if held.exceeded.load(Ordering::Relaxed) {
        (StatusCode::SERVICE_UNAVAILABLE, OVERLOADED).into_response()
    } else if held.is_late.load(Ordering::Relaxed) {
        // Telegraf drops its batch after most 4xx responses.
        (StatusCode::SERVICE_UNAVAILABLE, "timed out reading the request body").into_response()
    } else {
        response
    }
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};

    use axum::Router;
    use axum::body::Bytes;
    use axum::middleware::from_fn_with_state;
    use axum::routing::post;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;
    use crate::DEADLINE;

    /// Sends the head of a request with a body of ten bytes, and the first of them.
    async fn begin(to: SocketAddr, first: &str) -> TcpStream {
        begin_at("/write", to, first).await
    }

    async fn begin_at(path: &str, to: SocketAddr, first: &str) -> TcpStream {
        let mut stream = TcpStream::connect(to).await.expect("it listens");
        let head = format!(
            "POST {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 10\r\n\r\n"
        );
        stream.write_all(format!("{head}{first}").as_bytes()).await.expect("sent");
        stream
    }

    async fn answer(mut stream: TcpStream, rest: &str) -> String {
        let _ = stream.write_all(rest.as_bytes()).await;
        let mut answer = String::new();
        let read = stream.read_to_string(&mut answer);
        let _ = tokio::time::timeout(DEADLINE, read).await.expect("an answer");
        answer
    }

    /// Starts a server whose bodies share 25 bytes.
    async fn listen(timeout: Duration) -> (SocketAddr, Arc<Bodies>) {
        let bodies = Arc::new(Bodies { max_bytes: 25, timeout, ..Bodies::default() });
        let count = |body: Bytes| async move { body.len().to_string() };
        let router = Router::new()
            .route("/write", post(count))
            .route("/api/v3/write_lp", post(count))
            .route("/tasks", post(count))
            .layer(from_fn_with_state(bodies.clone(), measure));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let at = listener.local_addr().expect("bound");
        tokio::spawn(async move { axum::serve(listener, router).await });
        (at, bodies)
    }

    #[tokio::test]
    async fn a_body_that_stands_still_gives_its_part_back() {
        let (at, bodies) = listen(Duration::from_millis(50)).await;
        assert!(answer(begin(at, "123456789").await, "").await.starts_with("HTTP/1.1 503"));
        assert_eq!(bodies.held.load(Ordering::Relaxed), 0);
    }

    #[tokio::test]
    async fn bodies_share_a_limit() {
        let (at, bodies) = listen(DEADLINE).await;
        // Two hold nine bytes each: a third is one too many, until they are complete.
        let slow = [begin(at, "123456789").await, begin(at, "123456789").await];
        while bodies.held.load(Ordering::Relaxed) < 18 {
            tokio::task::yield_now().await;
        }
        let refused = answer(begin(at, "12345").await, "67890").await;
        assert!(refused.starts_with("HTTP/1.1 503"), "{refused}");
        assert_eq!(bodies.refused(), 1);
        for slow in slow {
            assert!(answer(slow, "0").await.starts_with("HTTP/1.1 200"));
        }
        let taken = answer(begin(at, "12345").await, "67890").await;
        assert!(taken.starts_with("HTTP/1.1 200") && taken.ends_with("10"), "{taken}");
        assert_eq!(bodies.held.load(Ordering::Relaxed), 0);
        // The parsed size of a small body counts, too.
        let values = answer(begin_at("/tasks", at, "[0,0,0,0]\\n").await, "").await;
        assert!(
            values.starts_with("HTTP/1.1 413") && values.contains("too many values"),
            "{values}"
        );
        for path in ["/write", "/api/v3/write_lp"] {
            let points = answer(begin_at(path, at, "m a=1,b=22").await, "").await;
            assert!(points.starts_with("HTTP/1.1 200"), "{path}: {points}");
        }
        assert!(bodies.reserve(26).is_none());
        assert_eq!(bodies.held.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn one_address_gets_half_of_the_limit() {
        let bodies = Arc::new(Bodies { max_bytes: 100, ..Bodies::default() });
        let reserve = |last| Reservation::new(bodies.clone(), Some([192, 0, 2, last].into()));
        let first = reserve(1);
        assert!(first.grow(50));
        assert!(!reserve(1).grow(1));
        assert!(reserve(2).grow(50));
        drop(first);
        assert!(bodies.by_address.lock().is_empty());
    }

    #[tokio::test]
    async fn a_write_counts_by_the_memory_of_its_points() {
        let bodies = Bodies::new(10_000);
        let line = |fields| format!("m {}", "f=1,".repeat(fields));
        assert!(bodies.admit_lines(line(100).as_bytes()).await.is_some());
        assert!(bodies.admit_lines(line(1_000).as_bytes()).await.is_none());
    }

    #[tokio::test]
    async fn writes_share_the_lines_that_are_read_at_a_time() {
        let bodies = Bodies::new(MAX_LINES * LINE_BYTES);
        assert!(bodies.admit_lines(&vec![b'\n'; MAX_LINES]).await.is_none());
        assert_eq!(bodies.refused(), 1);
        let most = bodies
            .admit_lines(&vec![b'\n'; MAX_LINES - 1])
            .await
            .expect("as many as one write may have");
        let mut next = std::pin::pin!(bodies.admit_lines(b"m f=1"));
        assert!(next.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        drop(most);
        assert!(next.await.is_some());
    }
}
