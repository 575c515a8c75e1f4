//! Builds and writes the status, and publishes an event for each change that matters. At rest
//! nothing is written.

use client::problem::Problem;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::runtime::events::EventType;
use kube::{Resource as _, ResourceExt as _};
use serde_json::json;

use super::Reconciler;
use super::snapshot::Snapshot;
use super::subscriptions::Subscriptions;
use crate::context::{MANAGER, shorten};
use crate::crd::{KapacitorCluster, KapacitorClusterStatus, MemberState, MemberStatus};
use crate::decoded::Decoded;
use crate::reason::{Blocker, Failure, Outcome, Phase, Wait, failed_to};

/// Problems that the condition `ProblemFree` lists.
const SHOWN_PROBLEMS: usize = 5;
/// Maximum bytes for one problem, and for the message of a condition.
const MAX_PROBLEM: usize = 400;
const MAX_MESSAGE: usize = 4096;

impl Reconciler<'_> {
    pub(super) async fn write_status(
        &self,
        snapshot: &Snapshot,
        outcome: &Outcome,
        subscriptions: Subscriptions,
    ) -> Result<(), Blocker> {
        let status = next(&self.cluster, snapshot, outcome, subscriptions, Timestamp::now());
        self.save_status(status).await
    }

    /// Reports a spec that can't be decoded. The rest of the status stays as it is.
    pub(super) async fn report_undecodable(&self, error: String) -> Result<(), Blocker> {
        let outcome = Failure::InvalidSpec.because(error).into();
        let changed = phase_conditions(&self.cluster, &outcome, Timestamp::now());
        let mut status = self.cluster.status.clone().unwrap_or_default();
        status.observed_generation = self.cluster.metadata.generation;
        status.conditions.retain(|old| changed.iter().all(|new| new.type_ != old.type_));
        status.conditions.splice(..0, changed);
        self.save_status(status).await
    }

    async fn save_status(&self, status: KapacitorClusterStatus) -> Result<(), Blocker> {
        let old = self.cluster.status.clone().unwrap_or_default();
        if status == old {
            return Ok(());
        }
        let patch = json!({
            "apiVersion": KapacitorCluster::api_version(&()),
            "kind": KapacitorCluster::kind(&()),
            "metadata": {"resourceVersion": self.cluster.resource_version()},
            "status": status,
        });
        let api = self.context.api::<Decoded<KapacitorCluster>>(&self.names.namespace);
        let params = PatchParams::apply(MANAGER).force();
        let written = api.patch_status(&self.names.cluster, &params, &Patch::Apply(patch)).await;
        written.map_err(failed_to("write the status"))?;
        for (type_, reason, note) in events(&old, &status) {
            self.context.publish(&self.cluster, type_, &reason, &note).await;
        }
        Ok(())
    }
}

/// The status after a reconcile.
pub(super) fn next(
    cluster: &KapacitorCluster,
    snapshot: &Snapshot,
    outcome: &Outcome,
    subscriptions: Subscriptions,
    now: Timestamp,
) -> KapacitorClusterStatus {
    let Subscriptions { members, influxdbs, reached, failures } = subscriptions;
    let old = cluster.status.clone().unwrap_or_default();

    let condition = condition_builder(cluster, now);
    let is_available = members.iter().any(|member| member.state == MemberState::InSync);
    let available = if is_available { "MemberInSync" } else { "NoMemberInSync" };
    let problem_free = match snapshot.problems.as_deref() {
        None => condition(
            "ProblemFree",
            None,
            "NoResponse",
            "no member responded with a list of problems",
        ),
        Some([]) => condition("ProblemFree", Some(true), "NoProblems", ""),
        Some(problems) => {
            let old = find(&old, "ProblemFree").map_or("", |old| &old.message);
            condition("ProblemFree", Some(false), "Problems", &describe(problems, old))
        }
    };
    let mut conditions = Vec::from(phase_conditions(cluster, outcome, now));
    conditions.extend([
        condition("Available", Some(is_available), available, ""),
        problem_free,
        match failures.first().map(|failure| &*failure.message) {
            None => condition("SubscriptionsClean", Some(true), "NoneLeft", ""),
            Some(error) => condition("SubscriptionsClean", Some(false), "CleanupFailed", error),
        },
    ]);

    let ready_replicas = snapshot.pods.values().filter(|pod| pod.is_ready).count() as i32;
    let versions = snapshot.members.values().map(|member| &member.version);
    let images = snapshot.pods.values().filter_map(|pod| pod.image.as_ref());
    KapacitorClusterStatus {
        observed_generation: cluster.metadata.generation,
        cluster_id: cluster_id(snapshot, old.cluster_id),
        replicas: snapshot.pods.len() as i32,
        ready_replicas,
        ready: format!("{ready_replicas}/{}", snapshot.replicas),
        selector: Some(snapshot.names.selector_text()),
        version: unanimous(versions).or(old.version),
        image: unanimous(images).or(old.image),
        problems: snapshot.problems.as_ref().map(|problems| problems.len() as i32),
        members,
        influxdb: influxdbs,
        reached_influxdbs: reached.into_iter().collect(),
        conditions,
    }
}

