//! Each check reports a planted violation, and nothing without it.

use std::collections::BTreeSet;
use std::time::Duration;

use alert::Level;

use super::*;
use crate::chaos::{ChaosPlan, ChaosRun, FaultKind};
use crate::node::true_time;
use crate::observed::{AUDIT_INTERVAL, EventName, Expected, Observed};
use crate::rules::DEADMAN_TOPIC;
use crate::simulate::Summary;
use crate::world::{Settings, World};
use crate::write::Inflow;

const SECOND: Duration = Duration::from_secs(1);

fn name(id: &str, at: i64) -> EventName {
    EventName::critical("cpu", id, at)
}

/// Two events of an id and one of another, each of which arrived once, in order.
fn observed() -> Observed {
    let mut observed = Observed::default();
    for (id, at) in [("a", 1), ("a", 2), ("b", 1)] {
        let seen = observed.event(&name(id, at));
        let raised = at as u32 * SECOND;
        seen.raised = Some((raised, 0));
        seen.accepted = Some((raised, 0));
        seen.handlers = vec!["h".into()];
        seen.arrivals.insert("h".into(), vec![(raised, 0)]);
    }
    observed
}

/// Returns the violations and the irregular events after `plant` has changed what was observed.
fn judged(plant: impl FnOnce(&mut Observed)) -> (Vec<&'static str>, String) {
    let mut observed = observed();
    let mut checks = Checks::default();
    plant(&mut observed);
    judge(&observed, 100 * SECOND, &mut checks);
    (checks.violations.iter().map(|v| v.invariant).collect(), checks.irregular.to_string())
}

fn arrive(observed: &mut Observed, id: &str, at: i64, seconds: &[u32]) {
    let came = seconds.iter().map(|s| (*s * SECOND, 0)).collect();
    observed.event(&name(id, at)).arrivals.insert("h".into(), came);
}

#[test]
fn events_are_judged_by_what_arrived() {
    assert_eq!(judged(|_| {}), (vec![], String::new()));
    let lost = |observed: &mut Observed| observed.event(&name("b", 1)).arrivals.clear();
    assert_eq!(judged(lost).0, ["lost"]);
    let excused = |observed: &mut Observed| {
        lost(observed);
        observed.event(&name("b", 1)).excused = true;
    };
    assert!(judged(excused).0.is_empty(), "the only disk that held it is gone");
    let overtaken = |observed: &mut Observed| observed.event(&name("a", 1)).arrivals.clear();
    assert_eq!(judged(overtaken), (vec![], "overtaken 1".into()));
    assert_eq!(judged(|observed| arrive(observed, "a", 2, &[2, 3])).0, ["once"]);
    assert_eq!(judged(|observed| arrive(observed, "a", 1, &[3])).0, ["late", "order"]);
}

#[test]
fn duplicates_under_faults_are_counted_and_those_of_partitions_separately() {
    for (kind, wanted) in [(FaultKind::Kill, "twice 1"), (FaultKind::Partition, "twice-apart 1")] {
        let twice = |observed: &mut Observed| {
            arrive(observed, "a", 2, &[2, 30]);
            observed.begin(kind, SECOND);
        };
        assert_eq!(judged(twice), (vec![], wanted.into()), "{kind}");
    }
}

#[test]
fn a_duplicate_from_a_member_that_had_no_one_to_ask_is_counted_separately() {
    type Step = (fn(&mut World, usize), usize);
    let send = |world: &mut World, n| world.arrive(n, name("a", 1), "h".into());
    let (pause, resume, kill) = (World::pause, World::resume, World::kill);
    let cases: [(&[Step], &str); 5] = [
        (&[(pause, 2), (send, 0), (kill, 0), (kill, 1), (resume, 2)], "twice-apart 1"),
        (&[(pause, 2), (send, 0), (kill, 0), (resume, 2)], "twice 1"),
        (&[(pause, 2), (send, 0), (kill, 0), (resume, 2), (pause, 1)], "twice 1"),
        (&[(pause, 2), (kill, 1), (send, 0), (resume, 2), (kill, 0)], "twice 1"),
        (&[(send, 0), (kill, 0), (kill, 1)], "twice 1"),
    ];
    for (case, (steps, wanted)) in cases.into_iter().enumerate() {
        let mut world = World::formed(1, 3, Settings::default());
        for (step, n) in steps {
            step(&mut world, *n);
            world.run(SECOND);
        }
        send(&mut world, 2);
        let mut checks = Checks::default();
        judge(&world.observed, world.now, &mut checks);
        assert_eq!(checks.irregular.to_string(), wanted, "case {case}");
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
    world.check_news_by(|_, _| false);
    world.run(10 * SECOND);
    world.check_news();
    assert!(world.checks.violations.is_empty());
    world.check_news_by(|_, _| false);
    assert_eq!(world.checks.violations[0].invariant, "ready");
}

#[test]
fn a_write_that_is_gone_and_a_deleted_topic_that_is_shown_are_reported() {
    let mut world = World::new(1, 1, Settings::default());
    world.define(0, "cpu", "h", None);
    world.run(SECOND);
    world.raise(&[0], &name("a", 1));
    world.check_specs();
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
        cluster_writers: None,
        delay: 10,
        every: 500,
        host: None,
        story: false,
        kinds,
    }
}

