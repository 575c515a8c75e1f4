//! The form of a silence saves what it shows, or comes back with its input and the error.

use model::Duration;
use serde_json::{Value as Json, json};

use crate::actions::length;
use crate::cluster::cluster;
use crate::daemon::Daemon;
use crate::form::{Form, link};
use crate::wait::{same, until};

const WEEKLY: &str = "Sun 02:00-04:00 Europe/Berlin";

async fn new_form(member: &Daemon) -> Form {
    Form::open(member, "/ui/new-silence?tag=host%3Da", "new-silence").await
}

/// Those that have not ended.
async fn silences(member: &Daemon) -> Vec<Json> {
    let now = platform::system::clock::now();
    let is_left = |silence: &&Json| {
        silence["end"].as_str().and_then(|end| end.parse::<model::Time>().ok()) > Some(now)
    };
    let all = member.get("/silences").await;
    all["silences"].as_array().expect("a list").iter().filter(is_left).cloned().collect()
}

async fn the_silence(member: &Daemon) -> Json {
    let [only] = <[Json; 1]>::try_from(silences(member).await).expect("one silence");
    only
}

async fn end(member: &Daemon) {
    Form::open(member, "/ui/silences", "end-silence").await.submit_twice(member).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silence_has_the_chosen_length_and_is_renewed_as_it_was_planned() {
    let member = Daemon::start().await;
    for (fields, expect) in [
        (&[][..], "2h"),
        (&[("for", "8h")], "8h"),
        (&[("length", "3d")], "3d"),
        (&[("during", WEEKLY)], "52w"),
        (&[("during", WEEKLY), ("length", "4w")], "4w"),
        (&[("start", "2100-01-01T22:00"), ("for", "1h")], "1h"),
    ] {
        let reason = "ж".repeat(1_000);
        let form = new_form(&member).await.with("comment", &reason);
        let form = fields.iter().fold(form, |form, (name, value)| form.with(name, value));
        form.submit_twice(&member).await;
        let first = the_silence(&member).await;
        assert_eq!(Some(length(&first)), Duration::parse_influx(expect), "{fields:?}");

        end(&member).await;
        let id = first["id"].as_str().expect("an id");
        let renew = link(&member.page("/ui/silences").await, &format!("renew={id}"));
        Form::open(&member, &renew, "new-silence").await.submit_twice(&member).await;
        let renewed = the_silence(&member).await;
        assert_eq!(length(&renewed), length(&first), "{fields:?}");
        assert_eq!(renewed["comment"], reason);
        assert_eq!((&renewed["during"], &renewed["match"]), (&first["during"], &json!(["host=a"])));
        end(&member).await;
    }
    assert!(!member.get("/silences").await.to_string().contains("planned"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renewal_has_the_length_that_its_form_shows_as_chosen() {
    let member = Daemon::start().await;
    for (planned, clicked, expect) in [("3d", Some("30m"), "30m"), ("118m50s", None, "2h")] {
        new_form(&member).await.with("length", planned).submit_twice(&member).await;
        let first = the_silence(&member).await;
        end(&member).await;
        let renew = format!("/ui/new-silence?renew={}", first["id"].as_str().expect("an id"));
        let mut form = Form::open(&member, &renew, "new-silence").await;
        if let Some(clicked) = clicked {
            form = form.with("for", clicked);
        }
        form.submit_twice(&member).await;
        assert_eq!(Some(length(&the_silence(&member).await)), Duration::parse_influx(expect));
        end(&member).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edited_matcher_is_saved_without_a_preview() {
    let member = Daemon::start().await;
    new_form(&member).await.with("match", "host=b").submit_twice(&member).await;
    let first = the_silence(&member).await;
    assert_eq!(first["match"], json!(["host=b"]));

    let edit = link(&member.page("/ui/silences").await, "Extend or edit");
    let form = Form::open(&member, &edit, "new-silence").await;
    assert_eq!(form.clone().with("match", "").submit(&member).await.status, 400);
    form.with("match", "host=c").submit_twice(&member).await;
    let edited = the_silence(&member).await;
    assert_eq!((&edited["match"], &edited["end"]), (&json!(["host=c"]), &first["end"]));

    let replaced = member.page(&edit).await;
    assert!(
        replaced.contains("This silence has ended") && !replaced.contains("<form"),
        "{replaced}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn moving_a_silence_keeps_its_length_and_an_extension_adds_to_its_current_end() {
    let member = Daemon::start().await;
    let form = new_form(&member).await.with("start", "2100-01-08T10:00").with("for", "8h");
    form.submit_twice(&member).await;
    let edit = link(&member.page("/ui/silences").await, "Extend or edit");
    let open = async || Form::open(&member, &edit, "new-silence").await;

    open().await.with("start", "2100-01-01T10:00").submit_twice(&member).await;
    assert_eq!(the_silence(&member).await["end"], "2100-01-01T18:00:00Z");

    let outdated = open().await;
    open().await.with("extended", "2h").submit_twice(&member).await;
    assert_eq!(the_silence(&member).await["end"], "2100-01-01T20:00:00Z");
    assert_eq!(outdated.with("extended", "1h").submit(&member).await.status, 303);
    assert_eq!(the_silence(&member).await["end"], "2100-01-01T21:00:00Z");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_is_shown_next_to_its_field_and_the_input_is_kept() {
    let member = Daemon::start().await;
    for (name, value, expect) in [
        ("start", "22:00", "&quot;22:00&quot; isn't a valid date and time"),
        ("start", "2100-01-06 9:00", "&quot;2100-01-06 9:00&quot; isn't a valid date and time"),
        ("start", "2100-02-30T10:00", "isn't a valid date and time"),
        ("start", "2020-01-01T10:00", "the start is in the past"),
        ("length", "soon", "isn't a duration"),
        ("during", "Sunday", "time zone"),
        ("during", "2020-12-25 UTC", "would end before any of these periods begins"),
    ] {
        let form = new_form(&member).await.with("for", "8h").with("comment", "new <disks>");
        let answer = form.with("task", "backup").with(name, value).submit(&member).await;
        let page = answer.text();
        assert_eq!(answer.status, 400, "{value}");

        let (_, after) = page.split_once(&format!("name=\"{name}\"")).expect(&page);
        let before_next_field = after.split("<input").next().unwrap_or_default();
        assert!(before_next_field.contains(expect), "{value}: {before_next_field}");
        assert!(page.contains("<details id=\"schedule\" open>"), "{page}");
        let again = Form::find(&page, "new-silence");
        let kept = ["for", "comment", "task", "match"].map(|name| again.get(name));
        assert_eq!(kept, ["8h", "new <disks>", "backup", "host=a"], "{value}");
    }
    let answer = new_form(&member).await.with("match", "host=~a(").submit(&member).await;
    assert_eq!(Form::find(&answer.text(), "new-silence").get("match"), "host=~a(");
    assert_eq!(silences(&member).await, [Json::Null; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_form_that_reaches_two_members_creates_one_silence() {
    let members = cluster(2).await;
    let form = new_form(&members[0]).await;
    tokio::join!(form.submit_twice(&members[0]), form.submit_twice(&members[1]));
    until("both have the same silences", async || {
        same(&silences(&members[0]).await, &silences(&members[1]).await)
    })
    .await;
    the_silence(&members[0]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn active_silences_are_listed_first_and_each_shows_its_start() {
    let member = Daemon::start().await;
    for (task, begin, end) in
        [("later", 2101, 2102), ("over", 2001, 2002), ("active", 2003, 2100), ("soon", 2100, 2102)]
    {
        let [begin, end] = [begin, end].map(|year| format!("{year}-01-01T00:00:00Z"));
        member.send("POST", "/silences", &json!({"task": task, "begin": begin, "end": end})).await;
    }
    let page = member.page("/ui/silences").await;
    let starts = page.split("from <time datetime=\"").skip(1).map(|rest| &rest[..4]);
    assert_eq!(starts.take(3).collect::<Vec<_>>(), ["2003", "2100", "2101"]);
}
