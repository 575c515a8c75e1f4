//! `explain` names the real cause first, and shows a reader no more than alerts. The cases that need a
//! real InfluxDB are in `e2e`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::SystemTime;

use axum::Router;
use axum::http::{StatusCode, Uri};
use serde_json::{Value as Json, json};

use crate::daemon::{Daemon, task};
use crate::http_client::request;
use crate::wait::until;

/// An alert above 90, whose ID is `TASK/HOST` and whose topic is `t`.
const ALERT: &str =
    r#"|alert().id('{{ .TaskName }}/{{ .Tags.host }}').crit(lambda: "v" > 90).topic('t')"#;

/// A server that answers everything with one status, which a test can change.
pub(crate) struct Switchable {
    pub(crate) url: String,
    status: Arc<AtomicU16>,
}

impl Switchable {
    /// With the status 200, it's an InfluxDB whose queries return `v` for host `a`, from long ago.
    pub(crate) async fn start(v: u8) -> Self {
        let status = Arc::new(AtomicU16::new(200));
        let shared = status.clone();
        let respond = move |uri: Uri, body: String| async move {
            let status = StatusCode::from_u16(shared.load(Ordering::Relaxed)).expect("a status");
            let series = json!({"name": "m", "tags": {"host": "a"}, "columns": ["time", "v"], "values": [[1, v]]});
            let series = Vec::from_iter((!body.contains("q=SHOW")).then_some(series));
            match status {
                _ if uri.path() == "/ping" && status != 503 => {
                    (StatusCode::NO_CONTENT, String::new())
                }
                StatusCode::OK => (status, json!({"results": [{"series": series}]}).to_string()),
                _ => (status, json!({"error": "switched off"}).to_string()),
            }
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        tokio::spawn(async { axum::serve(listener, Router::new().fallback(respond)).await });
        Self { url, status }
    }

    pub(crate) fn answer(&self, status: u16) {
        self.status.store(status, Ordering::Relaxed);
    }

    /// A member that queries this InfluxDB.
    pub(crate) async fn member(&self) -> Daemon {
        self.member_with_lateness("'0s'").await
    }

    async fn member_with_lateness(&self, lateness: &str) -> Daemon {
        Daemon::with(&[
            ("[[influxdb]]", "enabled", "true"),
            ("[[influxdb]]", "disable-subscriptions", "true"),
            ("[[influxdb]]", "compression", "'none'"),
            ("[[influxdb]]", "urls", &format!("['{}']", self.url)),
            ("[task]", "lateness", lateness),
        ])
        .await
    }
}

/// Defines a batch task. `query_options` follow its query.
pub(crate) async fn define_batch(member: &Daemon, id: &str, query_options: &str) {
    let query = "query('SELECT last(v) AS v FROM telegraf.autogen.m').period(1h).every(200ms)";
    let script = format!("batch|{query}.groupBy('host'){query_options}{ALERT}.stateChangesOnly()");
    let mut task = task(id, &script);
    task["type"] = "batch".into();
    member.send("POST", "/tasks", &task).await;
}

async fn define(member: &Daemon, id: &str, options: &str) {
    member.define(id, &format!("stream|from('{id}').groupBy('host'){ALERT}{options}")).await;
}

/// Writes lines without a time, each with its age in seconds.
async fn write_aged(member: &Daemon, lines: &[(&str, u64)]) {
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs();
    let line = |(line, age): &(&str, u64)| format!("{line} {}000000000\n", now - age);
    member.write(&lines.iter().map(line).collect::<String>()).await;
}

/// Waits until the explanation has this cause, and its answer has this text.
async fn explains(member: &Daemon, query: &str, cause: &str, text: &str) -> Json {
    until(&format!("{query} is {cause}: {text}"), async || {
        let said = member.ask("GET", &format!("/explain?{query}"), "").await.json();
        let has_text = said["answer"].as_str().is_some_and(|answer| answer.contains(text));
        if has_text && said["cause"] == cause { Ok(said) } else { Err(said.to_string()) }
    })
    .await
}

fn series(explanation: &Json) -> Vec<&str> {
    let all = explanation["series"].as_array().expect("a list").iter();
    all.filter_map(|series| series["tags"].as_str()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_condition_that_was_true_for_less_than_for_is_named() {
    let member = Daemon::start().await;
    define(&member, "m", ".for(5m)").await;
    let lines = [("m,host=a v=1", 20), ("m,host=b v=99", 20), ("m,host=b v=1", 10)];
    write_aged(&member, &lines).await;

    let said = explains(&member, "task=m", "within-limit", "the 5m that .for() requires").await;
    assert_eq!(series(&said), ["host=b", "host=a"]);
    explains(&member, "task=m&tag=host=a", "within-limit", "didn't meet the condition").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_for_that_waits_for_a_point_has_no_time_and_names_the_barrier() {
    let member = Daemon::start().await;
    define(&member, "m", ".for(20s)").await;
    let healthy = [120, 110, 95, 93].map(|age| ("m,host=a v=1", age));
    write_aged(&member, &[&healthy[..], &[("m,host=a v=99", 70)]].concat()).await;
    let pending = explains(&member, "task=m", "pending", "with the next point").await;
    let page = member.page("/ui/task?id=m").await;

    write_aged(&member, &[("m,host=a v=1", 10)]).await;
    let reset = explains(&member, "task=m", "within-limit", "no point confirmed it").await;
    for said in [pending, reset] {
        assert!(said["details"].to_string().contains("|barrier().idle(20s)"), "{said}");
    }
    assert!(page.contains("becomes CRITICAL when more data confirms it"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_time_at_which_a_sensor_fires_includes_the_lateness() {
    let member = Daemon::start().await;
    member.define_log_handler("t", "file", &member.path("alerts")).await;
    define(&member, "m", ".for(5m)").await;
    write_aged(&member, &[("m,host=a v=99", 0)]).await;
    let said = explains(&member, "task=m", "pending", "becomes CRITICAL in 5m").await;
    assert!(said["details"].to_string().contains("for late points"), "{said}");
    assert!(said.to_string().contains("sends it as soon as it fires"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_received_alert_is_found_by_its_name_or_without_its_fingerprint() {
    let member = Daemon::start().await;
    // An ID spells out only the beginning of the labels.
    let long = "x".repeat(100);
    let labels = [
        json!({"alertname": "Disk", "instance": "db7", "team": "db"}),
        json!({"alertname": "Disk", "instance": "db8", "team": "db"}),
        json!({"alertname": "Long", "a": long, "b": "1"}),
        json!({"alertname": "Long", "a": long, "b": "2"}),
    ];
    let body = json!(labels.map(|labels| json!({"labels": labels}))).to_string();
    let headers = [("Authorization", &*member.login()), ("Content-Type", "application/json")];
    request(member.http(), "POST", "/api/v2/alerts", &headers, body.as_bytes()).await.success();
    member.shows("/kapacitor/v1/history", "db7").await;

    let short = "Disk:instance=db7,team=db";
    let shared = format!("Long:a={}", &long[..93]);
    for (query, status, text) in [
        ("task=Disk&match=instance=db7", 200, "instance=db7"),
        (&format!("task={short}"), 200, "instance=db7"),
        (&format!("alert={short}"), 200, "instance=db7"),
        ("task=Disk", 400, "2 alerts match"),
        (&format!("task={shared}"), 400, "2 alerts match"),
        ("task=Disk&match=instance=db9", 404, "no task or alert"),
        ("task=Disk:instance=db7", 404, "no task or alert"),
    ] {
        let answer = member.ask("GET", &format!("/explain?{query}"), "").await;
        assert!(answer.status == status && answer.text().contains(text), "{query}: {answer:?}");
    }
    for (id, count) in [(short, 1), (&shared, 0), ("Disk:instance=db8", 0)] {
        let said = member.send("POST", "/acknowledgements", &json!({"alert": id})).await.json();
        assert_eq!(said["acknowledgements"].as_array().map(Vec::len), Some(count), "{id}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_names_the_input_that_has_stopped() {
    let member = Daemon::with(&[("[task]", "lateness", "'0s'")]).await;
    let script = r#"var mem = stream|from('mem').groupBy('host')
        stream|from('cpu').groupBy('host')|join(mem).as('cpu', 'mem')
            |alert().crit(lambda: "cpu.v" > 90 AND "mem.v" > 90).topic('t')"#;
    member.define("both", script).await;
    write_aged(&member, &[("cpu,host=a v=1", 120), ("mem,host=a v=1", 120)]).await;
    explains(&member, "task=both", "within-limit", "didn't meet").await;

    let lines = ["cpu,host=a v=99", "cpu,host=b v=99"];
    write_aged(&member, &[(lines[0], 60), (lines[1], 60), (lines[0], 0), (lines[1], 0)]).await;
    for (host, since) in [("a", "since 20"), ("b", "for this series")] {
        let text = format!("waiting for its input 'mem', which has had no data {since}");
        explains(&member, &format!("task=both&tag=host={host}"), "no-data", &text).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_of_influxdb_comes_before_the_query_and_the_condition() {
    let influxdb = Switchable::start(1).await;
    let member = influxdb.member().await;
    define_batch(&member, "b", "").await;
    explains(&member, "task=b", "within-limit", "false for v=1").await;

    influxdb.answer(503);
    explains(&member, "task=b", "error", "InfluxDB has been unavailable to the task since").await;
    influxdb.answer(200);
    explains(&member, "task=b", "within-limit", "false for v=1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_run_of_a_query_includes_its_wait_for_late_points() {
    let influxdb = Switchable::start(1).await;
    let member = influxdb.member_with_lateness("'10s'").await;
    define_batch(&member, "b", "").await;
    explains(&member, "task=b", "within-limit", "false for v=1").await;
    until("the next run is not in the past", async || {
        // The explanation has whole seconds.
        let earliest = platform::system::clock::now().minus(model::Duration::from_secs(2));
        let said = member.get("/explain?task=b").await.to_string();
        let text = said.split("next run by ").nth(1).and_then(|rest| rest.split('"').next());
        let next = text.and_then(|text| text.parse::<model::Time>().ok());
        if next >= Some(earliest) { Ok(()) } else { Err(said) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn series_are_selected_by_matchers_or_by_an_id_that_never_fired() {
    let member = Daemon::start().await;
    define(&member, "cpu", "").await;
    for id in ["one", "two"] {
        member.define(id, "stream|from('cpu').groupBy('host')|alert().crit(lambda: FALSE)").await;
    }
    member.write("cpu,host=db1 v=1\ncpu,host=db2 v=1\ncpu,host=web1 v=99").await;
    explains(&member, "task=cpu/web1", "no-handler", "Firing").await;

    for (query, expected) in [
        ("task=cpu&match=host=db*", &["host=db1", "host=db2"][..]),
        ("task=cpu&match=host=~db.+host!=db1", &["host=db2"]),
        ("task=cpu&tag=host!~db.", &["host=web1"]),
        ("task=cpu&match=level=CRITICAL", &["host=web1"]),
        ("task=cpu&match=host=x*", &[]),
        ("match=task=cpu+host=db1", &["host=db1"]),
        ("task=host=web*", &["host=web1"]),
        ("task=cpu/db2", &["host=db2"]),
        ("task=cpu&alert=cpu/db2", &["host=db2"]),
        ("task=two&alert=cpu:host=db1", &["host=db1"]),
    ] {
        assert_eq!(series(&member.get(&format!("/explain?{query}")).await), expected, "{query}");
    }
    for (query, status, text) in [
        ("task=cpu:host=db1", 400, "specify one of one, two"),
        ("task=cpu&match=host=~(", 400, "invalid matcher"),
        ("match=host=db1", 400, "no current alert matches"),
        ("task=cpo", 404, r#"did you mean "cpu"?"#),
    ] {
        let answer = member.ask("GET", &format!("/explain?{query}"), "").await;
        assert!(answer.status == status && answer.error().contains(text), "{query}: {answer:?}");
    }
    let page = member.page("/ui/explain?task=cpu&tags=host%3Ddb*+host!%3Ddb1").await;
    assert!(page.contains("<h3>host=db2") && !page.contains("<h3>host=db1"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_id_that_two_rules_have_raised_needs_a_task() {
    let member = Daemon::start().await;
    let tasks = ["one", "two"];
    for task in tasks {
        let alert = format!(r#"alert().id('same').crit(lambda: "v" > 90).topic('{task}')"#);
        member.define(task, &format!("stream|from()|{alert}")).await;
    }
    for (value, state) in [(99, "CRITICAL"), (1, "OK")] {
        member.write(&format!("m v={value}")).await;
        for task in tasks {
            let path = format!("/kapacitor/v1/history?task={task}");
            member.shows(&path, &format!("same is {state}")).await;
            member.get(&format!("/incident?alert=same&task={task}")).await;
            assert_eq!(member.get(&format!("/explain?alert=same&task={task}")).await["task"], task);
        }
        for path in ["/explain?task=same", "/incident?alert=same"] {
            let answer = member.ask("GET", path, "").await;
            assert_eq!(answer.status, 400, "{state} {path}");
            assert!(answer.error().contains("specify one of one, two"), "{answer:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_learns_what_happened_to_an_alert_and_nothing_about_its_rule() {
    let member = Daemon::start().await;
    member.define_log_handler("t", "file", &member.path("alerts")).await;
    let script = |limit: u32, options: &str| {
        let alert = ALERT.replace("90", r#"limit AND "host" != 'SECRET'"#);
        format!("var limit = {limit}\nstream|from().groupBy('host'){alert}{options}")
    };
    member.define("cpu", &script(77_771, "")).await;
    member.define("slow", &script(77_771, ".for(1h)")).await;
    member.send("PATCH", "/tasks/cpu", &json!({"script": script(77_772, "")})).await;
    member.write("m,host=hot v=99999\nm,host=over v=99999\nm,host=OTHER v=1").await;
    explains(&member, "task=cpu/over", "sent", "Firing").await;
    member.write("m,host=over v=1").await;
    explains(&member, "task=cpu/over", "sent", "recovered").await;
    explains(&member, "task=cpu/hot", "sent", "Firing").await;
    explains(&member, "task=slow/hot", "pending", "becomes CRITICAL").await;

    for (query, status, text) in [
        ("task=cpu/hot", 200, "a notification was sent"),
        ("task=cpu&alert=cpu/hot", 200, "It's still firing"),
        ("task=cpu&alert=cpu/hot&at=1ms", 200, "sent at"),
        ("task=cpu/over", 200, "and recovered"),
        ("task=slow/hot", 200, "the alert becomes CRITICAL at"),
        ("task=cpu&MATCH=host=h*", 200, "cpu/hot"),
        ("task=cpu", 401, "permission"),
        ("task=cpu&MATCH=host=O*", 401, "permission"),
        ("task=cpu&alert=cpu/OTHER", 401, "permission"),
        ("task=cpu&alert=cpu/hot&at=1h", 401, "permission"),
    ] {
        let api = format!("/kapacitor/v1/explain?{}", query.replace("MATCH", "match"));
        let page = format!("/ui/explain?{}", query.replace("MATCH", "tags"));
        for path in [api, page] {
            let answer = request(member.http(), "GET", &path, &[], b"").await;
            let said = answer.text();
            assert!(answer.status == status && said.contains(text), "{path}: {said}");
            let leak = ["7777", "SECRET", "OTHER"].into_iter().find(|word| said.contains(word));
            assert_eq!(leak, None, "{path}: {said}");
        }
    }
    for id in ["cpu/OTHER", "no/such/alert"] {
        let answer = member.ask_anonymously("GET", &format!("/explain?task={id}"), "").await;
        assert_eq!(answer.status, 404, "{id}");
        assert!(answer.error().contains("never fired requires the api permission"), "{answer:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_that_is_queued_for_a_failing_receiver_shows_the_error() {
    let receiver = Switchable::start(0).await;
    receiver.answer(401);
    let member = Daemon::start().await;
    let handler = json!({"id": "h", "kind": "post", "options": {"url": receiver.url}});
    member.send("POST", "/alerts/topics/t/handlers", &handler).await;
    define(&member, "m", r#".warn(lambda: "v" > 50)"#).await;

    // The lower level isn't attempted before the next probe of the receiver.
    for (value, text) in [(99, "delivery to t/h failed: "), (60, "it's still queued, because")] {
        member.write(&format!("m,host=a v={value}")).await;
        let said = explains(&member, "task=m/a", "not-delivered", text).await;
        assert!(said["answer"].to_string().contains("401"), "{said}");
    }
    let said = member.ask_anonymously("GET", "/explain?task=m/a", "").await.json();
    assert_eq!(said["cause"], "not-delivered", "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_alert_that_fires_again_for_an_old_row_has_its_delivery() {
    let influxdb = Switchable::start(99).await;
    let member = influxdb.member().await;
    member.define_log_handler("t", "file", &member.path("alerts")).await;
    define_batch(&member, "b", "").await;
    explains(&member, "task=b", "sent", "a notification was sent").await;

    member.ask("DELETE", "/tasks/b", "").await.success();
    explains(&member, "task=b/a", "sent", "ended").await;
    define_batch(&member, "b", "").await;
    let said = explains(&member, "task=b", "sent", "a notification was sent").await;
    assert!(!said.to_string().contains("isn't in the history"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn closing_an_incident_below_the_match_is_not_a_notification_of_that_level() {
    let member = Daemon::start().await;
    let options = json!({"path": member.path("pages")});
    let pager = json!({"id": "pager", "kind": "log", "options": options, "notify": {}, "match": ["level=CRITICAL"]});
    member.send("POST", "/alerts/topics/t/handlers", &pager).await;
    member.define_log_handler("t", "file", &member.path("alerts")).await;
    define(&member, "m", r#".warn(lambda: "v" > 50)"#).await;
    let timeline = "/kapacitor/v1/incident?alert=m/a";
    member.write("m,host=a v=99").await;
    member.shows(timeline, "pager sent CRITICAL").await;

    member.send("POST", "/silences", &json!({"task": "m", "end": "2100-01-01T00:00:00Z"})).await;
    member.write("m,host=a v=60").await;
    let said = member.shows(timeline, "pager closed its incident").await;
    assert!(!said.contains("sent WARNING"), "{said}");
    let said = explains(&member, "task=m/a", "silenced", "a silence blocked").await;
    assert!(said.to_string().contains("closed its incident"), "{said}");
}
