//! Finds the groups in which a join has stopped producing results, because one input has no data.

use std::collections::BTreeMap;
use std::ops::Bound;

use model::{Group, Str, Tags, Time};
use serde::{Deserialize, Serialize};

use crate::USUAL_AGE;

/// An input that holds back the other inputs of a join, in one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StalledInput {
    pub group: Tags,
    /// Its name in `.as()`.
    pub name: Str,
    /// The time of its last data. `None` if it has had none.
    pub last: Option<Time>,
}

impl StalledInput {
    /// `heads` has the time of each input's last data. `first_after` finds the oldest data that
    /// waits beyond such a time.
    ///
    /// An input is stalled once the data that waits for it spans more than a usual delay. So a long
    /// window that merely closes a moment after the others doesn't count.
    pub(super) fn find(
        group: &Group,
        names: &[Str],
        heads: &[Option<Time>],
        first_after: impl FnOnce(Option<Time>) -> Option<Time>,
    ) -> Option<Self> {
        let (last, name) = heads.iter().copied().zip(names).min()?;
        let newest = heads.iter().copied().max()??;
        let is_stalled = newest.since(first_after(last)?) > USUAL_AGE;
        is_stalled.then(|| Self { group: group.tags().clone(), name: name.clone(), last })
    }
}

/// The first key that is later than `time`.
pub(super) fn first_after<T>(by_time: &BTreeMap<Time, T>, time: Option<Time>) -> Option<Time> {
    let start = time.map_or(Bound::Unbounded, Bound::Excluded);
    by_time.range((start, Bound::Unbounded)).next().map(|(time, _)| *time)
}
