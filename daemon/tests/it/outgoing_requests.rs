//! Where a member sends requests, and what it shows of the responses.

use axum::Router;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse as _, Redirect};
use serde_json::{Value as Json, json};

use crate::daemon::{Daemon, task};
use crate::influxdb::Influx;

/// The error of a service test; empty if it succeeds.
async fn try_service(member: &Daemon, service: &str, options: &Json) -> String {
    let answer = member.send("POST", &format!("/service-tests/{service}"), options).await;
    answer.json()["message"].as_str().expect("a message").to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_addresses_in_the_file_may_be_an_influxdb_or_link_local() {
    const REFUSED: &str = "is a configured InfluxDB";
    let influx = Influx::default();
    let root = influx.start().await;
    let write = format!("{root}/write");
    let query = format!("{root}/query");
    let member = Daemon::with(&[
        ("[[influxdb]]", "enabled", "true"),
        ("[[influxdb]]", "name", "\"main\""),
        ("[[influxdb]]", "disable-subscriptions", "true"),
        ("[[influxdb]]", "urls", &format!("[{root:?}]")),
        ("[[httppost]]", "endpoint", "\"copy\""),
        ("[[httppost]]", "url", &format!("{write:?}")),
    ])
    .await;
    let endpoint = json!({"endpoint": "copy"});
    assert_eq!(try_service(&member, "httppost", &endpoint).await, "");
    for (url, expect) in [
        (&*query, REFUSED),
        (&query.replace("127.0.0.1", "localhost"), REFUSED),
        ("http://169.254.169.254/latest", "is link-local"),
    ] {
        let error = try_service(&member, "httppost", &json!({"endpoint": "", "url": url})).await;
        assert!(error.contains(expect), "{url}: {error}");
    }

    member.define("post", &format!("stream|from()|httpPost('{query}')")).await;
    let address = root.trim_start_matches("http://");
    member
        .define("tcp", &format!("stream|from()|alert().crit(lambda: TRUE).tcp('{address}')"))
        .await;
    member.write("cpu value=1").await;
    member.shows("/ui/task?id=post", REFUSED).await;
    member.shows("/kapacitor/v1/history", REFUSED).await;
    let script = format!("stream|from()|sideload().source('{query}').order('a').field('a', 1)");
    let answer = member.ask("POST", "/tasks", &task("sideload", &script).to_string()).await;
    assert!(answer.text().contains(REFUSED), "{}", answer.text());

    member.send("POST", "/config/httppost/copy", &json!({"set": {"url": query}})).await;
    assert!(try_service(&member, "httppost", &endpoint).await.contains(REFUSED));
    let urls = json!({"set": {"urls": [format!("{query}?q=DROP+DATABASE+d&")]}});
    let answer = member.ask("POST", "/config/influxdb/main", &urls.to_string()).await;
    assert!(answer.text().contains("invalid URL"), "{}", answer.text());
    assert_eq!(*influx.statements.lock().expect("no panic"), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_login_of_an_endpoint_is_not_routed_to_another_host() {
    let member = Daemon::with(&[
        ("[[httppost]]", "endpoint", "\"tickets\""),
        ("[[httppost]]", "url", "\"http://127.0.0.1:1\""),
        ("[[httppost]]", "basic-auth", "{username = \"u\", password = \"p\"}"),
    ])
    .await;
    let headers = json!({"Host": "other.example"});
    let options = json!({"endpoint": "tickets", "headers": headers});
    let error = try_service(&member, "httppost", &options).await;
    assert!(error.starts_with("cannot set 'Host' header"), "{error}");
    let update = json!({"set": {"headers": headers}}).to_string();
    let error = member.ask("POST", "/config/httppost/tickets", &update).await.error();
    assert!(error.ends_with("changing headers requires setting basic-auth again"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_cannot_pose_as_the_proxy_that_names_users() {
    let member = Daemon::with(&[
        ("[auth]", "enabled", "true"),
        ("[auth]", "user-header", "\"X-User\""),
        ("[auth]", "sign-on-proxies", "[\"127.0.0.1/32\"]"),
    ])
    .await;
    let url = format!("http://{}/kapacitor/v1/users", member.http());
    let options = json!({"endpoint": "", "url": url, "headers": {"x-user": "boss"}});
    let error = try_service(&member, "httppost", &options).await;
    assert!(error.starts_with("cannot set 'X-User' header"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_response_that_quotes_the_url_is_not_shown() {
    let echo = async |uri: Uri| match uri.path().strip_prefix("/moved/") {
        Some(token) => Redirect::to(&format!("/login/from-{token}")).into_response(),
        None => (StatusCode::NOT_FOUND, format!("Cannot POST {uri}")).into_response(),
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let root = format!("http://{}", listener.local_addr().expect("bound"));
    tokio::spawn(axum::serve(listener, Router::new().fallback(echo)).into_future());
    let member = Daemon::with(&[
        ("[[slack]]", "enabled", "true"),
        ("[[slack]]", "url", &format!("\"{root}/services/t0ps3cret\"")),
        ("[[httppost]]", "endpoint", "\"e\""),
        ("[[httppost]]", "url", &format!("\"{root}/in?key=t0ps3cret\"")),
    ])
    .await;
    let moved = json!({"endpoint": "", "url": format!("{root}/moved/t0ps3cret")});
    for (service, options, expect) in [
        ("slack", json!({}), "code: 404 content: [REDACTED]".to_owned()),
        ("httppost", moved, format!("moved to {root}/…")),
    ] {
        let error = try_service(&member, service, &options).await;
        assert!(error.contains(&expect) && !error.contains("t0ps3cret"), "{error}");
    }
    member.define("post", "stream|from()|httpPost().endpoint('e').captureResponse()").await;
    member.write("cpu value=1").await;
    let page = member.shows("/ui/task?id=post", "response body: [REDACTED]").await;
    assert!(!page.contains("t0ps3cret"), "{page}");
}
