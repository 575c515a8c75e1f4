//! Keeps the published copies of an alert in the topics that `publish` handlers lead it to.
//!
//! A copy ends with its alert, or once no chain of handlers [holds](Handler::holds) it any more.

use std::collections::BTreeSet;
use std::sync::Arc;

use alert::{AnonymousTopic, Event, Level, Position, Topics};

use super::{Publisher, Visit};
use crate::incidents::unpublished;
use crate::{Handler, Handlers};

impl Publisher {
    /// Call this with each event that [`Self::publish`] gets, and with quiet ones. It ends the copies
    /// that a new level doesn't reach.
    pub fn end_copies(&mut self, handlers: &Handlers, topics: &Topics, event: &Event) {
        // A node raises its event in its anonymous topic first, and then in its named one.
        let may_be_origin = || {
            !AnonymousTopic::is(&event.topic)
                || handlers.for_topic(&event.topic).any(|handler| handler.publishes())
        };
        let is_recovery = event.body.level == Level::Ok;
        if event.hops > 0 || !(is_recovery || event.changed()) || !may_be_origin() {
            return;
        }
        for topic in topics.topics_with_copy(&event.body) {
            let Some(copy) = event.published_to(topic.clone()) else { continue };
            if is_recovery {
                self.unpublished.push_back(Event { is_unpublished: true, ..copy });
            } else if !is_published(handlers, topics, &copy) {
                self.unpublished.push_back(unpublished(&copy));
            }
        }
    }

    /// Call this after a `publish` handler was edited or deleted. It ends the copies that no longer
    /// reach their topics. `last` gives the position of the state with a key in a topic.
    pub fn end_unpublished(
        &mut self,
        handlers: &Handlers,
        topics: &Topics,
        last: impl Fn(&str, &str) -> Position,
    ) {
        for (topic, key) in topics.copies() {
            let position = last(topic, key);
            let Some(copy) = topics.last_event(topic, key, position) else { continue };
            if !copy.body.source.is_replay() && !is_published(handlers, topics, &copy) {
                let mut end = unpublished(&copy);
                Arc::make_mut(&mut end.body).position = position.next(position.time);
                self.unpublished.push_back(end);
            }
        }
    }

    /// Call this with the firing alerts of a topic when one of its `publish` handlers is new or has
    /// changed. It copies them to the topics that lack them, after any end of an earlier copy.
    pub fn publish_firing(
        &mut self,
        handler: &Handler,
        topics: &Topics,
        states: impl Iterator<Item = Arc<Event>>,
        last: impl Fn(&str, &str) -> Position,
    ) {
        let is_live = |state: &Arc<Event>| !state.body.quiet && !state.body.source.is_replay();
        for state in states.filter(is_live).filter(|state| handler.takes(state)) {
            self.visited.insert(Visit::from_event(&state));
            for target in handler.action().targets() {
                let has_copy = topics.topics_with_copy(&state.body).any(|topic| **topic == *target);
                let Some(mut copy) = state.published_to(target.into()).filter(|_| !has_copy) else {
                    continue;
                };
                let last = last(target, copy.body.key());
                if copy.body.position <= last {
                    Arc::make_mut(&mut copy.body).position = last.next(last.time);
                }
                if self.visited.insert(Visit::from_event(&copy)) {
                    self.events.push_back(copy);
                }
            }
        }
    }
}

/// True if a chain of `publish` handlers leads from a topic of the original alert to this copy.
fn is_published(handlers: &Handlers, topics: &Topics, copy: &Event) -> bool {
    let holds = |handler: &&Arc<Handler>| handler.publishes() && handler.holds(copy);
    let mut open: Vec<&Arc<Handler>> = handlers
        .iter()
        .filter(|handler| handler.publishes())
        .filter(|handler| topics.has_original(&handler.spec().topic, &copy.body))
        .filter(holds)
        .collect();
    let mut reached = BTreeSet::new();
    while let Some(handler) = open.pop() {
        for target in handler.action().targets() {
            if reached.insert(target) {
                open.extend(handlers.for_topic(target).filter(holds));
            }
        }
    }
    reached.contains(&*copy.topic)
}
