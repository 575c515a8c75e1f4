//! Members may find a change in a count by the clock one interval apart, and send it once.

use std::sync::Arc;
use std::time::Duration;

use alert::Level::{self, Critical, Ok, Warning};
use notify::Outcome;

use super::world::{World, event};
use crate::Input;

const INTERVAL: Duration = Duration::from_secs(2);

/// At the end of each interval: the members that find a change, and the level.
type Counts<'a> = &'a [&'a [(&'a [usize], Level)]];

/// The levels that the receiver gets, whichever member is first in the delivery order.
fn check(counts: Counts<'_>, expect: &[Level]) {
    for (shift, receiver_is_down) in [0, 1, 2].into_iter().flat_map(|n| [(n, false), (n, true)]) {
        let mut world = World::cluster(3);
        world.put_handler(0, "cpu", "h", "post");
        world.run(INTERVAL);
        if receiver_is_down {
            world.outcome = Outcome::Failed { retryable: true, text: "busy".into() };
        }
        for changes in counts {
            for (members, level) in *changes {
                let mut event = event("cpu", "a", world.now().wall.0);
                let body = Arc::make_mut(&mut event.body);
                body.level = *level;
                body.count_interval = Some(model::Duration::from_secs(2));
                for member in *members {
                    world.input((member + shift) % 3, Input::Raise(event.clone()));
                }
            }
            world.run(INTERVAL);
        }
        if receiver_is_down {
            world.attempts.clear();
            world.outcome = Outcome::Delivered;
        }
        world.run(30 * INTERVAL);

        let sent: Vec<_> = world.attempts.iter().map(|(event, _)| event.body.level).collect();
        assert_eq!(sent, expect, "shifted by {shift}, receiver down: {receiver_is_down}");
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
fn other_changes_are_all_sent() {
    check(&[&[(&[0], Warning)], &[(&[0, 1, 2], Critical)]], &[Warning, Critical]);
    let all = &[0, 1, 2];
    check(&[&[(all, Critical)], &[(all, Ok)], &[(all, Critical)]], &[Critical, Ok, Critical]);
}
