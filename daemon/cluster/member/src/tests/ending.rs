//! Alerts follow an edit of their task, and end once if nothing can raise them any more.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Event, HandlerSpec, Level, Source};
use model::{Str, Time};
use notify::Outcome;

use super::world::World;
use crate::{AlertTopics, Input, OutOfReach, TaskEdit, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);

/// An alert node of the task `t`: its number, then `i` if it has an inline handler, then its named
/// topic.
fn node(text: &str) -> AlertTopics {
    let (number, rest) = text.split_at(1);
    let named = rest.trim_start_matches('i').trim();
    AlertTopics {
        source: Source::for_node(None, "t", &format!("alert{number}")),
        is_anonymous: rest.starts_with('i'),
        named: (!named.is_empty()).then(|| named.into()),
        category: Str::default(),
        inhibits: Arc::default(),
    }
}

/// The handlers of all nodes have the same id, and the same destination. They differ in their user.
fn inline(nodes: &[&str], version: u64) -> BTreeMap<Str, Vec<HandlerSpec>> {
    let handler = |AlertTopics { source, .. }| {
        let options = serde_json::json!({"url": format!("http://v{version}-{}@r", source.node())});
        let spec = serde_json::json!({"id": "post0", "topic": source.name(), "kind": "post", "options": options});
        (
            source.name().clone(),
            vec![HandlerSpec::from_json(spec.to_string().as_bytes()).expect("valid")],
        )
    };
    nodes.iter().map(|text| node(text)).filter(|topics| topics.is_anonymous).map(handler).collect()
}

fn start(world: &mut World, n: usize, nodes: &[&str], version: u64) {
    let inline = inline(nodes, version);
    let progress = rpc::TaskProgress::READY;
    world.input(
        n,
        Input::TaskStarted(TaskStarted {
            default_ids: Vec::new(),
            id: "t".into(),
            inline,
            version,
            progress,
        }),
    );
}

/// Raises an event of a node on all members that are up.
fn raise(world: &mut World, node_name: &str, version: u64, body: Body) {
    let AlertTopics { source, is_anonymous, named, .. } = node(node_name);
    let topics: Vec<Str> =
        is_anonymous.then(|| source.name().clone()).into_iter().chain(named).collect();
    let body = Arc::new(Body { source, ..body });
    for n in 0..world.nodes.len() {
        for topic in &topics {
            let event = Event { version, ..Event::new(topic.clone(), Arc::clone(&body)) };
            world.input(n, Input::Raise(event));
        }
    }
}

/// Version 1 of the task runs, and each node has a firing alert: `a`, `b` and so on.
fn firing(members: usize, nodes: &[&str]) -> World {
    let mut world = World::cluster(members);
    for topic in ["x", "out"] {
        world.put_handler(0, topic, "post", "post");
    }
    (0..members).for_each(|n| start(&mut world, n, nodes, 1));
    world.run(2 * SECOND);
    for (node_name, id) in nodes.iter().zip(["a", "b"]) {
        raise(&mut world, node_name, 1, Body::sample(id, Time(10)));
    }
    world.run(SECOND);
    world.attempts.clear();
    world
}

/// Old nodes and their successors; an empty one is none.
type Nodes<'a> = &'a [(&'a str, &'a str)];

fn edit(world: &mut World, n: usize, nodes: Nodes) {
    let (old, mut new): (Vec<_>, Vec<_>) = nodes.iter().copied().unzip();
    new.retain(|text| !text.is_empty());
    let pair = |(old, new): &(&str, &str)| (node(old), (!new.is_empty()).then(|| node(new)));
    let inline = inline(&old, 1);
    let alerts = nodes.iter().map(pair).collect();
    world.input(n, Input::TaskStopped { id: "t".into(), deleted: false });
    let out_of_reach = OutOfReach::new(|_, _| false);
    world.input(
        n,
        Input::TaskEdited(TaskEdit { id: "t".into(), version: 2, inline, alerts, out_of_reach }),
    );
    start(world, n, &new, 2);
}

/// Topic, id, level and host of each attempt.
fn sent(world: &World) -> String {
    let line = |(event, handler): &(Arc<Event>, Arc<notify::Handler>)| {
        let url = handler.spec().options["url"].as_str().expect("a URL").replace("http://", "");
        let url = url.trim_end_matches("@r");
        format!("{} {} {} {url}", event.topic, event.body.id, event.body.level)
    };
    sorted(world.attempts.iter().map(line))
}

/// Topic, id and node of each firing alert.
fn still_firing(world: &World, n: usize) -> String {
    let topics = world.member(n).topics();
    let alerts = topics.firing_alerts();
    sorted(
        alerts.map(|alert| format!("{} {} {}", alert.topic, alert.id, alert.origin.source.node())),
    )
}

fn sorted(lines: impl Iterator<Item = String>) -> String {
    let mut lines: Vec<_> = lines.map(|line| line.replace("main:t:", "")).collect();
    lines.sort();
    lines.join(", ")
}

