//! A task, template or handler that does not work has a condition, an event and a metric that say
//! so.

use std::net::SocketAddr;

use e2e::{http, until};
use serde_json::{Value as Json, json};

use crate::cluster::{Cluster, text};
use crate::kubectl::list;
use crate::namespace::{Namespace, must};
use crate::operator::SYSTEM;

const HOT: &str = r#"{dbrps: [{db: smoke}], script: "stream|from()|alert().crit(lambda: \"v\" > 9).topic('hot')"}"#;
const TYPO: &str = r#"{dbrps: [{db: smoke}], script: "stream|from()|where(lambda: \"w\" > 9)"}"#;
const CLOSED: &str =
    "{topic: hot, kind: tcp, match: [level=CRITICAL], options: {address: '127.0.0.1:1'}}";
const FILE: &str =
    "{topic: hot, kind: log, match: 'level() == CRITICAL', options: {path: /tmp/alerts.log}}";

fn apply(namespace: &Namespace, kind: &str, name: &str, spec: &str) {
    must(namespace.apply(&format!(
        "{{apiVersion: kapacitor.dev/v1alpha1, kind: {kind}, metadata: {{name: {name}}}, spec: {spec}}}"
    )));
}

/// Waits until the current generation has this reason, and returns the resource.
fn await_reason(namespace: &Namespace, kind: &str, name: &str, reason: &str) -> Json {
    until(&format!("{name} is {reason}"), || {
        let resource = namespace.get(kind, name);
        let status = &resource["status"];
        let is_current = status["observedGeneration"] == resource["metadata"]["generation"];
        let has_reason = status["conditions"][0]["reason"] == reason;
        if is_current && has_reason { Ok(resource) } else { Err(status.to_string()) }
    })
}

fn true_conditions(resource: &Json) -> Vec<String> {
    let conditions = resource["status"]["conditions"].as_array().into_iter().flatten();
    conditions
        .filter(|condition| condition["status"] == "True")
        .map(|condition| text(&condition["type"]))
        .collect()
}

/// The metrics of all operators.
fn metrics() -> String {
    let pods = list(&["-n", SYSTEM, "pods", "-l", "app.kubernetes.io/name=kapacitor-operator"]);
    let scrape = |pod: &Json| {
        let to = SocketAddr::new(pod["status"]["podIP"].as_str()?.parse().ok()?, 8080);
        Some(http::request(to, "GET", "/metrics", &[], b"").ok()?.text())
    };
    pods.iter().filter_map(scrape).collect()
}

#[test]
fn a_rule_that_does_not_work_is_loud_until_it_is_corrected() {
    let namespace = Namespace::new("rules");
    let cluster = Cluster::apply(
        &namespace,
        "{replicas: 2, storage: {size: 64Mi}, cluster: {taskMembers: 1}}",
    );
    cluster.await_sync(2);
    let broken = [
        ("KapacitorTask", "typo", TYPO, "Failing"),
        ("KapacitorHandler", "slack", "{topic: other, kind: slack}", "NotConfigured"),
        ("KapacitorHandler", "closed", CLOSED, "CannotDeliver"),
    ];
    apply(&namespace, "KapacitorTask", "hot", HOT);
    for (kind, name, spec, _) in broken {
        apply(&namespace, kind, name, spec);
    }
    for (kind, name) in [("kt", "hot"), ("kt", "typo"), ("kh", "closed")] {
        await_reason(&namespace, kind, name, "InSync");
    }
    assert_eq!(namespace.get("kt", "hot")["status"]["members"], "1/1");
    assert!(namespace.kubectl(&["get", "kapacitor", "-o", "name"]).contains("kapacitorcluster."));
    for ordinal in 0..2 {
        must(cluster.write(ordinal, "m v=10\nm,host=a v=10\nm,host=b v=10"));
    }

    for (kind, name, _, reason) in broken {
        let resource = await_reason(&namespace, kind, name, reason);
        let expected = match reason {
            "CannotDeliver" => &["Accepted", "Ready", "DeliveryFailing"][..],
            _ => &["Accepted", "Stalled"],
        };
        assert_eq!(true_conditions(&resource), expected, "{name}");
        let series = format!(
            "definition_ready{{kind=\"{kind}\",name=\"{name}\",namespace=\"{}\",reason=\"{reason}\"}} 0",
            namespace.name
        );
        until(&series, || metrics().contains(&series).then_some(()).ok_or("it is missing"));
        until(&format!("{name} has one event"), || {
            let events = namespace
                .events()
                .into_iter()
                .filter(|(object, ..)| *object == format!("{kind}/{name}"));
            let reasons: Vec<_> = events.map(|(_, reason, _)| reason).collect();
            if reasons == [reason] { Ok(()) } else { Err(format!("{reasons:?}")) }
        });
    }

    for (kind, name, _, _) in broken {
        apply(&namespace, kind, name, if kind == "KapacitorTask" { HOT } else { FILE });
        let resource = await_reason(&namespace, kind, name, "InSync");
        assert_eq!(true_conditions(&resource), ["Accepted", "Ready"], "{name}");
        let events = namespace
            .events()
            .into_iter()
            .filter(|(object, ..)| *object == format!("{kind}/{name}"));
        assert_eq!(events.count(), 1, "the old fault of {name} is not blamed on its correction");
    }

    // The members refuse the first edit, and the operator holds back the others.
    let wrong_var =
        r#"{dbrps: [{db: smoke}], vars: {crit: high}, script: "var crit = 9\nstream|from()"}"#;
    for (spec, paused, reason) in [
        (wrong_var, false, "InvalidSpec"),
        ("{dbrps: [{db: smoke}], template: missing}", false, "MissingDependency"),
        (TYPO, true, "Pending"),
    ] {
        cluster.patch(&json!({"paused": paused}));
        cluster.await_condition("Ready", if paused { "Unknown" } else { "True" }, "");
        apply(&namespace, "KapacitorTask", "hot", spec);
        let status = &await_reason(&namespace, "kt", "hot", reason)["status"];
        let has_counts = status["members"] == "1/1" && status["firing"] == 1;
        assert!(has_counts, "the first version still runs and fires: {status}");
    }
}

#[test]
fn one_command_installs_the_library_and_its_rules_are_ready() {
    let namespace = Namespace::new("library");
    let cluster = Cluster::apply(&namespace, "{replicas: 2, storage: {size: 64Mi}}");
    cluster.await_sync(2);
    let library = e2e::program::root().join("library");
    namespace.kubectl(&["apply", "-f", &library.join("kubernetes.yaml").to_string_lossy()]);
    let rules = namespace.names("kt");
    assert_eq!(rules.len(), std::fs::read_dir(library.join("tasks")).expect("readable").count());
    for rule in rules {
        let is_enabled = namespace.get("kt", &rule)["spec"]["enabled"] == true;
        let reason = if is_enabled { "InSync" } else { "Disabled" };
        let resource = await_reason(&namespace, "kt", &rule, reason);
        assert_eq!(true_conditions(&resource), ["Accepted", "Ready"], "{rule}");
    }
}
