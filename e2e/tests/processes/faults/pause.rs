//! Paused members, and peers that never respond.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::time::{Duration, Instant};

use e2e::cluster::{cluster, cluster_of, everyone_lists, has_status};
use e2e::{Events, Load, Receiver, until};
use rustix::process::Signal;

use super::{
    RATE, TOPICS, addresses, all, at_most, each_once, pass, produce, received_once,
    states_are_equal, watch,
};
use crate::cluster::{DELAY, take_over_sooner};

/// `member add` gives up on a silent peer within this time.
const GIVES_UP: Duration = Duration::from_secs(10);

#[test]
fn a_member_paused_for_half_a_minute_duplicates_only_what_was_in_flight() {
    let mut members = cluster(3);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    produce(&members, &events, &receiver, Duration::from_secs(2));
    each_once(&receiver, &members);
    let before = events.next();
    let load = Load::start(&events, RATE, TOPICS);
    load.set(&events, &addresses(&members));
    pass(Duration::from_secs(2));
    members[0].signal(Signal::STOP);
    pass(Duration::from_secs(30));
    members[0].signal(Signal::CONT);
    pass(Duration::from_secs(2));
    load.stop();
    everyone_lists(&all(&members), 3);
    events.all_received(&receiver);
    let twice = at_most(&receiver, &members, 2);
    assert!(twice <= 32, "{twice} events were sent twice: more than one member has in flight");
    let after = events.next();
    produce(&members, &events, &receiver, Duration::from_secs(2));
    at_most(&receiver, &members, 2);
    received_once(&receiver, 0..before);
    received_once(&receiver, after..events.next());
    states_are_equal(&all(&members), TOPICS);
    println!("{twice} of {} events were sent twice", after - before);
}

/// The write waits in the socket, so it races with the news of the removal.
#[test]
fn a_member_that_was_removed_while_paused_accepts_no_write_for_the_cluster() {
    let mut members = cluster(3);
    let id = members[2].id();
    members[2].signal(Signal::STOP);
    has_status(&members[0], &members[2], "failed");
    let said = members[0].ctl(&["member", "remove", &id]);
    assert_eq!(said.code, Some(0), "{}", said.err);
    everyone_lists(&[&members[0], &members[1]], 2);

    let request = "POST /cluster/write?db=d HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
                   Content-Length: 5\r\n\r\nm v=1";
    let mut writer = TcpStream::connect(members[2].http()).expect("it listens");
    writer.write_all(request.as_bytes()).expect("the kernel takes it");
    members[2].signal(Signal::CONT);
    let mut response = String::new();
    writer.read_to_string(&mut response).expect("a response");
    assert!(response.starts_with("HTTP/1.1 503"), "{response}");
}

#[test]
fn a_member_that_accepts_but_never_responds_stalls_no_other() {
    let mut members = cluster_of(3, take_over_sooner);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    produce(&members, &events, &receiver, Duration::from_secs(1));
    // The kernel still accepts its connections, so it is declared down only after a few seconds.
    members[0].signal(Signal::STOP);
    let stopped = Instant::now();
    let writers = addresses(&members[1..]);
    let quick = Duration::from_secs(2);
    let mut slowest = Duration::ZERO;
    for n in 0..20 {
        let start = Instant::now();
        events.write(&writers, 1, TOPICS);
        members[1].define_post_handler("other", &format!("h{n}"), "http://127.0.0.1:9/").expect("");
        members[2].cluster().expect("served");
        members[2].events("t0").expect("served");
        assert!(start.elapsed() < quick, "a request took {:?}", start.elapsed());
        events.all_received(&receiver);
        slowest = slowest.max(start.elapsed());
    }
    // For topics where it came first, the next member waits only for its turn, not for a response.
    assert!(slowest < DELAY + quick, "an event took {slowest:?}");
    members[0].signal(Signal::CONT);
    everyone_lists(&all(&members), 3);
    at_most(&receiver, &members, 2);
    println!("20 events, slowest {slowest:?}, all in {:?}", stopped.elapsed());
}

#[test]
fn adding_a_peer_that_never_responds_times_out_without_stalling_the_cluster() {
    let members = cluster(2);
    let receiver = Receiver::start();
    let events = Events::default();
    watch(&members, TOPICS, &receiver);
    let mute = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = mute.local_addr().expect("bound").to_string();
    std::thread::scope(|scope| {
        let adding = scope.spawn(|| {
            let start = Instant::now();
            (members[0].ctl(&["member", "add", &address]), start.elapsed())
        });
        until("it was dialled", || {
            mute.set_nonblocking(true).map_err(|e| e.to_string())?;
            mute.accept().map(std::mem::forget).map_err(|e| e.to_string())
        });
        produce(&members, &events, &receiver, Duration::from_secs(2));
        let (said, took) = adding.join().expect("it ends");
        assert!(said.code == Some(1) && said.err.contains(&address), "{said:?}");
        assert!(took < GIVES_UP, "it took {took:?}");
    });
    each_once(&receiver, &members);
}
