//! No level stays wrong, in a topic or at a receiver.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use alert::Level::{self, Critical, Ok, Warning};
use alert::{Correction, DefaultId, Event, Source};
use rpc::TaskProgress;

use super::world::{World, event};
use crate::{Command, Ending, Input, TaskStarted};

const SECOND: Duration = Duration::from_secs(1);
const ALL: [usize; 3] = [0, 1, 2];

fn cluster() -> World {
    let mut world = World::cluster(3);
    world.put_handler(0, "cpu", "h", "post");
    for n in ALL {
        let progress = TaskProgress::READY;
        let task = TaskStarted {
            default_ids: Vec::new(),
            id: "t".into(),
            inline: BTreeMap::new(),
            version: 1,
            progress,
        };
        world.input(n, Input::TaskStarted(task));
    }
    world.run(5 * SECOND);
    world
}

fn alert(at: i64, level: Level) -> Event {
    let mut event = event("cpu", "a", at);
    Arc::make_mut(&mut event.body).level = level;
    event
}

fn raise(world: &mut World, on: &[usize], event: &Event) {
    for n in on {
        world.input(*n, Input::Raise(event.clone()));
    }
    world.run(SECOND);
}

fn correct(world: &mut World, n: usize, event: Event, is_fed_locally: bool) {
    let Event { topic, body, .. } = event;
    world.input(n, Input::Correct(Correction { topic, body, is_fed_locally }));
}

fn correct_on_all(world: &mut World, event: &Event) {
    for n in ALL {
        correct(world, n, event.clone(), false);
    }
    world.run(5 * SECOND);
}

fn sent(world: &mut World) -> Vec<Level> {
    world.run(120 * SECOND);
    world.attempts.iter().map(|(event, _)| event.body.level).collect()
}

#[test]
fn a_wrong_level_is_corrected_once_whatever_its_time_and_its_sender() {
    for n in ALL {
        for at in [1, 5, 9, i64::MAX / 2] {
            let mut world = cluster();
            raise(&mut world, &[n], &alert(at, Critical));
            correct_on_all(&mut world, &alert(5, Ok));
            assert_eq!(world.attempts.len() == 1, at == 9, "the task has yet to get to 9");
            correct_on_all(&mut world, &alert(9, Ok));
            raise(&mut world, &ALL, &alert(10, Warning));
            assert_eq!(sent(&mut world), [Critical, Ok, Warning], "member {n} at {at}");
        }
    }
}

#[test]
fn a_level_that_no_member_has_sent_is_sent() {
    let mut world = cluster();
    correct_on_all(&mut world, &alert(1, Critical));
    assert_eq!(sent(&mut world), [Critical]);
}

#[test]
fn only_the_first_member_corrects_unless_another_one_has_newer_points_of_its_own() {
    for (is_fed_locally, at, expect) in [(false, 6, 1), (true, 6, 3), (true, 5, 0)] {
        let corrects = |n: &usize| {
            let mut world = cluster();
            raise(&mut world, &ALL, &alert(5, Critical));
            correct(&mut world, *n, alert(at, Ok), is_fed_locally);
            sent(&mut world) == [Critical, Ok]
        };
        assert_eq!(ALL.into_iter().filter(corrects).count(), expect, "{is_fed_locally} {at}");
    }
}

#[test]
fn events_count_if_their_task_has_lost_its_history_on_all_members_at_once() {
    for (on, is_ready_again, expect) in
        [(&ALL[..], false, &[Critical, Warning][..]), (&[0, 1], false, &[]), (&[0], true, &[])]
    {
        let mut world = cluster();
        for n in on {
            world.input(*n, Input::TaskProgressed("t".into(), TaskProgress::WARMING_UP));
            world.input(*n, Input::Raise(alert(1, Critical)));
        }
        world.run(SECOND / 10);
        for n in on {
            world.input(*n, Input::Raise(alert(2, Warning)));
            if is_ready_again {
                world.input(*n, Input::TaskProgressed("t".into(), TaskProgress::READY));
            }
        }
        assert_eq!(sent(&mut world), expect, "{on:?}");
    }
}

#[test]
fn a_correction_gives_way_to_the_next_event() {
    let mut world = cluster();
    raise(&mut world, &ALL, &alert(1, Critical));
    for n in ALL {
        correct(&mut world, n, alert(2, Ok), false);
    }
    raise(&mut world, &ALL, &alert(3, Warning));
    assert_eq!(sent(&mut world), [Critical, Warning]);
}

