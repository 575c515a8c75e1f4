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

/// The points that a task gets from one write of these lines.
fn merged(settings: &Settings, lines: &[&str]) -> Vec<Arc<Point>> {
    let mut bench = Bench::start("stream|from()|log()", settings).expect("starts");
    let mut points = lines.iter().map(|line| point(line)).collect();
    bench.task.prepare_write(Time(0), &mut points);
    points.to_vec()
}

#[test]
fn the_parts_in_one_write_are_merged() {
    for (lines, expect) in [
        (&["m a=1 1", "m b=2 1", "m c=3 1"][..], &["m a=1,b=2,c=3 1"][..]),
        (
            &["m,h=x a=1 1", "m,h=y a=2 1", "n c=3 1", "m,h=x b=4 1", "m,h=y b=5 1"],
            &["m,h=x a=1,b=4 1", "m,h=y a=2,b=5 1", "n c=3 1"],
        ),
        (&["m a=1 1", "m b=2 2", "n b=2 1"], &["m a=1 1", "m b=2 2", "n b=2 1"]),
        // A repeated field begins another point.
        (&["m a=1,c=1 1", "m b=1,c=2 1"], &["m a=1,c=1 1", "m b=1,c=2 1"]),
        (&["m a=1 1", "m b=2 1", "m a=3 1", "m b=4 1"], &["m a=1,b=2 1", "m a=3,b=4 1"]),
    ] {
        let points = |lines: &[&str]| lines.iter().map(|line| point(line)).collect::<Vec<_>>();
        let sorted = |mut points: Vec<Arc<Point>>| {
            points.sort_by_key(|point| point.time);
            points
        };
        assert_eq!(sorted(merged(&ordered_settings(), lines)), sorted(points(expect)));
        assert_eq!(merged(&settings(), lines), points(lines), "as in Kapacitor 1.8");

        let upgrading = ordered_settings();
        upgrading.rollout.set_complete(false);
        assert_eq!(sorted(merged(&upgrading, lines)), sorted(points(lines)), "as on older members");
    }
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
