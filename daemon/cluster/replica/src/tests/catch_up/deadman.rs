//! A `deadman` reports a host's silence, and does not mistake a gap in the writes for it.

use model::Dbrp;

use super::*;

#[test]
fn a_deadman_does_not_take_the_first_seconds_of_a_gap_for_silence() {
    for unnoticed in [4, 8, 14] {
        let mut lab = Lab::new("|where(lambda: \"host\" == 'a')|deadman(0.0, 5s)");
        lab.start(None);
        lab.run_until(20);

        // Probes find nothing newer until the hosts collect again.
        lab.fault = Some(Fault::Block);
        for _ in 0..unnoticed {
            lab.known = usize::MAX;
            lab.run_until(lab.second + 1);
        }
        lab.known = 0;
        lab.run_until(60);
        lab.fault = None;
        assert_eq!(lab.finish(), [""; 0], "{unnoticed} s");
    }
}

#[test]
fn the_backlog_of_a_writer_defers_the_alert_of_a_deadman_but_does_not_end_it() {
    for (copy_in, expect) in [(None, "210"), (Some(203), "220"), (Some(213), "210")] {
        let mut lab = Lab::new("|where(lambda: \"host\" == 'a')|deadman(0.0, 10s)");
        lab.way = WriteKind::Cluster;
        lab.start(None);
        lab.suffer(Fault::Stop);

        // The task has read the host's points up to second 190. Only other hosts go on.
        let copy = lab.stored.last().cloned().expect("a point");
        for second in 191..240 {
            let now = Instant::START + Duration::from_secs(second);
            let write = lab.log.add(now, &dbrp(), lab.way, second);
            let points = (copy_in == Some(second)).then(|| copy.clone()).into_iter().collect();
            lab.replica.as_mut().expect("it runs").handle_points(Points {
                write,
                points,
                bytes: 0,
            });
            lab.work(at(now));
        }
        assert_eq!(lab.sent, [format!("host=a {expect} CRITICAL")], "{copy_in:?}");
    }
}

#[test]
fn a_repeated_write_that_has_waited_for_a_read_does_not_revive_a_host() {
    let mut lab = Lab::new("|deadman(0.0, 10s, lambda: \"host\" == 'a')");
    lab.retired = 100;
    lab.start(None);
    lab.run_until(100);
    let last = lab.stored.last().cloned().expect("a point");
    lab.run_until(130);
    let stored = lab.snapshot(SnapshotOrigin::Stop);
    lab.replica = None;
    lab.run_until(160);

    lab.is_slow = true;
    lab.restart(&stored);
    let write = lab.log.add(Instant::START + Duration::from_secs(150), &dbrp(), lab.way, 0);
    let replica = lab.replica.as_mut().expect("it runs");
    replica.handle_points(Points { write, points: [last].into(), bytes: 0 });
    lab.is_slow = false;
    for _ in 0..2 {
        let slice = lab.read();
        lab.replica.as_mut().expect("it runs").handle_slice(slice);
    }
    assert_eq!(lab.finish(), ["host=a 120 CRITICAL"]);
}

#[test]
fn in_a_gap_a_deadman_counts_the_points_that_were_stored_since_the_last_read() {
    let mut lab = Lab::new("|where(lambda: \"host\" == 'b')|deadman(0.0, 10s)");
    lab.start(None);
    lab.fault = Some(Fault::Block);
    for second in (9..100).step_by(10) {
        // All hosts collect at the same time, so probes find nothing newer for the rest of an
        // interval. This host flushes just before its end.
        lab.run_until(second - 8);
        lab.known = 0;
        lab.run_until(second - 4);
        while lab.second < second {
            lab.known = usize::MAX;
            lab.run_until(lab.second + 1);
        }
        lab.known = usize::MAX;

        let Dbrp { db: database, rp: policy } = &dbrp();
        let interner = &mut Interner::new();
        let points = line_protocol::parse(
            b"m,host=b v=1i",
            lab.now().wall,
            Precision::Nanos,
            interner,
            database,
            policy,
        );
        lab.stored.extend(points.expect("valid"));
    }
    assert_eq!(lab.finish(), ["host=b 110 CRITICAL"]);
}

