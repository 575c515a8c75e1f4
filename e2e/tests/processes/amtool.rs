//! Debian's amtool against a member, and the other requests that Grafana sends to an Alertmanager.

use e2e::program::{self, Said};
use e2e::{Member, until};
use serde_json::{Value as Json, json};

use crate::logins::ask;

const ANN: &str = "ann:secret-password";

/// A member that needs a login for everything, and the login of a writer.
fn member() -> (Member, String) {
    let mut member = Member::prepare();
    member.set("[auth]", "enabled", "true").set("[auth]", "anonymous", "[]").run();
    let ann = json!({"name": "ann", "password": "secret-password", "type": "normal",
                     "permissions": ["read", "silence"]});
    member.send("POST", "/users", &ann).expect("created");
    let writer = format!("writer:{}", member.ctl(&["write-token", "show"]).out.trim());
    (member, writer)
}

fn amtool(member: &Member, login: &str, command: &str) -> Said {
    let url = format!("--alertmanager.url=http://{login}@{}", member.http());
    program::run(
        "amtool",
        &[url.as_str()].into_iter().chain(command.split(' ')).collect::<Vec<_>>(),
    )
}

#[track_caller]
fn succeeds(member: &Member, login: &str, command: &str) -> String {
    let said = amtool(member, login, command);
    assert_eq!(said.code, Some(0), "amtool {command}: {said:?}");
    said.out.trim().to_owned()
}

/// The sorted `instance` labels of the alerts that a query finds.
#[track_caller]
fn instances(member: &Member, query: &str) -> String {
    let command = format!("alert query -o json {query}");
    let alerts: Vec<Json> =
        serde_json::from_str(&succeeds(member, ANN, command.trim())).expect("JSON");
    let mut names: Vec<_> =
        alerts.iter().filter_map(|alert| alert["labels"]["instance"].as_str()).collect();
    names.sort_unstable();
    names.join(" ")
}

#[test]
fn amtool_adds_queries_and_silences_alerts() {
    let (member, writer) = member();
    let rule = "{source: [alertname=Down], target: [alertname=Slow], equal: [rack]}";
    member
        .send("POST", "/apply", &json!({"files": {"inhibitions/r.yaml": rule}}))
        .expect("applied");
    for labels in [
        "Down instance=a rack=1 --annotation=summary=gone --generator-url=http://prometheus/graph",
        "Slow instance=b rack=1",
        "Slow instance=c1 level=error path=/var/*",
        "Slow instance=c12 path=/var/log",
    ] {
        succeeds(&member, &writer, &format!("alert add {labels}"));
    }
    until("all are listed", || {
        (instances(&member, "") == "a c1 c12").then_some(()).ok_or("not yet")
    });
    assert!(succeeds(&member, ANN, "alert query Down").contains("gone"));
    for (query, expected) in [
        ("--inhibited", "b"),
        ("instance=~c.", "c1"),
        ("level=error", "c1"),
        ("path=/var/*", "c1"),
        ("path!~.+", "a"),
        ("--receiver=nobody", ""),
    ] {
        assert_eq!(instances(&member, query), expected, "{query}");
    }

    let id = succeeds(&member, ANN, "silence add -c maintenance -d 48h Slow path=/var/*");
    assert_eq!(
        (instances(&member, ""), instances(&member, "--silenced")),
        ("a c12".into(), "c1".into())
    );
    let listed = succeeds(&member, ANN, "silence query path=/var/*");
    assert!([&*id, "ann", "maintenance"].iter().all(|part| listed.contains(part)), "{listed}");
    assert_eq!(succeeds(&member, ANN, "silence query -q path=/var/log"), "");
    let extended = succeeds(&member, ANN, &format!("silence update -d 72h {id}"));
    assert!(extended.contains(&id) && extended != listed, "{extended}");

    for command in
        ["alert query", "silence query", "silence add -c no a=b", &format!("silence expire {id}")]
    {
        let said = amtool(&member, &writer, command);
        assert!(said.code == Some(1) && said.err.contains("403"), "{command}: {said:?}");
    }
    let said = amtool(&member, ANN, "silence add -c everything instance=~.*");
    assert!(said.err.contains("at least one matcher must not match the empty string"), "{said:?}");

    succeeds(&member, ANN, &format!("silence expire {id}"));
    assert_eq!(succeeds(&member, ANN, "silence query -q"), "");
    assert_eq!(succeeds(&member, ANN, "silence query -q --expired"), id);
    assert_eq!(instances(&member, ""), "a c1 c12");
    assert!(succeeds(&member, ANN, "cluster show").contains("ready"));
    assert!(succeeds(&member, ANN, "config routes").contains("kapacitor"));
}

