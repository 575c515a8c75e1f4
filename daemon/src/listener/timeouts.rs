//! Timeouts of connections: until the first byte, for the headers of a request, and while neither side sends
//! anything. A client that sends every ten seconds may keep its connection between two requests: one that is closed
//! just as the next request comes loses it.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use hyper::rt::{Sleep, Timer};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::Limits;

/// A stream with an idle timeout, which counts its reads.
pub(super) struct TimedStream<S> {
    stream: S,
    reads: Reads,
    limits: Limits,
    idle: Pin<Box<tokio::time::Sleep>>,
}

/// How often a stream has brought something.
#[derive(Clone, Default)]
pub(super) struct Reads(Arc<AtomicU64>);

impl<S> TimedStream<S> {
    pub(super) fn new(stream: S, limits: &Limits) -> Self {
        let idle = Box::pin(tokio::time::sleep(limits.header_time));
        Self { stream, reads: Reads::default(), limits: limits.clone(), idle }
    }

    /// Writing resets the idle timeout, too: an answer such as that of the log may go on for days.
    fn note(&mut self, written: &Poll<io::Result<usize>>) {
        if written.is_ready() {
            self.idle.as_mut().reset(tokio::time::Instant::now() + self.limits.idle_time);
        }
    }

    pub(super) fn header_timer(&self) -> HeaderTimer {
        HeaderTimer { reads: self.reads.clone(), is_used: AtomicBool::new(false) }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimedStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let read = Pin::new(&mut this.stream).poll_read(cx, buffer);
        if read.is_ready() {
            this.reads.0.fetch_add(1, Ordering::Relaxed);
            this.idle.as_mut().reset(tokio::time::Instant::now() + this.limits.idle_time);
            return read;
        }
        ready!(this.idle.as_mut().poll(cx));
        this.limits.ended.timed_out.fetch_add(1, Ordering::Relaxed);
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimedStream<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let written = Pin::new(&mut this.stream).poll_write(cx, bytes);
        this.note(&written);
        written
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let written = Pin::new(&mut this.stream).poll_write_vectored(cx, bytes);
        this.note(&written);
        written
    }
}

/// Times headers. hyper asks for a sleep as soon as it waits for a request; this one begins with the first byte.
pub(super) struct HeaderTimer {
    reads: Reads,
    is_used: AtomicBool,
}

struct FromFirstByte {
    reads: Reads,
    before: u64,
    time: Duration,
    sleep: Option<Pin<Box<tokio::time::Sleep>>>,
}

impl Timer for HeaderTimer {
    fn sleep(&self, time: Duration) -> Pin<Box<dyn Sleep>> {
        let reads = self.reads.clone();
        // The first bytes of all were read before, to see which HTTP it is.
        let is_first = !self.is_used.swap(true, Ordering::Relaxed);
        let before = if is_first { 0 } else { reads.0.load(Ordering::Relaxed) };
        Box::pin(FromFirstByte { reads, before, time, sleep: None })
    }

    fn sleep_until(&self, deadline: Instant) -> Pin<Box<dyn Sleep>> {
        self.sleep(deadline.saturating_duration_since(Instant::now()))
    }
}

impl Sleep for FromFirstByte {}

impl Future for FromFirstByte {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        if self.sleep.is_none() {
            if self.reads.0.load(Ordering::Relaxed) == self.before {
                // Whatever is read wakes the connection, and that looks here again.
                return Poll::Pending;
            }
            self.sleep = Some(Box::pin(tokio::time::sleep(self.time)));
        }
        self.sleep.as_mut().expect("set above").as_mut().poll(cx)
    }
}
