//! The snapshots of commit 2a1ef338, in which every part has version 1.

use model::Time;
use rustc_hash::FxHashMap;

use super::format_20::{read_skews, source_of_lag};
use crate::RecentTimes;
use crate::last_seen::{ReadPoints, ReadSpan, Seen, SeriesKey};
use crate::node::query::NextQuery;
use crate::order::{Held, Lag};
use crate::snapshot::codec::{Decoded, Decoder, codec};
use crate::snapshot::{InputState, SnapshotTimes};

pub(super) const FORMAT: u8 = 16;

pub(super) fn read_times(from: &mut Decoder<'_>) -> Decoded<SnapshotTimes> {
    let gap @ (_, started): (Time, Time) = from.read()?;
    let taken = from.read()?;
    // The task was enabled by then at the latest. An earlier guess could make it report incidents
    // from before it existed.
    Ok(SnapshotTimes { gap, taken, saved: taken, enabled: started.min(taken) })
}

pub(super) fn read_input(from: &mut Decoder<'_>) -> Decoded<InputState> {
    Ok(InputState {
        seen: from.read()?,
        outage: None,
        parts: from.read()?,
        input_since: from.read()?,
        empty_nodes: Vec::new(),
        sources: from.read()?,
    })
}

struct OldReadPoints {
    spans: FxHashMap<SeriesKey, (ReadSpan, Option<Time>)>,
    ended: Option<Time>,
}

codec!(OldReadPoints { spans, ended });

/// Only the newest time of each series was saved, so all earlier points count as received.
pub(super) fn read_seen(from: &mut Decoder<'_>) -> Decoded<Seen> {
    let is_fed_directly = from.read()?;
    let needs_polling = from.read()?;
    let newest: FxHashMap<SeriesKey, Time> = from.read()?;
    let kept = from.read()?;
    let read = from.read::<Option<OldReadPoints>>()?.map(|old| ReadPoints {
        spans: old.spans.into_iter().map(|(series, (span, _next_live))| (series, span)).collect(),
        polled_until: None,
        ended: old.ended,
    });
    Ok(Seen {
        is_fed_directly,
        needs_polling,
        exact_since: newest.values().copied().max(),
        times: newest.into_iter().map(|(series, time)| (series, RecentTimes::new(time))).collect(),
        kept,
        read: read.map(Box::new),
        skews: read_skews(from)?,
        ..Seen::default()
    })
}

/// Only the number of points was saved, so their times are known as far as they were kept.
pub(super) fn read_lag(from: &mut Decoder<'_>) -> Decoded<Lag> {
    let arrived = from.read()?;
    let time = from.read()?;
    let _points: u32 = from.read()?;
    let kept: Vec<Held> = from.read()?;
    let newest = kept.iter().map(|held| held.stamp.time).fold(time, Time::max);
    let source = source_of_lag(arrived, time, newest).into();
    Ok(Lag { source, covered: newest.since(time), kept })
}

pub(super) fn read_next_query(from: &mut Decoder<'_>) -> Decoded<NextQuery> {
    Ok(NextQuery { tick: from.read()?, is_held_back: false })
}
