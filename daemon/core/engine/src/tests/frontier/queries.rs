//! The results of a query for a range in which a host has stopped reporting.

use alert::Level::{self, Critical, Ok};
use model::Duration;

use super::sources::{Sample, samples};
use super::{Site, point};
use crate::Settings;
use crate::tests::ordered_settings;

const HIGH: &str = r#"|alert().crit(lambda: "n" > 3)"#;
const LOW: &str = r#"|alert().crit(lambda: "n" < 4)"#;

fn start(period: &str, alert: &str, settings: &Settings) -> Site {
    let script = format!(
        "batch|query('SELECT count(v) AS n FROM d.r.m WHERE v > 5')
         .period({period}).every(1m).align().groupBy('host'){alert}.stateChangesOnly().topic('t')"
    );
    Site::start(&script, settings)
}

/// A host that reports until `end`, and whose points take this long to arrive.
fn host(end: i64, bad: &[(i64, i64)], delay: i64) -> Vec<Sample> {
    let sample = |(time, value)| point(time, time + delay, value);
    samples(end, bad).into_iter().map(sample).collect()
}

fn levels(site: &Site) -> Vec<Level> {
    site.sent.iter().map(|(level, _)| *level).collect()
}

fn questions(site: &Site) -> usize {
    site.bench.log.matches("SELECT *").count()
}

#[test]
fn a_host_that_is_switched_off_causes_neither_a_recovery_nor_a_page() {
    for (period, alert, expected) in [
        ("1m", HIGH, vec![Critical]),
        ("5m", r#"|alert().warn(lambda: "n" > 3).crit(lambda: "n" > 4)"#, vec![Critical]),
        ("1m", r#"|last('n').as('n')|alert().crit(lambda: "n" > 3).keepFor(2m)"#, vec![Critical]),
        ("1m", LOW, vec![]),
        ("5m", LOW, vec![]),
    ] {
        let site = start(period, alert, &ordered_settings()).play(&host(930, &[(0, 99)], 1), true);
        assert_eq!(levels(&site), expected, "{period} {alert}");
    }
}

#[test]
fn only_a_change_of_level_costs_a_query_and_it_is_not_delayed() {
    let mut samples = host(1_800, &[(0, 99)], 1);
    samples.iter_mut().filter(|sample| sample.time > 910).for_each(|sample| {
        sample.value = if sample.time % 60 == 0 { 9 } else { 1 };
    });
    for (alert, expected) in [(HIGH, vec![(Critical, 90), (Ok, 990)]), (LOW, vec![(Critical, 990)])]
    {
        let mut site = start("1m", alert, &ordered_settings());
        samples.chunks(1).for_each(|write| site.write(write));
        assert_eq!(site.sent, expected, "{alert}");
        assert_eq!(questions(&site), 1, "{alert}");
    }
}

#[test]
fn the_result_counts_if_the_last_points_cannot_be_read() {
    let site = Site { refuses_last_points: true, ..start("1m", HIGH, &ordered_settings()) };
    let site = site.play(&host(930, &[(0, 99)], 1), false);
    assert_eq!(site.sent, [(Critical, 90), (Ok, 990)]);
    assert_eq!(questions(&site), 1);
}

#[test]
fn without_lateness_each_result_counts() {
    let original = Settings { lateness: Duration(0), ..ordered_settings() };
    let site = start("1m", HIGH, &original).play(&host(930, &[(0, 99)], 1), false);
    assert_eq!(site.sent, [(Critical, 60), (Ok, 960)]);
    assert_eq!(questions(&site), 0);
}

#[test]
fn a_host_whose_points_always_miss_the_end_of_the_range_still_recovers() {
    let site = start("5m", HIGH, &ordered_settings()).play(&host(1_800, &[(0, 10)], 100), true);
    assert_eq!(levels(&site), [Critical, Ok]);
}
