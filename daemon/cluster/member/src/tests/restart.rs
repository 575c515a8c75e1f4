//! A member restarts with a pending event that another member has sent meanwhile.

use std::time::Duration;

use notify::Outcome;

use super::world::World;
use crate::{Input, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);
const RESTARTED: usize = 2;

/// Three members. [`RESTARTED`] is down, and has an event on its disk that is done by now.
fn before_restart() -> World {
    let mut world = World::cluster(3);
    world.put_handler(0, "cpu", "h", "post");
    world.outcome = Outcome::Failed { retryable: true, text: "503".into() };
    world.raise(&[0, 1, 2], "cpu", "a", 1);
    world.run(SECOND);
    world.kill(RESTARTED);
    world.outcome = Outcome::Delivered;
    world.run(30 * SECOND);
    assert_eq!(world.member(0).pending_count(), 0);
    world.sent.clear();
    world
}

/// Starts the process and its task, which puts it ahead of the members whose tasks it doesn't know.
fn restart(world: &mut World) {
    world.start(RESTARTED);
    let progress = rpc::TaskProgress::READY;
    let task = TaskStarted {
        default_ids: Vec::new(),
        id: "t".into(),
        inline: [].into(),
        version: 1,
        progress,
    };
    world.input(RESTARTED, Input::TaskStarted(task));
}

/// In a rolling restart, the name of the previous pod may still resolve to its old address.
#[test]
fn a_peer_that_does_not_answer_does_not_delay_the_positions_of_another() {
    for silent in 0..2 {
        let mut world = before_restart();
        world.loses_calls.insert(silent);
        world.cut.extend([(silent, RESTARTED)]);
        restart(&mut world);
        world.run(SECOND / 10);
        assert_eq!(world.member(RESTARTED).pending_count(), 0, "{silent}");
        world.run(30 * SECOND);
        assert_eq!(world.sent, [], "{silent}");
    }
}

#[test]
fn a_member_waits_for_the_positions_of_peers_that_are_up_but_slow() {
    let mut world = before_restart();
    world.loses_calls.extend([0, 1]);
    restart(&mut world);
    world.run(5 * SECOND);
    world.loses_calls.clear();
    world.run(30 * SECOND);
    assert_eq!(world.sent, []);
    assert_eq!(world.member(RESTARTED).pending_count(), 0);
}

#[test]
fn a_member_stops_waiting_for_positions_when_no_peer_is_up() {
    for peers_fail_after in [Duration::ZERO, SECOND] {
        let mut world = before_restart();
        world.loses_calls.extend([0, 1]);
        restart(&mut world);
        world.run(peers_fail_after);
        world.kill(0);
        world.kill(1);
        world.run(5 * SECOND);
        assert_eq!(world.sent.len(), 1, "{peers_fail_after:?}");
    }
}

#[test]
fn a_member_counts_as_upgraded_once_it_has_said_so_even_while_it_is_down() {
    let mut world = World::cluster(2);
    world.run(Duration::from_secs(5));
    assert_eq!(world.member(0).older_members(), []);
    world.kill(1);
    world.run(Duration::from_mins(1));
    assert_eq!(world.member(0).older_members(), []);

    world.kill(0);
    world.start(0);
    world.run(Duration::from_mins(1));
    let [unheard] = &world.member(0).older_members()[..] else { panic!("expected one member") };
    assert!(!unheard.is_certain);
    world.start(1);
    world.run_until(Duration::from_mins(1), |world| world.member(0).older_members().is_empty());
}
