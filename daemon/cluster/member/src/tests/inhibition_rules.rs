//! An inhibition rule holds symptoms back from both kinds of handlers, and loses none of them.

use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Event, HandlerSpec, Level};
use rpc::RegisterKey;

use super::world::World;
use crate::{Command, Input};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_mins(1);
const ALL: [usize; 3] = [0, 1, 2];
const RULE: &str =
    r#"{"id": "r", "source": ["kind=down"], "target": ["kind=slow"], "equal": ["host"]}"#;

/// Runs a test for a handler without `notify`, and for one with it. Only symptoms are in its topic.
fn for_each_handler(test: fn(&mut World)) {
    for notify in ["", r#", "notify": {"wait": "10s"}"#] {
        let mut world = World::cluster(3);
        let json = format!(
            r#"{{"id": "h", "topic": "slow", "kind": "post", "options": {{"url": "http://r"}}{notify}}}"#
        );
        let spec = Arc::new(HandlerSpec::from_json(json.as_bytes()).expect("JSON"));
        world.command(1, Command::PutHandler { spec, create: true, file: None }).expect("valid");
        share(&mut world, Some(RULE));
        test(&mut world);
    }
}

fn share(world: &mut World, rule: Option<&str>) {
    let register = (RegisterKey::inhibition("r"), rule.map(Into::into));
    world.command(2, Command::Share(vec![register])).expect("shared");
    world.run(5 * SECOND);
}

/// The alert's topic is its kind.
fn raise(world: &mut World, kind: &str, host: &str, level: Level) {
    let mut body = Body { level, ..Body::sample(host, world.now().wall) };
    body.data.tags =
        [("kind".into(), kind.into()), ("host".into(), host.into())].into_iter().collect();
    for member in ALL {
        world.input(member, Input::Raise(Event::new(kind.into(), Arc::new(body.clone()))));
    }
    world.run(SECOND);
}

/// What is sent in the next ten minutes, or was sent since the last call.
fn sent(world: &mut World) -> Vec<String> {
    world.run(10 * MINUTE);
    let describe = |event: &Event| format!("{} {}", event.body.level, event.body.id);
    world.attempts.drain(..).map(|(event, _)| describe(&event)).collect()
}

#[test]
fn a_symptom_is_sent_once_if_it_outlasts_its_cause_also_after_a_restart() {
    for_each_handler(|world| {
        raise(world, "down", "a", Level::Critical);
        raise(world, "slow", "a", Level::Warning);
        raise(world, "slow", "a", Level::Critical);
        raise(world, "slow", "b", Level::Warning);
        assert_eq!(sent(world), ["WARNING b"]);

        for member in ALL {
            world.rewrite_journal(member);
            world.kill(member);
        }
        for member in ALL {
            world.start(member);
        }
        assert_eq!(sent(world), [""; 0]);
        raise(world, "down", "a", Level::Ok);
        assert_eq!(sent(world), ["CRITICAL a"]);
    });
}

#[test]
fn a_symptom_that_ends_before_or_just_after_its_cause_is_never_sent() {
    for_each_handler(|world| {
        for order in [["slow", "down"], ["down", "slow"]] {
            raise(world, "down", "a", Level::Critical);
            raise(world, "slow", "a", Level::Warning);
            world.run(MINUTE);
            for kind in order {
                raise(world, kind, "a", Level::Ok);
            }
            assert_eq!(sent(world), [""; 0], "{order:?}");
        }
        raise(world, "slow", "a", Level::Warning);
        assert_eq!(sent(world), ["WARNING a"]);
    });
}

#[test]
fn the_recovery_of_a_symptom_that_was_sent_is_not_inhibited() {
    for_each_handler(|world| {
        raise(world, "slow", "a", Level::Warning);
        assert_eq!(sent(world), ["WARNING a"]);
        raise(world, "down", "a", Level::Critical);
        raise(world, "slow", "a", Level::Critical);
        assert_eq!(sent(world), [""; 0]);
        raise(world, "slow", "a", Level::Ok);
        assert_eq!(sent(world), ["OK a"]);
    });
}

#[test]
fn a_change_of_the_rules_applies_to_the_alerts_that_are_firing() {
    for_each_handler(|world| {
        share(world, None);
        raise(world, "down", "a", Level::Critical);
        share(world, Some(RULE));
        raise(world, "slow", "a", Level::Warning);
        assert_eq!(sent(world), [""; 0]);
        share(world, Some(&RULE.replace("equal", "field-of-a-later-release")));
        assert_eq!(sent(world), ["WARNING a"]);
    });
}
