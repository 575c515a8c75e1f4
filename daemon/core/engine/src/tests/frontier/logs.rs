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
fn a_count_of_distinct_values_recovers_when_the_log_falls_silent() {
    let script = r#"stream|from().groupBy('host')|window().period(1m).every(1m).align()
        |distinct('v')|count('distinct')|alert().crit(lambda: "count" > 3)"#;
    let burst = [2, 3, 20, 24, 51].map(|time| point(time, time + 1, time));
    assert_eq!(play(script, &burst), [(Critical, 91), (Ok, 151)]);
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
    let window = format!(r#"{COUNT}|alert().crit(lambda: "n" < 15)"#);
    let rolling = r#"|alert().crit(lambda: countOver("v", 5m) < 15)"#;
    let named = r#"|eval(lambda: sumOver("v", 5m)).as('n')|alert().crit(lambda: "n" < 15)"#;
    for rule in [&window, rolling, named] {
        let play = |grouping: &str, lost: std::ops::Range<i64>, pause: std::ops::Range<i64>| {
            let script =
                format!("stream|from().groupBy({grouping}){rule}.stateChangesOnly().topic('t')");
            let mut site =
                Site { outage: outage.clone(), ..Site::start(&script, &ordered_settings()) };
            for time in steady(2_400).filter(|time| !lost.contains(time) && !pause.contains(time)) {
                let arrival = if outage.contains(&time) { outage.end } else { time + 1 };
                site.write(&[point(time, arrival, 1)]);
            }
            site.pass_until(2_400);
            site.sent.iter().map(|(level, _)| *level).collect::<Vec<_>>()
        };
        for grouping in ["", "'host'"] {
            let play = |lost, pause| play(grouping, lost, pause);
            assert_eq!(play(outage.clone(), 0..0), [], "{grouping}{rule}");
            assert_eq!(play(outage.clone(), 1_210..1_390), [Critical, Ok], "{grouping}{rule}");
            assert_eq!(play(0..0, 700..880), [Critical, Ok], "{grouping}{rule}: it buffers");
        }
        assert_eq!(play("", outage.clone(), 610..2_400), [Critical], "{rule}: it never returns");
    }
}

#[test]
fn a_spread_that_an_outage_has_lowered_does_not_fire() {
    let script = r#"stream|from().groupBy('host')|window().period(5m).every(1m).align()
        |spread('v')|alert().crit(lambda: "spread" < 200).stateChangesOnly().topic('t')"#;
    let mut site = Site { outage: 610..790, ..Site::start(script, &ordered_settings()) };
    for time in (0..2_400).step_by(10).filter(|time| !(610..790).contains(time)) {
        site.write(&[point(time, time + 1, time.min(1_800))]);
    }
    assert_eq!(site.sent, [(Critical, 1_921)]);
}

#[test]
fn buffered_points_from_the_end_of_an_outage_let_a_low_count_fire_at_once() {
    let script = format!(r#"stream|from(){COUNT}|alert().crit(lambda: "n" < 10).topic('t')"#);
    let mut site = Site { outage: 610..790, ..Site::start(&script, &ordered_settings()) };
    for time in steady(800) {
        site.write(&[point(time, if time < 610 { time + 1 } else { time.max(790) }, 1)]);
    }
    site.pass_until(2_000);
    let (_, first) = &site.bench.topics.raised[0];
    assert_eq!((first.level, first.time), (Critical, super::at(1_020)));
}

#[test]
fn an_outage_delays_no_other_condition_beside_a_rolling_count() {
    for condition in [
        r#"countOver("v", 5m) > 0 AND "v" > 5"#,
        r#"countOver("v", 5m) > 99 OR 10 - "v" < 5"#,
        r#"countOver("v", 5m) > 99 OR "v" != 1"#,
    ] {
        let script = format!("stream|from()|alert().crit(lambda: {condition}).topic('t')");
        let mut site = Site { outage: 610..790, ..Site::start(&script, &ordered_settings()) };
        lines(steady(610), 1).chunks(1).for_each(|write| site.write(write));
        site.write(&lines([800], 9));
        assert!(matches!(site.sent[..], [(Critical, 801)]), "{condition}: {:?}", site.sent);
    }
}
