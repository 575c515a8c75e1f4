//! A raised event is delivered, regardless of what happens to its task and its member.

use std::collections::BTreeSet;
use std::time::Duration;

use alert::{HandlerSpec, Level};
use notify::Outcome;
use rpc::{ClusterState, RegisterKey};

use super::world::{World, member_id};
use crate::{Command, Done, Input, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);
const TOPIC: &str = "main:t:alert2";

/// The task `t` with these handlers in its script.
fn started(handlers: &[&str]) -> Input {
    let spec = |id: &&str| {
        let options = serde_json::json!({"url": "http://receiver"});
        let spec =
            serde_json::json!({"id": id, "topic": TOPIC, "kind": "post", "options": options});
        HandlerSpec::from_json(spec.to_string().as_bytes()).expect("valid")
    };
    let inline = [(TOPIC.into(), handlers.iter().map(spec).collect())].into();
    Input::TaskStarted(TaskStarted {
        default_ids: Vec::new(),
        id: "t".into(),
        inline,
        version: 1,
        progress: rpc::TaskProgress::READY,
    })
}

fn stopped(deleted: bool) -> Input {
    Input::TaskStopped { id: "t".into(), deleted }
}

fn fails() -> Outcome {
    Outcome::Failed { retryable: true, text: "HTTP 503".into() }
}

/// A standalone member whose receiver refuses an event of the task.
fn waiting() -> World {
    let mut world = World::new(1);
    world.input(0, started(&["post0"]));
    world.outcome = fails();
    world.raise(&[0], TOPIC, "a", 1);
    world.run(SECOND);
    world
}

/// Checks that the event arrives once, and that nothing is pending afterwards.
fn assert_arrives(world: &mut World, within: Duration) {
    world.outcome = Outcome::Delivered;
    let before = world.sent.len();
    world.run(within);
    assert_eq!(world.sent.len(), before + 1, "attempts: {:?}", world.sent);
    let pending = world.nodes.iter().filter_map(|node| Some(node.member.as_ref()?.pending_count()));
    assert_eq!(pending.sum::<usize>(), 0);
}

#[test]
fn an_event_of_a_deleted_task_arrives_and_is_followed_by_its_end() {
    let mut world = waiting();
    world.input(0, stopped(true));
    world.outcome = Outcome::Delivered;
    let before = world.attempts.len();
    world.run(10 * SECOND);
    let levels = world.attempts[before..].iter().map(|(event, _)| event.body.level);
    assert_eq!(levels.collect::<Vec<_>>(), [Level::Critical, Level::Ok]);
    assert_eq!(world.member(0).pending_count(), 0);
}

#[test]
fn events_of_a_task_outlive_its_stop_and_its_change() {
    for inputs in [vec![stopped(false)], vec![stopped(false), started(&["tcp0"])]] {
        let mut world = waiting();
        for input in inputs {
            world.input(0, input);
        }
        assert_arrives(&mut world, 10 * SECOND);
        let name = alert::HandlerName { topic: TOPIC.into(), handler: "post0".into() };
        assert!(world.member(0).handler(&name).is_none(), "it has gone with its last event");
    }
}

#[test]
fn events_of_a_task_outlive_a_restart_and_a_crash_of_the_only_member() {
    for crash in [false, true] {
        let mut world = waiting();
        if !crash {
            world.input(0, stopped(false));
            world.input(0, Input::Stop);
            world.run_until(10 * SECOND, |world| world.nodes[0].stopped);
        }
        world.kill(0);
        world.start(0);
        world.run(3 * SECOND);
        world.input(0, started(&["post0"]));
        assert_arrives(&mut world, SECOND);
    }
}

#[test]
fn an_event_outlives_a_crash_right_after_an_edit_has_removed_its_handler() {
    let edited = || {
        let Input::TaskStarted(task) = started(&[]) else { unreachable!() };
        Input::TaskStarted(TaskStarted { version: 2, ..task })
    };
    let mut world = waiting();
    world.input(0, edited());
    world.run(SECOND);
    world.kill(0);
    world.outcome = Outcome::Delivered;
    world.attempts.clear();
    world.start(0);
    world.input(0, edited());
    world.run(10 * SECOND);
    assert_eq!(world.attempts.first().map(|(event, _)| event.body.level), Some(Level::Critical));
    assert_eq!(world.member(0).pending_count(), 0);
}

#[test]
fn another_member_delivers_what_a_stopped_one_could_not() {
    let mut world = World::cluster(2);
    world.outcome = fails();
    for n in [0, 1] {
        world.input(n, started(&["post0"]));
    }
    world.raise(&[0, 1], TOPIC, "a", 1);
    world.run(SECOND);
    let first = world.sent[0].0;
    world.input(first, stopped(false));
    world.input(first, Input::Stop);
    world.run_until(20 * SECOND, |world| world.nodes[first].stopped);
    world.kill(first);
    assert_arrives(&mut world, 60 * SECOND);
}

