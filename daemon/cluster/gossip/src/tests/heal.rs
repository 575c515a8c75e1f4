//! Partitions heal by themselves.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use expect_test::expect;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::world::{World, addresses, id, secs};
use crate::{Location, Status};

/// Splits the members in halves for a minute; how long until all see all again.
fn heal_after_split(seed: u64, members: usize) -> Option<Duration> {
    let mut world = World::formed(seed, members, |_| {});
    assert!(world.agrees(), "seed {seed}");
    world.sides[..members / 2].fill(1);
    world.run(secs(60));
    assert!(!world.agrees());
    world.sides.fill(0);
    world.run_until(secs(60), |world| world.agrees())
}

#[test]
fn two_members_find_each_other_within_ten_seconds_of_a_minute_apart() {
    for seed in 0..20 {
        let took = heal_after_split(seed, 2).expect("they find each other");
        assert!(took < secs(10), "seed {seed} took {took:?}");
    }
}

#[test]
fn ten_members_heal_within_twelve_seconds() {
    for seed in 0..10 {
        let took = heal_after_split(seed, 10).expect("they find each other");
        assert!(took < secs(12), "seed {seed} took {took:?}");
    }
}

#[test]
fn halves_that_meet_know_at_once_what_the_other_has_changed() {
    for seed in 0..10 {
        let mut world = World::formed(seed, 6, |_| {});
        world.sides[..3].fill(1);
        (0..3).for_each(|at| world.remove(at, 5));
        world.run(secs(30));
        world.sides.fill(0);
        let met = world.run_until(secs(30), |world| {
            (3..5).all(|peer| world.status(0, peer) == Some(Status::Alive))
                && (0..3).all(|peer| (3..5).all(|at| world.status(at, peer) == Some(Status::Alive)))
        });
        assert!(met.is_some(), "seed {seed}");
        world.run(secs(1));
        for at in 0..5 {
            assert!(world.gossip(at).roster().removed(&id(5)).is_some(), "seed {seed}: {at}");
        }
    }
}

/// Two minutes of crashes, restarts, pauses, splits, loss, edits and broadcasts, then calm.
fn chaos_then_calm(seed: u64) -> World {
    let mut world = World::formed(seed, 5, |_| {});
    let mut rng = StdRng::seed_from_u64(seed);
    for _ in 0..24 {
        let index = rng.random_range(0..5);
        let runs = world.nodes[index].gossip.is_some();
        match rng.random_range(0..8) {
            0 if runs && !world.nodes[index].paused => world.crash(index),
            1 if !runs => world.restart(index),
            2 => world.sides[index] = rng.random_range(0..2),
            3 if runs && !world.nodes[index].paused => world.pause(index),
            4 if world.nodes[index].paused => world.resume(index),
            5 => world.loss_percent = rng.random_range(0..30),
            6 if runs => {
                world.command(index, |gossip, now| {
                    let mut roster = gossip.roster().clone();
                    let role = format!("role-{}", now.as_millis());
                    roster.update_own(
                        id(index),
                        &addresses(index),
                        &[role.as_str().into()],
                        &Location::default(),
                    );
                    gossip.merge_roster(now, roster.records([id(index)]));
                });
            }
            7 if runs => {
                world
                    .command(index, |gossip, _| gossip.broadcast(&[7; 40]))
                    .expect("there is room");
            }
            _ => {}
        }
        world.run(secs(5));
    }
    world.loss_percent = 0;
    world.sides.fill(0);
    for index in 0..5 {
        if world.nodes[index].paused {
            world.resume(index);
        }
        if world.nodes[index].gossip.is_none() {
            world.restart(index);
        }
    }
    let healed = world.run_until(secs(15), |world| world.agrees());
    assert!(healed.is_some(), "seed {seed} does not heal");
    // Four push/pulls of each: partners are random, so two rounds do not always reach all five.
    let converged = world.run_until(secs(130), |world| {
        let digests: Vec<_> = (0..5).map(|at| world.gossip(at).roster().digest()).collect();
        digests.iter().all(|digest| *digest == digests[0])
    });
    assert!(converged.is_some(), "seed {seed} does not converge");
    assert!(world.agrees(), "seed {seed} does not stay healed");
    assert_eq!(world.detector_errors(), 0, "seed {seed}");
    world
}

#[test]
fn members_agree_again_after_any_chaos() {
    let downs: usize = (100..160).map(|seed| chaos_then_calm(seed).downs()).sum();
    assert!(downs > 60, "the chaos was too tame: {downs}");
}

/// Shows the cost of a protocol change. UPDATE_EXPECT=1 records the new numbers.
#[test]
fn traffic_and_events_under_chaos() {
    let mut counts = BTreeMap::<String, u64>::new();
    for seed in 0..6 {
        let mut world = chaos_then_calm(seed);
        for (.., event) in &world.events {
            let event = format!("{event:?}");
            let kind = event.split(['(', ' ']).next().unwrap_or_default().to_owned();
            *counts.entry(kind).or_default() += 1;
        }
        *counts.entry("broadcasts heard".to_owned()).or_default() += world.broadcasts.len() as u64;
        *counts.entry("datagrams".to_owned()).or_default() += world.sent;
        *counts.entry("push/pulls".to_owned()).or_default() += world.syncs;
        for index in 0..5 {
            for (name, count) in world.counts(index) {
                *counts.entry(name).or_default() += count;
            }
        }
    }
    let mut text = String::new();
    for (name, count) in &counts {
        let _ = writeln!(text, "{name:<24}{count:>8}");
    }
    expect![[r#"
        Down                          87
        Refuted                      125
        Rejoined                      34
        Renewed                       72
        Suspect                      214
        Up                           240
        broadcasts heard              30
        bytes_in                  747219
        bytes_out                 908011
        datagrams                  13296
        detector_errors                0
        dropped_broadcast              0
        dropped_cluster                0
        dropped_entries                0
        dropped_key                    0
        dropped_malformed              0
        dropped_not_for_us             0
        dropped_notices                0
        dropped_old_boot               0
        dropped_own                    0
        dropped_removed                0
        dropped_replay                 0
        dropped_too_long               0
        dropped_unknown_sender         0
        dropped_unsealed               0
        dropped_version                0
        probes_failed                293
        push/pulls                   160
        renewals                      56
        syncs_failed                  18
    "#]]
    .assert_eq(&text);
}
