//! The compiled handlers: topic handlers, which all members share, and inline handlers from local
//! scripts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use alert::{Event, HandlerName, HandlerSpec};
use model::{Str, Time};

use crate::aggregate::Aggregate;
use crate::{Handler, HandlerError};

/// Handlers by topic and id.
type ByTopic = BTreeMap<Str, BTreeMap<Str, Arc<Handler>>>;

/// All handlers of a member, or of a rule test.
#[derive(Default)]
pub struct Handlers {
    active: ByTopic,
    /// Inline handlers of tasks that were stopped or changed. They are kept until their last
    /// pending event is done.
    retired: ByTopic,
    /// The handlers that come from scripts, whether active or retired.
    inline: BTreeSet<HandlerName>,
    /// The open window of each `aggregate` handler.
    pub(crate) aggregates: BTreeMap<HandlerName, Aggregate>,
}

impl Handlers {
    /// Finds an active or a retired handler.
    pub fn get(&self, name: &HandlerName) -> Option<&Arc<Handler>> {
        [&self.active, &self.retired]
            .into_iter()
            .find_map(|all| all.get(&name.topic)?.get(&name.handler))
    }

    /// Finds an active handler.
    pub fn active(&self, name: &HandlerName) -> Option<&Arc<Handler>> {
        self.active.get(&name.topic)?.get(&name.handler)
    }

    /// The handler that delivers an event. A forced recovery may bring its own.
    pub fn for_event(&self, name: &HandlerName, event: &Event) -> Option<Arc<Handler>> {
        let carried = carried_by(event).into_iter().find(|(id, _)| *id == name.handler);
        carried.map(|(_, handler)| handler).or_else(|| self.get(name).cloned())
    }

    /// Notes that a handler comes from a script.
    pub fn mark_inline(&mut self, name: HandlerName) {
        self.inline.insert(name);
    }

    pub fn is_inline(&self, name: &HandlerName) -> bool {
        self.inline.contains(name)
    }

    /// All active handlers.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Handler>> {
        self.active.values().flat_map(BTreeMap::values)
    }

    /// The active handlers that send to the same place as this one.
    pub fn sending_like(&self, handler: &Handler) -> impl Iterator<Item = &Arc<Handler>> + use<'_> {
        let destination = handler.destination();
        self.iter().filter(move |other| other.destination() == destination)
    }

    /// The active handlers of a topic, ordered by id.
    pub fn for_topic(&self, topic: &str) -> impl Iterator<Item = &Arc<Handler>> {
        self.active.get(topic).into_iter().flat_map(BTreeMap::values)
    }

    /// The handlers that deliver a topic's events to receivers. Late events of a stopped task use
    /// its retired handlers.
    pub fn external(&self, topic: &str) -> impl Iterator<Item = (&Str, &Arc<Handler>)> {
        let handlers = self.active.get(topic).or_else(|| self.retired.get(topic));
        handlers.into_iter().flatten().filter(|(_, handler)| !handler.action().is_internal())
    }

    /// Adds or replaces a handler.
    ///
    /// # Errors
    /// Those of [`Handler::compile`]. The old handler is removed all the same.
    pub fn put(
        &mut self,
        name: &HandlerName,
        spec: HandlerSpec,
    ) -> Result<Arc<Handler>, HandlerError> {
        let old_aggregate = self.aggregates.remove(name);
        self.remove(name);
        let handler = Arc::new(Handler::compile(Arc::new(spec))?);
        if let Some(mut aggregate) = Aggregate::from_handler(&handler) {
            if let Some(old) = old_aggregate {
                aggregate.succeed(old);
            }
            self.aggregates.insert(name.clone(), aggregate);
        }
        let topic = self.active.entry(name.topic.clone()).or_default();
        topic.insert(name.handler.clone(), Arc::clone(&handler));
        Ok(handler)
    }

    pub fn remove(&mut self, name: &HandlerName) {
        self.aggregates.remove(name);
        self.inline.remove(name);
        for all in [&mut self.active, &mut self.retired] {
            let Some(topic) = all.get_mut(&name.topic) else { continue };
            topic.remove(&name.handler);
            if topic.is_empty() {
                all.remove(&name.topic);
            }
        }
    }

    /// Deactivates the handlers of a topic, but keeps them for their pending events.
    pub fn retire(&mut self, topic: &Str) {
        self.aggregates.retain(|name, _| name.topic != *topic);
        if let Some(handlers) = self.active.remove(topic) {
            self.retired.entry(topic.clone()).or_default().extend(handlers);
        }
    }

    /// The end of the open window of an `aggregate` handler.
    pub fn open_window(&self, name: &HandlerName) -> Option<Time> {
        self.aggregates.get(name)?.poll_timeout()
    }

    /// The topic and the id of the summaries of an `aggregate` handler.
    pub fn summary_of(&self, name: &HandlerName) -> Option<(&Str, &Str)> {
        self.aggregates.get(name).map(Aggregate::target)
    }

    pub fn has_aggregates(&self) -> bool {
        !self.aggregates.is_empty()
    }

    pub fn has_retired(&self, topic: &str) -> bool {
        self.retired.contains_key(topic)
    }

    pub fn retired(&self, name: &HandlerName) -> Option<&Arc<Handler>> {
        self.retired.get(&name.topic)?.get(&name.handler)
    }

    pub fn has_any_retired(&self) -> bool {
        !self.retired.is_empty()
    }

    /// The retired handlers of the topics that match.
    pub fn retired_in(&self, matches: impl Fn(&str) -> bool) -> Vec<HandlerName> {
        let topics = self.retired.iter().filter(|(topic, _)| matches(topic));
        topics.flat_map(|(_, handlers)| handlers.values()).map(|handler| handler.name()).collect()
    }

    /// A topic, and all topics that its `publish` handlers may pass an event on to.
    pub fn with_publish_targets(&self, topic: &Str) -> Vec<Str> {
        let mut topics = vec![topic.clone()];
        let mut next = 0;
        while let Some(topic) = topics.get(next).cloned() {
            for target in self.for_topic(&topic).flat_map(|handler| handler.action().targets()) {
                if topics.iter().all(|known| **known != *target) {
                    topics.push(target.into());
                }
            }
            next += 1;
        }
        topics
    }

    /// The topics with an `aggregate` handler, and those that publish to such a topic.
    pub fn aggregated_topics(&self) -> BTreeSet<Str> {
        let mut topics: BTreeSet<Str> =
            self.aggregates.keys().map(|name| name.topic.clone()).collect();
        let mut found = topics.len();
        while found > 0 {
            let feeds = |handler: &&Arc<Handler>| {
                handler.action().targets().into_iter().any(|target| topics.contains(target))
            };
            let sources: Vec<_> =
                self.iter().filter(feeds).map(|handler| handler.name().topic).collect();
            let known = topics.len();
            topics.extend(sources);
            found = topics.len() - known;
        }
        topics
    }
}

/// Compiles the inline handlers that a forced recovery carries.
pub(crate) fn carried_by(event: &Event) -> Vec<(Str, Arc<Handler>)> {
    let compile = |(id, json): &(Str, Str)| {
        let spec = HandlerSpec::from_json(json.as_bytes()).ok()?;
        Some((id.clone(), Arc::new(Handler::compile(Arc::new(spec)).ok()?)))
    };
    event.forced.iter().flat_map(|forced| forced.inline.iter()).filter_map(compile).collect()
}
