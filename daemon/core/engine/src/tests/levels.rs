//! A task compares its levels with those of its topics.

use alert::Level;
use model::Duration;

use super::{Bench, settings};
use crate::Agreement::{self, AfterData, Always, FedLocally};
use crate::SnapshotOrigin;

/// Lets the task compare its levels with the events that it has raised.
pub(super) fn compare(bench: &mut Bench, agreement: Agreement) {
    let mut topics = alert::Topics::new(true);
    for (topic, body) in &bench.topics.raised {
        topics.collect(alert::Event::new(topic.clone(), body.clone()));
    }
    bench.task.compare_levels(bench.clock, &topics.levels(), agreement, &bench.topics);
    bench.drain();
}

/// Runs the steps, and checks the messages of the corrections. A step is `?` for a comparison, or a
/// group and a value. With `!`, only another member gets that point, and sends its event.
#[track_caller]
fn check(options: &str, agreement: Agreement, steps: &str, expect: &[&str]) {
    let script = format!(
        r#"stream|from().groupBy('k')|alert().crit(lambda: "v" > 5).stateChangesOnly().topic('t')
            .message('{{{{ .Level }}}} at {{{{ index .Fields "v" }}}}'){options}"#
    );
    let mut bench = Bench::start(&script, &settings()).unwrap();
    for (time, step) in steps.split(' ').enumerate() {
        if step == "?" {
            compare(&mut bench, agreement);
            continue;
        }
        let before = bench.snapshot();
        bench.write(&[&format!("m,k={} v={} {time}", &step[..1], &step[1..2])]);
        if step.ends_with('!') {
            bench.restore(&before, SnapshotOrigin::Peer);
        }
    }
    let messages = bench.topics.corrections.iter();
    let messages = messages.map(|body| if body.quiet { "quiet" } else { &body.message });
    assert_eq!(messages.collect::<Vec<_>>(), expect);
}

#[test]
fn the_next_point_corrects_a_difference_that_lasts() {
    for agreement in [Always, AfterData, FedLocally] {
        check("", agreement, "a1 a9! ? a2 ? b1 a3 a4", &["OK at 3"]);
        check("", agreement, "a9 a1! ? a8 ? a7 a6", &["CRITICAL at 7"]);
    }
    check(".critReset(lambda: \"v\" < 3)", Always, "a1 a9! ? ? a4", &["OK at 4"]);
    check(".noRecoveries()", Always, "a1 a9! ? ? a1", &["quiet"]);
}

#[test]
fn levels_that_agree_are_not_corrected() {
    check("", Always, "a9 b1 ? ? ? ? a9 b1", &[]);
    check("", Always, "a1 a9! ? ? a9 ? ? ? ?", &[]);
    check(".noRecoveries()", Always, "a9 a1 ? ? ? ? a1", &[]);
}

#[test]
fn a_level_is_corrected_without_data_only_if_no_member_can_know_better() {
    check("", Always, "a1 a9! ? ? ? ?", &["m:k=a is OK"]);
    check("", Always, "a9 a1! ? ? ? ?", &["m:k=a is CRITICAL"]);
    check("", Always, "b1 a9! ? ? ? ?", &[]);
    check("", AfterData, "a1 a9! ? ? ? ?", &[]);
    check("", FedLocally, "a1 a9! ? ? ? ?", &[]);
}

#[test]
fn groups_that_share_an_id_do_not_correct_each_other() {
    check(".id('all')", Always, "b1 a9 ? ? b1 a9 ? ? ? ?", &[]);
}

#[test]
fn a_level_that_is_held_back_is_not_sent_as_a_correction() {
    check(".flapping(0.1, 0.2)", Always, "a9 a1 a9 a1 a9 a1 a9 ? ? a9 ? ? ? ?", &[]);
    let inhibited = ".category('c')
        stream|from().groupBy('k')|alert().crit(lambda: \"v\" == 8).inhibit('c', 'k')";
    check(inhibited, Always, "a9 a1! a8 ? ? a8 ? ? ? ?", &[]);
}

#[test]
fn a_new_group_does_not_end_the_alert_of_another_one_with_the_same_id() {
    let script = r#"stream|from().groupBy('k')
        |alert().id('all').crit(lambda: "v" > 5).stateChangesOnly().topic('t')"#;
    let mut bench = Bench::start(script, &settings()).unwrap();
    for (line, events) in [("m,k=a v=9 1", 1), ("m,k=b v=1 2", 1), ("m,k=a v=1 3", 2)] {
        bench.write(&[line]);
        assert_eq!(bench.topics.raised.len(), events, "{line}");
    }
}

#[test]
fn a_new_group_does_not_end_the_alert_of_one_that_only_another_member_has_seen() {
    let script = r#"stream|from().groupBy('k')
        |alert().id('all').crit(lambda: "v" > 5).stateChangesOnly().topic('t')"#;
    for returns in [true, false] {
        let mut bench = Bench::start(script, &settings()).unwrap();
        let before = bench.snapshot();
        bench.write(&["m,k=a v=9 0"]);
        bench.restore(&before, SnapshotOrigin::Peer);
        for seconds in (10..=180).step_by(10) {
            bench.clock = model::Time(0).plus(Duration::from_secs(seconds));
            bench.write(&[&format!("m,k=b v=1 {seconds}000000000")]);
            if returns {
                bench.write(&[&format!("m,k=a v=9 {seconds}000000000")]);
            }
            // A group that never reports here stops counting once it's overdue.
            let events = if returns || seconds < 120 { 1..=1 } else { 1..=2 };
            assert!(events.contains(&bench.topics.raised.len()), "after {seconds}s");
        }
        let (_, last) = bench.topics.raised.last().unwrap();
        assert_eq!(last.level, if returns { Level::Critical } else { Level::Ok });
    }
}

#[test]
fn groups_that_fire_with_the_same_id_and_level_need_no_correction() {
    check(".id('all')", Always, "a9 b9 ? ? a9 b9 ? ? a9 b9 ? ? ? ?", &[]);
}

#[test]
fn a_deadman_corrects_only_with_a_count_and_only_to_ok_if_it_is_fed_locally() {
    // Either the host is alive and the topic says that it's dead, or the other way round.
    for (agreement, is_alive, expected) in [
        (Always, true, Some(Level::Ok)),
        (Always, false, Some(Level::Critical)),
        (FedLocally, true, Some(Level::Ok)),
        (FedLocally, false, None),
    ] {
        let script = "stream|from().groupBy('k')|deadman(0.0, 1s).stateChangesOnly().topic('t')";
        let mut bench = Bench::start(script, &settings()).unwrap();
        let pass_second = |bench: &mut Bench, writes: bool| {
            if writes {
                bench.write(&[&format!("m,k=a v=1 {}", bench.clock.0)]);
            }
            bench.pass_until(bench.clock.plus(Duration::from_secs(1)));
        };
        for writes in [true, true, true, false, is_alive] {
            pass_second(&mut bench, writes);
        }

        // The topic misses the last event.
        bench.topics.raised.pop();
        for _ in 0..5 {
            compare(&mut bench, agreement);
        }
        assert!(bench.topics.corrections.is_empty());

        pass_second(&mut bench, is_alive);
        let corrected = bench.topics.corrections.pop().map(|body| body.level);
        assert_eq!(corrected, expected, "{agreement:?} {is_alive}");
    }
}
