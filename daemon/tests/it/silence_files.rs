//! The silences that `POST /apply` deploys from the files of a set.

use serde_json::{Value as Json, json};

use crate::cluster::{cluster, define_on_all};
use crate::daemon::{Daemon, alerts_in};
use crate::wait::{same, until};

const PATH: &str = "silences/backup.yaml";
const ALWAYS: &str = "match: [host=a]\nduring: Mon-Sun UTC";

/// Returns the changes, each as `+NAME`, `~NAME` or `-NAME`.
async fn apply(member: &Daemon, query: &str, set: &str, files: Json) -> String {
    let request = json!({"set": set, "files": files});
    let applied = member.send("POST", &format!("/apply{query}"), &request).await.json();
    let describe = |change: &Json| {
        let sign = match (&change["before"], &change["after"]) {
            (Json::Null, _) => '+',
            (_, Json::Null) => '-',
            _ => '~',
        };
        format!("{sign}{}", change["name"].as_str().expect("a name"))
    };
    let changes = applied["changes"].as_array().expect("a list");
    changes.iter().map(describe).collect::<Vec<_>>().join(" ")
}

/// The silences that have no end.
async fn endless(member: &Daemon) -> Vec<Json> {
    let mut all = member.get("/silences").await["silences"].as_array().cloned().expect("a list");
    all.retain(|silence| silence["end"].as_str().is_some_and(|end| end.starts_with("2262")));
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn the_files_of_a_set_decide_its_silences_and_no_others() {
    let member = Daemon::start().await;
    assert_eq!(
        apply(&member, "?dry-run=true", "db", json!({PATH: ALWAYS})).await,
        "+silence backup"
    );
    assert!(endless(&member).await.is_empty());
    assert_eq!(apply(&member, "", "db", json!({PATH: ALWAYS})).await, "+silence backup");
    assert_eq!(apply(&member, "", "db", json!({PATH: ALWAYS})).await, "");

    // A change by hand stays in the set, and is reverted.
    let path = |silence: &Json| format!("/silences/{}", silence["id"].as_str().expect("an id"));
    member.send("PATCH", &path(&endless(&member).await[0]), &json!({"match": ["host=b"]})).await;
    assert_eq!(apply(&member, "", "db", json!({PATH: ALWAYS})).await, "~silence backup");
    let [reverted] = &endless(&member).await[..] else { panic!("expected one silence") };
    assert_eq!(reverted["match"], json!(["host=a"]));
    member.ask("DELETE", &path(reverted), "").await.success();
    assert_eq!(apply(&member, "", "db", json!({PATH: ALWAYS})).await, "+silence backup");

    let by_hand = json!({"match": ["host=c"], "end": "2100-01-01T00:00:00Z"});
    member.send("POST", "/silences", &by_hand).await;
    assert_eq!(apply(&member, "", "web", json!({})).await, "");
    assert_eq!(apply(&member, "", "", json!({})).await, "");
    let over = "match: [host=a]\nend: 2001-01-01T00:00:00Z";
    assert_eq!(apply(&member, "", "db", json!({PATH: over})).await, "-silence backup");
    assert_eq!(apply(&member, "", "db", json!({PATH: over})).await, "");

    let nameless = json!({"files": {PATH: ALWAYS}}).to_string();
    assert!(member.ask("POST", "/apply", &nameless).await.error().contains("set-name"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_stays_muted_through_an_edit_and_is_sent_when_the_file_is_gone() {
    let members = cluster(2).await;
    let file = members[0].path("alerts");
    members[0].define_log_handler("t", "file", &file).await;
    let script = "stream|from().groupBy('host')|alert().id('{{ .Tags.host }}')\
                  .crit(lambda: TRUE).stateChangesOnly().topic('t')";
    define_on_all(&members, "hosts", script).await;
    let raise = async |host: &str| {
        for member in &members {
            member.write(&format!("m,host={host} v=1 1")).await;
        }
    };
    let sent = async |hosts: &str| {
        let ids = || alerts_in(&file).into_iter().map(|(id, _)| id).collect::<String>();
        until("the alerts are sent", async || same(&ids(), &hosts.to_owned())).await;
    };
    let shared = async |matcher: &str| {
        for member in &members {
            let matchers =
                async || endless(member).await.into_iter().map(|one| one["match"].clone());
            until("both have the silence", async || {
                same(&matchers().await.collect::<Json>(), &json!([[matcher]]))
            })
            .await;
        }
    };

    apply(&members[0], "", "db", json!({PATH: ALWAYS})).await;
    shared("host=a").await;
    raise("a").await;
    raise("b").await;
    sent("b").await;
    apply(&members[1], "", "db", json!({PATH: ALWAYS.replace("=a", "=a*")})).await;
    shared("host=a*").await;
    raise("c").await;
    sent("bc").await;
    assert_eq!(apply(&members[1], "", "db", json!({})).await, "-silence backup");
    sent("bca").await;
}
