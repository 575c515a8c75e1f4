//! An event with a time in the future suppresses nothing, and is still sent once.

use std::sync::Arc;
use std::time::Duration;

use alert::Level::{self, Critical, Ok};

use super::world::{EPOCH, World, event};
use crate::Input;

const SECOND: Duration = Duration::from_secs(1);
const YEAR: i64 = 365 * 86_400;

/// Raises an event on one member after the other, so that the later ones may have heard of it. Its
/// time is `ahead` seconds from now, and is returned. The task remembers no earlier event, as after
/// a reload.
fn raise(world: &mut World, on: &[usize], ahead: i64, level: Level) -> i64 {
    let time = EPOCH + world.now.as_nanos() as i64 + ahead * 1_000_000_000;
    let mut event = event("cpu", "a", time);
    Arc::make_mut(&mut event.body).level = level;
    for n in on {
        world.input(*n, Input::Raise(event.clone()));
        world.run(SECOND / 10);
    }
    world.run(SECOND);
    time
}

fn cluster() -> World {
    let mut world = World::cluster(3);
    world.put_handler(0, "cpu", "h", "post");
    world
}

fn sent(world: &World) -> Vec<i64> {
    world.sent.iter().map(|(.., time)| *time).collect()
}

fn assert_state(world: &World, level: Level, time: i64) {
    for n in 0..3 {
        assert_eq!(world.member(n).topics().level_of("cpu", "a"), Some((level, model::Time(time))));
    }
}

#[test]
fn each_event_is_sent_once_and_the_last_is_the_state() {
    for seconds_ahead in [
        &[0, 200 * YEAR, 0, 0][..],
        &[60, 0],
        &[300, 120, 0],
        &[3_600, 3_600, 3_600],
        &[200 * YEAR, 100 * YEAR, -60],
        &[3_600, 0, 3_600, 0],
    ] {
        for on in [&[0, 1, 2][..], &[2, 1, 0], &[1]] {
            let mut world = cluster();
            let events: Vec<_> = seconds_ahead.iter().zip([Ok, Critical].repeat(2)).collect();
            let raise = |(ahead, level): &(&i64, Level)| raise(&mut world, on, **ahead, *level);
            let times: Vec<i64> = events.iter().map(raise).collect();
            world.run(60 * SECOND);
            assert_eq!(sent(&world), times, "{seconds_ahead:?} on {on:?}");
            assert_state(&world, events[times.len() - 1].1, times[times.len() - 1]);
        }
    }
}

#[test]
fn neither_the_journal_nor_a_sync_brings_the_future_back() {
    let mut world = cluster();
    let future = raise(&mut world, &[0, 1, 2], YEAR, Critical);
    world.kill(2);
    let present = raise(&mut world, &[0, 1], 0, Level::Warning);
    world.run(30 * SECOND);
    (0..2).for_each(|n| world.kill(n));
    (0..3).for_each(|n| world.start(n));
    world.run(30 * SECOND);
    assert_state(&world, Level::Warning, present);
    let last = raise(&mut world, &[2], 0, Ok);
    world.run(60 * SECOND);
    assert_eq!(sent(&world), [future, present, last]);
    assert_state(&world, Ok, last);
}
