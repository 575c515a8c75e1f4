//! Real faults: kill -9 at every step of the protocol, panics, pauses, wrong clocks and hanging
//! disks, under load. Nothing may be lost, and there may be no avoidable duplicates. Partitions and
//! full disks are in `as_root`.
//!
//! These tests spend most of their time waiting, so they run in parallel.

mod clock;
mod disk;
mod kill_at_each_step;
mod loaded;
mod panics;
mod pause;
mod restart;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use e2e::cluster::{all_received, all_warm};
use e2e::{Events, Load, Member, Receiver, copies, repeated, until};
use serde_json::Value as Json;

/// The default of `delay-per-member`.
pub(crate) const DEFAULT_DELAY: Duration = Duration::from_secs(10);

/// Number of topics under load: enough that each member comes first for some.
pub(crate) const TOPICS: u64 = 16;

/// Events per second of a load that leaves enough CPU for the other tests.
pub(crate) const RATE: u64 = 20;

/// Defines the load's tasks, and one handler per topic that posts to the receiver. Waits until the
/// members agree on the delivery order.
pub(crate) fn watch(members: &[Member], topics: u64, receiver: &Receiver) {
    for topic in 0..topics {
        let name = format!("t{topic}");
        members[0].define_post_handler(&name, "post", &receiver.url("/")).expect("defined");
        members[0].define(&name, &Load::script(topic));
    }
    for member in members {
        until("the handlers are everywhere", || {
            let last = member.handlers(&format!("t{}", topics - 1))?;
            if last == ["post"] { Ok(()) } else { Err(format!("{last:?}")) }
        });
    }
    all_warm(members, topics as usize, members.len());
}

pub(crate) fn all(members: &[Member]) -> Vec<&Member> {
    members.iter().collect()
}

pub(crate) fn addresses(members: &[Member]) -> Vec<SocketAddr> {
    members.iter().map(Member::http).collect()
}

/// Runs the load for a while, and waits until all its events are received.
pub(crate) fn produce(members: &[Member], events: &Events, receiver: &Receiver, during: Duration) {
    let load = Load::start(events, RATE, TOPICS);
    load.set(events, &addresses(members));
    pass(during);
    load.stop();
    events.all_taken();
    events.all_received(receiver);
}

/// Lets a fault or a load last for a while.
pub(crate) fn pass(time: Duration) {
    std::thread::sleep(time);
}

/// Asserts that no event has arrived twice, once no member could send one any more.
pub(crate) fn each_once(receiver: &Receiver, members: &[Member]) {
    all_received(receiver, members);
    let repeated = repeated(receiver);
    assert!(repeated.is_empty(), "more than one copy: {repeated:?}");
}

/// Asserts at most `most` copies of any event, and returns the number of duplicated events.
pub(crate) fn at_most(receiver: &Receiver, members: &[Member], most: usize) -> usize {
    all_received(receiver, members);
    let repeated = repeated(receiver);
    let worst: BTreeMap<_, _> = repeated.iter().filter(|(_, n)| **n > most).collect();
    assert!(worst.is_empty(), "more than {most} copies: {worst:?}");
    repeated.len()
}

/// Checks the copies of the events raised so far, separately from later ones.
pub(crate) fn received_once(receiver: &Receiver, numbers: std::ops::Range<u64>) {
    let often: BTreeMap<u64, usize> =
        copies(receiver).into_iter().filter(|(n, c)| numbers.contains(n) && *c != 1).collect();
    assert!(often.is_empty(), "not exactly one copy: {often:?}");
}

/// Waits until all members report the same states for every topic.
pub(crate) fn states_are_equal(members: &[&Member], topics: u64) {
    until("every member shows the same states", || {
        for topic in 0..topics {
            let path = format!("/alerts/topics/t{topic}/events");
            let shown: Vec<Json> =
                members.iter().map(|m| m.json(&path)).collect::<Result<_, _>>()?;
            let shown: Vec<Json> = shown.into_iter().map(without_own_parts).collect();
            if let Some(other) = shown.iter().find(|s| **s != shown[0]) {
                return Err(difference(&shown[0], other));
            }
        }
        Ok(())
    });
}

/// The default details name the member that raised the event. Its duration comes from that member's
/// task, which may have missed the alert's first event; only the next full sync evens that out.
fn without_own_parts(mut shown: Json) -> Json {
    for event in shown["events"].as_array_mut().into_iter().flatten() {
        event["state"]["details"] = Json::Null;
        event["state"]["duration"] = Json::Null;
    }
    shown
}

fn difference(a: &Json, b: &Json) -> String {
    let events = |json: &Json| -> Vec<String> {
        json["events"].as_array().into_iter().flatten().map(ToString::to_string).collect()
    };
    let a = events(a);
    let b = events(b);
    let first = a.iter().zip(&b).find(|(a, b)| a != b);
    format!("{} events against {}; first difference {first:?}", a.len(), b.len())
}
