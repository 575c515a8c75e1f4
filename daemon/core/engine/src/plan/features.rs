//! The features of a plan that earlier releases lack. A task may use them only once all members
//! have them.

use std::fmt;

use super::Plan;
use crate::node::rolling::Rolling;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    RollingAggregates,
    Overrides,
    TimeArithmetic,
}

impl Plan {
    /// Sorted, and without repeats.
    pub fn features(&self) -> Vec<Feature> {
        let all = [
            (Feature::RollingAggregates, self.all::<Rolling>().next().is_some()),
            (Feature::Overrides, self.script.has_overrides),
            (Feature::TimeArithmetic, self.script.calculates_with_times),
        ];
        all.into_iter().filter_map(|(feature, is_used)| is_used.then_some(feature)).collect()
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::RollingAggregates => "rolling aggregates",
            Self::Overrides => "overrides",
            Self::TimeArithmetic => "arithmetic on times",
        })
    }
}
