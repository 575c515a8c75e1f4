//! The chart of a cluster: Helm writes the resource, changes it, tests it, and takes it away.

use std::collections::BTreeSet;

use e2e::until;
use serde_json::json;

use super::logins::users;
use super::maintenance::{await_roll, uids};
use super::subscriptions::await_subscriptions;
use super::tls::certificate;
use super::volumes::{CLASS, growing_class, requested};
use crate::cluster::{Cluster, text};
use crate::kubectl::helm_with;
use crate::namespace::{Namespace, must};

/// Runs `helm` in a namespace; it must succeed.
fn helm(namespace: &Namespace, arguments: &[&str], input: &str) {
    must(helm_with(&[arguments, &["-n", &namespace.name]].concat(), input));
}

/// Installs or upgrades the release `demo` with these values.
pub(super) fn upgrade<'a>(namespace: &'a Namespace, values: &str) -> Cluster<'a> {
    let chart = e2e::program::root().join("charts/kapacitor");
    helm(namespace, &["upgrade", "--install", "demo", &chart.to_string_lossy(), "-f", "-"], values);
    Cluster { namespace, name: "demo" }
}

/// Values of a small cluster.
fn values(replicas: usize) -> String {
    format!(
        "replicas: {replicas}
influxdb: {{urls: ['http://influxdb:8086']}}
persistence: {{size: 64Mi}}
load:
  templates:
    threshold.tick: |
      var level float
      stream|from().measurement('cpu')|alert().crit(lambda: \"usage\" > level).topic('cpu')
  tasks:
    cpu.yaml: |
      {{template-id: threshold, dbrps: ['smoke.autogen'], vars: {{level: {{type: float, value: 90}}}}}}
  handlers:
    pager.yaml: |
      {{topic: cpu, id: pager, kind: post, options: {{url: 'http://pager/'}}}}
"
    )
}

#[test]
fn the_chart_installs_upgrades_tests_and_removes_a_cluster() {
    let namespace = Namespace::new("chart");
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    influx.query(
        "CREATE SUBSCRIPTION \"kapacitor-foreign\" ON \"smoke\".\"autogen\" DESTINATIONS ALL \
         'http://elsewhere.example:9092'",
    );
    let cluster = upgrade(&namespace, &values(2));
    cluster.await_sync(2);
    helm(&namespace, &["test", "demo", "--timeout", "60s"], "");
    upgrade(&namespace, &values(3));
    cluster.await_sync(3);
    until("what the values say is on every member", || {
        (0..3).try_for_each(|ordinal| {
            let get =
                |path| Ok::<_, String>(cluster.http(ordinal, "GET", path, "")?.success()?.json());
            let task = get("/tasks/cpu")?;
            get("/alerts/topics/cpu/handlers/pager")?;
            let runs = (text(&task["template-id"]), text(&task["status"]));
            if runs == ("threshold".into(), "enabled".into()) {
                Ok(())
            } else {
                Err(task.to_string())
            }
        })
    });
    await_subscriptions(&cluster, &influx, 3);
    certificate(&namespace);
    users(&namespace, &["ann"]);
    let login = ["--from-literal=username=ann", "--from-literal=password=sesame"];
    namespace.kubectl(&[&["create", "secret", "generic", "login"][..], &login].concat());
    let tls = format!("{}tls: {{api: {{secretName: api}}}}\n", values(3));
    let http = "http: {authEnabled: true, usersSecretRef: {name: people}}\nloginSecret: login\n";
    for values in [tls.clone(), format!("{tls}{http}")] {
        let before = uids(&cluster);
        upgrade(&namespace, &values);
        await_roll(&cluster, &before);
        cluster.await_condition("Ready", "True", "InSync");
        helm(&namespace, &["test", "demo", "--timeout", "60s"], "");
    }
    helm(&namespace, &["uninstall", "demo"], "");
    until("the resource goes with its chart", || {
        if cluster.resource().is_null() { Ok(()) } else { Err(cluster.condition("Ready").1) }
    });
    await_subscriptions(&cluster, &influx, 0);
}

#[test]
fn an_upgrade_keeps_what_kubectl_scale_has_set() {
    let namespace = Namespace::new("chart-scale");
    let members_after_upgrade = |replicas: &str| {
        let cluster = upgrade(&namespace, &format!("{{stopped: true, replicas: {replicas}}}"));
        cluster.resource()["spec"]["replicas"].clone()
    };
    for (value, expect) in [("null", 3), ("0", 0), ("2", 2)] {
        assert_eq!(members_after_upgrade(value), expect);
    }
    Cluster { namespace: &namespace, name: "demo" }.scale(5);
    for value in ["2", "2", "null"] {
        assert_eq!(members_after_upgrade(value), 5, "replicas: {value}");
    }
}

#[test]
fn a_rollback_keeps_volumes_that_have_grown() {
    let namespace = Namespace::new("chart-rollback");
    growing_class();
    let values =
        |size| format!("{{replicas: 1, persistence: {{size: {size}, storageClass: {CLASS}}}}}");
    let cluster = upgrade(&namespace, &values("64Mi"));
    cluster.await_sync(1);
    let pods = uids(&cluster);
    upgrade(&namespace, &values("96Mi"));
    cluster.await_message("Ready", "False", "expanding volume claim");
    // What a storage driver would do.
    let grown = json!({"status": {"capacity": {"storage": "96Mi"}}}).to_string();
    namespace.kubectl(&["patch", "pvc", "data-demo-0", "--subresource=status", "-p", &grown]);
    cluster.await_sync(1);

    helm(&namespace, &["rollback", "demo", "1"], "");
    cluster.await_sync(1);
    assert_eq!(cluster.resource()["spec"]["storage"]["size"], "64Mi");
    assert_eq!(requested(&cluster), BTreeSet::from(["96Mi".to_owned()]));
    assert_eq!(uids(&cluster), pods);
}

#[test]
fn helm_test_runs_the_image_that_the_operator_chose() {
    let namespace = Namespace::new("chart-test");
    // Any user can run a member, as on OpenShift.
    let values = "{replicas: 1, persistence: {size: 64Mi}, \
                  podSecurityContext: {runAsUser: 1000680000, runAsGroup: 0, fsGroup: 1000680000}}";
    upgrade(&namespace, values).await_sync(1);
    helm(&namespace, &["test", "demo", "--timeout", "60s"], "");
}
