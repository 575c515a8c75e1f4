//! One `helm install` gives a cluster that watches its Kubernetes.
//!
//! A program that only waits stands in for Telegraf. The test replays what a real one has sent.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{SystemTime, UNIX_EPOCH};

use e2e::{Receiver, http, until};

use crate::cluster::{Cluster, node, text};
use crate::kubectl::{helm, kubectl};
use crate::namespace::{Namespace, must};

/// The recorded points, shifted so that the last one is from now.
fn sample() -> String {
    let path = e2e::program::root().join("library/samples/kubernetes.lp");
    let lines = std::fs::read_to_string(path).expect("readable");
    let points = lines.lines().filter(|line| !line.starts_with('#')).map(|line| {
        let (point, time) = line.rsplit_once(' ').expect("a time");
        (point, time.parse::<u128>().expect("nanoseconds"))
    });
    let points: Vec<_> = points.collect();
    let last = points.iter().map(|(_, time)| *time).max().expect("a point");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970").as_nanos();
    let shifted = points.iter().map(|(point, time)| format!("{point} {}", time + now - last));
    shifted.collect::<Vec<_>>().join("\n")
}

#[test]
fn one_command_installs_members_telegraf_the_library_and_a_handler() {
    let namespace = Namespace::new("watch");
    let receiver = Receiver::start_on(node());
    let url = format!("--from-literal=url={}", receiver.url("/"));
    namespace.kubectl(&["create", "secret", "generic", "receiver", &url]);
    let chart = e2e::program::root().join("charts/kapacitor").to_string_lossy().into_owned();
    let values = format!("{chart}/watch-kubernetes.yaml");
    let changes = "persistence.size=64Mi,telegraf.image=localhost/telegraf:e2e,telegraf.nodes.enabled=true,\
                   telegraf.nodes.tolerations=null";
    let install = ["install", "demo", &chart, "-n", &namespace.name, "-f", &values];
    must(helm(&[&install[..], &["--set", changes, "--wait", "--timeout", "4m"]].concat()));
    let cluster = Cluster { namespace: &namespace, name: "demo" };
    cluster.await_sync(3);

    for (account, request, is_allowed) in [
        ("demo-telegraf", "list pods", true),
        ("demo-telegraf", "list jobs.batch", true),
        ("demo-telegraf", "list secrets", false),
        ("demo-telegraf", "get pods --subresource=log", false),
        ("demo-telegraf-nodes", "get nodes --subresource=stats", true),
        ("demo-telegraf-nodes", "get nodes --subresource=proxy", false),
        ("demo-telegraf-nodes", "list pods", false),
    ] {
        let question = format!(
            "auth can-i {request} -A --as system:serviceaccount:{}:{account}",
            namespace.name
        );
        let answer = kubectl(&question.split(' ').collect::<Vec<_>>());
        assert_eq!(answer.is_ok(), is_allowed, "{question}");
    }

    let doctor = || cluster.exec(0, &["kapacitorctl", "doctor"]);
    let await_doctor = |words: &str| {
        until(words, || {
            doctor().and_then(|said| if said.contains(words) { Ok(()) } else { Err(said) })
        });
    };
    await_doctor("no task has received a point");

    let address = text(&namespace.get("service", "demo")["spec"]["clusterIP"]);
    let service = SocketAddr::new(address.parse().expect("an address"), 9092);
    let path = "/cluster/write?db=kubernetes&rp=autogen";
    let login = format!("Token {}", must(cluster.write_token()));
    let answer =
        http::request(service, "POST", path, &[("Authorization", &login)], sample().as_bytes());
    must(answer.expect("the Service answers").success());

    let expected = [
        "Deployment shop/web has no available pods",
        "StatefulSet shop/db has no ready pods",
        "DaemonSet shop/agent is available on 0 of 1 nodes",
        "Job shop/migrate has failed: BackoffLimitExceeded",
        "PersistentVolumeClaim shop/archive is Lost",
        "Node node3 is not ready",
    ];
    let messages = until("Slack has a message about each fault", || {
        let bodies = receiver.received().into_iter();
        let all: String =
            bodies.map(|request| String::from_utf8_lossy(&request.body).into_owned()).collect();
        let missing: BTreeSet<_> = expected.iter().filter(|text| !all.contains(**text)).collect();
        if missing.is_empty() { Ok(all) } else { Err(format!("{missing:?} in {all}")) }
    });
    for healthy in ["shop/cart", "shop/cache", "shop/logs", "shop/unused", "node2"] {
        assert!(!messages.contains(healthy), "{healthy} in {messages}");
    }

    // Its ClusterRoles would outlive the namespace.
    must(helm(&["uninstall", "demo", "-n", &namespace.name]));
}
