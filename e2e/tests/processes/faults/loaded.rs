//! Changes under load. These use the whole machine, so parallel test runs skip them. To run them:
//! `cargo test --test processes -- --ignored --test-threads 1`.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use e2e::cluster::{add, cluster, everyone_lists};
use e2e::{Events, Load, Member, Receiver, until, within};
use serde_json::json;

use super::{DEFAULT_DELAY, TOPICS, addresses, all, each_once, pass, states_are_equal, watch};

#[test]
#[ignore = "needs the machine for itself"]
fn a_rolling_restart_and_a_join_at_a_thousand_events_a_second_send_each_once() {
    let mut members = cluster(3);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    let begun = Instant::now();
    let load = Load::start(&events, 1_000, TOPICS);
    load.set(&events, &addresses(&members));
    for n in 0..3 {
        pass(Duration::from_secs(2));
        members[n].stop();
        members[n].run();
        everyone_lists(&all(&members), 3);
    }
    let mut joiner = Member::prepare();
    joiner.run();
    members.push(joiner);
    add(&members[0], &members[3]);
    load.set(&events, &addresses(&members));
    everyone_lists(&all(&members), 4);
    pass(Duration::from_secs(2));
    load.stop();
    events.all_taken();
    println!("{} events in {:?}", events.next(), begun.elapsed());
    events.all_received(&receiver);
    each_once(&receiver, &members);
    states_are_equal(&all(&members), TOPICS);
}

/// Events per second while the cluster grows and shrinks.
const CHANGING: u64 = 100;

#[test]
#[ignore = "needs the machine for itself"]
fn a_cluster_that_grows_to_seven_and_shrinks_to_one_under_load_loses_nothing() {
    let mut members = cluster(1);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    let editing = AtomicBool::new(true);
    let edits = AtomicU64::new(0);
    let load = Load::start(&events, CHANGING, TOPICS);
    load.set(&events, &addresses(&members));
    let first = members[0].http();
    let login = format!("Bearer {}", members[0].token());
    std::thread::scope(|scope| {
        scope.spawn(|| edit(first, &login, &receiver, &editing, &edits));
        for n in 1..7 {
            let mut joiner = Member::prepare();
            joiner.run();
            add(&members[n / 2], &joiner);
            members.push(joiner);
            load.set(&events, &addresses(&members));
            everyone_lists(&all(&members), n + 1);
        }
        pass(Duration::from_secs(2));
        editing.store(false, Ordering::Relaxed);
    });
    comes_to_rest(load, &events, &receiver, &members);
    for left in [3, 1] {
        let load = Load::start(&events, CHANGING, TOPICS);
        load.set(&events, &addresses(&members));
        editing.store(true, Ordering::Relaxed);
        std::thread::scope(|scope| {
            scope.spawn(|| edit(first, &login, &receiver, &editing, &edits));
            while members.len() > left {
                pass(Duration::from_secs(1));
                let gone = members.pop().expect("more than one");
                load.set(&events, &addresses(&members));
                let said = members[members.len() / 2].ctl(&["member", "remove", &gone.id()]);
                assert_eq!((said.code, said.err.as_str()), (Some(0), ""));
                everyone_lists(&all(&members), members.len());
            }
            editing.store(false, Ordering::Relaxed);
        });
        comes_to_rest(load, &events, &receiver, &members);
    }
    each_once(&receiver, &members);
}

/// Ends the load, and checks that everything has arrived and all members are equal.
fn comes_to_rest(load: Load, events: &Events, receiver: &Receiver, members: &[Member]) {
    load.stop();
    events.all_taken();
    // Each of seven members may hold an event for three delays.
    within(DEFAULT_DELAY * 7 * 3, || events.all_received(receiver));
    states_are_equal(&all(members), TOPICS);
    handlers_are_equal(members);
}

/// Edits handlers repeatedly: changes the path of the load's handlers, and creates and deletes
/// others.
fn edit(
    member: std::net::SocketAddr,
    login: &str,
    receiver: &Receiver,
    go_on: &AtomicBool,
    edits: &AtomicU64,
) {
    let headers = [("Authorization", login)];
    let send = |method: &str, path: &str, body: &serde_json::Value| {
        let path = format!("/kapacitor/v1/alerts/topics/{path}");
        let answer =
            e2e::http::request(member, method, &path, &headers, body.to_string().as_bytes());
        answer.expect("a response").success().unwrap_or_else(|e| panic!("{method} {path}: {e}"));
    };
    while go_on.load(Ordering::Relaxed) {
        let n = edits.fetch_add(1, Ordering::Relaxed);
        let topic = n % TOPICS;
        let url = receiver.url(&format!("/{n}"));
        let body = json!({"id": "post", "kind": "post", "options": {"url": url}});
        send("PUT", &format!("t{topic}/handlers/post"), &body);
        let other = json!({"id": format!("h{n}"), "kind": "log", "options": {"path": "/dev/null"}});
        send("POST", &format!("x{topic}/handlers"), &other);
        if n >= 10 {
            send("DELETE", &format!("x{topic}/handlers/h{}", n - 8), &json!(null));
        }
        pass(Duration::from_millis(20));
    }
}

fn handlers_are_equal(members: &[Member]) {
    until("every member has the same handlers", || {
        for topic in (0..TOPICS).flat_map(|t| [format!("t{t}"), format!("x{t}")]) {
            let path = format!("/alerts/topics/{topic}/handlers");
            let lists = members.iter().map(|m| m.json(&path)).collect::<Result<Vec<_>, _>>()?;
            if let Some(other) = lists.iter().find(|l| **l != lists[0]) {
                return Err(format!("{} against {other}", lists[0]));
            }
        }
        Ok(())
    });
}

/// Handler specs, and the topics they are spread over.
const SPECS: usize = 10_000;
const MANY_TOPICS: usize = 1_000;

#[test]
#[ignore = "needs the machine for itself"]
fn ten_thousand_handlers_converge_on_five_members_and_a_joiner_has_them_all() {
    let mut members = cluster(5);
    std::thread::scope(|scope| {
        for part in 0..20 {
            let member = &members[part % 5];
            scope.spawn(move || {
                for n in (part..SPECS).step_by(20) {
                    let topic = format!("t{}", n % MANY_TOPICS);
                    let id = format!("h{n}");
                    let url = format!("http://127.0.0.1:9/{n}");
                    member.define_post_handler(&topic, &id, &url).expect("defined");
                }
            });
        }
    });
    let have_all = |member: &Member| {
        let n = member.metric("kapacitor_alert_handlers")?;
        if n == SPECS as f64 { Ok(()) } else { Err(n.to_string()) }
    };
    for member in &members {
        until("a member has every handler", || have_all(member));
    }
    let mut joiner = Member::prepare();
    joiner.run();
    let start = Instant::now();
    add(&members[0], &joiner);
    until("the joiner has every handler", || have_all(&joiner));
    println!("the joiner took {:?}", start.elapsed());
    members.push(joiner);
    everyone_lists(&all(&members), 6);
    for topic in [0, 1, MANY_TOPICS / 2, MANY_TOPICS - 1] {
        let path = format!("/alerts/topics/t{topic}/handlers");
        let lists: Vec<_> = members.iter().map(|m| m.json(&path).expect("served")).collect();
        assert!(lists.iter().all(|l| *l == lists[0]), "topic t{topic}");
        assert_eq!(lists[0]["handlers"].as_array().map(Vec::len), Some(SPECS / MANY_TOPICS));
    }
}
