//! The order and the holds, as one member sees them.

use std::sync::Arc;

use rpc::TaskProgress;

use super::*;
use crate::tests::world::{event, member_id};

fn run(version: u64, ready: bool) -> TaskInstance {
    let progress = TaskProgress { is_warm: ready, ..TaskProgress::READY };
    TaskInstance { version, progress, since: Duration::ZERO, not_before: Duration::ZERO }
}

/// The order for an event of version 1 of task `t`, as member 0 sees it, as member numbers.
fn order_of(topic: &str, up: &[(usize, bool)], runs: &[(usize, TaskInstance)]) -> Vec<usize> {
    let mut order = DeliveryOrder::new(member_id(0), true, Now::default());
    order.members = up.iter().map(|(n, ready)| (member_id(*n), *ready)).collect();
    for (n, run) in runs {
        order.put_task(member_id(*n), &"t".into(), *run);
    }
    let event = Event { version: 1, ..event(topic, "a", 1) };
    let number = |id| (0..9).find(|n| member_id(*n) == id).expect("one of them");
    order.order(&event).into_iter().map(number).collect()
}

#[test]
fn members_that_run_the_task_go_first_and_those_that_are_ready_before_others() {
    let all: Vec<_> = (0..4).map(|n| (n, true)).collect();
    let hashed = order_of("cpu", &all, &[]);
    let last = hashed[3];
    let moved = |first: usize| {
        let others = hashed.iter().copied().filter(|n| *n != first);
        std::iter::once(first).chain(others).collect::<Vec<_>>()
    };
    assert_eq!(order_of("cpu", &all, &[(last, run(1, true))]), moved(last));
    assert_eq!(order_of("cpu", &all, &[(last, run(2, true))]), hashed, "that is another task");
    let filling = (hashed[2], run(1, false));
    let ready = (last, run(1, true));
    assert_eq!(order_of("cpu", &all, &[filling, ready])[..2], [last, hashed[2]]);
    let starting: Vec<_> = all.iter().map(|(n, _)| (*n, *n != hashed[0])).collect();
    assert_eq!(order_of("cpu", &starting, &[]).last(), Some(&hashed[0]));
}

#[test]
fn handlers_of_a_script_are_known_only_where_the_task_runs() {
    let all: Vec<_> = (0..3).map(|n| (n, true)).collect();
    assert!(order_of("main:t:alert2", &all, &[]).is_empty());
    assert_eq!(order_of("main:t:alert2", &all, &[(1, run(1, true))]), [1]);
    let replaced = order_of("main:t:alert2", &all, &[(0, run(2, true)), (1, run(1, true))]);
    assert_eq!(replaced, [1, 0], "for events raised before the task was replaced");
    let everywhere: Vec<_> = (0..3).map(|n| (n, run(2, true))).collect();
    let hashed = order_of("main:t:alert2", &all, &[0, 1, 2].map(|n| (n, run(1, true))));
    assert_eq!(order_of("main:t:alert2", &all, &everywhere), hashed, "they still take turns");
}

#[test]
fn only_a_member_that_was_ahead_of_a_stopped_task_goes_on_without_its_progress() {
    let until = Duration::from_secs(1);
    let event = Event { version: 1, ..event("cpu", "a", 1) };
    let hashed = order("cpu", [member_id(0), member_id(1)]);
    for (place, is_ready, task, was_worker, waits) in [
        (0, true, run(1, true), false, false),
        (1, true, run(1, true), false, true),
        (0, false, run(1, true), false, true),
        (0, true, run(2, true), false, true),
        (0, true, run(1, false), false, true),
        (0, true, run(1, true), true, true),
    ] {
        let me = hashed[place];
        let peer = hashed[1 - place];
        let id = &event.body.data.task;
        let mut order = DeliveryOrder::new(me, true, Now::default());
        order.members.insert(me, is_ready);
        order.put_task(me, id, task);
        order.await_progress(id, AwaitedProgress { peer, until, was_worker });
        let case = (place, is_ready, task, was_worker);
        assert_eq!(order.may_send_from(&event) == until, waits, "{case:?}");
    }
}

#[test]
fn a_replay_is_delivered_by_this_member_only() {
    let mut order = DeliveryOrder::new(member_id(0), true, Now::default());
    order.members.insert(member_id(1), true);
    let mut event = event("cpu", "a", 1);
    Arc::make_mut(&mut event.body).source = alert::Source::for_node(Some("r1"), "t", "alert2");
    assert_eq!(order.order(&event), [member_id(0)]);
    assert_eq!(order.audience(&event), [member_id(0)]);
}
