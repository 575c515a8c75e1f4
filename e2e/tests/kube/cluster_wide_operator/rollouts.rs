//! A bad InfluxDB setting stops at the first pod, and a stall is explained.

use std::collections::BTreeSet;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use e2e::{Influx, Receiver, holds, http, until};
use serde_json::json;

use super::tls::sign;
use crate::cluster::{Cluster, hot, node, text};
use crate::namespace::{Namespace, must};
use crate::volume::Volume;

const ADMIN: &str = "&u=root&p=root";

/// A cluster that polls an InfluxDB as the user `reader`, and posts its alerts to a receiver.
struct Polling<'a> {
    cluster: Cluster<'a>,
    influx: Influx,
    receiver: Receiver,
}

impl<'a> Polling<'a> {
    fn start(namespace: &'a Namespace, members: usize, more: &str) -> Self {
        namespace.influxdb();
        let enable = ["set", "env", "deployment/influxdb", "INFLUXDB_HTTP_AUTH_ENABLED=true"];
        namespace.kubectl(&enable);
        namespace.kubectl(&["rollout", "status", "deployment/influxdb", "--timeout=120s"]);
        let influx = namespace.influxdb();
        influx.query("CREATE USER root WITH PASSWORD 'root' WITH ALL PRIVILEGES");
        influx.query_as(ADMIN, "CREATE DATABASE smoke");
        influx.query_as(ADMIN, "CREATE USER reader WITH PASSWORD 'right'");
        influx.query_as(ADMIN, "GRANT READ ON smoke TO reader");

        set_password(namespace, "right");
        let spec = format!(
            "{{replicas: {members}, storage: {{size: 64Mi}}, alert: {{delayPerMember: 2s}}, \
             influxdb: [{{name: main, urls: ['http://influxdb:8086'], \
             credentialsSecretRef: {{name: login}}}}], {more}}}"
        );
        let cluster = Cluster::apply(namespace, &spec);
        cluster.await_sync(members);
        let receiver = Receiver::start_on(node());
        cluster.define_handler(0, &receiver.url("/"));
        Self { cluster, influx, receiver }
    }

    fn overheat(&self, host: &str) {
        self.write(&format!("m,host={host} v=10"));
    }

    fn write(&self, line: &str) {
        let path = format!("/write?db=smoke{ADMIN}");
        until("InfluxDB accepts the point", || {
            let answer = http::request(self.influx.http(), "POST", &path, &[], line.as_bytes());
            answer.map_err(|error| error.to_string())?.success()
        });
    }

    /// Waits until exactly these hosts have alerted.
    fn await_alerts(&self, hosts: &[&str]) {
        let expected: BTreeSet<_> = hosts.iter().map(|host| format!("{host} CRITICAL")).collect();
        until(&format!("{hosts:?} have alerted"), || {
            let alerts = self.receiver.alerts().into_iter();
            let seen: BTreeSet<_> =
                alerts.map(|alert| format!("{} {}", alert.id, alert.level)).collect();
            if seen == expected { Ok(()) } else { Err(format!("{seen:?}")) }
        });
    }
}

fn pod_uid(cluster: Cluster<'_>, ordinal: usize) -> String {
    text(&cluster.namespace.get("pod", &cluster.pod(ordinal))["metadata"]["uid"])
}

fn await_hold_at(cluster: Cluster<'_>, pod: &str) {
    let message = format!("{pod} can't use the new settings for InfluxDB main");
    cluster.await_message("Ready", "False", &message);
}

fn assert_first_pod_stays(cluster: Cluster<'_>, uid: &str) {
    // Without the hold, it would restart once the canary has been ready for 10 seconds.
    holds(Duration::from_secs(18), "the first pod keeps running", || {
        if pod_uid(cluster, 0) == uid { Ok(()) } else { Err("it was replaced") }
    });
}

fn set_password(namespace: &Namespace, password: &str) {
    set_login(namespace, "reader", password);
}

