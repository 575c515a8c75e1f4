//! Counters for the metrics of gossip.

/// Counts since the start. The `dropped_` counters are packets and streams unless noted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Bytes of received datagrams.
    pub bytes_in: u64,
    /// Bytes of sent datagrams.
    pub bytes_out: u64,
    /// Push/pulls that failed to connect or got no reply.
    pub syncs_failed: u64,
    pub dropped_too_long: u64,
    /// Too short, with unknown flags, or with a body that cannot be decoded.
    pub dropped_malformed: u64,
    pub dropped_version: u64,
    /// Unencrypted, and from another cluster.
    pub dropped_cluster: u64,
    /// Encrypted with an unknown key, or for another cluster. The two cases look the same.
    pub dropped_key: u64,
    /// Unencrypted, although this member has a key.
    pub dropped_unsealed: u64,
    /// Seen before, or older than the replay window.
    pub dropped_replay: u64,
    /// Sent before the latest start of the sender.
    pub dropped_old_boot: u64,
    /// From a removed member.
    pub dropped_removed: u64,
    /// From a sender that is not in the roster.
    pub dropped_unknown_sender: u64,
    /// With this member's id as the sender.
    pub dropped_own: u64,
    /// Addressed to another member.
    pub dropped_not_for_us: u64,
    /// Broadcasts that were not forwarded because too many were waiting.
    pub dropped_broadcast: u64,
    /// Roster entries that exceeded a limit.
    pub dropped_entries: u64,
    /// Notices that were not sent because of the rate limit.
    pub dropped_notices: u64,
    /// Errors of the failure detector other than bad input. These indicate a bug.
    pub detector_errors: u64,
    /// Probes by this member that failed.
    pub probes_failed: u64,
    /// Times that this member renewed its identity after it was declared down.
    pub renewals: u64,
}
