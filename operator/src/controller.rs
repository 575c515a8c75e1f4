//! The controller of KapacitorClusters.
//!
//! ```text
//! read → validate → apply objects → restart pods → add and remove members → delete claims
//!      → drop subscriptions → write status
//! ```
//!
//! Each reconcile starts from live objects and from the member lists, and each step can be
//! repeated, so the operator can crash at any point. Members form the cluster by themselves
//! (`[cluster] seeds`).

pub mod build;
mod canary;
pub mod desired;
mod hand_over;
mod helm_test;
mod influxdbs;
mod membership;
mod memory;
mod objects;
mod owner;
mod pod;
mod progress;
mod read_access;
mod snapshot;
mod stall;
mod start_inputs;
mod status;
mod subscriptions;
#[cfg(test)]
mod tests;
mod update;
mod update_events;
mod volumes;
mod write_token;

use std::sync::Arc;
use std::time::Instant;

use futures::StreamExt as _;
use futures::future::join_all;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt as _;
use kube::api::{Patch, PatchParams};
use kube::runtime::controller::{self, Action};
use kube::runtime::reflector::ObjectRef;
use kube::runtime::{Controller, watcher};
use serde_json::json;

use crate::context::Context;
use crate::crd::KapacitorCluster;
use crate::decoded::Decoded;
use crate::definitions::Selection;
use crate::name::{self, Names};
use crate::reason::{Blocker, Failure, Outcome, Reason, Wait, failed_to};
use desired::Desired;
use influxdbs::Reached;
use memory::{Memories, Memory};
use snapshot::Snapshot;
use subscriptions::Subscriptions;

/// Runs the controller in all watched namespaces.
pub async fn run(context: &Arc<Context>) {
    let state = Arc::new(State { context: context.clone(), memories: Memories::default() });
    let managed = watcher::Config::default().labels(name::MANAGED);
    let cluster_of = |pod: Decoded<Pod>| {
        Some(ObjectRef::new(pod.labels().get(name::INSTANCE)?).within(&pod.namespace()?))
    };
    let controller = |scope| {
        Controller::new(context.scoped_api(scope), watcher::Config::default())
            .owns(context.scoped_api::<Decoded<StatefulSet>>(scope), managed.clone())
            .watches(context.scoped_api(scope), managed.clone(), cluster_of)
    };
    let controllers: Vec<Controller<Decoded<KapacitorCluster>>> =
        context.scopes().map(controller).collect();
    context.cluster_stores.get_or_init(|| controllers.iter().map(Controller::store).collect());
    let retry = |_, error: &Blocker, _| Action::requeue(error.reason().retry_after());
    let runs = controllers.into_iter().map(|controller| {
        controller.run(reconcile, retry, state.clone()).for_each(async |result| match result {
            // A retry for a resource that was deleted meanwhile is not a failure.
            Ok(_) | Err(controller::Error::ObjectNotFound(_)) => {}
            Err(controller::Error::QueueError(error)) => {
                context.watch_failed("kapacitorcluster", &error);
            }
            Err(error) => tracing::warn!(error = connect::causes(&error), "reconcile failed"),
        })
    });
    join_all(runs).await;
}

/// State of the controller between reconciles.
struct State {
    context: Arc<Context>,
    memories: Memories,
}

#[tracing::instrument(skip_all, fields(namespace = cached.namespace(), cluster = cached.name_any()))]
async fn reconcile(
    cached: Arc<Decoded<KapacitorCluster>>,
    state: Arc<State>,
) -> Result<Action, Blocker> {
    let start = Instant::now();
    let names = Names::from_resource(&cached.object);
    let result = async {
        // The cache can lag behind, and removing a member cannot be undone.
        let live = state.context.api(&names.namespace).get_opt(&names.cluster).await;
        let live: Option<Decoded<_>> = live.map_err(failed_to("read the resource"))?;
        let Some(Decoded { object: cluster, error }) = live else { return Ok(None) };
        let context = &*state.context;
        let memory = state.memories.for_cluster(&cluster, context);
        let names = Names::from_resource(&cluster);
        let reconciler = Reconciler { context, memory, cluster, names };
        match error {
            None => Box::pin(reconciler.run()).await,
            Some(error) => reconciler.report_undecodable(error).await.map(|()| None),
        }
    };
    let result = result.await;
    let failed = matches!(result, Err(Blocker::Failed(Failure::Request, _)));
    state.context.metrics.reconciled("kapacitorcluster", failed, start.elapsed());
    tracing::debug!(failed, duration = ?start.elapsed(), "reconciled");
    match result {
        Ok(None) => Ok(Action::await_change()),
        Ok(Some(reason)) => Ok(Action::requeue(reason.retry_after())),
        Err(blocker) if failed => Err(blocker),
        Err(blocker) => Ok(Action::requeue(blocker.reason().retry_after())),
    }
}

