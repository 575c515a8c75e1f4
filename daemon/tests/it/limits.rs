//! Unresponsive members, unfinished calls and huge alerts must all stay within their limits.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use serde_json::Value as Json;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use crate::cluster::{add, all_see};
use crate::daemon::{ALERT, Daemon, KEY, alerts_in, holds_nothing, metric, same, until};
use crate::proxy::Front;

const TOPICS: usize = 6;

/// A point per host; each raises an event in every topic.
async fn write_hosts(members: &[Daemon], hosts: std::ops::Range<usize>) {
    for host in hosts {
        let line = format!("cpu,host=h{host} value=99 {}", 1_700_000_000_000_000_000 + host);
        members[host % members.len()].write(&line).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unresponsive_member_does_not_stall_the_others() {
    let front = Front::new().await;
    let mut silent = Daemon::prepare();
    front.run(&mut silent).await;
    let members = [Daemon::start().await, Daemon::start().await];
    for joiner in [members[1].rpc(), front.rpc()] {
        let answer = add(&members[0], &joiner.to_string()).await;
        assert_eq!(answer.status, 204, "{}", answer.text());
    }
    all_see(&[&members[0], &members[1], &silent], 3).await;
    let alerts = members[0].path("alerts");
    for topic in 0..TOPICS {
        let topic = format!("t{topic}");
        members[0].define_log_handler(&topic, "h", &alerts).await;
        let script = ALERT.replace(".topic('cpu')", &format!(".topic('{topic}')"));
        for member in &members {
            member.define(&topic, &script).await;
        }
    }
    let arrived = async |hosts: usize| {
        let all = hosts * TOPICS;
        until("every alert has arrived", async || same(&alerts_in(&alerts).len(), &all)).await;
    };
    let began = Instant::now();
    write_hosts(&members, 0..100).await;
    arrived(100).await;
    let usual = began.elapsed();

    // Alerts that it sent but has not reported would be sent again.
    for member in members.iter().chain([&silent]) {
        holds_nothing(member).await;
    }
    front.falls_silent(true);
    let began = Instant::now();
    write_hosts(&members, 100..200).await;
    let written = began.elapsed();
    assert!(written < usual + Duration::from_secs(2), "usually {usual:?}, writes took {written:?}");
    arrived(200).await;
    // `delay-per-member` is 5 s. If the silent member is first in order, the next one waits that
    // long, not for a response.
    let took = began.elapsed();
    assert!(took < usual * 2 + Duration::from_secs(9), "usually {usual:?}, now {took:?}");
    let id = silent.handle().member().to_string();
    for (n, member) in members.iter().enumerate() {
        let asked = Instant::now();
        let cluster = member.get("/cluster").await;
        member.define_log_handler("other", &format!("h{n}"), &alerts).await;
        assert!(asked.elapsed() < Duration::from_secs(2), "{:?}", asked.elapsed());
        let all = cluster["members"].as_array().expect("a list");
        let seen = all.iter().find(|m| m["id"] == id.as_str()).map(|m| &m["status"]);
        assert_eq!(seen, Some(&Json::from("alive")), "its packets come through");
    }

    front.falls_silent(false);
    until("it has heard what it missed", async || same(&silent.events("t0").await.len(), &200))
        .await;
    assert_eq!(alerts_in(&alerts).len(), 200 * TOPICS, "each once");
}

/// A request body that never arrives.
struct Endless;

impl hyper::body::Body for Endless {
    type Data = bytes::Bytes;
    type Error = std::convert::Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<hyper::body::Frame<bytes::Bytes>, Self::Error>>> {
        Poll::Pending
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unfinished_calls_release_their_permits() {
    let members = [Daemon::start().await, Daemon::start().await];
    let client = crate::http_client::rpc_client(Some(KEY));
    let url = format!("https://{}/rpc/v1/join", members[1].rpc());
    let call = |body: reqwest::Body| client.post(&url).body(body).send();
    let unfinished: Vec<_> =
        (0..128).map(|_| tokio::spawn(call(reqwest::Body::wrap(Endless)))).collect();
    until("all places are taken", async || {
        call("x".into()).await.expect("an answer");
        let busy = "kapacitor_refused_total{port=\"rpc\",reason=\"busy\"}";
        if metric(&members[1], busy).await > 0 { Ok(()) } else { Err("none refused".to_owned()) }
    })
    .await;
    until("there is room for others again", async || {
        let answer = add(&members[0], &members[1].rpc().to_string()).await;
        if answer.status == 204 { Ok(()) } else { Err(answer.text()) }
    })
    .await;
    drop(unfinished);
}

#[tokio::test(flavor = "multi_thread")]
async fn push_pulls_that_never_begin_make_room_for_others() {
    let member = Daemon::start().await;
    let mut silent = Vec::new();
    for _ in 0..65 {
        let stream = TcpStream::connect(member.handle().addrs().gossip).await;
        silent.push(stream.expect("it listens"));
    }
    // By itself it would end after ten seconds.
    let first = tokio::time::timeout(Duration::from_secs(8), silent[0].read(&mut [0])).await;
    assert!(first.is_ok(), "one address has half of the 128 places");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_of_any_size_is_delivered_and_stops_nothing() {
    let daemon = Daemon::start().await;
    let alerts = daemon.path("alerts");
    daemon.define_log_handler("cpu", "h", &alerts).await;
    daemon.define("t", ALERT).await;
    let text = "x".repeat(25 << 20);
    let large = format!("cpu,host=large value=99,text=\"{text}\" 1");
    daemon.write(&format!("{large}\ncpu,host=small value=99 2")).await;
    until("both arrive", async || same(&alerts_in(&alerts).len(), &2)).await;
    let cut = "kapacitor_limits_reached_total{what=\"large-events\"}";
    assert_eq!(metric(&daemon, cut).await, 1);
    // A definition waits for the disk, and therefore for all earlier writes.
    daemon.define_log_handler("cpu", "another", &alerts).await;
}