#[test]
fn grafana_sees_groups_and_can_extend_any_silence() {
    let (member, writer) = member();
    let request = |line: &str, body: &Json| ask(member.http(), ANN, line, &body.to_string());
    let get = |path: &str| request(&format!("GET /api/v2/{path}"), &Json::Null).json();
    let handler = json!({"id": "db", "kind": "log", "options": {"path": member.directory().join("a.log")},
                         "match": ["team=db"], "notify": {"group-by": ["team"]}});
    member.send("POST", "/alerts/topics/alerts/handlers", &handler).expect("defined");
    for labels in ["Down team=db", "Slow team=db", "Slow team=web"] {
        succeeds(&member, &writer, &format!("alert add {labels}"));
    }
    let groups = get("alerts/groups");
    let summary = |group: &Json| {
        json!([
            group["receiver"]["name"],
            group["labels"],
            group["alerts"].as_array().map(Vec::len)
        ])
    };
    let groups: Json = groups.as_array().expect("a list").iter().map(summary).collect();
    assert_eq!(groups, json!([["alerts", {}, 1], ["alerts/db", {"team": "db"}, 2]]));

    // This silence has parts that Alertmanager lacks.
    let ours = json!({"topic": "alerts", "match": ["team=d*"], "end": "2100-01-01T00:00:00Z"});
    let ours = member.send("POST", "/silences", &ours).expect("created").json();
    assert_eq!(get("alerts/groups?muted=false").as_array().map(Vec::len), Some(1));
    let mut silence = get("silences")[0].clone();
    silence["endsAt"] = json!("9999-01-01T00:00:00.000Z");
    assert_eq!(request("POST /api/v2/silences", &silence).json()["silenceID"], ours["id"]);
    assert_eq!(member.json("/silences").expect("listed")["silences"][0]["match"], ours["match"]);
    silence["matchers"][1]["value"] = json!("w.*");
    assert_ne!(request("POST /api/v2/silences", &silence).json()["silenceID"], ours["id"]);
    assert_eq!(get("alerts?active=false")[0]["labels"]["team"], "web");

    for (line, status, advice) in [
        ("GET /api/v2/alerts?filter=team", 400, "expected one of ="),
        ("GET /api/v2/silence/none", 404, "unknown silence"),
        ("PUT /api/v2/silences", 404, "PUT /api/v2/silences is not supported"),
        ("GET /api/v2/config", 404, "GET status"),
        ("GET /topics/db/api/v2/alerts", 404, "leave out /topics/NAME"),
    ] {
        let answer = request(line, &Json::Null);
        let has_advice = answer.json().as_str().is_some_and(|text| text.contains(advice));
        assert!(answer.status == status && has_advice, "{line}: {}", answer.text());
    }
}

#[test]
fn the_cli_knows_a_received_alert_by_its_id() {
    let member = Member::start();
    let writer = format!("writer:{}", member.ctl(&["write-token", "show"]).out.trim());
    succeeds(&member, &writer, "alert add Disk instance=db1 team=db");
    let id = until("it is listed", || {
        let id = member.json("/alerts")?["alerts"][0]["id"].as_str().map(str::to_owned);
        id.ok_or_else(|| "no alert".to_owned())
    });
    until("it has a history", || {
        let out = member.cli(&["history", &id]).out;
        out.contains("CRITICAL").then_some(()).ok_or(out)
    });
    let added = member.cli(&["silence", "add", &id]);
    assert!(format!("{added:?}").contains("matches 1 alert"), "{added:?}");
    let doctor = member.ctl(&["doctor"]);
    assert!(!format!("{doctor:?}").contains("nothing is being monitored"), "{doctor:?}");
}
