//! Each check reports a planted violation, and nothing without it.

mod deadman;
mod same_input;

use std::collections::BTreeSet;
use std::time::Duration;

use alert::Level;

use super::*;
use crate::chaos::{ChaosPlan, ChaosRun, FaultKind};
use crate::machine::true_time;
use crate::observed::{EventName, Fault};
use crate::rules::DEADMAN_TOPIC;
use crate::world::{Settings, World};
use crate::write::{Destination, Inflow};

const SECOND: Duration = Duration::from_secs(1);

fn name(id: &str, at: i64) -> EventName {
    EventName::critical("cpu", id, at)
}

/// An event with this time and level that arrives at a time, both in seconds.
type Arrival = (u32, Level, u32);

/// A world whose data gives CRITICAL at 10 s and OK at 20 s, and whose member has stored both.
fn world_with(arrivals: &[Arrival]) -> World {
    let mut world = World::new(1, 0, Settings::default());
    let name = |at: u32, level| EventName {
        level,
        ..EventName::critical("errors", "a", true_time(at * SECOND).0)
    };
    for (at, level) in [(10, Level::Critical), (20, Level::Ok)] {
        world.observed.expected.insert(name(at, level), at * SECOND);
        let event = world.observed.event(&name(at, level));
        event.raised = Some((at * SECOND, 0));
        event.accepted = event.raised;
        event.handlers = vec!["h".into()];
    }
    for &(at, level, arrived) in arrivals {
        let event = world.observed.event(&name(at, level));
        event.raised = Some((at * SECOND, 0));
        event.arrivals.entry("h".into()).or_default().push((arrived * SECOND, 0));
    }
    world.run(100 * SECOND);
    world
}

fn violated(world: &mut World) -> Vec<&'static str> {
    world.check_events();
    world.check_levels();
    world.checks.violations.iter().map(|violation| violation.invariant).collect()
}

#[test]
fn alerts_are_judged_by_the_data_and_several_faults_need_only_heal() {
    use Level::{Critical, Ok};
    let cases: [(&[Arrival], &[&str], &[&str]); 9] = [
        (&[(10, Critical, 10), (20, Ok, 20)], &[], &[]),
        (&[(11, Critical, 11), (20, Ok, 20)], &[], &[]),
        (&[(10, Critical, 15), (20, Ok, 20)], &["late"], &[]),
        (&[(10, Critical, 10), (10, Critical, 11), (20, Ok, 20)], &["twice"], &[]),
        (&[(10, Critical, 10), (15, Critical, 15), (20, Ok, 20)], &["twice"], &[]),
        (&[(10, Critical, 10), (15, Ok, 15), (20, Ok, 20)], &["false"], &[]),
        (&[(20, Ok, 20)], &["missed"], &[]),
        (&[(10, Critical, 10)], &["lost", "missed", "level"], &["lost", "level"]),
        (&[(20, Ok, 20), (10, Critical, 21)], &["late", "order", "level"], &["level"]),
    ];
    for (arrivals, single, several) in cases {
        for (campaign, wanted) in [(Campaign::Single, single), (Campaign::Several, several)] {
            let mut world = world_with(arrivals);
            world.checks.campaign = campaign;
            assert_eq!(violated(&mut world), wanted, "{campaign:?}, {arrivals:?}");
        }
    }
}

#[test]
fn a_duplicate_is_excused_only_by_a_fault_that_can_cause_it() {
    use FaultKind::{Kill, Partition, Stop};
    let cases = [
        (Partition, 5, "both-sides-send 1"),
        (Partition, 30, ""),
        (Kill, 10, "in-flight 1"),
        (Kill, 5, ""),
        (Stop, 10, ""),
    ];
    for (kind, from, excused) in cases {
        let mut world = world_with(&[
            (10, Level::Critical, 10),
            (10, Level::Critical, 12),
            (20, Level::Ok, 20),
        ]);
        world.observed.faults.push(Fault {
            kind,
            machine: 0,
            from: from * SECOND,
            to: 40 * SECOND,
        });
        assert_eq!(violated(&mut world).len(), usize::from(excused.is_empty()), "{kind} at {from}");
        assert_eq!(world.checks.excused.to_string(), excused, "{kind} at {from}");
    }
}

