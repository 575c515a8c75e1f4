//! Hostile input is counted and dropped.

use rand::rngs::StdRng;
use rand::{Rng, RngExt, SeedableRng};

use super::counted::{LATER, writer};
use super::world::{World, secs, socket};
use crate::packet::PacketKind;
use crate::{Key, KeyRing, Location};

fn sealed_pair() -> World {
    let mut world = World::new(1);
    world.keys = KeyRing::sealed(vec![Key::new([7; 32])]);
    let mut roster = crate::Roster::new();
    for index in 0..2 {
        roster.update_own(
            super::world::id(index),
            &super::world::addresses(index),
            &[],
            &Location::default(),
        );
    }
    for _ in 0..2 {
        world.boot_up(super::world::cluster(1), &roster);
    }
    world.run(secs(8));
    assert!(world.agrees());
    world
}

#[test]
fn replayed_packet_is_read_once() {
    let mut world = sealed_pair();
    let packet = world.overheard[&1].clone();
    world.run(secs(1));
    let before = world.gossip(0).counters().clone();
    for _ in 0..3 {
        world.command(0, |gossip, now| gossip.handle_datagram(now, socket(1), &packet));
    }
    let after = world.gossip(0).counters();
    assert_eq!(after.dropped_replay, before.dropped_replay + 3);
}

#[test]
fn noise_truncations_and_foreign_protocols_change_nothing() {
    let mut world = sealed_pair();
    let mut rng = StdRng::seed_from_u64(3);
    let packet = world.overheard[&1].clone();
    let view = world.gossip(0).members();
    let roster = world.gossip(0).roster().clone();
    let mut inputs: Vec<Vec<u8>> = (0..packet.len()).map(|end| packet[..end].to_vec()).collect();
    for at in 0..packet.len() {
        let mut flipped = packet.clone();
        flipped[at] ^= 1 << (at % 8);
        inputs.push(flipped);
    }
    for _ in 0..2000 {
        let mut noise = vec![0; rng.random_range(0..1600)];
        rng.fill_bytes(&mut noise);
        if let Some(first) = noise.first_mut() {
            *first = 1;
        }
        inputs.push(noise);
    }
    inputs.push(b"GET / HTTP/1.1\r\nHost: m0:9090\r\n\r\n".to_vec());
    let count: u64 = inputs.iter().map(|input| input.len() as u64).sum();
    let before = world.gossip(0).counters().bytes_in;
    for input in inputs {
        world.command(0, |gossip, now| {
            gossip.handle_datagram(now, socket(1), &input);
            assert_eq!(gossip.handle_sync(now, socket(1), &input), None);
            gossip.handle_sync_reply(now, socket(1), &input);
        });
    }
    let counters = world.gossip(0).counters().clone();
    assert_eq!(counters.bytes_in, before + count);
    for counter in [
        counters.dropped_malformed,
        counters.dropped_version,
        counters.dropped_key,
        counters.dropped_too_long,
        counters.dropped_unsealed,
    ] {
        assert!(counter > 0, "{counters:?}");
    }
    assert_eq!(world.gossip(0).members(), view);
    assert_eq!(*world.gossip(0).roster(), roster);
    let strange = |event: &crate::Event| matches!(event, crate::Event::UnknownVersion { .. });
    assert_eq!(world.events.iter().filter(|(.., event)| strange(event)).count(), 1, "logged once");
}

#[test]
fn garbage_inside_an_authentic_packet_of_a_plain_cluster_is_harmless() {
    let mut world = World::formed(2, 2, |_| {});
    let mut sender = writer(1, LATER, 1, KeyRing::plain());
    let kinds =
        [PacketKind::Gossip, PacketKind::SyncRequest, PacketKind::SyncReply, PacketKind::Notice];
    let mut rng = StdRng::seed_from_u64(4);
    for kind in kinds.into_iter().cycle().take(5000) {
        let mut body = vec![0; rng.random_range(0..200)];
        rng.fill_bytes(&mut body);
        if let Some(first) = body.first_mut() {
            *first = 1;
        }
        let packet = sender.wrap(kind, &body);
        world.command(0, |gossip, now| {
            gossip.handle_datagram(now, socket(1), &packet);
            let _ = gossip.handle_sync(now, socket(1), &packet);
            gossip.handle_sync_reply(now, socket(1), &packet);
        });
    }
    assert!(world.gossip(0).counters().dropped_malformed > 0);
    assert_eq!(world.gossip(0).members().len(), 2);
}

