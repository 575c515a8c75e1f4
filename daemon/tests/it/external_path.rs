//! A member serves everything under the path of `external-url`, too, and treats both forms alike.

use crate::daemon::Daemon;
use crate::http_client::request;

#[tokio::test(flavor = "multi_thread")]
async fn the_external_path_leads_to_the_page() {
    for url in ["'https://example.com/kapacitor'", "'https://example.com/kapacitor/'"] {
        let member = Daemon::with(&[("[http]", "external-url", url)]).await;
        for (path, status, location) in
            [("/kapacitor", 307, "/kapacitor/"), ("/kapacitor/", 303, "ui/alerts")]
        {
            let answer = request(member.http(), "GET", path, &[], b"").await;
            assert_eq!((answer.status, &*answer.headers["location"]), (status, location), "{url}");
        }
        member.shows("/kapacitor/ui/tasks", "No tasks yet").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logins_and_origins_are_checked_alike_under_the_external_path() {
    let member = Daemon::with(&[
        ("[http]", "external-url", "'https://example.com/kapacitor'"),
        ("[auth]", "anonymous", "[]"),
    ])
    .await;
    let login = member.login();
    let admin = ("Authorization", &*login);
    let own_page = ("Origin", "https://example.com");
    let other_page = ("Origin", "https://evil.example");
    for (method, path, headers, status) in [
        ("GET", "/kapacitor/v1/live", vec![], 204),
        ("GET", "/kapacitor/v1/tasks", vec![], 401),
        ("GET", "/kapacitor/v1/tasks", vec![admin], 200),
        ("GET", "/kapacitor/v1preview/alerts/topics", vec![admin], 200),
        ("GET", "/kapacitor/v1/storage/backup", vec![], 401),
        ("GET", "/metrics", vec![admin], 200),
        ("GET", "/ui/alerts", vec![], 401),
        ("GET", "/ui/alerts", vec![admin], 200),
        ("POST", "/subscription/write?db=d&rp=r", vec![], 401),
        ("POST", "/write?db=d&rp=r", vec![], 401),
        ("POST", "/write?db=d&rp=r", vec![admin, own_page], 204),
        ("POST", "/write?db=d&rp=r", vec![admin, other_page], 403),
    ] {
        let body: &[u8] = if method == "POST" { b"cpu value=1" } else { b"" };
        for path in [path.to_owned(), format!("/kapacitor{path}")] {
            let answer = request(member.http(), method, &path, &headers, body).await;
            assert_eq!(answer.status, status, "{method} {path}: {}", answer.text());
            let asks_for_login = answer.headers.contains_key("www-authenticate");
            assert_eq!(asks_for_login, status == 401 && path.contains("/ui/"), "{path}");
        }
    }
}
