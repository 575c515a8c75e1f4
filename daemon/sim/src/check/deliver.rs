//! Checks the delivery of each event, once all events have had time to arrive.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Checks;
use super::alerts::excuse;
use crate::chaos::FaultKind::{LostDisk, Offline, OldDisk, Partition, Tcp, Udp};
use crate::node::since_start;
use crate::observed::{EventHistory, EventName, Observed};

/// Without faults an event arrives within this time after its sender has raised it.
const PROMPT: Duration = Duration::from_millis(1_500);
/// The effects of a fault end within this time after the fault.
const AFTERMATH: Duration = Duration::from_secs(30);

/// Checks all events, and counts these in [`Checks::irregular`]:
///
/// - `twice`: a handler got the event more than once.
/// - `twice-apart`: the same, but members were cut off from each other, ran only by turns, or a disk
///   was replaced, so each side sent it.
/// - `overtaken`: the event never arrived, but a newer one with its id did. If members computed different
///   events at that time, the name has a suffix; see [`excuse`].
/// - `old`: the event arrived after a newer one with its id.
pub(crate) fn judge(observed: &Observed, now: Duration, checks: &mut Checks) {
    let had_faults = !observed.faults.is_empty();
    let mut previous = BTreeMap::new();
    // The events are sorted by topic, id and time.
    for (name, event) in &observed.events {
        if event.arrivals.values().any(|arrivals| arrivals.len() > 1) {
            let repeats: usize = event.arrivals.values().map(|arrivals| arrivals.len() - 1).sum();
            let apart = event.lone_repeats == repeats
                || event.revived
                || event.raised.is_some_and(|(at, _)| is_apart(observed, at));
            checks.irregular.add(if apart { "twice-apart" } else { "twice" }, 1);
        }
        for (handler, arrivals) in &event.arrivals {
            let (first, sender) = arrivals[0];
            let older = previous.insert((&name.topic, &name.id, handler), (name, first));
            if let Some((older, at)) = older.filter(|(_, at)| *at > first) {
                checks.irregular.add("old", 1);
                checks.require("order", now, had_faults, || {
                    format!("{older} arrived for {handler} at {at:?}, after {name}")
                });
            }
            checks.require("once", now, had_faults || arrivals.len() == 1, || {
                format!("{name} for {handler} arrived more than once (time, host): {arrivals:.3?}")
            });
            let by_sender = event.raised_by.get(&sender).map(|at| (*at, sender));
            let Some((raised, by)) = by_sender.max(event.raised) else { continue };
            let took = first.saturating_sub(raised);
            checks.require("late", now, had_faults || took <= PROMPT, || {
                format!("{name}, raised by m{by}, took {took:?}")
            });
        }
        check_lost(observed, name, event, now, checks);
    }
}

/// True if members were cut off from each other, or a disk was replaced, around this time.
pub(super) fn is_apart(observed: &Observed, raised: Duration) -> bool {
    observed.faults.iter().any(|fault| {
        matches!(fault.kind, Partition | Offline | Tcp | Udp | OldDisk | LostDisk)
            && fault.overlaps(raised, raised + AFTERMATH, AFTERMATH)
    })
}

fn check_lost(
    observed: &Observed,
    name: &EventName,
    event: &EventHistory,
    now: Duration,
    checks: &mut Checks,
) {
    let must_arrive = event.must_arrive() && !observed.is_false(name);
    let Some((accepted, holder)) = event.accepted.filter(|_| must_arrive) else { return };
    let mut is_overtaken = false;
    for handler in &event.handlers {
        let from_here = observed.events.range(name..);
        let mut of_id = from_here.take_while(|(other, _)| other.has_id_of(name));
        let arrived = of_id.any(|(_, other)| other.is_settled(handler));
        is_overtaken |= arrived && !event.is_settled(handler);
        checks.require("lost", now, arrived, || {
            let faults: Vec<_> = (observed.faults.iter())
                .filter(|fault| fault.overlaps(accepted, accepted + 2 * AFTERMATH, Duration::ZERO))
                .map(|fault| format!("{} at {:.0?}", fault.kind, fault.from))
                .collect();
            format!(
                "{name} for {handler} was stored by m{holder} at {accepted:.3?} and never arrived; \
                 faults at that time: {faults:?}"
            )
        });
    }
    if is_overtaken && observed.expected.is_empty() {
        checks.irregular.add("overtaken", 1);
    } else if is_overtaken && observed.expected.contains_key(name) {
        let suffix = excuse(observed, &event.task, since_start(name.at), accepted);
        checks.irregular.add(&format!("overtaken{}", suffix.unwrap_or_default()), 1);
        checks.overtaken.extend(suffix.is_none().then(|| name.clone()));
    }
}
