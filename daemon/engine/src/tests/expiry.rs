//! `.expire()` on `alert`, and alerts without it whose data has stopped.

use super::*;
use crate::Agreement::{Always, FedLocally};

const MINUTE: i64 = 60_000_000_000;
const ALERT: &str = r#"|alert().crit(lambda: "v" > 5)"#;

fn start(nodes: &str) -> Bench {
    let script = format!("stream|from().groupBy('pod'){nodes}.stateChangesOnly().topic('t')");
    Bench::start(&script, &ordered_settings()).expect(&script)
}

/// Each character is a minute, in which the bad pod `a` writes, the good pod `b`, both (`2`) or
/// none. Returns for each the first letter of the level that was sent, or `.`.
fn play(bench: &mut Bench, minutes: &str) -> String {
    let step = |writers: char| {
        bench.restore(&bench.snapshot(), SnapshotOrigin::Peer);
        let time = Time(bench.clock.0 + MINUTE).truncate(model::Duration(MINUTE));
        let pods =
            [('a', 9), ('b', 0)].into_iter().filter(|(pod, _)| [*pod, '2'].contains(&writers));
        let lines = pods.map(|(pod, value)| format!("m,pod={pod},team=db v={value} {}", time.0));
        bench.write_at(time, &lines.collect::<Vec<_>>());
        bench.pass_until(Time(time.0 + MINUTE / 2));
        let new = bench.topics.raised.get(bench.topics.stored);
        new.map_or('.', |(_, body)| body.level.to_string().remove(0))
    };
    minutes.chars().map(step).collect()
}

#[test]
fn an_alert_ends_when_only_other_groups_have_had_data() {
    for (minutes, expected) in [
        ("22bbbbbbb", "C......O."),
        ("2bbbb2bbbb2", "C.........."),
        ("2bbbbbb2", "C.....OC"),
        ("a          ", "C.........."),
        ("22          bb2", "C.............."),
        ("22          bbbbbb", "C...............O."),
        ("2        2        2", "C.................."),
    ] {
        assert_eq!(
            play(&mut start(&format!("{ALERT}.expire(6m)")), minutes),
            expected,
            "{minutes}"
        );
    }
    assert_eq!(play(&mut start(&format!("{ALERT}.expire(0s)")), "2bbb"), "C...");
}

#[test]
fn the_recovery_gives_the_reason_and_all_nodes_forget_the_group() {
    let window = format!("|window().period(2m).every(1m)|mean('v').as('v'){ALERT}");
    for nodes in [ALERT, &window, "|deadman(0.0, 2m)"] {
        let mut bench = start(&format!("{nodes}.expire(6m)"));
        assert_eq!(play(&mut bench, "2222bbbbbbbbbbbb").replace('.', ""), "CO", "{nodes}");
        let (_, end) = &bench.topics.raised[1];
        assert_eq!(*end.message, format!("{} has ended: it has had no data for 6m", end.id));
        assert_eq!(end.time, Time(10 * MINUTE));
        assert_eq!(end.data.alert_tags().get("team"), Some(&"db".into()));
        let stats = bench.task.stats(bench.clock).nodes;
        assert_eq!(stats.iter().map(|node| node.working_cardinality).max(), Some(1), "{nodes}");
    }
}

#[test]
fn a_flushed_buffer_makes_no_other_group_expire() {
    let mut bench = start(&format!("{ALERT}.expire(6m)"));
    play(&mut bench, "22");
    let buffer: Vec<_> = (3..60).map(|n| format!("m,pod=b,team=db v=0 {}", n * MINUTE)).collect();
    bench.write_at(Time(60 * MINUTE), &buffer);
    play(&mut bench, "b2");
    assert_eq!(bench.topics.raised.len(), 1);
}

#[test]
fn an_edit_can_add_shorten_or_remove_it() {
    for (old, new, expected) in [("0s", "3m", "..O."), ("1h", "3m", ".O.."), ("3m", "0s", "....")] {
        let mut bench = start(&format!("{ALERT}.expire({old})"));
        play(&mut bench, "2b");
        let mut edited = start(&format!("{ALERT}.expire({new})"));
        edited.clock = bench.clock;
        edited.task.inherit(&bench.task, bench.clock);
        assert_eq!(play(&mut edited, "bbbb"), expected, "{old} to {new}");
    }
}

#[test]
fn an_alert_that_only_its_topic_remembers_expires_unless_members_get_different_points() {
    for (agreement, expected) in [(Always, "..O."), (FedLocally, "....")] {
        let mut bench = start(&format!("{ALERT}.expire(3m)"));
        let empty = bench.snapshot();
        play(&mut bench, "2");
        bench.restore(&empty, SnapshotOrigin::Crash);
        play(&mut bench, "b");
        let mut topics = alert::Topics::new(true);
        topics.collect(alert::Event::new("t".into(), bench.topics.raised[0].1.clone()));
        bench.task.compare_levels(bench.clock, &topics.levels(), agreement, &bench.topics);
        assert_eq!(play(&mut bench, "bbbb"), expected);
    }
}

#[test]
fn without_it_an_alert_says_since_when_it_has_had_no_data() {
    for (minutes, since) in
        [("22bbbb", None), ("22bbbbbb", Some(2)), ("22bbbbbb2", None), ("2   2   2        ", None)]
    {
        let mut bench = start(ALERT);
        assert_eq!(play(&mut bench, minutes).replace('.', ""), "C");
        let expected = since.map(|minute| ("m:pod=a".into(), Time(minute * MINUTE)));
        assert_eq!(bench.task.alerts_without_data(bench.clock).pop(), expected, "{minutes}");
    }
}
