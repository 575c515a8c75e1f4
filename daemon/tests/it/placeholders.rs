//! A text that stands in for a secret never becomes the secret.

use serde_json::json;

use crate::daemon::{Daemon, task};

#[tokio::test(flavor = "multi_thread")]
async fn no_route_takes_a_stand_in_for_the_value_of_an_option() {
    let member = Daemon::with(&[
        ("[[httppost]]", "endpoint", "\"e\""),
        ("[[httppost]]", "url", "'http://127.0.0.1:1/'"),
    ])
    .await;
    let handler = |key: &str| json!({"id": "h", "topic": "t", "kind": "pagerduty2", "options": {"routing-key": key}});
    let script = |key: &str| format!("stream|from()|alert().pagerDuty2().routingKey('{key}')");
    let handlers = "/alerts/topics/t/handlers";
    let stored = format!("{handlers}/h");
    member.send("POST", handlers, &handler("real")).await;

    let mut requests = Vec::new();
    for key in ["[REDACTED]", "${KEY}"] {
        let patch = json!([{"op": "replace", "path": "/options/routing-key", "value": key}]);
        requests.extend([
            ("POST", "/alerts/topics/other/handlers", handler(key)),
            ("PUT", &*stored, handler(key)),
            ("PATCH", &*stored, patch),
            ("POST", "/config/httppost/e", json!({"set": {"headers": {"Key": key}}})),
            ("POST", "/tasks", task("t", &script(key))),
            ("POST", "/templates", json!({"id": "t", "script": script(key)})),
        ]);
    }
    let folder = json!({"set": "s", "files": {"handlers/new.yaml": "{id: new, topic: t, kind: pagerduty2, options: {routing-key: '[REDACTED]'}}"}});
    requests.push(("POST", "/apply", folder));
    for (method, path, body) in requests {
        let answer = member.ask(method, path, &body.to_string()).await;
        let is_refused = answer.status == 400 && answer.text().contains("a secret");
        assert!(is_refused, "{method} {path} {body}: {} {}", answer.status, answer.text());
    }
    assert_eq!(member.get(&stored).await["options"]["routing-key"], "real");
}
