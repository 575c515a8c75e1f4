//! The status of each member: its roster entry combined with the state of the failure detector.

use std::time::Duration;

use model::{BootGeneration, MemberId};

use crate::roster::Entry;

/// The status that `member list` shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// Active, including suspects.
    Alive,
    /// Declared down, or not heard from since this member started.
    #[default]
    Failed,
    /// Active, and has announced that it will stop.
    Leaving,
    /// Removed from the cluster.
    Left,
}

impl Status {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Failed => "failed",
            Self::Leaving => "leaving",
            Self::Left => "left",
        }
    }

    /// True if alive or leaving.
    pub fn is_active(self) -> bool {
        matches!(self, Self::Alive | Self::Leaving)
    }
}

/// One member as this one sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberView {
    pub id: MemberId,
    pub entry: Entry,
    pub status: Status,
    /// A probe failed and the member has not refuted it yet. The status is still alive.
    pub suspect: bool,
    /// Time of the last status change.
    pub since: Duration,
    /// `None` if it was not heard from since this member started.
    pub boot: Option<BootGeneration>,
}

/// Local knowledge of another member, apart from its roster entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct Presence {
    /// Highest known boot generation.
    pub(crate) boot: Option<BootGeneration>,
    /// True if the detector considers it active.
    pub(crate) active: bool,
    pub(crate) suspect: bool,
    /// Its boot generation when it announced that it is leaving.
    pub(crate) leaving: Option<BootGeneration>,
    /// Its boot generation when it was last declared down.
    pub(crate) lost: Option<BootGeneration>,
    /// The status that the last event reported.
    pub(crate) reported: Status,
    pub(crate) since: Duration,
    /// Time of the last packet that came directly from it.
    pub(crate) heard: Duration,
}

impl Presence {
    pub(crate) fn new(now: Duration) -> Self {
        Self { since: now, heard: now, ..Self::default() }
    }

    pub(crate) fn status(&self) -> Status {
        if !self.active {
            Status::Failed
        } else if self.leaving.is_some() && self.leaving == self.boot {
            Status::Leaving
        } else {
            Status::Alive
        }
    }
}
