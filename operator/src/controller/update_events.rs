//! Publishes an event when a rolling update starts, and one when it has finished. A new operator
//! announces an update in progress again.

use kube::runtime::events::EventType;

use super::Reconciler;
use super::snapshot::Snapshot;

impl Reconciler<'_> {
    pub(super) async fn announce_rolling_update(&self, snapshot: &Snapshot) {
        let event = next_event(&mut self.memory.rolling_to.lock(), snapshot);
        if let Some((reason, note)) = event {
            self.context.publish(&self.cluster, EventType::Normal, reason, &note).await;
        }
    }
}

/// Reason and note of the event that is due. `announced` is the revision of the update in progress.
pub(super) fn next_event(
    announced: &mut Option<String>,
    snapshot: &Snapshot,
) -> Option<(&'static str, String)> {
    let revision = snapshot
        .set
        .as_ref()
        .filter(|_| snapshot.is_observed())?
        .status
        .as_ref()?
        .update_revision
        .as_ref()?;
    let outdated = snapshot.outdated_pods().count();
    if outdated > 0 && announced.as_ref() != Some(revision) {
        *announced = Some(revision.clone());
        let note = format!("updating to revision {revision}, one pod at a time: {outdated} to go");
        return Some(("UpdateStarted", note));
    }
    // An update that was paused has not finished.
    let is_done = snapshot.check_progress().is_ok()
        && snapshot.pods.values().all(|pod| pod.revision.as_ref() == Some(revision));
    if !is_done || announced.is_none() {
        return None;
    }
    *announced = None;
    Some(("UpdateFinished", format!("all pods are at revision {revision}")))
}