#[test]
fn without_faults_every_event_arrives_once_in_order_and_promptly() {
    for members in [1, 2, 3, 5] {
        let world = ChaosRun::run(members as u64, &plan(members, Vec::new())).world;
        assert_eq!(world.checks.violations, [], "{members} members");
        let irregular = &world.checks.irregular;
        assert!(world.observed.events.len() > 200);
        assert!(irregular.0.values().all(|count| *count == 0), "{irregular}");
        assert!(world.observed.events.keys().eq(world.observed.expected.keys()));
    }
}

#[test]
fn one_member_with_all_points_is_enough() {
    use FaultKind::{DroppedData, LateData, LostData, Offline, Pause, RepeatedData};
    let mut events = 0;
    let mut false_alerts = 0;
    for kind in [Pause, Offline, LostData, LateData, RepeatedData, DroppedData] {
        for (members, task_members) in [(2, 0), (3, 0), (5, 0), (5, 2)] {
            // A member whose network returns does not forward writes until it finds the others up.
            let cluster_writers = (kind == Offline).then_some(0);
            let plan = ChaosPlan {
                task_members,
                cluster_writers,
                minutes: 1,
                host: Some(1),
                ..plan(members, vec![kind])
            };
            let mut world = ChaosRun::run(members as u64, &plan).world;
            let case = format!("{kind}, {members} members, task-members = {task_members}");
            assert_eq!(world.checks.violations, [], "{case}");
            let wrong = ["false-gap", "false-apart", "false-irregular", "missed-gap"];
            assert_eq!(wrong.map(|name| world.checks.irregular.get(name)), [0; 4], "{case}");
            assert!(world.checks.checked.get("missed") > 50, "{case}");
            assert!(world.has_true_states(), "{case}");
            events += world.observed.expected.len();
            false_alerts += world.checks.false_alerts.len();
        }
    }
    // A write that is lost just before the next one is noticed too late.
    assert!(false_alerts <= events / 1000, "{false_alerts} of {events} alerts are false");
}

#[test]
fn a_member_that_misses_writes_unnoticed_sends_false_alerts_and_has_another_state() {
    let mut world = World::formed(1, 2, Settings::default());
    world.define(0, "disk", "h", None);
    world.define_tasks(1);
    world.run(20 * SECOND);
    world.network.partition(&[0], &[1]);
    world.nodes[1].inflow = Inflow::Lost(10);
    world.run(60 * SECOND);
    world.check_states(&[0, 1]);
    assert_eq!(world.checks.violations[0].invariant, "state");
    judge_alerts(&world.observed, world.now, &mut world.checks);
    assert!(world.checks.irregular.get("false-apart") > 0, "{}", world.checks.irregular);
}

#[test]
fn a_member_that_was_removed_while_it_had_no_network_leaves_and_returns_without_false_alerts() {
    // The network returns at different points of the member's retries.
    for seed in 0..12 {
        let mut world = World::formed(seed, 3, Settings::default());
        world.define(0, DEADMAN_TOPIC, "h", None);
        world.define_tasks(1);
        world.run(30 * SECOND);
        world.network.offline.insert(2);
        world.run(Duration::from_secs(20 + seed));
        assert!(matches!(world.remove(0, 2), Some(Ok(_))));
        world.network.offline.clear();
        world.run(20 * SECOND);
        assert_ne!(world.cluster_of(2), world.cluster_of(0), "seed {seed}: it has not left");
        assert!(matches!(world.add(0, 2), Some(Ok(_))));
        world.run(60 * SECOND);
        let alerts = || world.observed.events.iter().filter(|it| &*it.0.topic == DEADMAN_TOPIC);
        assert!(alerts().count() > 0, "seed {seed}: without a network, all hosts seem silent");
        let sent: Vec<_> = alerts().filter(|it| !it.1.arrivals.is_empty()).map(|it| it.0).collect();
        assert!(sent.is_empty(), "seed {seed}: {sent:?}");
    }
}

#[test]
fn a_task_that_is_quiet_everywhere_is_reported() {
    let mut world = World::formed(1, 1, Settings::default());
    world.define_tasks(1);
    world.run(60 * SECOND);
    world.check_silence();
    assert_eq!(world.checks.violations, []);
    world.nodes[0].runner.tasks.values_mut().for_each(|task| task.waiting_since = Some(SECOND));
    world.check_silence();
    assert_eq!(world.checks.violations[0].invariant, "silent");
}

