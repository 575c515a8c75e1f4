//! Real faults: kill -9 at every step of the protocol, panics, pauses, wrong clocks, bad disks,
//! lost packets and partitions, under load. Nothing may be lost, and there may be no avoidable
//! duplicates.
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
use std::time::{Duration, Instant};

use e2e::cluster::join;
use e2e::{Events, Lab, Load, Member, Receiver, copies, repeated, until};
use serde_json::Value as Json;

use crate::task_state::all_warm;

/// `delay-per-member` of these tests, unless they say otherwise.
pub(crate) const DELAY: Duration = Duration::from_secs(3);

/// Timeout for things that should happen at once, with slack for a busy machine.
pub(crate) const SOON: Duration = Duration::from_secs(10);

/// Timeout for anything that depends on failure detection.
pub(crate) const LONG: Duration = Duration::from_secs(40);

/// Number of topics under load: enough that each member comes first for some.
pub(crate) const TOPICS: u64 = 16;

/// Time for a full sync with every other member: the interval, plus 10 %, plus the sync itself.
pub(crate) const SYNCED: Duration = Duration::from_millis(7_500);

/// Events per second of a load that leaves enough CPU for the other tests.
pub(crate) const RATE: u64 = 20;

/// A member on host `n` of a lab, or on this machine, with little logging.
pub(crate) fn prepare(lab: Option<&Lab>, n: usize) -> Option<Member> {
    let mut member = match lab {
        Some(lab) => Member::prepare_on(lab.host(n))?,
        None => Member::prepare()?,
    };
    member.set("[logging]", "level", "\"INFO\"").set("[http]", "log-enabled", "false");
    member.set("[cluster]", "gossip-sync-interval", "\"5s\"");
    member.set("[cluster]", "share-definitions", "false");
    member.set("[alert]", "delay-per-member", &format!("\"{}ms\"", DELAY.as_millis()));
    member.set("[alert]", "full-sync-interval", "\"5s\"");
    Some(member)
}

/// A cluster in a separate lab.
pub(crate) fn lab_of(n: u8) -> Option<(Lab, Vec<Member>)> {
    e2e::program::need("kapacitorctl")?;
    let lab = Lab::enter(n)?;
    let members: Option<Vec<Member>> =
        (0..usize::from(n)).map(|k| prepare(Some(&lab), k)).collect();
    let mut members = members?;
    join(&mut members);
    Some((lab, members))
}

/// Defines the load's tasks on every member, and one handler per topic that posts to the receiver.
/// Waits until the members agree on the delivery order.
pub(crate) fn watch(members: &[Member], topics: u64, receiver: &Receiver) {
    for topic in 0..topics {
        let name = format!("t{topic}");
        members[0].define_post_handler(&name, "post", &receiver.url("/")).expect("defined");
        for member in members {
            member.define(&name, &Load::script(topic));
        }
    }
    for member in members {
        until(SOON, "the handlers are everywhere", || {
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
    events.all_taken(SOON);
    events.all_received(receiver, LONG);
}

/// Waits for the given time, for tests in which a fault must last a while.
pub(crate) fn pass(time: Duration) {
    let start = Instant::now();
    until(time + SOON, "time passes", || {
        let left = time.saturating_sub(start.elapsed());
        if left.is_zero() { Ok(()) } else { Err(format!("{left:?} are left")) }
    });
}

/// Asserts that no event arrived twice, even after every member's turn has passed.
pub(crate) fn each_once(receiver: &Receiver, members: usize) {
    receiver.settle(DELAY * (members as u32 + 1));
    let repeated = repeated(receiver);
    assert!(repeated.is_empty(), "more than one copy: {repeated:?}");
}

/// Asserts at most `most` copies of any event, and returns the number of duplicated events.
pub(crate) fn at_most(receiver: &Receiver, members: usize, most: usize) -> usize {
    receiver.settle(DELAY * (members as u32 + 1));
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
pub(crate) fn states_are_equal(members: &[&Member], topics: u64, within: Duration) {
    until(within, "every member shows the same states", || {
        for topic in 0..topics {
            let path = format!("/alerts/topics/t{topic}/events");
            let shown: Vec<Json> =
                members.iter().map(|m| m.json(&path)).collect::<Result<_, _>>()?;
            let shown: Vec<Json> = shown.into_iter().map(without_details).collect();
            if let Some(other) = shown.iter().find(|s| **s != shown[0]) {
                return Err(difference(&shown[0], other));
            }
        }
        Ok(())
    });
}

/// The default details name the member that raised the event.
fn without_details(mut shown: Json) -> Json {
    for event in shown["events"].as_array_mut().into_iter().flatten() {
        event["state"]["details"] = Json::Null;
    }
    shown
}

fn difference(a: &Json, b: &Json) -> String {
    let of = |json: &Json| -> Vec<String> {
        json["events"].as_array().into_iter().flatten().map(ToString::to_string).collect()
    };
    let a = of(a);
    let b = of(b);
    let first = a.iter().zip(&b).find(|(a, b)| a != b);
    format!("{} events against {}; first difference {first:?}", a.len(), b.len())
}
