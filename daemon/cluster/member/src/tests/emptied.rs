//! A member that has lost its data directory, and restarts at its old address.

use std::time::Duration;

use gossip::{Key, KeyRing};
use rpc::RegisterKey;

use super::world::{World, member_id};
use crate::{Command, FormerPeers, Input};

const MINUTE: Duration = Duration::from_mins(1);

fn is_in_service(world: &World, n: usize) -> bool {
    let member = world.member(n);
    assert_eq!(member.cluster_view().ready, !member.is_out_of_service(true));
    !member.is_out_of_service(true)
}

fn define_task(world: &mut World, n: usize) {
    let task = (RegisterKey::task("t"), Some("{}".into()));
    world.command(n, Command::Share(vec![task])).expect("shared");
}

#[test]
fn it_is_out_of_service_until_its_former_peers_add_it_or_remove_the_old_id() {
    for is_added in [true, false] {
        let mut world = World::cluster_with(3, |config| {
            config.keys = KeyRing::sealed(vec![Key::new([7; 32])]);
        });
        world.restart_empty(2);
        world.run(MINUTE);
        define_task(&mut world, 2);
        assert_eq!(world.member(2).former_peers(), Some(FormerPeers::Calling));
        assert_eq!([0, 1, 2].map(|n| is_in_service(&world, n)), [true, true, false]);

        let command = if is_added {
            Command::AddMember { rpc_address: world.member(2).rpc_address().clone() }
        } else {
            Command::RemoveMember { id: member_id(2) }
        };
        world.command(0, command).expect("done");
        world.run(MINUTE);
        assert_eq!(world.member(2).former_peers(), None);
        assert!(is_in_service(&world, 2));
    }
}

#[test]
fn packets_without_the_key_never_stop_a_member_that_has_tasks() {
    let mut world = World::new(1);
    let from = ([127, 0, 0, 1], 9).into();
    // The version, the flag of a sealed packet, and then the rest of a header and a body.
    let bytes = [&[model::wire::PROTOCOL, 1][..], &[7; 80]].concat();
    world.input(0, Input::Datagram { from, bytes });
    assert!(!is_in_service(&world, 0));
    define_task(&mut world, 0);
    assert_eq!(world.member(0).former_peers(), Some(FormerPeers::Gossiping));
    assert!(is_in_service(&world, 0));
}
