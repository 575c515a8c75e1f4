//! The chart's example values give a cluster that takes the place of an Alertmanager.

use std::net::SocketAddr;

use e2e::{Receiver, http, until};
use serde_json::json;

use crate::cluster::{Cluster, node, text};
use crate::kubectl::helm;
use crate::namespace::{Namespace, must};

#[test]
fn alerts_that_are_sent_to_the_service_are_inhibited_and_delivered() {
    let namespace = Namespace::new("receive");
    let receiver = Receiver::start_on(node());
    let url = format!("--from-literal=url={}", receiver.url("/"));
    namespace.kubectl(&["create", "secret", "generic", "receiver", &url]);
    let chart = e2e::program::root().join("charts/kapacitor").to_string_lossy().into_owned();
    let values = format!("{chart}/replace-alertmanager.yaml");
    let changes = "persistence.size=64Mi,replicas=2,handler.notify.wait=3s";
    let install = ["install", "demo", &chart, "-n", &namespace.name, "-f", &values];
    must(helm(&[&install[..], &["--set", changes, "--wait", "--timeout", "4m"]].concat()));
    let cluster = Cluster { namespace: &namespace, name: "demo" };
    cluster.await_sync(2);
    namespace.kubectl(&["wait", "--for=condition=Ready", "--timeout=2m", "kinh,kh", "--all"]);

    let address = text(&namespace.get("service", "demo")["spec"]["clusterIP"]);
    let service = SocketAddr::new(address.parse().expect("an address"), 9092);
    let login = format!("Bearer {}", must(cluster.write_token()));
    let alert = |name: &str, severity: &str| json!({"labels": {"alertname": name, "severity": severity, "namespace": "shop"}});
    let alerts =
        [alert("InfoInhibitor", "none"), alert("Noise", "info"), alert("Down", "critical")];
    let body = json!(alerts).to_string();
    let headers = [("Authorization", &*login)];
    let answer = http::request(service, "POST", "/api/v2/alerts", &headers, body.as_bytes());
    must(answer.expect("it responds").success());

    let sent = until("the receiver gets the critical alert", || {
        let mut sent = String::new();
        receiver.each(|message| sent.push_str(&message.to_string()));
        if sent.contains("Down") { Ok(sent) } else { Err(sent) }
    });
    assert!(!sent.contains("Noise"), "{sent}");
    let inhibited = must(cluster.exec(0, &["kapacitor", "list", "alerts", "-state", "inhibited"]));
    assert!(inhibited.contains("Noise"), "{inhibited}");

    namespace.kubectl(&["delete", "kinh", "demo-info"]);
    until("the rule is deleted", || {
        let rules = cluster.exec(1, &["kapacitor", "list", "inhibitions"])?;
        if rules.contains("demo-warning") && !rules.contains("demo-info") {
            Ok(())
        } else {
            Err(rules)
        }
    });
}
