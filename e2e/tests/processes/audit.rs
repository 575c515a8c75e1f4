//! The audit trail has one line for each change and each read of secrets, and no others.

use e2e::cluster::cluster;
use e2e::{Member, until};
use serde_json::{Value as Json, json};

const SCRIPT: &str =
    "dbrp \"telegraf\".\"autogen\"\nstream|from()|alert().id('db1').crit(lambda: TRUE).topic('t')";

/// A method and a path, the body, and the beginnings of the lines that the request leaves.
type Step = (&'static str, Json, &'static [&'static str]);

/// The lines that requests have left, such as `create task cpu`.
fn trail(member: &Member) -> Vec<String> {
    let log = member.log();
    let lines =
        log.lines().filter(|line| line.contains("service=audit") && line.contains("address="));
    let ends = lines.filter_map(|line| line.split_once(" verb="));
    ends.map(|(_, end)| end.replace("object=", "").replace('"', "")).collect()
}

/// The log keeps its order, so a line too many fails a later step.
fn check(member: &Member, steps: &[Step]) {
    let mut seen = trail(member).len();
    for (request, body, expect) in steps {
        let (method, path) = request.split_once(' ').expect("a method and a path");
        let token =
            std::fs::read_to_string(member.data_dir().join("admin.token")).expect("a token");
        let path = format!("/kapacitor/v1{path}");
        let login = format!("Bearer {}", token.trim());
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let headers = [("Authorization", &*login)];
        let answer = e2e::http::request(member.http(), method, &path, &headers, body.as_bytes());
        answer.expect("it responds").success().expect(request);
        until(&format!("{request} leaves {expect:?}"), || {
            let new = trail(member).split_off(seen);
            let is_expected = new.len() == expect.len()
                && new.iter().zip(*expect).all(|(line, start)| line.starts_with(start));
            if is_expected { Ok(()) } else { Err(format!("{new:?}")) }
        });
        seen += expect.len();
    }
}

fn definitions() -> Vec<Step> {
    let handler = "{id: h, topic: t, kind: post, options: {url: 'http://127.0.0.1:1/SECRET'}}";
    let folder =
        json!({"set": "team", "files": {"tasks/cpu.tick": SCRIPT, "handlers/h.yaml": handler}});
    let template = json!({"id": "base", "script": SCRIPT});
    let patch = json!([{"op": "replace", "path": "/options/url", "value": "http://a/SECRET"}]);
    let prune = json!({"set": "team", "prune": true, "files": {"tasks/mem.tick": SCRIPT}});
    vec![
        ("POST /apply", folder.clone(), &["create handler t/h", "create task cpu"]),
        ("POST /apply", folder, &[]),
        ("POST /templates?dry-run=true", template.clone(), &[]),
        ("POST /templates", template, &["create template base"]),
        ("GET /templates", Json::Null, &["read template base"]),
        ("GET /tasks?fields=status", Json::Null, &[]),
        ("GET /tasks", Json::Null, &["read task cpu"]),
        ("GET /tasks/cpu", Json::Null, &["read task cpu"]),
        ("GET /alerts/topics/t/handlers", Json::Null, &["read handler t/h"]),
        (
            "PATCH /alerts/topics/t/handlers/h",
            patch,
            &["read handler t/h", "change handler t/h detail=options"],
        ),
        ("PATCH /tasks/cpu", json!({}), &["read task cpu"]),
        ("PATCH /tasks/cpu", json!({"status": "disabled"}), &["disable task cpu", "read task cpu"]),
        ("DELETE /tasks/unknown", Json::Null, &[]),
        ("POST /apply?dry-run=true", prune.clone(), &["dry-run "]),
        ("POST /apply", prune, &["create task mem", "delete task cpu", "delete handler t/h"]),
    ]
}

#[test]
fn each_change_is_recorded_with_its_object() {
    let mut member = Member::prepare();
    member.set("[auth]", "enabled", "true").set("[auth]", "bcrypt-cost", "4");
    member.run();
    check(&member, &definitions());
    member.write("m v=1").expect("accepted");
    until("the alert is firing", || member.json("/alerts/topics/t/events/db1"));
    let silence = json!({"task": "mem", "end": "2200-01-01T00:00:00Z"});
    let user = json!({"name": "ann", "password": "SECRET", "permissions": ["api"]});
    let password = json!({"set": {"password": "SECRET"}});
    let recording = json!({"id": "r", "task": "mem"});
    let steps: &[Step] = &[
        ("POST /acknowledgements", json!({"task": "mem"}), &["create acknowledgement of db1"]),
        ("DELETE /acknowledgements?task=mem", Json::Null, &["delete acknowledgement of db1"]),
        ("POST /silences", silence, &["create silence "]),
        ("DELETE /alerts?task=mem", Json::Null, &["end alert db1"]),
        ("DELETE /alerts/topics/t", Json::Null, &["delete topic t"]),
        ("POST /config/smtp/", password.clone(), &["create settings of smtp"]),
        ("POST /config/influxdb/default", password, &["create settings of influxdb/default"]),
        ("POST /users", user, &["create user ann detail=[api]"]),
        ("PATCH /users/ann", json!({"type": "admin"}), &["change user ann detail=admin"]),
        ("DELETE /users/ann", Json::Null, &["delete user ann"]),
        ("POST /recordings/stream", recording, &["create recording r"]),
        ("DELETE /recordings/r", Json::Null, &["delete recording r"]),
        (
            "POST /tasks",
            json!({"id": "b", "template-id": "base"}),
            &["create task b", "read template base"],
        ),
        ("POST /subscriptions", Json::Null, &["reload subscriptions"]),
        ("POST /loglevel", json!({"level": "error"}), &["change log level to ERROR"]),
        ("GET /storage/backup", Json::Null, &["read backup"]),
    ];
    check(&member, steps);
    let trail = trail(&member).join("\n");
    assert!(trail.contains("mem until 2200-01-01") && !trail.contains("SECRET"), "{trail}");
}

#[test]
fn only_the_member_that_was_asked_records_a_change() {
    let members = cluster(2);
    members[0].wait_for_log("verb=add object=\"member ");
    check(&members[0], &definitions());
    until("the other member has the task", || members[1].json("/tasks/mem"));
    members[1].wait_for_log("verb=read");
    assert!(!members[1].log().contains("verb=create object=\"task"));
}
