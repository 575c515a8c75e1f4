//! Compares pods and members with the spec, and explains what is left to do. No I/O.

use std::time::Duration;

use super::pod::PodState;
use super::snapshot::Snapshot;
use crate::name;
use crate::reason::{Blocker, Failure, Outcome, Reason, Wait};

impl Snapshot {
    /// Returns `Ok` if exactly the desired pods exist, are up to date, and are in sync.
    pub(super) fn check_progress(&self) -> Result<(), Blocker> {
        let pod = |ordinal: &i32| self.pod_and_node(*ordinal);
        if let Some((ordinal, lost)) = self.pods.iter().find(|(_, pod)| pod.is_lost()) {
            return Err(Failure::PodStuck.because(self.describe_lost(*ordinal, lost)));
        }
        // A pod that is about to get another template is no failure: `helm rollback --wait` would
        // give up on it.
        let is_final = |(ordinal, pod): &(&i32, &PodState)| {
            **ordinal < self.partition || (self.is_observed() && self.has_current_template(pod))
        };
        let mut staying = self.pods.range(..self.replicas).rev().filter(is_final);
        if let Some((ordinal, why)) =
            staying.find_map(|(ordinal, pod)| Some((ordinal, pod.stuck.as_ref()?)))
        {
            return Err(Failure::PodStuck.because(format!("pod {} is stuck: {why}", pod(ordinal))));
        }
        if let Some((contact_ordinal, contact)) = self.contact()
            && let Some((ordinal, _)) = self.members.range(..self.replicas).find(|(_, member)| {
                member.is_initialized && member.cluster_id != contact.cluster_id
            })
        {
            return Err(Failure::MembershipBlocked.because(format!(
                "{} and {} belong to different clusters. Decide which cluster to keep, and \
                 annotate the other cluster's pods with {}=true",
                pod(&contact_ordinal),
                pod(ordinal),
                name::REPLACE,
            )));
        }
        if let Some(ordinal) = self.handing_over() {
            let message = format!("waiting for {} to hand over its pending alerts", pod(&ordinal));
            return Err(Wait::Scaling.because(message));
        }
        self.check_can_hand_over()?;
        let waiting = (0..self.replicas).rev().find(|ordinal| !self.is_in_sync(*ordinal));
        let waiting = waiting
            .map(|ordinal| format!("waiting for {}: {}", pod(&ordinal), self.obstacle(ordinal)));
        if let Some(ordinal) = self.last_to_hand_over() {
            let leaving =
                || format!("waiting for {} to sync and hand over its data", pod(&ordinal));
            return Err(Wait::Scaling.because(waiting.unwrap_or_else(leaving)));
        }
        if let Some((ordinal, _)) = self.pods.range(self.replicas..).next_back() {
            let stopping = || format!("waiting for {} to stop", pod(ordinal));
            return Err(Wait::Scaling.because(waiting.unwrap_or_else(stopping)));
        }
        let outdated = self.outdated_pods().count();
        if outdated > 0 || !self.is_observed() {
            let waiting = waiting.map_or_default(|waiting| format!("; {waiting}"));
            return Err(Wait::Updating.because(format!("{outdated} pods left to update{waiting}")));
        }
        let Some(waiting) = waiting.or_else(|| self.split()) else { return Ok(()) };
        let is_growing = self.listed().count() < self.replicas as usize;
        Err(if is_growing { Wait::Scaling } else { Wait::Members }.because(waiting))
    }

    /// Names a pod, and its node if it has one.
    pub(super) fn pod_and_node(&self, ordinal: i32) -> String {
        let name = self.names.pod(ordinal);
        match self.pods.get(&ordinal).filter(|pod| !pod.node.is_empty()) {
            Some(pod) => format!("{name} on node {}", pod.node),
            None => name,
        }
    }

    /// Explains a pod that does not stop, with the commands that help.
    pub(super) fn describe_lost(&self, ordinal: i32, pod: &PodState) -> String {
        let name = self.names.pod(ordinal);
        let node = &pod.node;
        let message = format!(
            "node {node} has not confirmed that pod {name} has stopped. If the node is \
             permanently gone, run `kubectl delete node {node}`"
        );
        if self.replicas > 0 && ordinal >= self.replicas && self.holds_data(ordinal) {
            let advice = self.how_to_give_up(ordinal);
            return format!("{message}. The member has yet to hand over. {advice}");
        }
        if ordinal >= self.replicas {
            return message;
        }
        format!(
            "{message}. To replace the member and start with an empty volume, run `kubectl -n {} \
             annotate pod {name} {}=true`",
            self.names.namespace,
            name::REPLACE,
        )
    }

    /// True if each remaining pod is lost, or was told to stop at least `timeout` ago.
    pub(super) fn has_waited_for_pods(&self, timeout: Duration) -> bool {
        self.pods.values().all(|pod| {
            let waited = pod.termination.and_then(|stop| Duration::try_from(stop.elapsed).ok());
            pod.is_lost() || waited.is_some_and(|waited| waited >= timeout)
        })
    }

    /// Names two members that respond to the operator, but not to each other.
    fn split(&self) -> Option<String> {
        self.members.iter().find_map(|(ordinal, member)| {
            let [from, to] =
                [ordinal, member.unreachable.first()?].map(|ordinal| self.names.pod(*ordinal));
            Some(format!(
                "{from} cannot reach {to}: run `kapacitorctl doctor` in the pod to find out why"
            ))
        })
    }

    /// The outcome when nothing is left to do.
    pub(super) fn settled(&self) -> Outcome {
        let in_sync = match self.replicas {
            1 => "1 member is in sync".to_owned(),
            replicas => format!("{replicas} members are in sync"),
        };
        match (self.replicas, self.partition) {
            (0, _) => {
                Reason::Stopped.because("no pods are running; volumes and membership are kept")
            }
            (_, 0) => Reason::InSync.because(in_sync),
            (replicas, partition) => Reason::InSync.because(format!(
                "{in_sync}; spec.updateStrategy excludes {} of them from updates",
                partition.min(replicas)
            )),
        }
    }

    /// The pods that have yet to be updated. A user's request counts even if there is no change, so
    /// that it doesn't linger until the next one. Such a pod waits for its turn.
    pub(super) fn outdated_pods(&self) -> impl Iterator<Item = (&i32, &PodState)> {
        let updated = self.pods.range(self.partition..);
        updated.filter(|(_, pod)| pod.update_now || !self.has_current_template(pod))
    }

    /// True unless the status of the StatefulSet names another revision than the pod's.
    pub(super) fn has_current_template(&self, pod: &PodState) -> bool {
        let latest =
            self.set.as_ref().and_then(|set| set.status.as_ref()?.update_revision.as_ref());
        latest.is_none() || pod.revision.as_ref() == latest
    }

    /// True if the status of the StatefulSet describes its present spec.
    pub(super) fn is_observed(&self) -> bool {
        self.set.as_ref().is_some_and(|set| {
            set.status.as_ref().and_then(|status| status.observed_generation)
                == set.metadata.generation
        })
    }

    /// The reason why a member is not in sync.
    pub(super) fn obstacle(&self, ordinal: i32) -> &str {
        match (self.pods.get(&ordinal), self.errors.get(&ordinal)) {
            (None, _) => "the pod does not exist",
            (Some(pod), _) if pod.is_terminating() => "the pod is stopping",
            (Some(PodState { unscheduled: Some(why), .. }), _) => why,
            (Some(pod), _) if !pod.is_running => "the pod is starting",
            (_, Some(error)) => error,
            (Some(pod), _) if !pod.is_ready => "the pod is not ready",
            _ => "the member is joining",
        }
    }
}
