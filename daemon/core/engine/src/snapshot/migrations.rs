//! Reads the snapshots of earlier releases. Each file converts what one release saved differently
//! from the next, and the rest of the engine knows only the current types.
//!
//! To change a saved type, mark it `#[versioned]` in `codec!`, and add a reader for its released
//! encoding to the list below. See `docs/formats.md`.

mod format_16;
mod format_20;
mod format_21;
#[cfg(test)]
mod tests;

use super::versions::{Reader, Versioned, Versions};
use super::{InputState, SnapshotTimes};
use crate::column::Cells;
use crate::last_seen::Seen;
use crate::node::alert::{Repeats, SharedRepeats, WatchedGroups};
use crate::node::clocks::Clocks;
use crate::node::join::{Progress, ShortSets};
use crate::node::query::{CountedGroups, NextQuery, Stop, Undecided};
use crate::node::rolling::AfterOutage;
use crate::node::state_tracking::Sensors;
use crate::node::union::Pace;
use crate::node::window::{FirstPeriod, Watches};
use crate::order::{Lag, Laggards};
use crate::source::{Cadence, KnownSources, Reports};

/// Implements [`Versioned`] for each type, and lists their versions in `CURRENT`.
macro_rules! versioned {
    ($($part:ty: $name:literal, $earlier:expr;)+) => {
        $(impl Versioned for $part {
            const NAME: &'static str = $name;
            const EARLIER: &'static [Reader<Self>] = &$earlier;
        })+

        /// The versions that this release writes.
        pub(super) const CURRENT: &[(&str, usize)] = &[$(($name, <$part>::VERSION)),+];
    };
}

versioned! {
    SnapshotTimes: "times", [format_16::read_times];
    InputState: "input", [format_16::read_input];
    Seen: "seen", [format_16::read_seen, format_20::read_seen];
    Lag: "lag", [format_16::read_lag, format_20::read_lag];
    NextQuery: "next-query", [format_16::read_next_query];
    KnownSources: "sources", [format_20::read_absent];
    Watches: "window-watches", [format_20::read_absent];
    Clocks: "window-clocks", [format_20::read_absent];
    FirstPeriod: "first-period", [format_20::read_absent, format_21::read_first_period];
    Repeats: "repeats", [format_20::read_absent, format_21::read_repeats];
    Reports: "reports", [format_21::read_reports];
    SharedRepeats: "shared-repeats", [format_20::read_absent, format_21::read_shared_repeats];
    WatchedGroups: "watched-groups", [format_20::read_absent];
    CountedGroups: "counted-groups", [format_20::read_absent];
    Stop: "stop", [format_20::read_absent];
    Undecided: "undecided", [format_20::read_absent];
    AfterOutage: "after-outage", [format_20::read_absent];
    Sensors: "state-sensors", [format_20::read_absent];
    Laggards: "laggards", [format_20::read_absent];
    ShortSets: "short-sets", [format_20::read_absent];
    Progress: "join-progress", [format_20::read_absent];
    Cadence: "cadence", [format_20::read_cadence];
    Pace: "pace", [format_20::read_pace];
    Cells: "cells", [format_20::read_cells];
}

/// The versions in a released format whose snapshots don't list them.
pub(super) fn implied_versions(format: u8) -> Option<Versions> {
    match format {
        format_16::FORMAT => Some(Versions::default()),
        format_20::FORMAT => Some(Versions::from_list(format_20::VERSIONS)),
        _ => None,
    }
}
