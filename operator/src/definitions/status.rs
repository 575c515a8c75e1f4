//! Combines the verdicts of all clusters into the status of each resource, and writes those that
//! changed. A resource that does not work also gets a warning event, and shows in a metric.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::managed::Fault;
use futures::future::join_all;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use kube::api::{DynamicObject, Patch, PatchParams};
use kube::runtime::events::EventType;
use serde_json::json;

use super::cache::ObjectKey;
use super::resource::Definition;
use super::selection::Selection;
use super::{Labels, Shared};
use crate::context::{Context, shorten};
use crate::crd::DefinitionStatus;
use crate::decoded::Decoded;
use crate::metrics::DefinitionReadiness;

/// The number of statuses that are written before the queue is built again.
const ROUND: usize = 128;
/// The number of statuses that are written at the same time.
const CONCURRENCY: usize = 16;
/// The least time between rounds if the queue is empty.
const IDLE_DELAY: Duration = Duration::from_millis(100);
/// The time between rounds after an error.
const BACKOFF: Duration = Duration::from_secs(1);
/// Maximum bytes in a message.
const MAX_MESSAGE: usize = 1000;

const NOT_SELECTED: &str = "no KapacitorCluster selects this resource: create one in this \
     namespace, or check the cluster's namespaceSelector and taskSelector";

/// The verdicts of one cluster, by [`Definition::revision`].
pub(super) type Verdicts = BTreeMap<String, Verdict>;

/// The reason of the conditions, from best to worst. docs/kubernetes-operator.md explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
pub(super) enum DefinitionReason {
    InSync,
    Disabled,
    /// Counts as ready: the outage of a receiver must not fail the deployment of its handler.
    CannotDeliver,
    Pending,
    MissingDependency,
    NotSelected,
    // These need a user's help.
    Failing,
    NotConfigured,
    NotRunning,
    LimitExceeded,
    Conflict,
    Forbidden,
    InvalidSpec,
}

impl From<Fault> for DefinitionReason {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::NotRunning => Self::NotRunning,
            Fault::NotConfigured => Self::NotConfigured,
            Fault::CannotDeliver => Self::CannotDeliver,
            Fault::Failing => Self::Failing,
        }
    }
}

impl DefinitionReason {
    /// True if all members run the definition as it is written.
    pub(super) fn is_ready(self) -> bool {
        self <= Self::CannotDeliver
    }

    /// True if the members have the definition, but it does not work.
    fn is_fault(self) -> bool {
        self == Self::CannotDeliver || (Self::Failing..=Self::NotRunning).contains(&self)
    }

    pub(super) fn because(self, message: impl Into<String>) -> Verdict {
        let message = message.into();
        let error = String::new();
        Verdict { reason: self, message, running: 0, members: 0, firing: 0, error }
    }
}

/// The state of a resource in a cluster.
#[derive(Clone, Debug)]
pub(super) struct Verdict {
    pub(super) reason: DefinitionReason,
    pub(super) message: String,
    pub(super) running: usize,
    pub(super) members: usize,
    pub(super) firing: usize,
    /// An error that a member reports while it has the definition.
    pub(super) error: String,
}

pub(super) async fn keep_current(shared: &Shared) {
    let mut changed = shared.changed.subscribe();
    loop {
        let definitions = shared.definitions();
        shared.context.metrics.set_definitions(
            definitions.iter().filter_map(|definition| readiness(definition)).collect(),
        );
        let queue = outdated(shared);
        let mut failed = false;
        for chunk in queue[..queue.len().min(ROUND)].chunks(CONCURRENCY) {
            let writes =
                chunk.iter().map(|(definition, status)| write(&shared.context, definition, status));
            failed |= join_all(writes).await.contains(&false);
        }
        if failed {
            tokio::time::sleep(BACKOFF).await;
        } else if queue.is_empty() {
            tokio::time::sleep(IDLE_DELAY).await;
            tokio::select! {
                _ = changed.changed() => {}
                () = shared.reported.notified() => {}
            }
        }
    }
}

fn readiness(definition: &Definition) -> Option<DefinitionReadiness> {
    let status = definition.status.lock();
    let ready = ready_condition(&status)?;
    Some(DefinitionReadiness {
        kind: definition.api.kind.clone(),
        namespace: definition.namespace.clone(),
        name: definition.name.clone(),
        reason: ready.reason.clone(),
        is_ready: works(ready),
    })
}

