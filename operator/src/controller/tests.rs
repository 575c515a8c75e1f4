//! Decisions and status for given states of a cluster. The scenarios in e2e/tests/kube cover the
//! requests.

mod canary;
mod model;
mod stall;
mod update;

use std::time::Duration;

use client::MemberId;
use client::problem::Problem;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::membership::Change;
use super::pod::{PodState, Termination};
use super::snapshot::Member;
use super::volumes::Claim;
use super::*;
use crate::crd::{KapacitorClusterSpec, KapacitorClusterStatus, MemberState};

fn id(n: i32) -> MemberId {
    format!("00000000-0000-4000-8000-{n:012}").parse().expect("a UUID")
}

/// A healthy cluster of `size` members, with `replicas` in its spec.
fn cluster(size: i32, replicas: i32) -> Snapshot {
    let set = json!({"metadata": {"generation": 1},
        "spec": {"replicas": size, "selector": {}, "template": {}},
        "status": {"replicas": size, "observedGeneration": 1, "currentRevision": "new",
            "updateRevision": "new"}});
    let revision = Some("new".to_owned());
    let ready_for = SignedDuration::from_hours(1);
    let pod =
        PodState { revision, is_running: true, is_ready: true, ready_for, ..PodState::default() };
    let member = |n| Member {
        id: id(n),
        cluster_id: "main".to_owned(),
        is_initialized: true,
        is_ready: true,
        version: "1".to_owned(),
        list: (0..size).map(|n| (n, id(n))).collect(),
        unreachable: [].into(),
        synced: (0..size).collect(),
        api_address: String::new(),
    };
    Snapshot {
        names: Names { cluster: "demo".to_owned(), ..Names::default() },
        replicas,
        set: Some(serde_json::from_value(set).expect("a StatefulSet")),
        pods: (0..size).map(|n| (n, pod.clone())).collect(),
        claims: (0..size).map(|n| (n, Claim::default())).collect(),
        members: (0..size).map(|n| (n, member(n))).collect(),
        problems: Some(Vec::new()),
        ..Snapshot::default()
    }
}

/// Puts a pod on the node `far`, which was told to stop it this many seconds ago.
fn stopping_for(seconds: i64) -> impl Fn(&mut PodState) {
    move |pod| {
        let elapsed = SignedDuration::from_secs(seconds);
        pod.termination = Some(Termination { elapsed, grace_period: SignedDuration::from_mins(1) });
        pod.node = "far".to_owned();
        pod.is_ready = false;
    }
}

impl Snapshot {
    /// The member in this pod is alone and has the ID `new_id`; the others no longer list the pod.
    fn alone(mut self, ordinal: i32, new_id: i32) -> Self {
        self.members
            .values_mut()
            .for_each(|member| member.list.retain(|(listed, _)| *listed != ordinal));
        let member = self.members.get_mut(&ordinal).expect("a member");
        member.id = id(new_id);
        member.list = [(ordinal, id(new_id))].into();
        member.cluster_id = format!("alone-{ordinal}");
        member.is_initialized = false;
        self
    }

    /// The member in this pod has left the cluster, and its claim records the handover.
    fn handed_over(self, ordinal: i32) -> Self {
        let mut snapshot = self.alone(ordinal, ordinal);
        snapshot.members.get_mut(&ordinal).expect("a member").is_ready = false;
        snapshot.with_claim(ordinal, |claim| claim.marks.has_handed_over = true)
    }

    fn with_claim(mut self, ordinal: i32, change: impl FnOnce(&mut Claim)) -> Self {
        change(self.claims.entry(ordinal).or_default());
        self
    }

    fn silent(mut self, ordinals: &[i32]) -> Self {
        self.members.retain(|ordinal, _| !ordinals.contains(ordinal));
        self
    }

    fn with_pod(mut self, ordinal: i32, change: impl FnOnce(&mut PodState)) -> Self {
        change(self.pods.get_mut(&ordinal).expect("a pod"));
        self
    }

    fn outcome(&self) -> Outcome {
        self.check_progress().map_or_else(Outcome::from, |()| self.settled())
    }

    fn status_after(&self, old: &KapacitorClusterStatus, second: i64) -> KapacitorClusterStatus {
        let mut resource = KapacitorCluster::new("demo", KapacitorClusterSpec::default());
        resource.status = Some(old.clone());
        let now = Timestamp::from_second(second).expect("in range");
        status::next(&resource, self, &self.outcome(), Subscriptions::new(&resource, self), now)
    }

    fn status(&self) -> KapacitorClusterStatus {
        self.status_after(&KapacitorClusterStatus::default(), 0)
    }
}

