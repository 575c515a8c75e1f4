//! One cluster member: gossip, de-duplication, alerts and shared tables, combined in a
//! deterministic state machine.
//!
//! Layer 5. It uses no sockets, files, clocks, entropy or threads, so the daemon and the simulator
//! run the same code.
//!
//! Start with [`Member`]: [`Member::handle`] accepts an [`Input`], [`Member::poll_output`] returns
//! an [`Output`], and [`Member::next_timeout`] says when to call again.
//!
//! Invariant: an output that depends on a write appears only after that write was reported durable.
//! The driver executes outputs in order and never has to hold one back.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod config;
mod counters;
mod error;
mod events;
mod input;
mod instant;
mod limits;
mod member;
mod output;
mod persist;
pub mod registers;
mod stall;
mod view;

#[cfg(test)]
mod tests;

pub use alert::TopicLevels;
pub use config::{Config, Identity, NewCluster, Stored};
pub use counters::{Counters, EventCounters};
pub use error::{CommandError, NotReceived, RESET_CLONE};
pub use input::{
    AlertTopics, CallError, CallId, Command, Confirmation, Ending, HandlerFile, InboundId, Input,
    Now, OutOfReach, SeenFile, Slowness, TaskEdit, TaskStarted, Ticket, Unanswered,
};
pub use instant::Instant;
pub use limits::Limits;
pub use member::{DuplicateId, FormerPeers, Member, Placement};
pub use output::{Done, LogLine, Output, Severity};
pub use persist::{
    Damaged, StoreKey, TABLES, Write, WriteNumber, adopt_backup, peer_digests, stored_boot,
    stored_cluster, stored_key, stored_member, stored_registers,
};
pub use stall::StallDetector;
pub use view::{
    Callee, ClusterView, Cut, MemberView, NextSource, OlderMember, PeerSync, Readiness,
    ReceivedView, ReplicationView, SharedId, TaskRun, TaskView, TopicView,
};
