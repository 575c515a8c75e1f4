//! Rolling aggregates in lambdas.

mod cost;

use model::Duration;
use proptest::prelude::*;

use super::*;

const SECOND: i64 = 1_000_000_000;

/// The time at which the tasks start.
const START: i64 = 1_700_000_400;

fn at(second: i64) -> Time {
    Time((START + second) * SECOND)
}

fn started(nodes: &str, settings: &Settings) -> Bench {
    let mut bench = Bench::start(&format!("stream|from(){nodes}"), settings).expect(nodes);
    bench.clock = at(0);
    bench.pass_until(at(0));
    bench
}

/// A task with the default lateness that alerts on this condition.
fn alerting(grouping: &str, condition: &str) -> Bench {
    let alert = format!("|alert().crit(lambda: {condition}).stateChangesOnly().topic('t')");
    started(&format!("{grouping}{alert}"), &ordered_settings())
}

/// Writes points such as `k=a v=1` together, at their own time.
fn write(bench: &mut Bench, second: i64, points: &[&str]) {
    let lines: Vec<_> = points.iter().map(|point| format!("m,{point} {}", at(second).0)).collect();
    bench.write_at(at(second), &lines);
}

/// Writes the points every 10 seconds.
fn report(bench: &mut Bench, seconds: std::ops::Range<i64>, points: &[&str]) {
    seconds.step_by(10).for_each(|second| write(bench, second, points));
}

/// The events until this second: `C60 O120`.
fn events(bench: &mut Bench, until: i64) -> String {
    bench.pass_until(at(until));
    let event = |(_, body): (Str, Arc<alert::Body>)| {
        format!("{}{}", &body.level.name()[..1], body.time.since(at(0)).0 / SECOND)
    };
    bench.topics.raised.drain(..).map(event).collect::<Vec<_>>().join(" ")
}

