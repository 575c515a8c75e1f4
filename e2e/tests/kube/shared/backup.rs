//! A backup leaves a pod through a pipe, and brings back a cluster whose volumes are all gone.

use std::fs::File;
use std::process::Command;

use e2e::{Receiver, until};
use serde_json::json;

use super::logins::users;
use crate::cluster::{Cluster, LONG, SOON, node};
use crate::space::{Space, must};

const SPEC: &str = "{replicas: 2, storage: {size: 64Mi, whenDeleted: Delete}}";

/// `kubectl exec` of `kapacitor COMMAND -` in the first member.
fn piped(cluster: &Cluster<'_>, command: &str) -> Command {
    let mut kubectl = Command::new("kubectl");
    kubectl.args(["-n", &cluster.space.name, "exec", "-i", &cluster.pod(0)]);
    kubectl.args(["--", "kapacitor", command, "-"]);
    kubectl
}

fn succeed(command: &mut Command) -> String {
    let output = command.output().expect("kubectl runs");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn a_backup_restores_a_cluster_that_has_lost_all_volumes() {
    let Some(space) = Space::new("backup") else { return };
    let receiver = Receiver::start_on(node());
    let cluster = Cluster::apply(&space, SPEC);
    cluster.await_sync(2, SOON);
    cluster.define_hot(2);
    cluster.define_handler(0, &receiver.url("/alerts"));
    let silence =
        json!({"tags": {"host": "quiet"}, "end": "2100-01-01T00:00:00Z", "comment": "disks"});
    let template = json!({"id": "any", "script": "stream|from()"});
    for (path, body) in [("/silences", silence), ("/templates", template)] {
        must(must(cluster.http(0, "POST", path, &body.to_string())).success());
    }
    let file = tempfile::NamedTempFile::new().expect("a file");
    succeed(piped(&cluster, "backup").stdout(File::create(&file).expect("writable")));
    let old_id = cluster.cluster_id(2);

    cluster.delete(LONG);
    cluster.await_claims(0);
    let cluster = Cluster::apply(&space, SPEC);
    cluster.await_sync(2, SOON);
    assert_ne!(cluster.cluster_id(2), old_id);
    let said = succeed(piped(&cluster, "restore").stdin(File::open(&file).expect("readable")));
    assert!(said.ends_with("4 added, 0 kept\n"), "{said}");

    cluster.await_task("hot", 2);
    for ordinal in 0..2 {
        must(cluster.exec(ordinal, &["kapacitor", "show-template", "any"]));
        must(cluster.write(ordinal, "m,host=quiet v=10 1000000000\nm,host=loud v=10 2000000000"));
    }
    let received = receiver.wait_for(1, SOON);
    let ids: Vec<_> = received.iter().map(|alert| &*alert.id).collect();
    assert_eq!(ids, ["loud"], "the other alert is silenced");
}

#[test]
fn the_tools_in_a_pod_need_no_login() {
    let Some(space) = Space::new("tools") else { return };
    users(&space, &["ann"]);
    let http = "{authEnabled: true, usersSecretRef: {name: people}}";
    let cluster =
        Cluster::apply(&space, &format!("{{replicas: 2, storage: {{size: 64Mi}}, http: {http}}}"));
    cluster.wait_ready();
    assert!(succeed(&mut piped(&cluster, "backup")).starts_with("redb"));
    let said = until(SOON, "nothing is wrong", || cluster.exec(0, &["kapacitorctl", "doctor"]));
    assert!(said.starts_with("2 of 2 members responded"), "{said}");
}
