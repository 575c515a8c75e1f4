//! The arguments and options of the command, and its exit codes.

use std::fmt::Write as _;

use expect_test::expect;

use super::{root, run};
use crate::fake_member::FakeMember;
use crate::kapacitor::test::suites::Suites;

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
