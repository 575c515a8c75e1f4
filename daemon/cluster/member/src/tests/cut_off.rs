//! Events of a member that is cut off, and what becomes of them when it returns.

use std::sync::Arc;
use std::time::Duration;

use alert::Level;
use dedup::{Message, Offer, Progress, QueueId};
use notify::Outcome;
use rpc::{Frame, Header, Request};

use super::world::{World, event, member_id};
use crate::{Confirmation, InboundId, Input, Slowness};

const SECOND: Duration = Duration::from_secs(1);

fn raise(world: &mut World, n: usize, at: i64, level: Level) {
    let mut event = event("cpu", "a", at);
    Arc::make_mut(&mut event.body).level = level;
    world.input(n, Input::Raise(event));
}

fn levels(world: &World) -> [Option<Level>; 2] {
    [0, 1].map(|n| world.member(n).topics().level_of("cpu", "a").map(|(level, _)| level))
}

/// The sender and the time of each attempt since the last call.
fn take_sent(world: &mut World) -> Vec<(usize, i64)> {
    world.sent.drain(..).map(|(n, _, _, at)| (n, at)).collect()
}

/// The same without the senders.
fn take_times(world: &mut World) -> Vec<i64> {
    take_sent(world).into_iter().map(|(_, at)| at).collect()
}

/// Two members that have sent a warning at time 1. Then member 0 is cut off.
fn apart() -> World {
    let mut world = World::cluster(2);
    world.put_handler(0, "cpu", "h", "post");
    for n in [0, 1] {
        raise(&mut world, n, 1, Level::Warning);
    }
    world.run(SECOND);
    world.cut.extend([(0, 1), (1, 0)]);
    world.input(0, Input::CutOff(true));
    world.input(0, Input::TaskConfirmed("t".into(), Confirmation::Pending));
    world.run(30 * SECOND);
    take_sent(&mut world);
    world
}

/// Passes a message to member `n` from the other one, even if they are apart.
fn tell(world: &mut World, n: usize, message: Message) {
    let from = world.member(1 - n);
    let to = Some(member_id(n));
    let header = Header { from: from.id(), boot: from.boot(), cluster: from.cluster(), to };
    let request = Request::Frame(Frame { messages: vec![message], ..Frame::default() });
    world.input(n, Input::Request { id: InboundId(u64::MAX), header, request });
}

/// The report that the events up to this time have been sent.
fn done_until(at: i64) -> Message {
    let newest = event("cpu", "a", at);
    let queue = QueueId::new(&newest, "h");
    let position = newest.body.position;
    Message::Progress(Progress { queue, position, worker: None, is_passed_on: false, level: None })
}

fn slow_down(world: &mut World, n: usize) {
    let heard_late = [member_id(1 - n)].into();
    world.input(n, Input::Slow(Slowness { heard_late, ..Slowness::default() }));
}

fn heal(world: &mut World) {
    world.cut.clear();
    world.input(0, Input::CutOff(false));
    world.outcome = Outcome::Delivered;
    take_sent(world);
    world.run(30 * SECOND);
}

#[test]
fn undelivered_events_wait_for_the_verdict_of_their_task() {
    use Confirmation::{Confirmed, Replaced};
    for (verdict, level, attempts) in
        [(Confirmed, Level::Critical, 1), (Replaced, Level::Warning, 0)]
    {
        let mut world = apart();
        world.outcome = Outcome::Failed { retryable: true, text: "no route".into() };
        raise(&mut world, 0, 2, Level::Critical);
        world.run(5 * SECOND);
        assert_eq!(take_sent(&mut world)[0], (0, 2), "it tries while it is cut off");
        heal(&mut world);
        assert_eq!((take_sent(&mut world), levels(&world)[1]), (vec![], Some(Level::Warning)));
        world.input(0, Input::TaskConfirmed("t".into(), verdict));
        world.run(60 * SECOND);
        world.kill(0);
        world.start(0);
        world.run(60 * SECOND);
        assert_eq!(
            (take_sent(&mut world).len(), levels(&world)),
            (attempts, [Some(level); 2]),
            "{verdict:?}"
        );
    }
}