/// The edit, what is sent, and what is firing afterwards.
const EDITS: &[(Nodes, &str, &str)] = &[
    (&[("2i x", "2i x")], "", "alert2 a alert2, x a alert2"),
    (&[("2i x", "")], "alert2 a OK v1-alert2, x a OK receiver", ""),
    (&[("2i x", "3i x")], "", "alert3 a alert3, x a alert3"),
    (&[("2i x", "2i y")], "x a OK receiver", "alert2 a alert2"),
    (&[("2i x", "2 x")], "", "x a alert2"),
    (&[("2i", "3i"), ("3i", "2i")], "", "alert2 b alert2, alert3 a alert3"),
    (&[("2 x", "3 x"), ("3 x", "4 x")], "", "x a alert3, x b alert4"),
    (&[("2i", "3i"), ("3i", "")], "alert3 b OK v1-alert3", "alert3 a alert3"),
];

#[test]
fn alerts_follow_an_edit_whenever_each_member_learns_of_it() {
    for (nodes, wanted_sent, wanted_firing) in EDITS {
        for (members, apart) in [(1, 0), (3, 0), (3, 100), (3, 700), (3, 20_000)] {
            let old: Vec<_> = nodes.iter().map(|(old, _)| *old).collect();
            let mut world = firing(members, &old);
            for n in 0..members {
                edit(&mut world, n, nodes);
                world.run(Duration::from_millis(apart));
            }
            world.run(40 * SECOND);
            let case = format!("{nodes:?} on {members} members, {apart} ms apart");
            assert_eq!(sent(&world), *wanted_sent, "{case}");
            for n in 0..members {
                assert_eq!(still_firing(&world, n), *wanted_firing, "{case}");
            }
        }
    }
}

#[test]
fn a_recovery_that_only_one_member_raised_before_an_edit_stands() {
    let edits: [(Nodes, &str); 4] = [
        (&[("2i", "2i")], ""),
        (&[("2i", "3i")], ""),
        (&[("2i", "3i"), ("3i", "4i")], "alert4 b alert4"),
        (&[("2i", "3i"), ("3i", "2i")], "alert2 b alert2"),
    ];
    for (nodes, wanted_firing) in edits {
        for recovering in 0..3 {
            let old: Vec<_> = nodes.iter().map(|(old, _)| *old).collect();
            let mut world = firing(3, &old);
            let source = node("2i").source;
            let topic = source.name().clone();
            let body = Body { source, level: Level::Ok, ..Body::sample("a", Time(11)) };
            let event = Event { version: 1, ..Event::new(topic, Arc::new(body)) };
            world.input(recovering, Input::Raise(event));
            (0..3).for_each(|n| edit(&mut world, n, nodes));
            // Each member syncs within `full-sync-interval`.
            world.run(Duration::from_mins(6));
            for n in 0..3 {
                let case = format!("{nodes:?} on member {n}, recovered on {recovering}");
                assert_eq!(still_firing(&world, n), wanted_firing, "{case}");
            }
        }
    }
}

#[test]
fn a_member_that_was_down_sends_nothing_again() {
    for (nodes, wanted_sent, wanted_firing) in EDITS {
        for synced_for in [0, 10] {
            let old: Vec<_> = nodes.iter().map(|(old, _)| *old).collect();
            let mut world = firing(3, &old);
            world.kill(2);
            (0..2).for_each(|n| edit(&mut world, n, nodes));
            world.run(40 * SECOND);
            world.start(2);
            world.run(synced_for * SECOND);
            edit(&mut world, 2, nodes);
            world.run(40 * SECOND);
            assert_eq!(sent(&world), *wanted_sent, "{nodes:?} {synced_for}");
            for n in 0..3 {
                assert_eq!(still_firing(&world, n), *wanted_firing, "{nodes:?} {synced_for}");
            }
        }
    }
}

#[test]
fn an_alert_that_a_change_has_ended_fires_again_with_an_old_timestamp() {
    for (members, is_deleted, at) in [(1, false, 10), (3, false, 10), (3, false, 5), (3, true, 10)]
    {
        let mut world = firing(members, &["2i x"]);
        let version = if is_deleted { 1 } else { 2 };
        for n in 0..members {
            if is_deleted {
                let topics = [node("2i").source.name().clone(), "x".into()];
                let alerts = topics.map(|topic| (topic, "a".into(), None)).into();
                let reason = crate::Ending::task_change("t", "was deleted");
                let ending = crate::Ending { alerts, inline: inline(&["2i"], 1), reason };
                world.input(n, Input::EndAlerts(ending));
                world.input(n, Input::TaskStopped { id: "t".into(), deleted: true });
            } else {
                edit(&mut world, n, &[("2i x", "")]);
            }
        }
        world.run(5 * SECOND);
        (0..members).for_each(|n| start(&mut world, n, &["2i x"], version));
        world.run(5 * SECOND);
        world.attempts.clear();

        let case = format!("{members} members, deleted: {is_deleted}, at {at}");
        assert_eq!(world.member(0).last_position("x", "a", None), None, "{case}");
        raise(&mut world, "2i x", version, Body::sample("a", Time(at)));
        world.run(40 * SECOND);
        let expect = format!("alert2 a CRITICAL v{version}-alert2, x a CRITICAL receiver");
        assert_eq!(sent(&world), expect, "{case}");
        assert_eq!(still_firing(&world, 0), "alert2 a alert2, x a alert2", "{case}");
    }
}

