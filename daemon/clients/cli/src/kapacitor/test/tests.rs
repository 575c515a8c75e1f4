//! Runs the command as users do: on the examples, on the page in the docs, and on failing tests.

mod deadlines;
mod folders;
mod split;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use expect_test::{Expect, expect};

use super::suite::Suite;
use super::suites::Suites;
use crate::fake_member::{self, FakeMember};
use crate::tool::Outcome;

/// The root of the project.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

/// Runs `kapacitor test` on files in a folder. Removes the folder and the elapsed time from the
/// output.
fn run(folder: &Path, words: &[&str]) -> Outcome {
    let path = |word: &&str| match folder.join(word) {
        path if path.exists() => path.to_string_lossy().into_owned(),
        _ => (*word).to_owned(),
    };
    let words: Vec<String> = words.iter().map(path).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let mut outcome = fake_member::run(&crate::KAPACITOR, &words, &[]);
    outcome.out = outcome.out.replace(&format!("{}/", folder.display()), "");
    if let Some((text, took)) = outcome.out.rsplit_once(" in ")
        && took.ends_with(" s\n")
    {
        outcome.out = format!("{text} in 0.00 s\n");
    }
    outcome
}

/// Runs tests against a rule that alerts when `v` is above 5.
fn check(tests: &str, expect: Expect) {
    let script = "var all = stream|from().measurement('m').groupBy('host')\
                  |eval(lambda: \"v\" * 2.0).as('double').keep()|httpOut('now')\n\
                  all|influxDBOut().measurement('out')\n\
                  all|alert().id('{{ index .Tags \"host\" }}').message('v is {{ index .Fields \"v\" }}').crit(lambda: \"v\" > 5.0)\
                  .stateChangesOnly().log('/tmp/a.log').topic('t')";
    check_script(script, tests, expect);
}

fn check_script(script: &str, tests: &str, expect: Expect) {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("m.tick"), script).expect("written");
    let text = format!("script: m.tick\ntests:\n{tests}\n");
    std::fs::write(folder.path().join("m.test.yaml"), text).expect("written");
    let outcome = run(folder.path(), &["test", "m.test.yaml"]);
    expect.assert_eq(&format!("{}{}exit {}\n", outcome.out, outcome.err, outcome.code));
}

#[test]
fn the_examples_pass() {
    let outcome = run(&root().join("examples"), &["test", "rules"]);
    assert_eq!(outcome.code, 0, "{}{}", outcome.out, outcome.err);
}

