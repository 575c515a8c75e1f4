//! `.for()`: an alert enters a level only when it has been at that level, or above, for some time.

use alert::Level;
use model::{Duration, Str, Time};

use super::conditions::Judgement;
use crate::graph::Out;
use crate::message::GroupedPoint;
use crate::snapshot::codec::codec;

/// The levels that an alert waits for.
#[derive(Clone, Default)]
pub(super) struct Pending {
    pub(super) id: Str,
    /// For INFO, WARNING and CRITICAL: the time since which the conditions have given that level or
    /// a higher one.
    since: [Option<Time>; 3],
    /// The last point, if its values hold until the next one.
    pub(super) point: Option<GroupedPoint>,
    /// The wall-clock time at which its timer is due. It's for display only, and isn't saved.
    pub(super) fires_at: Option<Time>,
}

codec!(Pending { id, since, point; ..Self::default() });

impl Pending {
    /// The highest level that the alert waits for.
    pub(super) fn level(&self) -> Level {
        self.since.iter().rposition(Option::is_some).map_or(Level::Ok, |i| Level::ALL[i + 1])
    }

    /// Since when the alert has waited for the next level that it will enter, and that level.
    pub(super) fn next(&self) -> Option<(Time, Level)> {
        let levels = self.since.iter().zip(&Level::ALL[1..]).rev();
        let waiting = levels.filter_map(|(since, level)| Some(((*since)?, *level)));
        waiting.min_by_key(|(since, _)| *since)
    }

    pub(super) fn rewind(&mut self, by: Duration) {
        self.since = self.since.map(|since| Some(since?.minus(by)));
    }
}

/// An interruption is a time without data that is longer than `for` by more than this many seconds.
const INTERRUPTION_MARGIN_SECONDS: u32 = 60;

/// The span in which an alert has had data without an interruption. Every alert has one, even while
/// it is OK, so its times are seconds since 1970 to save memory.
#[derive(Clone, Copy, Default)]
pub(super) struct Presence {
    first: u32,
    last: u32,
}

codec!(Presence { first, last });

pub(super) fn seconds(nanoseconds: i64) -> u32 {
    u32::try_from(nanoseconds.max(0) / 1_000_000_000).unwrap_or(u32::MAX)
}

/// The `.for()` of a node.
pub(super) struct Delay {
    pub(super) duration: Duration,
    /// True for the levels that have a condition.
    pub(super) is_used: [bool; 3],
}

impl Delay {
    /// Records data of this time. Returns true if it ends an interruption that resets the timers.
    ///
    /// An interruption resets them only if the data before it lasted for the whole delay. Otherwise
    /// a slow or irregular series could never alert.
    pub(super) fn is_interrupted(&self, presence: &mut Presence, time: Time) -> bool {
        let delay = seconds(self.duration.0);
        let Presence { first, last } = *presence;
        presence.last = seconds(time.0).max(last);
        if presence.last - last <= delay.saturating_add(INTERRUPTION_MARGIN_SECONDS) {
            return false;
        }
        presence.first = presence.last;
        last.saturating_sub(first) >= delay.max(1)
    }

    /// Returns the level of an alert that was at `current`, after data of this time. `id` renders
    /// its id.
    pub(super) fn apply(
        &self,
        pending: &mut Option<Box<Pending>>,
        current: Level,
        judgement: Judgement,
        time: Time,
        id: impl FnOnce() -> Str,
        out: &Out<'_>,
    ) -> Level {
        let mut since = pending.as_ref().map_or([None; 3], |pending| pending.since);
        let mut entered = judgement.level.min(current);
        for (i, since) in since.iter_mut().enumerate() {
            let level = Level::ALL[i + 1];
            let holds = level <= judgement.level;
            // A start is ahead if the clock has been set back.
            let start = since.filter(|start| !out.is_ahead(*start));
            *since = if level <= current || !self.is_used[i] {
                None
            } else if holds {
                start.or(Some(time))
            } else if judgement.undecided[i] {
                start
            } else {
                None
            };
            if holds && since.is_some_and(|start| time.since(start) >= self.duration) {
                entered = level;
            }
        }
        since[..entered as usize].fill(None);
        match pending {
            _ if since == [None; 3] => *pending = None,
            Some(pending) => pending.since = since,
            None => {
                *pending = Some(Box::new(Pending { id: id(), since, point: None, fires_at: None }));
            }
        }
        entered
    }
}
