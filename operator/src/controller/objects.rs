//! Applies the objects of a cluster. An object is written only if it or the resource has changed,
//! and never if it belongs to something else.

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Pod, Secret};
use kube::ResourceExt as _;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams, Preconditions};
use serde_json::{Value, json};

use super::build::{self, Children};
use super::canary::Hold;
use super::desired::Desired;
use super::influxdbs::Reached;
use super::owner::Owner;
use super::snapshot::Snapshot;
use super::update::Update;
use super::{Reconciler, volumes};
use crate::admin_key::AdminKey;
use crate::context::{MANAGER, Object};
use crate::reason::{Blocker, Failure, Wait, failed_to};
use crate::{member, secret};

/// A resource version that no object has. Applying with it creates an object, but cannot change
/// one.
const CREATE_ONLY: &str = "1";

impl Reconciler<'_> {
    /// Applies all objects that pods need. Returns `Ok` if the StatefulSet was up to date.
    pub(super) async fn apply_objects(
        &self,
        desired: &Desired,
        snapshot: &Snapshot,
        reached: &mut Reached,
    ) -> Result<(Children, Hold, Update), Blocker> {
        snapshot.set.as_deref().map_or(Ok(()), |set| self.check_owner(set))?;
        let spec = &self.cluster.spec;
        if spec.http.admin_key_secret_ref.is_none() {
            self.provide_admin_key(desired).await?;
        }
        if spec.cluster.keys_secret_ref.is_none() {
            self.provide_cluster_keys(desired, snapshot).await?;
        }
        if spec.http.write_token_secret_ref.is_none() {
            self.provide_write_token(desired).await?;
        }
        let admin_key = member::admin_key(self.context, &self.cluster).await?.public();
        let operator_namespace = self.context.client.default_namespace();
        let mut children =
            build::children(desired, &admin_key, snapshot.next_size(), operator_namespace);
        self.apply(&children.account).await?;
        self.apply(&children.headless).await?;
        self.apply(&children.service).await?;
        self.apply_or_delete(children.budget.as_ref()).await?;
        self.apply_or_delete(children.network_policy.as_ref()).await?;
        self.apply_optional(children.certificate.clone(), "cert-manager", "certificates").await?;
        let hold = if snapshot.replicas > 0 {
            self.check_dependencies(desired).await?;
            self.check_telegraf_can_write(desired, snapshot).await?;
            self.mark_start_inputs(&mut children.set).await?;
            self.hold_rollout(&mut children.set, snapshot, reached).await?
        } else {
            Hold::stopped(&mut children.set, snapshot)
        };
        let update = snapshot.plan_update(&hold);
        update.mark(&mut children.set);
        let live_config = self.read::<ConfigMap>(&self.names.config()).await?;
        if let Some(live) = &live_config {
            build::keep_versions(&mut children.config, live, |version| snapshot.may_mount(version));
        }
        self.sync(Some(&children.config), live_config).await?;
        self.mark_claims(snapshot).await?;
        self.apply_set(&children.set, snapshot).await?;
        Ok((children, hold, update))
    }

    /// Checks that the Secrets and ConfigMaps of the pods exist, so that no pod is replaced by one
    /// that cannot start.
    async fn check_dependencies(&self, desired: &Desired) -> Result<(), Blocker> {
        let namespace = &self.names.namespace;
        for (name, key) in build::secret_keys(desired) {
            let Err(mut missing) = secret::read_key(self.context, namespace, name, key).await
            else {
                continue;
            };
            if desired.spec.tls.cert_manager.is_some() && name == self.names.certificate() {
                missing = Wait::Updating.because(format!("waiting for cert-manager: {missing}"));
            }
            return Err(missing);
        }
        for load in &desired.spec.load {
            let name = &load.config_map_ref.name;
            let found = self.context.api::<ConfigMap>(namespace).get_metadata_opt(name).await;
            if found.map_err(failed_to(format!("read ConfigMap {name}")))?.is_none() {
                let message = format!("ConfigMap {name} does not exist");
                return Err(Failure::MissingDependency.because(message));
            }
        }
        self.default_trust().await?;
        for influxdb in &desired.spec.influxdb {
            self.remember_login(&influxdb.into()).await?;
        }
        Ok(())
    }

    async fn apply_set(&self, set: &StatefulSet, snapshot: &Snapshot) -> Result<(), Blocker> {
        let live = snapshot.set.as_deref();
        let from = snapshot.size();
        let to = snapshot.next_size();
        if let Some(live) = live {
            let recreating = Err(Wait::Updating.because("recreating the StatefulSet"));
            if live.metadata.deletion_timestamp.is_some() {
                return recreating;
            }
            if !volumes::have_same_template(live, set) {
                // Claim templates are immutable. The pods keep running, and the next StatefulSet
                // adopts them.
                let params = DeleteParams::orphan().preconditions(same_uid(live.uid()));
                let api = self.context.api::<StatefulSet>(&self.names.namespace);
                let deleted = api.delete(&self.names.cluster, &params).await;
                return deleted.map_err(failed_to("recreate the StatefulSet")).and(recreating);
            }
        }
        if to > from {
            self.check_claim_names(from..to).await?;
        }
        let written = self.write(set, live).await?;
        if live.is_some_and(|live| live.metadata.generation == written) {
            return Ok(());
        }
        Err(if from == to {
            Wait::Updating.because("applying the StatefulSet")
        } else {
            Wait::Scaling.because(format!("scaling from {from} to {to} pods"))
        })
    }

    /// Stops the pods of a deleted resource. A running member would recreate its subscriptions.
    pub(super) async fn stop_pods(&self, snapshot: &Snapshot) -> Result<(), Blocker> {
        match snapshot.set.as_deref() {
            Some(set) if snapshot.size() > 0 && self.check_owner(set).is_ok() => {
                let patch = json!({"metadata": {"uid": set.uid()}, "spec": {"replicas": 0}});
                let stopped = self.merge::<StatefulSet>(&self.names.cluster, patch).await;
                stopped.map_err(failed_to("stop the pods"))?;
            }
            Some(_) => {}
            None => {
                for (ordinal, pod) in &snapshot.pods {
                    self.delete::<Pod>(&self.names.pod(*ordinal), pod.uid.clone()).await?;
                }
            }
        }
        Ok(())
    }

    /// Creates the operator's key, unless it exists.
    async fn provide_admin_key(&self, desired: &Desired) -> Result<(), Blocker> {
        match self.read::<Secret>(&self.names.admin_key()).await? {
            Some(live) => self.check_owner(&live),
            None => self.create(&build::admin_key(desired, &AdminKey::from_seed(random()?))).await,
        }
    }

    /// Creates the keys of the cluster, unless they exist. Running members never get new ones: they
    /// would read them at different times, and lose each other.
    async fn provide_cluster_keys(
        &self,
        desired: &Desired,
        snapshot: &Snapshot,
    ) -> Result<(), Blocker> {
        let name = self.names.cluster_keys();
        if let Some(live) = self.read::<Secret>(&name).await? {
            self.check_owner(&live)?;
            *self.memory.cluster_keys.lock() = live.data;
            return Ok(());
        }
        let mut secret = build::cluster_keys(desired, random()?);
        let is_running = snapshot.pods.values().any(|pod| pod.is_running && !pod.is_terminating());
        if is_running && snapshot.replicas > 0 {
            let missing = Failure::MissingDependency.because(format!(
                "Secret {name} does not exist, and a new key would split the running cluster: \
                 restore the Secret, or set spec.stopped until all members have stopped"
            ));
            secret.data = Some(self.memory.cluster_keys.lock().clone().ok_or(missing)?);
        }
        self.create(&secret).await
    }

    pub(super) async fn create(&self, secret: &Secret) -> Result<(), Blocker> {
        let api = self.context.api(&self.names.namespace);
        let created = api.create(&PostParams::default(), secret).await;
        created.map(drop).map_err(failed_to(format!("create Secret {}", secret.name_any())))
    }

    async fn apply<K: Object>(&self, object: &K) -> Result<(), Blocker> {
        let live = self.read::<K>(&object.name_any()).await?;
        self.sync(Some(object), live).await
    }

    /// Applies an object that is named after the cluster, or deletes it if it is `None`.
    async fn apply_or_delete<K: Object>(&self, object: Option<&K>) -> Result<(), Blocker> {
        self.sync(object, self.read(&self.names.cluster).await?).await
    }

    /// Like [`Self::apply_or_delete`], for a kind that `project` defines and the chart value
    /// `rights.RIGHT` allows.
    pub(super) async fn apply_optional<K: Object>(
        &self,
        object: Option<K>,
        project: &str,
        right: &str,
    ) -> Result<(), Blocker> {
        let kind = K::kind(&());
        let remedy =
            match self.context.api::<K>(&self.names.namespace).get_opt(&self.names.cluster).await {
                Ok(live) => return self.sync(object.as_ref(), live).await,
                // A missing object is `Ok(None)`; this is a missing kind.
                Err(kube::Error::Api(status)) if status.code == 404 => format!("install {project}"),
                Err(kube::Error::Api(status)) if status.code == 403 => {
                    format!("set rights.{right} in the operator chart")
                }
                Err(error) => return Err(Blocker::from_error(&format!("read the {kind}"), &error)),
            };
        let missing =
            Failure::MissingDependency.because(format!("cannot create a {kind}: {remedy}"));
        object.map_or(Ok(()), |_| Err(missing))
    }

    async fn sync<K: Object>(&self, object: Option<&K>, live: Option<K>) -> Result<(), Blocker> {
        match (object, live) {
            (Some(object), None) => self.write(object, None).await.map(drop),
            (Some(object), Some(live)) => {
                self.check_owner(&live)?;
                self.write(object, Some(&live)).await.map(drop)
            }
            (None, Some(live)) if self.check_owner(&live).is_ok() => {
                self.delete::<K>(&live.name_any(), live.uid()).await
            }
            (None, _) => Ok(()),
        }
    }

    pub(super) async fn read<K: Object>(&self, name: &str) -> Result<Option<K>, Blocker> {
        let live = self.context.api(&self.names.namespace).get_opt(name).await;
        live.map_err(failed_to(format!("read {} {name}", K::kind(&()))))
    }

    /// Server-side apply, unless `live` is still the result of applying this object. Returns the
    /// generation. Fails with a conflict if the object has changed since it was read as `live`.
    async fn write<K: Object>(&self, object: &K, live: Option<&K>) -> Result<Option<i64>, Blocker> {
        let kind = K::kind(&()).into_owned();
        let name = object.name_any();
        let place = (kind.clone(), name.clone());
        let fingerprint = |live: &K| build::hash(&(object, content(live)));
        let applied = self.memory.applied.lock().get(&place).copied();
        if let Some(live) = live.filter(|live| applied == Some(fingerprint(live))) {
            return Ok(live.meta().generation);
        }
        let mut patch = object.clone();
        let version = live.and_then(K::resource_version).unwrap_or_else(|| CREATE_ONLY.to_owned());
        patch.meta_mut().resource_version = Some(version);
        let api = self.context.api::<K>(&self.names.namespace);
        let params = PatchParams::apply(MANAGER).force();
        let written = api.patch(&name, &params, &Patch::Apply(&patch)).await;
        let is_invalid = matches!(&written, Err(kube::Error::Api(status)) if status.code == 422);
        if is_invalid && live.is_some() {
            let was_replaced = self.replace_spec(&patch).await.unwrap_or(false);
            if was_replaced {
                return Err(Wait::Updating.because(format!("reverting changes to {kind} {name}")));
            }
        }
        let written = written.map_err(failed_to(format!("apply {kind} {name}")))?;
        self.memory.applied.lock().insert(place, fingerprint(&written));
        Ok(written.meta().generation)
    }

    /// Replaces the whole spec of an object. Server-side apply keeps the fields that others have
    /// set, and these can contradict ours, as a port with another number does. Returns false if
    /// nothing changes: the mistake is then our own, such as an invalid label.
    async fn replace_spec<K: Object>(&self, object: &K) -> kube::Result<bool> {
        let operations = json!([
            {"op": "test", "path": "/metadata/resourceVersion", "value": object.resource_version()},
            {"op": "replace", "path": "/spec", "value": json!(object)["spec"]},
        ]);
        let patch = Patch::<()>::Json(serde_json::from_value(operations).expect("a JSON patch"));
        let params = PatchParams { field_manager: Some(MANAGER.to_owned()), ..Default::default() };
        let api = self.context.api::<K>(&self.names.namespace);
        let replaced = api.patch(&object.name_any(), &params, &patch).await?;
        Ok(replaced.resource_version() != object.resource_version())
    }

    pub(super) async fn merge<K: Object>(&self, name: &str, patch: Value) -> kube::Result<()> {
        let params = PatchParams { field_manager: Some(MANAGER.to_owned()), ..Default::default() };
        let api = self.context.api::<K>(&self.names.namespace);
        api.patch(name, &params, &Patch::Merge(patch)).await.map(drop)
    }

    /// Deletes an object if it exists and, if given, still has this UID.
    pub(super) async fn delete<K: Object>(
        &self,
        name: &str,
        uid: Option<String>,
    ) -> Result<(), Blocker> {
        self.delete_with::<K>(name, uid, DeleteParams::default()).await
    }

    pub(super) async fn delete_with<K: Object>(
        &self,
        name: &str,
        uid: Option<String>,
        params: DeleteParams,
    ) -> Result<(), Blocker> {
        let params = params.preconditions(same_uid(uid));
        match self.context.api::<K>(&self.names.namespace).delete(name, &params).await {
            Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
            result => {
                result.map(drop).map_err(failed_to(format!("delete {} {name}", K::kind(&()))))
            }
        }
    }

    pub(super) fn check_owner<K: Object>(&self, live: &K) -> Result<(), Blocker> {
        let object = || format!("{} {}", K::kind(&()), live.name_any());
        match Owner::from_object(live, &self.names, &self.cluster.uid().unwrap_or_default()) {
            Owner::Ours => Ok(()),
            Owner::Former => Err(Wait::Updating
                .because(format!("waiting for Kubernetes to delete the previous {}", object()))),
            Owner::Other => Err(name_taken(&object())),
        }
    }
}

pub(super) fn name_taken(object: &str) -> Blocker {
    Failure::InvalidSpec.because(format!(
        "{object} already exists and is not owned by this cluster: delete it, or rename the \
         KapacitorCluster"
    ))
}

/// An object without the parts that Kubernetes changes by itself.
fn content<K: Object>(live: &K) -> Value {
    let mut content = json!(live);
    content["status"].take();
    content["metadata"]["resourceVersion"].take();
    content["metadata"]["managedFields"].take();
    content
}

pub(super) fn random() -> Result<[u8; 32], Blocker> {
    let mut random = [0; 32];
    getrandom::fill(&mut random)
        .map_err(|error| Failure::Request.because(format!("failed to generate a key: {error}")))?;
    Ok(random)
}

fn same_uid(uid: Option<String>) -> Preconditions {
    Preconditions { uid, resource_version: None }
}
