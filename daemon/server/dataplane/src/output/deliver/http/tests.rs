//! Tests of redirects and fallback requests.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::http::{self, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};

use super::*;

type Heard = Arc<Mutex<Vec<String>>>;

/// `/301` and similar paths redirect to `/new`. A body that contains `_` is rejected.
async fn answer(
    State(heard): State<Heard>,
    method: http::Method,
    uri: Uri,
    body: String,
) -> Response {
    heard.lock().unwrap().push(format!("{method} {uri} {body}"));
    match uri.path()[1..].parse::<u16>() {
        Ok(status) => {
            (StatusCode::from_u16(status).unwrap(), [("Location", "/new")]).into_response()
        }
        Err(_) if body.contains('_') => (StatusCode::BAD_REQUEST, "odd text").into_response(),
        Err(_) => StatusCode::OK.into_response(),
    }
}

#[test]
fn a_header_can_have_any_letters_but_no_line_break() {
    let client = open(&Tls::default(), &Guard::default(), &Arc::default(), 0).unwrap();
    let with =
        |value| build(&client, Http::text("", "http://r", String::new()).header("X-Site", value));
    assert_eq!(with("Zürich").unwrap().headers()["x-site"].as_bytes(), "Zürich".as_bytes());
    assert!(with("a\r\nX-Other: b").is_err());
}

#[tokio::test]
async fn a_request_arrives_as_it_is_or_has_failed() {
    let heard = Heard::default();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let root = format!("http://{}", listener.local_addr().unwrap());
    let router = Router::new().fallback(answer).with_state(heard.clone());
    tokio::spawn(axum::serve(listener, router).into_future());
    let client = open(&Tls::default(), &Guard::default(), &Arc::default(), 0).unwrap();
    let moved =
        format!("failed to POST to 127.0.0.1: error following redirect: moved to {root}/new");
    for (path, body, instead, expect, arrived) in [
        ("/301", "a", None, "", &["POST /301 a", "POST /new a"][..]),
        ("/308", "a", None, "", &["POST /308 a", "POST /new a"]),
        // These often lead to a login page.
        ("/302", "a", None, &*moved, &["POST /302 a"]),
        ("/303", "a", None, &*moved, &["POST /303 a"]),
        ("/x", "a_b", None, "odd text", &["POST /x a_b"]),
        ("/x", "a_b", Some("other words"), "odd text", &["POST /x a_b"]),
        ("/x", "a_b", Some("odd text"), "", &["POST /x a_b", "POST /x plain"]),
        ("/x", "a", Some("odd text"), "", &["POST /x a"]),
    ] {
        let url = format!("{root}{path}");
        let refusal = |_: &str, _, body: &str| body.to_owned();
        let plain = |words| (words, Box::new(Http::text("", &url, "plain".to_owned())));
        let request =
            Http { refusal, instead: instead.map(plain), ..Http::text("", &url, body.to_owned()) };
        let outcome = attempt(&client, request, Secrets::default()).await;
        assert_eq!(outcome.error().unwrap_or_default(), expect, "{path} {body}");
        assert_eq!(std::mem::take(&mut *heard.lock().unwrap()), arrived);
    }
}

#[test]
fn only_a_rejection_of_the_content_is_final() {
    let text = String::new;
    for (statuses, expect) in [
        (&[400, 413, 422][..], permanent("")),
        (&[401, 403, 404, 405, 407, 410], Outcome::Unavailable { text: text() }),
        (&[302, 408, 425, 429, 500, 503], retryable("")),
        (&[504], Outcome::Unanswered { text: text() }),
    ] {
        for status in statuses {
            assert_eq!(failure(*status, text()), expect, "{status}");
        }
    }
}

#[tokio::test]
async fn the_status_and_the_body_decide_whether_a_delivery_is_retried() {
    let heard = Heard::default();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let root = format!("http://{}", listener.local_addr().unwrap());
    let router = Router::new().fallback(answer).with_state(heard.clone());
    tokio::spawn(axum::serve(listener, router).into_future());
    let client = connect::http_client(&Tls::default(), "test", None).unwrap();
    let post = |path: &str| Http::text("x", &format!("{root}/{path}"), String::new());
    let put = |path: &str| Http { method: Method::Put, ..post(path) };
    let check: receiver::BodyCheck =
        |_| Some(receiver::Rejection { text: "Zenoss refused".to_owned(), is_temporary: false });
    for (request, expect) in [
        (post("403"), "Unavailable"),
        (Http { rate_limited: 403, ..post("403") }, "retryable: true"),
        (
            Http { then: vec![put("204"), put("500"), put("never")], ..post("202") },
            "retryable: true",
        ),
        (Http { then: vec![put("404"), put("204")], ..post("202") }, "Delivered"),
        (Http { check: Some(check), ..post("zenoss") }, "Zenoss refused"),
        (Http { check: Some(check), unavailable: &[""], ..post("zenoss") }, "Unavailable"),
        (Http { already_closed: Some(|_| true), ..post("404") }, "Delivered"),
        (Http { already_closed: Some(|_| false), ..post("404") }, "Unavailable"),
    ] {
        let outcome = format!("{:?}", attempt(&client, request, Secrets::default()).await);
        assert!(outcome.contains(expect), "{expect}: {outcome}");
    }
    assert_eq!(
        heard.lock().unwrap()[2..9],
        [
            "POST /202 ",
            "PUT /204 ",
            "PUT /500 ",
            "POST /202 ",
            "PUT /404 ",
            "PUT /204 ",
            "POST /zenoss "
        ]
    );
}
