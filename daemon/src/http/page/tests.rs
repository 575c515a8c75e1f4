//! What the pages say, and that texts from outside stay texts.

use alert::{Body, Data, Details, Event, EventState, Position, Series, Source};
use member::MemberView;
use model::Duration;
use rpc::ClusterState;
use serde_json::json;

use super::*;
use crate::problems::Problem;

const NOW: Time = Time(1_800_000_000_000_000_000);
const EVIL: &str = "<script>alert('x')</script>\" onload=\"y";

fn alert(level: Level, topic: &str, text: &str) -> Alert {
    let state = EventState {
        time: NOW,
        level,
        message: text.into(),
        details: text.into(),
        duration: Duration(5 * 60 * 1_000_000_000),
    };
    let body = Body {
        id: text.into(),
        message: text.into(),
        details: Details::of_text(text.into()),
        time: NOW,
        duration: state.duration,
        level,
        data: Data {
            name: text.into(),
            task: "cpu-task".into(),
            category: "".into(),
            group: "".into(),
            tags: [("host".into(), text.into())].into_iter().collect(),
            fields: [("value".into(), model::Value::Str(text.into()))].into_iter().collect(),
            recoverable: true,
            series: Series::Point,
        },
        quiet: false,
        source: Source::of_node(None, "cpu-task", "alert2"),
        position: Position { time: NOW, number: 0 },
    };
    let event = FiringEvent {
        topic: topic.into(),
        id: text.into(),
        state,
        event: Some(Arc::new(Event::new(topic.into(), Arc::new(body)))),
    };
    let but = Some(format!("not sent yet: {text}"));
    let told = Told { handler: "pager".to_owned(), kind: "slack".to_owned(), but };
    Alert { event, silenced: None, handlers: vec![told] }
}

fn task(id: &str, status: TaskStatus, executing: bool, error: &str) -> Task {
    Task {
        id: id.to_owned(),
        kind: "stream".to_owned(),
        dbrps: vec![Dbrp { db: EVIL.to_owned(), rp: "autogen".to_owned() }],
        status,
        executing,
        error: error.to_owned(),
        script: format!("stream|from()|log().prefix('{EVIL}')"),
        vars: Map::from_iter([(EVIL.to_owned(), json!({"type": "string", "value": EVIL}))]),
        stats: None,
    }
}

fn problem(text: &str) -> ClusterProblem {
    let [kind, subject, text, remedy] = ["disk", text, text, text].map(str::to_owned);
    let since = NOW.minus(Duration(180_000_000_000));
    let problem = Problem { kind, subject, since, count: 1, text, remedy };
    ClusterProblem { problem, members: vec!["host-b:9092".into()] }
}

/// A member for itself, at which all is well.
fn overview() -> Overview {
    let id = model::MemberId::from_uuid(uuid::Uuid::from_u128(1));
    let member = MemberView {
        id,
        addresses: gossip::Addresses {
            gossip: "host-a:9090".into(),
            rpc: "host-a:9091".into(),
            api: "host-a:9092".into(),
        },
        roles: Vec::new(),
        status: gossip::Status::Alive,
        since: std::time::Duration::from_hours(1),
        release: None,
        ready: true,
        boot: None,
        unheard: false,
        sync: None,
    };
    Overview {
        now: NOW,
        query: String::new(),
        levels: [0; 3],
        silenced: 0,
        found: 0,
        alerts: Vec::new(),
        problems: Vec::new(),
        silences: Vec::new(),
        cluster: ClusterView {
            state: ClusterState::Initialized,
            cluster: model::ClusterId::from_uuid(uuid::Uuid::from_u128(2)),
            member: id,
            release: "1".into(),
            ready: true,
            now: NOW,
            members: vec![member],
            conflicts: Vec::new(),
        },
        tasks: Vec::new(),
        tasks_found: 0,
        tasks_total: 0,
        tasks_failing: 0,
    }
}

