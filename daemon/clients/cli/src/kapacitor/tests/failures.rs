//! The messages and exit codes of commands that fail or find nothing.

use super::{OURS, error, member, run_with};
use crate::KAPACITOR;
use crate::fake_member::{self, FakeMember};
use crate::tool::Outcome;

#[test]
fn failures_have_the_originals_texts_and_codes() {
    let fake = FakeMember::start(member);
    let files = [
        ("bad.yaml", "topic: furnace\nid: zz\nkind: pigeon\n"),
        ("none.yaml", "topic: furnace\nkind: log\n"),
        ("t.json", r#"{"id":"other"}"#),
        ("broken.json", "{"),
        ("list.json", r#"[{"id":"a"}]"#),
    ];
    for (code, words, expect) in [
        (3, "show ghost", "Error: no task exists\n"),
        (3, "show-topic ghost", "Error: unknown topic: \"ghost\"\n"),
        (2, "define", "Must provide a task ID.\nUsage: kapacitor define"),
        (
            3,
            "define y -type stream -tick /none.tick",
            "Error: open /none.tick: no such file or directory\n",
        ),
        (
            2,
            "define z -dbrp bad",
            "invalid value \"bad\" for flag -dbrp: does not contain a '.', it must be in the form \"dbname\".\"rpname\" where the quotes are optional.\nUsage: kapacitor",
        ),
        (3, "define z -type x", "Error: unknown task type \"x\""),
        (
            3,
            "define z -file @t.json",
            "Error: Task id given on command line does not match id in /",
        ),
        (3, "define z -vars @broken.json", "Error: failed to decode /"),
        (
            2,
            "test -sinze 1h a.tick",
            "flag provided but not defined: -sinze\nUsage: kapacitor test",
        ),
        (2, "list tasks -o xml", "invalid value \"xml\" for flag -o: expected text or json\nUsage"),
        (2, "define-topic-handler", "Must provide a path to a handler file.\nUsage: kapacitor"),
        (
            3,
            "define-topic-handler @bad.yaml",
            "Error: failed to create handler: unsupported action kind \"pigeon\"\n",
        ),
        (
            3,
            "define-topic-handler @none.yaml",
            "Error: invalid handler spec: handler ID must contain only",
        ),
        (
            3,
            "delete alerts -topic hosts none",
            "Error: no firing alert matches topic=hosts alert=none: see `kapacitor list alerts`\n",
        ),
        (2, "delete alerts", "specify a topic, task, alert, tag or level"),
        (2, "ack -undo", "specify a topic, task, alert, tag or level"),
        (2, "ack -tag team=", "invalid matcher `team=` at column 6: expected a value"),
        (2, "list alerts host=~db[", "invalid matcher `host=~db[` at column 9: unclosed"),
        (2, "silence add web1", "invalid matcher `web1` at column 5: expected one of =,"),
        (2, "silence edit 4ff3", "Must provide matchers or options that change the silence"),
        (2, "list alerts -state on", "unknown state \"on\": expected one of firing,"),
        (
            2,
            "delete tasks -topic hosts oven",
            "flag provided but not defined: -topic\nUsage: kapacitor",
        ),
        (3, "enable oven none", "Error: there is no task none\n"),
        (3, "service-tests mail", "Error: no service matches \"mail\""),
        (2, "enable", "Must pass at least one task ID\nUsage: kapacitor"),
        (2, "delete", "Must pass at least one ID\nUsage: kapacitor"),
        (2, "delete tasks", "Must pass at least one ID\nUsage: kapacitor"),
        (
            3,
            "delete widgets x",
            "Error: cannot delete 'widgets' did you mean 'tasks', 'templates', 'recordings', 'replays', 'topics' or 'topic-handlers'?\n",
        ),
        (3, "list widgets", "Error: cannot list 'widgets' did you mean 'tasks', 'templates', "),
        (2, "list", "Must specify 'tasks', 'templates', "),
        (3, "record stream -task oven", "Usage: kapacitor record"),
        (3, "record batch -task oven", "Usage: kapacitor record"),
        (
            3,
            "record wax",
            "Error: Unknown record type \"wax\", expected 'stream', 'batch' or 'query'",
        ),
        (2, "record stream -task oven -duration long", "invalid duration \"long\""),
        (3, "replay -recording r", "Usage: kapacitor replay"),
        (3, "replay-live query -task oven", "Usage: kapacitor replay-live"),
        (2, "watch", "Must provide task ID.\nUsage: kapacitor watch"),
        (2, "logs http", "invalid filter \"http\": expected field=value\nUsage: kapacitor logs"),
        (2, "backup", "Must provide file path for backup.\nUsage: kapacitor backup"),
        (3, "flux task list", "Error: Flux tasks are not supported"),
        (2, "show", "Must specify one task ID\nUsage: kapacitor show"),
        (3, "stats", "Error: must provide a stats category\n"),
        (2, "list tasks -nope", "flag provided but not defined: -nope\nUsage: kapacitor"),
        (1, "help nosuch", "Unknown command nosuch\n\nUsage: kapacitor"),
        (1, "explian", "Unknown command explian\n\nDid you mean \"kapacitor explain\"?\n"),
        (1, "silnce add", "Unknown command silnce\n\nDid you mean \"kapacitor silence\"?\n"),
        (
            1,
            "silence ad",
            "Unknown command silence ad\n\nDid you mean \"kapacitor silence add\"?\n",
        ),
        (
            1,
            "silence lsit",
            "Unknown command silence lsit\n\nDid you mean \"kapacitor silence list\"?\n",
        ),
        (1, "get tasks", "Unknown command get\n\nDid you mean \"kapacitor list\"?\n"),
        (1, "view cpu", "Unknown command view\n\nDid you mean \"kapacitor show\"?\n"),
        (1, "create cpu", "Unknown command create\n\nDid you mean \"kapacitor define\"?\n"),
        (1, "rm tasks a", "Unknown command rm\n\nDid you mean \"kapacitor delete\"?\n"),
        (1, "silence rm", "Unknown command silence rm\n\nDid you mean \"kapacitor silence end\""),
        (1, "silence", "Usage: kapacitor [options] silence [command] [args]\n\nCommands:\n"),
        (3, "delete silences x", "Error: cannot delete a silence: end it with `kapacitor silence"),
        (2, "check x --json", "flag provided but not defined: --json\n"),
        (2, "check x --output=json", "flag provided but not defined: --output\n"),
        (3, "list alrts", "Error: cannot list 'alrts' did you mean 'alerts'?\n"),
        (3, "delete task a", "Error: cannot delete 'task' did you mean 'tasks'?\n"),
        (2, "list tasks -oyaml", "invalid value \"yaml\" for flag -o: expected text or json\n"),
        (2, "delete tasks --version", "unexpected argument \"delete\"\nUsage: kapacitor version"),
        (1, "nosuch", "Unknown command nosuch\n\nUsage: kapacitor"),
        (
            3,
            "-url http://127.0.0.1:1 list tasks",
            "Error: cannot reach http://127.0.0.1:1: connection refused\n",
        ),
        (
            4,
            "-url nonsense://x list tasks",
            "Unsupported protocol scheme: nonsense, your address must start with http:// or https://\n",
        ),
    ] {
        let outcome = run_with(&fake, words, &files);
        assert!(outcome.err.starts_with(expect), "{words}: {}", outcome.err);
        assert_eq!((outcome.code, &*outcome.out), (code, ""), "{words}");
    }
    assert_eq!(fake_member::run(&KAPACITOR, &[], &[]).code, 1);
}

#[test]
fn an_empty_pattern_changes_nothing() {
    let fake = FakeMember::start(member);
    for words in [&["delete", "tasks", ""][..], &["disable", "oven", ""]] {
        let outcome = fake.run(&KAPACITOR, words);
        assert_eq!(outcome.code, 2, "{words:?}");
        assert!(outcome.err.starts_with("An ID must not be empty"), "{}", outcome.err);
    }
}

#[test]
fn an_id_that_matches_nothing_and_could_be_a_matcher_gets_advice() {
    let fake = FakeMember::start(|request| {
        let is_list = request.line.starts_with("GET");
        let body = if is_list { r#"{"alerts":[],"incomplete":false}"# } else { r#"{"ended":[]}"# };
        (200, "", body.to_owned())
    });
    for (words, code, is_advised) in [
        ("list alerts k8s.io/name=x", 0, true),
        ("delete alerts k8s.io/name=x", 3, true),
        ("list alerts -tag k8s.io/name=x", 0, false),
        ("list alerts -alert k8s.io/name=x", 0, false),
        ("list alerts cpu/web1", 0, false),
    ] {
        let outcome = run_with(&fake, words, &[]);
        let found = (outcome.code, outcome.err.contains("use -tag 'k8s.io/name=x'"));
        assert_eq!(found, (code, is_advised), "{words}: {}", outcome.err);
    }
}

#[test]
fn a_tag_named_topic_is_listed_in_quotes_and_gets_advice_without_them() {
    let fake = FakeMember::start(|request| {
        let alert = r#"{"id": "door", "topic": "alerts", "task": "t", "level": "CRITICAL",
            "state": "firing", "since": "", "message": "open", "tags": {"topic": "door"}}"#;
        let is_by_tag = request.line.contains("%22topic%22%3Ddoor");
        let list = format!(
            r#"{{"alerts": [{}], "incomplete": false}}"#,
            if is_by_tag { alert } else { "" }
        );
        let is_list = request.line.starts_with("GET");
        (200, "", if is_list { list } else { r#"{"id": "1", "alerts": 0, "ended": []}"#.into() })
    });
    let listed = run_with(&fake, "list alerts -tag topic=door", &[]);
    assert!(listed.out.contains(r#""topic"=door"#), "{}{}", listed.out, listed.err);
    for (words, is_advised) in [
        ("list alerts topic=door", true),
        ("delete alerts topic=door", true),
        ("silence add topic=door", true),
        ("list alerts topic=window", false),
    ] {
        let said = run_with(&fake, words, &[]).err;
        assert_eq!(said.contains("use -tag 'topic="), is_advised, "{words}: {said}");
    }
}

#[test]
fn a_member_that_dies_during_apply_causes_the_advice_to_apply_again() {
    let fake = FakeMember::start(|_| (0, "", String::new()));
    let outcome = run_with(&fake, "apply -allow-empty @.", &[]);
    assert_ne!(outcome.code, 0);
    assert!(outcome.err.contains("apply again"), "{}", outcome.err);
    assert!(!outcome.err.contains("9092 by default"), "{}", outcome.err);
}

#[test]
fn a_refused_script_is_shown_with_a_caret() {
    let fake = FakeMember::start(|request| match &request.line {
        line if line.starts_with("GET") => (404, OURS, error("none exists")),
        _ => (400, OURS, error("invalid TICKscript: invalid var type \"text\"")),
    });
    let message = "Error: invalid TICKscript: invalid var type \"text\"\n";
    for (script, end) in [
        ("var a text\nstream|log()", "/a.tick:1:7\n  1 | var a text\n    |       ^\n"),
        // The member's error is about something else.
        ("stream|form()", message),
    ] {
        for words in ["define a -tick @a.tick", "define-template a -tick @a.tick"] {
            let Outcome { code, err, .. } = run_with(&fake, words, &[("a.tick", script)]);
            assert!(code == 3 && err.starts_with(message) && err.ends_with(end), "{words}: {err}");
        }
    }
}