#[test]
fn a_wrong_level_counts_only_if_the_receiver_has_accepted_it() {
    use Level::{Critical, Ok};
    for (is_refused, wanted) in [(false, &["level"][..]), (true, &[])] {
        let mut world = world_with(&[(10, Critical, 10), (20, Ok, 20), (30, Critical, 30)]);
        world.checks.campaign = Campaign::Several;
        if is_refused {
            let last = EventName::critical("errors", "a", true_time(30 * SECOND).0);
            world.observed.event(&last).refusals.insert((30 * SECOND, 0));
        }
        assert_eq!(violated(&mut world), wanted, "refused: {is_refused}");
    }
}

#[test]
fn members_that_differ_after_the_calm_period_are_reported() {
    let mut world = World::formed(1, 2, Settings::default());
    world.calm(&[0, 1], 60 * SECOND);
    assert_eq!(world.checks.violations, []);
    world.network.partition(&[0], &[1]);
    world.define(0, "cpu", "h", None);
    world.calm(&[0, 1], 5 * SECOND);
    assert_eq!(world.checks.violations[0].invariant, "agree");
}

#[test]
fn a_member_above_its_limits_and_a_missed_broadcast_are_reported() {
    let mut world = World::formed(1, 2, Settings::default());
    world.define(0, "cpu", "h", None);
    world.check_limits();
    assert!(world.checks.violations.is_empty());
    world.check_limits_by(|size, _| size == 0);
    assert_eq!(world.checks.violations[0].invariant, "limits");
    world.checks.violations.clear();
    world.run(30 * SECOND);
    world.check_readiness_by(|_, _| false);
    world.run(10 * SECOND);
    world.check_readiness();
    assert!(world.checks.violations.is_empty());
    world.check_readiness_by(|_, _| false);
    assert_eq!(world.checks.violations[0].invariant, "ready");
}

#[test]
fn a_write_that_is_gone_and_a_deleted_topic_that_is_shown_are_reported() {
    let mut world = World::new(1, 1, Settings::default());
    world.define(0, "cpu", "h", None);
    world.run(SECOND);
    world.raise(&[0], &name("a", 1));
    world.check_registers();
    world.check_resurrection(&[0], &[]);
    assert!(world.checks.violations.is_empty());
    world.check_deleted("cpu", &[0]);
    assert_eq!(world.checks.violations[0].invariant, "deleted");
}

pub(crate) fn plan(members: usize, kinds: Vec<FaultKind>) -> ChaosPlan {
    let redundancy = Some(0);
    let task_members = 0;
    ChaosPlan {
        members,
        minutes: 3,
        redundancy,
        task_members,
        zones: 1,
        campaign: Campaign::Single,
        destination: None,
        delay: 10,
        every: 500,
        machine: None,
        story: false,
        kinds,
    }
}

#[test]
fn without_faults_every_event_arrives_once_in_order_and_promptly() {
    for members in [1, 2, 3, 5] {
        let world = ChaosRun::run(members as u64, &plan(members, Vec::new())).world;
        assert_eq!(world.checks.violations, [], "{members} members");
        assert!(world.observed.events.len() > 200);
        let (deadman, others): (Vec<_>, Vec<_>) =
            world.observed.events.keys().partition(|name| name.is_deadman());
        assert!(others.into_iter().eq(world.observed.expected.keys()));
        // Healthy members also agree on the intervals for which both levels would be right.
        for host_events in deadman.chunk_by(|a, b| a.has_id_of(b)) {
            assert!(
                host_events.is_sorted_by(|a, b| a.at < b.at && a.level != b.level),
                "{host_events:?}"
            );
        }
    }
}

#[test]
fn points_that_no_member_got_are_read_from_influxdb() {
    for kind in [FaultKind::Subscriptions, FaultKind::Overflow, FaultKind::Power] {
        let world = ChaosRun::run(0, &ChaosPlan { every: 5000, ..plan(2, vec![kind]) }).world;
        assert_eq!(world.checks.violations, [], "{kind}");
        assert_eq!(world.checks.deviations.get("total"), 0, "{kind}");
        assert!(world.decisions().get("read") > 1, "{kind}");
    }
}

#[test]
fn what_cannot_be_read_after_an_outage_is_reported_as_a_gap() {
    type Failure = fn(&mut World);
    let cases: [(&str, Destination, Failure); 3] = [
        ("polls fail for too long", Destination::Polled, |world| {
            world.stop_influxdb();
            world.run(Duration::from_mins(62));
            world.start_influxdb();
        }),
        ("polls fail for too long, until a restart", Destination::Polled, |world| {
            world.change_password();
            world.run(Duration::from_mins(62));
            world.restart(0);
        }),
        ("points are pushed, and InfluxDB stays down", Destination::Both, |world| {
            world.stop_influxdb();
            world.restart(0);
        }),
    ];
    for (case, destination, fail) in cases {
        let mut world = World::formed(1, 1, Settings { destination, ..Settings::default() });
        world.define_tasks(1);
        world.run(60 * SECOND);
        fail(&mut world);
        world.run(RECOVERY);
        assert_eq!(world.observed.gaps.len(), 1, "{case}: {:?}", world.observed.gaps);
        assert!(world.machines[0].runner.tasks["t0"].replica.is_live(), "{case}");
    }
}

