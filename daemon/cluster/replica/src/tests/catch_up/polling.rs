//! A member that polls must send what one with a subscription sends.

use super::*;

/// Tells if the write of a second is pushed as well.
type Pushes = fn(u64) -> bool;

impl Lab {
    pub(super) fn polling(rule: &str) -> Self {
        let mut lab = Self::new(rule);
        lab.log.start_polling(&dbrp());
        lab.start(None);
        lab.poll(lab.now().into());
        lab
    }

    pub(super) fn poll_until(&mut self, end: u64, is_pushed: Pushes) {
        while self.second < end {
            self.second += 1;
            let points = self.store();
            let now = Instant::from(self.now()) + Duration::from_millis(100);
            let Some(replica) = &mut self.replica else { continue };
            if is_pushed(self.second) {
                let write = self.log.add(now, &dbrp(), WriteKind::Cluster, self.second);
                replica.handle_points(Points { write, points, bytes: 0 });
            }
            self.work(at(now));
            if self.second.is_multiple_of(10) {
                self.poll(now + COMPARE_INTERVAL);
            }
        }
    }

    /// Brings all stored points again.
    fn poll(&mut self, now: Instant) {
        assert_eq!(self.log.polled().count(), 1, "the task has asked for polls");
        let mut points = self.stored.clone();
        points.sort_by_key(|point| point.time);
        for part in points.chunks(100) {
            let write = self.log.add_polled(now, &dbrp(), Polled::Current);
            let replica = self.replica.as_mut().expect("it runs");
            replica.handle_points(Points { write, points: part.into(), bytes: 0 });
            self.work(at(now));
        }
        let poll = EndedPoll { began: now, is_needed: true };
        self.log.end_poll(&dbrp(), poll);
        self.work(at(now));
    }

    fn finish_polling(mut self, is_pushed: Pushes) -> Vec<String> {
        self.poll_until(300, is_pushed);
        self.finish()
    }
}

#[test]
fn polling_changes_no_alert_whichever_points_are_also_pushed() {
    let cases: [(&str, Pushes); 4] = [
        ("none", |_| false),
        ("all", |_| true),
        ("pushes begin between two polls", |second| second >= 116),
        ("pushes stop", |second| second < 143),
    ];
    for rule in RULES {
        for (case, is_pushed) in cases {
            let sent = Lab::polling(rule).finish_polling(is_pushed);
            assert_eq!(sent, undisturbed(rule), "{case}: {rule}");
        }
    }
}

#[test]
fn a_task_resumes_polling_after_a_restart_between_two_polls() {
    for rule in RULES {
        let mut lab = Lab::polling(rule);
        lab.poll_until(148, |_| false);
        let stored = lab.snapshot(SnapshotOrigin::Stop);
        lab.replica = None;
        lab.poll_until(193, |_| false);
        lab.restart(&stored);
        assert_eq!(lab.finish_polling(|_| false), undisturbed(rule), "{rule}");
    }
}

#[test]
fn so_does_one_that_is_edited_between_two_polls() {
    for rule in RULES {
        let mut lab = Lab::polling(rule);
        lab.poll_until(169, |_| false);
        let (old, _) = lab.replica.take().expect("it runs").into_parts();
        let task = lab.compiled.start().expect("valid");
        lab.start(old.map(|old| State::inherit(task, &old, lab.now().wall)));
        assert_eq!(lab.finish_polling(|_| false), undisturbed(rule), "{rule}");
    }
}

#[test]
fn a_pushed_point_does_not_wait_for_the_next_poll() {
    let mut lab = Lab::polling("|alert().crit(lambda: \"v\" == 1)");
    lab.poll_until(23, |_| true);
    assert_eq!(lab.sent, ["host=a 023 CRITICAL"]);
}

/// Runs a `deadman` of 10s. Polls are 5s apart and end 2s before its counts, and the host's clock
/// is a minute slow.
fn deadman_of_slow_host(writes: &[u64]) -> Vec<String> {
    let mut lab = Lab::polling("|deadman(0.0, 10s)");
    for second in 1..=90 {
        lab.second = second;
        if writes.contains(&second) {
            let time = lab.now().wall.minus(model::Duration::from_secs(60));
            lab.store_lines(&format!("m,host=a v=1i {}", time.0));
        }
        if second % 5 == 3 {
            lab.poll(lab.now().into());
        }
    }
    lab.sent
}

#[test]
fn a_point_from_a_wrong_clock_may_have_arrived_at_any_time_since_the_previous_poll() {
    // The poll in second 43 finds the only point between 40 and 50.
    assert_eq!(deadman_of_slow_host(&[4, 15, 25, 35, 41, 55, 65, 75, 85]), [""; 0]);
    assert_eq!(
        deadman_of_slow_host(&[4, 15, 25, 61, 75, 85]),
        ["host=a 040 CRITICAL", "host=a 070 OK"]
    );
}
