//! Rules on a door that reports only its changes.

use alert::Level::{self, Critical, Ok, Warning};

use super::sources::{Sample, samples};
use super::{Site, at, point};
use crate::tests::ordered_settings;

const OPEN_FOR: &str = r#"|stateDuration(lambda: "v" > 5).unit(1m).as('d')"#;

fn play(nodes: &str, samples: &[Sample]) -> Vec<(Level, i64)> {
    let script = format!("stream|from().groupBy('host'){nodes}.stateChangesOnly().topic('t')");
    let play = |moves| Site::start(&script, &ordered_settings()).play(samples, moves).sent;
    assert_eq!(play(false), play(true), "{nodes}");
    play(false)
}

/// A door that opens at 600, after a short opening, and closes again at this time.
fn door(closes: i64) -> Vec<Sample> {
    let changes = [(0, 1), (100, 9), (130, 1), (600, 9), (closes, 1)];
    changes.map(|(time, value)| point(time, time + 1, value)).to_vec()
}

#[test]
fn a_state_duration_reaches_its_thresholds_without_another_point() {
    for (conditions, closes, expected) in [
        (r#".crit(lambda: "d" >= 5)"#, 4_000, vec![(Critical, 931), (Ok, 4_001)]),
        (r#".crit(lambda: "d" > 5)"#, 4_000, vec![(Critical, 932), (Ok, 4_001)]),
        (
            r#".warn(lambda: "d" >= 2).crit(lambda: "d" >= 5)"#,
            4_000,
            vec![(Warning, 751), (Critical, 931), (Ok, 4_001)],
        ),
        (r#".crit(lambda: "d" >= 5)"#, 910, vec![(Critical, 911), (Ok, 911)]),
        (r#".crit(lambda: "d" >= 5)"#, 890, vec![]),
    ] {
        let sent = play(&format!("{OPEN_FOR}|alert(){conditions}"), &door(closes));
        assert_eq!(sent, expected, "{conditions} {closes}");
    }
}

#[test]
fn a_log_node_does_not_hold_back_a_state_duration() {
    let sent = play(&format!(r#"{OPEN_FOR}|log()|alert().crit(lambda: "d" >= 5)"#), &door(4_000));
    assert_eq!(sent, [(Critical, 931), (Ok, 4_001)]);
}

#[test]
fn the_state_duration_of_a_host_or_a_log_waits_for_a_point() {
    let rule = format!(r#"{OPEN_FOR}|alert().crit(lambda: "d" >= 5)"#);
    let host = samples(930, &[(14, 99)]).into_iter();
    let host: Vec<_> = host.map(|(time, value)| point(time, time + 1, value)).collect();
    assert_eq!(play(&rule, &host), []);

    let log = [(2, 1), (3, 1), (20, 1), (24, 1), (51, 9)];
    assert_eq!(play(&rule, &log.map(|(time, value)| point(time, time + 1, value))), []);
}

#[test]
fn a_report_of_another_field_does_not_close_a_door() {
    let duration = format!(r#"{OPEN_FOR}|alert().crit(lambda: "d" >= 5)"#);
    let rules = [&duration, r#"|alert().crit(lambda: "v" > 5).for(5m)"#];
    let befores = ["", r#"|where(lambda: isPresent("v"))"#, "|delete().field('signal')"];
    for rule in befores.iter().flat_map(|before| rules.map(|rule| format!("{before}{rule}"))) {
        let script = format!("stream|from().groupBy('host'){rule}.topic('t')");
        let mut site = Site::start(&script, &ordered_settings());
        door(0)[..4].chunks(1).for_each(|write| site.write(write));
        site.pass_until(701);
        let battery = point(700, 701, 80).line().replace("v=", "battery=");
        site.bench.write_at(at(701), &[battery]);
        site.pass_until(2_000);
        assert_eq!(site.sent, [(Critical, 931)], "{rule}");
    }
}
