//! The overrides of a task: how they are defined, kept, shared and shown.

use serde_json::{Value as Json, json};

use crate::cluster::{all_run, cluster};
use crate::daemon::Daemon;
use crate::wait::{same, until};

const SCRIPT: &str = "dbrp \"telegraf\".\"autogen\"\nvar crit = 90.0\nvar name = 'm'\n\
    stream|from(name).groupBy('host')|alert().id('{{ .Tags.host }}')\
    .crit(lambda: \"v\" > crit).topic('t')";

fn for_databases(crit: u32) -> Json {
    json!([{"match": ["host=db*"], "vars": {"crit": crit}}])
}

/// The threshold of the task's first override, or null.
async fn threshold(member: &Daemon) -> Json {
    member.get("/tasks/a").await["overrides"][0]["vars"]["crit"]["value"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_member_runs_the_overrides_of_a_file() {
    let members = cluster(2).await;
    let file = |crit| json!({"template-id": "high", "overrides": for_databases(crit)}).to_string();
    let folder =
        |crit| json!({"files": {"templates/high.tick": SCRIPT, "tasks/a.json": file(crit)}});
    members[0].send("POST", "/apply", &folder(98)).await;
    all_run(&members, "a").await;
    for member in &members {
        member.write("m,host=db1 v=95 1\nm,host=db2 v=99 1\nm,host=web v=95 1").await;
    }
    for member in &members {
        until("two hosts fire", async || {
            let events = member.events("t").await;
            same(&events.into_keys().collect::<Vec<_>>().join(" "), &"db2 web".to_owned())
        })
        .await;
    }

    let applied = members[1].send("POST", "/apply?dry-run=true", &folder(97)).await.json();
    let after = applied["changes"][0]["after"].as_str().expect("a change");
    assert!(after.contains("override host=db*: {crit: 97.0}"), "{after}");
    assert!(members[1].page("/ui/task?id=a").await.contains("crit: 98.0"));
}

#[tokio::test(flavor = "multi_thread")]
async fn overrides_stay_until_a_request_replaces_them() {
    let mut member = Daemon::start().await;
    member.send("POST", "/templates", &json!({"id": "high", "script": SCRIPT})).await;
    let task = json!({
        "id": "a", "template-id": "high", "status": "enabled", "overrides": for_databases(98),
    });
    member.send("POST", "/tasks", &task).await;
    member.send("PATCH", "/tasks/a", &json!({"vars": {"crit": 80}})).await;
    member.send("PATCH", "/templates/high", &json!({"script": SCRIPT.replace("90", "85")})).await;
    member.restart().await;
    assert_eq!(threshold(&member).await, 98.0);
    let shown = member.ask_anonymously("GET", "/tasks/a", "").await.text();
    assert!(!shown.contains("host=db*"), "{shown}");

    let renamed = SCRIPT.replace("var crit", "var limit").replace("> crit", "> limit");
    let entry = |matcher, vars| json!({"overrides": [{"match": [matcher], "vars": vars}]});
    for (path, change) in [
        ("/templates/high", json!({"script": renamed})),
        ("/tasks/a", entry("dc=north", json!({"crit": 1}))),
        ("/tasks/a", entry("host=a", json!({"name": "other"}))),
        ("/tasks/a", entry("host=a", json!({"crt": 1}))),
    ] {
        let answer = member.ask("PATCH", path, &change.to_string()).await;
        assert!(answer.status == 400 && answer.error().contains("override 1 ("), "{answer:?}");
        assert_eq!(threshold(&member).await, 98.0);
    }

    member.send("PATCH", "/tasks/a", &json!({"overrides": for_databases(97)})).await;
    assert_eq!(threshold(&member).await, 97.0);
    member.send("PATCH", "/tasks/a", &json!({"overrides": []})).await;
    assert!(member.get("/tasks/a").await.get("overrides").is_none());

    let managed = json!({
        "id": "b", "revision": "1", "script": SCRIPT, "overrides": for_databases(96),
    });
    member.send("POST", "/managed", &json!({"changes": [{"task": managed}]})).await;
    assert_eq!(member.get("/tasks/b").await["overrides"][0]["match"], json!(["host=db*"]));
}
