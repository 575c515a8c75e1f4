//! `kapacitor explain` names each cause in its first line.

use std::time::{Duration, SystemTime};

use e2e::cluster::cluster_of;
use e2e::{Behaviour, Influxd, Member, Receiver, until};
use serde_json::json;

use crate::gaps::gets_points;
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
fn the_id_of_an_alert_tells_why_someone_was_paged() {
    let (member, influxd) = site();
    let rule = |task: &str, warn: u8| script(task, &format!(r#"ALERT.warn(lambda: "v" > {warn})"#));
    let write =
        |task: &str, value: u8| influxd.write("telegraf", &format!("{task},host=db1 v={value}"));
    let says = |task: &str, text: &str| {
        until(&format!("{task}: {text}"), || {
            let said = member.cli(&["explain", &format!("{task}/db1")]);
            let is_named = said.out.lines().next().is_some_and(|line| line.contains(text));
            is_named.then_some(()).ok_or(format!("{said:?}"))
        });
    };
    for task in ["spike", "muted", "acked", "limit"] {
        member.define(task, &rule(task, 80));
        write(task, 70);
        explains(&member, task, "host=db1", "within-limit", "false for v=70");
    }

    write("spike", 99);
    says("spike", "Firing: CRITICAL");
    write("spike", 1);
    says("spike", r#"a spike: "v" > 90 was true for a single value"#);
    let page = member.get("/ui/explain?task=spike&alert=spike/db1").expect("served").text();
    assert!(page.contains("It was a spike"), "{page}");
    member.cli(&["delete", "tasks", "spike"]);
    says("spike", "fired with v=99, but the cause is unknown");

    let silence = json!({"task": "muted", "end": "2100-06-01T00:00:00Z", "comment": "disks"});
    let silence = member.send("POST", "/silences", &silence).expect("silenced");
    write("muted", 99);
    says("muted", "Firing: CRITICAL");
    let silence: serde_json::Value = serde_json::from_str(&silence.text()).expect("JSON");
    member.cli(&["silence", "end", silence["id"].as_str().expect("an id")]);
    says("muted", r#"("disks") expired at"#);

    write("acked", 85);
    says("acked", "Firing: WARNING");
    member.send("POST", "/acknowledgements", &json!({"task": "acked"})).expect("acknowledged");
    // The start of an incident is named only if it lies in an earlier second than the rise.
    let second = || SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let acknowledged = second();
    until("the next second begins", || (second() > acknowledged).then_some(()).ok_or("not yet"));
    write("acked", 99);
    until("the acknowledgement is deleted", || {
        let all = member.json("/acknowledgements")?;
        (all["acknowledgements"] == json!([])).then_some(()).ok_or(all.to_string())
    });
    says("acked", "as WARNING, but then rose to CRITICAL");
    says("acked", "in an incident that began at");

    member.send("PATCH", "/tasks/limit", &json!({"script": rule("limit", 60)})).expect("changed");
    member.send("POST", "/tasks/limit/reload", &json!({})).expect("reloaded");
    write("limit", 70);
    says("limit", "It fired because the task was changed");
}

#[test]
fn an_alert_that_needed_no_further_point_has_a_cause() {
    let (member, influxd) = site();
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let write = |series: &str, value: u8, age: u64| {
        influxd.write("telegraf", &format!("{series} v={value} {}000000000", now - age));
    };

    let quick = script("door", "ALERT.for(1s)").replace("stream", "stream.lateness(1s)");
    member.define("door", &quick);
    write("door,host=db1", 99, 0);
    explains(&member, "door", "host=db1", "no-handler", r#""v" > 90 was true from"#);

    // The running tasks wait for these late series, but a replay gets each point on time.
    member.define("gate", &script("gate", "ALERT.for(5m)"));
    write("gate,host=db1", 99, 600);
    explains(&member, "gate", "host=db1 -at 1m", "not-judged", "The replay reaches CRITICAL");

    let window = "|window().period(5m).every(5m)|max('v').as('v') ALERT";
    member.define("errors", &script("errors", window));
    for age in [500, 499, 480, 477] {
        write("errors,host=db1", 99, age);
    }
    explains(&member, "errors", "host=db1 -at 1m", "not-judged", "The replay reaches CRITICAL");
}

/// Writes a burst of lines at uneven times, as a log does.
fn write_log(influxd: &Influxd, series: &str) {
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_millis();
    let lines = [900, 899, 850, 400, 398, 10].map(|age| format!("{series} {}000000\n", now - age));
    influxd.write("telegraf", &lines.concat());
}

fn wait_for_level(member: &Member, task: &str, level: &str) {
    until(&format!("{task} has been {level}"), || {
        let history = member.json(&format!("/history?task={task}"))?.to_string();
        history.contains(&format!(r#""level":"{level}""#)).then_some(()).ok_or(history)
    });
}

#[test]
fn a_window_that_has_recovered_without_a_point_is_empty() {
    let (member, influxd) = site_with_lateness("1s");
    let count = r#"|window().period(2s).every(2s)|count('v')|alert().crit(lambda: "count" > 3)"#;
    member.define("errors", &script("errors", &format!("{count}.topic('t')")));
    write_log(&influxd, "errors,host=db1 v=1");
    wait_for_level(&member, "errors", "OK");
    explains(&member, "errors", "host=db1", "within-limit", "false for count=0");
    let said = member.cli(&["explain", "errors"]).out;
    assert!(said.contains("holds 0 points"), "{said}");
}

#[test]
fn a_join_that_has_recovered_by_its_fill_shows_the_filled_value() {
    let (member, influxd) = site_with_lateness("1s");
    let join = r#"|join(stream|from('reqs').groupBy('host')).as('e', 'r').fill(0.0)
        |alert().crit(lambda: "e.n" > 0.1 * "r.n").topic('t')"#;
    member.define("errs", &script("errs", join));
    influxd.write("telegraf", "errs,host=db1 n=50\nreqs,host=db1 n=100");
    wait_for_level(&member, "errs", "CRITICAL");
    influxd.write("telegraf", "reqs,host=db1 n=100");
    wait_for_level(&member, "errs", "OK");
    explains(&member, "errs", "host=db1", "within-limit", "false for e.n=0, r.n=100");
}

#[test]
fn a_batch_alert_has_a_cause_although_its_last_query_has_no_rows() {
    let (member, influxd) = site_with_lateness("1s");
    let cases = [
        ("high", "mean", r#""v" > 90"#, ", with v=99"),
        ("low", "count", r#""v" < 1"#, "with v=0 (before: v="),
    ];
    for (task, function, condition, _) in cases {
        let script = format!(
            "batch|query('SELECT {function}(v) AS v FROM telegraf.autogen.jobs').period(5s)
             .every(1s).align()|alert().crit(lambda: {condition}).topic('{task}')"
        );
        member.define_of("batch", task, &script);
    }
    write_log(&influxd, "jobs v=99");
    wait_for_level(&member, "low", "CRITICAL");
    for (task, _, _, text) in cases {
        until(&format!("{task}: {text}"), || {
            let said = member.cli(&["explain", task]).out;
            let is_named = said.contains(text) && said.contains("returned no results");
            is_named.then_some(()).ok_or(said)
        });
    }
}

#[test]
fn a_replay_and_an_explanation_tell_a_silent_log_from_a_host_that_has_stopped() {
    let (member, influxd) = site_with_lateness("1s");
    let rules = [
        ("errors", "count(v) AS v FROM telegraf.autogen.log", "3s", "> 3"),
        ("busy", "sum(v) AS v FROM telegraf.autogen.load", "3s", "> 250"),
        ("low", "count(v) AS v FROM telegraf.autogen.load", "30s", "< 30"),
    ];
    let scripts = rules.map(|(task, select, period, test)| {
        let query = format!("batch|query('SELECT {select}').period({period}).every(1s)");
        let alert = alert(task).replace("> 90", test);
        (task, format!("{query}.align().groupBy('host'){alert}.stateChangesOnly()"))
    });
    for (task, script) in &scripts {
        member.define_of("batch", task, script);
    }

    // The host becomes busy and stops. Its points are written ahead of their times.
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let point = |time: u64| {
        format!("load,host=db1 v={} {time}000000000\n", if time < now { 1 } else { 99 })
    };
    influxd.write("telegraf", &(now - 60..now + 3).map(point).collect::<String>());
    let burst = [0, 1, 50, 500, 502, 890];
    let burst = burst.map(|millis| format!("log,host=db1 v=1 {now}{millis:03}000000\n"));
    influxd.write("telegraf", &burst.concat());

    explains(&member, "low", "host=db1", "no-data", "the host has stopped reporting");
    until("the busy host has stopped", || {
        let said = member.cli(&["explain", "busy"]).out;
        let texts = ["The host has stopped reporting", r#""v" > 250 was true from"#];
        texts.iter().all(|text| said.contains(text)).then_some(()).ok_or(said)
    });
    wait_for_level(&member, "errors", "OK");
    let said = member.cli(&["explain", "errors/db1"]).out;
    assert!(said.contains("after: v=0") && !said.contains("point from"), "{said}");

    let receiver = Receiver::start();
    let start = chrono::DateTime::from_timestamp(now as i64 - 5, 0).expect("a time").to_rfc3339();
    for (task, script) in &scripts {
        let copy = format!("{task}-copy");
        let script =
            script.replace(".topic(", &format!(".post('{}').category(", receiver.url("/")));
        let dbrps = json!([{"db": "telegraf", "rp": "autogen"}]);
        let task = json!({"id": copy, "type": "batch", "script": script, "dbrps": dbrps});
        member.send("POST", "/tasks", &task).expect("defined");
        for times in [&["-rec-time"][..], &[]] {
            let words = ["replay-live", "batch", "-task", &copy, "-start", &start];
            let said = member.cli(&[&words[..], times].concat());
            assert_eq!(said.code, Some(0), "{}", said.err);
        }
    }
    receiver.wait_for(6);
    let alerts = receiver.settled(Duration::from_millis(200)).into_iter();
    let mut alerts: Vec<_> = alerts.map(|alert| format!("{} {}", alert.id, alert.level)).collect();
    alerts.sort();
    let live = ["busy/db1 CRITICAL", "errors/db1 CRITICAL", "errors/db1 OK"];
    assert_eq!(alerts, live.map(|alert| [alert; 2]).concat());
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

#[test]
fn the_hour_before_shows_resets_and_a_series_that_has_stopped() {
    let (member, influxd) = site();
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let lines = (1..=30).map(|minutes| {
        let time = now - 60 * minutes;
        let value = if minutes % 4 == 0 { 1 } else { 99 };
        let stopped = format!("past,host=db2 v=1 {}000000000", time - 600);
        format!("past,host=db1 v={value} {time}000000000\n{stopped}\n")
    });
    influxd.write("telegraf", &lines.collect::<String>());
    member.define("past", &script("past", "ALERT.for(10m)"));
    influxd.write("telegraf", "past,host=db1 v=99");
    explains(&member, "past", "host=db1", "pending", "reset the .for(10m) timer 7 times");
    explains(&member, "past", "host=db2", "no-data", "reported at least every 1m0s");

    let checks = |ages: std::ops::Range<u16>| {
        let line = |age: u16| {
            let value = if (121..=170).contains(&age) { 1 } else { 99 };
            format!("checks,host=db1 v={value} {}000000000\n", now - u64::from(age))
        };
        influxd.write("telegraf", &ages.step_by(10).rev().map(line).collect::<String>());
    };
    // The task's windows begin with its first point, and not with the first one in InfluxDB.
    checks(250..271);
    let count =
        r#"|where(lambda: "v" > 90)|window().period(1m).every(1m)|count('v').as('v') ALERT"#;
    member.define("checks", &script("checks", count).replace("> 90).topic", "< 3).topic"));
    checks(0..241);
    wait_for_level(&member, "checks", "OK");
    let said = member.cli(&["explain", "checks/db1"]).out;
    assert!(said.contains("with v=1 (before: v=6; after: v=6)"), "{said}");

    member.define("down", &script("down", "ALERT"));
    let lines = [100, 90, 80, 70].map(|age| format!("down,host=db1 v=99 {}000000000\n", now - age));
    influxd.write("telegraf", &lines.concat());
    explains(&member, "down", "host=db1", "no-handler", "The host has stopped reporting");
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
fn a_join_is_explained_by_all_of_its_inputs() {
    let (member, influxd) = site();
    let judge = r#".as('a', 'b')|alert().crit(lambda: "a.v" > "b.v")"#;
    let branches = r#"var all = stream|from('http').groupBy('host')
        all|where(lambda: "code" == '500')|sum('v').as('v')|join(all|sum('v').as('v'))"#;
    member.define("ratio", &format!("{branches}{judge}"));
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let lines = [now - 86_460, now - 20, now - 10, now].map(|time| {
        format!("http,host=db1,code=200 v=99 {time}000000000\nhttp,host=db1,code=500 v=1 {time}000000000\n")
    });
    influxd.write("telegraf", &lines.concat());
    explains(&member, "ratio", "host=db1", "within-limit", "false for a.v=1, b.v=100");

    let query = "batch|query('SELECT mean(v) AS v FROM telegraf.autogen.http').period(1h).every(1s).groupBy('host')";
    let script = format!("var old = {query}.offset(1d)\n{query}|join(old){judge}");
    member.define_of("batch", "halved", &script);
    explains(
        &member,
        "halved",
        "host=db1",
        "error",
        "add |shift(1d) to the input that ends on line 1",
    );
}

#[test]
fn a_batch_task_is_explained_by_its_last_query() {
    let (member, influxd) = site();
    influxd.write("telegraf", "disk,host=db1 used=50\ndisk,host=db2 used=99");
    for (task, select, measurement, tag, cause, text) in [
        (
            "low",
            "mean(used)",
            "disk",
            "host=db1",
            "within-limit",
            "v=50 (last result: for the range",
        ),
        ("high", "mean(used)", "disk", "host=db2", "no-handler", "Firing: CRITICAL"),
        ("series", "mean(used)", "disk", "host=bd1", "no-data", r#"did you mean "db1"?"#),
        ("field", "mean(usd)", "disk", "host=db1", "no-data", r#"did you mean "used"?"#),
        ("name", "mean(used)", "disc", "host=db1", "no-data", r#"did you mean "disk"?"#),
        ("fails", "mean(used, 1)", "disk", "host=db1", "error", "The query failed"),
    ] {
        let query = format!("SELECT {select} AS v FROM telegraf.autogen.{measurement}");
        let script = format!("batch|query('{query}').period(1h).every(1s).groupBy('host')");
        member.define_of("batch", task, &(script + &alert(task)));
        explains(&member, task, tag, cause, text);
    }
}

#[test]
fn an_earlier_time_is_replayed_from_influxdb() {
    const NEW_YEAR_2020: u64 = 1_577_836_800;
    let (member, influxd) = site();
    let line = |minute: u64| {
        let value = if (20..40).contains(&minute) { 99 } else { minute };
        format!("old,host=db1 v={value} {}000000000\n", NEW_YEAR_2020 + 60 * minute)
    };
    influxd.write("telegraf", &(1..50).map(line).collect::<String>());
    let rule = format!("{}.for(10m).keepFor(5m)", alert("old"));
    let query = "query('SELECT last(v) AS v FROM telegraf.autogen.old').period(1m).every(1m)";
    member.define("stream", &script("old", &rule));
    member.define_of("batch", "batch", &format!("batch|{query}.groupBy('host'){rule}"));
    member.define("dead", &script("old", "|deadman(0.0, 5m)"));
    for (tasks, host, time, cause, text) in [
        ("stream batch", "db1", "00:00", "no-data", "that time"),
        ("stream batch", "bd1", "00:10", "no-data", r#"did you mean "db1"?"#),
        ("stream batch", "db1", "00:10", "within-limit", "false for v=10"),
        ("stream", "db1", "00:25", "pending", "CRITICAL in 4m30s"),
        // Its queries run 30 s after each point.
        ("batch", "db1", "00:25", "pending", "CRITICAL in 5m0s"),
        ("stream batch", "db1", "00:35", "not-judged", "reaches CRITICAL, but the alert"),
        ("stream batch", "db1", "00:42", "kept", "keepFor holds"),
        ("dead", "db1", "00:42", "within-limit", "the deadman's condition"),
        ("dead", "db1", "05:00", "not-judged", "reaches CRITICAL"),
    ] {
        let series = format!("host={host} -at 2020-01-01T{time}:30Z");
        for task in tasks.split(' ') {
            explains(&member, task, &series, cause, text);
        }
    }
    assert!(member.cli(&["explain", "dead", "-at", "2200-01-01"]).err.contains("in the future"));
}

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

fn site() -> (Member, Influxd) {
    site_with_lateness("30s")
}

fn site_with_lateness(lateness: &str) -> (Member, Influxd) {
    let influxd = Influxd::start();
    influxd.query("CREATE DATABASE telegraf");
    let mut member = Member::prepare();
    follow(&mut member, &influxd);
    member.set("[task]", "lateness", &format!("{lateness:?}"));
    member.set("[task]", "catch-up", "\"0s\"").run();
    gets_points(&member, &influxd);
    (member, influxd)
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

fn script(task: &str, nodes: &str) -> String {
    format!("stream|from('{task}').groupBy('host'){}", nodes.replace("ALERT", &alert(task)))
}

fn alert(task: &str) -> String {
    format!(r#"|alert().id('{task}/{{{{ .Tags.host }}}}').crit(lambda: "v" > 90).topic('{task}')"#)
}

/// Waits until the JSON has this cause, and the first line this text. `-at` may follow the tag.
fn explains(member: &Member, task: &str, tag: &str, cause: &str, text: &str) {
    let words: Vec<_> = match tag.split_once(" -at ") {
        Some((tag, at)) => vec!["explain", task, "-tag", tag, "-at", at],
        None => vec!["explain", task, "-tag", tag],
    };
    until(&format!("{task} for {tag} is {cause}: {text}"), || {
        let json = member.cli(&[&words[..], &["-o", "json"]].concat());
        let json: serde_json::Value = serde_json::from_str(&json.out).map_err(|_| json.err)?;
        let said = member.cli(&words).out;
        let is_named = said.lines().next().is_some_and(|line| line.contains(text));
        if json["cause"] == cause && is_named { Ok(()) } else { Err(format!("{json}\n{said}")) }
    });
}