/// Builds the conditions of a cluster from their type, value, reason and message.
fn condition_builder(
    cluster: &KapacitorCluster,
    now: Timestamp,
) -> impl Fn(&str, Option<bool>, &str, &str) -> Condition {
    move |type_, value, reason, message| {
        let status = value.map_or("Unknown", |value| if value { "True" } else { "False" });
        // By the conventions of Kubernetes, the time of a transition changes only with the status.
        let old = cluster.status.as_ref().and_then(|old| find(old, type_));
        let unchanged = old.filter(|old| old.status == status);
        Condition {
            type_: type_.to_owned(),
            status: status.to_owned(),
            reason: reason.to_owned(),
            message: shorten(message, MAX_MESSAGE),
            observed_generation: cluster.metadata.generation,
            last_transition_time: unchanged
                .map_or(Time(now), |old| old.last_transition_time.clone()),
        }
    }
}

/// `Ready`, `Reconciling` and `Stalled`.
fn phase_conditions(
    cluster: &KapacitorCluster,
    outcome: &Outcome,
    now: Timestamp,
) -> [Condition; 3] {
    let condition = condition_builder(cluster, now);
    let phase = outcome.reason.phase();
    let reason = outcome.reason.to_string();
    let phase_condition = |type_, wanted| {
        let message = if phase == wanted { &*outcome.message } else { "" };
        condition(type_, Some(phase == wanted), &reason, message)
    };
    let is_ready = (phase != Phase::Paused).then_some(phase == Phase::Ready);
    [
        condition("Ready", is_ready, &reason, &outcome.message),
        phase_condition("Reconciling", Phase::Reconciling),
        phase_condition("Stalled", Phase::Stalled),
    ]
}

/// The cluster ID changes only once all members agree on the new one. A first member with an empty
/// volume has an ID of its own until the others have started.
fn cluster_id(snapshot: &Snapshot, old: Option<String>) -> Option<String> {
    let Some((_, contact)) = snapshot.contact().filter(|_| snapshot.replicas > 0) else {
        return old;
    };
    let is_agreed = (0..snapshot.next_size()).all(|ordinal| {
        snapshot.members.get(&ordinal).is_some_and(|member| member.cluster_id == contact.cluster_id)
    });
    let is_first = old.is_none() && contact.is_initialized;
    if is_agreed || is_first { Some(contact.cluster_id.clone()) } else { old }
}

/// A headline with the count and the first subjects, then their texts and remedies. Texts contain
/// counters and last errors, so the `old` message is kept as long as the headline is the same.
fn describe(problems: &[Problem], old: &str) -> String {
    let shown = &problems[..problems.len().min(SHOWN_PROBLEMS)];
    let line = |text: &str| shorten(&text.replace('\n', " "), MAX_PROBLEM);
    let subjects =
        shown.iter().map(|problem| line(&format!("{} ({})", problem.subject, problem.kind)));
    let plural = if problems.len() == 1 { "" } else { "s" };
    let more = if problems.len() > shown.len() { ", …" } else { "" };
    let subjects = subjects.collect::<Vec<_>>().join(", ");
    let headline = format!("{} problem{plural}: {subjects}{more}", problems.len());
    if old.lines().next() == Some(&headline) {
        return old.to_owned();
    }
    let details = shown.iter().map(|problem| match &*problem.remedy {
        "" => line(&problem.text),
        remedy => format!("{}; {}", line(&problem.text), line(remedy)),
    });
    details.fold(headline, |message, detail| format!("{message}\n{detail}"))
}

/// Type, reason and note of the events for a change of the status.
pub(super) fn events(
    old: &KapacitorClusterStatus,
    new: &KapacitorClusterStatus,
) -> Vec<(EventType, String, String)> {
    let is_member = |status: &KapacitorClusterStatus, id: &str| {
        let entry = status.members.iter().find(|member| member.member_id == id);
        entry.is_some_and(|member| member.state != MemberState::Removed)
    };
    let mut events = Vec::new();
    if let (Some(old_id), Some(new_id)) = (&old.cluster_id, &new.cluster_id)
        && old_id != new_id
    {
        let note = format!(
            "the cluster ID changed from {old_id} to {new_id}, probably because the volumes of \
             all members were lost. Restore a backup to recover silences and rules that were defined through the \
             API"
        );
        events.push((EventType::Warning, "ClusterIDChanged".to_owned(), note));
    }
    for (from, to, reason) in [(new, old, "MemberAdded"), (old, new, "MemberRemoved")] {
        for MemberStatus { name, member_id, .. } in &from.members {
            if is_member(from, member_id) && !is_member(to, member_id) {
                let note = format!("member {member_id} in pod {name}");
                events.push((EventType::Normal, reason.to_owned(), note));
            }
        }
    }
    let failures = [Failure::Request.to_string(), Wait::Influxdb.to_string()];
    for condition in &new.conditions {
        let is_warning = match (&*condition.type_, &*condition.status) {
            ("Stalled", "True") | ("ProblemFree" | "SubscriptionsClean", "False") => true,
            ("Reconciling", "True") => failures.contains(&condition.reason),
            _ => false,
        };
        if is_warning
            && find(old, &condition.type_).is_none_or(|old| old.reason != condition.reason)
        {
            events.push((EventType::Warning, condition.reason.clone(), condition.message.clone()));
        }
    }
    events
}

fn find<'a>(status: &'a KapacitorClusterStatus, type_: &str) -> Option<&'a Condition> {
    status.conditions.iter().find(|condition| condition.type_ == type_)
}

/// The value, if there is at least one and all are equal.
fn unanimous<'a>(mut values: impl Iterator<Item = &'a String>) -> Option<String> {
    let first = values.next()?;
    values.all(|value| value == first).then(|| shorten(first, MAX_PROBLEM))
}
