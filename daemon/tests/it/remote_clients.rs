//! Clients on other hosts: the write token, shared users, and writes that are refused. Here, a
//! forwarding header makes a request remote. `e2e/tests/processes/remote_clients.rs` uses a network.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};

use crate::cluster::{add_invited, all_see, cluster, cluster_with, define_on_all, remove};
use crate::daemon::{Daemon, MIRROR, Setting, quoted};
use crate::http_client::{Answer, request};
use crate::wait::{same, until};

const WRITE: &str = "POST /cluster/write?db=telegraf&rp=autogen";
const ALERTS: &str = "GET /kapacitor/v1/alerts";
const QUICK_HASHES: Setting = ("[auth]", "bcrypt-cost", "4");

/// `line` is a method and a path. `login` is the `Authorization`, or empty.
async fn remote(member: &Daemon, login: &str, line: &str, body: &str) -> Answer {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    let mut headers = vec![("X-Forwarded-For", "192.0.2.1")];
    headers.extend([("Authorization", login)].into_iter().filter(|_| !login.is_empty()));
    request(member.http(), method, path, &headers, body.as_bytes()).await
}

fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

async fn token_from(member: &Daemon, path: &str, body: Json) -> String {
    member.send("POST", path, &body).await.json()["token"].as_str().expect("a token").to_owned()
}

async fn token(member: &Daemon) -> String {
    token_from(member, "/write-token", json!({})).await
}

async fn rotate(member: &Daemon, overlap: &str) -> String {
    token_from(member, "/write-token/rotation", json!({"overlap": overlap})).await
}

/// Waits until every member responds to each login with its status.
async fn all_respond(members: &[Daemon], line: &str, expect: &[(&str, u16)]) {
    for (member, (login, status)) in members.iter().flat_map(|a| expect.iter().map(move |b| (a, b)))
    {
        until(&format!("{line} gets {status} with {login}"), async || {
            same(&remote(member, login, line, "").await.status, status)
        })
        .await;
    }
}

fn bearer(token: &str) -> String {
    format!("Bearer {token}")
}

