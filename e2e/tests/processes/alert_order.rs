//! The order of each host's alerts: the last one that a receiver gets is the host's current state.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use e2e::{Behaviour, Member, Receiver, until};

/// The seconds and values written for each host, and the resulting levels.
const WINDOWS: (&[(i64, i64)], &[&str]) =
    (&[(0, 20), (10, 1), (20, 20), (30, 20)], &["CRITICAL", "OK", "CRITICAL"]);
const ONE_IS_LATE: (&[(i64, i64)], &[&str]) =
    (&[(1, 20), (10, 1), (5, 20), (20, 1)], &["CRITICAL", "OK", "CRITICAL", "OK"]);

/// Writes the points, optionally while the receiver is briefly down.
fn check(chain: &str, (points, wanted): (&[(i64, i64)], &[&str]), away: bool) {
    const HOSTS: usize = 6;
    let member = Member::start();
    let receiver = Receiver::start();
    let alert = "alert().crit(lambda: \"v\" > 10).stateChangesOnly()";
    let url = receiver.url("/");
    member.define("temp", &format!("stream|from().groupBy('host'){chain}|{alert}.post('{url}')"));
    if away {
        receiver.behave(Behaviour::Answer(503, Duration::ZERO));
    }
    // A single write would be sorted.
    for (at, value) in points {
        let mut lines = String::new();
        for host in 0..HOSTS {
            let _ = writeln!(lines, "temp,host=h{host} v={value}i {}000000000", 1_700_002_800 + at);
        }
        member.write(&lines).expect("accepted");
    }
    if away {
        receiver.wait_for(HOSTS);
        receiver.behave(Behaviour::Answer(200, Duration::ZERO));
    }
    until("each host's alerts arrive in order", || {
        let mut heard: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for alert in receiver.alerts() {
            let levels = heard.entry(alert.id).or_default();
            // The refused alerts were retried.
            if levels.last() != Some(&alert.level) {
                levels.push(alert.level);
            }
        }
        let right = heard.len() == HOSTS && heard.values().all(|levels| levels == wanted);
        if right { Ok(()) } else { Err(format!("{heard:?}")) }
    });
}

#[test]
fn alerts_of_a_host_arrive_in_order() {
    let windows = "|window().period(10s).every(10s).align()";
    for away in [false, true] {
        check(windows, WINDOWS, away);
        check("", ONE_IS_LATE, away);
    }
}
