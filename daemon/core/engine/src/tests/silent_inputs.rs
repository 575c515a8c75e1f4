//! What `union` and an outer `join` do while one of their inputs is silent.

use std::ops::Range;

use model::Duration;

use super::*;

const SECOND: i64 = 1_000_000_000;

/// A series with its fields, and the seconds in which it has a point, with their step.
type Source<'a> = (&'a str, Range<i64>, i64);

/// Plays the sources until a second, and lists each event with the second in which it was sent.
fn play(script: &str, settings: &Settings, sources: &[Source<'_>], until: i64) -> String {
    let script = format!(r#"{script}.id('{{{{ .Group }}}}').stateChangesOnly().topic('t')"#);
    let mut bench = Bench::start(&script, settings).expect(&script);
    let mut sent = Vec::new();
    for second in (0..until).step_by(10) {
        bench.restore(&bench.snapshot(), SnapshotOrigin::Peer);
        let time = Time(second * SECOND);
        let is_due =
            |(_, seconds, step): &&Source<'_>| seconds.contains(&second) && second % step == 0;
        let lines = sources.iter().filter(is_due).map(|(line, ..)| format!("{line} {}", time.0));
        bench.write_at(time, &lines.collect::<Vec<_>>());
        bench.pass_until(time);
        for (_, body) in &bench.topics.raised[bench.topics.stored..] {
            sent.push(format!("{second} {} {}", body.id, body.level));
        }
    }
    sent.join(", ")
}

const UNION: &str = "stream|from('a').groupBy('h')|union(stream|from('b').groupBy('h'))";

#[test]
fn a_union_waits_for_the_lateness_and_twice_the_usual_pause_of_an_input() {
    let script = format!(r#"{UNION}|alert().crit(lambda: "v" > 5)"#);
    let other = "b,h=y v=0";
    for (others, expected) in [
        (vec![], "1000 h=x CRITICAL"),
        (vec![(other, 0..1000, 10)], "1040 h=x CRITICAL"),
        (vec![(other, 0..1000, 300)], "1000 h=x CRITICAL"),
        // A long pause counts for no more than the lateness.
        (vec![(other, 0..2000, 480)], "1050 h=x CRITICAL"),
        // One outage is no usual pause. The point after it is held for 10 s, because of the gap.
        (vec![(other, 0..100, 10), (other, 990..1000, 10)], "1050 h=x CRITICAL"),
        // The union waits again for an input that is back.
        (vec![(other, 0..100, 10), (other, 600..2000, 60)], "1020 h=x CRITICAL"),
    ] {
        // The bad point is the last one of its input, so only a timer can release it.
        let mut sources = vec![("a,h=x v=0", 0..1000, 10), ("a,h=x v=9", 1000..1001, 10)];
        sources.extend(others);
        assert_eq!(play(&script, &ordered_settings(), &sources, 2000), expected, "{sources:?}");
    }
}

#[test]
fn a_deadman_after_a_union_reports_only_the_silent_host() {
    let sources = [("a,h=x v=0", 0..1200, 10), ("b,h=y v=0", 0..600, 10)];
    let script = format!("{UNION}|deadman(0.0, 3m)");
    assert_eq!(play(&script, &ordered_settings(), &sources, 1200), "900 h=y CRITICAL");
    let as_the_original = play(&script, &settings(), &sources, 1200);
    assert_eq!(as_the_original, "900 h=y CRITICAL, 900 h=x CRITICAL");
}

#[test]
fn the_downtime_of_a_member_is_no_silence_of_an_input() {
    let mut bench = Bench::start(&format!("{UNION}|log()"), &ordered_settings()).expect("valid");
    bench.write(&["a,h=x v=0 0"]);
    bench.restart(Duration::from_secs(100));
    assert_eq!(bench.task.poll_timeout(), Some(Time(130 * SECOND)));
}

#[test]
fn a_barrier_lets_an_outer_join_go_on_whether_or_not_its_input_has_had_the_group() {
    for (groups, on, id) in [("'h'", "", "h=x"), ("'h', 'path'", ".on('h')", "h=x,path=p")] {
        let script = format!(
            r#"var lock = stream|from('lock').groupBy('h')|barrier().idle(1m)
               stream|from('disk').groupBy({groups})|join(lock).as('d', 'l'){on}.fill(0.0)
               |alert().crit(lambda: "d.v" > 90 AND "l.v" == 0)"#
        );
        // With `on`, a result waits until the next point of its group is released, too.
        let never = if on.is_empty() { 60 } else { 70 };
        for (lock, second) in [
            (("lock,h=x v=1", 0..0, 10), never),
            (("lock,h=y v=1", 0..900, 10), never),
            (("lock,h=x v=1", 0..600, 10), 650),
        ] {
            let sources = [("disk,h=x,path=p v=99", 0..900, 10), lock];
            let sent = play(&script, &ordered_settings(), &sources, 900);
            assert_eq!(sent, format!("{second} {id} CRITICAL"), "{on} {sources:?}");
        }
        let sources = [("disk,h=x,path=p v=99", 0..900, 10)];
        assert_eq!(play(&script, &settings(), &sources, 900), "", "as in the original");
    }
}
