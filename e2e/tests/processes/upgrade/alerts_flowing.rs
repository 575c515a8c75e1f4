//! Upgrades while points keep arriving through InfluxDB, and raise an alert every second.
//!
//! The Nth point has the value N, and a rule alerts whenever their running total changes between
//! odd and even. Each alert shows the total, so the receiver must get one known sequence.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, UNIX_EPOCH};

use e2e::cluster::{all_warm, cluster_of, define, everyone_lists};
use e2e::program::need;
use e2e::{Influx, Influxd, Member, Receiver, until};
use serde_json::json;

use crate::problems::follow;

const POINT_INTERVAL: Duration = Duration::from_millis(500);

/// The number of points that the cluster must handle after each step.
const POINTS_PER_STEP: u64 = 10;

const TOTAL: &str = r#"
var total = stream|from().measurement('orders')|cumulativeSum('value').as('total')
total|httpOut('total')
total
    |alert()
        .message('{{ index .Fields "total" }} {{ .Level }}')
        .crit(lambda: "total" % 2 == 1)
        .stateChangesOnly()
        .topic('totals')
"#;

/// Two hosts are always critical, and one of them is silenced. No host stops reporting.
const STEADY: &str = r#"
var cpu = stream|from().measurement('cpu').groupBy('host')
cpu
    |alert()
        .message('{{ index .Tags "host" }} {{ .Level }}')
        .crit(lambda: "value" > 90.0)
        .stateChangesOnly()
        .topic('steady')
cpu|deadman(0.0, 10s).topic('steady')
"#;

const HOSTS: &str = "cpu,host=busy value=99\ncpu,host=silenced value=99\ncpu,host=idle value=1";

#[test]
#[ignore = "needs the previous release: make soak PART=upgrade"]
fn a_rolling_upgrade_keeps_alerts_and_totals() {
    with_alerts_flowing(|site| {
        for n in 0..site.members.len() {
            site.stop(n);
            site.keeps_alerting(|other| other != n);
            site.members[n].set_program(&need("kapacitord")).run();
            site.is_whole();
        }
    });
}

#[test]
#[ignore = "needs the previous release: make soak PART=upgrade"]
fn totals_continue_from_a_peer_that_runs_the_previous_release() {
    with_alerts_flowing(|site| {
        // Without its snapshots, the first member can get the total only from an old peer.
        for n in 0..site.members.len() {
            site.stop(n);
            let member = &mut site.members[n];
            std::fs::remove_dir_all(member.data_dir().join("snapshots")).expect("it has saved");
            member.set_program(&need("kapacitord")).run();
            site.is_whole();
        }
    });
}

#[test]
#[ignore = "needs the previous release: make soak PART=upgrade"]
fn totals_continue_from_the_files_of_the_previous_release() {
    with_alerts_flowing(|site| {
        // With all members stopped, no peer has the total.
        for n in 0..site.members.len() {
            site.stop(n);
        }
        for member in &mut site.members {
            member.set_program(&need("kapacitord")).run();
        }
        site.is_whole();
    });
}

/// Starts three members of the previous release, and writes points until `upgrade` returns.
fn with_alerts_flowing(upgrade: impl FnOnce(&mut Site<'_>)) {
    let old = std::env::var_os("UPGRADE_FROM").map(PathBuf::from);
    let old = old.expect("UPGRADE_FROM names the kapacitord of the previous release");
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let members = cluster_of(3, |member| follow(member.set_program(&old), &influxd));
    for member in &members {
        until("the member is subscribed", || {
            influxd.write("telegraf", "other value=1");
            member.metric("kapacitor_points_received_total{database=\"telegraf\"")
        });
    }

    let written = AtomicU64::new(0);
    let mut site =
        Site { members, written: &written, totals: Receiver::start(), steady: Receiver::start() };
    site.define_rules();

    let influx: &Influx = &influxd;
    std::thread::scope(|scope| {
        // Dropping the sender ends the writer, also if the test panics.
        let (_is_running, ended) = mpsc::channel();
        let written = &written;
        let first = now();
        scope.spawn(move || write_points(influx, first, written, &ended));
        site.is_whole();

        // Otherwise a member that has lost its state would rebuild the total from InfluxDB.
        let expire = format!("DELETE FROM orders WHERE time <= {}", first.as_nanos());
        influx.query_as("&db=telegraf", &expire);
        upgrade(&mut site);
    });
}

fn now() -> Duration {
    UNIX_EPOCH.elapsed().expect("after 1970")
}

/// The timestamps are evenly spaced, like Telegraf's. InfluxDB's writes to a member can overtake
/// each other, and a task waits for a missing point only in a regular series.
fn write_points(influx: &Influx, first: Duration, written: &AtomicU64, ended: &mpsc::Receiver<()>) {
    let mut due = first;
    while ended.recv_timeout(due.saturating_sub(now())) == Err(RecvTimeoutError::Timeout) {
        let n = written.fetch_add(1, Ordering::SeqCst) + 1;
        let time = due.as_nanos();
        due += POINT_INTERVAL;
        let orders = format!("orders value={n}i");
        let lines: Vec<_> =
            HOSTS.lines().chain([&*orders]).map(|line| format!("{line} {time}")).collect();
        influx.write("telegraf", &lines.join("\n"));
    }
}

struct Site<'a> {
    members: Vec<Member>,
    /// The number of points so far, including one whose write is in progress.
    written: &'a AtomicU64,
    totals: Receiver,
    steady: Receiver,
}

