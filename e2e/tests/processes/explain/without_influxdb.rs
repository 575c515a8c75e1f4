//! Members that have no InfluxDB to read past points from.

use std::time::SystemTime;

use e2e::cluster::cluster_of;
use e2e::{Member, until};

use super::{explains, script};

#[test]
fn without_influxdb_a_filter_that_drops_everything_is_named_at_once() {
    let member = Member::start();
    for (task, filter) in
        [("indexed", r#".where(lambda: "team" == 'dba')"#), ("node", r#"|where(lambda: "v" < 5)"#)]
    {
        member.define(task, &script(task, &format!("{filter} ALERT")));
        member.write(&format!("{task},host=db1,team=db v=99")).expect("written");
        explains(&member, task, "host=db1", "filtered", "no point has passed the filter on line 1");
        assert_eq!(member.cli(&["explain", task]).err, "");
    }
    assert!(member.cli(&["explain", "node", "-at", "1h"]).err.contains("no [[influxdb]]"));
}

#[test]
fn without_influxdb_each_member_waits_for_the_next_point() {
    let on_one = |member: &mut Member| {
        member.set("[cluster]", "task-members", "1");
    };
    let members = cluster_of(2, on_one);
    members[0].define("cpu", &script("cpu", "ALERT"));
    for member in &members {
        until("the value is named", || {
            let said = std::thread::scope(|scope| {
                let asking = scope.spawn(|| member.cli(&["explain", "cpu", "-tag", "host=db1"]));
                until("the command has ended", || {
                    for member in &members {
                        member.write("cpu,host=db1 v=7")?;
                    }
                    asking.is_finished().then_some(()).ok_or("it waits".to_owned())
                });
                asking.join().expect("no panic")
            });
            let is_named = said.out.contains("is false for v=7 (last point: ");
            let has_waited = said.err.contains("Waiting up to 20s for the next point");
            if is_named && has_waited { Ok(()) } else { Err(format!("{said:?}")) }
        });
    }
}

#[test]
fn the_cli_shows_no_pending_time_that_has_passed() {
    let member = Member::start();
    member.define("log", &script("log", "ALERT.for(20s)"));
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let lines = [(1, 120), (1, 110), (1, 95), (1, 93), (99, 70)]
        .map(|(value, age)| format!("log,host=db1 v={value} {}000000000\n", now - age));
    member.write(&lines.concat()).expect("written");
    let listed = until("the alert is pending", || {
        let said = member.cli(&["list", "alerts"]).out;
        if said.contains("pending") { Ok(said) } else { Err(said) }
    });
    assert!(!listed.contains("until"), "{listed}");
    let said = member.cli(&["show", "log"]).out;
    assert!(said.contains("log/db1 becomes CRITICAL when more data confirms it"), "{said}");
}
