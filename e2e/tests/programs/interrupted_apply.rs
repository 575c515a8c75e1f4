//! A member is killed while it applies a directory.

use e2e::{Member, Receiver, until};
use serde_json::{Value as Json, json};

/// A set in which each kind of definition is changed, added and deleted from one version to the
/// next.
fn directory(version: &str) -> Json {
    let script = format!("dbrp \"telegraf\".\"autogen\"\nstream|from()|httpOut('{version}')");
    let mut files = json!({});
    for id in ["kept", version] {
        let url = format!("http://127.0.0.1:9/{version}");
        let handler = json!({"id": id, "topic": "cpu", "kind": "post", "options": {"url": url}});
        files[format!("handlers/{id}.json")] = handler.to_string().into();
        files[format!("tasks/{id}.tick")] = script.as_str().into();
        files[format!("templates/{id}.tick")] = script.as_str().into();
    }
    json!({"set": "team", "prune": true, "files": files})
}

/// The names of the definitions that differ from a version of the directory.
fn differences(member: &Member, version: &str) -> Vec<Json> {
    let applied = member.send("POST", "/apply?dry-run=true", &directory(version));
    let applied = applied.expect("a dry run").json();
    let changes = applied["changes"].as_array().expect("a list");
    changes.iter().map(|change| change["name"].clone()).collect()
}

#[test]
fn a_kill_before_the_first_commit_keeps_nothing_and_one_after_it_keeps_everything() {
    for shares_definitions in ["true", "false"] {
        let mut member = Member::prepare_on_localhost();
        member.set("[cluster]", "share-definitions", shares_definitions).set_faulty().run();
        member.send("POST", "/apply", &directory("old")).expect("applied");
        for (step, survivor) in [("write:row", "old"), ("written:row", "new")] {
            member.arm(step);
            member.send("POST", "/apply", &directory("new")).expect_err("the member is killed");
            member.kill();
            member.disarm();
            member.run();
            let case = format!("{step}, share-definitions = {shares_definitions}");
            assert_eq!(differences(&member, survivor), [] as [Json; 0], "{case}");
        }
    }
}

#[test]
fn the_alerts_of_a_deleted_task_end_after_a_kill() {
    let receiver = Receiver::start();
    let mut member = Member::prepare_on_localhost();
    member.set_faulty().run();
    let url = receiver.url("/");
    member.define("cpu", &format!("stream|from()|alert().crit(lambda: TRUE).post('{url}')"));
    let was_sent = |level: &str| {
        until(&format!("{level} is sent"), || {
            let levels: Vec<_> = receiver.alerts().into_iter().map(|alert| alert.level).collect();
            if levels.last().is_some_and(|last| last == level) {
                Ok(())
            } else {
                Err(levels.join(", "))
            }
        });
    };
    member.write("cpu value=1").expect("written");
    was_sent("CRITICAL");
    // A slow disk doesn't delay an alert, but this request waits until its level is stored.
    member.json("/alerts/topics").expect("a list");

    member.arm("written:row");
    member.send("DELETE", "/tasks/cpu", &json!({})).expect_err("the member is killed");
    member.kill();
    member.disarm();
    member.run();
    assert_eq!(member.json("/tasks").expect("a list")["tasks"], json!([]));
    was_sent("OK");
}
