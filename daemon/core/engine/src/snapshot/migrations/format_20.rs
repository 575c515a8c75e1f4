//! The snapshots of commit 1e35d81a, which have no list of versions.

use model::Time;

use crate::column::Cells;
use crate::snapshot::codec::{Decoded, Decoder};

pub(super) const FORMAT: u8 = 20;

pub(super) const VERSIONS: &[(&str, usize)] =
    &[("times", 2), ("input", 2), ("seen", 2), ("lag", 2), ("next-query", 2)];

/// Reads a part that this release didn't save at all.
#[expect(clippy::unnecessary_wraps, reason = "all readers have one type")]
pub(super) fn read_absent<T: Default>(_: &mut Decoder<'_>) -> Decoded<T> {
    Ok(T::default())
}

/// Each time is the distance from the one before.
pub(super) fn read_cells(from: &mut Decoder<'_>) -> Decoded<Cells> {
    let mut cells = from.list::<(Time, u64)>()?;
    let mut previous = 0;
    for (Time(time), _) in &mut cells {
        *time = time.wrapping_add(previous);
        previous = *time;
    }
    Ok(Cells(cells.into()))
}
