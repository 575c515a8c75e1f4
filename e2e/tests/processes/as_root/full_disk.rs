//! Members on a small disk that fills up.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use e2e::cluster::{add, join, prepare};
use e2e::{Behaviour, Events, Influxd, Load, Member, Receiver, holds, until, within};
use serde_json::json;

use crate::faults::{
    DEFAULT_DELAY, RATE, TOPICS, addresses, all, at_most, each_once, pass, produce, received_once,
    states_are_equal, watch,
};
use crate::problems::{CPU, HOST, put, reported};
use crate::single_member::{EVERY, SHUTDOWN};

#[test]
fn a_full_disk_is_an_error_to_the_client_and_a_metric() {
    let mut member = Member::prepare();
    let disk = SmallDisk::mount(member.directory());
    member.set_data_dir(&disk.0.join("data")).run();
    member.define("before", "stream|from()|log()");
    member.define("every", EVERY);
    let filler = disk.fill();
    let handler = define_while_full(&member);
    let define = |n: u32| {
        let script = format!("stream|from()|log() // {}", "x".repeat(20_000));
        let dbrps = json!([{"db": "d", "rp": "r"}]);
        let id = format!("t{n}");
        member.send(
            "POST",
            "/tasks",
            &json!({"id": id, "type": "stream", "script": script, "dbrps": dbrps}),
        )
    };
    let mut n = 0;
    let refused = until("a definition is refused", || {
        n += 1;
        match define(n) {
            Err(refused) => Ok(refused),
            Ok(_) => Err("it was taken"),
        }
    });
    assert!(refused.starts_with("status 5"), "{refused}");
    assert!(refused.contains("space"), "the reason is given: {refused}");
    assert_eq!(member.metric("kapacitor_disk_failing"), Ok(1.0));
    until("/ready reports it", || {
        let ready = member.ask("GET", "/kapacitor/v1/ready", b"").expect("a response").text();
        if ready.contains("disk") { Ok(()) } else { Err(ready) }
    });
    assert!(member.json("/tasks/before").is_ok(), "existing tasks are served");
    assert!(member.handlers("cpu").expect("served").contains(&handler), "it is in effect");
    fs::remove_file(&filler).expect("removed");
    until("definitions are accepted again", || {
        n += 1;
        define(n)
    });
    until("the disk recovers", || match member.metric("kapacitor_disk_failing")? {
        0.0 => Ok(()),
        other => Err(format!("kapacitor_disk_failing is {other}")),
    });
    let seen = until("events are shown again", || member.events("cpu"));
    assert!(!seen.is_empty());
    member.kill();
    member.run();
    assert!(member.json(&format!("/tasks/t{n}")).is_ok());
    assert!(member.events("cpu").expect("served").len() >= seen.len(), "no event is lost");
    assert!(member.handlers("cpu").expect("served").contains(&handler));
}

#[test]
fn an_alert_after_a_refused_change_is_shown_and_survives_a_crash() {
    let mut member = Member::prepare();
    let disk = SmallDisk::mount(member.directory());
    member.set_data_dir(&disk.0.join("data")).run();
    member.define("every", EVERY);
    let filler = disk.fill();
    define_while_full(&member);
    until("the alert is shown", || match member.events("cpu")?.len() {
        1 => Ok(()),
        count => Err(format!("{count} events")),
    });
    member.json("/silences").expect("served");
    let segment = member.data_dir().join("journal/0000000000000001.segment");
    until("the alert is in the journal", || {
        let bytes = fs::read(&segment).map_err(|error| error.to_string())?;
        let id = b"cpu:host=a";
        bytes.windows(id.len()).any(|at| at == id).then_some(()).ok_or("no record".to_owned())
    });
    member.kill();
    fs::remove_file(&filler).expect("removed");
    member.run();
    assert!(member.events("cpu").expect("served").contains_key("cpu:host=a"));
    // The member has to end before its disk is unmounted.
    member.kill();
}

#[test]
fn a_single_member_with_a_full_disk_sends_no_heartbeat_and_can_be_backed_up() {
    let mut member = Member::prepare();
    let disk = SmallDisk::mount(member.directory());
    let switch = Receiver::start();
    member.set("[alert]", "heartbeat-url", &format!("{:?}", switch.url("/")));
    member.set_data_dir(&disk.0.join("data")).run();
    member.define("every", "stream|from()|log()");
    switch.wait_for(1);
    let filler = disk.fill();
    define_while_full(&member);
    reported(std::slice::from_ref(&member), &["disk"], || {});

    let file = member.directory().join("backup").display().to_string();
    let said = member.cli(&["backup", &file]);
    assert_eq!(said.code, Some(0), "{said:?}");
    let said = Member::start().cli(&["restore", &file]);
    assert!(said.out.contains("added task every"), "{said:?}");

    holds(Duration::from_secs(65), "no more heartbeat comes", || match switch.count() {
        1 => Ok(()),
        count => Err(format!("{count} have come")),
    });
    fs::remove_file(&filler).expect("removed");
    switch.wait_for(2);
}

