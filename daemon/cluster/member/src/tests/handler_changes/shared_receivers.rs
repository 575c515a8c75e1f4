//! Several queues lead to one receiver, which returns from an outage.

use super::*;

fn fails() -> Outcome {
    Outcome::Failed { retryable: true, text: "HTTP 503".into() }
}

/// The last level that the receiver gets after its return.
fn last_level(world: &mut World) -> Option<Level> {
    world.attempts.clear();
    world.outcome = Outcome::Delivered;
    world.run(5 * MINUTE);
    requests(world).pop().map(|(_, _, level)| level)
}

#[test]
fn a_receiver_with_a_handler_for_each_level_ends_up_with_the_current_one() {
    for kind in ["pager", "post"] {
        for levels in
            [&[Warning, Critical][..], &[Critical, Warning], &[Critical, Warning, Critical]]
        {
            for outage in [10, 25, 40] {
                let mut world = firing(1, &format!("{kind} a level=CRITICAL"), Level::Ok);
                define(&mut world, 0, "w", &format!("{kind} a level=WARNING"));
                world.outcome = fails();
                for level in levels {
                    raise(&mut world, "x", *level);
                }
                world.run(outage * SECOND);
                let expect = levels.last().copied();
                assert_eq!(last_level(&mut world), expect, "{kind}, {levels:?}, {outage} s");
            }
        }
    }
}

#[test]
fn the_end_of_a_renamed_rule_does_not_resolve_the_alert_of_its_new_name() {
    let start = |world: &mut World, task: &str, kind: &str| {
        let topic = format!("main:{task}:alert2");
        let inline = [(topic.as_str().into(), vec![spec(&topic, "h", &format!("{kind} a"))])];
        let started = TaskStarted {
            id: task.into(),
            inline: inline.clone().into(),
            version: 1,
            progress: rpc::TaskProgress::READY,
            default_ids: Vec::new(),
        };
        world.input(0, Input::TaskStarted(started));
        let mut body = body(world, "x", Critical);
        body.source = Source::for_node(None, task, "alert2");
        body.data.task = task.into();
        raise_in(world, &topic, body);
        crate::Ending {
            alerts: [(topic.into(), "x".into(), None)].into(),
            inline: inline.into(),
            reason: crate::Ending::task_change(task, "was deleted"),
        }
    };
    for kind in ["pager", "post"] {
        for outage in [10, 25, 40] {
            let mut world = World::new(1);
            let ending = start(&mut world, "old", kind);
            world.outcome = fails();
            world.input(0, Input::TaskStopped { id: "old".into(), deleted: false });
            world.input(0, Input::EndAlerts(ending));
            world.input(0, Input::TaskStopped { id: "old".into(), deleted: true });
            start(&mut world, "new", kind);
            world.run(outage * SECOND);
            assert_eq!(last_level(&mut world), Some(Critical), "{kind}, {outage} s");
        }
    }
}

#[test]
fn an_alert_that_leaves_one_handler_with_notify_stays_open_for_another() {
    for (levels, expect) in [
        (&[Critical, Warning][..], Warning),
        (&[Critical, Warning, Level::Ok], Level::Ok),
        (&[Warning, Critical, Info], Level::Ok),
    ] {
        let mut world = firing(1, "post a notify level=CRITICAL", Level::Ok);
        define(&mut world, 0, "w", "post a notify level=WARNING");
        for level in levels {
            raise(&mut world, "x", *level);
            world.run(10 * MINUTE);
        }
        assert_eq!(requests(&mut world).pop().map(|sent| sent.2), Some(expect), "{levels:?}");
    }
}

#[test]
fn the_old_receiver_of_a_move_is_told_although_its_queue_is_parked() {
    let mut world = firing(1, "pager a", Critical);
    world.outcome = Outcome::Unavailable { text: "404".into() };
    raise(&mut world, "x", Level::Ok);
    sent(&mut world);
    world.outcome = Outcome::Delivered;
    define(&mut world, 0, "h", "pager b");
    assert_eq!(sent(&mut world), "x OK to a, x OK to b");
}

#[test]
fn the_old_receiver_of_a_move_is_told_although_an_event_awaits_its_retry() {
    let mut world = firing(1, "post a", Warning);
    world.outcome = fails();
    raise(&mut world, "x", Critical);
    world.run(20 * SECOND);
    world.attempts.clear();
    world.outcome = Outcome::Delivered;
    define(&mut world, 0, "h", "post b");
    assert_eq!(sent(&mut world), "x OK to a, x CRITICAL to b");
}

#[test]
fn an_expired_alert_that_a_returning_member_still_has_does_not_stay_open() {
    let mut world = firing(3, "post a", Level::Ok);
    world.outcome = Outcome::Unavailable { text: "404".into() };
    raise(&mut world, "x", Critical);
    world.run(MINUTE);
    world.kill(0);
    let recovery = Arc::new(body(&world, "x", Level::Ok));
    for member in 1..3 {
        let event = Event { version: 1, ..Event::new(TOPIC.into(), Arc::clone(&recovery)) };
        world.input(member, Input::Raise(event));
    }
    world.run(65 * MINUTE);
    world.start(0);
    assert_ne!(last_level(&mut world), Some(Critical));
}
