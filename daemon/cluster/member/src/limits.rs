//! The bounds of what a member holds for its alerts. They follow from its memory.

/// `docs/limits.md` lists the bounds that users may meet.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The number of event ids whose state one topic stores.
    pub topic_states: usize,
    /// The number of event ids that are remembered to be OK, in all topics.
    pub ok_states: usize,
    /// The size of the events that wait for handlers, and of the messages for each other member.
    /// The messages share the bodies of the events, so they need little memory of their own.
    pub waiting_bytes: usize,
    /// The number of pairs of alert id and handler whose progress is remembered.
    pub positions: usize,
    /// The size of the received alerts that are firing.
    pub received_bytes: usize,
}

impl Limits {
    /// The limits of a process that may use this many bytes.
    pub fn within(memory: usize) -> Self {
        let kibibytes = memory >> 10;
        Self {
            topic_states: (kibibytes / 8).min(1_000_000),
            ok_states: (kibibytes / 8).min(200_000),
            waiting_bytes: (memory / 8).min(256 << 20),
            positions: (kibibytes / 2).min(dedup::MAX_DONE),
            received_bytes: memory / 4,
        }
    }
}
