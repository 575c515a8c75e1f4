//! `kapacitor test` on data from a real InfluxDB.

use std::fmt::Write as _;
use std::time::{SystemTime, UNIX_EPOCH};

use e2e::program::run;
use e2e::{Influxd, Member, until};

use crate::problems::follow;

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
    let influxd = Influxd::start();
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
    for expect in ["CRITICAL cpu:host=a b", "to: topic:cpu", "(0 alerts): ", " added, 0 removed"] {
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
    assert!(said.out.contains(": 0 added, 0 removed"), "{}{}", said.out, said.err);
    let elsewhere = script("other.tick", "stream|from().measurement('mem')|alert().topic('x')");
    let said = run("kapacitor", &["test", &elsewhere, "-from", &url]);
    assert!(said.err.contains("no points of telegraf.autogen.mem"), "{}{}", said.out, said.err);
    let said = run("kapacitor", &["test", &batch, "-since", "2h", "-from", &url]);
    assert_eq!(said.code, Some(0), "{}{}", said.out, said.err);
    // Each change of level takes one more query, which shows that the host hasn't stopped.
    let counts = |alerts| format!(": {} queries, {alerts} alerts", 12 + alerts);
    assert!((3..=5).any(|alerts| said.out.contains(&counts(alerts))), "{}", said.out);
    for expect in ["CRITICAL cpu:host=a b", ":10:00Z  "] {
        assert!(said.out.contains(expect), "{expect}\n{}", said.out);
    }
}

#[test]
fn thresholds_are_compared_through_the_member() {
    let influxd = Influxd::start();
    let mut member = Member::prepare();
    influxd.query("CREATE DATABASE telegraf");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    for (minutes, usage) in [(50, 85), (40, 10), (30, 95), (20, 10)] {
        let time = now - 60 * minutes;
        let line = |host| format!("cpu,host={host} usage={usage} {time}000000000\n");
        influxd.write("telegraf", &["a", "b"].map(line).concat());
    }
    follow(&mut member, &influxd);
    member.run();
    let folder = member.directory().join("rules");
    let write = |name: &str, text: &str| {
        let path = folder.join(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        std::fs::write(&path, text).expect("written");
        path.display().to_string()
    };
    let alert = "|alert().id('{{ .TaskName }}/{{ .Group }}').crit(lambda: \"usage\" > limit)\
                 .stateChangesOnly().topic('t')";
    let template = write(
        "templates/high.tick",
        &format!("var limit = 80.0 stream|from('cpu').groupBy('host'){alert}"),
    );
    let task = "template-id: high\ndbrps: [telegraf.autogen]\n";
    write("tasks/cpu.yaml", task);
    write(
        "handlers/chat.yaml",
        "{id: chat, topic: t, kind: slack, notify: {group-by: [alertname]}}",
    );
    let rules = folder.display().to_string();
    assert_eq!(member.cli(&["apply", &rules]).code, Some(0));

    let tuned = write("tasks/cpu.yaml", &format!("{task}vars: {{limit: 90}}"));
    let query = "dbrp \"telegraf\".\"autogen\" var limit = 90.0 \
                 batch|query('SELECT usage FROM telegraf.autogen.cpu').period(5m).every(5m)";
    write("tasks/batch.tick", &format!("{query}{alert}"));
    write("tasks/mem.tick", "dbrp \"telegraf\".\"autogen\" stream|from('mem')|log()");
    let test = write(
        "a.test.yaml",
        "{task: cpu, tests: [{name: a, points: ['cpu,host=a usage=85'], alerts: [CRITICAL at 0s]}]}",
    );
    let halved = ["(8 alerts): 0 added, 4 removed", "Notifications: t/chat 4 → 2"];
    let table = [
        "```diff\n+ task batch\n",
        "| batch | 0 → 2 | t/chat 0 → 2 |",
        "| cpu | 8 → 4 | t/chat 4 → 2 |",
        "| mem | 0 → 0 | none | InfluxDB has no points of",
    ];
    for (words, expected) in [
        (&["apply", "-dry-run", "-since", "1h", &rules][..], &table[..]),
        (&["test", "cpu", "-since", "1h", "-var", "limit=90"], &halved),
        (&["test", &tuned, "-against", "cpu"], &halved),
        (&["test", "cpu", "-against", &template], &["(8 alerts): 0 added, 0 removed"]),
        (&["test", &test], &["1 passed"]),
    ] {
        let said = member.cli(words);
        let has_all = expected.iter().all(|text| said.out.contains(text));
        assert!(said.code == Some(0) && has_all, "{words:?}\n{}{}", said.out, said.err);
    }
    // Only a handler changes, in a topic that the alerts reach through another one.
    write("handlers/on.yaml", "{id: forward, topic: t, kind: publish, options: {topics: [u]}}");
    write("tasks/batch.tick", &format!("{query}{alert}.category('host')"));
    assert_eq!(member.cli(&["apply", &rules]).code, Some(0));
    write("handlers/pager.yaml", "{id: pager, topic: u, kind: slack}");
    let said = member.cli(&["apply", "-dry-run", "-since", "1h", &rules]).out;
    for expected in
        ["| cpu | 4 → 4 |", "u/pager 0 → 4 |  |", "u/pager 0 → 2 | The rule ran in isolation"]
    {
        assert!(said.contains(expected) && !said.contains("| mem |"), "{expected}\n{said}");
    }
    // InfluxDB leaves out series by their tags, but a condition on a field is left to the task.
    influxd.write("telegraf", &format!("cpu,host=a state=\"up\" {}000000000", now - 60));
    for (filter, expected) in [
        (r#""host" == 'b' OR "host" == 'it\'s'"#, ": 4 points"),
        (r#""host" == 'a' AND isPresent("state") AND "state" == 'up'"#, ": 5 points"),
        (r#""host" == 'a;b'"#, ": 0 points"),
        (r#""host" == 'into'"#, ": 9 points"),
        (r#""host" != 'a'"#, ": 9 points"),
    ] {
        let rule =
            write("filter.tick", &format!("stream|from('cpu').where(lambda: {filter})|log()"));
        let said = member.cli(&["test", &rule, "-since", "1h"]);
        assert!(said.out.contains(expected), "{filter}\n{}{}", said.out, said.err);
    }
    for statement in ["DROP+DATABASE+telegraf", "SHOW+USERS", "SHOW+TAG+KEYS+%3BDROP+DATABASE+a"] {
        let error = member.json(&format!("/influxdb/query?q={statement}")).expect_err(statement);
        assert!(error.contains("invalid query"), "{error}");
    }
    until("the audit trail has the queries", || {
        let log = member.log();
        if log.contains(r#"verb=query object="SELECT"#) { Ok(()) } else { Err(log) }
    });
}
