//! `[cluster] share-definitions`: tasks and templates that all members have.

use serde_json::{Value as Json, json};

use crate::cluster::{add_invited, all_see, cluster, cluster_with, remove};
use crate::daemon::{ALERT, Daemon, Setting, task};
use crate::wait::{same, until};

const UNSHARED: Setting = ("[cluster]", "share-definitions", "false");
const FIELDS: &str = "/tasks?fields=id&fields=status&fields=executing&fields=script&fields=vars&fields=dbrps\
                      &fields=template-id&fields=last-enabled";

/// Waits until all members have the same tasks and templates as the first one, and returns the
/// tasks.
async fn all_have_the_same(members: &[&Daemon]) -> Json {
    let seen = async |member: &Daemon| {
        (member.get(FIELDS).await, member.get("/templates?fields=id&fields=script").await)
    };
    let first = seen(members[0]).await;
    for member in &members[1..] {
        until("the tasks are the same", async || same(&seen(member).await, &first)).await;
    }
    first.0["tasks"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn definitions_reach_all_members() {
    let members = cluster(3).await;
    let all: Vec<&Daemon> = members.iter().collect();
    let script = "var limit = 10.0\nstream\n    |from()\n    |where(lambda: \"value\" > limit)\n    |httpOut('out')";
    let follower = json!({
        "id": "made", "template-id": "tpl", "status": "enabled",
        "dbrps": [{"db": "telegraf", "rp": "autogen"}], "vars": {"limit": {"type": "float", "value": 0.7}},
    });
    let status = |status: &str| json!({"status": status});
    let patched = script.replace("'out'", "'other'");
    // Make each change on a different member, and check its effect on all of them.
    for (n, method, path, body, expect) in [
        (0, "POST", "/templates", json!({"id": "tpl", "script": script}), json!([])),
        (1, "POST", "/tasks", follower, json!([["made", true]])),
        (2, "POST", "/tasks", task("t", ALERT), json!([["made", true], ["t", true]])),
        (0, "PATCH", "/tasks/t", status("disabled"), json!([["made", true], ["t", false]])),
        (
            1,
            "PATCH",
            "/templates/tpl",
            json!({"script": patched}),
            json!([["made", true], ["t", false]]),
        ),
        (2, "PATCH", "/tasks/t", json!({"id": "u"}), json!([["made", true], ["u", false]])),
        (0, "PATCH", "/tasks/u", status("enabled"), json!([["made", true], ["u", true]])),
        (1, "DELETE", "/tasks/made", Json::Null, json!([["u", true]])),
    ] {
        let answer = members[n].ask(method, path, &body.to_string()).await;
        assert!(answer.status < 300, "{method} {path}: {}", answer.text());
        let tasks = all_have_the_same(&[&[all[n]], &all[..]].concat()).await;
        let runs = |task: &Json| json!([task["id"], task["executing"]]);
        let runs: Vec<Json> = tasks.as_array().expect("a list").iter().map(runs).collect();
        assert_eq!(json!(runs), expect, "after {method} {path}");
        if path == "/templates/tpl" {
            for member in &members {
                member.get("/tasks/made/other").await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_change_goes_on_from_the_last_one_whichever_member_made_it() {
    let members = cluster(2).await;
    let script = |n: usize| format!("stream|from()|httpOut('out{n}')");
    for n in 0..30 {
        let one = &members[n % 2];
        let other = &members[(n + 1) % 2];
        let id = format!("t{n}");
        one.define(&id, &script(n)).await;
        let path = format!("/tasks/{id}");
        other.send("PATCH", &path, &json!({"script": script(n + 1)})).await;
        one.send("PATCH", &path, &json!({"status": "disabled"})).await;
        let task = other.send("PATCH", &path, &json!({"status": "enabled"})).await.json();
        let script = task["script"].as_str().unwrap_or_default();
        assert!(script.contains(&format!("out{}'", n + 1)), "{task}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_and_restarted_members_have_the_tasks_of_the_cluster() {
    let mut members = cluster(2).await;
    members[0].define("kept", ALERT).await;
    members[0].define("deleted", ALERT).await;
    all_have_the_same(&[&members[0], &members[1]]).await;
    members[1].stop().await;
    members[0].send("PATCH", "/tasks/kept", &json!({"status": "disabled"})).await;
    members[0].ask("DELETE", "/tasks/deleted", "").await;
    members[0].define("added", ALERT).await;
    members[1].run().await;
    members.push(Daemon::start().await);
    add_invited(&members[0], &members[2]).await;
    let all: Vec<&Daemon> = members.iter().collect();
    all_see(&all, 3).await;
    let tasks = all_have_the_same(&all).await;
    assert_eq!((&tasks[0]["id"], &tasks[0]["executing"]), (&json!("added"), &json!(true)));
    assert_eq!((&tasks[1]["id"], &tasks[1]["executing"]), (&json!("kept"), &json!(false)));
    assert_eq!(tasks.as_array().map(Vec::len), Some(2), "{tasks}");

    let answer = remove(&members[0], &members[2].handle().member().to_string()).await;
    assert_eq!(answer.status, 204, "{}", answer.text());
    until("the removed one has given them up", async || same(&members[2].tasks().await, &vec![]))
        .await;
    assert_eq!(members[0].tasks().await, ["added", "kept"]);
    // One that was removed while it was down learns of it when it starts.
    members[1].stop().await;
    let id = members[0].get("/cluster").await["members"][1]["id"].clone();
    assert_eq!(remove(&members[0], id.as_str().expect("an id")).await.status, 204);
    members[1].run().await;
    until("it has given them up, too", async || same(&members[1].tasks().await, &vec![])).await;
    let saved = std::fs::read_to_string(members[2].path("data/removed-tasks/added.json"));
    let again = members[2].ask("POST", "/tasks", &saved.expect("it is saved")).await;
    assert_eq!(again.success().json()["executing"], true);
    members[2].write("cpu,host=a value=99").await;
    until("it raises alerts again", async || same(&members[2].events("cpu").await.len(), &1)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_member_keeps_the_tasks_that_are_not_shared() {
    let members = cluster_with(2, &[UNSHARED]).await;
    members[1].define("t", ALERT).await;
    remove(&members[0], &members[1].handle().member().to_string()).await.success();
    members[1].shows("/kapacitor/v1/cluster", "uninitialized").await;
    assert_eq!(members[1].tasks().await, ["t"]);
    assert!(members[0].tasks().await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn earlier_definitions_are_shared_and_files_are_not() {
    let mut members = cluster_with(2, &[UNSHARED]).await;
    members[0].define("before", ALERT).await;
    members[0].put("load/tasks/file.tick", &format!("dbrp \"telegraf\".\"autogen\"\n{ALERT}"));
    let dir = crate::daemon::quoted(&members[0].path("load"));
    members[0].set("[load]", "enabled", "true");
    members[0].set("[load]", "dir", &dir);
    for member in &mut members {
        member.set("[cluster]", "share-definitions", "true");
        member.restart().await;
    }
    until("it is on the other one", async || {
        same(&members[1].tasks().await, &vec!["before".into()])
    })
    .await;
    assert_eq!(members[0].tasks().await, ["before", "file"]);
    // A task that is too large is not defined on any member.
    let large = format!("{ALERT}//{}", "x".repeat(1 << 20));
    let answer = members[0].ask("POST", "/tasks", &task("large", &large).to_string()).await;
    assert!(answer.error().contains("the limit is"), "{}", answer.text());
    assert_eq!(members[0].tasks().await, ["before", "file"]);
    // The file's task is changed on its member alone.
    members[0].send("PATCH", "/tasks/file", &json!({"status": "disabled"})).await;
    members[0].send("PATCH", "/tasks/before", &json!({"status": "disabled"})).await;
    until("it is disabled on both", async || {
        same(&members[1].get("/tasks/before").await["status"], &json!("disabled"))
    })
    .await;
    assert_eq!(members[1].tasks().await, ["before"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_of_a_receiver_are_changed_on_all_members() {
    let slack = ("[[slack]]", "workspace", "\"ops\"");
    let mut members = cluster_with(2, &[slack]).await;
    let shown = async |member: &Daemon, path: &str, option: &str| {
        member.get(&format!("/config/{path}")).await["options"][option].clone()
    };
    let all_have = async |members: &[Daemon], channel: &str| {
        for member in members {
            until("it has the channel", async || {
                same(&shown(member, "slack/ops", "channel").await, &json!(channel))
            })
            .await;
        }
    };
    let set = json!({"set": {"enabled": true, "url": "http://127.0.0.1:1", "channel": "#one"}});
    assert_eq!(members[0].send("POST", "/config/slack/ops", &set).await.status, 204);
    all_have(&members, "#one").await;
    let set = json!({"set": {"username": "me"}});
    assert_eq!(members[0].send("POST", "/config/influxdb/default", &set).await.status, 204);
    assert_eq!(shown(&members[1], "influxdb/default", "username").await, "");
    members[0].stop().await;
    let set = json!({"set": {"channel": "#two"}});
    assert_eq!(members[1].send("POST", "/config/slack/ops", &set).await.status, 204);
    members[0].run().await;
    members.push(Daemon::with(&[slack]).await);
    add_invited(&members[1], &members[2]).await;
    all_have(&members, "#two").await;
    assert_eq!(shown(&members[0], "influxdb/default", "username").await, "me");
    let delete = json!({"delete": ["enabled", "url", "channel"]});
    assert_eq!(members[2].send("POST", "/config/slack/ops", &delete).await.status, 204);
    all_have(&members, "").await;
}
