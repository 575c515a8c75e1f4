//! Writes and queries of tasks, against a fake InfluxDB that records them. `e2e` uses a real one.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::routing::{get, post};
use serde_json::{Value as Json, json};

use crate::cluster::{cluster_with, define_on_all};
use crate::daemon::{ALERT, Daemon, Setting, alerts_in, task};
use crate::wait::{same, until};

/// An InfluxDB that has one measurement, and accepts all points except those for the database
/// `nodb`.
#[derive(Clone, Default)]
pub(crate) struct Influx {
    lines: Arc<Mutex<Vec<String>>>,
    /// While true, writes fail with 503.
    is_down: Arc<AtomicBool>,
    /// All requests except SHOW, as form data.
    pub(crate) statements: Arc<Mutex<Vec<String>>>,
}

impl Influx {
    /// Starts the server and returns its URL.
    pub(crate) async fn start(&self) -> String {
        self.start_with_series(vec![json!({"host": "a"})]).await
    }

    /// Queries return one series for each set of tags.
    pub(crate) async fn start_with_series(&self, tags: Vec<Json>) -> String {
        let write = async |State(all): State<Influx>, uri: Uri, body: String| {
            if uri.query().is_some_and(|query| query.contains("db=nodb")) {
                return StatusCode::NOT_FOUND;
            }
            if all.is_down.load(Ordering::Relaxed) {
                return StatusCode::SERVICE_UNAVAILABLE;
            }
            all.lines.lock().expect("no panic").extend(body.lines().map(str::to_owned));
            StatusCode::NO_CONTENT
        };
        let query = move |State(all): State<Influx>, body: String| async move {
            if body.contains("q=SHOW+") {
                let names =
                    [("DATABASES", "telegraf"), ("POLICIES", "autogen"), ("MEASUREMENTS", "cpu")];
                let name = names.iter().find(|(what, _)| body.contains(what));
                let series = name.map(|(_, name)| json!({"columns": ["name"], "values": [[name]]}));
                return json!({"results": [{"series": series.as_slice()}]}).to_string();
            }
            all.statements.lock().expect("no panic").push(body);
            let row = |tags| json!({"name": "cpu", "tags": tags, "columns": ["time", "mean"], "values": [[1, 99]]});
            let series: Vec<Json> = tags.iter().map(row).collect();
            json!({"results": [{"statement_id": 0, "series": series}]}).to_string()
        };
        let router = Router::new()
            .route("/ping", get(async || StatusCode::NO_CONTENT))
            .route("/write", post(write))
            .route("/query", post(query))
            .with_state(self.clone());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        tokio::spawn(async { axum::serve(listener, router).await });
        url
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        self.lines.lock().expect("no panic").clone()
    }
}

/// The settings for an InfluxDB that sends the member nothing.
fn unsubscribed(urls: &str) -> Vec<Setting<'_>> {
    vec![
        ("[[influxdb]]", "enabled", "true"),
        ("[[influxdb]]", "disable-subscriptions", "true"),
        ("[[influxdb]]", "compression", "\"none\""),
        ("[[influxdb]]", "urls", urls),
    ]
}

/// Three members with this InfluxDB.
async fn members(influx: &Influx) -> Vec<Daemon> {
    let urls = format!("[\"{}\"]", influx.start().await);
    cluster_with(3, &unsubscribed(&urls)).await
}

/// A member with this InfluxDB, and one more setting.
async fn member_with(influx: &Influx, setting: Setting<'_>) -> Daemon {
    let urls = format!("[\"{}\"]", influx.start().await);
    let mut settings = unsubscribed(&urls);
    // It would read back the series that the fake InfluxDB makes up.
    settings.extend([("[task]", "catch-up", "'0s'"), setting]);
    Daemon::with(&settings).await
}

/// Writes each point at once.
const COPY: &str = "stream|from()|influxDBOut().database('d').buffer(1)";

const SAVED_POINTS: &str = "data/unwritten-points.json";

async fn has_no_saved_points(member: &Daemon) {
    let file = member.path(SAVED_POINTS);
    until("the saved points are removed", async || same(&file.exists(), &false)).await;
}

async fn written(member: &Daemon) -> Json {
    let stats = member.get("/tasks/out").await["stats"]["node-stats"]["influxdb_out2"].clone();
    json!([stats["collected"], stats["points_written"]])
}

