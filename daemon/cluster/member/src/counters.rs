//! A member's counters, all since its start. Everything that it drops is counted.

use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    pub events: EventCounters,
    /// Event states that were not stored because their topic was full.
    pub unremembered: u64,
    /// OK states that were dropped because there were too many.
    pub forgotten: u64,
    /// Digests received by gossip that could not be decoded.
    pub unread_digests: u64,
    pub calls_out: u64,
    /// Outgoing calls that got no response.
    pub calls_failed: u64,
    /// Incoming calls that were accepted.
    pub calls_in: u64,
    /// Incoming calls that were refused.
    pub calls_refused: u64,
    /// De-duplication messages queued for peers, by kind.
    pub messages: BTreeMap<&'static str, u64>,
    /// Messages and pushes dropped because a peer's queue was full.
    pub messages_dropped: u64,
    pub syncs: u64,
    pub syncs_failed: u64,
    /// Concurrent edits that were detected.
    pub conflicts: u64,
    pub gossip: gossip::Counters,
    pub dedup: dedup::Counters,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventCounters {
    /// Events raised by local tasks, `publish` and `aggregate`.
    pub raised: u64,
    /// Events truncated to [`alert::MAX_EVENT_BYTES`].
    pub cut: u64,
    /// Events dropped because their task was still starting or warming up here, but was ready on
    /// another member.
    pub warming_up: u64,
    /// Pending events that were raised while this member was cut off, and dropped because it had
    /// missed points.
    pub withdrawn: u64,
    /// Events that this member only got through another member's offer.
    pub offered: u64,
    /// Events for which a handler's `match` failed with an error.
    pub match_errors: u64,
    /// Events not published to a topic because they had already been there, or in too many others.
    pub too_many_hops: u64,
    /// Events whose messages and rows were left out of an `aggregate` summary.
    pub omitted: u64,
    /// Posted alerts that were refused because too many were firing.
    pub received_refused: u64,
}
