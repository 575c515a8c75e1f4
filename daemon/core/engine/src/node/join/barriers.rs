//! The inputs of an outer join that have a `barrier` before them.
//!
//! A barrier lets time pass only for the groups that it has had. For other groups, the join
//! assumes that such an input trails the others by the barrier's interval.

use model::{Duration, Time};

/// By input: how long the join waits for its first message of a group. `None` means for ever.
pub(super) struct Barriers(pub(super) Box<[Option<Duration>]>);

impl Barriers {
    /// The time before which no input is going to send data. `heads` has the time of the last
    /// message of each input.
    pub(super) fn low_mark(&self, heads: &[Option<Time>]) -> Option<Time> {
        let assumed = |wait: Option<Duration>| {
            let slowest = heads.iter().flatten().min()?;
            Some(slowest.minus(wait?).plus(Duration(1)))
        };
        let marks = heads.iter().zip(&self.0).map(|(head, wait)| head.or_else(|| assumed(*wait)));
        marks.min().flatten()
    }

    /// Moves the `heads` of the inputs with a barrier past this time.
    pub(super) fn pass(&self, heads: &mut [Option<Time>], time: Time) {
        for (head, _) in heads.iter_mut().zip(&self.0).filter(|(_, wait)| wait.is_some()) {
            *head = (*head).max(Some(time.plus(Duration(1))));
        }
    }
}
