//! Adds, removes and replaces members, one at a time.
//!
//! `spec.replicas` is the goal and the member list is the progress. The StatefulSet shrinks only
//! after the member in its highest pod has left the list and handed over (`hand_over.rs`).

use std::collections::BTreeSet;

use client::MemberId;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::api::DeleteParams;

use super::Reconciler;
use super::pod::PodState;
use super::snapshot::Snapshot;
use crate::crd::{MAX_REPLICAS, MemberState, MemberStatus};
use crate::name;
use crate::reason::{Blocker, Failure, Wait};

/// A change of membership; the number is the ordinal of the pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// Adds a member that was removed and has kept its volume. New members join by themselves.
    Add(i32),
    Remove(i32, MemberId),
    /// Deletes pod and volume. The new member takes the place of the old one in the list when it
    /// joins.
    Replace(i32),
}

impl Snapshot {
    /// The size that the StatefulSet should have now.
    pub(super) fn next_size(&self) -> i32 {
        let needed = self.last_to_hand_over().map_or(self.replicas, |ordinal| ordinal + 1);
        if needed == 0 || self.size() <= needed {
            return needed;
        }
        match self.listed().last().map(|(ordinal, _)| ordinal).max(self.handing_over()) {
            Some(highest) => (highest + 1).clamp(needed, self.size()),
            None => self.size(),
        }
    }

    /// The pod of a removed member that still holds alerts. It drops the cluster's ID when it has
    /// handed them over, or after 10 minutes.
    pub(super) fn handing_over(&self) -> Option<i32> {
        let (_, contact) = self.contact()?;
        let mut leaving = self.members.range(self.replicas..).rev();
        let (ordinal, _) = leaving.find(|(ordinal, member)| {
            member.cluster_id == contact.cluster_id
                && !contact.list.contains(&(**ordinal, member.id))
        })?;
        Some(*ordinal)
    }

    /// The next change of membership, if one is needed and possible.
    pub(super) fn next_change(&self) -> Option<Change> {
        if self.replicas == 0 {
            return None;
        }
        let (contact, _) = self.contact()?;
        let staying = self.members.range(..self.replicas);
        let mut alone =
            staying.filter(|(ordinal, member)| !member.is_initialized && **ordinal != contact);
        if let Some((ordinal, _)) = alone.next() {
            return Some(Change::Add(*ordinal));
        }
        if let Some((ordinal, id)) = self.listed().last()
            && self.may_remove(ordinal)
        {
            return Some(Change::Remove(ordinal, id));
        }
        let is_settled = |pod: &PodState| {
            if pod.is_terminating() {
                pod.is_lost()
            } else {
                pod.is_ready || pod.replace || pod.stuck.is_some()
            }
        };
        let may_replace =
            (0..self.replicas).all(|ordinal| self.pods.get(&ordinal).is_some_and(is_settled));
        let mut staying = self.pods.range(..self.replicas);
        let (ordinal, _) = staying.find(|(_, pod)| pod.replace && may_replace)?;
        Some(Change::Replace(*ordinal))
    }

    /// True if a member is to leave, one that stays has its data, and the previous removal is
    /// complete.
    fn may_remove(&self, ordinal: i32) -> bool {
        let Some((successor, contact)) = self.contact() else { return false };
        let is_copied =
            contact.is_ready && contact.synced.contains(&ordinal) && self.is_in_sync(ordinal);
        ordinal >= self.replicas
            && successor < self.replicas
            && self.handing_over().is_none()
            && (is_copied || !self.holds_data(ordinal))
    }

    /// The new `status.members`. A member in `recorded` that has left the cluster stays as
    /// `Removed`, so that its subscriptions are dropped even if the operator restarts.
    pub(super) fn member_statuses(&self, recorded: &[MemberStatus]) -> Vec<MemberStatus> {
        let leaves = |ordinal| self.replicas > 0 && ordinal >= self.replicas;
        let responding = self.members.iter().map(|(ordinal, member)| (*ordinal, member.id));
        let present: BTreeSet<_> = responding.chain(self.listed()).collect();
        let status = |&(ordinal, id): &(i32, MemberId)| {
            let responds = self.members.get(&ordinal).is_some_and(|member| member.id == id);
            let state = match leaves(ordinal) {
                true if self.listed().any(|listed| listed == (ordinal, id)) => MemberState::Leaving,
                true if self.holds_data(ordinal) => MemberState::Leaving,
                true => MemberState::Removed,
                false if !responds => MemberState::Unreachable,
                false if self.is_in_sync(ordinal) => MemberState::InSync,
                false => MemberState::Joining,
            };
            MemberStatus { name: self.names.pod(ordinal), member_id: id.to_string(), state }
        };
        let mut statuses: Vec<MemberStatus> = present.iter().map(status).collect();
        for old in recorded {
            // Any image can pose as a member, so the list needs a limit.
            if statuses.len() >= 2 * MAX_REPLICAS as usize {
                break;
            }
            let Some(ordinal) = self.names.ordinal(&old.name) else { continue };
            if statuses.iter().any(|status| status.member_id == old.member_id) {
                continue;
            }
            let is_gone =
                leaves(ordinal) && !self.holds_data(ordinal) || self.members.contains_key(&ordinal);
            let state = match old.state {
                MemberState::Removed => MemberState::Removed,
                _ if is_gone && self.contact().is_some() => MemberState::Removed,
                MemberState::Stopped if self.replicas == 0 => MemberState::Stopped,
                _ => MemberState::Unreachable,
            };
            statuses.push(MemberStatus { state, ..old.clone() });
        }
        statuses.sort_by_key(|status| (self.names.ordinal(&status.name), status.member_id.clone()));
        statuses
    }
}

