//! Decides which pods restart to get the current template.
//!
//! A pod that is down is updated at once. A working one waits until all others have been ready for
//! a while. Kubernetes never restarts a pod by itself: the update strategy of the StatefulSet only
//! decides which template a recreated pod gets.

use std::cmp::Reverse;
use std::ops::Range;

use k8s_openapi::api::apps::v1::{
    RollingUpdateStatefulSetStrategy, StatefulSet, StatefulSetUpdateStrategy,
};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::SignedDuration;

use super::Reconciler;
use super::canary::{Hold, SettingsVersion};
use super::pod::PodState;
use super::snapshot::Snapshot;
use crate::crd::MAX_REPLICAS;
use crate::name;
use crate::reason::{Blocker, Wait};

/// How long the other pods must have been ready before a working one restarts. A member that
/// crashes on its tasks or its first points does so within this time.
pub(super) const SETTLE_TIME: SignedDuration = SignedDuration::from_secs(10);

/// The next step of an update.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Update {
    /// The pods to delete now.
    pub(super) restarts: Vec<i32>,
    pub(super) delay: Option<Delay>,
    /// True if recreated pods must get the template that all pods last had, not the current one.
    pub(super) keeps_template: bool,
}

/// A working pod whose turn it is, and the pod that it waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Delay {
    pub(super) next: i32,
    pub(super) awaited: i32,
}

/// How much is lost while a pod restarts, from least to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Health {
    Down,
    /// See [`Hold::locked_out`].
    LockedOut,
    /// Kubernetes and the members disagree on whether it works, for example because a sidecar has
    /// crashed or its node has just failed.
    Doubtful,
    Ready,
}

impl Snapshot {
    pub(super) fn plan_update(&self, hold: &Hold) -> Update {
        let size = self.next_size();
        if self.partition == 0 {
            // Kubernetes records a finished update only under the strategy that keeps the template.
            // A later partition relies on that record.
            let update = self.choose_restarts(hold);
            let keeps_template = update.restarts.is_empty() && self.is_unrecorded();
            return Update { keeps_template, ..update };
        }

        // The pods below the partition are exposed to the new template only while another needs it.
        if self.is_recreating(0..self.partition.min(size)) {
            return Update { keeps_template: true, ..Update::default() };
        }
        let update = self.choose_restarts(hold);
        let keeps_template =
            update.restarts.is_empty() && !self.is_recreating(self.partition..size);
        Update { keeps_template, ..update }
    }

    fn choose_restarts(&self, hold: &Hold) -> Update {
        let size = self.next_size();
        // A restart would lose the annotation of a pod that is to be replaced.
        let outdated = self.outdated_pods();
        let mut outdated: Vec<_> = outdated
            .filter(|(ordinal, pod)| **ordinal < size && !pod.is_terminating() && !pod.replace)
            .map(|(ordinal, pod)| (*ordinal, pod, self.health(*ordinal, hold)))
            .collect();
        // A former canary has the latest settings, and is the first to try their correction.
        let is_urgent = |pod: &PodState| pod.update_now && !self.has_current_template(pod);
        outdated.sort_by_key(|(ordinal, pod, health)| {
            (!is_urgent(pod), *health, Reverse((pod.settings, *ordinal)))
        });

        let mut update = Update::default();
        let mut has_canary = hold.untested.is_some_and(|version| self.has_canary(version));
        for (next, pod, health) in outdated {
            if is_urgent(pod) || health == Health::Down {
                update.restarts.push(next);
            } else if has_canary && pod.settings != hold.untested {
                // The hold protects this pod.
            } else if health == Health::LockedOut {
                update.restarts.push(next);
                has_canary = hold.untested.is_some();
            } else {
                let mut others = (0..size).filter(|other| *other != next);
                let awaited = others.find(|other| !self.covers_for(*other, health, hold));
                update.delay = awaited.map(|awaited| Delay { next, awaited });
                let is_scaling = size > self.replicas || self.next_change().is_some();
                if awaited.is_none() && update.restarts.is_empty() && !is_scaling {
                    update.restarts.push(next);
                }
                break;
            }
        }
        update
    }

    fn health(&self, ordinal: i32, hold: &Hold) -> Health {
        let Some(pod) = self.pods.get(&ordinal).filter(|pod| !pod.is_terminating()) else {
            return Health::Down;
        };
        // The update may be what lets the operator reach a member again, so its peers' word counts.
        let is_alive = || self.members.values().all(|peer| !peer.unreachable.contains(&ordinal));
        let member = self.members.get(&ordinal);
        let works = member.map_or_else(|| pod.is_ready && is_alive(), |member| member.is_ready);
        match (pod.is_ready, works) {
            (false, false) => Health::Down,
            _ if hold.locked_out.contains(&ordinal) => Health::LockedOut,
            (true, true) => Health::Ready,
            _ => Health::Doubtful,
        }
    }