#[tokio::test(flavor = "multi_thread")]
async fn one_member_writes_the_points_of_a_task_and_another_goes_on() {
    let influx = Influx::default();
    let mut members = members(&influx).await;
    let script =
        "stream\n    |from()\n    |influxDBOut()\n        .database('d')\n        .buffer(1)";
    define_on_all(&members, "out", script).await;
    for member in &members {
        member.write("cpu,host=a value=1 1").await;
    }
    let writer = until("one member has written the point", async || {
        let mut writers = Vec::new();
        for (n, member) in members.iter().enumerate() {
            let counts = written(member).await;
            if counts[0] != 1 {
                return Err(counts.to_string());
            }
            writers.extend((counts[1] == 1).then_some(n));
        }
        if let [one] = writers[..] { Ok(one) } else { Err(format!("{writers:?}")) }
    })
    .await;
    members.remove(writer).stop().await;
    for member in &members {
        member.write("cpu,host=a value=2 2").await;
    }
    until("another writes both points", async || {
        let lines = influx.lines();
        let count = |line: &str| lines.iter().filter(|l| *l == line).count();
        let seen = (count("cpu,host=a value=1 1"), count("cpu,host=a value=2 2"));
        same(&seen, &(2, 1))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn results_and_alert_history_outlast_restarts_while_influxdb_is_down() {
    let influx = Influx::default();
    let mut member = member_with(&influx, ("[alert]", "history-influxdb", "true")).await;
    member.define("out", "stream|from()|influxDBOut().database('d')").await;
    member.define("cpu", ALERT).await;
    influx.is_down.store(true, Ordering::Relaxed);
    let points = ["cpu,host=a value=99 1", "cpu,host=b value=99 2"];
    for (n, point) in (1..).zip(points) {
        member.write(point).await;
        until("both tasks have handled the point", async || {
            let alerts = member.events("cpu").await.len();
            same(&(alerts, written(&member).await), &(n, json!([1, 0])))
        })
        .await;
        member.restart().await;
    }

    influx.is_down.store(false, Ordering::Relaxed);
    has_no_saved_points(&member).await;
    let (history, copies): (Vec<_>, Vec<_>) =
        influx.lines().into_iter().partition(|line| line.starts_with("alerts,"));
    assert_eq!(copies, points);
    assert_eq!(history.len(), 2, "{history:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_alert_history_has_the_ends_that_no_point_has_caused() {
    let influx = Influx::default();
    let urls = format!("[\"{}\"]", influx.start().await);
    let mut settings = unsubscribed(&urls);
    settings.extend([("[task]", "catch-up", "'0s'"), ("[alert]", "history-influxdb", "true")]);
    let members = cluster_with(3, &settings).await;
    define_on_all(&members, "cpu", ALERT).await;
    for member in &members {
        member.write("cpu,host=a value=99 1\ncpu,host=b value=99 1").await;
    }
    let rows = |level: &str| {
        let lines = influx.lines().into_iter();
        let rows = lines.filter(|line| line.contains(&format!(",level={level} ")));
        rows.collect::<std::collections::BTreeSet<_>>().len()
    };
    until("both alerts fire", async || same(&rows("CRITICAL"), &2)).await;

    for member in &members {
        member.ask("DELETE", "/tasks/cpu", "").await;
    }
    until("both alerts have ended", async || same(&rows("OK"), &2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn points_are_saved_with_the_snapshots_until_influxdb_accepts_them() {
    let influx = Influx::default();
    let member = member_with(&influx, ("[task]", "snapshot-interval", "'1s'")).await;
    member.define("out", COPY).await;
    influx.is_down.store(true, Ordering::Relaxed);
    let point = "cpu,host=a value=1 1";
    member.write(point).await;
    until("a crash would keep the point", async || {
        let saved = std::fs::read_to_string(member.path(SAVED_POINTS)).unwrap_or_default();
        if saved.contains(point) { Ok(()) } else { Err(saved) }
    })
    .await;

    influx.is_down.store(false, Ordering::Relaxed);
    has_no_saved_points(&member).await;
    assert_eq!(influx.lines(), [point]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_stops_writes_the_points_that_it_left_to_another() {
    let influx = Influx::default();
    let mut members = members(&influx).await;
    define_on_all(&members, "out", COPY).await;
    // Each member has a point that the others lack, as when they stop one after the other.
    let point = |n: usize| format!("cpu,host=a value={n} {n}");
    for (n, member) in members.iter().enumerate() {
        member.write(&point(n)).await;
        until("it has handled the point", async || same(&written(member).await[0], &json!(1)))
            .await;
    }
    until("the writer has written", async || same(&influx.lines().is_empty(), &false)).await;

    for (n, member) in members.iter_mut().enumerate() {
        if !influx.lines().contains(&point(n)) {
            member.stop().await;
        }
        until("its point is written", async || same(&influx.lines().contains(&point(n)), &true))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_ask_for_the_same_ranges_and_one_alert_is_sent() {
    let influx = Influx::default();
    let members = members(&influx).await;
    let file = members[0].path("alerts");
    let script = format!(
        "batch\n    |query('SELECT mean(value) FROM telegraf.autogen.cpu')\n        .period(10s)\n        \
         .every(1s)\n        .groupBy('host')\n    |alert()\n        .crit(lambda: \"mean\" > 90.0)\n        \
         .stateChangesOnly()\n        .log('{}')",
        file.display()
    );
    members[0].send("POST", "/tasks", &task("batch", &script)).await;
    let asked = async |times: usize| {
        until("the members have asked", async || {
            let mut statements = influx.statements.lock().expect("no panic").clone();
            // The others ask whether the host has stopped.
            statements.retain(|statement| statement.contains("mean"));
            if statements.len() >= times { Ok(statements) } else { Err(format!("{statements:?}")) }
        })
        .await
    };
    let statements = asked(9).await;
    assert!(statements.iter().all(|s| s.contains("GROUP+BY+%22host%22")), "{statements:?}");
    let different: std::collections::BTreeSet<&String> = statements.iter().collect();
    assert!(different.len() < statements.len(), "members ask for the same: {different:?}");
    let alert = vec![("cpu:host=a".to_owned(), "CRITICAL".to_owned())];
    until("an alert is sent", async || same(&alerts_in(&file), &alert)).await;
    asked(statements.len() + 6).await;
    assert_eq!(alerts_in(&file), alert, "once");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_task_that_can_get_no_points_or_send_no_alerts_gets_a_note() {
    let urls = format!("[\"{}\"]", Influx::default().start().await);
    let settings = [
        ("[[influxdb]]", "enabled", "true"),
        ("[[influxdb]]", "disable-subscriptions", "true"),
        ("[[influxdb]]", "urls", &*urls),
    ];
    let member = Daemon::with(&settings).await;
    let excluded = "from() selects points from database \"telegraph\", but the task only \
                    receives points from telegraf.autogen: correct the script, or the task's dbrp";
    let no_policy =
        "InfluxDB has no retention policy \"week\" in database \"telegraf\": found only autogen";
    let hidden = "InfluxDB has no database \"payroll\": found only telegraf. If it exists, grant the InfluxDB user read access";
    let define = async |id: &str, [db, rp]: [&str; 2], more: &str| {
        let mut request = task(id, &format!("stream|from(){more}"));
        request["dbrps"] = json!([{"db": db, "rp": rp}]);
        let answer = member.send("POST", "/tasks", &request).await;
        answer.headers.get("x-kapacitor-note").cloned().unwrap_or_default()
    };
    for (n, (dbrp, more, note)) in [
        (["telegraf", "autogen"], ".measurement('cpu')|log()", ""),
        (["telegraf", "week"], "|log()", no_policy),
        (
            ["Telegraf", "autogen"],
            "|log()",
            "InfluxDB has no database \"Telegraf\": did you mean \"telegraf\"?",
        ),
        (
            ["telegraf", "autogen"],
            ".measurement('CPU')|log()",
            "InfluxDB has no measurement \"CPU\" in database \"telegraf\": did you mean \"cpu\"?",
        ),
        (["payroll", "autogen"], "|log()", hidden),
        (["telegraf", "autogen"], ".database('telegraph')|log()", excluded),
        (
            ["telegraf", "autogen"],
            "|alert().crit(lambda: TRUE).email('ann@example.com')",
            "smtp alerts cannot be sent: service is not enabled: configure [smtp] in kapacitor.conf",
        ),
        // Loopback points need no InfluxDB.
        (["telegraf", "autogen"], "|kapacitorLoopback().database('own').retentionPolicy('x')", ""),
        (["own", "x"], "|log()", ""),
    ]
    .into_iter()
    .enumerate()
    {
        assert_eq!(define(&format!("t{n}"), dbrp, more).await, note, "{dbrp:?} {more}");
    }
    // Neither do direct writes.
    let written = member.ask("POST", "/write?db=telegraf&rp=week", "cpu value=1").await;
    assert_eq!(written.status, 204);
    assert_eq!(define("direct", ["telegraf", "week"], "|log()").await, "");
}
