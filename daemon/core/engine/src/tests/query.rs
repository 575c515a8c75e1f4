//! Batch tasks in virtual time: their queries, schedules and results.

use std::collections::BTreeMap;

use expect_test::{Expect, expect};
use model::{BatchPoint, Dimensions, Duration, Fields, Tags, Time, Value};
use tick::TaskType;

use super::{Bench, Nowhere, plan_of, settings};
use crate::{Answer, Outage, Series, Settings, Task};

fn start(script: &str, settings: &Settings) -> Result<Bench, String> {
    Bench::from_plan(&plan_of(TaskType::Batch, script, &BTreeMap::new())?, settings)
}

fn time(text: &str) -> Time {
    format!("2001-09-09T{text}Z").parse().expect("a time")
}

/// The next time at which the task wants to do something.
fn wait(task: &Task, now: Time) -> Time {
    task.poll_timeout().expect("it goes on").max(now)
}

/// Two series, of hosts a and b, with a value at these times.
fn series(times: &[&str]) -> Answer {
    let host_series = |(n, host): (usize, &str)| {
        let tags: Tags = [("host".into(), host.into())].into_iter().collect();
        let fields: Fields = [("v".into(), Value::Float(n as f64))].into_iter().collect();
        let point =
            |at: &&str| BatchPoint { fields: fields.clone(), tags: tags.clone(), time: time(at) };
        Series { name: "m".into(), tags: tags.clone(), points: times.iter().map(point).collect() }
    };
    Answer::Series(["a", "b"].into_iter().enumerate().map(host_series).collect())
}

/// Runs a query of `d.r.m` with these properties from 01:46:40 on, `times` times.
fn check(properties: &str, times: usize, expect: Expect) {
    let script = format!("batch|query('SELECT v FROM d.r.m'){properties}");
    let mut bench = start(&format!("{script}|log()"), &settings()).expect("it starts");
    let mut now = time("01:46:40");
    while bench.log.matches("query").count() < times {
        now = wait(&bench.task, now);
        bench.task.handle_timeout(now, &Nowhere);
        bench.drain();
        for token in std::mem::take(&mut bench.open) {
            let answer = Answer::Series(Vec::new());
            bench.task.handle_answer(now.plus(Duration::from_secs(1)), token, answer, &Nowhere);
        }
    }
    expect.assert_eq(&bench.text().replace("2001-09-09T", ""));
}

