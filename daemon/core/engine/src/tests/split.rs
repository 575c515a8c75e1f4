//! Points that come in parts, as Telegraf sends `system`.

use super::*;

const PARTS: [&str; 3] = ["load=1,cpus=2", "uptime=60i", "text=\"0:01\""];

fn started(nodes: &str) -> Bench {
    Bench::start(&format!("stream|from().groupBy('host'){nodes}"), &settings()).expect(nodes)
}

/// Writes these parts of a point together.
fn write(bench: &mut Bench, parts: &[&str], minute: i64) {
    bench.clock = Time(minute * 60_000_000_000);
    let part = |fields| point(&format!("system,host=a {fields} {}", bench.clock.0));
    let points: Vec<_> = parts.iter().map(part).collect();
    bench.task.handle_points(bench.clock, &points, &Nowhere);
    bench.drain();
}

/// Runs the nodes once with each part coming first.
fn runs(nodes: &str) -> impl Iterator<Item = Bench> {
    (0..PARTS.len()).map(move |first| {
        let mut parts = PARTS;
        parts.rotate_left(first);
        let mut bench = started(nodes);
        (1..5).for_each(|minute| write(&mut bench, &parts, minute));
        bench
    })
}

#[test]
fn a_field_of_another_part_is_no_error() {
    for nodes in [
        r#".where(lambda: "load" > 0)"#,
        r#"|where(lambda: "host" == 'a' AND "load" < "cpus" + hour("time"))"#,
        r#"|alert().warn(lambda: "load" > 0).crit(lambda: "uptime" < 9).for(1m)"#,
        r#"|default().field('limit', 8)|alert().warn(lambda: "load" > "limit")"#,
        r#"|eval(lambda: "load" * 2, lambda: "x" / "cpus").as('x', 'y')"#,
        r#"|eval(lambda: rate("uptime")).as('uptime')"#,
        "|eval(lambda: 1).as('x').keep('x', 'load')",
        r#"|stateDuration(lambda: "load" > 0)"#,
        "|derivative('uptime')",
        "|changeDetect('load', 'text')",
        "|movingAverage('load', 2)",
        "|max('load')",
        "|window().period(2m).every(1m)|mean('load')",
        r#"|window().period(2m).every(1m)|where(lambda: "load" > 0)"#,
    ] {
        for bench in runs(nodes) {
            assert!(bench.errors().is_empty(), "{nodes}: {}", bench.log);
        }
    }
}

#[test]
fn a_rule_that_works_for_no_part_fails() {
    for nodes in [
        r#"|where(lambda: "laod" > 0)"#,
        r#"|where(lambda: "load" > "cups")"#,
        r#"|where(lambda: "load" > "uptime")"#,
        r#"|eval(lambda: "load", lambda: "uptime").as('x', 'y')"#,
        r#"|where(lambda: "uptime" > 0)|where(lambda: "load" > 0)"#,
        r#"|max('load')|where(lambda: "load" > 0)"#,
        r#"|mean('load')|where(lambda: "load" > 0)"#,
        "|window().period(2m).every(1m)|mean('laod')",
    ] {
        for bench in runs(nodes) {
            assert!(bench.task.failure().is_some(), "{nodes}");
        }
    }
}

#[test]
fn a_field_that_no_longer_comes_is_an_error() {
    let mut bench = started(r#"|where(lambda: "load" > 0)"#);
    write(&mut bench, &PARTS, 1);
    bench.restart(model::Duration(0));
    write(&mut bench, &PARTS[1..], 2);
    assert!(bench.errors().is_empty());
    write(&mut bench, &["cpus=2"], 3);
    assert_eq!(bench.errors()["where2"], 1);
    write(&mut bench, &PARTS[1..], 62);
    assert_eq!(bench.errors()["where2"], 3);
}

#[test]
fn a_wrong_type_is_an_error() {
    for nodes in [r#"|where(lambda: "text" > 0)"#, "|derivative('text')"] {
        for bench in runs(nodes) {
            assert_eq!(bench.errors().into_values().sum::<u64>(), 4, "{nodes}");
        }
    }
}

#[test]
fn parts_may_come_in_separate_writes() {
    let mut bench = started(r#"|where(lambda: "load" > 0)"#);
    for part in PARTS {
        write(&mut bench, &[part], 1);
    }
    assert!(bench.errors().is_empty());
}
