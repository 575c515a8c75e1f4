//! De-duplication: each alert is sent once, no matter how many members raise it, and another member
//! takes over when the sender fails. `DEDUP.md` explains the protocol.
//!
//! Layer 3: may import `model` and `alert`. [`Dedup`] is a state machine without I/O: the time is
//! passed in, and effects come out as [`Output`]s.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod message;
mod positions;
mod queue;
mod topic_hash;
mod turns;

#[cfg(test)]
mod tests;

pub use message::{Message, Offer, Offerer, Probe, Progress};
pub use positions::MAX_DONE;
pub use queue::{Next, QueueId, Waiting};
pub use topic_hash::order;
pub use turns::{
    Cluster, Config, Counters, Dedup, DropReason, MAX_WAITING, OFFER_AFTER, Output, PendingEvent,
    Resumption, Unavailable,
};
