//! `/history`: every member reports the outcome of alerts.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};

use crate::cluster::{cluster, define_on_all};
use crate::daemon::Daemon;
use crate::wait::{same, until};

const SCRIPT: &str = "stream|from().groupBy('host')|alert().id('{{ index .Tags \"host\" }}').crit(lambda: \"v\" > 9).topic('hosts')";

/// An alert's outcome at each handler according to one member, and the members that did not
/// respond.
async fn history(member: &Daemon, alert: &str) -> (BTreeMap<String, String>, usize) {
    let answer =
        member.get(&format!("/history?since=1h&topic=ho*&tag=host={alert}&level=CRITICAL")).await;
    let text = |json: &Json| json.as_str().unwrap_or("?").to_owned();
    let alerts = answer["history"].as_array().expect("a list");
    let deliveries =
        alerts.iter().flat_map(|alert| alert["deliveries"].as_array().expect("a list"));
    let states = deliveries.map(|d| (text(&d["handler"]), text(&d["state"]))).collect();
    (states, answer["unanswered"].as_array().expect("a list").len())
}

fn states(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(handler, state)| ((*handler).to_owned(), (*state).to_owned())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn each_member_reports_the_outcome_at_every_handler() {
    let mut members = cluster(2).await;
    let path = members[0].path("alerts");
    // There is nothing at this address: 404.
    let nowhere = format!("http://{}/kapacitor/v1/nothing", members[0].http());
    for handler in [
        json!({"id": "file", "kind": "log", "options": {"path": path}}),
        json!({"id": "infos", "kind": "log", "match": "level() == INFO", "options": {"path": path}}),
        json!({"id": "nowhere", "kind": "post", "options": {"url": nowhere}}),
    ] {
        members[0].send("POST", "/alerts/topics/hosts/handlers", &handler).await;
    }
    define_on_all(&members, "hosts", SCRIPT).await;
    let silence = json!({"tags": {"host": "a"}, "end": "2100-01-01T00:00:00Z"});
    members[0].send("POST", "/silences", &silence).await;
    until("both know the silence", async || {
        same(&members[1].get("/silences").await["silences"].as_array().map(Vec::len), &Some(1))
    })
    .await;
    for member in &members {
        member.write("m,host=a v=10 1\nm,host=b v=10 1").await;
    }
    let silenced = states(&[("file", "silenced"), ("infos", "filtered"), ("nowhere", "silenced")]);
    let sent = states(&[("file", "sent"), ("infos", "filtered"), ("nowhere", "failing")]);
    for member in &members {
        until("all is known", async || {
            same(&history(member, "a").await, &(silenced.clone(), 0))?;
            same(&history(member, "b").await, &(sent.clone(), 0))
        })
        .await;
    }
    // One member stops. The other still knows that the alert is done.
    members[1].stop().await;
    until("one member does not answer", async || {
        let (states, unanswered) = history(&members[0], "b").await;
        same(&(unanswered, matches!(&*states["file"], "sent" | "done")), &(1, true))
    })
    .await;
}
