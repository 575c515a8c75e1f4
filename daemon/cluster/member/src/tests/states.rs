//! Topic states become equal on all members, regardless of what each has missed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::Level;

use super::world::{World, event};
use crate::{Command, Done, Input, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);

/// The states of a topic on each running member: id, time, level, message.
fn shown(world: &World, topic: &str) -> Vec<Vec<(String, i64, Level, String)>> {
    let running = world.nodes.iter().filter_map(|node| node.member.as_ref());
    let states = running.map(|member| member.topics().events(topic, Level::Ok).unwrap_or_default());
    let line = |(id, state): (model::Str, alert::EventState)| {
        (id.to_string(), state.time.0, state.level, state.message.to_string())
    };
    states.map(|states| states.into_iter().map(line).collect()).collect()
}

/// A task `t` whose alert node has this anonymous topic.
fn task(topic: &str) -> Input {
    let inline = BTreeMap::from([(topic.into(), Vec::new())]);
    Input::TaskStarted(TaskStarted {
        default_ids: Vec::new(),
        id: "t".into(),
        inline,
        version: 1,
        progress: rpc::TaskProgress::READY,
    })
}

fn raise(world: &mut World, on: &[usize], topic: &str, id: &str, (at, level): (i64, Level)) {
    let mut event = event(topic, id, at);
    let body = Arc::make_mut(&mut event.body);
    body.level = level;
    body.message = format!("{id} is {level}").into();
    for n in on {
        let event = event.clone();
        world.input(*n, Input::Raise(event));
    }
}

#[test]
fn restarted_member_shows_again_what_is_ok() {
    for handled in [true, false] {
        let mut world = World::cluster(3);
        if handled {
            world.put_handler(0, "cpu", "h", "post");
        }
        raise(&mut world, &[0, 1, 2], "cpu", "seen", (1, Level::Critical));
        raise(&mut world, &[0, 1, 2], "cpu", "seen", (2, Level::Ok));
        world.run(SECOND);
        world.kill(2);
        raise(&mut world, &[0, 1], "cpu", "missed", (3, Level::Critical));
        raise(&mut world, &[0, 1], "cpu", "missed", (4, Level::Ok));
        world.run(SECOND);
        world.start(2);
        world.run(20 * SECOND);
        let shown = shown(&world, "cpu");
        assert_eq!(shown[0].len(), 2);
        assert_eq!(shown[0], shown[1], "{handled}");
        assert_eq!(shown[0], shown[2], "{handled}");
        world.assert_agreement();
    }
}

#[test]
fn member_that_missed_an_alert_and_its_end_shows_it_after_a_sync() {
    let mut world = World::cluster(3);
    world.put_handler(0, "cpu", "h", "post");
    for state in [(1, Level::Critical), (2, Level::Ok)] {
        raise(&mut world, &[0, 1], "cpu", "a", state);
        world.run(Duration::from_millis(200));
    }
    world.run(60 * SECOND);
    let shown = shown(&world, "cpu");
    assert_eq!((shown[0].len(), &shown[0]), (1, &shown[2]));
    world.assert_agreement();
}

#[test]
fn joiner_learns_the_states_of_a_stopped_task_and_lists_its_topic_once_it_runs() {
    let topic = "main:t:alert2";
    let mut world = World::new(3);
    let add = |n: usize| Command::AddMember { rpc_address: format!("m{n}:9091").into() };
    assert!(matches!(world.command(0, add(1)), Ok(Done::Added(_))));
    world.input(0, task(topic));
    world.input(1, task(topic));
    raise(&mut world, &[0, 1], topic, "a", (1, Level::Critical));
    raise(&mut world, &[0, 1], topic, "b", (1, Level::Ok));
    world.run(SECOND);
    for n in [0, 1] {
        world.input(n, Input::TaskStopped { id: "t".into(), deleted: false });
    }
    assert!(matches!(world.command(0, add(2)), Ok(Done::Added(_))));
    world.run(30 * SECOND);
    world.assert_agreement();
    assert!((0..3).all(|n| world.member(n).topics().topic(topic).is_none()), "it is in no list");
    for n in 0..3 {
        world.input(n, task(topic));
    }
    let shown = shown(&world, topic);
    assert_eq!(shown[0], [("a".to_owned(), 1, Level::Critical, "a is CRITICAL".to_owned())]);
    assert_eq!(shown[0], shown[2]);
}

#[test]
fn states_go_with_their_task_wherever_it_is_deleted_first_and_if_it_was_stopped_before() {
    let topic = "main:t:alert2";
    let stopped = |deleted| Input::TaskStopped { id: "t".into(), deleted };
    for before in [false, true] {
        let mut world = World::cluster(2);
        for n in [0, 1] {
            world.input(n, task(topic));
        }
        raise(&mut world, &[0, 1], topic, "a", (1, Level::Critical));
        raise(&mut world, &[0, 1], topic, "b", (1, Level::Ok));
        world.run(SECOND);
        for n in [0, 1] {
            if before {
                world.input(n, stopped(false));
            }
            world.input(n, stopped(true));
            // The members sync between the two deletions.
            world.run(2 * Duration::from_mins(10));
        }
        world.assert_agreement();
        for n in [0, 1] {
            world.kill(n);
            world.start(n);
            world.input(n, task(topic));
        }
        world.run(20 * SECOND);
        assert_eq!(shown(&world, topic), [[], []], "{before}");
        assert_eq!(world.member(0).state_count(), 0);
    }
}

