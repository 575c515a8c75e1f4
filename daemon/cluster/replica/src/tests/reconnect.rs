//! Host 0 has no network for a while, and only some hosts run the task.

use std::sync::Arc;

use member::Confirmation::{Confirmed, Pending, Replaced};
use rpc::WriteKind;

use super::{Cluster, Host, SECOND, STEP, at, compiled};
use crate::{CompiledTask, Replica, Slice, State, Stop, WriteLog};

/// Host 0 has missed five writes, and now reaches only host 1, which does not run the task.
fn partly_reconnected() -> Cluster {
    let mut cluster = Cluster::start(3);
    cluster.hosts[1].replica.stop(Stop::Suspend);
    cluster.cut = vec![(0, 1), (0, 2)];
    cluster.write(5, &[2]);
    cluster.cut = vec![(0, 2)];
    cluster.hosts[2].is_returning = true;
    cluster
}

#[test]
fn a_task_waits_for_the_members_that_answer_a_little_later_than_the_first() {
    let mut cluster = partly_reconnected();
    cluster.run(2 * SECOND);
    cluster.cut.clear();
    cluster.hosts[2].is_returning = false;
    cluster.run(SECOND);
    assert_eq!(cluster.hosts[0].confirmations, [Pending, Replaced]);
}

#[test]
fn a_task_goes_on_without_the_members_that_stay_silent() {
    let mut cluster = partly_reconnected();
    cluster.run(4 * SECOND);
    assert_eq!(cluster.hosts[0].confirmations, [Pending, Confirmed]);
}

fn with_influxdb() -> Arc<CompiledTask> {
    let compiled = Arc::into_inner(compiled(0)).expect("not shared");
    let catch_up = model::Duration::from_secs(60);
    Arc::new(CompiledTask {
        catch_up,
        enabled: at(crate::Instant::START + SECOND).wall,
        ..compiled
    })
}

#[test]
fn the_events_from_a_gap_are_kept_if_the_task_stops() {
    let mut cluster = Cluster::start(2);
    cluster.hosts[1].is_dead = true;
    cluster.run(SECOND);

    let compiled = with_influxdb();
    let now = at(cluster.now);
    let state = State::recover(compiled.start().expect("valid"), &compiled, now.wall);
    let task = compiled.start().expect("valid");
    cluster.hosts[0].replica = Replica::running(compiled, task, state, now);
    cluster.run(SECOND);
    assert!(cluster.hosts[0].replica.is_catching_up());

    cluster.hosts[0].replica.stop(Stop::Restart);
    cluster.run(SECOND);
    assert!(!cluster.hosts[0].confirmations.contains(&Replaced));
}

#[test]
fn the_events_from_the_past_points_of_a_stand_in_can_be_withdrawn() {
    for is_read_before_contact in [true, false] {
        let mut cluster = Cluster::start(2);
        cluster.cut = vec![(0, 1)];
        cluster.write(5, &[1]);

        let compiled = with_influxdb();
        let task = compiled.start().expect("valid");
        cluster.hosts[0].replica = Replica::running(compiled, task, None, at(cluster.now));
        cluster.hosts[0].confirmations.clear();
        cluster.write(1, &[1]);
        if !is_read_before_contact {
            cluster.cut.clear();
            cluster.write(1, &[0, 1]);
        }
        assert!(cluster.hosts[0].replica.is_catching_up());
        assert_eq!(cluster.hosts[0].confirmations, [Pending]);

        // The search for fast clocks, and then the history.
        for _ in 0..2 {
            cluster.hosts[0].replica.handle_slice(Slice::End);
            cluster.run(SECOND / 4);
        }
        cluster.cut.clear();
        cluster.write(2, &[0, 1]);
        assert_eq!(cluster.hosts[0].confirmations, [Pending, Replaced]);
    }
}

#[test]
fn delayed_writes_from_before_the_restart_of_the_source_are_not_handled_again() {
    for (is_paused, writes_after) in [(true, 0), (true, 2), (false, 0), (false, 2)] {
        let mut cluster = Cluster::start(3);
        cluster.hosts[0].is_paused = is_paused;
        cluster.cut = vec![(0, 1), (0, 2)];
        cluster.write(30, &[1, 2]);
        cluster.hosts[2] = Host { log: WriteLog::new(10), ..Host::starting(2, cluster.now) };
        cluster.write(3, &[1, 2]);
        cluster.hosts[1].is_dead = true;

        cluster.hosts[0].is_paused = false;
        cluster.cut.clear();
        cluster.raised.clear();
        cluster.run(writes_after * STEP);
        for number in 4..=cluster.written {
            cluster.deliver(0, number, WriteKind::Cluster);
        }
        cluster.write(5, &[0, 2]);
        let case = format!("paused: {is_paused}, writes after {writes_after} steps");
        assert_eq!(cluster.sums(), [cluster.written; 2], "{case}");
        assert_eq!(cluster.raised, [], "{case}");
    }
}
