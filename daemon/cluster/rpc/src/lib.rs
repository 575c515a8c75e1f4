//! Messages between members on port 9091, and their wire format. `RPC.md` describes the protocol.
//!
//! Layer 4. This crate opens no sockets: it encodes and decodes messages, and defines the size
//! limits and deadline of each [`Call`].
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod call;
mod compare_writes;
mod lease;
mod membership;
mod message;
mod refusal;
mod register;
mod sync;
mod task;
mod wire;
mod write;

#[cfg(test)]
mod tests;

pub use call::{Call, MAX_INBOUND_CALLS};
pub use compare_writes::{CompareRequest, LogPage, LogPosition, LoggedWrite, WriteKind};
pub use lease::{FiringCopy, LeaseRow, LeaseStatus};
pub use membership::{ClusterState, HelloReply, Join, RosterEntries};
pub use message::{Answer, Frame, Header, Question, Reply, Request};
pub use refusal::Refusal;
pub use register::{PastWrite, RegisterKey, RegisterState, Stamp};
pub use sync::{Digests, Pull, PullPage, RangeDigest, RowKey, SharedRows, SharedTable};
pub use sync::{StateVersion, TopicState};
pub use task::{
    AnnouncedTask, Standing, StateReply, StateRequest, TaskList, TaskProgress, TaskState,
};
pub use wire::{WireError, decode_answer, decode_request, encode_answer, encode_request};
pub use write::Write;
