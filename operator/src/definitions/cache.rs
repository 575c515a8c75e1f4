//! A cache of watched objects. Unlike a reflector, it keeps a converted form, and signals only the
//! changes that matter.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Debug};
use std::pin::pin;
use std::sync::Arc;

use futures::StreamExt as _;
use kube::runtime::WatchStreamExt as _;
use kube::runtime::watcher::{self, Config, Event, watcher};
use kube::{Api, Resource, ResourceExt as _};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;

use super::Shared;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ObjectKey {
    pub(super) namespace: String,
    pub(super) name: String,
}

impl ObjectKey {
    pub(super) fn from_object(object: &impl Resource) -> Self {
        Self { namespace: object.namespace().unwrap_or_default(), name: object.name_any() }
    }
}

impl fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

pub(super) struct Cache<T> {
    items: Mutex<BTreeMap<ObjectKey, Arc<T>>>,
    /// The watches that have not finished their first list, by namespace. `None` watches all.
    unlisted: Mutex<BTreeMap<Option<String>, FirstList>>,
}

/// The state of a watch that has never listed its objects.
#[derive(Clone, Copy, PartialEq, Eq)]
enum FirstList {
    Awaited,
    /// The operator has no Role in the namespace, for example because that has been deleted.
    Forbidden,
}

impl<T> Default for Cache<T> {
    fn default() -> Self {
        Self { items: Mutex::default(), unlisted: Mutex::default() }
    }
}

impl<T> Cache<T> {
    pub(super) fn get(&self, key: &ObjectKey) -> Option<Arc<T>> {
        self.items.lock().get(key).cloned()
    }

    pub(super) fn all(&self) -> Vec<Arc<T>> {
        self.items.lock().values().cloned().collect()
    }

    /// True if each namespace has been listed, or is [forbidden](Self::forbidden).
    pub(super) fn is_complete(&self) -> bool {
        !self.unlisted.lock().values().any(|list| *list == FirstList::Awaited)
    }

    /// The namespaces whose objects are missing, because the operator may not list them.
    pub(super) fn forbidden(&self) -> Vec<String> {
        let unlisted = self.unlisted.lock();
        let forbidden = unlisted.iter().filter(|(_, list)| **list == FirstList::Forbidden);
        forbidden.filter_map(|(namespace, _)| namespace.clone()).collect()
    }

    /// Follows the objects of one namespace, or of all. `convert` gets the cached item, and returns
    /// `None` to keep it.
    pub(super) fn watch<'a, K>(
        &'a self,
        api: Api<K>,
        scope: Option<&'a str>,
        convert: fn(K, Option<&T>) -> Option<T>,
        shared: &'a Shared,
    ) -> impl Future<Output = ()> + 'a
    where
        K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
    {
        let namespace = scope.map(str::to_owned);
        self.unlisted.lock().insert(namespace.clone(), FirstList::Awaited);

        async move {
            let mut events = pin!(watcher(api, Config::default().page_size(100)).default_backoff());
            let mut listed = BTreeSet::new();
            while let Some(event) = events.next().await {
                if let Ok(Event::InitApply(object)) = &event {
                    listed.insert(ObjectKey::from_object(object));
                }
                match event {
                    Ok(Event::Apply(object) | Event::InitApply(object)) => {
                        let key = ObjectKey::from_object(&object);
                        let Some(item) = convert(object, self.get(&key).as_deref()) else {
                            continue;
                        };
                        self.items.lock().insert(key, Arc::new(item));
                    }
                    Ok(Event::Delete(object)) => {
                        self.items.lock().remove(&ObjectKey::from_object(&object));
                    }
                    Ok(Event::Init) => listed.clear(),
                    Ok(Event::InitDone) => {
                        // Objects that were deleted while the watch was broken get no event. The
                        // watches of other namespaces share this cache, so their objects stay.
                        let is_elsewhere =
                            |key: &ObjectKey| scope.is_some_and(|scope| scope != key.namespace);
                        self.items
                            .lock()
                            .retain(|key, _| is_elsewhere(key) || listed.contains(key));
                        self.unlisted.lock().remove(&namespace);
                    }
                    Err(error) => {
                        shared.context.watch_failed("definitions", &error);
                        // One namespace must not hold up the others.
                        match self.unlisted.lock().get_mut(&namespace) {
                            Some(list) if scope.is_some() && is_forbidden(&error) => {
                                *list = FirstList::Forbidden;
                            }
                            _ => continue,
                        }
                    }
                }

                shared.changed.send_replace(());
            }
        }
    }
}

fn is_forbidden(error: &watcher::Error) -> bool {
    matches!(error, watcher::Error::InitialListFailed(kube::Error::Api(status)) if status.code == 403)
}