#[test]
fn notices_to_unknown_senders_are_limited() {
    let mut world = World::formed(5, 2, |_| {});
    let packet = world.overheard[&1].clone();
    let mut packet_of = |number: u128| {
        let mut stranger = packet.clone();
        stranger[2..18].copy_from_slice(&(number + 1000).to_be_bytes());
        world.command(0, |gossip, now| gossip.handle_datagram(now, socket(9), &stranger));
        world.gossip(0).counters().dropped_notices
    };
    let dropped: Vec<u64> = (0..1030).map(&mut packet_of).collect();
    assert_eq!((dropped[1023], dropped[1029]), (0, 6));
    world.run(secs(3));
    assert_eq!(world.gossip(0).counters().dropped_notices, 6, "they are forgotten soon");
}

#[test]
fn addresses_of_an_unknown_version_are_logged_up_to_a_limit() {
    let mut world = World::formed(5, 2, |_| {});
    let mut packet = world.overheard[&1].clone();
    packet[0] = 99;
    for host in 0..300_u16 {
        let [high, low] = host.to_be_bytes();
        world.command(0, |gossip, now| {
            gossip.handle_datagram(now, ([10, 1, high, low], 9090).into(), &packet);
        });
    }
    let strange = |event: &crate::Event| matches!(event, crate::Event::UnknownVersion { .. });
    assert_eq!(world.events.iter().filter(|(.., event)| strange(event)).count(), 256);
    assert_eq!(world.gossip(0).counters().dropped_version, 300);
}

#[test]
fn a_key_is_rolled_without_a_stop() {
    let sealed =
        |config: &mut crate::Config| config.keys = KeyRing::sealed(vec![Key::new([9; 32])]);
    let mut world = World::formed(5, 3, sealed);
    let rolls = [
        KeyRing::sealed(vec![Key::new([9; 32]), Key::new([10; 32])]),
        KeyRing::sealed(vec![Key::new([10; 32]), Key::new([9; 32])]),
        KeyRing::sealed(vec![Key::new([10; 32])]),
    ];
    for ring in rolls {
        for at in 0..3 {
            world.gossip(at).set_keys(ring.clone());
            world.run(secs(3));
        }
    }
    assert_eq!(world.downs(), 0);
    assert!(world.agrees());
    let dropped: u64 = (0..3)
        .map(|at| world.gossip(at).counters().clone())
        .map(|counters| counters.dropped_key + counters.dropped_unsealed)
        .sum();
    assert_eq!(dropped, 0);
}

#[test]
fn refusals_are_always_counted_and_logged_once_a_minute_per_reason() {
    let mut world = sealed_pair();
    let packet = world.overheard[&1].clone();
    world.run(secs(1));
    let mut foreign = packet.clone();
    foreign[40] ^= 1;
    let logged = |world: &World, reason: &str| -> Vec<u64> {
        let refusal_count = |event: &crate::Event| match event {
            crate::Event::Refused { reason: why, count, .. } if *why == reason => Some(*count),
            _ => None,
        };
        world.events.iter().filter_map(|(.., event)| refusal_count(event)).collect()
    };
    for _ in 0..3 {
        for _ in 0..10 {
            world.command(0, |gossip, now| {
                gossip.handle_datagram(now, socket(1), &packet);
                gossip.handle_datagram(now, socket(1), &foreign);
            });
        }
        world.run(secs(40));
    }
    let counters = world.gossip(0).counters();
    assert_eq!((counters.dropped_replay, counters.dropped_key), (30, 30));
    assert_eq!((logged(&world, "replay"), logged(&world, "key")), (vec![1, 20], vec![1, 20]));
}
