//! A disk that is full, or hangs.

use std::fs;
use std::time::{Duration, Instant};

use e2e::cluster::join;
use e2e::{Events, Load, Member, Receiver, until};

use super::{
    LONG, RATE, SOON, TOPICS, addresses, all, at_most, each_once, pass, prepare, produce,
    received_once, states_are_equal, watch,
};
use crate::durability::SmallDisk;

#[test]
fn a_full_disk_at_one_member_loses_nothing_and_delays_little() {
    if e2e::program::need("kapacitorctl").is_none() {
        return;
    }
    let members: Option<Vec<Member>> = (0..3).map(|n| prepare(None, n)).collect();
    let Some(mut members) = members else { return };
    let Some(disk) = SmallDisk::mount(members[0].directory()) else { return };
    members[0].set_data_dir(&disk.0.join("data"));
    join(&mut members);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    produce(&members, &events, &receiver, Duration::from_secs(2));
    each_once(&receiver, 3);
    let before = events.next();

    let load = Load::start(&events, RATE, TOPICS);
    load.set(&events, &addresses(&members));
    let mut n = 0;
    let filler = disk.fill();
    // The preallocated space is used up first.
    until(LONG, "the disk is full", || {
        disk.fill();
        let large = format!("http://127.0.0.1:9/{}", "x".repeat(20_000));
        n += 1;
        let _ = members[0].define_post_handler("other", &format!("h{n}"), &large);
        match members[0].metric("kapacitor_disk_failing") {
            Ok(1.0) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
    pass(SOON);
    load.stop();
    // No member waits for the one whose disk is full.
    events.all_received(&receiver, SOON);
    let during = events.next();
    fs::remove_file(&filler).expect("removed");
    until(SOON, "the disk accepts writes again", || {
        match members[0].metric("kapacitor_disk_failing") {
            Ok(0.0) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
    let twice = at_most(&receiver, 3, 2);
    assert!(twice <= 32, "{twice} events were sent twice: more than one member has in flight");
    produce(&members, &events, &receiver, Duration::from_secs(2));
    at_most(&receiver, 3, 2);
    received_once(&receiver, 0..before);
    received_once(&receiver, during..events.next());
    states_are_equal(&all(&members), TOPICS, SOON * 2);
    println!("{twice} of {} events were sent twice", during - before);
}

#[test]
fn a_hanging_disk_holds_up_no_alert_and_is_the_only_problem() {
    let members: Option<Vec<Member>> = (0..2).map(|n| prepare(None, n)).collect();
    let Some(mut members) = members else { return };
    if e2e::program::need("kapacitorctl").is_none() {
        return;
    }
    if members[0].set_faulty().is_none() {
        return;
    }
    join(&mut members);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    members[0].arm("hang write");
    events.write(&addresses(&members), TOPICS, TOPICS);
    events.all_received(&receiver, SOON);
    until(LONG, "/ready reports the disk", || {
        let warnings = members[1].json("/ready")?["warnings"].to_string();
        warnings.contains("a write has not finished").then_some(()).ok_or(warnings)
    });
    let said = members[1].ctl(&["doctor"]).out;
    assert!(said.matches('✗').count() == 1 && said.contains("disk"), "{said}");
    let refused =
        members[0].define_post_handler("other", "h", &receiver.url("/")).expect_err("no disk");
    assert!(refused.contains("a write has not finished"), "{refused}");

    members[0].disarm();
    until(SOON, "the member accepts changes again", || {
        members[0].define_post_handler("other", "h", &receiver.url("/"))
    });
    received_once(&receiver, 0..events.next());
}

#[test]
fn an_alert_waits_for_its_write_but_not_for_long() {
    let Some(mut member) = Member::prepare() else { return };
    if member.set_faulty().is_none() {
        return;
    }
    member.run();
    let receiver = Receiver::start();
    member.define(
        "t",
        &format!("stream|from()|alert().crit(lambda: TRUE).post('{}')", receiver.url("/")),
    );
    member.write("m value=1").expect("accepted");
    receiver.wait_for(1, SOON);
    member.arm("hang write:event");
    let start = Instant::now();
    member.write("m value=2").expect("accepted");
    receiver.wait_for(2, SOON);
    let took = receiver.received()[1].at - start;
    assert!(took >= Duration::from_millis(100), "it was sent after {took:?}");
}
