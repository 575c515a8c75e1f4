//! Wrong wall clocks: alerts do not depend on them, and the doctor reports them.

use std::time::Duration;

use e2e::{Events, Member, Receiver, until};

use super::{SOON, TOPICS, all, each_once, join, prepare, produce, states_are_equal, watch};
use crate::cluster::everyone_lists;

/// Sets the clock of a member that was started with this file.
fn set(clock: &std::path::Path, seconds: i64) {
    let next = clock.with_extension("next");
    std::fs::write(&next, seconds.to_string()).expect("written");
    std::fs::rename(&next, clock).expect("renamed");
}

#[test]
fn setting_a_clock_back_or_forward_changes_nothing() {
    if e2e::program::need("kapacitorctl").is_none() {
        return;
    }
    let members: Option<Vec<Member>> = (0..3).map(|n| prepare(None, n)).collect();
    let Some(mut members) = members else { return };
    let clock = members[0].directory().join("clock");
    let variable = clock.display().to_string();
    let Some(wrong) = members[0].set_faulty() else { return };
    wrong.set_variable("KAPACITOR_FAULT_CLOCK", &variable);
    join(&mut members);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    let step = Duration::from_secs(2);
    produce(&members, &events, &receiver, step);
    let boot = |members: &[Member]| {
        let cluster = members[1].cluster().expect("served");
        let id = members[0].id();
        let of = cluster["members"].as_array().expect("a list").iter().find(|m| m["id"] == id);
        of.and_then(|m| m["boot"].as_u64()).expect("its boot generation is known")
    };
    let first = boot(&members);
    for seconds in [-3600, 86_400, -86_400] {
        set(&clock, seconds);
        produce(&members, &events, &receiver, step);
        // A restart takes its boot generation from the clock only if that is higher.
        members[0].stop(SOON);
        members[0].set_variable("KAPACITOR_FAULT_CLOCK", &variable);
        members[0].run();
        everyone_lists(&all(&members), 3);
        produce(&members, &events, &receiver, step);
    }
    assert!(boot(&members) > first + 86_000_000, "still over a day ahead");
    each_once(&receiver, 3);
    states_are_equal(&all(&members), TOPICS, SOON);
}

#[test]
fn the_doctor_finds_nothing_until_a_clock_is_off() {
    if e2e::program::need("kapacitorctl").is_none() {
        return;
    }
    let members: Option<Vec<Member>> = (0..3).map(|n| prepare(None, n)).collect();
    let Some(mut members) = members else { return };
    let clock = members[0].directory().join("clock");
    let Some(wrong) = members[0].set_faulty() else { return };
    wrong.set_variable("KAPACITOR_FAULT_CLOCK", &clock.display().to_string());
    join(&mut members);
    let doctor = |code: i32, expect: &str| {
        until(SOON, &format!("the doctor says {expect:?}"), || {
            let said = members[1].ctl(&["doctor"]);
            let well = said.code == Some(code) && said.out.contains(expect);
            if well { Ok(()) } else { Err(format!("{said:?}")) }
        });
    };
    doctor(
        0,
        "3 of 3 members responded; checked: known problems, names, ports, clocks, keys\nnothing",
    );
    set(&clock, 60);
    doctor(1, &format!("the clock of {} is 60.", members[0].http()));
}
