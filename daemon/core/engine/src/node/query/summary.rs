//! What the results of a query say if some or all points of its range are missing.

use crate::graph::Distortion;
use crate::source::MISSING_DIVISOR;

/// An average stands for its range if that lacks no more than its length divided by this. A
/// smaller share would delay the alerts of hosts that lag.
const AVERAGE_DIVISOR: i64 = 2;

/// The functions that a statement, or the nodes after it, apply to the points.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Summary {
    /// A mean, median or percentile, and no total.
    Average,
    /// A spread, or a total beside other functions.
    Mixed,
    OnlyCounts,
    /// Only totals, of which one is a sum.
    WithSums,
}

impl Summary {
    pub(super) fn of_function(name: &str) -> Option<Self> {
        match &*name.to_ascii_lowercase() {
            "count" => Some(Self::OnlyCounts),
            "sum" => Some(Self::WithSums),
            "spread" => Some(Self::Mixed),
            "mean" | "median" | "percentile" => Some(Self::Average),
            _ => None,
        }
    }

    /// Takes the name of each column's function.
    pub(super) fn of_columns<'a>(names: impl Iterator<Item = &'a str>) -> Option<Self> {
        let all: Vec<_> = names.map(Self::of_function).collect();
        let highest = all.iter().copied().max()??;
        let has_zero = all.iter().all(|one| one.is_some_and(Self::has_zero));
        Some(if has_zero { highest } else { highest.min(Self::Mixed) })
    }

    /// True if the result for a range without points is zero.
    pub(super) fn has_zero(self) -> bool {
        self >= Self::OnlyCounts
    }

    pub(super) fn distortion(self) -> Distortion {
        if self == Self::Average { Distortion::Any } else { Distortion::Low }
    }

    /// A range counts as whole if it lacks no more than its length divided by this.
    pub(super) fn missing_divisor(self) -> i64 {
        if self == Self::Average { AVERAGE_DIVISOR } else { MISSING_DIVISOR }
    }
}