#[test]
fn a_timer_that_may_report_silence_waits_for_the_next_write_or_for_15_s_without_any() {
    let deadman = "|deadman(0.0, 10s)";
    let barrier = "|barrier().idle(13s)|alert().crit(lambda: FALSE)";
    // The host's last point comes in second 143, and the database's last write as given.
    for (rule, last_write, is_probed, sent_in) in [
        (deadman, 193, false, Some(163)),
        (deadman, 153, true, Some(168)),
        (deadman, 143, true, Some(160)),
        (barrier, 193, false, None),
    ] {
        let mut lab = Lab::new(rule);
        lab.start(None);
        lab.run_until(1);
        let mut first_sent = None;
        for second in 2..200 {
            let now = Instant::START + Duration::from_secs(second);
            if second % 10 == 3 && second <= last_write {
                let write = lab.log.add(now, &dbrp(), WriteKind::Subscription, second);
                let count = usize::from(second <= 143);
                let point = Point { time: at(now).wall, ..Point::clone(&lab.stored[0]) };
                let points = Points { write, points: [Arc::new(point)][..count].into(), bytes: 0 };
                lab.replica.as_mut().expect("it runs").handle_points(points);
            }
            if second == 100 {
                lab.probes = 0;
            }
            lab.probe(now);
            lab.work(at(now));
            first_sent = first_sent.or(lab.sent.first().map(|_| second));
        }
        assert_eq!((lab.probes > 0, first_sent), (is_probed, sent_in), "{rule}, {last_write}");
    }
}

/// With other times, the members' alerts would be different events, and both would be sent.
#[test]
fn a_copy_of_a_deadman_that_waits_for_a_probe_raises_its_alert_with_the_same_time() {
    let sent = |copy_in: Option<u64>| {
        let mut lab = Lab::new("|where(lambda: \"host\" == 'a')|deadman(0.0, 2s)");
        lab.start(None);
        lab.run_until(20);
        for second in 21..60 {
            lab.second = second;
            if copy_in == Some(second) {
                assert_eq!(lab.sent, [""; 0], "it still waits");
                lab.replace_with_copy();
            }
            lab.probe(lab.now().into());
            lab.work(lab.now());
        }
        lab.sent
    };

    assert_eq!(sent(None), ["host=a 024 CRITICAL"]);
    for second in [21, 25, 30, 34] {
        assert_eq!(sent(Some(second)), sent(None), "copied in second {second}");
    }
}

impl Lab {
    /// Starts the task again, with its own state as the copy from another member.
    fn replace_with_copy(&mut self) {
        let now = self.now();
        let copy = rpc::TaskState {
            snapshot: self.snapshot(SnapshotOrigin::Peer).bytes,
            agents: Vec::new(),
            offers: Vec::new(),
            includes: vec![self.log.last()],
            page: self.log.page(now.into(), None, 0),
        };
        let task = || self.compiled.start().expect("valid");
        let state = State::adopt(task(), &copy, None, now.wall).expect("readable");
        let state = Box::new(state.expect("nothing is stored"));

        let mut replica = Replica::starting(self.compiled.clone(), task(), now, &self.log);
        replica.check(now.into(), &self.log);
        assert!(matches!(replica.poll_output(), Some(Output::Ask(_))));
        replica.handle_response(now, Response::Copied(state), &self.log);
        self.replica = Some(replica);
    }
}

#[test]
fn a_host_that_was_reported_just_before_a_crash_recovers_if_its_points_were_only_late() {
    let mut lab = Lab::new("|deadman(0.0, 10s, lambda: \"host\" == 'a')");
    lab.start(None);
    lab.run_until(90);
    let periodic = lab.snapshot(SnapshotOrigin::Crash);
    lab.retired = 105;
    lab.run_until(125);
    assert_eq!(lab.sent, ["host=a 120 CRITICAL"]);

    // The writer delivers its buffer while the member is down, so the gap shows no silence.
    lab.replica = None;
    lab.retired = u64::MAX;
    for second in 106..=125 {
        lab.second = second;
        lab.store();
    }
    lab.run_until(160);
    lab.restart(&periodic);
    assert_eq!(lab.finish(), ["host=a 120 CRITICAL", "host=a 130 OK"]);
}

#[test]
fn an_old_point_that_is_read_in_a_gap_does_not_revive_a_host() {
    let mut lab = Lab::new("|deadman(0.0, 10s, lambda: \"host\" == 'a')");
    lab.retired = 60;
    lab.start(None);
    lab.run_until(130);
    let stored = lab.snapshot(SnapshotOrigin::Stop);
    lab.replica = None;
    let time = at(Instant::START + Duration::from_secs(115)).wall;
    lab.store_lines(&format!("m,host=a v=1i {}", time.0));
    lab.run_until(160);
    lab.restart(&stored);
    assert_eq!(lab.finish(), ["host=a 080 CRITICAL"]);
}
