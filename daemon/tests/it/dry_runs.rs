//! A request for a dry run changes nothing, on any route and however it is spelt.

use serde_json::{Value as Json, json};

use crate::daemon::{ALERT, Daemon, task};
use crate::http_client::request;

const ROUTES: &str = include_str!("../../server/web/src/api/routes.txt");

const MISSPELT: [&str; 6] = [
    "dry-run=True",
    "dry-run=1",
    "dry-run",
    "dry_run=true",
    "dryRun=All",
    "dry-run=false&dry-run=true",
];

/// A valid body, if the route has a dry run.
fn body_for(method: &str, path: &str) -> Option<Json> {
    let folder = json!({"set": "s", "files": {"tasks/new.tick": "dbrp \"d\".\"r\" stream|from()"}});
    let handler = json!({"id": "new", "kind": "post", "options": {"url": "http://127.0.0.1:1/"}});
    match (method, path.strip_prefix("/kapacitor/v1")?) {
        ("POST", "/apply") => Some(folder),
        ("POST", "/tasks") => Some(task("new", ALERT)),
        ("POST", "/templates") => Some(json!({"id": "new", "script": ALERT})),
        ("POST", "/alerts/topics/t/handlers" | "/alerts/topics/t/handlers/") => Some(handler),
        _ => None,
    }
}

/// The path of a route, with `t` for each of its variables.
fn with_values(path: &str) -> String {
    let parts = path.split('/').map(|part| if part.starts_with('{') { "t" } else { part });
    parts.collect::<Vec<_>>().join("/")
}

#[tokio::test(flavor = "multi_thread")]
async fn it_gets_a_dry_run_or_is_refused() {
    let member = Daemon::start().await;
    member.define("t", ALERT).await;
    member.define_log_handler("t", "t", &member.path("alerts")).await;
    let login = member.login();
    for line in ROUTES.lines() {
        let words: Vec<_> = line.split_whitespace().collect();
        let [_, method, path] = words[..] else { panic!("{line}") };
        if method == "GET" {
            continue;
        }
        let path = with_values(path);
        let body = body_for(method, &path);
        let text = body.as_ref().map_or_default(Json::to_string);
        for query in MISSPELT.into_iter().chain(["dry-run=true"]) {
            let target = format!("{path}?{query}");
            let headers = [("Authorization", &*login)];
            let answer = request(member.http(), method, &target, &headers, text.as_bytes()).await;
            let is_expected = if query == "dry-run=true" && body.is_some() {
                answer.status < 300
            } else {
                answer.status == 400 && answer.text().contains("dry")
            };
            assert!(is_expected, "{method} {target}: {} {}", answer.status, answer.text());
        }
    }
    assert_eq!(member.tasks().await, ["t"]);
    assert_eq!(member.handlers("t").await, ["t"]);
    assert_eq!(member.get("/templates").await["templates"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_route_that_the_original_lacks_refuses_unknown_parameters() {
    let member = Daemon::start().await;
    let refused = member.ask("POST", "/apply?check=true", "{}").await;
    assert_eq!(refused.error(), r#"unknown parameter "check": expected one of dry-run"#);
    member.ask("GET", "/tasks?check=true", "").await.success();
}

#[tokio::test(flavor = "multi_thread")]
async fn it_is_refused_in_a_body() {
    let member = Daemon::start().await;
    for (path, mut body) in [
        ("/managed", json!({"changes": []})),
        ("/config/pagerduty2/", json!({"set": {"enabled": false}})),
        ("/tasks", task("new", ALERT)),
        ("/silences", json!({"match": ["host=a"], "end": "2100-01-01T00:00:00Z"})),
        ("/loglevel", json!({"level": "debug"})),
        ("/cluster/members", json!({"rpc-address": "127.0.0.1:1"})),
    ] {
        body["dry-run"] = true.into();
        let answer = member.ask("POST", path, &body.to_string()).await;
        let is_refused = answer.status == 400 && answer.text().contains("dry");
        assert!(is_refused, "{path}: {} {}", answer.status, answer.text());
    }
}
