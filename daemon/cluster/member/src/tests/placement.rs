//! Which members run a task with `task-members`.

use std::collections::BTreeMap;
use std::time::Duration;

use rpc::{RegisterKey, TaskProgress};

use super::world::{World, member_id};
use crate::{Command, Confirmation, Input, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);

/// Four members that run the shared task `t` on two, and their numbers in its hash order.
fn cluster() -> (World, [usize; 4]) {
    let mut world = World::cluster_with(4, |config| config.task_members = 2);
    world.command(0, Command::Share(vec![(RegisterKey::task("t"), Some("{}".into()))])).unwrap();
    world.run(15 * SECOND);
    let number = |id| (0..4).find(|n| member_id(*n) == id).expect("a member");
    let order: Vec<_> = dedup::order("t", (0..4).map(member_id)).into_iter().map(number).collect();
    for n in &order[..2] {
        start(&mut world, *n, TaskProgress::READY);
    }
    (world, order.try_into().expect("four"))
}

fn start(world: &mut World, n: usize, progress: TaskProgress) {
    let task = TaskStarted {
        default_ids: Vec::new(),
        id: "t".into(),
        inline: BTreeMap::new(),
        version: 1,
        progress,
    };
    world.input(n, Input::TaskStarted(task));
    world.run(5 * SECOND);
}

/// Those of the members that are up and want to run the task.
fn wanting(world: &World, members: [usize; 4]) -> Vec<usize> {
    let wants = |member: &crate::Member| member.placement().runs_here("t");
    members.into_iter().filter(|n| world.nodes[*n].member.as_ref().is_some_and(wants)).collect()
}

#[test]
fn the_task_of_a_member_that_is_down_moves_after_five_minutes() {
    let (mut world, all @ [a, b, c, _]) = cluster();
    assert_eq!(wanting(&world, all), [a, b]);
    world.kill(a);
    world.run(290 * SECOND);
    assert_eq!(wanting(&world, all), [b]);
    world.run(30 * SECOND);
    assert_eq!(wanting(&world, all), [b, c]);
}

#[test]
fn a_member_stands_in_until_the_assigned_ones_have_the_state() {
    let (mut world, all @ [a, b, c, _]) = cluster();
    world.kill(a);
    world.kill(b);
    world.run(20 * SECOND);
    assert_eq!(wanting(&world, all), [c]);
    start(&mut world, c, TaskProgress::READY);
    world.start(a);
    world.start(b);
    start(&mut world, a, TaskProgress::READY);
    for progress in [TaskProgress::TAKING_OVER, TaskProgress::WARMING_UP] {
        start(&mut world, b, progress);
        assert_eq!(wanting(&world, all), [a, b, c], "{progress:?}");
    }
    start(&mut world, b, TaskProgress::READY);
    // The successor may yet find that it lacks a write.
    assert_eq!(wanting(&world, all), [a, b, c]);
    world.run(SECOND);
    assert_eq!(wanting(&world, all), [a, b]);
}

#[test]
fn a_member_that_has_just_restarted_stands_in_for_those_that_are_leaving() {
    let (mut world, all @ [a, b, c, _]) = cluster();
    world.kill(c);
    world.start(c);
    world.run(2 * SECOND);
    assert_eq!(wanting(&world, all), [a, b]);
    world.input(a, Input::HandOverTasks);
    world.input(b, Input::HandOverTasks);
    world.run(SECOND);
    assert_eq!(wanting(&world, all), [a, b, c]);
}

#[test]
fn a_stand_in_that_was_cut_off_keeps_its_task_until_that_has_judged_its_events() {
    let (mut world, all @ [a, b, c, _]) = cluster();
    start(&mut world, c, TaskProgress::READY);
    world.input(c, Input::TaskConfirmed("t".into(), Confirmation::Pending));
    assert_eq!(wanting(&world, all), [a, b, c]);
    world.input(c, Input::TaskConfirmed("t".into(), Confirmation::Replaced));
    assert_eq!(wanting(&world, all), [a, b]);
}

#[test]
fn the_next_member_takes_a_task_that_cannot_start() {
    let (mut world, all @ [a, b, c, _]) = cluster();
    world.input(a, Input::TaskStopped { id: "t".into(), deleted: false });
    world.input(a, Input::TaskFailed("t".into()));
    world.run(SECOND);
    assert_eq!(wanting(&world, all), [b, c]);
}

#[test]
fn a_member_whose_disk_or_influxdb_fails_does_not_count() {
    for (failure, repair) in [
        (Input::Disk(Some("no space left on device".into())), Input::Disk(None)),
        (Input::InfluxDbFailsHere(true), Input::InfluxDbFailsHere(false)),
    ] {
        let (mut world, all @ [a, b, c, _]) = cluster();
        world.kill(a);
        world.input(b, failure);
        world.run(20 * SECOND);
        assert_eq!(wanting(&world, all), [b, c]);
        world.input(b, repair);
        world.run(20 * SECOND);
        assert_eq!(wanting(&world, all), [b]);
    }
}

#[test]
fn the_removal_of_the_last_member_that_runs_a_task_waits_for_a_successor() {
    let (mut world, all @ [a, b, c, d]) = cluster();
    world.kill(a);
    world.run(20 * SECOND);
    let removal = world.begin(d, Command::RemoveMember { id: member_id(b) });
    world.run(5 * SECOND);
    assert!(!world.results.contains_key(&removal.0));
    assert_eq!(wanting(&world, all), [b, c]);
    assert_eq!(world.member(c).others_running("t")[0].member, member_id(b));
    start(&mut world, c, TaskProgress::READY);
    assert_eq!(world.results[&removal.0], Ok(crate::Done::Removed { handed_over: true }));
}
