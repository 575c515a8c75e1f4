//! The file of a stream recording, `ID.srpl`, in the original's format. It is gzip with three lines
//! per point: database, retention policy, and the point in line protocol with nanoseconds.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read as _, Seek as _, Write as _};
use std::path::Path;
use std::sync::Arc;

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use model::line_protocol::{self, Interner, Precision};
use model::{Point, Str, Time};
use platform::access::listener::BODY_LIMIT;

use super::disk_reserve::RecordingFile;

pub(super) struct PointWriter {
    file: GzEncoder<BufWriter<RecordingFile>>,
    line: String,
}

impl PointWriter {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let file = BufWriter::new(RecordingFile::create(path)?);
        Ok(Self { file: GzEncoder::new(file, Compression::fast()), line: String::new() })
    }

    pub(super) fn write(&mut self, point: &Point) -> io::Result<()> {
        self.line.clear();
        // A point that cannot be written as a line has no fields that a task could use.
        if line_protocol::render(point, Precision::Nanos, &mut self.line) {
            write!(self.file, "{}\n{}\n{}", point.database, point.retention_policy, self.line)?;
        }
        Ok(())
    }

    /// Passes all points to the operating system, so that they survive a crash of this process.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }

    /// Completes the file, and waits until it is on disk.
    pub(super) fn finish(self) -> io::Result<()> {
        self.file.finish()?.into_inner()?.sync()
    }
}

pub(crate) struct PointReader {
    file: BufReader<MultiGzDecoder<File>>,
    interner: Interner,
}

impl PointReader {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let file = BufReader::new(MultiGzDecoder::new(File::open(path)?));
        Ok(Self { file, interner: Interner::new() })
    }

    /// Returns the number of compressed bytes that have been read.
    pub(crate) fn position(&self) -> u64 {
        self.file.get_ref().get_ref().stream_position().unwrap_or_default()
    }

    /// Returns the next point. A truncated file yields all of its complete points before the error.
    pub(crate) fn read(&mut self) -> io::Result<Option<Arc<Point>>> {
        while let (Some(database), Some(policy)) = (self.read_name()?, self.read_name()?) {
            let mut text = Vec::new();
            // A string field may contain line breaks.
            while self.read_line(&mut text)? && !line_protocol::is_whole(&text) {}
            let points = line_protocol::parse(
                &text,
                Time(0),
                Precision::Nanos,
                &mut self.interner,
                &database,
                &policy,
            );
            if let Some(point) = points.map_err(io::Error::other)?.pop() {
                return Ok(Some(point));
            }
        }
        Ok(None)
    }

    fn read_name(&mut self) -> io::Result<Option<Str>> {
        let mut text = Vec::new();
        let found = self.read_line(&mut text)?;
        Ok(found.then(|| String::from_utf8_lossy(text.trim_ascii_end()).into()))
    }

    /// Appends a line with its line break. Returns false at the end of the file.
    fn read_line(&mut self, text: &mut Vec<u8>) -> io::Result<bool> {
        let read = (&mut self.file).take(BODY_LIMIT as u64).read_until(b'\n', text)?;
        if read == BODY_LIMIT || text.len() > 2 * BODY_LIMIT {
            return Err(io::Error::other("a line is too long"));
        }
        Ok(read > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_all(path: &Path) -> io::Result<Vec<Arc<Point>>> {
        let mut reader = PointReader::open(path)?;
        std::iter::from_fn(|| reader.read().transpose()).collect()
    }

    fn points(policy: &str, lines: &str) -> Vec<Arc<Point>> {
        let database = "d".into();
        let policy = policy.into();
        let precision = Precision::Nanos;
        line_protocol::parse(
            lines.as_bytes(),
            Time(0),
            precision,
            &mut Interner::new(),
            &database,
            &policy,
        )
        .expect("valid")
    }

    #[test]
    fn points_come_back_as_they_were() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("new/r.srpl");
        let many: String = (0..1500).map(|n| format!("m,host=a v={n}i {n}\n")).collect();
        let mut all = points("r", &many);
        all.extend(points("", "m\\ n,k=a\\,b s=\"two\nlines \\\"x\\\" \",b=true,f=1.5 -7\n"));
        all.extend(points("r", "m v=1 9223372036854775806\n"));
        let mut writer = PointWriter::create(&path).expect("created");
        for point in &all {
            writer.write(point).expect("written");
        }
        writer.finish().expect("finished");
        assert_eq!(read_all(&path).expect("read"), all);
    }

    #[test]
    fn what_was_flushed_before_a_crash_is_read_up_to_the_last_whole_point() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("r.srpl");
        let all = points("r", "m v=1 1\nm v=2 2\nm v=3 3\n");
        let mut writer = PointWriter::create(&path).expect("created");
        for point in &all {
            writer.write(point).expect("written");
        }
        writer.flush().expect("flushed");
        let bytes = std::fs::read(&path).expect("read");
        drop(writer);
        for (missing, expect) in [(0, 3), (7, 2)] {
            std::fs::write(&path, &bytes[..bytes.len() - missing]).expect("cut");
            let mut reader = PointReader::open(&path).expect("opened");
            for point in &all[..expect] {
                assert_eq!(reader.read().expect("a complete point").as_ref(), Some(point));
            }
            let error = reader.read().expect_err("it has no end");
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        }
    }
}
