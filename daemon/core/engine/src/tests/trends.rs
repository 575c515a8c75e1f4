//! `rate` and `forecast`.

use super::*;

/// Writes points such as `k=a v=1 10`, whose times are seconds. Returns the field `x` of each
/// result, and the errors.
fn results(nodes: &str, points: &[&str]) -> String {
    let script = format!("stream|from(){nodes}|alert().crit(lambda: TRUE).topic('t')");
    let mut bench = Bench::start(&script, &settings()).expect(nodes);
    for point in points {
        bench.write(&[&format!("m,{point}000000000")]);
    }
    let value = |(_, body): &(Str, Arc<alert::Body>)| body.data.fields.get("x")?.as_float();
    let values = bench.topics.raised.iter().filter_map(value).map(|x| x.to_string());
    let errors = bench.errors().into_iter().map(|(node, count)| format!("{node}:{count}"));
    values.chain(errors).collect::<Vec<_>>().join(" ")
}

#[test]
fn rate_is_the_increase_per_second_of_each_series() {
    for (points, expected) in [
        (&["k=a v=10 10"][..], ""),
        (&["k=a v=10 10", "k=a v=30 20", "k=a v=30 30"], "2 0"),
        (&["k=a v=10i 10", "k=a v=15i 20"], "0.5"),
        (&["k=a v=100 10", "k=a v=30 20", "k=a v=40 30"], "3 1"),
        (&["k=a v=10 10", "k=b v=500 10", "k=a v=20 20", "k=b v=520 20"], "1 2"),
        (&["k=a v=10 10", "k=a v=20 20", "k=a v=20 20", "k=a v=50 30"], "1 1 3"),
        (&["k=a v=30 30", "k=a v=20 20", "k=a v=60 40"], "2"),
        (&["k=a v=10 10", "k=a other=1 20", "k=a v=50 30"], "2 eval2:1"),
        (&["k=a v=\"text\" 10"], "eval2:1"),
    ] {
        assert_eq!(results(r#"|eval(lambda: rate("v")).as('x')"#, points), expected, "{points:?}");
    }
}

#[test]
fn rate_sees_points_for_which_it_is_not_evaluated() {
    let points = ["k=a x=0,v=0 10", "k=a x=0,v=1000 20", "k=a x=10,v=1010 30"];
    for (nodes, expected) in [
        (r#"|where(lambda: rate("x") > 0 AND rate("v") == 1)"#, "10"),
        (r#"|eval(lambda: rate("x"), lambda: rate("v")).as('y', 'x')"#, "100 1"),
        (r#"|eval(lambda: rate("x") / rate("v")).as('x')"#, "0 1"),
        (
            r#"|alert().crit(lambda: "v" < 1005).warn(lambda: rate("v") == 1).stateChangesOnly().levelField('l')|where(lambda: "l" == 'WARNING')"#,
            "10",
        ),
    ] {
        assert_eq!(results(nodes, &points), expected, "{nodes}");
    }
}

#[test]
fn forecast_continues_the_line_through_a_full_window() {
    let nodes = "|window().period(30s).every(10s)|forecast('v', 100s).as('x')";
    for (values, expected) in [
        (&["1", "2", "3", "4"][..], "13"),
        (&["9i", "8i", "7i", "6i", "5i"], "-3 -4"),
        (&["5", "5", "5", "5"], "5"),
        (&["0", "6", "0", "0"], "2"),
        (&["1", "99", "99"], ""),
    ] {
        let point = |(value, i): (&&str, usize)| format!("k=a v={value} {i}0");
        let points: Vec<_> = values.iter().zip(1..).map(point).collect();
        let points: Vec<_> = points.iter().map(String::as_str).collect();
        assert_eq!(results(nodes, &points), expected, "{values:?}");
    }
    let single = "|window().periodCount(1).everyCount(1)|forecast('v', 1h).as('x')";
    assert_eq!(results(single, &["k=a v=1 10", "k=a v=2 20"]), "");
}

#[test]
fn forecast_reports_a_misspelt_field_before_its_window_is_full() {
    let script = "stream|from()|window().period(1h).every(10s)|forecast('valeu', 4h)";
    let mut bench = Bench::start(script, &settings()).expect("starts");
    bench.write(&["m value=1 10000000000", "m value=2 20000000000"]);
    let error = bench.task.failure().expect("it fails on every batch").error.to_string();
    assert!(error.ends_with(r#"(did you mean "value"?)"#), "{error}");
}

#[test]
fn a_rate_over_a_period_spans_quiet_intervals_and_resets() {
    let values = [0, 30, 30, 30, 60, 10, 10, 10, 10];
    let lines = values.iter().enumerate().map(|(n, value)| format!("m n={value}i {n}0000000000"));
    let lines: Vec<String> = lines.collect();
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    let script = r#"stream|from()|eval(lambda: int(30.0 * rate("n", 30s)), lambda: int(10.0 * rate("n")))
        .as('long', 'short')|alert().crit(lambda: TRUE).message('{{ .Fields.long }}/{{ .Fields.short }}').topic('t')"#;
    let mut bench = Bench::start(script, &settings()).expect("starts");
    bench.write(&lines[..5]);
    bench.restart(model::Duration(0));
    bench.write(&lines[5..]);
    let said: Vec<&str> = bench.topics.raised.iter().map(|(_, body)| &*body.message).collect();
    assert_eq!(said, ["30/0", "30/30", "40/10", "40/0", "10/0", "0/0"]);
}

#[test]
fn a_rate_over_a_period_waits_until_its_series_covers_most_of_it() {
    for (points, expected) in [
        (&["k=a v=0 10", "k=a v=60 20", "k=a v=60 39"][..], ""),
        (&["k=a v=0 10", "k=a v=60 20", "k=a v=60 40"], "2"),
        (&["k=a v=0 10", "k=b v=0 40", "k=a v=40 50", "k=b v=90 50"], "1"),
        (&["k=a v=0 10", "k=a v=300 310"], "1"),
    ] {
        let nodes = r#"|eval(lambda: rate("v", 40s)).as('x')"#;
        assert_eq!(results(nodes, points), expected, "{points:?}");
    }
}

#[test]
fn forecast_waits_until_a_group_covers_most_of_the_period() {
    for (seconds, expected) in [
        (&[100, 110, 120][..], ""),
        (&[80, 90, 100, 110, 120], ""),
        (&[70, 80, 90, 100, 110, 120], "5"),
        (&[85, 115, 145], "5"),
    ] {
        let young: Vec<_> = seconds.iter().map(|second| format!("k=young v=5 {second}")).collect();
        let mut points = vec!["k=old v=1 1"];
        points.extend(young.iter().map(String::as_str));
        for between in ["", "|where(lambda: TRUE)"] {
            let window = ".groupBy('k')|window().period(1m).every(1m).align()";
            let nodes = format!("{window}{between}|forecast('v', 1h).as('x')");
            assert_eq!(results(&nodes, &points), expected, "{seconds:?} {between}");
        }
    }
}