fn set_login(namespace: &Namespace, user: &str, password: &str) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"},
        "stringData": {"influxdb-user": user, "influxdb-password": password}});
    must(namespace.apply(&secret.to_string()));
}

#[test]
fn a_wrong_password_stops_at_the_first_pod_until_it_is_reverted() {
    let namespace = Namespace::new("canary");
    let polling = Polling::start(&namespace, 2, "");
    let cluster = polling.cluster;
    polling.cluster.define_hot(2);
    polling.overheat("before");
    polling.await_alerts(&["before"]);
    let first = pod_uid(polling.cluster, 0);

    set_password(&namespace, "typo");
    await_hold_at(polling.cluster, "demo-1");
    cluster.await_message("Ready", "False", "authorization failed");
    cluster.await_event("WaitingForInfluxDB");
    polling.overheat("held");
    polling.await_alerts(&["before", "held"]);

    cluster.scale(3);
    await_hold_at(polling.cluster, "demo-2");
    assert_first_pod_stays(cluster, &first);

    // This pod returns with the old template, but reads the wrong password. No member can poll now.
    namespace.kubectl(&["delete", "pod", "demo-0"]);
    until("the first member is back", || cluster.view(0));
    polling.overheat("blind");
    set_password(&namespace, "right");
    cluster.await_sync(3);
    cluster.await_condition("ProblemFree", "True", "");
    polling.overheat("after");
    polling.await_alerts(&["before", "held", "blind", "after"]);
}

#[test]
fn a_wrong_password_causes_no_false_or_lost_alert_with_tasks_on_one_member() {
    hold_with_spread_tasks(1);
}

#[test]
fn a_wrong_password_causes_no_false_or_lost_alert_with_tasks_on_two_members() {
    hold_with_spread_tasks(2);
}

fn hold_with_spread_tasks(task_members: usize) {
    let namespace = Namespace::new("spread-canary");
    let spec = format!("cluster: {{taskMembers: {task_members}}}");
    let polling = Polling::start(&namespace, 3, &spec);
    let ids = ["t0", "t1", "t2", "t3", "t4", "t5", "t6", "t7"];
    let expect_alerts = |hosts: &[&str]| {
        let alerts = hosts.iter().flat_map(|host| ids.map(|id| format!("{id}-{host}")));
        let alerts: Vec<String> = alerts.collect();
        polling.await_alerts(&alerts.iter().map(String::as_str).collect::<Vec<_>>());
    };
    std::thread::scope(|scope| {
        // The healthy host reports until this sender is dropped.
        let (_running, stopped) = mpsc::channel::<()>();
        let polling = &polling;
        scope.spawn(move || {
            while stopped.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
                polling.write("m,host=healthy v=1");
            }
        });
        for id in ids {
            let script = format!(
                "var points = stream|from().measurement('m')\n\
                 points|groupBy('host')|alert().id('{id}-{{{{ index .Tags \"host\" }}}}')\
                 .crit(lambda: \"v\" > 9).topic('hot')\n\
                 points|deadman(0.0, 10s).id('{id}-silent').stateChangesOnly().topic('hot')"
            );
            let mut task = hot();
            task["id"] = json!(id);
            task["script"] = json!(script);
            polling.cluster.define(0, &task);
        }
        until("the tasks run", || {
            polling.overheat("before");
            let count = polling.receiver.settled(Duration::from_secs(1)).len();
            if count > 0 { Ok(()) } else { Err("no alert") }
        });
        polling.overheat("before");
        expect_alerts(&["before"]);

        set_password(&namespace, "typo");
        await_hold_at(polling.cluster, "demo-2");
        polling.overheat("switched");
        // This task starts on the failing member long after its polls began to fail.
        let mut late = hot();
        late["id"] = json!("late");
        late["script"] = json!("stream|from()|deadman(0.0, 10s).id('late-silent').topic('hot')");
        polling.cluster.define(0, &late);
        holds(Duration::from_secs(45), "no deadman reports the host or InfluxDB", || {
            let mut ids = polling.receiver.alerts().into_iter().map(|alert| alert.id);
            ids.find(|id| id.ends_with("silent") || id.starts_with("InfluxDB:")).map_or(Ok(()), Err)
        });
        polling.overheat("held");
        expect_alerts(&["before", "switched", "held"]);

        set_password(&namespace, "right");
        polling.cluster.await_sync(3);
        polling.overheat("after");
        expect_alerts(&["before", "switched", "held", "after"]);
    });
}

