//! Unresponsive members, unfinished calls and huge alerts must all stay within their limits.

use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

use crate::cluster::{add, add_invited, all_run, all_see};
use crate::daemon::{ALERT, Daemon, KEY, WITH_KEY, alerts_in, holds_nothing, metric};
use crate::proxy::Front;
use crate::wait::{at_least, in_time, same, until};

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
    let members = [Daemon::start().await, Daemon::start().await, silent];
    let [first, second, silent] = &members;
    add_invited(first, second).await;
    add_invited(first, silent).await;
    all_see(&[first, second, silent], 3).await;
    let alerts = first.path("alerts");
    for topic in 0..TOPICS {
        let topic = format!("t{topic}");
        first.define_log_handler(&topic, "h", &alerts).await;
        first.define(&topic, &ALERT.replace(".topic('cpu')", &format!(".topic('{topic}')"))).await;
        all_run(&members, &topic).await;
    }
    let others = &members[..2];
    let arrived = async |hosts: usize| {
        let all = hosts * TOPICS;
        until("every alert has arrived", async || same(&alerts_in(&alerts).len(), &all)).await;
    };
    write_hosts(others, 0..100).await;
    arrived(100).await;

    // Alerts that it sent but has not reported would be sent again.
    for member in &members {
        holds_nothing(member).await;
    }
    front.falls_silent(true);
    // These would never end in time if each write or alert waited for a call to the silent member.
    in_time("the writes are accepted", write_hosts(others, 100..200)).await;
    arrived(200).await;
    let id = silent.handle().member().to_string();
    for (n, member) in others.iter().enumerate() {
        member.define_log_handler("other", &format!("h{n}"), &alerts).await;
        until("it counts as alive, because its packets come through", async || {
            let cluster = member.get("/cluster").await;
            let all = cluster["members"].as_array().expect("a list");
            let seen = all.iter().find(|seen| seen["id"] == id.as_str()).expect("a member");
            same(&seen["status"].as_str(), &Some("alive"))
        })
        .await;
    }

    // The member that has offered an alert may not know yet that the other one has sent it.
    for member in others {
        holds_nothing(member).await;
    }
    front.falls_silent(false);
    until("it has heard what it missed", async || same(&silent.events("t0").await.len(), &200))
        .await;
    holds_nothing(silent).await;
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
    let members = [Daemon::with(&[WITH_KEY]).await, Daemon::with(&[WITH_KEY]).await];
    let client = crate::http_client::rpc_client(Some(KEY));
    let url = format!("https://{}/rpc/v1/join", members[1].rpc());
    let call = |body: reqwest::Body| client.post(&url).body(body).send();
    let unfinished: Vec<_> =
        (0..128).map(|_| tokio::spawn(call(reqwest::Body::wrap(Endless)))).collect();
    until("all places are taken", async || {
        call("x".into()).await.expect("an answer");
        let busy = "kapacitor_refused_total{port=\"rpc\",reason=\"busy\"}";
        at_least(metric(&members[1], busy).await, 1)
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
    // One address has half of the 128 places.
    let evicted = "kapacitor_limits_reached_total{what=\"connections\"}";
    until("one is evicted", async || same(&metric(&member, evicted).await, &1)).await;
    let _ = in_time("the oldest is closed", silent[0].read(&mut [0])).await;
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
