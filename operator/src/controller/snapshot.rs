//! The live state of a cluster at the start of a reconcile: its StatefulSet, pods and volume
//! claims, and the responses of its members.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::MemberId;
use client::cluster::{Cluster, ClusterState, Status};
use client::problem::Problem;
use futures::future::join_all;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use kube::api::ListParams;

use super::pod::PodState;
use super::volumes::{self, Claim};
use crate::admin_key::AdminKey;
use crate::context::Context;
use crate::crd::KapacitorCluster;
use crate::member::{self, MemberApi};
use crate::name::{self, Names};
use crate::reason::{Blocker, failed_to};

/// All maps are keyed by the ordinal of the pod.
#[derive(Default)]
pub(super) struct Snapshot {
    pub(super) names: Names,
    /// The desired number of members; 0 if the cluster is stopped or deleted.
    pub(super) replicas: i32,
    /// Pods below this ordinal are excluded from updates.
    pub(super) partition: i32,
    pub(super) set: Option<Box<StatefulSet>>,
    pub(super) pods: BTreeMap<i32, PodState>,
    /// The volume claims, except those that are being deleted.
    pub(super) claims: BTreeMap<i32, Claim>,
    /// The members that responded.
    pub(super) members: BTreeMap<i32, Member>,
    /// The errors of running members that did not respond.
    pub(super) errors: BTreeMap<i32, String>,
    pub(super) apis: BTreeMap<i32, MemberApi>,
    /// The problems of all members; `None` if they could not be read.
    pub(super) problems: Option<Vec<Problem>>,
}

/// A member's view of itself and of its cluster.
#[derive(Clone, Debug)]
pub(super) struct Member {
    pub(super) id: MemberId,
    pub(super) cluster_id: String,
    /// False for a member that is alone: new, removed, or the first one.
    pub(super) is_initialized: bool,
    pub(super) is_ready: bool,
    pub(super) version: String,
    /// The address by which problems name it.
    pub(super) api_address: String,
    /// Its member list, as ordinals and IDs. Members outside the StatefulSet are left out.
    pub(super) list: BTreeSet<(i32, MemberId)>,
    /// The ordinals of the members in its list that it does not see as alive.
    pub(super) unreachable: BTreeSet<i32>,
    /// The ordinals of the live members whose data it has copied.
    pub(super) synced: BTreeSet<i32>,
}

impl Snapshot {
    pub(super) async fn read(
        context: &Context,
        cluster: &KapacitorCluster,
    ) -> Result<Self, Blocker> {
        let names = Names::from_resource(cluster);
        let set = context.api(&names.namespace).get_opt(&names.cluster).await;
        let selector = format!("{},{}", names.selector_text(), name::MANAGED);
        let pods = context
            .api::<Pod>(&names.namespace)
            .list(&ListParams::default().labels(&selector))
            .await;
        let pods = pods.map_err(failed_to("list pods"))?;
        let pods = pods.iter().filter_map(|pod| Some((names.ordinal(&pod.name_any())?, pod)));
        let pods: BTreeMap<i32, &Pod> = pods.collect();
        let is_deleted = cluster.metadata.deletion_timestamp.is_some();
        let now = Timestamp::now();
        let mut snapshot = Self {
            replicas: if is_deleted { 0 } else { cluster.spec.desired_replicas() },
            partition: cluster.spec.update_strategy.lowest_updated(),
            set: set.map_err(failed_to("read the StatefulSet"))?.map(Box::new),
            pods: pods
                .iter()
                .map(|(ordinal, pod)| (*ordinal, PodState::from_pod(pod, now)))
                .collect(),
            claims: volumes::read_claims(context, &names).await?,
            names: names.clone(),
            ..Self::default()
        };

        // A missing key is created or reported when objects are applied.
        let key = member::admin_key(context, cluster).await.ok().map(Arc::new);
        let running =
            snapshot.pods.iter().filter(|(_, pod)| pod.is_running && !pod.is_terminating());
        let requests = running.map(|(ordinal, _)| {
            let ordinal = *ordinal;
            let key = key.clone();
            let response = ask(context, &names, ordinal, pods[&ordinal], key);
            async move { (ordinal, response.await) }
        });
        for (ordinal, response) in join_all(requests.collect::<Vec<_>>()).await {
            match response {
                Ok((api, member)) => {
                    snapshot.apis.insert(ordinal, api);
                    snapshot.members.insert(ordinal, member);
                }
                Err(error) => {
                    snapshot.errors.insert(ordinal, error.to_string());
                }
            }
        }

        if let Some((ordinal, _)) = snapshot.contact()
            && let Ok(client) = snapshot.apis[&ordinal].reader()
        {
            snapshot.problems = client.problems().await.ok();
        }
        Ok(snapshot)
    }

