//! The conversions of parts that a sample of a release rarely has. `e2e/released` has whole
//! snapshots that the releases wrote.

use model::{Duration, Time};
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use super::*;
use crate::last_seen::SeriesKey;
use crate::snapshot::codec::{Codec, Decoder};
use crate::snapshot::{FORMAT, SnapshotError, open};

const SECOND: i64 = 1_000_000_000;

fn at(second: i64) -> Time {
    Time(second * SECOND)
}

fn encode(fields: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(fields).expect("plain data")
}

fn read_first_version<T: Codec>(fields: &impl Serialize) -> T {
    read_as(16, fields)
}

/// Reads `fields` as a part in a released format, and checks that it ends where they do.
fn read_as<T: Codec>(format: u8, fields: &impl Serialize) -> T {
    let bytes = encode(&(fields, 12_345_u32));
    let mut from = Decoder::new(&bytes, implied_versions(format).expect("released"));
    let part = from.read().expect("decodes");
    assert_eq!(from.read(), Ok(12_345_u32));
    part
}

fn with_checksum(body: &[u8]) -> Vec<u8> {
    [body, &xxh3_64(body).to_le_bytes()].concat()
}

#[test]
fn both_released_formats_give_their_times() {
    let gap = (at(1), at(2));
    let times = |body: Vec<u8>| SnapshotTimes::from_snapshot(&with_checksum(&body));
    assert_eq!(
        times(encode(&(16_u8, gap, at(9)))),
        Ok(SnapshotTimes { gap, taken: at(9), saved: at(9), enabled: at(2) })
    );
    assert_eq!(
        times(encode(&(20_u8, gap, at(8), at(9), at(0)))),
        Ok(SnapshotTimes { gap, taken: at(8), saved: at(9), enabled: at(0) })
    );
    assert_eq!(times(encode(&(18_u8, gap, at(9)))), Err(SnapshotError::Format(18)));
}

#[test]
fn a_point_that_format_16_had_seen_is_not_taken_again() {
    let series = SeriesKey::from_bits(7);
    let spans = vec![(series, at(80), at(90), Some(at(95)))];
    let skews = vec![(series, Duration(5 * SECOND), at(60), true)];
    let mut seen: Seen = read_first_version(&(
        (false, true),
        vec![(series, at(100))],
        1_usize,
        Some((spans, Some(at(91)))),
        skews,
    ));

    assert!(seen.needs_polling && !seen.is_fed_directly);
    assert_eq!(seen.skew(series), Duration(5 * SECOND));
    assert!(seen.was_read(series, at(85)) && !seen.was_read(series, at(100)));
    let lacks = |seen: &Seen| [99, 100, 105].map(|second| seen.lacks(series, at(second)));
    assert_eq!(lacks(&seen), [Some(false), Some(false), Some(true)]);
    seen.add(series, at(110), at(110));
    assert_eq!(lacks(&seen), [Some(false), Some(false), Some(true)]);
}

#[test]
fn a_lag_of_format_16_goes_on() {
    let lag: Lag = read_first_version(&(at(100), at(10), 300_u32, Vec::<()>::new()));
    let source = lag.source;
    assert_eq!((source.since, source.origin, source.newest()), (at(100), at(10), at(10)));
}

#[test]
fn a_lag_of_format_20_goes_on() {
    let lag: Lag = read_as(20, &(at(100), at(10), at(40), Duration(20 * SECOND), Vec::<()>::new()));
    let source = lag.source;
    assert_eq!((source.since, source.origin, source.newest()), (at(100), at(10), at(40)));
    assert_eq!(lag.covered, Duration(20 * SECOND));
}

#[test]
fn only_a_steady_lag_of_format_20_moves_a_read_back() {
    let [steady, recent] = [7, 8].map(SeriesKey::from_bits);
    let skews = vec![
        (steady, Duration(-600 * SECOND), at(700), true),
        (recent, Duration(-900 * SECOND), at(990), false),
    ];
    let none = Vec::<()>::new();
    let seen: Seen =
        read_as(20, &((false, false), &none, &none, None::<Time>, 0_usize, None::<()>, skews));
    assert_eq!([seen.skew(steady), seen.skew(recent)], [Duration(-600 * SECOND), Duration(0)]);
}

#[test]
fn a_released_cadence_still_finds_a_hole() {
    let cadence: Cadence = read_as(20, &(at(100), 1e10_f32, Some(true), 0_u8, 0_u8, 0_u8));
    assert!(cadence.is_in_step(at(110)) && cadence.has_hole_before(at(120)));
}

#[test]
fn a_released_union_keeps_the_usual_pause_of_an_input() {
    let pauses = vec![Duration(300 * SECOND), Duration(10 * SECOND)];
    let Pace { deliveries } = read_as(20, &(at(100), pauses, at(90)));
    assert_eq!((deliveries.newest, deliveries.usual_step()), (at(100), Duration(10 * SECOND)));
}

#[test]
fn a_query_of_format_16_keeps_its_tick() {
    let next: NextQuery = read_first_version(&Some(at(10)));
    assert_eq!((next.tick, next.is_held_back), (Some(at(10)), false));
}

#[test]
fn a_snapshot_with_a_newer_part_is_refused_by_name() {
    for (part, version) in [("lag", Lag::VERSION + 1), ("not-yet-changed", 2)] {
        let versions = Versions::from_list(&[(part, version)]).to_bytes();
        let bytes = with_checksum(&[&[FORMAT], &versions[..]].concat());
        let expected = SnapshotError::NewerPart { part: part.into(), version };
        assert_eq!(open(&bytes).err(), Some(expected));
    }
}

#[test]
fn the_cells_of_a_released_window_keep_their_times_and_values() {
    let Cells(cells) = read_first_version(&vec![(at(100), 7_u64), (at(10), 7), (at(-5), 9)]);
    assert_eq!(cells, [(at(100), 7), (at(110), 7), (at(105), 9)]);
}
