//! The ways in which a run can deviate from its data.

use std::fmt;
use std::time::Duration;

use crate::observed::EventName;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deviation {
    /// A member has stored a true event, but neither it nor a newer one with its id arrived.
    Lost,
    /// A minute after the last fault, a handler does not have this level.
    Level,
    /// A minute after the last fault, a handler with `notify` has not reported this level.
    Report,
    /// A level arrived that the data does not give at that time.
    False,
    /// A change of level never arrived.
    Missed,
    /// An event that repeats a level never arrived.
    Unrepeated,
    Late,
    /// An event arrived again, or a level did without a reason in the data.
    Twice,
    /// An event arrived after a newer one with its id.
    Order,
    /// A task has not handled each point exactly once.
    Total,
}

impl Deviation {
    pub(super) fn invariant(self) -> &'static str {
        match self {
            Self::Lost => "lost",
            Self::Level | Self::Report => "level",
            Self::False => "false",
            Self::Missed | Self::Unrepeated => "missed",
            Self::Late => "late",
            Self::Twice => "twice",
            Self::Order => "order",
            Self::Total => "total",
        }
    }
}

/// One deviation of one event.
pub(super) struct Case {
    pub(super) deviation: Deviation,
    pub(super) name: EventName,
    /// When it happened.
    pub(super) at: Duration,
    /// The times and senders of the arrivals that are involved.
    pub(super) arrivals: Vec<(Duration, usize)>,
}

impl Case {
    pub(super) fn new(deviation: Deviation, name: &EventName, at: Duration) -> Self {
        Self { deviation, name: name.clone(), at, arrivals: Vec::new() }
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}, arrivals (time, host) {:.3?}", self.deviation, self.name, self.arrivals)
    }
}