#[test]
fn ranges_follow_one_another_and_the_script_says_how_they_are_grouped() {
    check(
        ".period(1m).every(1m)",
        2,
        expect![[r#"
            query "" SELECT v FROM d.r.m WHERE time >= '01:46:40Z' AND time < '01:47:40Z'
            query "" SELECT v FROM d.r.m WHERE time >= '01:47:40Z' AND time < '01:48:40Z'
        "#]],
    );
    check(
        ".period(5m).every(1m).align().offset(10s).groupBy(time(1m), 'host', *).fill('linear').cluster('far')",
        2,
        expect![[r#"
            query "far" SELECT v FROM d.r.m WHERE time >= '01:41:50Z' AND time < '01:46:50Z' GROUP BY time(1m), "host", * fill(linear)
            query "far" SELECT v FROM d.r.m WHERE time >= '01:42:50Z' AND time < '01:47:50Z' GROUP BY time(1m), "host", * fill(linear)
        "#]],
    );
    check(
        ".period(90s).cron('*/5 * * * *').groupBy(1m).alignGroup().fill(-1)",
        1,
        expect![[r#"
            query "" SELECT v FROM d.r.m WHERE time >= '01:48:30Z' AND time < '01:50:00Z' GROUP BY time(1m, 30s) fill(-1)
        "#]],
    );
}

#[test]
fn members_of_a_cluster_ask_at_the_same_times() {
    let settings = Settings { align_windows: true, ..settings() };
    let script = "batch|query('SELECT v FROM d.r.m').period(1m).every(1m)|log()";
    for began in ["01:46:01", "01:46:40"] {
        let mut bench = start(script, &settings).expect("it starts");
        bench.task.handle_timeout(time(began), &Nowhere);
        assert_eq!(bench.task.poll_timeout(), Some(time("01:47:00")));
    }
}

#[test]
fn each_series_becomes_a_batch_and_a_failure_an_error() {
    let mut text = String::new();
    for group_by in ["'host'", "time(1m), 'host'"] {
        let query = "batch|query('SELECT v FROM d.r.m').period(2m).every(2m)";
        let script = format!("{query}.groupBy({group_by})|count('v')|log()");
        let mut bench = start(&script, &settings()).expect("it starts");
        let mut now = time("01:46:00");
        for answer in [Answer::Failed("it is away".to_owned()), series(&["01:48:00", "01:49:00"])] {
            while bench.open.is_empty() {
                now = wait(&bench.task, now);
                bench.task.handle_timeout(now, &Nowhere);
                bench.drain();
            }
            let token = bench.open.remove(0);
            bench.task.handle_answer(now, token, answer, &Nowhere);
            bench.drain();
        }
        let stats = bench.task.stats(now);
        assert_eq!(stats.nodes[1].extra, [("batches_queried", 2), ("points_queried", 4)]);
        assert_eq!(bench.errors(), BTreeMap::from([("query1".to_owned(), 1)]));
        let shown = bench.log.lines().filter(|line| !line.starts_with("query"));
        text.extend(shown.flat_map(|line| [line, "\n"]));
    }
    expect![[r#"
        Error query1 line 1: it is away
        Info log3 {"name":"m","tags":{"host":"a"},"columns":["time","count"],"values":[["2001-09-09T01:50:00Z",2]]}
        Info log3 {"name":"m","tags":{"host":"b"},"columns":["time","count"],"values":[["2001-09-09T01:50:00Z",2]]}
        Error query1 line 1: it is away
        Info log3 {"name":"m","tags":{"host":"a"},"columns":["time","count"],"values":[["2001-09-09T01:49:00Z",2]]}
        Info log3 {"name":"m","tags":{"host":"b"},"columns":["time","count"],"values":[["2001-09-09T01:49:00Z",2]]}
    "#]]
    .assert_eq(&text);
}

/// Answers successive queries with a row of `n` or with nothing. Returns the levels of the alerts.
fn levels(script: &str, answers: &[&[Option<f64>]]) -> String {
    let mut bench = start(script, &settings()).expect("it starts");
    let mut now = time("01:46:40");
    for answers in answers {
        while bench.open.len() < answers.len() {
            now = wait(&bench.task, now);
            bench.task.handle_timeout(now, &Nowhere);
            bench.drain();
        }
        for (token, answer) in std::mem::take(&mut bench.open).into_iter().zip(*answers) {
            let series = answer.map(|n| Series {
                name: "errors".into(),
                tags: Tags::empty(),
                points: vec![BatchPoint {
                    fields: [("n".into(), Value::Float(n))].into_iter().collect(),
                    tags: Tags::empty(),
                    time: now.minus(Duration::from_secs(4)),
                }],
            });
            let answer = Answer::Series(series.into_iter().collect());
            bench.task.handle_answer(now, token, answer, &Nowhere);
            bench.drain();
        }
    }
    let raised = bench.log.lines().filter(|line| line.starts_with("raise"));
    raised.filter_map(|line| line.rsplit(' ').next()).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_query_without_rows_gives_the_number_that_the_script_fills_with() {
    let query = |more: &str, properties: &str| {
        let select = format!("SELECT count(n) AS n FROM d.r.errors{more}");
        format!("batch|query('{select}').period(4s).every(4s).align(){properties}")
    };
    let alert = "|alert().crit(lambda: \"n\" > 0).stateChangesOnly().topic('x')";
    let one = [&[Some(5.0)][..], &[None], &[None], &[Some(5.0)]];
    for (more, properties, expect) in [
        ("", ".fill(0)", "CRITICAL OK CRITICAL"),
        ("", ".fill(0).groupBy(time(4s))", "CRITICAL OK CRITICAL"),
        (" GROUP BY time(4s) fill( 0 )", ".groupBy(time(4s))", "CRITICAL OK CRITICAL"),
        ("", ".fill(1)", "CRITICAL"),
        ("", ".fill('previous').groupBy(time(4s))", "CRITICAL"),
        ("", "", "CRITICAL"),
    ] {
        let script = query(more, properties) + alert;
        assert_eq!(levels(&script, &one), expect, "{more}{properties}");
    }
    // Filled rows do not satisfy a `deadman`.
    let script = query("", ".fill(0)|deadman(0.0, 4s).stateChangesOnly().topic('x')");
    let dead = [&[Some(5.0)][..], &[Some(5.0)], &[None], &[None], &[Some(5.0)], &[Some(5.0)]];
    assert_eq!(levels(&script, &dead), "CRITICAL OK");
    let two = [
        &[Some(5.0), Some(9.0)][..],
        &[None, Some(9.0)],
        &[None, None],
        &[None, Some(9.0)],
        &[Some(5.0), Some(9.0)],
    ];
    for properties in [".fill(0)", ".fill(0).groupBy(time(4s))"] {
        let errors = query("", properties);
        let requests = query("", properties);
        let script = format!(
            "var errors = {errors}\nvar requests = {requests}
             errors|join(requests).as('errors', 'requests')
             |alert().crit(lambda: \"errors.n\" / \"requests.n\" > 0.1).stateChangesOnly().topic('x')"
        );
        assert_eq!(levels(&script, &two), "CRITICAL OK CRITICAL", "{properties}");
    }
}

#[test]
fn the_queries_of_the_past_are_those_that_the_schedule_would_have_made() {
    for (properties, expect) in [
        (".period(2m).every(4m)", "01:48:13-01:50:13 01:52:13-01:54:13"),
        (".period(3m).every(3m).align()", "01:45:00-01:48:00 01:48:00-01:51:00 01:51:00-01:54:00"),
        (".period(30s).cron('48,50 * * * * *')", "01:47:30-01:48:00 01:49:30-01:50:00"),
        (".period(5m).every(5m).offset(1m)", "01:45:13-01:50:13 01:50:13-01:55:13"),
        (".period(1h).every(1h)", ""),
    ] {
        let script = format!("batch|query('SELECT v FROM d.r.m'){properties}|log()");
        let plan = plan_of(TaskType::Batch, &script, &BTreeMap::new()).expect("valid");
        let from = time("01:46:13");
        let to = time("01:56:13");
        let mut past = plan.past_queries(&settings(), from, to).expect("it could start");
        let mut ranges = Vec::new();
        while let Some((_, query)) = past[0].next_query() {
            let times = query.statement.split('\'').skip(1).step_by(2);
            ranges.push(times.map(|t| t[11..19].to_owned()).collect::<Vec<_>>().join("-"));
        }
        assert_eq!(ranges.join(" "), expect, "{properties}");
    }
}

#[test]
fn in_a_replay_the_task_is_given_its_batches() {
    let query =
        |name: &str| format!("batch|query('SELECT v FROM d.r.m').every(1m).groupBy('{name}')");
    let script =
        format!("{}|log()\n{}|alert().crit(lambda: TRUE).log('/l.log')", query("a"), query("b"));
    let plan = plan_of(TaskType::Batch, &script, &BTreeMap::new()).expect("valid");
    let Answer::Series(series) = series(&["01:48:00"]) else { panic!("series") };
    let dimensions = Dimensions { by_name: false, tags: vec!["host".into()] };
    let batch = series[0].clone().into_batch(&dimensions, time("01:49:00"));
    // Recordings need no InfluxDB.
    let settings = Settings { replay: Some("again".into()), influxdbs: [].into(), ..settings() };
    let mut bench = Bench::from_plan(&plan, &settings).expect("it starts");
    assert_eq!((bench.task.queries(), bench.task.poll_timeout()), (2, None));
    for query in 0..3 {
        bench.task.handle_batch(time("01:49:00"), query, &batch, &Nowhere);
        bench.drain();
    }
    expect![[r#"
        Info log2 {"name":"m","tags":{"host":"a"},"columns":["time","v"],"values":[["2001-09-09T01:48:00Z",0]]}
        raise main:again/t:alert4 m:host=a CRITICAL
    "#]]
    .assert_eq(&bench.text());
}

#[test]
fn a_query_that_is_under_way_does_not_keep_the_task_from_its_end() {
    let script = "batch|query('SELECT v FROM d.r.m').period(1m).every(1m)|influxDBOut()";
    let mut bench = start(script, &settings()).expect("it starts");
    let mut now = time("01:46:40");
    while bench.open.is_empty() {
        now = wait(&bench.task, now);
        bench.task.handle_timeout(now, &Nowhere);
        bench.drain();
    }
    bench.task.stop(now, &Nowhere);
    assert!(bench.task.is_finished());
    assert_eq!(bench.task.poll_timeout(), None);
}

#[test]
fn mistakes_are_told_when_the_task_starts() {
    for (properties, expect) in [
        (".period(1m)", "must define one of 'every' or 'cron'"),
        (".every(1m).cron('* * * * *')", "must not set both 'every' and 'cron' properties"),
        (".every(-1m)", "'every' duration must not be negative"),
        (
            ".every(1m).groupBy('a; DROP DATABASE d')",
            "invalid query: ';' is allowed only at the end; to match one, use a regular expression with \\x3B",
        ),
        (".every(1m).fill('zero')", "unexpected fill option zero"),
        (".every(1m).groupBy(5)", "invalid dimension type:int, must be string or duration"),
        (
            ".every(1m).groupBy(time(1m), time(2m))",
            "groupBy cannot have more than one time dimension",
        ),
        (
            ".every(1m).cluster('ghost')",
            "failed to get InfluxDB client: no such InfluxDB config ghost",
        ),
    ] {
        let script = format!("batch|query('SELECT v FROM d.r.m'){properties}|log()");
        assert_eq!(start(&script, &settings()).err().as_deref(), Some(expect));
    }
    let advice = r#": name the database and retention policy in the query, as in FROM "d"."r"."MEASUREMENT""#;
    for (from, source, advice) in [
        ("m", r#"""."""#, advice),
        ("r.m", r#"""."r""#, advice),
        ("d..m", r#""d"."""#, advice),
        ("x.r.m", r#""x"."r""#, ""),
    ] {
        let script = format!("batch|query('SELECT v FROM {from}').every(1m)|log()");
        let expect = format!("batch query is not allowed to request data from {source}{advice}");
        assert_eq!(start(&script, &settings()).err(), Some(expect));
    }
}

/// Tells a task what is known at this time about an outage from 01:00:40 to 01:04:10.
fn observe_outage(bench: &mut Bench, now: Time) {
    let end = Some(time("01:04:10")).filter(|end| *end <= now);
    let outage = Outage { end, ..Outage::begin(time("01:00:40"), "refused".into()) };
    bench.task.handle_outage(now, Some(&outage).filter(|outage| outage.since <= now), false);
}

#[test]
fn the_queries_of_an_outage_are_made_up() {
    // `[task] catch-up` and the time of a query after the outage, in seconds; the end of the test;
    // the minutes that are answered.
    for (catch_up, takes, until, answered) in [
        (3600, 0, "01:06:00", "0 1 2 3 4 5"),
        (90, 0, "01:06:00", "0 3 4 5"),
        (3600, 12, "01:07:00", "0 1 2 3 4 5 6"),
        (3600, 100, "01:10:00", "0 1 2 3 9"),
        (0, 0, "01:06:00", "0 4 5"),
    ] {
        let script = "batch|query('SELECT v FROM d.r.m').period(1m).every(1m).align()
            .groupBy('host')|alert().crit(lambda: \"v\" > 0).topic('x')";
        let settings = Settings {
            catch_up: Duration::from_secs(catch_up),
            lateness: crate::DEFAULT_LATENESS,
            ..settings()
        };
        let mut bench = start(script, &settings).expect("it starts");
        let mut now = time("00:59:40");
        let mut minutes = Vec::new();
        while wait(&bench.task, now) < time(until) {
            now = wait(&bench.task, now);
            observe_outage(&mut bench, now);
            bench.task.handle_timeout(now, &Nowhere);
            bench.drain();
            let Some(token) = bench.open.pop() else { continue };
            let (_, end) = bench.log.rsplit_once("09T").expect("the end of the range");
            let answer = if (time("01:00:40")..time("01:04:10")).contains(&now) {
                Answer::Failed("refused".to_owned())
            } else {
                minutes.push(end[4..5].to_owned());
                series(&[&end[..8]])
            };
            if now >= time("01:04:10") {
                now = now.plus(Duration::from_secs(takes));
            }
            bench.task.handle_answer(now, token, answer, &Nowhere);
            bench.drain();
        }
        assert_eq!(minutes.join(" "), answered);
        assert_eq!(bench.topics.raised.len(), minutes.len(), "{answered}");
    }
}

#[test]
fn a_task_that_is_less_than_a_minute_behind_skips_no_query() {
    // How long the first query takes; whether another member takes over then; the ranges' ends.
    for (takes, moves, answered) in [
        (25, false, "00:10 00:20 00:30 00:40"),
        (25, true, "00:10 00:20 00:30 00:40"),
        (95, false, "00:10 01:40 01:50 02:00"),
    ] {
        let script = "batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()|log()";
        let mut bench = start(script, &settings()).expect("it starts");
        bench.clock = time("01:00:00");
        let mut ends = Vec::new();
        while ends.len() < 4 {
            bench.clock = wait(&bench.task, bench.clock);
            bench.task.handle_timeout(bench.clock, &Nowhere);
            bench.drain();
            let Some(token) = bench.open.pop() else { continue };
            ends.push(bench.log.rsplit_once("09T01:").expect("a range").1[..5].to_owned());
            bench.clock = bench.clock.plus(Duration::from_secs(takes * i64::from(ends.len() == 1)));
            bench.task.handle_answer(bench.clock, token, Answer::Series(Vec::new()), &Nowhere);
            if moves {
                bench.restore(&bench.snapshot(), crate::SnapshotOrigin::Peer);
            }
        }
        assert_eq!(ends.join(" "), answered, "{takes} {moves}");
    }
}
