//! A note of the latest confirmed commit, in a file of its own.
//!
//! After a crash, both the database and the journal discard their newest commit if it is invalid,
//! because it may have been interrupted. Only this note tells such a commit from one that was
//! confirmed, and damaged later. It is written after the commit, so it is never ahead of intact
//! data. It only leads to a warning, so failures are ignored.

use std::fs::File;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

use super::file_permissions::FILE_MODE;

/// Digits of the number, which a space and its CRC32 follow.
const DIGITS: usize = 20;

#[derive(Debug)]
pub(super) struct CommitMark {
    /// `None` if the file could not be opened.
    file: Option<File>,
    number: u64,
}

impl CommitMark {
    /// Opens or creates the note. A missing or damaged one has the number 0.
    pub(super) fn open(path: &Path) -> Self {
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false).mode(FILE_MODE);
        let file = options.open(path).ok();
        let number = file.as_ref().and_then(read).unwrap_or(0);
        Self { file, number }
    }

    pub(super) fn number(&self) -> u64 {
        self.number
    }

    /// Continues from the number that the data ends with. Returns by how much the note was ahead.
    pub(super) fn reset(&mut self, found: u64) -> u64 {
        let lost = self.number.saturating_sub(found);
        self.set(found);
        if lost > 0 {
            self.sync();
        }
        lost
    }

    /// Notes a commit that is on disk. The note survives a crash of the process.
    pub(super) fn set(&mut self, number: u64) {
        self.number = number;
        if let Some(file) = &self.file {
            // The text has a fixed length and is overwritten in place, so it needs no free space.
            let _ = file.write_all_at(encode(number).as_bytes(), 0);
        }
    }

    /// Makes the note survive a crash of the host.
    pub(super) fn sync(&self) {
        if let Some(file) = &self.file {
            let _ = file.sync_data();
        }
    }
}

fn encode(number: u64) -> String {
    format!("{number:0DIGITS$} {:08x}\n", crc32fast::hash(&number.to_le_bytes()))
}

fn read(file: &File) -> Option<u64> {
    let mut bytes = encode(0).into_bytes();
    file.read_exact_at(&mut bytes, 0).ok()?;
    let number = str::from_utf8(&bytes[..DIGITS]).ok()?.parse().ok()?;
    (encode(number).as_bytes() == bytes).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_note_claims_no_commit() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("mark");
        CommitMark::open(&path).set(17);
        assert_eq!(CommitMark::open(&path).number(), 17);
        let whole = std::fs::read(&path).expect("written");
        for at in 0..whole.len() {
            let mut bytes = whole.clone();
            bytes[at] ^= 1;
            std::fs::write(&path, bytes).expect("written");
            assert_eq!(CommitMark::open(&path).number(), 0, "byte {at}");
        }
    }
}