#[test]
fn the_page_says_in_words_what_is_wrong() {
    let with = |change: fn(&mut Overview)| {
        let mut of = overview();
        change(&mut of);
        html::overview(&of).into_string()
    };
    let cases: [(String, &[&str]); 7] = [
        (with(|_| ()), &[">no alerts<", "All events are OK.", "host-a:9092", ">alive<", ">yes<"]),
        (
            with(|of| {
                of.levels = [0, 2, 1];
                of.found = 203;
                of.alerts.push(alert(Level::Critical, "cpu", "host a is hot"));
            }),
            &[
                ">1 CRITICAL, 2 WARNING<",
                ">CRITICAL<",
                ">host a is hot<",
                "topic cpu",
                ">5 min<",
                "href=\"ui/tasks/cpu-task\"",
                "host=host a is hot",
                "value=&quot;host a is hot&quot;",
                "pager (slack): not sent yet: host a is hot",
                "202 more alerts are not shown",
            ],
        ),
        (
            with(|of| of.alerts.push(alert(Level::Info, "main:cpu-task:alert2", "x"))),
            &["task cpu-task"],
        ),
        (
            with(|of| {
                (of.silenced, of.found) = (1, 1);
                let quiet = alert(Level::Critical, "cpu", "host a is hot");
                of.alerts.push(Alert { silenced: Some(NOW), ..quiet });
            }),
            &[">no alerts, 1 silenced<", "All other events are OK.", ">Silenced alerts<"],
        ),
        (
            with(|of| of.problems.push(problem("no room"))),
            &[">no alerts, 1 problem<", "<li>no room; no room ", ">for 3 min on host-b:9092<"],
        ),
        (
            with(|of| {
                (of.tasks_total, of.tasks_found, of.tasks_failing) = (2, 2, 1);
                of.tasks.push(task("a", TaskStatus::Enabled, false, "no such function"));
                of.tasks.push(task("b", TaskStatus::Disabled, false, ""));
            }),
            &["1 task fails", ">does not run<", ">no such function<", "</a> disabled<"],
        ),
        (
            with(|of| {
                of.query = "zebra".to_owned();
                of.tasks_total = 1;
            }),
            &["value=\"zebra\"", "No alert matches.", "No task matches."],
        ),
    ];
    for (html, parts) in cases {
        for part in parts {
            assert!(html.contains(part), "no {part} in {html}");
        }
    }
}

#[test]
fn nothing_from_outside_becomes_markup() {
    let mut of = overview();
    EVIL.clone_into(&mut of.query);
    of.alerts.push(alert(Level::Critical, EVIL, EVIL));
    of.problems.push(problem(EVIL));
    of.tasks.push(task(EVIL, TaskStatus::Enabled, false, EVIL));
    of.cluster.members[0].addresses.api = EVIL.into();
    let pages = [html::overview(&of), html::task(&of.tasks[0], NOW)];
    for page in pages.map(maud::Markup::into_string) {
        assert!(page.matches("&lt;script&gt;alert(").count() > 2, "{page}");
        assert_eq!(page.matches("<script").count(), 1, "its own alone: {page}");
        assert!(!page.contains("\" onload="), "{page}");
    }
}

#[test]
fn periods_have_one_unit() {
    for (seconds, text) in
        [(-5, "0 s"), (59, "59 s"), (60, "1 min"), (7200, "2 h"), (200_000, "2 days")]
    {
        assert_eq!(html::period(Duration(seconds * 1_000_000_000)), text);
    }
}

#[test]
fn a_search_finds_what_the_row_of_an_alert_shows() {
    let alert = alert(Level::Critical, "disks", "disk is full").event;
    let event = alert.event.as_deref();
    let (topic, id, level, message) = ("disks", "a", Level::Critical, "disk is full");
    let entry = FiringEntry { topic, id, level, message, event };
    for (query, is_found) in [
        ("", true),
        ("Critical", true),
        ("host=disk cpu-TASK", true),
        ("full  disks", true),
        ("full cpu0", false),
        ("warning", false),
    ] {
        assert_eq!(has_words(query, |word| shows(entry, word)), is_found, "{query}");
    }
}

#[test]
fn a_task_shows_its_vars() {
    let mut task = task("a", TaskStatus::Enabled, false, "");
    let list = json!([{"type": "string", "value": "x"}, {"type": "star", "value": null}]);
    for (name, kind, value) in [
        ("limit", "float", json!(50.5)),
        ("every", "duration", json!(90_000_000_000_i64)),
        ("by", "list", list),
    ] {
        task.vars.insert(name.to_owned(), json!({"type": kind, "value": value}));
    }
    let page = html::task(&task, NOW).into_string();
    for part in ["<dt>limit</dt><dd>50.5<", "<dd>90s<", "<dd>x, *<", "href=\"../../ui/page.css\""] {
        assert!(page.contains(part), "no {part} in {page}");
    }
}