#[test]
fn topics_that_are_not_persisted_are_equal_after_restarts_and_stops() {
    let mut world = World::cluster_with(3, |config| config.persist_topics = false);
    let topic = "main:t:alert2";
    for n in 0..3 {
        world.input(n, task(topic));
    }
    for topic in ["cpu", topic] {
        raise(&mut world, &[0, 1, 2], topic, "a", (1, Level::Critical));
    }
    world.run(SECOND);
    world.input(0, Input::TaskStopped { id: "t".into(), deleted: false });
    world.kill(2);
    world.start(2);
    world.input(2, task(topic));
    world.run(30 * SECOND);
    let states = shown(&world, "cpu");
    assert_eq!((states[0].len(), &states[0]), (1, &states[2]));
    world.assert_agreement();
    for n in [1, 2] {
        world.input(n, Input::TaskStopped { id: "t".into(), deleted: false });
        world.run(30 * SECOND);
    }
    world.assert_agreement();
}

#[test]
fn rewritten_journal_brings_back_no_older_state_and_no_deleted_topic() {
    let mut world = World::new(1);
    world.put_handler(0, "cpu", "h", "post");
    world.put_handler(0, "gone", "h", "post");
    world.outcome = notify::Outcome::Failed { retryable: true, text: "HTTP 503".into() };
    raise(&mut world, &[0], "cpu", "a", (1, Level::Critical));
    raise(&mut world, &[0], "cpu", "a", (2, Level::Ok));
    raise(&mut world, &[0], "gone", "b", (1, Level::Critical));
    world.run(SECOND);
    assert!(world.command(0, Command::DeleteTopic { topic: "gone".into() }).is_ok());
    world.rewrite_journal(0);
    world.kill(0);
    world.start(0);
    world.run(SECOND);
    let topics = world.member(0).topics();
    for topic in ["cpu", "gone"] {
        let bad = topics.events(topic, Level::Info).unwrap_or_default();
        assert!(bad.is_empty(), "{topic}: {bad:?}");
    }
    assert_eq!(world.member(0).pending_count(), 3, "they are still to be delivered");
}

#[test]
fn two_that_know_different_ends_of_an_alert_agree_on_the_later_one() {
    let mut world = World::cluster(2);
    raise(&mut world, &[0, 1], "cpu", "a", (1, Level::Ok));
    world.run(SECOND);
    world.cut.extend([(0, 1), (1, 0)]);
    world.run(20 * SECOND);
    raise(&mut world, &[1], "cpu", "a", (2, Level::Critical));
    raise(&mut world, &[1], "cpu", "a", (3, Level::Ok));
    world.run(SECOND);
    // The restart loses the texts of its OK states.
    world.kill(1);
    world.start(1);
    world.run(20 * SECOND);
    world.cut.clear();
    world.run(60 * SECOND);
    world.assert_agreement();
    let time = |n: usize| world.member(n).topics().event("cpu", "a").map(|state| state.time.0);
    assert_eq!(time(0), Some(3));
}

#[test]
fn an_event_of_a_task_that_is_warming_up_is_neither_stored_nor_published() {
    let mut world = World::cluster(3);
    world.put_handler(0, "cpu", "h", "post");
    world.put_handler(0, "cpu", "p", "publish");
    world.put_handler(0, "out", "h", "post");
    for n in 0..3 {
        let task = TaskStarted {
            default_ids: Vec::new(),
            id: "t".into(),
            inline: BTreeMap::new(),
            version: 1,
            progress: rpc::TaskProgress { is_warm: n != 2, ..rpc::TaskProgress::READY },
        };
        world.input(n, Input::TaskStarted(task));
    }
    world.run(SECOND);
    let partial = |at| event("cpu", "a", at);
    world.input(2, Input::Raise(partial(1)));
    world.run(30 * SECOND);
    assert!(world.sent.is_empty(), "{:?}", world.sent);
    assert_eq!(shown(&world, "cpu"), [[], [], []]);
    // The others raise this event, too.
    world.input(2, Input::Raise(partial(2)));
    world.raise(&[0, 1], "cpu", "a", 2);
    world.run(30 * SECOND);
    assert_eq!(world.copies().into_values().collect::<Vec<_>>(), [1, 1]);
    let states = shown(&world, "cpu");
    assert!(states.iter().all(|state| state.len() == 1), "{states:?}");
}

#[test]
fn a_recovery_that_a_member_hears_of_first_arrives_and_its_alert_outlives_a_restart() {
    let mut world = World::cluster(2);
    world.put_handler(0, "cpu", "h", "post");
    let task = || TaskStarted {
        default_ids: Vec::new(),
        id: "t".into(),
        inline: BTreeMap::new(),
        version: 1,
        progress: rpc::TaskProgress::READY,
    };
    for n in [0, 1] {
        world.input(n, Input::TaskStarted(task()));
    }
    world.run(SECOND);
    for (at, level) in [(1, Level::Critical), (2, Level::Ok), (3, Level::Critical)] {
        let mut event = event("cpu", "a", at);
        Arc::make_mut(&mut event.body).level = level;
        for n in [0, 1] {
            // The second member is behind, and hears of the event before raising it.
            let event = event.clone();
            world.input(n, Input::Raise(event));
            world.run(Duration::from_millis(5));
        }
        world.run(30 * SECOND);
    }
    assert_eq!(world.copies().into_values().collect::<Vec<_>>(), [1, 1, 1]);
    for n in [0, 1] {
        world.kill(n);
    }
    for n in [0, 1] {
        world.start(n);
    }
    world.run(SECOND);
    let states = shown(&world, "cpu");
    assert_eq!(states[0].first().map(|state| state.2), Some(Level::Critical));
    assert_eq!(states[0], states[1]);
}
