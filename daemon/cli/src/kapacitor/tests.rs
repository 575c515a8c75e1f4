//! Runs whole commands against a fake member, and checks their requests, output and exit codes.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use client::topic::{Topic, TopicEvent};
use expect_test::{Expect, expect};
use jiff::tz::TimeZone;

use super::{KAPACITOR, show, show_topic};
use crate::fake_member::{self, FakeMember, ReceivedRequest};
use crate::tool::Outcome;

const OURS: &str = "X-Kapacitor-Version: 0.1.0\r\n";

fn check(actual: &str, expect: Expect) {
    expect.assert_eq(actual);
}

fn error(text: &str) -> String {
    serde_json::json!({"error": text, "message": text}).to_string()
}

/// A member with a running task `oven` and a stopped one `saw`, template `tm`, handler
/// `furnace/hh`.
fn member(request: &ReceivedRequest) -> (u16, &'static str, String) {
    let path = request.line.replace("/kapacitor/v1/", "");
    let task = |id: &str, status: &str| {
        format!(
            r#"{{"id":"{id}","type":"stream","status":"{status}","executing":{},
            "dbrps":[{{"db":"plant","rp":"raw"}},{{"db":"do.ck","rp":"r p"}}]}}"#,
            status == "enabled"
        )
    };
    let oven = task("oven", "enabled");
    let saw = task("saw", "disabled");
    let handler = r#"{"id":"hh","kind":"log","match":"","options":{"path":"/x"}}"#;
    let answer = match path.as_str() {
        "PATCH tasks/oven" | "POST tasks/oven/reload" => {
            return (
                200,
                "X-Kapacitor-Version: 0\r\nx-kapacitor-note: windows are aligned\r\n",
                oven,
            );
        }
        "GET tasks/oven" | "GET tasks/oven?memory=true&arrivals=true" => oven,
        "GET templates/tm" | "PATCH templates/tm" | "POST templates" | "POST tasks" => {
            r#"{"id":"x"}"#.to_owned()
        }
        "PATCH tasks/saw" => saw,
        "DELETE alerts?topic=hosts&alert=web*" => {
            r#"{"ended":["web1"],"forgotten":["web2"]}"#.to_owned()
        }
        "DELETE alerts?topic=hosts&alert=none" => r#"{"ended":[]}"#.to_owned(),
        "GET alerts/topics/furnace/handlers/hh" | "PUT alerts/topics/furnace/handlers/hh" => {
            handler.to_owned()
        }
        "GET service-tests?pattern=slack" => r#"{"services":[{"name":"slack"}]}"#.to_owned(),
        "GET service-tests?pattern=mail" => r#"{"services":[]}"#.to_owned(),
        "POST service-tests/slack" => r#"{"success":false,"message":"refused"}"#.to_owned(),
        "POST loglevel" => return (204, OURS, String::new()),
        "GET debug/vars" => r#"{"cluster_id":"c","server_id":"s","host":"h","num_tasks":2,
            "num_enabled_tasks":1,"num_subscriptions":3,"platform":"OSS","version":"0.1.0",
            "product":"kapacitor","kapacitor":{
            "2":{"name":"ingress","tags":{"task_master":"main","database":"plant",
                "retention_policy":"raw","measurement":"kiln"},"values":{"points_received":42}},
            "1":{"name":"ingress","tags":{"task_master":"r1","database":"x"},"values":{}},
            "3":{"name":"nodes","tags":{},"values":{"x":1}}}}"#
            .to_owned(),
        _ if path.starts_with("GET alerts/topics?pattern=") => {
            r#"{"topics":[{"id":"furnace","level":"CRITICAL","collected":2}]}"#.to_owned()
        }
        _ if path.starts_with("DELETE ") => return (204, OURS, String::new()),
        _ if path.starts_with("GET tasks?pattern=none") => r#"{"tasks":[]}"#.to_owned(),
        _ if path.starts_with("GET tasks?pattern=&offset=0") => {
            format!(r#"{{"tasks":[{saw},{oven}]}}"#)
        }
        _ if path.starts_with("GET tasks?pattern=o") => format!(r#"{{"tasks":[{oven}]}}"#),
        _ if path.starts_with("GET templates?") => {
            r#"{"templates":[{"id":"tm","type":"stream","vars":{"m":{"type":"string","value":null},
            "k":{"type":"float","value":2}}}]}"#
                .to_owned()
        }
        _ if path.starts_with("GET alerts/topics/furnace/handlers?pattern=") => {
            format!(r#"{{"handlers":[{handler}]}}"#)
        }
        _ if path.starts_with("GET alerts/topics/ghost") => {
            return (404, OURS, error("unknown topic: \"ghost\""));
        }
        _ if path.starts_with("POST alerts/topics/furnace/handlers") => {
            return (
                500,
                OURS,
                error("failed to create handler: unsupported action kind \"pigeon\""),
            );
        }
        _ => return (404, OURS, error("no task exists")),
    };
    (200, OURS, answer)
}