/// False for a resource that is not ready, and for one whose receiver takes no alerts.
fn works(ready: &Condition) -> bool {
    ready.status == "True" && ready.reason != DefinitionReason::CannotDeliver.to_string()
}

fn ready_condition(status: &DefinitionStatus) -> Option<&Condition> {
    status.conditions.iter().find(|condition| condition.type_ == "Ready")
}

/// Returns the statuses to write. Namespaces take turns, so that a flood in one does not delay the
/// others.
fn outdated(shared: &Shared) -> Vec<(Arc<Definition>, DefinitionStatus)> {
    let by_cluster = shared.verdicts.lock().clone();
    let now = Timestamp::now();
    let clusters = shared.clusters.all().into_iter();
    let clusters: Vec<_> = clusters
        .map(|cluster| {
            (
                ObjectKey::from_object(&*cluster),
                Selection::from_cluster(&cluster, &shared.context.options),
            )
        })
        .collect();
    let mut queue = Vec::new();
    let mut turns = BTreeMap::<String, usize>::new();
    for definition in shared.definitions() {
        let revision = definition.revision();
        let selecting =
            clusters.iter().filter(|(_, selection)| shared.selects(selection, &definition));
        let verdicts = selecting.map(|(key, _)| Some((key, by_cluster.get(key)?.get(&revision)?)));
        let verdict = match (definition.checked.get(), verdicts.collect::<Option<Vec<_>>>()) {
            (Some(Err(mistake)), Some(verdicts)) => invalid(mistake, &verdicts),
            (Some(Ok(_)), Some(verdicts)) => combine(&verdicts).unwrap_or_else(|| {
                unselected(&clusters, &definition, &shared.labels_of(&definition.namespace))
            }),
            // This generation is not checked yet, or a cluster has not reported on it.
            _ => continue,
        };
        let old = definition.status.lock().clone();
        let status = next(&old, definition.generation, &verdict, now);
        if status != old {
            let turn = turns.entry(definition.namespace.clone()).or_default();
            *turn += 1;
            queue.push((*turn, (definition, status)));
        }
    }
    queue.sort_by_key(|(turn, _)| *turn);
    queue.into_iter().map(|(_, write)| write).collect()
}

/// The verdict on a resource with a mistake. Clusters report the counts of its previous version.
pub(super) fn invalid(mistake: &str, verdicts: &[(&ObjectKey, &Verdict)]) -> Verdict {
    let verdict = DefinitionReason::InvalidSpec.because(mistake);
    let Some(Verdict { running, members, firing, .. }) = combine(verdicts) else { return verdict };
    Verdict { running, members, firing, ..verdict }
}

/// The verdict on a resource that no cluster selects. A cluster that has lost the right to select
/// it still runs it.
pub(super) fn unselected(
    clusters: &[(ObjectKey, Selection)],
    definition: &Definition,
    namespace_labels: &Arc<Labels>,
) -> Verdict {
    let mut asking = clusters
        .iter()
        .filter(|(_, selection)| selection.asks_for(definition, || namespace_labels.clone()));
    match asking.find_map(|(key, selection)| Some((key, selection.mistake.as_ref()?))) {
        Some((cluster, mistake)) => DefinitionReason::Pending
            .because(format!("cluster {cluster}: the cluster's spec is invalid: {mistake}")),
        None => DefinitionReason::NotSelected.because(NOT_SELECTED),
    }
}

/// The worst verdict, with the names and the counts of all clusters.
pub(super) fn combine(verdicts: &[(&ObjectKey, &Verdict)]) -> Option<Verdict> {
    let (cluster, worst) = verdicts.iter().max_by_key(|(_, verdict)| verdict.reason)?;
    let all = || verdicts.iter().map(|(_, verdict)| verdict);
    let others = verdicts.iter().filter(|(other, _)| other != cluster);
    let others: Vec<String> = others.map(|(other, _)| other.to_string()).collect();
    let also = if others.is_empty() {
        String::new()
    } else {
        format!(" (also selected by {}; each cluster sends its own alerts)", others.join(", "))
    };
    Some(Verdict {
        reason: worst.reason,
        message: format!("cluster {cluster}{also}: {}", worst.message),
        running: all().map(|verdict| verdict.running).sum(),
        members: all().map(|verdict| verdict.members).sum(),
        firing: all().map(|verdict| verdict.firing).sum(),
        error: all()
            .map(|verdict| verdict.error.clone())
            .find(|error| !error.is_empty())
            .unwrap_or_default(),
    })
}

