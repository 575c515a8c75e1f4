//! Names, creates and writes segment files.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use super::format::{HEADER, SegmentHeader, encode_end, encode_header};
use super::{Position, SegmentId};
use crate::store::file_permissions::FILE_MODE;
use crate::store::held_file::HeldFile;

const EXTENSION: &str = "segment";

/// The file that will be the next segment, already at its full size.
const PREPARED: &str = "next.prepared";

pub(super) fn path(dir: &Path, id: SegmentId) -> PathBuf {
    dir.join(format!("{:016x}.{EXTENSION}", id.0))
}

/// All segments in `dir`, oldest first.
pub(super) fn list(dir: &Path) -> io::Result<Vec<SegmentId>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|e| e == EXTENSION)
            && let Some(stem) = path.file_stem().and_then(|s| s.to_str())
            && let Ok(number) = u64::from_str_radix(stem, 16)
        {
            found.push(SegmentId(number));
        }
    }
    found.sort_unstable();
    Ok(found)
}

/// Makes changes to the entries of `dir` durable.
pub(super) fn sync_dir(dir: &Path) -> io::Result<()> {
    File::open(dir)?.sync_all()
}

/// The active segment.
#[derive(Debug)]
pub(super) struct Segment {
    pub(super) id: SegmentId,
    held: HeldFile,
    pub(super) size: u64,
    /// Where the next frame goes.
    pub(super) end: u64,
    /// True once the directory entry is durable.
    is_name_durable: bool,
}

impl Segment {
    /// Turns the prepared file into segment `id`, starting at `first`. The header is synced before
    /// the rename, so a segment without a valid header is damaged. The name becomes durable with
    /// the first [`Self::sync`].
    pub(super) fn start(dir: &Path, id: SegmentId, first: Position, size: u64) -> io::Result<Self> {
        let prepared = dir.join(PREPARED);
        let fits = std::fs::metadata(&prepared).is_ok_and(|m| m.len() >= size);
        if !fits {
            prepare(dir, size)?;
        }
        let file = OpenOptions::new().read(true).write(true).open(&prepared)?;
        let size = file.metadata()?.len();
        let size_in_header = u32::try_from(size).map_err(|_| io::ErrorKind::FileTooLarge)?;
        let header =
            encode_header(SegmentHeader { number: id.0, first: first.0, size: size_in_header });
        file.write_all_at(&header, 0)?;
        file.sync_data()?;
        let held = HeldFile { file, path: path(dir, id) };
        std::fs::rename(&prepared, &held.path)?;
        Ok(Self { id, size, held, end: HEADER as u64, is_name_durable: false })
    }

    pub(super) fn is_in_place(&self) -> bool {
        self.held.is_in_place()
    }

    /// Writes frames at `end` without advancing it, so that the write can be repeated after an
    /// error.
    pub(super) fn write(&self, frames: &[u8]) -> io::Result<()> {
        self.held.file.write_all_at(frames, self.end)
    }

    pub(super) fn sync(&mut self, dir: &Path) -> io::Result<()> {
        self.held.file.sync_data()?;
        if !self.is_name_durable {
            sync_dir(dir)?;
            self.is_name_durable = true;
        }
        Ok(())
    }

    /// True if `bytes` and an end mark still fit.
    pub(super) fn has_room(&self, bytes: usize) -> bool {
        self.end + (bytes + HEADER) as u64 <= self.size
    }
}

/// Preallocates the file for the next segment.
pub(super) fn prepare(dir: &Path, size: u64) -> io::Result<()> {
    let path = dir.join(PREPARED);
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(FILE_MODE);
    let file = options.open(&path)?;
    let reserved = rustix::fs::fallocate(&file, rustix::fs::FallocateFlags::empty(), 0, size);
    if let Err(e) = reserved {
        if e == rustix::io::Errno::OPNOTSUPP || e == rustix::io::Errno::NOSYS {
            file.set_len(size)?;
        } else {
            drop(file);
            let _ = std::fs::remove_file(&path);
            return Err(e.into());
        }
    }
    file.sync_all()
}

/// Frees the unused space of a segment whose data ends at byte `end`, before record `next`.
pub(super) fn end(path: &Path, id: SegmentId, next: Position, end: u64) -> io::Result<()> {
    let file = OpenOptions::new().write(true).open(path)?;
    file.write_all_at(&encode_end(id.0, next), end)?;
    // The mark must be durable before the file is truncated.
    file.sync_data()?;
    file.set_len(end + HEADER as u64)
}

pub(super) fn is_prepared(dir: &Path) -> bool {
    dir.join(PREPARED).exists()
}
