//! Writes come late, because they are delayed or because the process stalls.

use super::*;

impl Cluster {
    /// Pauses the first host. Its writes arrive shortly after it has resumed, newest first.
    fn pause(&mut self, seconds: u64) {
        let first = self.written + 1;
        self.hosts[0].is_paused = true;
        self.write(seconds, &self.others(0).collect::<Vec<_>>());
        self.hosts[0].is_paused = false;
        self.run(2 * STEP);
        for number in (first..=self.written).rev() {
            self.deliver(0, number, WriteKind::Cluster);
        }
    }

    fn write_to_all(&mut self, count: u64) {
        self.write(count, &(0..self.hosts.len()).collect::<Vec<_>>());
    }
}

#[test]
fn a_pause_changes_no_result_and_only_a_long_one_needs_a_copy() {
    for (hosts, seconds, copies) in [(2, 2, 0), (2, 20, 0), (3, 3, 0), (3, 25, 0), (3, 70, 1)] {
        let mut cluster = Cluster::start(hosts);
        cluster.pause(seconds);
        cluster.write_to_all(5);
        let case = format!("{hosts} hosts, {seconds} s");
        assert_eq!(cluster.sums(), vec![cluster.written; hosts], "{case}");
        assert_eq!((cluster.copies()[0], cluster.raised), (copies, vec![]), "{case}");
    }
}

#[test]
fn a_paused_member_raises_the_alerts_of_a_silence_during_its_pause() {
    let mut cluster = Cluster::start(3);
    // If both began together, the others would take them for a partition.
    cluster.run(SECOND);
    cluster.hosts[0].is_paused = true;
    cluster.run(7 * SECOND);
    cluster.pause(5);
    cluster.write_to_all(3);
    let count = |n| cluster.raised.iter().filter(|(host, _)| *host == n).count();
    assert!(count(1) > 2);
    assert_eq!((count(0), cluster.copies()[0]), (count(1), 0));
}

#[test]
fn a_member_that_has_missed_a_write_compares_before_it_reports_silence() {
    let mut cluster = Cluster::start(3);
    cluster.write(1, &[1, 2]);
    cluster.write_to_all(6);

    // Each of the next two intervals of the `deadman` has one write, just before its end.
    cluster.run(9 * STEP);
    cluster.write_to_all(1);
    cluster.run(SECOND);
    cluster.write(1, &[1, 2]);
    cluster.write_to_all(6);
    assert_eq!((cluster.sums(), cluster.raised), (vec![cluster.written; 3], vec![]));
}

#[test]
fn a_member_that_gets_its_writes_later_and_later_needs_no_copy() {
    let mut cluster = Cluster::start(3);
    for number in 4..20 {
        cluster.write(2, &[1, 2]);
        cluster.deliver(0, number, WriteKind::Cluster);
    }
    for number in 20..=cluster.written {
        cluster.deliver(0, number, WriteKind::Cluster);
    }
    cluster.write_to_all(2);
    assert_eq!(cluster.sums(), [cluster.written; 3]);
    assert_eq!((cluster.copies(), cluster.raised), (vec![0; 3], vec![]));
}

#[test]
fn nobody_copies_if_each_member_gets_another_write_late() {
    let mut cluster = Cluster::start(3);
    for late in [0, 1, 2, 0, 1, 2] {
        cluster.write(1, &cluster.others(late).collect::<Vec<_>>());
        cluster.write_to_all(1);
        cluster.deliver(late, cluster.written - 1, WriteKind::Cluster);
    }
    cluster.write_to_all(1);
    assert_eq!(cluster.sums(), [cluster.written; 3]);
    assert_eq!((cluster.copies(), cluster.raised), (vec![0; 3], vec![]));
}

#[test]
fn a_stall_of_all_members_is_no_silence() {
    for (hosts, seconds) in [(1, 10), (3, 10), (1, 100), (3, 100)] {
        let mut cluster = Cluster::start(hosts);
        cluster.now = cluster.now + seconds * SECOND;
        cluster.run(2 * STEP);
        cluster.write_to_all(8);
        assert_eq!((cluster.sums(), &cluster.raised), (vec![11; hosts], &vec![]), "{seconds} s");
        cluster.run(5 * SECOND);
        assert!(cluster.raised.contains(&(0, "silent".into())));
    }
}

