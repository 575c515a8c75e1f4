//! A member whose data directory is moved, deleted or damaged.

use std::fs;

use serde_json::{Value as Json, json};

use crate::daemon::{ALERT, Daemon, MIRROR, task};
use crate::wait::{same, until};

/// Waits for a problem of this kind whose text contains `text`.
async fn problem(member: &Daemon, kind: &str, text: &str) -> Json {
    until(&format!("{kind} is reported"), async || {
        let shown = member.ask_anonymously("GET", "/problems", "").await.json();
        let is_wanted = |problem: &&Json| {
            problem["kind"] == kind
                && problem["text"].as_str().is_some_and(|all| all.contains(text))
        };
        let found = shown["problems"].as_array().expect("a list").iter().find(is_wanted);
        found.cloned().ok_or_else(|| shown.to_string())
    })
    .await
}

fn silence(host: &str) -> Json {
    json!({"tags": {"host": host}, "end": "2100-01-01T00:00:00Z"})
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_and_alerts_continue_after_a_change_that_cannot_be_saved() {
    let mut member = Daemon::start().await;
    member.define("cpu", ALERT).await;
    member.define_log_handler("cpu", "h", &member.path("alerts")).await;
    let (database, away) = (member.path("data/kapacitor.redb"), member.path("away"));
    fs::rename(&database, &away).expect("moved");

    let refused = member.ask("POST", "/silences", &silence("b").to_string()).await;
    assert_eq!(refused.status, 503, "{}", refused.text());
    member.write("cpu,host=a value=99").await;
    until("the alert is shown", async || same(&member.events("cpu").await.len(), &1)).await;
    for path in ["/silences", "/acknowledgements", "/alerts/topics", "/alerts/topics/cpu"] {
        member.get(path).await;
    }

    fs::rename(&away, &database).expect("moved back");
    until("changes are accepted again", async || {
        let answer = member.ask("POST", "/silences", &silence("c").to_string()).await;
        (answer.status < 300).then_some(()).ok_or_else(|| answer.text())
    })
    .await;
    let silences = member.get("/silences").await;
    member.restart().await;
    assert_eq!(member.get("/silences").await, silences);
    assert_eq!(member.events("cpu").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_data_directory_is_reported_and_can_still_be_backed_up() {
    let mut member = Daemon::start().await;
    member.define("before", MIRROR).await;
    let login = member.login();
    until("the directory is deleted", async || {
        // The member may write its token again before the directory itself is gone.
        let result = fs::remove_dir_all(member.path("data"));
        same(&member.path("data/kapacitor.redb").exists(), &false)
            .map_err(|_| format!("{result:?}"))
    })
    .await;

    let problem = problem(&member, "disk", "was deleted").await;
    assert!(problem["remedy"].to_string().contains("kapacitor backup"), "{problem}");
    until("the token is back", async || same(&member.path("data/admin.token").exists(), &true))
        .await;
    assert_eq!(member.login(), login);
    for (path, change) in [("/tasks", task("after", MIRROR)), ("/silences", silence("a"))] {
        let refused = member.ask("POST", path, &change.to_string()).await;
        assert!(refused.status >= 500 && refused.text().contains("deleted"), "{}", refused.text());
    }

    let backup = member.ask("GET", "/storage/backup", "").await.success().body;
    member.stop().await;
    fs::write(member.path("data/kapacitor.redb"), backup).expect("written");
    member.run().await;
    assert_eq!(member.tasks().await, ["before"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_commit_and_a_damaged_history_line_are_reported() {
    let mut member = Daemon::start().await;
    member.define("cpu", ALERT).await;
    member.write("cpu,host=a value=99").await;
    let alerts = async |member: &Daemon| {
        member.get("/history").await["history"].as_array().expect("a list").len()
    };
    until("the alert is recorded", async || same(&alerts(&member).await, &1)).await;
    member.stop().await;

    // The database goes back to before the silence, as it does if that commit is damaged.
    let database = member.path("data/kapacitor.redb");
    let earlier = fs::read(&database).expect("readable");
    member.run().await;
    member.send("POST", "/silences", &silence("a")).await;
    member.stop().await;
    fs::write(&database, earlier).expect("written");
    for entry in fs::read_dir(member.path("data/history")).expect("exists") {
        let path = entry.expect("readable").path();
        if path.is_file() {
            let text = fs::read_to_string(&path).expect("readable");
            fs::write(&path, text.replace("raised", "\0aised")).expect("written");
        }
    }

    member.run().await;
    assert_eq!(alerts(&member).await, 0);
    problem(&member, "damaged", "kapacitor.redb is damaged").await;
    problem(&member, "damaged", "the alert history may be incomplete").await;
}
