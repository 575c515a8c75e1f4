//! After a restart, a task waits until the writers have had time to return.

use super::*;

#[test]
fn a_task_has_caught_up_only_when_the_writers_have_returned() {
    let mut lab = Lab::new(RULES[1]);
    lab.start(None);
    lab.run_until(10);
    let stored = lab.snapshot(SnapshotOrigin::Stop);
    let now = lab.now();
    let task = || lab.compiled.start().expect("valid");
    let state = State::restore(task(), &lab.compiled, &stored, now.wall).expect("valid");
    let mut replica = Replica::running(lab.compiled.clone(), task(), Some(state), now);
    replica.handle_status(now, &SourceStatus { outage: None, readable_for: Some(Duration::ZERO) });
    lab.replica = Some(replica);
    lab.has_caught_up = false;

    let writers_back = lab.second + lab.compiled.writer_delay().to_std().as_secs();
    lab.run_until(writers_back - 1);
    assert!(lab.replica.as_ref().is_some_and(Replica::is_live) && !lab.has_caught_up);
    lab.run_until(writers_back + 1);
    assert!(lab.has_caught_up);
}

#[test]
fn a_task_that_gives_up_on_its_first_poll_still_waits_for_the_writers() {
    let mut lab = Lab::new(RULES[4]);
    lab.start(None);
    lab.run_until(10);
    let stored = lab.snapshot(SnapshotOrigin::Stop);
    lab.log.start_polling(&dbrp());
    let task = || lab.compiled.start().expect("valid");
    let state = State::restore(task(), &lab.compiled, &stored, lab.now().wall).expect("valid");
    lab.replica = Some(Replica::running(lab.compiled.clone(), task(), Some(state), lab.now()));

    // Some points are pushed all along, but InfluxDB returns only at second 30.
    for (second, readable_for) in [(10, None), (30, Some(Duration::ZERO))] {
        lab.run_until(second);
        let now = lab.now();
        let replica = lab.replica.as_mut().expect("it runs");
        replica.handle_status(now, &SourceStatus { outage: None, readable_for });
    }

    let writers_back = 30 + lab.compiled.writer_delay().to_std().as_secs();
    for (second, is_live) in [(writers_back - 1, false), (writers_back + 1, true)] {
        lab.run_until(second);
        assert_eq!(lab.replica.as_ref().is_some_and(Replica::is_live), is_live, "{second}");
    }
}

#[test]
fn a_deadman_takes_a_downtime_without_any_stored_point_for_an_outage() {
    for origin in [SnapshotOrigin::Stop, SnapshotOrigin::Crash] {
        for (retired, expect) in [(u64::MAX, &[][..]), (150, &["host=a 440 CRITICAL"][..])] {
            let mut lab = Lab::new("|where(lambda: \"host\" == 'a')|deadman(0.0, 1m)");
            lab.retired = retired;
            lab.start(None);
            lab.run_until(if origin == SnapshotOrigin::Stop { 150 } else { 110 });
            let stored = lab.snapshot(origin);
            lab.run_until(150);

            // InfluxDB returns first, and the writers have no buffers.
            lab.replica = None;
            lab.second = 400;
            lab.run_until(410);
            lab.restart(&stored);
            lab.run_until(600);
            assert_eq!(lab.sent, expect, "{origin:?}, retired at {retired}");
        }
    }
}
