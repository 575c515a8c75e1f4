//! The effects of a replayed task and their times.

use std::collections::BTreeMap;

use engine::{DeadmanTexts, Definition, Functions, NodeRequest};
use model::Dbrp;
use tick::TaskType;

use super::*;

/// Writes down what happens, and answers requests or leaves them open.
#[derive(Default)]
struct Diary {
    lines: Vec<String>,
    leaves_open: bool,
    open: Vec<Token>,
}

impl World for Diary {}

impl Executor for Diary {
    fn handle_effect(&mut self, at: Time, effect: Effect) -> Option<Answer> {
        let text = match effect {
            Effect::Raise { body, .. } => format!("{} {}", body.id, body.level),
            Effect::Request { token, request } => {
                let (text, answer) = match request {
                    NodeRequest::Query(query) => (query.statement, Answer::Series(Vec::new())),
                    NodeRequest::Scale(scale) => {
                        (scale.resource.name.to_string(), Answer::Replicas(None))
                    }
                    NodeRequest::HttpPost(post) => {
                        (post.url, Answer::Http { status: 200, body: String::new() })
                    }
                };
                self.lines.push(format!("{} {text}", seconds(at)));
                if self.leaves_open {
                    self.open.push(token);
                    return None;
                }
                return Some(answer);
            }
            Effect::Log { entry, .. } => entry.to_string(),
            other => format!("{other:?}"),
        };
        self.lines.push(format!("{} {text}", seconds(at)));
        None
    }
}

fn seconds(time: Time) -> i64 {
    time.0 / 1_000_000_000
}

fn at(seconds: i64) -> Time {
    Time(seconds * 1_000_000_000)
}

fn start(task_type: TaskType, script: &str) -> Player {
    let settings = Settings {
        influxdbs: ["".into()].into(),
        deadman: DeadmanTexts { id: "{{ .Group }}".into(), message: "".into() }.into(),
        ..Settings::new("t".into(), vec![Dbrp::new("d", "r")])
    };
    let vars = &BTreeMap::new();
    let functions = &Functions::new();
    let definition = Definition { task_type, vars, template: false, functions, deadman: None };
    let plan = Plan::build(script, definition).expect("a valid script");
    Player::start(&plan, &settings, at(1000)).expect("it starts")
}

/// A point of `name` with `v` at a time.
fn point(name: &str, v: f64, seconds: i64) -> Arc<Point> {
    Arc::new(Point {
        database: "d".into(),
        retention_policy: "r".into(),
        name: name.into(),
        tags: model::Tags::empty(),
        fields: [("v".into(), v.into())].into_iter().collect(),
        time: at(seconds),
        hashes: model::Hashes::default(),
    })
}

#[test]
fn timeouts_come_at_their_times_between_the_data() {
    let script = "stream|from().measurement('m')|deadman(0.0, 10s).topic('x')";
    let mut player = start(TaskType::Stream, script);
    let mut diary = Diary::default();
    player.points(&[point("m", 1.0, 1001), point("other", 1.0, 1035)], &mut diary);
    assert_eq!(diary.lines, ["1020 nil CRITICAL", "1030 nil CRITICAL"]);
    player.points(&[point("m", 1.0, 1036)], &mut diary);
    player.advance(at(1040), &mut diary);
    assert_eq!(diary.lines[2..], ["1040 nil OK"]);
    assert_eq!(player.now(), at(1040));
}

#[test]
fn the_time_never_goes_back() {
    let mut player = start(TaskType::Stream, "stream|from().measurement('m')|log()");
    let mut diary = Diary::default();
    player.points(&[point("m", 1.0, 1005), point("m", 2.0, 1003)], &mut diary);
    player.advance(at(1002), &mut diary);
    let times: Vec<_> = diary.lines.iter().map(|line| &line[..4]).collect();
    assert_eq!((times, player.now()), (vec!["1005", "1005"], at(1005)));
}

#[test]
fn a_batch_task_asks_by_its_schedule() {
    let script = "batch|query('SELECT v FROM d.r.m').period(1m).every(10s)|log()";
    for leaves_open in [false, true] {
        let mut player = start(TaskType::Batch, script);
        let mut diary = Diary { leaves_open, ..Diary::default() };
        player.advance(at(1035), &mut diary);
        let times: Vec<_> = diary.lines.iter().map(|line| &line[..4]).collect();
        if !leaves_open {
            assert_eq!(times, ["1010", "1020", "1030"]);
            continue;
        }
        assert_eq!(times, ["1010"], "a query waits for the one before it");
        player.answer(diary.open[0], Answer::Series(Vec::new()), &mut diary);
        player.advance(at(1036), &mut diary);
        assert_eq!(diary.lines.len(), 2);
    }
}

#[test]
fn what_is_held_back_comes_at_the_end() {
    let script = "stream|from().measurement('m')|influxDBOut().database('x')";
    let mut player = start(TaskType::Stream, script);
    let mut diary = Diary::default();
    player.points(&[point("m", 1.0, 1001)], &mut diary);
    assert!(diary.lines.is_empty(), "{:?}", diary.lines);
    assert!(player.finish(&mut diary));
    assert!(diary.lines[0].contains("m v=1 1001"), "{:?}", diary.lines);
}

#[test]
fn the_end_waits_for_open_requests() {
    let script = "stream|from().measurement('m')|httpPost('http://x')|log()";
    let mut player = start(TaskType::Stream, script);
    let mut diary = Diary { leaves_open: true, ..Diary::default() };
    player.points(&[point("m", 1.0, 1001)], &mut diary);
    assert!(!player.finish(&mut diary));
    let answer = Answer::Http { status: 200, body: String::new() };
    player.answer(diary.open[0], answer, &mut diary);
    assert!(player.finish(&mut diary));
    assert_eq!(diary.lines.len(), 2, "{:?}", diary.lines);
}

#[test]
fn a_backtest_gives_rolling_aggregates_their_history() {
    let script = r#"stream|from()|alert().id('a').crit(lambda: sumOver("v", 5m) > 20)
        .stateChangesOnly().topic('t')"#;
    let receivers = crate::Receivers::new([]).expect("no handlers");
    let mut backtest = crate::Backtest::new(start(TaskType::Stream, script), receivers);
    for second in (0..1_100).step_by(10) {
        let value = if second < 1_020 { 0.0 } else { 10.0 };
        assert!(backtest.advance(at(second)).expect("no loop").is_none());
        backtest.point(&point("m", value, second)).expect("no loop");
    }
    let tally = backtest.finish();
    assert_eq!((tally.points, tally.counts["a"]), (10, [0, 0, 0, 1]));
}
