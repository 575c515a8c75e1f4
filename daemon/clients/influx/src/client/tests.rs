//! The client against servers that answer as the editions of InfluxDB do.

use axum::Router;
use axum::extract::RawQuery;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use serde_json::json;

use super::*;

async fn serve(router: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    tokio::spawn(axum::serve(listener, router).into_future());
    url
}

async fn connect_to(router: Router) -> Client {
    let urls = vec![serve(router).await];
    Client::new(Settings { urls, ..Settings::default() }).expect("valid settings")
}

#[test]
fn an_address_is_shown_without_its_login() {
    assert_eq!(without_login("http://u:p@host:8086"), "http://host:8086");
    assert_eq!(without_login("http://host:8086"), "http://host:8086");
}

#[tokio::test]
async fn a_token_is_sent_without_the_whitespace_around_it() {
    let respond = async |headers: HeaderMap| match headers["authorization"].as_bytes() {
        b"Token secret" => StatusCode::NO_CONTENT,
        _ => StatusCode::UNAUTHORIZED,
    };
    let url = serve(Router::new().fallback(respond)).await;

    for token in ["secret", "secret\n", " secret\r\n"] {
        let login = Login::Token(token.into());
        let settings = Settings { urls: vec![url.clone()], login, ..Settings::default() };
        Client::new(settings).expect("valid settings").ping().await.expect(token);
    }
}

#[tokio::test]
async fn influxdb_3_gets_the_valid_lines_of_a_write() {
    const CAUSE: &str = "invalid column type for column 'v'";
    let whole = async || {
        let error =
            json!({"error": "line protocol parsing error", "data": {"error_message": CAUSE}});
        (StatusCode::BAD_REQUEST, error.to_string())
    };
    let partial = async |RawQuery(query), lines: String| {
        assert_eq!(query.as_deref(), Some("db=d%2Fweek&precision=second&accept_partial=true"));
        let invalid = lines.lines().filter(|line| line.contains('"'));
        let data: Vec<_> = invalid.map(|_| json!({"error_message": CAUSE})).collect();
        let error = json!({"error": "partial write of line protocol occurred", "data": data});
        (StatusCode::BAD_REQUEST, error.to_string())
    };
    let without_own_route = Router::new().route("/write", post(whole));
    let with_own_route = without_own_route.clone().route("/api/v3/write_lp", post(partial));

    for (router, dropped) in [(with_own_route, Some(2)), (without_own_route, None)] {
        let to = Destination {
            database: "d",
            retention_policy: "week",
            precision: "s",
            consistency: "",
        };
        let written = connect_to(router).await.write(&to, b"m v=1\nm v=\"a\"\nm v=\"b\"\n").await;
        let error = written.expect_err("two lines are invalid");
        assert_eq!(error.dropped(), dropped, "{error}");
        assert!(error.to_string().ends_with(CAUSE) && !error.is_transient(), "{error}");
    }
}

#[tokio::test]
async fn a_route_that_is_over_its_limit_gets_no_request_for_the_stated_time() {
    static REQUESTS: AtomicUsize = AtomicUsize::new(0);
    for (seconds, expect) in [("0", 3), ("60", 1)] {
        let limited = async move || {
            REQUESTS.fetch_add(1, Ordering::Relaxed);
            (
                StatusCode::TOO_MANY_REQUESTS,
                [("Retry-After", seconds)],
                r#"{"message":"over quota"}"#,
            )
        };
        let router = Router::new().route("/write", post(limited)).fallback(async || "{}");
        let client = connect_to(router).await;
        for _ in 0..3 {
            let error = client.write(&Destination::default(), b"m v=1").await.expect_err("limited");
            assert_eq!(error.to_string(), "InfluxDB returned 429: over quota");
            assert!(error.is_transient());
        }
        assert_eq!(REQUESTS.swap(0, Ordering::Relaxed), expect);
        client.query("d", "SHOW MEASUREMENTS").await.expect("queries have a limit of their own");
    }
}

#[tokio::test]
async fn a_server_that_allows_no_ping_has_an_unknown_version() {
    let client = connect_to(Router::new()).await;
    assert!(client.ping().await.is_err());
    assert_eq!(client.version().await.expect("optional"), Version::One);
}
