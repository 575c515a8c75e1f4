//! Keeps the tasks, templates, handlers and inhibition rules of each cluster equal to the resources
//! that it selects.
//!
//! ```text
//! watch resources → check each
//!   → for each cluster: select → compare with its members → send changes
//!   → write statuses
//! ```
//!
//! Each cluster has a separate loop (`sync`), so one that hangs delays no other. Members remember
//! which definitions the operator manages, and at which revision. So the operator stores nothing,
//! and needs no finalizer: it deletes the managed definitions that have no resource.

mod cache;
mod check;
mod cluster_secrets;
mod resource;
mod selection;
mod status;
mod sync;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::{BoxFuture, join_all};
use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, ResourceExt as _};
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

use crate::context::{Context, Object};
use crate::crd::{
    KapacitorCluster, KapacitorHandler, KapacitorInhibition, KapacitorTask, KapacitorTemplate,
};
use crate::decoded::Decoded;
use cache::{Cache, ObjectKey};
pub(crate) use check::{check_in_child, run_as_child};
use resource::Definition;
pub(crate) use resource::DefinitionSpec;
pub(crate) use selection::Selection;
use status::Verdicts;

type Labels = BTreeMap<String, String>;

/// The state that the loops share.
struct Shared {
    context: Arc<Context>,
    clusters: Cache<KapacitorCluster>,
    /// Empty if the operator watches only some namespaces: it then has no right to read them.
    namespaces: Cache<Labels>,
    templates: Cache<Definition>,
    tasks: Cache<Definition>,
    handlers: Cache<Definition>,
    inhibitions: Cache<Definition>,
    /// Signals a change in any cache.
    changed: watch::Sender<()>,
    /// The latest verdicts of each cluster.
    verdicts: Mutex<BTreeMap<ObjectKey, Arc<Verdicts>>>,
    reported: Notify,
}

/// Runs in all watched namespaces, and never returns.
pub async fn run(context: Arc<Context>) {
    let shared = Arc::new(Shared {
        context: context.clone(),
        clusters: Cache::default(),
        namespaces: Cache::default(),
        templates: Cache::default(),
        tasks: Cache::default(),
        handlers: Cache::default(),
        inhibitions: Cache::default(),
        changed: watch::Sender::new(()),
        verdicts: Mutex::default(),
        reported: Notify::new(),
    });

    let mut watches = Vec::new();
    for scope in context.scopes() {
        watches.extend([
            // A cluster that can't be decoded keeps its last usable spec, or is left alone.
            shared.watch(&shared.clusters, scope, |cluster: Decoded<KapacitorCluster>, _| {
                cluster.error.is_none().then_some(cluster.object)
            }),
            shared.watch(&shared.templates, scope, |template: Decoded<KapacitorTemplate>, old| {
                let KapacitorTemplate { spec, status, .. } = &template.object;
                Definition::new(&template, DefinitionSpec::Template(spec.clone()), status, old)
            }),
            shared.watch(&shared.tasks, scope, |task: Decoded<KapacitorTask>, old| {
                let KapacitorTask { spec, status, .. } = &task.object;
                Definition::new(&task, DefinitionSpec::Task(spec.clone()), status, old)
            }),
            shared.watch(&shared.handlers, scope, |handler: Decoded<KapacitorHandler>, old| {
                let KapacitorHandler { spec, status, .. } = &handler.object;
                Definition::new(&handler, DefinitionSpec::Handler(spec.clone()), status, old)
            }),
            shared.watch(&shared.inhibitions, scope, |rule: Decoded<KapacitorInhibition>, old| {
                let KapacitorInhibition { spec, status, .. } = &rule.object;
                Definition::new(&rule, DefinitionSpec::Inhibition(spec.clone()), status, old)
            }),
        ]);

        // Namespaces are cluster-scoped, so an operator that is limited to some of them cannot
        // watch their labels.
        if scope.is_none() {
            let api = Api::<Decoded<Namespace>>::all(context.client.clone());
            let labels = |namespace: Decoded<Namespace>, _: Option<&Labels>| {
                Some(namespace.labels().clone())
            };
            watches.push(shared.namespaces.watch(api, None, labels, &shared).boxed());
        }
    }

    let work = async {
        // With an incomplete list, definitions would be deleted from the members.
        let _ = shared.changed.subscribe().wait_for(|()| shared.is_complete()).await;
        tokio::join!(
            check::keep_checking(&shared),
            supervise(&shared),
            status::keep_current(&shared)
        );
    };
    tokio::join!(join_all(watches), work);
}

/// Keeps one loop running for each cluster. A loop ends when its cluster is gone.
async fn supervise(shared: &Arc<Shared>) {
    let mut changed = shared.changed.subscribe();
    let mut loops = BTreeMap::<ObjectKey, JoinHandle<()>>::new();
    loop {
        loops.retain(|_, running| !running.is_finished());
        for cluster in shared.clusters.all() {
            let start = |key: &ObjectKey| tokio::spawn(sync::run(shared.clone(), key.clone()));
            loops.entry(ObjectKey::from_object(&*cluster)).or_insert_with_key(start);
        }
        let _ = changed.changed().await;
    }
}

impl Shared {
    fn watch<'a, K: Object + Send + 'static, T: Send + Sync>(
        &'a self,
        cache: &'a Cache<T>,
        scope: Option<&'a str>,
        convert: fn(Decoded<K>, Option<&T>) -> Option<T>,
    ) -> BoxFuture<'a, ()> {
        cache.watch(self.context.scoped_api(scope), scope, convert, self).boxed()
    }

    fn caches(&self) -> [&Cache<Definition>; 4] {
        [&self.templates, &self.tasks, &self.handlers, &self.inhibitions]
    }

    fn is_complete(&self) -> bool {
        self.clusters.is_complete()
            && self.namespaces.is_complete()
            && self.caches().iter().all(|cache| cache.is_complete())
    }

    /// The namespaces in which a list of definitions is missing.
    fn unreadable_namespaces(&self) -> BTreeSet<String> {
        self.caches().into_iter().flat_map(Cache::forbidden).collect()
    }

    fn definitions(&self) -> Vec<Arc<Definition>> {
        self.caches().map(Cache::all).concat()
    }

    fn selects(&self, selection: &Selection, definition: &Definition) -> bool {
        selection.selects(definition, || self.labels_of(&definition.namespace))
    }

    fn labels_of(&self, namespace: &str) -> Arc<Labels> {
        let key = ObjectKey { namespace: String::new(), name: namespace.to_owned() };
        let only_name = || [(selection::NAME_LABEL.to_owned(), namespace.to_owned())].into();
        self.namespaces.get(&key).unwrap_or_else(|| Arc::new(only_name()))
    }
}
