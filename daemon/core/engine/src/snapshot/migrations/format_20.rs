//! The snapshots of commit 1e35d81a, which have no list of versions.

use model::{Duration, Time};
use rustc_hash::FxHashMap;

use crate::column::Cells;
use crate::last_seen::{STEADY, Seen, SeriesKey};
use crate::node::union::Pace;
use crate::order::Lag;
use crate::snapshot::codec::{Decoded, Decoder};
use crate::source::{Cadence, Source};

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

/// The average step wasn't saved. Ordering, which had the only cadences, doesn't use it.
pub(super) fn read_cadence(from: &mut Decoder<'_>) -> Decoded<Cadence> {
    let (newest, step, is_even, doubt, ties, previous_ties) = from.plain()?;
    Ok(Cadence { step, is_even, doubt, ties, previous_ties, ..Cadence::starting_at(newest) })
}

/// The usual pause was the shorter of two samples.
pub(super) fn read_pace(from: &mut Decoder<'_>) -> Decoded<Pace> {
    let heard: Time = from.read()?;
    let [first, second]: [Duration; 2] = from.read()?;
    let _sampled: Time = from.read()?;
    let step = first.min(second).0 as f32;
    Ok(Pace { deliveries: Cadence { step, ..Cadence::starting_at(heard) } })
}

pub(super) fn read_lag(from: &mut Decoder<'_>) -> Decoded<Lag> {
    let source = source_of_lag(from.read()?, from.read()?, from.read()?).into();
    Ok(Lag { source, covered: from.read()?, kept: from.read()? })
}

/// Takes the arrival and the time of the first point, and the newest time.
pub(super) fn source_of_lag(arrived: Time, time: Time, newest: Time) -> Source {
    Source { cadence: Cadence::starting_at(newest), ..Source::new(time, arrived) }
}

pub(super) fn read_seen(from: &mut Decoder<'_>) -> Decoded<Seen> {
    Ok(Seen {
        is_fed_directly: from.read()?,
        needs_polling: from.read()?,
        times: from.read()?,
        ahead: from.read()?,
        exact_since: from.read()?,
        kept: from.read()?,
        read: from.read()?,
        skews: read_skews(from)?,
        ..Seen::default()
    })
}

/// Each skew had its offset, its first arrival, and whether it was steady.
pub(super) fn read_skews(from: &mut Decoder<'_>) -> Decoded<FxHashMap<SeriesKey, Source>> {
    let skews: Vec<(SeriesKey, Duration, Time, bool)> = from.plain()?;
    let convert = |(series, offset, since, is_steady): (SeriesKey, Duration, Time, bool)| {
        let arrived = if is_steady { since.plus(STEADY) } else { since };
        let last = Source::new(arrived.plus(offset), arrived);
        (series, Source { origin: since.plus(offset), since, ..last })
    };
    Ok(skews.into_iter().map(convert).collect())
}
