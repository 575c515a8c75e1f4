//! The metrics at `/metrics`. Those about resources are computed from their status at each scrape.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt as _;
use parking_lot::Mutex;
use prometheus::core::Collector;
use prometheus::{
    HistogramOpts, HistogramVec, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry,
    TextEncoder,
};

use crate::crd::KapacitorCluster;
use crate::decoded::Decoded;

/// Buckets for the duration of a reconcile, in seconds.
const BUCKETS: [f64; 8] = [0.01, 0.05, 0.1, 0.5, 1.0, 5.0, 10.0, 60.0];

/// The condition `Ready` of a task, template or handler.
pub struct DefinitionReadiness {
    pub kind: String,
    pub namespace: String,
    pub name: String,
    pub reason: String,
    pub is_ready: bool,
}

/// The metrics of the process.
pub struct Metrics {
    registry: Registry,
    reconciliations: IntCounterVec,
    reconcile_seconds: HistogramVec,
    definitions: Mutex<Vec<DefinitionReadiness>>,
    pub watch_failures: IntCounterVec,
    pub leader: IntGauge,
    pub crd_missing: IntGauge,
    pub subscriptions_dropped: IntCounter,
    pub subscriptions_orphaned: IntCounter,
}

impl Default for Metrics {
    fn default() -> Self {
        let registry = Registry::new();
        let gauge = |opts| register(&registry, IntGauge::with_opts(opts));
        let counter = |name, help| register(&registry, IntCounter::with_opts(opts(name, help)));
        let build = opts("build_info", "Always 1, labelled with the operator's version.");
        gauge(build.const_label("version", env!("CARGO_PKG_VERSION"))).set(1);
        let crd_missing = opts(
            "crd_missing",
            "1 if the CRD is missing or cannot be listed in a watched namespace.",
        );
        let reconciliations = opts(
            "reconciliations_total",
            "Total number of reconciliations, by outcome (ok or error).",
        );
        let duration = opts("reconcile_duration_seconds", "Reconciliation duration in seconds.");
        let duration = HistogramOpts::from(duration).buckets(BUCKETS.to_vec());
        let watch_failures = opts(
            "watch_failures_total",
            "Total number of failed attempts to list or watch objects.",
        );
        let watch_failures =
            register(&registry, IntCounterVec::new(watch_failures, &["controller"]));
        // The series start at 0, so that `increase` sees the first failure.
        for controller in ["kapacitorcluster", "definitions"] {
            watch_failures.with_label_values(&[controller]).reset();
        }
        Self {
            watch_failures,
            reconciliations: register(
                &registry,
                IntCounterVec::new(reconciliations, &["controller", "outcome"]),
            ),
            reconcile_seconds: register(&registry, HistogramVec::new(duration, &["controller"])),
            leader: gauge(opts("leader", "1 if this replica is the leader.")),
            crd_missing: gauge(crd_missing.const_label("crd", "kapacitorclusters.kapacitor.dev")),
            subscriptions_dropped: counter(
                "subscriptions_dropped_total",
                "Total number of InfluxDB subscriptions dropped by the operator.",
            ),
            subscriptions_orphaned: counter(
                "subscriptions_orphaned_total",
                "Total number of members whose subscriptions were left behind when their cluster \
                 was deleted.",
            ),
            definitions: Mutex::default(),
            registry,
        }
    }
}

impl Metrics {
    /// Counts a reconcile of a controller.
    pub fn reconciled(&self, controller: &str, failed: bool, duration: Duration) {
        // Both series start at 0, so that `increase` sees the first error.
        for (outcome, happened) in [("ok", !failed), ("error", failed)] {
            self.reconciliations.with_label_values(&[controller, outcome]).inc_by(happened.into());
        }
        self.reconcile_seconds.with_label_values(&[controller]).observe(duration.as_secs_f64());
    }

    /// Replaces the list of all tasks, templates and handlers.
    pub fn set_definitions(&self, definitions: Vec<DefinitionReadiness>) {
        *self.definitions.lock() = definitions;
    }

    /// Renders all metrics in the text format of Prometheus.
    pub fn render(&self, clusters: &[Arc<Decoded<KapacitorCluster>>]) -> String {
        let definitions = definition_metrics(&self.definitions.lock());
        let families = [&self.registry, &cluster_metrics(clusters), &definitions]
            .map(Registry::gather)
            .concat();
        TextEncoder::new().encode_to_string(&families).expect("gathered families are valid")
    }
}

fn cluster_metrics(clusters: &[Arc<Decoded<KapacitorCluster>>]) -> Registry {
    let registry = Registry::new();
    let gauges = |name, help, label| {
        register(&registry, IntGaugeVec::new(opts(name, help), &["namespace", "cluster", label]))
    };
    let members = gauges("members", "Number of cluster members, by state.", "state");
    let conditions =
        gauges("cluster_condition", "1 if a condition is True, 0 if it is False.", "type");
    let managed = opts("managed_clusters", "Number of clusters managed by the operator.");
    register(&registry, IntGauge::with_opts(managed)).set(clusters.len() as i64);
    for cluster in clusters {
        let Some(status) = &cluster.object.status else { continue };
        let namespace = cluster.namespace().unwrap_or_default();
        let name = cluster.name_any();
        for member in &status.members {
            members.with_label_values(&[&namespace, &name, &member.state.to_string()]).inc();
        }
        for condition in status.conditions.iter().filter(|condition| condition.status != "Unknown")
        {
            let gauge = conditions.with_label_values(&[&namespace, &name, &condition.type_]);
            gauge.set((condition.status == "True").into());
        }
    }
    registry
}

