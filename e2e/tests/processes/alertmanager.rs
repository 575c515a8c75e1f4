//! The handler `alertmanager` with Debian's Alertmanager.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use e2e::cluster::{cluster, define};
use e2e::program::need;
use e2e::{Process, Receiver, host, http, until};
use serde_json::{Value as Json, json};

const OVEN: &str = "stream|from().measurement('oven').groupBy('bay')|alert().topic('ovens')\
    .warn(lambda: \"t\" > 200).crit(lambda: \"t\" > 300).stateChangesOnly()";

/// Starts an Alertmanager that sends each change to the pager.
fn start(program: &Path, directory: &Path, address: SocketAddr, pager: &Receiver) -> Process {
    let config = json!({
        // Alerts must outlive this timeout, as they have to when all members are down.
        "global": {"resolve_timeout": "1s"},
        "route": {"receiver": "pager", "group_by": ["bay"], "group_wait": "1s", "group_interval": "1s"},
        "receivers": [{"name": "pager", "webhook_configs": [{"url": pager.url("/")}]}],
    });
    std::fs::write(directory.join("alertmanager.yml"), config.to_string()).expect("written");
    let mut command = Command::new(program);
    command.current_dir(directory).args(["--config.file=alertmanager.yml", "--storage.path=data"]);
    command.args([&format!("--web.listen-address={address}"), "--cluster.listen-address="]);
    Process::start(command, "alertmanager", &directory.join("log")).expect("it starts")
}

/// Waits until the active alerts have these bays and severities.
#[track_caller]
fn has(address: SocketAddr, expect: &[&str]) {
    until(&format!("Alertmanager has {expect:?}"), || {
        let answer = http::request(address, "GET", "/api/v2/alerts", &[], b"");
        let alerts = answer.map_err(|error| error.to_string())?.success()?.json();
        let show =
            |alert: &Json| format!("{} {}", alert["labels"]["bay"], alert["labels"]["severity"]);
        let all = alerts.as_array().into_iter().flatten();
        let mut all: Vec<String> = all.map(|alert| show(alert).replace('"', "")).collect();
        all.sort();
        if all == expect { Ok(()) } else { Err(alerts.to_string()) }
    });
}

#[track_caller]
fn is_paged(pager: &Receiver, bay: &str, status: &str) {
    until(&format!("the pager hears that {bay} is {status}"), || {
        let mut last = Json::Null;
        pager.each(|message| {
            if message["groupLabels"]["bay"] == bay {
                last = message.clone();
            }
        });
        if last["status"] == status { Ok(()) } else { Err(last.to_string()) }
    });
}

#[test]
fn alertmanager_has_the_firing_alerts_also_after_its_restart() {
    let program = need("prometheus-alertmanager");
    let members = cluster(3);
    let directory = tempfile::tempdir().expect("a directory");
    let address = SocketAddr::from((host::fresh(), 9093));
    let pager = Receiver::start();
    let mut alertmanager = start(&program, directory.path(), address, &pager);
    let url = format!("http://{address}");
    let handler = json!({"id": "am", "kind": "alertmanager", "options": {"url": url}});
    members[0].send("POST", "/alerts/topics/ovens/handlers", &handler).expect("defined");
    define(&members, "oven", OVEN);
    let write = |lines: &str| {
        let path = "/cluster/write?db=telegraf&rp=autogen";
        members[0].ask("POST", path, lines.as_bytes()).expect("a response").success().expect("204");
    };

    // The tag `door` changes while the alert is firing.
    write("oven,bay=a,door=shut t=250\noven,bay=b t=350");
    has(address, &["a warning", "b critical"]);
    write("oven,bay=a,door=ajar t=350");
    has(address, &["a critical", "b critical"]);
    is_paged(&pager, "a", "firing");

    alertmanager.kill();
    let _alertmanager = start(&program, directory.path(), address, &pager);
    has(address, &["a critical", "b critical"]);
    // It only announces the end of an alert that it remembers having sent.
    let before = pager.count();
    write("oven,bay=c t=350");
    until("it pages again", || if pager.count() > before { Ok(()) } else { Err("nothing") });
    is_paged(&pager, "c", "firing");
    write("oven,bay=a,door=open t=20");
    has(address, &["b critical", "c critical"]);
    is_paged(&pager, "a", "resolved");

    members[0].send("DELETE", "/tasks/oven", &json!({})).expect("deleted");
    has(address, &[]);
}
