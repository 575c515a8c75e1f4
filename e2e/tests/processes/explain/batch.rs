//! Batch tasks, which are explained by their queries.

use std::time::{Duration, SystemTime};

use e2e::{Receiver, until};
use serde_json::json;

use super::{alert, explains, site, site_with_lateness, wait_for_level, write_log};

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