#[test]
fn a_level_that_a_node_restores_is_sent_to_handlers_that_were_told_of_its_end() {
    let mut world = firing(3, &["2i x"]);
    let anonymous = node("2i").source.name().clone();
    let state = world.member(0).topics().state_of_rule("x", "a", None).expect("it fires");
    for n in 0..3 {
        let alerts = [(anonymous.clone(), "a".into(), None)].into();
        let reason = crate::Ending::task_change("t", "was deleted");
        let ending = crate::Ending { alerts, inline: inline(&["2i"], 1), reason };
        world.input(n, Input::EndAlerts(ending));
    }
    world.run(5 * SECOND);
    world.attempts.clear();

    for n in 0..3 {
        let (topic, state) = (anonymous.clone(), state.clone());
        world.input(n, Input::RestoreState { topic, id: "a".into(), state });
    }
    world.run(40 * SECOND);
    assert_eq!(sent(&world), "alert2 a CRITICAL v1-alert2");
}

#[test]
fn the_next_event_of_an_alert_counts_after_it_has_moved_or_ended() {
    for successor in ["3i x", ""] {
        let mut world = firing(3, &["2i x"]);
        for n in 0..3 {
            edit(&mut world, n, &[("2i x", successor)]);
            start(&mut world, n, &["3i x"], 2);
        }
        world.run(5 * SECOND);
        world.attempts.clear();
        raise(&mut world, "3i x", 2, Body { level: Level::Warning, ..Body::sample("a", Time(11)) });
        world.run(5 * SECOND);
        assert_eq!(sent(&world), "alert3 a WARNING v2-alert3, x a WARNING receiver");
        let level = world.member(0).topics().level_of("x", "a").map(|(level, _)| level);
        assert_eq!(level, Some(Level::Warning));
    }
}

#[test]
fn a_recovery_gives_the_reason_and_outlives_a_restart() {
    let mut world = firing(1, &["2i"]);
    world.outcome = Outcome::Failed { retryable: true, text: "HTTP 503".into() };
    edit(&mut world, 0, &[("2i", "")]);
    world.run(SECOND);
    world.kill(0);
    world.attempts.clear();
    world.outcome = Outcome::Delivered;
    world.start(0);
    world.run(5 * SECOND);
    assert_eq!(sent(&world), "alert2 a OK v1-alert2");
    let body = &world.attempts[0].0.body;
    let message = "a has ended: the task t was changed and no longer raises this alert";
    assert_eq!((&*body.message, &*body.data.name), (message, "cpu"));
}

#[test]
fn a_node_without_recoveries_sends_none() {
    let mut world = firing(1, &["2i x"]);
    let mut body = Body::sample("a", Time(11));
    body.data.recoverable = false;
    raise(&mut world, "2i x", 1, body);
    world.run(SECOND);
    world.attempts.clear();
    edit(&mut world, 0, &[("2i x", "")]);
    world.run(SECOND);
    assert_eq!((sent(&world), still_firing(&world, 0)), (String::new(), String::new()));
}

#[test]
fn a_published_alert_ends_once_in_each_topic() {
    let mut world = firing(1, &["2 x"]);
    world.put_handler(0, "x", "publish", "publish");
    raise(&mut world, "2 x", 1, Body::sample("a", Time(11)));
    world.run(SECOND);
    world.attempts.clear();
    edit(&mut world, 0, &[("2 x", "")]);
    world.run(SECOND);
    assert_eq!(sent(&world), "out a OK receiver, x a OK receiver");
}

#[test]
fn an_alert_stops_inhibiting_when_an_edit_removes_the_call() {
    let mut world = World::new(1);
    start(&mut world, 0, &["2 x"], 1);
    let mut cause = Body::sample("a", Time(10));
    cause.data.inhibits = [alert::Inhibit { category: "c".into(), tags: Vec::new() }].into();
    raise(&mut world, "2 x", 1, cause);
    let symptom = alert::EventOrigin { category: "c".into(), ..Default::default() };
    let topics = world.member(0).topic_reader();
    assert!(topics.is_inhibited(symptom.participant(), |_| true));
    edit(&mut world, 0, &[("2 x", "2 x")]);
    assert!(!topics.is_inhibited(symptom.participant(), |_| true));
}
