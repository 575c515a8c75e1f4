//! The status page, as a browser gets it.

use crate::daemon::{ALERT, Daemon, until};
use crate::http::{Answer, request};

async fn open(daemon: &Daemon, path: &str) -> Answer {
    request(daemon.http(), "GET", path, &[], b"").await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_shows_firing_alerts_and_their_handlers() {
    let daemon = Daemon::start().await;
    assert!(open(&daemon, "/").await.text().contains(">no alerts<"));
    daemon.define("hot", ALERT).await;
    daemon.define_log_handler("cpu", "pager", &daemon.path("alerts.log")).await;
    daemon.write("cpu,host=<b>a value=99").await;
    let page = until("the page has the alert and its handler", async || {
        let page = open(&daemon, "/").await.success();
        let text = page.text();
        let parts = [">1 CRITICAL<", "&lt;b&gt;a is CRITICAL", "<dd>pager (log)</dd>"];
        if parts.iter().all(|part| text.contains(part)) { Ok(page) } else { Err(text) }
    })
    .await;
    assert_eq!(page.headers["content-type"], "text/html; charset=utf-8");
    assert!(page.headers["content-security-policy"].starts_with("default-src 'none'; "));
    assert!(!page.text().contains("<b>"), "{}", page.text());
    let other = open(&daemon, "/?q=other").await.text();
    assert!(other.contains("No alert matches.") && other.contains(">1 CRITICAL<"), "{other}");
    let found = open(&daemon, "/?q=HOT").await.text();
    assert!(found.contains("href=\"ui/tasks/hot\""), "{found}");
    let task = open(&daemon, "/ui/tasks/hot").await.success().text();
    assert!(task.contains("<td>alert2</td>") && task.contains(".groupBy("), "{task}");
    assert_eq!(open(&daemon, "/ui/tasks/none").await.status, 404);
    for (file, kind) in [("page.css", "text/css"), ("page.js", "text/javascript")] {
        let file = open(&daemon, &format!("/ui/{file}")).await.success();
        assert_eq!(file.headers["content-type"], format!("{kind}; charset=utf-8"));
    }
}
