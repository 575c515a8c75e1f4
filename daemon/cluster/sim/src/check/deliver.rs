//! Finds the events that were stored but never arrived, or that arrived twice or out of order.

use std::collections::BTreeMap;
use std::time::Duration;

use model::Str;

use super::RECOVERY;
use super::case::{Case, Deviation};
use crate::observed::{EventName, Observed, ObservedEvent};
use crate::rules::DEADMAN_INTERVAL;

/// Call this once all events have had time to arrive.
pub(super) fn cases(observed: &Observed) -> Vec<Case> {
    let mut cases = Vec::new();
    let mut queues: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (name, event) in &observed.events {
        cases.extend(lost(observed, name, event));
        for (handler, arrivals) in &event.arrivals {
            let queue = queues.entry((&name.topic, &name.id, handler)).or_default();
            queue.extend(arrivals.iter().map(|arrival| (*arrival, arrivals[0], name)));
        }
    }
    for queue in queues.values_mut() {
        queue.sort();
        for (&(previous, _, before), &(arrival, first, name)) in queue.iter().zip(&queue[1..]) {
            let repeats_level = name.level == before.level && !observed.is_expected(name);
            // The time of an event from a clock that is ahead says nothing about its order.
            let is_overtaken = name.at < before.at && before.time() <= previous.0;
            let (deviation, earlier) = if arrival != first {
                (Deviation::Twice, first)
            } else if repeats_level {
                (Deviation::Twice, previous)
            } else if is_overtaken && observed.is_expected(before) {
                (Deviation::Order, previous)
            } else {
                continue;
            };
            cases.push(Case {
                arrivals: vec![earlier, arrival],
                ..Case::new(deviation, name, arrival.0)
            });
        }
    }
    cases
}

fn lost(observed: &Observed, name: &EventName, event: &ObservedEvent) -> Option<Case> {
    let (stored, _) = event.accepted?;
    if observed.is_false(name) {
        return None;
    }
    let has_got = |handler| {
        let mut settled =
            observed.events_with_id(name).filter(|(_, other)| other.is_settled(handler));
        // The time of an event may come from a wrong clock.
        settled.any(|(other, seen)| {
            let is_same_change = other.level == name.level
                && seen.raised.is_some_and(|(at, _)| name.time() <= at)
                && other.time() + RECOVERY < name.time();
            // Members may find one change of a `deadman` in consecutive counts.
            let is_previous_count = name.is_deadman()
                && other.level == name.level
                && other.time() + DEADMAN_INTERVAL == name.time();
            other >= name || seen.raised > event.raised || is_same_change || is_previous_count
        })
    };
    let is_done = |handler| has_got(handler) || is_no_news(observed, name, handler, stored);
    (!event.handlers.iter().all(is_done)).then(|| Case::new(Deviation::Lost, name, stored))
}

/// True if the data gives no reason for an event, and the receiver already has its level. Its
/// arrival would count as a duplicate, so its absence is no loss. For a `deadman`, the data doesn't
/// determine events but levels, which `deadman.rs` checks.
fn is_no_news(observed: &Observed, name: &EventName, handler: &Str, stored: Duration) -> bool {
    let arrivals = observed.events_with_id(name).flat_map(|(other, event)| {
        event.arrivals.get(handler).into_iter().flatten().map(|(at, _)| (*at, other.level))
    });
    let last = arrivals.filter(|(at, _)| *at <= stored).max();
    (name.is_deadman() || !observed.is_expected(name))
        && last.is_some_and(|(_, level)| level == name.level)
}
