//! An alert counts as sent only if the service has taken it.

use std::sync::{Arc, Mutex};

use axum::Router;
use serde_json::json;

use crate::daemon::{Daemon, task};
use crate::wait::{same, until};

/// Starts a service that responds with 200: first with this body, then with an empty one. Returns
/// its URL, and the bodies of its requests.
pub(crate) async fn serve(first: &'static str) -> (String, Arc<Mutex<Vec<String>>>) {
    let requests = Arc::<Mutex<Vec<String>>>::default();
    let seen = requests.clone();
    let respond = move |body: String| async move {
        let mut seen = seen.lock().expect("no panic");
        seen.push(body);
        if seen.len() == 1 { first } else { "" }
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}/", listener.local_addr().expect("bound"));
    tokio::spawn(async { axum::serve(listener, Router::new().fallback(respond)).await });
    (url, requests)
}

/// Returns once the only alert of a member has this outcome for the handler.
async fn alert(member: &Daemon, handler: serde_json::Value, outcome: &str) {
    member.send("POST", "/alerts/topics/t/handlers", &handler).await;
    member.define("t", "stream|from()|alert().crit(lambda: TRUE).details('').topic('t')").await;
    member.write("m v=1 1").await;
    let series = format!(
        "kapacitor_alert_deliveries_total{{handler=\"h\",outcome=\"{outcome}\",topic=\"t\"}} 1"
    );
    member.shows("/metrics", &series).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_inside_a_200_is_refused_or_retried() {
    let cases = [
        ("slack", r#"{"ok":true}"#, "delivered", 1),
        ("slack", "ok", "delivered", 1),
        ("slack", r#"{"ok":false,"error":"invalid_blocks"}"#, "refused", 1),
        ("slack", r#"{"ok":false,"error":"internal_error"}"#, "delivered", 2),
        ("teams", "1", "delivered", 1),
        (
            "teams",
            "Microsoft Teams endpoint returned HTTP error 429 with ContextId",
            "delivered",
            2,
        ),
        ("teams", "Microsoft Teams endpoint returned HTTP error 413 with ContextId", "refused", 1),
        ("zenoss", r#"{"type":"rpc","result":{"success":true}}"#, "delivered", 1),
        ("zenoss", r#"{"type":"rpc","result":{"success":false,"msg":"no device"}}"#, "refused", 1),
        ("zenoss", r#"{"type":"exception","message":"TypeError"}"#, "refused", 1),
    ];
    for (kind, response, outcome, attempts) in cases {
        let (url, requests) = serve(response).await;
        let section = if kind == "slack" { "[[slack]]".to_owned() } else { format!("[{kind}]") };
        let key = if kind == "teams" { "channel-url" } else { "url" };
        let url = format!("{url:?}");
        let member = Daemon::with(&[(&section, "enabled", "true"), (&section, key, &url)]).await;
        alert(&member, json!({"id": "h", "kind": kind}), outcome).await;
        assert_eq!(requests.lock().expect("no panic").len(), attempts, "{response}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn options_from_the_api_reach_the_request() {
    let cases = [
        // Chronograf adds an element with a slash at the end of the path.
        (
            "slack",
            "add",
            json!({"workspace": "two", "channel": "#a"}),
            json!({"workspace": "two"}),
            r##""channel":"#a""##,
        ),
        ("zenoss", "set", json!({"severity-map": {"critical": 5}}), json!({}), r#""severity":5"#),
        (
            "httppost",
            "add",
            json!({"endpoint": "e", "alert-template": "{{ json . }}"}),
            json!({"endpoint": "e"}),
            r#"{"name":"m","columns""#,
        ),
    ];
    for (section, action, mut settings, options, expect) in cases {
        let (url, requests) = serve("").await;
        let member = Daemon::start().await;
        settings["url"] = url.into();
        if section != "httppost" {
            settings["enabled"] = true.into();
        }
        member.send("POST", &format!("/config/{section}/"), &json!({action: settings})).await;
        let kind = section.trim_start_matches("http");
        alert(&member, json!({"id": "h", "kind": kind, "options": options}), "delivered").await;
        let sent = requests.lock().expect("no panic").concat();
        assert!(sent.contains(expect), "{sent}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_acknowledgement_is_forwarded_to_the_incident_in_the_pager() {
    let (url, requests) = serve("").await;
    let url = format!("{url:?}");
    let section = [("[pagerduty2]", "enabled", "true"), ("[pagerduty2]", "url", &*url)];
    let member = Daemon::with(&section).await;
    let options = json!({"routing-key": "k", "forward-acknowledgements": true});
    let notify = json!({"group-by": [], "wait": 0});
    let handler = json!({"id": "h", "kind": "pagerduty2", "options": options, "notify": notify});
    alert(&member, handler, "delivered").await;

    member.send("POST", "/acknowledgements", &json!({"topic": "t"})).await;
    let summary = |body: &String| {
        let body: serde_json::Value = serde_json::from_str(body).expect("JSON");
        json!([body["event_action"], body["routing_key"], body["dedup_key"]])
    };
    until("the pager has the acknowledgement", async || {
        let sent: Vec<_> = requests.lock().expect("no panic").iter().map(summary).collect();
        same(&json!(sent), &json!([["trigger", "k", "t/h"], ["acknowledge", "k", "t/h"]]))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tag_in_a_custom_message_is_escaped_and_the_markup_around_it_is_not() {
    let (url, requests) = serve("").await;
    let url = format!("{url:?}");
    let member =
        Daemon::with(&[("[[slack]]", "enabled", "true"), ("[[slack]]", "url", &url)]).await;
    let message = "<!here> *{{ .Tags.host }}* {{ .Tags.host | html }}";
    let script = format!("stream|from()|alert().crit(lambda: TRUE).message('{message}').slack()");
    member.define("t", &script).await;
    member.write("m,host=<!channel> v=1 1").await;
    let expect = r#""text":"<!here> *&lt;!channel&gt;* &lt;!channel&gt;""#;
    until("the message", async || {
        let sent = requests.lock().expect("no panic").concat();
        if sent.contains(expect) { Ok(()) } else { Err(sent) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_that_cannot_deliver_is_rejected_on_a_topic_and_in_a_script() {
    let member = Daemon::start().await;
    let handler = json!({"id": "h", "kind": "smtp", "options": {"to": ["a@x b@x"]}});
    let script = "stream|from()|alert().crit(lambda: TRUE).email('a@x b@x')";
    for (path, body) in [("/alerts/topics/t/handlers", handler), ("/tasks", task("t", script))] {
        let answer = member.ask("POST", path, &body.to_string()).await;
        assert_eq!(answer.status, 400, "{}", answer.text());
        assert!(answer.text().contains("invalid to email address"), "{}", answer.text());
    }
}
