//! The limits of a listener, each reached over a real socket.

use std::pin::Pin;
use std::task::{Context, Poll};

use axum::routing::get;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;

/// Longest time anything here may take.
const TIMEOUT: Duration = Duration::from_secs(20);

fn limits() -> ListenerLimits {
    ListenerLimits {
        connections: 4,
        header_time: Duration::from_millis(300),
        idle_time: Duration::from_millis(1500),
        header_bytes: 16 << 10,
        write_time: Duration::from_millis(500),
        ..ListenerLimits::default()
    }
}

/// How many connections ended for their headers, and for silence, once there are so many.
async fn ended(limits: &ListenerLimits, wanted: [u64; 2]) {
    let counts = || {
        [&limits.closed_connections.headers, &limits.closed_connections.timed_out]
            .map(|n| n.load(Ordering::Relaxed))
    };
    let all = async {
        while counts() != wanted {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let waited = timeout(TIMEOUT, all).await;
    assert!(waited.is_ok(), "{:?}, not {wanted:?}", counts());
}

/// Signals that the handler of `/started` is running.
static STARTED: tokio::sync::Notify = tokio::sync::Notify::const_new();

/// A listener with these limits; the sender stops it.
async fn listen() -> (SocketAddr, watch::Sender<bool>, tokio::task::JoinHandle<()>) {
    listen_with(limits()).await
}

async fn listen_with(
    limits: ListenerLimits,
) -> (SocketAddr, watch::Sender<bool>, tokio::task::JoinHandle<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = listener.local_addr().unwrap();
    let (stop, stops) = watch::channel(false);
    let slow = || async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        "done"
    };
    let started = move || async move {
        STARTED.notify_one();
        slow().await
    };
    let router = Router::new()
        .route("/", get(|| async { "here" }))
        .route("/slow", get(slow))
        .route("/large", get(|| async { "x".repeat(64 << 20) }))
        .route(
            "/drips",
            get(|| async {
                let now = Box::pin(tokio::time::sleep(Duration::ZERO));
                Body::new(Slow(0, now))
            }),
        )
        .route("/started", get(started));
    let refused = Arc::new(Rejections::new("http"));
    let served = tokio::spawn(serve(listener, router, limits, None, refused, stops, TIMEOUT));
    (at, stop, served)
}

async fn send(to: SocketAddr, bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(to).await.unwrap();
    stream.write_all(bytes).await.unwrap();
    stream
}

/// Everything until the other side closes.
async fn rest(mut stream: TcpStream) -> String {
    let mut bytes = Vec::new();
    let _ = timeout(TIMEOUT, stream.read_to_end(&mut bytes)).await.expect("closed");
    String::from_utf8_lossy(&bytes).into_owned()
}

fn ask(path: &str) -> Vec<u8> {
    format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").into_bytes()
}

#[tokio::test]
async fn slow_headers_end_their_connection() {
    let limits = limits();
    let (at, _stop, _) = listen_with(limits.clone()).await;
    let first = send(at, b"GET / HTTP/1.1\r\nHost: x\r\n").await;
    let second = send(at, b"G").await;
    for slow in [first, second] {
        assert!(!rest(slow).await.starts_with("HTTP/1.1 200"));
    }
    ended(&limits, [2, 0]).await;
}

#[tokio::test]
async fn connection_is_kept_between_requests_and_ended_when_nobody_says_anything() {
    let limits = limits();
    let (at, _stop, _) = listen_with(limits.clone()).await;
    let silent = TcpStream::connect(at).await.unwrap();
    let mut stream = TcpStream::connect(at).await.unwrap();
    for _ in 0..3 {
        stream.write_all(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
        let mut answer = [0; 1024];
        let read = stream.read(&mut answer).await.unwrap();
        assert!(
            answer[..read].ends_with(b"here"),
            "{:?}",
            String::from_utf8_lossy(&answer[..read])
        );
        // Longer than headers may take.
        tokio::time::sleep(Duration::from_millis(600)).await;
    }
    assert_eq!(rest(silent).await, "");
    assert_eq!(rest(stream).await, "");
    ended(&limits, [0, 2]).await;
}

/// A response of ten bytes that takes longer than the idle timeout.
struct Slow(u32, Pin<Box<tokio::time::Sleep>>);

impl hyper::body::Body for Slow {
    type Data = hyper::body::Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<hyper::body::Frame<Self::Data>, Self::Error>>> {
        std::task::ready!(self.1.as_mut().poll(cx));
        let next = tokio::time::Instant::now() + Duration::from_millis(250);
        self.1.as_mut().reset(next);
        self.0 += 1;
        let frame = hyper::body::Frame::data(hyper::body::Bytes::from_static(b"x"));
        Poll::Ready((self.0 <= 10).then_some(Ok(frame)))
    }
}

#[tokio::test]
async fn a_streamed_response_keeps_a_silent_client_connected() {
    let limits = limits();
    let (at, _stop, _) = listen_with(limits.clone()).await;
    let heard = rest(send(at, &ask("/drips")).await).await;
    assert_eq!(heard.matches("\r\nx\r\n").count(), 10, "{heard}");
    ended(&limits, [0, 0]).await;
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "only Linux has TCP_USER_TIMEOUT")]
async fn who_asks_and_never_reads_gives_the_place_back() {
    let limits = limits();
    let (at, _stop, _) = listen_with(limits.clone()).await;
    let _deaf = [send(at, &ask("/large")).await, send(at, &ask("/large")).await];
    ended(&limits, [0, 2]).await;
}

#[tokio::test]
async fn silent_connections_keep_nobody_out() {
    // No idle timeout expires during the test.
    let long = Duration::from_hours(1);
    let limits = ListenerLimits { connections: 8, header_time: long, idle_time: long, ..limits() };
    let (at, _stop, _) = listen_with(limits.clone()).await;
    let mut silent = Vec::new();
    for _ in 0..20 {
        silent.push(TcpStream::connect(at).await.unwrap());
    }
    let slow = send(at, &ask("/slow")).await;
    for _ in 0..2 {
        assert!(rest(send(at, &ask("/")).await).await.ends_with("here"));
    }
    assert!(rest(slow).await.ends_with("done"), "a busy connection is not evicted");
    assert!(limits.closed_connections.evicted.load(Ordering::Relaxed) > 12);
}

#[tokio::test]
async fn headers_over_the_limit_are_refused() {
    let limits = limits();
    let (at, _stop, _) = listen_with(limits.clone()).await;
    let head = format!("GET / HTTP/1.1\r\nHost: x\r\nX: {}\r\n\r\n", "x".repeat(64 << 10));
    let mut stream = TcpStream::connect(at).await.unwrap();
    let _ = stream.write_all(head.as_bytes()).await;
    let answer = rest(stream).await;
    assert!(!answer.starts_with("HTTP/1.1 200"), "{answer}");
    ended(&limits, [1, 0]).await;
}

#[tokio::test]
async fn a_stop_lets_requests_end_and_takes_no_new_ones() {
    let (at, stop, served) = listen().await;
    let slow = send(at, &ask("/started")).await;
    let idle = send(at, b"").await;
    STARTED.notified().await;
    stop.send(true).unwrap();
    assert!(rest(slow).await.ends_with("done"));
    assert_eq!(rest(idle).await, "");
    timeout(TIMEOUT, served).await.expect("ended").unwrap();
    assert!(TcpStream::connect(at).await.is_err(), "the port is closed");
}
