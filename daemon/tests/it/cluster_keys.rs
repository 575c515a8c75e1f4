//! Cluster keys: configured keys, rotation under load, and rejected traffic.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::cluster::{add, add_invited, all_see, remove};
use crate::daemon::{ALERT, Daemon, OWN_KEY, alerts_in, metric, quoted, same, until};
use crate::proxy::Front;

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
    member.set("[cluster]", "keys", "[]");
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
    for joiner in &members[1..] {
        let answer = add(&members[0], &joiner.rpc().to_string()).await;
        assert_eq!(answer.status, 204, "{}", answer.text());
    }
    all_see(&members.iter().collect::<Vec<_>>(), n).await;
    members
}

fn refused(port: &str, reason: &str) -> String {
    format!("kapacitor_refused_total{{port=\"{port}\",reason=\"{reason}\"}}")
}

/// Errors that a key change must not cause: rejected keys and calls without a response.
async fn losses(member: &Daemon) -> Vec<(String, u64)> {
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
    let failed = "kapacitor_rpc_calls_failed_total";
    found.push((failed.to_owned(), metric(member, failed).await));
    found.retain(|(_, n)| *n > 0);
    found
}

/// Writes alerts to all members until stopped, and returns how many it wrote.
async fn load(members: &[Daemon], stop: Arc<AtomicBool>, written: Arc<AtomicUsize>) {
    while !stop.load(Ordering::Relaxed) {
        let n = written.fetch_add(1, Ordering::Relaxed) + 1;
        let line = format!("cpu,host=h{} value=99 {n}000000000", n % 8);
        for member in members {
            member.write(&line).await;
        }
    }
}

async fn alerting(members: &[Daemon]) -> std::path::PathBuf {
    let file = members[0].path("alerts");
    members[0].define_log_handler("cpu", "h", &file).await;
    for member in members {
        member.define("t", ALERT).await;
        until("the handler is here", async || same(&member.handlers("cpu").await.len(), &1)).await;
    }
    file
}

/// Runs `change` while alerts flow; each alert is delivered once, and nothing is refused or lost.
async fn under_load(members: &[Daemon], change: impl AsyncFnOnce()) {
    let file = alerting(members).await;
    let stop = Arc::new(AtomicBool::new(false));
    let written = Arc::new(AtomicUsize::new(0));
    let changing = async {
        change().await;
        stop.store(true, Ordering::Relaxed);
    };
    tokio::join!(load(members, stop.clone(), written.clone()), changing);
    let written = written.load(Ordering::Relaxed);
    assert!(written > 50, "there was load: {written}");
    until("all are delivered", async || {
        let seen = alerts_in(&file).len();
        if seen >= written { Ok(()) } else { Err(format!("{seen} of {written}")) }
    })
    .await;
    assert_eq!(alerts_in(&file).len(), written, "no copies");
    for member in members {
        assert_eq!(losses(member).await, vec![]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_are_rolled_by_their_file_under_load_without_a_loss() {
    let members = sealed(3, &[1]).await;
    under_load(&members, async || {
        // Add, promote, retire: each everywhere before the next.
        for keys in [&[1_u8, 2][..], &[2, 1], &[2]] {
            for member in &members {
                let before = metric(member, CHANGES).await;
                member.put("keys", &file_of(keys));
                until("the keys are read", async || {
                    same(&metric(member, CHANGES).await, &(before + 1))
                })
                .await;
                assert_eq!(metric(member, "kapacitor_cluster_keys").await, keys.len() as u64);
            }
        }
    })
    .await;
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
    let mut members = Vec::new();
    for _ in 0..3 {
        members.push(Daemon::with(&[OWN_KEY]).await);
    }
    for joiner in &members[1..] {
        add_invited(&members[0], joiner).await;
    }
    all_see(&members.iter().collect::<Vec<_>>(), 3).await;
    let own = std::fs::read_to_string(members[0].path("data/cluster.key")).expect("its own key");
    for member in &mut members {
        member.put("keys", &own);
        let file = quoted(&member.path("keys"));
        member.set("[cluster]", "keys-file", &file);
    }
    under_load(&members, async || {
        for member in &members {
            member.put("kapacitor.conf", &member.text());
            member.handle().reload().await;
        }
        for keys in [own.clone() + &file_of(&[2]), file_of(&[2]) + &own, file_of(&[2])] {
            for member in &members {
                let before = metric(member, CHANGES).await;
                member.put("keys", &keys);
                until("the keys are read", async || {
                    same(&metric(member, CHANGES).await, &(before + 1))
                })
                .await;
            }
        }
    })
    .await;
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
        let packets = front.heard().packets.len() - before;
        if packets >= 5 { Ok(()) } else { Err(packets.to_string()) }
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
        let _ = connection.read_to_end(&mut Vec::new()).await;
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
    let mut refusals = 0;
    for member in &stopped {
        for port in ["gossip", "rpc"] {
            refusals += metric(member, &refused(port, "removed")).await;
        }
    }
    assert!(refusals > 0, "its packets or calls were refused and counted");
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
