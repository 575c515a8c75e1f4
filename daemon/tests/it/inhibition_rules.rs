//! Inhibition rules as definitions, and what lists, `explain` and metrics say of their alerts.

use serde_json::{Value as Json, json};

use crate::cluster::cluster;
use crate::daemon::{ALERT, Daemon, alerts_in, quoted};
use crate::wait::{same, until};

const PATH: &str = "inhibitions/outage.yaml";
const RULE: &str = "source: [alertname=down]\ntarget: [alertname=cpu]\nequal: [host]";

/// Returns the names of the changes, and the notes.
async fn apply(member: &Daemon, query: &str, request: Json) -> String {
    let applied = member.send("POST", &format!("/apply{query}"), &request).await.json();
    let changes =
        applied["changes"].as_array().expect("a list").iter().map(|change| &change["name"]);
    let all = changes.chain(applied["notes"].as_array().expect("a list"));
    all.filter_map(Json::as_str).collect::<Vec<_>>().join("; ")
}

async fn has_rules(member: &Daemon, expected: &[&str]) {
    until("it has the rules", async || {
        let listed = member.get("/inhibitions").await;
        let ids =
            listed["inhibitions"].as_array().expect("a list").iter().map(|rule| rule["id"].clone());
        same(&ids.collect::<Json>(), &json!(expected))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_set_owns_its_rules_and_a_backup_has_them() {
    let members = cluster(2).await;
    let request = json!({"set": "ops", "files": {PATH: RULE}});
    assert_eq!(apply(&members[0], "?dry-run=true", request.clone()).await, "inhibition outage");
    has_rules(&members[0], &[]).await;
    assert_eq!(apply(&members[0], "", request.clone()).await, "inhibition outage");
    has_rules(&members[1], &["outage"]).await;
    assert_eq!(apply(&members[1], "", request).await, "");
    let backup = members[1].ask("GET", "/storage/backup", "").await.success().body;

    for (set, text, error) in
        [("db", RULE, "belongs to the set ops"), ("ops", "source: [a=b]", "target")]
    {
        let request = json!({"set": set, "files": {PATH: text}}).to_string();
        let said = members[1].ask("POST", "/apply", &request).await.error();
        assert!(said.contains(PATH) && said.contains(error), "{said}");
    }
    assert_eq!(apply(&members[1], "", json!({"set": "db", "prune": true})).await, "");
    assert!(apply(&members[1], "", json!({"set": "ops"})).await.contains("use -prune"));
    assert_eq!(
        apply(&members[1], "", json!({"set": "ops", "prune": true})).await,
        "inhibition outage"
    );
    has_rules(&members[0], &[]).await;

    let login = members[0].login();
    let headers = [("Authorization", &*login)];
    members[0].ask_with("POST", "/storage/restore", &headers, &backup).await.success();
    has_rules(&members[1], &["outage"]).await;
    assert_eq!(members[1].ask_anonymously("DELETE", "/inhibitions/outage", "").await.status, 401);
    members[1].ask("DELETE", "/inhibitions/outage", "").await.success();
    has_rules(&members[0], &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_directory_and_a_controller_define_rules_too() {
    let mut member = Daemon::prepare();
    member.set("[load]", "enabled", "true");
    member.set("[load]", "dir", &quoted(&member.path("load")));
    member.put(&format!("load/{PATH}"), RULE);
    member.put("load/.keep", "");
    member.run().await;
    has_rules(&member, &["outage"]).await;
    member.put(&format!("load/{PATH}"), "source: [broken");
    member.restart().await;
    has_rules(&member, &["outage"]).await;

    let fields = json!({"source": ["a=b"], "target": ["c=d"]});
    let define =
        |id| json!({"inhibition": {"id": id, "revision": "1", "prefix": "", "fields": fields}});
    let changes = json!({"changes": [define("outage"), define("managed")]});
    let rejections = &member.send("POST", "/managed", &changes).await.json()["rejections"];
    assert_eq!((&rejections[0]["kind"], rejections.get(1)), (&json!("conflict"), None));
    let key = json!({"kind": "inhibition", "id": "managed"});
    assert_eq!(member.get("/managed").await["managed"][0]["key"], key);

    std::fs::remove_file(member.path(&format!("load/{PATH}"))).expect("removed");
    member.handle().reload().await;
    has_rules(&member, &["managed"]).await;
    member.send("POST", "/managed", &json!({"changes": [{"delete": key}]})).await;
    has_rules(&member, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inhibited_alert_of_a_task_is_listed_explained_and_counted() {
    let member = Daemon::start().await;
    let file = member.path("alerts");
    member.define_log_handler("cpu", "file", &file).await;
    member.define("cpu", ALERT).await;
    let down = "stream|from().measurement('ping').groupBy('host')|alert()\
                .id('down/{{ .Tags.host }}').crit(lambda: TRUE).topic('hosts')";
    member.define("down", down).await;
    member
        .define("slow", &down.replace("down/", "slow/").replace(".topic", ".for(1h).topic"))
        .await;
    apply(&member, "", json!({"files": {PATH: RULE}})).await;

    member.write("ping,host=a v=1").await;
    member.shows("/kapacitor/v1/alerts?state=firing", "down/a").await;
    member.write("cpu,host=a value=99\ncpu,host=b value=99\ncpu,host=c value=99").await;
    until("the others are sent", async || same(&alerts_in(&file).len(), &2)).await;

    let cause = "down/a (rule outage)";
    let inhibited = &member.get("/alerts?state=inhibited").await["alerts"];
    assert_eq!((&inhibited[0]["id"], &inhibited[0]["inhibited-by"]), (&json!("a"), &json!(cause)));
    let explanation = member.shows("/kapacitor/v1/explain?task=cpu&alert=a", cause).await;
    assert!(explanation.contains(r#""cause": "inhibited""#), "{explanation}");
    member.shows("/kapacitor/v1/history?alert=a", cause).await;
    member.shows("/ui/alert?topic=cpu&id=a", cause).await;
    member.shows("/ui/silences", "alertname=down").await;

    let metrics = member.page("/metrics").await;
    let series: Vec<_> =
        metrics.lines().filter_map(|line| line.strip_prefix("kapacitor_alerts{")).collect();
    let expected = [
        r#"level="CRITICAL",state="firing",task="cpu"} 2"#,
        r#"level="CRITICAL",state="inhibited",task="cpu"} 1"#,
        r#"level="CRITICAL",state="firing",task="down"} 1"#,
        r#"level="CRITICAL",state="pending",task="slow"} 1"#,
    ];
    assert_eq!(series, expected);
    assert!(alerts_in(&file).iter().all(|(id, _)| id != "a"));
}
