//! `/templates`, and tasks made from them.

use serde_json::json;

use crate::daemon::{ALERT, Daemon};

const TEMPLATE: &str = "// What is watched.\nvar what string\n\nvar limit = 10.0\n\nstream\n    |from()\n        .measurement(what)\n    |where(lambda: \"value\" > limit)\n    |httpOut('out')\n";

#[tokio::test(flavor = "multi_thread")]
async fn a_template_declares_its_vars_and_makes_tasks() {
    let daemon = Daemon::start().await;
    let request = json!({"id": "tpl", "type": "stream", "script": TEMPLATE});
    let shown = daemon.send("POST", "/templates", &request).await.json();
    let keys: Vec<_> = shown.as_object().expect("an object").keys().collect();
    assert_eq!(
        keys,
        ["link", "id", "type", "script", "vars", "dot", "error", "created", "modified"]
    );
    assert_eq!(
        shown["vars"]["what"],
        json!({"type": "string", "value": null, "description": "What is watched."})
    );
    assert_eq!(shown["vars"]["limit"]["value"], 10);
    let mut task = json!({
        "id": "t", "template-id": "tpl", "status": "enabled",
        "dbrps": [{"db": "telegraf", "rp": "autogen"}],
    });
    let answer = daemon.ask("POST", "/tasks", &task.to_string()).await;
    assert_eq!(answer.status, 400);
    assert!(answer.error().contains("missing value for var \"what\"."), "{}", answer.error());
    task["vars"] = json!({"what": {"type": "string", "value": "cpu"}});
    let shown = daemon.send("POST", "/tasks", &task).await.json();
    assert_eq!((&shown["template-id"], &shown["executing"]), (&json!("tpl"), &json!(true)));
    daemon.write("cpu value=5 1\ncpu value=11 2").await;
    let out = daemon.get("/tasks/t/out").await;
    assert_eq!(out["series"][0]["values"][0][1], 11, "{out}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_script_of_a_task_from_a_template_can_be_sent_back_but_not_changed() {
    let daemon = Daemon::start().await;
    let script = "stream|from()|httpOut('out')";
    daemon.send("POST", "/templates", &json!({"id": "tpl", "script": script})).await;
    let dbrps = json!([{"db": "telegraf", "rp": "autogen"}]);
    let task = json!({"id": "t", "template-id": "tpl", "status": "enabled", "dbrps": dbrps});
    let shown = daemon.send("POST", "/tasks", &task).await.json();
    // Chronograf disables a task with the request that saves it.
    let save = |script| json!({"script": script, "status": "disabled", "dbrps": dbrps});
    let refused = daemon.ask("PATCH", "/tasks/t", &save("stream|from()|log()").to_string()).await;
    assert_eq!(refused.status, 400);
    assert!(refused.error().contains("the template tpl") && !refused.error().contains(':'));
    assert_eq!(daemon.get("/tasks/t").await["executing"], true);
    for same in [script, shown["script"].as_str().expect("a script")] {
        assert_eq!(
            daemon.send("PATCH", "/tasks/t", &save(same)).await.json()["status"],
            "disabled"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_template_changes_its_tasks_or_nothing() {
    let daemon = Daemon::start().await;
    daemon.send("POST", "/templates", &json!({"id": "tpl", "script": TEMPLATE})).await;
    let task = json!({
        "id": "t", "template-id": "tpl", "status": "enabled",
        "dbrps": [{"db": "telegraf", "rp": "autogen"}],
        "vars": {"what": {"type": "string", "value": "cpu"}},
    });
    daemon.send("POST", "/tasks", &task).await;
    let other = TEMPLATE.replace("'out'", "'other'");
    daemon.send("PATCH", "/templates/tpl", &json!({"script": other})).await;
    assert_eq!(daemon.get("/tasks/t").await["script"], other);
    daemon.get("/tasks/t/other").await;
    let needs_more = format!("var more string\n{TEMPLATE}");
    let patch = json!({"script": needs_more}).to_string();
    let answer = daemon.ask("PATCH", "/templates/tpl", &patch).await;
    assert_eq!(answer.status, 400);
    assert!(answer.error().starts_with("error reloading associated task t: "), "{answer:?}");
    assert_eq!(daemon.get("/templates/tpl").await["script"], other, "all is put back");
    daemon.get("/tasks/t/other").await;
    assert_eq!(daemon.ask("DELETE", "/templates/tpl", "").await.status, 204);
    assert_eq!(daemon.get("/tasks/t").await["executing"], true, "its tasks stay");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_can_get_a_value_before_its_template_gains_the_var() {
    let daemon = Daemon::start().await;
    daemon.send("POST", "/templates", &json!({"id": "tpl", "script": TEMPLATE})).await;
    let text = |value: &str| json!({"type": "string", "value": value});
    let task = json!({
        "id": "t", "template-id": "tpl", "status": "enabled",
        "dbrps": [{"db": "telegraf", "rp": "autogen"}], "vars": {"what": text("cpu")},
    });
    daemon.send("POST", "/tasks", &task).await;
    for (name, note) in
        [("limt", "has no var limt: did you mean limit?"), ("endpoint", "has no var endpoint")]
    {
        let vars = json!({"vars": {"what": text("cpu"), name: text("other")}});
        let answer = daemon.send("PATCH", "/tasks/t", &vars).await;
        assert!(answer.headers["x-kapacitor-note"].ends_with(note), "{answer:?}");
    }
    let script = format!("var endpoint string\n{}", TEMPLATE.replace("'out'", "endpoint"));
    daemon.send("PATCH", "/templates/tpl", &json!({"script": script})).await;
    daemon.get("/tasks/t/other").await;
    // Without a template, script and vars change together, so an unknown var is a mistake.
    daemon.define("own", ALERT).await;
    let vars = json!({"vars": {"limt": text("1")}}).to_string();
    assert_eq!(
        daemon.ask("PATCH", "/tasks/own", &vars).await.error(),
        "the script has no var limt"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disabled_task_that_does_not_fit_its_changed_template_shows_the_error() {
    let daemon = Daemon::start().await;
    daemon.send("POST", "/templates", &json!({"id": "tpl", "script": TEMPLATE})).await;
    let mut task = json!({
        "id": "t", "template-id": "tpl", "dbrps": [{"db": "telegraf", "rp": "autogen"}],
        "vars": {"what": {"type": "string", "value": "cpu"}},
    });
    daemon.send("POST", "/tasks", &task).await;
    let changed = TEMPLATE.replace("var what string", "var what = 5");
    let changed = changed.replace(".measurement(what)", ".measurement('cpu')");
    let script = format!("dbrp \"telegraf\".\"week\"\n{changed}");
    daemon.send("PATCH", "/templates/tpl", &json!({"script": script})).await;
    let shown = daemon.get("/tasks/t").await;
    let error = "invalid TICKscript: invalid type supplied for what, got string exp int";
    assert_eq!((&shown["error"], &shown["dbrps"][0]["rp"]), (&json!(error), &json!("week")));
    let enable = json!({"status": "enabled"}).to_string();
    assert_eq!(daemon.ask("PATCH", "/tasks/t", &enable).await.error(), error);
    // A var that the template no longer has is rejected only if it is newly set.
    daemon
        .send("PATCH", "/templates/tpl", &json!({"script": changed.replace("what", "what2")}))
        .await;
    daemon.send("PATCH", "/tasks/t", &json!({"status": "enabled"})).await;
    task["id"] = json!("u");
    let answer = daemon.ask("POST", "/tasks", &task.to_string()).await;
    assert_eq!(answer.error(), "the script has no var what: did you mean what2?");
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_templates_are_refused() {
    let daemon = Daemon::start().await;
    daemon.send("POST", "/templates", &json!({"id": "tpl", "script": TEMPLATE})).await;
    for (method, path, body, status, error) in [
        ("POST", "/templates", json!([]), 400, "invalid JSON"),
        (
            "POST",
            "/templates",
            json!({"id": "tpl", "script": TEMPLATE}),
            400,
            "template tpl already exists",
        ),
        ("POST", "/templates", json!({"id": "x"}), 400, "invalid task type: invalid"),
        (
            "POST",
            "/templates",
            json!({"id": "x y", "script": TEMPLATE}),
            400,
            "template ID must contain only letters, numbers, '-', '.' and '_'. \"x y\"",
        ),
        ("PATCH", "/templates/none", json!({}), 404, "template does not exist, cannot update"),
        ("GET", "/templates/none", json!({}), 404, "no template exists"),
        ("GET", "/templates/", json!({}), 400, "must specify template id on path"),
        ("DELETE", "/templates/", json!({}), 400, "must specify template id on path"),
    ] {
        let answer = daemon.ask(method, path, &body.to_string()).await;
        assert_eq!((answer.status, answer.error().as_str()), (status, error), "{method} {path}");
    }
}