#[test]
fn an_event_that_another_member_has_offered_is_not_withdrawn() {
    let mut world = apart();
    world.outcome = Outcome::Failed { retryable: true, text: "no route".into() };
    raise(&mut world, 0, 2, Level::Ok);
    heal(&mut world);
    let mut event = event("cpu", "a", 2);
    Arc::make_mut(&mut event.body).level = Level::Ok;
    let offer = Offer { event: event.into(), handler: "h".into(), is_sending: false };
    world.input(0, Input::Offers(member_id(1), vec![offer]));
    world.input(0, Input::TaskConfirmed("t".into(), Confirmation::Replaced));
    raise(&mut world, 0, 3, Level::Critical);
    world.run(30 * SECOND);
    assert_eq!(take_times(&mut world), [2, 3]);
}

#[test]
fn topics_keep_the_last_level_that_was_delivered() {
    let mut world = apart();
    raise(&mut world, 0, 2, Level::Critical);
    world.run(SECOND);
    world.outcome = Outcome::Failed { retryable: true, text: "no route".into() };
    raise(&mut world, 0, 3, Level::Ok);
    heal(&mut world);
    world.input(0, Input::TaskConfirmed("t".into(), Confirmation::Replaced));
    world.run(30 * SECOND);
    assert_eq!((take_sent(&mut world), levels(&world)), (vec![], [Some(Level::Critical); 2]));
}

#[test]
fn the_newest_event_is_sent_again_if_an_older_one_with_another_level_came_after_it() {
    for (older, repeats) in [(Level::Ok, 1), (Level::Critical, 0)] {
        let mut world = apart();
        raise(&mut world, 1, 3, Level::Critical);
        world.run(SECOND);
        raise(&mut world, 0, 2, older);
        world.run(SECOND);
        assert_eq!(take_sent(&mut world), [(1, 3), (0, 2)]);
        heal(&mut world);
        assert_eq!(take_times(&mut world), vec![3; repeats], "{older:?}");
    }
}

#[test]
fn the_newest_event_is_also_sent_again_if_the_member_raises_it_while_it_returns() {
    for is_older_in_flight in [false, true] {
        let mut world = apart();
        raise(&mut world, 1, 3, Level::Critical);
        world.run(SECOND);
        raise(&mut world, 0, 2, Level::Ok);
        if !is_older_in_flight {
            world.run(SECOND);
        }
        world.cut.clear();
        world.input(0, Input::CutOff(false));
        raise(&mut world, 0, 3, Level::Critical);
        world.run(10 * SECOND);
        world.input(0, Input::TaskConfirmed("t".into(), Confirmation::Confirmed));
        world.run(30 * SECOND);
        assert_eq!(take_times(&mut world), [3, 2, 3], "in flight: {is_older_in_flight}");
    }
}

#[test]
fn the_newest_event_is_sent_again_if_a_member_starts_and_sends_an_older_one_before_it_has_synced() {
    let mut world = apart();
    world.outcome = Outcome::Failed { retryable: true, text: "no route".into() };
    raise(&mut world, 0, 2, Level::Critical);
    world.run(SECOND);
    world.kill(0);
    world.outcome = Outcome::Delivered;
    take_sent(&mut world);
    raise(&mut world, 1, 3, Level::Ok);
    world.run(SECOND);
    world.start(0);
    world.run(30 * SECOND);
    assert_eq!(take_sent(&mut world), [(1, 3), (0, 2)]);
    heal(&mut world);
    assert_eq!(take_times(&mut world), [3]);
}

#[test]
fn the_newest_event_is_sent_again_if_the_member_first_raises_one_more_with_the_old_level() {
    let mut world = apart();
    for (at, level) in [(2, Level::Critical), (3, Level::Critical), (4, Level::Ok)] {
        raise(&mut world, 1, at, level);
    }
    world.run(SECOND);
    take_sent(&mut world);
    raise(&mut world, 0, 2, Level::Critical);
    raise(&mut world, 0, 3, Level::Critical);
    // It learns how far the other member has got, but not yet its level.
    tell(&mut world, 0, done_until(4));
    world.run(SECOND);
    assert_eq!(take_sent(&mut world), [(0, 2)]);
    heal(&mut world);
    assert_eq!(take_times(&mut world), [4]);
}

#[test]
fn the_higher_level_is_sent_again_if_the_two_sides_sent_different_ones_for_the_same_time() {
    let mut world = apart();
    raise(&mut world, 1, 2, Level::Critical);
    world.run(SECOND);
    raise(&mut world, 0, 2, Level::Ok);
    world.run(SECOND);
    heal(&mut world);
    world.input(0, Input::TaskConfirmed("t".into(), Confirmation::Replaced));
    world.run(30 * SECOND);
    let sent: Vec<Level> = world.attempts.iter().map(|(event, _)| event.body.level).collect();
    assert_eq!(sent, [Level::Warning, Level::Critical, Level::Ok, Level::Critical]);
}

