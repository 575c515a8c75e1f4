//! The load directory: at start, and again at each reload.

use std::collections::BTreeMap;

use serde_json::json;

use crate::daemon::{ALERT, Daemon, MIRROR, quoted};
use crate::wait::{same, until};

const TEMPLATE: &str =
    "var what string\nstream\n    |from()\n        .measurement(what)\n    |httpOut('out')\n";

/// A member with a load directory.
fn prepared() -> Daemon {
    let mut daemon = Daemon::prepare();
    let dir = quoted(&daemon.path("load"));
    daemon.set("[load]", "enabled", "true");
    daemon.set("[load]", "dir", &dir);
    daemon
}

/// The file of a handler that posts to this port.
fn handler(port: u16) -> String {
    let options = BTreeMap::from([("url", format!("http://127.0.0.1:{port}/"))]);
    json!({"id": "h", "topic": "cpu", "kind": "post", "options": options}).to_string()
}

fn with_dbrp(script: &str) -> String {
    format!("dbrp \"telegraf\".\"autogen\"\n{script}")
}

#[tokio::test(flavor = "multi_thread")]
async fn files_are_loaded_followed_and_forgotten() {
    let mut daemon = prepared();
    daemon.put("load/tasks/plain.tick", &with_dbrp(MIRROR));
    daemon.put("load/templates/tpl.tick", TEMPLATE);
    let made = "template-id: tpl\ndbrps: ['\"telegraf\".\"autogen\"']\nvars:\n  what: {type: string, value: cpu}\n";
    daemon.put("load/tasks/made.yaml", made);
    let handler = "id: h\ntopic: cpu\nkind: post\noptions: {url: 'http://127.0.0.1:9/'}\n";
    daemon.put("load/handlers/h.yaml", handler);
    daemon.put("load/tasks/README", "not a task");
    daemon.run().await;
    assert_eq!(daemon.tasks().await, ["made", "plain"]);
    assert_eq!(daemon.handlers("cpu").await, ["h"]);
    for id in ["made", "plain"] {
        assert_eq!(daemon.get(&format!("/tasks/{id}")).await["executing"], true, "{id}");
    }
    daemon.define("by-hand", ALERT).await;

    daemon.put("load/tasks/plain.tick", &with_dbrp(&MIRROR.replace("'out'", "'other'")));
    daemon.put(
        "load/handlers/g.json",
        r#"{"id": "g", "topic": "cpu", "kind": "log", "options": {"path": "/tmp/g"}}"#,
    );
    std::fs::remove_file(daemon.path("load/handlers/h.yaml")).expect("removed");
    std::fs::remove_file(daemon.path("load/tasks/made.yaml")).expect("removed");
    daemon.handle().reload().await;
    assert_eq!(daemon.tasks().await, ["by-hand", "plain"], "what was defined by hand stays");
    assert_eq!(daemon.handlers("cpu").await, ["g"]);
    daemon.get("/tasks/plain/other").await;
    std::fs::remove_file(daemon.path("load/templates/tpl.tick")).expect("removed");
    daemon.handle().reload().await;
    assert_eq!(daemon.get("/templates").await, json!({"templates": []}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_that_never_existed_is_not_an_error() {
    let mut daemon = prepared();
    daemon.run().await;
    assert_eq!(crate::daemon::metric(&daemon, "kapacitor_load_errors").await, 0);
    daemon.put("load/tasks/plain.tick", &with_dbrp(MIRROR));
    daemon.handle().reload().await;
    assert_eq!(daemon.tasks().await, ["plain"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_leaves_alone_what_has_not_changed() {
    let mut daemon = prepared();
    daemon.put("load/tasks/plain.tick", &with_dbrp(MIRROR));
    daemon.put("load/templates/tpl.tick", TEMPLATE);
    let made = "template-id: tpl\ndbrps:\n  - {db: telegraf, rp: autogen}\nvars:\n  what: {type: string, value: cpu}\n";
    daemon.put("load/tasks/made.yaml", made);
    daemon.run().await;
    daemon.write("cpu value=1 1").await;
    daemon.handle().reload().await;
    for id in ["made", "plain"] {
        let out = daemon.get(&format!("/tasks/{id}/out")).await;
        assert_eq!(out["series"][0]["values"][0][1], 1, "{id} was not restarted: {out}");
    }
    daemon.put("load/tasks/made.yaml", &made.replace("value: cpu", "value: mem"));
    daemon.handle().reload().await;
    daemon.write("mem value=2 1").await;
    let out = daemon.get("/tasks/made/out").await;
    assert_eq!(out["series"][0]["name"], "mem", "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_handler_edited_by_hand_is_replaced_only_when_its_file_changes() {
    let mut daemon = prepared();
    daemon.put("load/handlers/h.json", &handler(8));
    daemon.run().await;
    let patch = json!([{"op": "replace", "path": "/options/url", "value": "http://127.0.0.1:7/"}]);
    daemon.send("PATCH", "/alerts/topics/cpu/handlers/h", &patch).await;
    daemon.handle().reload().await;
    let url = async || daemon.get("/alerts/topics/cpu/handlers/h").await["options"]["url"].clone();
    assert_eq!(url().await, "http://127.0.0.1:7/", "a later edit stays");
    daemon.put("load/handlers/h.json", &handler(9));
    daemon.handle().reload().await;
    assert_eq!(url().await, "http://127.0.0.1:9/", "a changed file is loaded");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reverted_handler_file_applies_again() {
    let mut daemon = prepared();
    daemon.put("load/handlers/h.json", &handler(8));
    daemon.run().await;
    for port in [9, 8] {
        daemon.put("load/handlers/h.json", &handler(port));
        daemon.handle().reload().await;
        let loaded = daemon.get("/alerts/topics/cpu/handlers/h").await;
        assert_eq!(loaded["options"]["url"], format!("http://127.0.0.1:{port}/"));
    }
    daemon.put("load/.keep", "");
    std::fs::remove_file(daemon.path("load/handlers/h.json")).expect("removed");
    daemon.handle().reload().await;
    assert_eq!(daemon.handlers("cpu").await, [""; 0]);
    daemon.put("load/handlers/h.json", &handler(8));
    daemon.handle().reload().await;
    assert_eq!(daemon.handlers("cpu").await, ["h"]);
    // The volume is briefly unavailable.
    std::fs::rename(daemon.path("load"), daemon.path("elsewhere")).expect("renamed");
    daemon.handle().reload().await;
    assert_eq!(daemon.handlers("cpu").await, ["h"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_directory_deletes_nothing() {
    let mut daemon = prepared();
    let load = daemon.path("load");
    std::fs::create_dir(&load).expect("made");
    daemon.run().await;
    assert_eq!(mistakes(&daemon).await, [], "it has never held a definition");

    let definitions = [
        ("handlers/h.json", handler(9)),
        ("tasks/plain.tick", with_dbrp(MIRROR)),
        ("templates/tpl.tick", TEMPLATE.to_owned()),
    ];
    // The directories and files that remain, and whether the definition is deleted.
    let cases: [(&[&str], &[&str], bool); 5] = [
        (&[], &[], false),
        (&["handlers/db", "tasks", "lost+found"], &[], false),
        (&["handlers/..data"], &[], true),
        (&[], &[".keep"], true),
        (&[], &["tasks/README"], true),
    ];
    for (definition, text) in &definitions {
        for (directories, files, is_deleted) in cases {
            daemon.put(&format!("load/{definition}"), text);
            daemon.handle().reload().await;
            assert_eq!(count_definitions(&daemon).await, 1);

            std::fs::remove_dir_all(&load).expect("removed");
            for directory in directories.iter().chain(&[""]) {
                std::fs::create_dir_all(load.join(directory)).expect("made");
            }
            for file in files {
                daemon.put(&format!("load/{file}"), "");
            }
            daemon.handle().reload().await;
            let case = format!("{definition}, {directories:?}, {files:?}");
            assert_eq!(count_definitions(&daemon).await, usize::from(!is_deleted), "{case}");
            assert_eq!(mistakes(&daemon).await.len(), usize::from(!is_deleted), "{case}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_without_the_volume_is_a_problem_until_the_deletion_is_confirmed() {
    let mut daemon = prepared();
    daemon.set("[load]", "watch", "true");
    daemon.put("load/handlers/h.json", &handler(9));
    daemon.put("load/tasks/plain.tick", &with_dbrp(MIRROR));
    daemon.run().await;
    daemon.stop().await;
    std::fs::remove_dir_all(daemon.path("load")).expect("removed");
    std::fs::create_dir(daemon.path("load")).expect("made");
    daemon.run().await;
    daemon.shows("/kapacitor/v1/problems", "the directory is empty").await;
    assert_eq!(daemon.handlers("cpu").await, ["h"]);
    assert_eq!(daemon.get("/tasks/plain").await["executing"], true);

    daemon.put("load/.keep", "");
    until("the definitions are deleted, and the error is gone", async || {
        same(&(count_definitions(&daemon).await, mistakes(&daemon).await.len()), &(0, 0))
    })
    .await;
}

async fn count_definitions(daemon: &Daemon) -> usize {
    let templates = daemon.get("/templates").await["templates"].as_array().map_or(0, Vec::len);
    templates + daemon.tasks().await.len() + daemon.handlers("cpu").await.len()
}

/// The files in the load directory that a member rejected, with the reasons.
async fn mistakes(daemon: &Daemon) -> Vec<(String, String)> {
    let cluster = daemon.get("/cluster").await;
    let text = |json: &serde_json::Value| json.as_str().unwrap_or("?").to_owned();
    let load = daemon.path("load").display().to_string() + "/";
    let errors = cluster["load-errors"].as_array().into_iter().flatten();
    errors.map(|e| (text(&e["file"]).replace(&load, ""), text(&e["error"]))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_file_is_reported_and_all_others_are_loaded() {
    let secret = "https://hooks/hunter2";
    let mut daemon = prepared();
    let bad = [
        ("handlers/kind.yaml", "id: k\nkind: pigeon\ntopic: cpu\n".to_owned()),
        ("handlers/options.yaml", format!("id: o\nkind: post\ntopic: cpu\noptions: {secret}\n")),
        ("handlers/syntax.json", "{".to_owned()),
        ("tasks/a.tick", "stream|".to_owned()),
        ("tasks/made.yaml", "template-id: none\ndbrps: [a.b]".to_owned()),
        ("tasks/twin.json", json!({"id": "plain", "template-id": "tpl"}).to_string()),
        ("templates/a.tick", "stream|".to_owned()),
    ];
    for (name, content) in &bad {
        daemon.put(&format!("load/{name}"), content);
    }
    daemon.put("load/tasks/plain.tick", &with_dbrp(MIRROR));
    daemon.put("load/handlers/right.json", &handler(9));
    daemon.run().await;
    assert_eq!(daemon.tasks().await, ["plain"]);
    assert_eq!(daemon.handlers("cpu").await, ["h"]);
    let mut found = mistakes(&daemon).await;
    found.sort();
    let names: Vec<&str> = found.iter().map(|(file, _)| file.as_str()).collect();
    assert_eq!(names, bad.each_ref().map(|(name, _)| *name), "{found:?}");
    assert_eq!(crate::daemon::metric(&daemon, "kapacitor_load_errors").await, 7);
    let ready = daemon.get("/ready").await;
    assert!(ready["ready"] == true && ready["warnings"].to_string().contains("tasks/made.yaml"));
    assert!(!format!("{found:?}{ready}").contains("hunter2"), "{ready}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stray_file_is_reported_and_keeps_its_previous_definition() {
    let mut daemon = prepared();
    daemon.put("load/handlers/h.JSON", &handler(9));
    daemon.run().await;
    assert_eq!(daemon.handlers("cpu").await, ["h"]);

    let stray = daemon.path("load/handlers/h.json.txt");
    std::fs::rename(daemon.path("load/handlers/h.JSON"), &stray).expect("renamed");
    daemon.put("load/tasks/plain.tick", &with_dbrp(MIRROR));
    daemon.handle().reload().await;
    let found = mistakes(&daemon).await;
    let [(file, error)] = &found[..] else { panic!("{found:?}") };
    assert!(file == "handlers/h.json.txt" && error.contains("looks like a handler"), "{found:?}");
    assert_eq!(daemon.handlers("cpu").await, ["h"]);
    assert_eq!(daemon.tasks().await, ["plain"]);

    std::fs::rename(&stray, daemon.path("load/handlers/h.json.disabled")).expect("renamed");
    daemon.handle().reload().await;
    assert_eq!(mistakes(&daemon).await, []);
    assert_eq!(daemon.handlers("cpu").await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_file_keeps_its_previous_definition() {
    let mut daemon = prepared();
    let made =
        "template-id: tpl\ndbrps: [telegraf.autogen]\nvars: {what: {type: string, value: cpu}}";
    daemon.put("load/templates/tpl.tick", TEMPLATE);
    daemon.put("load/tasks/made.yaml", made);
    daemon.put("load/tasks/plain.tick", &with_dbrp(MIRROR));
    daemon.put("load/handlers/h.json", &handler(9));
    daemon.run().await;
    daemon.write("cpu value=1 1").await;
    for file in ["templates/tpl.tick", "tasks/made.yaml", "tasks/plain.tick", "handlers/h.json"] {
        daemon.put(&format!("load/{file}"), "{ stream|");
    }
    daemon.put("load/tasks/new.tick", &with_dbrp(MIRROR));
    daemon.handle().reload().await;
    assert_eq!(mistakes(&daemon).await.len(), 4);
    assert_eq!(daemon.tasks().await, ["made", "new", "plain"]);
    assert_eq!(daemon.handlers("cpu").await, ["h"]);
    for id in ["made", "plain"] {
        let out = daemon.get(&format!("/tasks/{id}/out")).await;
        assert_eq!(out["series"][0]["values"][0][1], 1, "{id} was not restarted: {out}");
    }
    daemon.restart().await;
    assert_eq!(daemon.get("/tasks/plain").await["executing"], true);
    // Once all files are valid again, the definitions of deleted files are removed.
    for file in ["templates/tpl.tick", "tasks/made.yaml", "handlers/h.json", "tasks/plain.tick"] {
        std::fs::remove_file(daemon.path("load").join(file)).expect("removed");
    }
    daemon.handle().reload().await;
    assert_eq!(mistakes(&daemon).await, []);
    assert_eq!(daemon.tasks().await, ["new"]);
    assert_eq!(daemon.handlers("cpu").await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_template_and_its_tasks_change_together() {
    let vars = json!({"what": {"type": "string", "value": "cpu"}});
    let task = |vars: &serde_json::Value| {
        let dbrps = json!([{"db": "telegraf", "rp": "autogen"}]);
        json!({"template-id": "tpl", "dbrps": dbrps, "vars": vars})
    };
    let mut daemon = prepared();
    daemon.put("load/templates/tpl.tick", TEMPLATE);
    daemon.put("load/tasks/made.json", &task(&vars).to_string());
    daemon.run().await;
    let mut by_hand = task(&vars);
    by_hand["id"] = json!("by-hand");
    by_hand["status"] = json!("enabled");
    daemon.send("POST", "/tasks", &by_hand).await;
    // One var is added and another removed, so no order of separate updates would work.
    let changed = TEMPLATE.replace("what", "which");
    let new_vars = json!({"which": {"type": "string", "value": "mem"}});
    for (script, vars, name) in [(&*changed, &new_vars, "mem"), (TEMPLATE, &vars, "cpu")] {
        daemon.put("load/templates/tpl.tick", script);
        daemon.put("load/tasks/made.json", &task(vars).to_string());
        if name == "mem" {
            daemon.restart().await;
            let found = mistakes(&daemon).await;
            let [(file, error)] = &found[..] else { panic!("{found:?}") };
            assert!(file == "templates/tpl.tick" && error.contains("by-hand is unchanged"));
        } else {
            daemon.handle().reload().await;
            assert_eq!(mistakes(&daemon).await, []);
        }
        daemon.write(&format!("{name} value=1 1")).await;
        let out = daemon.get("/tasks/made/out").await;
        assert_eq!(out["series"][0]["name"], name, "{out}");
        assert_eq!(daemon.get("/tasks/by-hand").await["executing"], true);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_the_whole_definition() {
    let mut daemon = prepared();
    let template = TEMPLATE.replace("var what string", "var what = 'cpu'");
    daemon.put("load/templates/tpl.tick", &template);
    let vars = "{what: {type: string, value: mem}}";
    let made = "template-id: tpl\ndbrps: [telegraf.autogen]\n";
    for (file, name) in [
        (format!("{made}vars: {vars}"), "mem"),
        (made.to_owned(), "cpu"),
        (format!("{made}status: disabled"), ""),
    ] {
        daemon.put("load/tasks/t.yaml", &file);
        if name == "mem" {
            daemon.run().await;
        } else {
            daemon.handle().reload().await;
        }
        assert_eq!(mistakes(&daemon).await, []);
        let task = daemon.get("/tasks/t").await;
        assert_eq!(task["executing"], !name.is_empty(), "{task}");
        if !name.is_empty() {
            daemon.write(&format!("{name} value=1 1")).await;
            assert_eq!(daemon.get("/tasks/t/out").await["series"][0]["name"], name);
        }
    }
    std::fs::remove_file(daemon.path("load/tasks/t.yaml")).expect("removed");
    daemon.put("load/tasks/t.tick", &with_dbrp(MIRROR));
    daemon.handle().reload().await;
    assert_eq!(mistakes(&daemon).await, []);
    assert_eq!(daemon.get("/tasks/t").await["template-id"], "", "it has a script of its own now");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watched_directory_is_loaded_again_when_a_file_changes() {
    let mut daemon = prepared();
    daemon.set("[load]", "watch", "true");
    daemon.put("load/tasks/one.tick", &with_dbrp(MIRROR));
    daemon.run().await;
    daemon.put("load/tasks/two.tick", &with_dbrp(MIRROR));
    let tasks = async |wanted: &'static [&'static str]| {
        until("the tasks are those of the files", async || {
            same(&daemon.tasks().await, &wanted.iter().map(|t| (*t).to_owned()).collect())
        })
        .await;
    };
    tasks(&["one", "two"]).await;
    std::fs::remove_file(daemon.path("load/tasks/one.tick")).expect("removed");
    tasks(&["two"]).await;
}
