//! Network partitions and packet loss.

use std::time::{Duration, Instant};

use e2e::cluster::{everyone_lists, has_status};
use e2e::{Events, Lab, Member, Receiver, until};

use super::{WRITE_TOKEN, lab_of};
use crate::faults::{
    RATE, TOPICS, addresses, all, at_most, each_once, pass, produce, received_once,
    states_are_equal, watch,
};

/// Duration of the partition.
const APART: Duration = Duration::from_mins(1);

/// Time from the end of the partition until all members see each other as alive.
const HEALS: Duration = Duration::from_secs(10);

/// Both sides of a partition raise and send alerts; nothing is sent again after it heals.
fn apart(hosts: u8, groups: &[&[usize]]) {
    let (lab, members) = lab_of(hosts, |_| ());
    let n = usize::from(hosts);
    let receiver = Receiver::start_on(Lab::HERE);
    let events = Events::with_write_token(WRITE_TOKEN);
    watch(&members, TOPICS, &receiver);
    produce(&members, &events, &receiver, Duration::from_secs(2));
    each_once(&receiver, &members);
    let before = events.next();

    lab.split(groups);
    let cut = Instant::now();
    let load = e2e::Load::start(&events, RATE, TOPICS);
    load.set(&events, &addresses(&members));
    for side in groups {
        for other in (0..n).filter(|o| !side.contains(o)) {
            has_status(&members[side[0]], &members[other], "failed");
        }
    }
    // An alert raised on only one side is delivered by that side.
    let heard_by = |side: &&[usize]| {
        let side: Vec<_> = side.iter().map(|n| members[*n].http()).collect();
        events.write(&side, 50, TOPICS)
    };
    let alone: Vec<_> = groups.iter().map(heard_by).collect();
    pass(APART.saturating_sub(cut.elapsed()));
    load.stop();
    events.all_taken();
    events.all_received(&receiver);
    let during = events.next();

    lab.heal();
    let healed = Instant::now();
    everyone_lists(&all(&members), n);
    let took = healed.elapsed();
    assert!(took < HEALS, "healed after {took:?}");
    states_are_equal(&all(&members), TOPICS);
    at_most(&receiver, &members, groups.len());
    produce(&members, &events, &receiver, Duration::from_secs(2));
    at_most(&receiver, &members, groups.len());
    received_once(&receiver, 0..before);
    for numbers in alone {
        received_once(&receiver, numbers);
    }
    received_once(&receiver, during..events.next());
    states_are_equal(&all(&members), TOPICS);
}

#[test]
fn a_partition_of_one_member_from_two_sends_at_most_one_copy_per_side() {
    apart(3, &[&[0], &[1, 2]]);
}

#[test]
fn a_partition_of_two_members_from_two_sends_at_most_one_copy_per_side() {
    apart(4, &[&[0, 1], &[2, 3]]);
}

#[test]
#[ignore = "takes a minute, and the simulator loses packets, too: make soak"]
fn losing_every_fifth_udp_packet_causes_no_duplicates() {
    let (lab, members) = lab_of(3, |_| ());
    let receiver = Receiver::start_on(Lab::HERE);
    let events = Events::with_write_token(WRITE_TOKEN);
    watch(&members, TOPICS, &receiver);
    lab.lose_udp(20);
    produce(&members, &events, &receiver, Duration::from_secs(40));
    each_once(&receiver, &members);
    states_are_equal(&all(&members), TOPICS);
    let lost: u64 = (0..3).map(|n| lab.lost(n)).sum();
    assert!(lost > 20, "packets were lost: {lost}");
}

#[test]
fn the_doctor_reports_two_members_that_are_connected_only_through_a_third() {
    let (lab, members) = lab_of(3, |_| ());
    let doctor = |expect: bool| {
        let at = members[0].http();
        let peer = members[1].http().ip();
        let wanted = format!("{at} cannot receive UDP from {peer}:9090");
        until(&format!("the doctor finds it: {expect}"), || {
            let said = members[2].ctl(&["doctor"]);
            if said.out.contains(&wanted) == expect { Ok(()) } else { Err(format!("{said:?}")) }
        });
    };
    lab.cut_udp(0, &[1]);
    doctor(true);
    everyone_lists(&all(&members), 3);
    lab.heal();
    doctor(false);
}

#[test]
fn a_member_that_can_send_but_not_receive_causes_at_most_one_duplicate() {
    let (lab, members) = lab_of(3, |_| ());
    let receiver = Receiver::start_on(Lab::HERE);
    let events = Events::with_write_token(WRITE_TOKEN);
    watch(&members, TOPICS, &receiver);
    lab.deafen(0, &[1, 2]);
    produce(&members, &events, &receiver, Duration::from_secs(20));
    lab.heal();
    everyone_lists(&all(&members), 3);
    at_most(&receiver, &members, 2);
    states_are_equal(&all(&members), TOPICS);
}

#[test]
fn handlers_are_defined_on_both_sides_of_a_cut_and_the_losing_edit_is_shown() {
    let (lab, members) = lab_of(3, |_| ());
    let url = |n: usize| format!("http://127.0.0.1:{n}/");
    lab.split(&[&[0], &[1, 2]]);
    for (n, id) in [(0, "left"), (1, "right"), (0, "both"), (1, "both")] {
        members[n].define_post_handler("cpu", id, &url(n + 1)).expect("accepted by one side");
    }
    assert_eq!(members[0].handlers("cpu").expect("served"), ["both", "left"]);
    assert_eq!(members[1].handlers("cpu").expect("served"), ["both", "right"]);
    has_status(&members[0], &members[1], "failed");
    lab.heal();
    let read = |member: &Member| -> Result<String, String> {
        let both = member.json("/alerts/topics/cpu/handlers/both")?;
        Ok(both["options"]["url"].as_str().unwrap_or("?").to_owned())
    };
    until("all members have all handlers and the same winning edit", || {
        let urls = members.iter().map(&read).collect::<Result<Vec<_>, _>>()?;
        let lists = members.iter().map(|m| m.handlers("cpu")).collect::<Result<Vec<_>, _>>()?;
        let whole = lists.iter().all(|l| l == &["both", "left", "right"]);
        let same = urls.iter().all(|u| *u == urls[0]);
        if whole && same { Ok(()) } else { Err(format!("{lists:?} {urls:?}")) }
    });
    let winner = usize::from(read(&members[0]).expect("served") == url(2));
    until("all members list the conflict", || {
        for member in &members {
            let conflict = member.cluster()?["conflicts"][0].clone();
            if conflict["winner"].as_str() != Some(&*members[winner].id()) {
                return Err(conflict.to_string());
            }
        }
        Ok(())
    });
    // Its text is kept only by the losing member, or by the member that merged both edits.
    let (by, shown) = until("the losing edit is shown", || {
        for member in &members {
            let conflict = member.cluster()?["conflicts"][0].clone();
            if conflict["lost"].is_string() {
                return Ok((member, conflict));
            }
        }
        Err("by no member".to_owned())
    });
    let text = |key: &str| shown[key].as_str().unwrap_or("?").to_owned();
    assert_eq!((text("topic").as_str(), text("id").as_str()), ("cpu", "both"), "{shown}");
    assert_eq!(text("winner"), members[winner].id(), "{shown}");
    assert_eq!(text("loser"), members[1 - winner].id(), "{shown}");
    assert!(text("lost").contains(&url(2 - winner)), "{shown}");
    by.wait_for_log("overwritten by a concurrent one");
    let said = by.ctl(&["member", "list"]);
    assert_eq!(said.code, Some(0), "conflicts do not break kapacitorctl: {said:?}");
}
