//! A member's view of itself and others, and the immediate effects of commands.

use std::time::Duration;

use super::world::{World, id, secs};
use crate::{BROADCAST_LIMIT, BroadcastError, Event, Gossip, Key, KeyRing, Status};

#[test]
fn statuses_have_the_words_of_member_list() {
    let all = [Status::Alive, Status::Failed, Status::Leaving, Status::Left];
    assert_eq!(all.map(Status::as_str), ["alive", "failed", "leaving", "left"]);
}

#[test]
fn boot_generation_and_time_of_the_last_status_change_are_known() {
    let mut world = World::formed(1, 3, |_| {});
    world.run(secs(5));
    for peer in 0..3 {
        assert_eq!(world.gossip(0).boot_of(&id(peer)), Some(world.nodes[peer].boot));
    }
    let since = |world: &mut World| -> Vec<Duration> {
        world.gossip(0).members().iter().map(|seen| seen.since).collect()
    };
    let before = since(&mut world);
    let left = world.now;
    world.command(0, Gossip::leave);
    let own = world.gossip(0).members().iter().position(|seen| seen.id == id(0)).unwrap();
    let mut expected = before;
    expected[own] = left;
    assert_eq!(since(&mut world), expected);
}

#[test]
fn only_a_member_that_does_not_respond_is_suspected() {
    let mut world = World::formed(2, 3, |_| {});
    let suspects = |world: &mut World| [1, 2].map(|peer| world.gossip(0).suspects(&id(peer)));
    assert_eq!(suspects(&mut world), [false, false]);
    world.crash(2);
    let suspected = world.run_until(secs(10), |world| world.saw(0, &Event::Suspect(id(2))));
    assert!(suspected.is_some());
    assert_eq!(suspects(&mut world), [false, true]);
}

#[test]
fn a_member_that_is_declared_down_is_down_at_once_until_it_refutes() {
    let mut world = World::formed(3, 4, |_| {});
    world.command(0, |gossip, now| gossip.declare_down(now, &id(2)));
    let seen = [1, 2, 3].map(|peer| world.status(0, peer));
    assert_eq!(seen, [Some(Status::Alive), Some(Status::Failed), Some(Status::Alive)]);
    assert!(world.run_until(secs(40), |world| world.agrees()).is_some());
}

#[test]
fn packets_are_sealed_from_the_moment_that_a_member_gets_a_key() {
    let mut world = World::formed(4, 2, |_| {});
    world.command(0, |gossip, _| gossip.set_keys(KeyRing::sealed(vec![Key::new([1; 32])])));
    world.run(secs(5));
    assert!(world.gossip(1).counters().dropped_key > 0, "the other has none");
}

#[test]
fn the_longest_broadcast_reaches_all_others_once() {
    let mut world = World::formed(5, 4, |_| {});
    let bytes = vec![7; BROADCAST_LIMIT];
    assert_eq!(world.command(0, |gossip, _| gossip.broadcast(&bytes)), Ok(()));
    let longer = vec![7; BROADCAST_LIMIT + 1];
    let refused = world.command(0, |gossip, _| gossip.broadcast(&longer));
    assert_eq!(refused, Err(BroadcastError::TooLong));
    world.run(secs(5));
    let mut reached: Vec<_> = world.broadcasts.iter().map(|(at, from, _)| (*at, *from)).collect();
    reached.sort_unstable();
    assert_eq!(reached, [(1, id(0)), (2, id(0)), (3, id(0))]);
}

#[test]
fn nothing_is_sent_to_a_removed_member() {
    let mut world = World::formed(6, 3, |_| {});
    world.remove(0, 2);
    world.remove(1, 2);
    world.run(secs(2));
    // While it is paused, it sends nothing that would be answered with a notice.
    let before = world.gossip(2).counters().bytes_in;
    world.pause(2);
    world.run(secs(20));
    world.resume(2);
    assert_eq!(world.gossip(2).counters().bytes_in, before);
}
