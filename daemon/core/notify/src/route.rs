//! Finds the handlers that should send an event to their receivers.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use alert::{Body, Event, HandlerName, Level};
use model::{Str, Time};

use crate::handlers::carried_by;
use crate::{Handler, Handlers, Policy};

/// The result of a handler's `match` for an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Matched,
    Filtered,
    /// The lambda failed for this reason. The event is not sent.
    MatchFailed(String),
}

/// A handler of an event's topic, and its verdict on the event.
#[derive(Clone, Debug)]
pub struct Route {
    /// The handler's id in the topic.
    pub id: Str,
    pub handler: Arc<Handler>,
    pub verdict: Verdict,
}

/// Judges an event for each handler that has a receiver. `publish` and `aggregate` have none: see
/// [`Publisher`](crate::Publisher).
pub fn route(handlers: &Handlers, event: &Event) -> Vec<Route> {
    // A forced recovery carries its inline handlers. Those that are loaded may belong to another
    // node.
    let name = |id: &Str| HandlerName { topic: event.topic.clone(), handler: id.clone() };
    let is_replaced = |id: &Str| event.forced.is_some() && handlers.is_inline(&name(id));
    let loaded = handlers.external(&event.topic).filter(|(id, _)| !is_replaced(id));
    let loaded = loaded.map(|(id, handler)| (id.clone(), Arc::clone(handler)));
    let judge = |(id, handler): (Str, Arc<Handler>)| {
        let verdict = if event.is_unpublished { Verdict::Filtered } else { handler.judge(event) };
        Route { id, handler, verdict }
    };
    loaded.chain(carried_by(event)).map(judge).collect()
}

/// True if the alert is firing, and no handler of its topic matches it. A topic may lack handlers
/// if its alerts have inline ones, or are the member's own problems.
pub fn is_unrouted(handlers: &Handlers, event: &Event) -> bool {
    let mut all = handlers.for_topic(&event.topic).peekable();
    let Body { level, source, data, .. } = &*event.body;
    let needs_handler = || {
        source.is_received()
            || (!data.task.is_empty() && handlers.external(source.name()).next().is_none())
    };
    *level != Level::Ok
        && !event.body.is_never_sent()
        && (all.peek().is_some() || needs_handler())
        && !all.any(|handler| handler.takes(event))
}

/// A handler that tells someone of an alert now, so that a fallback need not. It may be in a topic
/// to which the alert is published. The `failed` handlers have given up on the alert.
pub(crate) fn responsible_for<'a>(
    handlers: &'a Handlers,
    event: &Event,
    failed: &[HandlerName],
    now: Time,
) -> Option<&'a Arc<Handler>> {
    let is_route = |handler: &&Arc<Handler>| {
        handler.has_match() && handler.policy().is_none_or(|policy| !policy.is_fallback)
    };
    let sends_now = |policy: &Policy| policy.after.is_none() && policy.is_on_duty(now);
    let tells_someone = |handler: &Handler| {
        !handler.action().is_internal()
            && handler.action().kind.name != "log"
            && handler.policy().is_none_or(sends_now)
            && !failed.contains(&handler.name())
    };
    let mut open: VecDeque<_> = handlers.for_topic(&event.topic).filter(is_route).collect();
    let mut visited = BTreeSet::from([&*event.topic]);
    while let Some(handler) = open.pop_front() {
        if !handler.takes(event) {
            continue;
        }
        if tells_someone(handler) {
            return Some(handler);
        }
        for topic in handler.action().targets() {
            if visited.insert(topic) {
                open.extend(handlers.for_topic(topic));
            }
        }
    }
    None
}
