//! A caller's mistake gets a status of 4xx. `e2e/openapi/server_errors.py` lists the exceptions.

use serde_json::{Value as Json, json};

use crate::daemon::{ALERT, Daemon, task};

const HANDLERS: &str = "/alerts/topics/cpu/handlers";
const HANDLER: &str = "/alerts/topics/cpu/handlers/h";

const SCALES: &str =
    "stream|from()|k8sAutoscale().cluster('none').resourceName('web').replicas(lambda: 1)";

/// A valid handler, with one field added or replaced.
fn handler(field: &str, value: Json) -> Json {
    let mut handler =
        json!({"id": "new", "kind": "post", "options": {"url": "http://127.0.0.1:1/"}});
    handler[field] = value;
    handler
}

fn replace(path: &str, value: &Json) -> Json {
    json!([{"op": "replace", "path": path, "value": value}])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_is_not_a_server_error() {
    let member =
        Daemon::with(&[("[auth]", "enabled", "true"), ("[auth]", "bcrypt-cost", "4")]).await;
    let user = json!({"name": "ann", "password": "correct horse"});
    let mut templated = task("templated", "");
    templated["template-id"] = "tpl".into();
    for (path, body) in [
        (HANDLERS, handler("id", json!("h"))),
        (HANDLERS, handler("id", json!("g"))),
        ("/templates", json!({"id": "tpl", "script": ALERT})),
        ("/tasks", templated),
        ("/tasks", task("t", ALERT)),
        ("/users", user.clone()),
    ] {
        member.send("POST", path, &body).await;
    }

    let cycle = json!({"id": "new", "kind": "publish", "options": {"topics": ["cpu"]}});
    let needs_var = json!({"script": format!("var more string\n{ALERT}")});
    let unreadable = json!({"set": {"enabled": true, "ssl-ca": member.path("none")}});
    let long_name = "x".repeat(2_000);
    for (method, path, body, status, part) in [
        ("GET", "/alerts/topics/none/events", json!({}), 404, "unknown topic"),
        ("POST", HANDLERS, handler("match", json!("level() ==")), 400, "failed to create handler"),
        ("POST", HANDLERS, handler("notify", json!({"wait": "soon"})), 400, "notify: wait"),
        ("POST", HANDLERS, cycle, 400, "to the same topic"),
        ("PUT", HANDLER, handler("id", json!("g")), 409, "already exists"),
        ("PATCH", HANDLER, replace("/id", &json!(1)), 400, "failed to unmarshal patched json"),
        ("PATCH", HANDLER, replace("/topic", &json!("mem")), 400, "cannot change topic"),
        ("PATCH", "/tasks/t", json!({"id": "templated"}), 400, "task already exists"),
        ("POST", "/tasks", task("scales", SCALES), 400, "could not create kubernetes client"),
        ("POST", "/tasks", task(&long_name, ALERT), 400, "the name is too long"),
        ("PATCH", "/templates/tpl", needs_var, 400, "error reloading associated task"),
        ("POST", "/users", user, 409, "user already exists"),
        ("POST", "/config/influxdb/default", unreadable, 400, "must be PEM files"),
        (
            "POST",
            "/config/slack",
            json!({"add": {"workspace": long_name}}),
            400,
            "the name is too long",
        ),
        ("POST", "/cluster/members", json!({"rpc-address": "db1"}), 400, "expected host:port"),
        ("GET", "/explain?task=t&tags=a", json!({}), 400, "unknown parameter \"tags\""),
    ] {
        let answer = member.ask(method, path, &body.to_string()).await;
        assert_eq!(answer.status, status, "{method} {path} {body}: {}", answer.text());
        assert!(answer.error().contains(part), "{method} {path} {body}: {}", answer.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_values_for_one_tag_are_refused_in_a_handler_and_a_silence() {
    let member = Daemon::start().await;
    let spec = |matchers: &Json| json!({"id": "h", "kind": "slack", "match": matchers});
    member.send("POST", HANDLERS, &spec(&json!(["team=day"]))).await;

    let both = json!(["team=day", "team=night"]);
    let silence = json!({"match": both, "end": "2100-01-01T00:00:00Z"});
    for (method, path, body) in [("PUT", HANDLER, spec(&both)), ("POST", "/silences", silence)] {
        let answer = member.ask(method, path, &body.to_string()).await;
        assert!(answer.status == 400 && answer.text().contains("team=~"), "{}", answer.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_that_cannot_fire_is_refused_or_gets_a_note() {
    let member = Daemon::start().await;
    let overdue = r#"stream|from()|alert().crit(lambda: now() - "time" > 26h).topic('t')"#;
    let answer = member.ask("POST", "/tasks", &task("a", overdue).to_string()).await;
    assert!(answer.status == 400 && answer.text().contains("overdue backup"), "{}", answer.text());

    let answer =
        member.send("POST", "/tasks", &task("b", "stream|from()|alert().topic('t')")).await;
    assert!(answer.headers["x-kapacitor-note"].contains("has no condition"), "{answer:?}");
}