    /// True if a pod is well enough for another one with this health to restart.
    fn covers_for(&self, ordinal: i32, restarted: Health, hold: &Hold) -> bool {
        match self.health(ordinal, hold) {
            Health::Down | Health::LockedOut => false,
            // If the old template makes all pods doubtful, its fix must still roll out.
            Health::Doubtful => {
                restarted == Health::Doubtful && !self.has_current_template(&self.pods[&ordinal])
            }
            Health::Ready => self.pods[&ordinal].ready_for >= SETTLE_TIME,
        }
    }

    /// True if a pod has these settings or is about to get them, and isn't stuck.
    fn has_canary(&self, version: SettingsVersion) -> bool {
        self.is_recreating(0..self.next_size())
            || self.pods.values().any(|pod| pod.settings == Some(version) && pod.stuck.is_none())
    }

    /// False if no pod has this version of kapacitor.conf, or can get it when it's recreated.
    pub(super) fn may_mount(&self, version: &str) -> bool {
        self.pods.is_empty()
            || self.is_recreating(0..self.size())
            || self.pods.values().any(|pod| pod.config_version.as_deref() == Some(version))
    }

    /// True if Kubernetes is about to create one of these pods.
    fn is_recreating(&self, mut ordinals: Range<i32>) -> bool {
        ordinals.any(|ordinal| {
            self.pods.get(&ordinal).is_none_or(|pod| pod.is_terminating() && !pod.is_lost())
        })
    }

    /// True if all pods are updated and ready, but the StatefulSet names an older current revision.
    fn is_unrecorded(&self) -> bool {
        let status = self.set.as_ref().and_then(|set| set.status.as_ref());
        let is_done = |ordinal| {
            self.pods
                .get(&ordinal)
                .is_some_and(|pod| pod.is_ready && self.has_current_template(pod))
        };
        status.is_some_and(|status| status.current_revision != status.update_revision)
            && (0..self.next_size()).all(is_done)
    }

    /// Adds the wait of a working pod to a blocker, with the command that ends it.
    pub(super) fn explain_delay(&self, blocker: Blocker, update: &Update) -> Blocker {
        let Some(Delay { next, awaited }) = update.delay else { return blocker };
        let is_last = self.pods.iter().all(|(ordinal, pod)| *ordinal == next || !pod.is_ready);
        let risk = if is_last { ", which stops the last working member," } else { "" };
        let [next, awaited] = [next, awaited].map(|ordinal| self.names.pod(ordinal));
        blocker.followed_by(&format!(
            "{next} is updated once {awaited} has been ready for {}s. If the update keeps \
             {awaited} down, fix or revert it. Otherwise, you can skip the wait{risk} with \
             `kubectl -n {} annotate pod {next} {}=true`",
            SETTLE_TIME.as_secs(),
            self.names.namespace,
            name::UPDATE_NOW,
        ))
    }
}

impl Update {
    /// Sets the update strategy. With a partition above all pods, Kubernetes restarts none of them
    /// and recreates them from the previous template.
    pub(super) fn mark(&self, set: &mut StatefulSet) {
        if self.keeps_template {
            set.spec.get_or_insert_default().update_strategy = Some(StatefulSetUpdateStrategy {
                type_: Some("RollingUpdate".to_owned()),
                rolling_update: Some(RollingUpdateStatefulSetStrategy {
                    partition: Some(MAX_REPLICAS),
                    max_unavailable: None,
                }),
            });
        }
    }
}

impl Reconciler<'_> {
    /// Deletes the pods that are due. The StatefulSet must be up to date: it creates them again.
    pub(super) async fn restart_pods(
        &self,
        snapshot: &Snapshot,
        update: &Update,
    ) -> Result<(), Blocker> {
        if update.restarts.is_empty() || !snapshot.is_observed() {
            return Ok(());
        }
        let mut names = Vec::new();
        for ordinal in &update.restarts {
            let name = self.names.pod(*ordinal);
            self.delete::<Pod>(&name, snapshot.pods[ordinal].uid.clone()).await?;
            names.push(name);
        }
        let message = format!("restarting {} with the current template", names.join(", "));
        tracing::info!("{message}");
        Err(Wait::Updating.because(message))
    }
}
