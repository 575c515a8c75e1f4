//! Each node in a cluster of three: all members run it on the same points, and the receiver gets
//! its alert once.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::SystemTime;

use e2e::cluster::{all_received, all_run, cluster_of};
use e2e::program::{need, root};
use e2e::{Influxd, Member, Receiver, until};
use serde_json::json;

/// The start of every script; most nodes follow it directly.
const CPU: &str = "stream|from().measurement('cpu').groupBy('host')";
/// The input of nodes that count by the clock.
const SILENT: &str = "stream|from().measurement('none')";
const WINDOW: &str = "|window().period(4s).every(4s)";

/// Nodes between `from` and the alert.
const NODES: &[(&str, &str)] = &[
    ("from", ""),
    ("barrier", "|barrier().idle(2s)"),
    ("changeDetect", "|changeDetect('value')"),
    ("combine", "|combine(lambda: \"core\" == '0', lambda: \"core\" == '1').as('a', 'b')"),
    ("default", "|default().field('more', 1.0)"),
    ("delete", "|delete().tag('core')"),
    ("derivative", "|derivative('value')"),
    ("eval", "|eval(lambda: \"value\" * 2.0).as('twice')"),
    ("flatten", "|flatten().on('core')"),
    ("groupBy", "|groupBy('host')"),
    ("httpOut", "|httpOut('shown')"),
    ("log", "|log()"),
    ("sample", "|sample(2)"),
    ("shift", "|shift(1m)"),
    ("stateCount", "|stateCount(lambda: \"value\" > 0.0)"),
    ("stateDuration", "|stateDuration(lambda: \"value\" > 0.0)"),
    ("where", "|where(lambda: \"value\" > 0.0)"),
];

/// Nodes that take a window's batches.
const OF_BATCHES: &[&str] = &[
    "bottom(1, 'value')",
    "count('value')",
    "cumulativeSum('value')",
    "difference('value')",
    "distinct('value')",
    "elapsed('value', 1s)",
    "first('value')",
    "holtWinters('value', 1, 0, 1s)",
    "holtWintersWithFit('value', 1, 0, 1s)",
    "last('value')",
    "max('value')",
    "mean('value')",
    "median('value')",
    "min('value')",
    "mode('value')",
    "movingAverage('value', 2)",
    "percentile('value', 90.0)",
    "spread('value')",
    "stddev('value')",
    "sum('value')",
    "top(1, 'value')",
    "trickle()",
];

/// Scripts by node, without the alert.
fn scripts() -> BTreeMap<String, String> {
    let mut scripts = BTreeMap::new();
    for (name, nodes) in NODES {
        scripts.insert((*name).to_owned(), format!("{CPU}{nodes}"));
    }
    scripts.insert("window".to_owned(), format!("{CPU}{WINDOW}"));
    for call in OF_BATCHES {
        let name = call.split('(').next().expect("a name").to_owned();
        scripts.insert(name, format!("{CPU}{WINDOW}|{call}"));
    }
    let two = format!("var a = {CPU}\nvar b = stream|from().measurement('mem').groupBy('host')\na");
    scripts.insert("join".to_owned(), format!("{two}|join(b).as('a', 'b')"));
    scripts.insert("union".to_owned(), format!("{two}|union(b)"));
    scripts.insert("stats".to_owned(), format!("{SILENT}|stats(1s)"));
    scripts.insert("kapacitorLoopback".to_owned(), CPU.replace("cpu", "looped"));
    scripts
}

/// Writes the input of the task `kapacitorLoopback`, because a task must not write to its own
/// database.
const LOOPS: &str = r#"dbrp "raw"."autogen"
stream|from()|kapacitorLoopback().database('telegraf').retentionPolicy('autogen').measurement('looped')"#;

/// Roots, nodes that every case uses, nodes that scripts cannot call, and nodes with separate
/// cluster tests.
const OTHERS: [&str; 6] = ["stream", "batch", "alert", "noop", "influxDBOut", "k8sAutoscale"];

/// 20 seconds of points.
fn points() -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("after 1970");
    let mut lines = String::new();
    for second in 0..20 {
        let time = (now.as_secs() - 20 + second) * 1_000_000_000;
        for core in 0..2 {
            let value = 50 + second * 2 + core;
            writeln!(lines, "cpu,host=a,core={core} value={value} {time}").expect("written");
        }
        writeln!(lines, "mem,host=a used={second} {time}").expect("written");
    }
    lines
}

