//! The API and the web UI show the same health for each task.

use std::collections::BTreeMap;

use crate::daemon::{Daemon, task};
use crate::explain::{Switchable, define_batch};
use crate::wait::{same, until};

/// The ID of each task, its nodes, and its health once the points have been written.
const RULES: [(&str, &str, &str); 8] = [
    ("works", r#"|from('cpu').groupBy(*)|alert().crit(lambda: "value" > 1).topic('t')"#, "ok"),
    ("waits", "|from('cpu')|window().period(1h).every(1h)|mean('value')|alert()", "ok"),
    ("unfed", "|from('mem')|alert()", "no-data"),
    ("by-field", r#"|from('cpu')|where(lambda: "value" < 0)|alert()"#, "no-matches"),
    // The index keeps all points from this task.
    ("by-tag", r#"|from('cpu').where(lambda: "host" == 'z')|alert()"#, "no-matches"),
    ("skewed", "|from('load')|window().period(1m).every(1m)|mean('value')|alert()", "degraded"),
    ("partly", r#"|from('load')|eval(lambda: "extra" + 1.0).as('x')|alert()"#, "degraded"),
    ("typo", r#"|from('cpu')|alert().crit(lambda: "valeu" > 1)"#, "failing"),
];

async fn states(member: &Daemon) -> BTreeMap<String, String> {
    let list = member.get("/tasks?health=true&fields=id").await;
    let text = |value: &serde_json::Value| value.as_str().expect("a string").to_owned();
    let tasks = list["tasks"].as_array().expect("a list").iter();
    tasks.map(|task| (text(&task["id"]), text(&task["health"]["state"]))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn tasks_have_the_health_that_their_data_gives_them() {
    let member = Daemon::start().await;
    for (id, nodes, _) in RULES {
        member.define(id, &format!("// About {id}. Not shown.\nstream{nodes}")).await;
    }
    let mut disabled = task("off", "stream|from()|alert()");
    disabled["status"] = "disabled".into();
    member.send("POST", "/tasks", &disabled).await;
    let with_disabled = |running: [(&str, &str); 8]| -> BTreeMap<String, String> {
        let all = running.into_iter().chain([("off", "disabled")]);
        all.map(|(id, state)| (id.to_owned(), state.to_owned())).collect()
    };
    assert_eq!(states(&member).await, with_disabled(RULES.map(|(id, ..)| (id, "no-data"))));

    member.write("cpu,host=a value=2\ncpu,host=b value=2\ncpu,host=c value=2").await;
    // The clock of host b is in the year 2200.
    member.write("load,host=a value=1,extra=1\nload,host=b value=1 7258118400000000000").await;
    let expected = with_disabled(RULES.map(|(id, _, state)| (id, state)));
    until("all tasks have their health", async || same(&states(&member).await, &expected)).await;
    until("the wrong clock is a problem, which doesn't make the task fail", async || {
        let shown = member.get("/tasks/skewed?health=true").await;
        same(
            &(shown["problem"].is_string(), &shown["health"]["state"]),
            &(true, &"degraded".into()),
        )
    })
    .await;

    let page = member.shows("/ui/tasks", "3 CRITICAL").await;
    let rows: Vec<&str> = page.split("<tr id=").skip(1).collect();
    for (id, state) in &expected {
        let badge = format!(">{}<", state.replace('-', " ").to_uppercase());
        let row = rows.iter().find(|row| row.contains(&format!(">{id}<"))).expect(id);
        assert!(row.contains(&badge), "{row}");
        assert!(member.page(&format!("/ui/task?id={id}")).await.contains(&badge), "{id}");
    }
    for state in expected.values() {
        let page = member.page(&format!("/ui/tasks?status={state}")).await;
        for (id, own) in &expected {
            assert_eq!(page.contains(&format!("task?id={id}\"")), own == state, "{state}: {id}");
        }
    }
    assert!(rows[0].contains("About typo.") && rows[1].contains("About works."), "{rows:?}");
    assert!(!page.contains("Not shown"), "{page}");
    assert!(page.contains(r#">1<span class="unseen"> failing"#), "only one task counts: {page}");
    assert!(member.get("/tasks/works").await["health"].is_null(), "it is only sent on request");
}

/// Waits until a task has this health, and its reason has this text.
async fn becomes(member: &Daemon, id: &str, state: &str, text: &str) {
    until(&format!("{id} is {state}: {text}"), async || {
        let health = &member.get(&format!("/tasks/{id}?health=true")).await["health"];
        let has_text = health["reason"].as_str().is_some_and(|reason| reason.contains(text));
        (has_text && health["state"] == state).then_some(()).ok_or(health.to_string())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_task_fails_while_its_queries_do() {
    let influxdb = Switchable::start(1).await;
    let member = influxdb.member().await;
    define_batch(&member, "loud", "").await;
    define_batch(&member, "quiet", ".quiet()").await;

    for (status, state, text) in [
        (200, "ok", ""),
        (400, "failing", "switched off"),
        (503, "failing", "while InfluxDB is unavailable"),
    ] {
        influxdb.answer(status);
        becomes(&member, "loud", state, text).await;
        becomes(&member, "quiet", state, text).await;
    }
    member.shows("/ui/tasks", r#">2<span class="unseen"> failing"#).await;
    influxdb.answer(200);
    becomes(&member, "quiet", "ok", "").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tag_that_no_point_has_changes_only_the_status() {
    let member = Daemon::start().await;
    for (id, guard) in [("bare", ""), ("guarded", r#"isPresent("env") AND"#)] {
        let condition = format!(r#""value" > 90 AND {guard} "env" == 'prod'"#);
        member.define(id, &format!("stream|from()|alert().crit(lambda: {condition})")).await;
    }
    member.write("cpu value=1").await;
    becomes(&member, "bare", "degraded", r#"reads "env""#).await;
    becomes(&member, "guarded", "ok", "").await;
    let shown = member.get("/tasks/bare").await;
    assert!(shown["problem"].is_null() && shown["error"] == "", "{shown}");
    assert_eq!(shown["stats"]["node-stats"]["alert2"]["errors"], 0);

    member.write("cpu,env=test value=1").await;
    becomes(&member, "bare", "ok", "").await;
}