#[test]
fn a_revoked_password_can_be_replaced() {
    let namespace = Namespace::new("revoked");
    let polling = Polling::start(&namespace, 2, "");
    polling.cluster.define_hot(2);
    polling.overheat("before");
    polling.await_alerts(&["before"]);
    let first = pod_uid(polling.cluster, 0);

    polling.influx.query_as(ADMIN, "SET PASSWORD FOR reader = 'next'");
    polling.overheat("revoked");
    set_password(&namespace, "next");
    until("the last pod is replaced", || {
        if pod_uid(polling.cluster, 0) == first { Err("it still runs") } else { Ok(()) }
    });
    polling.cluster.await_sync(2);
    polling.await_alerts(&["before", "revoked"]);
}

#[test]
fn a_revoked_password_is_replaced_although_a_member_is_down() {
    let namespace = Namespace::new("revoked-down");
    let polling = Polling::start(&namespace, 2, "");
    polling.cluster.define_hot(2);
    polling.overheat("before");
    polling.await_alerts(&["before"]);
    Volume::of(&polling.cluster, 0).hide();
    namespace.kubectl(&["delete", "pod", "demo-0"]);

    polling.influx.query_as(ADMIN, "SET PASSWORD FOR reader = 'next'");
    polling.cluster.await_message("ProblemFree", "False", "authorization failed");
    set_password(&namespace, "next");
    polling.overheat("revoked");
    polling.await_alerts(&["before", "revoked"]);
}

#[test]
fn a_login_that_cannot_read_stops_at_the_first_pod_until_it_may() {
    let namespace = Namespace::new("no-read");
    let polling = Polling::start(&namespace, 2, "");
    let cluster = polling.cluster;
    cluster.define_hot(2);
    // Neither login can read this database, which must not hold the rollout.
    let mut pushed = hot();
    pushed["id"] = json!("pushed");
    pushed["dbrps"][0]["db"] = json!("pushed");
    cluster.define(0, &pushed);
    polling.overheat("before");
    polling.await_alerts(&["before"]);
    let first = pod_uid(cluster, 0);

    polling.influx.query_as(ADMIN, "CREATE USER newcomer WITH PASSWORD 'right'");
    set_login(&namespace, "newcomer", "right");
    await_hold_at(cluster, "demo-1");
    cluster.await_message("Ready", "False", "can't read database smoke");
    polling.overheat("held");
    polling.await_alerts(&["before", "held"]);
    assert_first_pod_stays(cluster, &first);

    polling.influx.query_as(ADMIN, "GRANT READ ON smoke TO newcomer");
    cluster.await_sync(2);
    assert_ne!(pod_uid(cluster, 0), first);
    polling.overheat("after");
    polling.await_alerts(&["before", "held", "after"]);
}

#[test]
fn a_single_member_with_a_wrong_password_is_not_ready() {
    let namespace = Namespace::new("lone-canary");
    let polling = Polling::start(&namespace, 1, "");
    set_password(&namespace, "typo");
    await_hold_at(polling.cluster, "demo-0");

    // Stopping and starting the cluster doesn't prove that the password works.
    polling.cluster.scale(0);
    polling.cluster.await_stopped();
    polling.cluster.scale(1);
    await_hold_at(polling.cluster, "demo-0");
    set_password(&namespace, "right");
    polling.cluster.await_sync(1);
}