/// The value of an expression for each point, or `?`. The points are 10 seconds apart.
fn results(expression: &str, points: &[&str]) -> String {
    let nodes =
        format!("|eval(lambda: {expression}).as('x')|alert().crit(lambda: TRUE).topic('t')");
    let mut bench = started(&nodes, &settings());
    for (second, fields) in (0..).step_by(10).zip(points) {
        write(&mut bench, second, &[&format!("k=a {fields}")]);
    }
    let value = |(_, body): &(Str, Arc<alert::Body>)| {
        let value = body.data.fields.get("x").and_then(Value::as_float).expect("a number");
        if value.is_nan() { "?".to_owned() } else { ((value * 1e6).round() / 1e6).to_string() }
    };
    let errors = bench.errors().into_iter().map(|(node, count)| format!("{node}:{count}"));
    bench.topics.raised.iter().map(value).chain(errors).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_aggregate_covers_its_period_once_it_has_the_history() {
    let points = ["v=1", "v=2i", "v=6", "v=4", "v=5"];
    for (expression, expected) in [
        (r#"sumOver("v", 20s)"#, "? ? 8 10 9"),
        (r#"countOver("v", 30s)"#, "? ? ? 3 3"),
        (r#"countOver("v" > 4, 20s)"#, "? ? 1 1 1"),
        (r#"meanOver("v", 20s)"#, "? ? 4 5 4.5"),
        (r#"meanOver("v" > 4, 20s)"#, "? ? 0.5 0.5 0.5"),
        (r#"minOver("v", 20s)"#, "? ? 2 4 4"),
        (r#"maxOver("v" * 2, 20s)"#, "? ? 12 12 10"),
        (r#"increaseOver("v", 20s)"#, "? ? 5 8 5"),
        (r#"forecastOver("v", 20s, 1m)"#, "? ? 30 -8 11"),
        (r#"maxOver(meanOver("v", 20s), 20s)"#, "? ? 4 5 5"),
        (r#"sumOver(rate("v"), 20s)"#, "? ? 0.5 0.8 0.5"),
        (r#"if("v" > 4, sumOver("v", 20s), 0.0)"#, "0 0 8 0 9"),
    ] {
        assert_eq!(results(expression, &points), expected, "{expression}");
    }
}

#[test]
fn only_the_aggregate_whose_argument_fails_skips_a_point() {
    let both = r#"sumOver("a", 20s) + sumOver("b", 20s)"#;
    assert_eq!(results(both, &["a=1", "a=1", "b=10", "a=2,b=20"]), "? ? 11 32");
    assert_eq!(results(both, &["a=1", "a=1", "a=\"x\",b=10"]), "? ? 11 rolling2:1");
    assert_eq!(results(r#"meanOver("a" / "b", 20s)"#, &["a=1", "a=0,b=0", "a=1,b=4"]), "? ? 0.25");
}

#[test]
fn an_aggregate_is_refused_with_advice_where_it_cannot_work() {
    for (nodes, expected) in [
        (r#".where(lambda: sumOver("v", 1m) > 1)"#, "chain a |where()"),
        (r#"|deadman(0.0, 1m, lambda: sumOver("v", 1m) > 1)"#, "use an |alert()"),
        (r#"|eval(lambda: "a" + 1, lambda: sumOver("x", 1m)).as('x', 'y')"#, "use two of them"),
    ] {
        let error = plan(&format!("stream|from(){nodes}"), &BTreeMap::new()).expect_err(nodes);
        assert!(error.contains(expected), "{nodes}: {error}");
    }
}

#[test]
fn later_nodes_do_not_get_the_results_as_fields() {
    let nodes = r#"|where(lambda: "v" > meanOver("v", 20s))|alert().crit(lambda: TRUE).topic('t')"#;
    let mut bench = started(nodes, &settings());
    report(&mut bench, 0..30, &["k=a v=1"]);
    write(&mut bench, 30, &["k=a v=9"]);
    let [(_, body)] = &bench.topics.raised[..] else { panic!("{}", bench.log) };
    assert_eq!(body.data.fields, point("m v=9 0").fields);
}

#[test]
fn a_slow_burn_does_not_blind_a_fast_one_and_an_unknown_value_ends_nothing() {
    let mut bench = alerting("", r#"sumOver("v", 10m) > 1000 OR sumOver("v", 1m) > 3"#);
    report(&mut bench, 0..120, &["k=a v=1"]);
    report(&mut bench, 120..700, &["k=a v=0"]);
    assert_eq!(events(&mut bench, 700), "C60 O600");
}

#[test]
fn an_alert_does_not_end_while_a_lower_level_is_unknown() {
    let alert = r#"|alert().crit(lambda: sumOver("v", 1m) > 10).warn(lambda: sumOver("v", 10m) > 50)
        .stateChangesOnly().topic('t')"#;
    let mut bench = started(alert, &ordered_settings());
    report(&mut bench, 0..120, &["k=a v=5"]);
    report(&mut bench, 120..700, &["k=a v=1"]);
    assert_eq!(events(&mut bench, 700), "C60 W600");
}

#[test]
fn the_series_of_a_group_count_together_and_the_alert_has_only_their_shared_tags() {
    let hosts = ["s=x,dc=eu,k=a v=1", "s=x,dc=eu,k=b v=1", "s=x,dc=eu,k=c v=1"];
    let mut bench = alerting(".groupBy('s')", r#"sumOver("v", 1m) < 18"#);
    report(&mut bench, 0..300, &hosts);
    report(&mut bench, 300..400, &hosts[..2]);
    let (_, body) = &bench.topics.raised[0];
    assert_eq!(body.data.tags, point("m,dc=eu,s=x v=1 0").tags);
    assert_eq!(body.data.fields.get(r#"sumOver("v", 1m)"#), Some(&Value::Float(17.0)));
    assert_eq!(events(&mut bench, 500), "C300");
}

#[test]
fn a_series_can_be_compared_with_its_group() {
    let alert = r#"|alert().id('{{ .Tags.k }}').crit(lambda: "v" > 2 * meanOver("v", 10s))
        .message('{{ index .Fields `meanOver("v", 10s)` }}').stateChangesOnly().topic('t')"#;
    let mut bench = started(alert, &ordered_settings());
    report(&mut bench, 0..100, &["k=a v=1", "k=b v=1", "k=c v=1"]);
    report(&mut bench, 100..200, &["k=a v=10", "k=b v=1", "k=c v=1"]);
    let (_, body) = &bench.topics.raised[0];
    assert_eq!((&*body.id, &*body.message), ("a", "4"));
    assert_eq!(events(&mut bench, 300), "C100");
}

#[test]
fn an_increase_follows_the_counter_of_each_series() {
    let mut bench = alerting("", r#"increaseOver("v", 1m) != 18"#);
    for step in 0..30 {
        let (a, b) = (1_000 + step, 2 * (step % 10 + 1));
        write(&mut bench, 10 * step, &[&format!("k=a v={a}"), &format!("k=b v={b}i")]);
    }
    write(&mut bench, 300, &["k=a v=1031", "k=b v=2i"]);
    assert_eq!(events(&mut bench, 400), "C300");
}

#[test]
fn an_overdue_series_neither_ends_an_alert_nor_raises_one() {
    for (condition, expected) in
        [(r#"sumOver("v", 1m) > 5"#, "C60"), (r#"sumOver("v", 1m) < 6"#, "")]
    {
        for filter in ["", r#".where(lambda: "v" > 0)"#] {
            let mut bench = alerting(filter, condition);
            report(&mut bench, 0..300, &["k=a v=1"]);
            report(&mut bench, 900..1_200, &["k=a v=1"]);
            assert_eq!(events(&mut bench, 2_000), expected, "{filter} {condition}");
        }
    }
}

#[test]
fn a_burst_of_events_in_a_new_group_fires_and_recovers_without_another_point() {
    let mut bench = alerting(".groupBy('k')", r#"countOver("v", 100s) > 3"#);
    for second in [500, 501, 507, 509, 530] {
        write(&mut bench, second, &["k=a v=1"]);
    }
    assert_eq!(events(&mut bench, 620), "C509");
    assert_eq!(events(&mut bench, 1_000), "O601");
    assert_eq!(bench.task.poll_timeout(), None, "the group sleeps");
}

#[test]
fn the_first_sample_of_a_new_measurement_is_no_mean() {
    let mut bench = alerting(".groupBy('k')", r#"meanOver("v", 100s) > 50"#);
    write(&mut bench, 500, &["k=a v=99"]);
    report(&mut bench, 510..700, &["k=a v=1"]);
    assert_eq!(events(&mut bench, 700), "");
}

#[test]
fn a_count_of_matching_samples_runs_down_while_its_series_reports() {
    let mut bench =
        alerting(r#".where(lambda: "v" > 0).groupBy('k')"#, r#"countOver("v", 100s) > 2"#);
    report(&mut bench, 0..300, &["k=a v=0"]);
    report(&mut bench, 300..340, &["k=a v=1"]);
    report(&mut bench, 340..600, &["k=a v=0"]);
    assert_eq!(events(&mut bench, 600), "C320 O410");
}

#[test]
fn a_late_point_counts_from_then_on_and_a_repeated_one_does_not() {
    let mut bench = alerting("", r#"sumOver("v", 1m) > 6"#);
    report(&mut bench, 0..110, &["k=a v=1"]);
    bench.write_at(at(101), &[format!("m,k=a v=1 {}", at(100).0)]);
    report(&mut bench, 110..130, &["k=a v=1"]);
    bench.write_at(at(121), &[format!("m,k=a v=5 {}", at(115).0)]);
    report(&mut bench, 130..200, &["k=a v=1"]);
    assert_eq!(events(&mut bench, 200), "C115 O180");
}

#[test]
fn the_state_survives_a_restart_and_a_failover() {
    let mut bench = alerting("", r#"increaseOver("v", 100s) > 9"#);
    for step in 0..11 {
        write(&mut bench, 10 * step, &[&format!("k=a v={step}")]);
        if step % 2 == 0 {
            bench.restart(Duration::from_secs(1));
        } else {
            bench.restore(&bench.snapshot(), SnapshotOrigin::Peer);
        }
    }
    assert_eq!(events(&mut bench, 110), "C100");
}

#[test]
fn an_edit_keeps_each_aggregate_that_stays_and_only_a_new_one_needs_history() {
    for (condition, needs_history) in [
        (r#"sumOver("v", 600s) > 1"#, false),
        (r#"maxOver("v", 1h) > 5 OR sumOver("v", 10m) > 1"#, true),
    ] {
        let mut old = alerting("", r#"sumOver("v", 10m) > 100 AND minOver("v", 5m) > 0"#);
        old.task.take_past_points(None);
        report(&mut old, 0..700, &["k=a v=1"]);

        let mut new = alerting("", condition);
        new.task.inherit(&old.task, at(700));
        assert_eq!(new.task.lookback() > Duration::from_secs(3_600), needs_history);
        assert_eq!(new.task.lookback() > Duration(0), needs_history);
        // InfluxDB has none of the points.
        new.task.take_past_points(Some(alerting("", condition).task));
        write(&mut new, 700, &["k=a v=1"]);
        assert_eq!(events(&mut new, 710), "C700", "{condition}");
    }
}

#[test]
fn overlapping_batches_count_each_row_once() {
    let nodes = r#"|window().period(30s).every(10s)|alert().crit(lambda: sumOver("v", 1m) != 6).topic('t')"#;
    let mut bench = started(nodes, &settings());
    report(&mut bench, 0..200, &["k=a v=1"]);
    assert_eq!(events(&mut bench, 200), "");
    report(&mut bench, 200..220, &["k=a v=2"]);
    assert_eq!(events(&mut bench, 220), "C200");
}

#[test]
fn now_is_the_scheduled_time_in_a_batch_task() {
    let script = r#"batch|query('SELECT v FROM d.r.m').period(1h).every(1m).offset(10s).align()
        |eval(lambda: (now() - "time") / 1s).as('age')
        |alert().crit(lambda: "time" + 1m < now()).topic('t')"#;
    let plan = plan_of(TaskType::Batch, script, &BTreeMap::new()).expect("valid");
    assert_eq!(plan.features(), [crate::Feature::TimeArithmetic]);
    assert_eq!(plan.disagreeing(), []);

    let mut bench = Bench::from_plan(&plan, &settings()).expect("it starts");
    bench.clock = at(1);
    bench.pass_until(at(77));
    let row = model::BatchPoint {
        fields: point("m v=1 0").fields.clone(),
        tags: Tags::empty(),
        time: at(-40),
    };
    let series = crate::Series { name: "m".into(), tags: Tags::empty(), points: vec![row] };
    let token = bench.open.pop().expect("a query");
    bench.task.handle_answer(bench.clock, token, Answer::Series(vec![series]), &Nowhere);
    bench.drain();
    assert_eq!(bench.topics.raised[0].1.data.fields.get("age"), Some(&Value::Int(100)));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn a_sum_covers_between_99_and_100_percent_of_its_period(
        steps in prop::collection::vec(0..9_000_i64, 200),
    ) {
        let nodes = r#"|eval(lambda: sumOver("v", 200s)).as('x')|alert().crit(lambda: TRUE).topic('t')"#;
        let mut bench = started(nodes, &settings());
        let mut times = Vec::new();
        for step in steps {
            let time = times.last().unwrap_or(&at(0)).plus(Duration::from_millis(step));
            times.push(time);
            bench.write_at(time, &[format!("m v=1 {}", time.0)]);
            let (_, body) = bench.topics.raised.pop().expect("a result");
            let sum = body.data.fields.get("x").and_then(Value::as_float).expect("a number");
            let within = |seconds| {
                times.iter().filter(|then| time.since(**then) < Duration::from_secs(seconds)).count()
            };
            prop_assert!(sum.is_nan() || (within(198)..=within(200)).contains(&(sum as usize)));
            prop_assert!(!sum.is_nan() || time < times[0].plus(Duration::from_secs(200)));
        }
    }
}
