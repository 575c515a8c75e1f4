//! The handover of a member that is removed: it ends, and it loses nothing.

use std::time::Duration;

use rpc::ClusterState;

use super::world::{World, member_id};
use crate::{Command, Done};

const SECOND: Duration = Duration::from_secs(1);
const MILLISECOND: Duration = Duration::from_millis(1);

fn cluster(latency_ms: u32) -> World {
    let mut world = World::cluster(3);
    world.put_handler(0, "cpu", "h", "post");
    world.run(SECOND);
    world.latency = MILLISECOND * latency_ms;
    world
}

fn remove(n: usize) -> Command {
    Command::RemoveMember { id: member_id(n) }
}

#[test]
fn a_removal_ends_although_events_keep_coming() {
    for (latency_ms, contacted) in [(1, 0), (1, 2), (50, 0), (50, 2)] {
        let mut world = cluster(latency_ms);
        let removal = world.begin(contacted, remove(2));
        let mut raised = 0;
        while world.member(2).state() != ClusterState::Uninitialized {
            assert!(raised < 300, "not removed after 3 s: {latency_ms} ms, by {contacted}");
            raised += 1;
            world.raise(&[0, 1, 2], "cpu", &format!("e{}", raised % 10), raised);
            world.run(10 * MILLISECOND);
        }
        world.run(60 * SECOND);
        assert_eq!(world.completed(removal), Some(Ok(Done::Removed { handed_over: true })));
        assert_eq!(world.copies().into_values().collect::<Vec<_>>(), vec![1; raised as usize]);
    }
}

#[test]
fn events_are_handed_over_again_if_their_new_member_leaves_or_fails() {
    let leaves: fn(&mut World, usize) = |world, n| _ = world.begin(n, remove(n));
    let is_cut_off: fn(&mut World, usize) = |world, n| {
        world.cut.extend((0..3).flat_map(|other| [(n, other), (other, n)]));
    };
    for (what, happens) in [("leaves", leaves), ("is cut off", is_cut_off), ("dies", World::kill)] {
        for (first, second) in [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)] {
            // The removal takes 100 ms.
            for after_ms in (0..100).step_by(10) {
                let mut world = cluster(50);
                world.begin(first, remove(first));
                world.run(MILLISECOND * after_ms);
                happens(&mut world, second);
                world.raise(&[first], "cpu", "a", 1);
                world.run(60 * SECOND);
                assert_eq!(world.sent.len(), 1, "{second} {what}, {after_ms} ms after {first}");
            }
        }
    }
}
