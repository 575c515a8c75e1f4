//! Alerts that are posted to `/api/v2/alerts`, by Debian's Prometheus and by hand.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use e2e::cluster::cluster;
use e2e::program::need;
use e2e::{Member, Process, Receiver, holds, host, until};
use rustix::process::Signal;
use serde_json::{Value as Json, json};

use crate::problems::{WATCHDOG, reported};

/// Prometheus resends its alerts every second, so each copy is valid for four seconds.
const LEASE: Duration = Duration::from_secs(4);

/// Starts a replica. `login` has the options of its credentials.
fn start(directory: &Path, name: &str, members: &[Member], login: &Json) -> Process {
    let directory = directory.join(name);
    std::fs::create_dir_all(&directory).expect("created");
    let targets: Vec<_> = members.iter().map(|member| member.http().to_string()).collect();
    let mut alertmanagers = login.clone();
    alertmanagers["static_configs"] = json!([{"targets": targets}]);
    let config = json!({
        "global": {"evaluation_interval": "500ms", "external_labels": {"prometheus_replica": name}},
        "rule_files": ["../rules.yml"],
        "alerting": {"alertmanagers": [alertmanagers]},
    });
    std::fs::write(directory.join("prometheus.yml"), config.to_string()).expect("written");
    let mut command = Command::new(need("prometheus"));
    command.current_dir(&directory).args([
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=data",
        "--rules.alert.resend-delay=1s",
        &format!("--web.listen-address={}:9090", host::fresh()),
    ]);
    Process::start(command, "prometheus", &directory.join("log")).expect("it starts")
}

/// Writes rules whose alerts fire if `expression` has a result.
fn write_rules(directory: &Path, expression: &str) {
    let load = |severity| {
        json!({
            "alert": "Load", "expr": expression, "labels": {"severity": severity, "host": "db1"},
            "annotations": {"summary": "db1 is busy", "description": "{{ $value }}"},
        })
    };
    let watchdog =
        json!({"alert": "Watchdog", "expr": "vector(1)", "labels": {"severity": "none"}});
    let rules = [load("critical"), load("warning"), watchdog];
    let file = json!({"groups": [{"name": "all", "rules": rules}]});
    std::fs::write(directory.join("rules.yml"), file.to_string()).expect("written");
}

fn pages(pager: &Receiver) -> Vec<Json> {
    let mut pages = Vec::new();
    pager.each(|page| pages.push(page.clone()));
    pages
}

#[test]
fn a_pair_pages_once_through_three_members() {
    let mut members = cluster(3);
    let pager = Receiver::start();
    members[0].define_post_handler("alerts", "pager", &pager.url("/")).expect("defined");
    let token = members[0].ctl(&["write-token", "show"]).out.trim().to_owned();
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    // The value, and so the description, changes with each evaluation.
    write_rules(directory, "vector(time())");
    let bearer = json!({"authorization": {"credentials": token}});
    let password = json!({"basic_auth": {"username": "prometheus", "password": token}});
    let mut first = start(directory, "a", &members, &bearer);
    let mut second = start(directory, "b", &members, &password);

    pager.wait_for(1);
    let page = &pages(&pager)[0];
    assert_eq!((&page["level"], &page["message"]), (&json!("CRITICAL"), &json!("db1 is busy")));
    let tags = json!({"alertname": "Load", "host": "db1", "severity": "critical"});
    assert_eq!(page["data"]["series"][0]["tags"], tags);
    assert!(page["annotations"]["generatorURL"].to_string().contains("/graph?g0.expr="), "{page}");
    let only_one = || if pager.count() == 1 { Ok(()) } else { Err(json!(pages(&pager))) };
    holds(LEASE, "both replicas cause one page", only_one);
    let explanation = members[1].cli(&["explain", "alertname=Load"]);
    assert!(explanation.out.contains("a notification was sent"), "{explanation:?}");

    first.kill();
    members[2].kill();
    holds(LEASE + LEASE / 2, "the other replica keeps the alert firing", only_one);

    // The rules are the same to Prometheus, so it resolves their alerts.
    write_rules(directory, "vector(0) > 1");
    second.signal(Signal::HUP);
    pager.wait_for(2);
    let levels: Vec<_> = pages(&pager).iter().map(|page| page["level"].clone()).collect();
    assert_eq!(levels, ["CRITICAL", "OK"]);

    second.kill();
    reported(&members[..2], &WATCHDOG, || ());
    assert_eq!(pager.count(), 2, "severity=none is never sent: {}", json!(pages(&pager)));
}

#[test]
fn invalid_alerts_are_named_while_the_valid_ones_are_kept() {
    let member = Member::start();
    let pager = Receiver::start();
    member.define_post_handler("db", "pager", &pager.url("/")).expect("defined");
    let valid = json!({
        "labels": {"alertname": "Full"},
        "annotations": {"summary": "<b>full</b>", "description": "9 GB left"},
        "generatorURL": "http://prometheus/graph?g0.expr=up",
    });
    let mixed = json!([{"labels": {"alertname": "Bad", "port": 80}}, valid]).to_string();
    let too_many = json!(vec![json!({}); 50_001]).to_string();
    for (topic, body, status, text) in [
        ("db", &*mixed, 400, "rejected 1 of 2 alerts: alert 1 (Bad): invalid type"),
        ("db", "[]", 200, ""),
        ("db", "{", 400, "the body must be a JSON array of alerts"),
        ("db", &too_many, 413, "the limit is 50000"),
        ("kapacitor", &mixed, 400, "reserved for the cluster's own problems"),
        ("main:cpu:alert2", &mixed, 400, "reserved for tasks"),
    ] {
        let path = format!("/topics/{topic}/api/v2/alerts");
        let answer = member.ask("POST", &path, body.as_bytes()).expect("a response");
        assert!(answer.status == status && answer.text().contains(text), "{}", answer.text());
    }

    pager.wait_for(1);
    let id = pages(&pager)[0]["id"].as_str().expect("an ID").to_owned();
    until("the incident page has the annotations", || {
        let page = member
            .ask("GET", &format!("/ui/alert?id={id}"), b"")
            .map_err(|e| e.to_string())?
            .text();
        let parts = ["&lt;b&gt;full", "9 GB left", "href=\"http://prometheus/graph?g0.expr=up\""];
        if parts.iter().all(|part| page.contains(part)) { Ok(()) } else { Err(page) }
    });
    let history = member.json("/history").expect("the history").to_string();
    assert!(history.contains("9 GB left"), "{history}");
}
