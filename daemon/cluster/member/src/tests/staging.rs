//! Changes of many definitions that are saved first, and take effect afterwards.

use std::time::Duration;

use alert::HandlerName;
use rpc::RegisterKey;

use super::world::{World, put_handler};
use crate::{Command, Done};

const SECOND: Duration = Duration::from_secs(1);

fn keys() -> [RegisterKey; 3] {
    [RegisterKey::handler("cpu", "new"), RegisterKey::task("t"), RegisterKey::handler("cpu", "old")]
}

/// Adds the handler `new` and a task, and deletes the handler `old`.
fn change() -> Command {
    let Command::PutHandler { spec, .. } = put_handler("cpu", "new", "post") else {
        panic!("not a handler")
    };
    let values = [Some(spec.to_json().into()), Some("{}".into()), None];
    Command::Stage { registers: keys().into_iter().zip(values).collect(), rows: Vec::new() }
}

fn stored(world: &World, n: usize) -> [bool; 3] {
    keys().map(|key| world.member(n).registers().value(&key).is_some())
}

fn in_effect(world: &World, n: usize) -> [bool; 2] {
    let name = |id: &str| HandlerName { topic: "cpu".into(), handler: id.into() };
    ["new", "old"].map(|id| world.member(n).handler(&name(id)).is_some())
}

#[test]
fn a_change_that_was_never_saved_does_not_come_back_from_a_peer() {
    let mut world = World::cluster(2);
    world.put_handler(0, "cpu", "old", "post");
    world.nodes[0].disk_full = true;
    world.begin(0, change());
    world.run(60 * SECOND);
    world.kill(0);
    world.nodes[0].disk_full = false;
    world.start(0);
    world.run(10 * SECOND);
    assert_eq!([stored(&world, 0), stored(&world, 1)], [[false, false, true]; 2]);
}

#[test]
fn a_change_that_was_saved_takes_effect_everywhere_after_a_crash() {
    let mut world = World::cluster(2);
    world.put_handler(0, "cpu", "old", "post");
    assert_eq!(world.command(0, change()), Ok(Done::Ok));
    world.kill(0);
    world.start(0);
    assert_eq!(stored(&world, 0), [true, true, false]);
    world.run(10 * SECOND);
    assert_eq!([in_effect(&world, 0), in_effect(&world, 1)], [[true, false]; 2]);
}

#[test]
fn a_deleted_handler_works_until_its_deletion_is_activated() {
    let mut world = World::cluster(2);
    world.put_handler(0, "cpu", "old", "post");
    assert_eq!(world.command(0, change()), Ok(Done::Ok));
    assert_eq!(in_effect(&world, 0), [false, true]);
    let [new, task, old] = keys();
    for (keys, expected) in [(vec![new, task], [true, true]), (vec![old], [true, false])] {
        assert_eq!(world.command(0, Command::Activate(keys)), Ok(Done::Ok));
        assert_eq!([in_effect(&world, 0), in_effect(&world, 1)], [expected; 2]);
    }
}