#[test]
fn a_wrong_ca_stops_at_the_first_pod_until_it_is_reverted() {
    let namespace = Namespace::new("ca-canary");
    for secret in ["right", "wrong"] {
        sign(&namespace, secret, ["influxdb"]);
    }
    serve_https(&namespace, "right");
    let trust = |source: &str| {
        let ca = &namespace.get("secret", source)["data"]["ca.crt"];
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ca"},
            "data": {"ca.crt": ca}});
        must(namespace.apply(&secret.to_string()));
    };
    trust("right");
    let spec = "{replicas: 2, storage: {size: 64Mi}, influxdb: [{name: main, \
                urls: ['https://influxdb:8086'], tls: {caSecretRef: {name: ca}}}]}";
    let cluster = Cluster::apply(&namespace, spec);
    cluster.await_sync(2);
    let first = pod_uid(cluster, 0);

    trust("wrong");
    await_hold_at(cluster, "demo-1");
    cluster.await_message("Ready", "False", "certificate");
    assert_first_pod_stays(cluster, &first);
    trust("right");
    cluster.await_sync(2);
}

/// Starts an InfluxDB that serves the certificate in this Secret.
fn serve_https(namespace: &Namespace, secret: &str) {
    namespace.influxdb();
    let patch = json!({"spec": {"template": {"spec": {
        "containers": [{
            "name": "influxd",
            "env": [
                {"name": "INFLUXDB_HTTP_HTTPS_ENABLED", "value": "true"},
                {"name": "INFLUXDB_HTTP_HTTPS_CERTIFICATE", "value": "/tls/tls.crt"},
                {"name": "INFLUXDB_HTTP_HTTPS_PRIVATE_KEY", "value": "/tls/tls.key"},
            ],
            "readinessProbe": {"httpGet": {"scheme": "HTTPS"}},
            "volumeMounts": [{"name": "tls", "mountPath": "/tls"}],
        }],
        "volumes": [{"name": "tls", "secret": {"secretName": secret}}],
    }}}});
    namespace.kubectl(&["patch", "deployment", "influxdb", "-p", &patch.to_string()]);
    namespace.kubectl(&["rollout", "status", "deployment/influxdb", "--timeout=120s"]);
}

#[test]
fn a_policy_that_rejects_the_pods_is_quoted() {
    let quota = Namespace::new("quota");
    quota.kubectl(&["create", "quota", "team", "--hard=limits.memory=4Gi"]);
    until("the quota is in force", || {
        let status = quota.get("quota", "team")["status"].clone();
        if status["hard"].is_object() { Ok(()) } else { Err(status) }
    });
    let limit_range = Namespace::new("limit-range");
    let limits = json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "team"},
        "spec": {"limits": [{"type": "Container", "max": {"memory": "1Gi"}}]}});
    must(limit_range.apply(&limits.to_string()));
    // Every namespace of a test enforces the level `restricted`.
    let pod_security = Namespace::new("pod-security");

    // The namespace, the rejected part of the spec, and the error. A stall is explained only after
    // a minute, so the cases run side by side.
    let cases = [
        (&quota, "", "must specify limits.memory"),
        (&limit_range, "resources: {limits: {memory: 2Gi}}", "maximum memory usage per Container"),
        (
            &pod_security,
            "podTemplate: {spec: {containers: [{name: kapacitord, \
             securityContext: {allowPrivilegeEscalation: true}}]}}",
            "violates PodSecurity",
        ),
    ];
    let stalled = cases.map(|(namespace, rejected, error)| {
        let spec = format!("{{replicas: 1, storage: {{size: 64Mi}}, {rejected}}}");
        (Cluster::apply(namespace, &spec), error)
    });
    for (cluster, error) in stalled {
        cluster.await_message("Stalled", "True", error);
        cluster.await_event("PodStuck");
        cluster.patch(&json!({"resources": {"limits": {"memory": "512Mi"}}, "podTemplate": null}));
        cluster.await_sync(1);
    }
}
