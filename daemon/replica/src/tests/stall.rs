//! A process stalls while its task is in some phase, and then reads the waiting writes in any order.

use super::*;

impl Cluster {
    /// Pauses the first of three hosts. Its backlog arrives shortly after it has resumed, newest first.
    fn pause(&mut self, seconds: u64) {
        let first = self.written + 1;
        self.hosts[0].is_paused = true;
        self.write(seconds, &[1, 2]);
        self.hosts[0].is_paused = false;
        self.hosts[0].log.contact.note_running(self.now);
        self.run(2 * STEP);
        for number in (first..=self.written).rev() {
            self.deliver(0, number, WriteKind::Cluster);
        }
    }

    fn restart_task(&mut self) {
        let Host { replica, log, .. } = &mut self.hosts[0];
        *replica = Replica::starting(spec(0), spec(0).start().expect("valid"), at(self.now), log);
    }
}

#[test]
fn a_backlog_counts_once_even_if_it_is_older_than_the_logs() {
    for seconds in [3, RETENTION.as_secs() + 10] {
        for phase in ["running", "behind", "starting"] {
            let mut cluster = Cluster::start(3);
            match phase {
                "behind" => cluster.write(12, &[1, 2]),
                "starting" => cluster.restart_task(),
                _ => {}
            }
            assert_eq!(cluster.hosts[0].replica.is_quiet(), phase != "running");
            cluster.pause(seconds);
            cluster.write(20, &[0, 1, 2]);
            assert_eq!(cluster.sums(), [cluster.written; 3], "{phase}, {seconds} s");
            assert_eq!(cluster.raised, [], "{phase}, {seconds} s");
        }
    }
}

#[test]
fn a_task_that_starts_without_a_copy_sorts_its_backlog() {
    let mut cluster = Cluster::start(3);
    cluster.hosts[1..].iter_mut().for_each(|host| host.replica.stop(Stop::Remove));
    cluster.restart_task();
    cluster.pause(5);
    cluster.write(3, &[0, 1, 2]);
    assert_eq!((cluster.sums()[0], cluster.raised), (8, vec![]));
}

#[test]
fn a_stall_does_not_use_up_the_time_of_a_search() {
    let mut cluster = Cluster::start(3);
    cluster.restart_task();
    cluster.hosts[0].holds_asks = true;
    for seconds in [0, 40] {
        cluster.run(STEP);
        cluster.pause(seconds);
        let Host { replica, log, .. } = &mut cluster.hosts[0];
        replica.handle_response(at(cluster.now), Response::Running, log);
        cluster.run(STEP);
    }
    cluster.hosts[0].holds_asks = false;
    cluster.write(3, &[0, 1, 2]);
    assert_eq!((cluster.sums(), cluster.raised), (vec![46; 3], vec![]));
}

#[test]
fn a_task_starts_even_if_its_process_keeps_stalling() {
    let mut cluster = Cluster::start(3);
    cluster.hosts[1..].iter_mut().for_each(|host| host.replica.stop(Stop::Remove));
    cluster.restart_task();
    (0..3).for_each(|_| cluster.pause(2));
    assert!(cluster.hosts[0].replica.has_state());
}
