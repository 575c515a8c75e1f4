//! Cluster keys: configured keys, rotation under load, and rejected traffic.

use std::cell::Cell;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::cluster::{add, add_all, all_see, cluster, define_on_all, remove};
use crate::daemon::{ALERT, Daemon, alerts_in, holds_nothing, metric, quoted};
use crate::proxy::Front;
use crate::wait::{at_least, in_time, same, until};

const CHANGES: &str = "kapacitor_key_changes_total";
const SERVED: &str = "kapacitor_rpc_calls_served_total";

fn key(n: u8) -> String {
    STANDARD.encode([n; 32])
}

fn file_of(keys: &[u8]) -> String {
    keys.iter().map(|n| key(*n) + "\n").collect()
}

/// A member with a key file that does not run yet.
fn with_keys(keys: &[u8]) -> Daemon {
    let mut member = Daemon::prepare();
    member.put("keys", &file_of(keys));
    let file = quoted(&member.path("keys"));
    member.set("[cluster]", "keys-file", &file);
    member
}

/// Members with a key file each, in one cluster.
async fn sealed(n: usize, keys: &[u8]) -> Vec<Daemon> {
    let mut members = Vec::new();
    for _ in 0..n {
        let mut member = with_keys(keys);
        member.run().await;
        members.push(member);
    }
    add_all(&members).await;
    members
}

fn refused(port: &str, reason: &str) -> String {
    format!("kapacitor_refused_total{{port=\"{port}\",reason=\"{reason}\"}}")
}

/// The refusals that a member has counted, none of which a key change may cause.
async fn refusals(member: &Daemon) -> Vec<(String, u64)> {
    let mut found = Vec::new();
    for (port, reason) in [
        ("gossip", "key"),
        ("gossip", "unsealed"),
        ("gossip", "cluster"),
        ("gossip", "malformed"),
        ("rpc", "key"),
        ("rpc", "certificate"),
    ] {
        let series = refused(port, reason);
        found.push((series.clone(), metric(member, &series).await));
    }
    found.retain(|(_, n)| *n > 0);
    found
}

/// Makes each member raise the alerts of `ALERT`, and returns the file that gets them.
async fn alerting(members: &[Daemon]) -> std::path::PathBuf {
    let file = members[0].path("alerts");
    members[0].define_log_handler("cpu", "h", &file).await;
    define_on_all(members, "t", ALERT).await;
    for member in members {
        until("the handler is here", async || same(&member.handlers("cpu").await.len(), &1)).await;
    }
    file
}

