//! An append-only journal for per-event data. Records become durable in order, many per
//! `fdatasync`.
//!
//! A record is a kind and opaque bytes. [`Journal::append`] returns once all its records are on
//! disk. After an error none of them count, and the call can be repeated.
//!
//! Segments are preallocated files named `NUMBER.segment`. They are deleted oldest first, after the
//! caller has rewritten their live records ([`Journal::oldest`], [`Journal::drop_through`]).

mod format;
mod range;
mod recover;
mod segment;

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

pub use format::Damage;
use format::{HEADER, encode_frame, encode_record, frame_size};
use parking_lot::{Mutex, MutexGuard};
use segment::Segment;

use super::commit_mark::CommitMark;
use super::error::{DISCARD_JOURNAL, FileError};
use super::held_file::MissingFile;

/// Largest record, in bytes.
pub const RECORD_LIMIT: usize = 16 * 1024 * 1024;

/// The size of a segment, unless a single append needs more.
pub const SEGMENT_BYTES: u64 = 8 * 1024 * 1024;

/// The file that notes the position of the last record on disk.
const POSITION_FILE: &str = ".position";

/// The consequence of missing records, for the log.
pub(super) const LOST: &str =
    "alert levels and pending alerts may be lost, unless other members have a copy";

/// The sequence number of a record. The first record is 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position(pub u64);

/// The number of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SegmentId(pub u64);

/// A record: its kind and bytes.
pub type Record = (u8, Vec<u8>);

#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    #[error("failed to write to the journal: {0}")]
    Write(io::Error),
    #[error(
        "failed to write to the journal: a record of {0} bytes exceeds the limit of {RECORD_LIMIT}"
    )]
    TooLarge(usize),
    #[error(transparent)]
    File(#[from] FileError),
    #[error("failed to read {}: {damage}", file.display())]
    Damaged { file: PathBuf, damage: Damage },
}

#[derive(Debug, thiserror::Error)]
pub enum OpenJournalError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("the journal is damaged: {}: {damage}. {DISCARD_JOURNAL}", file.display())]
    Damaged { file: PathBuf, damage: Damage },
}

#[derive(Debug)]
pub struct Journal {
    dir: PathBuf,
    segment_bytes: u64,
    segments: Mutex<Segments>,
    /// Updated while `segments` is locked.
    mark: Mutex<CommitMark>,
    lost: u64,
    refused: AtomicU64,
    #[cfg(test)]
    disk_is_full: std::sync::atomic::AtomicBool,
}

#[derive(Debug)]
struct Segments {
    /// Segments that are no longer written to, oldest first.
    sealed: VecDeque<SegmentId>,
    /// The active segment. `None` until the first append.
    current: Option<Segment>,
    /// The number of the next segment.
    next_segment: SegmentId,
    /// The position of the next record.
    next: Position,
}

impl Journal {
    /// Opens or creates the journal in `dir` and passes every record to `replay`, in order.
    /// `segment_bytes` is normally [`SEGMENT_BYTES`].
    ///
    /// # Errors
    /// [`OpenJournalError::File`] if a file cannot be used, and [`OpenJournalError::Damaged`] if
    /// records are corrupt or missing. `replay` may have been given earlier records by then.
    pub fn open(
        dir: &Path,
        segment_bytes: u64,
        replay: &mut dyn FnMut(Position, u8, &[u8]),
    ) -> Result<Self, OpenJournalError> {
        let io = FileError::wrap("create the journal in", dir);
        if !dir.is_dir() {
            super::file_permissions::create_dir(dir).map_err(&io)?;
            dir.parent().map_or(Ok(()), segment::sync_dir).map_err(io)?;
        }
        let segments = recover::recover(dir, replay)?;
        let mut mark = CommitMark::open(&dir.join(POSITION_FILE));
        let lost = mark.reset(segments.last().0);
        Ok(Self {
            dir: dir.to_owned(),
            segment_bytes,
            segments: Mutex::new(segments),
            mark: Mutex::new(mark),
            lost,
            refused: AtomicU64::new(0),
            #[cfg(test)]
            disk_is_full: std::sync::atomic::AtomicBool::new(false),
        })
    }

    /// The number of records that had been on disk, but were missing from the end of the journal
    /// when it was opened.
    pub(super) fn lost(&self) -> u64 {
        self.lost
    }

    /// Checks that the next start would find what is appended now.
    pub(super) fn check(&self) -> Result<(), MissingFile> {
        self.check_segments(&self.lock())
    }

    fn check_segments(&self, segments: &Segments) -> Result<(), MissingFile> {
        let is_in_place =
            segments.current.as_ref().map_or_else(|| self.dir.is_dir(), Segment::is_in_place);
        if is_in_place { Ok(()) } else { Err(MissingFile::Journal(self.dir.clone())) }
    }

