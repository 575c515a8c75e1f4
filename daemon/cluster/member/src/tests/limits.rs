//! Limits on everything that grows with the activity of other members.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Event, HandlerSpec, Level};

use super::world::{World, event};
use crate::{Command, Input, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);

/// An event with a message of this size.
fn long(topic: &str, id: &str, bytes: usize) -> Event {
    let mut event = event(topic, id, 1);
    Arc::make_mut(&mut event.body).message = "x".repeat(bytes).into();
    event
}

#[test]
fn an_event_of_any_size_is_sent_once_and_known_to_all() {
    let mut world = World::cluster(3);
    world.put_handler(0, "cpu", "h", "post");
    world.run(SECOND);
    for n in 0..3 {
        let event = long("cpu", "a", 30 << 20);
        world.input(n, Input::Raise(event));
    }
    world.run(30 * SECOND);
    assert_eq!(world.copies().into_values().collect::<Vec<_>>(), [1]);
    for n in 0..3 {
        assert_eq!(world.member(n).pending_count(), 0);
        assert_eq!(world.member(n).counters().events.cut, 1);
        assert!(world.member(n).topics().event("cpu", "a").is_some());
    }
}

#[test]
fn states_that_no_call_could_carry_at_once_reach_everyone_in_pages() {
    let mut world = World::cluster(2);
    let raise = |world: &mut World, ids: std::ops::Range<usize>| {
        for id in ids {
            let event = long("large", &format!("id{id}"), 600_000);
            world.input(0, Input::Raise(event));
        }
    };
    let known = |world: &World| {
        let states = world.member(1).topics().events("large", Level::Ok);
        states.map_or(0, |states| states.len())
    };
    raise(&mut world, 0..40);
    world.run(5 * SECOND);
    assert_eq!(known(&world), 40, "pushed at once");
    world.kill(1);
    raise(&mut world, 40..80);
    world.start(1);
    world.run(20 * SECOND);
    assert_eq!(known(&world), 80, "learned by one sync");
}

#[test]
fn many_tasks_that_start_together_are_pushed_in_few_calls() {
    let mut world = World::cluster(2);
    let before = world.member(0).counters().calls_out;
    for n in 0..500 {
        let task = TaskStarted {
            default_ids: Vec::new(),
            id: format!("t{n}").into(),
            inline: BTreeMap::new(),
            version: 1,
            progress: rpc::TaskProgress::READY,
        };
        world.input(0, Input::TaskStarted(task));
        world.run(SECOND / 500);
    }
    world.run(SECOND / 2);
    assert_eq!(world.member(1).tasks_view(0).total, 500);
    let calls = world.member(0).counters().calls_out - before;
    assert!(calls < 10, "{calls}");
}

#[test]
fn an_event_reaches_each_topic_once_however_many_paths_there_are() {
    let mut world = World::new(1);
    let topics: Vec<String> = (0..8).map(|n| format!("t{n}")).collect();
    for topic in &topics {
        let others: Vec<&String> = topics.iter().filter(|other| *other != topic).collect();
        let options = serde_json::json!({"topics": others});
        let spec =
            serde_json::json!({"topic": topic, "id": "p", "kind": "publish", "options": options});
        let spec = HandlerSpec::from_json(spec.to_string().as_bytes()).expect("a spec");
        let command = Command::PutHandler { spec: Arc::new(spec), create: true, file: None };
        world.command(0, command).expect("defined");
    }
    for at in 1..3 {
        world.raise(&[0], "t0", "a", at);
    }
    for topic in &topics {
        let collected = world.member(0).topics().topic(topic).map(|topic| topic.collected);
        assert_eq!(collected, Some(2), "{topic}");
    }
}
