//! Combines the verdicts of all clusters into the status of each resource, and writes those that changed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use kube::api::{DynamicObject, Patch, PatchParams};
use serde_json::json;

use super::Shared;
use super::cache::ObjectKey;
use super::resource::Definition;
use super::selection::Selection;
use crate::context::{Context, shorten};
use crate::crd::DefinitionStatus;

/// Statuses that are written before the queue is built again, and how many of them at a time.
const ROUND: usize = 128;
const CONCURRENCY: usize = 16;
/// Time between rounds if the queue is empty, and after an error.
const PAUSE: Duration = Duration::from_millis(100);
const BACKOFF: Duration = Duration::from_secs(1);
/// Maximum bytes in a message.
const MAX_MESSAGE: usize = 1000;

const NOT_SELECTED: &str = "no KapacitorCluster selects this resource: create one in this namespace, \
                            or check namespaceSelector and taskSelector of the cluster";

/// The verdicts of one cluster, by [`Definition::revision`].
pub(super) type Report = BTreeMap<String, Verdict>;

/// The reason of the conditions, from best to worst. docs/kubernetes.md explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DefinitionReason {
    InSync,
    Disabled,
    Pending,
    MissingDependency,
    NotSelected,
    // These need a user's help.
    LimitExceeded,
    Conflict,
    Forbidden,
    InvalidSpec,
}

impl DefinitionReason {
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
        let queue = outdated(shared);
        let mut failed = false;
        for chunk in queue[..queue.len().min(ROUND)].chunks(CONCURRENCY) {
            let writes = chunk.iter().map(|(it, status)| write(&shared.context, it, status));
            failed |= join_all(writes).await.contains(&false);
        }
        if failed {
            tokio::time::sleep(BACKOFF).await;
        } else if queue.is_empty() {
            tokio::time::sleep(PAUSE).await;
            tokio::select! {
                _ = changed.changed() => {}
                () = shared.reported.notified() => {}
            }
        }
    }
}

/// Returns the statuses to write. Namespaces take turns, so that a flood in one does not delay the others.
fn outdated(shared: &Shared) -> Vec<(Arc<Definition>, DefinitionStatus)> {
    let reports = shared.reports.lock().clone();
    let now = Timestamp::now();
    let clusters = shared.clusters.all().into_iter();
    let clusters: Vec<_> = clusters
        .map(|it| (ObjectKey::of(&*it), Selection::of(&it, &shared.context.options)))
        .collect();
    let mut queue = Vec::new();
    let mut turns = BTreeMap::<String, usize>::new();
    for definition in shared.definitions() {
        let revision = definition.revision();
        let selecting = clusters.iter().filter(|(_, it)| shared.selects(it, &definition));
        let verdicts = selecting.map(|(key, _)| Some((key, reports.get(key)?.get(&revision)?)));
        let verdict = match (definition.checked.get(), verdicts.collect::<Option<Vec<_>>>()) {
            (Some(Err(mistake)), _) => DefinitionReason::InvalidSpec.because(mistake),
            (Some(Ok(_)), Some(verdicts)) => combine(&verdicts),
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

/// The worst verdict, with the counts of all.
pub(super) fn combine(verdicts: &[(&ObjectKey, &Verdict)]) -> Verdict {
    let Some((cluster, worst)) = verdicts.iter().max_by_key(|(_, it)| it.reason) else {
        return DefinitionReason::NotSelected.because(NOT_SELECTED);
    };
    let all = || verdicts.iter().map(|(_, verdict)| verdict);
    Verdict {
        reason: worst.reason,
        message: format!("cluster {cluster}: {}", worst.message),
        running: all().map(|it| it.running).sum(),
        members: all().map(|it| it.members).sum(),
        firing: all().map(|it| it.firing).sum(),
        error: all().map(|it| it.error.clone()).find(|it| !it.is_empty()).unwrap_or_default(),
    }
}

pub(super) fn next(
    old: &DefinitionStatus,
    generation: i64,
    verdict: &Verdict,
    now: Timestamp,
) -> DefinitionStatus {
    let reason = format!("{:?}", verdict.reason);
    let message = shorten(&verdict.message, MAX_MESSAGE);
    let condition = |type_: &str, is_true: bool, has_message: bool| {
        let status = if is_true { "True" } else { "False" };
        let unchanged = old.conditions.iter().find(|it| it.type_ == type_ && it.status == status);
        Condition {
            type_: type_.to_owned(),
            status: status.to_owned(),
            reason: reason.clone(),
            message: if has_message { message.clone() } else { String::new() },
            observed_generation: Some(generation),
            last_transition_time: unchanged.map_or(Time(now), |it| it.last_transition_time.clone()),
        }
    };
    let is_ready = verdict.reason <= DefinitionReason::Disabled;
    let is_accepted = verdict.reason <= DefinitionReason::Pending;
    let is_stalled = verdict.reason >= DefinitionReason::LimitExceeded;
    let conditions = vec![
        condition("Accepted", is_accepted, !is_accepted),
        condition("Ready", is_ready, true),
        condition("Stalled", is_stalled, is_stalled),
    ];
    let last_error = match &*verdict.error {
        "" if is_ready => "",
        "" => &message,
        // Errors contain counters and values, so the first text stays as long as errors go on.
        _ if is_ready && conditions == old.conditions && !old.last_error.is_empty() => {
            &old.last_error
        }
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

/// Returns false if the write failed.
async fn write(context: &Context, definition: &Definition, status: &DefinitionStatus) -> bool {
    let Definition { api, namespace, name, uid, .. } = definition;
    let objects = Api::<DynamicObject>::namespaced_with(context.client.clone(), namespace, api);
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
    *definition.status.lock() = status.clone();
    true
}
