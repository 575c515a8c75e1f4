//! Records the points for a task as they arrive.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender};

use dataplane::input::ingest::Inbox;
use dataplane::input::task_queue::TaskQueue;
use engine::{Seen, SeriesKey, TaskKey};
use model::{Duration, Time};
use platform::system::clock;
use replica::{Points, Polled};

use super::runs::{POLL, RunControl, RunResult};
use super::stream_file::PointWriter;

/// Time that a recording waits past its end for points that are still in transit.
pub(super) const GRACE: Duration = Duration::from_secs(10);

/// A crash loses the points since the last flush.
const FLUSH_INTERVAL: std::time::Duration = std::time::Duration::from_secs(1);

/// Passes points to the thread that records them.
pub(super) struct Channel {
    pub(super) sender: Sender<Points>,
    /// The task sorts each write by time. A replay cannot, because the file does not tell where a
    /// write ends.
    pub(super) sorts_writes: bool,
}

impl Inbox for Channel {
    fn take(&self, _: TaskKey, mut points: Points) {
        if self.sorts_writes {
            Arc::make_mut(&mut points.points).sort_by_key(|point| point.time);
        }
        // The receiver is gone once the recording has ended.
        let _ = self.sender.send(points);
    }

    // `record` reads the count of the queue.
    fn note_dropped(&self, _: TaskKey) {}
}

/// Writes points until one is later than `stop`. If `stop` is in the future, the recording also
/// ends `grace` after it, because the data may have stopped.
pub(super) fn record(
    path: &Path,
    stop: Time,
    grace: Duration,
    arrivals: &Receiver<Points>,
    queue: &TaskQueue,
    control: &RunControl,
) -> RunResult {
    let mut file = PointWriter::create(path)?;
    let deadline = (stop > clock::now()).then(|| stop.plus(grace));
    let mut flush_at = clock::elapsed() + FLUSH_INTERVAL;
    let mut seen = Seen::default();
    let result = 'recording: loop {
        if clock::elapsed() >= flush_at {
            file.flush()?;
            flush_at = clock::elapsed() + FLUSH_INTERVAL;
        }
        if let missing @ 1.. = queue.dropped() {
            break Err(format!("{missing} points are missing: the disk was too slow").into());
        }
        if let Ok(Points { write, points, bytes }) = arrivals.recv_timeout(POLL) {
            for point in points.iter().filter(|point| is_new(point, write.polled, &mut seen)) {
                if point.time > stop {
                    break 'recording Ok(());
                }
                file.write(point)?;
            }
            queue.release(bytes);
        }
        // Points that arrived before the deadline are still written.
        if deadline.is_some_and(|deadline| clock::now() >= deadline) && queue.waiting() == 0 {
            break Ok(());
        }
        if let Err(stopped) = control.check() {
            break Err(stopped.into());
        }
    };
    file.finish()?;
    result
}

/// False for a point that both a poll and a writer have brought, or two polls.
fn is_new(point: &model::Point, polled: Option<Polled>, seen: &mut Seen) -> bool {
    let series = SeriesKey::from_point(point);
    match polled {
        Some(Polled::Behind) => {}
        Some(Polled::Current | Polled::Ahead) if seen.lacks(series, point.time) != Some(false) => {
            seen.add_read(series, point.time, clock::now());
        }
        None if !seen.was_read(series, point.time) => seen.add(series, point.time, clock::now()),
        _ => return false,
    }
    true
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use dataplane::input::task_queue::{MAX_DELAY, QUEUE_BYTES};
    use model::line_protocol::{self, Interner, Precision};
    use replica::Logged;

    use super::super::stream_file::PointReader;
    use super::*;

    fn points(lines: &str) -> Points {
        let name = "x".into();
        let precision = Precision::Nanos;
        let points = line_protocol::parse(
            lines.as_bytes(),
            Time(0),
            precision,
            &mut Interner::new(),
            &name,
            &name,
        )
        .expect("valid");
        Points { write: Logged::default(), points: points.into(), bytes: 0 }
    }

    fn read_all(path: &Path) -> Vec<Arc<model::Point>> {
        let mut reader = PointReader::open(path).expect("opened");
        std::iter::from_fn(|| reader.read().expect("read")).collect()
    }

    #[test]
    fn a_recording_ends_with_a_later_point_or_when_its_time_is_over() {
        let dir = tempfile::tempdir().expect("a directory");
        let soon = clock::now().plus(Duration(300_000_000));
        for (stop, lines, expect) in [
            (Time(50), "m v=1 50\nm v=2 10\nm v=3 51\nm v=4 20", Ok(2)),
            (Time(50), "m v=1 50", Err("it was stopped before it finished")),
            (soon, "m v=1 50", Ok(1)),
        ] {
            let path = dir.path().join("r.srpl");
            let (sender, inbox) = channel();
            sender.send(points(lines)).expect("sent");
            let control = RunControl::default();
            if expect.is_err() {
                control.stop();
            }
            let result = record(&path, stop, Duration(0), &inbox, &TaskQueue::default(), &control);
            let result = result.map(|()| read_all(&path).len());
            assert_eq!(result.map_err(|e| e.to_string()), expect.map_err(str::to_owned));
            std::fs::remove_file(&path).expect("removed");
        }
    }

    #[test]
    fn a_recording_with_a_gap_has_failed() {
        let dir = tempfile::tempdir().expect("a directory");
        let queue = TaskQueue::default();
        for n in 0..3 {
            queue.admit(QUEUE_BYTES, 7, n * MAX_DELAY);
        }
        let (_sender, inbox) = channel();
        let path = dir.path().join("r.srpl");
        let control = RunControl::default();
        let result = record(&path, Time(50), Duration(0), &inbox, &queue, &control);
        let error = result.expect_err("points are missing").to_string();
        assert!(error.starts_with("7 points are missing"), "{error}");
    }
}