    /// The member that represents the cluster: its list counts, and it adds and removes the others.
    /// If members disagree on their cluster, the largest group wins; within it, the ready member
    /// with the lowest ordinal.
    pub(super) fn contact(&self) -> Option<(i32, &Member)> {
        let candidates =
            self.members.iter().filter(|(_, member)| member.is_initialized || member.is_ready);
        candidates.map(|(ordinal, member)| (*ordinal, member)).max_by_key(|(ordinal, member)| {
            (member.is_initialized, self.peers(member).count(), member.is_ready, Reverse(*ordinal))
        })
    }

    /// The responding members in the same cluster as `member`, including itself.
    pub(super) fn peers<'a>(&'a self, member: &'a Member) -> impl Iterator<Item = &'a Member> {
        self.members.values().filter(|other| other.cluster_id == member.cluster_id)
    }

    /// The member list of the contact, lowest ordinal first.
    pub(super) fn listed(&self) -> impl Iterator<Item = (i32, MemberId)> {
        self.contact().into_iter().flat_map(|(_, contact)| contact.list.iter().copied())
    }

    /// True if the pod is ready, and all responding members of the cluster list its member.
    pub(super) fn is_in_sync(&self, ordinal: i32) -> bool {
        let (Some(member), Some((_, contact))) = (self.members.get(&ordinal), self.contact())
        else {
            return false;
        };
        self.pods.get(&ordinal).is_some_and(|pod| pod.is_ready)
            && member.is_ready
            && member.cluster_id == contact.cluster_id
            && self.peers(contact).all(|peer| peer.list.contains(&(ordinal, member.id)))
    }

    /// The present size of the StatefulSet. While it is recreated, the size that keeps its pods.
    pub(super) fn size(&self) -> i32 {
        let size = self.set.as_ref().and_then(|set| set.spec.as_ref()?.replicas);
        let mut pods = self.pods.iter().filter(|(_, pod)| !pod.is_terminating());
        size.or_else(|| pods.next_back().map(|(ordinal, _)| ordinal + 1)).unwrap_or(0)
    }
}

async fn ask(
    context: &Context,
    names: &Names,
    ordinal: i32,
    pod: &Pod,
    key: Option<Arc<AdminKey>>,
) -> anyhow::Result<(MemberApi, Member)> {
    let api = MemberApi::for_pod(context, names, pod, key).await?;
    let view: Cluster = api.reader()?.cluster().await?;
    let list = view
        .members
        .iter()
        .filter_map(|member| Some((names.ordinal_at(&member.rpc_address)?, member.id)));
    let down = view.members.iter().filter(|member| member.status != Status::Alive);
    let synced = view
        .members
        .iter()
        .filter(|member| member.status == Status::Alive && member.digest_equal == Some(true));
    let own = view.members.iter().find(|listed| listed.id == view.member_id);
    let member = Member {
        id: view.member_id,
        cluster_id: view.cluster_id.to_string(),
        is_initialized: view.state == ClusterState::Initialized,
        is_ready: view.ready,
        list: list.collect(),
        unreachable: down.filter_map(|member| names.ordinal_at(&member.rpc_address)).collect(),
        synced: synced.filter_map(|member| names.ordinal_at(&member.rpc_address)).collect(),
        version: view.version,
        api_address: own.map_or_default(|own| own.api_address.clone()),
    };
    // A cached DNS record can point to an address that another pod has by now.
    let is_expected = own.is_none_or(|own| names.ordinal_at(&own.rpc_address) == Some(ordinal));
    anyhow::ensure!(is_expected, "a different member is responding at its address");
    Ok((api, member))
}
