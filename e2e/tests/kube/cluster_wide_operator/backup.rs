//! A backup leaves a pod through a pipe, and brings back a cluster whose volumes are all gone.
//! The job in `examples/backup.yaml` does both while a member is down.

use std::fs;
use std::path::Path;
use std::process::Command;

use e2e::{Receiver, until};
use serde_json::{Value as Json, json};

use super::logins::users;
use crate::cluster::{Cluster, node, text};
use crate::namespace::{Namespace, must};

const SPEC: &str = "{replicas: 2, storage: {size: 64Mi, whenDeleted: Delete}}";

/// `kubectl exec` of `kapacitor COMMAND -` in the first member.
fn piped(cluster: &Cluster<'_>, command: &str) -> Command {
    let mut kubectl = Command::new("kubectl");
    kubectl.args(["-n", &cluster.namespace.name, "exec", "-i", &cluster.pod(0)]);
    kubectl.args(["--", "kapacitor", command, "-"]);
    kubectl
}

fn succeed(command: &mut Command) -> String {
    let output = command.output().expect("kubectl runs");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// The script of the example's job, to be run on this host with the rights of its service account.
fn example_job(namespace: &Namespace, volume: &Path) -> Command {
    let mut job = Command::new("timeout");
    job.arg(e2e::DEADLINE.as_secs().to_string());
    for document in include_str!("../../../../examples/backup.yaml").split("\n---\n") {
        let object: Json = serde_yaml::from_str(document).expect("YAML");
        match &*text(&object["kind"]) {
            "CronJob" => {
                let pod = &object["spec"]["jobTemplate"]["spec"]["template"]["spec"];
                let command = pod["containers"][0]["command"].as_array().expect("a command");
                job.args(command.iter().map(text));
            }
            "PersistentVolumeClaim" => {}
            _ => drop(must(namespace.apply(document))),
        }
    }
    let config = namespace.kubectl(&["config", "view", "--minify", "--flatten", "-o", "json"]);
    let mut config: Json = serde_json::from_str(&config).expect("JSON");
    config["contexts"][0]["context"]["namespace"] = json!(namespace.name);
    config["users"][0]["user"] =
        json!({"token": namespace.kubectl(&["create", "token", "demo-backup"])});
    let file = volume.join("kubeconfig");
    fs::write(&file, config.to_string()).expect("written");
    job.env("KUBECONFIG", file).current_dir(volume);
    job
}

/// Runs the job while the first of two members is down, and returns its output.
fn succeed_without_first_member(cluster: &Cluster<'_>, job: &mut Command) -> String {
    cluster.patch(&json!({"paused": true}));
    cluster.await_condition("Ready", "Unknown", "Paused");
    let pod = cluster.pod(0);
    cluster.namespace.kubectl(&["set", "image", "pod", &pod, "kapacitord=127.0.0.1:1/absent"]);
    until("the first member is down", || cluster.view(0).err().ok_or("it responds"));
    let said = succeed(job);
    assert!(said.starts_with("trying demo-0\ntrying demo-1\n"), "{said}");
    cluster.namespace.kubectl(&["delete", "pod", &pod]);
    cluster.patch(&json!({"paused": false}));
    cluster.await_sync(2);
    said
}

#[test]
fn a_backup_restores_a_cluster_that_has_lost_all_volumes() {
    let namespace = Namespace::new("backup");
    let receiver = Receiver::start_on(node());
    let cluster = Cluster::apply(&namespace, SPEC);
    cluster.await_sync(2);
    cluster.define_hot(2);
    cluster.define_handler(0, &receiver.url("/alerts"));
    let silence =
        json!({"tags": {"host": "quiet"}, "end": "2100-01-01T00:00:00Z", "comment": "disks"});
    let template = json!({"id": "any", "script": "stream|from()"});
    for (path, body) in [("/silences", silence), ("/templates", template)] {
        must(must(cluster.http(0, "POST", path, &body.to_string())).success());
    }
    until("the second member has the last definition", || {
        cluster.exec(1, &["kapacitor", "show-template", "any"])
    });
    let volume = tempfile::tempdir().expect("a folder");
    let mut job = example_job(&namespace, volume.path());
    let listed = succeed_without_first_member(&cluster, &mut job);
    let file = listed.split_whitespace().find(|word| word.contains(".redb")).expect("a backup");
    let old_id = cluster.cluster_id(2);

    cluster.delete();
    cluster.await_claims(0);
    assert_eq!(job.output().expect("it runs").status.code(), Some(1), "there is no member");
    let cluster = Cluster::apply(&namespace, SPEC);
    cluster.await_sync(2);
    assert_ne!(cluster.cluster_id(2), old_id);
    let said = succeed_without_first_member(&cluster, job.env("RESTORE", file));
    assert!(said.ends_with("4 added, 0 kept\n"), "{said}");

    cluster.await_task("hot", 2);
    for ordinal in 0..2 {
        must(cluster.exec(ordinal, &["kapacitor", "show-template", "any"]));
        must(cluster.write(ordinal, "m,host=quiet v=10 1000000000\nm,host=loud v=10 2000000000"));
    }
    let received = receiver.wait_for(1);
    let ids: Vec<_> = received.iter().map(|alert| &*alert.id).collect();
    assert_eq!(ids, ["loud"], "the other alert is silenced");
}

#[test]
fn the_tools_in_a_pod_need_no_login() {
    let namespace = Namespace::new("tools");
    users(&namespace, &["ann"]);
    let http = "{authEnabled: true, usersSecretRef: {name: people}}";
    let cluster = Cluster::apply(
        &namespace,
        &format!("{{replicas: 2, storage: {{size: 64Mi}}, http: {http}}}"),
    );
    cluster.wait_ready();
    assert!(succeed(&mut piped(&cluster, "backup")).starts_with("redb"));
    let said =
        until("the doctor finds no problem", || cluster.exec(0, &["kapacitorctl", "doctor"]));
    assert!(said.starts_with("2 of 2 members responded"), "{said}");
}
