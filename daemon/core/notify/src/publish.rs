//! Passes events on to other topics: `publish` at once, and `aggregate` as one summary per
//! interval.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use alert::{AnonymousTopic, Event, HandlerName, Level, Source, Topics};
use model::{Duration, Str, Time};
use serde::{Deserialize, Serialize};

use crate::aggregate::Aggregate;
use crate::{Handler, Handlers, Verdict};

/// Holds the events that `publish` and `aggregate` handlers produce. Each of them begins at the
/// first stage again.
///
/// Inputs: [`Publisher::publish`] and [`Publisher::handle_timeout`]. After each, call
/// [`Publisher::poll_event`] until it returns `None`, then [`Publisher::poll_timeout`]. Times are
/// those of the wall clock.
#[derive(Default)]
pub struct Publisher {
    events: VecDeque<Event>,
    /// The topics that each event has reached since `events` was last empty. An event enters a
    /// topic only once, or it would multiply wherever several paths lead from one topic to another.
    visited: BTreeSet<Visit>,
    /// The recoveries for copies of alerts, which follow if no handler publishes them.
    unpublished: VecDeque<Event>,
    collected: VecDeque<CollectedEvent>,
}

/// An event in the open window of an `aggregate` handler. Save it, for [`Publisher::restore`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CollectedEvent {
    pub handler: Str,
    pub window_end: Time,
    pub event: Event,
}

impl CollectedEvent {
    pub fn handler_name(&self) -> HandlerName {
        HandlerName { topic: self.event.topic.clone(), handler: self.handler.clone() }
    }
}

/// The reason why a handler did not pass an event on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unpublished {
    /// The handler's `match` failed for this reason.
    MatchFailed(HandlerName, String),
    /// The event has been in the target topic before, or has made [`alert::MAX_HOPS`] hops.
    Loop,
    /// The summary is full. It counts the event, but omits its message and its rows.
    SummaryFull,
}

/// An event in one topic.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Visit {
    topic: Str,
    id: Str,
    source: Source,
    version: u64,
    time: Time,
    level: Level,
}

impl Publisher {
    /// Gives an event to the `publish` and `aggregate` handlers of its topic. Summaries leave out
    /// silenced events.
    pub fn publish(
        &mut self,
        handlers: &mut Handlers,
        now: Time,
        event: &Event,
        is_silenced: bool,
    ) -> Vec<Unpublished> {
        let mut unpublished = Vec::new();
        if event.is_unpublished {
            return unpublished;
        }
        let internal =
            handlers.for_topic(&event.topic).filter(|handler| handler.action().is_internal());
        for handler in internal.cloned().collect::<Vec<_>>() {
            // The event's own topic counts as visited, so that publishing back to it is a loop.
            self.visited.insert(Visit::from_event(event));
            match handler.judge(event) {
                Verdict::Matched => {}
                Verdict::Filtered => continue,
                Verdict::MatchFailed(why) => {
                    unpublished.push(Unpublished::MatchFailed(handler.name(), why));
                    continue;
                }
            }

            if let Some(aggregate) = handlers.aggregates.get_mut(&handler.name()) {
                if is_silenced {
                    continue;
                }
                let omitted = aggregate.omitted();
                self.events.extend(aggregate.collect(now, event));
                self.collected.extend(aggregate.poll_timeout().map(|window_end| CollectedEvent {
                    handler: handler.name().handler,
                    window_end,
                    event: event.clone(),
                }));
                if aggregate.omitted() > omitted {
                    unpublished.push(Unpublished::SummaryFull);
                }
                continue;
            }

            for target in handler.action().targets() {
                let Some(event) = event.published_to(target.into()) else {
                    unpublished.push(Unpublished::Loop);
                    continue;
                };
                let is_first_visit = self.visited.insert(Visit::from_event(&event));
                if is_first_visit {
                    self.events.push_back(event);
                } else {
                    unpublished.push(Unpublished::Loop);
                }
            }
        }
        unpublished
    }

    /// Call this with each event that [`Self::publish`] gets, and with quiet ones. If it's a
    /// recovery, the copies of its alert end even if no handler publishes it.
    pub fn end_copies(&mut self, handlers: &Handlers, topics: &Topics, event: &Event) {
        // A node raises its event in its anonymous topic first, and then in its named one.
        let may_be_origin = || {
            !AnonymousTopic::is(&event.topic)
                || handlers.for_topic(&event.topic).any(|handler| handler.action().is_internal())
        };
        if event.body.level == Level::Ok && event.hops == 0 && may_be_origin() {
            let copies = topics.topics_with_copy(&event.body);
            let ends = copies.filter_map(|topic| event.published_to(topic.clone()));
            self.unpublished.extend(ends.map(|end| Event { is_unpublished: true, ..end }));
        }
    }

    /// Call this with the firing alerts of a topic when one of its handlers is new or has changed.
    /// If that is a `publish` handler, it copies them to the topics that lack them.
    pub fn publish_firing(&mut self, handler: &Handler, topics: &Topics, states: &[Arc<Event>]) {
        if handler.spec().kind != "publish" {
            return;
        }
        let is_live = |state: &&Arc<Event>| !state.body.quiet && !state.body.source.is_replay();
        for state in states.iter().filter(is_live).filter(|state| handler.takes(state)) {
            self.visited.insert(Visit::from_event(state));
            for target in handler.action().targets() {
                let has_copy = topics.topics_with_copy(&state.body).any(|topic| **topic == *target);
                let copy = state.published_to(target.into()).filter(|_| !has_copy);
                self.events
                    .extend(copy.filter(|copy| self.visited.insert(Visit::from_event(copy))));
            }
        }
    }

    /// Puts an event back into its window after a restart. Call it in the order of the windows.
    pub fn restore(&mut self, handlers: &mut Handlers, saved: &CollectedEvent) {
        if let Some(aggregate) = handlers.aggregates.get_mut(&saved.handler_name()) {
            self.events
                .extend(aggregate.collect(saved.window_end.minus(Duration(1)), &saved.event));
        }
    }

    /// Returns the next event that an `aggregate` handler has collected.
    pub fn poll_collected(&mut self) -> Option<CollectedEvent> {
        self.collected.pop_front()
    }

    /// Closes the windows of `aggregate` that have ended.
    pub fn handle_timeout(&mut self, handlers: &mut Handlers, now: Time) {
        let aggregates = handlers.aggregates.values_mut();
        self.events.extend(aggregates.filter_map(|aggregate| aggregate.handle_timeout(now)));
    }

    /// Drops the events that wait here and match.
    pub fn discard(&mut self, matches: impl Fn(&Event) -> bool) {
        self.events.retain(|event| !matches(event));
        self.unpublished.retain(|event| !matches(event));
    }

    /// Returns the next event to raise.
    pub fn poll_event(&mut self) -> Option<Event> {
        if self.events.is_empty() {
            while let Some(end) = self.unpublished.pop_front() {
                if self.visited.insert(Visit::from_event(&end)) {
                    return Some(end);
                }
            }
            self.visited.clear();
        }
        self.events.pop_front()
    }

    /// The time at which the next window of `aggregate` closes.
    pub fn poll_timeout(handlers: &Handlers) -> Option<Time> {
        handlers.aggregates.values().filter_map(Aggregate::poll_timeout).min()
    }
}

impl Visit {
    fn from_event(event: &Event) -> Self {
        let body = &event.body;
        Self {
            topic: event.topic.clone(),
            id: body.key().clone(),
            source: body.source.clone(),
            version: event.version,
            time: body.time,
            level: body.level,
        }
    }
}