#[tokio::test(flavor = "multi_thread")]
async fn the_write_token_writes_in_every_way_and_does_nothing_else() {
    let member = Daemon::start().await;
    let token = token(&member).await;
    let in_query = format!("POST /write?db=d&u=any&p={token}");
    for (login, line, status) in [
        (String::new(), WRITE, 401),
        (basic("telegraf", "its password for InfluxDB"), WRITE, 401),
        (basic("telegraf", &token), WRITE, 204),
        (basic("", &token), WRITE, 204),
        (basic("telegraf", &token), "POST /cluster/query?q=CREATE+DATABASE+d", 200),
        (format!("Token {token}"), "POST /api/v2/write?bucket=d", 204),
        (bearer(&token), "POST /api/v3/write_lp?db=d", 204),
        (String::new(), &in_query, 204),
        (bearer(&token), "POST /subscription/write?db=d", 403),
        (bearer(&token), ALERTS, 403),
        (bearer(&token), "POST /kapacitor/v1/silences", 403),
        (bearer(&token), "POST /kapacitor/v1/write-token", 403),
    ] {
        let answer = remote(&member, &login, line, "").await;
        assert_eq!(answer.status, status, "{line} {login}: {}", answer.text());
        assert_eq!(answer.text().contains("kapacitorctl write-token show"), status == 401);
    }

    let for_good = json!({"task": "cpu", "end": "2200-01-01T00:00:00Z"}).to_string();
    let headers = [("Authorization", &*bearer(&token))];
    let local = member.ask_with("POST", "/silences", &headers, for_good.as_bytes()).await;
    assert_eq!(local.status, 403, "it lifts no limit on local clients");
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_survive_a_new_member_and_a_restart_and_rotate_with_an_overlap() {
    let mut members = [Daemon::start().await, Daemon::start().await];
    let first = bearer(&token(&members[0]).await);
    let second = bearer(&token(&members[1]).await);
    add_invited(&members[0], &members[1]).await;
    all_see(&[&members[0], &members[1]], 2).await;
    all_respond(&members, WRITE, &[(&first, 204), (&second, 204)]).await;
    assert_eq!(token(&members[0]).await, token(&members[1]).await);

    let third = bearer(&rotate(&members[0], "1h").await);
    members[1].restart().await;
    all_respond(&members, WRITE, &[(&third, 204), (&first, 204), (&second, 204)]).await;
    assert_eq!(bearer(&token(&members[1]).await), third);

    let fourth = bearer(&rotate(&members[1], "0s").await);
    all_respond(&members, WRITE, &[(&fourth, 204), (&first, 401), (&third, 401)]).await;

    remove(&members[0], &members[1].handle().member().to_string()).await.success();
    // After a 401, Telegraf would drop its points.
    all_respond(&members[1..], WRITE, &[(&fourth, 503)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_brings_logins_back_unless_they_were_revoked() {
    let old = Daemon::with(&[QUICK_HASHES]).await;
    let token = bearer(&token(&old).await);
    let ann = basic("ann", "pw");
    old.send("POST", "/users", &json!({"name": "ann", "password": "pw", "type": "admin"})).await;
    let backup = old.ask("GET", "/storage/backup", "").await.success().body;
    rotate(&old, "0s").await;
    old.ask("DELETE", "/users/ann", "").await.success();

    let mut copy = Daemon::prepare();
    std::fs::create_dir(copy.path("data")).expect("made");
    std::fs::write(copy.path("data/kapacitor.redb"), &backup).expect("written");
    copy.run().await;
    copy.ask("POST", "/cluster/confirmation", "").await.success();
    let members = [old, Daemon::start().await, copy];
    for member in &members[..2] {
        let headers = [("Authorization", &*member.login())];
        member.ask_with("POST", "/storage/restore", &headers, &backup).await.success();
    }
    all_respond(&members[1..], WRITE, &[(&token, 204), (&ann, 204)]).await;
    all_respond(&members[..1], WRITE, &[(&token, 401), (&ann, 401)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_supplies_the_tokens_and_rotates_them_without_a_restart() {
    const OLD: &str = "0123456789abcdef";
    const NEW: &str = "fedcba9876543210";
    let mut member = Daemon::prepare();
    member.put("tokens", OLD);
    member.set("[auth]", "write-tokens-file", &quoted(&member.path("tokens")));
    member.set("[auth]", "enabled", "true");
    member.set("[http]", "auth-enabled", "true");
    member.run().await;
    assert_eq!(token(&member).await, OLD);
    let refused = member.ask("POST", "/write-token/rotation", "{}").await;
    assert!(refused.status == 409 && refused.error().contains("write-tokens-file"), "{refused:?}");

    let members = [member];
    members[0].put("tokens", &format!("{NEW}\n{OLD}\n"));
    all_respond(&members, WRITE, &[(&bearer(NEW), 204), (&bearer(OLD), 204)]).await;
    members[0].put("tokens", "");
    members[0].shows("/kapacitor/v1/problems", "contains no tokens").await;
    all_respond(&members, WRITE, &[(&bearer(OLD), 204)]).await;
    members[0].put("tokens", NEW);
    all_respond(&members, WRITE, &[(&bearer(OLD), 401), (&bearer(NEW), 204)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_user_needs_no_configuration_and_logs_in_on_every_member() {
    let members = cluster_with(2, &[QUICK_HASHES]).await;
    let ann = json!({"name": "ann", "password": "old", "permissions": ["read"]});
    members[0].send("POST", "/users", &ann).await;
    all_respond(&members, ALERTS, &[(&basic("ann", "old"), 200), ("", 401)]).await;
    members[1].send("PATCH", "/users/ann", &json!({"password": "new"})).await;
    all_respond(&members, ALERTS, &[(&basic("ann", "new"), 200), (&basic("ann", "old"), 401)])
        .await;
    members[0].ask("DELETE", "/users/ann", "").await.success();
    all_respond(&members, ALERTS, &[(&basic("ann", "new"), 401)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_writes_are_one_problem_and_only_a_dead_host_is_reported_down() {
    const DEADMAN: &str = "stream|from().measurement('cpu').groupBy('host')\
        |deadman(0.0, 2s).id('{{ .Tags.host }}').topic('down')";
    let members = cluster(2).await;
    define_on_all(&members, "down", DEADMAN).await;
    let token = bearer(&token(&members[0]).await);
    let write = async |login: &str, hosts: &[&str]| {
        let lines: Vec<_> = hosts.iter().map(|host| format!("cpu,host={host} v=1")).collect();
        remote(&members[0], login, WRITE, &lines.join("\n")).await.status
    };
    let levels = |dead: &str| BTreeMap::from([("dead".to_owned(), dead.to_owned())]);
    let firing = async |member: &Daemon| {
        let mut events = member.events("down").await;
        events.retain(|id, level| id == "dead" || (level != "OK" && !id.is_empty()));
        events
    };
    assert_eq!(write(&token, &["dead", "refused", "upgraded"]).await, 204);

    // The second member never sees a refused write itself.
    for member in &members {
        let events = until("the dead host is reported", async || {
            assert_eq!(write(&basic("influx", "pw"), &["refused"]).await, 401);
            assert_eq!(write(&token, &["upgraded"]).await, 204);
            let events = firing(member).await;
            if events.contains_key("dead") { Ok(events) } else { Err(format!("{events:?}")) }
        });
        assert_eq!(events.await, levels("CRITICAL"));

        let problems = member.get("/problems").await["problems"].take();
        let [problem] = &problems.as_array().expect("a list")[..] else { panic!("{problems}") };
        let text = format!("{} {} {}", problem["kind"], problem["text"], problem["remedy"]);
        for part in ["refused-writes", "from 127.0.0.1 ", "(telegraf)", "write-token show"] {
            assert!(text.contains(part), "{text}");
        }
    }
    until("a host that no longer tries is down", async || {
        same(&firing(&members[1]).await.contains_key("refused"), &true)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_write_reaches_no_task_and_is_a_problem_only_if_tasks_read_its_database() {
    let member = Daemon::start().await;
    member.define("mirror", MIRROR).await;
    for line in ["POST /write?db=unread", WRITE] {
        assert_eq!(remote(&member, "", line, "cpu,from=stranger v=1").await.status, 401);
    }
    let problems = member.shows("/kapacitor/v1/problems", "refused-writes").await;
    assert!(!problems.contains("unread"), "{problems}");
    member.write("cpu,from=here v=1").await;
    member.shows("/kapacitor/v1/tasks/mirror/out", "here").await;
    let stats = member.get("/tasks/mirror").await["stats"].take();
    assert_eq!(stats["node-stats"]["from1"]["collected"], 1, "{stats}");
}