#[test]
fn a_removed_member_does_not_repeat_the_last_events_of_a_shared_task() {
    let mut world = World::cluster(2);
    world.command(0, Command::Share(vec![(RegisterKey::task("t"), Some("{}".into()))])).unwrap();
    for n in [0, 1] {
        world.input(n, started(&["post0"]));
    }
    world.run(5 * SECOND);
    world.begin(0, Command::RemoveMember { id: member_id(1) });
    world.run_until(SECOND, |world| world.member(1).state() == ClusterState::Uninitialized);
    world.raise(&[0, 1], TOPIC, "a", 1);
    world.run(30 * SECOND);
    assert_eq!(world.sent.len(), 1);
    // The daemon has kept the task, because it is also in the load directory.
    world.input(1, Input::SharedTasksStopped);
    world.raise(&[1], TOPIC, "a", 2);
    world.run(SECOND);
    assert_eq!(world.sent.len(), 2);
}

#[test]
fn a_removed_member_loses_no_event_of_a_local_task() {
    let mut world = World::cluster(2);
    // A shared task had the same id.
    for value in [Some("{}".into()), None] {
        world.command(0, Command::Share(vec![(RegisterKey::task("t"), value)])).unwrap();
    }
    for n in [0, 1] {
        world.input(n, started(&["post0"]));
    }
    world.run(5 * SECOND);
    world.latency = SECOND / 20;
    world.begin(0, Command::RemoveMember { id: member_id(1) });
    for at in 1..=200 {
        world.raise(&[1], TOPIC, &format!("e{at}"), at);
        world.run(SECOND / 100);
    }
    assert_eq!(world.member(1).state(), ClusterState::Uninitialized);
    world.run(30 * SECOND);
    assert_eq!(world.copies().len(), 200);
}

#[test]
fn joiner_goes_on_with_what_it_was_delivering() {
    for topic in ["cpu", "disk", "mem", "net"] {
        let mut world = World::new(2);
        world.put_handler(0, topic, "h", "post");
        world.put_handler(1, topic, "h", "post");
        world.outcome = fails();
        world.raise(&[1], topic, "a", 1);
        world.run(SECOND);
        let add = Command::AddMember { rpc_address: "m1:9091".into() };
        assert!(matches!(world.command(0, add), Ok(Done::Added(_))));
        world.run(SECOND);
        assert_arrives(&mut world, 120 * SECOND);
    }
}

#[test]
fn member_without_the_handler_of_a_script_does_not_end_its_events() {
    let mut world = World::cluster(3);
    world.outcome = fails();
    for n in [0, 1] {
        world.input(n, started(&["post0"]));
    }
    world.raise(&[0, 1], TOPIC, "a", 1);
    world.run(SECOND);
    for n in [0, 1] {
        world.input(n, stopped(true));
    }
    // Each had its turn several times.
    world.run(Duration::from_mins(5));
    let pending = |world: &World| (0..3).map(|n| world.member(n).pending_count()).max();
    assert_eq!(pending(&world), Some(1));
    world.outcome = Outcome::Delivered;
    world.run(Duration::from_mins(3));
    assert_eq!(pending(&world), Some(0));
    assert!(
        world.member(2).topics().topic(TOPIC).is_none(),
        "it lists no topic of a task it lacks"
    );
}

#[test]
fn handler_that_a_user_put_on_the_topic_of_a_script_outlives_the_task() {
    let mut world = World::new(1);
    world.input(0, started(&["post0"]));
    world.put_handler(0, TOPIC, "mine", "post");
    world.input(0, stopped(false));
    world.input(0, started(&["post0"]));
    world.raise(&[0], TOPIC, "a", 1);
    world.run(SECOND);
    let to: Vec<&str> = world.sent.iter().map(|(_, handler, ..)| &**handler).collect();
    assert_eq!(to, ["main:t:alert2/mine", "main:t:alert2/post0"]);
}

#[test]
fn an_event_from_before_the_join_is_passed_to_the_new_member() {
    let mut world = World::new(2);
    world.put_handler(0, "cpu", "h", "post");
    world.outcome = fails();
    world.raise(&[0], "cpu", "a", 1);
    world.run(SECOND);
    let add = Command::AddMember { rpc_address: "m1:9091".into() };
    assert!(matches!(world.command(0, add), Ok(Done::Added(_))));
    world.run(Duration::from_mins(3));
    assert!(world.sent.iter().any(|(by, ..)| *by == 1), "the other one may reach the receiver");
}

