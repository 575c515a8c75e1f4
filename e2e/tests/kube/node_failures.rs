//! Nodes come and go, while InfluxDB keeps sending points that each raise an alert.

use std::collections::BTreeSet;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use e2e::{Influx, Receiver, holds, until};
use serde_json::json;

use crate::cluster::{Cluster, node, subscribing};
use crate::kubectl::kubectl;
use crate::namespace::{Namespace, must};
use crate::node::Node;

/// The first member of a topic sends its alerts. With this many, each member sends some.
const TOPICS: usize = 20;
const WRITE_INTERVAL: Duration = Duration::from_millis(500);

/// Three members on three nodes. InfluxDB and the operator are on the first node.
struct Site {
    namespace: Namespace,
    influx: Influx,
    receiver: Receiver,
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
        cluster.await_subscriptions(&influx, 3);
        let receiver = Receiver::start_on(node());
        // Each alert node has a topic of its own.
        let branch = |topic| {
            format!(
                "stream|from().measurement('m{topic}').groupBy('host')\
                 |alert().crit(lambda: TRUE).post('{}')\n",
                receiver.url("/")
            )
        };
        let script: String = (0..TOPICS).map(branch).collect();
        let dbrps = json!([{"db": "smoke", "rp": "autogen"}]);
        cluster
            .define(0, &json!({"id": "t", "status": "enabled", "script": script, "dbrps": dbrps}));
        cluster.await_task("t", 3);
        Self { namespace, influx, receiver, victim, bystander }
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

    /// Writes points before, during and after `trouble`, and checks that no alert is lost or false.
    /// Returns the number of duplicates.
    fn loses_no_alert_in(&self, trouble: impl FnOnce()) -> usize {
        let (stop, stopped) = mpsc::channel::<()>();
        let influx = self.influx;
        let writer = thread::spawn(move || {
            let mut ids = BTreeSet::new();
            while stopped.recv_timeout(WRITE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let host = ids.len() / TOPICS;
                let lines = (0..TOPICS).map(|topic| format!("m{topic},host={host} v=1\n"));
                influx.write("smoke", &lines.collect::<String>());
                ids.extend((0..TOPICS).map(|topic| format!("m{topic}:host={host}")));
            }
            ids
        });
        self.await_alerts();
        trouble();
        self.await_alerts();
        drop(stop);
        let expected = writer.join().expect("InfluxDB accepts all writes");
        until("exactly the expected alerts have arrived", || {
            let arrived = self.receiver.alerts().into_iter().map(|alert| alert.id).collect();
            let wrong: Vec<_> = expected.symmetric_difference(&arrived).take(50).collect();
            if wrong.is_empty() { Ok(()) } else { Err(format!("{wrong:?}")) }
        });
        // A duplicate would come after `delayPerMember`.
        self.receiver.settled(Duration::from_secs(12)).len() - expected.len()
    }

    /// Waits until a further alert of each topic has arrived.
    fn await_alerts(&self) {
        let before = self.receiver.count();
        until("alerts of all topics arrive", || {
            let alerts = self.receiver.alerts();
            let topics = alerts[before..].iter().map(|alert| alert.id.split(':').next());
            let topics = topics.collect::<BTreeSet<_>>().len();
            if topics == TOPICS { Ok(()) } else { Err(topics) }
        });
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
    let duplicates = site.loses_no_alert_in(|| {
        must(drain(&site.victim, "2m"));
        site.await_alerts();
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
    let duplicates = site.loses_no_alert_in(|| {
        site.victim.cut();
        await_ready(&site.victim, "Unknown");
        cluster.await_message("Ready", "False", &format!("on node {}", site.victim.name));
        site.await_alerts();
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
    let duplicates = site.loses_no_alert_in(|| {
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