/// One reconcile of one cluster. The submodules add its steps.
struct Reconciler<'a> {
    context: &'a Context,
    memory: Arc<Memory>,
    cluster: KapacitorCluster,
    names: Names,
}

impl Reconciler<'_> {
    /// Returns the reason of a cluster that is at rest, or `None` if the operator has finished with
    /// the resource.
    async fn run(mut self) -> Result<Option<Reason>, Blocker> {
        let is_deleted = self.cluster.metadata.deletion_timestamp.is_some();
        let has_finalizer =
            self.cluster.finalizers().iter().any(|finalizer| finalizer == name::FINALIZER);
        if is_deleted && !has_finalizer {
            return Ok(None);
        }
        let is_paused = self.cluster.spec.paused && !is_deleted;
        if !is_deleted && has_finalizer != self.needs_cleanup() {
            self.set_finalizer(!has_finalizer).await?;
        }

        let snapshot = Snapshot::read(self.context, &self.cluster).await?;
        let mut subscriptions = Subscriptions::new(&self.cluster, &snapshot);
        let mut result = if is_deleted {
            self.stop_pods(&snapshot).await.and(Err(Wait::Deleting.because("stopping the pods")))
        } else if is_paused {
            Ok(Reason::Paused.because("reconciliation is paused because spec.paused is set"))
        } else {
            match Box::pin(self.converge(&snapshot, &mut subscriptions.reached)).await {
                Ok(()) => Ok(snapshot.settled()),
                Err(blocker) => Err(self.explain_stall(&snapshot, blocker).await),
            }
        };
        let mut outcome = result.clone().unwrap_or_else(Outcome::from);

        if !is_paused {
            self.drop_subscriptions(&snapshot, &outcome, &mut subscriptions).await;
        }
        if is_deleted
            && self.has_stopped(&snapshot)
            && outcome.reason == Reason::Waiting(Wait::Deleting)
        {
            match self.finish_deletion(&snapshot, &subscriptions).await {
                Ok(()) => return Ok(None),
                Err(blocker) => {
                    outcome = blocker.clone().into();
                    result = Err(blocker);
                }
            }
        }
        self.write_status(&snapshot, &outcome, subscriptions).await?;
        self.start_helm_test().await?;
        result.map(|outcome| Some(outcome.reason))
    }

    /// Takes the next steps towards the spec.
    async fn converge(&self, snapshot: &Snapshot, reached: &mut Reached) -> Result<(), Blocker> {
        let options = &self.context.options;
        let desired =
            Desired::from_resource(&self.cluster, &options.image, options.allow_unsafe_pods)
                .map_err(|invalid| Failure::InvalidSpec.because(invalid.to_string()))?;
        let is_on_openshift =
            self.context.is_openshift().await.map_err(failed_to("list the API groups"))?;
        let desired = Desired { is_on_openshift, ..desired };
        let (objects, hold, update) = self.apply_objects(&desired, snapshot, reached).await?;
        self.announce_rolling_update(snapshot).await;
        self.replace_waiting_claims(snapshot).await?;
        self.restart_pods(snapshot, &update).await?;
        self.change_membership(snapshot).await?;
        match (snapshot.check_progress(), hold.blocker) {
            // The canary's error is the reason why pods are left to update.
            (Ok(()) | Err(Blocker::Waiting(..)), Some(blocker)) => return Err(blocker),
            (progress, _) => {
                progress.map_err(|blocker| snapshot.explain_delay(blocker, &update))?;
            }
        }
        self.reconcile_claims(snapshot).await?;
        // The PodMonitor comes last, since members work without it.
        self.apply_optional(objects.pod_monitor, "Prometheus Operator", "podMonitors").await?;
        if let Some(mistake) = Selection::from_cluster(&self.cluster, options).mistake {
            return Err(Failure::InvalidSpec.because(mistake));
        }
        influxdbs::check(&self.cluster, snapshot, reached).await
    }

    /// Adds or removes the operator's finalizer, and keeps all others.
    async fn set_finalizer(&mut self, present: bool) -> Result<(), Blocker> {
        let mut finalizers = self.cluster.finalizers().to_vec();
        finalizers.retain(|finalizer| finalizer != name::FINALIZER);
        if present {
            finalizers.push(name::FINALIZER.to_owned());
        }
        let version = self.cluster.resource_version();
        let patch = json!({"metadata": {"resourceVersion": version, "finalizers": finalizers}});
        let api = self.context.api::<Decoded<KapacitorCluster>>(&self.names.namespace);
        let patched =
            api.patch(&self.names.cluster, &PatchParams::default(), &Patch::Merge(patch)).await;
        self.cluster = patched.map_err(failed_to("update the finalizers"))?.object;
        Ok(())
    }
}
