//! Decides which volume claims may hold the only copy of a member's data.
//!
//! A claim above `spec.replicas` keeps its pod, even after a stop, until its member has handed over
//! while running or a user has given it up. Annotations of the claim record both, so they outlast
//! the pod, the operator and the resource.

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use serde_json::json;

use super::Reconciler;
use super::snapshot::Snapshot;
use crate::name;
use crate::reason::{Blocker, Failure, Wait, failed_to};

/// The annotations that free a claim for deletion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Marks {
    /// See [`name::HANDED_OVER`].
    pub(super) has_handed_over: bool,
    /// See [`name::GIVE_UP`].
    pub(super) is_given_up: bool,
}

impl Snapshot {
    /// The claims whose marks must change. That has to happen before the StatefulSet grows or a
    /// member is added, because a member that returns has data again.
    pub(super) fn new_marks(&self) -> impl Iterator<Item = (i32, Marks)> {
        self.claims.iter().filter_map(|(&ordinal, claim)| {
            let marks = self.true_marks(ordinal, claim.marks);
            (marks != claim.marks).then_some((ordinal, marks))
        })
    }

    fn true_marks(&self, ordinal: i32, recorded: Marks) -> Marks {
        if self.replicas == 0 {
            return recorded;
        }
        if ordinal < self.replicas {
            return Marks::default();
        }
        let has_handed_over = match self.members.get(&ordinal) {
            // A removed member leaves its cluster only after its handover. A new one has nothing to
            // hand over, but may still join before its pod stops.
            Some(member) => !member.is_initialized && !member.is_ready,
            None => recorded.has_handed_over && self.listed().all(|(listed, _)| listed != ordinal),
        };
        let is_replaced = self.pods.get(&ordinal).is_some_and(|pod| pod.replace);
        Marks { has_handed_over, is_given_up: recorded.is_given_up || is_replaced }
    }

    /// True if the claim of this pod may have data that the cluster still needs.
    pub(super) fn holds_data(&self, ordinal: i32) -> bool {
        self.claims.get(&ordinal).is_some_and(|claim| {
            let marks = self.true_marks(ordinal, claim.marks);
            let is_free = marks == claim.marks && (marks.has_handed_over || marks.is_given_up);
            !claim.is_empty && !is_free
        })
    }

    /// The highest pod above `replicas` whose member has yet to hand over.
    pub(super) fn last_to_hand_over(&self) -> Option<i32> {
        let mut above = self.claims.range(self.replicas..).map(|(ordinal, _)| *ordinal);
        above.rfind(|ordinal| self.replicas > 0 && self.holds_data(*ordinal))
    }

    /// The claims that `storage.whenScaled` applies to. There are none until the remaining members
    /// are in sync.
    pub(super) fn unused_claims(&self) -> impl Iterator<Item = i32> {
        let is_at_rest = self.replicas > 0 && self.check_progress().is_ok();
        let above = self.claims.range(self.replicas..).map(|(ordinal, _)| *ordinal);
        above.filter(move |ordinal| is_at_rest && !self.holds_data(*ordinal))
    }

    /// Fails if a member that has to hand over isn't running in this cluster.
    pub(super) fn check_can_hand_over(&self) -> Result<(), Blocker> {
        let Some(ordinal) = self.last_to_hand_over() else { return Ok(()) };
        let contact = self.contact().map(|(_, contact)| contact);
        let member = self.members.get(&ordinal);
        let is_foreign = member.zip(contact).is_some_and(|(member, contact)| {
            member.is_initialized && member.cluster_id != contact.cluster_id
        });
        let describe = |why: &str| {
            let pod = self.pod_and_node(ordinal);
            format!(
                "{pod} must hand over its data before it leaves: {why}. {}",
                self.how_to_give_up(ordinal)
            )
        };

        if let Some(why) = self.pods.get(&ordinal).and_then(|pod| pod.stuck.as_ref()) {
            return Err(Failure::MembershipBlocked.because(describe(why)));
        }
        if is_foreign {
            return Err(
                Failure::MembershipBlocked.because(describe("it belongs to another cluster"))
            );
        }
        if member.is_none() {
            return Err(Wait::Scaling.because(describe(self.obstacle(ordinal))));
        }
        Ok(())
    }

    pub(super) fn how_to_give_up(&self, ordinal: i32) -> String {
        let mut staying = self.members.range(..self.replicas);
        let warning = if staying.any(|(_, member)| member.is_initialized) {
            ""
        } else {
            ", and may have the last copy of your rules and silences: no member that stays has \
             joined the cluster"
        };
        format!(
            "Its volume is kept until then{warning}. To continue without its data, run `kubectl -n {} \
             annotate pvc {} {}=true`",
            self.names.namespace,
            self.names.claim(ordinal),
            name::GIVE_UP,
        )
    }
}

impl Reconciler<'_> {
    pub(super) async fn mark_claims(&self, snapshot: &Snapshot) -> Result<(), Blocker> {
        for (ordinal, marks) in snapshot.new_marks() {
            let name = self.names.claim(ordinal);
            let patch = json!({"metadata": {
                "resourceVersion": snapshot.claims[&ordinal].resource_version,
                "annotations": {
                    name::HANDED_OVER: marks.has_handed_over.then_some("true"),
                    name::GIVE_UP: marks.is_given_up.then_some("true"),
                },
            }});
            let marked = self.merge::<PersistentVolumeClaim>(&name, patch).await;
            marked.map_err(failed_to(format!("annotate volume claim {name}")))?;
        }
        Ok(())
    }
}
