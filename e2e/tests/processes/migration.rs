//! Migrating from another Kapacitor: importing its definitions, and replacing its package.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use e2e::Member;
use e2e::Receiver;
use e2e::program::{need, root};
use serde_json::json;

/// Alerts when the level changes, through an inline handler and the handlers of the topic `page`.
const CPU: &str = r#"
var what string
stream
    |from()
        .measurement(what)
        .groupBy('host')
    |alert()
        .id('{{ index .Tags "host" }}')
        .crit(lambda: "value" > 90.0)
        .stateChangesOnly()
        .topic('page')
        .post('URL')
"#;

/// Like the original, it lets anyone read and change everything.
pub(crate) fn stand_in_for_the_original() -> Member {
    let mut member = Member::prepare();
    member.set("[auth]", "anonymous", "[\"all\"]").run();
    member
}

/// No alert is missed, and none comes twice.
#[test]
fn a_member_takes_over_what_another_kapacitor_runs() {
    let old = stand_in_for_the_original();
    let new = Member::start();
    let receiver = Receiver::start();
    let script = CPU.replace("URL", &receiver.url("/script"));
    old.send("POST", "/templates", &json!({"id": "cpu", "script": script})).expect("defined");
    let task = json!({
        "id": "cpu", "template-id": "cpu", "status": "enabled",
        "dbrps": [{"db": "telegraf", "rp": "autogen"}],
        "vars": {"what": {"type": "string", "value": "cpu"}},
    });
    old.send("POST", "/tasks", &task).expect("defined");
    old.define_post_handler("page", "pager", &receiver.url("/topic")).expect("defined");
    old.write("cpu,host=a value=95 1").expect("written");
    receiver.wait_for(2);

    let url = old.url();
    let tried = new.cli(&["import", "--dry-run", &url]);
    assert_eq!(tried.code, Some(0), "{tried:?}");
    assert_eq!(new.json("/tasks").expect("a response"), json!({"tasks": []}), "{tried:?}");
    for words in [&["import", &url][..], &["import", "-switch-over", &url]] {
        let said = new.cli(words);
        assert_eq!(said.code, Some(0), "{said:?}");
    }
    for (member, runs) in [(&old, false), (&new, true)] {
        let task = member.json("/tasks/cpu").expect("it exists");
        assert_eq!(task["executing"], runs, "{task}");
        member.write("cpu,host=a value=96 2").expect("written");
        member.write("cpu,host=a value=1 3").expect("written");
    }
    receiver.wait_for(4);
    let alerts = receiver.settled(Duration::from_secs(2));
    let levels: Vec<&str> = alerts.iter().map(|alert| alert.level.as_str()).collect();
    assert_eq!(levels, ["CRITICAL", "CRITICAL", "OK", "OK"], "once for each handler");
}

#[test]
fn the_package_uses_the_paths_of_the_original() {
    let daemon = need("kapacitord");
    let dpkg = need("dpkg-deb");
    let directory = tempfile::tempdir().expect("a directory");
    let programs = daemon.parent().expect("a folder");
    let build = Command::new(root().join("daemon/package/build.sh"))
        .args([programs, directory.path()])
        .env("DEB_COMPRESSION", "none")
        .output()
        .expect("it runs");
    let said = String::from_utf8_lossy(&build.stdout);
    assert!(build.status.success(), "{build:?}");
    let files = directory.path().join("files");
    let unpacked = Command::new(dpkg).arg("-x").args([Path::new(said.trim()), &files]).status();
    assert!(unpacked.expect("it runs").success());
    let unit = std::fs::read_to_string(files.join("usr/lib/systemd/system/kapacitor.service"));
    let unit = unit.expect("the unit");
    let start = unit.lines().find_map(|line| line.strip_prefix("ExecStart=/")).expect("a command");
    let words: Vec<&str> = start.split(' ').collect();
    assert_eq!(words[1..], ["-config", "/etc/kapacitor/kapacitor.conf", "$KAPACITOR_OPTS"]);
    // The files that users may have there: those of the original's package, and of ours.
    let old = root().join("daemon/server/platform/src/config/testdata/packaged.conf");
    for config in [old, files.join("usr/share/kapacitor/kapacitor.conf")] {
        let shown =
            Command::new(files.join(words[0])).arg("config").arg("-config").arg(config).output();
        let shown = shown.expect("it runs");
        assert!(shown.status.success(), "{}", String::from_utf8_lossy(&shown.stderr));
    }
    let tested = Command::new(files.join("usr/bin/kapacitor"))
        .arg("test")
        .arg(files.join("usr/share/kapacitor/library"))
        .output()
        .expect("it runs");
    assert!(tested.status.success(), "{tested:?}");
}