fn definition_metrics(definitions: &[DefinitionReadiness]) -> Registry {
    let registry = Registry::new();
    let ready = opts(
        "definition_ready",
        "1 if a task, template or handler is Ready and has no failing deliveries, 0 otherwise.",
    );
    let ready =
        register(&registry, IntGaugeVec::new(ready, &["kind", "namespace", "name", "reason"]));
    for DefinitionReadiness { kind, namespace, name, reason, is_ready } in definitions {
        ready.with_label_values(&[kind, namespace, name, reason]).set((*is_ready).into());
    }
    registry
}

fn opts(name: &str, help: &str) -> Opts {
    Opts::new(name, help).namespace("kapacitor_operator")
}

fn register<C: Collector + Clone + 'static>(
    registry: &Registry,
    metric: prometheus::Result<C>,
) -> C {
    let metric = metric.expect("names and labels are constants");
    registry.register(Box::new(metric.clone())).expect("each name is registered once");
    metric
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const PAGE_HEAD: &str = "# Operator metrics

<!-- Generated from operator/src/metrics.rs; `make generated` rewrites it. -->

The operator exposes these Prometheus metrics at `/metrics` on port 8080. Its Helm chart includes
[alerting rules](alerts.md#operator-alerts) that use them.

| Metric | Type | Labels | Description |
|---|---|---|---|
";

    /// Metrics in which every family has a series, and their text.
    fn sample() -> (Metrics, String) {
        let condition = |type_: &str, status: &str| {
            json!({"type": type_, "status": status, "reason": "r", "message": "",
                "lastTransitionTime": "2026-01-01T00:00:00Z"})
        };
        let cluster = json!({"metadata": {"name": "demo", "namespace": "ns"}, "spec": {}, "status": {
            "members": [{"name": "demo-0", "memberID": "x", "state": "InSync"}],
            "conditions": [condition("Ready", "False"), condition("ProblemFree", "Unknown")],
        }});
        let metrics = Metrics::default();
        metrics.reconciled("c", false, Duration::ZERO);
        let [kind, namespace, name, reason] =
            ["KapacitorTask", "ns", "cpu", "Failing"].map(String::from);
        metrics.set_definitions(vec![DefinitionReadiness {
            kind,
            namespace,
            name,
            reason,
            is_ready: false,
        }]);
        let text = metrics.render(&[Arc::new(serde_json::from_value(cluster).expect("valid"))]);
        (metrics, text)
    }

    /// The row of a family: its text begins with its name and help, its type, and a series.
    fn render_row(family: &str) -> String {
        let lines: Vec<&str> = family.lines().collect();
        let (name, help) = lines[0].split_once(' ').expect("a help text");
        let (_, kind) = lines[1].rsplit_once(' ').expect("a type");
        let pairs = lines[2].split(['{', ',']).filter_map(|pair| pair.split_once('='));
        let labels: Vec<&str> = pairs.map(|pair| pair.0).filter(|label| *label != "le").collect();
        format!("| `{name}` | {kind} | {} | {help} |\n", labels.join(", "))
    }

    #[test]
    fn generated_list_of_metrics_is_fresh() {
        let (_, text) = sample();
        let mut rows: Vec<String> = text.split("# HELP ").skip(1).map(render_row).collect();
        rows.sort();
        let page = format!("{PAGE_HEAD}{}", rows.concat());
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operator-metrics.md");
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(path, &page).expect("written");
        }
        let committed = std::fs::read_to_string(path).unwrap_or_default();
        assert!(committed == page, "docs/operator-metrics.md is out of date: run `make generated`");
    }

    #[test]
    fn resources_are_reported_from_their_status() {
        let (metrics, text) = sample();
        for line in [
            r#"members{cluster="demo",namespace="ns",state="InSync"} 1"#,
            r#"cluster_condition{cluster="demo",namespace="ns",type="Ready"} 0"#,
            r#"reconciliations_total{controller="c",outcome="error"} 0"#,
            r#"definition_ready{kind="KapacitorTask",name="cpu",namespace="ns",reason="Failing"} 0"#,
            r#"watch_failures_total{controller="definitions"} 0"#,
            "managed_clusters 1",
            "subscriptions_orphaned_total 0",
        ] {
            assert!(text.contains(&format!("kapacitor_operator_{line}\n")), "{line} in\n{text}");
        }
        assert!(!text.contains("ProblemFree"), "{text}");
        assert!(!metrics.render(&[]).contains("demo"));
    }
}
