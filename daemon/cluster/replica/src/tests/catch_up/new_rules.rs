//! What a new rule learns from points that lie outside the range of its history.

use super::*;

/// Starts a rule at second 10,000, when InfluxDB has these points of host `b`, each with its second.
fn first_events(rule: &str, stored: impl Iterator<Item = (u64, u8)>) -> Lab {
    let mut lab = Lab::new(rule);
    for (second, value) in stored {
        let time = at(Instant::START + Duration::from_secs(second)).wall.0;
        lab.store_lines(&format!("m,host=b v={value}i {time}"));
    }
    lab.second = 10_000;
    lab.start(None);
    lab
}

#[test]
fn a_new_rule_finds_a_door_that_is_already_open() {
    let door = [(1_000, 1), (1_020, 0), (8_000, 1)];
    for (delay, expect) in [("", "host=b 8000 CRITICAL"), (".for(5m)", "host=b 8300 CRITICAL")] {
        let rule = format!(r#"|alert().crit(lambda: "v" == 1){delay}"#);
        assert_eq!(first_events(&rule, door.into_iter()).sent, [expect]);
    }
}

#[test]
fn a_threshold_has_no_gap_if_its_last_values_cannot_be_read() {
    let mut lab = Lab::new(r#"|alert().crit(lambda: "v" == 0)"#);
    lab.fault = Some(Fault::Cut);
    lab.start(None);
    lab.fault = None;
    lab.run_until(5);
    assert_eq!((lab.sent.len(), lab.gaps.len()), (1, 0));
}

#[test]
fn a_host_with_a_fast_clock_has_its_history() {
    let rule =
        r#"|window().period(1m).every(20s).align()|mean('v')|alert().crit(lambda: "mean" > 0)"#;
    for ahead in [120, 3_600] {
        // Host `b` has been busy for 100 seconds, or until then.
        for (before, since, events) in [(0, 1, 1), (1, 0, 0)] {
            let value = |second| if second > 9_900 { since } else { before };
            let stored = (5_000..=10_000).step_by(10).map(|second| (second + ahead, value(second)));
            assert_eq!(first_events(rule, stored).sent.len(), events, "{ahead}");
        }
    }
}

#[test]
fn a_write_that_is_repeated_during_an_edit_stays_in_the_history() {
    let rule = |period: u32| {
        format!(
            r#"|where(lambda: "host" == 'a')|window().period({period}s).every(10s).align().fillPeriod()
               |count('v')|alert().crit(lambda: "count" < {period})"#
        )
    };
    let mut lab = Lab::new(&rule(10));
    lab.start(None);
    lab.run_until(95);
    let mut replica = lab.edit(&rule(20));

    let points = [lab.stored[lab.stored.len() - 3].clone()].into();
    let write = lab.log.add(lab.now().into(), &dbrp(), lab.way, fingerprint(&dbrp(), 0, b"retry"));
    replica.handle_points(Points { write, points, bytes: 0 });
    lab.replica = Some(replica);
    lab.sent.clear();
    assert_eq!(lab.finish(), Vec::<String>::new());
}

#[test]
fn an_edited_window_alerts_on_a_quiet_log_without_waiting_for_a_period() {
    let rule = |period: u32| {
        format!(
            r#"|window().period({period}s).every(10s).align()|count('v')|alert().crit(lambda: "count" > 2)"#
        )
    };
    for earlier_line in [None, Some(980)] {
        let mut lab = first_events(&rule(300), std::iter::empty());
        let write = |lab: &mut Lab, second: u64| {
            lab.second = 10_000 + second;
            let points = lab.store_lines(&format!("m,host=b v=1i {}", lab.now().wall.0));
            let write = lab.log.add(lab.now().into(), &dbrp(), lab.way, second);
            lab.replica.as_mut().expect("it runs").handle_points(Points {
                write,
                points,
                bytes: 0,
            });
            lab.work(lab.now());
        };
        if let Some(second) = earlier_line {
            write(&mut lab, second);
        }
        lab.second = 11_000;
        lab.replica = Some(lab.edit(&rule(360)));
        lab.work(lab.now());

        for second in [1_011, 1_012, 1_017, 1_023] {
            write(&mut lab, second);
        }
        assert_eq!(lab.sent, ["host=b 11020 CRITICAL"], "{earlier_line:?}");
    }
}

impl Lab {
    /// Stops the task, and returns its next version before that has read anything.
    fn edit(&mut self, rule: &str) -> Replica {
        let (old, _) = self.replica.take().expect("it runs").into_parts();
        self.compiled = compiled(rule, true);
        let task = || self.compiled.start().expect("valid");
        let state = State::inherit(task(), &old.expect("it has a state"), self.now().wall);
        Replica::running(self.compiled.clone(), task(), Some(state), self.now())
    }
}
