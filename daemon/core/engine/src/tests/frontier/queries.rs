//! The results of a query for a range in which a log is silent, or a host has stopped reporting.

use std::ops::Range;

use alert::Level::{self, Critical, Ok};
use model::Duration;

use super::sources::{Sample, samples};
use super::{Site, point};
use crate::tests::levels::compare;
use crate::tests::ordered_settings;
use crate::{Agreement, Settings, SnapshotOrigin};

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
fn the_mean_of_the_last_few_points_of_a_host_changes_no_level() {
    let play = |bad: (i64, i64), end, delay| {
        let script = r#"batch|query('SELECT mean(v) AS n FROM d.r.m').period(5m).every(1m).align()
               .groupBy('host')|alert().crit(lambda: "n" > 6).stateChangesOnly().topic('t')"#;
        Site::start(script, &ordered_settings()).play(&host(end, &[bad], delay), true).sent
    };
    assert_eq!(play((15, 99), 930, 1), [], "it's busy while it shuts down");
    assert_eq!(play((0, 15), 930, 1), [(Critical, 90)], "it's idle while it shuts down");
    assert_eq!(play((15, 25), 2_400, 1), [(Critical, 1_170), (Ok, 1_650)]);
    assert_eq!(play((15, 25), 2_400, 100), [(Critical, 1_170), (Ok, 1_710)], "it lags");
}

const MEAN: &str = r#"batch|query('SELECT mean(v) AS n FROM d.r.m').period(1m).every(1m).align()
    .groupBy('host')|alert().crit(lambda: "n" > 6).stateChangesOnly().topic('t')"#;

#[test]
fn a_copy_of_a_task_that_is_asking_changes_its_levels_at_the_same_time() {
    let site = Site { moves_while_asking: true, ..Site::start(MEAN, &ordered_settings()) };
    let site = site.play(&host(1_800, &[(15, 20)], 1), false);
    assert_eq!(site.sent, [(Critical, 990), (Ok, 1_290)]);
}

#[test]
fn a_result_in_doubt_does_not_take_back_what_a_faster_member_has_sent() {
    let mut site = Site::start(MEAN, &ordered_settings());
    host(985, &[(15, 20)], 1).chunks(1).for_each(|write| site.write(write));
    let before = site.bench.snapshot();
    site.pass_until(990);
    assert_eq!(site.sent, [(Critical, 990)]);

    site.bench.restore(&before, SnapshotOrigin::Peer);
    (0..2).for_each(|_| compare(&mut site.bench, Agreement::AfterData));
    site.pass_until(991);
    assert_eq!(site.bench.topics.corrections.len(), 0);
}

