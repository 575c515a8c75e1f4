//! Sorts points by time, even if they do not fit in memory. Parts are sorted in memory, written to
//! temporary files, and merged at the end.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use model::Point;

use super::TEMPORARY;
use super::stream_file::{PointReader, PointWriter};

/// Points that are sorted in memory.
const PART_SIZE: usize = 50_000;

pub(super) struct Sorter {
    to: PathBuf,
    part: Vec<Point>,
    part_size: usize,
    written: Vec<PathBuf>,
}

impl Sorter {
    /// Parts are written next to `to`, the file of the recording.
    pub(super) fn new(to: &Path) -> Self {
        Self { to: to.to_owned(), part: Vec::new(), part_size: PART_SIZE, written: Vec::new() }
    }

    pub(super) fn add(&mut self, point: Point) -> io::Result<()> {
        self.part.push(point);
        if self.part.len() >= self.part_size { self.write_part() } else { Ok(()) }
    }

    fn write_part(&mut self) -> io::Result<()> {
        let path = self.to.with_file_name(format!("{TEMPORARY}{}.part", uuid::Uuid::new_v4()));
        let mut file = PointWriter::create(&path)?;
        self.written.push(path);
        self.part.sort_by_key(|point| point.time);
        self.part.drain(..).try_for_each(|point| file.write(&point))?;
        file.finish()
    }

    /// Writes all points in order of time. Points with the same time keep their order.
    pub(super) fn finish(mut self) -> io::Result<()> {
        self.write_part()?;
        let mut out = PointWriter::create(&self.to)?;
        let mut heads = BTreeMap::new();
        let mut parts = Vec::new();
        for (n, path) in self.written.iter().enumerate() {
            parts.push(PointReader::open(path)?);
            heads.extend(parts[n].read()?.map(|point| ((point.time, n), point)));
        }
        while let Some(((_, n), point)) = heads.pop_first() {
            out.write(&point)?;
            heads.extend(parts[n].read()?.map(|point| ((point.time, n), point)));
        }
        out.finish()
    }
}

impl Drop for Sorter {
    fn drop(&mut self) {
        self.written.iter().for_each(|path| super::remove(path));
    }
}

#[cfg(test)]
mod tests {
    use model::{Fields, Tags, Time};

    use super::*;

    fn read_all(path: &Path) -> Vec<std::sync::Arc<Point>> {
        let mut reader = PointReader::open(path).expect("opened");
        std::iter::from_fn(|| reader.read().expect("read")).collect()
    }

    #[test]
    fn more_than_memory_holds_is_sorted_by_time_and_then_by_arrival() {
        let dir = tempfile::tempdir().expect("a directory");
        for size in [1000, 4] {
            let path = dir.path().join(format!("{size}.srpl"));
            let mut sorter = Sorter::new(&path);
            sorter.part_size = size;
            for series in 0..3 {
                for time in 0..5 {
                    let fields: Fields =
                        [("n".into(), (time * 10 + series).into())].into_iter().collect();
                    sorter
                        .add(Point {
                            database: "d".into(),
                            retention_policy: "r".into(),
                            name: "m".into(),
                            tags: Tags::empty(),
                            fields,
                            time: Time(time),
                            hashes: model::Hashes::default(),
                        })
                        .expect("added");
                }
            }
            sorter.finish().expect("finished");
            let points = read_all(&path);
            let found: Vec<_> = points.iter().map(|p| p.fields.get("n").cloned()).collect();
            let expect =
                (0..5).flat_map(|time| (0..3).map(move |series| Some((time * 10 + series).into())));
            assert_eq!(found, expect.collect::<Vec<_>>());
        }
        assert_eq!(std::fs::read_dir(dir.path()).expect("there").count(), 2, "no part is left");
    }
}
