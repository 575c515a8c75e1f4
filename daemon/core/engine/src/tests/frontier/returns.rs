//! Counts for a period in which a host has come back, or has sent no matching point.

use alert::Level::{self, Critical, Ok};

use super::sources::{Sample, samples};
use super::{Site, point};
use crate::tests::ordered_settings;

const WINDOW: &str =
    r#"stream|from().groupBy('host')|window().period(5m).every(1m).align()|count('v').as('n')"#;
const FILTERED: &str = r#"stream|from().groupBy('host').where(lambda: "v" > 5)
    |window().period(5m).every(1m).align()|count('v').as('n')"#;
const QUERY: &str = "batch|query('SELECT count(v) AS n FROM d.r.m WHERE v > 5')
    .period(5m).every(1m).align().groupBy('host')";

/// The levels for a host that sends 30 points in each period, except while it `is_off`.
fn levels(count: &str, condition: &str, is_off: impl Fn(i64) -> bool) -> Vec<Level> {
    let script =
        format!("{count}|alert().crit(lambda: \"n\" {condition}).stateChangesOnly().topic('t')");
    let written = samples(3_600, &[(0, 99)]).into_iter().filter(|(time, _)| !is_off(*time));
    let written: Vec<_> = written.map(|(time, value)| point(time, time + 1, value)).collect();
    let site = Site::start(&script, &ordered_settings()).play(&written, true);
    site.sent.iter().map(|(level, _)| *level).collect()
}

#[test]
fn a_host_that_reboots_causes_neither_a_recovery_nor_a_page() {
    for count in [WINDOW, FILTERED, QUERY] {
        for off in [930..1_050, 930..1_630] {
            for (condition, expected) in [("> 25", &[Critical][..]), ("< 25", &[])] {
                let got = levels(count, condition, |time| off.contains(&time));
                assert_eq!(got, expected, "{count} {condition}, off for {off:?}");
            }
        }
    }
}

#[test]
fn a_host_that_pauses_in_every_period_is_still_judged() {
    for count in [WINDOW, FILTERED, QUERY] {
        let is_off = |time| time > 900 && time % 240 >= 120;
        assert_eq!(levels(count, "> 25", is_off), [Critical, Ok], "{count}");
        assert_eq!(levels(count, "< 25", is_off), [Critical], "{count}");
    }
}

#[test]
fn a_low_count_of_matches_fires_while_its_host_reports_other_points() {
    let rolling = r#"stream|from().groupBy('host').where(lambda: "v" > 5)
        |eval(lambda: countOver("v", 5m)).as('n')"#;
    let ungrouped = FILTERED.replace(".groupBy('host')", "");
    for (count, has_tag) in [FILTERED, &ungrouped, rolling]
        .into_iter()
        .flat_map(|count| [(count, false), (count, true)])
    {
        let script =
            format!("{count}|alert().crit(lambda: \"n\" < 10).stateChangesOnly().topic('t')");
        let sample = |(time, value)| {
            let result =
                ["", "", "timeout", "success"][2 * usize::from(has_tag) + usize::from(value > 5)];
            Sample { result, ..point(time, time + 1, value) }
        };
        let written: Vec<_> =
            samples(3_000, &[(0, 15), (30, 99)]).into_iter().map(sample).collect();
        let Site { sent, .. } = Site::start(&script, &ordered_settings()).play(&written, true);
        let [(Critical, 1_100..=1_210), (Ok, 1_890..=1_960)] = sent[..] else {
            panic!("{count}, with a tag: {has_tag}: {sent:?}");
        };
    }
}
