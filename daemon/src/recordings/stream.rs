//! Records the points that a task gets, as they come.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration as Elapsed;

use model::{Duration, Point, Time};

use super::points::PointWriter;
use crate::clock;
use crate::workers::Job;
use crate::workers::feed::Feed;

/// How long after its end a recording waits for a point that ends it. Points of its time may still be on their way.
pub(super) const LATE: Duration = Duration::from_secs(10);

/// Time between two looks whether all points have come and the time is over. A crash costs what came since the last one.
const LOOK: Elapsed = Elapsed::from_secs(1);

/// Writes points until one is later than `stop`, which is not recorded. If `stop` lies ahead, the clock ends it, too:
/// the data may have fallen silent. Then it waits for `late` points. Gives the size of the file.
pub(super) fn record(
    path: &Path,
    stop: Time,
    late: Duration,
    jobs: &Receiver<Job>,
    feed: &Feed,
) -> Result<u64, String> {
    let failed = |error: io::Error| format!("failed to write {}: {error}", path.display());
    let mut file = PointWriter::create(path).map_err(failed)?;
    let deadline = (stop > clock::now()).then(|| stop.plus(late));
    let mut result = Ok(());
    let mut flush_at = clock::elapsed() + LOOK;
    loop {
        if clock::elapsed() >= flush_at {
            file.flush().map_err(failed)?;
            flush_at = clock::elapsed() + LOOK;
        }
        let left = deadline.map_or(LOOK, |deadline| deadline.since(clock::now()).to_std());
        let missing = feed.dropped();
        if missing > 0 {
            let text =
                format!("{missing} points are missing: they came faster than the disk took them");
            result = Err(text);
            break;
        }
        match jobs.recv_timeout(left.min(LOOK)) {
            Ok(Job::Points { points, bytes, .. }) => {
                let is_over = write(&mut file, &points, stop).map_err(failed)?;
                feed.release(bytes);
                if is_over {
                    break;
                }
            }
            Ok(Job::End) | Err(RecvTimeoutError::Disconnected) => {
                result = Err("it was stopped before its end".to_owned());
                break;
            }
            // What had come by then is written.
            Err(RecvTimeoutError::Timeout) if left.is_zero() => break,
            Ok(_) | Err(RecvTimeoutError::Timeout) => {}
        }
    }
    let size = file.finish().map_err(failed)?;
    result.map(|()| size)
}

/// Whether a point is later than `stop`; those before it are written.
fn write(file: &mut PointWriter, points: &[Arc<Point>], stop: Time) -> io::Result<bool> {
    for point in points {
        if point.time > stop {
            return Ok(true);
        }
        file.write(point)?;
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use engine::TaskKey;
    use model::line::{self, Interner, Precision};

    use super::super::points::PointReader;
    use super::*;
    use crate::workers::feed::QUEUE_BYTES;

    fn points(lines: &str) -> Job {
        let name = "x".into();
        let precision = Precision::Nanos;
        let points =
            line::parse(lines.as_bytes(), Time(0), precision, &mut Interner::new(), &name, &name)
                .expect("valid");
        Job::Points { key: TaskKey(1), points: points.into(), bytes: 0 }
    }

    #[test]
    fn a_recording_ends_with_a_later_point_or_when_its_time_is_over() {
        let dir = tempfile::tempdir().expect("a directory");
        let soon = clock::now().plus(Duration(300_000_000));
        for (stop, jobs, expect) in [
            (Time(50), vec![points("m v=1 50\nm v=2 10\nm v=3 51\nm v=4 20")], Ok(2)),
            (Time(50), vec![points("m v=1 50"), Job::End], Err("it was stopped before its end")),
            (soon, vec![points("m v=1 50")], Ok(1)),
        ] {
            let path = dir.path().join("r.srpl");
            let (sender, inbox) = channel();
            for job in jobs {
                sender.send(job).expect("sent");
            }
            let result = record(&path, stop, Duration(0), &inbox, &Feed::default());
            let read = PointReader::open(&path).and_then(|mut file| file.read()).expect("read");
            assert_eq!(result.map(|_| read.len()), expect.map_err(str::to_owned));
            std::fs::remove_file(&path).expect("removed");
        }
    }
    #[tokio::test]
    async fn a_recording_with_a_hole_has_failed() {
        let dir = tempfile::tempdir().expect("a directory");
        let (feed, now) = (Feed::default(), tokio::time::Instant::now());
        assert!(feed.admit(QUEUE_BYTES, 1, now).await && !feed.admit(1, 7, now).await);
        let (_sender, inbox) = channel();
        let result = record(&dir.path().join("r.srpl"), Time(50), Duration(0), &inbox, &feed);
        let error = result.expect_err("points are missing");
        assert!(error.starts_with("7 points are missing"), "{error}");
    }
}
