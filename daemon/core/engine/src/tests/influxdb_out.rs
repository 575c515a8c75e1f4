//! The writes of `influxDBOut` and their timing.

use expect_test::{Expect, expect};
use model::Time;

use super::{Bench, Nowhere, run, settings};

const LINES: &[&str] =
    &["m,h=a v=1,s=\"x\" 1000000000", "m,h=a v=2i 2000000000", "n,h=b v=t 3000000000"];

/// Returns the writes of a script while it gets points, and when it stops.
fn check(script: &str, lines: &[&str], expect: Expect) {
    let script = format!("stream|from(){script}");
    let mut bench = Bench::start(&script, &settings()).expect("it starts");
    bench.write(lines);
    bench.log.push_str("stop\n");
    bench.task.stop(Time(0), &Nowhere);
    bench.drain();
    expect.assert_eq(&bench.text());
}

#[test]
fn points_leave_by_number_and_the_rest_when_the_task_stops() {
    check(
        "|influxDBOut().buffer(2)",
        LINES,
        expect![[r#"
            write "" d.r "" ns 2
            m,h=a s="x",v=1 1000000000
            m,h=a v=2i 2000000000

            stop
            write "" d.r "" ns 1
            n,h=b v=true 3000000000

        "#]],
    );
}

#[test]
fn a_script_says_where_and_how_points_are_written() {
    check(
        "|influxDBOut().cluster('far').database('e').retentionPolicy('p').measurement('x y').tag('h', 'z').tag('by', 'us')\
         .precision('s').writeConsistency('all').create()",
        &LINES[..1],
        expect![[r#"
            create e.p
            stop
            write "far" e.p "all" s 1
            x\ y,by=us,h=z s="x",v=1 1

        "#]],
    );
}

#[test]
fn points_of_windows_keep_their_tags_and_need_a_database() {
    check(
        "|window().periodCount(2).everyCount(2)|influxDBOut().database('e')",
        LINES,
        expect![[r#"
            stop
            write "" e. "" ns 2
            m,h=a s="x",v=1 1000000000
            m,h=a v=2i 2000000000

        "#]],
    );
    check(
        "|window().periodCount(2).everyCount(2)|influxDBOut()",
        LINES,
        expect![[r#"
            Error influxdb_out3 line 1: these points have no database: set one with .database('NAME')
            stop
        "#]],
    );
}

#[test]
fn points_leave_when_the_oldest_has_waited_long_enough() {
    let script = "stream|from()|influxDBOut().flushInterval(5s)";
    let mut bench = Bench::start(script, &settings()).expect("it starts");
    let at = |second: i64| Time(second * 1_000_000_000);
    assert_eq!(bench.task.poll_timeout(), None);
    for (now, line) in [(10, LINES[0]), (12, LINES[1])] {
        bench.task.handle_points(at(now), &[super::point(line)], &Nowhere);
    }
    assert_eq!(bench.task.poll_timeout(), Some(at(15)));
    bench.task.handle_timeout(at(15), &Nowhere);
    bench.drain();
    assert_eq!(bench.log.lines().next(), Some("write \"\" d.r \"\" ns 2"));
    assert_eq!(bench.task.poll_timeout(), None);
}

#[test]
fn what_cannot_work_is_refused() {
    for (properties, expect) in [
        (
            ".cluster('ghost')",
            "error: failed to get InfluxDB client: no such InfluxDB config ghost\n",
        ),
        (
            ".precision('d')",
            "error: unknown precision \"d\": use 'n', 'u', 'ms', 's', 'm' or 'h'\n",
        ),
        (
            ".writeConsistency('most')",
            "error: unknown writeConsistency \"most\": use 'any', 'one', 'quorum' or 'all'\n",
        ),
    ] {
        assert_eq!(run(&format!("stream|from()|influxDBOut(){properties}"), &[]), expect);
    }
}
