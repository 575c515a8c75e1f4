//! Errors of commands. Users see these texts unchanged.

use gossip::{AddError, RemoveError};
use model::{MemberId, Str};

use crate::events::MAX_TOPICS;
use crate::registers::RegisterError;

/// The remedy if two members have the same ID.
pub const RESET_CLONE: &str = "stop the clone, empty its data directory, then start it and add it \
                               as a new member";

/// The reason why a member hasn't accepted posted alerts.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReceived {
    #[error("this member isn't part of a running cluster: send the alerts to another member")]
    OutOfService,
    #[error("the member {0} runs a release that can't receive alerts: upgrade all members first")]
    OlderMember(Str),
    #[error(
        "rejected {0} new alerts, because too many are firing: give the members more memory; the \
         other alerts were accepted"
    )]
    TooManyAlerts(usize),
    #[error("alerts were already posted to {MAX_TOPICS} topics, which is the limit")]
    TooManyTopics,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    #[error("failed to reach a member at {address}: {reason}")]
    Unreachable { address: Str, reason: String },
    #[error(
        "{address} is not the RPC address of a member: {reason}; use the RPC address (port 9091 by default), not the address of the HTTP API"
    )]
    NotRpc { address: Str, reason: String },
    #[error("the member at {address} does not have this cluster's key: {remedy}")]
    Unauthenticated { address: Str, remedy: &'static str },
    #[error("failed to add the member at {address}: {why}")]
    CannotAdd { address: Str, why: AddError },
    #[error(
        "the member at {address} has the same ID as the running member {other} ({id}), so one of \
         them is a clone: {RESET_CLONE}"
    )]
    DuplicateId { address: Str, other: Str, id: MemberId },
    /// The new member refused or stopped responding. Nothing has changed here, and it is safe to
    /// retry.
    #[error("the member at {address} did not join: {reason}")]
    JoinFailed { address: Str, reason: String },
    #[error("failed to remove the member: {0}")]
    CannotRemove(#[from] RemoveError),
    /// This member tried to remove itself, but could not notify any other member.
    #[error("no other member is responding, so this member remains in the cluster")]
    NoSurvivor,
    #[error("another member is being added or removed; try again soon")]
    ChangeUnderWay,
    #[error(
        "this member was restored from a backup. If its cluster is still running, run `member \
         add` there; otherwise run `kapacitorctl member confirm` here first"
    )]
    Unconfirmed,
    #[error(
        "this member was restored from a backup of the cluster at {address} and must not \
         overwrite that cluster's definitions: run `member add` there"
    )]
    BackupOf { address: Str },
    #[error("this member is {0}")]
    Leaving(&'static str),
    #[error("handler {id:?} of topic {topic:?} already exists")]
    HandlerExists { topic: Str, id: Str },
    #[error(transparent)]
    Register(#[from] RegisterError),
    /// The handler definition is invalid.
    #[error("{0}")]
    InvalidSpec(String),
    #[error("failed to save: {0}")]
    Disk(String),
    /// The disk failed after the command was accepted. The change is saved when the disk recovers.
    #[error(
        "not saved yet; the change will be lost if the member stops before the disk recovers: {0}"
    )]
    Unsaved(String),
}