#[test]
fn tables_have_the_originals_columns() {
    let fake = FakeMember::start(member);
    let mut shown = String::new();
    for words in [
        &["list", "tasks"][..],
        &["list", "tasks", "none*"],
        &["list", "templates"],
        &["list", "topics"],
        &["list", "topic-handlers"],
        &["list", "topic-handlers", "f*", "h*"],
        &["stats", "ingress"],
        &["stats", "general"],
    ] {
        let outcome = fake.run(&KAPACITOR, words);
        assert_eq!((outcome.code, &*outcome.err), (0, ""), "{words:?}");
        shown += &outcome.out;
    }
    check(
        &shown,
        expect![[r#"
            ID   Type      Status    Executing Databases and Retention Policies
            oven stream    enabled   true      ["plant"."raw" "do.ck"."r p"]
            saw  stream    disabled  false     ["plant"."raw" "do.ck"."r p"]
            ID Type      Status    Executing Databases and Retention Policies
            ID Type      Vars
            tm stream    k,m
            ID      Level     Collected
            furnace CRITICAL          2
            Topic      ID         Kind
            furnace    hh         log
            Topic      ID         Kind
            furnace    hh         log
            Database Retention Policy Measurement Points Received
            plant    raw              kiln                     42
            ClusterID:                    c
            ServerID:                     s
            Host:                         h
            Tasks:                        2
            Enabled Tasks:                1
            Subscriptions:                3
            Platform:                     OSS
            Version:                      0.1.0
        "#]],
    );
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
fn json_output_follows_the_api() {
    let fake = FakeMember::start(member);
    for (words, code, place, expect) in [
        ("list tasks", 0, "/tasks/0/dbrps/1/rp", "r p"),
        ("list templates", 0, "/templates/0/vars/k/type", "float"),
        ("list topics", 0, "/topics/0/level", "CRITICAL"),
        ("list topic-handlers", 0, "/handlers/0/topic", "furnace"),
        ("list handlers", 0, "/handlers/0/topic", "furnace"),
        ("stats general", 0, "/host", "h"),
        ("stats ingress", 0, "/ingress/0/tags/measurement", "kiln"),
        ("show oven", 0, "/type", "stream"),
        ("show-topic-handler furnace hh", 0, "/options/path", "/x"),
        // The exit code is the same as with text output.
        ("service-tests slack", 1, "/services/0/message", "refused"),
    ] {
        let words: Vec<&str> = words.split(' ').chain(["-o", "json"]).collect();
        let outcome = fake.run(&KAPACITOR, &words);
        assert_eq!((outcome.code, &*outcome.err), (code, ""), "{words:?}");
        let shown: serde_json::Value = serde_json::from_str(&outcome.out).expect("JSON");
        assert_eq!(shown.pointer(place).and_then(|v| v.as_str()), Some(expect), "{shown}");
    }
}

#[test]
fn a_task_is_shown_line_by_line() {
    let task = serde_json::from_str(
        r#"{"id":"tk","template-id":"tm","type":"stream","status":"disabled","executing":false,
        "dbrps":[{"db":"plant","rp":"raw"}],"script":"stream\n    |log()\n","error":"",
        "created":"2017-07-14T02:40:10.5Z","modified":"2017-07-14T02:40:10.5Z",
        "last-enabled":"0001-01-01T00:00:00Z","dot":"digraph tk {\n}","stats":null,
        "index":["\"host\" == 'h7'"],"vars":{"m":{"type":"string","value":"kiln"},"k":{"type":"duration","value":90000000000}}}"#,
    )
    .expect("a task");
    check(
        &show::render_task(&task).replace("Error: \n", "Error: |\n"),
        expect![[r#"
            ID: tk
            Error: |
            Template: tm
            Type: stream
            Status: disabled
            Executing: false
            Created: 14 Jul 17 02:40 UTC
            Modified: 14 Jul 17 02:40 UTC
            LastEnabled: 01 Jan 01 00:00 UTC
            Databases Retention Policies: ["plant"."raw"]
            Index: "host" == 'h7'
            TICKscript:
            stream
                |log()

            Vars:
            Name                          Type      Value
            k                             duration  1m30s
            m                             string    kiln
            DOT:
            digraph tk {
            }
        "#]],
    );
}

#[test]
fn a_template_is_shown_with_what_it_requires() {
    let template = serde_json::from_str(
        r#"{"id":"tm","type":"stream","script":"var m string\n","dot":"digraph tm {\n}",
        "created":"2017-07-14T02:40:10Z","modified":"2017-07-14T02:40:10Z","error":"",
        "vars":{"m":{"type":"string","value":null,"description":"which"},
        "k":{"type":"float","value":2,"description":"times"}}}"#,
    )
    .expect("a template");
    check(
        &show::render_template(&template).replace("Error: \n", "Error: |\n"),
        expect![[r"
            ID: tm
            Error: |
            Type: stream
            Created: 14 Jul 17 02:40 UTC
            Modified: 14 Jul 17 02:40 UTC
            TICKscript:
            var m string

            Vars:
            Name                          Type      Default Value                           Description
            k                             float     2                                       times
            m                             string    <required>                              which
            DOT:
            digraph tm {
            }
        "]],
    );
}

#[test]
fn a_topic_is_shown_with_its_events_oldest_first() {
    let topic: Topic = serde_json::from_str(r#"{"id":"furnace","level":"WARNING","collected":12}"#)
        .expect("topic");
    let event = |id: &str, time: &str| -> TopicEvent {
        let json = serde_json::json!({"id": id, "state": {"message": format!("{id} is bad"),
            "details": "", "time": time, "duration": "5m0s", "level": "WARNING"}});
        serde_json::from_value(json).expect("an event")
    };
    let events = vec![
        event("kiln:bay=b", "2017-07-14T02:40:10.25Z"),
        event("kiln:bay=a", "2017-07-14T02:40:10Z"),
    ];
    let handlers = ["hh", "pp"].map(|id| serde_json::json!({"id": id}));
    let handlers = handlers.map(|spec| serde_json::from_value(spec).expect("a handler"));
    check(
        &show_topic::render(&topic, &handlers, events, &TimeZone::UTC),
        expect![[r"
            ID: furnace
            Level: WARNING
            Collected: 12
            Handlers: [hh, pp]
            Events:
            Event      Level    Message           Date
            kiln:bay=a WARNING  kiln:bay=a is bad 14 Jul 17 02:40 UTC
            kiln:bay=b WARNING  kiln:bay=b is bad 14 Jul 17 02:40 UTC
        "]],
    );
}

/// Runs a command with these files in a temporary directory. A word `@f` is replaced by the path of
/// the file `f`.
fn run_with(fake: &FakeMember, words: &str, files: &[(&str, &str)]) -> Outcome {
    let dir = tempfile::tempdir().expect("a directory");
    for (name, text) in files {
        std::fs::write(dir.path().join(name), text).expect("written");
    }
    let words: Vec<String> = words
        .split(' ')
        .map(|word| match word.strip_prefix('@') {
            Some(name) => dir.path().join(name).to_string_lossy().into_owned(),
            None => word.to_owned(),
        })
        .collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    fake.run(&KAPACITOR, &words)
}

#[test]
fn flags_and_files_become_requests() {
    let files = [
        ("a.tick", "stream|log()"),
        ("v.json", r#"{"m":{"type":"string","value":"kiln"},"k":{"type":"int","value":4}}"#),
        (
            "t.yaml",
            "template-id: tm\ndbrps:\n- db: a\n  rp: b\n- c.d\nvars:\n  k: {type: int, value: 5}\n",
        ),
        (
            "t.json",
            r#"{"id":"new","template-id":"other","vars":{"k":{"type":"float","value":0.5}}}"#,
        ),
        (
            "h.yaml",
            "topic: furnace\nid: hh\nkind: log\nmatch: level() == CRITICAL\noptions:\n  path: /h.log\n",
        ),
    ];
    let mut shown = String::new();
    for words in [
        "define new -type stream -tick @a.tick -dbrp plant.raw -dbrp \"do.ck\".\"r.p\"",
        "define oven -tick @a.tick",
        "define oven -tick @a.tick -no-reload",
        "define saw -tick @a.tick",
        "define new -template tm -vars @v.json -dbrp plant.raw",
        "define new -file @t.yaml",
        "define -file @t.json -template tm new -vars @t.yaml",
        "define-template tm -type stream -tick @a.tick",
        "define-template other -tick @a.tick",
        "define-topic-handler @h.yaml",
        "enable o* oven",
        "disable oven",
        "reload oven",
        "delete tasks o* none",
        "delete topics f*",
        "delete topic-handlers furnace hh",
        "level debug",
    ] {
        let fake = FakeMember::start(member);
        let outcome = run_with(&fake, words, &files);
        assert_eq!((outcome.code, &*outcome.out), (0, ""), "{words}: {}", outcome.err);
        let _ = write!(shown, "$ {words}\n{}{}", fake.transcript(), outcome.err);
    }
    check(
        &shown.replace("/kapacitor/v1/", ""),
        expect![[r#"
            $ define new -type stream -tick @a.tick -dbrp plant.raw -dbrp "do.ck"."r.p"
            GET tasks/new
            POST tasks {"id":"new","type":"stream","dbrps":[{"db":"plant","rp":"raw"},{"db":"do.ck","rp":"r.p"}],"script":"stream|log()","status":"disabled"}
            $ define oven -tick @a.tick
            GET tasks/oven
            PATCH tasks/oven {"script":"stream|log()"}
            PATCH tasks/oven {"status":"disabled"}
            PATCH tasks/oven {"status":"enabled"}
            Note: windows are aligned
            $ define oven -tick @a.tick -no-reload
            GET tasks/oven
            PATCH tasks/oven {"script":"stream|log()"}
            Note: windows are aligned
            $ define saw -tick @a.tick
            GET tasks/saw
            POST tasks {"id":"saw","script":"stream|log()","status":"disabled"}
            $ define new -template tm -vars @v.json -dbrp plant.raw
            GET tasks/new
            POST tasks {"id":"new","template-id":"tm","dbrps":[{"db":"plant","rp":"raw"}],"status":"disabled","vars":{"k":{"type":"int","value":4},"m":{"type":"string","value":"kiln"}}}
            $ define new -file @t.yaml
            GET tasks/new
            POST tasks {"id":"new","template-id":"tm","dbrps":[{"db":"a","rp":"b"},{"db":"c","rp":"d"}],"status":"disabled","vars":{"k":{"type":"int","value":5}}}
            $ define -file @t.json -template tm new -vars @t.yaml
            GET tasks/new
            POST tasks {"id":"new","template-id":"tm","status":"disabled","vars":{"k":{"type":"int","value":5}}}
            $ define-template tm -type stream -tick @a.tick
            GET templates/tm
            PATCH templates/tm {"type":"stream","script":"stream|log()"}
            $ define-template other -tick @a.tick
            GET templates/other
            POST templates {"id":"other","script":"stream|log()"}
            $ define-topic-handler @h.yaml
            GET alerts/topics/furnace/handlers/hh
            PUT alerts/topics/furnace/handlers/hh {"id":"hh","topic":"furnace","kind":"log","options":{"path":"/h.log"},"match":"level() == CRITICAL"}
            $ enable o* oven
            GET tasks?pattern=o*&offset=0&limit=100&fields=link
            GET tasks?pattern=oven&offset=0&limit=100&fields=link
            PATCH tasks/oven {"status":"enabled"}
            Note: oven: windows are aligned
            $ disable oven
            GET tasks?pattern=oven&offset=0&limit=100&fields=link
            PATCH tasks/oven {"status":"disabled"}
            Note: oven: windows are aligned
            $ reload oven
            GET tasks?pattern=oven&offset=0&limit=100&fields=link
            POST tasks/oven/reload {}
            Note: oven: windows are aligned
            $ delete tasks o* none
            GET tasks?pattern=o*&offset=0&limit=100&fields=link
            DELETE tasks/oven
            GET tasks?pattern=none&offset=0&limit=100&fields=link
            Note: found no tasks to delete for "none"
            $ delete topics f*
            GET alerts/topics?pattern=f*
            DELETE alerts/topics/furnace
            $ delete topic-handlers furnace hh
            GET alerts/topics/furnace/handlers?pattern=hh
            DELETE alerts/topics/furnace/handlers/hh
            $ level debug
            POST loglevel {"level":"debug"}
        "#]],
    );
}

#[test]
fn only_active_silences_are_listed_unless_all_are_asked_for() {
    let fake = FakeMember::start(|_| {
        let silences = [("a", 2001, 2002), ("b", 2001, 2200), ("c", 2199, 2200)];
        let silences = silences.map(|(id, begin, end)| {
            let [begin, end] = [begin, end].map(|year| format!("{year}-02-03T04:05:00Z"));
            serde_json::json!({"id": id, "begin": begin, "end": end, "author": "", "comment": ""})
        });
        (200, OURS, serde_json::json!({"silences": silences}).to_string())
    });
    let ended = "a ended 2001-02-03 04:05 UTC 2002-02-03 04:05 UTC";
    let active = "b active 2001-02-03 04:05 UTC 2200-02-03 04:05 UTC";
    let scheduled = "c scheduled 2199-02-03 04:05 UTC 2200-02-03 04:05 UTC";
    let note = "Note: some silences are scheduled for later: add -all to see them\n";
    for (words, expect_rows, expect_note) in [
        ("silence list", &[active][..], note),
        ("list silences", &[active], note),
        ("list silences -all", &[ended, active, scheduled], ""),
    ] {
        let outcome = run_with(&fake, words, &[]);
        let start = |row: &str| row.split_whitespace().take(8).collect::<Vec<_>>().join(" ");
        let rows: Vec<String> = outcome.out.lines().skip(1).map(start).collect();
        assert_eq!(outcome.err, expect_note, "{words}");
        assert_eq!(rows, expect_rows, "{words}");
    }
}

#[test]
fn delete_alerts_prints_those_that_have_ended_or_are_forgotten() {
    let outcome = run_with(&FakeMember::start(member), "delete alerts web* -topic hosts", &[]);
    assert_eq!((outcome.code, &*outcome.out), (0, "Ended web1\nForgot web2\n"), "{}", outcome.err);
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
        let found = (outcome.code, outcome.err.contains("write -tag 'k8s.io/name=x'"));
        assert_eq!(found, (code, is_advised), "{words}: {}", outcome.err);
    }
}

/// Otherwise the task would silently use the defaults of its template.
#[test]
fn a_member_that_dies_during_apply_causes_the_advice_to_apply_again() {
    let fake = FakeMember::start(|_| (0, "", String::new()));
    let outcome = run_with(&fake, "apply -allow-empty @.", &[]);
    assert_ne!(outcome.code, 0);
    assert!(outcome.err.contains("apply again"), "{}", outcome.err);
    assert!(!outcome.err.contains("9092 by default"), "{}", outcome.err);
}

#[test]
fn variables_without_a_type_are_not_ignored() {
    let files = [("v.json", r#"{"k":5}"#), ("t.yaml", "template-id: tm\nvars: {k: 5}")];
    for flag in ["-vars @v.json", "-vars @t.yaml", "-file @t.yaml"] {
        let fake = FakeMember::start(member);
        let outcome = run_with(&fake, &format!("define new -template tm {flag}"), &files);
        assert!(fake.transcript().contains(r#""vars":{"k":5}"#), "{flag}: {}", outcome.err);
    }
}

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
        (2, "delete alerts", "select alerts by topic, task, alert, tag or level"),
        (2, "ack -undo", "select alerts by topic, task, alert, tag or level"),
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
        (
            3,
            "list widgets",
            "Error: cannot list 'widgets' did you mean 'tasks', 'recordings', 'replays', 'topics', 'topic-handlers' or 'service-tests'?\n",
        ),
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
fn vars_are_printed_as_the_member_sent_them() {
    let outcome = FakeMember::start(member).run(&KAPACITOR, &["vars"]);
    assert!(outcome.out.contains(r#""product":"kapacitor""#) && outcome.out.ends_with('\n'));
    let version = fake_member::run(&KAPACITOR, &["version"], &[]).out;
    assert!(version.starts_with("Kapacitor OSS ") && version.contains("(git: "), "{version}");
}

#[test]
fn the_version_is_shown_as_json_too() {
    for tool in [&KAPACITOR, &crate::KAPACITORCTL] {
        let out = fake_member::run(tool, &["version", "--json"], &[]).out;
        let shown: serde_json::Value = serde_json::from_str(&out).expect("JSON");
        assert_eq!(shown["version"], env!("CARGO_PKG_VERSION"));
    }
}

/// Flags are parsed before the command is known, so a name must have the same syntax in all
/// commands.
#[test]
fn a_flag_takes_a_value_in_every_command_or_in_none() {
    for tool in [&KAPACITOR, &crate::KAPACITORCTL] {
        let mut known = BTreeMap::new();
        for flag in tool.all_flags() {
            let takes = flag.value.is_some();
            assert_eq!(*known.entry(flag.name).or_insert(takes), takes, "-{}", flag.name);
        }
    }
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
