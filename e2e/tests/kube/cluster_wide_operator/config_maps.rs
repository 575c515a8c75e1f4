//! Tasks and handlers from ConfigMaps are on every member, those that come later included, and
//! their changes reach all without a restart.

use e2e::until;
use serde_json::json;

use crate::cluster::{Cluster, text};
use crate::namespace::Namespace;

/// A ConfigMap with one file.
fn config(namespace: &Namespace, name: &str, file: &str, content: &str) {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name},
        "data": {file: content}});
    namespace.apply(&map.to_string()).expect("the ConfigMap is taken");
}

/// The task raises an alert over this threshold.
fn tasks(namespace: &Namespace, threshold: u32) {
    let script = format!(
        "dbrp \"smoke\".\"autogen\"\nstream|from().measurement('m')\
         |alert().crit(lambda: \"v\" > {threshold}).topic('hot')\n"
    );
    config(namespace, "tasks", "hot.tick", &script);
}

/// The handler posts to this path.
fn handlers(namespace: &Namespace, path: &str) {
    let handler =
        format!("{{topic: hot, id: tell, kind: post, options: {{url: 'http://pager/{path}'}}}}\n");
    config(namespace, "handlers", "tell.yaml", &handler);
}

#[test]
fn config_maps_reach_old_and_new_members_without_a_restart() {
    let namespace = Namespace::new("config-maps");
    tasks(&namespace, 9);
    handlers(&namespace, "first");
    let cluster = Cluster::apply(
        &namespace,
        "{replicas: 2, storage: {size: 64Mi}, load: [{kind: tasks, configMapRef: {name: tasks}}, \
         {kind: handlers, configMapRef: {name: handlers}}]}",
    );
    cluster.await_sync(2);
    let await_content = |n: usize, threshold: u32, path: &str| {
        until(&format!("{n} members have threshold {threshold} and path {path}"), || {
            for ordinal in 0..n {
                let get = |path| {
                    Ok::<_, String>(cluster.http(ordinal, "GET", path, "")?.success()?.json())
                };
                let task = get("/tasks/hot")?;
                let handler = get("/alerts/topics/hot/handlers/tell")?;
                let script = text(&task["script"]);
                let url = text(&handler["options"]["url"]);
                let same = script.contains(&format!("> {threshold}")) && url.ends_with(path);
                if !same || task["status"] != "enabled" || task["executing"] != true {
                    return Err(format!("member {ordinal}: {script} {url} {}", task["status"]));
                }
            }
            Ok(())
        });
    };
    await_content(2, 9, "/first");
    let pods = |cluster: &Cluster<'_>| -> Vec<String> {
        (0..2).map(|o| text(&namespace.get("pod", &cluster.pod(o))["metadata"]["uid"])).collect()
    };
    let before = pods(&cluster);
    cluster.scale(3);
    cluster.await_sync(3);
    await_content(3, 9, "/first");
    tasks(&namespace, 8);
    handlers(&namespace, "second");
    await_content(3, 8, "/second");
    // A mistake is a problem, but the cluster stays ready.
    config(&namespace, "tasks", "hot.tick", "stream|nonsense()");
    cluster.await_message("ProblemFree", "False", "hot.tick");
    assert_eq!(cluster.condition("Ready"), ("True".into(), "InSync".into()));
    assert_eq!(pods(&cluster), before, "no pod was replaced");
    for pod in cluster.pods() {
        let restarts =
            &namespace.get("pod", &pod)["status"]["containerStatuses"][0]["restartCount"];
        assert_eq!(*restarts, 0, "{pod}");
    }
}
