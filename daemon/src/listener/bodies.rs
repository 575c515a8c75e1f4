//! What the bodies of requests may take of memory together, and how long one may stand still.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use connect::response::json_memory;
use hyper::body::{Body as _, Frame, SizeHint};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, Sleep, sleep};

/// Bytes of all bodies that were read and whose requests are not answered yet.
const TOGETHER: usize = 256 << 20;

/// Lines of points that all writes together may have read and not yet given to tasks. The shortest line becomes
/// a point of 200 bytes. InfluxDB forwards fewer at once: it takes 25 MB, and adds a time to each line.
pub(crate) const LINES: usize = 1_000_000;

/// The answer to a request that finds no room.
pub(crate) const TOO_MUCH: &str = "too much is being written at once; try again soon";

/// How long a client may send nothing in the middle of a body.
const STILL: Duration = Duration::from_secs(30);

/// The bodies of one listener.
#[derive(Debug)]
pub(crate) struct Bodies {
    together: usize,
    still: Duration,
    held: AtomicUsize,
    refused: AtomicU64,
    lines: Semaphore,
}

impl Default for Bodies {
    fn default() -> Self {
        let (held, refused) = (AtomicUsize::new(0), AtomicU64::new(0));
        Self { together: TOGETHER, still: STILL, held, refused, lines: Semaphore::new(LINES) }
    }
}

impl Bodies {
    /// Requests that were refused because all bodies together were too large, or one had too many lines.
    pub(crate) fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// Room for so many bytes that are made of a body; `None`: there is too little.
    pub(crate) fn hold(self: &Arc<Self>, made: usize) -> Option<Share> {
        let (bytes, over) = (AtomicUsize::new(0), AtomicBool::new(false));
        let share = Share { bodies: self.clone(), bytes, over };
        share.take(made).then_some(share)
    }

    /// Waits until the lines of a write may be read; `None`: they are too many for one write.
    pub(crate) async fn read(&self, body: &[u8]) -> Option<SemaphorePermit<'_>> {
        let lines = model::line::most_lines(body);
        if lines > LINES {
            self.refused.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        self.lines.acquire_many(u32::try_from(lines).ok()?).await.ok()
    }
}

/// What one request holds until it is answered.
pub(crate) struct Share {
    bodies: Arc<Bodies>,
    bytes: AtomicUsize,
    over: AtomicBool,
}

impl Share {
    /// Whether there is room for so many bytes more.
    fn take(&self, bytes: usize) -> bool {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        let held = self.bodies.held.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let over = held > self.bodies.together;
        if over && !self.over.swap(true, Ordering::Relaxed) {
            self.bodies.refused.fetch_add(1, Ordering::Relaxed);
        }
        !over
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.bodies.held.fetch_sub(*self.bytes.get_mut(), Ordering::Relaxed);
    }
}

/// Measures the body while it is read.
pub(crate) async fn measure(
    State(bodies): State<Arc<Bodies>>,
    request: Request,
    next: Next,
) -> Response {
    if request.body().is_end_stream() {
        return next.run(request).await;
    }
    let still = bodies.still;
    let together = bodies.together;
    let (bytes, over) = (AtomicUsize::new(0), AtomicBool::new(false));
    let share = Arc::new(Share { bodies, bytes, over });
    // Lines of points have a limit of their own.
    let weigh: fn(&[u8]) -> usize =
        if request.uri().path().ends_with("/write") { <[u8]>::len } else { json_memory };
    let measured = request.map(|body| {
        let (share, timer) = (share.clone(), Box::pin(sleep(still)));
        Body::new(Measured { body, share, weigh, still, timer })
    });
    let response = next.run(measured).await;
    if share.over.load(Ordering::Relaxed) {
        if share.bytes.load(Ordering::Relaxed) > together {
            let text = "the body has too many values; send less at once";
            return (StatusCode::PAYLOAD_TOO_LARGE, text).into_response();
        }
        return (StatusCode::SERVICE_UNAVAILABLE, TOO_MUCH).into_response();
    }
    response
}

