//! An outer join whose input falls silent, without a barrier.

use std::ops::Range;

use alert::Level::{self, Critical, Ok};
use model::Duration;

use super::{Site, at};
use crate::tests::ordered_settings;
use crate::{Settings, SnapshotOrigin};

/// When a line arrives, the line, and its time.
type Write = (i64, &'static str, i64);

const POINTS: &str = "stream|from('x').groupBy('h')|join(stream|from('y').groupBy('h'))";
const Y_IS_MISSING: &str = r#"|alert().crit(lambda: "x.v" > 5 AND "y.v" == 0)"#;

fn windows() -> String {
    let sum = "groupBy('h')|window().period(1m).every(1m).align()|sum('v').as('v')";
    format!("stream|from('x').{sum}|join(stream|from('y').{sum})")
}

/// A line every 10 seconds, which takes this long to arrive.
fn sampled(line: &'static str, times: Range<i64>, delay: i64) -> Vec<Write> {
    times.step_by(10).map(|time| (time + delay, line, time)).collect()
}

/// Returns the events, and the number of dropped points.
fn play_with(
    settings: &Settings,
    join: &str,
    alert: &str,
    writes: &[&[Write]],
) -> (Vec<(Level, i64)>, u64) {
    let script = format!("{join}.as('x', 'y').fill(0.0){alert}.stateChangesOnly().topic('t')");
    let mut site = Site::start(&script, settings);
    let mut writes = writes.concat();
    writes.sort_by_key(|(arrival, ..)| *arrival);
    let mut dropped = 0;
    for (arrival, line, time) in writes {
        site.pass_until(arrival);
        site.bench.write_at(at(arrival), &[format!("{line} {}", at(time).0)]);
        site.collect();
        dropped += count_dropped(&site);
        site.bench.restore(&site.bench.snapshot(), SnapshotOrigin::Peer);
    }
    site.pass_until(20_000);
    assert_eq!(site.bench.task.poll_timeout(), None, "the group sleeps");
    dropped += count_dropped(&site);
    (site.sent, dropped)
}

fn play(join: &str, alert: &str, writes: &[&[Write]]) -> Vec<(Level, i64)> {
    play_with(&ordered_settings(), join, alert, writes).0
}

fn count_dropped(site: &Site) -> u64 {
    site.bench.task.dropped().counts().map(|(_, count)| count).sum()
}

#[test]
fn a_silent_input_is_filled_one_lateness_later() {
    let on = "stream|from('x').groupBy('h', 'p')|join(stream|from('y').groupBy('h')).on('h')";
    let disk = sampled("x,h=a,p=p v=9", 0..900, 1);
    for join in [POINTS, on] {
        assert_eq!(play(join, Y_IS_MISSING, &[&disk[..1]]), [(Critical, 31)], "{join}");
        assert_eq!(play(join, Y_IS_MISSING, &[&disk]), [(Critical, 31)], "{join}");

        // A sampled input first has to miss three reports.
        let lock = sampled("y,h=a v=1", 0..600, 1);
        assert_eq!(play(join, Y_IS_MISSING, &[&disk, &lock]), [(Critical, 651)], "{join}");

        let original = Settings { lateness: Duration(0), ..ordered_settings() };
        assert_eq!(play_with(&original, join, Y_IS_MISSING, &[&disk]).0, [], "{join}");
    }
}

#[test]
fn the_last_flush_of_a_host_that_is_switched_off_is_not_filled() {
    let writes = [sampled("x,h=a v=9", 0..610, 1), sampled("y,h=a v=1", 0..600, 1)];
    for join in [POINTS, &windows()] {
        assert_eq!(play(join, Y_IS_MISSING, &[&writes[0], &writes[1]]), [], "{join}");
    }
}

#[test]
fn an_input_that_lags_is_waited_for_once_its_delay_is_known() {
    let healthy = sampled("x,h=a v=1", 0..300, 1);
    let bad = sampled("x,h=a v=9", 300..900, 1);
    let lagging = sampled("y,h=a v=1", 0..900, 200);
    assert_eq!(play(POINTS, Y_IS_MISSING, &[&healthy, &bad, &lagging]), []);
}

#[test]
fn a_point_whose_time_was_filled_is_dropped_as_late() {
    let either = r#"|alert().crit(lambda: "x.v" == 0)"#;
    let writes = [(1, "x,h=a v=1", 0), (100, "y,h=a v=1", 0)];
    let result = play_with(&ordered_settings(), POINTS, either, &[&writes]);
    assert_eq!(result, (vec![], 1));
}

#[test]
fn a_ratio_of_windows_fires_and_recovers_when_its_errors_stop() {
    let join = windows();
    let alert = r#"|alert().crit(lambda: "y.v" > "x.v" / 2.0)"#;
    let requests = sampled("x,h=a v=1", 0..900, 1);
    let errors = [122, 123, 140, 171].map(|time| (time + 8, "y,h=a v=1", time));
    assert_eq!(play(&join, alert, &[&requests, &errors]), [(Critical, 218), (Ok, 338)]);

    // The window is emitted again for a late point, but its time has been joined.
    let late = [(400, "y,h=a v=1", 175)];
    let result = play_with(&ordered_settings(), &join, alert, &[&requests, &errors, &late]);
    assert_eq!(result, (vec![(Critical, 218), (Ok, 338)], 1));
}

#[test]
fn an_alert_keeps_its_default_id_when_the_first_input_is_filled() {
    let alert = r#"|alert().crit(lambda: "x.v" > "y.v")"#;
    let writes = [(1, "x,h=a v=9", 0), (1, "y,h=a v=1", 0), (11, "y,h=a v=1", 10)];
    assert_eq!(play(POINTS, alert, &[&writes]), [(Critical, 1), (Ok, 41)]);
}

/// The share of the requests whose status, which is a tag, is 500.
fn error_ratio(window: &str, is_swapped: bool) -> String {
    let count =
        format!("groupBy('h')|window(){window}|count('v')|eval(lambda: float(\"count\")).as('v')");
    let errors = format!(r#"var x = stream|from('m').where(lambda: "status" == '500').{count}"#);
    let all = format!("var y = stream|from('m').{count}");
    let [first, second] = if is_swapped { [all, errors] } else { [errors, all] };
    format!("{first}\n{second}\nx|join(y)")
}

#[test]
fn an_error_ratio_recovers_while_the_other_requests_go_on() {
    let successes = sampled("m,h=a,status=200 v=1", 3..3_600, 1);
    let errors = sampled("m,h=a,status=500 v=1", 607..900, 1);
    let is_high = r#"|alert().crit(lambda: "x.v" > 0.3 * "y.v")"#;
    for window in [".period(1m).every(1m).align()", ".period(1m).every(1m)"] {
        for is_swapped in [false, true] {
            let sent = play(&error_ratio(window, is_swapped), is_high, &[&successes, &errors]);
            let [(Critical, 660..=720), (Ok, 960..=1_140)] = sent[..] else {
                panic!("{window}, swapped: {is_swapped}: {sent:?}");
            };
        }
    }
}
