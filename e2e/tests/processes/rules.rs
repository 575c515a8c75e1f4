//! `kapacitor test` on data from a real InfluxDB.

use std::fmt::Write as _;
use std::time::{SystemTime, UNIX_EPOCH};

use e2e::Influxd;
use e2e::program::run;

/// A host that is busy for ten minutes in each hour; `n` is an integer.
fn fill(influxd: &Influxd) {
    influxd.query("CREATE DATABASE telegraf");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    let start = now - now % 3600 - 3 * 3600;
    let mut lines = String::new();
    for time in (start..now).step_by(10) {
        let (usage, n) = if time % 3600 < 600 { (95, 7) } else { (20, 1) };
        let _ = writeln!(lines, "cpu,host=a\\ b usage={usage},n={n}i,s=\"x\" {time}000000000");
    }
    influxd.write("telegraf", &lines);
}

#[test]
fn a_rule_runs_on_past_data() {
    let Some(influxd) = Influxd::start() else { return };
    fill(&influxd);
    let folder = tempfile::tempdir().expect("a folder");
    let script = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).expect("written");
        path.to_string_lossy().into_owned()
    };
    let rule = |condition: &str| {
        format!(
            "dbrp \"telegraf\".\"autogen\"\nstream|from().measurement('cpu').groupBy('host')\
             |alert().crit(lambda: {condition}).stateChangesOnly().topic('cpu')"
        )
    };
    // Integers stay integers: compared with a float they would fail.
    let stream = script("new.tick", &rule("\"n\" % 2 == 1 AND \"n\" > 5 AND \"usage\" > 90.0"));
    let other = script("old.tick", &rule("\"usage\" > 99.0"));
    let batch = script(
        "batch.tick",
        "dbrp \"telegraf\".\"autogen\"\nbatch|query('SELECT mean(usage) AS usage FROM telegraf.autogen.cpu')\
         .period(10m).every(10m).align().groupBy('host')\
         |alert().crit(lambda: \"usage\" > 90.0).stateChangesOnly().topic('cpu')",
    );
    let url = influxd.url();
    let said =
        run("kapacitor", &["test", &stream, "-since", "2h", "-from", &url, "-against", &other]);
    assert_eq!(said.code, Some(0), "{}{}", said.out, said.err);
    for expect in ["CRITICAL cpu:host=a b", "to: topic:cpu", "(0 alerts): ", " are new, 0 are gone"]
    {
        assert!(said.out.contains(expect), "{expect}\n{}", said.out);
    }
    assert!(!said.out.contains("Error"), "{}", said.out);
    // The new rule has a var that the old one lacks, and both read from two databases.
    influxd.query("CREATE DATABASE other");
    let limited = |name: &str, vars: &str| {
        let from = "stream|from().measurement('cpu').groupBy(by)";
        script(name, &format!("{vars}\n{from}|alert().crit(lambda: \"usage\" > 90.0).topic('cpu')"))
    };
    let new = limited("limit.tick", "var by list\nvar limit = 90.0");
    let old = limited("limits.tick", "var by list");
    let vars = r#"{"by": {"type": "list", "value": [{"type": "star", "value": ""}]},
        "limit": {"type": "float", "value": 95}}"#;
    let vars = script("vars.json", vars);
    let places = ["-dbrp", "telegraf.autogen", "-dbrp", "other.autogen"];
    let words = ["test", &new, "-against", &old, "-vars", &vars, "-from", &url, "-since", "2h"];
    let said = run("kapacitor", &[&words[..], &places].concat());
    assert!(said.out.contains("CRITICAL cpu:host=a b"), "{}{}", said.out, said.err);
    assert!(said.out.contains(": 0 are new, 0 are gone"), "{}{}", said.out, said.err);
    let elsewhere = script("other.tick", "stream|from().measurement('mem')|alert().topic('x')");
    let said = run("kapacitor", &["test", &elsewhere, "-from", &url]);
    assert!(said.err.contains("no points of telegraf.autogen.mem"), "{}{}", said.out, said.err);
    let said = run("kapacitor", &["test", &batch, "-since", "2h", "-from", &url]);
    assert_eq!(said.code, Some(0), "{}{}", said.out, said.err);
    for expect in ["CRITICAL cpu:host=a b", ":10:00Z  ", "12 queries"] {
        assert!(said.out.contains(expect), "{expect}\n{}", said.out);
    }
}
