//! Adding a member to a cluster requires its key or its invitation code. Other callers get nothing
//! from it.

use std::os::unix::fs::PermissionsExt as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gossip::Key;
use model::{BootGeneration, ClusterId, MemberId};
use rpc::{Header, Refusal, Reply, Request};
use serde_json::Value as Json;

use crate::cluster::{add, add_invited, all_see, invite, remove};
use crate::daemon::{ALERT, Daemon, KEY, WITH_KEY, alerts_in, free_address, metric, quoted};
use crate::http_client::{call, rpc_client};
use crate::influxdb::Influx;
use crate::wait::{at_least, same, until};

/// Events that wait on a member.
const PENDING: &str = "kapacitor_alert_pending";

/// The header of a caller that is not a member.
fn header() -> Header {
    let from = MemberId::from_uuid(uuid::Uuid::nil());
    let cluster = ClusterId::from_uuid(uuid::Uuid::nil());
    Header { from, boot: BootGeneration(1), cluster, to: None }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_of_a_later_release_gets_a_refusal_and_not_an_http_error() {
    let member = Daemon::with(&[WITH_KEY]).await;
    let url = format!("https://{}/rpc/v1/later", member.rpc());
    let response = rpc_client(Some(KEY)).post(url).send().await.expect("a response");
    assert_eq!(response.status(), 200);
    assert_eq!(response.headers()["content-type"], "application/vnd.kapacitor.rpc");
    let body = response.bytes().await.expect("the whole response");
    let refusal = Refusal::Unsupported("no such call: /rpc/v1/later".into());
    assert_eq!(rpc::decode_answer(rpc::Call::Hello, &body), Ok(Err(refusal)));
}

#[tokio::test(flavor = "multi_thread")]
async fn adding_a_member_needs_its_key_or_its_code() {
    let stranger = Daemon::start().await;
    let mut loaded = Daemon::prepare();
    loaded.put("load/tasks/t.tick", &format!("dbrp \"telegraf\".\"autogen\"\n{ALERT}"));
    let dir = quoted(&loaded.path("load"));
    loaded.set("[load]", "enabled", "true");
    loaded.set("[load]", "dir", &dir);
    loaded.run().await;
    let invited = Daemon::start().await;
    invite(&invited).await;
    for (what, member) in [
        ("it is new", Daemon::start().await),
        ("all that it has is from files", loaded),
        ("it waits for another one", invited),
        ("it has keys in its configuration", Daemon::with(&[WITH_KEY]).await),
    ] {
        // Both directions: an outsider adds a member, or an outsider responds at the address being
        // added.
        for (adder, joiner) in [(&stranger, &member), (&member, &stranger)] {
            let answer = add(adder, &joiner.rpc().to_string()).await;
            assert_eq!(answer.status, 400, "{what}: {}", answer.text());
            let remedy = if what.contains("configuration") && adder.rpc() == member.rpc() {
                "set the same [cluster] keys-file on it"
            } else {
                "run `kapacitorctl member invite` on it"
            };
            assert!(answer.error().contains(remedy), "{what}: {}", answer.error());
            assert_eq!(joiner.get("/cluster").await["state"], "uninitialized", "{what}");
        }
        for key in [None, Some([1; 32])] {
            let said = call(&rpc_client(key), member.rpc(), &header(), &Request::Hello).await;
            assert_eq!(said, None, "{what}: it does not say who it is");
        }
        let refused = "kapacitor_refused_total{port=\"rpc\",reason=\"certificate\"}";
        until("all are counted", async || at_least(metric(&member, refused).await, 4)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_permits_a_single_call() {
    let members = [Daemon::start().await, Daemon::start().await, Daemon::start().await];
    let [mine, theirs, joiner] = &members;
    let client = async || {
        let invitation: Json = serde_json::from_str(&invite(joiner).await).expect("JSON");
        let code = STANDARD.decode(invitation["code"].as_str().expect("a code")).expect("base64");
        rpc_client(Some(code.try_into().expect("32 bytes")))
    };
    let old = client().await;
    let new = client().await;
    let take_key = Request::TakeKey(Key::new(KEY));
    for (client, request, expected) in [
        (&old, &take_key, None),
        (&new, &Request::Hello, Some(Err(Refusal::Unauthenticated))),
        (&new, &Request::AddMe("a:1".into()), Some(Err(Refusal::Unauthenticated))),
        (&new, &take_key, Some(Ok(Reply::Ok))),
        (&new, &take_key, Some(Err(Refusal::Unauthenticated))),
    ] {
        let answer = call(client, joiner.rpc(), &header(), request).await;
        assert_eq!(answer, expected, "{:?}", request.call());
    }

    joiner.define("t", ALERT).await;
    let request = invite(joiner).await;
    for (what, by, request, status) in [
        (
            "another code",
            theirs,
            &invite(mine).await.replace(&mine.rpc().to_string(), &joiner.rpc().to_string()),
            400,
        ),
        ("the code", mine, &request, 204),
        ("the same command again", mine, &request, 204),
        ("the same code for another cluster", theirs, &request, 400),
    ] {
        let answer = by.ask("POST", "/cluster/members", request).await;
        assert_eq!(answer.status, status, "{what}: {}", answer.text());
    }
    // The first member had an invitation too, but now accepts only its own cluster.
    all_see(&[mine, joiner], 2).await;
    let answer = joiner.ask("POST", "/cluster/invitation", "").await;
    assert_eq!(answer.status, 409, "it is in a cluster: {}", answer.text());
}

#[tokio::test(flavor = "multi_thread")]
async fn each_cluster_has_a_unique_key_from_the_start() {
    let key = |member: &Daemon| {
        let file = member.path("data/cluster.key");
        let mode = std::fs::metadata(&file).expect("made").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        std::fs::read_to_string(file).expect("a key")
    };
    let mut members = [Daemon::start().await, Daemon::start().await];
    let first = [key(&members[0]), key(&members[1])];
    assert_ne!(first[0], first[1]);
    members[0].restart().await;
    assert_eq!(key(&members[0]), first[0]);
    add_invited(&members[0], &members[1]).await;
    all_see(&[&members[0], &members[1]], 2).await;
    until("it has taken the key", async || same(&key(&members[1]), &first[0])).await;
    members[1].restart().await;
    all_see(&[&members[0], &members[1]], 2).await;
    let id = members[1].handle().member().to_string();
    assert_eq!(remove(&members[0], &id).await.status, 204);
    until("the removed one has another key", async || {
        let now = key(&members[1]);
        if first.contains(&now) { Err(now) } else { Ok(()) }
    })
    .await;
    assert_eq!(key(&members[0]), first[0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_come_back_with_each_others_addresses_find_each_other() {
    let mut members = [Daemon::prepare(), Daemon::prepare()];
    let mut ports = [(); 2].map(|()| (free_address(), free_address()));
    for round in ["first", "second"] {
        for (member, (gossip, rpc)) in members.iter_mut().zip(ports) {
            member.set("[rpc]", "bind-address", &format!("'{rpc}'"));
            member.set("[cluster]", "bind-address", &format!("'{gossip}'"));
            member.run().await;
        }
        if round == "first" {
            add_invited(&members[0], &members[1]).await;
        }
        all_see(&[&members[0], &members[1]], 2).await;
        for member in &mut members {
            member.stop().await;
        }
        ports.reverse();
    }
}

/// Free addresses for the RPC ports of members.
fn free(n: usize) -> Vec<String> {
    (0..n).map(|_| free_address().to_string()).collect()
}

/// A member with this RPC address and these seeds that does not run yet.
fn with_seeds(rpc: &str, seeds: &[String]) -> Daemon {
    let mut member = Daemon::prepare();
    member.set("[rpc]", "bind-address", &format!("{rpc:?}"));
    member.set(WITH_KEY.0, WITH_KEY.1, WITH_KEY.2);
    member.set("[cluster]", "seeds", &format!("{seeds:?}"));
    member
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_with_seeds_takes_no_part_before_it_is_in_the_cluster() {
    let influx = Influx::default();
    let subscribes = || {
        let statements = influx.statements.lock().expect("no panic");
        statements.iter().any(|statement| statement.contains("CREATE+SUBSCRIPTION"))
    };
    let rpc = free(2);
    let mut first = with_seeds(&rpc[0], &rpc);
    let mut second = with_seeds(&rpc[1], &rpc);
    second.set("[[influxdb]]", "enabled", "true");
    second.set("[[influxdb]]", "urls", &format!("[{:?}]", influx.start().await));
    second.run().await;
    let file = second.path("alerts");
    second.define("t", ALERT).await;
    second.define_log_handler("cpu", "h", &file).await;
    second.write("cpu,host=a value=99 1").await;
    until("it has an alert", async || same(&metric(&second, PENDING).await, &1)).await;
    let ready = second.ask("GET", "/ready", "").await;
    assert_eq!(ready.status, 503);
    assert!(ready.text().contains("waiting to join a cluster"), "{}", ready.text());
    assert_eq!((alerts_in(&file), subscribes()), (Vec::new(), false));

    first.run().await;
    all_see(&[&first, &second], 2).await;
    until("it subscribes", async || same(&subscribes(), &true)).await;
    second.write("cpu,host=b value=99 2").await;
    until("both alerts are sent, once", async || {
        let mut alerts = alerts_in(&file);
        alerts.sort();
        same(&alerts, &["a", "b"].map(|host| (host.to_owned(), "CRITICAL".to_owned())).to_vec())
    })
    .await;
    assert_eq!(second.ask("GET", "/ready", "").await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn members_with_the_same_seeds_form_one_cluster_by_themselves() {
    let ports = free(3);
    let with_seeds = |rpc: &str| with_seeds(rpc, &ports[..2]);
    // The first seed makes the cluster, so it starts last.
    let mut members: Vec<Daemon> = ports.iter().rev().map(|rpc| with_seeds(rpc)).collect();
    for member in &mut members {
        member.run().await;
    }
    all_see(&members.iter().collect::<Vec<_>>(), 3).await;
    // Two have lost their disks, the first seed among them.
    for (n, port) in [(2, 0), (0, 2)] {
        members[n].stop().await;
        members[n] = with_seeds(&ports[port]);
    }
    for n in [2, 0] {
        members[n].run().await;
    }
    for n in [2, 0] {
        until("it is back in the cluster", async || {
            let seen = members[n].get("/cluster").await;
            same(&seen["cluster-id"], &members[1].get("/cluster").await["cluster-id"])
        })
        .await;
    }
}
