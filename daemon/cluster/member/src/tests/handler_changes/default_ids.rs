//! Rules that keep the default ID have separate alerts, and an open incident keeps its key.

use alert::DefaultId;

use super::*;

const ID: &str = "cpu:nil";

fn rule(task: &str) -> Arc<DefaultId> {
    let measurement = Some("cpu".into());
    Arc::new(DefaultId { task: task.into(), node: None, measurement, tags: Some(Vec::new()) })
}

fn start(world: &mut World, task: &str) {
    for member in 0..world.nodes.len() {
        let progress = rpc::TaskProgress::READY;
        let default_ids = vec![rule(task)];
        let started =
            TaskStarted { id: task.into(), inline: [].into(), version: 1, progress, default_ids };
        world.input(member, Input::TaskStarted(started));
    }
    world.run(15 * SECOND);
}

fn raise_on(world: &mut World, member: usize, task: &str, level: Level) {
    let mut body = body(world, ID, level);
    body.source = Source::for_node(None, task, "alert2");
    body.data.task = task.into();
    body.default_id = Some(rule(task));
    let event = Event { version: 1, ..Event::new(TOPIC.into(), Arc::new(body)) };
    world.input(member, Input::Raise(event));
}

/// One point changes the levels of these rules, in another order on each member. Returns the
/// incidents that the pager hears of.
fn point(world: &mut World, levels: &[(&str, Level)]) -> String {
    for member in 0..world.nodes.len() {
        for (task, level) in levels.iter().cycle().skip(member).take(levels.len()) {
            raise_on(world, member, task, *level);
        }
    }
    world.run(MINUTE);
    let describe = |(event, _): (Arc<Event>, _)| {
        assert_eq!(&*event.body.id, ID);
        format!("{} {}", event.body.incident_key(), event.body.level)
    };
    let mut sent: Vec<_> = world.attempts.drain(..).map(describe).collect();
    sent.sort();
    sent.join(", ")
}

#[test]
fn rules_that_fire_together_have_separate_incidents() {
    for handler in ["pager a", "pager a notify"] {
        let mut world = firing(3, handler, Level::Ok);
        start(&mut world, "space");
        start(&mut world, "inodes");
        let both = point(&mut world, &[("space", Critical), ("inodes", Critical)]);
        assert_eq!(both, "cpu:nil@inodes CRITICAL, cpu:nil@space CRITICAL", "{handler}");
        assert_eq!(point(&mut world, &[("inodes", Level::Ok)]), "cpu:nil@inodes OK", "{handler}");
        assert_eq!(point(&mut world, &[("space", Level::Ok)]), "cpu:nil@space OK", "{handler}");
        world.assert_agreement();
    }
}

#[test]
fn an_incident_from_before_the_second_rule_is_resolved_under_its_id_after_a_restart() {
    for (members, handler) in [(1, "pager a"), (3, "pager a"), (1, "pager a notify")] {
        let mut world = firing(members, handler, Level::Ok);
        start(&mut world, "space");
        assert_eq!(point(&mut world, &[("space", Critical)]), "cpu:nil CRITICAL");
        start(&mut world, "inodes");
        assert_eq!(point(&mut world, &[("inodes", Warning)]), "cpu:nil@inodes WARNING");

        for member in 0..members {
            world.kill(member);
            world.start(member);
        }
        start(&mut world, "space");
        start(&mut world, "inodes");
        let ends = point(&mut world, &[("space", Level::Ok), ("inodes", Level::Ok)]);
        assert_eq!(ends, "cpu:nil OK, cpu:nil@inodes OK", "{handler}, {members} members");
        assert_eq!(point(&mut world, &[("space", Critical)]), "cpu:nil@space CRITICAL");
    }
}

#[test]
fn an_incident_that_two_rules_opened_under_one_key_stays_open_until_both_recover() {
    for (id, other, expect) in [
        ("cpu:nil", "pager a", ""),
        ("cpu:nil", "pager b", "cpu:nil OK to b"),
        ("shared", "pager a", "shared OK to a"),
    ] {
        let mut world = World::cluster(3);
        for member in 0..3 {
            start_script(&mut world, member, "space", 1, &["pager a"]);
            start_script(&mut world, member, "inodes", 1, &[other]);
        }
        world.run(15 * SECOND);
        raise_by(&mut world, "space", id, Critical);
        raise_by(&mut world, "inodes", id, Critical);
        sent(&mut world);
        raise_by(&mut world, "inodes", id, Level::Ok);
        assert_eq!(sent(&mut world), expect, "{id}, {other}");
        raise_by(&mut world, "space", id, Level::Ok);
        assert_eq!(sent(&mut world), format!("{id} OK to a"), "{id}, {other}");
    }
}

#[test]
fn a_late_recovery_under_a_former_key_does_not_end_the_alert_at_a_webhook() {
    for handler in ["post a", "post a notify"] {
        for outage in [1, 4, 7, 10] {
            let mut world = firing(1, handler, Level::Ok);
            start(&mut world, "space");
            point(&mut world, &[("space", Critical)]);
            world.outcome = Outcome::Failed { retryable: true, text: "HTTP 503".into() };
            point(&mut world, &[("space", Level::Ok)]);
            start(&mut world, "inodes");
            world.run(outage * MINUTE);
            raise_on(&mut world, 0, "space", Warning);
            world.outcome = Outcome::Delivered;
            world.run(10 * MINUTE);
            let last = requests(&mut world).pop().map(|(_, _, level)| level);
            assert_eq!(last, Some(Warning), "{handler}, {outage} min");
        }
    }
}
