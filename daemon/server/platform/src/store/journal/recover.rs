//! Opens the journal: checks that the segments are consecutive and replays their records.

use std::collections::VecDeque;
use std::path::Path;

use super::format::{Damage, decode_header, scan};
use super::{LOST, OpenJournalError, Position, SegmentId, Segments, range, segment};
use crate::store::error::FileError;

/// Reads all segments in order and seals them.
pub(super) fn recover(
    dir: &Path,
    replay: &mut dyn FnMut(Position, u8, &[u8]),
) -> Result<Segments, OpenJournalError> {
    let ids = segment::list(dir).map_err(FileError::wrap("open the journal in", dir))?;
    if let Some(id) = range::missing(dir, &ids) {
        let file = segment::path(dir, id);
        tracing::warn!(service = "storage", file = %file.display(), "a journal segment is missing: {LOST}");
    }
    let mut found = Segments {
        sealed: VecDeque::new(),
        current: None,
        next_segment: SegmentId(ids.last().map_or(1, |id| id.0 + 1)),
        next: Position(1),
    };
    for id in ids {
        let path = segment::path(dir, id);
        let damaged = |damage| OpenJournalError::Damaged { file: path.clone(), damage };
        let bytes = std::fs::read(&path).map_err(FileError::wrap("read", &path))?;
        let header = decode_header(&bytes).ok_or_else(|| damaged(Damage::Header))?;
        if header.number != id.0 {
            return Err(damaged(Damage::OtherSegment(header.number)));
        }
        if let Some(before) = found.sealed.back() {
            if before.0 + 1 != id.0 {
                let missing = segment::path(dir, SegmentId(before.0 + 1));
                return Err(damaged(Damage::MissingSegment(missing)));
            }
            if header.first != found.next.0 {
                let previous = found.next.0 - 1;
                return Err(damaged(Damage::MissingRecords { first: header.first, previous }));
            }
        }
        let scan = scan(&bytes, replay).map_err(damaged)?;
        if !scan.ended {
            segment::end(&path, id, Position(scan.next), scan.end as u64)
                .map_err(FileError::wrap("write", &path))?;
        }
        found.next = Position(scan.next.max(1));
        found.sealed.push_back(id);
    }
    range::save(dir, &found);
    Ok(found)
}