#[test]
fn tasks_and_groups_that_share_an_id_do_not_correct_each_other() {
    for (task, group) in [("u", ""), ("t", "host=b")] {
        let mut world = cluster();
        let mut other = alert(1, Warning);
        let body = Arc::make_mut(&mut other.body);
        body.source = Source::for_node(None, task, "alert2");
        body.data.task = task.into();
        body.data.group = group.into();
        raise(&mut world, &ALL, &other);
        correct_on_all(&mut world, &alert(2, Critical));
        assert_eq!(sent(&mut world), [Warning]);
    }
}

#[test]
fn the_recovery_of_another_rule_is_corrected_only_if_they_share_the_id_by_default() {
    for (id, expect) in [("cpu:nil", &[Critical, Ok, Critical][..]), ("chosen", &[Critical, Ok])] {
        let mut world = cluster();
        let raised_by = |task: &str, at, level| {
            let mut event = alert(at, level);
            let body = Arc::make_mut(&mut event.body);
            body.id = id.into();
            body.source = Source::for_node(None, task, "alert2");
            body.data.task = task.into();
            let rule = DefaultId { task: task.into(), node: None, measurement: None, tags: None };
            // The other rule runs on a member that doesn't keep rules apart yet.
            body.default_id = (task == "t" && body.has_default_id()).then(|| Arc::new(rule));
            event
        };
        raise(&mut world, &ALL, &raised_by("t", 1, Critical));
        raise(&mut world, &ALL, &raised_by("u", 2, Ok));
        correct_on_all(&mut world, &raised_by("t", 3, Critical));
        assert_eq!(sent(&mut world), expect, "{id}");
    }
}

#[test]
fn an_alert_that_was_ended_stays_ok() {
    let mut world = cluster();
    raise(&mut world, &ALL, &alert(1, Critical));
    for n in ALL {
        let alerts = [("cpu".into(), "a".into(), None)].into();
        let ending = Ending { alerts, inline: BTreeMap::new(), reason: "ann ended it".into() };
        world.input(n, Input::EndAlerts(ending));
    }
    correct_on_all(&mut world, &alert(2, Critical));
    assert_eq!(sent(&mut world), [Critical, Ok]);
}

#[test]
fn an_alert_whose_topic_was_deleted_returns_only_with_newer_data() {
    let mut world = cluster();
    raise(&mut world, &ALL, &alert(1, Critical));
    world.command(0, Command::DeleteTopic { topic: "cpu".into() }).unwrap();
    world.run(SECOND);
    correct_on_all(&mut world, &alert(2, Critical));
    assert_eq!(sent(&mut world), [Critical]);

    let now = world.now().wall.0;
    let mut still_firing = alert(now, Critical);
    Arc::make_mut(&mut still_firing.body).duration = model::Duration(now - 1);
    correct_on_all(&mut world, &still_firing);
    assert_eq!(sent(&mut world), [Critical, Critical]);
    world.assert_agreement();
}

#[test]
fn the_newest_level_is_repeated_if_either_side_of_a_partition_sent_an_older_one_after_it() {
    for (early, late) in [(&ALL[..1], &ALL[1..]), (&ALL[1..], &ALL[..1])] {
        let mut world = cluster();
        world.cut.extend([(0, 1), (1, 0), (0, 2), (2, 0)]);
        world.run(30 * SECOND);
        raise(&mut world, early, &alert(2, Critical));
        raise(&mut world, late, &alert(1, Warning));
        world.cut.clear();
        assert_eq!(sent(&mut world), [Critical, Warning, Critical]);
    }
}

#[test]
fn the_newest_level_is_repeated_if_an_older_one_of_another_version_arrives_after_it() {
    let mut world = cluster();
    raise(&mut world, &ALL, &Event { version: 2, ..alert(2, Critical) });
    raise(&mut world, &ALL, &Event { version: 1, ..alert(1, Warning) });
    assert_eq!(sent(&mut world), [Critical, Warning, Critical]);
}

#[test]
fn receivers_get_the_level_that_wins_if_members_raise_different_ones_for_the_same_time() {
    for odd in ALL {
        let mut world = cluster();
        for n in ALL {
            world.input(n, Input::Raise(alert(1, if n == odd { Warning } else { Critical })));
        }
        assert_eq!(sent(&mut world).last(), Some(&Critical));
    }
}
