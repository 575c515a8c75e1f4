//! The requests that commands send.

use std::fmt::Write as _;

use expect_test::expect;

use super::{check, member, run_with};
use crate::fake_member::FakeMember;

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

/// Otherwise the task would silently use the defaults of its template.
#[test]
fn variables_without_a_type_are_not_ignored() {
    let files = [("v.json", r#"{"k":5}"#), ("t.yaml", "template-id: tm\nvars: {k: 5}")];
    for flag in ["-vars @v.json", "-vars @t.yaml", "-file @t.yaml"] {
        let fake = FakeMember::start(member);
        let outcome = run_with(&fake, &format!("define new -template tm {flag}"), &files);
        assert!(fake.transcript().contains(r#""vars":{"k":5}"#), "{flag}: {}", outcome.err);
    }
}