#[test]
fn an_event_raised_during_the_first_sync_survives_a_stop() {
    let mut world = World::cluster(2);
    world.put_handler(0, "cpu", "h", "post");
    world.kill(1);
    world.start(1);
    world.raise(&[1], "cpu", "a", 1);
    world.input(1, Input::Stop);
    world.run_until(20 * SECOND, |world| world.nodes[1].stopped);
    world.kill(1);
    world.start(1);
    world.run(60 * SECOND);
    assert_eq!(world.sent.len(), 1, "{:?}", world.sent);
}

#[test]
fn a_task_that_stops_while_its_member_is_sending_causes_no_duplicate() {
    // Busy members take long to respond, so the stop overtakes the report of the second event.
    for (stopping, latency) in [(0, 1), (1, 1), (0, 300), (1, 300)] {
        let mut world = World::cluster(2);
        world.put_handler(0, "cpu", "h", "post");
        for n in 0..2 {
            world.input(n, started(&[]));
        }
        world.run(5 * SECOND);
        world.latency = Duration::from_millis(latency);
        world.raise(&[0, 1], "cpu", "a", 1);
        world.run(SECOND / 20);
        world.raise(&[0, 1], "cpu", "b", 1);
        world.input(stopping, stopped(false));
        world.run(30 * SECOND);
        assert_eq!(world.sent.len(), 2, "{latency} ms: {:?}", world.sent);
    }
}

#[test]
fn a_task_that_stops_delays_only_the_alerts_that_its_member_would_have_sent() {
    let mut world = World::cluster(2);
    let topics = ["t0", "t1", "t2", "t3", "t4", "t5", "t6", "t7"];
    for topic in topics {
        world.put_handler(0, topic, "h", "post");
    }
    for n in 0..2 {
        world.input(n, started(&[]));
    }
    world.run(5 * SECOND);
    let raise_all = |world: &mut World, on: &[usize], id: &str| {
        world.sent.clear();
        for topic in topics {
            world.raise(on, topic, id, 1);
        }
        world.run(SECOND / 10);
    };
    let sent_by_0 = |world: &World| -> BTreeSet<String> {
        world.sent.iter().filter(|(by, ..)| *by == 0).map(|(_, to, ..)| to.clone()).collect()
    };
    raise_all(&mut world, &[0, 1], "a");
    let share = sent_by_0(&world);
    assert!((1..topics.len()).contains(&share.len()), "each comes first for some: {share:?}");

    world.input(1, stopped(false));
    world.run(SECOND / 10);
    raise_all(&mut world, &[0], "b");
    assert_eq!(sent_by_0(&world), share);
    world.run(SECOND);
    assert_eq!(sent_by_0(&world).len(), topics.len());
}

#[test]
fn the_first_member_waits_for_the_reports_of_a_later_one_that_was_sending() {
    let mut world = World::cluster(2);
    world.put_handler(0, "cpu", "h", "post");
    for n in 0..2 {
        world.input(n, started(&[]));
    }
    world.run(5 * SECOND);
    world.outcome = fails();
    world.raise(&[0, 1], "cpu", "a", 1);
    world.run(SECOND);
    let second = 1 - world.sent[0].0;
    world.run_until(20 * SECOND, |world| world.sent.iter().any(|(by, ..)| *by == second));
    world.input(second, stopped(false));
    world.run(SECOND / 10);
    world.input(second, Input::Stop);
    world.sent.clear();
    world.run(SECOND / 2);
    assert_eq!(world.sent, []);
    assert_arrives(&mut world, SECOND);
}

#[test]
fn a_member_that_has_just_started_a_task_does_not_repeat_the_last_alert_of_another() {
    let stops_the_task: fn(&mut World) = |world| world.input(0, stopped(false));
    let shuts_down: fn(&mut World) = |world| {
        world.input(0, Input::Stop);
        world.run_until(SECOND, |world| world.nodes[0].stopped);
        world.kill(0);
    };
    let is_removed: fn(&mut World) = |world| {
        world.command(1, Command::RemoveMember { id: member_id(0) }).unwrap();
    };
    let dies: fn(&mut World) = |world| world.kill(0);
    let copies = [stops_the_task, shuts_down, is_removed, dies].map(|then| {
        let mut world = World::cluster(2);
        world.input(0, started(&["post0"]));
        world.run(5 * SECOND);
        // The alert is delivered before its sender hears of the start.
        world.latency = SECOND / 100;
        world.input(1, started(&["post0"]));
        world.raise(&[0, 1], TOPIC, "a", 1);
        world.run(SECOND / 20);
        assert_eq!(world.sent.len(), 1);
        then(&mut world);
        world.run(30 * SECOND);
        world.sent.len()
    });
    assert_eq!(copies, [1; 4]);
}