#[test]
fn a_member_is_removed_before_its_pod() {
    let mut handing_over = cluster(5, 3).alone(4, 4);
    handing_over.members.get_mut(&4).expect("a member").cluster_id = "main".to_owned();
    let dead = || cluster(3, 2).silent(&[2]);
    let given_up = |claim: &mut Claim| claim.marks.is_given_up = true;
    let mut unsynced = cluster(3, 2);
    unsynced.members.get_mut(&0).expect("a member").synced.remove(&2);
    for (case, snapshot, change, size) in [
        ("at rest", cluster(3, 3), None, 3),
        ("scale up", cluster(3, 5), None, 5),
        ("stop", cluster(3, 0), None, 0),
        ("highest first", cluster(5, 3), Some(Change::Remove(4, id(4))), 5),
        ("it still holds alerts", handing_over, None, 5),
        ("then its pod", cluster(5, 3).handed_over(4), Some(Change::Remove(3, id(3))), 4),
        ("the last pod", cluster(4, 3).handed_over(3), None, 3),
        ("a dead member", dead(), None, 3),
        ("it is given up", dead().with_claim(2, given_up), Some(Change::Remove(2, id(2))), 3),
        ("it isn't synced yet", unsynced, None, 3),
        ("a claim without a pod", cluster(1, 1).with_claim(2, |_| ()), None, 3),
        (
            "it never had a volume",
            cluster(1, 1).with_claim(2, |claim| claim.is_empty = true),
            None,
            1,
        ),
        ("no member that stays responds", cluster(3, 1).silent(&[0]), None, 3),
        ("no member responds", cluster(3, 1).silent(&[0, 1, 2]), None, 3),
        ("removed, but needed again", cluster(3, 3).alone(2, 2), Some(Change::Add(2)), 3),
        ("the first lost its volume", cluster(3, 3).alone(0, 9), Some(Change::Add(0)), 3),
        ("it joins before others leave", cluster(3, 1).alone(0, 9), Some(Change::Add(0)), 3),
    ] {
        assert_eq!((snapshot.next_change(), snapshot.next_size()), (change, size), "{case}");
    }
}

#[test]
fn a_member_that_cannot_hand_over_stalls_scaling_and_keeps_its_claim() {
    let stuck = |pod: &mut PodState| pod.stuck = Some("not scheduled".to_owned());
    let mut foreign = cluster(3, 2).alone(2, 2);
    foreign.members.get_mut(&2).expect("a member").is_initialized = true;
    for (snapshot, reason) in [
        (cluster(2, 2).with_claim(2, |_| ()), Reason::Waiting(Wait::Scaling)),
        (cluster(3, 2).silent(&[2]).with_pod(2, stuck), Reason::Failed(Failure::MembershipBlocked)),
        (
            cluster(3, 2).silent(&[2]).with_pod(2, stopping_for(100)),
            Reason::Failed(Failure::PodStuck),
        ),
        (foreign, Reason::Failed(Failure::MembershipBlocked)),
    ] {
        let outcome = snapshot.outcome();
        assert_eq!(outcome.reason, reason, "{outcome:?}");
        let command = "annotate pvc data-demo-2 kapacitor.dev/give-up=true";
        assert!(outcome.message.contains(command), "{outcome:?}");
        assert_eq!((snapshot.next_size(), snapshot.unused_claims().count()), (3, 0), "{outcome:?}");
    }
}

#[test]
fn the_advice_to_give_up_a_volume_warns_if_it_may_be_the_last_copy() {
    assert!(!cluster(3, 1).silent(&[1, 2]).how_to_give_up(2).contains("last copy"));
    assert!(cluster(3, 1).silent(&[0, 1, 2]).how_to_give_up(2).contains("last copy"));
}

#[test]
fn members_are_replaced_one_at_a_time() {
    let two = || {
        cluster(3, 3).with_pod(1, |pod| pod.replace = true).with_pod(2, |pod| pod.replace = true)
    };
    assert_eq!(two().next_change(), Some(Change::Replace(1)));
    assert_eq!(two().with_pod(1, stopping_for(1)).next_change(), None);
    assert_eq!(two().with_pod(1, |pod| *pod = PodState::default()).next_change(), None);
}

#[test]
fn a_lost_pod_is_replaced_on_request_and_blocks_no_other() {
    let lost = || cluster(3, 3).silent(&[1]).with_pod(1, stopping_for(100));
    assert_eq!(lost().next_change(), None);
    for ordinal in [1, 2] {
        let asked = lost().with_pod(ordinal, |pod| pod.replace = true);
        assert_eq!(asked.next_change(), Some(Change::Replace(ordinal)));
    }
}

