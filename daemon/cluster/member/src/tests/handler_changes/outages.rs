//! Handlers and rules change while a receiver is unavailable.

use super::*;

fn refuse(world: &mut World) {
    world.outcome = Outcome::Unavailable { text: "404".into() };
}

/// Ends the outage right after a probe, so that the next one is most of a minute away.
fn accept_after_probe(world: &mut World) {
    requests(world);
    let end = world.now + MINUTE;
    while world.attempts.is_empty() && world.now < end {
        world.run(SECOND);
    }
    requests(world);
    world.outcome = Outcome::Delivered;
}

#[test]
fn a_handler_that_gains_notify_after_an_edit_of_the_rule_still_ends_the_incident() {
    for kind in ["pager", "post"] {
        let mut world = firing(1, &format!("{kind} a"), Critical);
        let node = || AlertTopics {
            source: body(&world, "x", Critical).source,
            is_anonymous: false,
            named: Some(TOPIC.into()),
            category: Str::default(),
            inhibits: Arc::default(),
        };
        let edit = TaskEdit {
            id: body(&world, "x", Critical).data.task,
            version: 2,
            inline: script("t", &[]),
            alerts: vec![(node(), Some(node()))],
            out_of_reach: OutOfReach::new(|_, _| false),
        };
        world.input(0, Input::TaskEdited(edit));
        refuse(&mut world);
        define(&mut world, 0, "h", &format!("{kind} a notify"));
        raise(&mut world, "x", Level::Ok);
        world.run(Duration::from_hours(2));
        accept_after_probe(&mut world);
        assert_eq!(sent(&mut world), "x OK to a", "{kind}");
    }
}

#[test]
fn a_handler_that_loses_notify_still_ends_an_incident_that_may_be_open() {
    let mut world = firing(1, "post a notify", Level::Ok);
    world.outcome = Outcome::Unanswered { text: "timeout".into() };
    raise(&mut world, "x", Critical);
    refuse(&mut world);
    world.run(MINUTE);
    define(&mut world, 0, "h", "post a");
    raise(&mut world, "x", Level::Ok);
    world.run(Duration::from_hours(2));
    accept_after_probe(&mut world);
    assert_eq!(sent(&mut world), "x OK to a");
}

#[test]
fn a_move_ends_an_alert_whose_recovery_has_waited_since_before_notify() {
    let mut world = firing(1, "post a", Critical);
    refuse(&mut world);
    raise(&mut world, "x", Level::Ok);
    define(&mut world, 0, "h", "post a notify");
    accept_after_probe(&mut world);
    define(&mut world, 0, "h", "post b notify");
    assert_eq!(sent(&mut world), "x OK to a, x OK to b");
}

#[test]
fn a_farewell_that_is_no_longer_owed_is_still_tried() {
    let mut world = firing(1, "post a grouped", Critical);
    refuse(&mut world);
    define(&mut world, 0, "renamed", "post a grouped");
    define(&mut world, 0, "h", "");
    world.run(5 * MINUTE);
    accept_after_probe(&mut world);
    define(&mut world, 0, "renamed", "post b grouped");
    assert!(sent(&mut world).contains("cpu/h OK to a"));
}

#[test]
fn a_member_that_has_lost_the_handler_of_a_script_leaves_its_events_to_the_others() {
    for restarted in 0..3 {
        let mut world = World::cluster(3);
        (0..3).for_each(|member| start_script(&mut world, member, "t", 1, &["pager a"]));
        world.run(15 * SECOND);
        refuse(&mut world);
        raise_by(&mut world, "t", "x", Critical);
        world.kill(restarted);
        let others = (0..3).filter(|member| *member != restarted);
        for member in others {
            world.input(member, Input::TaskStopped { id: "t".into(), deleted: false });
            start_script(&mut world, member, "t", 2, &[]);
        }
        world.run(MINUTE);
        world.start(restarted);
        start_script(&mut world, restarted, "t", 2, &[]);
        world.run(5 * MINUTE);
        requests(&mut world);
        world.outcome = Outcome::Delivered;
        world.run(MINUTE);
        assert_eq!(sent(&mut world), "x CRITICAL to a", "member {restarted}");
    }
}
