//! The handlers that hold here, compiled: those of topics (replicated) and those of scripts (local).

use std::collections::BTreeMap;
use std::sync::Arc;

use alert::{Aggregate, Handler, HandlerName, HandlerSpec};
use model::{Str, Time};

/// All handlers by topic.
#[derive(Default)]
pub(crate) struct Handlers {
    topics: BTreeMap<Str, Topic>,
    /// Handlers in scripts of tasks that were stopped or changed. They are kept until the last event that waits for them is
    /// done.
    retired: BTreeMap<Str, Vec<Arc<Handler>>>,
}

/// The handlers of one topic.
#[derive(Default)]
pub(crate) struct Topic {
    /// Those that send something out, in order of id.
    pub(crate) external: Vec<Arc<Handler>>,
    /// `publish` and `aggregate`, in order of id.
    pub(crate) internal: Vec<Internal>,
}

impl Topic {
    fn handlers(&self) -> impl Iterator<Item = &Arc<Handler>> {
        self.external.iter().chain(self.internal.iter().map(|i| &i.handler))
    }
}

/// A handler that only moves events between topics.
pub(crate) struct Internal {
    pub(crate) handler: Arc<Handler>,
    /// The targets of a `publish`.
    pub(crate) targets: Vec<Str>,
    /// The window of an `aggregate`.
    pub(crate) aggregate: Option<Aggregate>,
}

impl Handlers {
    pub(crate) fn topic_mut(&mut self, topic: &str) -> Option<&mut Topic> {
        self.topics.get_mut(topic)
    }

    /// The handlers that send out what is pending in a topic.
    pub(crate) fn external(&self, topic: &str) -> &[Arc<Handler>] {
        let current = self.topics.get(topic).map(|topic| &topic.external);
        current.or_else(|| self.retired.get(topic)).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn get(&self, name: &HandlerName) -> Option<&Arc<Handler>> {
        let is = |h: &&Arc<Handler>| h.spec().id == *name.handler;
        let current = self.topics.get(&name.topic).and_then(|topic| {
            let internal = topic.internal.iter().map(|i| &i.handler);
            topic.external.iter().chain(internal).find(is)
        });
        current.or_else(|| self.retired.get(&name.topic)?.iter().find(is))
    }

    /// No new event goes to the handlers of the topic; those that are pending do.
    pub(crate) fn retire(&mut self, topic: &str) {
        let Some((name, topic)) = self.topics.remove_entry(topic) else { return };
        let retired = self.retired.entry(name).or_default();
        retired.retain(|old| topic.external.iter().all(|new| new.spec().id != old.spec().id));
        retired.extend(topic.external);
    }

    pub(crate) fn is_retired(&self, topic: &str) -> bool {
        self.retired.contains_key(topic)
    }

    /// Topics with retired handlers.
    pub(crate) fn retired(&self) -> impl Iterator<Item = &Str> {
        self.retired.keys()
    }

    /// Forgets the retired handlers of a topic; the names that nothing goes by any more.
    pub(crate) fn end_retired(&mut self, topic: &str) -> Vec<HandlerName> {
        let Some((topic, retired)) = self.retired.remove_entry(topic) else { return Vec::new() };
        let names = retired
            .iter()
            .map(|h| HandlerName { topic: topic.clone(), handler: h.spec().id.as_str().into() });
        names.filter(|name| !self.has(name)).collect()
    }

    pub(crate) fn has(&self, name: &HandlerName) -> bool {
        self.get(name).is_some()
    }

    /// Puts or replaces a handler. `Err` when it does not compile; then the old one is gone all the same.
    pub(crate) fn put(&mut self, spec: Arc<HandlerSpec>) -> Result<(), String> {
        let name =
            HandlerName { topic: spec.topic.as_str().into(), handler: spec.id.as_str().into() };
        self.remove(&name);
        let handler = Arc::new(Handler::compile(spec).map_err(|why| why.to_string())?);
        let topic = self.topics.entry(name.topic.clone()).or_default();
        let id = |h: &Handler| h.spec().id.clone();
        if handler.action().is_internal() {
            let at = topic.internal.partition_point(|i| id(&i.handler) < id(&handler));
            topic.internal.insert(at, Internal::new(handler));
        } else {
            let at = topic.external.partition_point(|h| id(h) < id(&handler));
            topic.external.insert(at, handler);
        }
        Ok(())
    }

    /// Removes a handler.
    pub(crate) fn remove(&mut self, name: &HandlerName) {
        if let Some(retired) = self.retired.get_mut(&name.topic) {
            retired.retain(|h| h.spec().id != *name.handler);
        }
        let Some(topic) = self.topics.get_mut(&name.topic) else { return };
        topic.external.retain(|h| h.spec().id != *name.handler);
        topic.internal.retain(|i| i.handler.spec().id != *name.handler);
        if topic.external.is_empty() && topic.internal.is_empty() {
            self.topics.remove(&name.topic);
        }
    }

    /// When the first window of an aggregate closes.
    pub(crate) fn next_window(&self) -> Option<Time> {
        self.topics
            .values()
            .flat_map(|t| &t.internal)
            .filter_map(|i| i.aggregate.as_ref()?.poll_timeout())
            .min()
    }

    /// Closes the windows that are over; their summaries.
    pub(crate) fn close_windows(&mut self, now: Time) -> Vec<alert::Event> {
        self.topics
            .values_mut()
            .flat_map(|t| &mut t.internal)
            .filter_map(|i| i.aggregate.as_mut()?.handle_timeout(now))
            .collect()
    }

    /// All compiled handlers.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<Handler>> {
        self.topics.values().flat_map(Topic::handlers)
    }

    /// Those of a topic.
    pub(crate) fn of_topic(&self, topic: &str) -> impl Iterator<Item = &Arc<Handler>> {
        self.topics.get(topic).into_iter().flat_map(Topic::handlers)
    }
}

impl Internal {
    fn new(handler: Arc<Handler>) -> Self {
        let aggregate = Aggregate::of(&handler);
        let targets = match aggregate {
            Some(_) => Vec::new(),
            None => handler.action().targets().into_iter().map(Str::from).collect(),
        };
        Self { handler, targets, aggregate }
    }
}
