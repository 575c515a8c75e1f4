//! The list of incidents, and the timeline of one in the API.

use model::{Duration, Time};
use platform::system::clock;
use serde_json::json;

use crate::daemon::{ALERT, Daemon, holds_nothing};
use crate::form::{Form, link};
use crate::http_client::request;
use crate::wait::{same, until};

fn days_ago(days: i64) -> Time {
    clock::now().minus(Duration::from_secs(days * 24 * 3600))
}

/// Each point is a host, a value and its age in days.
async fn write(member: &Daemon, points: &[(&str, u32, i64)]) {
    for (host, value, age) in points {
        member.write(&format!("cpu,host={host} value={value} {}", days_ago(*age).0)).await;
        let level = if *value > 90 { "CRITICAL" } else { "OK" };
        until("the point is evaluated", async || {
            same(&member.events("cpu").await.get(*host).map(String::as_str), &Some(level))
        })
        .await;
    }
}

async fn listed(member: &Daemon, query: &str) -> Vec<&'static str> {
    let page = member.page(&format!("/ui/incidents?{query}")).await;
    let hosts = ["ongoing", "long", "short"].into_iter();
    hosts.filter(|host| page.contains(&format!("{host} is CRITICAL"))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_range_lists_everything_that_was_firing_in_it() {
    let member = Daemon::start().await;
    member.define("cpu", ALERT).await;
    let points = [
        ("ongoing", 99, 20),
        ("long", 99, 15),
        ("short", 99, 14),
        ("short", 1, 13),
        ("long", 1, 5),
    ];
    write(&member, &points).await;

    let picked = days_ago(10).to_timestamp().strftime("%Y-%m-%dT%H:%M");
    for (query, expect) in [
        (String::new(), &["ongoing"][..]),
        ("range=7d".to_owned(), &["ongoing", "long"]),
        (format!("range=1d&until={picked}"), &["ongoing", "long"]),
        (format!("range=7d&until={picked}"), &["ongoing", "long", "short"]),
        ("since=18d&until=17d".to_owned(), &["ongoing"]),
        ("until=25d".to_owned(), &[]),
    ] {
        assert_eq!(listed(&member, &query).await, expect, "{query}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_range_of_a_grouped_row_survives_the_date_picker() {
    let member = Daemon::start().await;
    member.define("cpu", ALERT).await;
    let lines = ["a", "b", "c", "d", "e"].map(|host| format!("cpu,host={host} value=99"));
    member.write(&lines.join("\n")).await;
    let list = member.shows("/ui/incidents", "and 4 more").await;

    let form = Form::open(&member, &link(&list, "and 4 more"), "incidents").await;
    let [range, end] = ["range", "until"].map(|name| form.get(name));
    let page = member.page(&format!("/ui/incidents?task=cpu&range={range}&until={end}")).await;
    assert!(range != "0s" && page.contains("5 incidents since"), "{range}: {page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_firing_alert_is_listed_although_the_history_lacks_it() {
    let member = Daemon::with(&[("[alert]", "history-size", "0")]).await;
    member.define("cpu", ALERT).await;
    write(&member, &[("ongoing", 99, 20)]).await;
    let page = member.shows("/ui/incidents", "firing for 20 days").await;
    assert!(page.contains("no delivery recorded"), "{page}");
    member.shows(&link(&page, "ongoing is CRITICAL"), "Acknowledge").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_timeline_is_available_as_json_and_as_markdown() {
    let member = Daemon::start().await;
    member.define_log_handler("cpu", "file", &member.path("alerts")).await;
    member.define("cpu", ALERT).await;
    write(&member, &[("a", 99, 0)]).await;
    member.shows("/kapacitor/v1/incident?alert=a", "file sent CRITICAL").await;
    assert!(member.get("/incident?alert=a").await["end"].is_null());
    let comment = "<b>on it</b> | [x](y)\nnext";
    member.send("POST", "/acknowledgements", &json!({"alert": "a", "comment": comment})).await;
    write(&member, &[("a", 1, 0)]).await;
    holds_nothing(&member).await;
    member.shows("/kapacitor/v1/incident?alert=a", "file sent OK").await;

    let report = member.ask_anonymously("GET", "/incident?alert=a", "").await.json();
    let entries = report["timeline"].as_array().expect("a list").iter();
    let entries: Vec<_> = entries.filter(|entry| entry["kind"] != "edit").collect();
    let kinds: Vec<_> = entries.iter().map(|entry| &entry["kind"]).collect();
    assert_eq!(kinds, ["level", "notification", "acknowledgement", "level", "notification"]);
    assert_eq!(entries[2]["text"], format!("Acknowledged by admin: {comment}"));
    assert_eq!((&report["level"], &report["end"]), (&json!("CRITICAL"), &entries[3]["time"]));

    let export = link(&member.page("/ui/alert?topic=cpu&id=a").await, "Markdown");
    let markdown = request(member.http(), "GET", &export.replace("/ui/..", ""), &[], b"").await;
    let markdown = markdown.success().text();
    assert!(markdown.starts_with("# a is CRITICAL\n"), "{markdown}");
    assert!(markdown.contains(r"admin: \<b\>on it\</b\> \| \[x\](y) next |"), "{markdown}");

    for (query, status) in [
        ("alert=b", 404),
        ("alert=a&task=other", 404),
        ("alert=a&at=1h", 404),
        ("alert=a&format=pdf", 400),
        ("task=cpu", 400),
    ] {
        let answer = member.ask("GET", &format!("/incident?{query}"), "").await;
        assert_eq!(answer.status, status, "{query}");
    }
}
