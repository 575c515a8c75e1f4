//! Timeouts of a connection: for the first byte, for the headers of a request, and for idleness.
//!
//! hyper's header timeout also runs between requests. That would close the connection of a client
//! that writes every ten seconds just as its next request arrives, so ours starts at the first
//! byte.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use hyper::rt::{Sleep, Timer};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::sleep;

use super::ListenerLimits;

/// A stream with an idle timeout. It counts its reads for the [`HeaderTimer`].
pub(super) struct TimedStream<S> {
    stream: S,
    reads: Arc<AtomicU64>,
    limits: ListenerLimits,
    idle: Pin<Box<tokio::time::Sleep>>,
}

impl<S> TimedStream<S> {
    pub(super) fn new(stream: S, limits: &ListenerLimits) -> Self {
        let idle = Box::pin(sleep(limits.header_time));
        Self { stream, reads: Arc::default(), limits: limits.clone(), idle }
    }

    pub(super) fn header_timer(&self) -> HeaderTimer {
        HeaderTimer { reads: self.reads.clone(), is_used: AtomicBool::new(false) }
    }

    fn reset_idle(&mut self) {
        self.idle.as_mut().reset(tokio::time::Instant::now() + self.limits.idle_time);
    }
}

type PollIo<T> = Poll<io::Result<T>>;

impl<S: AsyncRead + Unpin> AsyncRead for TimedStream<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context, buffer: &mut ReadBuf) -> PollIo<()> {
        let read = Pin::new(&mut self.stream).poll_read(cx, buffer);
        if read.is_ready() {
            self.reads.fetch_add(1, Ordering::Relaxed);
            self.reset_idle();
            return read;
        }
        ready!(self.idle.as_mut().poll(cx));
        self.limits.closed_connections.timed_out.fetch_add(1, Ordering::Relaxed);
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimedStream<S> {
    /// Writing also resets the idle timeout: a response such as `/logs` can last for days.
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context, bytes: &[u8]) -> PollIo<usize> {
        let written = ready!(Pin::new(&mut self.stream).poll_write(cx, bytes));
        self.reset_idle();
        Poll::Ready(written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context) -> PollIo<()> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context) -> PollIo<()> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// A timer for hyper whose sleeps start at the next read.
pub(super) struct HeaderTimer {
    reads: Arc<AtomicU64>,
    is_used: AtomicBool,
}

struct FromFirstByte {
    reads: Arc<AtomicU64>,
    reads_before: u64,
    time: Duration,
    sleep: Option<Pin<Box<tokio::time::Sleep>>>,
}

impl Timer for HeaderTimer {
    fn sleep(&self, time: Duration) -> Pin<Box<dyn Sleep>> {
        // The first request has already begun: hyper read it to detect the HTTP version.
        let is_first = !self.is_used.swap(true, Ordering::Relaxed);
        let reads_before = if is_first { 0 } else { self.reads.load(Ordering::Relaxed) };
        Box::pin(FromFirstByte { reads: self.reads.clone(), reads_before, time, sleep: None })
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        self.sleep(deadline.saturating_duration_since(Instant::now()))
    }
}

impl Sleep for FromFirstByte {}

impl Future for FromFirstByte {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context) -> Poll<()> {
        if self.reads.load(Ordering::Relaxed) == self.reads_before {
            // No waker is needed: each read wakes the connection, which polls this again.
            return Poll::Pending;
        }
        let time = self.time;
        self.sleep.get_or_insert_with(|| Box::pin(sleep(time))).as_mut().poll(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    #[tokio::test]
    async fn a_streamed_response_keeps_a_silent_client_connected() {
        let limits = ListenerLimits::default();
        let mut stream = TimedStream::new(tokio::io::sink(), &limits);
        let written_at = tokio::time::Instant::now();
        stream.write_all(b"x").await.expect("written");
        assert!(stream.idle.deadline() >= written_at + limits.idle_time);
    }
}
