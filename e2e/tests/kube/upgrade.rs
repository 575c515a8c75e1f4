//! An upgrade of the CRDs, the operator and the members from the previous release, with alerts
//! flowing. `UPGRADE_FROM` is the directory that `e2e/install/previous_release.sh` prints.

use std::path::{Path, PathBuf};

use e2e::until;
use serde_json::json;

use crate::alert_stream::AlertStream;
use crate::cluster::{BEST_EFFORT, Cluster, subscribing};
use crate::cluster_wide_operator::maintenance::{await_roll, uids};
use crate::kubectl::helm;
use crate::namespace::{Namespace, must};
use crate::operator::SYSTEM;

/// Installs or upgrades the operator and its CRDs, from the chart below `root`.
fn install(root: &Path, tag: &str) {
    let chart = root.join("charts/kapacitor-operator");
    let images = format!(
        "image.repository=localhost/kapacitor-operator,image.tag={tag},\
         memberImage.repository=localhost/kapacitord,memberImage.tag={tag}"
    );
    let upgrade = ["upgrade", "--install", "kapacitor-operator", &chart.to_string_lossy()];
    must(helm(&[&upgrade[..], &["-n", SYSTEM, "--set", &images, "--wait"]].concat()));
}

#[test]
fn no_alert_is_lost_or_repeated_and_all_data_is_kept() {
    let previous = PathBuf::from(std::env::var_os("UPGRADE_FROM").expect("UPGRADE_FROM is set"));
    install(&previous, "previous");
    let namespace = Namespace::new("upgrade");
    let influx = namespace.influxdb();
    influx.query("CREATE DATABASE smoke");
    let cluster = Cluster::apply(&namespace, &subscribing(4, BEST_EFFORT, ""));
    cluster.await_sync(4);
    // This leaves a claim that the previous operator may not have marked as handed over.
    cluster.patch(&json!({"replicas": 3, "storage": {"whenScaled": "Retain"}}));
    cluster.await_sync(3);

    let alerts = AlertStream::define(&cluster, influx);
    must(namespace.apply(
        "{apiVersion: kapacitor.dev/v1alpha1, kind: KapacitorTask, metadata: {name: logged}, \
         spec: {script: 'stream|from()|window().period(1m).every(1m)', dbrps: [{db: smoke}]}}",
    ));
    cluster.await_task("logged", 3);
    must(cluster.exec(0, &["kapacitor", "silence", "add", "-task", "logged", "-for", "5h"]));
    let ids = (cluster.cluster_id(3), cluster.member_ids(3));
    let pods = uids(&cluster);

    let duplicates = alerts.loses_no_alert_in(|| {
        install(&e2e::program::root(), "e2e");
        await_roll(&cluster, &pods);
        cluster.await_sync(3);
    });
    assert_eq!(duplicates, 0);
    assert_eq!(cluster.resource()["status"]["image"], "localhost/kapacitord:e2e");
    assert_eq!((cluster.cluster_id(3), cluster.member_ids(3)), ids);
    cluster.await_subscriptions(&influx, 3);
    cluster.await_claims(4);
    let silences = must(cluster.exec(2, &["kapacitor", "silence", "list"]));
    assert!(silences.contains("logged"), "{silences}");
    until("the rule runs on all members", || {
        let members = namespace.get("kt", "logged")["status"]["members"].clone();
        if members == "3/3" { Ok(()) } else { Err(members) }
    });

    // The new CRD is in effect, and the new operator can scale the cluster that it took over.
    assert_eq!(cluster.resource()["spec"]["antiAffinity"], "Preferred");
    cluster.scale(2);
    cluster.await_sync(2);
}