struct Measured {
    body: Body,
    share: Arc<Share>,
    weigh: fn(&[u8]) -> usize,
    still: Duration,
    timer: Pin<Box<Sleep>>,
}

impl hyper::body::Body for Measured {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(context);
        match polled {
            Poll::Ready(Some(Ok(frame))) => {
                let until = Instant::now() + self.still;
                self.timer.as_mut().reset(until);
                let weight = frame.data_ref().map_or(0, |data| (self.weigh)(data));
                if self.share.take(weight) {
                    Poll::Ready(Some(Ok(frame)))
                } else {
                    Poll::Ready(Some(Err(axum::Error::new("too many bodies at once"))))
                }
            }
            Poll::Pending if self.timer.as_mut().poll(context).is_ready() => {
                Poll::Ready(Some(Err(axum::Error::new("the body stands still"))))
            }
            polled => polled,
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use axum::Router;
    use axum::middleware::from_fn_with_state;
    use axum::routing::post;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    /// Sends the head of a request with a body of ten bytes, and the first of them.
    async fn begin(to: std::net::SocketAddr, first: &str) -> TcpStream {
        begin_at("/write", to, first).await
    }

    async fn begin_at(path: &str, to: std::net::SocketAddr, first: &str) -> TcpStream {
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
        let _ = tokio::time::timeout(Duration::from_secs(20), read).await.expect("an answer");
        answer
    }

    #[tokio::test]
    async fn bodies_share_a_limit_and_one_that_stands_still_gives_its_part_back() {
        let still = Duration::from_millis(400);
        let bodies = Arc::new(Bodies { together: 25, still, ..Bodies::default() });
        let count = |body: Bytes| async move { body.len().to_string() };
        let router = Router::new()
            .route("/write", post(count))
            .route("/tasks", post(count))
            .layer(from_fn_with_state(bodies.clone(), measure));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let at = listener.local_addr().expect("bound");
        let served = tokio::spawn(async move { axum::serve(listener, router).await });
        // Two hold nine bytes each and never go on: a third is one too many, until they are given up.
        let slow = [begin(at, "123456789").await, begin(at, "123456789").await];
        while bodies.held.load(Ordering::Relaxed) < 18 {
            tokio::task::yield_now().await;
        }
        let refused = answer(begin(at, "12345").await, "67890").await;
        assert!(refused.starts_with("HTTP/1.1 503"), "{refused}");
        assert_eq!(bodies.refused(), 1);
        for slow in slow {
            assert!(answer(slow, "").await.starts_with("HTTP/1.1 4"));
        }
        let taken = answer(begin(at, "12345").await, "67890").await;
        assert!(taken.starts_with("HTTP/1.1 200") && taken.ends_with("10"), "{taken}");
        assert_eq!(bodies.held.load(Ordering::Relaxed), 0);
        // What a small body becomes counts, too.
        let values = answer(begin_at("/tasks", at, "[0,0,0,0]\\n").await, "").await;
        assert!(
            values.starts_with("HTTP/1.1 413") && values.contains("too many values"),
            "{values}"
        );
        assert!(bodies.hold(26).is_none());
        assert_eq!(bodies.held.load(Ordering::Relaxed), 0);
        served.abort();
    }

    #[tokio::test]
    async fn writes_share_the_lines_that_are_read_at_a_time() {
        let bodies = Bodies::default();
        assert!(bodies.read(&vec![b'\n'; LINES]).await.is_none());
        assert_eq!(bodies.refused(), 1);
        let most =
            bodies.read(&vec![b'\n'; LINES - 1]).await.expect("as many as one write may have");
        let mut next = std::pin::pin!(bodies.read(b"m f=1"));
        assert!(next.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        drop(most);
        assert!(next.await.is_some());
    }
}