#[test]
fn a_task_starts_even_if_its_process_keeps_stalling() {
    let mut cluster = Cluster::start(3);
    cluster.hosts[1..].iter_mut().for_each(|host| host.replica.stop(Stop::Remove));
    let Host { replica, log, .. } = &mut cluster.hosts[0];
    *replica =
        Replica::starting(compiled(0), compiled(0).start().expect("valid"), at(cluster.now), log);
    (0..3).for_each(|_| cluster.pause(2));
    assert!(cluster.hosts[0].replica.has_state());
}

#[test]
fn a_task_gets_its_copy_although_its_queue_overflows_until_then() {
    let mut cluster = Cluster::start(2);
    while cluster.copies()[0] == 0 {
        cluster.written += 1;
        assert!(cluster.written < 100, "it stays behind");
        cluster.overflow(0, cluster.written);
        cluster.deliver(1, cluster.written, WriteKind::Cluster);
        cluster.run(STEP);
    }
    cluster.write_to_all(3);
    assert_eq!((cluster.sums(), cluster.raised), (vec![cluster.written; 2], vec![]));
}

#[test]
fn a_slow_member_waits_longer_for_a_page_and_still_knows_when_its_writes_came() {
    let mut cluster = Cluster::start(2);
    let written = cluster.now;
    cluster.deliver(1, 4, WriteKind::Cluster);
    let [slow, other] = &mut cluster.hosts[..] else { unreachable!() };
    assert_eq!(slow.log.contact.deadline(), SECOND);

    let asked = written + SECOND / 2;
    let (_, request) = slow.log.tick(asked)[0];
    let answered = asked + 3 * SECOND;
    assert!(answered < asked + slow.log.contact.deadline());
    slow.log.handle_page(answered, id(1), Some(other.log.serve(asked, request)), |_| false);
    let overdue: Vec<_> =
        slow.log.overdue(&dbrp(), Instant::START).map(|write| write.since).collect();
    assert_eq!(overdue, [written]);
}

#[test]
fn a_short_stall_does_not_hide_a_long_one_just_before() {
    let mut cluster = Cluster::start(3);
    for seconds in [12, 2] {
        cluster.now = cluster.now + seconds * SECOND;
        for host in &mut cluster.hosts {
            host.log.contact.note_running(cluster.now);
        }
    }
    cluster.write_to_all(4);
    assert_eq!((cluster.sums(), cluster.raised), (vec![7; 3], vec![]));
}

#[test]
fn stalls_that_keep_a_deadman_from_counting_are_reported_as_a_gap() {
    for (stalls, is_reported) in [(1, false), (5, true)] {
        let mut cluster = Cluster::start(1);
        for _ in 0..stalls {
            cluster.now = cluster.now + 4 * SECOND;
            cluster.write_to_all(1);
        }
        assert_eq!(!cluster.gaps.is_empty(), is_reported, "{stalls} stalls");
    }
}

#[test]
fn a_task_whose_queue_overflows_handles_the_queued_writes_unless_they_are_old() {
    for (seconds, sum) in [(20, 5), (40, 4)] {
        let mut cluster = Cluster::start(1);
        cluster.deliver(0, 4, WriteKind::Cluster);
        cluster.now = cluster.now + seconds * SECOND;
        cluster.overflow(0, 5);
        cluster.written = 5;
        cluster.run(SECOND);
        cluster.write_to_all(1);
        assert_eq!((cluster.sums(), cluster.gaps.len()), (vec![sum], 1), "{seconds} s");
    }
}

#[test]
fn a_task_that_has_stalled_outwaits_the_others_while_they_hope_for_a_forgotten_write() {
    // The outcome must not depend on which host happens to ask first.
    for millis in [0, 100, 200, 300, 400] {
        let mut cluster = Cluster::start(3);
        cluster.hosts[0].is_paused = true;
        cluster.write(70, &[1, 2]);
        cluster.hosts[0].is_paused = false;
        cluster.run(Duration::from_millis(millis));
        cluster.deliver(0, 4, WriteKind::Cluster);
        for _ in 0..50 {
            // Late writes keep the last host hoping.
            cluster.write(1, &[0, 1]);
            cluster.deliver(2, cluster.written, WriteKind::Cluster);
        }
        cluster.write_to_all(5);
        assert_eq!(cluster.sums(), [cluster.written; 3], "the write comes after {millis} ms");
    }
}
