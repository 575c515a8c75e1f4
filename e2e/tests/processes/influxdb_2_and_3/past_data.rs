//! Histories, backtests and `explain` read more days than InfluxDB 3 Core allows in one query.

use std::fmt::Write as _;
use std::time::UNIX_EPOCH;

use e2e::{Receiver, http};

use super::influxdb::{NewerInfluxdb, TOKEN, Version};
use super::{CPU, EVENT, HOT};
use crate::gaps::sends;

#[test]
fn a_week_is_read_from_influxdb_2() {
    a_week_is_read(Version::Two);
}

#[test]
fn a_week_is_read_from_influxdb_3() {
    a_week_is_read(Version::Three);
}

#[test]
fn a_week_is_read_from_an_early_influxdb_3() {
    a_week_is_read(Version::EarlyThree);
}

fn a_week_is_read(version: Version) {
    let influxdb = NewerInfluxdb::start(version);
    fill(&influxdb);
    let mut member = influxdb.member(TOKEN);
    member.run();
    let rule = format!("{CPU}{HOT}.for(30m){EVENT}");

    // Only its history lets the rule fire at once.
    let receiver = Receiver::start();
    member.define_post_handler("pages", "pager", &receiver.url("/")).expect("defined");
    member.define("hot", &rule);
    let line = b"cpu,host=a v=99,n=1i";
    http::request(member.http(), "POST", "/cluster/write?db=telegraf", &[], line).expect("written");
    sends(&member, &receiver, &[("hot a", "CRITICAL")]);

    let file = |name: &str, script: &str| {
        let path = member.directory().join(name);
        std::fs::write(&path, script).expect("written");
        path.display().to_string()
    };
    let hot = file("hot.tick", &rule);
    let all = file("all.tick", "stream|from()|log()");
    let url = influxdb.url();
    for (command, expected) in [
        ("test hot -since 7d".to_owned(), ": 990 points"),
        (format!("test {hot} -since 7d -from {url}"), "CRITICAL hot a"),
        (format!("test {all} -since 7d -dbrp telegraf.weekly"), ": 990 points"),
        (format!("test {hot} -since 7d -dbrp other.autogen"), "database not found"),
        ("explain hot -tag host=b".to_owned(), "v=10"),
        (format!("define typo -tick {hot} -dbrp telegraph.autogen"), "did you mean \"telegraf\""),
    ] {
        let said = member.cli(&command.split(' ').collect::<Vec<_>>());
        let said = said.out + &said.err;
        assert!(said.contains(expected), "{command}\n{said}");
    }
}

#[test]
fn a_buffer_that_arrives_during_a_read_leaves_no_hole() {
    // A host has counted up for two hours, but InfluxDB lacks the last 56 minutes. They arrive just
    // after the member has been told of the last point before them.
    let began = UNIX_EPOCH.elapsed().expect("after 1970").as_secs() - 7200;
    let time = move |n: u64| format!("{}000000000", began + 10 * n);
    let line = move |n| format!("cpu,host=a n={n}i {}\n", time(n));
    let influxdb = NewerInfluxdb::with_observer(Version::Two, move |store, response| {
        if response.contains(&time(383)) {
            store.write("telegraf", &(384..720).map(line).collect::<String>());
        }
    });
    influxdb.store.write("telegraf", &(0..384).map(line).collect::<String>());
    let mut member = influxdb.member(TOKEN);
    member.run();

    let receiver = Receiver::start();
    member.define_post_handler("pages", "pager", &receiver.url("/")).expect("defined");
    // The window needs the history, and the level tells if that had a larger step than 1.
    let script = format!(
        r#"var steps = {CPU}|difference('n')
        steps|window().period(1h)|count('difference')
        steps|alert().info(lambda: "difference" == 1).crit(lambda: "difference" > 1)
            .keepFor(2h){EVENT}"#
    );
    member.define("steps", &script);
    assert_eq!(receiver.wait_for(1)[0].level, "INFO");
}

/// Host `a` has been hot for six days. Host `b` stopped five days ago.
fn fill(influxdb: &NewerInfluxdb) {
    let now = UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let mut lines = String::new();
    for (host, value, steps) in [("a", 99, 0..860), ("b", 10, 730..860)] {
        for step in steps {
            let time = now - 60 - 600 * step;
            let _ = writeln!(lines, "cpu,host={host} v={value},n=1i {time}000000000");
        }
    }

    let store = &influxdb.store;
    store.write("telegraf", &lines);
    store.query("CREATE RETENTION POLICY weekly ON telegraf DURATION INF REPLICATION 1");
    store.query("SELECT * INTO telegraf.weekly.copy FROM telegraf.autogen.cpu GROUP BY *");
}
