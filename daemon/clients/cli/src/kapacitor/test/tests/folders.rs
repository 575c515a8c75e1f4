//! Tests in a folder of rules: they run its task files, and fail if it is invalid or unsafe.

use std::fs;
use std::os::unix::fs::symlink;

use super::run;

const FILES: [(&str, &str); 5] = [
    ("../key", "token: sesame: x"),
    (
        "templates/db/high.tick",
        "var limit = 9.0\nvar hold = 1h\n\
         stream|from('m')|alert().id('{{ .TaskName }}').crit(lambda: \"v\" > limit).for(hold).topic('t')",
    ),
    ("tasks/db/locks.yaml", "{template-id: high, dbrps: [d.r], vars: {limit: 5, hold: 2m}}"),
    ("handlers/db/pager.yaml", "{id: h, topic: t, kind: post, options: {url: '${URL}'}}"),
    (
        "tests/a.test.yaml",
        "{task: ../tasks/db/locks.yaml, handlers: [../handlers], tests: [{name: a, \
         points: [m v=6 every 1m for 5m], alerts: [{alert: CRITICAL locks at 2m, to: post}]}]}",
    ),
];

#[test]
fn tests_use_the_overrides_and_silences_of_their_folder() {
    let top = tempfile::tempdir().expect("a folder");
    for (name, text) in [
        ("set-name", "db"),
        (
            "templates/high.tick",
            "var limit = 9.0\nstream|from('m').groupBy('host')|alert().id('{{ .Tags.host }}')\
             .crit(lambda: \"v\" > limit).topic('t')",
        ),
        (
            "tasks/a.yaml",
            "{template-id: high, dbrps: [d.r], overrides: [{match: [host=db*], vars: {limit: 5}}]}",
        ),
        ("handlers/h.yaml", "{id: h, topic: t, kind: slack}"),
        ("silences/night.yaml", "{match: [host=db2], during: 'Mon 00:00-01:00 UTC'}"),
        (
            "tests/a.test.yaml",
            "task: ../tasks/a.yaml\nhandlers: [../handlers]\nsilences: [../silences]\ntests:\n\
             - name: deployed\n  points: ['m,host=db1 v=6', 'm,host=db2 v=6', 'm,host=web v=6']\n  \
               alerts: [CRITICAL db1 at 0s, CRITICAL db2 at 1h]\n\
             - name: replaced\n  overrides: [{match: [host=web], vars: {limit: 1}}]\n  \
               points: ['m,host=db1 v=6', 'm,host=web v=6']\n  alerts: [CRITICAL web at 0s]\n",
        ),
    ] {
        let path = top.path().join("rules").join(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("created");
        fs::write(path, text).expect("written");
    }
    let outcome = run(top.path(), &["test", "rules"]);
    assert!(
        outcome.code == 0 && outcome.out.contains("2 passed"),
        "{}{}",
        outcome.out,
        outcome.err
    );
}

/// A text that begins with `>` makes a link.
#[test]
fn a_folder_passes_only_if_all_its_files_are_valid() {
    for (name, text, code, expected) in [
        ("README.md", "", 0, "1 passed"),
        ("tests/b_test.yaml", "{script: b.tick, tests: []}", 1, "rename it to end in .test.yaml"),
        ("b.test.yaml.txt", "{task: b, tests: []}", 1, "rename it to end in .test.yaml"),
        ("tests/b.test.yaml.disabled", "{task: b, tests: []}", 0, "1 passed"),
        ("tests/promtool.yaml", "{rule_files: [a], tests: []}", 0, "1 passed"),
        (
            "handlers/b.yaml",
            "{id: b, topic: u, kind: smtp, options: {to: ['${TO}']}}",
            0,
            "1 passed",
        ),
        ("handlers/pager.yaml", "{id: h, topic: t, kind: slack}", 1, "defines the same ID"),
        ("templates/high.tick", "stream|log()", 1, "defines the same ID"),
        ("tasks/b.yaml", "{template-id: high, vars: {limt: 1}}", 1, "did you mean limit?"),
        ("tasks/b.yaml", "{template-id: high, vars: {hold: 30}}", 1, "30 needs a unit"),
        (
            "tasks/b.yaml",
            "{template-id: high, dbrps: [d.r], overrides: [{match: [host=a], vars: {limit: 1}}]}",
            1,
            "override 1 (host=a): ",
        ),
        ("silences/a.yaml", "{match: [host=a]}", 1, "needs a schedule or an end"),
        ("silences/a.yaml", "{match: [host=a], during: Sun UTC}", 1, "set-name"),
        ("tasks/b.tick", ">../../key", 1, "this symlink points outside the directory"),
        ("b.test.yaml", ">../key", 3, "this symlink points outside the directory"),
        ("b.test.yaml", "{script: ../key, tests: [name: b]}", 1, "expected a .tick file"),
        (
            "b.test.yaml",
            "{script: tasks/db/locks.yaml, tests: [{name: b, points: [file: ../key]}]}",
            1,
            "must be a .lp or .srpl file",
        ),
    ] {
        let top = tempfile::tempdir().expect("a folder");
        fs::create_dir(top.path().join("rules")).expect("created");
        for (name, text) in FILES.into_iter().chain([(name, text)]) {
            let path = top.path().join("rules").join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("created");
            match text.strip_prefix('>') {
                Some(target) => symlink(target, path).expect("linked"),
                None => fs::write(path, text).expect("written"),
            }
        }
        let outcome = run(top.path(), &["test", "rules"]);
        let said = outcome.out + &outcome.err;
        assert_eq!(outcome.code, code, "{text}: {said}");
        assert!(said.contains(expected) && !said.contains("sesame"), "{text}: {said}");
    }
}