#[test]
fn alerts_are_judged_by_the_data() {
    use Level::{Critical, Ok};
    type Case = (&'static [(u32, Level)], bool, &'static [&'static str], &'static str);
    let cases: [Case; 8] = [
        (&[(10, Critical), (20, Ok)], true, &[], ""),
        (&[(11, Critical), (20, Ok)], true, &[], "restated"),
        (&[(10, Critical), (15, Ok), (20, Ok)], true, &[], "false"),
        (&[(10, Critical), (15, Ok), (20, Ok)], false, &[], "false-gap"),
        (&[(20, Ok)], true, &["missed"], "missed"),
        (&[(20, Ok)], false, &[], "missed-gap"),
        (&[(10, Critical)], false, &["level"], "missed-gap"),
        (&[(20, Ok), (10, Critical)], true, &["level"], ""),
    ];
    let event = |at: u32, level| EventName { level, ..name("a", true_time(at * SECOND).0) };
    for (arrivals, is_complete, violations, irregular) in cases {
        let mut observed = Observed::default();
        let mut checks = Checks::default();
        for (at, level) in [(10, Critical), (20, Ok)] {
            let expected = Expected { task: "t".into(), due: at * SECOND };
            observed.expected.insert(event(at, level), expected);
        }
        observed.begin(FaultKind::Kill, SECOND);
        let audits = (0..100).filter(|_| is_complete).map(|number| number * AUDIT_INTERVAL);
        observed.complete.insert("t".into(), audits.map(|at| (at, Duration::ZERO)).collect());
        for (order, &(at, level)) in (30..).zip(arrivals) {
            let seen = observed.event(&event(at, level));
            seen.task = "t".into();
            seen.raised = Some((at * SECOND, 0));
            seen.arrivals.insert("h".into(), vec![(order * SECOND, 0)]);
        }
        judge_alerts(&observed, 100 * SECOND, &mut checks);
        let found: Vec<_> = checks.violations.iter().map(|it| it.invariant).collect();
        let counted = checks.irregular.0.into_iter().filter(|(_, count)| *count > 0);
        let counted: String = counted.map(|(name, _)| name).collect();
        assert_eq!((&*found, &*counted), (violations, irregular), "{arrivals:?}");
    }
}

#[test]
fn without_faults_an_event_that_the_data_does_not_give_is_reported() {
    let mut checks = Checks::default();
    judge_alerts(&observed(), 100 * SECOND, &mut checks);
    assert_eq!(checks.violations[0].invariant, "exact");
}

#[test]
fn clean_stops_and_removals_cause_no_duplicates() {
    for seed in 0..4 {
        let world = ChaosRun::run(seed, &plan(3, vec![FaultKind::Stop, FaultKind::Remove])).world;
        assert_eq!(world.checks.violations, [], "seed {seed}");
        let irregular = &world.checks.irregular;
        assert_eq!(irregular.get("twice") + irregular.get("twice-apart"), 0, "seed {seed}");
    }
}

#[test]
fn tasks_move_between_members_without_a_gap_or_a_duplicate() {
    use FaultKind::{Remove, Stop};
    for (seed, (task_members, kind)) in (0..).zip([(1, Stop), (1, Remove), (2, Stop), (2, Remove)])
    {
        let plan = ChaosPlan { task_members, ..plan(4, vec![kind]) };
        let world = ChaosRun::run(seed, &plan).world;
        assert_eq!(world.checks.violations, [], "seed {seed}");
        let irregular = &world.checks.irregular;
        let bad = ["twice", "twice-apart", "unwatched"].map(|name| irregular.get(name));
        assert_eq!(bad, [0; 3], "seed {seed}");
        assert!(world.checks.checked.get("watched") > 50, "seed {seed}");
    }
}

#[test]
fn power_cuts_in_one_zone_lose_no_alert() {
    for (seed, (members, zones)) in (0..).zip([(4, 2), (5, 2), (6, 2), (6, 3)]) {
        let plan = plan(members, vec![FaultKind::Power]);
        let plan = ChaosPlan { task_members: 2, zones, host: Some(0), minutes: 2, ..plan };
        let ChaosRun { world, counts, .. } = ChaosRun::run(seed, &plan);
        assert_eq!(world.checks.violations, [], "seed {seed}");
        let bad = ["unwatched", "missed-gap", "false-gap"];
        assert_eq!(bad.map(|name| world.checks.irregular.get(name)), [0; 3], "seed {seed}");
        assert!(counts.get("power") > 0 && world.checks.checked.get("missed") > 50, "seed {seed}");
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
        let left = [1, 3, 5].into_iter().flat_map(|n| world.nodes[n].runner.tasks.keys());
        assert_eq!(left.collect::<BTreeSet<_>>().len() == 20, keeps_all, "{zones} zones");
    }
}

#[test]
fn too_many_duplicates_or_false_alerts_fail_a_campaign() {
    let passes = |name, count| {
        let mut summary = Summary::default();
        summary.events = 10_000;
        summary.irregular.add(name, count);
        summary.passed()
    };
    assert!(passes("twice", 19) && passes("false", 10));
    assert!(!passes("twice", 21) && !passes("false", 11));
}