impl Reconciler<'_> {
    /// Makes the next change of membership. Returns `Ok` if there is none.
    pub(super) async fn change_membership(&self, snapshot: &Snapshot) -> Result<(), Blocker> {
        let (Some(change), Some((ordinal, contact))) = (snapshot.next_change(), snapshot.contact())
        else {
            return Ok(());
        };
        let client = || snapshot.apis[&ordinal].admin(&contact.cluster_id);
        let (action, result) = match change {
            Change::Add(ordinal) => {
                let address = self.names.rpc_address(ordinal);
                let result = async { client()?.add_member(&address, None).await }.await;
                (format!("adding {}", self.names.pod(ordinal)), result)
            }
            Change::Remove(ordinal, id) => {
                self.check_tasks_remain(snapshot, ordinal).await?;
                let result = async { client()?.remove_member(id).await }.await;
                (format!("removing {}", self.names.pod(ordinal)), result)
            }
            Change::Replace(ordinal) => {
                self.replace(snapshot, ordinal).await?;
                (format!("replacing {}", self.names.pod(ordinal)), Ok(()))
            }
        };
        let namespace = &self.names.namespace;
        let name = &self.names.cluster;
        tracing::info!(
            namespace,
            name,
            error = result.as_ref().err().map(ToString::to_string),
            "{action}"
        );
        // Errors are common while members join by themselves, since a member makes one change at a
        // time.
        let error = result.err().map_or_default(|error| format!(": {error}"));
        Err(Wait::Scaling.because(format!("{action}{error}")))
    }

    async fn replace(&self, snapshot: &Snapshot, ordinal: i32) -> Result<(), Blocker> {
        let pod = self.names.pod(ordinal);
        if !(0..snapshot.size()).any(|other| other != ordinal && snapshot.is_in_sync(other)) {
            return Err(Failure::MembershipBlocked.because(format!(
                "cannot replace {pod}: no other member is in sync, so all definitions would be lost"
            )));
        }
        self.check_tasks_remain(snapshot, ordinal).await?;
        // The claim goes first: the pod carries the annotation, and so repeats this step after a
        // crash.
        self.delete::<PersistentVolumeClaim>(&self.names.claim(ordinal), None).await?;
        let old = &snapshot.pods[&ordinal];
        let mut params = DeleteParams::default();
        if old.is_lost() {
            // This is safe even if the pod still runs: its successor has another ID and another
            // volume.
            params = params.grace_period(0);
        }
        self.delete_with::<Pod>(&pod, old.uid.clone(), params).await
    }

    /// Refuses to give up a member that runs tasks which no remaining member has.
    async fn check_tasks_remain(&self, snapshot: &Snapshot, ordinal: i32) -> Result<(), Blocker> {
        if !snapshot.apis.contains_key(&ordinal)
            || name::is_set(&self.cluster, name::ALLOW_TASK_LOSS)
        {
            return Ok(());
        }
        let tasks = async |ordinal: i32| {
            let tasks =
                async { snapshot.apis[&ordinal].reader()?.tasks("", &["id", "executing"]).await };
            tasks.await.map_err(|error| {
                let pod = self.names.pod(ordinal);
                Wait::Members.because(format!("failed to list the tasks on {pod}: {error}"))
            })
        };
        let running = tasks(ordinal).await?.into_iter().filter(|task| task.executing);
        let mut lost: BTreeSet<String> = running.map(|task| task.id).collect();
        for other in 0..snapshot.replicas {
            if other != ordinal && snapshot.apis.contains_key(&other) && !lost.is_empty() {
                for task in tasks(other).await? {
                    lost.remove(&task.id);
                }
            }
        }
        if lost.is_empty() {
            return Ok(());
        }
        Err(Failure::MembershipBlocked.because(format!(
            "{} has tasks that no other member has. Define them on another member, or annotate the \
             resource with {}=true. Tasks: {}",
            self.names.pod(ordinal),
            name::ALLOW_TASK_LOSS,
            Vec::from_iter(lost).join(", "),
        )))
    }
}
