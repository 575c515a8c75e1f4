//! Whatever selects alerts sees the same tags, whatever the shape of the rule.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use futures::future::join_all;
use serde_json::{Value as Json, json};

use crate::daemon::{Daemon, alerts_in, task};
use crate::influxdb::Influx;
use crate::selector::lists;
use crate::wait::{same, until};

/// Each alerts for every host. Only the query names the tag `team`: InfluxDB returns no others.
const SHAPES: [(&str, &str); 5] = [
    ("threshold", r#"stream|from('cpu').groupBy('host')|alert().crit(lambda: "v" > 90)"#),
    (
        "window",
        r#"stream|from('cpu').groupBy('host')|window().period(2s).every(2s)|mean('v')
            |alert().crit(lambda: "mean" > 90)"#,
    ),
    (
        "join",
        r#"var mem = stream|from('mem').groupBy('host')
        stream|from('cpu').groupBy('host')|join(mem).as('cpu', 'mem')
            |alert().crit(lambda: "cpu.v" + "mem.v" > 90)"#,
    ),
    (
        "deadman",
        r#"stream|from('cpu').groupBy('host')|deadman(0.0, 1s, lambda: isPresent("host"))"#,
    ),
    (
        "batch",
        r#"batch|query('SELECT mean(v) FROM telegraf.autogen.cpu').period(1m).every(1s)
            .groupBy('host', 'team')|alert().crit(lambda: "mean" > 90)"#,
    ),
];

const PROPERTIES: &str =
    r#".id('{{ index .Tags "host" }}').category('symptom').stateChangesOnly().topic('alerts')"#;

const CAUSE: &str = "stream|from('outage').groupBy('team')\
    |alert().id('cause').crit(lambda: TRUE).inhibit('symptom', 'team').topic('causes')";

/// Hosts and their teams. `quiet` has a silence, and `down` an alert that inhibits.
const HOSTS: [(&str, &str); 4] = [("a", "db"), ("b", "web"), ("c", "quiet"), ("d", "down")];

#[tokio::test(flavor = "multi_thread")]
async fn each_use_sees_the_team_and_the_name_of_each_shape_of_rule() {
    join_all(SHAPES.map(|(shape, script)| check_shape(shape, script))).await;
}

async fn check_shape(shape: &str, script: &str) {
    let member = member_with_routes(shape).await;
    raise_alerts(&member, shape, script).await;
    let group = |team| format!("alerts/grouped:alertname={shape},team={team}");
    let db_query = format!("tag=team=db&tag=alertname={shape}");
    for (usage, probe, expected) in [
        ("match", Probe::Sent("matching"), "a".to_owned()),
        ("silence", Probe::Recorded("", "silenced"), "c".to_owned()),
        ("inhibition", Probe::Recorded("", "inhibited"), "d".to_owned()),
        ("group-by", Probe::Sent("grouped"), format!("{} {}", group("db"), group("web"))),
        ("history", Probe::Recorded(&db_query, "sent"), "a".to_owned()),
        ("acknowledgement", Probe::Acknowledge(shape), "b".to_owned()),
    ] {
        until(&format!("{usage} of a {shape} selects {expected}"), async || {
            same(&probe.ids(&member).await.into_iter().collect::<Vec<_>>().join(" "), &expected)
        })
        .await;
    }
    lists(&member, &db_query, "a firing").await;
}

/// A way to find out which alerts were selected.
enum Probe<'a> {
    /// The messages of a handler.
    Sent(&'a str),
    /// The alerts that a query finds in the history, with a delivery in this state.
    Recorded(&'a str, &'a str),
    /// Acknowledges the alerts of this task for the team `web`.
    Acknowledge(&'a str),
}

impl Probe<'_> {
    async fn ids(&self, member: &Daemon) -> BTreeSet<String> {
        let items = |list: &Json| list.as_array().cloned().expect("a list").into_iter();
        let text = |json: &Json| json.as_str().expect("a text").to_owned();
        match *self {
            Self::Sent(handler) => {
                alerts_in(&member.path(handler)).into_iter().map(|(id, _)| id).collect()
            }
            Self::Recorded(query, state) => {
                let history = member.get(&format!("/history?{query}")).await;
                let has_state = |record: &Json| {
                    items(&record["deliveries"]).any(|delivery| delivery["state"] == state)
                };
                items(&history["history"])
                    .filter(has_state)
                    .map(|record| text(&record["id"]))
                    .collect()
            }
            Self::Acknowledge(task) => {
                let selector = json!({"tags": {"team": "web", "alertname": task}});
                let answer = member.send("POST", "/acknowledgements", &selector).await.json();
                items(&answer["acknowledgements"]).map(|added| text(&added["alert"])).collect()
            }
        }
    }
}

async fn member_with_routes(shape: &str) -> Daemon {
    let tags = HOSTS.map(|(host, team)| json!({"host": host, "team": team}));
    let urls = format!("[\"{}\"]", Influx::default().start_with_series(tags.into()).await);
    let member = Daemon::with(&[
        ("[[influxdb]]", "enabled", "true"),
        ("[[influxdb]]", "disable-subscriptions", "true"),
        ("[[influxdb]]", "urls", &urls),
    ])
    .await;
    let db_condition = format!("\"team\" == 'db' AND \"alertname\" == '{shape}'");
    for mut handler in [
        json!({"id": "all"}),
        json!({"id": "matching", "match": db_condition}),
        json!({"id": "grouped", "notify": {"group-by": ["alertname", "team"], "wait": "0s"}}),
    ] {
        handler["kind"] = "log".into();
        handler["options"] = json!({"path": member.path(handler["id"].as_str().expect("an id"))});
        member.send("POST", "/alerts/topics/alerts/handlers", &handler).await;
    }
    let silence =
        json!({"tags": {"team": "quiet", "alertname": shape}, "end": "2100-01-01T00:00:00Z"});
    member.send("POST", "/silences", &silence).await;
    member.define("cause", CAUSE).await;
    member.write("outage,team=down v=1").await;
    lists(&member, "", "cause firing").await;
    member
}

async fn raise_alerts(member: &Daemon, shape: &str, script: &str) {
    let mut task = task(shape, &format!("{script}{PROPERTIES}"));
    if script.starts_with("batch") {
        task["type"] = "batch".into();
    }
    member.send("POST", "/tasks", &task).await;
    let now = jiff::Timestamp::now().as_second();
    let mut lines = String::new();
    for second in now..now + 5 {
        for (host, team) in HOSTS {
            for name in ["cpu", "mem"] {
                let _ = writeln!(lines, "{name},host={host},team={team} v=99 {second}000000000");
            }
        }
    }
    member.write(&lines).await;
}
