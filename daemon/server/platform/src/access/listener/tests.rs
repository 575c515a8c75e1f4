//! The limits of a listener, each reached over a real socket.
//!
//! A test shortens only the timeout that it waits for, so that no other one ends on a busy machine.

use std::io::Write as _;

use axum::routing::get;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::Notify;

use super::*;
use crate::DEADLINE;

/// A timeout that a test waits for, and one that does not end during a test.
const SHORT: Duration = Duration::from_millis(100);
const LONG: Duration = Duration::from_hours(1);

fn limits() -> ListenerLimits {
    ListenerLimits {
        connections: 4,
        header_time: LONG,
        idle_time: LONG,
        header_bytes: 16 << 10,
        write_time: LONG,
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
    let waited = timeout(DEADLINE, all).await;
    assert!(waited.is_ok(), "{:?}, not {wanted:?}", counts());
}

/// The handler of `/slow` reports that it has begun, and waits until it may end.
#[derive(Default)]
struct Slow {
    has_begun: Notify,
    may_end: Notify,
}

struct Listening {
    at: SocketAddr,
    slow: Arc<Slow>,
    stop: watch::Sender<bool>,
    served: tokio::task::JoinHandle<()>,
}

async fn listen(limits: &ListenerLimits) -> Listening {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = listener.local_addr().unwrap();
    let (stop, stops) = watch::channel(false);
    let slow = Arc::<Slow>::default();
    let handler_state = slow.clone();
    let respond_slowly = move || async move {
        handler_state.has_begun.notify_one();
        handler_state.may_end.notified().await;
        "done"
    };
    let router = Router::new()
        .route("/", get(|| async { "here" }))
        .route("/slow", get(respond_slowly))
        .route("/large", get(|| async { "x".repeat(64 << 20) }));
    let refused = Arc::new(Rejections::new("http"));
    let served = tokio::spawn(serve(listener, router, limits.clone(), None, refused, stops, LONG));
    Listening { at, slow, stop, served }
}

/// Connects and sends without yielding, so the bytes are there when the listener accepts.
fn send(to: SocketAddr, bytes: &[u8]) -> TcpStream {
    let mut stream = std::net::TcpStream::connect(to).unwrap();
    stream.write_all(bytes).unwrap();
    stream.set_nonblocking(true).unwrap();
    TcpStream::from_std(stream).unwrap()
}

/// Everything until the other side closes.
async fn rest(mut stream: TcpStream) -> String {
    let mut bytes = Vec::new();
    let _ = timeout(DEADLINE, stream.read_to_end(&mut bytes)).await.expect("closed");
    String::from_utf8_lossy(&bytes).into_owned()
}

fn ask(path: &str) -> Vec<u8> {
    format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").into_bytes()
}

/// A request after which the connection stays open.
const KEEP_ALIVE: &[u8] = b"GET / HTTP/1.1\r\nHost: x\r\n\r\n";

#[tokio::test]
async fn slow_headers_end_their_connection() {
    let limits = ListenerLimits { header_time: SHORT, ..limits() };
    let server = listen(&limits).await;
    for slow in [send(server.at, b"GET / HTTP/1.1\r\nHost: x\r\n"), send(server.at, b"G")] {
        assert!(!rest(slow).await.starts_with("HTTP/1.1 200"));
    }
    ended(&limits, [2, 0]).await;
}

#[tokio::test]
async fn the_time_for_headers_ends_a_silent_connection_but_not_one_between_requests() {
    let limits = ListenerLimits { header_time: SHORT, ..limits() };
    let server = listen(&limits).await;
    let mut stream = send(server.at, KEEP_ALIVE);
    let mut answer = [0; 1024];
    let read = stream.read(&mut answer).await.unwrap();
    assert!(answer[..read].ends_with(b"here"), "{:?}", String::from_utf8_lossy(&answer[..read]));

    // Together, these last twice as long as headers may take.
    for _ in 0..2 {
        assert_eq!(rest(send(server.at, b"")).await, "");
    }
    stream.write_all(&ask("/")).await.unwrap();
    assert!(rest(stream).await.ends_with("here"));
    ended(&limits, [0, 2]).await;
}

#[tokio::test]
async fn an_idle_connection_is_ended() {
    let limits = ListenerLimits { idle_time: SHORT, ..limits() };
    let server = listen(&limits).await;
    assert!(rest(send(server.at, KEEP_ALIVE)).await.ends_with("here"));
    ended(&limits, [0, 1]).await;
}

/// Only Linux has `TCP_USER_TIMEOUT`.
#[tokio::test]
#[cfg(target_os = "linux")]
async fn who_asks_and_never_reads_gives_the_place_back() {
    let limits = ListenerLimits { write_time: SHORT, ..limits() };
    let server = listen(&limits).await;
    let _deaf = [send(server.at, &ask("/large")), send(server.at, &ask("/large"))];
    ended(&limits, [0, 2]).await;
}

#[tokio::test]
async fn silent_connections_keep_nobody_out() {
    let limits = ListenerLimits { connections: 8, ..limits() };
    let server = listen(&limits).await;
    let mut silent = Vec::new();
    for _ in 0..20 {
        silent.push(TcpStream::connect(server.at).await.unwrap());
    }
    let slow = send(server.at, &ask("/slow"));
    server.slow.has_begun.notified().await;
    for _ in 0..2 {
        assert!(rest(send(server.at, &ask("/"))).await.ends_with("here"));
    }
    server.slow.may_end.notify_one();
    assert!(rest(slow).await.ends_with("done"), "a busy connection is not evicted");
    assert!(limits.closed_connections.evicted.load(Ordering::Relaxed) > 12);
}

#[tokio::test]
async fn headers_over_the_limit_are_refused() {
    let limits = limits();
    let server = listen(&limits).await;
    let head = format!("GET / HTTP/1.1\r\nHost: x\r\nX: {}\r\n\r\n", "x".repeat(64 << 10));
    let mut stream = TcpStream::connect(server.at).await.unwrap();
    let _ = stream.write_all(head.as_bytes()).await;
    let answer = rest(stream).await;
    assert!(!answer.starts_with("HTTP/1.1 200"), "{answer}");
    ended(&limits, [1, 0]).await;
}

#[tokio::test]
async fn a_stop_lets_requests_end_and_takes_no_new_ones() {
    let server = listen(&limits()).await;
    let idle = send(server.at, b"");
    let slow = send(server.at, &ask("/slow"));
    server.slow.has_begun.notified().await;
    server.stop.send(true).unwrap();
    assert_eq!(rest(idle).await, "");
    server.slow.may_end.notify_one();
    assert!(rest(slow).await.ends_with("done"));
    timeout(DEADLINE, server.served).await.expect("ended").unwrap();
    assert!(TcpStream::connect(server.at).await.is_err(), "the port is closed");
}
