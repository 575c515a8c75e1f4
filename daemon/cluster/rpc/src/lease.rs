//! What members tell each other about the alerts that they receive. See
//! `daemon/cluster/member/RECEIVED.md`.

use std::sync::Arc;

use alert::Level;
use alert::received::ReceivedAlert;
use model::{Duration, Str, Time};
use serde::{Deserialize, Serialize};

/// What a member has heard about one level of a received alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseRow {
    /// The row key of the alert's state.
    pub key: u64,
    pub level: Level,
    /// When the last copy arrived. It grows with each copy, and the later row wins.
    pub stamp: Time,
    pub status: LeaseStatus,
    /// The time until the last firing copy expires.
    pub left: Duration,
    /// How long the last firing copy was valid when it arrived.
    pub valid_minutes: u32,
    /// The latest `endsAt` of any resolve, or zero.
    pub resolved_at: Time,
    /// Left out if the alert's state has had this level and these texts for a while.
    pub copy: Option<Arc<FiringCopy>>,
}

/// What the last copy of an alert has said.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseStatus {
    Firing,
    Resolved,
    /// It has repeated a resolve that a firing copy has contradicted since, so replicas disagree.
    Disputed,
}

/// What it takes to raise a received alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FiringCopy {
    pub topic: Str,
    pub alert: ReceivedAlert,
    pub starts_at: Time,
}
