//! Members that have only a URL and a login. `e2e/comparison` has the faults and uneven writers.

use std::time::SystemTime;

use e2e::{Influxd, http};

use super::*;
use crate::problems::{POLLING, follow};

#[test]
fn a_url_and_a_token_are_enough_for_influxdb_2() {
    a_url_and_a_token_are_enough(Version::Two);
}

#[test]
fn a_url_and_a_token_are_enough_for_influxdb_3() {
    a_url_and_a_token_are_enough(Version::Three);
}

fn a_url_and_a_token_are_enough(version: Version) {
    let site = Site::start(version, 2, |_| Way::Polling);
    site.telegraf.collect("cpu,host=a v=99,n=1i");
    site.sends(&[("hot a", "CRITICAL"), ("dead b", "CRITICAL")]);

    let member = site.survivor();
    let shown = member.cli(&["show", "hot"]).out;
    assert!(shown.contains("Points: telegraf.autogen is polled from InfluxDB"), "{shown}");
    let page = member.get("/ui/task?id=hot").expect("served").text();
    assert!(page.contains("is polled from InfluxDB"), "{page}");
    assert_eq!(json!(problems(member).expect("listed")), json!([]));
    assert!(member.metric("kapacitor_subscriptions").is_err(), "Prometheus would alert on zero");
}

#[test]
fn a_reader_of_influxdb_1_polls_and_reports_no_host_while_it_may_not() {
    let mut influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    influxd.query("CREATE USER root WITH PASSWORD 'root' WITH ALL PRIVILEGES");
    influxd.query("CREATE USER ann WITH PASSWORD 'ann'; GRANT READ ON telegraf TO ann");
    influxd.kill();
    influxd.set_auth(true).run();
    let as_root = |path: &str, body: &str| {
        let path = format!("{path}&u=root&p=root");
        let answer = http::request(influxd.http(), "POST", &path, &[], body.as_bytes());
        assert!(answer.expect("it answers").status < 300, "{path}");
    };
    let write = |lines| as_root("/write?db=telegraf", lines);

    let mut member = Member::prepare();
    follow(&mut member, &influxd);
    member.set("[[influxdb]]", "username", "'ann'").set("[[influxdb]]", "password", "'ann'").run();
    let receiver = Receiver::start();
    member.define_post_handler("pages", "pager", &receiver.url("/")).expect("defined");
    let admins = Receiver::start();
    member.define_post_handler("kapacitor", "admins", &admins.url("/")).expect("defined");
    write(A_IS_HOT);
    member.define("hot", &format!("{CPU}{HOT}{EVENT}"));
    member.define("dead", &format!("{CPU}|deadman(0.0, 5s){EVENT}"));
    let write_until = |lines, level: &str| {
        until("the level is right, and there is no problem", || {
            write(lines);
            let (events, problems) = (member.events("pages")?, problems(&member)?);
            let is_right = events.get("hot a").is_some_and(|now| now == level);
            if is_right && problems.is_empty() {
                Ok(())
            } else {
                Err(format!("{events:?} {problems:?}"))
            }
        });
    };
    write_until(A_IS_HOT, "CRITICAL");

    as_root("/query?q=REVOKE+READ+ON+telegraf+FROM+ann", "");
    reported(std::slice::from_ref(&member), &POLLING, || write(CALM));
    as_root("/query?q=GRANT+READ+ON+telegraf+TO+ann", "");
    write_until(CALM, "OK");
    sends(&member, &receiver, &[("hot a", "CRITICAL OK")]);
}

#[test]
fn neither_stray_writes_nor_a_late_database_lose_points_and_a_dropped_one_is_a_problem() {
    let influxdb = NewerInfluxdb::start(Version::Two);
    influxdb.store.query("DROP DATABASE telegraf");
    let mut member = influxdb.member(TOKEN);
    member.run();
    member.write("cpu,host=by-hand v=1,n=1i").expect("accepted");
    // A rule that sends only changes would find the point as a last value, before any poll.
    member.define("hot", &format!("{CPU}{HOT}{EVENT}").replace(".stateChangesOnly()", ""));

    // By the time that polling begins, this point is older than the usual overlap.
    let time =
        (SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs() - 20) * 1_000_000_000;
    influxdb.store.query("CREATE DATABASE telegraf");
    influxdb.store.write("telegraf", &format!("cpu,host=a v=99,n=1i {time}"));
    until("the point is polled", || {
        member.write("unread v=1")?;
        member.events("pages")?.remove("hot a").ok_or_else(|| "no alert".to_owned())
    });

    influxdb.store.query("DROP DATABASE telegraf");
    reported(std::slice::from_ref(&member), &POLLING, || ());
}

#[test]
fn the_last_of_three_members_refuses_only_the_writes_that_it_can_poll() {
    let mut site = Site::start(Version::Two, 3, second_output);
    site.members[0].kill();
    site.members[1].kill();
    let last = &site.members[2];
    let write = |database: &str| {
        let path = format!("/cluster/write?db={database}&rp=autogen");
        last.ask("POST", &path, b"marker v=1").expect("it answers").status
    };
    let responds = |status| {
        until("the status of a write changes", || match write("telegraf") {
            got if got == status => Ok(()),
            got => Err(got.to_string()),
        });
    };

    responds(503);
    assert_eq!(write("unstored"), 204);
    site.telegraf.collect(A_IS_HOT);
    site.sends(&[("hot a", "CRITICAL")]);

    site.influxdb.store.kill();
    responds(204);
}
