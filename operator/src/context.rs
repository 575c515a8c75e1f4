//! State that all controllers of the process share: the client, options, metrics, events and the
//! watched clusters.

use std::fmt::Debug;
use std::sync::{Arc, OnceLock};

use k8s_openapi::api::core::v1::ObjectReference;
use kube::core::NamespaceResourceScope;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::runtime::reflector::Store;
use kube::runtime::watcher;
use kube::{Api, Client, Resource};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::OnceCell;

use crate::crd::KapacitorCluster;
use crate::decoded::Decoded;
use crate::metrics::Metrics;

/// Name of the field manager, and of the source of events.
pub const MANAGER: &str = "kapacitor-operator";

/// Maximum bytes in the note of an event; Kubernetes rejects more than 1024.
const MAX_NOTE: usize = 1000;

/// The API group of OpenShift's security context constraints.
const OPENSHIFT_GROUP: &str = "security.openshift.io";

/// A namespaced kind of Kubernetes object.
pub trait Object:
    Resource<Scope = NamespaceResourceScope, DynamicType = ()>
    + Serialize
    + DeserializeOwned
    + Clone
    + Debug
{
}

impl<K> Object for K where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>
        + Serialize
        + DeserializeOwned
        + Clone
        + Debug
{
}

/// Options from the command line.
#[derive(Clone, Debug)]
pub struct Options {
    /// Image for clusters that do not specify one.
    pub image: String,
    /// Namespaces to watch; empty means all.
    pub namespaces: Vec<String>,
    /// Allows pod templates that give access to the node.
    pub allow_unsafe_pods: bool,
    /// Namespaces whose clusters may select the resources of other namespaces.
    pub shared_cluster_namespaces: Vec<String>,
}

/// Shared by all controllers.
pub struct Context {
    pub client: Client,
    pub options: Options,
    pub metrics: Metrics,
    /// Caches of the watched clusters, one for each scope. Set when the controller of clusters
    /// starts.
    pub(crate) cluster_stores: OnceLock<Vec<Store<Decoded<KapacitorCluster>>>>,
    recorder: Recorder,
    is_openshift: OnceCell<bool>,
}

impl Context {
    pub fn new(client: Client, options: Options) -> Self {
        let instance = std::env::var("POD_NAME").ok();
        let reporter = Reporter { controller: MANAGER.to_owned(), instance };
        let recorder = Recorder::new(client.clone(), reporter);
        let metrics = Metrics::default();
        let cluster_stores = OnceLock::new();
        Self { client, options, metrics, cluster_stores, recorder, is_openshift: OnceCell::new() }
    }

    /// True if this Kubernetes is OpenShift. Only the first successful call asks it.
    ///
    /// # Errors
    /// If Kubernetes does not list its API groups. The next call asks again.
    pub async fn is_openshift(&self) -> kube::Result<bool> {
        let ask = async || {
            let groups = self.client.list_api_groups().await?.groups;
            Ok(groups.iter().any(|group| group.name == OPENSHIFT_GROUP))
        };
        self.is_openshift.get_or_try_init(ask).await.copied()
    }

    /// The namespaces to watch, or a single `None` for all.
    pub fn scopes(&self) -> impl Iterator<Item = Option<&str>> {
        let namespaces = &self.options.namespaces;
        let all = namespaces.is_empty().then_some(None);
        all.into_iter().chain(namespaces.iter().map(|namespace| Some(namespace.as_str())))
    }

    /// The API of a kind in one of [`Self::scopes`].
    pub fn scoped_api<K: Object>(&self, scope: Option<&str>) -> Api<K> {
        scope.map_or_else(|| Api::all(self.client.clone()), |namespace| self.api(namespace))
    }

    /// The API of a kind in a namespace.
    pub fn api<K: Object>(&self, namespace: &str) -> Api<K> {
        Api::namespaced(self.client.clone(), namespace)
    }

    /// All watched clusters, from the cache. Empty unless this process leads.
    pub fn clusters(&self) -> Vec<Arc<Decoded<KapacitorCluster>>> {
        self.cluster_stores.get().into_iter().flatten().flat_map(Store::state).collect()
    }

    /// Logs and counts the failure of a watch. The watch starts again by itself.
    pub fn watch_failed(&self, controller: &str, error: &watcher::Error) {
        // Kubernetes routinely ends a watch whose resource version has expired.
        if !matches!(error, watcher::Error::WatchError(status) if status.code == 410) {
            tracing::warn!(controller, error = connect::causes(error), "watch failed");
            self.metrics.watch_failures.with_label_values(&[controller]).inc();
        }
    }

    /// Logs and publishes an event about a resource.
    pub async fn publish(&self, about: &impl Object, type_: EventType, reason: &str, note: &str) {
        self.publish_about(&about.object_ref(&()), type_, reason, note).await;
    }

    /// [`Self::publish`] for callers that do not have the whole resource.
    pub async fn publish_about(
        &self,
        about: &ObjectReference,
        type_: EventType,
        reason: &str,
        note: &str,
    ) {
        let ObjectReference { namespace, name, .. } = about;
        match type_ {
            EventType::Normal => tracing::info!(namespace, name, reason, "{note}"),
            EventType::Warning => tracing::warn!(namespace, name, reason, "{note}"),
        }
        // The recorder merges events that differ only in their note; a unique action prevents that.
        let action =
            format!("Reconcile-{:08x}", xxhash_rust::xxh3::xxh3_64(note.as_bytes()) as u32);
        let note = Some(shorten(note, MAX_NOTE));
        let event = Event { type_, reason: reason.to_owned(), note, action, secondary: None };
        // A namespace that is being deleted rejects new events.
        if let Err(error) = self.recorder.publish(&event, about).await {
            tracing::debug!(%error, reason, "failed to publish an event");
        }
    }
}

/// Cuts a text to `max` bytes and marks the cut.
pub fn shorten(text: &str, max: usize) -> String {
    if text.len() <= max {
        return text.to_owned();
    }
    let end = (0..=max).rev().find(|end| text.is_char_boundary(*end)).unwrap_or(0);
    format!("{}…", &text[..end])
}