/// The part of a message from [`combine`] that names the clusters.
fn named_clusters(message: &str) -> Option<&str> {
    let (clusters, _) = message.strip_prefix("cluster ")?.split_once(": ")?;
    Some(clusters)
}

pub(super) fn next(
    old: &DefinitionStatus,
    generation: i64,
    verdict: &Verdict,
    now: Timestamp,
) -> DefinitionStatus {
    let reason = verdict.reason.to_string();
    // Errors contain counters and values, so the first text stays as long as the reason and the
    // clusters do.
    let lasting = ready_condition(old)
        .filter(|ready| ready.reason == reason && old.observed_generation == generation)
        .filter(|ready| named_clusters(&ready.message) == named_clusters(&verdict.message));
    let message = match lasting {
        Some(ready) if verdict.reason.is_fault() => ready.message.clone(),
        _ => shorten(&verdict.message, MAX_MESSAGE),
    };

    let condition = |type_: &str, is_true: bool, has_message: bool| {
        let status = if is_true { "True" } else { "False" };
        let unchanged = old
            .conditions
            .iter()
            .find(|condition| condition.type_ == type_ && condition.status == status);
        Condition {
            type_: type_.to_owned(),
            status: status.to_owned(),
            reason: reason.clone(),
            message: if has_message { message.clone() } else { String::new() },
            observed_generation: Some(generation),
            last_transition_time: unchanged
                .map_or(Time(now), |condition| condition.last_transition_time.clone()),
        }
    };

    let is_ready = verdict.reason.is_ready();
    let is_accepted = verdict.reason <= DefinitionReason::Pending || verdict.reason.is_fault();
    let is_stalled = verdict.reason >= DefinitionReason::Failing;
    let cannot_deliver = verdict.reason == DefinitionReason::CannotDeliver;
    let is_reconciling = !is_ready && !is_stalled;
    let conditions = vec![
        condition("Accepted", is_accepted, !is_accepted),
        condition("Ready", is_ready, true),
        condition("Reconciling", is_reconciling, is_reconciling),
        condition("Stalled", is_stalled, is_stalled),
        condition("DeliveryFailing", cannot_deliver, cannot_deliver),
    ];

    let last_error = match &*verdict.error {
        "" if is_ready => "",
        "" => &message,
        _ if conditions == old.conditions && !old.last_error.is_empty() => &old.last_error,
        error => error,
    };

    DefinitionStatus {
        observed_generation: generation,
        members: match verdict.members {
            0 => String::new(),
            members => format!("{}/{members}", verdict.running),
        },
        firing: verdict.firing as i64,
        last_error: shorten(last_error.lines().next().unwrap_or_default(), MAX_MESSAGE),
        conditions,
    }
}

/// The condition to warn about after a change of the status. `Pending` is normal whenever a cluster
/// starts or stops.
pub(super) fn warning<'a>(
    old: &DefinitionStatus,
    new: &'a DefinitionStatus,
) -> Option<&'a Condition> {
    let ready = ready_condition(new)?;
    let is_known = old.observed_generation == new.observed_generation
        && ready_condition(old).is_some_and(|old| old.reason == ready.reason);
    let is_pending = ready.reason == DefinitionReason::Pending.to_string();
    (!works(ready) && !is_known && !is_pending).then_some(ready)
}

/// Returns false if the write failed.
async fn write(context: &Context, definition: &Definition, status: &DefinitionStatus) -> bool {
    let Definition { api, namespace, name, uid, .. } = definition;
    let objects =
        Api::<Decoded<DynamicObject>>::namespaced_with(context.client.clone(), namespace, api);
    // The UID protects a new resource with the same name.
    let patch = Patch::Merge(json!({"metadata": {"uid": uid}, "status": status}));
    match objects.patch_status(name, &PatchParams::default(), &patch).await {
        Err(kube::Error::Api(error)) if error.code == 404 => {}
        Err(error) => {
            tracing::warn!(%error, kind = api.kind, namespace, name, "failed to write the status");
            return false;
        }
        Ok(_) => {}
    }
    let old = std::mem::replace(&mut *definition.status.lock(), status.clone());
    if let Some(Condition { reason, message, .. }) = warning(&old, status) {
        let about = ObjectReference {
            api_version: Some(api.api_version.clone()),
            kind: Some(api.kind.clone()),
            namespace: Some(namespace.clone()),
            name: Some(name.clone()),
            uid: Some(uid.clone()),
            ..ObjectReference::default()
        };
        context.publish_about(&about, EventType::Warning, reason, message).await;
    }
    true
}