/// Nodes that the documentation lists.
fn documented() -> Vec<String> {
    let page = std::fs::read_to_string(root().join("docs/tickscript.md")).expect("the page");
    let table = page.split("\n## Nodes\n").nth(1).and_then(|rest| rest.split("\n\n").next());
    let rows = table.expect("a table").lines().filter_map(|line| line.strip_prefix("| `"));
    rows.filter_map(|row| Some(row.split_once('`')?.0.trim_matches(['@', '(', ')']).to_owned()))
        .collect()
}

#[test]
fn the_alert_of_each_node_is_sent_once_by_three_members() {
    let influxd = Influxd::start();
    let python = need("python3");
    influxd.query("CREATE DATABASE telegraf");
    let agent = root().join("e2e/conformance/udf/agent.py").display().to_string();
    let prepare = |member: &mut Member| {
        for (section, key, value) in [
            ("[[influxdb]]", "enabled", "true".to_owned()),
            ("[[influxdb]]", "disable-subscriptions", "true".to_owned()),
            ("[[influxdb]]", "urls", format!("[{:?}]", influxd.url())),
            ("[udf.functions.name]", "prog", format!("{:?}", python.display().to_string())),
            ("[udf.functions.name]", "args", format!("[{agent:?}, \"count\"]")),
            ("[udf.functions.name]", "timeout", "\"10s\"".to_owned()),
        ] {
            member.set(section, key, &value);
        }
    };
    let members = cluster_of(3, prepare);
    let receiver = Receiver::start();
    let posted = Receiver::start();
    let url = receiver.url("/");
    let folder = tempfile::tempdir().expect("a directory");
    let mut tasks = scripts();
    for (name, node) in [
        ("httpPost", format!("|httpPost('{}')", posted.url("/"))),
        ("name", "@name()".to_owned()),
        (
            "sideload",
            format!(
                "|sideload().source('file://{}').order('a.yml').field('limit', 1.0)",
                folder.path().display()
            ),
        ),
    ] {
        tasks.insert(name.to_owned(), format!("{CPU}{node}"));
    }
    let query = "batch|query('SELECT value FROM telegraf.autogen.cpu')";
    tasks.insert("query".to_owned(), format!("{query}.period(1m).every(1s).groupBy('host')"));
    for script in tasks.values_mut() {
        script.push_str("|alert().crit(lambda: TRUE)");
    }
    tasks.insert("deadman".to_owned(), format!("{SILENT}|deadman(0.0, 2s)"));
    let known = |name: &String| tasks.contains_key(name) || OTHERS.contains(&name.as_str());
    let missing: Vec<String> = documented().into_iter().filter(|name| !known(name)).collect();
    assert!(missing.is_empty(), "no task has {missing:?}");
    let loops = json!({"id": "loops", "status": "enabled", "script": LOOPS});
    members[0].send("POST", "/tasks", &loops).expect("defined");
    for (name, script) in &tasks {
        let id = format!(".id('{name} {{{{ .Group }}}}')");
        let script = format!("{script}{id}.stateChangesOnly().post('{url}')");
        members[0].define_of(if name == "query" { "batch" } else { "stream" }, name, &script);
    }
    all_run(&members, "loops");
    for name in tasks.keys() {
        all_run(&members, name);
    }
    let points = points();
    influxd.write("telegraf", &points);
    for member in &members {
        member.write(&points).expect("written");
        let path = "/kapacitor/v1/write?db=raw&rp=autogen";
        member.ask("POST", path, points.as_bytes()).expect("a response");
    }
    until("the receiver gets each node's alert", || {
        let ids: Vec<String> = receiver.alerts().into_iter().map(|alert| alert.id).collect();
        let is_silent = |name: &&String| !ids.iter().any(|id| id.starts_with(&format!("{name} ")));
        let silent: Vec<&String> = tasks.keys().filter(is_silent).collect();
        if silent.is_empty() { Ok(()) } else { Err(format!("{silent:?}")) }
    });
    let mut heard: BTreeMap<(String, String), usize> = BTreeMap::new();
    for alert in all_received(&receiver, &members) {
        *heard.entry((alert.id, alert.level)).or_default() += 1;
    }
    heard.retain(|_, times| *times > 1);
    assert!(heard.is_empty(), "more than once: {heard:?}");
}
