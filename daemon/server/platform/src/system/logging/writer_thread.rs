//! Writes the log on a thread, so that logging never blocks: the reader of a pipe may stall, and
//! the disk of a file may hang. Lines that are not written in time are dropped and counted.

use std::io::{self, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

/// Buffer size in bytes.
const BUFFER_BYTES: usize = 4 << 20;

/// A handle on the writer thread.
pub(super) struct Pipe(Arc<Shared>);

#[derive(Default)]
struct Shared {
    state: Mutex<PipeBuffer>,
    changed: Condvar,
}

#[derive(Default)]
struct PipeBuffer {
    waiting: Vec<u8>,
    writing: bool,
    /// Lines that failed to be written.
    lost: u64,
    ended: bool,
}

impl Pipe {
    pub(super) fn start(to: impl Write + Send + 'static) -> io::Result<Self> {
        let shared = Arc::new(Shared::default());
        let writer = shared.clone();
        thread::Builder::new().name("log".to_owned()).spawn(move || writer.run(to))?;
        Ok(Self(shared))
    }

    /// Queues a line. Fails if the buffer is full.
    pub(super) fn write(&self, line: &[u8]) -> io::Result<()> {
        let mut state = self.0.lock();
        if state.waiting.len() + line.len() > BUFFER_BYTES {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        state.waiting.extend_from_slice(line);
        self.0.changed.notify_all();
        Ok(())
    }

    /// Returns a function that waits, up to a time limit, until all lines are written. Call it
    /// without holding the log's lock, so that other threads can still log.
    pub(super) fn flush(&self) -> impl Fn(Duration) + use<> {
        let shared = self.0.clone();
        move |within| {
            let waits = |state: &mut PipeBuffer| state.writing || !state.waiting.is_empty();
            let _ = shared.changed.wait_timeout_while(shared.lock(), within, waits);
        }
    }

    /// Lines that were queued but could not be written.
    pub(super) fn lost(&self) -> u64 {
        self.0.lock().lost
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        self.0.lock().ended = true;
        self.0.changed.notify_all();
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, PipeBuffer> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes queued lines until the log is closed.
    fn run(&self, mut to: impl Write) {
        let mut state = self.lock();
        loop {
            if !state.waiting.is_empty() {
                let lines = std::mem::take(&mut state.waiting);
                state.writing = true;
                drop(state);
                let written = to.write_all(&lines).and_then(|()| to.flush());
                state = self.lock();
                state.writing = false;
                if written.is_err() {
                    state.lost += lines.split(|byte| *byte == b'\n').count() as u64 - 1;
                }
                self.changed.notify_all();
            } else if state.ended {
                return;
            } else {
                state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader};
    use std::os::unix::net::UnixStream;

    use super::*;
    use crate::DEADLINE;

    #[test]
    fn logging_never_blocks_and_every_line_is_written_or_counted() {
        let (ours, theirs) = UnixStream::pair().expect("a pair");
        let pipe = Pipe::start(ours).expect("a thread");
        let line = [&[b'x'; 999][..], b"\n"].concat();
        // More than the socket and the buffer can hold, and there is no reader.
        let mut lost: usize = 0;
        for _ in 0..20_000 {
            if pipe.write(&line).is_err() {
                lost += 1;
            }
        }
        assert!(lost > 5_000, "{lost}");
        let reader = thread::spawn(move || BufReader::new(theirs).lines().count());
        pipe.flush()(DEADLINE);
        pipe.write(&line).expect("there is room again");
        pipe.flush()(DEADLINE);
        assert_eq!(pipe.lost(), 0);
        drop(pipe);
        assert_eq!(reader.join().expect("it ends"), 20_000 - lost + 1);
    }

    #[test]
    fn lines_for_a_closed_pipe_are_counted() {
        let (ours, theirs) = UnixStream::pair().expect("a pair");
        drop(theirs);
        let pipe = Pipe::start(ours).expect("a thread");
        pipe.write(b"one\ntwo\n").expect("taken");
        pipe.flush()(DEADLINE);
        assert_eq!(pipe.lost(), 2);
    }
}