impl Site<'_> {
    fn define_rules(&self) {
        let first = &self.members[0];
        let silence = json!({"tags": {"host": "silenced"}, "end": "2100-01-01T00:00:00Z"});
        first.send("POST", "/silences", &silence).expect("defined");
        for (name, script, receiver) in
            [("totals", TOTAL, &self.totals), ("steady", STEADY, &self.steady)]
        {
            first.define_post_handler(name, "pager", &receiver.url("/")).expect("defined");
            define(&self.members, name, script);
        }
    }

    fn stop(&mut self, n: usize) {
        assert!(self.members[n].stop().success());
    }

    /// Checks the cluster once all members are ready.
    fn is_whole(&self) {
        everyone_lists(&self.members.iter().collect::<Vec<_>>(), self.members.len());
        all_warm(&self.members, 2, self.members.len());
        self.keeps_alerting(|_| true);
    }

    /// Waits for more points. Each running member must have their total, and the receivers must
    /// have all alerts since the first point, and no others.
    fn keeps_alerting(&self, is_running: impl Fn(usize) -> bool) {
        let goal = self.written.load(Ordering::SeqCst) + POINTS_PER_STEP;
        for (_, member) in self.members.iter().enumerate().filter(|(n, _)| is_running(*n)) {
            self.has_the_total(member, goal);
        }

        let due = alerts_of(goal).len();
        until("the alerts have arrived", || {
            let received = messages(&self.totals);
            let possible = alerts_of(self.written.load(Ordering::SeqCst));
            assert!(possible.starts_with(&received), "expected {possible:?}, got {received:?}");
            if received.len() >= due { Ok(()) } else { Err(format!("{received:?}")) }
        });
        assert_eq!(messages(&self.steady), ["busy CRITICAL"]);
    }

    /// Waits until a member has added up at least `goal` points, each of them once.
    fn has_the_total(&self, member: &Member, goal: u64) {
        let host = member.host();
        until(&format!("{host} has the total of {goal} points"), || {
            let shown = member.json("/tasks/totals/total")?;
            let total = shown["series"][0]["values"][0][1].as_u64().ok_or(shown.to_string())?;
            let points = (1..=self.written.load(Ordering::SeqCst)).find(|n| total_of(*n) == total);
            let points = points.unwrap_or_else(|| panic!("{host} has the wrong total {total}"));
            if points >= goal { Ok(()) } else { Err(format!("{points} points")) }
        });
    }
}

fn total_of(points: u64) -> u64 {
    (1..=points).sum()
}

/// The messages that this many points cause. The level changes at every other point.
fn alerts_of(points: u64) -> Vec<String> {
    let totals = (1..=points).step_by(2).map(total_of);
    let levels = ["CRITICAL", "OK"].into_iter().cycle();
    totals.zip(levels).map(|(total, level)| format!("{total} {level}")).collect()
}

/// The messages so far. Delivery is at least once, so further copies of an event are left out.
fn messages(receiver: &Receiver) -> Vec<String> {
    let mut events = Vec::new();
    receiver.each(|alert| {
        let event = (alert["time"].clone(), alert["message"].as_str().unwrap_or("?").to_owned());
        if !events.contains(&event) {
            events.push(event);
        }
    });
    events.into_iter().map(|(_, message)| message).collect()
}
