//! A dead process is detected at once. A member that only seems dead is not declared down twice.

use std::time::Duration;

use gossip::Status;

use super::world::{World, member_id};
use crate::Input;

const MOMENT: Duration = Duration::from_millis(100);

fn status(world: &World, at: usize, peer: usize) -> Status {
    let view = world.member(at).cluster_view();
    view.members.iter().find(|m| m.id == member_id(peer)).expect("it is in the roster").status
}

fn hang_up(world: &mut World, at: usize, member: usize) {
    world.input(at, Input::HungUp { member: member_id(member) });
}

#[test]
fn a_process_that_ended_is_known_to_all_as_soon_as_one_connection_breaks() {
    let mut world = World::cluster(3);
    world.kill(2);
    world.run(MOMENT);
    assert_eq!(status(&world, 0, 2), Status::Alive, "silence proves nothing yet");
    hang_up(&mut world, 0, 2);
    world.run(MOMENT);
    assert_eq!(status(&world, 0, 2), Status::Failed);
    assert_eq!(status(&world, 1, 2), Status::Failed, "pushed at once");
    world.start(2);
    world.run(Duration::from_secs(8));
    assert_eq!(status(&world, 0, 2), Status::Alive);
}

#[test]
fn a_broken_connection_alone_proves_nothing() {
    let mut world = World::cluster(3);
    hang_up(&mut world, 0, 2);
    world.run(MOMENT);
    assert_eq!(status(&world, 0, 2), Status::Alive, "it answers");
    world.cut.extend([(0, 2), (2, 0)]);
    hang_up(&mut world, 0, 2);
    world.run(Duration::from_secs(3));
    assert_eq!(status(&world, 0, 2), Status::Alive, "a timeout alone proves nothing");
}

#[test]
fn a_member_that_lives_behind_a_port_that_is_refused_is_given_up_once() {
    let mut world = World::cluster(3);
    world.undialable.insert("m2:9090".into());
    hang_up(&mut world, 0, 2);
    world.run(MOMENT);
    let renewals = |world: &World| world.member(2).counters().gossip.renewals;
    world.run(Duration::from_secs(8));
    assert_eq!(renewals(&world), 1, "it heard of its death and refuted it");
    assert_eq!(status(&world, 0, 2), Status::Alive);
    for _ in 0..3 {
        hang_up(&mut world, 0, 2);
        world.run(Duration::from_secs(2));
    }
    assert_eq!((renewals(&world), status(&world, 0, 2)), (1, Status::Alive));
}

#[test]
fn a_suspect_whose_host_does_not_respond_is_declared_down_early() {
    const MEMBERS: usize = 40;
    let mut world = World::cluster(MEMBERS);
    world.cut.extend((1..MEMBERS).flat_map(|n| [(0, n), (n, 0)]));
    let failed_probes = |world: &World, n| world.member(n).counters().gossip.probes_failed;
    let before: Vec<u64> = (0..MEMBERS).map(|n| failed_probes(&world, n)).collect();
    let first = loop {
        world.run(Duration::from_millis(50));
        if let Some(n) = (1..MEMBERS).find(|n| failed_probes(&world, *n) > before[*n]) {
            break n;
        }
    };
    world.run(Duration::from_millis(3_400));
    assert_eq!(status(&world, first, 0), Status::Alive, "a packet may still come through");
    world.run(Duration::from_millis(200));
    assert_eq!(status(&world, first, 0), Status::Failed, "gossip alone would wait for 6.4 s");
}
