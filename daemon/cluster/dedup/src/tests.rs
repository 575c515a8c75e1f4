//! A small simulated cluster: messages take a millisecond, and each test decides how the receiver
//! responds.

mod steps;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use alert::{Body, Event, HandlerName};
use model::{MemberId, Str, Time};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::*;

const DELAY: Duration = Duration::from_secs(10);
const LATENCY: Duration = Duration::from_millis(1);
const HANDLER: &str = "slack";

fn member(n: usize) -> MemberId {
    format!("00000000-0000-4000-8000-{:012x}", n + 1).parse().expect("valid")
}

fn event(id: &str, at: i64) -> Arc<Event> {
    Arc::new(Event::new("cpu".into(), Arc::new(Body::sample(id, Time(at)))))
}

/// The members that are up, as all of them see it. The delivery order is by member number.
#[derive(Clone, Default)]
struct Up {
    members: BTreeSet<usize>,
    hold: Option<Hold>,
}

/// Only the newest event of a queue is due, and not before `until`.
#[derive(Clone, Copy)]
struct Hold {
    until: Duration,
    is_skipped: bool,
}

impl Cluster for Up {
    fn order(&self, _: &Event) -> Vec<MemberId> {
        self.members.iter().map(|n| member(*n)).collect()
    }

    fn audience(&self, event: &Event) -> Vec<MemberId> {
        self.order(event)
    }

    fn next<'a>(&self, mut waiting: impl Iterator<Item = &'a Waiting>) -> Option<Next> {
        let Some(Hold { until, is_skipped }) = self.hold else {
            let event = Arc::clone(&waiting.next()?.event);
            return Some(Next {
                event,
                not_before: Duration::ZERO,
                is_skipped: false,
                superseded: Vec::new(),
            });
        };
        let mut earlier: Vec<&Waiting> = waiting.collect();
        let event = Arc::clone(&earlier.pop()?.event);
        let superseded = earlier.iter().map(|waiting| waiting.event.body.position).collect();
        Some(Next { event, not_before: until, is_skipped, superseded })
    }
}

enum Happening {
    Message(usize, Message),
    /// An attempt has ended. The flag is true if the receiver accepted the event.
    Ended(usize, QueueId, Arc<Event>, bool),
}

struct World {
    now: Duration,
    members: Vec<Dedup>,
    up: Up,
    agenda: BTreeMap<(Duration, u64), Happening>,
    number: u64,
    /// For each member: the receiver's response time, and true if it accepts the event.
    receiver: fn(usize) -> (Duration, bool),
    /// Members that do nothing, although the others see them as up.
    paused: BTreeSet<usize>,
    /// Messages from the first member do not reach the second.
    cut: Option<(usize, usize)>,
    /// Deliveries that were asked to stop.
    stopped: BTreeSet<(usize, QueueId)>,
    /// The received events: id, time, sender.
    arrived: Vec<(Str, i64, usize)>,
    messages: usize,
}

impl World {
    fn new(count: usize) -> Self {
        let config = |n| Config { me: member(n), delay_per_member: DELAY, redundancy: 0 };
        Self {
            now: Duration::from_secs(1),
            members: (0..count).map(|n| Dedup::new(config(n))).collect(),
            up: Up { members: (0..count).collect(), ..Up::default() },
            agenda: BTreeMap::new(),
            number: 0,
            receiver: |_| (Duration::from_millis(5), true),
            paused: BTreeSet::new(),
            cut: None,
            stopped: BTreeSet::new(),
            arrived: Vec::new(),
            messages: 0,
        }
    }

    fn raise(&mut self, on: &[usize], id: &str, at: i64) {
        for n in on {
            let handler = HANDLER.into();
            self.members[*n].add(self.now, &event(id, at), &handler, None, &self.up);
            self.carry_out(*n);
        }
    }

    fn kill(&mut self, n: usize) {
        self.up.members.remove(&n);
        for other in self.up.members.clone() {
            self.members[other].cluster_changed(self.now, &self.up);
            self.carry_out(other);
        }
    }

    fn schedule(&mut self, after: Duration, happening: Happening) {
        self.number += 1;
        self.agenda.insert((self.now + after, self.number), happening);
    }