#[test]
fn a_count_beside_another_column_is_held_too_but_gets_no_zero() {
    let play = |samples: &[Sample]| {
        let script = format!(
            "batch|query('SELECT count(v) AS n, max(v) FROM d.r.m').period(5m).every(1m).align()
             .groupBy('host'){HIGH}.stateChangesOnly().topic('t')"
        );
        levels(&Site::start(&script, &ordered_settings()).play(samples, true))
    };
    assert_eq!(play(&host(930, &[], 1)), [Critical]);
    assert_eq!(play(&[2, 3, 20, 24, 51].map(|time| point(time, time + 1, 9))), [Critical]);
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
    let site = Site { refused: Some("SELECT *"), ..start("1m", HIGH, &ordered_settings()) };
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

#[test]
fn points_that_an_outage_has_lost_cause_neither_a_page_nor_a_recovery() {
    let outage = 610..790;
    let lines = |pause: Range<i64>, is_buffered: bool| {
        let times = (0..1_500).filter(|time| [2, 3, 20, 24, 51].contains(&(time % 60)));
        let arrival = |time| if outage.contains(&time) { outage.end } else { time + 1 };
        let is_stored =
            |time: &i64| !pause.contains(time) && (is_buffered || !outage.contains(time));
        times.filter(is_stored).map(|time| point(time, arrival(time), 9)).collect::<Vec<_>>()
    };
    for grouping in ["", ".groupBy('host')", ".fill(0)", ".groupBy('host').fill(0)"] {
        let play = |alert, samples: &[Sample]| {
            let script = format!(
                "batch|query('SELECT count(v) AS n FROM d.r.m').period(1m).every(1m).align()
                 {grouping}{alert}.stateChangesOnly().topic('t')"
            );
            let settings = Settings { catch_up: Duration::from_secs(3_600), ..ordered_settings() };
            let mut site = Site { outage: outage.clone(), ..Site::start(&script, &settings) };
            samples.chunks(1).for_each(|write| site.write(write));
            levels(&site)
        };
        assert_eq!(play(LOW, &lines(0..0, false)), [], "{grouping}");
        assert_eq!(play(HIGH, &lines(0..0, false)), [Critical], "{grouping}");
        assert_eq!(play(LOW, &lines(670..720, true)), [Critical, Ok], "{grouping}: it buffers");
        assert_eq!(play(LOW, &lines(910..960, false)), [Critical, Ok], "{grouping}: afterwards");
    }
}

#[test]
fn an_outage_lowers_the_spread_of_a_counter_but_delays_no_last_value() {
    let play = |nodes: &str, value: fn(i64) -> i64| {
        let script = format!(
            r#"batch|query('SELECT n FROM d.r.m').period(5m).every(1m).align().groupBy('host')
               {nodes}.stateChangesOnly().topic('t')"#
        );
        let settings = Settings { catch_up: Duration::from_secs(3_600), ..ordered_settings() };
        let mut site = Site { outage: 610..790, ..Site::start(&script, &settings) };
        for time in (0..1_500).step_by(10).filter(|time| !(610..790).contains(time)) {
            site.write(&[point(time, time + 1, value(time))]);
        }
        site.sent
    };
    let spread = r#"|spread('v').as('n')|alert().crit(lambda: "n" < 200 AND unixNano("time") > 1800000300000000000)"#;
    assert_eq!(play(spread, |time| time), []);
    let last = r#".fill(0)|last('v').as('n')|alert().crit(lambda: "n" < 5)"#;
    assert_eq!(play(last, |time| if time < 700 { 9 } else { 1 }), [(Critical, 870)]);
}

fn start_raw(nodes: &str, settings: &Settings) -> Site {
    let script = format!(
        "var result = batch|query('SELECT n FROM d.r.m WHERE v > 5')
         .period(1m).every(1m).align().groupBy('host'){nodes}
         result|httpPost('x/o')
         result{HIGH}.stateChangesOnly().topic('t')"
    );
    Site::start(&script, settings)
}

#[test]
fn a_count_or_sum_of_raw_points_gets_a_zero_that_is_not_written() {
    let errors = [2, 3, 20, 24, 51].map(|time| point(time, time + 1, 9));
    for (nodes, expected) in [
        ("|count('n').as('n')", vec![(Critical, 90), (Ok, 150)]),
        ("|sum('n').as('n')", vec![(Critical, 90), (Ok, 150)]),
        (r#"|where(lambda: "n" > 0)|count('n').as('n')"#, vec![(Critical, 90), (Ok, 150)]),
        ("|mean('n').as('n')", vec![(Critical, 90)]),
    ] {
        let site = start_raw(nodes, &ordered_settings()).play(&errors, true);
        assert_eq!(site.sent, expected, "{nodes}");
        assert_eq!(questions(&site), 1, "{nodes}");
        assert_eq!(site.bench.posts.len(), 1, "{nodes}");

        let original = Settings { lateness: Duration(0), ..ordered_settings() };
        assert_eq!(start_raw(nodes, &original).play(&errors, false).sent, [(Critical, 60)]);
    }
}

#[test]
fn a_count_of_raw_points_does_not_recover_when_its_host_is_switched_off() {
    let site = start_raw("|count('n').as('n')", &ordered_settings());
    assert_eq!(levels(&site.play(&host(930, &[(0, 99)], 1), true)), [Critical]);
}

/// A ratio of errors to requests. `nodes` follow each query, and `options` that of the requests.
fn start_ratio(options: &str, nodes: &str, settings: &Settings) -> Site {
    let query = |source| {
        format!(
            "batch|query('SELECT count(v) AS n FROM d.r.{source}')
             .period(1m).every(1m).align().groupBy('host')"
        )
    };
    let script = format!(
        r#"{}{nodes}|join({}{options}{nodes}).as('e', 'r').fill(0.0)
           |alert().crit(lambda: "e.n" > 0.1 * "r.n").stateChangesOnly().topic('t')"#,
        query("m WHERE v > 5"),
        query("all"),
    );
    Site::start(&script, settings)
}

/// Requests until `end`, which fail from the third minute on, until `errors_end`.
fn requests(errors_end: i64, end: i64) -> Vec<Sample> {
    let value = |time| if (120..errors_end).contains(&time) { 9 } else { 1 };
    (0..end).step_by(10).map(|time| point(time, time + 1, value(time))).collect()
}

#[test]
fn an_outer_join_fills_once_all_of_its_queries_are_answered() {
    for (options, nodes) in [
        ("", ""),
        ("", "|sum('n').as('n')"),
        // This query runs half a minute before the other one.
        (".offset(1m)|shift(1m)", "|last('n').as('n')"),
    ] {
        let play = |samples: &[Sample], settings: &Settings| {
            start_ratio(options, nodes, settings).play(samples, options.is_empty())
        };
        let site = play(&requests(180, 900), &ordered_settings());
        assert_eq!(site.sent, [(Critical, 210), (Ok, 270)], "{options}{nodes}");

        // After regular results, the other input first has to go on.
        let site = play(&requests(420, 900), &ordered_settings());
        assert!(matches!(site.sent[..], [(Critical, 210), (Ok, 540..=570)]), "{:?}", site.sent);

        let original = Settings { lateness: Duration(0), ..ordered_settings() };
        assert_eq!(levels(&play(&requests(180, 900), &original)), [Critical], "{options}{nodes}");
    }
}

#[test]
fn an_outer_join_fills_neither_the_last_range_of_a_host_nor_a_query_that_fails() {
    let site = start_ratio("", "", &ordered_settings());
    assert_eq!(levels(&site.play(&requests(420, 440), true)), [Critical]);

    let samples = requests(180, 900);
    let (before, after) = samples.split_at(23);
    let mut site = start_ratio("", "", &ordered_settings());
    before.chunks(1).for_each(|write| site.write(write));
    let site = Site { refused: Some("v > 5"), ..site };
    assert_eq!(levels(&site.play(after, false)), [Critical]);
}
