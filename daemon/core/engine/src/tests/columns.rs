//! A window that holds columns gives the same results as one that holds whole points, in less
//! memory.

use model::Duration;
use proptest::prelude::*;

use super::*;

const FUNCTIONS: &[&str] = &[
    "count('v')",
    "sum('v')",
    "mean('v')",
    "min('v')",
    "max('v').usePointTimes()",
    "first('v')",
    "last('v').as('w')",
    "spread('v')",
    "stddev('v')",
    "median('v')",
    "mode('v')",
    "percentile('v', 60.0)",
    "distinct('v')",
    "top(2, 'v')",
    "bottom(2, 'v').usePointTimes()",
    "forecast('v', 1m)",
    "max('w')",
];

const WINDOWS: &[&str] = &[
    "period(10s).every(2s)",
    "period(4s).every(4s).align()",
    "period(3s).every(7s)",
    "period(6s)",
    "periodCount(9).everyCount(3)",
    "periodCount(2).everyCount(5)",
];

/// Floats or integers with few or many ties, or mostly floats among other types and points without
/// the field.
fn lines() -> impl Strategy<Value = Vec<String>> {
    let odd = vec!["v=1i", "v=2i", "v=t", "v=f", "v=\"a\"", "v=NaN", "v=-0", "u=1"];
    let mixed = prop_oneof![
        6 => (0..4).prop_map(|n| format!("v=0.{n}")),
        1 => prop::sample::select(odd).prop_map(String::from),
    ];
    let numbers = |end: i64, suffix| (-end..end).prop_map(move |n| format!("v={n}{suffix}"));
    prop_oneof![
        3 => lines_with(mixed),
        1 => lines_with(numbers(2, "i")),
        1 => lines_with(numbers(3, ".5")),
        1 => lines_with(numbers(50, "")),
    ]
}

/// Points come late, and change their tags and other fields.
fn lines_with(field: impl Strategy<Value = String>) -> impl Strategy<Value = Vec<String>> {
    let tags = prop::sample::select(vec!["k=a,dc=n", "k=a,dc=n", "k=a,dc=n,cpu=1", "k=a", "k=b"]);
    let more = prop::sample::select(vec!["", "", "", "", ",x=1", ",x=1i", ",y=\"b\""]);
    prop::collection::vec((tags, field, more, -1..3_i64), 0..60).prop_map(|points| {
        let mut second = 100;
        let line = |(n, (tags, field, more, step))| {
            second += step;
            format!("m,{tags} {field},w={n}{more} {second}000000000")
        };
        points.into_iter().enumerate().map(line).collect()
    })
}

/// Everything that a task puts out. It restarts after so many points.
fn output(script: &str, lines: &[String], restart_after: usize) -> String {
    let mut bench = Bench::start(script, &settings()).expect("starts");
    for (n, line) in lines.iter().enumerate() {
        if n == restart_after {
            bench.restart(Duration(0));
        }
        bench.write(&[line]);
    }
    let events = bench.topics.raised.iter().map(|(_, body)| format!("{:?}\n", body.data));
    bench.text() + &events.collect::<String>()
}

proptest! {
    #[test]
    fn columns_give_the_results_of_whole_points(
        window in prop::sample::select(WINDOWS),
        functions in prop::sample::subsequence(FUNCTIONS, 1..4),
        lines in lines(),
        restart_after in 0..60_usize,
    ) {
        let mut script = format!("var w = stream|from().groupBy('k')|window().{window}\n");
        for function in functions {
            let _ = writeln!(script, "w|{function}|httpPost('x/o')|alert().crit(lambda: TRUE).topic('t')");
        }
        let whole = output(&format!("{script}w|httpOut('whole')"), &lines, restart_after);
        prop_assert_eq!(output(&script, &lines, restart_after), whole);
    }
}

#[test]
fn a_window_takes_memory_only_for_what_its_aggregates_read() {
    const POINTS: i64 = 360;
    let line = |n: i64| {
        let value = |field: i64| xxhash_rust::xxh3::xxh3_64(&(n * 10 + field).to_le_bytes()) % 1000;
        let fields: Vec<_> = (0..10).map(|field| format!("f{field}={}", value(field))).collect();
        format!("m,k=a {} {}", fields.join(","), n * 10_000_000_000)
    };
    for (function, bytes_per_point) in [
        ("mean('f0')", 25),
        ("median('f0')", 25),
        ("top(3, 'f0')", 25),
        ("last('f0')", 30),
        ("max('f0')", 35),
        ("percentile('f0', 95.0)", 165),
        (&*(0..10).map(|n| format!("first('f{n}')")).collect::<Vec<_>>().join("\nw|"), 1_000),
    ] {
        let script = format!("var w = stream|from()|window().period(1h).every(1m)\nw|{function}");
        let mut bench = Bench::start(&script, &settings()).expect("starts");
        bench.clock = Time(i64::MAX / 2);
        let counted = allocation_counter::measure(|| {
            (0..3 * POINTS).for_each(|n| bench.write(&[&line(n)]));
        });
        let bytes = counted.bytes_current / POINTS;
        assert!(bytes <= bytes_per_point, "{function}: {bytes} bytes");
        assert!(bench.snapshot().len() as i64 <= bytes_per_point * POINTS, "{function}");
    }
}

#[test]
fn an_edit_keeps_a_window_as_long_as_it_holds_the_same() {
    let start = |nodes: &str| {
        let script = format!("stream|from()|window().period(1h).every(1m)|{nodes}");
        Bench::start(&script, &settings()).expect("starts")
    };
    for (before, after, is_kept) in [
        ("mean('v')", "median('v').as('m')|log()", true),
        ("where(lambda: TRUE)|mean('v')", "log()|max('w')", true),
        ("mean('v')", "mean('w')", false),
        ("mean('v')", "max('v')", false),
        ("mean('v')", "log()|mean('v')", false),
    ] {
        let mut old = start(before);
        let mut new = start(after);
        old.write(&["m v=1,w=2 0"]);
        new.task.inherit(&old.task, Time(0));
        new.write(&["m v=1,w=2 60000000000"]);
        assert_eq!(new.text().contains("log"), is_kept, "{before} -> {after}");
    }
}
