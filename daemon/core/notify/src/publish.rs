//! Passes events on to other topics: `publish` at once, and `aggregate` as one summary per
//! interval.

mod copies;

use std::collections::{BTreeSet, VecDeque};

use alert::{Event, HandlerName, Level, Source};
use model::{Duration, Str, Time};
use serde::{Deserialize, Serialize};

use crate::aggregate::Aggregate;
use crate::{Handlers, Verdict};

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
    /// The ends of copies of alerts, which follow if no handler publishes them.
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
