//! A silence holds an alert back until its time is over.

use std::time::Duration;

use alert::{Level, sample};
use model::{Str, Time};
use notify::{Selector, Silence};
use rpc::RegisterKey;

use super::world::{EPOCH, World, member_id};
use crate::{Command, Input, Now};

const SECOND: Duration = Duration::from_secs(1);
const LENGTH: Duration = Duration::from_mins(10);

/// A silence of the topic `cpu` that ends at this time of the world.
pub(super) fn silence(id: &str, end: Duration) -> (RegisterKey, Option<Str>) {
    let selector = Selector { topic: "cpu".to_owned(), ..Selector::default() };
    let end = Time(EPOCH + end.as_nanos() as i64);
    let silence = Silence { id: id.to_owned(), selector, end, ..Silence::default() };
    let text = serde_json::to_string(&silence).expect("plain data").into();
    (RegisterKey::Silence { id: id.into() }, Some(text))
}

fn silenced(mut world: World) -> World {
    world.put_handler(0, "cpu", "h", "post");
    world.command(0, Command::Share(vec![silence("s", LENGTH)])).expect("shared");
    world.run(SECOND);
    world
}

#[test]
fn an_alert_is_sent_once_when_its_silence_ends_also_after_a_restart() {
    let mut world = silenced(World::new(1));
    world.raise(&[0], "cpu", "a", 1);
    world.run(SECOND);

    world.kill(0);
    world.start(0);
    world.run(LENGTH.saturating_sub(world.now + SECOND));
    assert!(world.sent.is_empty());
    world.run(2 * SECOND);
    assert_eq!(world.copies().into_values().collect::<Vec<_>>(), [1]);
}

#[test]
fn an_alert_that_was_repaired_in_a_silence_waits_for_its_condition_also_after_a_restart() {
    for restart in [LENGTH / 2, LENGTH * 2] {
        let mut world = silenced(World::new(1));
        let at = |world: &World| world.now().wall.0 / 1_000_000_000;
        let read = |world: &mut World, level| {
            world.run(SECOND);
            let refresh = sample::refresh("cpu", "a", Level::Critical, level, at(world));
            world.input(0, Input::Raise(refresh));
        };
        world.input(0, Input::Raise(sample::event("cpu", "a", Level::Critical, at(&world))));
        read(&mut world, Level::Ok);

        world.run(restart);
        world.kill(0);
        world.start(0);
        world.run(LENGTH);
        assert!(world.sent.is_empty(), "restart after {restart:?}");
        read(&mut world, Level::Critical);
        world.run(SECOND);
        assert_eq!(world.sent.len(), 1, "restart after {restart:?}");
    }
}

#[test]
fn no_member_sends_an_alert_while_one_silence_replaces_another() {
    let mut world = silenced(World::cluster(3));
    world.raise(&[0, 1, 2], "cpu", "a", 1);
    // Rows travel in the order of the hashes of their keys, so this takes several ids.
    let ids = ["s", "t", "u", "v", "w", "x", "y", "z", "a", "b"];
    for (n, pair) in ids.windows(2).enumerate() {
        world.run(5 * SECOND);
        let edit = vec![silence(pair[1], LENGTH), silence(pair[0], world.now)];
        world.command(n % 3, Command::Share(edit)).expect("shared");
    }
    world.run(5 * SECOND);
    assert!(world.sent.is_empty());
}

#[test]
fn a_silence_is_deleted_only_if_it_is_old_by_the_clocks_of_all_members() {
    let ahead = model::Duration::from_secs(3 * 24 * 3600);
    let right = model::Duration(0);
    for (members, peer_clocks, is_deleted) in [
        (1, &[][..], true),
        (3, &[], false),
        (3, &[right, right], false),
        (3, &[ahead, right], false),
        (3, &[ahead, ahead], true),
    ] {
        let mut world = silenced(World::cluster(members));
        for (peer, offset) in (1..).zip(peer_clocks) {
            world.input(0, Input::PeerClock(member_id(peer), world.now().wall.plus(*offset)));
        }

        // The clock of the first member jumps ahead before its next cleanup.
        let Now { elapsed, wall } = world.now();
        let now = Now { elapsed: elapsed + LENGTH, wall: wall.plus(ahead) };
        let member = world.nodes[0].member.as_mut().expect("running");
        member.handle(now, Input::Tick);
        assert_eq!(member.silences().count() == 0, is_deleted, "{members} {peer_clocks:?}");
    }
}
