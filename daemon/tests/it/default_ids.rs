//! Rules that keep the default ID have separate alerts in the API, the web UI and a pager.

use serde_json::{Value as Json, json};

use crate::daemon::Daemon;
use crate::receivers::serve;
use crate::wait::{same, until};

const ID: &str = "disk:host=a";

fn rule(field: &str) -> String {
    format!(
        "stream|from('disk').groupBy('host')|alert().message('{field} {{{{ .Level }}}}')\
         .crit(lambda: \"{field}\" > 90).stateChangesOnly().topic('t')\n"
    )
}

/// `tasks` has the ID and the script of each task. `names` are those of the two rules in keys.
async fn check(tasks: &[(&str, String)], names: [&str; 2]) {
    let (url, requests) = serve("").await;
    let url = format!("{url:?}");
    let mut member =
        Daemon::with(&[("[pagerduty2]", "enabled", "true"), ("[pagerduty2]", "url", &url)]).await;
    let handler = json!({"id": "h", "kind": "pagerduty2", "options": {"routing-key": "k"}});
    member.send("POST", "/alerts/topics/t/handlers", &handler).await;
    for (id, script) in tasks {
        member.define(id, script).await;
    }
    let has_sent = async |expect: &[(&str, &str)]| {
        let expect: Vec<_> =
            expect.iter().map(|(action, name)| format!("{action} {ID}@{name}")).collect();
        let summary = |body: &String| {
            let body: Json = serde_json::from_str(body).expect("JSON");
            let [action, key] = ["event_action", "dedup_key"].map(|name| body[name].as_str());
            format!("{} {}", action.expect("an action"), key.expect("a key"))
        };
        until("the pager has the requests", async || {
            let sent: Vec<_> = requests.lock().expect("no panic").iter().map(summary).collect();
            same(&json!(sent), &json!(expect))
        })
        .await;
    };
    let [space, inodes] = names;

    member.write("disk,host=a space=99,inodes=1 1000000000").await;
    has_sent(&[("trigger", space)]).await;
    member.write("disk,host=a space=99,inodes=99 2000000000").await;
    has_sent(&[("trigger", space), ("trigger", inodes)]).await;
    member.restart().await;
    for (name, message) in [(space, "space CRITICAL"), (inodes, "inodes CRITICAL")] {
        member.shows("/kapacitor/v1/alerts/topics/t/events", message).await;
        let page = format!("/ui/alert?topic=t&id={ID}&rule={name}");
        member.shows(&page, &format!("name=\"rule\" value=\"{name}\"")).await;
    }

    member.write("disk,host=a space=99,inodes=1 3000000000").await;
    has_sent(&[("trigger", space), ("trigger", inodes), ("resolve", inodes)]).await;
    member.shows(&format!("/kapacitor/v1/alerts/topics/t/events/{ID}"), "space CRITICAL").await;
    member.write("disk,host=a space=1,inodes=1 4000000000").await;
    has_sent(&[("trigger", space), ("trigger", inodes), ("resolve", inodes), ("resolve", space)])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_tasks_have_separate_alerts() {
    check(&[("space", rule("space")), ("inodes", rule("inodes"))], ["space", "inodes"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn so_have_two_alert_nodes_of_one_task() {
    check(&[("disk", rule("space") + &rule("inodes"))], ["disk:alert2", "disk:alert4"]).await;
}
