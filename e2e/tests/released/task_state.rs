//! Every kind of node continues from the state that a released server saved.

use std::collections::BTreeSet;
use std::path::Path;

use e2e::program::root;
use e2e::until;
use serde_json::{Map, Value as Json, json};

use crate::responses::contains;
use crate::sample::{self, Sample, items, text};

#[test]
fn every_task_continues_from_its_state() {
    sample::for_each(|mut sample| {
        sample.run();
        let mut tasks = tasks();
        tasks.retain(|id, _| has_task(&sample, id));

        // The groups were counted before the held points arrived.
        for (id, _) in tasks.iter().filter(|(_, task)| task["held"].is_null()) {
            has_its_groups(&sample, id);
        }

        let after = tasks.values().flat_map(|task| items(&task["after"]));
        sample.write(&after.map(text).collect::<Vec<_>>());
        for (id, task) in &tasks {
            sample.shows(id, &task["shows"]);
        }

        // InfluxDB returns the two points that the total already includes, and a new one.
        sample.shows("polled", &json!([{"cumulativeSum": 1 + 2 + 4}]));

        // The edited script, which doubles the total, takes over from the version that was running.
        sample.write(&["owners v=2 10"]);
        sample.shows("replaced", &json!([{"sum": (1 + 2) * 2}]));
        assert!(!sample.member.log().contains("ignoring saved task state"));
    });
}

#[test]
fn the_newest_sample_covers_every_node_that_saves_state() {
    let tasks = tasks();
    let covered: BTreeSet<&str> = tasks.keys().filter_map(|id| id.split('-').next()).collect();
    let mut with_state = 0;
    for entry in std::fs::read_dir(root().join("daemon/core/engine/src/node")).expect("readable") {
        let path = entry.expect("readable").path();
        let module = path.file_stem().expect("a name").to_string_lossy();
        let module = module.trim_end_matches('_');
        // `transform` is no node: it saves the state of those that implement `Transform`.
        if module != "transform" && saves_state(&path) {
            with_state += 1;
            assert!(covered.contains(module), "add a task for {module} to e2e/released/tasks.toml");
        }
    }
    assert!(with_state > 20, "the nodes were found");

    let newest = Sample::unpack(sample::commits().last().expect("a commit"));
    for (id, task) in &tasks {
        assert_eq!(
            task["unreleased"] == true,
            !has_task(&newest, id),
            "in tasks.toml, {id} needs `unreleased = true` exactly if the newest sample lacks it"
        );
    }
}

fn tasks() -> Map<String, Json> {
    let file = std::fs::read_to_string(root().join("e2e/released/tasks.toml"));
    toml::from_str(&file.expect("readable")).expect("valid TOML")
}

fn has_task(sample: &Sample, id: &str) -> bool {
    sample.manifest["groups"].get(id).is_some()
}

/// Waits until each node of the task has state for as many groups as before the stop.
fn has_its_groups(sample: &Sample, id: &str) {
    until(&format!("{id} has its groups"), || {
        let task = sample.member.json(&format!("/tasks/{id}"))?;
        let nodes = task["stats"]["node-stats"].as_object().into_iter().flatten();
        let groups = nodes.map(|(node, stats)| (node, stats["working_cardinality"].clone()));
        contains(&groups.collect(), &sample.manifest["groups"][id])
    });
}

/// True if this source file, or one in this directory, puts something into snapshots.
fn saves_state(path: &Path) -> bool {
    if let Ok(entries) = std::fs::read_dir(path) {
        return entries.flatten().any(|entry| saves_state(&entry.path()));
    }
    let source = std::fs::read_to_string(path).unwrap_or_default();
    ["saves!(", "fn save(", "impl Transform for"].iter().any(|code| source.contains(code))
}