#[test]
fn sigterm_ends_within_the_shutdown_timeout_even_on_a_full_disk() {
    let mut member = Member::prepare();
    let disk = SmallDisk::mount(member.directory());
    member.set("[http]", "shutdown-timeout", &format!("\"{SHUTDOWN:?}\""));
    member.set_data_dir(&disk.0.join("data")).run();
    member.define("every", EVERY);
    let filler = disk.fill();
    define_while_full(&member);
    let start = Instant::now();
    assert!(member.stop().success());
    let took = start.elapsed();
    assert!(took < 2 * SHUTDOWN, "shutdown-timeout is {SHUTDOWN:?}, it took {took:?}");
    assert!(member.log().contains("failed to flush the last writes to disk"), "{}", member.log());
    fs::remove_file(&filler).expect("removed");
    member.run();
    assert!(member.json("/tasks/every").is_ok());
}

#[test]
fn a_full_disk_at_one_member_loses_nothing_and_delays_little() {
    let mut members = prepare(3);
    let disk = SmallDisk::mount(members[0].directory());
    members[0].set_data_dir(&disk.0.join("data"));
    join(&mut members);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    produce(&members, &events, &receiver, Duration::from_secs(2));
    each_once(&receiver, &members);
    let before = events.next();

    let load = Load::start(&events, RATE, TOPICS);
    load.set(&events, &addresses(&members));
    let mut n = 0;
    let filler = disk.fill();
    // The preallocated space is used up first.
    until("the disk is full", || {
        disk.fill();
        let large = format!("http://127.0.0.1:9/{}", "x".repeat(20_000));
        n += 1;
        let _ = members[0].define_post_handler("other", &format!("h{n}"), &large);
        match members[0].metric("kapacitor_disk_failing") {
            Ok(1.0) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
    pass(Duration::from_secs(10));
    load.stop();
    // No member waits for the one whose disk is full.
    within(DEFAULT_DELAY, || events.all_received(&receiver));
    let during = events.next();
    fs::remove_file(&filler).expect("removed");
    until("the disk accepts writes again", || match members[0].metric("kapacitor_disk_failing") {
        Ok(0.0) => Ok(()),
        other => Err(format!("{other:?}")),
    });
    let twice = at_most(&receiver, &members, 2);
    assert!(twice <= 32, "{twice} events were sent twice: more than one member has in flight");
    produce(&members, &events, &receiver, Duration::from_secs(2));
    at_most(&receiver, &members, 2);
    received_once(&receiver, 0..before);
    received_once(&receiver, during..events.next());
    states_are_equal(&all(&members), TOPICS);
    println!("{twice} of {} events were sent twice", during - before);
}

#[test]
fn crashes_silence_and_a_full_disk_are_reported_by_every_member() {
    let mut members = prepare(2);
    let disk = SmallDisk::mount(members[0].directory());
    let clock = members[0].directory().join("clock").display().to_string();
    let [first, second] = &mut members[..] else { unreachable!() };
    first.set_data_dir(&disk.0.join("data"));
    first.set_faulty();
    first.run();
    let hanging = Receiver::start();
    hanging.behave(Behaviour::Hang);
    let post =
        format!("|alert().crit(lambda: TRUE).stateChangesOnly().post('{}')", hanging.url("/"));
    first.define("deadly", &format!("{CPU}{post}"));
    first.write("cpu,host=a value=1").expect("accepted");
    for attempts in 1..=2 {
        let tried = || (hanging.count() >= attempts).then_some(()).ok_or("no attempt");
        until("the alert is being sent", tried);
        first.kill();
        first.set_variable("KAPACITOR_FAULT_CLOCK", &clock).run();
    }
    second.run();
    add(first, second);
    reported(&members, &HOST[..1], || ());

    // An hour of points and then silence, in steps of two minutes. A finding about a new task shows
    // that the member has seen a step.
    let first = &members[0];
    for step in 0..36 {
        put(first, "clock", &(step * 120).to_string());
        if step < 33 {
            first.write("memory value=1").expect("accepted");
        }
        first.define(&format!("step{step}"), "stream|from().database('elsewhere')|log()");
        until("the member has seen the step", || {
            let seen = first.metric("kapacitor_problems{kind=\"task-definition\"}")?;
            (seen > f64::from(step)).then_some(()).ok_or(format!("{seen} steps"))
        });
    }
    reported(&members, &HOST[1..3], || ());

    let large = format!("http://127.0.0.1:9/{}", "x".repeat(20_000));
    let mut n = 0;
    reported(&members, &HOST[3..], || {
        disk.fill();
        n += 1;
        // Uses up the space that the member has preallocated.
        let _ = first.define_post_handler("other", &format!("h{n}"), &large);
    });
    // The member has to end before its disk is unmounted.
    members[0].kill();
}

#[test]
fn recordings_leave_a_tenth_of_a_small_disk_free() {
    let mut member = Member::prepare();
    let disk = SmallDisk::mount(member.directory());
    let filler = disk.fill();
    let all = 48 << 20;
    let filler = fs::File::options().write(true).open(filler).expect("exists");
    filler.set_len(all * 3 / 4).expect("cut");
    member.set("[replay]", "dir", &format!("{:?}", disk.0)).run();
    member.define("live", "stream|from().measurement('cpu')|where(lambda: FALSE)");
    let request = json!({"id": "r", "task": "live", "stop": "2050-01-01T00:00:00Z"});
    member.send("POST", "/recordings/stream", &request).expect("it begins");
    // One write always fits into the queue, so no point is dropped however slowly it is recorded.
    let mut lines = String::new();
    let mut number = 1_u64;
    while lines.len() < 20 << 20 {
        lines += "cpu value=\"";
        for _ in 0..64 {
            // Values that compress to half at best.
            number = number.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let _ = write!(lines, "{number:x}");
        }
        lines += "\"\n";
    }
    member.write(&lines).expect("accepted");
    let run = until("the recording has ended", || {
        let run = member.json("/recordings/r")?;
        if run["status"] == "failed" { Ok(run) } else { Err(run.to_string()) }
    });
    assert!(run["error"].as_str().is_some_and(|why| why.contains("reserved for alerts")), "{run}");
    let size = run["size"].as_u64().expect("a number");
    assert!(size < all / 4 - all / 10 + 100_000, "{size}");
}

#[test]
fn a_token_that_cannot_be_stored_works_all_the_same() {
    let influxd = Influxd::start();
    let mut member = Member::prepare();
    member.set("[[influxdb]]", "enabled", "true");
    member.set("[[influxdb]]", "urls", &format!("[{:?}]", influxd.url()));
    let disk = SmallDisk::mount(member.directory());
    member.set("[cluster]", "share-definitions", "false");
    member.set_data_dir(&disk.0.join("data")).run();
    let script = format!("dbrp \"d\".\"r\"\nstream|from()|log() // {}", "x".repeat(20_000));
    until("the space that the member has preallocated is used up", || {
        disk.fill();
        member.send("POST", "/tasks", &json!({"script": script})).err().ok_or("it was stored")
    });
    let mut databases = 0;
    until("a token cannot be stored", || {
        disk.fill();
        databases += 1;
        influxd.query(&format!("CREATE DATABASE d{databases}"));
        member.send("POST", "/subscriptions", &json!({})).expect("it subscribes");
        member.log().contains("failed to save the subscription tokens").then_some(()).ok_or("no")
    });
    until("points arrive", || {
        influxd.write(&format!("d{databases}"), "cpu value=1");
        member.metric(&format!("kapacitor_points_received_total{{database=\"d{databases}\""))
    });
    // The member has to end before its disk is unmounted.
    member.kill();
}

/// Defines handlers until the disk refuses one, and raises an event. Returns the handler that could
/// not be saved.
fn define_while_full(member: &Member) -> String {
    let mut n = 0;
    let refused = until("a handler that is being saved is refused", || {
        n += 1;
        let id = format!("h{n}");
        let options = json!({"path": "/tmp/x".repeat(1000)});
        let spec = json!({"id": id, "kind": "log", "options": options});
        match member.send("POST", "/alerts/topics/cpu/handlers", &spec) {
            Err(text) if text.contains("not saved yet") => Ok(id),
            other => Err(format!("{other:?}")),
        }
    });
    member.write("cpu,host=a value=99").expect("accepted");
    refused
}

/// A file system of 48 MB in memory; unmounted when dropped.
struct SmallDisk(PathBuf);

impl SmallDisk {
    fn mount(below: &Path) -> Self {
        let at = below.join("disk");
        fs::create_dir(&at).expect("created");
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", "size=48m", "tmpfs"]).arg(&at);
        let mounted = mount.output().expect("mount runs");
        assert!(
            mounted.status.success(),
            "run the test as root or with e2e/wrappers/rootless.sh: {mounted:?}"
        );
        Self(at)
    }

    /// Fills the free space with a file. Remove the file to free the space again.
    fn fill(&self) -> PathBuf {
        let filler = self.0.join("filler");
        let mut dd = Command::new("dd");
        dd.args(["if=/dev/zero", "bs=4k", "oflag=append", "conv=notrunc"]);
        let filled = dd.arg(format!("of={}", filler.display())).output().expect("dd is there");
        assert!(!filled.status.success(), "it ends when the disk is full");
        filler
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The member may still be running: a lazy unmount completes when the last file is closed.
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}
