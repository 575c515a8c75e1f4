//! Runs the command on folders of valid and of invalid files.

use std::fs;
use std::path::Path;

use expect_test::{Expect, expect};

use crate::{KAPACITOR, fake_member};

const TEMPLATE: &str = "var crit float\nstream\n    |from()\n    |alert()\n        .crit(lambda: \"v\" > crit).slack()\n";

fn check(files: &[(&str, &str)], expect: Expect) {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(path, text).expect("written");
    }
    let root = folder.path().to_string_lossy();
    let outcome = fake_member::run(&KAPACITOR, &["check", &root], &[]);
    let said = format!("{}{}exit {}\n", outcome.err, outcome.out, outcome.code);
    expect.assert_eq(&said.replace(&format!("{root}/"), ""));
}

#[test]
fn the_examples_are_valid() {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../examples");
    let outcome = fake_member::run(&KAPACITOR, &["check", &examples.to_string_lossy()], &[]);
    assert_eq!((outcome.code, &*outcome.err), (0, ""));
}

#[test]
fn valid_files_need_no_configuration() {
    check(
        &[
            ("batch.tick", "batch|query('SELECT v FROM d.r.m').period(1m).every(1m)|log()"),
            (
                "outputs.tick",
                "stream|from()|sideload().source('file:///no')|alert().crit(lambda: TRUE)\
                 .slack().post().endpoint('e')",
            ),
            ("template.tick", TEMPLATE),
            ("udf.tick", "stream|from()@scale().by(2)"),
            ("other.yaml", "["),
            ("r/templates/t.tick", TEMPLATE),
            ("r/tasks/a.tick", "dbrp \"d\".\"r\"\nstream|from()|log()"),
            (
                "r/tasks/b.yaml",
                "template-id: t\ndbrps: [d.r]\nvars: {crit: {type: float, value: 1}}",
            ),
            ("r/handlers/h.json", r#"{"id": "h", "topic": "t", "kind": "slack"}"#),
        ],
        expect![[r#"
            Note: udf.tick: only the syntax was checked, because @scale() is a user-defined function
            Checked 8 definitions: no errors
            exit 0
        "#]],
    );
}

#[test]
fn errors_in_scripts_are_shown_with_their_line() {
    check(
        &[
            ("ambiguous.tick", "stream|from()|alert()\n.annotation('id', '{{ .ID')\n.id('a')"),
            ("annotation.tick", "stream|from()|alert()\n.annotation('a', '{{ .ID')\n.id('a')"),
            ("empty.tick", ""),
            ("name.tick", "stream\n    |from()\n    |alertt()"),
            ("node.tick", "stream\n    |from()\n    |eval(lambda: 1)\n    |log()"),
            ("start.tick", "stream\n    |from()\n    |alert()\n        .message('{{ .ID')"),
            ("syntax.tick", "stream\n    |from(\n"),
            ("tasks/no-dbrp.tick", "stream|from()|log()"),
            ("tasks/var.tick", TEMPLATE),
            ("templates/a b.tick", TEMPLATE),
        ],
        expect![[r#"
            ambiguous.tick:1:15: template: id:1: unclosed action
              1 | stream|from()|alert()
                |               ^
            annotation.tick:2:2: template: a:1: unclosed action
              2 | .annotation('a', '{{ .ID')
                |  ^
            empty.tick: a script must use either `stream` or `batch`, but this one uses neither or both
            name.tick:3:6: no method or property "alertt" on FromNode (did you mean alert?)
              3 |     |alertt()
                |      ^
            node.tick:3:6: must specify same number of expressions and .as() names: got 0 as names, and 1 expressions.
              3 |     |eval(lambda: 1)
                |      ^
            start.tick:4:10: template: message:1: unclosed action
              4 |         .message('{{ .ID')
                |          ^
            syntax.tick:3:1: unexpected EOF, expected "number","string","duration","identifier","TRUE","FALSE","==","(","-","!"
              3 | 
                | ^
            tasks/no-dbrp.tick: the task has no database: start the script with a line such as dbrp "telegraf"."autogen", or set dbrps in a task file
            tasks/var.tick:1:5: missing value for var "crit".
              1 | var crit float
                |     ^
            templates/a b.tick: template ID must contain only letters, numbers, '-', '.' and '_'. "a b"
            Checked 10 definitions: 10 invalid, 0 valid
            exit 1
        "#]],
    );
}

#[test]
fn errors_in_task_files_point_at_their_key() {
    check(
        &[
            ("templates/t.tick", TEMPLATE),
            ("tasks/both.yaml", "script: dbrp \"d\".\"r\" stream|from()|log()\ndbrps: [d.r]"),
            ("tasks/both.yml", "template-id: t"),
            ("tasks/empty.yaml", "dbrps: [d.r]"),
            ("tasks/inline.yaml", "dbrps: [d.r]\nscript: stream|form()"),
            ("tasks/key.json", "{\n  \"template-id\": \"t\",\n  \"dbrp\": []\n}"),
            ("tasks/missing.yaml", "dbrps: [d.r]\ntemplate-id: t"),
            ("tasks/name.yaml", "template-id: t\nvars:\n  crt: {type: float, value: 1}"),
            ("tasks/syntax.yaml", "# für\nvars: a: b"),
            ("tasks/template.yaml", "template-id: nope"),
            ("tasks/value.yaml", "template-id: t\nvars:\n  crit: {type: float, value: high}"),
        ],
        expect![[r#"
            tasks/both.yaml:2:1: the script has a dbrp statement: remove dbrps
              2 | dbrps: [d.r]
                | ^
            tasks/both.yml: tasks/both.yaml defines the same ID: remove one of them
            tasks/empty.yaml: a task needs a script or a template-id
            tasks/inline.yaml:2:1: line 1 char 8: no method or property "form" on StreamNode (did you mean from?)
              2 | script: stream|form()
                | ^
            tasks/key.json:3:4: unknown key `dbrp`: did you mean `dbrps`?
              3 |   "dbrp": []
                |    ^
            tasks/missing.yaml:2:1: templates/t.tick:1:5: missing value for var "crit".
              2 | template-id: t
                | ^
            tasks/name.yaml:3:3: the script has no var crt: did you mean crit?
              3 |   crt: {type: float, value: 1}
                |   ^
            tasks/syntax.yaml:2:8: mapping values are not allowed in this context
              2 | vars: a: b
                |        ^
            tasks/template.yaml:1:1: unknown template nope: add templates/nope.tick
              1 | template-id: nope
                | ^
            tasks/value.yaml:3:3: invalid var crit: expected type float, got "high"
              3 |   crit: {type: float, value: high}
                |   ^
            Checked 11 definitions: 10 invalid, 1 valid
            exit 1
        "#]],
    );
}

#[test]
fn a_rule_that_cannot_fire_gets_a_warning_once_its_vars_have_values() {
    let template = "dbrp \"d\".\"r\"\nvar ago duration\n\
        var old = batch|query('SELECT v FROM d.r.m').every(1m).offset(ago)\n\
        batch|query('SELECT v FROM d.r.m').every(1m)|join(old).as('a', 'b')|httpOut('o')";
    check(
        &[
            ("templates/compare.tick", template),
            ("tasks/same.yaml", "template-id: compare\nvars: {ago: 0s}"),
            ("tasks/yesterday.yaml", "template-id: compare\nvars: {ago: 1d}"),
            ("tasks/other.tick", "dbrp \"d\".\"r\"\nstream|from().database('e')|log()"),
            ("handlers/a.yaml", "id: a\ntopic: t\nkind: slack\nmatch: [severity=critical]"),
        ],
        expect![[r#"
            Note: handlers/a.yaml: severity=critical tests a tag named severity, not the alert's level: write level=CRITICAL, or put "severity" in quotes if your alerts have that tag
            Note: tasks/other.tick: from() selects points from database "e", but the task only receives points from d.r
            Note: tasks/yesterday.yaml: the join on line 4 needs equal timestamps, but its inputs are 1d apart (add |shift(1d) to the input that ends on line 3)
            Checked 5 definitions: no errors
            exit 0
        "#]],
    );
}

#[test]
fn common_mistakes_in_handler_files_come_with_advice() {
    check(
        &[
            ("handlers/comment.yaml", "id: a\ntopic: t\nkind: slack\noptions:\n  channel: #db"),
            ("handlers/email.yaml", "id: b\ntopic: t\nkind: email"),
            ("handlers/match.yaml", "id: f\ntopic: t\nkind: slack\nmatch:"),
            ("handlers/nameless.yaml", "topic: t\nkind: slack"),
            ("handlers/notify.yaml", "id: g\ntopic: t\nkind: slack\nnotify:"),
            ("handlers/number.yaml", "topic: t\nid: 1\nkind: slack"),
            ("handlers/option.yaml", "id: c\nkind: publish\noptions:\n  topic: [u]\ntopic: t"),
            ("handlers/topic.yaml", "id: e\ntopic: a b\nkind: slack"),
            ("handlers/valid.yaml", "id: d\ntopic: t\nkind: slack\noptions: # mine\n  channel: db"),
        ],
        expect![[r#"
            handlers/comment.yaml:5:3: YAML reads the value of `channel` as a comment: quote it, as in `channel: '#…'`, or put a space after # if it is a comment
            handlers/email.yaml:3:1: unsupported action kind "email": did you mean smtp?
            handlers/match.yaml:4:1: `match` must be a list of strings such as [team=db], or a lambda: remove it to match all alerts
            handlers/nameless.yaml: `id` is missing
            handlers/notify.yaml:4:1: `notify` must be a map: write `notify: {}` for the defaults
            handlers/number.yaml:2:1: `id` must be a string
            handlers/option.yaml:4:3: failed to decode options into *publish.HandlerConfig: unknown option "topic": did you mean topics?
            handlers/topic.yaml:2:1: topic ID must contain only letters, numbers, '-', '.', ':' and '_'. "a b"
            Checked 9 definitions: 8 invalid, 1 valid
            exit 1
        "#]],
    );
}

#[test]
fn errors_in_handler_files_show_no_secrets() {
    check(
        &[
            ("handlers/kind.yaml", "id: a\ntopic: t\nkind: slak"),
            ("handlers/match.yaml", "id: b\ntopic: t\nkind: slack\nmatch: level() =="),
            ("handlers/matcher.yaml", "id: e\ntopic: t\nkind: slack\nmatch: [a=b, 'host=~db[0']"),
            ("handlers/option.yaml", "{id: c, topic: t, kind: post, options: {timeout: secret}}"),
            ("handlers/syntax.yaml", "options:\n  token: secret: x"),
            ("handlers/topic.yaml", "id: d\nkind: slack"),
        ],
        expect![[r#"
            handlers/kind.yaml:3:1: unsupported action kind "slak": did you mean slack?
            handlers/match.yaml:4:1: invalid match expression: parser: unexpected EOF line 1 char 11 in "level() ==". expected: "number","string","duration","identifier","TRUE","FALSE","==","(","-","!"
            handlers/matcher.yaml:4:23: invalid matcher `host=~db[0` at column 9: unclosed character class
            handlers/option.yaml:1:41: failed to decode options into *post.HandlerConfig: "timeout" expected type duration (such as 30s), got string
            handlers/syntax.yaml:2:16: mapping values are not allowed in this context
            handlers/topic.yaml: `topic` is missing
            Checked 6 definitions: 6 invalid, 0 valid
            exit 1
        "#]],
    );
}

#[test]
fn no_command_skips_a_file_that_looks_like_a_definition() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = "dbrp \"d\".\"r\"\nstream|from()|log()";
    for (name, text) in [
        ("tasks/a.TICK", script),
        ("tasks/b.tick.txt", script),
        ("c.tick", script),
        ("chat.yaml", "id: chat\ntopic: t\nkind: slack"),
        ("handlers/pager.YAML", "id: pager\ntopic: t\nkind: slack"),
        ("tests/bad.test.YAML", "tests: 1"),
    ] {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(path, text).expect("written");
    }
    let member = fake_member::FakeMember::start(|_| (500, "", String::new()));
    let root = folder.path().to_string_lossy();
    for (command, code, expected) in [
        ("check", 1, "Checked 5 definitions: 3 invalid, 2 valid"),
        ("test", 1, "bad.test.YAML"),
        ("apply", 3, "nothing was changed"),
    ] {
        let outcome = member.run(&KAPACITOR, &[command, &root]);
        let said = outcome.err + &outcome.out;
        assert!(outcome.code == code && said.contains(expected), "{command}: {said}");
        for stray in ["tasks/b.tick.txt", "c.tick", "chat.yaml"] {
            assert!(said.contains(&format!("{stray}: this file looks like")), "{command}: {said}");
        }
    }
    assert_eq!(member.transcript(), "");
}

#[test]
fn errors_are_red_and_notes_are_yellow() {
    use crate::terminal::{GREEN, PLAIN, RED, YELLOW};

    for (line, expect) in [
        ("a.tick:1:7: the type is not valid", RED),
        ("  1 | var a text", PLAIN),
        ("    |       ^", RED),
        ("Note: a.tick: only the syntax was checked", YELLOW),
        ("Checked 3 definitions: 1 invalid, 2 valid", RED),
        ("Checked 2 definitions: no errors", GREEN),
    ] {
        assert_eq!(super::line_style(line), expect, "{line}");
    }
}
