//! A task runs out of time or memory for a read, or out of room in its queue.

use super::*;

#[test]
fn a_read_ends_when_its_time_or_the_memory_for_live_points_is_spent() {
    for (is_full, ends) in [(false, 211), (true, 196)] {
        let mut lab = Lab::new("|where(lambda: \"host\" == 'a')|deadman(0.0, 5s)");
        lab.start(None);
        lab.is_slow = true;
        lab.suffer(Fault::Stop);
        lab.run_until(195);
        let replica = lab.replica.as_mut().expect("it runs");
        assert!(replica.is_catching_up());
        if is_full {
            replica.handle_full();
        }
        lab.run_until(ends);
        assert!(lab.replica.as_ref().is_some_and(|replica| !replica.has_input()));
        lab.run_until(250);
        assert_eq!((lab.gaps.len(), lab.sent), (1, vec![]), "a gap is no silence");
    }
}

#[test]
fn a_slow_read_goes_on_while_it_makes_progress() {
    let mut lab = Lab::new(RULES[3]);
    lab.start(None);
    lab.is_slow = true;
    lab.suffer(Fault::Stop);
    for second in [205, 220] {
        lab.run_until(second);
        let slice = lab.read();
        lab.replica.as_mut().expect("it runs").handle_slice(slice);
    }
    assert_eq!(lab.finish(), undisturbed(RULES[3]));
}

#[test]
fn an_edit_does_not_forget_that_points_were_dropped() {
    let mut lab = Lab::new(RULES[3]);
    lab.start(None);
    lab.run_until(60);
    let mut old = lab.replica.take().expect("it runs");
    lab.run_until(80);
    old.handle_dropped(lab.now().into(), &lab.log);
    old.stop(Stop::Restart);
    let (state, _) = old.into_parts();
    let task = lab.compiled.start().expect("valid");
    lab.log = WriteLog::new(1);
    lab.start(Some(State::inherit(task, &state.expect("it has one"), lab.now().wall)));
    assert_eq!(lab.finish(), undisturbed(RULES[3]));
}

#[test]
fn a_task_that_is_far_behind_its_full_queue_goes_straight_to_the_present() {
    for (behind, gaps) in [(25, &[][..]), (35, &["the task's queue was full"])] {
        let mut lab = Lab::new(RULES[3]);
        lab.start(None);
        lab.run_until(60);
        let mut slow = lab.replica.take().expect("it runs");
        lab.run_until(60 + behind);
        slow.handle_dropped(lab.now().into(), &lab.log);
        lab.replica = Some(slow);
        lab.run_until(62 + behind);
        assert_eq!(lab.gaps.iter().map(|gap| &*gap.why).collect::<Vec<_>>(), gaps, "{behind} s");
    }
}