    fn carry_out(&mut self, n: usize) {
        while let Some(output) = self.members[n].poll_output() {
            match output {
                Output::Done(..) | Output::Dropped { .. } => {}
                Output::Send(to, message) => {
                    self.messages += 1;
                    let to = (0..9).find(|n| member(*n) == to).expect("a member");
                    if self.cut != Some((n, to)) {
                        self.schedule(LATENCY, Happening::Message(to, message));
                    }
                }
                Output::Start { queue, event, .. } => {
                    let (took, taken) = (self.receiver)(n);
                    self.schedule(took, Happening::Ended(n, queue, event, taken));
                }
                Output::Stop { queue, .. } => {
                    self.stopped.insert((n, queue));
                }
            }
        }
    }

    fn run(&mut self, time: Duration) {
        let until = self.now + time;
        loop {
            let awake: BTreeSet<usize> =
                self.up.members.difference(&self.paused).copied().collect();
            let timers = awake.iter().filter_map(|n| self.members[*n].poll_timeout());
            let next = timers.chain(self.agenda.keys().next().map(|(at, _)| *at)).min();
            let Some(next) = next.filter(|next| *next <= until) else { break };
            self.now = self.now.max(next);
            while self.agenda.first_key_value().is_some_and(|((at, _), _)| *at <= self.now) {
                let (_, happening) = self.agenda.pop_first().expect("just seen");
                self.happen(happening);
            }
            for n in awake {
                self.members[n].handle_timeout(self.now, &self.up);
                self.carry_out(n);
            }
        }
        self.now = until;
    }

    fn happen(&mut self, happening: Happening) {
        let (n, queue, event, taken) = match happening {
            Happening::Message(n, _) | Happening::Ended(n, ..)
                if !self.up.members.contains(&n) || self.paused.contains(&n) =>
            {
                return;
            }
            Happening::Message(n, Message::Progress(progress)) => {
                self.members[n].handle_progress(self.now, progress, &self.up);
                self.carry_out(n);
                return;
            }
            Happening::Message(n, Message::Offer(Offer { event, handler, is_sending })) => {
                // The sender does not matter here, because the response goes to all.
                let from = self.up.members.iter().find(|from| **from != n).copied().unwrap_or(n);
                self.members[n].add(
                    self.now,
                    &event,
                    &handler,
                    Some(Offerer { member: member(from), is_sending }),
                    &self.up,
                );
                self.carry_out(n);
                return;
            }
            Happening::Ended(n, queue, event, taken) => (n, queue, event, taken),
            Happening::Message(_, Message::Probe(_) | Message::Unknown) => {
                unreachable!("no member sends it")
            }
        };
        if taken {
            self.arrived.push((event.body.id.clone(), event.body.time.0, n));
        }
        if self.stopped.remove(&(n, queue)) || taken {
            self.members[n].ended(self.now, queue, taken, &self.up);
        } else {
            // Retry, as delivery does.
            let taken = (self.receiver)(n).1;
            self.schedule(Duration::from_secs(1), Happening::Ended(n, queue, event, taken));
        }
        self.carry_out(n);
    }

    /// Event times in the order of arrival.
    fn times(&self) -> Vec<i64> {
        self.arrived.iter().map(|(_, at, _)| *at).collect()
    }

    fn senders(&self) -> Vec<usize> {
        self.arrived.iter().map(|(.., n)| *n).collect()
    }

    fn is_calm(&self) -> bool {
        self.up.members.iter().all(|n| self.members[*n].waiting_count() == 0)
    }
}

#[test]
fn one_alert_on_three_healthy_members_is_sent_once_at_once_with_two_messages() {
    let mut world = World::new(3);
    world.raise(&[0, 1, 2], "a", 1);
    world.run(Duration::from_millis(5));
    assert_eq!(world.senders(), [0]);
    world.run(Duration::from_mins(1));
    assert_eq!((world.arrived.len(), world.messages), (1, 2));
    assert!(world.is_calm());
    let counters = world.members[0].counters();
    assert_eq!((counters.primary_handled, counters.secondary_handled), (1, 0));
}