#[test]
fn an_event_that_was_being_retried_is_sent_before_the_next_one_of_the_other_member() {
    let mut world = apart();
    world.outcome = Outcome::Failed { retryable: true, text: "no route".into() };
    raise(&mut world, 0, 2, Level::Critical);
    world.run(5 * SECOND);
    world.cut.clear();
    world.input(0, Input::CutOff(false));
    world.outcome = Outcome::Delivered;
    take_sent(&mut world);
    world.run(SECOND);
    world.input(0, Input::TaskConfirmed("t".into(), Confirmation::Confirmed));
    world.run(SECOND);
    raise(&mut world, 1, 3, Level::Ok);
    world.run(30 * SECOND);
    assert_eq!(take_times(&mut world), [2, 3]);
}

#[test]
fn an_event_that_arrives_although_it_was_withdrawn_is_in_the_topic_again() {
    let mut world = apart();
    raise(&mut world, 0, 2, Level::Critical);
    world.input(0, Input::CutOff(false));
    world.input(0, Input::TaskConfirmed("t".into(), Confirmation::Replaced));
    assert_eq!((take_sent(&mut world), levels(&world)[0]), (vec![(0, 2)], Some(Level::Warning)));
    world.run(SECOND);
    assert_eq!(levels(&world)[0], Some(Level::Critical));
}

#[test]
fn a_slow_member_keeps_its_offers_when_a_connection_fails() {
    for n in [0, 1] {
        let mut world = World::cluster(2);
        world.put_handler(0, "cpu", "h", "post");
        world.run(5 * SECOND);
        slow_down(&mut world, n);
        world.cut.insert((n, 1 - n));
        raise(&mut world, n, 1, Level::Critical);
        world.run(SECOND / 3);
        world.cut.clear();
        raise(&mut world, n, 2, Level::Ok);
        world.run(5 * SECOND);
        assert_eq!(take_times(&mut world), [1, 2], "member {n}");
    }
}

#[test]
fn a_slow_member_repeats_an_event_that_its_only_peer_may_have_sent_before_an_older_one() {
    let first = usize::from(dedup::order("cpu", [0, 1].map(member_id))[0] == member_id(1));
    for (is_slow, expect) in [(false, &[2][..]), (true, &[2, 3])] {
        let mut world = World::cluster(2);
        world.put_handler(0, "cpu", "h", "post");
        world.run(5 * SECOND);
        if is_slow {
            slow_down(&mut world, first);
        }
        raise(&mut world, first, 2, Level::Critical);
        world.run(5 * SECOND);
        tell(&mut world, first, done_until(3));
        raise(&mut world, first, 3, Level::Ok);
        world.run(30 * SECOND);
        assert_eq!(take_times(&mut world), expect, "slow: {is_slow}");
    }
}

/// Three members raise an event while the first in its order is slow. Also returns that order.
fn with_slow_first() -> (World, [usize; 3]) {
    let ids = dedup::order("cpu", [0, 1, 2].map(member_id));
    let mut order = [0, 1, 2];
    order.sort_by_key(|n| ids.iter().position(|id| *id == member_id(*n)));
    let mut world = World::cluster_with(3, |config| config.full_sync_interval = 2 * SECOND);
    world.put_handler(0, "cpu", "h", "post");
    world.run(5 * SECOND);
    let heard_late = ids[1..].iter().copied().collect();
    world.input(order[0], Input::Slow(Slowness { heard_late, ..Slowness::default() }));
    world.raise(&order, "cpu", "a", 1);
    (world, order)
}

#[test]
fn a_member_learns_from_the_next_sync_that_reports_for_it_were_dropped() {
    let (mut world, [first, second, third]) = with_slow_first();
    world.run(Duration::from_millis(9_900));
    world.cut.extend([(second, first), (third, first)]);
    world.run(SECOND / 2);
    world.cut.clear();
    world.run(90 * SECOND);
    assert_eq!(take_sent(&mut world), [(second, 1)]);
}

#[test]
fn a_wait_goes_on_while_the_first_member_keeps_slowing_down_and_recovering() {
    let (mut world, [first, second, _]) = with_slow_first();
    for is_slow in [true, false, true] {
        let slow_peers = is_slow.then_some(member_id(first)).into_iter().collect();
        world.input(second, Input::Slow(Slowness { slow_peers, ..Slowness::default() }));
        world.run(4 * SECOND);
    }
    assert_eq!(take_sent(&mut world), [(second, 1)]);
}
