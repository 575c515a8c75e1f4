//! A task whose state grows without bound is stopped and named, and the other tasks lose nothing.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use e2e::program::need;
use e2e::{Member, until};
use serde_json::json;

use crate::state::SOON;

const LINES: usize = 1_000;

/// The process may use this much memory, and its tasks half of it.
const PROCESS_KIB: usize = 512 << 10;

/// Their points would take twice the memory of the process.
const MAX_WRITES: usize = 500;

const GROWS: &str = "stream|from().groupBy('request')|window().period(1h).every(1h)|count('v')";
const COUNTS: &str = "stream|from()|cumulativeSum('v').as('n')|httpOut('n')";
const SIZE: &str = "kapacitor_task_memory_bytes{task=\"grows\"}";

fn write_new_groups(member: &Member, number: usize) {
    let lines: Vec<_> =
        (0..LINES).map(|n| format!("http,request={number}-{n:02000} v=1i")).collect();
    member.write(&lines.join("\n")).expect("accepted");
}

#[test]
fn a_task_with_unbounded_groups_is_stopped_and_the_others_lose_nothing() {
    let Some(mut member) = Member::prepare() else { return };
    let Some(program) = need("kapacitord") else { return };
    let limited = member.directory().join("limited.sh");
    let script =
        format!("#!/bin/sh\nulimit -d {PROCESS_KIB}\nexec '{}' \"$@\"\n", program.display());
    fs::write(&limited, script).expect("written");
    fs::set_permissions(&limited, Permissions::from_mode(0o755)).expect("executable");
    member.set_program(&limited).set("[task]", "snapshot-interval", "\"1s\"").run();
    member.define("grows", GROWS);
    member.define("counts", COUNTS);

    write_new_groups(&member, 0);
    assert_eq!(member.json("/tasks/grows").expect("served")["executing"], true);
    until(SOON, "the task has all points of the write", || {
        let shown = member.cli(&["show", "grows"]).out;
        let is_size = |line: &str| line.starts_with("Memory: 2") && line.ends_with(" MiB");
        if shown.lines().any(is_size) { Ok(()) } else { Err(shown) }
    });
    assert!((2e6..3e6).contains(&member.metric(SIZE).expect("a metric")));
    let page = member.ask("GET", "/ui/task?id=grows", &[]).expect("served").text();
    assert!(page.contains(" MiB of memory"), "{page}");

    for number in 1..MAX_WRITES {
        write_new_groups(&member, number);
    }
    let counted = &member.json("/tasks/counts/n").expect("served")["series"][0];
    assert_eq!(counted["values"][0][1], MAX_WRITES * LINES, "{counted}");
    let shown = member.cli(&["show", "grows"]).out;
    assert!(shown.contains("Error: it was stopped because its state took "), "{shown}");
    assert!(
        shown.contains("memory-limit (256 MiB)") && shown.contains("Executing: false"),
        "{shown}"
    );
    until(SOON, "a problem names the task", || {
        let problems = member.json("/problems")?.to_string();
        if problems.contains("task grows is not running: it was stopped") {
            Ok(())
        } else {
            Err(problems)
        }
    });
    let files = fs::read_dir(member.data_dir().join("snapshots")).expect("a folder");
    let names: Vec<_> = files.flatten().map(|it| it.file_name().display().to_string()).collect();
    assert!(!names.iter().any(|name| name.starts_with("grows-")), "{names:?}");

    member.send("PATCH", "/tasks/grows", &json!({"status": "enabled"})).expect("enabled");
    let task = member.json("/tasks/grows?memory=true").expect("served");
    assert_eq!((&task["executing"], &task["error"]), (&json!(true), &json!("")));
    assert!(task["memory"].as_u64().expect("a size") < 10_000, "{task}");
}
