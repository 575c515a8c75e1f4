//! What was dropped, cut or refused because a limit was reached, as far as it has no metric of its own. Each word
//! stands with its limit in `docs/limits.md`.

use std::sync::atomic::Ordering;

use crate::app::App;

/// How often, by word.
pub(super) fn reached(app: &App, counters: &member::Counters) -> [(&'static str, u64); 17] {
    let (gossip, load) = (&counters.gossip, app.member.load());
    [
        ("bodies", app.bodies.refused()),
        ("broadcasts", gossip.dropped_broadcast),
        ("connections", app.ended.evicted.load(Ordering::Relaxed)),
        ("event-states", counters.unremembered),
        ("headers", app.ended.headers.load(Ordering::Relaxed)),
        ("history", app.services.history.lost()),
        ("large-events", counters.events.cut),
        ("loopback-points", app.ingest.loopback_quota.lost()),
        ("notices", gossip.dropped_notices),
        ("ok-states", counters.forgotten),
        ("packets-received", load.packets_dropped.load(Ordering::Relaxed)),
        ("packets-sent", load.packets_unsent.load(Ordering::Relaxed)),
        ("records", app.tasks.store().journal().refused()),
        ("roster-entries", gossip.dropped_entries),
        ("silent-clients", app.ended.timed_out.load(Ordering::Relaxed)),
        ("summary-rows", counters.events.omitted),
        ("waiting-events", counters.dedup.overflowed),
    ]
}