#[test]
fn whatever_waits_for_a_lost_pod_stalls_and_names_the_node() {
    for (replicas, suggests_replacing) in [(3, true), (2, false), (0, false)] {
        let outcome = cluster(3, replicas).silent(&[2]).with_pod(2, stopping_for(100)).outcome();
        assert_eq!(outcome.reason, Reason::Failed(Failure::PodStuck));
        assert!(outcome.message.contains("`kubectl delete node far`"), "{outcome:?}");
        assert_eq!(outcome.message.contains("annotate pod demo-2"), suggests_replacing);
    }
}

#[test]
fn deletion_waits_for_a_pod_until_it_is_lost_or_the_deadline_has_passed() {
    assert!(!cluster(1, 0).has_waited_for_pods(Duration::ZERO), "it was not told to stop");
    for (elapsed, deadline, expect) in
        [(29, 30, false), (30, 30, true), (60, 300, false), (70, 300, true)]
    {
        let snapshot = cluster(1, 0).with_pod(0, stopping_for(elapsed));
        assert_eq!(
            snapshot.has_waited_for_pods(Duration::from_secs(deadline)),
            expect,
            "{elapsed}"
        );
    }
}

#[test]
fn ready_means_that_nothing_is_left_to_do() {
    let outdated = |pod: &mut PodState| pod.revision = Some("old".to_owned());
    let stuck = |pod: &mut PodState| pod.stuck = Some("ErrImagePull".to_owned());
    let mut unobserved = cluster(3, 3);
    unobserved.set.as_mut().expect("a set").metadata.generation = Some(2);
    let mut split = cluster(3, 3).alone(0, 0);
    split.members.get_mut(&0).expect("a member").is_initialized = true;
    let mut cut = cluster(3, 3);
    cut.members.get_mut(&2).expect("a member").unreachable.insert(0);
    for (snapshot, reason) in [
        (cluster(3, 3), Reason::InSync),
        (cluster(1, 1).alone(0, 0), Reason::InSync),
        (cluster(0, 0), Reason::Stopped),
        (cluster(3, 0), Reason::Waiting(Wait::Scaling)),
        (cluster(3, 4), Reason::Waiting(Wait::Scaling)),
        (cluster(4, 3).alone(3, 3), Reason::Waiting(Wait::Scaling)),
        (cluster(3, 3).silent(&[1]), Reason::Waiting(Wait::Members)),
        (cut, Reason::Waiting(Wait::Members)),
        (unobserved, Reason::Waiting(Wait::Updating)),
        (cluster(3, 3).with_pod(0, outdated), Reason::Waiting(Wait::Updating)),
        (Snapshot { partition: 1, ..cluster(3, 3).with_pod(0, outdated) }, Reason::InSync),
        (cluster(3, 3).with_pod(0, outdated).with_pod(2, stuck), Reason::Failed(Failure::PodStuck)),
        (split, Reason::Failed(Failure::MembershipBlocked)),
    ] {
        assert_eq!(snapshot.outcome().reason, reason, "{:?}", snapshot.outcome());
    }
}

#[test]
fn a_member_that_left_is_remembered_for_its_subscriptions() {
    use MemberState::{InSync, Joining, Leaving, Removed, Unreachable};
    let old = cluster(3, 3).status();
    for (snapshot, expect) in [
        (cluster(3, 2), vec![InSync, InSync, Leaving]),
        (cluster(3, 2).handed_over(2), vec![InSync, InSync, Removed]),
        (cluster(2, 2), vec![InSync, InSync, Removed]),
        (cluster(3, 3).alone(2, 9), vec![InSync, InSync, Removed, Joining]),
        (cluster(3, 2).silent(&[0, 1, 2]), vec![Unreachable; 3]),
        (cluster(3, 1).alone(0, 0).silent(&[1, 2]), vec![InSync, Unreachable, Unreachable]),
        (cluster(0, 0), vec![Unreachable; 3]),
    ] {
        let members = snapshot.member_statuses(&old.members);
        assert_eq!(members.iter().map(|member| member.state).collect::<Vec<_>>(), expect);
    }
}

#[test]
fn removing_a_member_publishes_one_event() {
    let mut old = cluster(3, 3).status();
    let mut reasons = Vec::new();
    for snapshot in [cluster(3, 2), cluster(3, 2).handed_over(2), cluster(2, 2)] {
        let new = snapshot.status_after(&old, 1);
        reasons.extend(status::events(&old, &new).into_iter().map(|(_, reason, _)| reason));
        old = new;
    }
    assert_eq!(reasons, ["MemberRemoved"]);
}