#[test]
fn the_first_member_is_offered_an_event_that_it_missed_and_sends_it() {
    let mut world = World::new(3);
    world.raise(&[2], "a", 1);
    world.run(Duration::from_millis(200));
    assert!(world.arrived.is_empty());
    world.run(Duration::from_millis(100));
    assert_eq!(world.senders(), [0]);
    world.run(2 * DELAY);
    assert!(world.is_calm() && world.arrived.len() == 1);
}

#[test]
fn a_member_that_is_busy_sending_is_offered_the_events_that_it_missed() {
    let mut world = World::new(3);
    world.receiver = |_| (Duration::from_secs(2), true);
    for (at, members) in [(1, &[0, 1, 2][..]), (2, &[1, 2]), (3, &[2]), (4, &[0, 1, 2])] {
        world.raise(members, "a", at);
        world.run(Duration::from_millis(400));
    }
    world.run(3 * DELAY);
    assert_eq!((world.times(), world.senders()), (vec![1, 2, 3, 4], vec![0; 4]));
}

#[test]
fn a_member_that_cannot_hear_the_sender_learns_from_the_one_that_made_the_offer() {
    let mut world = World::new(3);
    world.cut = Some((0, 2));
    world.raise(&[1], "a", 1);
    world.run(Duration::from_secs(1));
    world.raise(&[0, 1], "a", 2);
    world.run(3 * DELAY);
    assert_eq!(world.times(), [1, 2]);
    assert!(world.is_calm());
}

#[test]
fn a_member_that_becomes_the_first_leaves_a_long_queue_to_the_one_that_is_sending_it() {
    let mut world = World::new(3);
    world.receiver = |_| (Duration::from_millis(200), true);
    world.kill(0);
    (1..=5).for_each(|at| world.raise(&[1], "a", at));
    world.up.members.insert(0);
    world.run(2 * DELAY);
    assert_eq!(world.senders(), [1; 5]);
}

#[test]
fn a_request_that_is_no_longer_retried_is_not_repeated_by_the_first_member() {
    let stop_all = |world: &mut World| world.members[1].stop_all();
    let leave = |world: &mut World| world.members[1].leave(world.now, &world.up);
    for stop in [stop_all, leave] {
        let mut world = World::new(2);
        world.receiver = |_| (Duration::from_secs(1), true);
        world.kill(0);
        world.raise(&[1], "a", 1);
        world.up.members.insert(0);
        stop(&mut world);
        world.members[1].cluster_changed(world.now, &world.up);
        world.run(2 * DELAY);
        assert_eq!(world.senders(), [1]);
    }
}

#[test]
fn the_next_one_sends_at_once_when_the_first_is_gone_and_after_the_delay_when_it_is_silent() {
    let mut world = World::new(3);
    world.paused.insert(0);
    world.raise(&[1, 2], "a", 1);
    world.run(DELAY.saturating_sub(LATENCY));
    assert!(world.arrived.is_empty());
    world.run(Duration::from_millis(10));
    assert_eq!(world.senders(), [1]);
    world.raise(&[1, 2], "a", 2);
    world.kill(0);
    world.run(Duration::from_millis(10));
    assert_eq!(world.senders(), [1, 1]);
    world.run(3 * DELAY);
    assert!(world.is_calm() && world.arrived.len() == 2);
}

#[test]
fn a_slow_receiver_gets_one_copy_and_the_events_of_an_id_in_order() {
    let mut world = World::new(3);
    world.receiver = |_| (4 * DELAY, true);
    for at in 1..=3 {
        world.raise(&[2, 1, 0], "a", at);
    }
    world.run(60 * DELAY);
    assert_eq!((world.times(), world.senders()), (vec![1, 2, 3], vec![0; 3]));
    assert!(world.is_calm());
}

#[test]
fn a_member_that_is_refused_hands_on_after_one_delay() {
    let mut world = World::new(3);
    world.receiver = |n| (Duration::from_millis(5), n == 2);
    world.raise(&[0, 1, 2], "a", 1);
    world.raise(&[0, 1, 2], "a", 2);
    world.run(3 * DELAY);
    assert_eq!((world.times(), world.senders()), (vec![1, 2], vec![2, 2]));
    assert!(world.is_calm());
    assert_eq!(world.members[0].counters().handed_on, 1);
}

