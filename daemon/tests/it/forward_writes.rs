//! Cluster-wide writes, as sent by Telegraf's two InfluxDB outputs.

use serde_json::json;

use crate::cluster::{add_invited, all_see, cluster, define_on_all, remove};
use crate::daemon::{ALERT, Daemon, MIRROR, alerts_in, holds_nothing, metric, quoted};
use crate::http_client::{Answer, request};
use crate::wait::{same, until};
use crate::write::packed;

const V1: &str = "/cluster/write?db=telegraf&rp=autogen&consistency=any";
const V2: &str = "/cluster/api/v2/write?bucket=telegraf%2Fautogen&org=any";

async fn post(to: &Daemon, path: &str, lines: &str) -> Answer {
    let headers = [("Content-Encoding", "gzip"), ("Authorization", "Token ")];
    request(to.http(), "POST", path, &headers, &packed(lines.as_bytes())).await
}

async fn received(member: &Daemon) -> u64 {
    let labels = "database=\"telegraf\",measurement=\"cpu\",retention_policy=\"autogen\"";
    metric(member, &format!("kapacitor_points_received_total{{{labels}}}")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn points_written_to_one_member_reach_all_and_their_alert_is_sent_once() {
    let members = cluster(3).await;
    let file = members[0].path("alerts");
    members[0].define_log_handler("cpu", "h", &file).await;
    define_on_all(&members, "alert", ALERT).await;
    define_on_all(&members, "mirror", MIRROR).await;
    let query = async |form: &str| {
        request(members[0].http(), "POST", "/cluster/query", &[], form.as_bytes()).await
    };
    let created = query("q=CREATE+DATABASE+%22telegraf%22").await.success().json();
    assert_eq!(created, json!({"results": [{"statement_id": 0}]}));
    let refused = query("q=SELECT+value+FROM+cpu").await;
    assert!(refused.status == 400 && refused.error().contains("send queries to InfluxDB"));
    // The last point has no time.
    for (to, path, lines) in [
        (0, V1, "cpu,host=a value=1 1\ncpu,host=b value=1 1\n"),
        (1, V2, "cpu,host=a value=2 2\n"),
        (2, V2, "cpu,host=a value=99\n"),
    ] {
        assert_eq!(post(&members[to], path, lines).await.status, 204, "{path}");
    }
    let first = members[0].get("/tasks/mirror/out").await;
    for member in &members {
        assert_eq!(received(member).await, 4);
        assert_eq!(member.get("/tasks/mirror/out").await, first, "the time is the same");
    }
    assert_eq!(first["series"][0]["values"][0][1], 99);
    for member in &members {
        until("the alert is known", async || {
            same(&member.events("cpu").await.get("a").map(String::as_str), &Some("CRITICAL"))
        })
        .await;
        holds_nothing(member).await;
    }
    assert_eq!(alerts_in(&file), [("a".to_owned(), "CRITICAL".to_owned())]);
    // Telegraf drops invalid lines if it recognizes the error.
    for path in [V1, V2] {
        let answer = post(&members[0], path, "cpu value=1 1\nnonsense").await;
        assert_eq!(answer.status, 400);
        assert!(
            answer.error().starts_with("partial write: unable to parse 'nonsense'"),
            "{}",
            answer.text()
        );
    }
    for member in &members {
        assert_eq!(received(member).await, 6, "the valid lines reach all members");
    }
}

/// Small writes have a connection of their own, unless that is in use or broken.
#[tokio::test(flavor = "multi_thread")]
async fn small_large_and_concurrent_writes_each_arrive_once_also_after_a_restart() {
    let mut members = cluster(2).await;
    for _ in 0..2 {
        let mut written = 0;
        for sizes in [&[1][..], &[1, 1, 1, 1], &[10_000, 1]].repeat(10) {
            let write = async |lines: &usize| {
                let body = "cpu value=1\n".repeat(*lines);
                request(members[0].http(), "POST", V1, &[], body.as_bytes()).await.success();
            };
            futures::future::join_all(sizes.iter().map(write)).await;
            written += sizes.iter().sum::<usize>();
            assert_eq!(received(&members[1]).await, written as u64);
        }
        members[1].restart().await;
        all_see(&members.iter().collect::<Vec<_>>(), 2).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_is_away_misses_points_which_is_counted() {
    let mut members = cluster(3).await;
    let away = members[2].handle().member();
    members[2].stop().await;
    assert_eq!(post(&members[0], V1, "cpu value=1 1\ncpu value=2 2").await.status, 204);
    for member in &members[..2] {
        assert_eq!(received(member).await, 2);
    }
    // The request does not wait for the attempt to reach a member that seems down.
    let missed = format!("kapacitor_points_missed_total{{member=\"{away}\"}} 2\n");
    members[0].shows("/metrics", &missed).await;
    members[2].run().await;
    all_see(&members.iter().collect::<Vec<_>>(), 3).await;
    until("it gets points again", async || {
        assert_eq!(post(&members[0], V1, "cpu value=3 3").await.status, 204);
        let text = members[2].page("/metrics").await;
        same(&text.contains("kapacitor_points_received_total"), &true)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_member_refuses_writes_until_it_is_added_or_gets_a_task() {
    let mut members = cluster(3).await;
    define_on_all(&members, "alert", ALERT).await;
    let status = async |member: &Daemon| post(member, V1, "cpu value=1").await.status;
    for removed in &members[1..] {
        remove(&members[0], &removed.handle().member().to_string()).await.success();
        removed.shows("/kapacitor/v1/cluster", "uninitialized").await;
        assert_eq!(status(removed).await, 503);
    }
    // The tasks of its load directory do not put it back to use.
    let dir = quoted(&members[1].path("load"));
    members[1].put("load/tasks/loaded.tick", &format!("dbrp \"telegraf\".\"autogen\"\n{MIRROR}"));
    members[1].set("[load]", "enabled", "true");
    members[1].set("[load]", "dir", &dir);
    members[1].restart().await;
    assert_eq!(members[1].tasks().await, ["loaded"]);
    assert_eq!(status(&members[1]).await, 503);

    add_invited(&members[0], &members[1]).await;
    members[2].define("own", ALERT).await;
    for member in &members {
        until("it takes writes", async || same(&status(member).await, &204)).await;
    }
}