    fn lock(&self) -> MutexGuard<'_, Segments> {
        self.segments.lock()
    }

    /// Appends records atomically and durably. Returns the position of the last one.
    ///
    /// # Errors
    /// [`JournalError::TooLarge`] if a record exceeds the limit, and [`JournalError::Write`] if the
    /// disk fails or the journal is no longer at its path. The position does not advance.
    pub fn append<'a>(
        &self,
        records: impl IntoIterator<Item = (u8, &'a [u8])>,
    ) -> Result<Position, JournalError> {
        self.append_and_notify(records, &|| {})
    }

    /// Like [`Self::append`], but calls `written` before it waits for the disk. From then on the
    /// records survive a crash of the process, but not one of the host.
    ///
    /// # Errors
    /// As [`Self::append`]. It can still fail after `written` was called.
    pub fn append_and_notify<'a>(
        &self,
        records: impl IntoIterator<Item = (u8, &'a [u8])>,
        written: &dyn Fn(),
    ) -> Result<Position, JournalError> {
        let mut count = 0;
        let mut body = Vec::new();
        for (kind, bytes) in records {
            if bytes.len() > RECORD_LIMIT {
                self.refused.fetch_add(1, Ordering::Relaxed);
                return Err(JournalError::TooLarge(bytes.len()));
            }
            encode_record(&mut body, kind, bytes);
            count += 1;
        }
        let mut segments = self.lock();
        if count > 0 {
            let result = self.write(&mut segments, count, &body, written);
            result.map_err(JournalError::Write)?;
        }
        Ok(segments.last())
    }

    fn write(
        &self,
        segments: &mut Segments,
        records: u32,
        body: &[u8],
        written: &dyn Fn(),
    ) -> io::Result<()> {
        #[cfg(test)]
        if self.disk_is_full.load(Ordering::Relaxed) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.check_segments(segments).map_err(io::Error::other)?;
        let first = segments.next;
        let bytes = frame_size(body.len());
        if !segments.current.as_ref().is_some_and(|current| current.has_room(bytes)) {
            let size = self.segment_bytes.max((HEADER + bytes + HEADER) as u64);
            let new = Segment::start(&self.dir, segments.next_segment, first, size)?;
            segments.next_segment.0 += 1;
            if let Some(full) = segments.current.replace(new) {
                segments.sealed.push_back(full.id);
            }
            range::save(&self.dir, segments);
        }
        let current = segments.current.as_mut().expect("made above");
        let mut frame = Vec::with_capacity(bytes);
        encode_frame(&mut frame, current.id.0, first, first, records, body);
        current.write(&frame)?;
        written();
        current.sync(&self.dir)?;
        current.end += frame.len() as u64;
        segments.next.0 += u64::from(records);
        // A second sync would slow down every alert.
        self.mark.lock().set(segments.last().0);
        Ok(())
    }

    /// Preallocates the next segment, so that no append has to wait for that. Errors are ignored
    /// here and surface when the segment is needed.
    pub fn prepare(&self) {
        let is_half_full =
            self.lock().current.as_ref().is_none_or(|current| current.end * 2 > current.size);
        if is_half_full && !segment::is_prepared(&self.dir) {
            let _ = segment::prepare(&self.dir, self.segment_bytes);
        }
    }

    /// The last record on disk.
    pub fn position(&self) -> Position {
        self.lock().last()
    }

    /// Records rejected as too large since start-up.
    pub fn refused(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }

    /// Segments that are no longer written to, oldest first.
    pub fn sealed(&self) -> Vec<SegmentId> {
        self.lock().sealed.iter().copied().collect()
    }

    /// The records of the oldest sealed segment.
    ///
    /// # Errors
    /// [`JournalError::File`] if the segment cannot be read, and [`JournalError::Damaged`] if it is
    /// corrupt.
    pub fn oldest(&self) -> Result<Option<(SegmentId, Vec<Record>)>, JournalError> {
        let Some(id) = self.sealed().first().copied() else { return Ok(None) };
        let path = segment::path(&self.dir, id);
        let bytes = std::fs::read(&path).map_err(FileError::wrap("read", &path))?;
        let mut records = Vec::new();
        format::scan(&bytes, &mut |_, kind, record| records.push((kind, record.to_vec())))
            .map_err(|damage| JournalError::Damaged { file: path, damage })?;
        Ok(Some((id, records)))
    }

    /// Deletes the sealed segments up to `id`. The newest segment on disk is kept, because it
    /// records the position.
    ///
    /// # Errors
    /// [`JournalError::File`] if a segment cannot be deleted. Those before it are gone.
    pub fn drop_through(&self, id: SegmentId) -> Result<(), JournalError> {
        let mut segments = self.lock();
        while let Some(first) = segments.droppable().filter(|first| *first <= id) {
            let path = segment::path(&self.dir, first);
            std::fs::remove_file(&path).map_err(FileError::wrap("delete", &path))?;
            segments.sealed.pop_front();
            range::save(&self.dir, &segments);
        }
        Ok(())
    }
}

impl Segments {
    fn last(&self) -> Position {
        Position(self.next.0 - 1)
    }

    /// The oldest sealed segment, unless it is the newest on disk.
    fn droppable(&self) -> Option<SegmentId> {
        let is_spare = self.sealed.len() > usize::from(self.current.is_none());
        if is_spare { self.sealed.front().copied() } else { None }
    }
}