/// Gives each of these key files to one member after the other while alerts flow. Each alert is
/// delivered once, and nothing is refused.
async fn roll_under_load(members: &[Daemon], key_files: &[String]) {
    const ALERTS_PER_STEP: u64 = 10;
    let file = alerting(members).await;
    let written = Cell::new(0);
    let is_rolled = Cell::new(false);
    let load = async {
        while !is_rolled.get() {
            let n = written.get() + 1;
            for member in members {
                member.write(&format!("cpu,host=h{} value=99 {n}000000000", n % 8)).await;
            }
            written.set(n);
            // A slow machine must not fall behind by so much that the next member takes over.
            until("the deliveries keep up", async || {
                at_least(alerts_in(&file).len() as u64 + ALERTS_PER_STEP, n)
            })
            .await;
        }
    };
    let roll = async {
        for (round, keys) in key_files.iter().enumerate() {
            for (n, member) in members.iter().enumerate() {
                let before = metric(member, CHANGES).await;
                member.put("keys", keys);
                // Noticing a change takes a member seconds, so only one of each round has to.
                if n != round {
                    member.handle().reload().await;
                }
                until("the keys are read", async || {
                    same(&metric(member, CHANGES).await, &(before + 1))
                })
                .await;
                let count = metric(member, "kapacitor_cluster_keys").await;
                assert_eq!(count, keys.lines().count() as u64);
                let enough = written.get() + ALERTS_PER_STEP;
                until("alerts flow", async || at_least(written.get(), enough)).await;
            }
        }
        is_rolled.set(true);
    };
    tokio::join!(load, roll);

    let delivered = || alerts_in(&file).len() as u64;
    until("all are delivered", async || at_least(delivered(), written.get())).await;
    for member in members {
        holds_nothing(member).await;
        assert_eq!(refusals(member).await, vec![]);
    }
    assert_eq!(delivered(), written.get(), "no copies");
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_are_rolled_by_their_file_under_load_without_a_loss() {
    let members = sealed(3, &[1]).await;
    // Add, promote, retire: each everywhere before the next.
    roll_under_load(&members, &[file_of(&[1, 2]), file_of(&[2, 1]), file_of(&[2])]).await;
    // The retired key no longer works.
    let mut old = Daemon::prepare();
    old.set("[cluster]", "keys", &format!("[\"{}\"]", key(1)));
    old.run().await;
    let answer = add(&members[0], &old.rpc().to_string()).await;
    assert_eq!(answer.status, 400, "{}", answer.text());
    assert!(answer.error().contains("set the same [cluster] keys-file"), "{}", answer.text());
    assert_eq!(metric(&members[0], &refused("rpc", "certificate")).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_made_its_own_key_gets_a_key_file_while_it_runs() {
    let mut members = cluster(3).await;
    let own = std::fs::read_to_string(members[0].path("data/cluster.key")).expect("its own key");
    for member in &mut members {
        member.put("keys", &own);
        let file = quoted(&member.path("keys"));
        member.set("[cluster]", "keys-file", &file);
        member.put("kapacitor.conf", &member.text());
        member.handle().reload().await;
    }
    let new = file_of(&[2]);
    roll_under_load(&members, &[format!("{own}{new}"), format!("{new}{own}"), new]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn packets_without_the_key_are_refused_and_counted() {
    let members = sealed(2, &[1]).await;
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").expect("a port");
    let mut packet = vec![1_u8, 1];
    packet.extend([7; 120]);
    for _ in 0..20 {
        socket.send_to(&packet, members[0].handle().addrs().gossip).expect("sent");
    }
    until("packets are counted", async || {
        same(&metric(&members[0], &refused("gossip", "key")).await, &20)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replayed_traffic_is_refused() {
    let front = Front::new().await;
    let mut member = with_keys(&[1]);
    front.run(&mut member).await;
    let mut other = sealed(1, &[1]).await.remove(0);
    let answer = add(&other, &front.rpc().to_string()).await;
    assert_eq!(answer.status, 204, "{}", answer.text());
    all_see(&[&member, &other], 2).await;
    let before = front.heard().packets.len();
    until("they go on talking", async || {
        at_least((front.heard().packets.len() - before) as u64, 5)
    })
    .await;
    // From here on, only recorded traffic is sent.
    other.stop().await;
    let heard = front.heard();
    let served = metric(&member, SERVED).await;
    assert_eq!(metric(&member, &refused("gossip", "replay")).await, 0);
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").expect("a port");
    let packets = &heard.packets[before..];
    for packet in packets {
        socket.send_to(packet, member.handle().addrs().gossip).expect("sent");
    }
    until("each packet is refused", async || {
        same(&metric(&member, &refused("gossip", "replay")).await, &(packets.len() as u64))
    })
    .await;
    for stream in &heard.streams[1] {
        let mut connection = TcpStream::connect(member.rpc()).await.expect("it listens");
        connection.write_all(stream).await.expect("taken");
        let _ = in_time("the member closes it", connection.read_to_end(&mut Vec::new())).await;
    }
    assert_eq!(metric(&member, SERVED).await, served);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_member_with_the_key_is_refused() {
    let members = sealed(3, &[1]).await;
    let id = members[2].handle().member().to_string();
    let mut stopped = members;
    let mut gone = stopped.pop().expect("three");
    gone.stop().await;
    let answer = remove(&stopped[0], &id).await;
    assert_eq!(answer.status, 204, "{}", answer.text());
    gone.run().await;
    until("it learns of its removal", async || {
        same(&gone.get("/cluster").await["state"], &"uninitialized".into())
    })
    .await;
    let mut count = 0;
    for member in &stopped {
        for port in ["gossip", "rpc"] {
            count += metric(member, &refused(port, "removed")).await;
        }
    }
    assert!(count > 0, "its packets or calls were refused and counted");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_emptied_key_file_changes_nothing() {
    let members = sealed(2, &[1]).await;
    members[0].put("keys", "# none\n");
    until("it was not taken", async || {
        same(&metric(&members[0], "kapacitor_key_changes_failed_total").await, &1)
    })
    .await;
    assert_eq!(metric(&members[0], "kapacitor_cluster_keys").await, 1);
    all_see(&[&members[0], &members[1]], 2).await;
}
