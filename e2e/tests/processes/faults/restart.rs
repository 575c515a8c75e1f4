//! Restarts: all members at once, one member with long windows, and one by one with a new setting.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use e2e::cluster::{all_received, cluster, define, everyone_lists, holds_nothing};
use e2e::{Behaviour, Events, Load, Member, Receiver, copies, until};

use super::{
    RATE, TOPICS, addresses, all, each_once, produce, received_once, states_are_equal, watch,
};

/// Three members are killed, with up to one event in flight for each id of two topics.
const MAX_IN_FLIGHT: usize = 3 * 2;

/// How long a starting member waits for the others before it sends.
const START_WAIT: Duration = Duration::from_secs(2);

#[test]
fn all_members_killed_at_once_lose_nothing_and_repeat_only_what_was_in_flight() {
    let mut members = cluster(3);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    produce(&members, &events, &receiver, Duration::from_secs(1));
    each_once(&receiver, &members);
    receiver.behave(Behaviour::Hang);
    let pending = 200;
    let first = events.next();
    events.write(&addresses(&members), pending, TOPICS);
    for member in &members {
        until("each member holds each event", || {
            let held = member.metric("kapacitor_alert_pending")?;
            if held >= pending as f64 { Ok(()) } else { Err(held.to_string()) }
        });
    }
    let mut allowed = 1;
    for round in 0..2 {
        members.iter_mut().for_each(Member::kill);
        let killed = Instant::now();
        if round == 1 {
            receiver.behave(Behaviour::Answer(200, Duration::ZERO));
        }
        members.iter_mut().for_each(Member::spawn);
        members.iter_mut().for_each(Member::wait_until_it_serves);
        everyone_lists(&all(&members), 3);
        // A crash costs one copy. Members that start too far apart to wait for each other may each
        // send one (DEDUP.md).
        allowed += if killed.elapsed() < START_WAIT { 1 } else { members.len() };
    }
    events.all_received(&receiver);
    all_received(&receiver, &members);
    let copies = copies(&receiver);
    let worst =
        copies.iter().filter(|(n, c)| **n >= first && **c > allowed).collect::<BTreeMap<_, _>>();
    assert!(worst.is_empty(), "more than {allowed} copies: {worst:?}");
    let last = events.next();
    produce(&members, &events, &receiver, Duration::from_secs(1));
    states_are_equal(&all(&members), TOPICS);
    all_received(&receiver, &members);
    received_once(&receiver, 0..first);
    received_once(&receiver, last..events.next());
}

#[test]
fn a_restart_with_a_window_of_ten_minutes_raises_nothing_that_a_running_member_would_not() {
    let script = "var all = stream|from().measurement('cpu').groupBy('host')\
        |window().period(10m).every(10s)\n\
        all|count('value').as('n')|alert().crit(lambda: \"n\" < 55).topic('few')\n\
        all|mean('value').as('m')|alert().crit(lambda: \"m\" > 60.0).topic('high')";
    let mut members = cluster(3);
    let mut reference = Member::prepare();
    reference.run();
    let receiver = Receiver::start();
    let wanted = Receiver::start();
    for topic in ["few", "high"] {
        members[0].define_post_handler(topic, "post", &receiver.url("/")).expect("defined");
        reference.define_post_handler(topic, "post", &wanted.url("/")).expect("defined");
    }
    let everyone = |members: &[Member], lines: &str| {
        for member in members.iter().chain([&reference]) {
            member.write(lines).expect("accepted");
        }
    };
    define(&members, "windowed", script);
    reference.define("windowed", script);
    // One point every 10 s of data time for an hour; high in the middle, with none for a while near
    // the end.
    let line = |n: u64| {
        let value = if (150..230).contains(&n) { 95 } else { 10 + n % 7 };
        format!("cpu,host=a value={value} {}", (1_700_000_000 + n * 10) * 1_000_000_000)
    };
    let mut restarts = [90_u64, 170, 260].into_iter().zip([1, 0, 2]).peekable();
    for n in 0..360 {
        if (300..320).contains(&n) {
            continue;
        }
        if restarts.peek().is_some_and(|(at, _)| *at == n) {
            let (_, who) = restarts.next().expect("peeked");
            // A member that works off a queue reports many deliveries at once, and all would be
            // repeated.
            members.iter().for_each(holds_nothing);
            members[who].kill();
            members[who].run();
            everyone_lists(&all(&members), 3);
        }
        everyone(&members, &line(n));
    }
    let raised = |receiver: &Receiver| -> BTreeSet<_> { receiver.alerts().into_iter().collect() };
    until("the cluster has raised what one member alone has", || {
        let has = raised(&receiver);
        let wants = raised(&wanted);
        let lacks: Vec<_> = wants.difference(&has).collect();
        if lacks.is_empty() && wants.len() > 20 { Ok(()) } else { Err(format!("{lacks:?}")) }
    });
    all_received(&receiver, &members);
    let has = raised(&receiver);
    let wants = raised(&wanted);
    let more: Vec<_> = has.difference(&wants).collect();
    assert!(more.is_empty(), "a member that was never restarted raises none of {more:?}");
    let extra = receiver.count() - has.len();
    assert!(extra <= MAX_IN_FLIGHT, "{extra} copies more than one of each");
    states_are_equal_to(&members);
}

/// All members agree on the states that are not OK. OK states are not kept across a restart.
fn states_are_equal_to(members: &[Member]) {
    until("the members show the same", || {
        for topic in ["few", "high"] {
            let shown = |member: &Member| -> Result<BTreeMap<_, _>, String> {
                let mut events = member.events(topic)?;
                events.retain(|_, level| level != "OK");
                Ok(events)
            };
            let shown = members.iter().map(shown).collect::<Result<Vec<_>, _>>()?;
            if shown.iter().any(|s| *s != shown[0]) {
                return Err(format!("{shown:?}"));
            }
        }
        Ok(())
    });
}

#[test]
fn redundancy_is_changed_by_restarting_one_member_at_a_time() {
    let mut members = cluster(3);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    for redundancy in ["1", "2", "3", "0"] {
        for n in 0..3 {
            let load = Load::start(&events, RATE, TOPICS);
            load.set(&events, &addresses(&members));
            members[n].stop();
            members[n].set("[alert]", "redundancy", redundancy);
            members[n].run();
            everyone_lists(&all(&members), 3);
            load.stop();
            events.all_received(&receiver);
        }
        let owners = if redundancy == "0" { 3 } else { redundancy.parse().expect("a number") };
        owned_by(&members, owners);
        produce(&members, &events, &receiver, Duration::from_secs(1));
        states_are_equal(&all(&members), TOPICS);
    }
    each_once(&receiver, &members);
}

/// Waits until every member lists this number of owners for each topic of the load.
fn owned_by(members: &[Member], owners: usize) {
    for member in members {
        until(&format!("each topic has {owners} owners"), || {
            let cluster = member.cluster()?;
            let topics = cluster["topics"].as_array().into_iter().flatten();
            let counts: Vec<usize> =
                topics.map(|t| t["owners"].as_array().map_or(0, Vec::len)).collect();
            let well = counts.len() >= TOPICS as usize && counts.iter().all(|n| *n == owners);
            if well { Ok(()) } else { Err(cluster["topics"].to_string()) }
        });
    }
}
