//! Each cause within a rule and after it, for the current state of a stream task.

use std::time::{Duration, SystemTime};

use e2e::{Behaviour, Influxd, Member, Receiver, until};
use serde_json::json;

use super::{explains, script, site};
use crate::problems::follow;

/// A task, the nodes after its `from`, the values of `v` with their age in seconds, the cause, and
/// a part of the first line. `ALERT` is critical above 90. The measurement and the topic are named
/// like the task, and the series has `host=db1` and `team=db`.
type Case = (&'static str, &'static str, &'static [(u8, u64)], &'static str, &'static str);

const HIGH: &[(u8, u64)] = &[(99, 1)];

#[rustfmt::skip]
const RULES: &[Case] = &[
    ("silent", "|httpOut('o')", HIGH, "no-alert-node", "no alert()"),
    ("filter", r#".where(lambda: "team" == 'dba') ALERT"#, HIGH, "filtered", "false for team=db"),
    ("where", r#"|where(lambda: "v" < 5) ALERT"#, HIGH, "filtered", "false for v=99"),
    ("field", r#"|alert().crit(lambda: "lod" > 1)"#, HIGH, "error", r#"did you mean "load"?"#),
    ("early", "|window().period(1h).every(1h)|mean('lod') ALERT", HIGH, "no-data", r#"mean "load"?"#),
    ("type", r#"|alert().crit(lambda: "team" > 1).quiet()"#, HIGH, "error", "is a tag"),
    ("stale", "ALERT", &[(1, 1), (99, 7_200)], "dropped", "as stale"),
    ("stuck", "ALERT.for(1m)", &[(99, 100), (99, 100)], "dropped", "as repeated"),
    ("retry", "ALERT", &[(1, 1), (1, 1)], "within-limit", "false for v=1"),
    ("hour", "|window().period(1h).every(1h)|mean('v').as('v') ALERT", HIGH, "window-not-full", "line 1"),
    ("five", "|window().periodCount(5).everyCount(5) ALERT", HIGH, "window-not-full", "1 of 5 points"),
    ("mean", "|window().period(1h)|mean('v').as('v') ALERT", &[(1, 2), (99, 1)], "within-limit", "v=50"),
    ("rate", r#"|alert().crit(lambda: rate("v") > 9)"#, &[(1, 2), (3, 1)], "within-limit", "false for"),
    ("young", r#"|alert().crit(lambda: sumOver("v", 1h) > 9)"#, HIGH, "window-not-full", "enough history"),
    ("over", r#"|alert().crit(lambda: sumOver("v", 10s) > 9)"#, &[(1, 20), (3, 1)], "within-limit", r#"sumOver("v", 10s)=3"#),
    ("first", "|derivative('v') ALERT", HIGH, "not-judged", "derivative on line 1 needs more"),
    ("alive", "|deadman(-1.0, 1s)", HIGH, "within-limit", "the deadman's condition"),
    ("dead", "|deadman(0.0, 1s).topic('dead')", HIGH, "no-handler", "topic dead has no handler"),
    ("never", "|alert().topic('t')", HIGH, "error", "line 1 has no condition"),
    ("pending", "ALERT.for(10m)", HIGH, "pending", "the alert becomes CRITICAL in"),
    ("kept", "ALERT.keepFor(10m)", &[(99, 2), (1, 1)], "kept", "keepFor holds"),
    ("flaps", "ALERT.flapping(0.0, 0.0)", HIGH, "flapping", "flapping"),
];

#[rustfmt::skip]
const ROUTES: &[Case] = &[
    ("sent", "ALERT.inhibit('host', 'host')", HIGH, "sent", "and a notification was sent"),
    ("symptom", "ALERT.category('host')", HIGH, "inhibited", "inhibited by sent/db1"),
    ("other", "ALERT", HIGH, "no-handler", "no handler matches"),
    ("passed", "ALERT", HIGH, "sent", "and a notification was sent"),
    ("silenced", "ALERT", HIGH, "silenced", "a silence blocked"),
    ("later", "ALERT", HIGH, "waiting", "later/h is still waiting"),
    ("night", "ALERT", HIGH, "outside-hours", "night/h is outside its active hours"),
    ("refused", "ALERT", HIGH, "not-delivered", "delivery to refused/h failed"),
];

#[test]
fn the_causes_within_a_rule_are_named() {
    let (member, influxd) = site();
    plant(&member, &influxd, RULES);
    explains(&member, "retry", "host=bd1", "no-data", r#"did you mean "db1"?"#);
    explains(&member, "retry", "hots=db1", "no-data", r#"did you mean "host"?"#);
    explains(&member, "retry", "host=x' OR ''='", "no-data", "has no series");
    member.define("retyr", &script("retyr", "ALERT"));
    explains(&member, "retyr", "host=db1", "no-data", r#"did you mean "retry"?"#);
    for (change, cause, text) in [
        (json!({"dbrps": [{"db": "telegraph", "rp": "autogen"}]}), "no-data", "mean \"telegraf\"?"),
        (json!({"status": "disabled"}), "disabled", "kapacitor enable retry"),
    ] {
        member.send("PATCH", "/tasks/retry", &change).expect("changed");
        explains(&member, "retry", "host=db1", cause, text);
    }

    assert!(member.cli(&["show", "pending"]).out.contains("Pending: pending/db1 becomes CRITICAL"));
    for (path, text) in [
        ("/ui/task?id=filter", "Points have arrived for filter, but none have matched"),
        ("/ui/task?id=where", "no point has passed the filter on line 1"),
        ("/ui/explain?task=filter&tags=host%3Ddb1", "drops the point"),
    ] {
        let page = member.get(path).expect("served").text();
        assert!(page.contains(text), "{page}");
    }
}

#[test]
fn the_causes_after_a_rule_are_named_and_asking_sends_nothing() {
    let (member, influxd) = site();
    let receiver = Receiver::start();
    let refusing = Receiver::start();
    refusing.behave(Behaviour::Answer(400, Duration::ZERO));
    for (topic, mut handler) in [
        ("sent", json!({})),
        ("silenced", json!({})),
        ("other", json!({"match": ["host=db1", "team=web"]})),
        ("passed", json!({"kind": "publish", "options": {"topics": ["sent"]}})),
        ("later", json!({"notify": {"after": "1h"}})),
        ("night", json!({"notify": {"except": ["Mon-Sun 00:00-24:00 UTC"]}})),
        ("refused", json!({"options": {"url": refusing.url("/")}})),
    ] {
        let keys = handler.as_object_mut().expect("an object");
        keys.insert("id".into(), "h".into());
        keys.entry("kind").or_insert("post".into());
        keys.entry("options").or_insert(json!({"url": receiver.url("/")}));
        member.send("POST", &format!("/alerts/topics/{topic}/handlers"), &handler).expect(topic);
    }
    let silence = json!({"task": "silenced", "end": "2100-06-01T00:00:00Z"});
    member.send("POST", "/silences", &silence).expect("silenced");
    let near = json!({"task": "sent", "match": ["host=db2"], "end": "2100-06-01T00:00:00Z"});
    member.send("POST", "/silences", &near).expect("silenced");
    plant(&member, &influxd, ROUTES);
    member.send("POST", "/acknowledgements", &json!({"task": "later"})).expect("acknowledged");
    explains(&member, "later", "host=db1", "acknowledged", "it was acknowledged");

    for (task, cause, text) in [
        ("sent", "sent", "a notification was sent"),
        ("symptom", "inhibited", "inhibited"),
        ("other", "no-handler", "no handler matched"),
        ("silenced", "silenced", "a silence blocked"),
        ("refused", "not-delivered", "delivery to refused/h failed"),
    ] {
        explains(&member, task, "host=db1 -at 1ms", cause, text);
    }

    for (task, text) in [
        ("sent", "almost matched: it requires host=db2, but the alert has host=db1."),
        ("sent", "sent at"),
        ("other", "no match: requires team=web, but the alert has team=db"),
        ("refused", "rejected by the receiver"),
    ] {
        for time in [&[][..], &["-at", "1ms"]] {
            let said = member.cli(&[&["explain", task, "-tag", "host=db1"], time].concat()).out;
            assert_eq!(said.matches(text).count(), 1, "{text}: {said}");
        }
    }

    assert_eq!(receiver.count(), 2);
    let task = member.json("/tasks/sent").expect("shown");
    assert_eq!(task["stats"]["node-stats"]["alert2"]["collected"], 1);
}

#[test]
fn the_condition_is_blamed_only_if_nothing_else_is_the_cause() {
    let (member, mut influxd) = site();
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let write = |series: &str, age: u64| {
        influxd.write("telegraf", &format!("{series} {}000000000", now - age));
    };

    // The task is younger than the high value, which only a replay can find.
    for (value, age) in [(1, 180), (99, 120), (1, 60)] {
        write(&format!("short,host=db1 v={value}"), age);
    }
    member.define("short", &script("short", "ALERT.for(5m)"));
    write("short,host=db1 v=1", 0);
    explains(&member, "short", "host=db*", "within-limit", "the 5m that .for() requires");
    assert!(member.cli(&["explain", "short/db1"]).out.contains(".for() requires"));
    assert!(member.cli(&["explain", "short/bd1"]).out.contains(r#"did you mean "db1"?"#));
    assert!(member.cli(&["explain", "short", "host!=db1"]).out.starts_with("No data"));

    let join = r#"|join(stream|from('mem').groupBy('host')).as('cpu', 'mem')|alert().crit(lambda: "cpu.v" > 90)"#;
    member.define("cpu", &script("cpu", join));
    write("mem,host=db1 v=1", 100);
    write("cpu,host=db1 v=1", 100);
    explains(&member, "cpu", "host=db1", "within-limit", "false for cpu.v=1");
    write("cpu,host=db1 v=99", 50);
    explains(&member, "cpu", "host=db1", "within-limit", "cpu.v=1 (values from ");
    write("cpu,host=db1 v=99", 0);
    explains(&member, "cpu", "host=db1", "no-data", "waiting for its input 'mem'");

    influxd.kill();
    explains(&member, "short", "host=db1", "no-data", "InfluxDB has been unavailable");
    let health = &member.json("/tasks/short?health=true").expect("shown")["health"];
    assert_eq!(health["state"], "degraded", "{health}");
}

#[test]
fn series_are_looked_up_in_the_influxdb_that_has_their_database() {
    let default = Influxd::start();
    let other = Influxd::start();
    other.query("CREATE DATABASE telegraf");
    other.write("telegraf", "load,host=db1 v=1");
    let mut member = Member::prepare();
    follow(&mut member, &default);
    member.set("[[influxdb]]", "default", "true");
    let second = "[[influxdb]] # the second";
    member.set(second, "name", "'other'");
    member.set(second, "enabled", "true");
    member.set(second, "urls", &format!("[{:?}]", other.url()));
    member.set(second, "disable-subscriptions", "true");
    member.run();
    member.define("load", &script("load", "ALERT"));
    explains(&member, "load", "host=bd1", "no-data", r#"did you mean "db1"?"#);
}

fn plant(member: &Member, influxd: &Influxd, cases: &[Case]) {
    for (task, nodes, values, cause, text) in cases {
        member.define(task, &script(task, nodes));
        let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
        for (number, (value, age)) in values.iter().enumerate() {
            // InfluxDB may pass on two writes in any order.
            until("the task has the earlier points", || {
                let stats = &member.json(&format!("/tasks/{task}"))?["stats"];
                let has_all = stats["node-stats"]["stream0"]["collected"] == number;
                has_all.then_some(()).ok_or(stats.to_string())
            });
            let line = format!("{task},host=db1,team=db v={value},load=1 {}000000000", now - age);
            influxd.write("telegraf", &line);
        }
        explains(member, task, "host=db1", cause, text);
    }
}
