//! `.keepFor()`: an alert leaves a level only when it has been below that level for some time.

use alert::Level;
use model::{Duration, Time};

use crate::graph::Out;
use crate::message::GroupedPoint;
use crate::snapshot::codec::codec;

/// The levels that an alert still has, although their conditions are false.
#[derive(Clone, Default)]
pub(super) struct Kept {
    /// For INFO, WARNING and CRITICAL: the time since which the conditions have given a lower one.
    since: [Option<Time>; 3],
    /// The last point, if the alert can recover without another one.
    pub(super) point: Option<GroupedPoint>,
}

codec!(Kept { since, point });

impl Kept {
    pub(super) fn rewind(&mut self, by: Duration) {
        self.since = self.since.map(|since| Some(since?.minus(by)));
    }

    /// The level that the conditions gave last.
    pub(super) fn judged(&self) -> Level {
        Level::ALL[self.since.iter().take_while(|since| since.is_none()).count()]
    }
}

/// The `.keepFor()` of a node.
pub(super) struct Keeping {
    pub(super) duration: Duration,
    /// True for the levels that have a condition.
    pub(super) is_used: [bool; 3],
}

impl Keeping {
    /// Returns the level of an alert that was at `current`, and would now be at `judged`.
    pub(super) fn apply(
        &self,
        kept: &mut Option<Box<Kept>>,
        current: Level,
        judged: Level,
        time: Time,
        out: &Out<'_>,
    ) -> Level {
        let mut since = [None; 3];
        let mut level = judged;
        for (i, since) in since[..current as usize].iter_mut().enumerate().skip(judged as usize) {
            let start = kept.as_ref().and_then(|kept| kept.since[i]);
            // A start is ahead if the clock has been set back.
            let start = start.filter(|start| !out.is_ahead(*start)).unwrap_or(time);
            *since = Some(start);
            if self.is_used[i] && time.since(start) < self.duration {
                level = Level::ALL[i + 1];
            }
        }
        since[level as usize..].fill(None);
        if level == judged {
            *kept = None;
        } else {
            kept.get_or_insert_default().since = since;
        }
        level
    }

    /// The time at which the alert leaves its level.
    pub(super) fn due(&self, kept: &Kept) -> Option<Time> {
        Some(kept.since.iter().flatten().next_back()?.plus(self.duration))
    }
}
