//! A recorded stream: a file `ID.srpl`, as the original writes it. Packed by gzip it has three lines for each point:
//! database, retention policy, and the point in line protocol with nanoseconds.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read as _, Seek as _, Write as _};
use std::path::Path;
use std::sync::Arc;

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use model::line::{self, Interner, Precision};
use model::{Point, Str, Time};

use super::disk::Disk;
use crate::listener::BODY_LIMIT;

/// Points that are read at once.
const CHUNK: usize = 512;

/// Bytes after which no more points are read at once.
const CHUNK_BYTES: usize = 256 << 10;

/// Writes points one after the other.
pub(crate) struct PointWriter {
    file: GzEncoder<BufWriter<Disk>>,
    line: String,
}

impl PointWriter {
    pub(crate) fn create(path: &Path) -> io::Result<Self> {
        let file = GzEncoder::new(BufWriter::new(Disk::create(path)?), Compression::fast());
        Ok(Self { file, line: String::new() })
    }

    pub(crate) fn write(&mut self, point: &Point) -> io::Result<()> {
        self.line.clear();
        // A point that no line can hold has nothing that a task could see.
        if line::render(point, Precision::Nanos, &mut self.line) {
            write!(self.file, "{}\n{}\n{}", point.database, point.retention_policy, self.line)?;
        }
        Ok(())
    }

    /// Gives the system all points: they are in the file whatever becomes of this process.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }

    /// Returns when everything is on the disk; the size of the file.
    pub(crate) fn finish(self) -> io::Result<u64> {
        self.file.finish()?.into_inner()?.finish()
    }
}

/// Reads them again.
pub(crate) struct PointReader {
    file: BufReader<MultiGzDecoder<BufReader<File>>>,
    interner: Interner,
    /// Database and retention policy of the next point, if they are read already.
    next: Option<(Str, Str)>,
    /// The error where the file was cut off.
    cut: Option<io::Error>,
}

impl PointReader {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        let file = BufReader::new(MultiGzDecoder::new(BufReader::new(File::open(path)?)));
        Ok(Self { file, interner: Interner::new(), next: None, cut: None })
    }

    /// How far it has come in the file, in bytes.
    pub(crate) fn position(&self) -> u64 {
        let mut file: &File = self.file.get_ref().get_ref().get_ref();
        file.stream_position().unwrap_or_default()
    }

    /// The next points; none at the end. A file that was cut off gives its whole points before the error.
    pub(crate) fn read(&mut self) -> io::Result<Vec<Arc<Point>>> {
        let Some(source) = self.take_source()? else { return self.end() };
        let (mut body, mut points) = (Vec::new(), 0);
        loop {
            self.read_point(&mut body)?;
            points += 1;
            self.next = self.take_source()?;
            let is_full = points == CHUNK || body.len() >= CHUNK_BYTES;
            if is_full || self.next.as_ref() != Some(&source) {
                break;
            }
            self.next = None;
        }
        if body.is_empty() {
            return self.end();
        }
        let (database, policy) = source;
        self.parse(&body, &database, &policy)
    }

    fn end(&mut self) -> io::Result<Vec<Arc<Point>>> {
        self.cut.take().map_or(Ok(Vec::new()), Err)
    }

    fn parse(&mut self, body: &[u8], database: &Str, policy: &Str) -> io::Result<Vec<Arc<Point>>> {
        line::parse(body, Time(0), Precision::Nanos, &mut self.interner, database, policy)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    /// Database and retention policy of the next point; none at the end of the file.
    fn take_source(&mut self) -> io::Result<Option<(Str, Str)>> {
        if self.next.is_some() {
            return Ok(self.next.take());
        }
        let mut text = Vec::new();
        if !self.read_line(&mut text)? {
            return Ok(None);
        }
        let database = name(&text);
        text.clear();
        self.read_line(&mut text)?;
        Ok(Some((database, name(&text))))
    }

    /// Appends the next point to `body`: one line, or more where a text has line ends.
    fn read_point(&mut self, body: &mut Vec<u8>) -> io::Result<()> {
        let start = body.len();
        while self.read_line(body)? && !line::is_whole(&body[start..]) {}
        if self.cut.is_some() {
            body.truncate(start);
        }
        Ok(())
    }

    /// Appends a line with its end; false at the end of the file, or where it was cut off.
    fn read_line(&mut self, text: &mut Vec<u8>) -> io::Result<bool> {
        if self.cut.is_some() {
            return Ok(false);
        }
        let n = match (&mut self.file).take(BODY_LIMIT as u64).read_until(b'\n', text) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                self.cut = Some(error);
                return Ok(false);
            }
            read => read?,
        };
        if n == BODY_LIMIT || text.len() > 2 * BODY_LIMIT {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "a line has no end"));
        }
        Ok(n > 0)
    }
}

fn name(line: &[u8]) -> Str {
    String::from_utf8_lossy(line.trim_ascii_end()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn points(policy: &str, lines: &str) -> Vec<Arc<Point>> {
        let (database, policy) = ("d".into(), policy.into());
        let precision = Precision::Nanos;
        line::parse(lines.as_bytes(), Time(0), precision, &mut Interner::new(), &database, &policy)
            .expect("valid")
    }

    #[test]
    fn points_come_back_as_they_were() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("new/r.srpl");
        let many: String = (0..3 * CHUNK).map(|n| format!("m,host=a v={n}i {n}\n")).collect();
        let mut all = points("r", &many);
        all.extend(points("", "m\\ n,k=a\\,b s=\"two\nlines \\\"x\\\" \",b=true,f=1.5 -7\n"));
        all.extend(points("r", "m v=1 9223372036854775806\n"));
        let mut writer = PointWriter::create(&path).expect("created");
        for point in &all {
            writer.write(point).expect("written");
        }
        let size = writer.finish().expect("finished");
        assert_eq!(size, std::fs::metadata(&path).expect("there").len());
        let mut reader = PointReader::open(&path).expect("opened");
        let mut read = Vec::new();
        loop {
            let some = reader.read().expect("read");
            if some.is_empty() {
                break;
            }
            read.extend(some);
        }
        assert_eq!(read, all);
        assert_eq!(reader.position(), size);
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
            assert_eq!(reader.read().expect("what is there"), all[..expect]);
            let error = reader.read().expect_err("it has no end");
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        }
    }
}
