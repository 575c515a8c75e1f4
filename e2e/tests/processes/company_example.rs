//! `examples/company` on three members with a real InfluxDB. Only its addresses and times are
//! changed.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use e2e::cluster::cluster_of;
use e2e::program::root;
use e2e::{Influxd, Member, Receiver, holds, until};
use serde_json::Value as Json;

use crate::problems::follow;

const WAIT: Duration = Duration::from_secs(12);
const ESCALATION: Duration = Duration::from_secs(15);

/// Sets the options of the example's `kapacitor.conf`, with all addresses on the receiver.
fn configure(member: &mut Member, receiver: &Receiver) {
    let text =
        fs::read_to_string(root().join("examples/company/kapacitor.conf")).expect("readable");
    let text =
        text.replace("https://", &receiver.url("/")).replace("mail.example.com", "127.0.0.1");
    for block in text.split("\n\n").skip(1) {
        let (section, options) = block.split_once('\n').expect("a section");
        for (key, value) in options.lines().filter_map(|line| line.trim().split_once(" = ")) {
            member.set(section, key, value);
        }
    }
    member.set("[pagerduty2]", "url", &format!("{:?}", receiver.url("/pager")));
}

fn copy_example(to: &Path) {
    let example = root().join("examples/company");
    assert!(
        Command::new("cp").arg("-RL").arg(example).arg(to).status().expect("cp runs").success()
    );
    let timers = format!("wait: {WAIT:?}, interval: 1s");
    for (file, old, new) in [
        // The symptom comes before its cause.
        ("tasks/postgresql-down", "dbrps", "vars: {interval: {type: duration, value: 2s}}\ndbrps"),
        ("tasks/host-down", "dbrps", "vars: {interval: {type: duration, value: 6s}}\ndbrps"),
        ("handlers/db-chat", "repeat: 4h", &timers),
        ("handlers/web-chat", "repeat: 4h", &timers),
        ("handlers/rest", "true", &format!("true, {timers}")),
        ("handlers/db-night", "during", &format!("wait: {WAIT:?}\n  interval: 1s\n  during")),
        ("handlers/db-night", "Sat,Sun", "Mon-Sun"),
        ("handlers/db-lead", "15m", &format!("{ESCALATION:?}, {timers}")),
        ("handlers/db-lead", "smtp", "slack"),
        ("handlers/db-lead", "to: [lead@example.com]", "channel: '@lead'"),
    ] {
        let file = to.join(format!("{file}.yaml"));
        let text = fs::read_to_string(&file).expect("readable");
        assert!(text.contains(old), "{} lacks {old}", file.display());
        fs::write(file, text.replace(old, new)).expect("written");
    }
}

/// The channel of each message to Slack, and the action and key of each to PagerDuty, sorted.
fn messages(receiver: &Receiver) -> Vec<String> {
    let summary = |body: Json| {
        let parts = ["channel", "event_action", "dedup_key"].map(|name| body[name].as_str());
        parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
    };
    let requests =
        receiver.received().into_iter().filter(|request| !request.path.contains("hc-ping"));
    let bodies = requests.map(|request| serde_json::from_slice(&request.body).expect("JSON"));
    let mut messages: Vec<_> = bodies.map(summary).collect();
    messages.sort();
    messages
}

#[test]
fn a_dead_host_pages_its_team_once_is_acknowledged_and_recovers() {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let receiver = Receiver::start();
    let prepare = |member: &mut Member| {
        follow(member, &influxd);
        configure(member, &receiver);
    };
    let members = cluster_of(3, prepare);
    let rules = members[0].directory().join("rules");
    copy_example(&rules);
    let said = members[0].cli(&["apply", "-prune", &rules.to_string_lossy()]);
    assert_eq!(said.code, Some(0), "{said:?}");

    let web = "system,host=web1,team=web load1=1";
    let all = &format!(
        "{web}\nsystem,host=db1,team=db load1=1\npostgresql,host=db1,team=db,server=main numbackends=1i,deadlocks=0i"
    );
    let write_and_expect = |points: &str, expected: &[&str]| {
        influxd.write("telegraf", points);
        let got = messages(&receiver);
        if got == expected { Ok(()) } else { Err(format!("{got:?}")) }
    };
    until("the heartbeat comes", || {
        write_and_expect(all, &[])?;
        if receiver.count() > 0 { Ok(()) } else { Err("not yet".to_owned()) }
    });
    holds(WAIT, "healthy hosts cause no message", || write_and_expect(all, &[]));

    let page = "trigger alerts/db-night:alertname=host-down";
    until("the team is paged", || write_and_expect(web, &["#db", page]));
    let levels = members[1].events("alerts").expect("a topic");
    assert_eq!(levels["postgresql-down/db1:main"], "CRITICAL", "the symptom is firing");
    let said = members[2].cli(&["ack", "host-down/db1"]);
    assert_eq!(said.code, Some(0), "{said:?}");
    holds(ESCALATION + WAIT / 2, "nothing escalates", || write_and_expect(web, &["#db", page]));

    let ended = ["#db", "#db", "resolve alerts/db-night:alertname=host-down", page];
    until("the incident is resolved", || write_and_expect(all, &ended));
    holds(WAIT, "the symptom is never sent", || write_and_expect(all, &ended));
}
