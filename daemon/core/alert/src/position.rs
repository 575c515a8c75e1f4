//! The order of the events of one id.
//!
//! Times come from points and clocks, and may be wrong. Positions only move forward, so the events
//! after a time in the future are ordered by a new *round*.

use model::{Duration, Str, Time};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

/// The last position of at least this many ids is remembered. A forgotten id restarts at the time
/// of its next event.
const REMEMBERED: usize = 8_192;

/// A position that lies more than this far in the future ends its round. A smaller lead is normal:
/// another member may have got the same points a moment earlier.
const MAX_AHEAD: Duration = Duration::from_secs(10);

/// A late event inherits the time of the position before it, unless that lies more than this far in
/// the future. The limit is far above [`MAX_AHEAD`], so that an event which does not inherit is
/// sure to begin a new round.
const MAX_INHERITED: Duration = Duration::from_secs(600);

/// The position of an event among those with the same id. Events are delivered in this order, and a
/// delivered event supersedes all earlier ones. Members that see the same points compute the same
/// positions.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Position {
    /// How often the times of this id have come back from the future. See [`Position::in_round`].
    pub round: u32,
    /// The event's time. A late event has the time of the newest event before it.
    pub time: Time,
    /// Numbers the events with the same time, from 0.
    pub number: u32,
}

impl Position {
    /// The position before all others.
    pub const FIRST: Self = Self::at(Time(i64::MIN));

    /// The first position with this time.
    pub const fn at(time: Time) -> Self {
        Self { round: 0, time, number: 0 }
    }

    /// The position of the following event, which has the given time.
    pub fn next(self, time: Time) -> Self {
        if time > self.time {
            Self { time, number: 0, ..self }
        } else {
            Self { number: self.number.saturating_add(1), ..self }
        }
    }

    /// Puts the position of a new event into the round of `last`, the latest known position of its
    /// id, or into the next round if `last` lies in the future. The result is the same on a member
    /// that has already heard of this event from another one.
    pub fn in_round(self, last: Self, now: Time) -> Self {
        let is_over = last.is_ahead(MAX_AHEAD, self.time, now);
        Self { round: self.round.max(last.round.saturating_add(is_over.into())), ..self }
    }

    /// True if this position is more than `margin` ahead of both an event's time and the clock.
    fn is_ahead(self, margin: Duration, time: Time, now: Time) -> bool {
        self.time > time.max(now).plus(margin)
    }
}

/// Assigns positions to the events of one alert node or aggregate.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Positions {
    /// The last position of each id. When this map is full, it replaces `older`.
    recent: FxHashMap<Str, Position>,
    older: FxHashMap<Str, Position>,
}

impl Positions {
    /// The position of the last event of this id, if it is remembered.
    pub fn last(&self, id: &str) -> Option<Position> {
        self.recent.get(id).or_else(|| self.older.get(id)).copied()
    }

    /// The position of the next event of this id, in round 0. `now` is the wall clock.
    pub fn next(&mut self, id: &Str, time: Time, now: Time) -> Position {
        let last = self.last(id).filter(|last| !last.is_ahead(MAX_INHERITED, time, now));
        let position = last.unwrap_or(Position::FIRST).next(time);
        if self.recent.len() >= REMEMBERED && !self.recent.contains_key(id) {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.insert(id.clone(), position);
        position
    }

    /// The ids whose positions are remembered.
    pub fn ids(&self) -> [impl ExactSizeIterator<Item = &Str>; 2] {
        [self.recent.keys(), self.older.keys()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_stand_in_the_order_in_which_they_were_raised() {
        let mut positions = Positions::default();
        let id: Str = "a".into();
        for (time, wanted) in
            [(5, (5, 0)), (5, (5, 1)), (3, (5, 2)), (6, (6, 0)), (5, (6, 1)), (7, (7, 0))]
        {
            let position = positions.next(&id, Time(time), Time(0));
            assert_eq!((position.time.0, position.number), wanted);
        }
        let other = positions.next(&"b".into(), Time(3), Time(0));
        assert_eq!(other.time, Time(3), "each id for itself");
    }

    const fn second(second: i64) -> Time {
        Time(second * 1_000_000_000)
    }

    #[test]
    fn a_late_event_does_not_take_over_a_time_in_the_far_future() {
        // Seconds from now: two events, and the position of the second one.
        for (first, late, expect) in [
            (0, -3_600, 0),
            (600, 0, 600),
            (601, 0, 0),
            (3_600, 3_599, 3_600),
            (7_200, 3_600, 3_600),
        ] {
            let mut positions = Positions::default();
            let id = "a".into();
            positions.next(&id, second(first), Time(0));
            let position = positions.next(&id, second(late), Time(0));
            assert_eq!(position.time, second(expect), "{first} {late}");
        }
    }

    #[test]
    fn a_position_in_the_future_ends_its_round() {
        let at = |(round, time)| Position { round, ..Position::at(second(time)) };
        // Round and seconds from now: the last position, and the event. Then the event's round.
        for (last, event, round) in [
            ((0, -1), (0, 0), 0),
            ((0, 0), (0, -3_600), 0),
            ((0, 10), (0, 0), 0),
            ((0, 11), (0, 0), 1),
            ((3, 3_600), (0, 0), 4),
            ((4, 0), (0, 0), 4),
            ((0, 3_600), (0, 3_600), 0),
            ((0, 3_600), (0, 3_590), 0),
            ((0, 7_200), (0, 3_600), 1),
            ((1, 0), (2, 0), 2),
        ] {
            assert_eq!(at(event).in_round(at(last), Time(0)), at((round, event.1)), "{last:?}");
        }
    }

    #[test]
    fn memory_is_bounded_and_recent_ids_are_known() {
        let mut positions = Positions::default();
        for n in 0..3 * REMEMBERED as i64 {
            positions.next(&n.to_string().into(), Time(n), Time(0));
        }
        assert!(positions.recent.len() + positions.older.len() <= 2 * REMEMBERED);
        let last = (3 * REMEMBERED - 1).to_string();
        assert_eq!(positions.next(&last.into(), Time(0), Time(0)).number, 1);
    }
}
