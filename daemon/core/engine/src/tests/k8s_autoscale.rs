//! The requests of `k8sAutoscale`, and how it handles the responses.

use expect_test::{Expect, expect};
use model::Time;

use super::{Bench, Nowhere, settings};
use crate::{Answer, Settings};

/// The host's responses, in order.
type Answers<'a> = &'a [Result<i64, &'a str>];

/// Writes each line at its own time in seconds, and answers the requests in between.
fn play(script: &str, settings: &Settings, lines: &[&str], answers: Answers<'_>) -> String {
    let mut bench = Bench::start(script, settings).unwrap();
    let mut answers = answers.iter();
    for line in lines {
        let point = super::point(&format!("{line}000000000"));
        bench.clock = point.time;
        bench.point(point);
        while let Some(token) = bench.open.pop() {
            let answer = match answers.next().expect("an answer for each question") {
                Ok(-1) => Answer::Replicas(None),
                Ok(count) => Answer::Replicas(Some(*count)),
                Err(why) => Answer::Failed((*why).to_owned()),
            };
            bench.task.handle_answer(bench.clock, token, answer, &Nowhere);
            bench.drain();
        }
    }
    assert_eq!(answers.next(), None, "all were asked for: {}", bench.text());
    let stats = bench.task.stats(Time(0)).nodes;
    let node = stats.iter().find(|node| node.kind == "k8s_autoscale").expect("there is one");
    let counters: Vec<String> = node.extra.iter().map(|(_, n)| n.to_string()).collect();
    format!("{}drops, decreases, increases: {}\n", bench.text(), counters.join(" "))
}

fn check(properties: &str, lines: &[&str], answers: Answers<'_>, expect: Expect) {
    let script = format!("stream|from().groupBy('app')|k8sAutoscale(){properties}|log()");
    expect.assert_eq(&play(&script, &settings(), lines, answers));
}

#[test]
fn a_point_that_wants_another_count_sets_it_within_bounds() {
    let want = ".resourceNameTag('app').replicas(lambda: int(ceil(\"rps\" / 100.0)))";
    check(
        &format!("{want}.max(5).namespace('shop')"),
        &["m,app=web rps=250 1", "m,app=web rps=290 2", "m,app=web rps=900 3", "m,app=web rps=0 4"],
        &[Ok(2), Ok(3), Ok(5), Ok(1)],
        expect![[r#"
            read "" shop/deployments/web
            set 3 "" shop/deployments/web
            Info log3 {"name":"m","tags":{"app":"web","kind":"deployments","namespace":"shop","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:01Z",3,2]]}
            set 5 "" shop/deployments/web
            Info log3 {"name":"m","tags":{"app":"web","kind":"deployments","namespace":"shop","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:03Z",5,3]]}
            set 1 "" shop/deployments/web
            Info log3 {"name":"m","tags":{"app":"web","kind":"deployments","namespace":"shop","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:04Z",1,5]]}
            drops, decreases, increases: 0 1 2
        "#]],
    );
    check(
        &format!(
            "{want}.kind('statefulsets').namespaceTag('').kindTag('k').resourceTag('r').cluster('far')"
        ),
        &[
            "m,app=db,z=1 rps=250 1",
            "m rps=1 2",
            "m,app=a/../b rps=1 2",
            "m,app=db x=1 3",
            "m,app=db rps=\"\" 4",
        ],
        &[Ok(2), Ok(3)],
        expect![[r#"
            read "far" default/statefulsets/db
            set 3 "far" default/statefulsets/db
            Info log3 {"name":"m","tags":{"app":"db","k":"statefulsets","r":"db"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:01Z",3,2]]}
            Error k8s_autoscale2 line 1: invalid resource or namespace name ""
            Error k8s_autoscale2 line 1: invalid resource or namespace name "a/../b"
            Error k8s_autoscale2 line 1: failed to evaluate the replicas expression: Failed to handle 1 argument: Failed to handle 1 argument: left reference value "rps" is missing value (did you mean "app"?)
            Error k8s_autoscale2 line 1: failed to evaluate the replicas expression: Failed to handle 1 argument: Failed to handle 1 argument: invalid math operator / for type string ("rps" is a string)
            drops, decreases, increases: 0 0 1
        "#]],
    );
}

#[test]
fn the_count_is_read_again_after_a_while_and_after_a_failure() {
    check(
        ".resourceName('web').currentField('now').replicas(lambda: if(\"v\" > 1.0, \"now\" + 1, \"now\"))",
        &[
            "m v=1 1", "m v=1 5", "m v=1 11", "m v=2 12", "m v=2 30", "m v=2 31", "m v=2 40",
            "m v=2 60",
        ],
        &[Ok(2), Ok(4), Ok(5), Err("away"), Ok(6), Err("denied"), Ok(6), Ok(-1)],
        expect![[r#"
            read "" default/deployments/web
            read "" default/deployments/web
            set 5 "" default/deployments/web
            Info log3 {"name":"m","tags":{"kind":"deployments","namespace":"default","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:12Z",5,4]]}
            read "" default/deployments/web
            Error k8s_autoscale2 line 1: failed to read the scale of default/deployments/web: away
            read "" default/deployments/web
            set 7 "" default/deployments/web
            Error k8s_autoscale2 line 1: failed to set the scale of default/deployments/web: denied
            read "" default/deployments/web
            set 7 "" default/deployments/web
            drops, decreases, increases: 0 0 1
        "#]],
    );
}

#[test]
fn changes_keep_the_cooldown_between_them() {
    check(
        ".resourceName('web').replicas(lambda: int(\"v\")).increaseCooldown(10s).decreaseCooldown(3s)",
        &["m v=2 1", "m v=3 5", "m v=1 6", "m v=2 9", "m v=1 10", "m v=3 11"],
        &[Ok(1), Ok(2), Ok(1), Ok(3)],
        expect![[r#"
            read "" default/deployments/web
            set 2 "" default/deployments/web
            Info log3 {"name":"m","tags":{"kind":"deployments","namespace":"default","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:01Z",2,1]]}
            set 1 "" default/deployments/web
            Info log3 {"name":"m","tags":{"kind":"deployments","namespace":"default","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:06Z",1,2]]}
            set 3 "" default/deployments/web
            Info log3 {"name":"m","tags":{"kind":"deployments","namespace":"default","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:11Z",3,1]]}
            drops, decreases, increases: 2 1 2
        "#]],
    );
}

#[test]
fn a_window_that_is_not_full_and_a_replay_ask_nobody() {
    let script = "stream|from()|window().period(20s).every(10s)
        |k8sAutoscale().resourceName('web').replicas(lambda: int(\"v\")).min(2)|log()";
    let lines = ["m v=3 1", "m v=4 12", "m v=5 13", "m v=1 23"];
    expect![[r#"
        read "" default/deployments/web
        set 4 "" default/deployments/web
        Info log4 {"name":"m","tags":{"kind":"deployments","namespace":"default","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:12Z",4,3]]}
        set 5 "" default/deployments/web
        Info log4 {"name":"m","tags":{"kind":"deployments","namespace":"default","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:13Z",5,4]]}
        drops, decreases, increases: 0 0 2
    "#]].assert_eq(&play(script, &settings(), &lines, &[Ok(3), Ok(4), Ok(5)]));
    let again = Settings { replay: Some("r".into()), ..settings() };
    expect![[r#"
        Info log4 {"name":"m","tags":{"kind":"deployments","namespace":"default","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:12Z",4,2]]}
        Info log4 {"name":"m","tags":{"kind":"deployments","namespace":"default","resource":"web"},"columns":["time","new","old"],"values":[["1970-01-01T00:00:13Z",5,4]]}
        drops, decreases, increases: 0 0 2
    "#]].assert_eq(&play(script, &again, &lines, &[]));
}