#[test]
fn a_member_that_misses_writes_unnoticed_sends_false_alerts_and_has_another_state() {
    let mut world = World::formed(1, 2, Settings::default());
    world.define(0, "disk", "h", None);
    world.define_tasks(1);
    world.run(20 * SECOND);
    world.network.partition(&[0], &[1]);
    world.machines[1].inflow = Inflow::Lost(10);
    world.run(60 * SECOND);
    world.check_states();
    assert_eq!(world.checks.violations[0].invariant, "total");
    world.check_events();
    assert!(world.checks.deviations.get("false") > 0, "{}", world.checks.deviations);
}

#[test]
fn a_member_that_was_removed_while_it_had_no_network_leaves_and_returns_without_false_alerts() {
    // The network returns at different points of the member's retries.
    for seed in 0..12 {
        let destination = [Destination::Cluster, Destination::Influxdb][seed as usize % 2];
        let mut world = World::formed(seed, 3, Settings { destination, ..Settings::default() });
        world.define(0, DEADMAN_TOPIC, "h", None);
        world.define_tasks(1);
        world.run(30 * SECOND);
        world.network.offline.insert(2);
        world.run(Duration::from_secs(20 + seed));
        assert!(matches!(world.remove(0, 2), Some(Ok(_))));
        world.network.offline.clear();
        world.run(20 * SECOND);
        assert!(!world.is_in_cluster(2), "seed {seed}: it has not left");
        assert!(matches!(world.add(0, 2), Some(Ok(_))));
        world.run(60 * SECOND);
        let alerts =
            || world.observed.events.iter().filter(|(name, _)| &*name.topic == DEADMAN_TOPIC);
        // A member that cannot reach its InfluxDB suspends the `deadman` instead.
        if destination == Destination::Cluster {
            assert!(alerts().count() > 0, "seed {seed}: without a network, all hosts seem silent");
        }
        let sent: Vec<_> = alerts()
            .filter(|(_, event)| !event.arrivals.is_empty())
            .map(|(name, _)| name)
            .collect();
        assert!(sent.is_empty(), "seed {seed}: {sent:?}");
    }
}

#[test]
fn clean_stops_and_removals_need_no_excuse() {
    for task_members in 0..3 {
        for kind in [FaultKind::Stop, FaultKind::Remove] {
            let plan = ChaosPlan { task_members, ..plan(4, vec![kind]) };
            let checks = &ChaosRun::run(task_members as u64, &plan).world.checks;
            assert_eq!(checks.violations, [], "{kind}, task-members = {task_members}");
            assert_eq!(checks.excused.to_string(), "", "{kind}, task-members = {task_members}");
        }
    }
}

#[test]
fn power_cuts_in_one_zone_lose_no_alert() {
    for (seed, (members, zones)) in (0..).zip([(4, 2), (5, 2), (6, 2), (6, 3)]) {
        let plan = plan(members, vec![FaultKind::Power]);
        let plan = ChaosPlan { task_members: 2, zones, machine: Some(0), minutes: 2, ..plan };
        let ChaosRun { world, counts, .. } = ChaosRun::run(seed, &plan);
        assert_eq!(world.checks.violations, [], "seed {seed}");
        let wrong = ["missed", "false"].map(|name| world.checks.deviations.get(name));
        assert_eq!(wrong, [0; 2], "seed {seed}");
        assert!(counts.get("power") > 0, "seed {seed}");
    }
}

#[test]
fn only_members_that_know_their_zones_keep_all_tasks_when_one_is_lost() {
    for (zones, keeps_all) in [(1, false), (2, true)] {
        let settings = Settings { task_members: 2, zones, ..Settings::default() };
        let mut world = World::formed(1, 6, settings);
        world.run(12 * SECOND);
        world.define_tasks(20);
        for n in [0, 2, 4] {
            world.kill(n);
        }
        let left = [1, 3, 5].into_iter().flat_map(|n| world.machines[n].runner.tasks.keys());
        assert_eq!(left.collect::<BTreeSet<_>>().len() == 20, keeps_all, "{zones} zones");
    }
}
