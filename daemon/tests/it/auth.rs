//! Users and permissions of the HTTP API.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use ed25519_dalek::SigningKey;
use serde_json::{Value as Json, json};

use crate::daemon::{Daemon, quoted};
use crate::http_client::{Answer, request};
use crate::membership_permission::{LATER, jwt};
use crate::wait::{same, until};

const USERS: &str = "
- {name: adm, password: pw, type: admin}
- {name: a, password: b, permissions: [write_points]}
";

/// A member that requires authentication and has these users in its file. Not started yet.
fn guarded(users: &str) -> Daemon {
    let mut daemon = Daemon::prepare();
    daemon.put("users.yaml", users);
    let file = quoted(&daemon.path("users.yaml"));
    for (section, key, value) in [
        ("[http]", "auth-enabled", "true"),
        ("[http]", "shared-secret", "\"s3cret\""),
        ("[auth]", "enabled", "true"),
        ("[auth]", "bcrypt-cost", "4"),
        ("[auth]", "users-file", &file),
    ] {
        daemon.set(section, key, value);
    }
    daemon
}

async fn running(users: &str) -> Daemon {
    let mut daemon = guarded(users);
    daemon.run().await;
    daemon
}

fn basic(login: &str) -> String {
    format!("Basic {}", STANDARD.encode(login))
}

