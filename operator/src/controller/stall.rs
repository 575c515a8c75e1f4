//! Explains a cluster that makes no progress, by quoting the warning events of its objects.
//! Kubernetes reports a rejected pod, or a volume that can't be provided, only there.

use k8s_openapi::api::core::v1::Event;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt as _;
use kube::api::ListParams;

use super::Reconciler;
use super::snapshot::Snapshot;
use crate::crd::KapacitorClusterStatus;
use crate::reason::{Blocker, Failure, Wait};

/// How long a cluster must be not ready before events are read. Most warnings pass by themselves.
const PATIENCE: SignedDuration = SignedDuration::from_mins(1);

/// A pod whose member can't start; the number is its ordinal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Suspect {
    /// The StatefulSet has not created the pod.
    Missing(i32),
    /// The pod has no node, possibly because its claim gets no volume.
    Unscheduled(i32),
    /// The node has not started the pod's container.
    Starting(i32),
}

impl Snapshot {
    /// The pod to read events about, if the cluster has been blocked for long enough.
    pub(super) fn suspect(
        &self,
        blocker: &Blocker,
        status: &KapacitorClusterStatus,
        now: Timestamp,
    ) -> Option<Suspect> {
        let ready = status.conditions.iter().find(|condition| condition.type_ == "Ready")?;
        let is_overdue =
            ready.status == "False" && now.duration_since(ready.last_transition_time.0) >= PATIENCE;
        let is_explained = match blocker {
            Blocker::Waiting(wait, _) => *wait == Wait::Deleting,
            Blocker::Failed(failure, _) => *failure != Failure::PodStuck,
        };
        if !is_overdue || is_explained {
            return None;
        }

        let mut ordinals = (0..self.next_size().min(self.size())).rev();
        if let Some(ordinal) = ordinals.clone().find(|ordinal| !self.pods.contains_key(ordinal)) {
            return Some(Suspect::Missing(ordinal));
        }
        ordinals.find_map(|ordinal| match &self.pods[&ordinal] {
            pod if pod.is_running || pod.is_terminating() => None,
            pod if pod.node.is_empty() => Some(Suspect::Unscheduled(ordinal)),
            // The status of a pod that is stuck already has the error.
            pod => pod.stuck.is_none().then_some(Suspect::Starting(ordinal)),
        })
    }

    /// The field selector for the events that may explain a suspect.
    fn event_selector(&self, suspect: Suspect) -> Option<String> {
        let about = match suspect {
            Suspect::Missing(_) => {
                format!("involvedObject.uid={},reason=FailedCreate", self.set.as_ref()?.uid()?)
            }
            Suspect::Unscheduled(ordinal) => format!(
                "involvedObject.kind=PersistentVolumeClaim,involvedObject.name={}",
                self.names.claim(ordinal)
            ),
            Suspect::Starting(ordinal) => {
                format!("involvedObject.uid={}", self.pods[&ordinal].uid.as_ref()?)
            }
        };
        Some(format!("type=Warning,{about}"))
    }

    /// Adds the latest of the suspect's `events` to the blocker.
    pub(super) fn quote(&self, blocker: Blocker, suspect: Suspect, events: &[Event]) -> Blocker {
        let Some(event) = events.iter().max_by_key(|event| last_seen(event)) else {
            return blocker;
        };
        let error = event.message.as_deref().unwrap_or_default();
        let (subject, ordinal) = match suspect {
            Suspect::Missing(ordinal) => {
                // Events last for an hour. If a pod was created since, the cause may be gone.
                if self.pods.values().any(|pod| pod.created > last_seen(event)) {
                    return blocker;
                }
                let pod = self.names.pod(ordinal);
                return Failure::PodStuck.because(format!("pod {pod} can't be created: {error}"));
            }
            Suspect::Unscheduled(ordinal) => ("the volume claim for", ordinal),
            Suspect::Starting(ordinal) => ("pod", ordinal),
        };
        let pod = self.names.pod(ordinal);
        blocker.followed_by(&format!("last warning about {subject} {pod}: {error}"))
    }
}

impl Reconciler<'_> {
    /// Adds the underlying error to a blocker that has lasted for a minute.
    pub(super) async fn explain_stall(&self, snapshot: &Snapshot, blocker: Blocker) -> Blocker {
        let Some(status) = &self.cluster.status else { return blocker };
        let Some(suspect) = snapshot.suspect(&blocker, status, Timestamp::now()) else {
            return blocker;
        };
        let Some(selector) = snapshot.event_selector(suspect) else { return blocker };
        let api = self.context.api::<Event>(&self.names.namespace);
        match api.list(&ListParams::default().fields(&selector)).await {
            Ok(events) => snapshot.quote(blocker, suspect, &events.items),
            Err(error) => {
                tracing::warn!(%error, "failed to list events");
                blocker
            }
        }
    }
}

/// The time of an event's last occurrence. Older and newer components use different fields.
fn last_seen(event: &Event) -> Option<Timestamp> {
    let repeated = event.series.as_ref().and_then(|series| series.last_observed_time.as_ref());
    let precise = repeated.or(event.event_time.as_ref()).map(|time| time.0);
    precise.or(event.last_timestamp.as_ref().map(|time| time.0))
}
