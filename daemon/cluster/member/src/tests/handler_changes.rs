//! Receivers keep the right levels when alerts leave a handler's `match`, and when handlers are
//! edited or deleted.

mod default_ids;
mod outages;
mod published;
mod random;
mod shared_receivers;

use std::sync::Arc;
use std::time::Duration;

use alert::Level::{Critical, Info, Warning};
use alert::{Body, Event, HandlerSpec, Level, Source};
use model::Str;
use notify::Outcome;
use serde_json::json;

use super::world::World;
use crate::{AlertTopics, Command, Input, OutOfReach, TaskEdit, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_mins(1);
const TOPIC: &str = "cpu";

/// A handler is written as its kind, its destination and its other features, such as
/// `pager a notify level=CRITICAL`.
fn spec(topic: &str, id: &str, text: &str) -> HandlerSpec {
    let words: Vec<&str> = text.split(' ').collect();
    let (kind, options) = match words[..2] {
        ["pager", key] => ("pagerduty2", json!({"routing-key": key})),
        ["publish", topic] => ("publish", json!({"topics": [topic]})),
        ["exec", program] => ("exec", json!({"prog": program})),
        [_, host] => ("post", json!({"url": format!("http://{host}")})),
        _ => unreachable!(),
    };
    let mut spec = json!({"id": id, "topic": topic, "kind": kind, "options": options});
    for feature in &words[2..] {
        match *feature {
            "notify" => spec["notify"] = json!({}),
            "late" => spec["notify"] = json!({"after": "30s"}),
            "grouped" => spec["notify"] = json!({"group-by": [], "wait": 0, "interval": 0}),
            lambda if lambda.contains('(') => spec["match"] = json!(lambda),
            matcher => spec["match"] = json!([matcher]),
        }
    }
    HandlerSpec::from_json(spec.to_string().as_bytes()).expect("valid")
}

/// An empty text deletes the handler.
fn define(world: &mut World, member: usize, id: &str, text: &str) {
    let command = if text.is_empty() {
        Command::DeleteHandler { topic: TOPIC.into(), id: id.into() }
    } else {
        Command::PutHandler { spec: Arc::new(spec(TOPIC, id, text)), create: false, file: None }
    };
    world.command(member, command).expect("valid");
}

fn raise_in(world: &mut World, topic: &str, body: Body) {
    let body = Arc::new(body);
    for member in 0..world.nodes.len() {
        let event = Event { version: 1, ..Event::new(topic.into(), Arc::clone(&body)) };
        world.input(member, Input::Raise(event));
    }
    world.run(2 * SECOND);
}

fn body(world: &World, id: &str, level: Level) -> Body {
    Body { level, ..Body::sample(id, world.now().wall) }
}

fn raise(world: &mut World, id: &str, level: Level) {
    raise_in(world, TOPIC, body(world, id, level));
}

/// The destination, the ID and the level of each request since the last call.
fn requests(world: &mut World) -> Vec<(String, Str, Level)> {
    let describe = |(event, handler): (Arc<Event>, Arc<notify::Handler>)| {
        let address = handler.spec().options.values().next().and_then(|value| value.as_str());
        let address = address.expect("it has one option").replace("http://", "");
        (address, event.body.id.clone(), event.body.level)
    };
    world.attempts.drain(..).map(describe).collect()
}

/// The requests of the next minute and before, sorted by ID only.
fn sent(world: &mut World) -> String {
    world.run(MINUTE);
    let mut requests = requests(world);
    requests.sort_by(|a, b| a.1.cmp(&b.1));
    let lines = requests.iter().map(|(address, id, level)| format!("{id} {level} to {address}"));
    lines.collect::<Vec<_>>().join(", ")
}

/// The handler `h` has had its chance to send the alert `x` at this level.
fn firing(members: usize, handler: &str, level: Level) -> World {
    let mut world = World::cluster(members);
    define(&mut world, 0, "h", handler);
    world.run(15 * SECOND);
    raise(&mut world, "x", level);
    sent(&mut world);
    world
}

#[test]
fn a_pager_gets_the_end_of_each_incident_whatever_its_match_says() {
    let ok = Level::Ok;
    for (handler, levels, expect) in [
        ("pager a level=CRITICAL", &[Critical, ok][..], "CRITICAL OK"),
        ("pager a level=CRITICAL", &[Critical, Warning, Warning, ok], "CRITICAL OK"),
        ("pager a level=CRITICAL", &[Critical, Warning, Critical], "CRITICAL OK CRITICAL"),
        ("pager a level=CRITICAL", &[Warning, Info, ok], ""),
        ("pager a level=WARNING", &[Warning, Critical], "WARNING"),
        ("pager a level=WARNING", &[Warning, Critical, ok], "WARNING OK"),
        ("pager a level=~CRITICAL|OK", &[Critical, Warning], "CRITICAL"),
        ("pager a level=~CRITICAL|OK", &[Critical, Warning, ok], "CRITICAL OK"),
        ("pager a team=db", &[Critical, ok], ""),
        ("pager a changed()", &[Critical, Critical, ok], "CRITICAL OK"),
        ("pager a !changed()", &[Critical, Critical, ok], "CRITICAL OK"),
        ("pager a count()==2", &[Critical, Critical, Critical, ok], "CRITICAL OK"),
        ("post a level=CRITICAL", &[Critical, ok], "CRITICAL"),
    ] {
        for members in [1, 3] {
            let mut world = World::cluster(members);
            define(&mut world, 0, "h", handler);
            world.run(15 * SECOND);
            for level in levels {
                raise(&mut world, "x", *level);
            }
            world.run(MINUTE);
            let sent: Vec<_> = requests(&mut world).iter().map(|sent| sent.2.name()).collect();
            assert_eq!(sent.join(" "), expect, "{handler}, {levels:?}, {members} members");
        }
    }
}

#[test]
fn an_incident_stays_open_while_another_handler_has_it() {
    let mut world = firing(3, "pager a level=CRITICAL", Critical);
    define(&mut world, 0, "low", "pager a level=WARNING");
    raise(&mut world, "x", Warning);
    assert_eq!(sent(&mut world), "x WARNING to a");
}

#[test]
fn no_recoveries_also_applies_to_alerts_that_leave_a_handler() {
    let mut world = firing(1, "pager a level=CRITICAL", Level::Ok);
    for (id, level) in [("x", Critical), ("x", Warning), ("y", Critical)] {
        let mut body = body(&world, id, level);
        body.data.recoverable = false;
        raise_in(&mut world, TOPIC, body);
    }
    define(&mut world, 0, "h", "pager b level=CRITICAL");
    assert_eq!(sent(&mut world), "x CRITICAL to a, y CRITICAL to a, y CRITICAL to b");
}

#[test]
fn an_edit_moves_the_firing_alerts_and_their_ends_follow() {
    let moved = "x OK to a, x CRITICAL to b";
    for (old, new, at_edit, at_recovery) in [
        ("post a", "post b", moved, "x OK to b"),
        ("post a notify", "post b notify", moved, "x OK to b"),
        ("post a", "pager b notify", moved, "x OK to b"),
        ("pager a", "pager b", moved, "x OK to b"),
        ("post a grouped", "post b grouped", "cpu/h OK to a, cpu/h CRITICAL to b", "cpu/h OK to b"),
        ("post a level=CRITICAL", "post b level=CRITICAL", "x CRITICAL to b", ""),
        ("post a", "post b level=WARNING", "x OK to a", ""),
        ("exec a", "exec b", "", "x OK to b"),
        // New credentials.
        ("post u:old@a", "post u:new@a", "", "x OK to u:new@a"),
        ("post a?token=1 notify", "post a?token=2 notify", "", "x OK to a?token=2"),
        // Another match.
        ("pager a", "pager a level=CRITICAL", "", "x OK to a"),
        ("pager a", "pager a team=db", "x OK to a", ""),
        ("pager a team=db", "pager a", "x CRITICAL to a", "x OK to a"),
        ("post a", "post a team=db", "", ""),
        // With and without `notify`.
        ("pager a", "pager a notify", "", "x OK to a"),
        ("pager a", "pager a notify team=db", "x OK to a", ""),
        ("pager a notify", "pager a", "", "x OK to a"),
        ("pager a notify", "pager a team=db", "x OK to a", ""),
        ("pager a", "pager a grouped", "cpu/h CRITICAL to a, x OK to a", "cpu/h OK to a"),
        ("pager a grouped", "pager a", "cpu/h OK to a, x CRITICAL to a", "x OK to a"),
        // Deleted.
        ("pager a", "", "x OK to a", ""),
        ("pager a team=db", "", "", ""),
        ("post a notify", "", "x OK to a", ""),
        ("post a", "", "", ""),
    ] {
        for members in [1, 3] {
            let case = format!("{old} becomes {new}, {members} members");
            let mut world = firing(members, old, Critical);
            define(&mut world, members - 1, "h", new);
            assert_eq!(sent(&mut world), at_edit, "{case}");
            raise(&mut world, "x", Level::Ok);
            assert_eq!(sent(&mut world), at_recovery, "{case}");
            assert_eq!(world.member(0).pending_count(), 0, "{case}");
        }
    }
}

#[test]
fn the_old_receiver_is_not_told_of_a_recovery() {
    for (old, new) in [("post a", "post b"), ("post a notify", "post b notify"), ("pager a", "")] {
        let mut world = firing(1, old, Critical);
        define(&mut world, 0, "h", new);
        world.run(MINUTE);
        let message = &world.attempts[0].0.body.message;
        assert!(message.contains("still") && !message.contains("OK"), "{old}: {message}");
    }
}

#[test]
fn an_old_receiver_that_is_gone_gets_one_attempt_and_delays_nothing() {
    for (members, feature) in [(1, ""), (3, ""), (1, " notify"), (3, " notify")] {
        let mut world = firing(members, &format!("post a{feature}"), Critical);
        let mut is_first = true;
        world.respond = Some(Box::new(move |_, _, _| {
            if std::mem::take(&mut is_first) {
                Outcome::Failed { retryable: true, text: "no route".into() }
            } else {
                Outcome::Delivered
            }
        }));
        define(&mut world, 0, "h", &format!("post b{feature}"));
        // The alert waits for three seconds, in case the same change ends it.
        world.run(4 * SECOND);
        assert_eq!(world.attempts.len(), 2, "{members} members,{feature}");
        assert_eq!(sent(&mut world), "x OK to a, x CRITICAL to b", "{members} members,{feature}");
    }
}

#[test]
fn a_new_receiver_is_not_paged_for_an_alert_that_the_same_change_ends() {
    for (old, new, expect) in [
        ("pager a", "pager b", "x OK to a, x OK to b"),
        ("post a notify", "post b notify", "x OK to a"),
        ("post a grouped", "post b grouped", "cpu/h OK to a"),
        ("", "pager b", "x OK to b"),
        ("", "pager b notify", ""),
    ] {
        for members in [1, 3] {
            let mut world = firing(members, old, Critical);
            define(&mut world, 0, "h", new);
            world.run(SECOND);
            for member in 0..members {
                let alerts = [(TOPIC.into(), "x".into(), None)].into();
                let reason = crate::Ending::task_change("t", "was deleted");
                let ending = crate::Ending { alerts, inline: [].into(), reason };
                world.input(member, Input::EndAlerts(ending));
            }
            assert_eq!(sent(&mut world), expect, "{old} becomes {new}, {members} members");
        }
    }
}

#[test]
fn a_renamed_handler_keeps_the_events_that_its_failing_receiver_has_missed() {
    for (successor, expect) in
        [("post a", "x CRITICAL to a, x OK to a, y WARNING to a"), ("post b", ""), ("", "")]
    {
        for members in [1, 3] {
            let mut world = firing(members, "post a", Level::Ok);
            world.outcome = Outcome::Unavailable { text: "404".into() };
            raise(&mut world, "x", Critical);
            raise(&mut world, "x", Level::Ok);
            raise(&mut world, "y", Warning);
            define(&mut world, 0, "h", "");
            define(&mut world, 0, "renamed", successor);
            sent(&mut world);
            world.outcome = Outcome::Delivered;
            world.run(MINUTE);
            assert_eq!(sent(&mut world), expect, "{successor}, {members} members");
            assert_eq!(world.member(0).pending_count(), 0, "{successor}, {members} members");
        }
    }
}

#[test]
fn a_deleted_pager_resolves_its_incidents_when_it_is_back_within_a_day() {
    for handler in ["pager a", "pager a notify"] {
        for (hours, expect) in [(2, "x OK to a"), (25, "")] {
            let mut world = firing(1, handler, Critical);
            world.outcome = Outcome::Failed { retryable: true, text: "503".into() };
            define(&mut world, 0, "h", "");
            world.run(Duration::from_hours(hours));
            sent(&mut world);
            world.outcome = Outcome::Delivered;
            assert_eq!(sent(&mut world), expect, "{handler}, {hours} hours");
            assert_eq!(world.member(0).pending_count(), 0, "{handler}, {hours} hours");
        }
    }
}

fn raise_counted(world: &mut World, level: Level) {
    let count_interval = Some(model::Duration::from_secs(2));
    raise_in(world, TOPIC, Body { count_interval, ..body(world, "x", level) });
}

#[test]
fn a_counted_change_that_waits_during_a_move_reaches_the_new_receiver() {
    let mut world = firing(3, "post a", Warning);
    world.outcome = Outcome::Unavailable { text: "404".into() };
    raise_counted(&mut world, Critical);
    sent(&mut world);
    world.outcome = Outcome::Delivered;
    define(&mut world, 0, "h", "post b");
    assert_eq!(sent(&mut world), "x OK to a, x CRITICAL to b");
}

#[test]
fn a_counted_change_is_sent_again_after_a_recovery_that_the_handler_does_not_match() {
    let mut world = firing(3, "post a level=CRITICAL", Level::Ok);
    for level in [Critical, Level::Ok, Critical] {
        raise_counted(&mut world, level);
    }
    assert_eq!(sent(&mut world), "x CRITICAL to a, x CRITICAL to a");
}

#[test]
fn a_corrected_address_gets_the_waiting_alert_once() {
    for (members, feature) in [(1, ""), (3, ""), (1, " notify"), (3, " notify")] {
        let mut world = firing(members, &format!("post typo{feature}"), Level::Ok);
        world.outcome = Outcome::Unavailable { text: "404".into() };
        raise(&mut world, "x", Critical);
        sent(&mut world);
        world.outcome = Outcome::Delivered;
        define(&mut world, 0, "h", &format!("post b{feature}"));
        assert_eq!(sent(&mut world), "x CRITICAL to b", "{members} members,{feature}");
    }
}

#[test]
fn an_alert_that_is_on_its_way_to_the_old_receiver_also_reaches_the_new_one() {
    for feature in ["", " notify"] {
        let mut world = firing(1, &format!("post a{feature}"), Level::Ok);
        let event = Event::new(TOPIC.into(), Arc::new(body(&world, "x", Critical)));
        world.input(0, Input::Raise(event));
        world.run_until(SECOND, |world| !world.attempts.is_empty());
        define(&mut world, 0, "h", &format!("post b{feature}"));
        assert_eq!(sent(&mut world), "x CRITICAL to a, x OK to a, x CRITICAL to b", "{feature}");
    }
}

#[test]
fn a_handler_that_is_defined_again_or_renamed_resolves_nothing() {
    for (old, id, new, expect) in [
        ("pager a", "h", "pager a", "x CRITICAL to a"),
        ("pager a", "renamed", "pager a", "x CRITICAL to a"),
        ("pager a", "h", "pager b", "x OK to a, x CRITICAL to b"),
        ("post a notify", "h", "post a notify", ""),
        ("post a notify", "renamed", "post a notify", ""),
        ("pager a late", "renamed", "pager a late", ""),
        ("pager a", "renamed", "pager a late", ""),
        ("post a notify", "h", "post b notify", "x OK to a, x CRITICAL to b"),
        ("post a notify", "other", "post b notify", "x OK to a, x CRITICAL to b"),
        ("post a notify", "other", "post a grouped", "cpu/other CRITICAL to a, x OK to a"),
    ] {
        let mut world = firing(3, old, Critical);
        define(&mut world, 0, "h", "");
        world.run(SECOND);
        define(&mut world, 0, id, new);
        assert_eq!(sent(&mut world), expect, "{old}, then {id}: {new}");
    }
}

#[test]
fn an_incident_that_another_handler_takes_over_during_a_silence_gets_its_recovery() {
    for (new, recovers, expect) in [
        ("pager a", true, "x OK to a"),
        ("pager a notify", true, "x OK to a"),
        ("pager b", false, "x OK to a, x CRITICAL to b"),
    ] {
        for members in [1, 3] {
            let mut world = firing(members, "pager a", Critical);
            let silence = super::silences::silence("s", world.now + 2 * MINUTE);
            world.command(0, Command::Share(vec![silence])).expect("shared");
            define(&mut world, 0, "renamed", new);
            define(&mut world, 0, "h", "");
            world.run(15 * SECOND);
            if recovers {
                raise(&mut world, "x", Level::Ok);
            }
            world.run(2 * MINUTE);
            assert_eq!(sent(&mut world), expect, "{new}, {members} members");
        }
    }
}

#[test]
fn a_deleted_handler_resolves_an_old_incident_also_over_a_restart() {
    for (handler, age) in [("pager a", MINUTE), ("post a notify", Duration::from_hours(25))] {
        let mut world = firing(1, handler, Critical);
        world.run(age);
        define(&mut world, 0, "h", "");
        world.run(SECOND);
        world.kill(0);
        world.start(0);
        assert_eq!(sent(&mut world), "x OK to a", "{handler}");
    }
}

#[test]
fn a_member_that_was_down_during_an_edit_repeats_nothing() {
    for feature in ["", " notify"] {
        let mut world = firing(3, &format!("pager a{feature}"), Critical);
        world.kill(2);
        world.run(MINUTE);
        define(&mut world, 0, "h", &format!("pager b{feature}"));
        assert_eq!(sent(&mut world), "x OK to a, x CRITICAL to b");
        world.start(2);
        assert_eq!(sent(&mut world), "", "{feature}");
        world.assert_agreement();
    }
}

#[test]
fn a_member_that_returns_to_a_new_handler_sends_no_alert_that_has_ended_in_its_absence() {
    let mut world = firing(3, "", Critical);
    world.kill(0);
    let recovery = Arc::new(body(&world, "x", Level::Ok));
    for member in 1..3 {
        let event = Event { version: 1, ..Event::new(TOPIC.into(), Arc::clone(&recovery)) };
        world.input(member, Input::Raise(event));
    }
    world.run(MINUTE);
    define(&mut world, 1, "h", "pager a notify");
    world.run(MINUTE);
    world.start(0);
    assert_eq!(sent(&mut world), "");
}

#[test]
fn a_moved_alert_can_still_be_ended_by_hand() {
    let mut world = firing(3, "pager a", Critical);
    define(&mut world, 0, "h", "pager b");
    sent(&mut world);
    for member in 0..3 {
        let alerts = [(TOPIC.into(), "x".into(), None)].into();
        let ending = crate::Ending { alerts, inline: [].into(), reason: "ann ended it".into() };
        world.input(member, Input::EndAlerts(ending));
    }
    assert_eq!(sent(&mut world), "x OK to b");
}

#[test]
fn deleting_a_topic_resolves_its_incidents() {
    let mut world = firing(3, "pager a", Critical);
    world.command(1, Command::DeleteTopic { topic: TOPIC.into() }).expect("deleted");
    assert_eq!(sent(&mut world), "x OK to a");
}

/// Starts a version of a task whose alert node has these handlers.
fn start_script(world: &mut World, member: usize, task: &str, version: u64, handlers: &[&str]) {
    let progress = rpc::TaskProgress::READY;
    let started = TaskStarted {
        default_ids: Vec::new(),
        id: task.into(),
        inline: script(task, handlers),
        version,
        progress,
    };
    world.input(member, Input::TaskStarted(started));
}

fn script(task: &str, handlers: &[&str]) -> std::collections::BTreeMap<Str, Vec<HandlerSpec>> {
    let topic = Source::for_node(None, task, "alert2").name().clone();
    let specs = handlers.iter().enumerate().map(|(n, text)| spec(&topic, &format!("h{n}"), text));
    let specs: Vec<_> = specs.collect();
    (!specs.is_empty()).then_some((topic, specs)).into_iter().collect()
}

fn raise_by(world: &mut World, task: &str, id: &str, level: Level) {
    let mut body = body(world, id, level);
    body.source = Source::for_node(None, task, "alert2");
    body.data.task = task.into();
    raise_in(world, &body.source.name().clone(), body);
}

/// Replaces the task `t` on all members.
fn edit_script(world: &mut World, version: u64, old: &[&str], new: &[&str]) {
    let node = |handlers: &[&str]| AlertTopics {
        source: Source::for_node(None, "t", "alert2"),
        is_anonymous: !handlers.is_empty(),
        named: None,
        category: Str::default(),
        inhibits: Arc::default(),
    };
    for member in 0..world.nodes.len() {
        let edit = TaskEdit {
            id: "t".into(),
            version,
            inline: script("t", old),
            alerts: vec![(node(old), Some(node(new)))],
            out_of_reach: OutOfReach::new(|_, _| false),
        };
        world.input(member, Input::TaskStopped { id: "t".into(), deleted: false });
        world.input(member, Input::TaskEdited(edit));
        start_script(world, member, "t", version, new);
    }
}

#[test]
fn an_edit_of_a_script_moves_the_alerts_of_its_handlers() {
    for (old, new, expect) in [
        (&["pager a"][..], &["pager b"][..], "x OK to a, x CRITICAL to b"),
        (&["post a", "pager b"], &["pager b", "post a"], ""),
        (&["pager a", "post b"], &["post b"], "x OK to a"),
        (&["post a"], &["post a", "pager b"], "x CRITICAL to b"),
        (&["pager a", "post b"], &[], "x OK to a"),
    ] {
        for members in [1, 3] {
            let mut world = World::cluster(members);
            (0..members).for_each(|member| start_script(&mut world, member, "t", 1, old));
            world.run(15 * SECOND);
            raise_by(&mut world, "t", "x", Critical);
            sent(&mut world);

            edit_script(&mut world, 2, old, new);
            assert_eq!(sent(&mut world), expect, "{old:?} becomes {new:?}, {members} members");
        }
    }
}

#[test]
fn members_take_turns_with_the_backlog_of_an_edited_script() {
    let mut world = World::cluster(3);
    (0..3).for_each(|member| start_script(&mut world, member, "t", 1, &["post a"]));
    world.run(15 * SECOND);
    world.outcome = Outcome::Unavailable { text: "404".into() };
    for level in [Warning, Critical, Level::Ok] {
        raise_by(&mut world, "t", "x", level);
    }
    sent(&mut world);
    world.outcome = Outcome::Delivered;
    edit_script(&mut world, 2, &["post a"], &["post a"]);
    assert_eq!(sent(&mut world), "x WARNING to a, x CRITICAL to a, x OK to a");
}

#[test]
fn a_former_receiver_that_fails_does_not_delay_the_next_edit() {
    let mut world = World::cluster(1);
    start_script(&mut world, 0, "t", 1, &["post a"]);
    world.run(15 * SECOND);
    raise_by(&mut world, "t", "x", Warning);
    world.respond = Some(Box::new(|_, _, handler| match &handler.spec().options["url"] {
        url if url == "http://a" => Outcome::Failed { retryable: true, text: "503".into() },
        _ => Outcome::Delivered,
    }));
    raise_by(&mut world, "t", "x", Critical);
    world.run(10 * SECOND);
    for (version, old, new) in [(2, "a", "b"), (3, "b", "c")] {
        edit_script(&mut world, version, &[&format!("post {old}")], &[&format!("post {new}")]);
        world.run(5 * SECOND);
        assert!(requests(&mut world).contains(&(new.to_owned(), "x".into(), Critical)), "{new}");
    }
}

#[test]
fn an_end_that_waits_for_a_pager_is_kept_when_its_alert_ends_without_an_event() {
    let mut world = firing(1, "pager a level=CRITICAL", Critical);
    world.outcome = Outcome::Unavailable { text: "404".into() };
    raise(&mut world, "x", Warning);
    let quiet = Body { quiet: true, ..body(&world, "x", Level::Ok) };
    raise_in(&mut world, TOPIC, quiet);
    world.run(Duration::from_hours(2));
    sent(&mut world);
    world.outcome = Outcome::Delivered;
    assert_eq!(sent(&mut world), "x OK to a");
}
