//! Definitions that reach the limit on their total size.

use e2e::{Member, until};
use serde_json::{Value as Json, json};

const ALERT: &str = "stream|from().groupBy('host')|alert().crit(lambda: TRUE).topic('cpu')";
const NO_ROOM: &str = "the shared definitions are too large";
/// Twelve scripts of this size fit, and thirteen don't.
const LARGE: usize = 1_000_000;

fn start() -> Member {
    let mut member = Member::prepare_on_localhost();
    member.run();
    member
}

fn script(padding: usize) -> String {
    format!("dbrp \"telegraf\".\"autogen\"\n// {}\nstream|from()|log()", "x".repeat(padding))
}

fn task_count(member: &Member) -> usize {
    member.json("/tasks?fields=id").expect("a list")["tasks"].as_array().map_or(0, Vec::len)
}

fn assert_no_room(member: &Member, path: &str, body: &Json) {
    let answer = member.ask("POST", &format!("/kapacitor/v1{path}"), body.to_string().as_bytes());
    let answer = answer.expect("a response");
    let text: String = answer.text().chars().take(200).collect();
    assert!(answer.status == 400 && text.contains(NO_ROOM), "{path}: {} {text}", answer.status);
}

#[test]
fn a_directory_that_does_not_fit_changes_nothing() {
    let member = start();
    let handler =
        json!({"id": "h", "topic": "cpu", "kind": "log", "options": {"path": "/dev/null"}});
    let mut files = json!({"handlers/h.json": handler.to_string()});
    for n in 0..13 {
        files[format!("tasks/t{n}.tick")] = script(LARGE).into();
    }
    for path in ["/apply?dry-run=true", "/apply"] {
        assert_no_room(&member, path, &json!({"files": files}));
    }
    assert_eq!((task_count(&member), member.metric("kapacitor_alert_handlers")), (0, Ok(0.0)));
}

#[test]
fn alerts_can_be_acknowledged_and_silenced_when_no_definition_fits() {
    let mut member = start();
    member.define("cpu", ALERT);

    // The operator's changes are rejected one by one, so the ones that fit fill the room.
    let sizes = [LARGE; 13].into_iter().chain((8..20).rev().map(|bits| 1 << bits)).chain([0; 4]);
    let changes = sizes.enumerate().map(|(n, padding)| {
        json!({"task": {"id": format!("t{n}"), "revision": "1", "script": script(padding), "enabled": false}})
    });
    let changes: Vec<Json> = changes.collect();
    let send = |changes: &[Json]| {
        member.send("POST", "/managed", &json!({"changes": changes})).expect("accepted").json()
    };
    // A request is one commit, so the large scripts that fit come in separate requests.
    let (large, rest) = changes.split_at(12);
    for change in large.chunks(1) {
        assert_eq!(send(change)["rejections"], json!([]));
    }
    let answer = send(rest);
    let rejections = answer["rejections"].as_array().expect("a list");
    assert_eq!(rejections[0]["key"]["id"], "t12", "{answer}");
    assert!(rejections.iter().all(|one| one["error"].to_string().contains(NO_ROOM)), "{answer}");
    assert_eq!(task_count(&member), 1 + changes.len() - rejections.len());

    member.kill();
    member.run();
    let task = json!({"id": "more", "script": script(1_000)});
    for path in ["/tasks?dry-run=true", "/tasks", "/templates?dry-run=true", "/templates"] {
        assert_no_room(&member, path, &task);
    }

    let lines: Vec<_> = (0..20).map(|host| format!("cpu,host=web{host} value=1")).collect();
    member.write(&lines.join("\n")).expect("written");
    until("all alerts are firing", || {
        let count = member.events("cpu")?.len();
        if count == lines.len() { Ok(()) } else { Err(count.to_string()) }
    });
    let acknowledged = member.send("POST", "/acknowledgements", &json!({"topic": "cpu"}));
    let acknowledged = acknowledged.expect("acknowledged").json();
    assert_eq!(acknowledged["acknowledgements"].as_array().map(Vec::len), Some(lines.len()));
    for host in 0..lines.len() {
        let silence =
            json!({"tags": {"host": format!("web{host}")}, "end": "2100-01-01T00:00:00Z"});
        member.send("POST", "/silences", &silence).expect("silenced");
    }
}
