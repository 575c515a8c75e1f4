//! The earlier versions of parts in snapshots that list their versions.

use crate::node::alert::{Repeats, SharedRepeats};
use crate::node::window::FirstPeriod;
use crate::snapshot::codec::{Decoded, Decoder};
use crate::source::Reports;

/// The alerts of a node had one doubt in common, which their repeats raised.
pub(super) fn read_shared_repeats(from: &mut Decoder<'_>) -> Decoded<SharedRepeats> {
    let doubt: u8 = from.read()?;
    Ok(SharedRepeats { logs: doubt.into(), sensors: 0, has_repeats: doubt > 0 })
}

/// Only the level of the last point was known, and not its state.
pub(super) fn read_repeats(from: &mut Decoder<'_>) -> Decoded<Repeats> {
    Ok(Repeats {
        last: from.read()?,
        interval: from.read()?,
        has_heartbeat: from.read()?,
        is_on_schedule: from.read()?,
        level: from.read()?,
        points: from.read()?,
        doubt: from.read()?,
        state: 0,
    })
}

/// The length of the last absence wasn't known.
pub(super) fn read_reports(from: &mut Decoder<'_>) -> Decoded<Reports> {
    Ok(Reports {
        source: from.read()?,
        previous: from.read()?,
        reported: from.read()?,
        has_siblings: from.read()?,
        is_text: false,
        absence: 0,
        presence: 0,
        whole: None,
    })
}

/// It began with the time of the first group.
pub(super) fn read_first_period(from: &mut Decoder<'_>) -> Decoded<FirstPeriod> {
    let _start: Option<model::Time> = from.read()?;
    Ok(FirstPeriod { groups: from.read()? })
}
