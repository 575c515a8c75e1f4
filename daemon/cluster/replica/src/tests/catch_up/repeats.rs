//! Rules without `stateChangesOnly` send the repeats from the last five minutes of a gap.

use super::*;

const EVERY_POINT: &str = "|where(lambda: \"host\" == 'a')|alert().crit(lambda: TRUE)";

fn repeating(rule: &str) -> Lab {
    let script = format!("stream|from().groupBy('host'){rule}.id('{{{{ .Group }}}}').topic('t')");
    Lab { compiled: compile(&script, false), ..Lab::new(rule) }
}

fn started(rule: &str) -> Lab {
    let mut lab = repeating(rule);
    lab.start(None);
    lab
}

impl Lab {
    /// Stops the member until that second. Returns its snapshot.
    fn stop_until(&mut self, end: u64) -> StoredSnapshot {
        let stored = self.snapshot(SnapshotOrigin::Stop);
        self.replica = None;
        self.run_until(end);
        stored
    }

    /// Stores a point of another series in the group of host `a`.
    fn store_extra(&mut self, series: &str, second: u64) {
        let time = at(Instant::START + Duration::from_secs(second)).wall.0;
        self.store_lines(&format!("m,host=a,series={series} v=1i {time}"));
    }
}

fn events(seconds: impl IntoIterator<Item = u64>) -> Vec<String> {
    seconds.into_iter().map(|second| format!("host=a {second:03} CRITICAL")).collect()
}

#[test]
fn a_short_gap_neither_loses_nor_duplicates_a_repeat() {
    for rule in RULES.into_iter().chain([EVERY_POINT]) {
        let expected = started(rule).finish();
        for fault in [Fault::Stop, Fault::Crash, Fault::Block, Fault::Overflow] {
            let mut lab = started(rule);
            lab.suffer(fault);
            assert_eq!(lab.finish(), expected, "{fault:?} {rule}");
        }
    }
}

#[test]
fn older_repeats_are_sent_only_by_a_rule_on_each_line_and_only_up_to_a_limit() {
    let threshold = EVERY_POINT.replace("TRUE", "\"v\" >= 0");
    // The second at which the member returns, the old events that it sends, and the dropped ones.
    for (rule, back, old, dropped) in [
        (&*threshold, 500, vec![], 189),
        (EVERY_POINT, 400, Vec::from_iter(11..100), 0),
        (EVERY_POINT, 500, (11..=110).chain([199]).collect(), 88),
    ] {
        let mut lab = started(rule);
        lab.run_until(10);
        let stored = lab.stop_until(back);
        lab.restart(&stored);
        lab.run_until(510);
        assert_eq!(lab.sent, events((1..=10).chain(old).chain(back - 300..=510)), "{rule}");
        let mut counts = lab.replica.as_ref().expect("it runs").task().dropped().counts();
        assert!(counts.any(|count| count == (engine::DropReason::Past, dropped)), "{rule}");
    }
}

#[test]
fn an_event_is_sent_even_if_it_is_no_newer_than_the_last_one() {
    for second in [95, 100] {
        let mut lab = started(EVERY_POINT);
        lab.run_until(100);
        let stored = lab.stop_until(110);
        lab.store_extra("b", second);
        lab.store_extra("c", second);
        lab.restart(&stored);
        let mut expected = events((1..=300).chain([second, second]));
        expected.sort();
        assert_eq!(lab.finish(), expected, "{second}");
    }
}

#[test]
fn a_new_rule_sends_nothing_about_the_past_after_a_restart() {
    let mut lab = repeating(EVERY_POINT);
    lab.run_until(100);
    let enabled = lab.now().wall.plus(model::Duration(1));
    let compiled = Arc::into_inner(repeating(EVERY_POINT).compiled).expect("not shared");
    lab.compiled = Arc::new(CompiledTask { enabled, ..compiled });
    lab.start(None);
    lab.run_until(105);
    let stored = lab.stop_until(110);
    lab.store_extra("b", 90);
    lab.restart(&stored);
    // The first event is the current level at the end of the history.
    assert_eq!(lab.finish(), events(100..=300));
}
