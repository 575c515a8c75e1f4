//! No page of the web UI is a dead end.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::Router;
use axum::http::StatusCode;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use crate::cluster::cluster;
use crate::daemon::{ALERT, Daemon, alerts_in, quoted};
use crate::form::Form;
use crate::http_client::request;
use crate::wait::{at_least, until};

#[tokio::test(flavor = "multi_thread")]
async fn every_address_below_ui_gives_a_redirect_or_a_page() {
    let member = Daemon::start().await;
    for (path, status, location) in [
        ("/ui", 303, Some("ui/alerts")),
        ("/ui/?q=a", 303, Some("alerts?q=a")),
        ("/ui/tasks/", 303, Some("../tasks")),
        ("/ui/a/b/c", 303, Some("../../a")),
        ("/ui/nothing", 404, None),
        ("/ui/test-handler", 404, None),
    ] {
        let answer = request(member.http(), "GET", path, &[], b"").await;
        let found = answer.headers.get("location").map(String::as_str);
        assert_eq!((answer.status, found), (status, location), "{path}");
        assert!(status == 303 || answer.text().contains("Back to alerts"), "{}", answer.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logging_in_returns_to_the_page_that_linked_to_it() {
    let member = Daemon::start().await;
    let asked = request(member.http(), "GET", "/ui/login", &[], b"").await;
    assert!(asked.status == 401 && asked.headers.contains_key("www-authenticate"), "{asked:?}");
    for (referrer, expect) in [
        ("http://example.com/kapacitor/ui/task?id=a", "task?id=a"),
        ("http://example.com/ui///example.org", "alerts"),
        ("http://example.com/ui/login", "alerts"),
    ] {
        let headers = [("Authorization", &*member.login()), ("Referer", referrer)];
        let answer = request(member.http(), "GET", "/ui/login", &headers, b"").await;
        assert_eq!(answer.headers["location"], expect);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_say_who_is_logged_in_and_offer_only_what_is_permitted() {
    let mut member = Daemon::prepare();
    let users = "[{name: reader, password: pw, permissions: [read]},
                  {name: on-call, password: pw, permissions: [silence]},
                  {name: author, password: pw, permissions: [api]}]";
    member.put("users.yaml", users);
    member.set("[auth]", "enabled", "true");
    member.set("[auth]", "bcrypt-cost", "4");
    member.set("[auth]", "users-file", &quoted(&member.path("users.yaml")));
    member.set("[auth]", "anonymous", "['read', 'write_points']");
    member.run().await;
    member.define_log_handler("cpu", "file", &member.path("alerts")).await;
    member.define("cpu", ALERT).await;
    member.send("POST", "/silences", &json!({"task": "t", "end": "2100-01-01T00:00:00Z"})).await;
    member.write("cpu,host=a value=99").await;
    member.shows("/ui/alerts", "a is CRITICAL").await;

    // Each page, what it offers for the permission `silence`, and what for `api`.
    let pages: [(&str, &[&str], &[&str]); 7] = [
        (
            "alerts?task=cpu",
            &["acknowledge-alerts", "selected-rows", "new-silence"],
            &["end-alerts"],
        ),
        ("alert?topic=cpu&id=a", &["action=\"acknowledge", "new-silence"], &["end-alert"]),
        ("silences", &["end-silence", "Extend or edit", "New silence"], &[]),
        ("new-silence?task=cpu", &["name=\"token\""], &[]),
        ("handlers", &[], &["test-handler"]),
        ("tasks", &[], &["href=\"preview"]),
        ("task?id=cpu", &[], &["href=\"preview"]),
    ];
    for (user, may_silence, has_api) in [
        ("", false, false),
        ("reader", false, false),
        ("on-call", true, false),
        ("author", true, true),
    ] {
        let login = format!("Basic {}", STANDARD.encode(format!("{user}:pw")));
        let headers = Vec::from_iter((!user.is_empty()).then_some(("Authorization", &*login)));
        for (view, for_silence, for_api) in pages {
            let page = request(member.http(), "GET", &format!("/ui/{view}"), &headers, b"").await;
            let page = page.success().text();
            assert_eq!(page.contains(&format!("Logged in as <b>{user}<")), !user.is_empty());
            assert_eq!(page.contains("Log in"), user.is_empty(), "{user} {view}");
            let is_read_only = user == "reader" && view.starts_with("new-silence");
            assert_eq!(page.contains("saving it requires"), is_read_only, "{user} {view}");
            for (actions, expect) in [(for_silence, may_silence), (for_api, has_api)] {
                for action in actions {
                    assert_eq!(page.contains(action), expect, "{user} {view} {action}");
                }
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_login_no_silence_is_offered_that_needs_one() {
    let member = Daemon::start().await;
    let page = request(member.http(), "GET", "/ui/new-silence?task=a", &[], b"").await.text();
    assert!(page.contains("1 hour") && page.contains("1 day"), "{page}");
    assert!(!page.contains("1 week") && !page.contains("name=\"during\""), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_is_down_is_shown_above_any_number_of_problems() {
    let mut members = cluster(2).await;
    for _ in 0..12 {
        let mutes_all = json!({"topic": "*", "end": "2100-01-01T00:00:00Z"});
        members[0].send("POST", "/silences", &mutes_all).await;
    }
    until("the list of problems is full", async || {
        let problems = members[0].get("/problems").await["problems"].as_array().map_or(0, Vec::len);
        at_least(problems as u64, 12)
    })
    .await;
    let address = members[1].http().to_string();
    members[1].stop().await;
    let page = members[0].shows("/ui/alerts", "1 member is down").await;
    let (above, _) = page.split_once("id=\"problems\"").expect("a list of problems");
    assert!(above.contains(&format!("1 member is down</a>: {address}")), "{above}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_test_is_sent_once_and_all_members_remember_its_result() {
    let members = cluster(2).await;
    let file = members[0].path("alerts");
    members[0].define_log_handler("t", "file", &file).await;
    members[1].shows("/ui/handlers", "t/file").await;
    let form = Form::open(&members[0], "/ui/handlers", "test-handler").await;
    tokio::join!(form.submit_twice(&members[0]), form.submit_twice(&members[0]));
    form.submit_twice(&members[1]).await;
    for member in &members {
        member.shows("/ui/handlers", "the receiver accepted").await;
    }
    let levels: Vec<_> = alerts_in(&file).into_iter().map(|(_, level)| level).collect();
    assert_eq!(levels, ["CRITICAL", "OK"]);

    let other = json!({"id": "file", "kind": "log", "options": {"path": members[0].path("other")}});
    members[0].send("PUT", "/alerts/topics/t/handlers/file", &other).await;
    assert!(!members[0].page("/ui/handlers").await.contains("the receiver accepted"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_handler_test_shows_the_reason_unless_it_has_a_secret() {
    let requests = Arc::new(AtomicUsize::new(0));
    let refuse = move || {
        let reasons = ["this webhook is archived: no_services", "unknown key t0ps3cret"];
        let reason = reasons[requests.fetch_add(1, Ordering::Relaxed).min(1)];
        async move { (StatusCode::BAD_REQUEST, reason) }
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url =
        format!("http://{}/services/webhook/t0ps3cret", listener.local_addr().expect("bound"));
    tokio::spawn(axum::serve(listener, Router::new().fallback(refuse)).into_future());
    let member = Daemon::start().await;
    let handler = json!({"id": "h", "kind": "post", "options": {"url": url}});
    member.send("POST", "/alerts/topics/t/handlers", &handler).await;

    for expect in ["this webhook is archived: no_services", "[REDACTED]"] {
        Form::open(&member, "/ui/handlers", "test-handler").await.submit_twice(&member).await;
        let page = member.page("/ui/handlers").await;
        assert!(page.contains(expect) && !page.contains("t0ps3cret"), "{page}");
    }
}
