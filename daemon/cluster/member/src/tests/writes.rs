//! The choice of the member that writes a task's output points.

use std::collections::BTreeMap;
use std::time::Duration;

use super::world::World;
use crate::{Input, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);

fn runs(world: &mut World, n: usize, warm: bool) {
    let task = TaskStarted {
        default_ids: Vec::new(),
        id: "t".into(),
        inline: BTreeMap::new(),
        version: 1,
        progress: rpc::TaskProgress { is_warm: warm, ..rpc::TaskProgress::READY },
    };
    world.input(n, Input::TaskStarted(task));
    world.run(SECOND);
}

fn writers(world: &World, among: &[usize]) -> Vec<usize> {
    among.iter().copied().filter(|n| world.member(*n).writes_points_of("t")).collect()
}

#[test]
fn one_live_member_with_full_windows_writes_the_points_of_a_task() {
    let mut world = World::cluster(3);
    for n in 0..3 {
        runs(&mut world, n, false);
    }
    let first = writers(&world, &[0, 1, 2]);
    assert_eq!(first.len(), 1, "one writes while all are warming up");
    let others: Vec<usize> = (0..3).filter(|n| !first.contains(n)).collect();
    runs(&mut world, others[0], true);
    assert_eq!(writers(&world, &[0, 1, 2]), [others[0]], "full windows go first");
    runs(&mut world, others[1], true);
    world.kill(others[0]);
    world.run(60 * SECOND);
    assert_eq!(
        writers(&world, &[first[0], others[1]]),
        [others[1]],
        "a dead member is not the writer"
    );
}

#[test]
fn a_task_that_runs_nowhere_else_is_written_here() {
    let mut world = World::cluster(2);
    assert_eq!(writers(&world, &[0, 1]), [0, 1], "the last points of a stopped task are written");
    runs(&mut world, 1, false);
    assert_eq!(writers(&world, &[0, 1]), [1]);
}
