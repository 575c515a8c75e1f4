//! Stored definitions keep their owners and still work, and so do credentials and recordings.

use std::time::Duration;

use e2e::{Behaviour, http, until};
use serde_json::json;

use crate::alerts::receives;
use crate::sample::{self, Sample, items, text};

#[test]
fn the_definitions_of_every_owner_work() {
    sample::for_each(|mut sample| {
        sample.run();
        sample.write(&["owners v=2 10"]);
        for owner in ["api-", "set-", "load-", "team."] {
            for task in ["task", "instance"] {
                sample.shows(&format!("{owner}{task}"), &json!([{"sum": 1 + 2}]));
            }
        }

        // Only the tasks of templates have a var that lowers the threshold. The set's handler has
        // the name of its endpoint from a secret.
        let alerts = ["api-instance CRITICAL", "load-instance CRITICAL", "team.instance CRITICAL"];
        receives(&sample, "/plain", &alerts);
        receives(&sample, "/secret", &["set-instance CRITICAL"]);

        set_owns_its_definitions(&sample);
        recordings_can_be_replayed(&sample);
    });
}

/// The files are gone before the first start, so only the stored data says whose these were.
#[test]
fn removing_its_files_deletes_only_the_definitions_of_the_load_directory() {
    sample::for_each(|mut sample| {
        for directory in ["load/tasks", "load/templates", "load/handlers"] {
            std::fs::remove_dir_all(sample.path(directory)).expect("removed");
        }
        std::fs::write(sample.path("load/.keep"), "").expect("written");
        sample.run();

        for (path, recorded) in sample.manifest["responses"].as_object().expect("responses") {
            for list in ["tasks", "templates", "handlers"] {
                let Some(recorded) = recorded.get(list) else { continue };
                let ids = items(recorded).iter().map(|definition| text(&definition["id"]));
                let others: Vec<&str> = ids.filter(|id| !id.starts_with("load-")).collect();
                until(&format!("{path} lists {others:?}"), || {
                    let listed = sample.ids(path, list);
                    if listed == others { Ok(()) } else { Err(format!("{listed:?}")) }
                });
            }
        }
    });
}

#[test]
fn passwords_and_tokens_are_still_valid() {
    sample::for_each(|mut sample| {
        let admin_token = sample.member.token();
        // If InfluxDB responded, the member would revoke the token of a subscription that it lacks.
        sample.influxdb.behave(Behaviour::Answer(503, Duration::ZERO));
        sample.spawn();
        let status = |method: &str, path: &str, token: &str| {
            let login = format!("Bearer {token}");
            let headers = [("Authorization", login.as_str())];
            let response = http::request(sample.member.http(), method, path, &headers, b"");
            response.expect("a response").status
        };

        let backup = "/kapacitor/v1/storage/backup";
        assert_eq!(status("GET", backup, &admin_token), 200);
        assert_eq!(status("GET", backup, "ann:ann-password"), 200);
        assert_eq!(status("GET", backup, "bob:bob-password"), 403);
        assert_eq!(status("GET", "/kapacitor/v1/users", "bob:bob-password"), 200);
        assert_eq!(status("GET", "/kapacitor/v1/users", "bob:ann-password"), 401);

        let write = "/subscription/write?db=subscribed&rp=autogen";
        let token = text(&sample.manifest["subscription-token"]);
        assert_eq!(status("POST", write, &format!("~subscriber:{token}")), 204);
        assert_eq!(status("POST", write, "~subscriber:other"), 401);
    });
}

/// Pruning the set would delete its four definitions, and no others.
pub(crate) fn set_owns_its_definitions(sample: &Sample) {
    let files = json!({"templates/new.tick": "stream|from()|log()"});
    let request = json!({"set": "team", "prune": true, "files": files});
    let applied =
        sample.member.send("POST", "/apply?dry-run=true", &request).expect("valid").json();
    let deleted = items(&applied["changes"]).iter().filter(|change| change["after"].is_null());
    let mut deleted: Vec<&str> = deleted.map(|change| text(&change["name"])).collect();
    deleted.sort_unstable();
    assert_eq!(
        deleted,
        [
            "handler set-handler of topic set",
            "task set-instance",
            "task set-task",
            "template set-template"
        ]
    );
}

/// Replays each recording through a task that raises an alert if the data is as it was recorded.
fn recordings_can_be_replayed(sample: &Sample) {
    let total = r#"stream|from()|cumulativeSum('v').as('sum')|alert().crit(lambda: "sum" == 7)"#;
    let count = r#"batch|query('SELECT count(v) FROM telegraf.autogen.errors').period(1s).every(1s)
        |alert().crit(lambda: "count" == 1).stateChangesOnly()"#;
    for (kind, script) in [("stream", total), ("batch", count)] {
        let script = format!("{script}.id('{kind}').post().endpoint('rows')");
        let dbrps = json!([{"db": "telegraf", "rp": "autogen"}]);
        let task = json!({"id": kind, "type": kind, "dbrps": dbrps, "script": script});
        sample.member.send("POST", "/tasks", &task).expect("defined");
        let replay = json!({"task": kind, "recording": kind, "clock": "fast"});
        sample.member.send("POST", "/replays", &replay).expect("started");
    }
    receives(sample, "/rows", &["batch CRITICAL", "stream CRITICAL"]);
}