#[test]
fn a_new_cluster_id_raises_a_warning_that_mentions_backups() {
    let mut recreated = cluster(3, 3);
    for member in recreated.members.values_mut() {
        member.cluster_id = "new".to_owned();
    }
    let mut old = KapacitorClusterStatus::default();
    for (case, snapshot, expect) in [
        ("the first start", &cluster(3, 3), 0),
        ("one volume is lost", &cluster(3, 3).alone(0, 9), 0),
        ("it starts before the others", &cluster(3, 3).alone(0, 9).silent(&[1, 2]), 0),
        ("it is the only one that stays", &cluster(3, 1).alone(0, 9).silent(&[1, 2]), 0),
        ("the others have started", &cluster(3, 3), 0),
        ("no member responds", &cluster(3, 3).silent(&[0, 1, 2]), 0),
        ("all volumes are lost", &recreated, 1),
        ("at rest again", &recreated, 0),
    ] {
        let new = snapshot.status_after(&old, 1);
        let warnings = status::events(&old, &new).into_iter().filter(|(type_, _, note)| {
            *type_ == kube::runtime::events::EventType::Warning && note.contains("backup")
        });
        assert_eq!(warnings.count(), expect, "{case}");
        old = new;
    }
}

#[test]
fn a_rolling_update_has_one_event_at_its_start_and_one_at_its_end() {
    let old = |pod: &mut PodState| pod.revision = Some("old".to_owned());
    let mut announced = None;
    for (case, snapshot, expect) in [
        ("at rest", cluster(3, 3), None),
        ("a change", cluster(3, 3).with_pod(0, old).with_pod(1, old), Some("UpdateStarted")),
        ("the next pod", cluster(3, 3).with_pod(0, old), None),
        ("paused", Snapshot { partition: 100, ..cluster(3, 3).with_pod(0, old) }, None),
        ("the last pod starts", cluster(3, 3).silent(&[0]), None),
        ("it is in sync", cluster(3, 3), Some("UpdateFinished")),
        ("at rest again", cluster(3, 3), None),
    ] {
        let event = update_events::next_event(&mut announced, &snapshot);
        assert_eq!(event.map(|(reason, _)| reason), expect, "{case}");
    }
}

#[test]
fn problems_are_shown_without_changing_ready_or_causing_writes() {
    let with = |tasks: usize, count: u64| {
        let problem = |n| Problem {
            kind: "task-fails".to_owned(),
            subject: format!("task t{n}"),
            since: String::new(),
            text: format!("task t{n} failed {count} times"),
            remedy: String::new(),
            members: Vec::new(),
        };
        Snapshot { problems: Some((0..tasks).map(problem).collect()), ..cluster(3, 3) }
    };
    let get = |status: &KapacitorClusterStatus, type_: &str| {
        let condition =
            status.conditions.iter().find(|condition| condition.type_ == type_).expect(type_);
        format!("{} {}", condition.status, condition.message)
    };
    let one = with(1, 1).status();
    assert_eq!(get(&one, "Ready"), "True 3 members are in sync");
    assert_eq!(
        get(&one, "ProblemFree"),
        "False 1 problem: task t0 (task-fails)\ntask t0 failed 1 times"
    );
    assert_eq!(with(1, 2).status_after(&one, 30), one);
    let many = get(&with(7, 2).status_after(&one, 60), "ProblemFree");
    assert!(many.starts_with("False 7 problems: task t0") && !many.contains("t5"), "{many}");
    assert_eq!(get(&with(0, 0).status_after(&one, 90), "ProblemFree"), "True ");
}

#[test]
fn an_influxdb_that_leaves_the_spec_is_remembered_for_its_subscriptions() {
    let recorded = |influxdb: &str, old: Option<KapacitorClusterStatus>| {
        let spec = serde_yaml::from_str(&format!("{{influxdb: [{influxdb}]}}")).expect("a spec");
        let resource = KapacitorCluster { status: old, ..KapacitorCluster::new("demo", spec) };
        Subscriptions::new(&resource, &cluster(1, 1)).influxdbs
    };
    let influxdb = recorded("{name: a, urls: [x, y]}", None);
    for (spec, expect) in [
        ("", "a"),
        ("{name: renamed, urls: [y]}", "renamed"),
        ("{name: b, urls: [z]}", "b a"),
        ("{name: a, urls: [x], cleanup: {policy: Skip}}", ""),
        ("{name: b, urls: [x], namespaces: [team]}", "a"),
    ] {
        let old = KapacitorClusterStatus { influxdb: influxdb.clone(), ..Default::default() };
        let names: Vec<String> =
            recorded(spec, Some(old)).into_iter().map(|influxdb| influxdb.name).collect();
        assert_eq!(names.join(" "), expect, "{spec}");
    }
}
