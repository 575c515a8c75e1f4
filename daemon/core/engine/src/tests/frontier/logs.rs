//! Logs of numbers, which only their times tell from the samples of a host.

use alert::Level::{self, Critical, Ok};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::sources::Sample;
use super::{Site, point};
use crate::source::Cadence;
use crate::tests::ordered_settings;

const COUNT: &str = "|window().period(5m).every(1m).align()|count('v').as('n')";

/// A number from 0 to 1.
fn random(seed: u64, index: u64) -> f64 {
    (xxh3_64_with_seed(&index.to_le_bytes(), seed) >> 11) as f64 / (1_u64 << 53) as f64
}

/// The number of seeds out of 200 whose `times` count as samples. Those are in seconds, and are cut
/// to this precision in milliseconds.
fn count_sampled(precision: i64, times: impl Fn(u64) -> Vec<f64>) -> usize {
    let is_sampled = |seed: &u64| {
        let round = |time: f64| (time * 1e3) as i64 / precision * precision * 1_000_000;
        let mut times: Vec<_> = times(*seed).into_iter().map(round).collect();
        times.dedup();
        let mut cadence = Cadence::default();
        for time in times {
            cadence.advance(model::Time(time));
        }
        cadence.is_sampled()
    };
    (0..200).filter(is_sampled).count()
}

#[test]
fn random_events_are_hardly_ever_taken_for_samples() {
    for (gap, events, precision) in
        [(3.0, 200, 1_000), (10.0, 60, 1_000), (30.0, 20, 1), (5.0, 120, 1), (60.0, 10, 1)]
    {
        let times = |seed| {
            let steps = (0..events).map(|index| -gap * (1.0 - random(seed, index)).ln());
            let advance = |time: &mut f64, step: f64| {
                *time += step;
                Some(*time)
            };
            steps.scan(0.0, advance).collect()
        };
        let wrong = count_sampled(precision, times);
        assert!(wrong <= 2, "{events} events, {gap}s apart: {wrong}");
    }
}

#[test]
fn samples_with_jitter_are_hardly_ever_taken_for_events() {
    for (jitter, samples, precision) in
        [(1.0, 4, 1), (3.0, 10, 1_000), (5.0, 30, 1_000), (9.0, 200, 1)]
    {
        let times = |seed| {
            (0..samples).map(|index| 10.0 * index as f64 + jitter * random(seed, index)).collect()
        };
        let wrong = 200 - count_sampled(precision, times);
        assert!(wrong <= 2, "{samples} samples with a jitter of {jitter}s: {wrong}");
    }
}

fn lines(times: impl IntoIterator<Item = i64>, value: i64) -> Vec<Sample> {
    times.into_iter().map(|time| point(time, time + 1, value)).collect()
}

/// Five lines in each minute until `end`.
fn steady(end: i64) -> impl Iterator<Item = i64> {
    (0..end).filter(|time| [2, 3, 20, 24, 51].contains(&(time % 60)))
}

fn play(script: &str, samples: &[Sample]) -> Vec<(Level, i64)> {
    let script = format!("{script}.stateChangesOnly().topic('t')");
    Site::start(&script, &ordered_settings()).play(samples, true).sent
}

#[test]
fn a_burst_completes_for_while_it_stays_in_the_window() {
    let burst = lines([2, 603, 604, 620, 624, 651, 652, 655], 1);
    for count in [COUNT, r#"|eval(lambda: countOver("v", 5m)).as('n')"#] {
        let rule = |wait| {
            format!(
                r#"stream|from().groupBy('host'){count}|alert().crit(lambda: "n" > 5).for({wait})"#
            )
        };
        let sent = play(&rule("2m"), &burst);
        assert!(
            matches!(sent[..], [(Critical, 780..=820), (Ok, 930..=1_000)]),
            "{count}: {sent:?}"
        );
        assert_eq!(play(&rule("6m"), &burst), [], "{count}");
    }
}

#[test]
fn a_join_gets_the_errors_for_as_long_as_they_stay_in_the_window() {
    let ratio = format!(
        r#"stream|from().groupBy('host').where(lambda: "v" > 5){COUNT}
           |join(stream|from().groupBy('host').where(lambda: "v" <= 5){COUNT}).as('e', 'r').fill(0)
           |alert().crit(lambda: "e.n" * 10 > "r.n")"#
    );
    let samples = [lines(steady(1_800), 1), lines([605, 606, 630, 634, 655], 9)].concat();
    // The window that ends at 960 is empty. After regular results, the join waits for one more.
    let sent = play(&ratio, &samples);
    assert!(matches!(sent[..], [(Critical, 660..=730), (Ok, 1_020..=1_060)]), "{sent:?}");
}

#[test]
fn a_count_that_an_outage_has_lowered_does_not_fire() {
    let outage = 610..790;
    for grouping in ["", "'host'"] {
        let play = |pause: std::ops::Range<i64>| {
            let script = format!(
                r#"stream|from().groupBy({grouping}){COUNT}|alert().crit(lambda: "n" < 15)
                   .stateChangesOnly().topic('t')"#
            );
            let mut site =
                Site { outage: outage.clone(), ..Site::start(&script, &ordered_settings()) };
            let times =
                steady(2_400).filter(|time| !outage.contains(time) && !pause.contains(time));
            lines(times, 1).chunks(1).for_each(|write| site.write(write));
            site.sent.iter().map(|(level, _)| *level).collect::<Vec<_>>()
        };
        assert_eq!(play(0..0), [], "{grouping}");
        assert_eq!(play(1_210..1_390), [Critical, Ok], "{grouping}");
    }
}
