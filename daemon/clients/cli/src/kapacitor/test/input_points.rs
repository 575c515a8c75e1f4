//! Loads the points of a test from its lines, from line protocol files, and from recordings.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;

use flate2::read::MultiGzDecoder;
use model::line_protocol::{Interner, LineErrors, Precision, is_whole, parse};
use model::{Dbrp, Duration, Point, Time};

use super::point_line::parse_lines;
use super::suite::{self, Source};
use crate::file;

/// Maximum size of a recording after decompression, in bytes.
const LIMIT: u64 = 1 << 30;

/// A point, and the time at which it reaches the script.
#[derive(Debug)]
pub(super) struct Arrival {
    pub(super) at: Time,
    pub(super) point: Arc<Point>,
}

/// Takes the points that arrive at the same time as one write, in which the task merges the parts
/// of each point.
pub(super) fn merge_parts(
    arrivals: &[Arrival],
    simulation: &mut replay::Simulation,
) -> Vec<Arrival> {
    let writes = arrivals.chunk_by(|a, b| a.at == b.at).flat_map(|write| {
        let points: Vec<_> = write.iter().map(|arrival| Arc::clone(&arrival.point)).collect();
        let points = simulation.merge_parts(&points).unwrap_or(points);
        points.into_iter().map(|point| Arrival { at: write[0].at, point })
    });
    writes.collect()
}

impl Arrival {
    fn after(delay: Duration, point: Arc<Point>) -> Self {
        Self { at: point.time.plus(delay), point }
    }
}

/// Returns the points of all sources in order of arrival, and the time at which the last source
/// ends.
pub(super) fn read(
    sources: &[Source],
    folder: &Path,
    start: Time,
    place: &Dbrp,
) -> Result<(Vec<Arrival>, Duration), String> {
    let mut points = Vec::new();
    let mut end = Duration(0);
    for source in sources {
        match source {
            Source::Line(line) => {
                let line_points = line.points(start, &mut Interner::default(), place)?;
                points
                    .extend(line_points.into_iter().map(|point| Arrival::after(line.delay, point)));
                end = end.max(Duration(line.when.end().0 + line.delay.0));
            }
            Source::File(source) => {
                let file = read_file(source, folder, start, place)?;
                end = file.iter().map(|point| point.time.since(start)).fold(end, Duration::max);
                points.extend(file.into_iter().map(|point| Arrival::after(Duration(0), point)));
            }
        }
    }
    points.sort_by_key(|arrival| arrival.at);
    Ok((points, end))
}

/// Reads a file, and shifts its points so that the first one has the time that the test specifies.
fn read_file(
    source: &suite::File,
    folder: &Path,
    start: Time,
    place: &Dbrp,
) -> Result<Vec<Arc<Point>>, String> {
    let path = folder.join(&source.file);
    let name = path.to_string_lossy().into_owned();
    file::require_extension(&path, &["lp", "srpl"])?;
    let is_recording = client::document::has_extension(&path, &["srpl"]);
    let points = if is_recording {
        read_recording(&path)
    } else {
        let text = file::read(&name)?;
        let precision = Precision::Nanos;
        let interner = &mut Interner::default();
        let Dbrp { db: database, rp: policy } = place;
        let parsed = parse(text.as_bytes(), Time(0), precision, interner, database, policy);
        parsed.map_err(|errors| first_error(&text, &errors))
    };
    let points = points.map_err(|why| format!("{name}: {why}"))?;
    let first = points.iter().map(|point| point.time).min().unwrap_or_default();
    let begin = start.plus(source.at.unwrap_or_default());
    let moved = |point: Arc<Point>| {
        let time = begin.plus(point.time.since(first));
        Arc::new(Point { time, ..Arc::unwrap_or_clone(point) })
    };
    Ok(points.into_iter().map(moved).collect())
}

/// The line number and reason of the first invalid line.
fn first_error(text: &str, errors: &LineErrors) -> String {
    let Some(bad) = errors.lines.first() else { return errors.to_string() };
    match text.lines().position(|line| line.trim() == bad.line.trim()) {
        Some(at) => format!("line {}: {}", at + 1, bad.reason),
        None => errors.to_string(),
    }
}

/// A stream recording is gzipped, with three lines per point: database, retention policy, line
/// protocol.
fn read_recording(path: &Path) -> Result<Vec<Arc<Point>>, String> {
    let mut text = String::new();
    let file = File::open(path).map_err(|e| e.to_string())?;
    let mut unpacked = MultiGzDecoder::new(file).take(LIMIT);
    unpacked.read_to_string(&mut text).map_err(|e| format!("invalid recording: {e}"))?;
    let mut interner = Interner::default();
    let mut points = Vec::new();
    let mut rest = &*text;
    while !rest.is_empty() {
        let mut parts = rest.splitn(3, '\n');
        let (Some(database), Some(policy), Some(lines)) =
            (parts.next(), parts.next(), parts.next())
        else {
            return Err("the recording ends in the middle of a point".to_owned());
        };
        let is_end = |at: &usize| is_whole(&lines.as_bytes()[..=*at]);
        let end = lines.match_indices('\n').map(|(at, _)| at).find(is_end).unwrap_or(lines.len());
        points.extend(parse_lines(&lines[..end], &mut interner, &database.into(), &policy.into())?);
        rest = lines.get(end + 1..).unwrap_or_default();
    }
    Ok(points)
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    fn source(file: &str, at: Option<i64>) -> Source {
        Source::File(suite::File { file: file.into(), at: at.map(Duration::from_secs) })
    }

    #[test]
    fn a_file_begins_when_the_test_says() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path();
        std::fs::write(path.join("a.lp"), "m v=2 9000000000\nm v=1 5000000000\n").expect("written");
        let mut packed = GzEncoder::new(Vec::new(), Compression::default());
        packed
            .write_all(b"x\ny\nm s=\"a\n\\\"b\" 7000000000\nx\ny\nm v=1 8000000000\n")
            .expect("packed");
        std::fs::write(path.join("b.srpl"), packed.finish().expect("packed")).expect("written");
        let place = Dbrp::new("d", "r");
        for (name, at, expect) in [
            ("a.lp", None, [(0, "d"), (4, "d")]),
            ("a.lp", Some(60), [(60, "d"), (64, "d")]),
            ("b.srpl", Some(1), [(1, "x"), (2, "x")]),
        ] {
            let (points, end) = read(&[source(name, at)], path, Time(0), &place).expect(name);
            let shown: Vec<_> =
                points.iter().map(|p| (p.at.0 / 1_000_000_000, &*p.point.database)).collect();
            assert_eq!(shown, expect, "{name}");
            assert_eq!(end.0 / 1_000_000_000, expect[1].0);
        }
        let error = read(&[source("none.lp", None)], path, Time(0), &place).expect_err("missing");
        assert!(error.contains("none.lp: no such file or directory"), "{error}");
        std::fs::write(path.join("bad.lp"), "m v=1 1\n\nm v 2\n").expect("written");
        let error = read(&[source("bad.lp", None)], path, Time(0), &place).expect_err("bad");
        assert!(error.ends_with("bad.lp: line 3: invalid field format"), "{error}");
    }
}
