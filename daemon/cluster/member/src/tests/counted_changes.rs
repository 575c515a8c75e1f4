//! Members may find a change in a count by the clock at different times, and send it once.

use std::sync::Arc;
use std::time::Duration;

use alert::Level::{self, Critical, Ok, Warning};
use notify::Outcome;

use super::world::{World, event};
use crate::Input;

/// In the shorter interval, the members don't hear of each other's events.
const INTERVALS: [Duration; 2] = [Duration::from_millis(20), Duration::from_secs(2)];

/// At the end of each interval: the members that find a change, and the level.
type Counts<'a> = &'a [&'a [(&'a [usize], Level)]];

/// The levels that the receiver gets, whichever member is first in the delivery order.
fn check(counts: Counts<'_>, expect: &[Level]) {
    for interval in INTERVALS {
        check_with(interval, counts, expect);
    }
}

fn check_with(interval: Duration, counts: Counts<'_>, expect: &[Level]) {
    for (shift, receiver_is_down) in [0, 1, 2].into_iter().flat_map(|n| [(n, false), (n, true)]) {
        let mut world = World::cluster(3);
        world.put_handler(0, "cpu", "h", "post");
        world.run(Duration::from_secs(2));
        if receiver_is_down {
            world.outcome = Outcome::Failed { retryable: true, text: "busy".into() };
        }
        for changes in counts {
            for (members, level) in *changes {
                let mut event = event("cpu", "a", world.now().wall.0);
                let body = Arc::make_mut(&mut event.body);
                body.level = *level;
                body.count_interval = Some(model::Duration(interval.as_nanos() as i64));
                for member in *members {
                    world.input((member + shift) % 3, Input::Raise(event.clone()));
                }
            }
            world.run(interval);
        }
        if receiver_is_down {
            world.attempts.clear();
            world.outcome = Outcome::Delivered;
        }
        world.run(Duration::from_mins(1));

        let sent: Vec<_> = world.attempts.iter().map(|(event, _)| event.body.level).collect();
        assert_eq!(sent, expect, "{interval:?}, shift {shift}, receiver down: {receiver_is_down}");
        world.assert_agreement();
    }
}

#[test]
fn a_change_that_a_member_finds_one_interval_later_is_sent_once() {
    check(&[&[(&[0], Critical)], &[(&[1, 2], Critical)]], &[Critical]);
    check(&[&[(&[0, 1], Critical)], &[(&[2], Critical)]], &[Critical]);
    check(&[&[(&[0, 1, 2], Critical)], &[(&[0], Ok)], &[(&[1, 2], Ok)]], &[Critical, Ok]);
}

#[test]
fn a_change_that_a_slow_member_finds_several_intervals_later_is_sent_once() {
    check(&[&[(&[0], Critical)], &[], &[(&[1], Critical)], &[(&[2], Critical)]], &[Critical]);
    let mut counts: [&[(&[usize], Level)]; 10] = [&[]; 10];
    counts[0] = &[(&[0], Critical)];
    counts[9] = &[(&[1, 2], Critical)];
    check(&counts, &[Critical]);
}

#[test]
fn other_changes_are_all_sent() {
    // A level that only one member has seen must reach the first member before the next one.
    check_with(
        INTERVALS[1],
        &[&[(&[0], Warning)], &[(&[0, 1, 2], Critical)]],
        &[Warning, Critical],
    );
    let all = &[0, 1, 2];
    check(&[&[(all, Critical)], &[(all, Ok)], &[(all, Critical)]], &[Critical, Ok, Critical]);
}