#[test]
fn a_member_that_leaves_ends_its_request_and_passes_on_the_rest() {
    let mut world = World::new(2);
    world.receiver = |_| (Duration::from_secs(1), true);
    world.raise(&[0], "a", 1);
    world.raise(&[0], "a", 2);
    world.members[0].leave(world.now, &world.up);
    world.carry_out(0);
    assert!(!world.members[0].is_idle());
    world.run(Duration::from_secs(5));
    assert!(world.members[0].is_idle());
    assert_eq!((world.times(), world.senders()), (vec![1, 2], vec![0, 1]));
    world.raise(&[0, 1], "a", 3);
    world.run(Duration::from_secs(5));
    assert_eq!(world.senders(), [0, 1, 1], "later events are handed over, too");
}

#[test]
fn an_event_that_a_newer_one_has_overtaken_is_not_sent() {
    let mut world = World::new(2);
    world.raise(&[0, 1], "a", 5);
    world.run(Duration::from_secs(1));
    world.raise(&[1], "a", 4);
    world.run(2 * DELAY);
    assert_eq!(world.times(), [5]);
    assert_eq!(world.members[1].counters().suppressed, 1);
}

#[test]
fn an_event_is_sent_or_skipped_when_it_is_due_and_superseded_ones_are_not_kept() {
    for (is_skipped, expect) in [(false, vec![3]), (true, vec![])] {
        let mut world = World::new(3);
        world.up.hold = Some(Hold { until: world.now + 5 * DELAY, is_skipped });
        for at in 1..=3 {
            world.raise(&[0, 1, 2], "a", at);
            world.run(Duration::from_secs(1));
        }
        world.run(4 * DELAY);
        assert!(world.arrived.is_empty(), "nothing before it is due");
        assert!(world.members.iter().all(|member| member.waiting_count() == 1));
        world.run(5 * DELAY);
        assert_eq!(world.times(), expect);
        assert!(world.is_calm());
    }
}

#[test]
fn deleting_a_handler_drops_only_its_events() {
    let mut world = World::new(2);
    let events = [event("a", 1), event("b", 1)];
    for event in &events {
        for handler in ["slack", "mail"] {
            let handler = handler.into();
            world.members[1].add(world.now, event, &handler, None, &world.up);
        }
    }
    world.members[1].forget_handler(&HandlerName { topic: "cpu".into(), handler: "slack".into() });
    let left: Vec<Str> = world.members[1].waiting().map(|waiting| waiting.handler).collect();
    assert_eq!(left, ["mail".into(), "mail".into()]);
    assert!(!world.members[1].is_waiting(&events[0], "slack"));
}

/// Members miss events and crash, messages are lost with them, and the receiver is sometimes slow.
/// Every event that a surviving member has is still sent, in order for each id.
#[test]
fn nothing_is_lost_that_a_living_member_holds() {
    for seed in 0..300 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut world = World::new(4);
        let mut newest: BTreeMap<String, i64> = BTreeMap::new();
        for at in 1..=40 {
            let id = format!("e{}", random.random_range(0..3));
            let mut on: Vec<usize> = Vec::new();
            for &member in &world.up.members {
                if random.random_bool(0.9) {
                    on.push(member);
                }
            }
            world.raise(&on, &id, at);
            if !on.is_empty() {
                newest.insert(id, at);
            }
            world.receiver = match random.random_range(0..4) {
                0 => |_| (Duration::from_secs(15), true),
                1 => |n| (Duration::from_millis(5), n > 1),
                _ => |_| (Duration::from_millis(5), true),
            };
            world.run(Duration::from_millis(random.random_range(0..4_000)));
            if at == 20 && random.random_bool(0.5) {
                world.run(Duration::from_secs(1));
                world.kill(random.random_range(0..4));
            }
        }
        world.receiver = |_| (Duration::from_millis(5), true);
        world.run(20 * DELAY);
        assert!(world.is_calm(), "seed {seed}: something still waits");
        for (id, at) in newest {
            let arrivals = || world.arrived.iter().filter(|(arrived_id, ..)| **arrived_id == *id);
            assert!(arrivals().any(|(_, time, _)| *time == at), "seed {seed}: {id}@{at} is lost");
        }
    }
}
