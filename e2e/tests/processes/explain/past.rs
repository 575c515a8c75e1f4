//! Incidents and earlier times, which are explained from the history and by a replay.

use std::time::SystemTime;

use e2e::until;
use serde_json::json;

use super::{alert, explains, script, site, site_with_lateness, wait_for_level, write_log};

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
