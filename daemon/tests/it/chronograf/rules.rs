//! The rule builder, the TICKscript editor, and the points behind the alert history.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{from_server, prepare, prepare_with};
use crate::daemon::{Daemon, MIRROR, task};
use crate::influxdb::Influx;
use crate::wait::until;

const TASKS: &str = "/kapacitor/v1/tasks";
/// The client library sends these parameters whenever it reads tasks.
const VIEW: &str = "dot-view=attributes&replay-id=&script-format=formatted";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    /// Also the name of its measurement.
    name: String,
    /// Fields, and times in seconds, of the host `a`.
    points: Vec<String>,
    /// The value in the history of its critical alert.
    value: i64,
    /// The text of each `$PART` in `rule.txt`.
    parts: BTreeMap<String, String>,
}

fn rules() -> Vec<Rule> {
    serde_yaml::from_str(include_str!("rules.yaml")).expect("a list of rules")
}

impl Rule {
    fn script(&self, name: &str, handler: &str) -> String {
        let mut script = include_str!("rule.txt").to_owned();
        for (part, text) in &self.parts {
            script = script.replace(&format!("${part}"), text);
        }
        script.replace("$RENAME", "").replace("$NAME", name).replace("$HANDLER", handler)
    }
}

/// Creates a task, and returns it as the response shows it.
async fn create(member: &Daemon, name: &str, script: &str) -> Json {
    let task = task(&format!("chronograf-v1-{name}"), script);
    let answer = from_server(member, "POST", TASKS, &task).await;
    assert_eq!(answer.status, 200, "{name}: {}", answer.text());
    let shown = answer.json();
    assert_state(&shown, "enabled");
    shown
}

/// Creates a rule for the measurement `name`. Its message is `NAME-is-CRITICAL` if `load` is
/// above 90.
pub(super) async fn create_with_handler(member: &Daemon, name: &str, handler: &str) {
    create(member, name, &rules()[0].script(name, handler)).await;
}

async fn read(member: &Daemon, path: &str) -> Json {
    let answer = from_server(member, "GET", path, &Json::Null).await;
    assert_eq!(answer.status, 200, "{path}: {}", answer.text());
    answer.json()
}

/// Checks what Chronograf reads of a task. The client library fails on a value of another type.
#[track_caller]
fn assert_state(task: &Json, status: &str) {
    let href = format!("{TASKS}/{}", task["id"].as_str().expect("an id"));
    for (key, value) in [
        ("link", json!({"rel": "self", "href": href})),
        ("type", json!("stream")),
        ("dbrps", json!([{"db": "telegraf", "rp": "autogen"}])),
        ("status", json!(status)),
        ("executing", json!(status == "enabled")),
        ("error", json!("")),
    ] {
        assert_eq!(task[key], value, "{key} of {task}");
    }
    for key in ["created", "modified", "last-enabled"] {
        let time = task[key].as_str().map(str::parse::<jiff::Timestamp>);
        assert!(matches!(time, Some(Ok(_))), "{key} of {task}");
    }
    // The builder does not open a task that has a template.
    assert_eq!(task["template-id"].as_str().unwrap_or_default(), "", "{task}");
}

/// Chronograf recognises a rule by searching the formatted script for its own text.
#[tokio::test(flavor = "multi_thread")]
async fn the_script_of_each_kind_of_rule_comes_back_unchanged() {
    let mut member = prepare().await;
    member.run().await;
    for rule in rules() {
        let script = rule.script(&rule.name, "");
        assert_eq!(create(&member, &rule.name, &script).await["script"], script);
        let shown = read(&member, &format!("{TASKS}/chronograf-v1-{}?{VIEW}", rule.name)).await;
        assert_eq!(shown["script"], script);
    }
}

/// The history is `SELECT host, value, level, alertName FROM alerts` in InfluxDB.
#[tokio::test(flavor = "multi_thread")]
async fn each_kind_of_rule_writes_its_alert_to_the_history() {
    let influx = Influx::default();
    let mut member = prepare_with(&influx).await;
    member.run().await;
    for rule in rules() {
        create(&member, &rule.name, &rule.script(&rule.name, "")).await;
        for point in &rule.points {
            member.write(&format!("{},host=a {point}000000000", rule.name)).await;
        }
    }
    for Rule { name, value, .. } in rules() {
        let columns = [
            "alerts".to_owned(),
            "host=a".to_owned(),
            format!("value={value}"),
            "level=CRITICAL".to_owned(),
            format!("alertName={name}"),
        ];
        let is_alert = |line: &String| {
            columns.iter().all(|column| line.split([',', ' ']).any(|part| part == column.as_str()))
        };
        until(&format!("InfluxDB has {columns:?}"), async || {
            let lines = influx.lines();
            if lines.iter().any(is_alert) { Ok(()) } else { Err(lines.join("\n")) }
        })
        .await;
        let output = read(&member, &format!("{TASKS}/chronograf-v1-{name}/output")).await;
        assert!(output["series"][0].is_object(), "{name}: {output}");
    }
    let statements = influx.statements.lock().expect("no panic").concat();
    assert!(statements.contains("CREATE+DATABASE"), "{statements}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_is_edited_switched_off_and_deleted() {
    let mut member = prepare().await;
    member.run().await;
    create(&member, "a", MIRROR).await;
    let href = format!("{TASKS}/chronograf-v1-a");
    let view = format!("{href}?{VIEW}");
    let script = MIRROR.replace("cpu", "mem");
    let mut edit = json!({
        "type": "stream", "dbrps": [{"db": "telegraf", "rp": "autogen"}], "script": script,
        "status": "disabled",
    });
    // An edit disables the task, and the next request enables it.
    for change in [edit.clone(), json!({"status": "enabled"})] {
        let answer = from_server(&member, "PATCH", &href, &change).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        assert_state(&answer.json(), change["status"].as_str().expect("a status"));
        assert_eq!(answer.json()["script"], script);
    }

    // The editor shows the error. Nothing would enable the task again, so it must go on.
    edit["script"] = Json::from("stream\n    |frm()\n");
    let error = from_server(&member, "PATCH", &href, &edit).await.error();
    assert!(error.contains("line 2"), "{error}");
    assert_state(&read(&member, &view).await, "enabled");

    let answer = from_server(&member, "PATCH", &href, &json!({"status": "disabled"})).await;
    assert_state(&answer.success().json(), "disabled");
    assert_eq!(from_server(&member, "DELETE", &href, &Json::Null).await.status, 204);
    assert_eq!(from_server(&member, "GET", &view, &Json::Null).await.status, 404);
}

/// Chronograf asks for pages until one is empty.
#[tokio::test(flavor = "multi_thread")]
async fn the_list_of_tasks_has_their_scripts_and_ends_with_an_empty_page() {
    let mut member = prepare().await;
    member.run().await;
    for name in ["a", "b", "c"] {
        create(&member, name, MIRROR).await;
    }
    for (offset, limit, count) in [(0, 100, 3), (100, 100, 0), (300, 100, 0), (0, 2, 2), (2, 2, 1)]
    {
        let path = format!("{TASKS}?{VIEW}&pattern=&offset={offset}&limit={limit}");
        let page = read(&member, &path).await;
        let tasks = page["tasks"].as_array().expect("a list");
        assert_eq!(tasks.len(), count, "{path}");
        for task in tasks {
            assert_state(task, "enabled");
            assert_eq!(task["script"], MIRROR);
        }
    }
}