/// A request below `/kapacitor/v1` with this `Authorization`.
async fn ask(daemon: &Daemon, by: &str, method: &str, path: &str, body: &Json) -> Answer {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    daemon.ask_with(method, path, &[("Authorization", by)], body.as_bytes()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_request_needs_authentication() {
    let daemon = running(USERS).await;
    let none = "unable to parse authentication credentials";
    for (method, path, authorization, status, error) in [
        ("GET", "/kapacitor/v1/ping", "", 401, none),
        ("HEAD", "/kapacitor/v1/ping", "", 401, ""),
        ("GET", "/kapacitor/v1/tasks", "", 401, none),
        ("POST", "/kapacitor/v1/write?db=plant", "", 401, none),
        ("POST", "/write?db=plant", "", 401, none),
        ("GET", "/kapacitor/v1/nope", "", 401, none),
        ("GET", "/metrics", "", 401, none),
        ("GET", "/kapacitor/v1/tasks", "Basic YWRtOnB3", 200, ""),
        ("GET", "/kapacitor/v1/tasks?u=adm&p=pw", "", 200, ""),
        ("GET", "/metrics?u=adm&p=pw", "", 200, ""),
        ("GET", "/kapacitor/v1/tasks?u=adm&p=wrong", "", 401, "authorization failed"),
        ("GET", "/kapacitor/v1/tasks?u=nobody&p=pw", "", 401, "authorization failed"),
        ("GET", "/kapacitor/v1/tasks", "Basic OnB3", 401, "username required"),
        ("GET", "/kapacitor/v1/tasks", "Basic !!!", 401, none),
        (
            "GET",
            "/kapacitor/v1/tasks",
            "Bearer abc",
            401,
            "invalid token: token contains an invalid number of segments",
        ),
        ("POST", "/kapacitor/v1/write?db=plant&u=a&p=b", "", 204, ""),
        ("POST", "/cluster/write?db=plant", "Basic YTpi", 204, ""),
        ("POST", "/cluster/query?q=CREATE%20DATABASE%20a", "Basic YTpi", 200, ""),
        ("POST", "/cluster/api/v2/write?bucket=plant", "Token a:b", 204, ""),
        ("POST", "/api/v2/write?bucket=plant", "Token a:b", 204, ""),
        ("POST", "/cluster/api/v2/write?bucket=plant", "Token a:x", 401, "authorization failed"),
        ("POST", "/cluster/api/v2/write?bucket=plant", "", 401, none),
        (
            "GET",
            "/kapacitor/v1/tasks?u=a&p=b",
            "",
            403,
            "user a does not have \"read\" privilege for API endpoint \"/kapacitor/v1/tasks\"",
        ),
        ("OPTIONS", "/kapacitor/v1/tasks", "", 200, ""),
    ] {
        let headers: Vec<_> =
            [("Authorization", authorization)].into_iter().filter(|h| !h.1.is_empty()).collect();
        let answer = request(daemon.http(), method, path, &headers, b"").await;
        assert_eq!(answer.status, status, "{method} {path}: {}", answer.text());
        assert!(!answer.headers.contains_key("www-authenticate"));
        if !error.is_empty() {
            let text = answer.error();
            assert!(
                text.starts_with(&format!("{error}: this requires ")),
                "{method} {path}: {text}"
            );
            assert!(!answer.text().contains('\n'), "on one line");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_is_asked_for_the_login_that_the_status_page_needs() {
    let daemon = running(USERS).await;
    for path in ["/ui/alerts?q=cpu", "/ui/task?id=t", "/ui/preview.js"] {
        let answer = request(daemon.http(), "GET", path, &[], b"").await;
        let asks = answer.headers.get("www-authenticate").map(String::as_str);
        assert_eq!((answer.status, asks), (401, Some("Basic realm=\"Kapacitor\"")), "{path}");
        assert!(answer.text().contains("<h1>Login required</h1>"), "{path}: {}", answer.text());
    }
    for (path, status) in
        [("/", 303), ("/ui/page.css", 200), ("/ui/page.js", 200), ("/ui/icon.svg", 200)]
    {
        assert_eq!(request(daemon.http(), "GET", path, &[], b"").await.status, status, "{path}");
    }
    for (login, status) in [("adm:pw", 200), ("adm:wrong", 401), ("a:b", 403)] {
        let login = basic(login);
        let headers = [("Authorization", &*login)];
        for path in ["/ui/alerts", "/kapacitor/v1/alerts/topics"] {
            let answer = request(daemon.http(), "GET", path, &headers, b"").await;
            assert_eq!(answer.status, status, "{path}: the same permission");
            let is_page = answer.text().starts_with("<!DOCTYPE");
            assert_eq!(is_page, path == "/ui/alerts", "{path} {status}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_with_an_umlaut_logs_in_in_every_way() {
    let mut daemon = guarded("[{name: jörg@example.com, password: pä, permissions: [read]}]");
    daemon.set("[auth]", "user-header", "\"X-User\"");
    daemon.set("[auth]", "sign-on-proxies", "[\"127.0.0.0/8\"]");
    daemon.run().await;
    for header in [
        ("X-User", "jörg@example.com"),
        ("Authorization", "Token jörg@example.com:pä"),
        ("Authorization", &*basic("jörg@example.com:pä")),
    ] {
        let answer = request(daemon.http(), "GET", "/ui/alerts", &[header], b"").await;
        assert_eq!(answer.status, 200, "{header:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_form_from_before_the_login_is_accepted_only_from_the_status_page() {
    let mut daemon = guarded(USERS);
    daemon.set("[auth]", "anonymous", "[\"read\", \"silence\"]");
    daemon.run().await;
    let page = request(daemon.http(), "GET", "/ui/new-silence?task=a", &[], b"").await.text();
    let token =
        page.split("name=\"token\" value=\"").nth(1).and_then(|rest| rest.split('"').next());
    let form = format!("token={}&id=none", token.expect("a form"));
    let login = basic("adm:pw");
    let own = format!("http://{}", daemon.http());
    for (origin, is_refused) in
        [(Some(&*own), false), (Some("http://evil.example"), true), (None, true)]
    {
        let mut headers = vec![("Authorization", &*login)];
        headers.extend(origin.map(|origin| ("Origin", origin)));
        let answer =
            request(daemon.http(), "POST", "/ui/end-silence", &headers, form.as_bytes()).await;
        assert_eq!(answer.status == 403, is_refused, "{origin:?}: {}", answer.text());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_token_of_the_data_directory_makes_the_first_users() {
    let mut daemon = running("").await;
    let admin = daemon.login();
    let ann = basic("ann:sesame");
    assert_eq!(ask(&daemon, &ann, "GET", "/tasks", &Json::Null).await.status, 401);
    for (method, path, body, status, expect) in [
        ("POST", "/users", json!("x"), 400, "invalid JSON"),
        (
            "POST",
            "/users",
            json!({"type": "root"}),
            400,
            "invalid request: unknown variant `root`, expected `normal` or `admin` at line 1 column 14",
        ),
        ("POST", "/users", json!({}), 400, "username is required"),
        (
            "POST",
            "/users",
            json!({"name": "a b"}),
            400,
            "username must contain only letters, numbers, '-', '.', '@' and '_'. \"a b\"",
        ),
        ("POST", "/users", json!({"name": "ann"}), 400, "password is required"),
        ("GET", "/users/ann", Json::Null, 404, "no user exists"),
        ("PATCH", "/users/ann", json!({}), 404, "no user exists"),
        ("GET", "/users/", Json::Null, 400, "must specify username on path"),
    ] {
        let answer = ask(&daemon, &admin, method, path, &body).await;
        assert_eq!((answer.status, &*answer.error()), (status, expect), "{method} {path} {body}");
    }
    let user = json!({"name": "ann", "password": "sesame", "permissions": ["api"]});
    let made = ask(&daemon, &admin, "POST", "/users", &user).await.success().json();
    let shown = json!({
        "link": {"rel": "self", "href": "/kapacitor/v1/users/ann"},
        "name": "ann", "type": "normal", "permissions": ["api"],
    });
    assert_eq!(made, shown);
    let again = ask(&daemon, &admin, "POST", "/users", &user).await;
    assert_eq!(
        (again.status, &*again.error()),
        (409, "failed to create user: user already exists")
    );
    // She may look at users, but not make herself an admin.
    assert_eq!(ask(&daemon, &ann, "GET", "/users/ann", &Json::Null).await.success().json(), shown);
    let admin_please = json!({"type": "admin"});
    assert_eq!(ask(&daemon, &ann, "PATCH", "/users/ann", &admin_please).await.status, 403);
    ask(&daemon, &admin, "PATCH", "/users/ann", &admin_please).await.success();
    daemon.restart().await;
    let more = json!({"name": "bob", "password": "x"});
    ask(&daemon, &ann, "POST", "/users", &more).await.success();
    let changed = json!({"password": "other"});
    ask(&daemon, &ann, "PATCH", "/users/ann", &changed).await.success();
    assert_eq!(ask(&daemon, &ann, "GET", "/users", &Json::Null).await.status, 401, "at once");
    let ann = basic("ann:other");
    let list = ask(&daemon, &ann, "GET", "/users?fields=type", &Json::Null).await.success().json();
    let names: Vec<_> =
        list["users"].as_array().into_iter().flatten().map(|u| &u["name"]).collect();
    assert_eq!(names, ["ann", "bob"]);
    assert_eq!(list["users"][0].as_object().map(serde_json::Map::len), Some(3));
    for _ in 0..2 {
        assert_eq!(ask(&daemon, &ann, "DELETE", "/users/bob", &Json::Null).await.status, 204);
    }
    assert_eq!(ask(&daemon, &ann, "GET", "/users/bob", &Json::Null).await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_of_users_is_followed_and_keeps_the_last_good_one() {
    let daemon = running(USERS).await;
    let admin = daemon.login();
    let answer = ask(&daemon, &admin, "DELETE", "/users/adm", &Json::Null).await;
    assert_eq!(answer.status, 409);
    assert!(answer.error().contains("users-file"), "{}", answer.error());
    let status =
        async |login: &str| ask(&daemon, &basic(login), "GET", "/tasks", &Json::Null).await.status;
    daemon.put("users.yaml", "- {name: cy, password: hunter2, permissions: [all]}");
    // Waiting with a login that is not valid yet would count as guessing.
    until("the member knows the new user", async || {
        same(&ask(&daemon, &admin, "GET", "/users/cy", &Json::Null).await.status, &200)
    })
    .await;
    assert_eq!((status("cy:hunter2").await, status("adm:pw").await), (200, 401));
    daemon.put("users.yaml", "- {name: cy, password: hunter2, permissions: [everything]}");
    let said = until("the member says what is wrong", async || {
        let login = basic("cy:hunter2");
        let ready = ask(&daemon, &login, "GET", "/ready", &Json::Null).await.json();
        ready["warnings"][0].as_str().map(str::to_owned).ok_or_else(|| ready.to_string())
    })
    .await;
    assert!(said.contains("user 1 (cy) has an invalid value for permissions"), "{said}");
    assert_eq!(status("cy:hunter2").await, 200, "the last good one holds");
}

#[tokio::test(flavor = "multi_thread")]
async fn liveness_and_readiness_need_no_authentication() {
    let daemon = running(USERS).await;
    for method in ["GET", "HEAD"] {
        assert_eq!(daemon.ask_anonymously(method, "/live", "").await.status, 204);
    }
    for path in ["/ready", "/ready?u=adm&p=guess"] {
        let answer = daemon.ask_anonymously("GET", path, "").await.success();
        assert_eq!(answer.json(), json!({"ready": true, "state": "ready"}), "{path}");
    }
    let text = request(daemon.http(), "GET", "/metrics?u=adm&p=pw", &[], b"").await.text();
    let counted = "kapacitor_logins_refused_total{reason=\"password\"} 1\n";
    assert!(text.contains(counted), "a guess is counted wherever it is made: {text}");
    let shown = ask(&daemon, &basic("adm:pw"), "GET", "/ready", &Json::Null).await.success().json();
    assert_eq!(shown["warnings"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_keys_open_everything_and_change_the_cluster_they_name() {
    let key = SigningKey::from_bytes(&[7; 32]);
    let public = STANDARD.encode(key.verifying_key().to_bytes());
    let mut daemon = guarded(USERS);
    daemon.set("[cluster]", "admin-keys", &format!("[\"{public}\"]"));
    daemon.run().await;
    // A client that asks for the cluster id cannot know it yet.
    let stranger = format!("Bearer {}", jwt(&key, &json!({"exp": LATER})));
    let shown = ask(&daemon, &stranger, "GET", "/cluster", &Json::Null).await.success().json();
    let path = "/cluster/members/00000000-0000-4000-8000-000000000001";
    let refused = ask(&daemon, &stranger, "DELETE", path, &Json::Null).await;
    assert_eq!(refused.status, 401);
    assert!(refused.error().contains("for a different cluster"), "{}", refused.error());
    let named = json!({"exp": LATER, "aud": shown["cluster-id"]});
    let named = format!("Bearer {}", jwt(&key, &named));
    for (by, status) in
        [(named, 404), (basic("adm:pw"), 404), (daemon.login(), 404), (basic("a:b"), 403)]
    {
        assert_eq!(ask(&daemon, &by, "DELETE", path, &Json::Null).await.status, status, "{by}");
    }
    let old = format!("Bearer {}", jwt(&key, &json!({"exp": 1})));
    assert_eq!(ask(&daemon, &old, "GET", "/cluster", &Json::Null).await.status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shared_secret_signs_for_a_user() {
    let daemon = running(USERS).await;
    let token = |secret: &str, claims: Json| {
        let head = URL_SAFE_NO_PAD.encode(r#"{"alg":"HS512","typ":"JWT"}"#);
        let signed = format!("{head}.{}", URL_SAFE_NO_PAD.encode(claims.to_string()));
        let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA512, secret.as_bytes());
        let tag = ring::hmac::sign(&key, signed.as_bytes());
        format!("Bearer {signed}.{}", URL_SAFE_NO_PAD.encode(tag))
    };
    for (token, status) in [
        (token("s3cret", json!({"username": "adm", "exp": LATER})), 200),
        (token("s3cret", json!({"username": "a", "exp": LATER})), 403),
        (token("s3cret", json!({"username": "nobody", "exp": LATER})), 401),
        (token("", json!({"username": "adm", "exp": LATER})), 401),
    ] {
        assert_eq!(ask(&daemon, &token, "GET", "/tasks", &Json::Null).await.status, status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_ask_for_logins_find_one_another() {
    let one = running(USERS).await;
    let other = running(USERS).await;
    let body = other.ask("POST", "/cluster/invitation", "").await.success().json();
    let added = ask(&one, &basic("adm:pw"), "POST", "/cluster/members", &body).await;
    assert_eq!(added.status, 204, "{}", added.text());
    until("both see both", async || {
        let mut seen = Vec::new();
        for member in [&one, &other] {
            let shown = ask(member, &basic("adm:pw"), "GET", "/cluster", &Json::Null).await.json();
            seen.push(shown["members"].as_array().map(Vec::len));
        }
        same(&seen, &vec![Some(2), Some(2)])
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_users_there_are_none() {
    let daemon = Daemon::start().await;
    assert_eq!(daemon.get("/users").await, json!({"users": []}));
}
