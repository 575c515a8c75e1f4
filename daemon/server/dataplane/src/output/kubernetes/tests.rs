//! Tests against a fake API server.

use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::Bytes;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use platform::system::logging::Secret;
use tokio::net::TcpListener;

use super::*;

/// Responds like the API server and records the requests.
async fn api_server() -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let root = format!("http://{}", listener.local_addr().expect("bound"));
    let asked = Arc::new(Mutex::new(Vec::new()));
    let notes = asked.clone();
    let answer = async move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| {
        let header = |name| headers.get(name).and_then(|v| v.to_str().ok()).unwrap_or("-");
        let kind = header("content-type");
        let token = header("authorization");
        let body = String::from_utf8_lossy(&body);
        notes.lock().expect("no panic").push(format!("{method} {uri} {token} {kind} {body}"));
        match (uri.path().contains("/secret/"), &method) {
            (true, _) => (StatusCode::FORBIDDEN, r#"{"message": "bot cannot get scale"}"#),
            (_, &Method::PATCH) => {
                (StatusCode::OK, r#"{"kind": "Scale", "spec": {"replicas": 7}}"#)
            }
            // Go omits zero values.
            _ => (StatusCode::OK, r#"{"kind": "Scale", "spec": {}}"#),
        }
    };
    let router = Router::new().fallback(answer);
    tokio::spawn(async move { axum::serve(listener, router).await });
    (root, asked)
}

fn cluster(id: &str, servers: &[&str]) -> Kubernetes {
    let servers = servers.iter().map(|url| (*url).to_owned()).collect();
    let account = Account::Token { servers, token: Secret::new("t0k"), ca: None };
    Kubernetes { id: id.to_owned(), account, guard: connect::Guard::default() }
}

fn question(kind: &str, name: &str, replicas: Option<i64>) -> Scale {
    let namespace = "shop".into();
    let kind = kind.into();
    let name = name.into();
    let resource = Resource { namespace, kind, name };
    Scale { task: "t".into(), cluster: "".into(), resource, replicas }
}

#[tokio::test]
async fn a_scale_is_read_and_set_at_the_first_server_that_answers() {
    let (root, asked) = api_server().await;
    // Nothing listens on port 1.
    let all = [cluster("", &["http://127.0.0.1:1", &format!("{root}/")])];
    for (question, expect) in [
        (question("deployments", "web", None), Ok(0)),
        (question("statefulsets", "db", Some(7)), Ok(7)),
        (question("replicationcontrollers", "old", None), Ok(0)),
        (
            question("deployments", "secret", None),
            Err("the API server returned 403: bot cannot get scale".to_owned()),
        ),
    ] {
        assert_eq!(scale(&all, &question).await, expect, "{question:?}");
    }
    assert_eq!(
        *asked.lock().expect("no panic"),
        [
            "GET /apis/apps/v1/namespaces/shop/deployments/web/scale Bearer t0k - ",
            "PATCH /apis/apps/v1/namespaces/shop/statefulsets/db/scale Bearer t0k \
             application/merge-patch+json {\"spec\":{\"replicas\":7}}",
            "GET /api/v1/namespaces/shop/replicationcontrollers/old/scale Bearer t0k - ",
            "GET /apis/apps/v1/namespaces/shop/deployments/secret/scale Bearer t0k - ",
        ]
    );
    let away = [cluster("", &["http://127.0.0.1:1"])];
    let question = question("deployments", "web", None);
    let error = scale(&away, &question).await.expect_err("no server");
    assert!(error.starts_with("no response from the API server: "), "{error}");
}

#[test]
fn a_script_means_the_named_cluster_or_the_only_one() {
    let one = [cluster("a", &[])];
    let two = [cluster("a", &[]), cluster("b", &[])];
    for (all, id, expect) in [
        (&one[..], "", Some("a")),
        (&one, "a", Some("a")),
        (&two, "b", Some("b")),
        (&two, "", None),
        (&two, "c", None),
        (&[], "", None),
    ] {
        assert_eq!(find(all, id).ok().map(|found| &*found.id), expect, "{id:?} of {}", all.len());
    }
}

#[test]
fn a_pod_finds_its_service_account() {
    let account = tempfile::tempdir().expect("a directory");
    for (name, text) in [("token", "t0k\n"), ("ca.crt", "PEM")] {
        std::fs::write(account.path().join(name), text).expect("written");
    }
    let address = |host: &str| [Some(host.to_owned()), Some("443".to_owned())];
    let access = Access::from_pod(account.path(), address("fd00::1")).expect("complete");
    assert_eq!(
        (&*access.token, &access.servers[..]),
        ("t0k", &["https://[fd00::1]:443".to_owned()][..])
    );
    assert_eq!(access.trust, Trust::Only(b"PEM".to_vec()));
    let error = |result: Result<Access, String>| result.err().expect("refused");
    assert!(
        error(Access::from_pod(account.path(), [None, None]))
            .contains("not running in a Kubernetes pod")
    );
    assert!(error(Access::from_pod(Path::new("/none"), address("h"))).contains("/none/token"));
}
