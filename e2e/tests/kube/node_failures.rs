//! Nodes come and go, while InfluxDB keeps sending points that each raise an alert.

use std::collections::BTreeSet;
use std::time::Duration;

use e2e::{Influx, holds, until};

use crate::alert_stream::{AlertStream, TOPICS};
use crate::cluster::{Cluster, subscribing};
use crate::kubectl::kubectl;
use crate::namespace::{Namespace, must};
use crate::node::Node;

/// Three members on three nodes. InfluxDB and the operator are on the first node.
struct Site {
    namespace: Namespace,
    influx: Influx,
    alerts: AlertStream,
    /// The node that the test disturbs.
    victim: Node,
    bystander: Node,
}

impl Site {
    /// Kubernetes evicts pods whose node has been unreachable for `toleration_seconds`.
    fn start(test: &str, toleration_seconds: u32) -> Self {
        let namespace = Namespace::new(test);
        let victim = Node::add();
        let bystander = Node::add();
        let influx = namespace.influxdb();
        influx.query("CREATE DATABASE smoke");
        let template = format!(
            "podTemplate: {{metadata: {{labels: {{test: {test}}}}}, spec: {{\
               tolerations: [{}, {}, {{key: node.kubernetes.io/unreachable, operator: Exists, \
                 effect: NoExecute, tolerationSeconds: {toleration_seconds}}}], \
               topologySpreadConstraints: [{{maxSkew: 1, topologyKey: kubernetes.io/hostname, \
                 whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor, \
                 labelSelector: {{matchLabels: {{test: {test}}}}}}}]}}}}",
            victim.toleration(),
            bystander.toleration(),
        );
        let cluster = Cluster::apply(&namespace, &subscribing(3, "{deadline: 2m}", &template));
        cluster.await_sync(3);
        let alerts = AlertStream::define(&cluster, influx);
        Self { namespace, influx, alerts, victim, bystander }
    }

    fn cluster(&self) -> Cluster<'_> {
        Cluster { namespace: &self.namespace, name: "demo" }
    }

    /// The ordinal of the member on the victim.
    fn affected(&self) -> usize {
        let is_there = |ordinal: &usize| {
            let pod = self.namespace.get("pod", &self.cluster().pod(*ordinal));
            pod["spec"]["nodeName"] == self.victim.name
        };
        (0..3).find(is_there).expect("each node has a member")
    }

    /// Succeeds if exactly the present members have subscriptions, by their IDs.
    fn check_subscriptions(&self) -> Result<(), String> {
        let ids = self.cluster().member_ids(3).into_values();
        let expected: BTreeSet<String> = ids.map(|id| format!("kapacitor-{id}")).collect();
        let found = self.influx.subscriptions("").into_keys().map(|(_, name)| name).collect();
        if expected == found { Ok(()) } else { Err(format!("{found:?}, not {expected:?}")) }
    }
}

fn drain(node: &Node, timeout: &str) -> Result<String, String> {
    kubectl(&["drain", &node.name, "--delete-emptydir-data", "--timeout", timeout])
}

fn await_ready(node: &Node, status: &str) {
    let condition = format!("--for=condition=Ready={status}");
    must(kubectl(&["wait", "node", &node.name, &condition, "--timeout=3m"]));
}

#[test]
fn a_drain_stops_one_member_at_a_time_and_repeats_no_alert() {
    let site = Site::start("drain", 300);
    let cluster = site.cluster();
    let ids = cluster.member_ids(3);
    let duplicates = site.alerts.loses_no_alert_in(|| {
        must(drain(&site.victim, "2m"));
        site.alerts.await_alerts();
        // The volume is local, so the member waits for its node.
        let refusal = drain(&site.bystander, "3s").expect_err("a member is down");
        assert!(refusal.contains("disruption budget"), "{refusal}");
        must(kubectl(&["uncordon", &site.victim.name]));
        must(drain(&site.bystander, "2m"));
        must(kubectl(&["uncordon", &site.bystander.name]));
        cluster.await_sync(3);
    });
    assert_eq!(duplicates, 0);
    assert_eq!(cluster.member_ids(3), ids);
}

#[test]
fn a_member_whose_node_was_cut_off_returns() {
    let site = Site::start("cut", 300);
    let cluster = site.cluster();
    let ids = cluster.member_ids(3);
    let duplicates = site.alerts.loses_no_alert_in(|| {
        site.victim.cut();
        await_ready(&site.victim, "Unknown");
        cluster.await_message("Ready", "False", &format!("on node {}", site.victim.name));
        site.alerts.await_alerts();
        site.victim.heal();
        cluster.await_sync(3);
    });
    assert!(duplicates <= TOPICS, "only alerts in flight may come twice, not {duplicates}");
    assert_eq!(cluster.member_ids(3), ids);
    must(site.check_subscriptions());
}

#[test]
fn a_member_on_a_lost_node_is_replaced_as_the_status_says() {
    let site = Site::start("lost", 1);
    let cluster = site.cluster();
    let ordinal = site.affected();
    let old = &cluster.member_ids(3)[&ordinal];
    let pod = cluster.pod(ordinal);
    let command =
        format!("-n {} annotate pod {pod} kapacitor.dev/replace=true", site.namespace.name);
    let duplicates = site.alerts.loses_no_alert_in(|| {
        site.victim.cut();
        cluster.await_message("Stalled", "True", &format!("`kubectl {command}`"));
        must(kubectl(&command.split(' ').collect::<Vec<_>>()));
        cluster.await_other_id(ordinal, old);
        cluster.await_sync(3);
        until("the new member has subscribed", || site.check_subscriptions());

        // Against expectation, the node returns with the old member still running.
        site.victim.heal();
        holds(Duration::from_secs(30), "the subscriptions stay", || site.check_subscriptions());
        await_ready(&site.victim, "True");
        cluster.await_sync(3);
    });
    assert!(duplicates <= TOPICS, "only alerts in flight may come twice, not {duplicates}");
}

#[test]
fn a_lost_node_does_not_delay_deletion_beyond_its_deadline() {
    let site = Site::start("delete", 300);
    site.victim.cut();
    site.namespace.kubectl(&["delete", "kc", "demo", "--timeout=2m"]);
    assert_eq!(site.influx.subscriptions(""), [].into());
    let events = site.namespace.events();
    let warning = events.iter().find(|(_, reason, _)| reason == "PodLeftBehind");
    let (_, _, note) = warning.expect("an event names the pod");
    assert!(note.contains(&format!("`kubectl delete node {}`", site.victim.name)), "{note}");
    must(kubectl(&["delete", "node", &site.victim.name]));
    site.cluster().await_pods(0);
}
