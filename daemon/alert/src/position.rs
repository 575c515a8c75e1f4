//! The order of the events of one id.

use model::{Str, Time};
use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};

/// The last position of at least this many ids is remembered. A forgotten id restarts at the time
/// of its next event.
const REMEMBERED: usize = 8_192;

/// The position of an event among those with the same id. Events are delivered in this order, and a
/// delivered event supersedes all earlier ones. Members that see the same points compute the same
/// positions.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Position {
    /// The event's time. A late event has the time of the newest event before it.
    pub time: Time,
    /// Numbers the events with the same time, from 0.
    pub number: u32,
}

impl Position {
    /// Before all others.
    pub const FIRST: Self = Self { time: Time(i64::MIN), number: 0 };

    /// The position of the following event, which has the given time.
    pub fn next(self, time: Time) -> Self {
        if time > self.time {
            Self { time, number: 0 }
        } else {
            Self { number: self.number.saturating_add(1), ..self }
        }
    }
}

/// Assigns positions to the events of one alert node or aggregate.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Positions {
    recent: FxHashMap<Str, Position>,
    older: FxHashMap<Str, Position>,
}

impl Positions {
    /// The position of the next event of this id.
    pub fn next(&mut self, id: &Str, time: Time) -> Position {
        let last = self.recent.get(id).or_else(|| self.older.get(id)).copied();
        let position = last.unwrap_or(Position::FIRST).next(time);
        if self.recent.len() >= REMEMBERED && !self.recent.contains_key(id) {
            self.older = std::mem::take(&mut self.recent);
        }
        self.recent.insert(id.clone(), position);
        position
    }

    /// The ids that it remembers.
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
            let position = positions.next(&id, Time(time));
            assert_eq!((position.time.0, position.number), wanted);
        }
        assert_eq!(positions.next(&"b".into(), Time(3)).time, Time(3), "each id for itself");
    }

    #[test]
    fn memory_is_bounded_and_recent_ids_are_known() {
        let mut positions = Positions::default();
        for n in 0..3 * REMEMBERED as i64 {
            positions.next(&n.to_string().into(), Time(n));
        }
        assert!(positions.recent.len() + positions.older.len() <= 2 * REMEMBERED);
        let last = (3 * REMEMBERED - 1).to_string();
        assert_eq!(positions.next(&last.into(), Time(0)).number, 1);
    }
}
