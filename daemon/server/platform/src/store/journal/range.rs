//! A note of the oldest and the newest segment, to notice that one of them was deleted. A gap in
//! between shows in the numbers of the others.
//!
//! The note only leads to a warning, so it is not synced, and failures are ignored.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use super::{SegmentId, Segments};
use crate::store::file_permissions::FILE_MODE;

const NAME: &str = ".range";

pub(super) fn save(dir: &Path, segments: &Segments) {
    let current = segments.current.as_ref().map(|segment| &segment.id);
    let mut ids = segments.sealed.iter().chain(current);
    let Some(first) = ids.next() else {
        let _ = fs::remove_file(dir.join(NAME));
        return;
    };
    let last = ids.next_back().unwrap_or(first);
    // The text has a fixed length and is overwritten in place, so a full disk does not matter.
    let text = format!("{:020} {:020}\n", first.0, last.0);
    let mut options = File::options();
    options.write(true).create(true).truncate(false).mode(FILE_MODE);
    let _ = options.open(dir.join(NAME)).and_then(|mut file| file.write_all(text.as_bytes()));
}

/// Returns a segment that the note names, but that is not among those `found`.
pub(super) fn missing(dir: &Path, found: &[SegmentId]) -> Option<SegmentId> {
    let text = fs::read_to_string(dir.join(NAME)).ok()?;
    let mut noted = text.split_whitespace().filter_map(|number| number.parse().ok()).map(SegmentId);
    noted.find(|id| !found.contains(id))
}