#[test]
fn a_failure_shows_both_sides_on_a_time_line() {
    check(
        "
- name: all is wrong
  points:
  - m,host=a v=9 every 1m for 3m
  - m,host=a v=1 at 3m
  - m,host=b v=7 at 2m
  alerts:
  - alert: CRITICAL a at 0s
    message: v is 8
    to: slack
  - alert: CRITICAL a at 1m
    message: it goes on
  - alert: OK a at 3m
    to: [log:/tmp/a.log, topic:t]
  written:
  - out,host=a double=18 at 1m
  - out,host=a double=19 at 2m
  - out,host=c double=1 at 2m
  httpOut:
    now:
    - m,host=a v=9 at 2m
    - m,host=a v=2",
        expect![[r#"
            FAILED  m.test.yaml:4: all is wrong

                    expected                       got
              > 0s  CRITICAL a                     CRITICAL a
                    message: v is 8                message: v is 9
                    to: slack                      to: log:/tmp/a.log, topic:t
              > 1m  CRITICAL a                     -
                    message: it goes on
                1m  written: out,host=a double=18  written: out,host=a double=18
                2m  now: m,host=a v=9              now: m,host=a v=9
              > 2m  -                              CRITICAL b
                                                   message: v is 7
                                                   to: log:/tmp/a.log, topic:t
              > 2m  written: out,host=a double=19  written: out,host=a double=18,v=9
              > 2m  written: out,host=c double=1   -
              > 3m  now: m,host=a v=2              now: m,host=a double=2,v=1
                3m  OK a                           OK a
                    to: log:/tmp/a.log, topic:t    to: log:/tmp/a.log, topic:t

            1 failed, 0 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_repeated_alert_comes_with_advice() {
    check_script(
        "stream|from('m')|alert().crit(lambda: TRUE).topic('t')",
        "- {name: once, points: [m v=1 every 1m for 2m], alerts: [CRITICAL at 0s]}",
        expect![[r#"
            FAILED  m.test.yaml:3: once

                    expected  got
                0s  CRITICAL  CRITICAL m:nil
              > 1m  -         CRITICAL m:nil
                              message: m:nil is CRITICAL
                              to: topic:t

              Note: an alert is repeated for every point, unless it uses .stateChangesOnly() or .for(), or its handler has `notify`

            1 failed, 0 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn failures_come_with_explanations() {
    check(
        "
- name: another measurement
  points: [n v=9]
  alerts: [CRITICAL at 0s]
- name: no such field
  points: [m w=9 every 1s for 9s]
  alerts: [CRITICAL at 0s]
- name: no such output
  httpOut: {nov: []}
- name: sent once
  points: [m v=9 every 1m for 3m]
  alerts: [CRITICAL every 1m for 3m]
- name: no alert
  points: [m v=1]",
        expect![[r#"
            ok      m.test.yaml:15: no alert
            FAILED  m.test.yaml:4: another measurement
              no point reached the rule: it reads `m`, but the points are in `n`

                    expected  got
              > 0s  CRITICAL  -

            FAILED  m.test.yaml:7: no such field
              `v` is missing from the points that eval2 receives

                    expected  got
              > 0s  CRITICAL  -

              Log, 0s: eval2: line 1: error evaluating expression: left reference value "v" is missing value (the point has w) (9 times)

            FAILED  m.test.yaml:10: no such output
              the script has no httpOut('nov'): did you mean now?
            FAILED  m.test.yaml:12: sent once

                    expected         got
                0s  CRITICAL         CRITICAL m:host=
              > 1m  CRITICAL         -
                    once more at 2m

            4 failed, 1 passed in 0.00 s
            exit 1
        "#]],
    );
}

/// Otherwise the test would always pass.
#[test]
fn a_test_without_alerts_fails_if_the_alert_has_no_handler() {
    check_script(
        "stream|from().measurement('cpu')|alert().crit(lambda: \"v\" > 90)",
        "
- name: high
  points: [cpu v=95i]
- name: low
  points: [cpu v=5i]",
        expect![[r#"
            ok      m.test.yaml:6: low
            FAILED  m.test.yaml:4: high
              alert2 raised alerts, but has nowhere to send them: add a handler, such as .log('/tmp/alerts.log'), or a .topic('NAME')
            1 failed, 1 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_test_without_alerts_passes_if_they_are_held_back() {
    check_script(
        "stream|from()|alert().crit(lambda: TRUE).log('/tmp/a.log')",
        "
- name: silenced
  points: ['m,host=a v=9']
  silences: [{match: [team!=db], for: 1h}]",
        expect![[r#"
            ok      m.test.yaml:4: silenced
            1 passed in 0.00 s
            exit 0
        "#]],
    );
}

/// Otherwise a test that expects no alerts would always pass.
#[test]
fn a_test_fails_if_no_data_reach_the_alert() {
    let script = "stream|from().measurement('cpu').where(lambda: \"cpu\" == 'all').groupBy('host')\
                  |window().period(5m).every(5m)|mean('usage_idle').as('idle')\
                  |alert().crit(lambda: \"idle\" < 10.0).log('/tmp/a.log')";
    check_script(
        script,
        "
- name: the data come to the alert
  points: ['cpu,cpu=all usage_idle=50 every 1m for 6m']
- {name: no points on purpose, until: 1h}
- name: nothing at all
- name: wrong measurement
  points: ['cpuu,cpu=all usage_idle=5 every 1m for 9m']
- name: wrong database
  points: {other.autogen: ['cpu,cpu=all usage_idle=5 every 1m for 9m']}
- name: wrong field
  points: ['cpu,cpu=all usage_idel=5 every 1m for 9m']
- name: wrong tag
  points: ['cpu,cpu=al usage_idle=5 every 1m for 9m']
- name: too short for the window
  points: ['cpu,cpu=all usage_idle=5 every 1m for 3m']
- name: wrong time
  points: ['cpu,cpu=all usage_idle=5 every 1m for 6m']
  alerts: [CRITICAL at 4m]
- name: no query
  answers: ['cpu,cpu=all usage_idle=5 every 1m for 3m']",
        expect![[r#"
            ok      m.test.yaml:4: the data come to the alert
            ok      m.test.yaml:6: no points on purpose
            FAILED  m.test.yaml:7: nothing at all
              the test has neither `points` nor `alerts`: add one of them, or `until`
            FAILED  m.test.yaml:8: wrong measurement
              no point reached the rule: it reads `cpu`, but the points are in `cpuu`
            FAILED  m.test.yaml:10: wrong database
              no point reached the rule: it reads `cpu` in telegraf.autogen, but the points are in `cpu` in other.autogen
            FAILED  m.test.yaml:12: wrong field
              `usage_idle` is missing from the points that mean3 receives: did you mean `usage_idel`?
              Log, 5m: mean3: line 1: field usage_idle missing from point cannot aggregate (did you mean "usage_idel"?) (5 times)

            FAILED  m.test.yaml:14: wrong tag
              alert4 received no data: from1 filtered out all points: add one that matches its measurement and `where`
            FAILED  m.test.yaml:16: too short for the window
              alert4 received no data: window2 hasn't closed: add a point after its end, or a later `until` if the points come at irregular times
            FAILED  m.test.yaml:18: wrong time

                    expected  got
              > 4m  CRITICAL  -
              > 5m  -         CRITICAL cpu:host=
                              message: cpu:host= is CRITICAL
                              to: log:/tmp/a.log

              Note: a window with a `period` emits after its end, and emits partial windows unless the script uses .fillPeriod()

            FAILED  m.test.yaml:21: no query
              a stream task doesn't run queries: put its data under `points`
            8 failed, 2 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_count_without_rows_is_zero_unless_the_test_has_the_points_of_a_host() {
    let script = "batch|query('SELECT count(v) AS n FROM telegraf.autogen.m').period(1m).every(1m)\
                  .groupBy('host')|alert().crit(lambda: \"n\" > 3).stateChangesOnly().topic('t')";
    check_script(
        script,
        "
- name: regular results are no regular points
  answers: ['m,host=a n=6 every 1m for 5m']
  alerts: [CRITICAL at 1m, OK at 6m]
- name: nor are those with a key
  answers: {'count(v)': ['m,host=a n=6 every 1m for 5m']}
  alerts: [CRITICAL at 1m, OK at 6m]
- name: a host stops
  answers:
    count(v): ['m,host=a n=6 every 1m for 5m']
    SELECT *: ['m,host=a v=1 every 10s for 5m']
  until: 10m
  alerts: [CRITICAL at 1m]",
        expect![[r#"
            ok      m.test.yaml:4: regular results are no regular points
            ok      m.test.yaml:7: nor are those with a key
            ok      m.test.yaml:10: a host stops
            3 passed in 0.00 s
            exit 0
        "#]],
    );
}

#[test]
fn a_batch_test_in_which_no_query_finds_a_line_fails() {
    let script = "batch|query('SELECT v FROM telegraf.autogen.m').period(1m).every(1m)\
                  |alert().crit(lambda: \"v\" > 5.0).log('/tmp/a.log')";
    check_script(
        script,
        "
- name: a line is found
  answers: [m v=1 every 10s for 3m]
- name: InfluxDB has nothing
  until: 5m
- name: wrong measurement
  answers: [n v=9 every 10s for 3m]
- name: points for a batch
  points: [m v=9 every 10s for 3m]",
        expect![[r#"
            ok      m.test.yaml:4: a line is found
            ok      m.test.yaml:6: InfluxDB has nothing
            FAILED  m.test.yaml:8: wrong measurement
              no query matched a line in `answers`: a query runs once per `every`, and returns the lines for its measurement that fall within the last `period`
              Log, 1m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:00:00Z' AND time < '2024-01-01T00:01:00Z'
              Log, 2m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:01:00Z' AND time < '2024-01-01T00:02:00Z'
              Log, 3m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:02:00Z' AND time < '2024-01-01T00:03:00Z'

            FAILED  m.test.yaml:10: points for a batch
              a batch task doesn't receive points: put the query results under `answers`
              Log, 1m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:00:00Z' AND time < '2024-01-01T00:01:00Z'
              Log, 2m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:01:00Z' AND time < '2024-01-01T00:02:00Z'
              Log, 3m: no result for SELECT v FROM telegraf.autogen.m WHERE time >= '2024-01-01T00:02:00Z' AND time < '2024-01-01T00:03:00Z'

            2 failed, 2 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_dead_man_switch_alerts_without_data() {
    let script = "stream|from().measurement('m').groupBy('host')|deadman(0.0, 10m).id('x').log('/tmp/a.log')";
    check_script(
        script,
        "
- name: nothing ever comes
  alerts: [CRITICAL x at 20m]
- name: a host writes
  points: ['m,host=a v=1 every 1m for 30m']
- name: too short
  points: ['m,host=a v=1 every 1m for 15m']
- name: wrong measurement
  points: ['n,host=a v=1 every 1m for 9m']",
        expect![[r#"
            ok      m.test.yaml:4: nothing ever comes
            ok      m.test.yaml:6: a host writes
            FAILED  m.test.yaml:8: too short
              alert5 received no data: points are counted from one multiple of the interval to the next: add `until`
            FAILED  m.test.yaml:10: wrong measurement
              no point reached the rule: it reads `m`, but the points are in `n`
            2 failed, 2 passed in 0.00 s
            exit 1
        "#]],
    );
}

#[test]
fn a_mistake_in_a_file_is_a_failure_with_its_line() {
    check(
        "- name: x\n  point: [m v=1]",
        expect![[r#"
        FAILED  m.test.yaml:4
          tests[0]: unknown key `point`: did you mean `points`?
        1 failed, 0 passed in 0.00 s
        exit 1
    "#]],
    );
    check(
        "- name: x\nhandlers:\n- none.yaml",
        expect![[r#"
        FAILED  m.test.yaml:5
          open none.yaml: no such file or directory
        1 failed, 0 passed in 0.00 s
        exit 1
    "#]],
    );
}

#[test]
fn a_test_is_shown_with_its_line_however_its_name_is_written() {
    check(
        "
- name: 'it isn''t busy' # a comment
  until: 1m
- name: \"a \\\"b\\\"\"
  until: 1m
- {name: between braces, until: 1m}
- name: \"over
    two lines\"
  until: 1m
- until: 1m
  name: last",
        expect![[r#"
            ok      m.test.yaml:4: it isn't busy
            ok      m.test.yaml:6: a "b"
            ok      m.test.yaml:8: between braces
            ok      m.test.yaml: over two lines
            ok      m.test.yaml:13: last
            5 passed in 0.00 s
            exit 0
        "#]],
    );
}

#[test]
fn all_files_of_a_test_are_watched() {
    let folder = tempfile::tempdir().expect("a folder");
    let tests = "script: a.tick\nhandlers: [h.yaml]\ntests:\n- name: x\n  points: [file: a.lp]\n  answers: [file: b.lp]\n";
    std::fs::write(folder.path().join("a.test.yaml"), tests).expect("written");
    std::fs::write(folder.path().join("h.yaml"), "{id: h, topic: t, kind: slack}")
        .expect("written");
    let mut suites = Suites::default();
    suites.run(&folder.path().join("a.test.yaml"));
    let names: Vec<_> = suites.files().iter().filter_map(|file| file.file_name()).collect();
    assert_eq!(names, ["a.lp", "a.test.yaml", "a.tick", "b.lp", "h.yaml"]);
}

#[test]
fn usage_errors_and_missing_files_have_other_exit_codes() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("a.tick"), "stream|log()").expect("written");
    let folder_name = folder.path().to_string_lossy().into_owned();
    for (words, code, expect) in [
        (&["test"][..], 2, "Must provide a test file"),
        (&["test", "/none"], 3, "Error: /none: no such file or directory"),
        (&["test", &folder_name], 3, "contains no *.test.yaml files"),
        (&["test", "a.tick", "b.test.yaml"], 2, "a.tick is a rule: it cannot be combined"),
        (&["test", "a.tick"], 2, "a.tick is a rule: write tests for it"),
        (&["test", "a.tick", "-from", "x"], 4, "Unsupported protocol scheme: x"),
        (&["test", "a.tick", "-from", "http://h", "-since", "soon"], 2, "invalid value \"soon\""),
        (
            &["test", "a.tick", "-from", "http://h", "-junit", "x"],
            2,
            "-junit applies to test files",
        ),
        (&["test", "b.test.yaml", "-vars", "v.json"], 2, "-vars applies to one rule"),
    ] {
        let outcome = run(folder.path(), words);
        assert_eq!(outcome.code, code, "{words:?}: {}", outcome.err);
        assert!(outcome.err.contains(expect), "{words:?}: {}", outcome.err);
    }
}

#[test]
fn the_login_in_the_url_reaches_influxdb() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = "dbrp \"db\".\"rp\"\nstream|from().measurement('m')|log()";
    std::fs::write(folder.path().join("a.tick"), script).expect("written");
    for (login, expect) in [("", ""), ("u:p@", "Basic dTpw"), ("token:a-b_c==@", "Token a-b_c==")] {
        let influxdb = FakeMember::start(|_| (401, "", String::new()));
        let url = format!("http://{login}{}", influxdb.address);
        let outcome = run(folder.path(), &["test", "a.tick", "-from", &url]);
        assert_eq!(influxdb.last().authorization, expect, "{}", outcome.err);
    }
}

#[test]
fn a_thousand_tests_in_ten_files_all_run() {
    let folder = tempfile::tempdir().expect("a folder");
    let rules = root().join("examples/rules");
    std::fs::copy(rules.join("cpu.tick"), folder.path().join("cpu.tick")).expect("copied");
    for file in 0..10 {
        let mut text = "script: cpu.tick\ntests:\n".to_owned();
        for test in 0..100 {
            let _ = writeln!(
                text,
                "- name: number {test}\n  points:\n  - cpu,cpu=cpu-total,host=a usage_idle=5 every 10s for 5m"
            );
            text.push_str("  alerts:\n  - CRITICAL cpu/a at 0s\n");
        }
        std::fs::write(folder.path().join(format!("{file}.test.yaml")), text).expect("written");
    }
    let outcome = run(folder.path(), &["test", &folder.path().to_string_lossy()]);
    assert_eq!(outcome.out, "1000 passed in 0.00 s\n");
}

#[test]
fn ci_systems_get_junit() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("report.xml");
    let script = "stream|from()|alert().crit(lambda: TRUE).log('/a.log')";
    std::fs::write(folder.path().join("m.tick"), script).expect("written");
    let tests =
        "script: m.tick\ntests:\n- {name: a < b, until: 1m}\n- name: fails\n  points: [m v=1]\n";
    std::fs::write(folder.path().join("m.test.yaml"), tests).expect("written");
    let outcome = run(folder.path(), &["test", "m.test.yaml", "-junit", &file.to_string_lossy()]);
    assert_eq!(outcome.code, 1);
    let junit = std::fs::read_to_string(file).expect("written");
    let junit = junit.replace(&format!("{}/", folder.path().display()), "");
    let (before, after) = junit.split_once(" time=\"").expect("a time");
    let after = after.split_once('"').expect("its end").1;
    expect![[r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <testsuites name="kapacitor test" tests="2" failures="1">
          <testsuite name="m.test.yaml" tests="2" failures="1">
            <testcase classname="m.test.yaml" name="a &lt; b" file="m.test.yaml" line="3""#]]
    .assert_eq(before);
    assert!(after.contains("&gt; 0s  -") && after.ends_with("</testsuites>\n"), "{after}");
}

/// A reader who follows the page gets the output that it shows.
#[test]
fn the_page_of_the_docs_can_be_followed() {
    let file = root().join("docs/testing-rules.md");
    let page = std::fs::read_to_string(&file).expect("the page");
    let folder = tempfile::tempdir().expect("a folder");
    let mut said = String::new();
    let mut fresh = String::new();
    let mut rest = &*page;
    while let Some((before, block)) = rest.split_once("\n```") {
        let (kind, block) = block.split_once('\n').expect("a line");
        let (block, after) = block.split_once("```").expect("its end");
        fresh += before;
        fresh += "\n```";
        let mut shown = block.to_owned();
        match kind {
            "sh" => said = follow(folder.path(), block),
            "text" => shown.clone_from(&said),
            _ => {}
        }
        fresh.extend([kind, "\n", &*shown, "```"]);
        rest = after;
    }
    fresh += rest;
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(file, fresh).expect("written");
    } else {
        assert!(page == fresh, "run this test with UPDATE=1: the page differs from\n{said}");
    }
}

#[test]
fn the_examples_of_the_reference_are_valid() {
    let page = std::fs::read_to_string(root().join("docs/testing-rules.md")).expect("the page");
    assert!(page.contains("```yaml\n"), "the page has examples");
    for rest in page.split("```yaml\n").skip(1) {
        let (block, _) = rest.split_once("```").expect("its end");
        let suite = Suite::read(&format!("script: x\ntests:\n- name: x\n{block}"));
        assert!(suite.is_ok(), "{block}{suite:?}");
    }
}

#[test]
fn every_key_is_documented() {
    let page = std::fs::read_to_string(root().join("docs/testing-rules.md")).expect("the page");
    for file in ["zzzzzzzzzz: 1", "script: x\ntests:\n- zzzzzzzzzz: 1"] {
        let mistake = Suite::read(file).expect_err("an unknown key").text;
        let known: Vec<_> = mistake.split('`').skip(3).step_by(2).collect();
        assert!(known.len() > 5, "{mistake}");
        for key in known {
            assert!(page.contains(&format!("| `{key}` | ")), "the page does not explain {key}");
        }
    }
}

/// Executes a shell block of the page: writes files and runs `kapacitor`.
fn follow(folder: &Path, block: &str) -> String {
    let mut said = String::new();
    let mut lines = block.lines();
    while let Some(line) = lines.next() {
        let words: Vec<&str> = line.split(' ').collect();
        match &words[..] {
            ["cat", mode, name, "<<'END'"] => {
                let text: String = lines
                    .by_ref()
                    .take_while(|line| *line != "END")
                    .flat_map(|l| [l, "\n"])
                    .collect();
                let path = folder.join(name);
                let old = match *mode {
                    ">>" => std::fs::read_to_string(&path).expect("it is there"),
                    _ => String::new(),
                };
                std::fs::write(path, old + &text).expect("written");
            }
            ["kapacitor", words @ ..] => {
                let outcome = run(folder, words);
                assert!(outcome.code <= 1, "{line}: {}", outcome.err);
                said += &outcome.err.replace(&format!("{}/", folder.display()), "");
                said += &outcome.out;
            }
            _ => panic!("unknown command {line:?}"),
        }
    }
    said
}
